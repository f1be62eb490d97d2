"""docs/recovery.md: after `tesserad --recover`, a host that has committed nothing since rejoins by itself. Any other one says so and
deletes nothing. With LONG=1, the first release works beside a recovered and a restored host."""
import json
import os
import subprocess
import time

import lib
from lib import machines
from lib.releases import release

VERSION = 76


def rejoined(*hosts):
    return machines.await_voters(*hosts) and len({host.generation().get("id") for host in hosts} - {None}) == 1


def hosts_rejoin(site, results):
    """host2 misses no recovery, and host3 two."""
    one, two, three = site.cluster(3)
    image = one.upload(1)
    machines.await_voters(one, two, three)
    for host in (three, two, one):
        host.kill()
    one.recover().start().ready()
    results.check("the recovered host says for whom it waits", "host2, host3" in one.warns("NEW_GENERATION"), str(one.warnings()))
    first, later = one.generation().get("id"), one.upload(2)
    two.start()
    results.check("a host that has committed nothing since rejoins by itself", rejoined(one, two))
    one.kill(), two.kill()
    two.recover().start().ready()
    results.equal("a second recovery descends from the first", two.generation().get("parent"), first or "none")
    three.start(), one.start()
    results.check("hosts of both earlier generations rejoin", rejoined(one, two, three))
    results.check("the cluster is healthy, and blames no disk", lib.wait_until(lambda: not three.warnings(), 20, 0.2), str(three.warnings()))
    results.check("all images are there", three.serves(image) and three.serves(later))


def hosts_are_ahead(site, results):
    """host1 is recovered although the others went on without it."""
    one, two, three = site.cluster(3)
    one.stop()
    two.ready()
    image = lib.wait_until(lambda: two.status()["leader"] != "host1" and two.upload(1), 30, 0.2)
    two.kill(), three.kill()
    files = two.files()
    one.recover().start().ready()
    two.start()
    results.check("a host with later changes says so", "does not rejoin" in two.warns("GENERATION_SPLIT"), str(two.warnings()))
    results.check("and so does the recovered one", "host2 still runs" in one.warns("GENERATION_SPLIT"), str(one.warnings()))
    three.start()
    results.check("it keeps its state and its data", two.ready() and two.serves(image) and not (two.data / "damaged").exists())
    two.reset().start()
    lib.wait_for(lambda: one.hosts()["host2"]["state"] == "down", 30, 0.2)
    two.join(one)
    two.stop().start().ready()
    time.sleep(1.5)  # the first pass of its replicator
    results.equal("after a join it keeps the data that the recovered log lacks", two.files(), files)


def both_sides(site, results):
    one, two = site.cluster(2)
    one.kill(), two.kill()
    one.recover().start().ready()
    mine = one.upload(1)
    one.kill()
    two.recover().start().ready()
    theirs = two.upload(2)
    one.start()
    results.check("two hosts that were both recovered say so when they meet",
                  all("independently" in host.warns("GENERATION_SPLIT") for host in (one, two)), str(one.warnings()))
    results.check("each keeps its own images", one.serves(mine) and two.serves(theirs))
    two.kill()
    lineage = json.loads((two.data / "host.json").read_text(encoding="utf-8"))["lineage"]
    lineage["generations"][0].update(parent=one.generation()["id"], index=1 << 40, term=1 << 40)
    statement = json.dumps({"cluster_id": one.status()["cluster_id"], "name": "host2", "lineage": lineage})
    results.equal("a statement without the cluster's key is refused, and so is nonsense",
                  [one.call("POST", "/v1/generation", body).status for body in ({"statement": statement, "mac": "00" * 32}, {})], [403, 403])
    results.check("the warning ends when the other host is off", lib.wait_until(lambda: "GENERATION_SPLIT" not in one.warnings(), 20, 0.2))


def older_release(site, results):
    programs = release("0.2.0")
    one, two, three = site.cluster(3, programs)
    three.stop().start()
    results.check("a cluster that was never restored mixes releases", machines.await_voters(one, two, three))
    backup, term = three.backup("backup", "--with-secrets"), one.status()["term"]
    spare, joiner = site.machine().start(), site.machine().start(programs)
    spare.must("restore", backup)
    time.sleep(3)
    results.equal("it does not notice a restored spare", (one.status()["term"], one.warnings()), (term, {}))
    code, said = joiner.command("cluster", "join", spare.must("cluster", "token", "create"))
    results.check("the older release cannot join the spare", code != 0 and "upgrade it first" in said, said)
    joiner.kill().start().join(spare)
    three.stop().start(programs)
    results.check("a host of the first generation can go back", machines.await_voters(one, two, three))
    drilled = site.machine().start()
    drilled.must("restore", backup, "--drill")
    drilled.upload(1)
    code, said = drilled.reset().start().command("cluster", "join", one.must("cluster", "token", "create"))
    results.check("older hosts do not admit images that they would delete", code != 0 and "upgrade the cluster first" in said, said)
    for host in (one, two, three):
        host.kill()
    one.recover().start().ready()
    two.start()
    results.check("a host rejoins once it is upgraded", rejoined(one, two))
    for what, host in (("restored", spare), ("joined", joiner), ("recovered", one), ("rejoined", two)):
        done = subprocess.run([os.path.join(programs, "tesserad"), "--config", host.kill().config], stderr=subprocess.DEVNULL, timeout=60,
                              check=False)
        results.equal(f"the older release refuses the data_dir of a {what} host", done.returncode, VERSION)


def admitted_among_older_hosts(site, results):
    """host3 runs the new release and makes the tokens, while it leads and while an older host does."""
    one, _, three = hosts = site.cluster(3, release("0.2.0"), replicas=1, write_replicas=1)
    machines.await_voters(*hosts[:2], three.stop().start())
    backup = three.backup("backup", "--with-secrets")
    for seed, leader in enumerate((three, one)):
        lib.wait_for(lambda: three.status()["leader"] == leader.name or three.command("leader", "transfer", leader.name)[0] == 0, 30, 0.2)
        spare = site.machine(replicas=1, write_replicas=1).start()
        spare.must("restore", backup)
        image, files = spare.upload(seed), spare.files()
        said = spare.reset().start().join(three)
        results.check(f"{leader.name} leads: a restored host is admitted, and told of its data", "The hosts keep such data" in said, said)
        for programs in (lib.BIN, release("0.2.0"), lib.BIN):
            spare.stop().start(programs).ready()
            time.sleep(2)  # the first pass of its replicator
            results.check(f"its data stays with {'the new' if programs == lib.BIN else 'the older'} release", files and files <= spare.files())
        own = spare.upload(10 + seed)
        files = spare.files()
        spare.reset().start()
        lib.wait_for(lambda: three.hosts()[spare.name]["state"] == "down", 30, 0.2)
        spare.join(three)
        time.sleep(2)
        results.check("after a reset it joins again, with the only replica of an image", one.serves(own) and files <= spare.files())
        for host in hosts[:2] if leader is one else ():
            host.stop().start().ready()
    three.must("orphans", "--recover")
    results.check("after the upgrade the data is an image again", any(
        one.call("GET", f"/v2/images/{found['id']}/file").data == image[1] for found in one.call("GET", "/v2/images").json()["images"]))


if __name__ == "__main__":
    raise SystemExit(machines.run("recover", hosts_rejoin, hosts_are_ahead, both_sides, *([older_release, admitted_among_older_hosts] if lib.LONG else [])))
