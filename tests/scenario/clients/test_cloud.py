"""Real virtual machines boot from Tessera through a cache, and a snapshot survives the death of the host that receives it.
The stock client boots the versions of docs/versions.md.

LONG=1 adds a raw image, shelving, and Cinder: a volume from an image, a boot from it, and an image from the volume."""
import os
import subprocess
import sys

import lib
from lib import caches, cloud, manual, real_nova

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
    return image


def versions(stack, results, snapshot):
    """The old version is a new disk, whose guest prints 1. The new version is the snapshot, whose guest prints 2."""
    nova, environment = stack.nova, stack.environment()
    environment["PATH"] = f"{lib.BIN}:{os.environ['PATH']}"

    def run(*words):
        return subprocess.run(words, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=real_nova.WAIT_SECONDS,
                              check=True).stdout.strip()

    def boot(image):
        """These guests have no network."""
        words = manual.section("versions.md", "Test")[0].words({"app-1234": image, "small": real_nova.FLAVOR, "--network": "--nic", "private": "none"})
        return run(*words, "-f", "value", "-c", "id")

    old = stack.image(name="app")
    run("tessera", "image", "set", snapshot, "--name", "app-1234")
    run(*manual.section("versions.md", "Publish")[0].words())
    results.check("the old version is hidden", stack.ask("GET", f"/v2/images/{old}").json()["os_hidden"])
    server = boot("app")
    results.equal("the stock client boots the new version by its name", nova.boots(server), 2)
    run("openstack", "server", "rebuild", "--image", old, "--wait", server)
    results.equal("Nova rebuilds the server from the hidden version", nova.boots(server), 1)
    results.equal("the stock client boots the hidden version by its id", nova.boots(boot(old)), 1)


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
        snapshot = snapshot_survives(lab, stack, results)
        lab.await_ready()
        versions(stack, results, snapshot)
        if lib.LONG:
            shelving(stack, results)
            volumes(stack, results)


if __name__ == "__main__":
    why = cloud.unavailable()
    sys.exit(lib.skip_all("cloud", why) if why else lib.run_test("cloud", test, cloud.Lab))
