"""What a hypervisor's cache keeps on a small disk, and that its client gets the right bytes in any case."""
import concurrent.futures
import contextlib
import hashlib
import os
import pathlib
import random
import subprocess

import lib
from lib import caches, privileges

LONG_ONLY = True
MIB = lib.MIB
CHUNK, DISK, LIMIT, FLOOR = 4 * MIB, 96 * MIB, 32 * MIB, 16 * MIB


def chunks_of(letters):
    return [random.Random(letter).randbytes(CHUNK) for letter in letters]


class Hypervisor:
    """An image is named by letters, one for each of its chunks."""

    def __init__(self, cluster, results, cache, disk):
        self.cluster, self.results, self.cache, self.disk = cluster, results, cache, disk
        self.ids, self.letters = {}, {}

    def image(self, letters):
        if letters not in self.ids:
            chunks = chunks_of(letters)
            self.letters.update({hashlib.sha256(chunk).hexdigest(): letter for chunk, letter in zip(chunks, letters)})
            with lib.Client(self.cluster, "host1") as client:
                self.ids[letters] = client.create(letters).json()["id"]
                self.results.equal(f"upload of {letters}", client.upload(self.ids[letters], b"".join(chunks)).status, 204)
        return self.ids[letters]

    def fetched(self):
        return self.cache.metrics()['tessera_cache_read_bytes_total{from="host"}'] / CHUNK

    def downloads(self, what, letters, fetching):
        before = self.fetched()
        with self.cache.client("admin") as client:
            got = client.download(self.image(letters))[:2]
        self.results.equal(what, got, (200, hashlib.sha256(b"".join(chunks_of(letters))).hexdigest()))
        if fetching is not None:
            self.results.equal(f"{what}: chunks from the image host", self.fetched() - before, fetching)

    def files(self):
        return {self.letters[path.name]: path for path in self.disk.glob("chunks/*/*")}

    def keeps(self, what, letters):
        self.results.check(what, lib.wait_until(lambda: set(self.files()) == set(letters), 30), str(sorted(self.files())))

    def leave_free(self, size):
        space = os.statvfs(self.disk)
        with open(self.disk / "vm", "ab", buffering=0) as vm, contextlib.suppress(OSError):
            vm.write(bytes(space.f_bavail * space.f_frsize - size))


def answers_like_a_host(h):
    path = f"/v2/images/{h.image('abc')}/file"
    with h.cache.client("admin") as near, lib.Client(h.cluster, "host1") as far:
        etag = far.call("HEAD", path).headers["ETag"]
        for headers in ({"Range": f"bytes={CHUNK - 3}-{CHUNK + 3}"}, {"Range": "bytes=-5", "If-Range": etag}, {"Range": "bytes=99999999-"},
                        {"Range": "bytes=0-1,5-6"}, {"Range": "bytes=0-1", "If-Range": '"old"'}, {"If-None-Match": etag}):
            ours, theirs = ((reply.status, hashlib.sha256(reply.data).hexdigest() if reply.status < 400 else "",
                             [reply.headers.get(name) for name in ("ETag", "Content-MD5", "Content-Range", "Content-Type")])
                            for reply in (client.call("GET", path, headers=headers) for client in (near, far)))
            h.results.equal(f"the answer to {str(headers)[:50]}", ours, theirs)


def versions_and_damage(h):
    h.downloads("a first download", "abc", 3)
    h.keeps("it is kept", "abc")
    h.downloads("a new version", "axc", 1)
    h.keeps("the versions share chunks", "abcx")
    with open(h.files()["b"], "r+b") as f:
        f.write(b"damage")
    h.downloads("a damaged chunk", "abc", 1)
    h.results.equal("the damage is counted", h.cache.metrics()["tessera_chunks_bad_total"], 1)
    h.cache.stop()
    h.cache.start()
    h.downloads("after a restart", "abc", 0)
    with h.cache.client("admin") as client:
        client.send("GET", f"/v2/images/{h.image('ABCDEFGHI')}/file").read(10)
    h.results.check("a client that leaves ends its download", lib.wait_until(lambda: h.cache.metrics()["tessera_downloads_active"] == 0, 30))
    h.downloads("an image over the limit", "ABCDEFGHI", 9)
    h.keeps("it evicts nothing", "abcx")


def after_an_outage(h):
    waited, from_disk = "tessera_cache_wait_seconds_total", 'tessera_cache_read_bytes_total{from="disk"}'
    before = h.cache.metrics()
    h.cluster.kill(*h.cluster.names())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        download = pool.submit(h.downloads, "a download that begins without an image host", "abc", 0)
        h.results.check("it waits", lib.wait_until(lambda: h.cache.metrics()[waited] > before[waited] + 3, 30))
        h.cluster.start(*h.cluster.names())
        download.result()
    h.results.equal("it comes from the disk", h.cache.metrics()[from_disk] - before[from_disk], 3 * CHUNK)


def others_fill_the_disk(h):
    h.leave_free(FLOOR - MIB)
    h.keeps("a growing VM evicts the image that was read least recently", "abc")
    h.leave_free(0)
    h.keeps("a full disk evicts all", "")
    h.leave_free(0)
    h.downloads("on a full disk", "abc", 3)
    h.results.equal("the reason is counted", h.cache.metrics()['tessera_cache_evicted_bytes_total{why="free"}'], 4 * CHUNK)
    h.cache.kill()
    h.cache.start()
    h.downloads("after a start on a full disk", "abc", 3)
    h.cache.stop()
    (h.disk / "vm").unlink()
    h.cache.start()
    h.downloads("with room again", "abc", 3)
    h.keeps("it is kept again", "abc")


def read_only_and_deleted(h):
    def remount(mode):
        return subprocess.run(["mount", "-o", f"remount,{mode}", h.disk], check=False).returncode == 0
    h.results.check("the disk becomes read-only", lib.wait_until(lambda: remount("ro"), 30))
    h.downloads("on a read-only disk", "axc", 1)
    with lib.Client(h.cluster, "host1") as client:
        for image in h.ids.values():
            client.delete(image)
    remount("rw")
    h.keeps("deleted images are dropped", "")


def body(cluster, results):
    cache = caches.Cache(cluster, "hv1", cache_bytes_max=LIMIT, cache_free_min=FLOOR, cache_report_ms="300ms")
    disk = pathlib.Path(cache.data_dir, "cache")
    disk.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    disk.mkdir()
    if not privileges.allow(results, "a small disk", "mounts"):
        return
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "none", disk], check=True)
    try:
        with cache:
            hypervisor = Hypervisor(cluster, results, cache, disk)
            for part in (versions_and_damage, answers_like_a_host, after_an_outage, others_fill_the_disk, read_only_and_deleted):
                part(hypervisor)
    finally:
        subprocess.run(["umount", disk], check=True)


if __name__ == "__main__":
    raise SystemExit(lib.run_test(os.path.basename(__file__), body, hosts=2))
