"""After the restore of an older backup, `tessera orphans --recover` makes images of the newer data: from chunks that are spread over
the hosts, after a kill, and only once. `--remove` deletes nothing that nobody could see."""
import hashlib
import json
import os
import pathlib
import struct
import subprocess

import lib
from lib import remedy
from lib.data_files import chunk_path

CHUNK = 64 * 1024
HOSTS = ("host1", "host2")


def qcow2(size):
    head = struct.pack(">4sIQIIQIIQQIIQ", b"QFI\xfb", 2, 0, 0, 16, size, 0, 1, 3 * CHUNK, CHUNK, 1, 0, 0)
    return head.ljust(4 * CHUNK, b"\0")


def chunk_file(cluster, name, data, number):
    digest = hashlib.sha256(data[number * CHUNK:(number + 1) * CHUNK]).hexdigest()
    return chunk_path(pathlib.Path(cluster.host(name)["data_dir"], "blobs"), digest)


def restore_older(cluster, results, datas):
    backup = os.path.join(cluster.dir, "backup")
    cluster.tessera("host1", "backup", "create", backup, "--with-secrets")
    with lib.Client(cluster, "host1") as client:
        for name, data in datas.items():
            assert client.upload(client.create(name, disk_format="qcow2" if name == "qcow2" else "raw").json()["id"], data).status == 204
    results.equal("the hosts are reset", [remedy.on(cluster, name, "host", "reset", "--yes").returncode for name in HOSTS], [0, 0])
    chunk_file(cluster, "host1", datas["spread"], 0).unlink()
    chunk_file(cluster, "host2", datas["spread"], 1).write_bytes(b"cut short")
    for name in HOSTS:
        chunk_file(cluster, name, datas["lost"], 2).unlink()
    results.equal("the backup is restored", remedy.on(cluster, "host1", "restore", backup).returncode, 0)


def images(cluster):
    with lib.Client(cluster, "host1") as client:
        return client.list()


def recover(cluster):
    done = remedy.on(cluster, "host1", "orphans", "--recover", "-o", "json")
    return done.returncode, sorted(o["outcome"] for o in json.loads(done.stdout)["orphans"]), done.stderr


def claimed_only_by(cluster, image):
    """Each host learns by itself that the new image replaces the forgotten one. If it is deleted before that, its data is an orphan again."""
    def names(host):
        return [[line.split()[1] for line in path.read_text().splitlines()] for path in pathlib.Path(cluster.host(host)["data_dir"], "blobs", "claims").iterdir()]
    return all([image] in names(host) for host in HOSTS)


def killed(cluster):
    """The command dies as soon as it has made an image, whatever its state, and in a second run the host does."""
    words = [os.path.join(lib.BIN, "tessera"), "--socket", cluster.host("host2")["admin_socket"], "orphans", "--recover"]
    with lib.Client(cluster, "host1") as client:
        with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
            lib.wait_for(client.list, 30, 0.001)
            command.kill()
        with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            lib.wait_for(lambda: len(client.list()) > 1, 30, 0.001)
            cluster.kill("host2")
    cluster.start("host2")
    cluster.await_ready()


def killed_before_the_file(cluster, results, image):
    """The index has the claim of the new image, but the file on the disk still has that of the forgotten one."""
    cluster.stop("host2")
    for path in pathlib.Path(cluster.host("host2")["data_dir"], "blobs", "claims").iterdir():
        path.write_text(path.read_text().replace(image, lib.new_id()))
    cluster.start("host2")
    cluster.await_ready()
    results.check("a start renews an outdated file of claims", lib.wait_until(lambda: claimed_only_by(cluster, image), 60, 0.1))


def run(cluster, results):
    datas = {name: bytes(lib.Body(seed, 40 * CHUNK + seed)) for seed, name in enumerate(("plain", "spread", "lost"))}
    datas["qcow2"] = qcow2(7 * lib.MIB)
    restore_older(cluster, results, datas)
    done = remedy.on(cluster, "host1", "orphans", "--remove", "--yes")
    results.check("nothing is removed while a host is away", done.returncode == 4 and "host2" in done.stderr, done.stderr)
    remedy.join_again(cluster, results, "host2", "host1")
    cluster.await_ready()
    killed(cluster)
    code, outcomes, said = recover(cluster)
    results.check("the orphan with a lost chunk is named", code == 1 and outcomes.count("failed") == 1 and "missing or damaged" in said, said)
    found = {image["os_hash_value"]: image for image in images(cluster)}
    results.equal("there is one image for each of the others", len(images(cluster)), 3)
    with lib.Client(cluster, "host2") as client:
        for name in ("plain", "spread", "qcow2"):
            data = datas[name]
            image = found[hashlib.sha512(data).hexdigest()]
            results.equal(f"{name} is an image again",
                          [image["name"][:10], *(image[key] for key in ("status", "visibility", "size", "checksum", "disk_format", "virtual_size"))],
                          ["recovered-", "active", "private", len(data), hashlib.md5(data).hexdigest(),
                           *(("qcow2", 7 * lib.MIB) if name == "qcow2" else ("raw", len(data)))])
            results.equal("with its bytes", client.download(image["id"])[1], hashlib.sha256(data).hexdigest())
        done = remedy.on(cluster, "host1", "image", "verify", "--all")
        results.check("all replicas are whole", done.returncode == 0, done.stdout + done.stderr)
        results.check("the new image has taken the old one's place", lib.wait_until(lambda: claimed_only_by(cluster, image["id"]), 60, 0.1))
    killed_before_the_file(cluster, results, image["id"])
    with lib.Client(cluster, "host2") as client:
        client.delete(image["id"])
    results.equal("another run makes none twice, and none of a deleted image", (recover(cluster)[1], len(images(cluster))), (["failed"], 2))
    results.equal("the rest is removed", remedy.on(cluster, "host1", "orphans", "--remove").returncode, 0)
    results.check("and goes", lib.wait_until(lambda: [row["count"] for row in cluster.tessera("host2", "orphans")] == [0, 0], 60, 0.5))
    results.equal("the images stay", remedy.on(cluster, "host1", "image", "verify", "--all").returncode, 0)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("orphans", run, hosts=2, settings={"replicas": 2, "chunk_bytes": CHUNK}))
