"""Real virtual machines boot from Tessera through a cache, and a snapshot survives the death of the host that receives it.

LONG=1 adds a raw image, shelving, and Cinder: a volume from an image, a boot from it, and an image from the volume."""
import sys

import lib
from lib import caches, cloud

SLOW = True
MEBIBYTES = 36  # more than two pieces


def snapshot_survives(lab, stack, results):
    nova = stack.nova
    server = nova.create(stack.image(MEBIBYTES))
    results.equal("a guest boots", nova.boots(server), 1)
    lab.limit(up=2 * lib.MIB)
    before, image = lab.traffic()[1], nova.snapshot(server)
    nova.wait("the hosts have a piece", lambda: (lab.traffic()[1] - before).total() > 17 * lib.MIB)
    lab.limit(up=lib.MIB // 2)
    victim = nova.wait("a host receives the next", lambda: [name for name, rate in lab.moving()[1].items() if rate > lib.MIB / 8])[0]
    lab.kill(victim)
    sent = (lab.traffic()[1] - before).total()
    results.check("a host is killed while it receives the snapshot", sent < MEBIBYTES * lib.MIB, f"{victim}, after {sent} bytes")
    lab.limit()
    results.equal("the snapshot boots with the guest's state", nova.boots(nova.create(stack.stored(image))), 2)
    nova.settle(server)
    lab.start(victim)


def shelving(stack, results):
    nova = stack.nova
    server = nova.create(stack.image(4, "raw"))
    results.equal("a raw image boots", nova.boots(server), 1)
    nova.act(server, "shelve")
    nova.settle(server, "SHELVED_OFFLOADED")
    nova.act(server, "unshelve")
    results.equal("a shelved server comes back with its state", nova.boots(server), 2)


def volumes(stack, results):
    nova = stack.nova
    volume = stack.available(stack.volume(stack.image(4)))
    server = nova.create(volume=volume)
    results.equal("a volume that was made from an image boots", nova.boots(server), 1)
    nova.delete(server)
    image = stack.stored(stack.image_of(stack.available(volume)))
    results.equal("an image that was made from the volume boots with the guest's state", nova.boots(nova.create(image)), 2)


def test(lab, results):
    with caches.Cache(lab, "hv1", address=cloud.PEER_ADDRESS) as cache, cloud.Cloud(lab, lab.keystone, cache, volumes=lib.LONG) as stack:
        results.note("the cloud runs")
        snapshot_survives(lab, stack, results)
        if lib.LONG:
            lab.await_ready()
            shelving(stack, results)
            volumes(stack, results)


if __name__ == "__main__":
    why = cloud.unavailable()
    sys.exit(lib.skip_all("cloud", why) if why else lib.run_test("cloud", test, cloud.Lab))
