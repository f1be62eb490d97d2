"""docs/recovery.md: after `tesserad --recover`, a host that has committed nothing since rejoins by itself. Any other one says so and
deletes nothing."""
import json
import time

import lib
from lib import machines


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


if __name__ == "__main__":
    raise SystemExit(machines.run("recover", hosts_rejoin, hosts_are_ahead, both_sides))
