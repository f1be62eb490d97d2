"""Real virtual machines boot from Tessera through a cache, and a snapshot survives the death of the host that receives it.
Another project boots and rebuilds a server by a name whose versions change, as in docs/versions.md.

LONG=1 adds a raw image, shelving, and Cinder: a volume from an image, a boot from it, and an image from the volume."""
import json
import os
import subprocess
import sys

import lib
from lib import caches, cloud, manual, real_nova

SLOW = True
MEBIBYTES = 36  # more than two pieces
SDK_CHANGE = """
import sys, openstack
images = openstack.connect().image
images.update_image(images.get_image(sys.argv[1]), min_ram=1)
images.update_image_properties(images.get_image(sys.argv[1]), by_sdk="yes")
"""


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
    nova, keystone = stack.nova, stack.keystone
    partner = keystone.project("partner")
    keystone.grant(keystone.user("partner", cloud.PASSWORD), partner, "member")
    token = keystone.login("partner", cloud.PASSWORD, "partner")[0]

    def run(*words, user=cloud.USER):
        environment = {**stack.environment(), "OS_USERNAME": user, "OS_PROJECT_NAME": user, "PATH": f"{lib.BIN}:{os.environ['PATH']}"}
        return subprocess.run(words, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=real_nova.WAIT_SECONDS,
                              check=True).stdout.strip()

    def record(image):
        return stack.ask("GET", f"/v2/images/{image}").json()

    def history(properties):
        return {key: value for key, value in properties.items() if "os_glance_version" in key}

    def rebuild(image):
        run("openstack", "server", "rebuild", "--image", image, "--wait", server, user="partner")
        return nova.boots(server)

    old = stack.image(name="app-1233")
    run("tessera", "image", "set", old, "--name", "app", "--replace")
    run("tessera", "image", "share", "app", partner)
    run("tessera", "image", "accept", "app", user="partner")
    words = manual.section("versions.md", "Test")[0].words({"app-1234": "app", "small": real_nova.FLAVOR, "--network": "--nic", "private": "none"})
    server = run(*words, "-f", "value", "-c", "id", user="partner")  # these guests have no network
    owners_token, nova.token = nova.token, token
    results.equal("another project boots by the name", nova.boots(server), 1)

    run("tessera", "image", "set", snapshot, "--name", "app-1234", "--shared")
    run(*manual.section("versions.md", "Publish")[0].words())
    results.equal("a rebuild by the name gets the new version", rebuild("app"), 2)
    run("tessera", "image", "rollback", snapshot)
    results.equal("after a rollback, a rebuild by the name gets the old version", rebuild("app"), 1)

    made = nova.snapshot(server)
    nova.settle(server)
    results.equal("a hidden version still rebuilds by its id", (record(snapshot)["os_hidden"], rebuild(snapshot)), (True, 2))
    nova.token = owners_token
    shown = json.loads(run("openstack", "image", "show", made, "-f", "json", user="partner"))
    results.equal("the server's snapshot has none of the history", (shown["status"], history(shown["properties"])), ("active", {}))

    before = history(record(old))
    run("openstack", "image", "set", "--property", "by_client=yes", "app")
    run("/usr/bin/python3", "-c", SDK_CHANGE, old)
    after = record(old)
    results.equal("the stock client and openstacksdk change a version", [after.get(key) for key in ("by_client", "by_sdk", "min_ram")], ["yes", "yes", 1])
    results.equal("and leave its history as it is", (len(before), history(after)), (3, before))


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
