"""One of a host's disks fills up, becomes read-only, fails, hangs or is removed, in the middle of an upload and a download. The
disks are real file systems on loop devices (needs root). FAULTS="hung full" runs only these."""
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import signal
import subprocess
import threading

import lib
from lib import debian
from lib.loop_disk import FaultyDisk, LoopDisk
from lib.small_disks import Hog, ended

LONG_ONLY = True
HOST = "host1"
CHUNK = 256 * 1024
IMAGE_BYTES = 16 * lib.MIB  # more than the sockets hold, so that a paused download has chunks left to read
DISK_MIB = 512
PATIENCE = 60
SETTINGS = {"chunk_bytes": CHUNK, "disk_timeout_ms": "5s"}


class Lab:
    """HOST has a good disk, and for each fault a new one. blobs/ is drained, because it has so much room that it would get all chunks."""

    def __init__(self, cluster, results, good):
        self.cluster, self.results, self.good = cluster, results, good
        self.images, self.seeds, self.fault = {}, itertools.count(1), ""
        self.unread = None  # a download replaces lost chunks, so this image is left to the repair
        self.command("disk", "add", good.path)
        self.command("disk", "drain", os.path.join(cluster.host(HOST)["data_dir"], "blobs"))

    def command(self, *words):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", self.cluster.host(HOST)["admin_socket"], *words],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
        if done.returncode != 0:
            raise lib.ClusterFailure(f"tessera {' '.join(words)}: {done.stdout}{done.stderr}")

    def equal(self, what, got, expected):
        self.results.equal(f"{self.fault}: {what}", got, expected)

    def soon(self, what, look, expected):
        self.equal(what, expected if lib.wait_until(lambda: look() == expected, PATIENCE, 0.2) else look(), expected)

    # ---- what another host says, and what the disks hold ----

    def state(self, disk):
        host = next(h for h in self.cluster.status("host2")["hosts"] if h["name"] == HOST)
        return next((d["state"] for d in host.get("disks") or [] if d["path"] == disk.path), None)

    def warnings(self, disk):
        return {w["code"] for w in self.cluster.status("host2")["warnings"] if disk.path in w["text"]}

    def written(self):
        with contextlib.closing(lib.LocalConnection(self.cluster.host(HOST)["admin_socket"], PATIENCE)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        return next(int(line.split()[-1]) for line in lines if line.startswith("tessera_chunks_written_total"))

    def lacking(self, *disks):
        return len(self.images) * IMAGE_BYTES // CHUNK - len({file.name for disk in disks for file in disk.chunks()})

    def good_files(self):
        return {(file.name, file.stat().st_ino, file.stat().st_mtime_ns) for file in self.good.chunks()}

    # ---- clients, which all talk to HOST ----

    def upload(self, halfway=lambda: None):
        image = lib.Noise(next(self.seeds), IMAGE_BYTES)

        def pieces():
            for number, piece in enumerate(image.pieces()):
                if number * image.PIECE == IMAGE_BYTES // 2:
                    halfway()
                yield piece
        with lib.Client(self.cluster, HOST) as client:
            image_id = client.create(self.fault).json()["id"]
            reply = client.upload(image_id, pieces(), timeout=PATIENCE)
        if reply.status != 204:
            raise lib.ClusterFailure(f"{self.fault}: an upload fails: {reply!r}")
        self.images[image_id] = image
        return image_id

    def is_right(self, image_id, sink=None):
        with lib.Client(self.cluster, HOST) as client:
            return client.download(image_id, PATIENCE, sink=sink)[:2] == (200, self.images[image_id].sha256)

    def all_right(self, what, but=None):
        self.equal(what, [image_id for image_id in self.images if image_id != but and not self.is_right(image_id)], [])

    # ---- the steps of a fault ----

    def strike(self, disk, inflict):
        self.command("disk", "add", disk.path)
        old, self.unread = self.upload(), self.upload()
        self.soon("the host has all chunks", lambda: self.lacking(self.good, disk), 0)
        self.equal("some of them are on the new disk", 0 < len(disk.chunks()) < 2 * IMAGE_BYTES // CHUNK, True)
        disk.drop_cache()
        both, pieces = threading.Barrier(2, inflict, PATIENCE), itertools.count()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            download = pool.submit(self.is_right, old, lambda _: next(pieces) or both.wait())
            new = self.upload(both.wait)
            self.equal("the download under way has the right bytes", download.result(), True)
        self.equal("the upload under way is stored", self.is_right(new), True)

    def is_named(self, disk, states, code):
        self.soon(f"the status shows the disk as {' or '.join(states)}", lambda: self.state(disk) in states or self.state(disk), True)
        self.soon("a warning has its path", lambda: self.warnings(disk), {code})
        self.equal("the other disk is not blamed", (self.state(self.good), self.warnings(self.good)), ("ok", set()))
        before = self.lacking(self.good)
        self.upload()
        self.soon("the host stores a new image on the other disk", lambda: self.lacking(self.good) <= before, True)
        self.all_right("it serves its images", but=self.unread)

    def refetch(self, disk):
        kept, lacking, written = self.good_files(), self.lacking(self.good), self.written()
        self.equal("the host waits for the disk", lacking > 0, True)
        self.command("disk", "refetch", disk.path)
        self.soon("on command it fetches the disk's chunks", lambda: self.lacking(self.good), 0)
        self.equal("and no others", (kept - self.good_files(), self.written() - written <= lacking), (set(), True))

    def forget(self, disk):
        def removed():
            return self.cluster.tessera(HOST, "disk", "remove", disk.path) is not None
        self.soon("the disk can be removed", removed, True)
        self.soon("and leaves the status", lambda: (self.state(disk), self.warnings(disk)), (None, set()))


def full(lab, disk):
    with open(os.path.join(disk.path, "filler"), "wb") as filler:
        def take():
            os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, CHUNK)
        try:
            lab.strike(disk, lambda: Hog(disk.path, take))
            lab.is_named(disk, ["ok"], "DISK_NEARFULL")
            lab.command("disk", "drain", disk.path)
        finally:
            Hog.stop(disk.path)
    lab.soon("a drain moves its chunks", lambda: (lab.lacking(lab.good), disk.chunks()), (0, []))


def read_only(lab, disk):
    lab.strike(disk, disk.make_read_only)
    lab.is_named(disk, ["read-only"], "DISK_ERRORS")
    lab.refetch(disk)


def failing(lab, disk):
    lab.strike(disk, disk.fail)
    lab.is_named(disk, ["failing", "read-only"], "DISK_ERRORS")  # ext4 stops writing when its journal fails
    lab.refetch(disk)


def removed(lab, disk):
    lab.strike(disk, disk.unmount)
    lab.is_named(disk, ["missing"], "DISK_GONE")
    lab.cluster.stop(HOST)
    lab.cluster.start(HOST)
    lab.equal("the host starts without the disk", lab.cluster.await_ready() is not None, True)
    lab.refetch(disk)
    lab.equal("nothing was written into the mount point", os.listdir(disk.path), [])
    disk.mount()
    lab.soon("the disk is used again when it returns", lambda: lab.state(disk), "ok")
    lab.command("disk", "drain", disk.path)


def hung(lab, disk):
    lab.strike(disk, disk.hang)
    lab.is_named(disk, ["hung"], "DISK_ERRORS")
    lab.refetch(disk)
    host = lab.cluster.host(HOST)
    log = pathlib.Path(host["log_file"])
    os.kill(host["pid"], signal.SIGTERM)  # cluster.stop() would wait for the threads that the kernel keeps until the disk answers
    lab.soon("the host stops in order while the disk hangs", lambda: (log.read_text(encoding="utf-8").split()[-1], ended(host["pid"])),
             ("stopped", True))
    lab.cluster.start(HOST)
    lab.equal("and starts again", (lab.cluster.await_ready() is not None, lab.is_right(lab.unread)), (True, True))
    disk.heal()
    lab.soon("the disk is used again when it answers", lambda: lab.state(disk), "ok")
    lab.command("disk", "drain", disk.path)


FAULTS = {full: LoopDisk, read_only: LoopDisk, failing: FaultyDisk, removed: LoopDisk, hung: FaultyDisk}


def body(cluster, results):
    with LoopDisk(os.path.join(cluster.dir, "good"), 2 * DISK_MIB) as good:
        lab = Lab(cluster, results, good)
        for fault, kind in FAULTS.items():
            lab.fault = fault.__name__
            if lab.fault in os.environ.get("FAULTS", lab.fault).split():
                with kind(os.path.join(cluster.dir, lab.fault), DISK_MIB) as disk:
                    fault(lab, disk)
                    lab.forget(disk)
        lab.fault = "at the end"
        cluster.kill("host2", "host3")
        lab.all_right("the host serves all images by itself")


def main():
    name, why = os.path.basename(__file__), FaultyDisk.unavailable()
    if why:
        results = lib.Results(name)
        results.skip(why)
        return results.close()
    debian.own_mounts()
    return lib.run_test(name, body, settings=SETTINGS)


if __name__ == "__main__":
    raise SystemExit(main())
