"""Snapshots that version 0.4.0 has accepted: Nova's own are read back, and those under a chosen id reach nothing."""
import lib
from lib import ceph_story, ceph_sync, real_ceph, stored
from lib.ceph_sync import data_of, sha512

LONG_ONLY = True


def upgraded(story, results, command, pool):
    cloud, data, images = story.cloud, data_of(1), story.cluster.answers()["images"]

    def post(image):
        return cloud.post(image, f"rbd://{story.ceph.pool}/{image}/snap", cloud.nova)

    posted, begun, claimed, deleted, prepared = (pool.make(data, images[name]) for name in ("posted", "begun", "claimed", "deleted", "prepared"))
    results.equal("a snapshot that began before the upgrade is accepted", post(begun), 202)
    results.equal("an id that was chosen before it is refused", post(prepared), 403)
    results.check("a claimed RBD image is no longer offered", not story.offered(claimed))
    results.equal("no command can take it", cloud.entries.put(claimed, "posted", rbd_id="1"), 409)
    done = command.sync()
    results.equal("the command does not read it", command.hash(claimed), None)
    results.check("and says why", "a client chose its id" in done.stderr, done.stderr)
    for image in (posted, begun):
        results.equal("Nova's snapshot is read back", command.hash(image), sha512(data))
    command.delete(posted, begun, claimed, prepared)
    command.sync()
    results.equal("deletions remove only Nova's snapshots", pool.names(), {claimed, deleted, prepared})


def main():
    if real_ceph.unavailable():
        return lib.skip_all("ceph upgrade", real_ceph.unavailable())
    stored.own_network()
    results = lib.Results("ceph upgrade")
    with stored.running("cases/0.4.0", "ceph") as cluster, real_ceph.Ceph(fsid=cluster.answers()["fsid"]) as ceph:
        with ceph_sync.Command(ceph, cluster.host("host1")["admin_socket"]) as command:
            story = ceph_story.Story(cluster, results, ceph, command)
            upgraded(story, results, command, story.pool)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
