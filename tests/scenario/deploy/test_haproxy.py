"""deploy/haproxy/haproxy.cfg, with a real HAProxy in front of three hosts: slow uploads, lost hosts, a lost majority, links."""
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

import lib
from lib.haproxy import PROGRAM, Proxy

SILENCE_SECONDS = 3  # in place of the example's 6 minutes


def slowly(body, seconds):
    """Pieces with pauses: longer in all than the proxy allows for silence."""
    for piece in body.pieces():
        yield piece
        time.sleep(seconds / (body.size / body.PIECE))


def no_host_passes_its_checks(cluster, results, proxy, name):
    """The only host that is alive stalls for longer than the proxy usually waits for a connection."""
    log, pid = pathlib.Path(proxy.folder, "log"), cluster.host(name)["pid"]
    known = len(log.read_text())
    lib.pause(pid)
    try:
        lib.wait_for(lambda: "readers has no server available" in log.read_text()[known:], 30, 0.2)
    finally:
        threading.Timer(10, os.kill, (pid, signal.SIGCONT)).start()
    with proxy.client(cluster, name) as client:
        results.equal("a request waits for a host that is only slow", client.call("GET", "/versions", token=False).status, 200)
    results.equal("and not for a dead one", set(re.findall(r"busy/(\w+) is DOWN", log.read_text())), set(cluster.names()) - {name})


def only_uploads_wait_longer(cluster, results, folder, name):
    """The host stalls just before the last byte of each request, so its reply is late."""
    pid = cluster.host(name)["pid"]

    def stalled(body):
        yield body[:-1]
        time.sleep(1)
        lib.pause(pid)
        resume.start()
        yield body[-1:]

    with Proxy(cluster, folder, f"{SILENCE_SECONDS}s", patient=True, hosts=1, upload_silence="120s") as proxy, lib.Client(cluster, name) as direct:
        lib.wait_for(lambda: proxy.answers(cluster, name, "/health/live", 200), 60)
        upload = bytes(lib.Body(1, 1000)), "application/octet-stream", 204
        for method, path, (body, kind, status) in (("PUT", f"/v2/images/{direct.create('file').json()['id']}/file", upload),
                                                   ("PUT", f"/v2/images/{direct.create('stage').json()['id']}/stage", upload),
                                                   ("POST", "/v2/images", (b"{}", "application/json", 504))):
            resume = threading.Timer(2 * SILENCE_SECONDS, os.kill, (pid, signal.SIGCONT))
            with proxy.client(cluster, name) as client:
                reply = client.call(method, path, stalled(body), {"Content-Type": kind}, timeout=120, chunked=True)
            results.equal(f"a late reply to {method} {path.rsplit('/', 1)[1]}", reply.status, status)
            resume.join()
            cluster.await_ready()


def test(cluster, results):
    names = cluster.names()
    for name in names:
        cluster.configure(name, trusted_proxies="127.0.0.1")
    with tempfile.TemporaryDirectory() as folder:
        only_uploads_wait_longer(cluster, results, folder, names[0])
    with tempfile.TemporaryDirectory() as folder, Proxy(cluster, folder, f"{SILENCE_SECONDS}s", upload_silence=f"{SILENCE_SECONDS}s") as proxy:
        checked = subprocess.run([PROGRAM, "-c", "-f", proxy.config], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        results.check("HAProxy has nothing to say to the settings", checked.returncode == 0 and "[WARNING]" not in checked.stdout, checked.stdout.strip())
        results.check("requests pass", proxy.answers(cluster, names[0], "/health/live", 200))
        results.check("HAProxy does not run as root", "\nUid:\t0\t" not in pathlib.Path(f"/proc/{proxy.process.pid}/status").read_text())
        client = proxy.client(cluster, names[0])
        results.equal("a client may use a name that no host's certificate has",
                      client.call("GET", "/versions", headers={"Host": "images.example.org"}, token=False).status, 200)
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
        no_host_passes_its_checks(cluster, results, proxy, names[0])


if __name__ == "__main__":
    sys.exit(lib.run_test("haproxy", test))
