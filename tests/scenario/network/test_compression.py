"""Chunks are stored compressed, travel so on each path, and stock clients get what they always got.

With LONG=1, each path also runs with the previous release at either end."""
import contextlib
import pathlib
import struct

import lib
from lib import machines, releases
from lib.compressible import CALM, CHUNK, disk, first_host, get, metric, new_cache, remote, store
from lib.data_files import chunk_files

RECORDS = {"X-Tessera-Encoding": "chunks"}


def each_path(site, results, sender=lib.BIN, receiver=lib.BIN):
    one = first_host(site, sender)
    image, data = store(one, disk(1))

    @contextlib.contextmanager
    def moves(what, machine, counter):
        before = metric(machine, counter)
        yield
        share = (metric(machine, counter) - before) / len(data)
        results.check(f"{what} is compressed", 0.2 < share < 0.7, f"{share:.2f} of the bytes")

    with moves("the command's download", one, "client_bytes_out_total"):
        results.check("the command gets the image", remote(one, receiver, "image", "download", image) == data)
    copy = pathlib.Path(site.dir, "copy")
    copy.with_suffix(".part").write_bytes(data[:CHUNK + 7])
    remote(one, receiver, "image", "download", image, "--file", copy)
    results.check("it also continues within a chunk", copy.read_bytes() == data)
    stock = get(one, one, f"/v2/images/{image}/file", {"Accept-Encoding": "zstd, gzip"})
    results.check("a stock client gets plain bytes with their length", stock.length == len(data) and stock.read() == data)

    with moves("a backup", one, "client_bytes_out_total"):
        remote(one, receiver, "backup", "create", f"{site.dir}/backups", "--data", "--init")
    remote(one, sender, "backup", "verify", f"{site.dir}/backups")

    mirror = first_host(site, receiver)
    with moves("a mirror", one, "client_bytes_out_total"):
        remote(one, receiver, "--socket", mirror.socket, "mirror", "--from", "envvars")
    results.check("the second site has the image", mirror.serves((image, data)))
    mirror.kill()

    caches = [new_cache(site, one, programs) for programs in (receiver, sender)]
    for cache in caches:
        with moves("a cache's fill", cache, "peer_bytes_in_total"):
            results.check("a cache serves the image", get(one, cache, f"/v2/images/{image}/file", RECORDS).read() == data)
    results.check("the second cache has read from the first", metric(caches[1], 'cache_read_bytes_total{from="cache"}') > 0)
    results.check("what a cache only passes on is plain", get(one, caches[0], f"/v1/backup/images/{image}/data", RECORDS).read() == data)

    two = site.machine(**CALM).start(receiver)
    with moves("a repair", one, "peer_bytes_out_total"):
        two.join(one)
        one.settle()
    with moves("an upload's second copy", one, "peer_bytes_out_total"):
        second = store(one, disk(2))
        one.settle()
    results.equal("both hosts have the same chunks", two.files(), one.files())
    results.check("and the second one serves them", two.serves(second))


def room_and_ranges(site, results):
    one = first_host(site, replicas=1, write_replicas=1)
    image, data = store(one, disk(1))
    room = sum(path.stat().st_blocks * 512 for path in chunk_files(one.data / "blobs"))
    results.check("the image takes about a third of its size", room < 0.4 * len(data), f"{room / len(data):.2f}")
    shown = one.status()["image_data"]
    results.equal("the status has its size", shown["bytes"], len(data))
    results.check("and its room", 0.9 < shown["stored_bytes"] / room < 1.1, str(shown))
    two = site.machine(replicas=1, write_replicas=1, **CALM).start()
    two.join(one)
    one.settle()
    for host in (one, two):
        before, starts = metric(one, "chunks_read_total"), range(0, 100_000, 2048)
        parts = [host.call("GET", f"/v2/images/{image}/file", headers={"Range": f"bytes={at}-{at + 2047}"}).data for at in starts]
        results.check(f"{host.name} serves small ranges", parts == [data[at:at + 2048] for at in starts])
        results.equal("for which the chunk is read once", metric(one, "chunks_read_total") - before, 1)


def little_memory(site, results):
    """The host has memory for four unpacked chunks, and keeps further ones in files."""
    host = first_host(site, buffers_relay_bytes=4 * CHUNK)
    image, _ = store(host, disk(4))

    def reads(*chunks):
        before = metric(host, "chunks_read_total")
        for n in chunks:
            host.call("GET", f"/v2/images/{image}/file", headers={"Range": f"bytes={n * CHUNK}-{n * CHUNK + 99}"})
        return metric(host, "chunks_read_total") - before

    results.equal("two chunks are read once", reads(0, 1, 0, 1), 2)
    results.check("and of ten, none is read again after a while", lib.wait_until(lambda: reads(*range(10)) == 0, 30))


def from_the_previous_release(site, results):
    each_path(site, results, sender=releases.release())


def to_the_previous_release(site, results):
    each_path(site, results, receiver=releases.release())


def plain_records(reply):
    data = b""
    while head := reply.read(8):
        data += reply.read(struct.unpack("<II", head)[1])
    return data


def clients_that_stall(site, results):
    """The host has four buffers, and takes them from clients that do not read. That happens in the middle of a record."""
    host = first_host(site, chunk_bytes="4MiB", buffers_relay_bytes="16MiB")
    image, data = store(host, bytes(lib.Noise(3, 24 * lib.MIB)))
    *replies, leaving = (get(host, host, f"/v2/images/{image}/file", RECORDS) for _ in range(5))
    lib.wait_at_most(lambda: metric(host, "downloads_active") < 5, 4, 0.5)
    leaving.close()
    results.equal("each one gets the image when it reads on", [plain_records(reply) == data for reply in replies], [True] * 4)
    results.check("and no download is left", lib.wait_until(lambda: metric(host, "downloads_active") == 0, 30))


if __name__ == "__main__":
    raise SystemExit(machines.run("compression", each_path, room_and_ranges, little_memory, clients_that_stall,
                                  *([from_the_previous_release, to_the_previous_release] if lib.LONG else [])))
