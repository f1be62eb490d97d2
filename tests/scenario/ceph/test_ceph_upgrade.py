"""Snapshots that version 0.4.0 has accepted: Nova's own are read back, and those under a chosen id reach nothing."""
import os

import lib
from lib import ceph_story, releases
from lib.ceph_sync import data_of, sha512

LONG_ONLY = True


def upgrade(story, results, command, pool):
    cloud, data = story.cloud, data_of(1)

    def post(image):
        return cloud.post(image, f"rbd://{story.ceph.pool}/{image}/snap", cloud.nova)

    posted, begun = story.post(data), pool.make(data, cloud.queued())
    claimed, deleted, prepared = (cloud.queued(id=pool.make(data)) for _ in range(3))
    assert post(claimed) == post(deleted) == 202
    command.delete(deleted)
    story.cluster.stop("host1")
    os.environ["TESSERA_BIN"] = lib.BIN
    story.cluster.start("host1")
    assert story.cluster.await_ready() is not None
    lib.wait_for(command.holds, 60)
    results.equal("a snapshot that began before the upgrade is accepted", post(begun), 202)
    results.equal("an id that was chosen before it is refused", post(prepared), 403)
    results.check("a claimed RBD image is no longer offered", not story.offered(claimed))
    results.equal("an older command cannot take it", cloud.entries.put(claimed, "posted", rbd_id="1"), 409)
    done = command.sync()
    results.equal("the command does not read it", command.hash(claimed), None)
    results.check("and says why", "a client chose its id" in done.stderr, done.stderr)
    for image in (posted, begun):
        results.equal("Nova's snapshot is read back", command.hash(image), sha512(data))
    command.delete(posted, begun, claimed, prepared)
    command.sync()
    results.equal("deletions remove only Nova's snapshots", pool.names(), {claimed, deleted, prepared})


if __name__ == "__main__":
    os.environ["TESSERA_BIN"] = releases.release("0.4.0")
    raise SystemExit(ceph_story.run("ceph upgrade", upgrade))
