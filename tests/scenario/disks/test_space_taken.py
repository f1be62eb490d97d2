"""The status, `usage` and the previews show what the chunks take on the disks, at any host."""
import json
import os
import re

import lib
from lib import machines, nights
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


def status_figures(host):
    return [float(mib) * MIB for mib in re.findall(r"about ([\d.]+) MiB for each replica", host.command("status")[1])]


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
    stored, taken = status_figures(host)
    near(results, "it prints the count", taken, before)
    results.equal("and no other figure", stored, taken)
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


def data_elsewhere(site, results):
    """A witness has no chunk. There are more of them than a count measures."""
    holder, = site.cluster(1, chunk_bytes="64KiB")
    witness = site.machine(chunk_bytes="64KiB").start()
    witness.join(holder, "--role", "witness")
    common = os.urandom(32 * MIB)
    images = [store(holder, common + os.urandom(4 * MIB)) for _ in range(2)]
    near(results, "a witness counts another host's chunks", space(witness).get("taken_bytes"), nights.room(holder.data))
    near(results, "and what only one image uses", freed(witness, images[0]), 4 * MIB)
    near(results, "its status says so, too", status_figures(witness)[0], nights.room(holder.data))


def lost_image(site, results):
    host, = site.cluster(1, chunk_bytes="64KiB")
    data = os.urandom(8 * MIB)
    gone = store(host, data, owner="shop")
    files = [path for kind in ("chunks", "manifests") for path in (host.data / "blobs" / kind).glob("*/*")]
    kept = store(host, os.urandom(MIB), owner="shop")
    near(results, "both images count", space(host)["taken_bytes"], 9 * MIB)
    for path in files:
        path.unlink()
    near(results, "a loss that nobody has noticed does not spoil a preview", freed(host, kept), MIB)
    host.command("image", "verify", gone)
    lib.wait_for(lambda: {"DATA_LOST", "IMAGES_UNAVAILABLE"} & set(host.warnings()), 60)
    for when in ("after the loss", "after a restart"):
        near(results, f"{when}, only what is stored counts", space(host).get("taken_bytes"), MIB)
        near(results, "also for the project", space(host)["taken_by_project"]["shop"], MIB)
        near(results, "and in a preview", freed(host, kept), MIB)
        results.equal("in which the lost image frees nothing", freed(host, gone), 0)
        host.stop().start().ready()
    assert host.call("PUT", f"/v1/images/{gone}/data", data, {"Content-Type": "application/octet-stream"}).status in (200, 204)
    host.settle()
    near(results, "a refilled image counts again", space(host)["taken_bytes"], 9 * MIB)


def host_away(site, results):
    """The only replica of a large image is on a host that is down."""
    hosts = site.cluster(3, replicas=1, write_replicas=1)
    large = store(hosts[2], os.urandom(8 * MIB))
    hosts[2].settle()
    one, _, holder = sorted(hosts, key=lambda host: len(host.files()))
    space(one)
    holder.stop()
    lib.wait_for(lambda: "HOST_DOWN" in one.warnings(), 60)
    small = store(one, os.urandom(MIB // 2))
    near(results, "the last figure outlasts the host", space(one).get("taken_bytes"), 8 * MIB)
    near(results, "a preview of other hosts' data does not need it", freed(one, small), MIB // 2)
    one.stop().start().ready()
    results.check("a host that starts now has no count", "taken_bytes" not in space(one))
    data = one.status()["image_data"]
    near(results, "but its status has a number", data.get("taken_bytes"), 8 * MIB)
    results.equal("which it calls an estimate", data.get("taken_estimated"), True)
    results.check("what cannot be read is unknown", "frees is unknown" in one.must("image", "delete", large, "--dry-run"))
    results.check("and stops no deletion", "was deleted" in one.must("image", "delete", "--name", "nightly", "--yes"))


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


if __name__ == "__main__":
    raise SystemExit(machines.run("space_taken", shared_nights, data_elsewhere, lost_image, host_away, spread_over_hosts))
