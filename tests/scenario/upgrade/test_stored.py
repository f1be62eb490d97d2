"""What earlier versions stored opens whole: their data directories, with their own settings files, in the present programs.

See stored.py, which also makes the archives. Everything that any account could see then is there, image data included;
users log in, and the host takes changes and starts again. Backups restore, exports import, and uploads in pieces continue.
Each disk has its chunks, and a cache serves what it holds. VERSION=969bfc7d opens only that archive."""
import concurrent.futures
import hashlib
import os
import subprocess
import sys
import tempfile
import time

import lib
from lib import caches, mirrors, nights, privileges, stored

SLOW = True
ARCHIVES_AT_ONCE = 3


def ready(cluster):
    def check():
        for name in cluster.names():
            with lib.Client(cluster, name) as client:
                if client.call("GET", "/health/write", token=False, timeout=3).status != 200:
                    return False
        return True
    return lib.wait_until(check, 60)


def log_in(cluster, credential):
    body = {"auth": {"identity": {"methods": ["application_credential"], "application_credential": {
        "id": credential[0], "secret": credential[1]}}}}
    with lib.Client(cluster, cluster.names()[0]) as client:
        return client.call("POST", stored.V3 + "/auth/tokens", body, token=False).status


def changes(cluster, results, what):
    """Each host takes an image, and serves it."""
    for name in cluster.names():
        with lib.Client(cluster, name, "demo") as client:
            body = lib.Body(1, 100000)
            image = client.create("new").json()["id"]
            results.equal(f"{what}: {name} takes an upload", client.upload(image, body).status, 204)
            results.equal("and serves it", client.download(image)[:2], (200, body.sha256))


def definitions(cluster, results, what):
    """An earlier version stored a namespace of metadata definitions whole. A change stores its entries one by one, and loses none."""
    with lib.Client(cluster, cluster.names()[-1], "admin") as client:
        for space in client.call("GET", stored.NAMESPACE + "?limit=1000").json()["namespaces"]:
            path = f"{stored.NAMESPACE}/{space['namespace']}"
            before = client.call("GET", path).json()
            made = client.call("POST", path + "/objects", {"name": "one more"})
            after = client.call("GET", path).json()
            results.equal(f"{what}: {space['namespace']} takes an object", made.status, 201)
            results.equal("and keeps the others", after, {**before, "objects": [*before.get("objects", []), made.json()]})
            results.equal("which goes again", client.call("DELETE", path + "/objects/one%20more").status, 204)
            results.equal("and leaves what was there", client.call("GET", path).json(), before)


def finds_all(cluster, results, what, expected):
    for host in cluster.names():
        now = stored.read_all(cluster, host)
        for account, before in expected["accounts"].items():
            lost = stored.lost(before, now[account])
            results.check(f"{what}: {account} finds all of it on {host}, {len(before)} answers", before and not lost,
                          "\n".join(lost[:9]))
    results.equal(f"{what}: an application credential works", log_in(cluster, expected["credential"]), 201)


def upload_continues(cluster, results, upload):
    path = f"/v1/uploads/{upload['id']}"
    with lib.Client(cluster, "host1", "demo") as client:
        results.equal("an unfinished upload lacks what it lacked", client.call("GET", path).json().get("missing"), [[0, 0]])
        results.equal("it takes that piece", stored.send_piece(client, upload, 0), 200)
        results.equal("and the seal", client.call("POST", path + "/seal", {}).status, 202)
        lib.wait_for(lambda: client.call("GET", path).json()["state"] != "checking", 60)
        results.equal("and the image has the data", client.download(upload["image"])[:2],
                      (200, hashlib.sha256(stored.pattern(upload["size"])).hexdigest()))


def export_imports(cluster, results, expected):
    code, said = stored.command(cluster, "image", "import", f"{cluster.dir}/export", "--new-id", "--quiet")
    if not results.check("an export imports", code == 0, "" if code == 0 else said):
        return
    copy = {"id": said.split()[-1]}
    before = expected["accounts"]["admin"][f"/v2/images/{expected['exported']}/file"]
    with lib.Client(cluster, "host1") as client:
        results.equal("with its data", client.download(copy["id"])[:2], (200, before["sha256"]))
        results.equal("with its member", len(client.call("GET", f"/v2/images/{copy['id']}/members").json().get("members", [])), 1)


def restore(cluster, results, name, without_data=False):
    cluster.started[-1].terminate()
    cluster.started[-1].wait()
    results.equal("the host is reset", stored.command(cluster, "host", "reset", "--config", cluster.host("host1")["config_file"], "--yes")[0], 0)
    if without_data:
        mirrors.empty(f"{cluster.dir}/host1/data")
    cluster.launch()
    lib.wait_for(lambda: os.path.exists(cluster.host("host1")["admin_socket"]), 30)
    code, said = stored.command(cluster, "restore", f"{cluster.dir}/{name}")
    return results.check(f"{name} is restored", code == 0, "" if code == 0 else said)


def files(results, archive):
    """An upload expires after a day, so the host's clock continues where it was."""
    with stored.Stored(archive, "files") as cluster, tempfile.TemporaryDirectory() as programs:
        expected, present = cluster.answers(), lib.BIN
        stored.live_in_the_past(programs, int(time.time()) - expected["clock"] - 60)
        cluster.launch()
        if results.check("the host with an unfinished upload starts", ready(cluster)):
            upload_continues(cluster, results, expected["upload"])
            export_imports(cluster, results, expected)
        os.environ["TESSERA_BIN"] = lib.BIN = present
        if restore(cluster, results, "plain.backup"):
            listed = {image["id"] for image in cluster.tessera("host1", "image", "list") or []}
            results.check("and has the images", expected["exported"] in listed)
        if restore(cluster, results, "secrets.backup") and ready(cluster):
            cluster.tokens.clear()
            finds_all(cluster, results, "after the restore", expected)
        if results.failed:
            cluster.keep_logs()


def has_copies(cluster, results, what, expected):
    finds_all(cluster, results, what, expected)
    with lib.Client(cluster, "host1") as admin:
        for image in expected.get("snapshots", []):
            results.check("a snapshot still shares its blocks", nights.is_mapped(admin.call, image))
    if "settings_and_pairs" in expected:
        results.equal("its stored settings and pairs of projects are the same",
                      stored.lost(expected["settings_and_pairs"], stored.settings_and_pairs(cluster)), [])
    with lib.Client(cluster, "host1", "demo") as client:
        results.equal("the mirrored image is still read-only", client.delete(expected["mirrored"]).status, 403)
        results.equal("the deleted image is hidden", client.show(expected["deleted"]).status, 404)
        results.equal("it can be undeleted", stored.command(cluster, "image", "undelete", expected["deleted"])[0], 0)
        results.equal("with its data", client.download(expected["deleted"])[1], hashlib.sha256(stored.pattern(stored.DELETED_BYTES)).hexdigest())


def copies(results, archive):
    """The delay of a deletion ends, so the host's clock continues where it was."""
    with stored.Stored(archive, "copies") as cluster, tempfile.TemporaryDirectory() as programs:
        expected, present = cluster.answers(), lib.BIN
        stored.live_in_the_past(programs, int(time.time()) - expected["clock"] - 60)
        cluster.launch()
        if results.check("the host with a deleted and a mirrored image starts", ready(cluster)):
            has_copies(cluster, results, "in its data directory", expected)
        os.environ["TESSERA_BIN"] = lib.BIN = present
        results.equal("its backup directory verifies", stored.command(cluster, "backup", "verify", f"{cluster.dir}/backups")[0], 0)
        if restore(cluster, results, "backups", without_data=True) and results.check("the restored host takes changes", ready(cluster)):
            cluster.tokens.clear()
            has_copies(cluster, results, "from the backup directory", expected)
        if results.failed:
            cluster.keep_logs()


def cache_serves(cluster, results, expected):
    with open(f"{cluster.dir}/cache1/tesserad.conf", encoding="utf-8") as f:
        cache = caches.Cache(cluster, "cache1", **dict(line.strip().split(" = ") for line in f))
    try:
        cache.start()
        results.check("the cache is up without joining again", lib.wait_until(
            lambda: [c["state"] for c in cluster.tessera("host1", "cache", "list")["caches"]] == ["up"] and cache.codes() == [], 60, 0.3))
        with cache.client("demo") as client:
            for image in expected["cached"]:
                before = expected["accounts"]["demo"][f"/v2/images/{image}/file"]
                results.equal("it serves an image that it holds", client.download(image)[:2], (200, before["sha256"]))
        results.equal("and fetches nothing for that", cache.metrics()['tessera_cache_read_bytes_total{from="host"}'], 0)
    finally:
        cache.close()


def disks(cluster, results, expected):
    for name, before in expected["disks"].items():
        lib.wait_for(lambda name=name, before=before: stored.disks_of(cluster, name) == before, 30)
        results.equal(f"{name} has its disks, and each has its chunks", stored.disks_of(cluster, name), before)
    cache_serves(cluster, results, expected)


def situation(results, archive, name):
    what = f"{os.path.basename(archive).removesuffix('.tar.xz')}, {name}"
    with stored.Stored(archive, name) as cluster:
        expected = cluster.answers()
        cluster.launch()
        if not results.check(f"{what}: every host starts", ready(cluster)):
            cluster.keep_logs()
            return
        if "disks" in expected:
            disks(cluster, results, expected)
        finds_all(cluster, results, what, expected)
        changes(cluster, results, what)
        definitions(cluster, results, what)
        if results.failed:
            cluster.keep_logs()


def open_archive(archive):
    results, path = lib.Results(f"stored data of {archive[:-len('.tar.xz')]}"), os.path.join(stored.FOLDER, archive)
    stored.own_network()
    for name in stored.SITUATIONS:
        situation(results, path, name)
    if not archive.startswith("b0d2e58"):  # that release had none of these
        files(results, path)
    if not archive.startswith(("b0d2e58", "2cc6dcd5")):
        situation(results, path, "disks")
    if not archive.startswith(("b0d2e58", "2cc6dcd5", "969bfc7d")):
        copies(results, path)
    return results.close()


def in_process(archive):
    """The stored ports are the same in each archive, so each needs a network of its own."""
    return subprocess.run(["setpriv", "--pdeathsig", "INT", sys.executable, "-u", __file__], env={**os.environ, "VERSION": archive}, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)


def main():
    archives = [name for name in sorted(os.listdir(stored.FOLDER)) if name.endswith(".tar.xz") and name.startswith(os.environ.get("VERSION", ""))]
    assert archives, "no archive has that VERSION"
    if len(archives) == 1:
        return open_archive(archives[0])
    privileges.require("namespaces")
    code = 0
    with concurrent.futures.ThreadPoolExecutor(ARCHIVES_AT_ONCE) as pool:
        for done in pool.map(in_process, archives):
            print(done.stdout, end="", flush=True)
            code = code or done.returncode
    return code


if __name__ == "__main__":
    sys.exit(main())
