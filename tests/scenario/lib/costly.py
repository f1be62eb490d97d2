"""Small files that cost a host as much to unpack as its limits allow."""
import struct
import tarfile

BLOCK = 128 << 10
LONG_WINDOW = 27  # as of `zstd --long`, and the largest that hosts accept


def zstd(*parts, window_log=LONG_WINDOW):
    """One frame. A part is bytes, which are not compressed, or (byte, size), a run of whole blocks."""
    blocks = []
    for part in parts:
        if isinstance(part, bytes):
            blocks += [(0, len(part[at:at + BLOCK]), part[at:at + BLOCK]) for at in range(0, len(part), BLOCK)]
        else:
            blocks += [(1, BLOCK, bytes([part[0]]))] * (part[1] // BLOCK)
    return b"\x28\xb5\x2f\xfd\0" + bytes([(window_log - 10) << 3]) + b"".join(
        struct.pack("<I", size << 3 | kind << 1 | (n == len(blocks) - 1))[:3] + data for n, (kind, size, data) in enumerate(blocks))


def zeros(size, window_log=LONG_WINDOW):
    return zstd((0, size), window_log=window_log)


def header(name, size):
    info = tarfile.TarInfo(name)
    info.size = size
    return info.tobuf(tarfile.USTAR_FORMAT)


def two_windows(size):
    """A compressed disk of zeros in a compressed tar. The file before it fills the outer window."""
    disk, filler = zeros(size), 1 << LONG_WINDOW
    rest = header("disk.raw.zst", len(disk)) + disk + bytes(-len(disk) % 512 + 1024)
    return zstd(header("notes", filler), (ord("x"), filler), rest)


def begin(client, data):
    """Stages the data and begins its import. The image's id."""
    image = client.create("costly").json()["id"]
    staged = client.call("PUT", f"/v2/images/{image}/stage", data, {"Content-Type": "application/octet-stream"})
    begun = client.call("POST", f"/v2/images/{image}/import", {"method": {"name": "glance-direct", "unpack": True}})
    assert (staged.status, begun.status) == (204, 202), (staged, begun)
    return image


def task_of(client, image):
    return client.call("GET", f"/v2/images/{image}/tasks").json()["tasks"][-1]
