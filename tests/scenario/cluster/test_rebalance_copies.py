"""Images with the same data move together. After a rebalance, each host holds what the plan said."""
import random

import lib
from lib import data_files, machines

CHUNK = 256 * 1024
IMAGES = 12
SETTINGS = {"chunk_bytes": "256KiB"}


def upload(host, seed):
    """An image of one chunk that does not compress."""
    image, data = host.create(f"build{seed}"), random.Random(seed).randbytes(CHUNK)
    reply = host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
    if reply.status != 204:
        raise lib.ClusterFailure(f"{host.name} takes no upload: {reply!r}")
    return image, data


def on_disks(hosts):
    return {host.name: len(list(data_files.chunk_files(host.data / "blobs"))) * CHUNK for host in hosts}


def grow(site, hosts):
    hosts.append(site.machine(**SETTINGS).start())
    hosts[-1].join(hosts[0])
    hosts[0].settle()


def rebalance_as_planned(hosts, results):
    """Returns the plan."""
    one = hosts[0]

    def plan():
        return one.call("GET", "/v1/rebalance").json()

    def column(rows, key):
        return {row["host"]: row[key] for row in rows}

    one.settle()
    before = on_disks(hosts)
    # The plan scales its figures by the hosts' reports, which come a moment after the data.
    lib.wait_for(lambda: column((now := plan()).get("hosts", []), "bytes_before") == before and not now["left_out"], 30, 0.2)
    shown = plan()
    results.equal("the plan says what each host holds now", column(shown["hosts"], "bytes_before"), before)
    one.must("rebalance", "--plan", shown["version"])
    one.settle()
    results.equal("each host then holds what the plan said", on_disks(hosts), column(shown["hosts"], "bytes_after"))
    return shown


def copies(site, results):
    hosts = site.cluster(3, **SETTINGS)
    one = hosts[0]
    images = [upload(one, seed) for seed in range(IMAGES)]
    for image, data in random.Random(1).sample(images, IMAGES):
        images.append((one.must("image", "copy", image, "--name", "golden", "--quiet").split()[-1], data))
    grow(site, hosts)
    plan = rebalance_as_planned(hosts, results)
    results.equal("the fourth host has taken a quarter", list(on_disks(hosts).values()), [9 * CHUNK] * 4)
    results.equal("the plan counted the copied data once", plan["bytes"], 9 * CHUNK)
    results.equal("no replica is left over", [row for row in one.must("replica", "list").splitlines() if "surplus" in row], [])

    grow(site, hosts)
    one.must("drain", "host3", "--yes")
    one.settle()
    results.equal("a drain keeps the copies together", sum(on_disks(hosts[:2] + hosts[3:]).values()), 3 * IMAGES * CHUNK)
    results.check("all images are whole", all(hosts[-1].serves(image) for image in images))


def identical_uploads(site, results):
    """A host keeps a replica of what is uploaded through it, so uploads of the same data part."""
    hosts = site.cluster(5, **SETTINGS, replicas=2)
    images = [upload(hosts[(seed + turn) % 5], seed) for turn in range(3) for seed in range(IMAGES)]
    hosts[0].settle()
    results.check("the uploads have parted", sum(on_disks(hosts).values()) > 2 * IMAGES * CHUNK, str(on_disks(hosts)))
    rebalance_as_planned(hosts, results)
    results.equal("the rebalance has gathered them", sum(on_disks(hosts).values()), 2 * IMAGES * CHUNK)
    results.check("all images are whole", all(hosts[0].serves(image) for image in images))


if __name__ == "__main__":
    raise SystemExit(machines.run("rebalance_copies", copies, identical_uploads))
