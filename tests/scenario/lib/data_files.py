"""Finds, keeps and damages the files in a host's data directory."""
import ctypes
import glob
import hashlib
import os
import pathlib
import shutil
import struct
import subprocess

import lib
from lib.replicas import holders

CHUNK = 4 * lib.MIB


def keep_blobs(cluster, name):
    """What an operator does: the host is stopped, and all but its images goes."""
    data = cluster.host(name)["data_dir"]
    for entry in os.listdir(data):
        path = os.path.join(data, entry)
        if entry != "blobs":
            shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)


def chunk_files(disk):
    return {path for path in pathlib.Path(disk, "chunks").rglob("*") if path.is_file()}


def flip(path, at):
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)
        f.seek(at)
        f.write(bytes([byte[0] ^ 1]))


def files(cluster, name, kind):
    return sorted(glob.glob(os.path.join(cluster.host(name)["data_dir"], "blobs", kind, "*", "*")))


def digest_in(path):
    """The name of the chunk or manifest that the file should have."""
    return os.path.basename(path).removesuffix(".zst")


def chunk_path(disk, digest):
    """The chunk's packed file if there is one, and else the place of its plain file."""
    packed = pathlib.Path(disk, "chunks", digest[:2], f"{digest}.zst")
    return packed if packed.exists() else packed.with_suffix("")


def content(path):
    """The plain bytes in a file of either kind (docs/formats.md), or None if it does not unpack."""
    data = pathlib.Path(path).read_bytes()
    if not str(path).endswith(".zst"):
        return data
    zstd, out = ctypes.CDLL("libzstd.so.1"), ctypes.create_string_buffer(CHUNK)
    size = zstd.ZSTD_decompress(out, ctypes.c_size_t(CHUNK), data, ctypes.c_size_t(len(data)))
    return out[:size] if data[-12:-4] == struct.pack("<ii", size, len(data) - 20) else None


def is_whole(path):
    try:
        return hashlib.sha256(content(path) or b"").hexdigest() == digest_in(path)
    except FileNotFoundError:  # its host has just moved it to the quarantine
        return False


def attempt(cluster, name, seconds=60):
    """Starts the host's process until it has ended or works; (exit code or None when it works, the ERROR lines of its log)."""
    host = cluster.host(name)
    at = os.path.getsize(host["log_file"])

    def lines():
        with open(host["log_file"], encoding="utf-8", errors="replace") as f:
            f.seek(at)
            return f.readlines()

    with subprocess.Popen([os.path.join(lib.BIN, "tesserad"), "--config", host["config_file"]], stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        lib.wait_at_most(lambda: process.poll() is not None or any(" api=http" in line for line in lines()), seconds)
        lib.wait_at_most(lambda: process.poll() is not None, 3)  # what is wrong with its log may show a moment after that
        code = process.poll()
        if code is None:
            process.kill()
    return code, [line.split(" ", 1)[1].strip() for line in lines() if " ERROR " in line]


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def recover(cluster, name, *words):
    host = cluster.host(name)
    done = subprocess.run([os.path.join(lib.BIN, "tesserad"), "--config", host["config_file"], "--recover", *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30,
                          check=False)
    return done.returncode, done.stdout


def store(cluster, seed, size):
    """A new image with two replicas: its id, its holders, and the names of its chunks."""
    data = bytes(lib.Body(seed, size))
    with lib.Client(cluster, "host1") as client:
        image = client.create(f"image {seed}").json()["id"]
        assert client.upload(image, data).status == 204
    names = [hashlib.sha256(data[at:at + CHUNK]).hexdigest() for at in range(0, size, CHUNK)]
    return image, sorted(holders(cluster, "host1", image)), names


def file_of(cluster, host, chunk):
    for where, _, files in os.walk(cluster.host(host)["data_dir"]):
        for file in files:
            if "chunks" in where.split(os.sep) and digest_in(file) == chunk:
                return os.path.join(where, file)
    return None
