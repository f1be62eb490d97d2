"""One of two hosts hangs. A cache does not wait for it in every request, and uses it again when it runs."""
import os
import signal
import sys
import time

import lib
from lib import caches

CONNECT_SECONDS = 3  # what an attempt at a hung host costs


def is_prompt(client):
    began = time.monotonic()
    statuses = {client.call("GET", "/v2/images").status for _ in range(3)}
    return statuses == {200} and time.monotonic() - began < CONNECT_SECONDS


def test(cluster, results):
    with caches.Cache(cluster, "hv1") as cache, cache.client() as client:
        results.equal("the cache answers", client.call("GET", "/v2/images").status, 200)
        pid = cluster.host("host1")["pid"]
        lib.pause(pid)
        try:
            lib.wait_for(lambda: not cluster.status("host2")["ready"], 30, 0.2)
            results.check("requests skip the hung host", lib.wait_until(lambda: is_prompt(client), 30))
        finally:
            os.kill(pid, signal.SIGCONT)
        cluster.await_ready()
        cluster.kill("host2")
        results.equal("it serves again when it runs", client.call("GET", "/v2/images").status, 200)


if __name__ == "__main__":
    sys.exit(lib.run_test("test_hung_partner", test, hosts=2))
