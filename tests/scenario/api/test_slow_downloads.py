"""A crowd of slow downloads stalls nobody, is not cut off, and stays within the memory that the manual allows.

The crowd would need minutes at its pace, so an ordinary download that had to wait for it would time out. No speed is judged.
The machines have room for 8 or 16 chunks, and the crowd reads 24 different ones. With LONG=1, it has 1,000 clients."""
import http.client
import pathlib
import random
import re
import shutil

import lib
from lib import machines
from lib.compressible import CALM, first_host, metric, new_cache, remote, store, token_of
from lib.slow import RECORDS, Download, SlowReaders, download_memory_mib

CHUNK, CHUNKS, BUFFERS_MIB, CACHE_BUFFERS_MIB, THREADS = 4 * lib.MIB, 24, 32, 64, 2
COUNT, RATE = (1000, 20_000) if lib.LONG else (40, 50_000)
SETTINGS = {"chunk_bytes": CHUNK, "buffers_relay_bytes": f"{BUFFERS_MIB}MiB", "workers": 2, "cpu_threads": THREADS, "replicas": 1, "write_replicas": 1}
BLOCK = random.Random(1).randbytes(CHUNK - 8).translate(bytes(range(32)) * 8)  # it shrinks to 2.5 MiB


def image_on(host, first, chunks):
    image, data = store(host, b"".join(b"%8d" % n + BLOCK for n in range(first, first + chunks)))
    return image, memoryview(data)


def memory_mib(machine, field):
    status = pathlib.Path(f"/proc/{machine.process.pid}/status").read_text(encoding="utf-8")
    return int(re.search(rf"{field}:\s+(\d+)", status)[1]) / 1024


class Clients:
    """Those of the host or cache @at."""

    def __init__(self, host, at):
        self.at, self.token, self.tls = at, {"X-Auth-Token": token_of(host)}, lib.trusting(host.data / "certs/ca.pem")

    def connect(self, tls=True):
        if tls:
            return http.client.HTTPSConnection("127.0.0.1", self.at.ports[0], timeout=60, context=self.tls)
        return lib.LocalConnection(self.at.socket, 60)

    def download(self, image, offset, size, tls=True, headers=None, path="/v2/images/{}/file"):
        return Download(self.connect(tls), path.format(image[0]), {**(self.token if tls else {}), **(headers or {})}, offset, image[1][offset:offset + size])

    def crowd(self, image, tls_only):
        """Some take records, some begin within a chunk, and some are on the local socket, which has no TLS."""
        for n in range(COUNT):
            yield self.download(image, n % (CHUNKS - 1) * CHUNK + (n % 5 == 0) * 999, CHUNK * 2, tls_only or n % 4 > 0, RECORDS if n % 3 == 0 else {})


def judge(results, clients, images, rate=RATE, cache=False, meanwhile=lambda: None):
    (wanted, ordinary), at = images, clients.at
    pathlib.Path(f"/proc/{at.process.pid}/clear_refs").write_text("5", encoding="utf-8")  # forgets the peak so far
    before = memory_mib(at, "VmRSS")
    crowd = SlowReaders(clients.crowd(wanted, cache), rate, 600)
    results.check("every download of the crowd begins", crowd.all_begun.wait(120), str(crowd.errors))
    for what, headers in ("an ordinary download", {}), ("one in records", RECORDS):
        results.equal(f"{what} is done meanwhile", clients.download(ordinary, 0, len(ordinary[1]), headers=headers).finish(), "")
    results.equal("and a small range", clients.download(ordinary, CHUNK + 5, 2048).finish(), "")
    grown, allowed = memory_mib(at, "VmHWM") - before, download_memory_mib(CACHE_BUFFERS_MIB if cache else BUFFERS_MIB, THREADS, COUNT)
    results.check("the memory stays within the formula", grown <= allowed, f"{grown:.0f} of {allowed:.0f} MiB")
    meanwhile()
    results.equal("the crowd gets all its bytes", crowd.finish(), [])
    results.check("and no download is left", lib.wait_until(lambda: metric(at, "downloads_active") == 0, 30))


def both_images(host):
    return image_on(host, 0, CHUNKS), image_on(host, 100, 8)


def on_a_host(site, results):
    host = first_host(site, **SETTINGS)
    images, clients, path = both_images(host), Clients(host, host), pathlib.Path(site.dir, "new.raw")
    path.write_bytes(b"".join(b"%8d" % n + BLOCK for n in range(200, 210)))

    def upload():
        remote(host, lib.BIN, "image", "upload", path, "--name", "new", "--disk-format", "raw")
        results.equal("the command uploads in pieces", [i["status"] for i in host.call("GET", "/v2/images?name=new").json()["images"]], ["active"])
    judge(results, clients, images, meanwhile=upload)

    results.note("more mirrors than the host has slots stop reading")
    mirrors = []

    def one_more():
        mirror = clients.download(images[0], len(mirrors) * CHUNK, CHUNK, False, path="/v1/images/{}/compressed")
        mirror.read(1)
        return mirror if mirror.reply.status == 200 else mirror.connection.close()
    for _ in range(20):
        mirrors.append(lib.wait_until(one_more, 30))
    results.equal("each one gets its frame", [mirror and mirror.finish() for mirror in mirrors], [""] * 20)

    results.note("the host can make no files")
    shutil.rmtree(host.data / "blobs/tmp")
    (host.data / "blobs/tmp").touch()
    judge(results, clients, images)
    results.check("and says so", "slow downloads read their chunks repeatedly" in host.log())


def from_elsewhere(site, results):
    host = first_host(site, **SETTINGS)
    images = both_images(host)
    other = site.machine(**SETTINGS, **CALM).start()
    other.join(host)
    host.settle()
    results.equal("the second host has no chunks", other.files(), set())
    judge(results, Clients(host, other), images, rate=0)

    results.note("a cache")
    cache = new_cache(site, host, lib.BIN)
    clients = Clients(host, cache)
    results.equal("fetches the images", [clients.download(image, 0, len(image[1])).finish() for image in images], ["", ""])
    judge(results, clients, images, cache=True)


if __name__ == "__main__":
    raise SystemExit(machines.run("slow_downloads", on_a_host, from_elsewhere))
