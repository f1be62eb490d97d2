"""docs/ceph.md with a real Ceph, as sites run it: snapshots that take their time, data pools, former pools, and only copies that come back."""
import json
import sys

import lib
from lib import ceph_sync
from lib.ceph_story import OCTETS, run
from lib.ceph_sync import data_of, sha512

LONG_ONLY = True
NO_PARTITIONS = (bytes(510) + b"\x55\xaa").ljust(1 << 20, b"\0")


def rights(story, *pools):
    story.ceph.must("ceph", "auth", "caps", "client.tessera", "mon", "profile rbd", "osd", ", ".join(f"profile rbd pool={pool}" for pool in pools))


def add_pool(story, name):
    story.ceph.must("ceph", "osd", "pool", "create", name)
    story.ceph.must("rbd", "pool", "init", name)


def check(command):
    done = command.run("ceph", "check", "-o", "json")
    return json.loads(done.stdout)


def post(story, data, pool="images", *options):
    """As Nova's direct snapshot in @pool. Returns the image and the status of the request."""
    image = story.cloud.queued()
    story.pool.must("import", "-", f"{pool}/{image}", *options, input=data)
    for verb in ("create", "protect"):
        story.pool.must("snap", verb, f"{pool}/{image}@snap")
    return image, story.cloud.post(image, f"rbd://{story.ceph.fsid}/{pool}/{image}/snap", story.cloud.nova)


def slow_snapshots(story, results, command, pool):
    old = command.upload(data_of(1))
    command.sync()
    pool.must("create", "vms/disk", "--size", "1")
    pool.must("snap", "create", "vms/disk@s")
    flattened = story.cloud.queued(id="ffffffff-ffff-4fff-8fff-ffffffffffff")  # the last name decides rbd's exit code
    pool.must("clone", "vms/disk@s", f"images/{flattened}")
    results.equal("this key cannot list a snapshot that Nova is still flattening", story.ceph.rbd("ls", "--long", "images").returncode != 0, True)
    done = command.sync()
    results.equal("but it fails no sync", (done.returncode, story.offered(old), command.warnings()), (0, True, set()))
    pool.must("rm", f"images/{flattened}")

    snapshots = [story.post(data_of(2)) for _ in range(5)]
    command.trap("export*", "touch $here/slow.$$; " + ceph_sync.HOLD, once=False)
    service = command.start("--watch")
    lib.wait_for(lambda: len(list(command.dir.glob("slow.*"))) >= 4, 120)
    new = command.upload(data_of(3))
    results.check("slow snapshots do not hold up a new image", command.becomes(new, "ready", 45))
    command.release()
    results.check("and are read back in the end", all(command.becomes(image, "ready") for image in snapshots))
    service.terminate()
    service.wait(60)
    command.delete(old, new, flattened, *snapshots)
    command.sync()


def data_pools(story, results, command, pool):
    data = data_of(4)
    for name in ("images_data", "vms_data"):
        add_pool(story, name)
    pool.must("config", "pool", "set", "images", "rbd_default_data_pool", "images_data")
    results.check("the check names the right to the data pool", "`profile rbd pool=images_data`" in check(command)["error"])
    image = command.upload(data)
    results.check("and so does the sync", "`profile rbd pool=images_data`" in command.sync().stderr)
    story.ceph.must("ceph", "auth", "caps", "client.tessera", "mon", "profile rbd", "osd", "profile rbd pool=images, profile rbd-read-only pool=images_data")
    results.equal("reading it is not enough", check(command)["good"], False)
    rights(story, "images", "images_data")
    command.sync()
    found = check(command)
    results.equal("that right is no excess", (found["good"], found["data_pool"], found["other_pools"]), (True, "images_data", None))
    command.trap("export*", '$real "$@" | tr a-z A-Z; exit', once=False)
    results.check("the check compares what it reads", "does not return the data" in check(command)["error"])
    command.disarm()
    results.equal("and leaves nothing behind", pool.names(), {image})
    results.equal("a copy has its data there", (pool.info(image)["data_pool"], pool.has(image, data)), ("images_data", True))

    snapshot, _ = post(story, data, "images", "--data-pool", "vms_data")
    done = command.sync()
    results.check("a snapshot in Nova's data pool names the right that it needs", "`profile rbd pool=vms_data`" in done.stderr, done.stderr)
    results.equal("and stays the only copy", (command.state(snapshot), command.warnings()), ("posted", {"CEPH_ONLY_COPY"}))
    rights(story, "images", "images_data", "vms_data", "volumes")
    results.equal("with that right it is read back", (command.sync().returncode, command.hash(snapshot)), (0, sha512(data)))
    results.equal("only the pool that is no data pool is an excess", check(command)["other_pools"], "volumes")
    command.delete(image, snapshot)
    command.sync()
    left = [name for data_pool in ("images_data", "vms_data") for name in story.ceph.must("rados", "-p", data_pool, "ls").split() if "rbd_data" in name]
    results.equal("removals empty the data pools", left, [])
    pool.must("config", "pool", "remove", "images", "rbd_default_data_pool")
    rights(story, "images")


def only_copies(story, results, command, pool):
    data = data_of(5)
    imported, uploaded = story.post(NO_PARTITIONS), story.post(NO_PARTITIONS)
    command.sync()
    for image in (imported, uploaded):
        pool.remove(image)
    command.sync()
    pool.make(NO_PARTITIONS, imported)
    command.sync()
    results.equal("another RBD image is not taken for a missing snapshot", command.state(imported), "missing")
    story.cloud.ok(story.cloud.admin, "PUT", f"/v2/images/{uploaded}/file", data, headers=OCTETS)
    command.sync("--adopt")
    results.equal("unless it is adopted", (story.offered(imported), command.entry(imported)["rbd_id"]), (True, pool.info(imported)["id"]))
    results.equal("an upload replaces a missing snapshot, too", (story.offered(uploaded), pool.has(uploaded, data)), (True, True))
    results.equal("so that none is missing", command.warnings(), {"CEPH_ONLY_COPY"})
    command.delete(imported, uploaded)
    command.sync()


def former_pool(story, results, command, pool):
    def location(image):
        return story.cloud.seen(image).split("/")[3]

    data, parent = data_of(6), command.upload(data_of(7))
    moved = story.post(NO_PARTITIONS)
    command.sync()
    add_pool(story, "fast")
    rights(story, "fast")
    story.cluster.configure("host1", ceph_pool=f"{story.ceph.fsid}/fast")
    results.equal("an only copy is still offered in the former pool", location(moved), "images")
    pool.must("deep", "cp", f"images/{moved}", f"fast/{moved}")
    command.sync("--adopt")
    results.equal("until it is adopted in the new one", location(moved), "fast")

    results.equal("a pool that never was the setting gets no snapshot", post(story, data, "volumes")[1], 400)
    (snapshot, status), (cloned, _), (deleted, _) = (post(story, data) for _ in range(3))
    results.equal("a former one does, and it can be unshelved at once", (status, location(snapshot)), (202, "images"))
    child = pool.clone(cloned, 1)
    command.delete(moved, deleted)
    done = command.sync()
    results.check("the sync names the right that it needs", "`profile rbd pool=images`" in done.stderr, done.stderr)
    results.equal("and the snapshot is an only copy", command.warnings(), {"CEPH_ONLY_COPY"})
    rights(story, "fast", "images")
    done = command.sync()
    results.equal("with that right it is read back", (done.returncode, command.hash(snapshot), command.warnings()), (0, sha512(data), set()))
    results.equal("and copied into the new pool", (location(snapshot), pool.must("export", f"fast/{snapshot}@snap", "-") == data), ("fast", True))
    results.equal("the former pool keeps only its old copies, and what has clones", pool.names(), {parent, moved, cloned})
    results.check("whose data is whole", pool.must("export", child, "-") == data)
    results.equal("the right to the former pool is no excess", check(command)["other_pools"], None)


def erasure_coded_pool(story, results, command, _pool):
    """One OSD cannot serve such a pool. So the check must not ask it anything, and no copy can be removed after this."""
    story.ceph.must("ceph", "osd", "pool", "create", "coded", "erasure")
    rights(story, "fast", "images", "coded")
    found = check(command)
    results.equal("an erasure-coded pool is a data pool, even while it is empty", (found["good"], found["other_pools"]), (True, None))


if __name__ == "__main__":
    PARTS = (slow_snapshots, data_pools, only_copies, former_pool, erasure_coded_pool)
    raise SystemExit(run("ceph sites", *(part for part in PARTS if part.__name__ in sys.argv[1:] or not sys.argv[1:])))
