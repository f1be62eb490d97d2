"""A host gets further disks from its settings. One of them goes away, and only its chunks are fetched again."""
import glob
import hashlib
import json
import os
import pathlib
import subprocess

import lib
from lib import remedy


def chunks(*disks):
    return sorted(os.path.basename(path) for disk in disks for path in glob.glob(f"{disk}/chunks/*/*"))


def restart(cluster, name, **settings):
    """A start writes the host's file from the settings of the cluster."""
    path = pathlib.Path(cluster.dir, "cluster.json")
    cluster.stop(name)
    saved = json.loads(path.read_text(encoding="utf-8"))
    path.write_text(json.dumps({**saved, "set": {**saved["set"], **settings}}), encoding="utf-8")
    cluster.start(name)
    path.write_text(json.dumps(saved), encoding="utf-8")


def refusals(cluster, results):
    path = os.path.join(cluster.dir, "wrong.conf")
    for text, cause in (("data_dir = {0}/a, {0}/b", "`disks`"), ("disks = {0}/a, {0}/a/", "twice"), ("disks = {0}/a, {0}/a/b", "inside")):
        with open(path, "w", encoding="utf-8") as f:
            f.write(text.format(cluster.dir) + "\n")
        done = subprocess.run([os.path.join(lib.BIN, "tesserad"), "--check-config", path], capture_output=True, text=True, check=False)
        results.check(f"refused in one line: {cause}", done.returncode != 0 and cause in done.stderr and done.stderr.count("\n") == 1, done.stderr)


def joins_again(cluster, results, disks):
    """A host that was reset keeps its disks."""
    def files():
        return {path: os.stat(path).st_mtime_ns for disk in disks for path in glob.glob(f"{disk}/chunks/*/*")}

    def states():
        return [disk["state"] for disk in (cluster.tessera("host1", "disk", "list", "host1") or {}).get("disks", [])]

    before = files()
    results.equal("host1 is removed", remedy.on(cluster, "host2", "host", "remove", "host1", "--force", "--yes").returncode, 0)
    remedy.mend(cluster, results, "HOST_REMOVED", "host1", "host2")
    results.check("all disks are in use", lib.wait_until(lambda: states() == ["ok"] * 3, 30))
    results.equal("their chunks stay as they are", files(), before)


def body(cluster, results):
    def logged(text):
        with open(host["log_file"], encoding="utf-8") as f:
            return text in f.read()

    refusals(cluster, results)
    host = cluster.host("host1")
    disks = [os.path.join(cluster.dir, name) for name in ("disk1", "disk2")]
    for disk in disks:
        os.mkdir(disk)
    restart(cluster, "host1", disks=", ".join(disks), disk_refetch_ms="5s")
    cluster.await_ready()
    disks.append(os.path.join(host["data_dir"], "blobs"))
    data = bytes(lib.Noise(1, 24 << 20))
    with lib.Client(cluster, "host1") as client:
        image = client.create("spread").json()["id"]
        results.equal("the upload", client.upload(image, data).status, 204)
        lib.wait_for(lambda: all(glob.glob(f"{disk}/manifests/*/*") for disk in disks), 30)
        before, gone = chunks(*disks), max(disks, key=lambda disk: len(chunks(disk)))
        os.rename(gone, gone + ".away")
        os.mkdir(gone)
        results.check("the replica stops counting", lib.wait_until(lambda: logged("was reported missing"), 30))
        results.check("its chunks come again", lib.wait_until(lambda: chunks(*disks) == before, 30))
        results.check("the replica counts again", lib.wait_until(lambda: logged("replica is present"), 30))
        results.equal("the mount point stays empty", os.listdir(gone), [])
        os.rename(gone + ".away", gone)
        results.check("the duplicates are deleted", lib.wait_until(lambda: chunks(*disks) == before, 30))
        results.equal("the download", client.download(image)[1], hashlib.sha256(data).hexdigest())
    joins_again(cluster, results, disks)


if __name__ == "__main__":
    raise SystemExit(lib.run_test(os.path.basename(__file__), body))
