"""Hosts on small file systems, which a test fills and empties."""
import itertools
import os
import shutil
import subprocess
import threading
import typing

import lib
from lib import privileges

DISK_MIB = 300


def run(*words):
    return subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False).returncode == 0


class SmallDisks:
    """Moves the data directories of stopped hosts onto file systems of DISK_MIB."""

    def __init__(self, cluster):
        self.cluster, self.mounted = cluster, {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        running = [host["name"] for host in self.cluster.hosts() if not self.cluster.unexpected_end(host)]
        self.cluster.expected_down.update(running)
        self.cluster.verb("kill", *self.cluster.names())
        for folder in self.mounted.values():
            Hog.stop(folder)
            run("umount", "-l", folder)

    def move(self, name):
        """Returns False if this machine does not allow it."""
        if privileges.missing("loop"):
            return False
        data = self.cluster.host(name)["data_dir"]
        image = data + ".img"
        self.cluster.stop(name)
        os.rename(data, data + ".old")
        os.mkdir(data, 0o700)
        with open(image, "wb") as f:
            f.truncate(DISK_MIB * lib.MIB)
        if not run("mkfs.ext4", "-q", "-m", "0", "-N", "8192", image) or not run("mount", "-o", "loop", image, data):
            raise lib.ClusterFailure(f"{image} cannot be mounted")
        self.mounted[name] = data
        run("cp", "-a", data + ".old/.", data)
        run("sync", "-f", data)  # as the host had it, so that a fault of the disk takes nothing older
        self.cluster.start(name)
        return True


class Hog:
    """Another program that fills a disk with take(). Until stop(), it also takes what the host frees."""
    running: typing.ClassVar = {}  # by folder

    def __init__(self, folder, take):
        self.take, self.full, self.end = take, threading.Event(), threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        self.running[folder] = self
        self.full.wait()

    def run(self):
        while not self.end.is_set():
            try:
                self.take()
            except OSError:
                self.full.set()
                self.end.wait(0.01)

    @classmethod
    def stop(cls, folder):
        if folder in cls.running:
            hog = cls.running.pop(folder)
            hog.end.set()
            hog.thread.join()


def fill(folder):
    def take():
        with open(os.path.join(folder, "filler"), "ab", buffering=0) as f:
            while True:
                f.write(bytes(65536))
    Hog(folder, take)


def fill_inodes(folder):
    junk, numbers = os.path.join(folder, "filler"), itertools.count()
    os.mkdir(junk)
    Hog(folder, lambda: os.mknod(os.path.join(junk, str(next(numbers)))))


def ended(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as f:
            return f.read().rpartition(")")[2].split()[0] in "ZX"
    except OSError:
        return True


def empty(folder):
    Hog.stop(folder)
    filler = os.path.join(folder, "filler")
    (shutil.rmtree if os.path.isdir(filler) else os.unlink)(filler)


def leave(cluster, name, folder, mib):
    """Another program takes all but so much of the host's disk, and the host has noticed: it looks twice a second."""
    def free():
        """The trash counts as free."""
        disk = os.statvfs(folder)
        return disk.f_bavail * disk.f_frsize + cluster.chunk_bytes(name, "trash")

    def known():
        told = next(h for h in cluster.status(name)["hosts"] if h["name"] == name)["available_bytes"]
        return abs(told - free()) < 4 * lib.MIB

    def grow(filler):
        """What is in the trash can only be taken when the host has emptied it."""
        wanted = free() - mib * lib.MIB
        step = min(wanted, shutil.disk_usage(folder).free - min(mib, 8) * lib.MIB)
        if step > 0:
            os.posix_fallocate(filler, os.fstat(filler).st_size, step)
        return step == wanted

    with open(os.path.join(folder, "filler"), "wb") as f:
        lib.wait_for(lambda: grow(f.fileno()), 30)
    if not lib.wait_until(known, 20):
        raise lib.ClusterFailure(f"{name} does not notice how full its disk is")
