"""A cluster with users, images and locations in Ceph, and a real pool beside it."""
import contextlib
import hashlib
import json
import os
import struct

import lib
from lib import caches, ceph_sync, real_ceph
from lib.link_calls import DATA, V3, Links, account

HASH = hashlib.sha512(DATA).hexdigest()
OCTETS = {"Content-Type": "application/octet-stream"}
PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
COPY = {"method": {"name": "copy-image"}, "stores": ["ceph"]}
QCOW2 = struct.pack(">4sIQIIQIIQQIIQ", b"QFI\xfb", 2, 0, 0, 16, 65536, 0, 1, 0x30000, 0x10000, 1, 0, 0).ljust(0x40000, b"\0")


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


class Story:
    def __init__(self, cluster, results, ceph, command):
        self.cluster, self.results, self.ceph, self.command = cluster, results, ceph, command
        self.cloud, self.pool = Cloud(cluster, results), ceph_sync.Pool(ceph)

    def offered(self, image):
        return self.cloud.seen(image, self.cloud.admin) == f"rbd://{self.ceph.pool}/{image}/snap"

    def post(self, data):
        """As Nova's direct snapshot. Without @data the RBD image is missing."""
        image = self.cloud.queued()
        if data:
            self.pool.make(data, image)
        assert self.cloud.post(image, f"rbd://{self.ceph.pool}/{image}/snap", self.cloud.nova) == 202
        return image

    def tenants(self, data, image):
        self.cloud.ok(self.cloud.owner, "POST", "/v2/images", {"id": image, "disk_format": "raw", "container_format": "bare"})
        self.cloud.ok(self.cloud.owner, "PUT", f"/v2/images/{image}/file", data, headers=ceph_sync.OCTETS)

    def listed(self):
        return {row["id"]: row["state"] for row in json.loads(self.command.run("ceph", "list", "-o", "json").stdout)["images"]}

    def must(self, *words):
        done = self.command.run(*words)
        assert done.returncode == 0, done


def run(name, *stories):
    if real_ceph.unavailable():
        return lib.skip_all(name, real_ceph.unavailable())

    def body(cluster, results):
        with ceph_sync.Command(ceph, cluster.host("host1")["admin_socket"]) as command:
            story = Story(cluster, results, ceph, command)
            for part in stories:
                results.note(part.__name__)
                part(story, results, command, story.pool)
                command.disarm()

    with real_ceph.Ceph() as ceph:
        os.environ["CEPH_CONF"] = ceph.conf  # for the remedies, which name no file
        return lib.run_test(name, body, hosts=1, settings={"ceph_pool": ceph.pool})
