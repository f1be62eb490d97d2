"""A cluster of 0.6.0 is upgraded under load, and turns compress_images on. Programs of 0.6.0 still get all images, and leave packed files alone."""
import concurrent.futures
import contextlib
import itertools
import subprocess
import threading

import lib
from lib import machines, releases, remedy
from lib.compressible import CALM, CHUNK, disk, first_host, get, new_cache, remote, store
from lib.data_files import chunk_files

LONG_ONLY = True
TURN_ON = ("config", "set", "compress_images", "yes")
SEEDS = itertools.count(100)


def packed(folder):
    return {path for path in chunk_files(folder) if path.suffix == ".zst"}


def state_of(folder):
    return {path: path.stat().st_mtime_ns for path in folder.rglob("*")}


def advised(host):
    return " ".join(TURN_ON) in host.command("doctor")[1]


@contextlib.contextmanager
def load(host, images):
    """A client uploads and downloads through @host meanwhile. A failed request fails the test."""
    end = threading.Event()

    def work():
        for _ in range(300):
            images.append(store(host, bytes(lib.Body(next(SEEDS), 2 * CHUNK))))
            for image, data in (images[0], images[-1]):
                assert host.call("GET", f"/v2/images/{image}/file").data == data
            if end.wait(0.3):
                return

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        client = pool.submit(work)
        try:
            yield
        finally:
            end.set()
        client.result()


def upgrade(site, results, hosts, images, old):
    one, two, three = hosts
    with load(three, images):
        for host in (one, two):
            host.stop().start().ready()
    results.check("the setting waits for the last upgrade", one.command(*TURN_ON)[0] != 0)
    results.check("and is not advised before", not advised(one))
    with load(one, images):
        three.stop().start().ready()
        results.check("then the doctor advises it", lib.wait_until(lambda: advised(one), 60, 0.5))
        images.append(store(three, disk(2)))
        results.check("without it, a host can still go back", three.stop().start(old).serves(images[-1]))
        three.stop().start().ready()
        results.equal("because nothing is packed", [packed(host.data / "blobs") for host in hosts], [set()] * 3)
        plain = chunk_files(one.data / "blobs")
        lib.wait_for(lambda: advised(one), 60, 0.5)
        advice = next(line for line in one.command("doctor")[1].splitlines() if " ".join(TURN_ON) in line)
        remedy.follow(site, results, "images are stored uncompressed", advice, one.name)
        images.append(store(two, disk(3)))
    one.settle()
    results.check("with it, each host has packed files", all(packed(host.data / "blobs") for host in hosts))
    results.check("the earlier files stay", plain <= chunk_files(one.data / "blobs"))
    results.check("and the advice ends", not advised(one))


def upgraded_cluster(site, results):
    old = releases.release("0.6.0")
    one, two, three = hosts = [first_host(site, old), *(site.machine(**CALM).start(old) for _ in range(2))]
    two.join(one)
    three.join(one)
    machines.await_voters(*hosts)
    images = [store(one, disk(1))]
    upgrade(site, results, hosts, images, old)
    results.check(f"each host serves all {len(images)} images", all(host.serves(image) for host in hosts for image in images))

    cache = new_cache(site, one, old)
    results.check("so does an old cache", all(get(one, cache, f"/v2/images/{image}/file", {}).read() == data for image, data in images))
    mirror = first_host(site, old)
    remote(one, old, "--socket", mirror.socket, "mirror", "--from", "envvars")
    results.check("and an old mirror", all(map(mirror.serves, images)))

    late = site.machine(**CALM).start(old)
    late.join(one)
    one.must("config", "set", "replicas", "4")
    images += [store(one, disk(4)), store(late, disk(5))]
    results.check("an old host joins, and gets all chunks", lib.wait_until(lambda: late.files() == one.files() == two.files(), 120, 0.5))
    results.equal("as plain files", packed(late.data / "blobs"), set())
    results.check("it serves them, also after a restart", all(map(late.stop().start(old).serves, images)))

    one.must("config", "set", "compress_images", "no")
    one.must("config", "set", "raw_strict", "yes")  # this writes the format of the store
    before = state_of(three.stop().data / "blobs")
    results.equal("0.6.0 does not start on packed files", three.start(old).process.wait(60), 76)
    results.check("and leaves them untouched", state_of(three.data / "blobs") == before)
    results.check("the new release still serves them", all(map(three.start().serves, images)))


def moved_disk(site, results):
    old = releases.release("0.6.0")
    settings = {"replicas": 1, "write_replicas": 1}
    one, two, three = hosts = [first_host(site, **settings, suspect_ms="5s", down_ms="8s"), site.machine(**settings).start(old), site.machine(**settings).start()]
    two.join(one)
    three.join(one)
    machines.await_voters(*hosts)
    image = store(three, disk(1))
    results.equal("0.6.0 does not start after a crash right behind the first upload", three.kill().start(old).process.wait(60), 76)
    moved = (three.data / "blobs").rename(three.dir / "moved")
    lib.wait_for(lambda: one.hosts()[three.name]["state"] == "down", 60, 0.5)
    before = state_of(moved)
    done = subprocess.run([f"{old}/tessera", "--socket", two.socket, "disk", "adopt", moved, "--host-is-off"], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    results.check("it refuses a moved disk", done.returncode != 0 and "identity" in done.stderr, done.stderr)
    results.check("and leaves it untouched", state_of(moved) == before)
    one.must("disk", "adopt", moved, "--host-is-off")
    results.check("the new release adopts it", two.serves(image))
    results.equal("which marks its data_dir", one.kill().start(old).process.wait(60), 76)


if __name__ == "__main__":
    raise SystemExit(machines.run("upgrade_compression", upgraded_cluster, moved_disk))
