"""A real disk, in the three forms in which clouds get one."""
import os
import shutil
import zlib
from collections.abc import Iterator
from typing import NamedTuple

from measure import MIB, Failure, say

from .system import run

BLOCK = 4096
PRIORITIES = ("required", "important", "standard")
PACKAGE_KIB_MAX = 20_000  # so that no single package decides how well the disk compresses


class Images(NamedTuple):
    raw: str  # sparse
    qcow2: str  # as Nova writes a snapshot
    compressed: str  # a qcow2 as vendors publish it


def installed_files() -> Iterator[str]:
    """Those of the base system come first, and then those of an arbitrary but repeatable choice of other packages."""
    packages = []
    for line in run("dpkg-query", "--show", "--showformat", "${binary:Package},${Priority},${Installed-Size}\n").splitlines():
        name, priority, kib = line.split(",")
        if int(kib or 0) <= PACKAGE_KIB_MAX:
            packages.append((priority not in PRIORITIES, zlib.crc32(name.encode()), name))
    for _, _, name in sorted(packages):
        for path in run("dpkg-query", "--listfiles", name).splitlines():
            if not os.path.islink(path) and os.path.isfile(path) and os.path.realpath(path).startswith("/usr/"):
                yield path


def make_disk(path: str, size: int) -> None:
    """An ext4 file system that is a quarter full, with @size bytes of files."""
    tree, left = path + ".tree", size
    for file in installed_files():
        os.makedirs(tree + os.path.dirname(file), exist_ok=True)
        left -= -(-os.path.getsize(shutil.copyfile(file, tree + file)) // BLOCK) * BLOCK
        if left <= 0:
            break
    else:
        raise Failure(f"this machine's packages have only {(size - left) // MIB} MiB: use a smaller --system, or --image")
    run("mkfs.ext4", "-q", "-b", str(BLOCK), "-d", tree, path, f"{4 * size // MIB}M")
    shutil.rmtree(tree)


def make(folder: str, given: str | None, size: int) -> Images:
    os.makedirs(folder, exist_ok=True)
    images = Images(*(os.path.join(folder, name) for name in Images._fields))
    if given:
        run("qemu-img", "convert", "-O", "raw", os.path.abspath(given), images.raw)
    else:
        make_disk(images.raw, size)
    run("qemu-img", "convert", "-f", "raw", "-O", "qcow2", images.raw, images.qcow2)
    run("qemu-img", "convert", "-f", "raw", "-O", "qcow2", "-c", images.raw, images.compressed)
    say(f"     {describe(images)}")
    return images


def describe(images: Images) -> str:
    raw, qcow2, compressed = (os.path.getsize(path) // MIB for path in images)
    return f"The real disk has {raw:,} MiB, its qcow2 {qcow2:,} MiB, and its compressed qcow2 {compressed:,} MiB."


def data_bytes(path: str) -> int:
    """Without the blocks of zeros."""
    zeros = bytes(BLOCK)
    with open(path, "rb") as f:
        return sum(len(block) for block in iter(lambda: f.read(BLOCK), b"") if block != zeros)


def packed(path: str) -> str:
    """The file under `zstd -1`, which is made once, beside it."""
    if not os.path.exists(path + ".zst"):
        run("zstd", "-1", "-q", path, "-o", path + ".zst")
    return path + ".zst"


def zstd_bytes(path: str) -> int:
    return os.path.getsize(packed(path))
