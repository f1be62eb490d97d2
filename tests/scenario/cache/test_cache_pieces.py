"""A snapshot through a cache while several of its pieces are unanswered: hosts die, the client leaves, and one piece is refused.

The hosts' syncs are slow, so that pieces stay unanswered for long enough."""
import concurrent.futures
import hashlib
import os
import signal
import threading
import unittest.mock

import lib
from lib import bent, caches

PIECE_MIB = 16
DATA = bytes(lib.Body(1, lib.MIB))
NOVA = {"User-Agent": "python-glanceclient", "Accept": "*/*"}


def blocks(count):
    return (n.to_bytes(8, "big") + DATA[8:] for n in range(count))


class Snapshot:
    """A PUT of unknown size, which goes on until the test has done what it wants."""

    def __init__(self, cache, watcher, account="admin", **fields):
        self.cache, self.watcher, self.account = cache, watcher, account
        self.enough, self.leaves, self.mib, self.sha256 = threading.Event(), False, 0, hashlib.sha256()
        with lib.Client(cache.cluster, watcher, account) as client:
            self.image = lib.wait_until(lambda: client.create("snapshot", **fields).json()["id"], 30)
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.reply = pool.submit(self.send)
        pool.shutdown(wait=False)

    def body(self):
        for block in blocks(40 * PIECE_MIB):
            if self.leaves:
                raise ConnectionAbortedError("the client leaves")
            if self.enough.is_set():
                return
            self.mib += 1
            self.sha256.update(block)
            yield block

    def send(self):
        with self.cache.client(self.account) as client:
            return client.upload(self.image, self.body(), headers=NOVA, timeout=240)

    def call(self, path):
        with lib.Client(self.cache.cluster, self.watcher, self.account) as client:
            return client.call("GET", path).json()

    def stream(self):
        return next((one for one in self.call("/v1/uploads")["uploads"] if one["image"] == self.image), None)

    def unanswered(self):
        """At least so many pieces are admitted and not stored."""
        stream = self.stream()
        return stream["size"] // (PIECE_MIB * lib.MIB) - len(self.call(f"/v1/uploads/{stream['id']}/pieces")["pieces"]) if stream else 0

    def await_several(self):
        lib.wait_for(lambda: self.unanswered() >= 2, 90)

    def ends_well(self):
        self.enough.set()
        if self.reply.result().status != 204:
            return False
        with lib.Client(self.cache.cluster, self.watcher) as client:
            return client.download(self.image, timeout=120)[:3] == (200, self.sha256.hexdigest(), self.mib * lib.MIB)

    def leaves_nothing(self):
        return lib.wait_until(lambda: not self.stream() and self.call(f"/v2/images/{self.image}")["status"] == "queued", 60)


def lost_hosts(cluster, results, cache):
    """Pieces go to all hosts in turn, so the victim has one of them, or a copy."""
    for leads in (False, True):
        leader = cluster.leader()
        victim, watcher = sorted(cluster.names(), key=lambda name: (name == leader) != leads)[:2]
        snapshot = Snapshot(cache, watcher)
        snapshot.await_several()
        cluster.kill(victim)
        results.check(f"it survives the death of {'the leader' if leads else 'a follower'}", snapshot.ends_well(), repr(snapshot.reply.result()))
        cluster.start(victim)
        cluster.await_ready()
    snapshot = Snapshot(cache, "host1")
    snapshot.await_several()
    frozen = cluster.host("host3")["pid"]
    lib.pause(frozen)
    try:
        results.check("it survives a host that freezes", snapshot.ends_well(), repr(snapshot.reply.result()))
    finally:
        os.kill(frozen, signal.SIGCONT)
    cluster.await_ready()


def client_leaves(results, cache):
    """Three times two pieces are more than the budget, so the last round also shows that the shares were returned."""
    for _ in range(3):
        snapshot = Snapshot(cache, "host1")
        snapshot.await_several()
        snapshot.leaves = True
        results.check("a client that leaves has its upload canceled", snapshot.leaves_nothing())


def refusals(cluster, results, cache):
    with lib.Client(cluster, "host1") as admin:
        quota = "/v1/quotas/" + cluster.authenticate("host1", "demo")[1]["project"]["id"]
        admin.call("PUT", quota, {"limits": {"image_size_total": 3 * PIECE_MIB + 1}})
        snapshot = Snapshot(cache, "host1", "demo")
        lib.wait_for(lambda: snapshot.mib > 6 * PIECE_MIB, 90)
        snapshot.enough.set()
        reply = snapshot.reply.result()
        results.check("a later piece exceeds the quota: the client gets that refusal", reply.status == 413 and snapshot.leaves_nothing(), repr(reply))
        snapshot = Snapshot(cache, "host1", disk_format="qcow2")
        lib.wait_for(lambda: snapshot.mib > 6 * PIECE_MIB, 90)
        snapshot.enough.set()
        reply = snapshot.reply.result()
        results.check("the first piece has a wrong format: likewise", reply.status == 415 and snapshot.leaves_nothing(), repr(reply))
        snapshot = Snapshot(cache, "host1")
        snapshot.await_several()
        admin.delete(snapshot.image)
        snapshot.enough.set()
        results.equal("its image is deleted: likewise", snapshot.reply.result().status, 410)


def crowd(results, cache):
    snapshots = [Snapshot(cache, "host1") for _ in range(4)]
    lib.wait_for(lambda: all(snapshot.mib > 3 * PIECE_MIB for snapshot in snapshots), 120)
    for snapshot in snapshots:
        snapshot.enough.set()
    results.check("more snapshots than the budget has shares all end well", all(snapshot.ends_well() for snapshot in snapshots))


def test(cluster, results):
    with unittest.mock.patch.dict(os.environ, LD_PRELOAD=bent.preloaded(cluster.dir)):
        cluster.stop(*cluster.names())
        cluster.start(*cluster.names())
        cluster.await_ready()
        with caches.Cache(cluster, "hv1") as cache:
            for name in cluster.names():
                bent.bend(cluster, name, "sync", 60)
            lost_hosts(cluster, results, cache)
            client_leaves(results, cache)
            refusals(cluster, results, cache)
            crowd(results, cache)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("cache_pieces", test))
