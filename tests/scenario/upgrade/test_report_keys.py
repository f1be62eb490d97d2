"""Many parts write into a host's report, and none may overwrite another's key."""
import collections
import pathlib
import re

import lib
from lib import machines

DATA = {"Content-Type": "application/octet-stream"}


def each_key_has_one_writer(_site, results):
    """Most keys appear only during some fault, so this reads the sources."""
    source, writers = pathlib.Path(lib.ROOT, "src"), collections.defaultdict(set)
    for name, key in re.findall(r'\[(VERDICT_\w+)\] = "(\w+)"', (source / "cluster/members/host_report.c").read_text()):
        writers[key].add(name)
    for path in (path for folder in ("cluster", "host", "daemon") for path in (source / folder).rglob("*.c")):
        text = path.read_text()
        constants = dict(re.findall(r'const char (\w+)\[\] = "(\w+)"', text))
        for body in re.findall(r"(?:json_t \*report[,)][^;{]*|make_report\(struct cluster \*c\)\n)\{.*?\n\}", text, re.S):
            for key in re.findall(r'json_(?:set_\w+|object_set\w*)\(\s*(?:report|r),\s+"?(\w+)', body):
                writers[constants.get(key, key)].add(str(path.relative_to(source)))
    results.equal("the search finds keys of each kind", {"deaf", "applied", "held_up", "refused_replicas"} - set(writers), set())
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


if __name__ == "__main__":
    raise SystemExit(machines.run("report_keys", each_key_has_one_writer, refused_upload_on_two_hosts))
