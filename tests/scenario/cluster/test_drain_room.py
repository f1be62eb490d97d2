"""Draining a host whose images fit nowhere else, that has the only replica of some, or the only good one."""
import hashlib
import os
import random
import subprocess

import lib
from lib import machines, privileges
from lib.compressible import store
from lib.data_files import files, flip, is_whole
from lib.replicas import holders, tessera, whole
from lib.small_disks import SmallDisks

LONG_ONLY = True


class HalfText(bytes):
    """It takes `size` bytes when it is compressed."""

    def __new__(cls, seed, size):
        dice = random.Random(seed)
        self = super().__new__(cls, b"".join(dice.randbytes(2048) + b"a" * 2048 for _ in range(size // 2048)))
        self.sha256 = hashlib.sha256(self).hexdigest()
        return self


def upload(client, seed, size, make=lib.Noise):
    image, data = client.create(f"image {seed}").json()["id"], make(seed, size)
    return image, data, client.upload(image, data).status


def no_room(cluster, results):
    """host1 has room, the two others little: what is on host1 does not fit on them twice."""
    with SmallDisks(cluster) as disks:
        if not disks.move("host2") or not disks.move("host3"):
            results.skip("no loop mounts here")
            cluster.expected_down.update(cluster.names())
            return
        cluster.await_ready(40)
        with lib.Client(cluster, "host1") as client:
            stored = [upload(client, seed, 60 * lib.MIB, HalfText) for seed in range(5)]
        results.equal("uploads", [s for _, _, s in stored], [204] * 5)
        code, _, error = tessera(cluster, "host1", "drain", "host1", "--yes")
        results.check("a drain is refused where the others have no room, with numbers",
                      code == 3 and "the other hosts have no room for" in error and "MiB" in error, f"{code} {error}")
        results.equal("and nothing has begun", any(h.get("drain") for h in cluster.status("host1")["hosts"]), False)
        results.check("every image is whole", whole(cluster, "host2", {i: data for i, data, _ in stored}))
        cluster.expected_down.update(cluster.names())


def shared_chunks(site, results):
    """The small host has 16 MiB of compressed chunks, and room for 14 more."""
    privileges.require("mounts")
    big, small = (site.machine(replicas=1, write_replicas=1) for _ in range(2))
    blobs = small.data / "blobs"
    blobs.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=94m", "none", blobs], check=True)
    try:
        small.start().must("cluster", "init")
        common = HalfText(1, 16 * lib.MIB)
        store(small, common)
        big.start().join(small)
        machines.await_voters(big, small)
        for what, repeats, own_mib, expected in (("compressed chunks count with the room that they take", 1, 24, 3),
                                                 ("repeated chunks count once", 3, 24, 3),
                                                 ("an image moves that fits only because of those chunks", 1, 8, 0)):
            image, _ = store(big, common * repeats + bytes(lib.Noise(2, own_mib * lib.MIB)))
            big.settle()
            code, said = big.command("drain", big.name, "--yes")
            results.check(f"{what}: the drain exits with {expected}", code == expected, f"{code} {said}")
            big.must("image", "delete", image, "--yes")
    finally:
        small.kill()
        subprocess.run(["umount", blobs], check=True)


def only_replica(cluster, results):
    with lib.Client(cluster, "host2") as client:
        image, data, _ = upload(client, 1, 5 * lib.MIB)
    results.equal("an image is on one host", holders(cluster, "host1", image), {"host2"})
    code, out, _ = tessera(cluster, "host1", "ok-to-stop", "host2")
    results.check("which must not stop", code == 1 and "must not be stopped" in out and image in out, f"{code} {out}")
    code, out, error = tessera(cluster, "host1", "drain", "host2", "--yes")
    results.check("a drain moves the only replica first", code == 0 and holders(cluster, "host1", image) - {"host2"},
                  f"{code} {out} {error}")
    results.equal("then the host may stop", tessera(cluster, "host1", "ok-to-stop", "host2")[0], 0)
    cluster.kill("host2")
    results.check("and the image is whole without it", whole(cluster, "host1", {image: data}))


def only_good(cluster, results):
    """Bytes change on the host that stays, where nobody reads them. Then the others are emptied."""
    with lib.Client(cluster, "host2") as client:
        image, data, _ = upload(client, 1, 21 * lib.MIB)
    cluster.settle()
    results.equal("an image is on all hosts", len(holders(cluster, "host1", image)), 3)
    chunks = files(cluster, "host1", "chunks")
    flip(chunks[0], 4711)
    os.unlink(chunks[1])
    for host in ("host3", "host2"):
        code, out, error = tessera(cluster, "host1", "drain", host, "--yes")
        results.check(f"{host} is emptied", code == 0, f"{code} {out} {error}")
    cluster.settle()  # a drain does not wait until surplus replicas are deleted
    results.equal("the last host has the only replica", holders(cluster, "host1", image), {"host1"})
    results.equal("which is whole again", [p for p in chunks if not os.path.exists(p) or not is_whole(p)], [])
    cluster.kill("host2")
    results.check("and can be downloaded", whole(cluster, "host1", {image: data}))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("drain, only replica", only_replica, hosts=3, settings={"replicas": 1, "write_replicas": 1}) |
                     lib.run_test("drain, only good replica", only_good, hosts=3, settings={"write_replicas": 1}) |
                     lib.run_test("drain, no room", no_room, settings={"replicas": 2}) |
                     machines.run("drain, shared chunks", shared_chunks))
