"""Behind deploy/haproxy/haproxy.cfg, transfers outlast a host that stalls, and end when it loses its power.
LONG=1 also measures how long an upload waits, with a proxy that gives it one minute instead of thirty."""
import concurrent.futures
import contextlib
import os
import signal
import threading
import time

import lib
from lib import netlab
from lib.haproxy import Proxy

SLOW = True
BODY = lib.Noise(1, 48 * lib.MIB)  # more than the buffers on its way hold
STALL_SECONDS = 30  # longer than the proxy's probes take


def transfers(cluster, proxy, pool, image, fault):
    """Calls fault() in the middle of a download and an upload. Returns their futures, which say whether they succeeded."""
    middle = threading.Barrier(3, fault, timeout=120)

    def pieces(new):
        for number, piece in enumerate(BODY.pieces()):
            if number == 2:
                with lib.Client(cluster, "host1") as direct:
                    lib.wait_for(lambda: direct.show(new).json()["status"] == "saving", 60, 0.2)
                middle.wait()
            yield piece

    def download(client):
        reply = client.send("GET", f"/v2/images/{image}/file", timeout=600)
        middle.wait()
        return reply.read() == bytes(BODY)

    def upload(client):
        new = client.create("new").json()["id"]
        return client.upload(new, pieces(new), timeout=600).status == 204

    def succeeds(transfer):
        with proxy.client(cluster, "host1") as client, contextlib.suppress(*lib.NETWORK_ERRORS):
            return transfer(client)
        return False

    futures = [pool.submit(succeeds, transfer) for transfer in (download, upload)]
    middle.wait()
    return futures


def test(cluster, results):
    def power_cut():
        cluster.client_port("host1", False)
        cluster.kill("host1")

    def fails_within(what, transfer, seconds):
        failed = not transfer.result(seconds + 60)
        waited = time.monotonic() - began
        results.timely(f"{what} fails within {seconds} s of a power cut", waited < seconds, f"{waited:.0f} s", failed)

    with lib.Client(cluster, "host1") as client:
        image = client.create("stored").json()["id"]
        results.equal("an image is stored", client.upload(image, BODY).status, 204)
    with concurrent.futures.ThreadPoolExecutor(2) as pool, Proxy(cluster, cluster.dir, upload_silence="60s") as proxy:
        results.check("requests pass", proxy.answers(cluster, "host1", "/health/write", 200))
        pid = cluster.host("host1")["pid"]
        download, upload = transfers(cluster, proxy, pool, image, lambda: lib.pause(pid))
        time.sleep(STALL_SECONDS)
        results.check("both transfers wait for a host that stalls", not download.done() and not upload.done())
        os.kill(pid, signal.SIGCONT)
        results.check("the download then succeeds", download.result())
        results.check("and so does the upload", upload.result())

        results.check("requests pass again", proxy.answers(cluster, "host1", "/health/write", 200))
        download, upload = transfers(cluster, proxy, pool, image, power_cut)
        began = time.monotonic()
        results.check("no reset from the host ends them", not concurrent.futures.wait((download, upload), 3).done)
        fails_within("a download", download, 30)
        if lib.LONG:
            fails_within("an upload", upload, 90)


if __name__ == "__main__":
    WHY = netlab.unavailable()
    raise SystemExit(lib.skip_all("haproxy_power", WHY) if WHY else lib.run_test("haproxy_power", test, netlab.NetCluster, hosts=1))
