"""Clients that are slow or stop in mid-way, by the hundred, and an ordinary one beside them that goes on. Judged by the order
of events, as a busy machine makes everybody slower: the ordinary client is done while all the others are still at it."""
import lib
from lib.slow import Download, SlowReaders, SlowUploads

LONG_ONLY = True
COUNT = 100
ORDINARY = 24 * lib.MIB
SEED = lib.seed_from_environment()


def ordinary(cluster, results, name, beside):
    """One upload and its download, while the others are not at their end."""
    with lib.Client(cluster, name) as client:
        image_id = client.create("ordinary").json()["id"]
        body = lib.Body(SEED, ORDINARY)
        results.equal(f"an ordinary upload beside {beside}", client.upload(image_id, body, timeout=60).status, 204)
        status, _, size, _ = client.download(image_id, timeout=60)
        results.equal(f"an ordinary download beside {beside}", (status, size), (200, ORDINARY))
        return image_id


def uploads(cluster, results, name, what, **options):
    slow = SlowUploads(cluster, name, COUNT, 2 * lib.MIB, **options)
    ordinary(cluster, results, name, what)
    statuses = slow.finish()
    results.equal(f"{what} are stored, too", statuses.count(204), COUNT)


def test(cluster, results):
    name = cluster.names()[0]
    uploads(cluster, results, name, f"{COUNT} uploads at 40 KB/s")
    uploads(cluster, results, name, f"{COUNT} uploads that stop after 1 MB", burst=lib.MIB, rate=0)
    image_id = ordinary(cluster, results, name, "nobody")
    data, token = bytes(lib.Body(SEED, ORDINARY)), {"X-Auth-Token": cluster.token(name)}
    readers = SlowReaders(Download(lib.Client(cluster, name).connect(30), f"/v2/images/{image_id}/file", token, 0, data) for _ in range(COUNT))
    ordinary(cluster, results, name, f"{COUNT} downloads at 40 KB/s")
    results.equal("none of them was cut off", readers.finish(), [])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("slow_clients", test, plain=True))
