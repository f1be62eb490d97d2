"""A disk without room for any upload is an error, and its remedy frees space although delete_delay is set."""
import sys

import lib
from lib import remedy
from lib.small_disks import SmallDisks, leave


def upload_becomes(cluster, answer):
    return lib.wait_until(lambda: cluster.status("host1")["service"]["upload"]["answer"] == answer, 40, 0.2)


def disk_is_full(cluster, results):
    with SmallDisks(cluster) as disks:
        if not disks.move("host1"):
            results.skip("no loop mounts here")
            return
        cluster.await_ready(30)
        remedy.on(cluster, "host1", "config", "set", "delete_delay", "7d")
        with lib.Client(cluster, "host1") as client:
            old, new = (client.create(name).json()["id"] for name in ("old", "new"))
            results.equal("an image is stored", client.upload(old, lib.Noise(1, 60 * lib.MIB)).status, 204)
            client.delete(old)
            leave(cluster, "host1", disks.mounted["host1"], 55)
            results.check("no upload fits", upload_becomes(cluster, "no"))
            results.equal("an upload is indeed refused", client.upload(new, lib.Noise(2, 1000)).status, 413)
        results.equal("that is an error", remedy.on(cluster, "host1", "status", "--check").returncode, 2)
        remedy.mend(cluster, results, "DISK_NEARFULL", "host1", IMAGE=old)
        results.check("the purge has made room", upload_becomes(cluster, "yes"))
        cluster.expected_down.update(cluster.names())


if __name__ == "__main__":
    sys.exit(lib.run_test("test_answers_full", disk_is_full, hosts=1))
