"""Comparing a file with a checksum costs no further read of it, and bytes that change after that never become an image."""
import hashlib
import mmap
import os
import pathlib
import subprocess

import lib
from lib import gated_command, machines, remedy
from lib.request_gate import RequestGate

MIB = 1 << 20


def read_by(host, *words):
    """(exit code, bytes that the command has read, its output)"""
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", host.socket, "-q", *words], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as command:
        said = command.stdout.read()
        os.waitid(os.P_PID, command.pid, os.WEXITED | os.WNOWAIT)
        count = int(pathlib.Path(f"/proc/{command.pid}/io").read_text().split()[1])
    return command.returncode, count, said.strip()


def stores(results, host, data, what, *words):
    """Returns the id of the new image."""
    before = {image["id"] for image in host.call("GET", "/v2/images").json()["images"]}
    code, count, said = read_by(host, *words)
    new = [image for image in host.call("GET", "/v2/images").json()["images"] if image["id"] not in before]
    results.check(f"{what} stores the file", code == 0 and [image["os_hash_value"] for image in new] == [hashlib.sha512(data).hexdigest()], said)
    results.equal("and reads it twice", round(count / len(data)), 2)
    return new[0]["id"]


def upload_and_import(site, results, host, size):
    data, path, export = os.urandom(size), pathlib.Path(site.dir, f"disk{size}"), os.path.join(site.dir, f"export{size}")
    path.write_bytes(data)
    code, _, said = read_by(host, "image", "upload", path, "--sha256", hashlib.sha256(b"other").hexdigest())
    results.check("another checksum is refused", code != 0 and "does not match the checksum" in said, said)
    image = stores(results, host, data, f"an upload of {size} bytes", "image", "upload", path, "--sha256", hashlib.sha256(data).hexdigest())
    host.must("image", "export", image, export)
    stores(results, host, data, "the import of its export", "image", "import", export, "--new-id")


def whole_and_in_pieces(site, results):
    host, = site.cluster(1)
    for size in (20 * MIB, 70 * MIB + 17):
        upload_and_import(site, results, host, size)


def changed_while_sent(site, results):
    """The writer has the file mapped, so its times stay."""
    host, = site.cluster(1)
    gate = gated_command.Gate(os.path.join(site.dir, "gate"), host.socket)
    for size in (20 * MIB, 200 * MIB):
        data, path = os.urandom(MIB) * (size // MIB), pathlib.Path(site.dir, f"disk{size}")
        path.write_bytes(data)
        with path.open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:
            mapped[-1] = data[-1]
            gate.close(MIB)
            with subprocess.Popen([gated_command.TESSERA, "--socket", gate.path, "-q", "image", "upload", path, "--sha256",
                                   hashlib.sha256(data).hexdigest()], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as command:
                lib.wait_for(lambda: gate.held.is_set() or command.poll() is not None, 60)
                mapped[-1] ^= 1
                gate.let_pass()
                said = command.communicate(timeout=120)[1]
        results.check(f"an upload of {size} bytes fails, and says why", command.returncode == 1 and "changed while it was" in said, said)
        lib.wait_for(lambda: " image.deleted " in host.log(), 20)
        results.check("and no image was active meanwhile", " image.uploaded " not in host.log())


def changed_before_other_sums(site, results):
    """An unfinished upload of that name has another kind of digests, so the command hashes the file again after it has checked it."""
    def change():
        before = path.stat()
        with path.open("r+b") as file:
            file.write(b"other")
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
        return True

    host = site.machine().start(OPENSSL_ia32cap=":~0x20000000")  # without SHA instructions, it offers digests by chunks
    host.must("cluster", "init")
    data, path = os.urandom(MIB) * 40, pathlib.Path(site.dir, "disk")
    path.write_bytes(data)
    earlier = host.call("POST", "/v2/images", {"name": "disk", "disk_format": "raw", "container_format": "bare"}).json()["id"]
    assert host.call("POST", "/v1/uploads?fingerprint=" + "0" * 64, {"image": earlier, "size": len(data)}).status == 201
    gate = RequestGate(os.path.join(site.dir, "gate"), host.socket)
    gate.at(f"GET /v2/images/{earlier}", change)
    done = remedy.tessera("image", "upload", str(path), "--name", "disk", "--sha256", hashlib.sha256(data).hexdigest(), socket=gate.path)
    results.check("the upload fails, and says why", gate.struck.is_set() and done.returncode == 1 and "changed while it was" in done.stderr, str(done))
    results.equal("no image has the unchecked bytes", host.call("GET", "/v2/images?status=active").json()["images"], [])


if __name__ == "__main__":
    raise SystemExit(machines.run("file_reads", whole_and_in_pieces, changed_while_sent, changed_before_other_sums))
