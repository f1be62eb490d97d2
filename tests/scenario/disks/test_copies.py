"""A copy counts on evidence. Chunks that are damaged on the hosts that an upload or a drain relies on are healed and not counted, a
host reports the replicas that it lacks, and the last good copy of a chunk outlasts a slow repair. The disks decide each check."""
import hashlib
import os
import random
import struct

import lib
from lib.data_files import flip, is_whole

SLOW = True
CHUNK = 256 * 1024
SETTINGS = {"chunk_bytes": CHUNK, "replicas": 2, "suspect_ms": "1s", "down_ms": "2s"}
DAMAGE = {"flipped": lambda path: flip(path, 4711), "cut short": lambda path: os.truncate(path, CHUNK // 2), "removed": os.unlink}
SOURCE = random.Random(lib.seed_from_environment())


def path_of(cluster, name, block):
    digest = hashlib.sha256(block).hexdigest()
    return os.path.join(cluster.host(name)["data_dir"], "blobs", "chunks", digest[:2], digest)


def manifest_of(block):
    """The name of the manifest of an image that is this one chunk (docs/formats.md)."""
    return hashlib.sha256(b"TSRMAN01" + struct.pack("<IIQII", 1, CHUNK, len(block), 1, 0) + hashlib.sha256(block).digest()).hexdigest()


def good(cluster, block):
    """The hosts whose disks have a good copy."""
    return {n for n in cluster.names() if os.path.exists(path_of(cluster, n, block)) and is_whole(path_of(cluster, n, block))}


def call(cluster, method, path, body=None, name="host1"):
    with lib.Client(cluster, name) as client:
        return client.call(method, path, body)


def upload(cluster, data, name="host1"):
    with lib.Client(cluster, name) as client:
        image = client.create("image").json()["id"]
        reply = client.upload(image, data)
    assert reply.status == 204, reply
    return image


def recorded(cluster, image):
    return {r["host"]: r["state"] for r in call(cluster, "GET", f"/v1/images/{image}/replicas").json()["replicas"]}


def holders(cluster, image):
    """The hosts on which the record has a replica that is wanted there."""
    return {host for host, state in recorded(cluster, image).items() if state == "present"}


def set_replicas(cluster, image, count):
    assert call(cluster, "PUT", f"/v1/images/{image}/replicas", {"replicas": count}).status < 300
    assert lib.wait_until(lambda: len(holders(cluster, image)) == count, 60), recorded(cluster, image)


def on_all_hosts(cluster, block):
    image = upload(cluster, block + b"another image")
    set_replicas(cluster, image, len(cluster.names()))
    return image


def downloads(cluster, image, data, name="host1"):
    with lib.Client(cluster, name) as client:
        return lib.wait_until(lambda: client.download(image)[:2] == (200, hashlib.sha256(data).hexdigest()), 5)


def upload_meets_damage(cluster, results):
    """The first chunk is known and whole, so the upload asks for the second one and does not send it."""
    for how, damage in DAMAGE.items():
        known, block = SOURCE.randbytes(12 * CHUNK), SOURCE.randbytes(CHUNK)
        other = on_all_hosts(cluster, known + block)
        for name in cluster.names()[1:]:
            damage(path_of(cluster, name, block))
        upload(cluster, known + block + b"new")
        results.check(f"an upload that meets a chunk that is {how} leaves two good copies", len(good(cluster, block)) >= 2, str(good(cluster, block)))
        call(cluster, "DELETE", f"/v2/images/{other}")


def drain_meets_damage(cluster, results):
    block = SOURCE.randbytes(CHUNK)
    image = upload(cluster, block + b"mine")
    set_replicas(cluster, image, 2)
    leaving = holders(cluster, image)
    staying = set(cluster.names()) - leaving
    on_all_hosts(cluster, block)
    for name, damage in zip(staying, DAMAGE.values()):
        damage(path_of(cluster, name, block))
    for name in leaving:
        results.check(f"{name} is drained", cluster.tessera("host1", "drain", name, "--yes", timeout=120) is not None)
    results.equal("the hosts that stay have healed the chunk that they had for another image", good(cluster, block) & staying, staying)
    results.check("and the image is whole", downloads(cluster, image, block + b"mine"))
    for name in leaving:
        cluster.tessera("host1", "drain", name, "--cancel")


def wiped_host_with_a_surplus_replica(cluster, results):
    """Two images have the same data. The one that wants it on all hosts is deleted while a host has lost its disk."""
    data = SOURCE.randbytes(CHUNK)
    single, twin = upload(cluster, data, "host2"), upload(cluster, data, "host2")
    set_replicas(cluster, twin, 4)
    set_replicas(cluster, single, 4)
    set_replicas(cluster, single, 1)
    home = holders(cluster, single).pop()
    wiped = next(n for n in ("host4", "host3") if n != home)
    cluster.wipe(wiped)
    call(cluster, "DELETE", f"/v2/images/{twin}")
    cluster.start(wiped)
    assert lib.wait_until(lambda: good(cluster, data) == {home}, 60)
    with open(cluster.host(wiped)["log_file"], encoding="utf-8") as log:
        results.check("a host with new disks reports a replica that is not wanted there",
                      lib.wait_until(lambda: f"reported missing manifest={manifest_of(data)}" in log.read(), 20))
    results.equal("and the only real holder may not stop", cluster.tessera("host1", "ok-to-stop", home), None)


def last_good_copy_outlasts_a_slow_repair(cluster, results):
    """Two hosts know that they lack a chunk of each image. The host that has them returns, and its replicas are surplus."""
    away, blocks = "host4", [SOURCE.randbytes(CHUNK) for _ in range(16)]
    images = [upload(cluster, block) for block in blocks]
    for image in images:
        set_replicas(cluster, image, 4)
    assert call(cluster, "PUT", "/v1/settings/repair_mib_per_second", {"value": 1}).status < 300
    cluster.kill(away)
    assert lib.wait_until(lambda: call(cluster, "GET", "/health/write").status == 200, 30)
    for block in blocks:
        for name in set(cluster.names()) - {away}:
            flip(path_of(cluster, name, block), 4711)
    assert lib.wait_until(lambda: call(cluster, "POST", "/v1/scrub").status < 300, 30)
    assert lib.wait_until(lambda: not any(os.path.exists(path_of(cluster, "host1", block)) for block in blocks), 60)
    for image in images:
        assert call(cluster, "PUT", f"/v1/images/{image}/replicas", {"replicas": 2}).status < 300
    cluster.start(away)

    def settled():
        return [len(good(cluster, block)) == 2 and good(cluster, block) == holders(cluster, image) for block, image in zip(blocks, images)]

    lib.wait_for(lambda: all(settled()), 120, 0.5)
    results.equal("each image ends with two good copies, on the hosts that its record names", settled().count(False), 0)


def body(cluster, results):
    upload_meets_damage(cluster, results)
    drain_meets_damage(cluster, results)
    wiped_host_with_a_surplus_replica(cluster, results)
    last_good_copy_outlasts_a_slow_repair(cluster, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test(os.path.basename(__file__), body, hosts=4, settings=SETTINGS))
