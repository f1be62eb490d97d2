"""Small snapshots whose chunks a test can count, and lose one by one."""
import pathlib
import random

import lib
from lib import data_files

CHUNK, BLOCK = 256 * 1024, 4096


class Disk:
    """A raw disk. Each of its chunks begins with @filled bytes that do not compress."""

    def __init__(self, chunks=8, chunk_bytes=CHUNK, filled=CHUNK):
        self.server, self.dice, self.filled = lib.new_id(), random.Random(1), filled
        self.data, self.starts = bytearray(chunks * chunk_bytes), range(0, chunks * chunk_bytes, chunk_bytes)
        self.changed_bytes = chunks * BLOCK  # of each night
        self.rewrite(self.starts, filled)

    def rewrite(self, offsets, size):
        for at in offsets:
            self.data[at:at + size] = self.dice.randbytes(size)

    def snapshot(self, call):
        """Changes one block of each chunk, and returns (id, data) of the new image."""
        self.rewrite([start + self.dice.randrange(0, self.filled, BLOCK) for start in self.starts], BLOCK)
        image = call("POST", "/v2/images", {"name": "night", "disk_format": "raw", "container_format": "bare", "instance_uuid": self.server}).json()["id"]
        data = bytes(self.data)
        reply = call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
        if reply.status != 204:
            raise lib.ClusterFailure(f"a snapshot is refused: {reply!r}")
        return image, data


def chunks_of(call, image):
    """The names in the stored manifest, without those of zeros."""
    manifest = call("GET", f"/v1/backup/images/{image}/manifest").data
    return [name.hex() for at in range(32, len(manifest), 32) if any(name := manifest[at:at + 32])]


def remove(data_dirs, *chunks):
    for folder in data_dirs:
        for chunk in chunks:
            data_files.chunk_path(pathlib.Path(folder, "blobs"), chunk).unlink(missing_ok=True)


def all_served(call, images):
    return all(call("GET", f"/v2/images/{image}/file").data == data for image, data in images)
