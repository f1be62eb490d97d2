"""docs/settings.md: everyday settings act without a restart, and a refusal names its setting to an administrator only."""
import datetime
import http.server
import json
import os
import signal
import subprocess
import threading

import lib
from lib import importing

POOL = "0f0f0f0f-0f0f-4f0f-8f0f-0f0f0f0f0f0f/images"
DATA = {"Content-Type": "application/octet-stream"}


class Receiver(http.server.BaseHTTPRequestHandler):
    """Accepts messages at all paths but /broken."""
    got = []  # (path, name of the image)
    refused = threading.Event()

    def log_message(self, *_):
        pass

    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/broken":
            Receiver.refused.set()
        else:
            Receiver.got.append((self.path, message["payload"].get("name")))
        self.send_response(500 if self.path == "/broken" else 204)
        self.end_headers()


def config(cluster, *words):
    if cluster.tessera("host1", "config", *words) is None:
        raise lib.ClusterFailure(f"config {' '.join(words)} failed")


def imports(cluster, admin, results):
    port = importing.serve(importing.Source)
    url = f"http://127.0.0.1:{port}"
    for name, value in (("import_ports", str(port)), ("import_addresses_allowed", "127.0.0.1")):
        results.check(f"the refusal names {name}", name in importing.imported(admin, f"{url}/data/1000")[1])
        config(cluster, "set", name, value)
    results.equal("the import works at once", importing.imported(admin, f"{url}/data/1000")[0], "active")
    config(cluster, "set", "import_time_max", "1s")
    results.check("a task that times out names the settings", "import_time_max" in importing.imported(admin, f"{url}/slow/1000")[1])
    config(cluster, "unset", "import_time_max")
    image = admin.create("running").json()["id"]
    importing.start(admin, image, importing.web(f"{url}/half/200000"))
    lib.wait_for(lambda: any("half" in path for path, _ in importing.Source.seen), 20)
    config(cluster, "unset", "import_addresses_allowed")
    config(cluster, "set", "import_decompress", "yes")
    importing.Source.gate.set()
    results.equal("a running import keeps its settings", importing.await_task(admin, image)["status"], "success")
    results.equal("the next one has the new ones", importing.imported(admin, f"{url}/data/1000")[0], 400)


def webhooks(cluster, admin, results):
    url = f"http://127.0.0.1:{importing.serve(Receiver)}"
    config(cluster, "set", "webhook_url", f"{url}/first")
    admin.create("one")
    results.check("a new webhook gets messages", lib.wait_until(lambda: ("/first", "one") in Receiver.got, 20))
    config(cluster, "set", "webhook_url", f"{url}/broken")
    admin.create("two")
    results.check("a changed one too", Receiver.refused.wait(20))
    config(cluster, "unset", "webhook_url")
    admin.create("untold")
    config(cluster, "set", "webhook_url", f"{url}/second")
    admin.create("three")
    lib.wait_for(lambda: ("/second", "three") in Receiver.got, 20)
    results.equal("a queued message waits for the next URL, and none is made without one",
                  [got for got in Receiver.got if got[1] != "one"], [("/second", "two"), ("/second", "three")])
    config(cluster, "unset", "webhook_url")


def token_life_s(cluster):
    shown = cluster.authenticate("host2")[1]
    issued, expires = (datetime.datetime.fromisoformat(shown[key].rstrip("Z")) for key in ("issued_at", "expires_at"))
    return round((expires - issued).total_seconds())


def tokens(cluster, admin, results):
    config(cluster, "set", "token_life_ms", "10min")
    results.equal("new tokens get the new life", token_life_s(cluster), 600)
    results.equal("an older one still works", admin.call("GET", "/v2/images").status, 200)
    config(cluster, "unset", "token_life_ms")
    host = cluster.host("host2")
    with open(host["config_file"], "a", encoding="utf-8") as f:
        f.write("token_life_ms = 20min\n")
    os.kill(host["pid"], signal.SIGHUP)
    results.check("a reload changes it too", lib.wait_until(lambda: token_life_s(cluster) == 1200, 20, 0.5))


def ceph_pool(cluster, admin, results):
    def pool():
        return admin.call("GET", "/v1/ceph").json()["pool"], POOL in json.dumps(cluster.status("host2"))
    config(cluster, "set", "ceph_pool", POOL)
    results.check("the API and the status know a new pool", lib.wait_until(lambda: pool() == (POOL, True), 20), pool())
    config(cluster, "unset", "ceph_pool")
    results.check("and forget it", lib.wait_until(lambda: pool() == (None, False), 20), pool())


def refusals(cluster, admin, results):
    def new(client, **fields):
        return client.create("refused", **fields).json()["id"]

    def web(client):
        return importing.start(client, new(client), importing.web("http://127.0.0.1:1/disk"))

    cases = [
        ("import_schemes", "https", web),
        ("import_ports", "443", web),
        ("import_methods", "copy-image", web),
        ("import_methods", "copy-image", lambda c: importing.stage(c, new(c), b"data")),
        ("image_size_cap", "100B", lambda c: c.call("PUT", f"/v2/images/{new(c)}/file", bytes(101), DATA)),
        ("raw_strict", "yes", lambda c: c.call("PUT", f"/v2/images/{new(c)}/file", b"QFI\xfb\0\0\0\3" + bytes(70000), DATA)),
        ("image_tag_quota", "0", lambda c: c.create("refused", tags=["a"])),
        ("image_tag_quota", "0", lambda c: c.call("PUT", f"/v2/images/{new(c)}/tags/a")),
        ("image_property_quota", "0", lambda c: c.patch(new(c), [{"op": "add", "path": "/a", "value": "b"}])),
        ("image_member_quota", "0", lambda c: c.call("POST", f"/v2/images/{new(c)}/members", {"member": "other"})),
        ("disk_format_gpt", "no", lambda c: c.create("refused", disk_format="gpt")),
        ("show_multiple_locations", "no", lambda c: c.patch(new(c), [{"op": "replace", "path": "/locations", "value": []}])),
        ("json_body_max", "1KiB", lambda c: c.create("refused", text="a" * 2000)),
        ("json_body_max", "1KiB", lambda c: c.patch(new(c), [{"op": "add", "path": "/a", "value": "a" * 2000}])),
    ]
    with lib.Client(cluster, "host2", "demo") as tenant:
        for name, value, attempt in cases:
            config(cluster, "set", name, value)
            told, untold = attempt(admin), attempt(tenant)
            results.check(f"an administrator learns of {name}", told.status >= 400 and name in told.data.decode(), repr(told))
            results.check("a tenant does not", untold.status == told.status and name not in untold.data.decode(), repr(untold))
            config(cluster, "unset", name)


def needs_socket(cluster, _, results):
    for verb in ("adopt", "confirm"):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "config", verb], env=cluster.environment("host1"),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
        results.check(f"{verb} with a login names the socket", done.returncode == 2 and "--socket /" in done.stderr, done.stderr)


def main():
    results = lib.Results("live_settings")
    with lib.Cluster(2) as cluster, lib.Client(cluster, "host2") as admin:
        for story in (imports, webhooks, ceph_pool, refusals, needs_socket, tokens):
            story(cluster, admin, results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
