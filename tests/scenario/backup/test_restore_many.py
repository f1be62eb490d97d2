"""A restore sends several images at once, and each chunk once. The hosts keep the backup's frames. A lack of room costs no image that fits."""
import ctypes
import hashlib
import os
import pathlib
import shutil
import subprocess
import threading

import lib
from lib import data_files, gated_command, machines, privileges
from lib.data_files import CHUNK

AT_ONCE = 8


class CountingGate(gated_command.Gate):
    """Counts the bytes towards the host, and holds each connection that carries data until `wanted` of them do."""

    def __init__(self, path, target, wanted=1):
        self.wanted, self.carriers, self.passed, self.lock = wanted, 0, 0, threading.Lock()
        super().__init__(path, target)

    def pass_on(self, source, target):
        return super().pass_on(Counted(self, source) if source.getsockname() == self.path else source, target)


class Counted:
    def __init__(self, gate, connection):
        self.gate, self.connection, self.passed, self.shutdown = gate, connection, 0, connection.shutdown

    def recv(self, size):
        gate, data = self.gate, self.connection.recv(size)
        begins = self.passed < 100_000 <= self.passed + len(data)
        self.passed += len(data)
        with gate.lock:
            gate.passed += len(data)
            gate.carriers += begins
            if gate.carriers == gate.wanted:
                gate.open.set()
        if begins:
            gate.open.wait(20)
            gate.open.set()
        return data


def add(host, data):
    image = host.create("image")
    reply = host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
    if reply.status != 204:
        raise lib.ClusterFailure(f"an upload: {reply!r}")
    return image, data


def back_up_and_destroy(site, host):
    folder = pathlib.Path(site.dir, "backups")
    host.must("backup", "create", folder, "--data", "--init")
    shutil.rmtree(host.kill().data)
    host.data.mkdir()
    return folder


def served(host, images):
    return [image for image, data in images if host.call("GET", f"/v2/images/{image}/file").data == data]


def fill_through(site, host, folder, wanted=1):
    host.start().must("restore", folder, "--no-data", "--yes")
    gate = CountingGate(os.path.join(site.dir, "gate"), host.socket, wanted)
    subprocess.run([gated_command.TESSERA, "--socket", gate.path, "-q", "backup", "fill", folder], stdout=subprocess.DEVNULL, timeout=200, check=True)
    return gate


def several_at_once(site, results):
    host, = site.cluster(1)
    images = [add(host, os.urandom(200_000)) for _ in range(3 * AT_ONCE)]
    gate = fill_through(site, host, back_up_and_destroy(site, host), AT_ONCE)
    results.equal("eight connections carry images", gate.carriers, AT_ONCE)
    results.equal("all are served", len(served(host, images)), len(images))


def shared_chunks(site, results):
    host, = site.cluster(1)
    base = os.urandom(2 * CHUNK)
    images = [add(host, base + os.urandom(1000)) for _ in range(AT_ONCE)] + [add(host, base) for _ in range(2)]
    gate = fill_through(site, host, back_up_and_destroy(site, host))
    results.equal("the chunks that all images share are sent once", gate.passed // CHUNK, 2)
    results.equal("all are served", len(served(host, images)), len(images))


def other_frame(data):
    """Of a level that no host uses."""
    out = ctypes.create_string_buffer(len(data))
    size = ctypes.CDLL("libzstd.so.1").ZSTD_compress(out, ctypes.c_size_t(len(data)), data, ctypes.c_size_t(len(data)), 7)
    return out[:size]


def frames(site, results):
    host, = site.cluster(1)
    chunks = [b"".join(b"line %d of chunk %d\n" % (line * line, n) for line in range(200_000))[:CHUNK] for n in range(3)]
    image = add(host, chunks[0] + bytes(CHUNK) + chunks[1] + os.urandom(CHUNK) + chunks[2] + b"a short end" * 1000)
    folder = back_up_and_destroy(site, host)
    packed = {hashlib.sha256(chunk).hexdigest(): other_frame(chunk) for chunk in chunks}
    for digest, frame in packed.items():
        data_files.chunk_path(folder, digest).write_bytes(frame)
    host.start().must("restore", folder, "--no-data", "--yes")
    second = site.machine().start()
    second.join(host)
    machines.await_voters(host, second)
    host.must("backup", "fill", folder)
    host.settle()
    kept = [data_files.chunk_path(host.data / "blobs", digest).read_bytes().startswith(frame) for digest, frame in packed.items()]
    results.equal("the host's files have the backup's frames", kept, [True] * 3)
    results.check("both hosts serve the image", host.serves(image) and second.serves(image))
    results.equal("and their replicas are whole", host.command("image", "verify", "--all")[0], 0)


def little_room(site, results):
    """The disk has room for some images, but not if eight share it."""
    if not privileges.allow(results, "too little room", "mounts"):
        return
    host, = site.cluster(1)
    images = [add(host, os.urandom(3 * CHUNK)) for _ in range(AT_ONCE + 2)]
    folder = back_up_and_destroy(site, host)
    blobs = host.data / "blobs"
    blobs.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=108m", "none", blobs], check=True)
    try:
        code, said = host.start().command("restore", folder)
        whole = served(host, images)
        results.check("the restore fails, and says what helps", code == 1 and "add a disk" in said, said)
        results.equal("three images fit, as they do one by one", len(whole), 3)
        results.check("the summary counts all their bytes", "36.0 MiB came from the backup" in said, said)
        results.equal("the others are named", [image for image, _ in images if image not in said], whole)
    finally:
        host.kill()
        subprocess.run(["umount", blobs], check=True)


if __name__ == "__main__":
    raise SystemExit(machines.run("restore_many", several_at_once, shared_chunks, frames, little_room))
