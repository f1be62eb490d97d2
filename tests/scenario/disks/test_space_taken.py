"""The status, `usage` and the previews show what the chunks take on the disks, at any host. LONG=1 adds a host of 0.8.0."""
import json
import os
import re
import unittest.mock

import lib
from lib import machines, nights, releases
from lib.nights import MIB


def store(host, data, **fields):
    image = host.call("POST", "/v2/images", {"name": "nightly", "disk_format": "raw", "container_format": "bare", **fields}).json()["id"]
    assert host.call("PUT", f"/v2/images/{image}/file", bytes(data), {"Content-Type": "application/octet-stream"}).status == 204
    return image


def space(host):
    lib.wait_for(lambda: host.call("GET", "/v1/space").json().get("current"), 60, 0.2)
    return host.call("GET", "/v1/space").json()


def freed(host, *images):
    return host.call("POST", "/v1/space/preview", {"images": images}).json()["freed_bytes"]


def near(results, what, said, truth):
    results.check(what, said is not None and abs(said - truth) <= truth / 4, f"{said} and {truth}")


def shared_nights(site, results):
    host, = site.cluster(1)
    nights.turn_on(host.command)
    host.must("config", "set", "delete_delay", "1d")
    disk, server, series = bytearray(os.urandom(4 * MIB)), lib.new_id(), []
    for _ in range(6):
        disk[MIB:MIB + 65536] = os.urandom(65536)
        series.append(store(host, disk, owner="shop", instance_uuid=server, image_type="backup"))
    shop = nights.room(host.data)
    other = store(host, os.urandom(8 * MIB), owner="lab")
    before = nights.room(host.data)
    near(results, "the count is that of the disk", space(host)["taken_bytes"], before)
    near(results, "the status has it for the host", host.status()["image_data"]["taken_by_host"]["host1"], before)
    rows = json.loads(host.must("usage", "--json"))
    results.equal("usage is in the order of the sizes", [row["project_id"] for row in rows[:2]], ["shop", "lab"])
    near(results, "and has what the nights take", rows[0]["taken_bytes"], shop)
    near(results, "all nights together free their base, too", freed(host, *series), shop)
    said = host.must("image", "delete", *series[:4], "--dry-run")
    results.check("a deletion says that it needs a purge", "only after a purge" in said)
    host.must("image", "delete", *series[:4])
    said = host.must("image", "purge", "--kind", "backup", "--yes")
    host.settle()
    near(results, "a purge announces what it frees", float(re.search(r"frees about ([\d.]+) KiB", said)[1]) * 1024, before - nights.room(host.data))
    host.call("PATCH", f"/v2/images/{other}", json.dumps([{"op": "replace", "path": "/owner", "value": "shop"}]),
              {"Content-Type": "application/openstack-images-v2.1-json-patch"})
    near(results, "the space follows a new owner", space(host)["taken_by_project"]["shop"], nights.room(host.data))
    for body in ({}, {"images": [7]}, {"images": ["nightly"]}):
        results.equal(f"a preview of {body} is refused", host.call("POST", "/v1/space/preview", body).status, 400)


def data_elsewhere(site, results, programs=lib.BIN):
    """A witness has no chunk. There are more of them than a count measures."""
    holder, = site.cluster(1, programs, chunk_bytes="64KiB")
    witness = site.machine(chunk_bytes="64KiB").start()
    witness.join(holder, "--role", "witness")
    common = os.urandom(32 * MIB)
    images = [store(holder, common + os.urandom(4 * MIB)) for _ in range(2)]
    near(results, "a witness counts another host's chunks", space(witness).get("taken_bytes"), nights.room(holder.data))
    near(results, "and what only one image uses", freed(witness, images[0]), 4 * MIB)
    with unittest.mock.patch.dict(os.environ, COLUMNS="80"):
        results.check("its status has the line on a screen", "Space taken" in witness.command("status")[1])
    if programs != lib.BIN:
        results.check("an older host cannot tell", "frees is unknown" in holder.must("image", "delete", images[0], "--dry-run"))
        results.equal("nor for a project", json.loads(holder.must("usage", "--json"))[0]["taken_bytes"], None)
    for path in (holder.data / "blobs" / "manifests").glob("*/*"):
        path.unlink()
    holder.upload(1)
    near(results, "the last figure outlasts unreadable manifests", space(witness).get("taken_bytes"), 40 * MIB)
    said = witness.must("image", "delete", "--name", "nightly", "--yes")
    results.check("what cannot be read is unknown, and stops no deletion", "frees is unknown" in said and "was deleted" in said)


def spread_over_hosts(site, results):
    one, two = hosts = site.cluster(2, replicas=1, write_replicas=1)
    images = [store(host, os.urandom(mib * MIB) + bytes(2 * MIB)) for host, mib in ((one, 1), (two, 5))]
    one.settle()
    for host in hosts:
        near(results, f"{host.name} counts the data of both, without holes", space(host)["taken_bytes"], 6 * MIB)
        near(results, "and has a figure of its own", space(one)["taken_by_host"][host.name], nights.room(host.data))
    near(results, "a preview asks both", freed(one, *images), 6 * MIB)
    for path in (path for host in hosts for path in (host.data / "blobs" / "chunks").glob("*/*")):
        os.truncate(path, 0)
    one.create("without data")
    near(results, "while no image's data changes, no file is measured again", space(one)["taken_bytes"], 6 * MIB)


def data_on_an_older_host(site, results):
    data_elsewhere(site, results, releases.release("0.8.0"))


if __name__ == "__main__":
    raise SystemExit(machines.run("space_taken", shared_nights, data_elsewhere, spread_over_hosts, *([data_on_an_older_host] if lib.LONG else [])))
