"""The hosts mend image data by themselves: damaged chunks and manifests are healed and never served, the replicas of a lost host are made
elsewhere, and the surplus goes when it returns."""
import hashlib
import os

import lib
from lib import blame
from lib.data_files import digest_in, files, flip, is_whole
from lib.replicas import downloads, holders, tessera, upload

CHUNK = 4 * lib.MIB


def damage(cluster, results):
    images = [upload(cluster, "host1", seed) for seed in range(4)]
    cluster.settle()
    chunks = files(cluster, "host1", "chunks")
    flip(chunks[0], 12345)
    flip(chunks[1], os.path.getsize(chunks[1]) - 1)
    os.unlink(chunks[2])
    os.truncate(chunks[3], 1000)
    os.truncate(chunks[4], 0)
    downloads(cluster, results, "five damaged, cut or missing chunks", images, ["host1"])
    cluster.settle()
    results.check("the chunks are healed", all(os.path.exists(p) and is_whole(p) for p in chunks[:5]))
    blame.only(cluster, results, "damaged chunks", cluster.names(), "CHUNK_BAD")
    for path in files(cluster, "host1", "manifests")[:2]:
        flip(path, 40)
    downloads(cluster, results, "damaged manifests", images, ["host1"])
    bad_everywhere(cluster, results, *images[3])


def bad_everywhere(cluster, results, image_id, body):
    second_chunk = hashlib.sha256(bytes(body)[CHUNK:2 * CHUNK]).hexdigest()
    for name in cluster.names():
        for path in files(cluster, name, "chunks"):
            if digest_in(path) == second_chunk:
                flip(path, 777)
    for name in cluster.names():
        with lib.Client(cluster, name) as client:
            try:
                status, _, _, _ = client.download(image_id)
            except lib.NETWORK_ERRORS as error:  # the answer is cut
                status = repr(error)
            results.check("a chunk that is bad on all hosts is not served", status != 200, str(status))
    with lib.Client(cluster, "host2") as client:
        again = client.create("again").json()["id"]
        results.equal("the same content is uploaded again", client.upload(again, body).status, 204)
    downloads(cluster, results, "and heals the first image", [(image_id, body)])


def lost_host(cluster, results):
    images = [upload(cluster, f"host{seed % 4 + 1}", seed, 3 * lib.MIB) for seed in range(8)]
    lost = "host3" if cluster.leader() != "host3" else "host2"
    other = next(n for n in cluster.names() if n != lost)

    def replicas_at_rest(without=None):
        cluster.settle()
        return {len(holders(cluster, other, image_id) - {without}) for image_id, _ in images}

    results.equal("each image has three replicas, and some are on the host that will be lost",
                  (replicas_at_rest(), 2 in replicas_at_rest(without=lost)), ({3}, True))
    cluster.kill(lost)
    # Until repair_after_ms have passed, the repair is not due, and the hosts are at rest without it.
    results.check("what the lost host had is made elsewhere", lib.wait_until(lambda: replicas_at_rest(without=lost) == {3}, 120))
    cluster.start(lost)
    results.equal("when it is back, the surplus goes", replicas_at_rest(), {3})
    results.equal("two replicas are enough now", tessera(cluster, other, "config", "set", "replicas", "2")[0], 0)
    results.equal("the third ones go", replicas_at_rest(), {2})
    downloads(cluster, results, "with two replicas", images, [other])


if __name__ == "__main__":
    FAILED = [lib.run_test("repair, damage", damage), lib.run_test("repair, lost host", lost_host, hosts=4, settings={"repair_after_ms": 3000})]
    raise SystemExit(any(FAILED))
