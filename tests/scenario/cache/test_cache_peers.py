"""A cache takes chunks from another cache, and from the image host when that one is damaged, frozen or dead."""
import os
import pathlib
import signal

import lib
from lib import caches

LONG_ONLY = True
SIZE = 9 * lib.MIB


def read_from(cache):
    metrics = cache.metrics()
    return {source: metrics[f'tessera_cache_read_bytes_total{{from="{source}"}}'] for source in ("cache", "host")}


def damage(cache):
    for path in pathlib.Path(cache.data_dir, "cache", "chunks").glob("*/*"):
        path.write_bytes(b"x" * path.stat().st_size)


FAULTS = {"sound": lambda cache: None, "damaged": damage, "frozen": lambda cache: os.kill(cache.pid, signal.SIGSTOP),
          "dead": caches.Cache.kill}


def body(cluster, results):
    for seed, (state, fault) in enumerate(FAULTS.items()):
        data = lib.Noise(seed, SIZE)
        with lib.Client(cluster, cluster.names()[0]) as client:
            image = client.create(state).json()["id"]
            results.equal("an image is uploaded", client.upload(image, data).status, 204)
        with caches.Cache(cluster, state) as first, first.client() as client:
            results.equal("the first cache gets it", client.download(image)[:2], (200, data.sha256))
            with caches.Cache(cluster, f"beside-{state}") as second, second.client() as client:
                fault(first)
                results.equal(f"so does a second one beside a {state} cache", client.download(image)[:2], (200, data.sha256))
                read = read_from(second)
                if state == "sound":
                    results.check("it has read from that cache", read["cache"] > 0, str(read))
                else:
                    results.check("it has tried that cache, and read from the host",
                                  second.metrics()["tessera_cache_source_failed_total"] > 0 and read["host"] == SIZE, str(read))


if __name__ == "__main__":
    raise SystemExit(lib.run_test(os.path.basename(__file__), body, hosts=2))
