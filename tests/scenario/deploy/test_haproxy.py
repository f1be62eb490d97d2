"""deploy/haproxy/haproxy.cfg, with a real HAProxy in front of three hosts: slow uploads, lost hosts, a lost majority, links."""
import re
import subprocess
import sys
import tempfile
import time

import lib
from lib.haproxy import Proxy

SILENCE_SECONDS = 3  # in place of the example's 6 minutes


def slowly(body, seconds):
    """Pieces with pauses: longer in all than the proxy allows for silence."""
    for piece in body.pieces():
        yield piece
        time.sleep(seconds / (body.size / body.PIECE))


def test(cluster, results):
    names = cluster.names()
    for name in names:
        cluster.configure(name, trusted_proxies="127.0.0.1")
    with tempfile.TemporaryDirectory() as folder, Proxy(cluster, folder, f"{SILENCE_SECONDS}s") as proxy:
        checked = subprocess.run(["haproxy", "-c", "-f", proxy.config], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        results.check("HAProxy has nothing to say to the settings", checked.returncode == 0 and "[WARNING]" not in checked.stdout, checked.stdout.strip())
        results.check("requests pass", proxy.answers(cluster, names[0], "/health/live", 200))
        client = proxy.client(cluster, names[0])
        links = re.findall(r"https?://[^/\"]+", client.call("GET", "/versions", token=False).data.decode())
        results.equal("links name the proxy", set(links), {f"https://127.0.0.1:{proxy.port}"})

        body = lib.Body(7, 8 * lib.MIB)
        slow = client.create("slow").json()["id"]
        results.equal("an upload may take longer than any time-out", client.upload(slow, slowly(body, 3 * SILENCE_SECONDS)).status, 204)
        results.equal("a download passes", client.download(slow)[:2], (200, body.sha256))

        cluster.kill(names[2])
        client.close()  # on a busy machine the kill can take longer than this proxy allows for silence
        wrong = []
        for _ in range(60):  # over the time in which the proxy notices
            try:
                status = client.show(slow).status
            except lib.NETWORK_ERRORS as error:
                status = repr(error)
            wrong += [status] if status != 200 else []
            time.sleep(0.05)
        results.equal("a dead host costs no request", wrong, [])
        results.check("changes go on", lib.wait_until(lambda: client.create("later").status == 201, 20))
        cluster.kill(names[1])
        results.check("without a majority, changes are refused", lib.wait_until(lambda: client.create("never").status == 503, 20))
        results.check("and images are served", lib.wait_until(lambda: client.download(slow)[:2] == (200, body.sha256), 20))
        client.close()
        time.sleep(3)  # two checks of the proxy take the last writer out
        with proxy.client(cluster, names[0]) as client:
            results.equal("a login still gets to a host, which judges it", client.call("POST", "/identity/v3/auth/tokens", {}, token=False).status, 400)


if __name__ == "__main__":
    sys.exit(lib.run_test("haproxy", test))
