"""One of two hosts loses the disks for its images. Every route takes data through either host, before and after the leader
knows of it, and the second replica is made when the disks are back.

The disks are directories. One is gone when it is renamed, and read-only when it is mounted so (which needs root)."""
import contextlib
import os
import subprocess
import time

import lib
from lib import debian, privileges, remedy

PROMPT_SECONDS = 20  # a host that waits for the other one to be recorded as down gives up after 30
OCTETS = {"Content-Type": "application/octet-stream"}


def is_active(client, image):
    return lib.wait_until(lambda: client.show(image).json()["status"] == "active", PROMPT_SECONDS)


def put(client, image, body):
    reply = client.upload(image, body)
    return reply.status == 204 or reply


def stage_and_import(client, image, body):
    reply = client.call("PUT", f"/v2/images/{image}/stage", bytes(body), OCTETS, timeout=60)
    if reply.status == 204:
        reply = client.call("POST", f"/v2/images/{image}/import", {"method": {"name": "glance-direct"}}, timeout=60)
    return reply.status == 202 and bool(is_active(client, image)) or reply


def pieces(client, image, body):
    reply = client.call("POST", "/v1/uploads", {"image": image, "size": body.size})
    if reply.status != 201:
        return reply
    upload = "/v1/uploads/" + reply.json()["id"]
    reply = client.call("PUT", upload + "/pieces", bytes(body), {**OCTETS, "X-Tessera-Piece": "0"}, timeout=60)
    if reply.status == 200:
        reply = client.call("POST", upload + "/seal", {})
    return reply.status == 202 and bool(is_active(client, image)) or reply


class Site:
    def __init__(self, cluster, results):
        self.cluster, self.results, self.images = cluster, results, {}

    def send(self, what, host, route):
        body, began = lib.Body(len(self.images), 50_000), time.monotonic()
        with lib.Client(self.cluster, host) as client:
            image = client.create("small").json()["id"]
            outcome = route(client, image, body)
        took = time.monotonic() - began
        self.images[image] = body
        good = outcome is True and took < PROMPT_SECONDS
        self.results.check(f"{what}: {route.__name__} through {host}", good, "" if good else f"{outcome} after {took:.0f} s")
        return good

    def present(self, image):
        with lib.Client(self.cluster, "host1") as client:
            return {r["host"] for r in client.call("GET", f"/v1/images/{image}/replicas").json()["replicas"] if r["state"] == "present"}

    def disks_are(self, usable):
        shown = next(h for h in self.cluster.status("host1")["hosts"] if h["name"] == "host2")
        return any(disk["takes_chunks"] for disk in shown["disks"]) == usable and (not usable or all(disk["usable"] for disk in shown["disks"]))

    def lose(self, what, trouble, first):
        """@first is the upload that meets the trouble before anybody knows of it."""
        known = len(self.images)
        with trouble:
            good = self.send(f"{what} a moment ago", *first)
            self.results.check(f"{what}: the status knows it", lib.wait_until(lambda: self.disks_are(False), 60))
            for host in self.cluster.names():
                for route in (put, stage_and_import, pieces):
                    good = good and self.send(what, host, route)
        self.results.check(f"{what}: the disks come back", lib.wait_until(lambda: self.disks_are(True), 60))
        if not good:
            return
        new = list(self.images)[known:]
        self.results.check(f"{what}: then both hosts have each image",
                           lib.wait_until(lambda: all(len(self.present(image)) == 2 for image in new), 60, 0.2),
                           [self.present(image) for image in new])


@contextlib.contextmanager
def gone(*paths):
    for path in paths:
        os.rename(path, path + ".away")
    yield
    for path in paths:
        os.rename(path + ".away", path)


@contextlib.contextmanager
def read_only(*paths):
    def remount(how):
        for path in paths:
            assert lib.wait_until(lambda at=path: subprocess.run(["mount", "-o", f"remount,bind,{how}", at], capture_output=True,
                                                                 check=False).returncode == 0, 30)
    remount("ro")
    yield
    remount("rw")


def test_diskless_uploads(cluster, results):
    site, folder = Site(cluster, results), os.path.realpath(cluster.dir)
    blobs, disks = f"{folder}/host2/data/blobs", [f"{folder}/disk{n}" for n in (1, 2)]
    site.lose("blobs/ is gone", gone(blobs), ("host2", put))

    with contextlib.ExitStack() as mounts:
        for disk in disks:
            os.makedirs(disk + "/mount")
            if not privileges.missing("mounts"):
                subprocess.run(["mount", "--bind", disk + "/mount", disk + "/mount"], check=True)
                mounts.callback(subprocess.run, ["umount", "-l", disk + "/mount"], check=False)
            assert remedy.on(cluster, "host2", "disk", "add", disk + "/mount").returncode == 0
        site.lose("all of three disks are gone", gone(blobs, *disks), ("host1", pieces))
        assert remedy.on(cluster, "host2", "disk", "drain", blobs).returncode == 0
        site.lose("the disks beside a drained blobs/ are gone", gone(*disks), ("host1", put))
        if privileges.allow(results, "read-only disks", "mounts"):
            site.lose("they are read-only", read_only(*(disk + "/mount" for disk in disks)), ("host2", stage_and_import))
        cluster.stop("host1")
        with lib.Client(cluster, "host2") as client:
            results.equal("host2 serves each image alone",
                          [image for image, body in site.images.items() if client.download(image)[:2] != (200, body.sha256)], [])


if __name__ == "__main__":
    if not privileges.missing("mounts"):
        debian.own_mounts()
    raise SystemExit(lib.run_test("uploads beside a host without disks", test_diskless_uploads, hosts=2))
