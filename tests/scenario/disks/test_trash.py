"""One host with one replica, so that nothing comes from a peer: deleted folders, data in the trash and the quarantine, a burst of
read errors, and a disk that is full of trash."""
import contextlib
import hashlib
import os
import pathlib
import shutil
import time

import lib
from lib import debian, remedy
from lib.loop_disk import FaultyDisk

HOST = "host1"
FOLDERS = ("quarantine", "tmp", "trash", "chunks/ab", "chunks", "manifests/ab", "manifests")
ENTRIES = 2000


class Image:
    def __init__(self, client, size=100000, data=None):
        self.client, self.data = client, data or os.urandom(size)
        self.id = client.create("image").json()["id"]
        self.status = client.upload(self.id, self.data).status
        self.digest = hashlib.sha256(self.data).hexdigest()

    def download(self):
        with contextlib.suppress(*lib.NETWORK_ERRORS):
            status, digest, _, _ = self.client.download(self.id)
            return "refused" if status != 200 else "whole" if digest == self.digest else "wrong"
        return "refused"

    def chunk(self, disk):
        return disk / "chunks" / self.digest[:2] / self.digest

    def manifest(self, disk):
        return next(file for file in disk.glob("manifests/*/*") if file.read_bytes().endswith(bytes.fromhex(self.digest)))


def codes(cluster):
    return {warning["code"] for warning in cluster.status(HOST)["warnings"]}


def described(cluster, disk):
    return next(row for row in cluster.tessera(HOST, "disk", "list")["disks"] if row["path"] == str(disk))


def deleted_folders(client, results, disk):
    folders = []
    for folder in FOLDERS:
        image = Image(client)
        with open(image.chunk(disk), "r+b") as f:
            f.write(bytes([image.data[0] ^ 1]))
        path = {"chunks/ab": image.chunk(disk).parent, "manifests/ab": image.manifest(disk).parent}.get(folder, disk / folder)
        shutil.rmtree(path, ignore_errors=True)
        results.equal(f"{disk.name} without {folder}: no damaged data is served", {image.download() for _ in range(2)}, {"refused"})
        again = Image(client, data=image.data)
        results.equal("the same data mends the image", (again.status, again.download(), image.download()), (204, "whole", "whole"))
        folders.append(path)
        client.delete(image.id)
        client.delete(again.id)
    results.check("the folders are made again", lib.wait_until(lambda: all(path.is_dir() for path in folders), 30))


def comes_back(cluster, client, results, disk):
    image = Image(client)
    chunk, manifest, away = image.chunk(disk), image.manifest(disk), pathlib.Path(cluster.dir)
    for file, aside in ((chunk, f"quarantine/{chunk.name}.0"), (manifest, f"trash/{manifest.name}.m.{int(time.time()) + 9999}.4096")):
        shutil.move(file, away / file.name)
        results.equal(f"the image lacks a file of {file.parent.parent.name}", image.download(), "refused")
        results.check("the status says so", lib.wait_until(lambda: "DATA_LOST" in codes(cluster), 60), codes(cluster))
        (disk / aside).parent.mkdir(exist_ok=True)
        shutil.move(away / file.name, disk / aside)
        results.check(f"it comes back from {aside.split('/')[0]} by itself", lib.wait_until(file.exists, 60))
        results.check("the status recovers", lib.wait_until(lambda: "DATA_LOST" not in codes(cluster), 60), codes(cluster))
        results.equal("the download", image.download(), "whole")
    client.delete(image.id)


def read_errors(cluster, client, results, faulty):
    disk, images = pathlib.Path(faulty.path), [Image(client) for _ in range(3)]
    before = described(cluster, disk)["errors"]
    faulty.drop_cache()
    faulty.fail_reads()
    cluster.tessera(HOST, "scrub", "start")
    results.check("the scrub meets the errors", lib.wait_until(lambda: described(cluster, disk)["errors"] >= before + 8, 60, 0.3))
    faulty.heal()
    results.check("no file has moved", all(image.chunk(disk).exists() for image in images))
    results.check("the images are whole again", lib.wait_until(lambda: all(image.download() == "whole" for image in images), 60, 0.5))
    results.check("the status recovers", lib.wait_until(lambda: "DATA_LOST" not in codes(cluster), 60), codes(cluster))


def full_of_trash(cluster, client, results, disk):
    """The files are named as in docs/formats.md."""
    due = int(time.time()) + 9999
    (disk / "trash").mkdir(exist_ok=True)
    for _ in range(ENTRIES):
        (disk / "trash" / f"{os.urandom(32).hex()}.c.{due + 1}.0").touch()
    count = (shutil.disk_usage(disk).free - 110 * lib.MIB) // lib.MIB
    for _ in range(count):
        with open(disk / "trash" / f"{os.urandom(32).hex()}.c.{due}.{lib.MIB}", "wb") as f:
            os.posix_fallocate(f.fileno(), 0, lib.MIB)

    def counted():
        row = described(cluster, disk)
        return row.get("trash_bytes", 0) >= count * lib.MIB and row["free_bytes"] > (100 + count) * lib.MIB

    results.check("the trash is shown, and counts as free", lib.wait_until(counted, 90, 0.3), described(cluster, disk))
    image = Image(client, 56 * lib.MIB)
    results.equal("an upload that needs its room", (image.status, image.download()), (204, "whole"))
    results.check("only what was needed is gone", len(os.listdir(disk / "trash")) > ENTRIES)
    with open(disk / "other", "wb") as f:
        os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(disk).free - 40 * lib.MIB)
    results.check("the trash yields to another program", lib.wait_until(lambda: shutil.disk_usage(disk).free > 60 * lib.MIB, 30))


def body(cluster, results):
    blobs = pathlib.Path(cluster.host(HOST)["data_dir"], "blobs")
    with lib.Client(cluster, HOST) as client, FaultyDisk(os.path.join(cluster.dir, "disk2"), 260) as faulty:
        second = pathlib.Path(faulty.path)
        comes_back(cluster, client, results, blobs)
        deleted_folders(client, results, blobs)
        for words in (("add", faulty.path), ("drain", str(blobs))):
            done = remedy.on(cluster, HOST, "disk", *words)
            results.check(f"disk {words[0]}", done.returncode == 0, done.stderr)
        shutil.rmtree(blobs.parent / "spill")
        deleted_folders(client, results, second)
        results.check("spill/ is made again", lib.wait_until((blobs.parent / "spill").is_dir, 30))
        read_errors(cluster, client, results, faulty)
        full_of_trash(cluster, client, results, second)
        cluster.stop(HOST)


def main():
    name, why = os.path.basename(__file__), FaultyDisk.unavailable()
    if why:
        results = lib.Results(name)
        results.skip(why)
        return results.close()
    debian.own_mounts()
    return lib.run_test(name, body, hosts=1, settings={"workers": 1, "disk_threads": 2})


if __name__ == "__main__":
    raise SystemExit(main())
