"""Nightly snapshots through a cache wait for a busy host, and leave nothing in its trash."""
import concurrent.futures
import signal
import threading

import lib
from lib import MIB, lost_chunks, machines, nights
from lib.compressible import first_host, new_cache, put

ALONE = True  # the queue of checks must move within a few seconds
CHECKS = 8  # that one project can have at once
PATIENCE = 2  # seconds


def begin_upload(host, size):
    image = host.create("other")
    upload = host.call("POST", "/v1/uploads?chunk_digests=true", {"image": image, "size": size}).json()
    return f"/v1/uploads/{upload['id']}", upload["piece_count"]


def send_zeros(host, upload, numbers):
    for number in numbers:
        host.call("PUT", upload + "/pieces", b"", {"X-Tessera-Piece": str(number), "X-Tessera-Data": "none"})


def queue_of_checks(site, results):
    """Empty disks arrive at once, but their checks take long. None begins before it has its first piece."""
    host = first_host(site, chunk_bytes="4MiB", cpu_threads=1)
    cache = new_cache(site, host, lib.BIN, cache_body_wait_ms=f"{PATIENCE}s")
    others = dict(begin_upload(host, 1024 * MIB) for _ in range(CHECKS))
    for upload, count in others.items():
        send_zeros(host, upload, range(1, count))
    for upload in others:
        send_zeros(host, upload, [0])
        host.call("POST", upload + "/seal", {})
    lib.wait_for(lambda: all(host.call("GET", upload).json()["bytes_checked"] for upload in others), 60)
    data = bytes(lib.Body(1, MIB))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        backup = pool.submit(put, host, cache, host.create("backup"), data)
        lib.wait_at_most(backup.done, 3 * PATIENCE)
        results.check("a backup waits for its turn beyond cache_body_wait_ms", not backup.done())
        for upload in others:
            host.call("DELETE", upload)
        results.check("and then succeeds", host.serves((backup.result(), data)))


def stalled_host(site, results):
    def body():
        yield data[:17 * MIB]
        lib.pause(host.process.pid)
        threading.Timer(7, host.process.send_signal, [signal.SIGCONT]).start()
        yield data[17 * MIB:]

    host, data = first_host(site, chunk_bytes="4MiB"), bytes(lib.Body(2, 18 * MIB))
    image = put(host, new_cache(site, host, lib.BIN), host.create("backup"), body())
    results.check("a backup outlasts a stall of the only host", host.serves((image, data)))


def trash(site, results):
    def in_trash():
        return sum(path.stat().st_size for path in (host.data / "blobs" / "trash").rglob("*") if path.is_file())

    host, disk = first_host(site, chunk_bytes=lost_chunks.CHUNK), lost_chunks.Disk()
    nights.turn_on(host.command)
    cache, series = new_cache(site, host, lib.BIN), []
    canceled, _ = begin_upload(host, lost_chunks.CHUNK)
    host.call("PUT", canceled + "/pieces", bytes(lib.Noise(7, lost_chunks.CHUNK)), {"X-Tessera-Piece": "0"})
    host.call("DELETE", canceled)
    for _ in range(3):
        disk.rewrite(disk.starts, lost_chunks.BLOCK)
        image = host.call("POST", "/v2/images", {"disk_format": "raw", "container_format": "bare", "instance_uuid": disk.server}).json()["id"]
        series.append((put(host, cache, image, bytes(disk.data)), bytes(disk.data)))
    results.check("the nights share their blocks", lib.wait_until(lambda: nights.room(host.data) < 1.5 * len(disk.data), 60))
    results.check("their pieces leave the trash", lib.wait_until(lambda: in_trash() < 2 * lost_chunks.CHUNK, 60))
    results.check("but that of a canceled upload stays", in_trash() >= lost_chunks.CHUNK)
    results.check("all nights are whole", lost_chunks.all_served(host.call, series))


if __name__ == "__main__":
    raise SystemExit(machines.run("cache_nights", queue_of_checks, stalled_host, trash))
