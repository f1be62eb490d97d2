"""An import that cannot continue after a break begins again from the user's URL, and never joins two files."""
import collections
import contextlib
import gzip
import hashlib
import http.server
import json
import os
import socket
import threading
import time

import lib
from lib import MIB, machines, releases
from lib.builds import Build
from lib.compressible import first_host, request
from lib.file_server import serve

OLD, NEW = (bytes(512) + bytes(lib.Noise(seed, 12 * MIB)) for seed in (1, 2))


class Vendor(http.server.BaseHTTPRequestHandler):
    """The path is /SERVER/FILE. Each download takes the next (data, whether it breaks off) of its file's plan."""
    protocol_version = "HTTP/1.1"
    plans, downloads = {}, collections.Counter()
    gate = threading.Event()  # while it is closed, a second download waits

    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", length=None, **headers):
        self.send_response(status)
        for name, value in {**headers, "Content_Length": length or len(body), "Connection": "close"}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        with contextlib.suppress(*lib.NETWORK_ERRORS):
            self.wfile.write(body)

    def do_GET(self):
        _, server, name = self.path.split("/")
        count, plan = self.downloads[name], self.plans[name]
        if server in ("403", "618"):
            return self.answer(302, Location=f"/signed-{server}-{count}/{name}")
        if server.startswith("signed") and not server.endswith(f"-{count}"):
            return self.answer(int(server.split("-")[1]), b"expired")
        if server == "cdn" and self.headers["Range"]:
            return self.answer(200, plan[-1][0], ETag='"another node"')
        self.downloads[name] += 1
        if count > 0:
            self.gate.wait(60)
        data, breaks = plan[min(count, len(plan) - 1)]
        ranges = {} if server in ("plain", "slow") else {"ETag": '"one"', "Accept_Ranges": "bytes"}
        self.answer(200, data[:len(data) * 3 // 4] if breaks else data, len(data), **ranges)
        return time.sleep(1) if breaks and server in ("slow", "plain") else None


class Importer:
    def __init__(self, site, **settings):
        self.port, self.name = serve(Vendor), None
        self.settings = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": self.port, **settings}
        self.host = first_host(site, **self.settings)
        self.owner = self.host.call("GET", "/identity/v3/projects?name=admin").json()["projects"][0]["id"]
        Vendor.gate.set()

    def publish(self, server, *plan):
        self.name = lib.new_id()
        Vendor.plans[self.name] = plan
        return f"http://127.0.0.1:{self.port}/{server}/{self.name}"

    def begin(self, server, *plan, **method):
        fields = {"disk_format": "raw", "container_format": "bare", "owner": self.owner}
        path = "/v2/images/" + self.host.call("POST", "/v2/images", fields).json()["id"]
        method = {"name": "web-download", "uri": self.publish(server, *plan), **method}
        self.host.call("POST", f"{path}/import", {"method": method})
        return path

    def end(self, path):
        """The image's data, or else the task's message."""
        def task():
            return self.host.call("GET", f"{path}/tasks").json()["tasks"][0]

        lib.wait_for(lambda: task()["status"] in ("success", "failure"), 60)
        outcome = task()["message"] or self.host.call("GET", f"{path}/file").data
        self.host.call("DELETE", path)
        return outcome

    def run(self, server, *plan, **method):
        return self.end(self.begin(server, *plan, **method))


def check(results, what, outcome, wanted):
    good = isinstance(outcome, str) and wanted in outcome if isinstance(wanted, str) else outcome == wanted
    results.check(what, good, outcome if isinstance(outcome, str) else f"{len(outcome)} bytes")


def servers(site, results):
    user, old_sum = Importer(site), hashlib.sha256(OLD).hexdigest()
    for server in ("plain", "cdn", "403", "618"):
        check(results, f"it begins again at the server {server}", user.run(server, (OLD, True), (OLD, False)), OLD)
    changes = ((OLD, True), (NEW, False))
    check(results, "a file that was replaced arrives whole", user.run("cdn", *changes), NEW)
    check(results, "unless the old one's checksum is given", user.run("cdn", *changes, checksum=old_sum), "sha256")
    lists = user.publish("plain", *((hashlib.sha256(data).hexdigest().encode(), False) for data in (OLD, NEW)))
    check(results, "also by a list", user.run("cdn", *changes, checksum_url=lists), "sha256")
    packed = [(gzip.compress(data, 1), breaks) for data, breaks in changes]
    check(results, "it is unpacked anew", user.run("403", *packed, unpack=True), NEW)
    check(results, "it begins again three times", user.run("403", *[(OLD, True)] * 3, (OLD, False)), OLD)
    check(results, "and no more", user.run("403", *[(OLD, True)] * 4, (OLD, False)), "failed repeatedly")
    results.equal("which makes four downloads", Vendor.downloads[user.name], 4)
    user.host.settle()
    results.equal("no attempt leaves data behind", user.host.files(), set())


def server_restarts(site, results):
    """It has no ranges, and refuses connections for a moment."""
    def answer(listener, data):
        with listener.accept()[0] as client:
            listener.close()
            client.recv(MIB)
            client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(OLD), data))

    def restart():
        answer(first, OLD[:MIB])
        lib.wait_at_most(lambda: "begins again" in user.host.log(), 60)
        time.sleep(1)
        answer(socket.create_server(address), OLD)

    first = socket.create_server(("127.0.0.1", 0))
    address = first.getsockname()
    user = Importer(site, import_ports=address[1])
    user.port = address[1]
    threading.Thread(target=restart, daemon=True).start()
    check(results, "the import waits for its server to return", user.run("plain"), OLD)


def further_disk(site, results):
    user, old, new = Importer(site), Build(1, 2), Build(2, 2)
    for build, wanted in (old, 0), (new, 1):
        url = user.publish("plain", (old.ova, False), (old.ova, True), (build.ova, False))
        code, said = user.host.command("image", "upload", url, "--unpack")
        results.check(f"a further disk keeps its archive's digest (exit code {wanted})",
                      code == wanted and ("archive has changed" in said) == (build is new), said)


def quota(site, results):
    def used():
        reply = request(user.host, user.host, "GET", "/v2/info/usage", None, {})
        return json.load(reply)["usage"]["image_size_total"]["usage"]

    user = Importer(site)
    user.host.call("PUT", "/v1/quotas/default", {"limits": {"image_size_total": 14}})
    Vendor.gate.clear()
    path = user.begin("plain", (OLD, True), (OLD, False))
    results.check("the import asks again", lib.wait_until(lambda: Vendor.downloads[user.name] == 2, 30))
    results.equal("and has released its reservation by then", used(), 0)
    Vendor.gate.set()
    check(results, "so it fits the quota", user.end(path), OLD)


def time_limit(site, results):
    """Each download breaks off after a second."""
    user = Importer(site, import_time_max="2s")
    check(results, "import_time_max counts all attempts", user.run("slow", *[(OLD, True)] * 3, (OLD, False)), "failed")
    results.check("of which there are fewer", Vendor.downloads[user.name] <= 2, Vendor.downloads[user.name])


def previous_release(site, results):
    """It would stop at the command that begins the import again."""
    user = Importer(site)
    older = site.machine(**user.settings).start(releases.release())
    older.join(user.host)
    machines.await_voters(user.host, older)
    check(results, "beside an older host the import fails", user.run("plain", (OLD, True), (OLD, False)), "failed")
    results.check("and that host goes on", older.serves(older.upload(1)))


if __name__ == "__main__":
    os.environ.setdefault("no_proxy", "127.0.0.1")
    STORIES = (servers, server_restarts, further_disk, quota, time_limit, previous_release)
    raise SystemExit(machines.run("import_again", *STORIES))
