"""Many parts write into a host's report, and none may overwrite another's key. Version 0.8.0 wrote its list of refused replicas over
the ability `refusals`, so both must also work beside such a host."""
import collections
import os
import pathlib
import re
import shutil
import subprocess

import lib
from lib import debian, machines, privileges, releases

DATA = {"Content-Type": "application/octet-stream"}


def each_key_has_one_writer(_site, results):
    """Most keys appear only during some fault, so this reads the sources."""
    source, writers = pathlib.Path(lib.ROOT, "src"), collections.defaultdict(set)
    for name, key in re.findall(r'\[((?:ABILITY|VERDICT)_\w+)\] = "(\w+)"', (source / "cluster/members/host_report.c").read_text()):
        writers[key].add(name)
    for path in (path for folder in ("cluster", "host", "daemon") for path in (source / folder).rglob("*.c")):
        text = path.read_text()
        constants = dict(re.findall(r'const char (\w+)\[\] = "(\w+)"', text))
        for body in re.findall(r"(?:json_t \*report[,)][^;{]*|make_report\(struct cluster \*c\)\n)\{.*?\n\}", text, re.S):
            for key in re.findall(r'json_(?:set_\w+|object_set\w*)\(\s*(?:report|r),\s+"?(\w+)', body):
                writers[constants.get(key, key)].add(str(path.relative_to(source)))
    results.equal("the search finds keys of each kind", {"refusals", "deaf", "applied", "held_up", "refused_replicas"} - set(writers), set())
    results.equal("no key has two writers", {key: names for key, names in writers.items() if len(names) > 1}, {})


def check_reason_is_told(results, host):
    image = host.call("POST", "/v2/images", {"disk_format": "qcow2", "container_format": "bare"}).json()["id"]
    results.equal(f"{host.name} refuses data of another format", host.call("PUT", f"/v2/images/{image}/file", bytes(lib.Noise(1, 1000)), DATA).status, 415)
    reason = lib.wait_until(lambda: host.call("GET", f"/v1/images/{image}/about").json().get("upload_failure"), 20)
    results.check("and the image says why", "qcow2" in (reason or ""), str(reason))


def refused_upload_on_two_hosts(site, results):
    for host in site.cluster(2):
        host.settle()
        check_reason_is_told(results, host)


def full_host_under_an_older_leader(site, results):
    """The third replica is planned for a host that is away, and that returns without room for it."""
    privileges.require("mounts")
    older = releases.release("0.8.0")
    calm = {"election_ms": "2s"}
    leader, second, full, spare = (site.machine(**calm) for _ in range(4))
    blobs = full.data / "blobs"
    blobs.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100m,mode=700", "tmpfs", blobs], check=True)
    try:
        leader.start(older).must("cluster", "init")
        second.start(older).join(leader)
        full.start().join(leader)
        leader.settle()
        check_reason_is_told(results, full)
        full.stop()
        image = leader.create("large")
        results.equal("two hosts take an image", leader.call("PUT", f"/v2/images/{image}/file", bytes(lib.Noise(2, 12 * lib.MIB)), DATA).status, 204)
        with open(blobs / "filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(blobs).free - 66 * lib.MIB)
        full.start()
        results.check("the full host lists the replica", lib.wait_until(lambda: leader.hosts()[full.name]["report"].get("refused_replicas"), 60, 0.5))
        results.equal("and keeps the ability", leader.hosts()[full.name]["report"]["refusals"], True)
        spare.start().join(leader)
        results.check("a host with room gets the replica", lib.wait_until(lambda: spare.files() >= leader.files(), 90, 0.5))
        results.check("the older release has led", leader.status()["leader"] in (leader.name, second.name))
    finally:
        full.kill()
        subprocess.run(["umount", blobs], check=True)


if __name__ == "__main__":
    if not privileges.missing("mounts"):
        debian.own_mounts()
    raise SystemExit(machines.run("report_keys", each_key_has_one_writer, refused_upload_on_two_hosts, *([full_host_under_an_older_leader] if lib.LONG else [])))
