"""A cluster of the previous release is upgraded host by host under load, and goes back in the same way, with two hosts and with three.
No request through the other hosts fails, all hosts apply the log to the same result, and all data is whole."""
import contextlib
import os
import subprocess

import lib
from lib.releases import PREVIOUS, release
from lib.workload import Load

LONG_ONLY = True
ALONE = True
DEFINITIONS = "/v2/metadefs/namespaces"


def replace_program(cluster, load, name, programs):
    """Stops a host, and starts it again with other programs."""
    lib.wait_for(lambda: cluster.run_tessera(name, "ok-to-stop", name).returncode == 0, 60, 0.3)
    load.stopping.add(name)
    cluster.stop(name)
    os.environ["TESSERA_BIN"] = programs
    cluster.start(name)
    ready = cluster.await_ready(60)
    load.stopping.discard(name)
    runs = os.path.dirname(os.readlink(f"/proc/{cluster.host(name)['pid']}/exe"))
    return ready is not None and os.path.samefile(runs, programs)


def all_up(cluster):
    """A host that was restarted a moment ago is down for the others until they hear of it."""
    found = [cluster.status(n) for n in cluster.names()]
    return all(s and all(w["code"] != "HOST_DOWN" for w in s["warnings"]) for s in found)


def versions_apart(cluster):
    """What a host says of itself and of the others that only a different result of the log explains."""
    lib.wait_for(lambda: all_up(cluster), 20)
    return [w["code"] for n in cluster.names() for w in (cluster.status(n) or {"warnings": [{"code": "no status"}]})["warnings"]
            if w["code"] in ("no status", "STATE_DIVERGED", "STATE_DAMAGED", "LOG_DAMAGED", "DATA_LOST", "HOST_DOWN")]


def whole(cluster, results, when, uploads):
    """Every host gives the same bytes of every upload."""
    bad = []
    for name in cluster.names():
        with lib.Client(cluster, name) as client:
            bad += [(name, image) for image, sent in uploads if client.download(image)[:2] != (200, sent.sha256)]
    results.equal(f"{when}: {len(uploads)} uploads are whole on every host", bad, [])


def definitions(cluster, results, when):
    """Each host adds a tag to the namespace that the old release made, and all show the same."""
    path, found = f"{DEFINITIONS}/Upgraded", []
    for name in cluster.names():
        with lib.Client(cluster, name, "admin") as client:
            reply = client.call("POST", f"{path}/tags/{when.replace(' ', '-')}-{name}")
            results.equal(f"{when}: {name} answers a new tag", reply.status, 201)
    with_tags = max(cluster.status(n)["applied"] for n in cluster.names())  # the load goes on, so the hosts are seldom level
    lib.wait_for(lambda: all(cluster.status(n)["applied"] >= with_tags for n in cluster.names()), 10)
    for name in cluster.names():
        with lib.Client(cluster, name, "admin") as client:
            found.append(client.call("GET", path).json())
    results.check(f"{when}: all show the same", all(f == found[0] for f in found), str(found))
    return found[0]


def body(cluster, results):
    with lib.Client(cluster, "host1") as client:
        image = (client.create("before").json()["id"], lib.Body(5, 9 * lib.MIB))
        results.equal("an upload to the old release", client.upload(image[0], image[1]).status, 204)
        space = {"namespace": "Upgraded", "objects": [{"name": "kept"}]}
    with lib.Client(cluster, "host1", "admin") as client:
        results.equal("metadata definitions of the old release", client.call("POST", DEFINITIONS, space).status, 201)
    cluster.settle()
    with contextlib.closing(Load(cluster, image)) as load:
        for name in cluster.names():
            results.check(f"{name} is upgraded", replace_program(cluster, load, name, lib.BIN))
            results.equal("and all hosts agree", versions_apart(cluster), [])
            shown = definitions(cluster, results, f"with a new {name}")
        results.equal("no tag is lost", len(shown["tags"]), cluster.count ** 2)
        results.equal("and no object", [o["name"] for o in shown["objects"]], ["kept"])
        results.check("host2 goes back to the old release", replace_program(cluster, load, "host2", release()))
        results.equal("and all hosts agree again", versions_apart(cluster), [])
        config = cluster.host("host1")["config_file"]
        results.check("an operator learns that it is older", lib.wait_until(lambda: f"host host2 runs version {PREVIOUS}" in subprocess.run(
            [os.path.join(lib.BIN, "tessera"), "doctor", "--config", config], stdout=subprocess.PIPE, text=True, check=False).stdout, 20))
        results.check("and forward again", replace_program(cluster, load, "host2", lib.BIN))
        for name in cluster.names():
            results.check(f"{name} goes back for good", replace_program(cluster, load, name, release()))
    results.check("the clients have uploaded meanwhile", load.done)
    results.equal("no request through the other hosts failed", load.errors[:5], [])
    results.equal("and all hosts agree at the end", versions_apart(cluster), [])
    whole(cluster, results, "after the upgrade", [image, *load.done[-50:]])


def upgrade(hosts):
    os.environ["TESSERA_BIN"] = release()
    return lib.run_test(f"upgrade of {hosts} hosts", body, hosts=hosts)


if __name__ == "__main__":
    raise SystemExit(max(upgrade(hosts) for hosts in (2, 3)))
