"""docs/backup.md: the status says what a backup lacks, and retention goes on without costing the library."""
import json
import os
import pathlib
import re
import subprocess

import lib
from lib import machines, remedy


def prepare(site, host):
    folder = pathlib.Path(site.dir, "backups")
    host.must("backup", "create", folder, "--data", "--init")
    return folder


def unprotected(host, kind="backup"):
    return {count["reason"]: count["images"] for run in host.status()["runs"] if run["kind"] == kind for count in run["unprotected"]}


def listed(host, path):
    return {image["id"]: image for image in json.loads(host.must("backup", "images", path, "-o", "json"))["images"]}


def backup_line(host):
    return next(item for item in host.status()["setup"] if item["item"] == "backup")


def counts(site, results):
    host, = site.cluster(1)
    host.upload(1)
    folder = prepare(site, host)
    results.equal("a new backup protects every image", host.status()["runs"][0]["unprotected_images"], 0)
    for seed, (field, value) in enumerate((("os_hidden", True), ("visibility", "community"), ("visibility", "private"))):
        host.call("PATCH", f"/v2/images/{host.upload(seed)[0]}", json.dumps([{"op": "add", "path": f"/{field}", "value": value}]).encode(),
                  {"Content-Type": "application/openstack-images-v2.1-json-patch"})
    results.equal("later images are counted", unprotected(host), {"newer": 3})
    results.check("without a warning", "IMAGES_UNPROTECTED" not in host.warnings())
    host.must("backup", "create", folder, "--data")
    results.equal("until the next run", unprotected(host), {})
    said = host.must("backup", "create", f"{folder}.plain", "--keep-daily", "2", "--every", "24h")
    results.check("a backup without data says so", "without image data" in said, said)
    results.equal("and so does the status", unprotected(host), {"no_data": 4})
    results.equal("backups know all fields of a run", re.findall(r"\brun\.\w+", host.log()), [])
    host.must("backup", "create", folder, "--data", "--every", "24h")
    facts = next(run["facts"] for run in host.status()["runs"] if run["subject"] == str(folder))
    results.check("a schedule of cron needs no timer", backup_line(host)["done"])
    host.call("POST", "/v1/runs", {"kind": "backup", "subject": str(folder), "outcome": "good", "every_ms": 86_400_000, "facts": {**facts, "by_timer": 1}})
    results.check("one of the packaged timer is lost if the host has none", lib.wait_until(lambda: "lost its schedule" in backup_line(host)["text"], 30))


def verification(site, results):
    host, = site.cluster(1)
    host.must("project", "create", "web")
    project, = host.call("GET", "/identity/v3/projects?name=web").json()["projects"]
    empty = host.call("POST", "/v2/images", {"owner": project["id"]}).json()["id"]
    image, _ = host.upload(1)
    folder = prepare(site, host)
    results.equal("the list names owners", listed(host, folder)[empty]["owner_name"], "web")
    results.equal("and says whose data is there", {id_: one["data"] for id_, one in listed(host, folder).items()}, {empty: "none", image: "present"})
    results.equal("a backup without data has none", listed(host, host.backup("plain"))[image]["data"], "none")
    host.command("backup", "verify", f"{folder}-typo")
    results.check("another directory does not concern the status", "RUN_FAILED" not in host.warnings())
    next(folder.glob("chunks/*/*")).write_bytes(b"rotten")
    host.command("backup", "verify", folder)
    results.check("a failed verification reaches the status", "1 of 1 backups" in host.warns("RUN_FAILED"))
    results.equal("with the number of images", unprotected(host, "verify"), {"damaged": 1})
    results.equal("the list shows which", listed(host, folder)[image]["data"], "lacking")
    results.equal("nothing is pruned without a complete backup", host.command("backup", "prune", folder, "--keep", "1")[0], 1)
    host.must("backup", "create", folder, "--data")
    host.must("backup", "verify", folder, "--quick")
    results.check("neither a backup nor a quick look ends the warning", "RUN_FAILED" in host.warnings())
    host.must("backup", "verify", folder)
    results.check("a full verification does", "RUN_FAILED" not in host.warnings())
    host.kill()
    results.equal("a scheduled one works without the cluster", host.command("backup", "verify", folder, "--every", "7d")[0], 0)


def mass_deletion(site, results):
    host, = site.cluster(1)
    images = [host.upload(seed)[0] for seed in range(5)]
    folder = prepare(site, host)
    nightly = ("backup", "create", folder, "--data", "--keep", "1")
    host.must("backup", "create", folder, "--data")
    first, last = sorted(folder.glob("*.backup"))
    results.check("a dry run names what would go", f"would delete {first.name}" in host.must("backup", "prune", folder, "--keep", "1", "--dry-run"))
    results.check("and leaves it", first.exists())
    for image in images[1:]:
        host.call("DELETE", f"/v2/images/{image}")
    results.check("the run names the last backup of most images", last.name in host.must(*nightly))
    results.check("the one before it is gone", not first.exists())
    results.check("the status names it too", last.name in host.warns("IMAGES_UNPROTECTED"))
    host.must("backup", "prune", folder, "--keep", "1")
    results.equal("its images have their data", [listed(host, last)[image]["data"] for image in images], ["present"] * 5)
    asked = remedy.on_terminal(site, site.machine().start().name, "restore", folder, answer=b"n\n")
    results.check("a restore offers it", asked.returncode == 3 and f"{last}  5 images" in asked.stderr, asked.stderr)
    for seed in range(5, 9):
        host.upload(seed)
    results.check("as many new images do not replace them", last.name in host.must(*nightly))
    last.unlink()
    host.must(*nightly)
    results.check("deleting it ends the warning", "IMAGES_UNPROTECTED" not in host.warnings())


def takeover(site, results):
    one, two = site.cluster(2)
    one.upload(1)
    folder = prepare(site, one)
    before, = folder.glob("*.backup")
    two.kill()
    lib.wait_for(lambda: one.command("cluster", "takeover", "--yes")[0] == 0, 60, 1)
    lib.wait_for(lambda: one.generation().get("id") and one.ready(), 60, 0.2)
    one.must("backup", "create", folder, "--data", "--keep", "1")
    results.check("backups from before a lossless takeover rotate", not before.exists())


def blocked_on_smb(trace):
    """The files that were read or written while another descriptor had locked their data (flock(2), "CIFS details")."""
    locked, blocked = {}, set()
    for call, fd, path, rest in re.findall(r"(\w+)\((\d+)<([^>]*)>(.*)", trace):
        if call == "close" or "LOCK_UN" in rest:
            locked.pop(fd, None)
        elif "LOCK_EX" in rest or re.search(r"SETLK.*l_start=0,", rest):
            locked[fd] = path
        elif call not in ("flock", "fcntl") and fd not in locked and path in locked.values():
            blocked.add(path)
    return blocked


def mandatory_locks(site, results):
    host, = site.cluster(1)
    image, _ = host.upload(1)
    trace = pathlib.Path(site.dir, "trace")
    results.equal("the check finds a blocked read", blocked_on_smb("flock(3</a>, LOCK_EX)\nread(4</a>, "), {"/a"})
    for command in ("backup create plain", "backup create all --data --init", f"backup extract all {image} one", f"image export {image} two"):
        subprocess.run(["strace", "-fy", "-s0", "-e", "trace=flock,fcntl,close,read,pread64,write,pwrite64", "-o", trace, os.path.join(lib.BIN, "tessera"),
                        "--socket", host.socket, *command.split()], cwd=site.dir, env={"ASAN_OPTIONS": "detect_leaks=0"}, capture_output=True, timeout=120, check=True)
        results.equal(f"`{command}` is not blocked by its own locks", blocked_on_smb(trace.read_text(encoding="utf-8")), set())


if __name__ == "__main__":
    raise SystemExit(machines.run("backup_status", counts, verification, mass_deletion, takeover, mandatory_locks))
