"""Servers whose disks have a real ext4, with this machine's programs and libraries. The kernel decides where their changes go. They need loop devices."""
import os
import pathlib
import random
import shutil

import lib
from lib import loop_disk, nights
from lib.nights import BLOCK, MIB

PAGE = 8192


def real_files():
    """In an order that does not change, and without further links to the same file."""
    seen = set()
    for folder, below, names in os.walk("/usr"):
        below.sort()
        for path in (pathlib.Path(folder, name) for name in sorted(names)):
            if path.is_file() and not path.is_symlink() and path.stat().st_ino not in seen:
                seen.add(path.stat().st_ino)
                yield path


def changed_blocks(before, after):
    with open(before, "rb") as old_file, open(after, "rb") as new_file:
        while new := new_file.read(MIB):
            if (old := old_file.read(MIB)) != new:
                yield from (new[at:at + BLOCK] for at in range(0, len(new), BLOCK) if new[at:at + BLOCK] != old[at:at + BLOCK])


class Server(nights.Server):
    """It takes @size bytes of @files, and has a database of a quarter of that. Its nights list their changes only with @finds_changes."""

    def __init__(self, folder, size, files, seed=1, finds_changes=False):  # pylint: disable=super-init-not-called
        self.id, self.dice, self.day, self.written = lib.new_id(), random.Random(seed), 0, []
        self.root, self.file = pathlib.Path(folder, f"root-{self.id}"), pathlib.Path(folder, f"snapshot-{self.id}")
        self.ext4 = loop_disk.LoopDisk(str(self.root), 64 + 4 * size // MIB)
        self.disk, self.finds_changes = self.ext4.image, finds_changes
        self.size, self.database_pages, self.ring_pages = size * 5 // 4, size // 4 // PAGE, 1 + size // 32 // PAGE
        with self.ext4:
            self.install(files, size)
            for name, pages in (("database", self.database_pages), ("ring", self.ring_pages)):
                with open(self.root / name, "wb") as f:
                    f.writelines(self.page() for _ in range(pages))

    def install(self, files, size):
        left = size
        for path in (path for path in files if path.stat().st_size <= left + size // 8):
            copy = self.root / path.relative_to("/")
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, copy)
            left -= path.stat().st_size
            if left <= 0:
                return
        raise lib.ClusterFailure("this machine has too few files in /usr for that size")

    def work(self):
        """The same day as that of nights.Server, in files."""
        pages, before = max(1, self.size // 200 // PAGE), f"{self.disk}.before"
        if self.finds_changes:
            loop_disk.run("cp", "--sparse=always", self.disk, before)
        with self.ext4, open(self.root / "database", "r+b", 0) as database, open(self.root / "ring", "r+b", 0) as ring:
            for n in range(pages):
                os.pwrite(database.fileno(), self.page(), PAGE * self.dice.randrange(self.database_pages))
                os.pwrite(ring.fileno(), self.page(), PAGE * ((self.day * pages + n) % self.ring_pages))
            (self.root / f"log.{self.day % 7}").write_bytes(self.log(2 * pages * PAGE))
        if self.finds_changes:
            self.written = list(changed_blocks(before, self.disk))
        self.day += 1


def one(folder, size, finds_changes=False):
    return Server(folder, size, real_files(), finds_changes=finds_changes)


def several(folder, size, count):
    """They divide the files, so that no two have a chunk in common."""
    files = real_files()
    return [Server(folder, size // count, files, seed) for seed in range(count)]
