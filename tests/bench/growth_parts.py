"""The parts of `growth` that grow one host, one image, and the number of hosts. Each returns whether it has kept its limits."""
import contextlib
import hashlib
import os
import re
import shutil
import statistics
import struct
import tempfile
import time

import measure
from measure import lib, say
from lib import machines

CHUNK_BYTES, STEP_LIMIT_S = 4096, 900
SMALL_HOST, MANIFEST_CHUNKS, STARTS, MEMORY_MAX_MIB = 20_000, 10_000, 3, 200
SMALL_IMAGE, DATA_CHUNKS, RANGES = 2560, 256, 200
SMALL_CLUSTER, IDLE_S = 4, 10


def expect(reply, status):
    if reply.status != status:
        raise measure.Failure(f"a host answered {reply!r}")


def compare(titles, small, large, limits):
    """Prints the figures of both cases, and returns whether their ratios are within @limits."""
    ratios = {name: large[name] / small[name] for name in small}
    measure.table([(*titles, "ratio", "limit")] +
                  [(name, f"{small[name]:.2f}", f"{large[name]:.2f}", f"{ratio:.1f}", str(limits.get(name, ""))) for name, ratio in ratios.items()])
    return all(ratios[name] <= limit for name, limit in limits.items())


@contextlib.contextmanager
def one_host():
    site = machines.Site()
    try:
        yield site.cluster(1, chunk_bytes=CHUNK_BYTES)[0]
    finally:
        site.close()
        shutil.rmtree(site.dir)


# ---- the chunks of a host ----------------------------------------------------------------------------

def fill(host, disks, chunks, content=b""):
    """Gives a stopped host a library that no image has, and returns the names of its manifests. The chunks are links to files with @content."""
    manifests = []
    for number in range(chunks // MANIFEST_CHUNKS):
        file, ids = host.dir / f"content{number}", os.urandom(32 * MANIFEST_CHUNKS)
        file.write_bytes(content)
        for n in range(MANIFEST_CHUNKS):
            name = ids[32 * n:32 * n + 32].hex()
            os.link(file, f"{disks[n % len(disks)]}/chunks/{name[:2]}/{name}")
        manifest = b"TSRMAN01" + struct.pack("<IIQII", 1, CHUNK_BYTES, CHUNK_BYTES * MANIFEST_CHUNKS, MANIFEST_CHUNKS, 0) + ids
        name = hashlib.sha256(manifest).hexdigest()
        for disk in disks:
            (disk / "manifests" / name[:2] / name).write_bytes(manifest)
        manifests.append(name)
    return manifests


def seconds_until_download(host, image, event):
    began = time.monotonic()
    event()
    lib.wait_for(lambda: host.call("GET", f"/v2/images/{image[0]}/file").data == image[1], STEP_LIMIT_S, 0.01)
    return time.monotonic() - began


def cost_until_rest(host):
    """(CPU seconds, the most MiB) of a host that has just started."""
    sampler = measure.MemorySampler([{"name": host.name, "pid": host.process.pid}])
    sampler.start()
    try:
        lib.wait_for(lambda: "not at rest" not in host.command("status", "--wait", "--timeout", "60s")[1], STEP_LIMIT_S)
        host.settle()
    finally:
        peaks = sampler.stop()
    return measure.cpu_seconds([host.process.pid]), max(peaks[host.name], measure.memory_mib(host.process.pid))


def time_takeover(host, image):
    other = host.site.machine(chunk_bytes=CHUNK_BYTES).start()
    other.join(host)
    machines.await_voters(host, other)
    other.kill()
    lib.wait_for(lambda: "NO_QUORUM" in host.warnings(), 60)
    return seconds_until_download(host, image, lambda: host.must("cluster", "takeover", "--accept-loss", "--yes"))


def start_with(chunks):
    with tempfile.TemporaryDirectory(dir="/var/tmp") as on_disk, one_host() as host:
        disks, figures, peaks = [host.data / "blobs", host.dir / "disk"], {}, []
        disks[1].mkdir()
        host.must("disk", "add", str(disks[1]))
        host.must("config", "set", "scrub_days", "365")
        host.settle()
        host.must("job", "pause", "scrub-1")  # it would find the empty files
        image = host.upload(1)
        fill(host.stop(), disks, chunks)
        # In /dev/shm, the mapped index would count as the host's own memory. On a disk it is page cache, as on a real host.
        (host.data / "index").symlink_to(shutil.move(host.data / "index", on_disk))
        for name, end, starts in ("a lost index", host.kill, 1), ("a stop", host.stop, STARTS), ("a kill", host.kill, STARTS):
            figures[f"s until a download after {name}"] = statistics.median(seconds_until_download(host, image, end().start) for _ in range(starts))
            figures[f"CPU s until rest after {name}"], peak = cost_until_rest(host)
            peaks.append(peak)
            say(f"     {chunks} chunks, after {name}: {peak:.0f} MiB")
        figures["s until a download after a takeover"] = time_takeover(host, image)
        figures["MiB of memory"] = max(peaks)
        figures["MiB of index"] = sum(path.stat().st_blocks for path in (host.data / "index").rglob("*")) * 512 / measure.MIB
        return figures


def more_chunks(args):
    small, large = start_with(SMALL_HOST), start_with(args.host_chunks)
    limits = {f"s until a download after {name}": 2 for name in ("a stop", "a kill", "a takeover")}
    quick = compare(("two disks", f"{SMALL_HOST} chunks", f"{args.host_chunks} chunks"), small, large, limits)
    say(f"The limit of memory is {MEMORY_MAX_MIB} MiB.")
    return quick and large["MiB of memory"] <= MEMORY_MAX_MIB


# ---- the size of an image ----------------------------------------------------------------------------

def read_ranges(host, chunks):
    """The image is mostly zeros, which need no files but have their entries in the manifest."""
    path = f"/v2/images/{host.create('large')}/file"
    parts = [os.urandom(DATA_CHUNKS * CHUNK_BYTES)] + [bytes(DATA_CHUNKS * CHUNK_BYTES)] * (chunks // DATA_CHUNKS - 1)
    expect(host.call("PUT", path, parts, {"Content-Type": "application/octet-stream"}), 204)
    host.settle()
    before = measure.cpu_seconds([host.process.pid])
    for n in range(RANGES):
        expect(host.call("GET", path, headers={"Range": f"bytes={n * CHUNK_BYTES}-{n * CHUNK_BYTES + 511}"}), 206)
    return {"CPU ms for a range of 512 bytes": (measure.cpu_seconds([host.process.pid]) - before) * 1000 / RANGES}


def larger_image(args):
    with one_host() as host:
        small, large = read_ranges(host, SMALL_IMAGE), read_ranges(host, args.image_chunks)
    return compare(("one image", f"{SMALL_IMAGE} chunks", f"{args.image_chunks} chunks"), small, large, dict.fromkeys(small, 3))


# ---- the number of hosts -----------------------------------------------------------------------------

def bytes_sent(cluster):
    """By each host, to the others."""
    sent = []
    for host in cluster.hosts():
        with contextlib.closing(lib.LocalConnection(host["admin_socket"], 60)) as connection:
            connection.request("GET", "/metrics")
            sent.append(float(re.search(rb"^tessera_peer_bytes_out_total (\S+)", connection.getresponse().read(), re.M)[1]))
    return sent


def idle_with(count):
    with lib.Cluster(hosts=count, settings={"election_ms": "3s", "suspect_ms": "10s", "down_ms": "20s"}) as cluster:
        cluster.settle()
        pids = [host["pid"] for host in cluster.hosts()]
        sent, cpu = bytes_sent(cluster), measure.cpu_seconds(pids)
        time.sleep(IDLE_S)
        return {"CPU ms a second, all hosts": (measure.cpu_seconds(pids) - cpu) * 1000 / IDLE_S,
                "KB a second from the busiest host": max(now - before for now, before in zip(bytes_sent(cluster), sent)) / 1000 / IDLE_S}


def more_hosts(args):
    """The leader talks to each other host. Twice that proportion is allowed."""
    small, large = idle_with(SMALL_CLUSTER), idle_with(args.hosts)
    limit = round(2 * (args.hosts - 1) / (SMALL_CLUSTER - 1), 1)
    return compare(("an idle cluster", f"{SMALL_CLUSTER} hosts", f"{args.hosts} hosts"), small, large, dict.fromkeys(small, limit))
