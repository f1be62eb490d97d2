"""The life of a disk on three hosts, as an operator sees it: it is added, drained and removed, it fails, and another host adopts it.

The disks are directories, and one fails when it is renamed."""
import contextlib
import json
import os
import subprocess

import lib
from lib import blame, remedy
from lib.data_files import chunk_files, content, flip


class Site:
    def __init__(self, cluster, results):
        self.cluster, self.results, self.images = cluster, results, {}

    def directory(self, name):
        path = os.path.join(os.path.realpath(self.cluster.dir), name)
        os.mkdir(path)
        return path

    def disks(self, host="host2", asked="host2"):
        shown = next(h for h in self.cluster.status(asked)["hosts"] if h["name"] == host)
        return {disk["path"]: disk for disk in shown.get("disks", [])}

    def does(self, *words, host="host2"):
        done = remedy.on(self.cluster, host, "disk", *words)
        self.results.check(f"disk {words[0]} works", done.returncode == 0, done.stderr)
        return done.stderr

    def refuses(self, what, cause, *words, host="host2"):
        done = remedy.on(self.cluster, host, "disk", *words)
        self.results.check(f"refused: {what}", done.returncode == 3 and cause in done.stderr and done.stderr.count("\n") == 1, done.stderr.strip())
        return done.stderr

    def soon(self, what, check):
        found = lib.wait_until(check, 60, 0.2)
        self.results.check(what, found, "" if found else f"{self.disks()} {self.warnings()}")
        return found

    def warnings(self):
        return {w["code"]: w["text"] for w in self.cluster.status("host1")["warnings"]}

    def job(self, kind):
        jobs = self.local("GET", "/v1/jobs?all=true")[1]["jobs"]
        return next((job for job in jobs if job["kind"] == kind), {})

    def local(self, method, path, body=None):
        with contextlib.closing(lib.LocalConnection(self.cluster.host("host2")["admin_socket"], 30)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), {"Content-Type": "application/json"})
            reply = connection.getresponse()
            return reply.status, json.loads(reply.read())

    def upload(self):
        body = lib.Body(len(self.images), 50_000)
        with lib.Client(self.cluster, "host2") as client:
            image = client.create("small").json()["id"]
            assert client.upload(image, body).status == 204
        self.images[image] = body
        return image

    def serves(self, what, host="host2"):
        with lib.Client(self.cluster, host) as client:
            self.results.equal(what, [image for image, body in self.images.items() if client.download(image)[:2] != (200, body.sha256)], [])


def awaiting_volume(site):
    site.local("PUT", "/v1/host/volumes", {"wanted": True})
    site.soon("a host without its first volume says why it has no room", lambda: "waits for a volume" in site.warnings()["DISK_NEARFULL"])
    site.local("PUT", "/v1/host/volumes", {"wanted": False})


def adding(site, disk):
    cluster, results = site.cluster, site.results
    site.refuses("a directory that does not exist", "none", "add", f"{cluster.dir}/none")
    site.refuses("a path that is no disk", "no disk at", "remove", disk)
    site.refuses("adopting a bare mount point", "is it mounted", "adopt", disk)
    site.refuses("an unknown host", "no host is named", "list", "host9")
    results.equal("wrong bodies get 400", {site.local("POST", "/v1/host/disks/add", body)[0] for body in (
        [], {}, {"path": 1}, {"path": ""}, {"path": "relative"}, {"path": "/" + "ä" * 3000}, {"path": disk, "force": True})}, {400})
    with lib.Client(cluster, "host2") as client:
        results.equal("an administrator cannot name a path over the network", client.call("POST", "/v1/host/disks/add", {"path": disk}).status, 404)
        results.equal("a directory on the root file system gets a warning",
                      "root file system" in site.does("add", disk), os.stat(disk).st_dev == os.stat("/").st_dev)
        report = next(h["report"] for h in cluster.status("host2")["hosts"] if h["name"] == "host2")
        results.check("the leader knows its room when the command ends", disk in [d["path"] for d in report["disks"]])
        site.does("add", disk + "/")
        metrics = client.call("GET", "/metrics").data.decode()
    results.equal("a repeated command adds the disk once", len(site.disks()), 2)
    results.check("the metrics have its path, escaped", f"tessera_disk_usable{{path={json.dumps(disk)}}} 1" in metrics and
                  subprocess.run(["promtool", "check", "metrics"], input=metrics, text=True, check=False).returncode == 0)
    site.soon("other hosts know the disk", lambda: disk in site.disks(asked="host1"))
    for words in ("disk list", "status", "scrub status"):
        results.check(f"`{words}` shows it", disk in remedy.on(cluster, "host1", *words.split()).stdout)


def retiring(site, old, new):
    cluster, results = site.cluster, site.results
    said = site.refuses("removing a disk that works", "in use", "remove", old, "--accept-data-loss")
    remedy.follow(cluster, results, "the disk is still in use", said, "host2", DIR=old)
    results.equal("the drain has moved the chunks", (len(chunk_files(old)), len(chunk_files(new))), (0, len(site.images)))
    site.soon("it is a job", lambda: site.job("disk-drain")["state"] == "done")
    said = remedy.on(cluster, "host1", "job", "cancel", site.job("disk-drain")["id"]).stderr
    remedy.follow(cluster, results, "the drain of a disk can only", said, "host2", DIR=old)
    results.equal("the disk is in use again", site.disks()[old]["state"], "ok")
    site.does("drain", old)
    site.does("remove", old)
    cluster.stop("host2")
    cluster.start("host2")
    cluster.await_ready()
    results.equal("the changes last", list(site.disks()), [new])
    site.serves("the images are whole")


def fail(site, disk, spare):
    site.does("add", spare)
    os.rename(disk, disk + ".away")
    site.soon("the warning names the missing disk", lambda: f"host host2: disk {disk} is missing" in site.warnings()["DISK_GONE"])


def failing(site, disk, spare):
    cluster, results = site.cluster, site.results
    fail(site, disk, spare)
    results.check("so does the doctor", disk in remedy.on(cluster, "host1", "doctor", "--config", cluster.host("host1")["config_file"]).stdout)
    site.soon("the repair waits", lambda: "failed disk" in (site.job("repair")["message"] or ""))
    results.equal("nothing is fetched meanwhile", chunk_files(spare), set())
    site.serves("the host serves all images")
    remedy.follow(cluster, results, "The host is waiting for a failed disk", site.job("repair")["message"], "host2", DIR=disk)
    site.soon("the chunks are fetched", lambda: len(chunk_files(spare)) == len(site.images))
    site.does("remove", disk)
    site.soon("the cluster is healthy again", lambda: not site.warnings())


def only_copy(site, disk, spare):
    """The records say that the other hosts have the image, but their copies have rotted."""
    others = [os.path.join(site.cluster.host(name)["data_dir"], "blobs") for name in ("host1", "host3")]
    image = site.upload()
    site.soon("all hosts have a new image", lambda: all(len(chunk_files(d)) == len(site.images) for d in (disk, *others)))
    data = bytes(site.images.pop(image))
    for path in (path for other in others for path in chunk_files(other) if content(path) == data):
        flip(path, 4711)
    fail(site, disk, spare)
    site.refuses("removing the only good copy", f"only copy of 1 image ({image}", "remove", disk, "--quiet")
    for host in ("host2", "host1"):
        with lib.Client(site.cluster, host) as client:
            site.results.equal(f"{host} asks clients to try again while the disk may return", client.download(image)[0], 503)
    site.does("remove", disk, "--accept-data-loss")
    site.soon("the other images are fetched", lambda: len(chunk_files(spare)) == len(site.images))


def volumes(site):
    def put(**body):
        return site.local("PUT", "/v1/host/volumes", body)
    site.results.equal("volumes can be wanted", [put(wanted=wanted)[1]["volumes_wanted"] for wanted in (True, False)], [True, False])
    site.results.equal("only warnings about volumes can be set", put(warnings=[{"code": "NO_QUORUM", "message": "x"}])[0], 400)
    put(warnings=[{"code": "VOLUME_API_DOWN", "message": "no\nanswer" + "ä" * 500}])
    site.soon("other hosts show such a warning as one line", lambda: site.warnings()["VOLUME_API_DOWN"].startswith("host host2: no answerä"))
    blame.only(site.cluster, site.results, "a report that the API is down", ["host1"], "VOLUME_API_DOWN")
    put(warnings=[{"code": "VOLUME_DELETED", "message": "deleted"}])
    blame.only(site.cluster, site.results, "a report of a deleted volume", ["host1"], "VOLUME_DELETED")
    put(warnings=[{"code": "VOLUME_FAILED", "message": "over quota"}])
    blame.only(site.cluster, site.results, "a report of another failure", ["host1"], "VOLUME_FAILED")
    put(warnings=[])
    site.soon("they can be cleared", lambda: not site.warnings())


def adopting(site, disk):
    cluster, results = site.cluster, site.results
    second = site.directory("second")
    site.does("add", second)
    said = site.refuses("adding another host's disk", "host host2", "add", second, host="host1")
    site.refuses("adopting from a host that runs", "not down", "adopt", disk, "--host-is-off", host="host1")
    cluster.stop("host2")
    lib.wait_for(lambda: site.warnings()["HOST_DOWN"].endswith("is down") and cluster.status("host1")["ready"], 60)
    site.refuses("adopting from a host that is only silent", "--host-is-off", "adopt", disk, host="host1")
    site.does("adopt", disk, "--host-is-off", host="host1")
    results.equal("the host is removed", remedy.on(cluster, "host1", "host", "remove", "host2", "--force", "--lose-images").stderr, "")
    lib.wait_for(lambda: len(cluster.status("host1")["hosts"]) == 2, 60)
    remedy.follow(cluster, results, "if that host no longer uses it", said, "host1", DIR=second)
    results.equal("both disks work for their new host", [d["state"] for d in site.disks("host1", "host1").values()], ["ok"] * 3)
    site.serves("it serves all images", "host1")


def test(cluster, results):
    site = Site(cluster, results)
    for _ in range(3):
        site.upload()
    blobs, = site.disks()
    first, second, third = (site.directory(name) for name in ('disk "a"', "b", "c"))
    awaiting_volume(site)
    adding(site, first)
    retiring(site, blobs, first)
    failing(site, first, second)
    volumes(site)
    only_copy(site, second, third)
    adopting(site, third)
    kinds = {f"disk.{kind}" for kind in ("added", "drain_started", "drain_canceled", "removed", "refetch_started", "abandoned", "adopted")}
    with lib.Client(cluster, "host1") as client:
        results.check("each change is an event", lib.wait_until(
            lambda: kinds <= {event["kind"] for event in client.call("GET", "/v1/events?limit=200").json()["events"]}, 30, 0.3))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_disks", test, settings={"down_ms": "3s"}))
