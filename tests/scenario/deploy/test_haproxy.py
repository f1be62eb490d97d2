"""deploy/haproxy/haproxy.cfg, with a real HAProxy in front of three hosts: slow uploads, lost hosts, a lost majority, links."""
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.parse

import lib
from lib import pki

EXAMPLE = os.path.join(lib.ROOT, "deploy", "haproxy", "haproxy.cfg")
SILENCE_SECONDS = 3  # in place of the example's 6 minutes


class Proxy:
    """HAProxy with the example's settings, at a port of its own and with certificates of its own."""

    def __init__(self, cluster, folder):
        self.port, self.folder = lib.free_port_base(1), folder
        authority = pki.Certificate(folder, "authority")
        host = pki.Certificate(folder, "proxy", authority, names=["IP:127.0.0.1"])
        with open(host.file, "a", encoding="utf-8") as f, open(host.key, encoding="utf-8") as key:
            f.write(key.read())
        self.context = lib.trusting(authority.file)
        with open(EXAMPLE, encoding="utf-8") as f:
            text = f.read()
        for number, at in enumerate(cluster.hosts(), 1):
            text = text.replace(f"192.0.2.{10 + number}:9292", urllib.parse.urlparse(at["api_url"]).netloc)
        for old, new in ((":9292 ssl", f"127.0.0.1:{self.port} ssl"), ("/etc/haproxy/api.pem", host.file), (" 6m", f" {SILENCE_SECONDS}s"),
                         ("    log /dev/log local0\n", "    log stdout format raw local0\n"),
                         ("/etc/haproxy/tessera-ca.pem", os.path.join(cluster.dir, "ca.pem"))):
            assert old in text, f"{EXAMPLE} has no {old}"
            text = text.replace(old, new)
        self.config = os.path.join(folder, "haproxy.cfg")
        with open(self.config, "w", encoding="utf-8") as f:
            f.write(text)
        self.process = None

    def __enter__(self):
        with open(os.path.join(self.folder, "log"), "wb") as log:
            self.process = subprocess.Popen(["haproxy", "-db", "-f", self.config], stdin=subprocess.DEVNULL,  # pylint: disable=consider-using-with
                                            stdout=log, stderr=log)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def client(self, cluster, name):
        """A client that speaks to the proxy, with tokens from the host @name."""
        client = lib.Client(cluster, name)
        client.address, client.context = urllib.parse.urlparse(f"https://127.0.0.1:{self.port}"), self.context
        return client

    def answers(self, cluster, name, path, status):
        def check():
            with self.client(cluster, name) as client:
                return client.call("GET", path, token=False, timeout=5).status == status
        return lib.wait_until(check, 20, 0.2)


def slowly(body, seconds):
    """Pieces with pauses: longer in all than the proxy allows for silence."""
    for piece in body.pieces():
        yield piece
        time.sleep(seconds / (body.size / body.PIECE))


def test(cluster, results):
    names = cluster.names()
    for name in names:
        cluster.configure(name, trusted_proxies="127.0.0.1")
    with tempfile.TemporaryDirectory() as folder, Proxy(cluster, folder) as proxy:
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
