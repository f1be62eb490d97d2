"""The only copy of an image is where nobody can read it. Downloads get 503, and nothing calls the data lost, until the operator
gives the disk up. The disks are directories, and one fails when it is renamed."""
import os

import lib
from lib import caches, remedy
from lib.data_files import chunk_files, content
from lib.disk_steps import add_disk, downloads, must, status_of, told, warnings

SETTINGS = {"replicas": "1", "write_replicas": "1", "disk_refetch_ms": "1s", "repair_after_ms": "2s", "chunk_bytes": "1MiB",
            "election_ms": "2s"}
HOLDER = "host3"


def upload(cluster, body):
    with lib.Client(cluster, HOLDER) as client:
        for _ in range(20):
            image = client.create("only").json()["id"]
            assert client.upload(image, body).status == 204
            if [r["host"] for r in cluster.tessera(HOLDER, "image", "locate", image)["replicas"]] == [HOLDER]:
                return image
            client.delete(image)
    raise lib.ClusterFailure(f"no image is placed on {HOLDER}")


def check_unavailable(cluster, results, when, image, place):
    warning = told(cluster, "IMAGES_UNAVAILABLE", image, place)
    results.check(f"{when}: the status says that the image is unavailable, and where", warning, warning["text"] if warning else str(warnings(cluster)))
    results.equal(f"{when}: downloads get 503", downloads(cluster, image), {503})
    said = remedy.on(cluster, "host1", "image", "verify", image)
    results.check(f"{when}: verify fails, and names the place", said.returncode == 1 and place in said.stdout and "no host has" not in said.stdout, said.stdout)
    said = remedy.on(cluster, "host1", "image", "locate", image).stdout
    results.check(f"{when}: locate names it", place in said and "damaged" not in said, said)
    results.check(f"{when}: the data is not called lost", not lib.wait_until(lambda: "DATA_LOST" in str(warnings(cluster)), 3, 0.2))


def body(cluster, results):
    root = os.path.realpath(cluster.dir)
    disk = add_disk(cluster, HOLDER, f"{root}/disk")
    data = lib.Body(1, 20 * lib.MIB)
    image = upload(cluster, data)
    blobs = os.path.join(cluster.host(HOLDER)["data_dir"], "blobs")
    first = next(path for path in chunk_files(disk) | chunk_files(blobs) if content(path) == bytes(data)[:lib.MIB])
    disk = blobs if first in chunk_files(disk) else disk  # the first chunk stays, so a reply could begin
    name, away = f"disk {os.path.realpath(disk)} of host {HOLDER}", f"{root}/away"

    os.rename(disk, away)
    lib.wait_for(lambda: [d.get("refetch_in_seconds") for h in cluster.status("host1")["hosts"] for d in h["disks"]].count(0), 30, 0.2)
    check_unavailable(cluster, results, "after disk_refetch_ms", image, name)
    with caches.Cache(cluster, "cache", cache_wait_ms="1s", cache_body_wait_ms="10s") as cache:
        results.equal("a download through a cache gets 503", status_of(cache.client(), image), 503)

    cluster.stop(HOLDER)
    lib.wait_for(lambda: any(r["host"] != HOLDER for r in cluster.tessera("host1", "image", "locate", image)["replicas"]), 20, 0.3)
    check_unavailable(cluster, results, "the host is down, and replaced", image, f"host {HOLDER} is down")
    cluster.start(HOLDER)
    cluster.await_ready()
    check_unavailable(cluster, results, "after its restart", image, name)

    must(cluster, HOLDER, "disk", "remove", disk, "--accept-data-loss")
    results.check("without the disk, the data is lost", told(cluster, "DATA_LOST", image))
    results.equal("and downloads get 404", downloads(cluster, image), {404})
    os.rename(away, disk)
    must(cluster, HOLDER, "disk", "add", disk)
    results.check("with the disk, the image is back", lib.wait_until(lambda: downloads(cluster, image) == {200}, 60, 0.5))
    only_disk_gone(cluster, results)


def only_disk_gone(cluster, results):
    """Such a host cannot look at its replicas, so their records still say `present`."""
    def shown():
        return "".join(remedy.on(cluster, "host1", "image", verb, image).stdout for verb in ("show", "locate"))

    with lib.Client(cluster, "host2") as client:
        image = client.create("second").json()["id"]
        assert client.upload(image, lib.Body(2, 1000)).status == 204
    holder = cluster.tessera("host1", "image", "locate", image)["replicas"][0]["host"]
    blobs = os.path.join(cluster.host(holder)["data_dir"], "blobs")
    os.rename(blobs, blobs + ".away")
    results.check("show and locate do not call a replica on a missing disk present", lib.wait_until(lambda: "present" not in shown(), 30, 0.3), shown())
    results.check("replica list --missing has its image", image in str(cluster.tessera("host1", "replica", "list", "--missing")))
    os.rename(blobs + ".away", blobs)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("unavailable", body, settings=SETTINGS))
