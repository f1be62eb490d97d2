"""A server whose disk changes a little each night, and its snapshots as `qemu-img convert` makes them for Nova."""
import collections
import concurrent.futures
import hashlib
import os
import pathlib
import random
import subprocess
import time

import lib

MIB, BLOCK = 1 << 20, 4096
SETTING = "share_snapshot_blocks"
Night = collections.namedtuple("Night", "data format changes")  # `changes` are the blocks that the guest has written since the last one


def system_files(size):
    """The beginnings of this machine's programs and libraries, in an order that does not change."""
    paths = sorted((p for folder in ("/usr/bin", "/usr/lib", "/usr/share") for p in pathlib.Path(folder).glob("*/*" if size > 32 * MIB else "*")),
                   key=lambda path: hashlib.sha256(bytes(path)).digest())
    for path in paths:
        if size > 0 and path.is_file() and not path.is_symlink() and os.access(path, os.R_OK):
            with open(path, "rb") as f:
                data = f.read(min(size, 2 * MIB))
            size -= len(data) + -len(data) % BLOCK
            yield data + bytes(-len(data) % BLOCK)


class Server:
    """Its disk has about @mib of data in several places: a system, a database, that one's ring of logs, and files that come and go."""

    def __init__(self, folder, mib, seed=1, disk_mib=2048):
        self.id, self.dice, self.day, self.size = lib.new_id(), random.Random(seed), 0, mib * MIB
        self.disk, self.file = pathlib.Path(folder, f"disk-{self.id}"), pathlib.Path(folder, f"snapshot-{self.id}")
        quarter = disk_mib * MIB // 4
        self.logs, self.system, self.database, self.ring = 0, quarter // 2, 2 * quarter, 3 * quarter
        self.database_pages, self.ring_pages, self.written = self.size // 4 // 8192, self.size // 40 // 8192, []
        with open(self.disk, "wb") as f:
            f.truncate(disk_mib * MIB)
            f.seek(self.system)
            f.writelines(system_files(self.size * 7 // 10))
            f.seek(self.database)
            f.writelines(self.page() for _ in range(self.database_pages))
            f.seek(self.ring)
            f.writelines(self.page() for _ in range(self.ring_pages))

    def page(self):
        return self.dice.randbytes(2048).hex().encode() + b"status=shipped;country=DE;note=;" * 128

    def log(self, size):
        lines = (f"day {self.day} web[{self.dice.randrange(9999)}]: GET /item/{self.dice.getrandbits(40):x} 200\n" for _ in range(size // 30))
        return "".join(lines).encode()[:size]

    def write(self, f, at, data):
        os.pwrite(f.fileno(), data, at)
        self.written.append(data)

    def work(self):
        """A quarter of the changes is scattered over the database, as much goes through its ring, and the rest are logs of seven days."""
        pages = max(1, self.size // 200 // 8192)
        log_bytes = 2 * pages * 8192
        self.written = []
        with open(self.disk, "r+b", 0) as f:
            for n in range(pages):
                self.write(f, self.database + 8192 * self.dice.randrange(self.database_pages), self.page())
                self.write(f, self.ring + 8192 * ((self.day * pages + n) % self.ring_pages), self.page())
            self.write(f, self.logs + MIB + self.day % 7 * log_bytes, self.log(log_bytes))
        self.day += 1

    def night(self, kind="qcow2"):
        """@kind: a format with the options of qemu-img, such as "qcow2 -c". The snapshot is also in `file`, until the next night."""
        self.work()
        subprocess.run(["qemu-img", "convert", "-f", "raw", "-O", *kind.split(), self.disk, self.file], check=True)
        return Night(self.file.read_bytes(), kind.split()[0], b"".join(self.written))

    def create(self, call, night, **fields):
        """Makes the record that Nova would. @call: that of a lib.Client or a Machine."""
        reply = call("POST", "/v2/images", {"name": f"backup-{self.day}", "disk_format": night.format, "container_format": "bare",
                                            "instance_uuid": self.id, "image_type": "backup", **fields})
        if reply.status != 201:
            raise lib.ClusterFailure(f"no image is made: {reply!r}")
        return reply.json()["id"]

    def upload(self, call, night, route="file", **fields):
        image = self.create(call, night, **fields)
        reply = call("PUT", f"/v2/images/{image}/{route}", night.data, {"Content-Type": "application/octet-stream"})
        if reply.status != 204:
            raise lib.ClusterFailure(f"a snapshot is refused: {reply!r}")
        return image


def together(work, items):
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(work, items))


def midnight(connect, snapshots, seconds):
    """Sends all (image, data) at once, each spread over @seconds, and returns their statuses. @connect makes a lib.Client."""
    began, part = time.monotonic(), 64 << 10

    def slowly(data):
        for at in range(0, len(data), part):
            time.sleep(max(0, began + seconds * (at + part) / len(data) - time.monotonic()))
            yield data[at:at + part]

    def send(snapshot):
        with connect() as client:
            return client.upload(snapshot[0], slowly(snapshot[1]), timeout=600).status
    return together(send, snapshots)


def uncompared(call):
    """How many snapshots the host has stopped comparing, by cause."""
    return {cause: int(counter(call, f'uploads_uncompared_total{{cause="{cause}"}}')) for cause in ("stalled", "no_file", "base_lost", "base_too_large")}


def turn_on(command):
    """Returns what the command has said. A new cluster refuses until all hosts have reported. @command gives (exit code, output)."""
    answers = []

    def accepted():
        answers.append(command("config", "set", SETTING, "yes"))
        return answers[-1][0] == 0
    lib.wait_for(accepted, 30, 0.2)
    return answers[-1][1]


def operator(cluster, name="host1"):
    """As Machine.command, for a lib.Cluster."""
    def command(*words):
        done = cluster.run_tessera(name, *words, timeout=180)
        return done.returncode, done.stdout + done.stderr
    return command


def is_mapped(call, image):
    """For an administrator. Backups get the stored manifest, which only a mapped image has beside its own."""
    return call("GET", f"/v1/backup/images/{image}/manifest").data != call("GET", f"/v1/images/{image}/manifest").data


def serves(call, image, night):
    """Whether the whole image and some ranges have the night's bytes."""
    dice, size, path = random.Random(1), len(night.data), f"/v2/images/{image}/file"
    spans = [(0, 512), (size - 1, 1), (size // 3, size // 3), *((dice.randrange(size - 70_000), 70_000) for _ in range(3))]
    return call("GET", path).data == night.data and all(
        call("GET", path, None, {"Range": f"bytes={at}-{at + length - 1}"}).data == night.data[at:at + length] for at, length in spans)


def room(*data_dirs):
    """What the chunks take, without the trash."""
    total = 0
    for path in (path for folder in data_dirs for path in pathlib.Path(folder, "blobs", "chunks").glob("*/*")):
        try:
            total += path.stat().st_blocks * 512
        except FileNotFoundError:
            continue
    return total


def counter(call, name):
    return next(float(line.split()[1]) for line in call("GET", "/metrics").data.decode().splitlines() if line.startswith(f"tessera_{name} "))
