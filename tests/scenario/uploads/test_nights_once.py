"""A server's snapshots have most chunks in common. A new host fetches each of them once, and a run of `image verify` reads it once."""
import pathlib

import lib
from lib import data_files, lost_chunks, machines, nights


def bytes_read(host):
    return int(pathlib.Path(f"/proc/{host.process.pid}/io").read_text(encoding="utf-8").split()[1])


def each_chunk_once(site, results):
    one, = site.cluster(1, chunk_bytes="256KiB")
    server = nights.Server(site.dir, 8)
    nights.turn_on(one.command)
    for _ in range(5):
        server.upload(one.call, server.night())
    two = site.machine(chunk_bytes="256KiB").start()
    two.join(one)
    lib.wait_for(lambda: two.files() == one.files(), 120, 0.2)
    one.settle()
    room, moved = nights.room(one.data), nights.counter(two.call, "peer_bytes_in_total")
    results.check("a new host fetches little more than the series takes", moved < 1.5 * room, f"{moved} for {room}")

    for run in ("first", "second"):
        before = {host: bytes_read(host) for host in (one, two)}
        one.must("image", "verify", "--all")
        for host, earlier in before.items():
            part = (bytes_read(host) - earlier) / room
            results.check(f"the {run} verification reads the chunks of {host.name} once", 0.8 < part < 1.5, f"{part:.2f} times")

    data_files.flip(max(data_files.chunk_files(two.data / "blobs"), key=lambda path: path.stat().st_size), 100)
    said = one.must("image", "verify", "--all")
    results.check("the next one finds new damage", "on host2: 1 chunk was damaged or missing: healed" in said, said)


def moved_series(site, results):
    settings = {"chunk_bytes": lost_chunks.CHUNK, "replicas": 1, "write_replicas": 1}
    one, = site.cluster(1, **settings)
    nights.turn_on(one.command)
    images = []
    for seed in range(4):
        disk = lost_chunks.Disk(16)
        disk.dice.seed(f"server {seed}")
        disk.rewrite(disk.starts, disk.filled)
        images += [disk.snapshot(one.call) for _ in range(4)]
    two = site.machine(**settings).start()
    two.join(one)
    one.settle()
    for words in (["rebalance"], ["drain", one.name]):
        had, before = nights.room(two.data), nights.counter(two.call, "peer_bytes_in_total")
        one.must(*words, "--yes")
        one.settle()
        added, moved = nights.room(two.data) - had, nights.counter(two.call, "peer_bytes_in_total") - before
        results.check(f"a {words[0]} moves each chunk once", 0 < moved < 1.5 * added, f"{moved} for {added}")
    results.check("all nights are whole", lost_chunks.all_served(two.call, images))


if __name__ == "__main__":
    raise SystemExit(machines.run("nights_once", each_chunk_once, *([moved_series] if lib.LONG else [])))
