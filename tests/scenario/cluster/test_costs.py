"""The cost of an operation follows its own size, and not that of the library or of the machine.

Chunks have 4 KiB here, so that little data has many of them. The checks count calls and bytes, and never time."""
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess

import lib
from lib import machines

CHUNK = 4096


def store(host, data):
    image = host.create("image")
    reply = host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
    if reply.status != 204:
        raise lib.ClusterFailure(f"{host.name} takes no upload: {reply!r}")
    return image, data


def snapshots(host):
    """Five images that share 40 of their 42 chunks."""
    dice = random.Random(1)
    base = dice.randbytes(40 * CHUNK)
    return [store(host, base + dice.randbytes(2 * CHUNK)) for _ in range(5)]


def strace(site, *words):
    if not shutil.which("strace") or subprocess.run(["strace", "-o", os.devnull, "true"], check=False).returncode != 0:
        lib.skip_rest("this needs strace")
    return ["strace", "-f", "-e", "trace=%file", "-o", f"{site.dir}/calls", *words]


def lookups(site, host, kind):
    """How often the traced program has named each of the host's chunks or manifests."""
    named = collections.Counter(re.findall("[0-9a-f]{64}", pathlib.Path(site.dir, "calls").read_text(encoding="utf-8")))
    return [named[path.name[:64]] for path in (host.data / "blobs" / kind).glob("*/*") if path.suffix != ".claims"]


@contextlib.contextmanager
def traced(site, host):
    with subprocess.Popen(strace(site, "-p", str(host.process.pid)), stderr=subprocess.PIPE, text=True) as tracer:
        try:
            if "attached" not in tracer.stderr.readline():
                lib.skip_rest("strace cannot attach to a host")
            yield
        finally:
            tracer.send_signal(signal.SIGINT)
            tracer.communicate()


def shared_chunks(site, results):
    one, two, three = site.cluster(3, chunk_bytes=CHUNK, election_ms="3s", suspect_ms="10s", down_ms="20s")
    snapshots(one)
    one.settle()
    with traced(site, two):
        one.must("ok-to-stop", three.name)
    results.equal("ok-to-stop has each chunk looked at once", set(lookups(site, two, "chunks")), {1})

    backups = one.backup("backups", "--data", "--init")
    one.backup("backups", "--data")  # A run reads the files that are as new as the last backup.
    again = [os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "backup", "create", backups, "--data", "--keep", "5", "--quiet"]
    subprocess.run(strace(site, *again), check=True, timeout=120)
    results.equal("and so has a backup with nothing new", set(lookups(site, one, "chunks")), {1})

    lost = next((one.data / "blobs/chunks").glob("*/*")).relative_to(one.data)
    three.process.send_signal(signal.SIGSTOP)  # so that nobody repairs it
    for host in one, two:
        (host.data / lost).unlink()
    results.check("the next question looks again", "must not be stopped" in one.command("ok-to-stop", three.name)[1])


def ranges_of_a_long_image(site, results):
    (host,) = site.cluster(1, chunk_bytes=CHUNK, workers=2)
    image, data = store(host, random.Random(2).randbytes(CHUNK) + bytes(1000 * CHUNK))
    host.settle()
    with traced(site, host):
        parts = [host.call("GET", f"/v2/images/{image}/file", None, {"Range": f"bytes={at}-{at + 99}"}).data for at in range(0, 3000, 100)]
    results.equal("30 ranges have the image's bytes", b"".join(parts), data[:3000])
    results.check("and share the manifest", 0 < max(lookups(site, host, "manifests")) < 5, lookups(site, host, "manifests"))


def many_workers(site, results):
    one, two = site.cluster(2, workers=64, cpu_threads=64)
    image = store(one, random.Random(3).randbytes(20 << 20))
    one.settle()
    results.equal("with 64 workers both hosts store an upload", two.files(), one.files())
    results.check("and serve it", two.serves(image))
    results.equal("and stop in order", two.stop().process.returncode, 0)


def many_tagged_images(site, results):
    (host,) = site.cluster(1)

    def tagged(_):
        image = host.call("POST", "/v2/images", {"disk_format": "raw", "container_format": "bare", "visibility": "public", "tags": ["gold"]}).json()["id"]
        return host.call("PUT", f"/v2/images/{image}/file", bytes(1), {"Content-Type": "application/octet-stream"}).status

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        results.equal("1,000 images have the tag", set(pool.map(tagged, range(1000))), {204})
    host.call("POST", "/v2/images", {"visibility": "public", "tags": ["gold"]})
    results.check("an image without data does not count", "omits" not in host.must("cache", "warm", "--tag", "gold", "--all"))
    results.check("so the order covers them all", "tag gold (1000)" in host.must("cache", "orders"))
    tagged(None)
    results.check("one more brings a warning", "omits images" in host.must("cache", "warm", "--tag", "gold", "--all"))
    results.check("also in the list of orders", "omits images" in host.must("cache", "orders"))


if __name__ == "__main__":
    LONG_STORIES = [many_tagged_images] if lib.LONG else []
    raise SystemExit(machines.run("costs", shared_chunks, ranges_of_a_long_image, many_workers, *LONG_STORIES))
