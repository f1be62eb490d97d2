"""The crowds of tests/bench/neighbours. Each has finish(), which returns what went wrong with its own transfers, and leave()."""
import collections
import contextlib
import functools
import math
import os
import subprocess
import threading
import time

import measure
from measure import GIB, MIB, Failure, lib
from lib import costly
from lib.slow import RECORDS, Download, SlowReaders, SlowUploads, download_memory_mib

CHUNK = 4 * MIB
WANTED_BYTES = 384 * MIB  # three times as much as a host keeps unpacked
SECONDS = 40  # for so long, a download of the crowd has something to read
OCTETS = {"Content-Type": "application/octet-stream"}


@functools.cache
def system_files(size):
    data = bytearray()
    for folder, folders, names in (entry for top in ("/usr/bin", "/usr/lib", "/usr/share") for entry in os.walk(top)):
        folders.sort()
        for path in (os.path.join(folder, name) for name in sorted(names)):
            if os.path.isfile(path) and not os.path.islink(path):
                with contextlib.suppress(OSError), open(path, "rb") as f:
                    data += f.read(size - len(data))
            if len(data) == size:
                return bytes(data)
    return bytes(data * (size // len(data) + 1))[:size]


def real_data(size, seed):
    """What a system disk has. Each chunk begins with the seed and its place, because a host does not write what it has."""
    data = bytearray(system_files(size))
    for at in range(0, size - 32, CHUNK):
        data[at:at + 32] = b"%16d%16d" % (seed % 10**16, at)
    return bytes(data)


def stored(place, account, data):
    with lib.Client(place.cluster, place.host, account) as client:
        image = client.create("stored").json()["id"]
        if (reply := client.upload(image, data, timeout=600)).status != 204:
            raise Failure(f"an upload got {reply!r}")
    return image, memoryview(data)


class Place:
    """The host or the cache that the crowd and the ordinary client share."""

    def __init__(self, cluster, cache=None):
        self.cluster, self.cache, self.host = cluster, cache, cluster.names()[0]
        self.kind, self.pid = ("cache", cache.pid) if cache else ("host", cluster.host(self.host)["pid"])

    def client(self, account):
        return self.cache.client(account) if self.cache else lib.Client(self.cluster, self.host, account)

    def download_mib(self, connections):
        return download_memory_mib(64 if self.cache else 128, os.cpu_count(), connections)

    @functools.cached_property
    def wanted(self):
        image, data = stored(self, "demo", real_data(WANTED_BYTES, 0))
        with self.client("demo") as client:
            client.download(image, timeout=300)  # a cache has it from now on
        return image, data


class Memory(threading.Thread):
    """That of a process, in MiB: at the beginning of the context, and the most so far."""

    def __init__(self, pid):
        super().__init__(daemon=True)
        self.pid, self.over = pid, threading.Event()
        self.first = self.peak = measure.memory_mib(pid)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.join()

    def run(self):
        while not self.over.wait(0.05):
            self.peak = max(self.peak, measure.memory_mib(self.pid))


def downloads(count, rate, headers=None):
    """They begin all over one large image, so that they can share little."""
    def begin(place):
        (image, data), size = place.wanted, (rate * SECONDS // CHUNK + 2) * CHUNK
        with place.client("demo") as client:
            fields = {**client.headers(None), **(headers or {})}

            def one(n):
                client.connection, at = None, n * CHUNK % (WANTED_BYTES - size)
                return Download(client.connect(300), f"/v2/images/{image}/file", fields, at, data[at:at + size])
            crowd = SlowReaders(map(one, range(count)), rate, 900)
            client.connection = None
        if not crowd.all_begun.wait(300):
            raise Failure(f"not all of {count} downloads have begun: {crowd.errors}")
        return crowd
    return begin


class Uploads(SlowUploads):
    def finish(self):
        return [f"status {status}" for status in (super().finish() + [None] * len(self.ids))[:len(self.ids)] if status != 204]


def uploads(count, size, **options):
    return lambda place: Uploads(place.cluster, place.host, count, size, seconds=600, **options)


class Imports:
    def __init__(self, place):
        self.client, self.images = place.client("demo"), []

    def tasks(self):
        return [costly.task_of(self.client, image) for image in self.images]

    def leave(self):
        for image in self.images:
            self.client.delete(image)
        self.client.close()
        time.sleep(2)  # until the imports have noticed it


class Unpacking(Imports):
    """Twelve small files that unpack to 64 GiB of zeros each. That takes hours, so they only have to go on."""

    def __init__(self, place, *files):
        super().__init__(place)
        self.images = [costly.begin(self.client, files[n % len(files)]) for n in range(12)]

    def finish(self):
        return [f"an import has ended: {task['message']}" for task in self.tasks() if task["status"] != "processing"]


class Staged(Imports):
    """Sixty imports of one staged disk."""

    def __init__(self, place):
        super().__init__(place)
        self.source = self.client.create("staged").json()["id"]
        replies = [self.client.call("PUT", f"/v2/images/{self.source}/stage", real_data(128 * MIB, 1), OCTETS, timeout=300)]
        self.images = [self.client.create("imported").json()["id"] for _ in range(60)]
        method = {"method": {"name": "glance-direct", "staged_image": self.source}}
        replies += [self.client.call("POST", f"/v2/images/{image}/import", method) for image in self.images]
        if refused := [reply for reply in replies if reply.status not in (202, 204)]:
            raise Failure(f"an import was refused: {refused[0]!r}")

    def finish(self):
        lib.wait_at_most(lambda: all(task["status"] in ("success", "failure") for task in self.tasks()), 1200, 2)
        return [f"an import is {task['status']}: {task['message']}" for task in self.tasks() if task["status"] != "success"]

    def leave(self):
        self.images.append(self.source)
        super().leave()


class SparsePieces:
    """Eight commands upload disks of 4 GiB that are nearly all zeros. That takes them no time, and the hosts' checks a lot."""

    def __init__(self, place):
        self.place, self.commands = place, []
        for n in range(8):
            path = os.path.join(place.cluster.dir, f"sparse{n}.raw")
            with open(path, "wb") as f:
                f.write(real_data(CHUNK, n))
                f.truncate(4 * GIB)
            self.commands.append(subprocess.Popen(  # pylint: disable=consider-using-with
                [os.path.join(lib.BIN, "tessera"), "image", "upload", path, "--name", "sparse", "--disk-format", "raw", "--quiet"],
                env=place.cluster.environment(place.host, "demo"), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))

    def finish(self):
        said = [command.communicate(timeout=1800)[1] for command in self.commands]
        return [text[-300:] for command, text in zip(self.commands, said) if command.returncode != 0]

    def leave(self):
        for command in self.commands:
            command.kill()
            command.wait()
        with self.place.client("demo") as client:
            for image in client.list("name=sparse"):
                client.delete(image["id"])


# put_speed and budget_mib are targets that hold whatever the crowd leaves free. downloads: how many of them it has.
Row = collections.namedtuple("Row", "name begin on_cache downloads put_speed budget_mib repeat", defaults=(False, 0, 0, math.inf, math.inf))


def reading(name, count, rate, headers=None, put_speed=0):
    return Row(f"{count:,} {name}", downloads(count, rate, headers), not headers, count, put_speed)


def unpacking(name, *makers):
    return Row(f"12 imports that unpack, {name}", lambda place: Unpacking(place, *(make(64 * GIB) for make in makers)), put_speed=0.5, budget_mib=384, repeat=6)


SMALL_WINDOW = functools.partial(costly.zeros, window_log=21)
ROWS = [
    Row("100 uploads at 40 KB/s", uploads(100, 6 * MIB), put_speed=0.8),
    Row("100 uploads that stop after 1 MB", uploads(100, 2 * MIB, burst=MIB, rate=0), put_speed=0.8),
    reading("downloads at 40 KB/s", 100, 40_000, put_speed=0.8),
    reading("downloads at 1 MiB/s", 60, MIB),
    reading("downloads at 512 KiB/s", 200, MIB // 2),
    reading("downloads of frames at 100 KB/s", 200, 100_000, RECORDS),
    reading("downloads at 20 KB/s", 1000, 20_000),
    reading("downloads that stall", 1000, 0),
    Row("60 imports of a staged disk", Staged, repeat=3),
    Row("8 sparse uploads in pieces", SparsePieces, repeat=3),
    unpacking("small windows", SMALL_WINDOW),
    unpacking("windows of 128 MiB", costly.zeros),
    unpacking("two such windows", costly.two_windows, SMALL_WINDOW),
]
