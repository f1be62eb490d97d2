"""deploy/haproxy/haproxy.cfg sends nobody to a superseded host, whatever happens to the one that took over."""
import concurrent.futures
import contextlib
import os
import signal
import tempfile
import time

import lib
from lib.haproxy import Proxy


def snapshots_during(cluster, proxy, seconds):
    """Clients begin one after the other. Returns the futures of their images' ids, which are None unless the upload was acknowledged."""
    def snapshot():
        with proxy.client(cluster, "host2") as client, contextlib.suppress(*lib.NETWORK_ERRORS):
            made = client.create("snapshot", timeout=90)
            if made.status == 201 and client.upload(made.json()["id"], lib.Body(1, 1000), timeout=90).status == 204:
                return made.json()["id"]
        return None

    pool, futures = concurrent.futures.ThreadPoolExecutor(seconds), []
    for _ in range(seconds):
        futures.append(pool.submit(snapshot))
        time.sleep(1)
    pool.shutdown(wait=False)
    return futures


def health(cluster, name, what):
    with lib.Client(cluster, name) as client:
        return client.call("GET", f"/health/{what}", token=False)


def lost(cluster, images):
    with lib.Client(cluster, "host2") as client:
        return [image for image in images if image and client.show(image).status != 200]


def test(cluster, results):
    cluster.stop("host2")
    lib.wait_for(lambda: health(cluster, "host1", "write").status == 200, 90)
    with lib.Client(cluster, "host1") as client:
        results.equal("host1 takes a change alone", client.create("its own").status, 201)
    cluster.kill("host1")
    cluster.start("host2")
    lib.wait_for(lambda: cluster.run_tessera("host2", "cluster", "takeover", "--accept-loss", "--yes").returncode == 0, 90, 1)
    lib.wait_for(lambda: health(cluster, "host2", "write").status == 200, 90)
    cluster.token("host2")
    with tempfile.TemporaryDirectory() as folder, Proxy(cluster, folder) as proxy:
        cluster.start("host1")
        lib.wait_for(lambda: b"taken over" in health(cluster, "host1", "read").data, 90)
        time.sleep(5)  # the proxy asks every three seconds
        results.check("requests pass", proxy.answers(cluster, "host2", "/health/write", 200))

        pid = cluster.host("host2")["pid"]
        lib.pause(pid)
        try:
            futures = snapshots_during(cluster, proxy, 10)
        finally:
            os.kill(pid, signal.SIGCONT)
        images = [future.result() for future in futures]
        results.equal("no snapshot is lost while the good host stalls", lost(cluster, images), [])
        results.check("clients wait for that host", any(images[5:]), str(images))

        cluster.stop("host2")
        images = [future.result() for future in snapshots_during(cluster, proxy, 10)]
        results.equal("no snapshot is acknowledged while it is stopped", list(filter(None, images)), [])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("haproxy_superseded", test, hosts=2))
