"""One host is up, but its system disk or its image disk is full or has failed. Every route still takes data. One of two
hosts hands its vote over, and gets it back. Needs loop mounts (root).

Arguments name the layouts: two, witness, three. Without LONG=1, only the first one runs."""
import contextlib
import hashlib
import os
import sys
import time

import lib
from lib import caches, disk_steps, importing, piecewise
from lib.loop_disk import LoopDisk
from lib.small_disks import SmallDisks, empty, fill

PROMPT_SECONDS = 20


class Site:
    def __init__(self, cluster, results, cache, system, images):
        self.cluster, self.results, self.cache = cluster, results, cache
        self.system, self.images = system, images  # the disks of the image hosts, by name
        self.seed = 0

    def data(self, size=50_000):
        self.seed += 1
        return bytes(lib.Body(self.seed, size))

    def other(self, name):
        return next(one for one in self.images if one != name)

    def codes(self, name):
        return {warning["code"] for warning in self.cluster.status(name)["warnings"]}

    def voters(self, name):
        return [host["name"] for host in self.cluster.status(name)["hosts"] if host["raft_role"] == "voter"]

    def await_work(self, name, work, can):
        def told(asked):
            return next(host for host in self.cluster.status(asked)["hosts"] if host["name"] == name)["report"]["can"][work]
        lib.wait_for(lambda: all(told(asked) == can for asked in self.images), 40, 0.2)

    def await_health(self):
        for name in self.images:
            self.await_work(name, "store", True)
        lib.wait_for(lambda: all(self.voters(name) == self.cluster.names() for name in self.images), 30, 0.2)

    def holds(self, client, image, data):
        return (lib.wait_until(lambda: client.show(image).json()["status"] == "active", PROMPT_SECONDS)
                and client.download(image)[1] == hashlib.sha256(data).hexdigest())

    def put(self, what, client, data, body=None):
        began, created = time.monotonic(), client.create("image")
        reply = created
        if created.status == 201:
            reply = client.call("PUT", f"/v2/images/{created.json()['id']}/file", body or data,
                                {"Content-Type": "application/octet-stream"}, timeout=90, chunked=body is not None)
        good = reply.status == 204 and self.holds(client, created.json()["id"], data)
        self.results.check(what, good, f"{reply!r} after {time.monotonic() - began:.1f} s")

    def all_routes(self, what, name):
        with self.cache.client() as client:
            self.put(f"{what}: a snapshot through the cache", client, self.data())
        with lib.Client(self.cluster, name) as client:
            self.put(f"{what}: a PUT", client, self.data())
            image, data = client.create("imported").json()["id"], self.data()
            importing.stage(client, image, data)
            importing.start(client, image, {"name": "glance-direct"})
            self.results.check(f"{what}: an import", self.holds(client, image, data))
            self.results.equal(f"{what}: a deletion", client.delete(image).status, 204)
        states = []
        for _ in range(4):  # the id of the image decides which host checks
            upload = piecewise.Upload(self.cluster, self.data(), name)
            upload.put(name, 0)
            upload.call(name, "POST", "/seal", {})
            states.append(bool(lib.wait_until(lambda upload=upload: upload.show(name)["state"] == "complete", PROMPT_SECONDS)))
        self.results.equal(f"{what}: uploads in pieces", states, [True] * 4)


def has_only_vote(site, what, name):
    site.results.check(f"{what}: {name} becomes the only voter", lib.wait_until(lambda: site.voters(name) == [name], 20), str(site.voters(name)))


def full_system_disk(site, what, name):
    other = site.other(name)
    fill(site.system[name])
    site.await_work(name, "commit", False)
    if len(site.cluster.names()) == 2:
        has_only_vote(site, what, other)
        site.results.check(f"{what}: the status says so", "ONE_VOTER" in site.codes(other), str(site.codes(other)))
    site.all_routes(what, other)
    empty(site.system[name])
    site.await_health()


def both_full(site):
    """The host that has given its vote away is the first to get room."""
    first, second = site.images
    fill(site.system[first])
    has_only_vote(site, "one is full", second)
    fill(site.system[second])
    site.results.check("both are full: the status says so", lib.wait_until(lambda: "NO_ROOM" in site.codes(second), 20))
    empty(site.system[first])
    has_only_vote(site, "the other one is full", first)
    site.cluster.kill(second)
    site.cluster.verb("start", second)
    site.await_work(second, "commit", False)
    site.all_routes("a full host has restarted", first)
    empty(site.system[second])
    site.await_health()


def fills_during_a_snapshot(site, what, folder):
    data = site.data(lib.MIB) * 17 + site.data(lib.MIB) * 17

    def body():
        yield data[:20 * lib.MIB]
        fill(folder)
        yield data[20 * lib.MIB:]
    with site.cache.client() as client:
        site.put(f"{what} fills during a snapshot", client, data, body())


def bad_image_disk(site, name):
    disk = site.images[name]
    fills_during_a_snapshot(site, "an image disk", disk.path)
    site.await_work(name, "store", False)
    for through in (name, site.other(name)):
        site.all_routes(f"a full image disk on {name}, through {through}", through)
    empty(disk.path)
    site.await_health()
    site.results.check("with room, the host gets its replicas", lib.wait_until(lambda: "REPLICAS_LOW" not in site.codes(name), 90, 0.5))
    disk.make_read_only()
    for through in (name, site.other(name)):
        site.all_routes(f"a failed image disk on {name}, through {through}", through)


def test(cluster, results, layout):
    names = cluster.names() if layout == "three" else cluster.names()[:2]
    if layout == "witness":
        disk_steps.must(cluster, "host1", "host", "role", "host3", "witness")
    with contextlib.ExitStack() as stack:
        images = {name: stack.enter_context(LoopDisk(cluster.host(name)["data_dir"] + "-images", 300)) for name in names}
        system = stack.enter_context(SmallDisks(cluster))
        for name in names:
            disk_steps.add_disk(cluster, name, images[name].path)
            disk_steps.must(cluster, name, "disk", "drain", os.path.join(cluster.host(name)["data_dir"], "blobs"))
            system.move(name)
            cluster.await_ready()
        site = Site(cluster, results, stack.enter_context(caches.Cache(cluster, "hv1")), system.mounted, images)
        site.await_health()
        full_system_disk(site, "a full follower", site.other(cluster.leader()))
        full_system_disk(site, "a full leader", cluster.leader())
        if layout == "two":
            both_full(site)
        fills_during_a_snapshot(site, "a system disk", site.system["host1"])
        empty(site.system["host1"])
        site.await_health()
        bad_image_disk(site, "host1")


def main():
    layouts = sys.argv[1:] or (["two", "witness", "three"] if lib.LONG else ["two"])
    return sum(lib.run_test(f"test_unable_host {layout}", lambda cluster, results, layout=layout: test(cluster, results, layout),
                            hosts=2 if layout == "two" else 3) for layout in layouts)


if __name__ == "__main__":
    raise SystemExit(main())
