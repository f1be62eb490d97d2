#!/usr/bin/env python3
"""docs/ceph.md, the daemon's part: who sees and posts locations in Ceph, and how entries may change. It needs no Ceph, because the daemon
never talks to one. The test writes the entries as `tessera ceph sync` does."""
import contextlib
import hashlib
import subprocess
import uuid

import blame
import caches
import lib
import machines
from test_links import DATA, V3, Links
from test_undelete import account

POOL = f"{uuid.uuid4()}/images"
HASH = hashlib.sha512(DATA).hexdigest()
OCTETS = {"Content-Type": "application/octet-stream"}
PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
ALONE = {"FEW_IMAGE_HOSTS": "the cluster has one host"}
COPY = {"method": {"name": "copy-image"}, "stores": ["ceph"]}


def url(name):
    return f"rbd://{POOL}/{name}/snap"


class Entries:
    """The local socket of one host."""

    def __init__(self, path):
        self.path = path

    def call(self, *request):
        return caches.local(self.path, *request)

    def holds(self):
        return self.call("GET", "/v1/ceph").json().get("holder")

    def get(self, image):
        return next((entry for entry in self.call("GET", "/v1/ceph/entries").json()["entries"] if entry["id"] == image), {})

    def put(self, image, state, **fields):
        return self.call("PUT", f"/v1/ceph/entries/{image}", {"version": self.get(image).get("version", 0), "state": state, **fields}).status

    def ready(self, image, digest=HASH):
        return self.put(image, "ready", sha512=digest, rbd_id="10ab")

    def delete(self, image, version=None):
        return self.call("DELETE", f"/v1/ceph/entries/{image}?version={version or self.get(image)['version']}").status

    def upload(self, image, data, **headers):
        with contextlib.closing(lib.LocalConnection(self.path, 30)) as connection:
            connection.request("PUT", f"/v2/images/{image}/file", data, {**OCTETS, **headers})
            return connection.getresponse().status


class Cloud(Links):
    def __init__(self, cluster, results):
        super().__init__(cluster, results)
        self.admin, self.owner = cluster.token("host1"), cluster.token("host1", "demo")
        services, guests = (self.ok(self.admin, "POST", V3 + "/projects", {"project": {"name": name}})["project"]["id"] for name in "sg")
        self.service = account(self, self.admin, "nova", services, "service")
        self.guest, self.reader = (account(self, self.admin, role, guests, role) for role in ("member", "reader"))
        self.nova = {"X-Service-Token": self.service}
        self.entries = Entries(cluster.host("host1")["admin_socket"])
        lib.wait_for(self.entries.holds, 30)

    def queued(self, **fields):
        return self.ok(self.owner, "POST", "/v2/images", {"name": "snapshot", **fields})["id"]

    def show(self, image, token=None, headers=None):
        return self.ok(token or self.owner, "GET", f"/v2/images/{image}", headers=headers)

    def seen(self, image, token=None):
        """The location that Nova gets, if all its ways agree."""
        shown = self.show(image, token, self.nova)
        listed = self.ok(token or self.owner, "GET", f"/v2/images/{image}/locations", headers=self.nova)
        assert listed == shown.get("locations", []) and shown.get("direct_url") == (listed[0]["url"] if listed else None), (shown, listed)
        return shown.get("direct_url")

    def leaks(self, image):
        """The requests without a service's token that show a location in Ceph."""
        paths = [f"/v2/images/{image}", f"/v2/images/{image}/locations", "/v2/images", f"/v1/ceph/images/{image}", f"/v1/images/{image}/about"]
        return [(path, headers) for token in (self.owner, self.admin) for path in paths
                for headers in ({}, {"X-Service-Token": self.admin}, {"X-Service-Token": "none"})
                if b"rbd://" in self.call(token, "GET", path, headers=headers).data]

    def patch(self, image, location, headers, token=None):
        operations = [{"op": "add", "path": "/locations/-", "value": {"url": location, "metadata": {}}}]
        return self.call(token or self.owner, "PATCH", f"/v2/images/{image}", operations, headers={**PATCH, **headers}).status

    def post(self, image, location, headers, token=None):
        return self.call(token or self.owner, "POST", f"/v2/images/{image}/locations", {"url": location, "validation_data": {}}, headers=headers).status

    def copy(self, image, token=None):
        return self.call(token or self.owner, "POST", f"/v2/images/{image}/import", COPY).status

    def why(self, image, token=None):
        return self.ok(token or self.owner, "GET", f"/v1/ceph/images/{image}")

    def warnings(self):
        return {w["code"]: w.get("images") for w in self.cluster.status("host1")["warnings"] if w["code"].startswith("CEPH")}


def clones(cloud, results):
    image, entries = cloud.image(cloud.owner), cloud.entries
    results.equal("an image without a copy names only the pool", (cloud.seen(image), cloud.show(image)["stores"]), (url("none"), "tessera"))
    results.equal("a queued one has no location", cloud.seen(cloud.queued()), None)
    results.equal("copy-image of a private image", [cloud.copy(image, who) for who in (cloud.owner, cloud.guest)], [202, 404])
    cloud.ok(cloud.admin, "PATCH", f"/v2/images/{image}", [{"op": "replace", "path": "/visibility", "value": "public"}], headers=PATCH)
    results.equal("of a public one, and never 403", [cloud.copy(image, who) for who in (cloud.guest, cloud.reader)], [202, 409])
    results.equal("of one without data", cloud.copy(cloud.queued(disk_format="raw", container_format="bare")), 409)
    results.equal("a half copy is not offered", (entries.put(image, "writing", temp="t"), cloud.seen(image)), (200, url("none")))
    results.equal("a failed one ends Nova's wait", (entries.put(image, "failed", error="rbd: secret"), cloud.seen(image),
                                                    cloud.show(image, headers=cloud.nova)["os_glance_failed_import"]), (200, url("none"), "ceph"))
    declared = cloud.ok(cloud.owner, "GET", "/v2/schemas/image")["properties"]
    results.check("Nova reads only what the schema declares", all(declared[name].get("is_base", True) for name in ("stores", "os_glance_failed_import")))
    blame.only(cloud.cluster, results, "a copy that failed", ["host1"], "CEPH_COPY_FAILED", besides=ALONE)
    results.equal("the status names it", cloud.warnings().get("CEPH_COPY_FAILED"), [image])
    results.equal("only administrators read what Ceph said", ["secret" in cloud.why(image, who)["reason"] for who in (cloud.owner, cloud.admin)], [False, True])
    results.equal("other data does not become ready", entries.ready(image, "0" * 128), 409)
    results.equal("a ready copy is offered", (entries.ready(image), cloud.seen(image), cloud.why(image)),
                  (200, url(image), {"state": "ready", "clones": True, "reason": None}))
    results.equal("to those who may download", [cloud.seen(image, who) for who in (cloud.guest, cloud.reader)], [url(image), None])
    results.equal("and to nobody without a service's token", cloud.leaks(image), [])
    listed = cloud.ok(cloud.owner, "GET", f"/v2/images?id={image}")["images"]
    results.equal("`stores` names it, also in lists", (listed, listed[0]["stores"]), ([cloud.show(image)], "tessera,ceph"))
    echo = [{"op": "replace", "path": "/stores", "value": "tessera,ceph"}]
    results.equal("a client may send that back", cloud.ok(cloud.owner, "PATCH", f"/v2/images/{image}", echo, headers=PATCH)["stores"], "tessera,ceph")
    cloud.ok(cloud.admin, "POST", f"/v2/images/{image}/actions/deactivate")
    results.equal("a deactivated image is not cloned", (cloud.seen(image), cloud.copy(image)), (None, 409))
    cloud.ok(cloud.admin, "POST", f"/v2/images/{image}/actions/reactivate")
    cloud.cluster.configure("host1", show_image_direct_url="yes", show_multiple_locations="yes")
    results.equal("the settings that show locations do not show this one", cloud.leaks(image), [])
    results.equal("a service then gets both", [place["url"].split(":")[0] for place in cloud.show(image, headers=cloud.nova)["locations"]], ["rbd", "tessera"])
    cloud.cluster.configure("host1", show_image_direct_url="no", show_multiple_locations="no")
    return image


def snapshots(cloud, results, other, send, accepted):
    image, entries = cloud.queued(disk_format="qcow2"), cloud.entries
    wrong = [url(other), url("none"), url(image) + "x", url(image).replace("images", "vms"), url(image).upper(), url(f"{other}/../{image}")]
    results.equal("only the image's own location is accepted", {send(image, location, cloud.nova) for location in wrong}, {400})
    results.equal("only with a service's token", [send(image, url(image), headers, who) for who, headers in (
        (cloud.owner, {}), (cloud.admin, {}), (cloud.owner, {"X-Service-Token": cloud.admin}), (cloud.guest, cloud.nova))], [403, 403, 403, 404])
    results.equal("and only for a queued image", (send(other, url(other), cloud.nova), entries.get(image)), (409, {}))
    results.equal("the command cannot post", (entries.put(image, "posted"), entries.put(image, "writing")), (409, 409))
    results.equal("a service can, also twice", [send(image, url(image), cloud.nova) for _ in range(2)], [accepted] * 2)
    results.equal("the image is raw, and can be cloned at once", (cloud.show(image)["disk_format"], cloud.seen(image), cloud.leaks(image)), ("raw", url(image), []))
    mark = {"X-Tessera-Ceph": "read-back"}
    results.equal("it takes no other data", [
        cloud.call(cloud.admin, "PUT", f"/v2/images/{image}/file", b"x", headers={**OCTETS, **mark}).status,
        cloud.call(cloud.owner, "PUT", f"/v2/images/{image}/stage", b"x", headers=OCTETS).status,
        cloud.call(cloud.owner, "POST", "/v1/uploads", {"image": image, "size": 1}).status,
        cloud.call(cloud.owner, "POST", f"/v2/images/{image}/import", {"method": {"name": "web-download", "uri": "ftp://none.invalid/"}}).status,
        entries.upload(image, b"x")], [409] * 5)
    results.equal("its entry cannot be given up", (entries.put(image, "failed", error="x"), entries.ready(image), entries.delete(image)), (409,) * 3)
    results.equal("a missing snapshot has no location", (entries.put(image, "posted", error="gone", missing=True), cloud.seen(image), cloud.why(image)["state"]),
                  (200, None, "missing"))
    blame.only(cloud.cluster, results, "a missing snapshot", ["host1"], "CEPH_SNAPSHOT_MISSING", besides=ALONE)
    results.equal("a refused snapshot stays", (entries.put(image, "posted", error="over the quota", refused=True), cloud.seen(image)), (200, url(image)))
    blame.only(cloud.cluster, results, "a refused snapshot", ["host1"], "CEPH_ONLY_COPY", besides=ALONE)
    results.check("its owner and the status say so", "over the quota" in cloud.why(image)["reason"] and cloud.warnings()["CEPH_ONLY_COPY"] == [image])
    results.equal("with data, it is offered only after the hashes were compared", (entries.upload(image, DATA, **mark), cloud.seen(image)), (204, url("none")))
    results.equal("and then it is", (entries.ready(image), cloud.seen(image), "CEPH_ONLY_COPY" in cloud.warnings()), (200, url(image), False))


def changes(cloud, results):
    image, entries = cloud.image(cloud.owner), cloud.entries
    path = f"/v1/ceph/entries/{image}"
    bad = [{"state": "writing"}, {"version": 0}, {"version": 0, "state": "ready"}, {"version": 0, "state": "failed"}, ["writing"],
           *({"version": 0, "state": "failed", "error": error} for error in ("two\nlines", "x" * 256, "", 5))]
    results.equal("bad entries", {entries.call("PUT", path, body).status for body in bad}, {400})
    results.equal("of no image", [entries.put(name, "writing") for name in (uuid.uuid4(), "x" * 500)], [404, 404])
    results.equal("of two commands, one wins", [entries.call("PUT", path, {"version": 0, "state": "writing"}).status for _ in range(2)], [200, 409])
    subprocess.run([f"{lib.BIN}/tessera", "--socket", entries.path, "config", "set", "delete_delay", "1h"], capture_output=True, timeout=60, check=True)
    cloud.ok(cloud.owner, "DELETE", f"/v2/images/{image}")
    results.equal("delete_delay keeps the entry", (entries.get(image)["image"], entries.delete(image)), ("kept", 409))
    cloud.ok(cloud.owner, "DELETE", f"/v1/deleted-images/{image}")
    results.equal("it outlives the image", (entries.get(image)["image"], entries.delete(image, 7), entries.delete(image)), ("deleted", 409, 204))


def through_a_cache(cloud, results, image):
    with caches.Cache(cloud.cluster, "hv1", cache_wait_ms="300ms") as cache, cache.client("demo") as client:
        def location(headers):
            reply = client.call("GET", f"/v2/images/{image}", headers=headers)
            return reply.status, reply.json().get("direct_url")

        client.download(image)
        results.equal("a cache passes the service's token on", [location({}), location(cloud.nova)], [(200, None), (200, url(image))])
        cloud.cluster.kill("host1")
        results.equal("and keeps the location from others while it answers alone", [location({}), location(cloud.nova)], [(200, None), (200, url(image))])


def clients(cluster, results):
    cloud = Cloud(cluster, results)
    run = {"kind": "ceph", "subject": POOL, "outcome": "good", "every_ms": 120000}
    blame.only(cluster, results, "nothing fills the pool", ["host1"], "CEPH_NOT_SYNCED", besides=ALONE)
    cloud.ok(cloud.admin, "POST", "/v1/runs", {**run, "facts": {"strays": 2}})
    blame.only(cluster, results, "names without an entry", ["host1"], "CEPH_STRAYS", besides=ALONE)
    results.equal("the status has what the command has seen", cluster.status("host1")["ceph"], {"pool": POOL, "strays": 2})
    cloud.ok(cloud.admin, "POST", "/v1/runs", run)
    image = clones(cloud, results)
    snapshots(cloud, results, image, cloud.patch, 200)
    snapshots(cloud, results, image, cloud.post, 202)
    changes(cloud, results)
    through_a_cache(cloud, results, image)


def settings(site, results):
    def says(*lines):
        with open(f"{site.dir}/wrong.conf", "w", encoding="utf-8") as f:
            f.write("\n".join([f"data_dir = {site.dir}/none", *lines, ""]))
        done = subprocess.run([f"{lib.BIN}/tesserad", "--check-config", f.name], capture_output=True, text=True, timeout=30, check=False)
        return done.returncode != 0 and "ceph_pool" in done.stdout + done.stderr

    wrong = ["images", POOL[:37], POOL + "/x", POOL[1:], "A" + POOL[1:], POOL + " x", "rbd://" + POOL, POOL[:37] + "-p"]
    results.equal("a pool that Nova would not find is refused", [pool for pool in [POOL, *wrong] if not says(f"ceph_pool = {pool}")], [POOL])
    results.check("and so is a second store of the same name", says(f"ceph_pool = {POOL}", "store_id = ceph"))


def restores(site, results):
    one, two = site.cluster(2, ceph_pool=POOL)
    hosts = [Entries(machine.socket) for machine in (one, two)]
    holder = lib.wait_until(lambda: next((host for host in hosts if host.holds()), None), 30)
    kept, gone = one.upload(1)[0], one.upload(1)[0]
    results.equal("only the holder of the admin endpoint changes entries", [host.put(kept, "writing") for host in hosts if host is not holder], [409])
    assert holder.put(kept, "writing") == holder.put(gone, "writing") == 200
    one.must("image", "delete", gone)
    prefix, backup = holder.call("GET", "/v1/ceph").json()["temp_prefix"], one.backup("with-entries")
    for flags, answer in ((["--drill"], 409), ([], 200)):
        machine = site.machine(ceph_pool=POOL).start()
        machine.must("restore", backup, *flags)
        entries = Entries(machine.socket)
        lib.wait_for(entries.holds, 30)
        about = entries.call("GET", "/v1/ceph").json()
        results.equal(f"after a restore {flags}, no entry is a reason to remove anything",
                      ([entries.get(image)["inherited"] for image in (kept, gone)], about["temp_prefix"] != prefix), ([True, True], True))
        results.equal("until it is written again, which a drill cannot", (entries.put(kept, "writing"), entries.get(kept)["inherited"]), (answer, answer != 200))
        machine.kill()


if __name__ == "__main__":
    raise SystemExit(lib.run_test("ceph api", clients, hosts=1, settings={"ceph_pool": POOL}) | machines.run("ceph entries", settings, restores))
