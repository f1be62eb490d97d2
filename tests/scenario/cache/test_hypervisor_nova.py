"""Debian's Nova, with its default retries and a real Keystone, gets and sends images through a cache. Each flow runs without a
fault, while the cache restarts, while an image host dies, and while all of them are gone for longer than Nova would retry."""
import contextlib
import glob
import os
import re
import select
import shutil
import tempfile

import lib
from lib import caches
from lib.image_modules import Flow, Service, service_user, write
from lib.real_keystone import RealKeystone

LONG_ONLY = True
CHUNK = 64 * 1024
SIZE = 4 * lib.MIB + 512
RATE = "2MiB"  # leaves time for a fault in the middle of a download
NOVA_RETRY_SECONDS = 4
FROM_DISK = 'tessera_cache_read_bytes_total{from="disk"}'
CONFIG = """[DEFAULT]
log_file = {folder}/nova.log
instances_path = {folder}
[glance]
endpoint_override = {cache.url}
cafile = {cache.ca_file}
"""


class Hypervisor:
    def __init__(self, cluster, cache, nova, folder, token):
        self.cluster, self.cache, self.nova, self.folder, self.token = cluster, cache, nova, folder, token

    def call(self, method, path, body=None, **more):
        with lib.Client(self.cluster, self.living()[0]) as client:
            reply = client.call(method, path, body, **{"token": self.token, **more})
        if reply.status >= 300:
            raise lib.ClusterFailure(f"{method} {path}: {reply!r}")
        return reply

    def living(self):
        return [name for name in self.cluster.names() if name not in self.cluster.expected_down]

    def new_image(self, visibility="private", **who):
        body = lib.Noise(lib.new_id(), SIZE)
        image = self.call("POST", "/v2/images", {"disk_format": "raw", "container_format": "bare", "visibility": visibility}, **who).json()["id"]
        self.call("PUT", f"/v2/images/{image}/file", bytes(body), headers={"Content-Type": "application/octet-stream"}, **who)
        return image, body.sha256

    def clean_base(self):
        """Nova does this to images that no VM has used for a day."""
        shutil.rmtree(os.path.join(self.folder, "_base"), ignore_errors=True)

    def answered(self, seconds=0):
        return bool(select.select([self.nova.process.stdout], [], [], seconds)[0])

    def await_first_bytes(self):
        lib.wait_for(lambda: self.answered() or any(map(os.path.getsize, glob.glob(f"{self.folder}/_base/*.part"))), 120, 0.005)

    def host_in_use(self):
        """The host to which the cache passes requests."""
        before = {name: self.requests_of(name) for name in self.living()}
        with self.cache.client("admin") as client:
            for _ in range(3):
                client.call("GET", "/v2/images?limit=1", token=self.token)
        return max(before, key=lambda name: self.requests_of(name) - before[name])

    def requests_of(self, name):
        metrics = caches.local(self.cluster.host(name)["admin_socket"], "GET", "/metrics").data
        return int(re.search(rb"^tessera_requests_total (\d+)", metrics, re.MULTILINE)[1])


# ---- faults: each strikes when its block begins, and lets Nova continue when the block ends ------------

@contextlib.contextmanager
def no_fault(_hv, _flow):
    yield


@contextlib.contextmanager
def cache_restarted(hv, _flow):
    hv.cache.stop()
    yield
    hv.cache.start()


@contextlib.contextmanager
def host_killed(hv, flow):
    flow.kill(hv.host_in_use())
    yield


@contextlib.contextmanager
def all_hosts_gone(hv, flow):
    hv.cluster.kill(*hv.cluster.names())
    try:
        yield
        flow.check("Nova waits", not hv.answered(NOVA_RETRY_SECONDS))
    finally:
        hv.cluster.start(*hv.cluster.names())
        hv.cluster.await_ready()


# ---- flows ---------------------------------------------------------------------------------------------

def download(hv, fault, call, **args):
    """Returns Nova's result and the digest of the new image."""
    image, digest = hv.new_image()
    hv.nova.send(call, image_id=image, **args)
    hv.await_first_bytes()
    with fault:
        pass
    return hv.nova.result(), digest


def first_boot(hv, flow, fault):
    disks, digest = download(hv, fault, "boot")
    flow.equal("the disk has the image's bytes", disks, [digest])


def two_boots(hv, flow, fault):
    disks, digest = download(hv, fault, "boot", count=2)
    flow.equal("both disks have the image's bytes", disks, [digest] * 2)


def precache(hv, flow, fault):
    flow.equal("Nova's copy has the image's bytes", *download(hv, fault, "precache"))


def second_boot(hv, flow, fault):
    image, digest = hv.new_image()
    hv.nova("boot", image_id=image)
    hv.clean_base()
    pid, before = hv.cache.pid, hv.cache.metrics()[FROM_DISK]
    with fault:
        hv.nova.send("boot", image_id=image)
    flow.equal("the disk has the image's bytes", hv.nova.result(), [digest])
    flow.equal("all came from the cache's disk", hv.cache.metrics()[FROM_DISK] - (before if hv.cache.pid == pid else 0), SIZE)


def snapshot(hv, flow, fault):
    """The fault comes between the record and the data. Nobody can repeat an upload whose host has died (ADR 0009)."""
    path = os.path.join(hv.folder, "snapshot")
    write(path, lib.new_id(), SIZE)
    image = hv.nova("create", meta={"name": "snapshot", "disk_format": "raw", "container_format": "bare"})["id"]
    with fault:
        hv.nova.send("update", image_id=image, meta={"properties": {"image_type": "snapshot"}}, path=path)
    flow.equal("it is active", hv.nova.result()["status"], "active")
    with open(path, "rb") as f:
        flow.check("the hosts have its bytes", hv.call("GET", f"/v2/images/{image}/file").data == f.read())


def withdrawn(hv, flow):
    image, digest = hv.new_image()
    hv.nova("boot", image_id=image)
    hv.clean_base()
    hv.call("POST", f"/v2/images/{image}/actions/deactivate")
    flow.fails("a deactivated image is refused", "ImageNotAuthorized", hv.nova, "boot", image_id=image)
    hv.call("POST", f"/v2/images/{image}/actions/reactivate")
    flow.equal("a reactivated one boots", hv.nova("boot", image_id=image), [digest])
    hv.clean_base()
    hv.call("DELETE", f"/v2/images/{image}")
    flow.fails("a deleted one is not found", "ImageNotFound", hv.nova, "boot", image_id=image)


def hosts_stay_away(hv, flow, admin_token, stranger):
    (public, public_digest), (private, private_digest), (absent, _) = hv.new_image("public", token=admin_token), hv.new_image(), hv.new_image()
    for image in (public, private):
        hv.nova("boot", image_id=image)
    hv.clean_base()
    hv.cache.configure(cache_wait_ms="200ms")
    hv.cluster.kill(*hv.cluster.names())
    flow.equal("a private image boots with the same token", hv.nova("boot", image_id=private), [private_digest])
    flow.fails("an image that is not here fails", "GlanceConnectionFailed", hv.nova, "boot", image_id=absent)
    hv.clean_base()
    hv.nova("context", **stranger)
    flow.equal("a public image boots for another user", hv.nova("boot", image_id=public), [public_digest])
    flow.fails("a private one does not", "GlanceConnectionFailed", hv.nova, "boot", image_id=private)


def account(keystone, name, role):
    user, project = keystone.user(name, "secret"), keystone.project(name)
    keystone.grant(user, project, role)
    return {"user_id": user, "project_id": project, "token": keystone.login(name, "secret", name)[0]}


def test(cluster, keystone, results, folder):
    with caches.Cache(cluster, "hv1", activated=True, cache_peer_rate=RATE, cache_free_min=0) as cache:
        settings = CONFIG.format(folder=folder, cache=cache) + service_user("nova", keystone)
        with contextlib.closing(Service("nova", settings, folder, SERVICES_EVENTLET="1")) as nova:
            alice, bob, root = account(keystone, "alice", "member"), account(keystone, "bob", "member"), account(keystone, "root", "admin")
            nova.result()
            nova("context", **alice)
            hv = Hypervisor(cluster, cache, nova, folder, alice["token"])
            for fault in (no_fault, cache_restarted, host_killed, all_hosts_gone):
                for story in (first_boot, second_boot, two_boots, snapshot, precache):
                    with Flow(cluster, results, f"{story.__name__}, {fault.__name__}".replace("_", " ")) as flow:
                        story(hv, flow, fault(hv, flow))
            with Flow(cluster, results, "a cached image is withdrawn") as flow:
                withdrawn(hv, flow)
            with Flow(cluster, results, "the hosts stay away") as flow:
                hosts_stay_away(hv, flow, root["token"], bob)


def main():
    with RealKeystone() as keystone, tempfile.TemporaryDirectory(prefix="tessera-nova-") as folder:
        keystone.service_user()
        return lib.run_test("hypervisor_nova", lambda cluster, results: test(cluster, keystone, results, folder),
                            settings={**keystone.settings(), "chunk_bytes": CHUNK})


if __name__ == "__main__":
    raise SystemExit(main())
