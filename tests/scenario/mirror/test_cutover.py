"""The cut-over of docs/migration.md, from this system's real Glance and Keystone, with a policy, protected properties and odd images,
while users work on both sides."""
import json
import os
import pathlib
import subprocess
import tempfile
import urllib.error
import urllib.request

import lib
from lib import manual, migration
from lib.real_glance import RealGlance
from lib.real_keystone import ADMIN_PASSWORD, RealKeystone

LONG_ONLY = True
KERNEL = b"MZ".ljust(510, b"\xff") + b"\x55\xaa\xeb\x6aHdrS" + bytes(lib.Body(1, 5000))
DISK = bytes(lib.Body(2, 5000))
PATCH = "application/openstack-images-v2.1-json-patch"
PROTECTIONS = "".join(f"[{name}]\n" + "".join(f"{verb} = {who}\n" for verb in ("create", "read", "update", "delete"))
                      for name, who in (("^billing_.*", "admin"), (".*", "@")))


class Users:
    """Three users at one image service."""

    def __init__(self, url, tokens, tls=None):
        self.url, self.tokens = url, tokens
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))

    def call(self, who, method, path, body=None, root="/v2/images"):
        kind = {bytes: "application/octet-stream", list: PATCH}.get(type(body), "application/json")
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(self.url + root + path, data, {"X-Auth-Token": self.tokens[who], "Content-Type": kind}, method=method)
        try:
            with self.opener.open(request, timeout=120) as reply:
                return lib.Reply(reply.status, reply.headers, reply.read())
        except urllib.error.HTTPError as error:
            return lib.Reply(error.code, error.headers, error.read())

    def must(self, *request):
        reply = self.call(*request)
        assert reply.status < 300, (request, reply)
        return reply

    def add(self, data=DISK, **fields):
        image = self.must("ann", "POST", "", {"name": "x", "disk_format": "raw", "container_format": "bare", **fields}).json()["id"]
        self.must("ann", "PUT", f"/{image}/file", data)
        return image


def recipe():
    return [step.words()[1:] for step in manual.examples("migration.md", "Migrating from Glance")]


def rules_hold(results, where, users, image):
    results.check(f"{where} hides the billing property from the owner", "billing_code" not in users.must("ann", "GET", f"/{image}").json())
    results.check("who cannot remove it", users.call("ann", "PATCH", f"/{image}", [{"op": "remove", "path": "/billing_code"}]).status in (403, 409))
    results.equal("an administrator sees it", users.must("admin", "GET", f"/{image}").json().get("billing_code"), "7")
    results.equal("the policy keeps members from making community images", users.call("ann", "POST", "", {"visibility": "community"}).status, 403)


def odd_images(glance, old):
    """{id: (data, what the copy must show)}. Newer Glances refuse some uploads that older ones have stored."""
    def stored(data, disk_format):
        image = old.add(data, container_format="ovf")
        glance.alter(image, container_format="bare", disk_format=disk_format)
        return image

    blank, names = bytes(510) + b"\x55\xaa" + DISK, {"members": "staff", "replicas_wanted": "many", "kernel_id": "nokernel"}
    return {stored(KERNEL, "raw"): (KERNEL, {"tessera_unbootable": None}),
            stored(blank, "raw"): (blank, {"tessera_unbootable": "the partition table is empty"}),
            stored(DISK, "qcow2"): (DISK, {"tessera_unbootable": "the data is not in the declared format"}),
            old.add(**names, ramdisk_id="None"): (DISK, {**names, "glance_ramdisk_id": "None"})}


def test(keystone, glance, cluster, results):
    def types(words):
        words = [glance.config if word.endswith("glance-api.conf") else word for word in words]
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", host["admin_socket"], *words], env={"OS_CLIENT_CONFIG_FILE": clouds},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)
        results.check(" ".join(words), done.returncode == 0, done.stdout + done.stderr)
        return done.stdout

    host, tokens = cluster.host("host1"), {"admin": keystone.admin_token()}
    for name in ("ann", "bob"):
        keystone.grant(keystone.user(name, name), keystone.project(name), "member")
        tokens[name] = keystone.login(name, name, name)[0]
    clouds = migration.clouds(cluster.dir, mycloud=keystone.environment("admin", ADMIN_PASSWORD, "admin"))
    old, new, bob = Users(glance.url, tokens), Users(host["api_url"], tokens, cluster.tls()), keystone.project("bob")
    billed, revoked_here, revoked_there, shared_here, shared_there = (old.add() for _ in range(5))
    old.must("admin", "PATCH", f"/{billed}", [{"op": "add", "path": "/billing_code", "value": "7"}])
    for image in (revoked_here, revoked_there):
        old.must("ann", "POST", f"/{image}/members", {"member": bob})
    paused = old.add()
    old.must("ann", "POST", f"/{paused}/members", {"member": bob})
    old.must("ann", "PATCH", f"/{paused}", [{"op": "replace", "path": "/visibility", "value": "private"}])
    results.equal("Glance hides a private image's members even from an administrator",
                  [old.call("admin", "GET", f"/{paused}/members{one}").status in (403, 404) for one in ("", f"/{bob}")], [True, True])
    odd = odd_images(glance, old)
    rules_hold(results, "Glance", old, billed)

    more = pathlib.Path(glance.config).with_name("glance-api.conf.d")
    more.mkdir()
    (more / "site.conf").write_text("[DEFAULT]\nimage_tag_quota = 77\n", encoding="utf-8")
    plan, *switch, last = recipe()
    results.check("without Glance's file, the plan says what it could not check", "protected properties" in types(plan[:plan.index("--glance-config")]))
    planned = types(plan)
    results.equal("the plan names the image whose members it cannot see", [image in planned for image in (paused, revoked_here)], [True, False])
    settings = dict(line.strip().split(" = ") for line in planned.splitlines() if " = " in line)
    results.equal("it reads Glance's folder of further options", settings.get("image_tag_quota"), "77")
    results.equal("the plan names Glance's store", settings.pop("store_id", None), "here")
    for name in cluster.names():
        cluster.configure(name, **settings)
    for words in switch:
        types(words)
    for users, revoked, shared in ((new, revoked_here, shared_here), (old, revoked_there, shared_there)):
        users.must("ann", "DELETE", f"/{revoked}/members/{bob}")
        users.must("ann", "POST", f"/{shared}/members", {"member": bob})
    results.equal("a private image is closed to its former member", new.call("bob", "GET", f"/{paused}/file").status, 404)
    old.must("ann", "PATCH", f"/{paused}", [{"op": "replace", "path": "/visibility", "value": "shared"}])
    late = old.add()
    types(last)

    rules_hold(results, "Tessera", new, billed)
    for what, image, status in (("a revocation in Tessera", revoked_here, 404), ("one in Glance", revoked_there, 404),
                                ("a share in Tessera", shared_here, 200), ("one in Glance", shared_there, 200),
                                ("the share of an image that was private at first", paused, 200)):
        results.equal(f"{what} holds", new.call("bob", "GET", f"/{image}/file").status, status)
    for image, (data, fields) in {**odd, late: (DISK, {"status": "active"})}.items():
        shown = new.must("ann", "GET", f"/{image}").json()
        results.equal(f"an image arrives with {fields}", {key: shown.get(key) for key in fields}, fields)
        results.check("and with its data", new.call("ann", "GET", f"/{image}/file").data == data)
    results.equal("a kernel can be uploaded as raw", new.must("ann", "GET", f"/{new.add(KERNEL)}").json()["status"], "active")
    results.equal("a URL that ends in a slash works", new.call("ann", "DELETE", f"/{late}", root="//v2/images").status, 204)


def main():
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "protections.conf").write_text(PROTECTIONS, encoding="utf-8")
        pathlib.Path(folder, "policy.yaml").write_text('"communitize_image": "role:admin"\n', encoding="utf-8")
        rules = f"[DEFAULT]\nproperty_protection_file = {folder}/protections.conf\n[oslo_policy]\npolicy_file = {folder}/policy.yaml\n"
        with RealKeystone() as keystone, RealGlance(keystone, workers=1, settings=rules, any_properties=True) as glance:
            return lib.run_test("cutover", lambda cluster, results: test(keystone, glance, cluster, results), hosts=2, settings=keystone.settings())


if __name__ == "__main__":
    raise SystemExit(main())
