#!/usr/bin/env python3
"""The hosts soon end the upload of a cache that is gone, but not that of one whose client pauses or whose link is slow.
All of it runs in a network namespace of its own."""
import concurrent.futures
import shutil
import time
import urllib.parse

import caches
import lib
import netlab
from test_cache_upload import DATA, NOVA, blocks, half_sent, holds, new_image, streams

LONG_ONLY = True
LEASE_SECONDS = 60


def killed_and_paused(cluster, results, living):
    with caches.Cache(cluster, "hv2") as dying, lib.Client(cluster, "host1") as direct:
        paused, cut = new_image(direct), new_image(direct)
        with half_sent(living, direct, paused) as finish:
            with half_sent(dying, direct, cut, NOVA):
                dying.kill()
            results.check("the upload of a cache that stays away ends", lib.wait_until(lambda: not streams(direct, cut), 3 * LEASE_SECONDS, 1))
            results.equal("its image then takes a whole body only", [direct.upload(cut, DATA, headers=h).status for h in (NOVA, {})], [409, 204])
            time.sleep(10)
            results.check("an upload whose client has paused for longer goes on", finish().status == 204 and holds(direct, paused, 18))


def slow_link(cluster, results, cache):
    """A piece needs more than two minutes at this rate."""
    port = str(urllib.parse.urlparse(cluster.host("host1")["api_url"]).port)
    with cache.client() as client, concurrent.futures.ThreadPoolExecutor() as pool:
        image = new_image(client)
        for words in ("qdisc add dev lo root handle 1: htb", "class add dev lo parent 1: classid 1:1 htb rate 1mbit quantum 65536",
                      f"filter add dev lo parent 1: protocol ip u32 match ip dport {port} 0xffff flowid 1:1"):
            netlab.run("tc", *words.split())
        upload = pool.submit(client.upload, image, blocks(16), timeout=600)
        early, _ = concurrent.futures.wait([upload], LEASE_SECONDS + 20)
        netlab.run("tc", *"qdisc del dev lo root".split())
        results.check("a piece may take longer than the lease", not early and upload.result().status == 204 and holds(client, image, 16),
                      repr(upload.result()))


def test(cluster, results):
    with caches.Cache(cluster, "hv1") as cache:
        killed_and_paused(cluster, results, cache)
        slow_link(cluster, results, cache)


if __name__ == "__main__":
    WHY = netlab.unavailable() or (None if shutil.which("tc") else "tc is not installed")
    if WHY:
        raise SystemExit(lib.skip_all("cache_lease", WHY))
    netlab.unshare_network()
    netlab.run("ip", "link", "set", "lo", "up", "mtu", "1500")
    raise SystemExit(lib.run_test("cache_lease", test, hosts=1))
