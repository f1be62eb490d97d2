"""`tessera migrate glance` with two real Glances and a real Keystone: the recipe of the manual, origins, images of unknown size, what the plan
knows, long lists and busy services. Proxies before them behave like Platform9 and like Keystone 27."""
import contextlib
import hashlib
import http.client
import http.server
import json
import os
import random
import sqlite3
import ssl
import subprocess
import threading
import time
import traceback
import urllib.parse

import lib
from lib import manual, pki
from lib.migration import clouds, migrate
from lib.real_glance import RealGlance
from lib.real_keystone import ADMIN_PASSWORD, REGION, RealKeystone

LONG_ONLY = True
SEED = lib.seed_from_environment()
SOURCE = random.Random(SEED)


def ask(url, method, path, headers, body=None, tls=None):
    """(status, headers, body) of a reply."""
    address = urllib.parse.urlparse(url).netloc
    connection = http.client.HTTPSConnection(address, timeout=120, context=tls) if tls else http.client.HTTPConnection(address, timeout=120)
    with contextlib.closing(connection):
        connection.request(method, path, body, {**headers, "Connection": "close"})
        reply = connection.getresponse()
        return reply.status, {k: v for k, v in reply.getheaders() if k.lower() not in ("content-length", "transfer-encoding")}, reply.read()


def proxy(url, answer, certificate=None, tls=None):
    """Starts a proxy before `url`, and returns its own URL. answer(path, forward) returns a reply, as forward() does."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_):
            pass

        def do_GET(self):
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, headers, body = answer(self.path, lambda: ask(url, self.command, self.path, dict(self.headers), sent or None, tls))
            with contextlib.suppress(OSError):  # the client may have read enough
                self.send_response_only(status)
                for name, value in {**headers, "Content-Length": len(body)}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

        do_POST = do_GET

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate.file, certificate.key)
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http{'s' if certificate else ''}://127.0.0.1:{server.server_address[1]}"


class Cloud:
    """The services, and a cluster that uses their Keystone. Only `glance` is in the catalog."""

    def __init__(self, keystone, glance, second, cluster, results):
        self.keystone, self.glance, self.second, self.cluster, self.results = keystone, glance, second, cluster, results
        self.login = keystone.environment("admin", ADMIN_PASSWORD, "admin", OS_CACERT=os.path.join(cluster.dir, "ca.pem"))
        self.service = keystone.call("GET", "/v3/services?type=image")[2]["services"][0]["id"]
        self.made = []
        cluster.token = lambda *_: keystone.admin_token()

    def add(self, data=None, glance=None, **columns):
        """Makes an image in Glance."""
        glance, data = glance or self.glance, SOURCE.randbytes(3000) if data is None else data
        image = glance.fill(1, SOURCE, 1)[0]
        with open(glance.data_of(image), "wb") as f:
            f.write(data)
        glance.alter(image, **{"size": len(data), "checksum": hashlib.md5(data).hexdigest(), "os_hash_value": hashlib.sha512(data).hexdigest(),
                               "protected": False, "visibility": "public", **columns})
        self.made.append((glance, image))
        return image

    def add_remote(self, data, **columns):
        """Makes an image in Glance's http store, which refuses Range like rbd, swift and s3."""
        return self.add(data, location=proxy(None, lambda *_: (200, {}, data)) + "/disk", **columns)

    def call(self, method, path, body=None, **more):
        with lib.Client(self.cluster, "host1") as client:
            return client.call(method, path, body, **more)

    def in_glance(self, method, path, body=None, **headers):
        headers = {"X-Auth-Token": self.keystone.admin_token(), "Content-Type": "application/json", **headers}
        return ask(self.glance.url, method, path, headers, body and json.dumps(body))[0]

    def state(self, image, field="status"):
        return self.call("GET", f"/v2/images/{image}").json().get(field)

    def migrate(self, *words, into=None, **login):
        code, out, err = migrate(into or self.cluster, clouds(self.cluster.dir, old={**self.login, **login}), *words, timeout=300)
        return code, out + err

    def type(self, words):
        """Runs a command of the manual on a host."""
        environment = {k: v for k, v in os.environ.items() if not k.startswith("OS_")}
        done = subprocess.run([os.path.join(lib.BIN, words[0]), "--socket", self.cluster.host("host1")["admin_socket"], *words[1:]],
                              env={**environment, "OS_CLIENT_CONFIG_FILE": clouds(self.cluster.dir, mycloud=self.login)}, text=True, timeout=300,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.expect(" ".join(words), (done.returncode, done.stdout), 0)

    def expect(self, what, ran, code, text="", also=True):
        good = ran[0] == code and text in ran[1] and also
        self.results.check(what, good, "" if good else str(ran))

    def endpoints(self):
        return self.keystone.call("GET", f"/v3/endpoints?service_id={self.service}")[2]["endpoints"]

    def point(self, url, **interfaces):
        """Changes the catalog by hand."""
        for endpoint in self.endpoints():
            self.keystone.call("PATCH", f"/v3/endpoints/{endpoint['id']}", {"endpoint": {"url": interfaces.get(endpoint["interface"], url), "description": ""}})

    def reset(self):
        self.point(self.glance.url)
        while self.made:
            glance, image = self.made.pop()
            glance.set_status(image, "deleted")
            self.call("DELETE", f"/v2/images/{image}")


def recipe(cloud):
    """The commands at the top of the page, while Glance gets an image right before the switch."""
    images = [cloud.add()]
    for step in manual.examples("migration.md", "Migrating from Glance"):
        if "register" in step.command:
            images.append(cloud.add())
        cloud.type(step.words())
    cloud.results.equal("the recipe brings the late image, too", [cloud.state(image) for image in images], ["active", "active"])
    late = cloud.add()
    cloud.expect("--check still compares with Glance", cloud.migrate("--check"), 1, late)
    cloud.type(manual.section("migration.md", "Rolling back")[0].words())
    cloud.results.equal("the way back leads to Glance", {e["url"] for e in cloud.endpoints()}, {cloud.glance.url})


def itself(cloud):
    """The cluster has names that it does not know itself."""
    url, tls = cloud.cluster.host("host1")["api_url"], cloud.cluster.tls()
    balancer = proxy(url, lambda _, forward: forward(), tls=tls)
    narrow = proxy(url, lambda path, forward: forward() if path.startswith("/v2") else (404, {}, b""), tls=tls)
    for what, name in (("a load balancer", balancer), ("a proxy for /v2 only", narrow)):
        cloud.expect(f"the cluster behind {what} is refused", cloud.migrate(IMAGES=name), 1, "is this cluster itself")
    first = cloud.add()
    cloud.type(["tessera", "keystone", "register", "--public-url", balancer])
    cloud.expect("a first run after `register` finds Glance", cloud.migrate(), 0, also=cloud.state(first) == "active")
    cloud.point(balancer)
    late = cloud.add()
    cloud.expect("so does a later one after a switch by hand", cloud.migrate(), 0, also=cloud.state(late) == "active")


def origins(cloud):
    a, b = cloud.glance.url, cloud.second.url
    stays, goes, other = cloud.add(), cloud.add(), cloud.add(glance=cloud.second)
    cloud.migrate(IMAGES=a)
    ran = cloud.migrate("--delete", IMAGES=b)
    cloud.expect("--delete leaves the images of another Glance", ran, 0, also=all(cloud.state(i) == "active" for i in (stays, goes, other)))
    for image in (stays, goes, other):  # as version 0.2 recorded them
        times = {field: cloud.state(image, field) for field in ("created_at", "updated_at")}
        cloud.call("PUT", f"/v1/images/{image}/origin", {"from": f"{cloud.service}/{REGION}", **times})
    cloud.in_glance("DELETE", f"/v2/images/{goes}")
    cloud.expect("an origin of 0.2 that Glance cannot confirm is a warning", cloud.migrate("--delete"), 0, "no record of 1 image")
    cloud.results.equal("and only what this Glance deleted goes", [cloud.state(i) for i in (stays, goes, other)], ["active", None, "active"])
    old = cloud.call("GET", f"/v1/origins?from={cloud.service}/{REGION}").json()["images"]
    cloud.results.equal("the run has updated the origin of its image", [image["id"] for image in old], [other])


def unknown_size(cloud):
    data = SOURCE.randbytes(70000)
    remote = cloud.add_remote(data, size=None)
    spoiled = cloud.add(data, size=None, name="spoiled")
    with lib.Client(cloud.cluster, "host1") as client:  # as version 0.2 left it
        client.create("spoiled", spoiled)
        client.upload(spoiled, b"")
    cloud.expect("images of unknown size are copied", cloud.migrate(), 0)
    for what, image in (("at a URL", remote), ("that was active with 0 bytes", spoiled)):
        cloud.results.check(f"an image {what} has its data", cloud.call("GET", f"/v2/images/{image}/file").data == data)
    cloud.expect("then all is alike", cloud.migrate("--check"), 0)
    bare = cloud.add(data, size=None, checksum=None, os_hash_value=None, os_hash_algo=None)
    cloud.expect("the plan names one that nothing can be checked against", cloud.migrate("--plan"), 0, "neither its size nor")
    cloud.expect("it does not become active", cloud.migrate(), 1, "neither its size nor", also=cloud.state(bare) != "active")


def qcow2(folder, *options):
    raw, path = os.path.join(folder, "disk.raw"), os.path.join(folder, "disk.qcow2")
    with open(raw, "wb") as f:
        f.write(SOURCE.randbytes(lib.MIB))
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", *options, raw, path], check=True)
    with open(path, "rb") as f:
        return f.read()


def plan(cloud):
    good, extended = qcow2(cloud.cluster.dir), qcow2(cloud.cluster.dir, "-o", "extended_l2=on")
    remote, lost, shared = cloud.add_remote(good, disk_format="qcow2"), cloud.add(), cloud.add(visibility="shared")
    cloud.add(good, disk_format="qcow2")
    os.unlink(cloud.glance.data_of(lost))
    for member in "ab":
        cloud.in_glance("POST", f"/v2/images/{shared}/members", {"member": member})
    cloud.results.equal("the store refuses Range", cloud.in_glance("GET", f"/v2/images/{remote}/file", Range="bytes=0-9"), 400)
    odd = {cloud.add(extended, disk_format="qcow2"): "extended L2", cloud.add(b"", disk_format="qcow2"): "no data in it"}
    warnings = json.loads(cloud.migrate("-o", "json", "--plan")[1])["warnings"]
    for image, why in odd.items():
        cloud.results.check(f"the plan warns: {why}", any(image in w["message"] and why in w["message"] for w in warnings))
    wanted = {cloud.add_remote(good, disk_format="vmdk"): "does not match", cloud.add_remote(good[:-150000], disk_format="qcow2"): "are missing",
              cloud.add(disk_format=None): "no disk_format", lost: "HTTP 204", shared: "2 members"}
    planned, met = ({i["id"]: i["why"] for i in json.loads(cloud.migrate("-o", "json", *words)[1])["images"] if i["why"]} for words in (["--plan"], []))
    for image, why in wanted.items():
        cloud.results.check(f"the plan says: {why}", why in planned.get(image, ""), planned.get(image, ""))
    cloud.results.equal("the run refuses the same images, and no others", (set(planned), set(met)), (set(wanted), set(wanted)))


def ceph(cloud):
    image = cloud.add()
    cloud.results.check("the plan does not warn of Ceph without it", "Ceph" not in cloud.migrate("--plan")[1])
    cloud.glance.alter(image, location=f"rbd://{lib.new_id()}/images/{image}/snap")
    cloud.expect("the plan warns of rbd:// locations", cloud.migrate("--plan"), 0, "flatten their disks")


def busy(cloud):
    refused, waits = {}, []

    def once_each(path, forward):
        if path not in refused:
            refused[path] = time.monotonic()
            return (429, 503)[len(refused) % 2], {"Retry-After": "1"}, b"busy"
        waits.append(time.monotonic() - refused[path])
        return forward()

    image = cloud.add(visibility="shared")
    ran = cloud.migrate(IMAGES=proxy(cloud.glance.url, once_each), OS_AUTH_URL=proxy(cloud.keystone.base, once_each))
    cloud.expect("429 and 503 are repeated, and not before Retry-After", ran, 0, also=cloud.state(image) == "active" and min(waits) >= 1)
    cloud.expect("a Glance that asks for a day ends the run", cloud.migrate(IMAGES=proxy(None, lambda *_: (429, {"Retry-After": "86400"}, b""))), 4, "429")


def many_projects(cloud):
    """Lists end after 1,000 projects without a word. Keystone 27 has further pages; one with list_limit has none."""
    def cutting(pages):
        def answer(path, forward):
            status, headers, body = forward()
            if path.startswith("/v3/projects"):
                marker = urllib.parse.parse_qs(urllib.parse.urlparse(path).query).get("marker", [""])[0] if pages else ""
                rest = sorted((p for p in json.loads(body)["projects"] if p["id"] > marker), key=lambda p: p["id"])
                body = json.dumps({"projects": rest[:1000], "links": {"next": None}}).encode()
            return status, headers, body
        return proxy(cloud.keystone.base, answer)

    projects = [(f"{n:032x}", f"project{n}") for n in range(1000)] + [("e" * 32, "stranger"), ("f" * 32, "demo")]
    with contextlib.closing(sqlite3.connect(os.path.join(cloud.keystone.dir, "keystone.db"), timeout=60)) as database, database:
        database.executemany("INSERT INTO project (id, name, extra, enabled, domain_id, parent_id, is_domain) "
                             "VALUES (?, ?, '{}', 1, 'default', 'default', 0)", projects)
    cloud.add(owner="e" * 32)
    for what, pages, missing in (("on the second page", True, "stranger"), ("beyond list_limit", False, "e" * 32)):
        with lib.Cluster(hosts=2) as own, lib.Client(own, "host1") as client:  # a new one, which has no pairs yet
            demo = client.call("GET", "/identity/v3/projects?name=demo").json()["projects"][0]["id"]
            image = cloud.add(owner="f" * 32)
            cloud.expect(f"a missing project {what} is named", cloud.migrate(into=own, OS_AUTH_URL=cutting(pages)), 0, missing)
            cloud.results.equal(f"an owner {what} is found", client.show(image).json().get("owner"), demo)


def platform9(cloud):
    certificate = pki.Certificate(os.path.join(cloud.cluster.dir, "pki"), "library", names=["DNS:another.name"])
    pin = subprocess.check_output(["openssl", "x509", "-in", certificate.file, "-noout", "-fingerprint", "-sha256"], text=True).strip().split("=")[1]
    image, asked = cloud.add(), []

    def library(path, forward):
        asked.append(path)
        return forward()

    cloud.point(proxy(cloud.glance.url, lambda path, forward: (204, {}, b"") if path.endswith("/file") else forward()),
                admin=proxy(cloud.glance.url, library, certificate))
    cloud.expect("the plan asks for the fingerprint of the admin endpoint", cloud.migrate("--plan"), 0, "--fingerprint")
    cloud.expect("a fingerprint that is too short is a mistake", cloud.migrate("--fingerprint", pin[3:]), 2, "64")
    cloud.expect("with a wrong one, the server gets no request", cloud.migrate("--fingerprint", "0" * 64), 1, "another fingerprint",
                 also=not asked and cloud.state(image) is None)
    cloud.expect("with the right one, the data is copied", cloud.migrate("--fingerprint", "0" * 64, "--fingerprint", pin), 0,
                 also=cloud.state(image) == "active")
    late = cloud.add()
    cloud.type(["tessera", "keystone", "register"])
    cloud.expect("also after `register`", cloud.migrate("--fingerprint", pin), 0, also=cloud.state(late) == "active")


def main():
    results = lib.Results("migrate_sources")
    results.note(f"SEED={SEED}")
    with RealKeystone() as keystone, RealGlance(keystone, 1) as glance, RealGlance(keystone, 1, in_catalog=False) as second, \
            lib.Cluster(hosts=2, settings=keystone.settings(image_member_quota=1)) as cluster:
        cloud = Cloud(keystone, glance, second, cluster, results)
        for part in (recipe, itself, origins, unknown_size, plan, ceph, busy, platform9, many_projects):
            try:
                part(cloud)
            except Exception:  # pylint: disable=broad-except
                results.check(f"{part.__name__}: no exception", False, traceback.format_exc())
            cloud.reset()
        if results.failed:
            cluster.keep_logs()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
