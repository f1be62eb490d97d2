"""A real cloud keeps its disks in a real Ceph: guests and volumes are clones of Tessera's images, and snapshots are direct.

usage: tests/scenario/run ceph_cloud -- [LAYOUT]. In `catalog`, the cloud begins with a Glance and moves to Tessera. In `cache`, Nova has a cache."""
import contextlib
import json
import os
import pathlib
import subprocess
import sys

import lib
from lib import caches, clients, cloud, guest, manual, netlab, real_ceph, real_keystone, real_nova
from lib.real_cinder import exchange
from lib.real_glance import RealGlance

SLOW = True
LONG_ONLY = True
PACKAGES = ("python3-rbd", "qemu-block-extra", "ceph-mgr", "glance-api")
MEBIBYTES = 8

# What a cloud with Ceph has anyway. The settings for Tessera come from the manual.
NOVA = """[libvirt]
images_rbd_pool = vms
images_rbd_ceph_conf = {ceph.conf}
rbd_user = nova
rbd_secret_uuid = {ceph.fsid}
"""
CINDER = """enabled_backends = ceph
[ceph]
volume_driver = cinder.volume.drivers.rbd.RBDDriver
volume_backend_name = ceph
rbd_pool = volumes
rbd_ceph_conf = {ceph.conf}
rbd_user = nova
rbd_secret_uuid = {ceph.fsid}
[service_user]
auth_url = {keystone.url}
username = cinder
password = cinder
project_name = service
user_domain_id = default
project_domain_id = default
"""
GLANCE = """[DEFAULT]
enabled_backends = ceph:rbd
show_multiple_locations = true
[glance_store]
default_backend = ceph
[ceph]
rbd_store_ceph_conf = {ceph.conf}
rbd_store_user = tessera
rbd_store_pool = images
"""


def documented(*sections):
    """These sections of the settings in docs/ceph.md."""
    lines = [step.command for step in manual.steps(line for line in manual.sections("ceph.md")["Nova and Cinder"] if line.startswith("    "))]
    blocks = {block.split("]")[0]: block for block in "\n".join(["", *lines]).split("\n[")}
    return "".join(f"[{blocks[name]}\n" for name in sections)


def nova_settings(lab):
    return NOVA.format(ceph=lab.ceph) + documented("service_user", "libvirt")


class Lab(cloud.Lab):
    """Its hosts have a pool, and each runs `tessera ceph sync --watch` between start_sync() and stop_sync()."""

    ceph, syncs = None, ()

    def form(self):
        self.ceph = real_ceph.Ceph(size=40 << 30).__enter__()
        self.ceph.start_manager()
        self.settings = {**self.settings, "ceph_pool": self.ceph.pool}
        super().form()

    def close(self):
        self.stop_sync()
        super().close()
        if self.ceph:
            self.ceph.close()

    def command(self, name, *words):
        return [os.path.join(lib.BIN, "tessera"), "--socket", self.member(name).socket, *words]

    def operate(self, *words):
        """Runs a command on the holder of the admin endpoint, with the RC file of Keystone's administrator."""
        holder = lib.wait_until(lambda: next((one.name for one in self.members if caches.local(one.socket, "GET", "/v1/ceph").json()["holder"]), None), 60)
        if not holder:
            raise lib.ClusterFailure("no host holds the admin endpoint")
        done = subprocess.run(self.command(holder, *words), env=self.keystone.environment("admin", real_keystone.ADMIN_PASSWORD, "admin"),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)
        if done.returncode != 0:
            raise lib.ClusterFailure(f"tessera {' '.join(words)}: {done.stdout}{done.stderr}")

    def start_sync(self):
        pathlib.Path(self.dir, "sync").mkdir(exist_ok=True)
        with open(os.path.join(self.dir, "sync", "stderr.log"), "ab") as log:
            self.syncs = [subprocess.Popen(  # pylint: disable=consider-using-with,subprocess-popen-preexec-fn
                self.command(name, "ceph", "sync", "--watch", "--ceph-conf", self.ceph.conf), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=netlab.end_with_parent) for name in self.names()]

    def stop_sync(self):
        for process in self.syncs:
            process.terminate()
            process.wait(60)
        self.syncs = ()

    @contextlib.contextmanager
    def without_sync(self):
        self.stop_sync()
        yield
        self.start_sync()


class Site:
    """The questions that the checks ask of Tessera, Nova and Ceph."""

    def __init__(self, lab, stack, results):
        self.lab, self.ceph, self.stack, self.nova, self.results = lab, lab.ceph, stack, stack.nova, results

    def info(self, name):
        return json.loads(self.ceph.must("rbd", "info", "--format=json", name))

    def parent(self, name):
        found = self.info(name).get("parent")
        return found and f"{found['pool']}/{found['image']}@{found['snapshot']}"

    def pool(self):
        return self.ceph.must("rbd", "ls", "images").split()

    def copy_of(self, image):
        return self.stack.ask("GET", f"/v1/ceph/images/{image}").json()

    def ready(self, image):
        self.nova.wait(f"{image} is ready in the pool", lambda: self.copy_of(image)["state"] == "ready")
        return image

    def logged(self, text):
        return text in (self.nova.dir / "nova.log").read_text(errors="replace")

    def traffic(self):
        """The bytes so far between the hosts and the cloud, in both directions. `ceph sync` has the local sockets, which do not count."""
        return sum(counter.total() for counter in self.lab.traffic())

    @contextlib.contextmanager
    def no_data_passes(self, what):
        before, cached = self.traffic(), set(self.nova.dir.glob("instances/_base/*"))
        yield
        passed, fetched = self.traffic() - before, set(self.nova.dir.glob("instances/_base/*")) - cached
        self.results.check(f"no image data passes for {what}", passed < MEBIBYTES * lib.MIB / 4 and not fetched, f"{passed} bytes, {len(fetched)} files")

    def clones(self, what, server, image, boots):
        self.results.equal(what, (self.nova.boots(server), self.parent(f"vms/{server}_disk")), (boots, f"images/{image}@snap"))
        return server

    def snapshot(self, what, server):
        """Nothing reads the snapshot back meanwhile, so only Nova can have put it into the pool."""
        with self.lab.without_sync(), self.no_data_passes(what):
            image = self.nova.snapshot(server)
            self.nova.settle(server)
            self.results.equal(f"{what} is direct", (self.stack.status(image), self.copy_of(image).get("state"), image in self.pool()), ("queued", "posted", True))
        return self.ready(self.stack.stored(image))

    def shelve(self, server):
        """Returns the image that has the server's disk."""
        before = set(self.pool())
        self.nova.act(server, "shelve")
        self.nova.settle(server, "SHELVED_OFFLOADED")
        image, = set(self.pool()) - before
        return image

    def unshelve(self, what, server, image, boots):
        self.nova.act(server, "unshelve")
        self.results.equal(what, self.nova.boots(server), boots)
        self.nova.wait(f"{image} has left the pool", lambda: image not in self.pool())


def clones_and_snapshots(site, results):
    nova = site.nova
    image = site.ready(site.stack.image(MEBIBYTES, "raw"))
    with site.no_data_passes("a boot"):
        server = site.clones("a guest boots from a clone", nova.create(image), image, 1)
    snapshot = site.snapshot("the snapshot of a clone", server)
    nova.delete(site.clones("the snapshot boots as a clone, with the guest's state", nova.create(snapshot), snapshot, 2))
    with site.no_data_passes("shelving"):
        site.unshelve("a shelved server comes back with its state", server, site.ready(site.shelve(server)), 2)
    site.unshelve("it also does if it is unshelved at once", server, site.shelve(server), 3)
    nova.delete(server)
    return snapshot


def early_boot(site):
    with site.lab.without_sync():
        image = site.stack.image(MEBIBYTES, "raw")
        server = site.nova.create(image)
        site.nova.wait("Nova waits for the copy", lambda: site.logged(f"Asking glance to copy image {image}"))
    with site.no_data_passes("a boot that waits"):
        site.clones("a boot right after the upload waits, and clones", server, image, 1)
    site.stack.ask("DELETE", f"/v2/images/{image}")
    site.snapshot("the snapshot of a deleted image's clone", server)
    site.nova.delete(server)
    site.nova.wait("the deleted image leaves the pool after its last clone", lambda: image not in site.pool())


def failed_copy(site, results):
    with site.lab.without_sync():
        image = site.stack.image(1, "raw")
        site.ceph.must("rbd", "create", "--size", "1", f"images/{image}")
        server = site.nova.create(image)
        site.nova.wait("Nova waits for the copy", lambda: site.logged(f"Asking glance to copy image {image}"))
    results.equal("Nova stops waiting and downloads an image whose name in the pool is taken",
                  (site.nova.boots(server), site.parent(f"vms/{server}_disk"), site.copy_of(image)["state"]), (1, None, "failed"))
    site.nova.delete(server)
    site.stack.ask("DELETE", f"/v2/images/{image}")
    site.ceph.must("rbd", "rm", f"images/{image}")


def qcow2(site, results):
    image, before = site.stack.image(MEBIBYTES), site.traffic()
    server = site.nova.create(image)
    results.equal("a qcow2 boots from a copy", (site.nova.boots(server), site.parent(f"vms/{server}_disk"), image in site.pool()), (1, None, False))
    passed = site.traffic() - before  # a cache gets the first chunk compressed, which saves up to 1 MiB
    results.check("its download is counted", passed > (MEBIBYTES - 1) * lib.MIB, f"{passed} bytes")
    snapshot = site.snapshot("the snapshot of a copy", server)
    site.nova.delete(server)
    site.nova.delete(site.clones("that snapshot boots as a clone", site.nova.create(snapshot), snapshot, 2))


def refused_snapshot(site, results):
    lab, project = site.lab, site.lab.keystone.project(cloud.PROJECT)
    server = site.nova.create(site.ready(site.stack.image(1, "raw")))
    site.nova.boots(server)
    lab.must("host1", "quota", "set", project, "image_size_total=100")
    image = site.shelve(server)
    reason = site.nova.wait("the snapshot is refused", lambda: "Only the pool" in (text := site.copy_of(image)["reason"] or "") and text)
    results.check("its owner learns that the quota refuses a snapshot", "image_size_total" in reason and site.stack.status(image) == "queued", reason)
    results.check("the status warns of it", lib.wait_until(lambda: "CEPH_ONLY_COPY" in [w["code"] for w in lab.status("host1")["warnings"]], 60, 1))
    try:
        answer = site.nova.create(image)
    except real_nova.NovaFailure as failure:
        answer = str(failure)
    results.check("Nova makes no new server from it", "is not active" in answer, answer)
    site.unshelve("its server can still be unshelved", server, image, 2)
    lab.must("host1", "quota", "set", project, "image_size_total=")
    site.nova.delete(server)


def emptied_pool(site, snapshot):
    with site.lab.without_sync():
        for name in site.pool():
            site.ceph.must("rbd", "snap", "unprotect", f"images/{name}@snap")
            site.ceph.must("rbd", "snap", "purge", f"images/{name}")
            site.ceph.must("rbd", "rm", f"images/{name}")
            if name != snapshot:
                site.stack.ask("DELETE", f"/v2/images/{name}")
    site.nova.wait("the pool is filled again", lambda: snapshot in site.pool())
    site.nova.delete(site.clones("a snapshot survives the emptying of the pool", site.nova.create(site.ready(snapshot)), snapshot, 2))


def volumes(site, results):
    stack = site.stack
    stack.cinder.add_type("ceph", "ceph")
    image = site.ready(stack.image(MEBIBYTES, "raw"))
    with site.no_data_passes("a volume"):
        volume = stack.available(stack.volume(image, "ceph"))
    results.equal("Cinder clones a volume", site.parent(f"volumes/volume-{volume}"), f"images/{image}@snap")
    server = site.nova.create(volume=volume)
    results.equal("the volume boots", site.nova.boots(server), 1)
    shown = [stack.cinder.call("GET", f"volumes/{volume}"), site.nova.call("GET", f"/servers/{server}")]
    results.check("Cinder and Nova do not pass the location on", image in str(shown) and "rbd://" not in str(shown))
    site.nova.delete(server)
    again = stack.stored(stack.image_of(stack.available(volume)))
    results.equal("an image that was made from the volume boots with the guest's state", site.nova.boots(site.nova.create(again)), 2)


def glance_image(lab, glance):
    def call(method, path, body, kind):
        status, answer = exchange(glance.port, method, path, body, {"X-Auth-Token": lab.member_token, "Content-Type": f"application/{kind}"})
        if status >= 300:
            raise lib.ClusterFailure(f"Glance: {method} {path}: {status}")
        return answer
    image = call("POST", "/v2/images", json.dumps({"name": "old", "disk_format": "raw", "container_format": "bare"}), "json")["id"]
    path = pathlib.Path(lab.dir, image)
    guest.write_disk(path, MEBIBYTES)
    call("PUT", f"/v2/images/{image}/file", path.read_bytes(), "octet-stream")
    return image


def moving_in(site, glance, results):
    lab, nova = site.lab, site.nova
    image = glance_image(lab, glance)
    server, before = site.clones("a guest boots from a clone of Glance's image", nova.create(image), image, 1), site.info(f"images/{image}")["id"]
    lab.operate("migrate", "glance", "--from", "envvars")
    lab.operate("keystone", "register", "--public-url", lab.hosts()[0]["api_url"])
    glance.stop()
    lab.operate("ceph", "sync", "--adopt", "--ceph-conf", site.ceph.conf)
    nova.token = cloud.add_member(lab.keystone)  # with the new catalog
    site.stack.cinder.token = lab.keystone.login("cinder", "cinder", cloud.PROJECT)[0]
    results.equal("the pool is adopted without a copy", (site.copy_of(image)["state"], site.info(f"images/{image}")["id"]), ("ready", before))
    snapshot = site.snapshot("the snapshot of a server from Glance's time", server)
    nova.delete(server)
    nova.delete(site.clones("that snapshot boots with the guest's state", nova.create(snapshot), snapshot, 2))


def daily_work(site, results):
    snapshot = clones_and_snapshots(site, results)
    early_boot(site)
    failed_copy(site, results)
    qcow2(site, results)
    refused_snapshot(site, results)
    emptied_pool(site, snapshot)


def catalog(lab, results):
    with RealGlance(lab.keystone, 1, False, GLANCE.format(ceph=lab.ceph)) as glance, cloud.Cloud(
            lab, lab.keystone, url=glance.url, volumes=True, nova_settings=nova_settings(lab),
            cinder_settings=CINDER.format(ceph=lab.ceph, keystone=lab.keystone) + documented("service_user"), ceph=lab.ceph) as stack:
        site = Site(lab, stack, results)
        moving_in(site, glance, results)
        daily_work(site, results)
        volumes(site, results)


def cache(lab, results):
    with caches.Cache(lab, "hv1", address=cloud.PEER_ADDRESS) as hv1, cloud.Cloud(
            lab, lab.keystone, hv1, nova_settings=nova_settings(lab), ceph=lab.ceph) as stack:
        lab.start_sync()
        daily_work(Site(lab, stack, results), results)


LAYOUTS = {"catalog": catalog, "cache": cache}

if __name__ == "__main__":
    why = cloud.unavailable() or real_ceph.unavailable() or next((f"{name} is not installed" for name in PACKAGES if not clients.version_of(name)), None)
    if why:
        sys.exit(lib.skip_all("ceph_cloud", why))
    sys.exit(max(lib.run_test(f"ceph_cloud {name}", LAYOUTS[name], Lab) for name in sys.argv[1:] or LAYOUTS))
