"""One of two hosts has crashed, and a disk of the other one is full or gone. Its status says what clients get. Needs loop
mounts (root)."""
import os
import sys

import lib
from lib import disk_steps, remedy
from lib.small_disks import SmallDisks, empty, fill


def warning(cluster, code, name="host2"):
    return next((one for one in cluster.status(name)["warnings"] if one["code"] == code), None)


def answers(cluster, action, answer):
    return lib.wait_until(lambda: cluster.status("host2")["service"][action]["answer"] == answer, 30, 0.2)


def crash_in_step(cluster):
    lib.wait_for(lambda: all(host.get("report", {}).get("in_step") for host in cluster.status(cluster.leader())["hosts"]), 40, 0.2)
    cluster.kill("host1")
    lib.wait_for(lambda: warning(cluster, "NO_QUORUM"), 30, 0.2)


def full_before_the_crash(cluster, results, system):
    fill(system)
    lib.wait_for(lambda: warning(cluster, "ONE_VOTER"), 30, 0.2)
    results.check("a full host promises no logins", answers(cluster, "login", "partly"))
    cluster.kill("host1")
    results.check("it misses the only voter", lib.wait_until(lambda: warning(cluster, "NO_QUORUM"), 30, 0.2))
    results.check("and promises no uploads", answers(cluster, "upload", "no"))
    empty(system)
    cluster.verb("start", "host1")
    cluster.await_ready()


def full_after_the_crash(cluster, results, system):
    fill(system)
    results.check("the survivor shows its full disk", lib.wait_until(lambda: warning(cluster, "DISK_FULL"), 30, 0.2))
    lib.wait_for(lambda: warning(cluster, "NO_QUORUM"), 30, 0.2)  # it is NO_ROOM until the other host counts as down
    lost = warning(cluster, "NO_QUORUM")
    results.equal("it stays in step", lost["reason"], "in_step")
    results.check("it advises making room", "Free up space" in lost["remedy"])
    results.equal("it refuses the takeover", remedy.on(cluster, "host2", "cluster", "takeover", "--yes").returncode, 3)
    empty(system)


def test(cluster, results):
    data_dir = cluster.host("host2")["data_dir"]
    images = data_dir + "-images"
    os.mkdir(images)
    disk_steps.add_disk(cluster, "host2", images)
    disk_steps.must(cluster, "host2", "disk", "drain", os.path.join(data_dir, "blobs"))
    with SmallDisks(cluster) as disks:
        if not disks.move("host2"):
            results.skip("no loop mounts here")
            return
        cluster.await_ready()
        with lib.Client(cluster, "host2") as client:
            results.equal("an image is stored", client.upload(client.create("one").json()["id"], lib.Body(1, 1000)).status, 204)
        full_before_the_crash(cluster, results, disks.mounted["host2"])
        crash_in_step(cluster)
        full_after_the_crash(cluster, results, disks.mounted["host2"])
        results.check("the survivor serves every image", answers(cluster, "download", "yes"))
        os.rename(images, images + "-gone")
        results.check("without its image disk it no longer says so", answers(cluster, "download", "partly"))
        cluster.expected_down.update(cluster.names())


if __name__ == "__main__":
    sys.exit(lib.run_test("test_survivor_disks", test, hosts=2))
