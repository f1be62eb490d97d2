"""One of two hosts starts with full disks. It serves downloads, but nothing that the other one has revoked, and it gets its vote
back. Needs loop mounts (root).

Arguments name the cases. Without LONG=1, only the first one runs."""
import functools
import os
import sys

import lib
from lib import disk_steps, remedy
from lib.loop_disk import LoopDisk
from lib.small_disks import SmallDisks, empty, fill, fill_inodes

BODY = lib.Body(1, 12 * lib.MIB)  # in so many chunks that their index does not fit into its own free pages
CASES = {  # whether there is an image disk, how the disks fill, which ones, and how the host ends
    "all": (True, fill, ("system", "images"), "stop"),
    "inodes": (True, fill_inodes, ("system", "images"), "stop"),
    "system": (True, fill, ("system",), "kill"),
    "images": (True, fill, ("images",), "kill"),
    "one_disk": (False, fill, ("system",), "kill"),
}


def voters(cluster):
    return [host["name"] for host in cluster.status("host1")["hosts"] if host["raft_role"] == "voter"]


def advises_survivor(cluster, name):
    return "SURVIVOR_OFF" in {note["code"] for note in cluster.status(name)["notes"]}


def await_room(cluster, name):
    """A host measures its room for images every two seconds, so it may get its vote back before it reports that room."""
    def reported():
        status = cluster.status(name)
        return status["service"]["upload"]["answer"] == "yes" and all(host["available_bytes"] > BODY.size for host in status["hosts"])
    lib.wait_for(reported, 30, 0.2)


def get(cluster, path, token):
    with lib.Client(cluster, "host2") as client:
        return client.call("GET", path, token=token)


def revocations(cluster, results, client, image, tokens, link):
    file = f"/v2/images/{image}/file"
    client.call("DELETE", "/identity/v3/auth/tokens", None, {"X-Subject-Token": tokens["revoked"]})
    results.equal("a token that the other host has revoked is refused", get(cluster, file, tokens["revoked"]).status, 401)
    results.equal("also where nothing is read from the log", get(cluster, "/v1/status", tokens["revoked"]).status, 401)
    client.call("DELETE", f"/v1/images/{image}/links/{link['id']}")
    results.check("so is a revoked link", get(cluster, link["path"], False).status in (404, 503))
    client.patch(image, [{"op": "replace", "path": "/visibility", "value": "private"}])
    results.equal("for an image that is no longer public, the client must ask another host", get(cluster, file, tokens["demo"]).status, 503)
    results.equal("its owner still gets it", get(cluster, file, tokens["admin"]).status, 200)
    disk_steps.must(cluster, "host1", "config", "set", "survivor_serves", "yes")
    results.equal("after a change that it cannot judge, it serves nobody", get(cluster, file, tokens["admin"]).status, 503)


def restart(cluster, results, folders, case):
    _, filler, full, end = CASES[case]
    with lib.Client(cluster, "host1") as client:
        image = client.create("old", visibility="public").json()["id"]
        results.equal("an image is stored", client.upload(image, BODY).status, 204)
        link = client.call("POST", f"/v1/images/{image}/links", {}).json()
        disk_steps.must(cluster, "host1", "config", "unset", "survivor_serves")
        tokens = {name: cluster.authenticate("host1", "demo" if name == "demo" else "admin")[0] for name in ("admin", "revoked", "demo")}
        results.check("a healthy pair advises survivor_serves", lib.wait_until(lambda: advises_survivor(cluster, "host2"), 30))
        for disk in full:
            filler(folders[disk])
        if "system" in full:
            lib.wait_for(lambda: voters(cluster) == ["host1"], 30, 0.2)
            results.check("a host that applies nothing does not", not advises_survivor(cluster, "host2"))
        getattr(cluster, end)("host2")
        cluster.start("host2")
        results.check("the full host serves the image", lib.wait_until(
            lambda: get(cluster, f"/v2/images/{image}/file", tokens["admin"]).data == bytes(BODY), 30))
        if "system" in full:
            revocations(cluster, results, client, image, tokens, link)
        for disk in full:
            empty(folders[disk])
        results.check("with room it gets its vote back", lib.wait_until(lambda: voters(cluster) == cluster.names(), 40, 0.2))
        results.check("its local socket works", lib.wait_until(lambda: remedy.on(cluster, "host2", "status").returncode == 0, 30))
        await_room(cluster, "host1")
        new, before = client.create("new").json()["id"], cluster.status("host2")
        results.equal("an upload works", client.upload(new, lib.Body(2, 1000)).status, 204)
        results.check("the host stores its replica", lib.wait_until(lambda: manifests(cluster.status("host2")) > manifests(before), 90, 0.5))


def manifests(status):
    return next(host for host in status["hosts"] if host["name"] == "host2")["report"]["manifests"]


def test(cluster, results, case):
    data_dir = cluster.host("host2")["data_dir"]
    with LoopDisk(data_dir + "-images", 120) as images, SmallDisks(cluster) as system:
        if CASES[case][0]:
            disk_steps.add_disk(cluster, "host2", images.path)
            disk_steps.must(cluster, "host2", "disk", "drain", os.path.join(data_dir, "blobs"))
        system.move("host2")
        cluster.await_ready()
        restart(cluster, results, {"system": data_dir, "images": images.path}, case)


def every_host(cluster, results):
    """No host has room for the first entry of a term."""
    with SmallDisks(cluster) as disks:
        for name in cluster.names():
            if not disks.move(name):
                results.skip("no loop mounts here")
                return
            cluster.await_ready()
        token = cluster.authenticate("host1")[0]
        with lib.Client(cluster, "host1") as client:
            image = client.create("old").json()["id"]
            results.equal("an image is stored", client.upload(image, BODY).status, 204)
        for folder in disks.mounted.values():
            fill(folder)
        lib.wait_for(lambda: disk_steps.told(cluster, "NO_ROOM"), 30)
        cluster.kill(*cluster.names())
        cluster.start(*cluster.names())
        results.check("full hosts serve it", lib.wait_until(lambda: get(cluster, f"/v2/images/{image}/file", token).data == bytes(BODY), 30))
        for folder in disks.mounted.values():
            empty(folder)
        results.check("with room both vote", lib.wait_until(lambda: voters(cluster) == cluster.names() and cluster.await_ready(), 60, 0.2))
        with lib.Client(cluster, "host2") as client:
            await_room(cluster, "host2")
            results.equal("an upload works", client.upload(client.create("new").json()["id"], lib.Body(2, 1000)).status, 204)


def main():
    bodies = {case: functools.partial(test, case=case) for case in CASES} | {"every_host": every_host}
    cases = sys.argv[1:] or list(bodies)[:None if lib.LONG else 1]
    return sum(lib.run_test(f"test_full_restart {case}", bodies[case], hosts=2, settings={"chunk_bytes": "8KiB"}) for case in cases)


if __name__ == "__main__":
    raise SystemExit(main())
