"""Hosts that are to be switched off: emptied while others die, called off, refused; a short stop without repair; what hangs
on a host; hosts that are evened out after one was added."""
import signal
import threading
import time

import lib
from lib import blame, remedy
from lib.replicas import holders, tessera, whole

IMAGES, SIZE = 12, 3 * lib.MIB
REPAIR_AFTER_S = 3


def fill(cluster, name, count=IMAGES):
    with lib.Client(cluster, name) as client:
        images = {client.create(f"image {n}").json()["id"]: lib.Body(2 * n + 1, SIZE + n) for n in range(count)}  # all take the same room
        for image, data in images.items():
            assert client.upload(image, data).status == 204
    return images


def held_by(cluster, asked, host):
    """How many images the host has, by the record."""
    return sum(any(r["host"] == host and r["state"] == "present" for r in row["replicas"])
               for row in cluster.tessera(asked, "replica", "list") or [])


def replicas_at_rest(cluster, name, images):
    """The numbers of replicas that the images have once the hosts have nothing left to do."""
    cluster.settle()
    return {len(holders(cluster, name, i)) for i in images}


def refusals(cluster, results):
    for words, code, text in ((("drain", "nobody", "--yes"), 3, "there is no host named nobody"),
                              (("drain", "host1"), 2, "--yes"),
                              (("host", "maintenance", "nobody", "on"), 3, "there is no host named nobody"),
                              (("host", "maintenance", "host1", "perhaps"), 2, "usage"),
                              (("ok-to-stop", "nobody"), 3, "there is no host named nobody"),
                              (("rebalance", "--plan", "0123", "--yes"), 3, "look at the plan again"),
                              (("rebalance", "--cancel"), 3, "no rebalance is running"),
                              (("config", "set", "replicas", "1"), 3, "less than write_replicas"),
                              (("config", "set", "replicas", "many"), 3, "a whole number from 1 to 16"),
                              (("config", "set", "data_dir", "3"), 3, "cannot be set for the whole cluster"),
                              (("job", "cancel", "drain-99"), 3, "there is no job drain-99"),
                              (("job", "show", "nothing"), 3, "There is no job nothing"),
                              (("job", "pause", "rebalance"), 3, "no rebalance is running"),
                              (("replica", "list", "--host", "nobody"), 3, "No host has that name")):
        got, _, error = tessera(cluster, "host1", *words)
        results.check(f"`{' '.join(words)}` is refused in one clear line", got == code and text in error and
                      (code == 2 or len(error.splitlines()) == 1), f"{got} {error}")


def not_moved(cluster, host):
    """The images of the host that have no fourth replica yet. It may drop the others even during a pause."""
    present = {row["id"]: [r["host"] for r in row["replicas"] if r["state"] == "present"] for row in cluster.tessera(host, "replica", "list")}
    return {image for image, hosts in present.items() if host in hosts and len(hosts) <= 3}


def drains(cluster, results, images):
    """host4 is emptied; meanwhile the leader is killed, and another host after that."""
    code, out, _ = tessera(cluster, "host1", "ok-to-stop", "host4")
    results.check("with three replicas any host may stop", code == 0 and "may be stopped" in out, out)
    results.equal("repair gets a limit", tessera(cluster, "host1", "config", "set", "repair_mib_per_second", "1")[0], 0)
    answer = []
    drain = threading.Thread(target=lambda: answer.extend(tessera(cluster, "host4", "drain", "host4", "--yes", timeout=180)))
    drain.start()
    lib.wait_for(lambda: next(h for h in cluster.status("host4")["hosts"] if h["name"] == "host4").get("drain"), 20)
    job = next(j["id"] for j in cluster.tessera("host4", "job", "list") if j["kind"] == "drain")
    results.equal("a drain is paused", tessera(cluster, "host4", "job", "pause", job)[0], 0)
    leader = cluster.leader()
    if leader != "host4":
        cluster.kill(leader)
        lib.wait_for(lambda: cluster.leader() not in (None, leader), 60)
        cluster.start(leader)
    cluster.await_ready()
    before = not_moved(cluster, "host4")
    shown = cluster.tessera("host4", "job", "show", job)
    results.check("another leader knows it, and who began it", shown["state"] == "paused" and shown["subject"] == "host4" and
                  shown["by"] == "host4" and shown["bytes_total"] > 0, str(shown))
    time.sleep(2)
    results.equal("it moves nothing", (bool(before), before - not_moved(cluster, "host4")), (True, set()))
    results.equal("it goes on", tessera(cluster, "host4", "job", "resume", job)[0], 0)
    drain.join()
    results.check("a drain ends although the leader was killed", answer[0] == 0 and "may be switched off" in answer[1], str(answer))
    results.equal("the limit is lifted", tessera(cluster, "host1", "config", "unset", "repair_mib_per_second")[0], 0)
    results.equal("no image needs the host any more", [i for i in images if len(holders(cluster, "host1", i) - {"host4"}) < 3], [])
    cluster.kill("host4")
    results.check("with the host off, every image is whole", whole(cluster, "host1", images))
    cluster.start("host4")
    results.equal("a drain is called off", tessera(cluster, "host1", "drain", "host4", "--cancel")[0], 0)


def too_few(cluster, results):
    """Of three image hosts one may go, of two none."""
    results.equal("with host4 leaving, host3 may leave too", [
        tessera(cluster, "host1", "drain", h, "--yes")[0] for h in ("host4", "host3")], [0, 0])
    code, _, error = tessera(cluster, "host1", "drain", "host2", "--yes")
    results.check("the last but one may not", code == 3 and "each image needs 2" in error, f"{code} {error}")
    for host in ("host3", "host4"):
        tessera(cluster, "host1", "drain", host, "--cancel")


def maintenance(cluster, results, images):
    results.equal("drains that were called off leave each image with its replicas", replicas_at_rest(cluster, "host1", images), {3})
    holder = cluster.status("host1")["admin_endpoint"]["host"]
    results.equal("maintenance begins", tessera(cluster, "host1", "host", "maintenance", holder, "on")[0], 0)
    results.check("the admin endpoint leaves the host", lib.wait_until(
        lambda: cluster.status("host1")["admin_endpoint"]["host"] != holder, 15))

    def health():
        with lib.Client(cluster, holder) as client:
            return [client.call("GET", f"/health/{p}", token=False).status for p in ("live", "ready", "maintenance")]
    results.check("load balancers are told", lib.wait_until(lambda: health() == [200, 503, 503], 10), str(health()))
    other = next(n for n in cluster.names() if n != holder)
    before = {i: holders(cluster, other, i) for i in images}
    cluster.stop(holder)
    lib.wait_for(lambda: next(h for h in cluster.status(other)["hosts"] if h["name"] == holder)["state"] == "down", 60, 0.2)
    time.sleep(REPAIR_AFTER_S)
    cluster.settle()
    results.equal("nothing is repaired meanwhile", {i: holders(cluster, other, i) for i in images}, before)
    cluster.start(holder)
    blame.only(cluster, results, "a maintenance that somebody forgot", [other], "MAINTENANCE_LONG")
    remedy.mend(cluster, results, "MAINTENANCE_LONG", other, HOST=holder)
    results.check("and load balancers hear of it", lib.wait_until(lambda: health() == [200, 200, 200], 20), str(health()))


def evens(cluster, results):
    """An empty host, as after one was added."""
    results.equal("host4 is drained", tessera(cluster, "host1", "drain", "host4", "--yes")[0], 0)
    cluster.settle()
    results.equal("its own replicas go when others have them", held_by(cluster, "host1", "host4"), 0)
    results.equal("it stays", tessera(cluster, "host1", "drain", "host4", "--cancel")[0], 0)
    total = sum(held_by(cluster, "host1", n) for n in cluster.names())
    tessera(cluster, "host1", "host", "maintenance", "host4", "on")
    code, out, _ = tessera(cluster, "host1", "rebalance", "--dry-run")
    results.check("the plan names a host that it leaves out", code == 0 and "host4 is left out, because it is in maintenance" in out, out)
    tessera(cluster, "host1", "host", "maintenance", "host4", "off")
    cluster.settle()
    plan = cluster.tessera("host1", "rebalance", "--dry-run")
    before = {h["host"]: h["bytes_before"] for h in plan["hosts"]}
    results.equal("the plan says which hosts have data", {name: size > 0 for name, size in before.items()},
                  {"host1": True, "host2": True, "host3": True, "host4": False})
    code, out, error = tessera(cluster, "host1", "rebalance", "--yes", timeout=180)
    results.check("hosts are evened out", code == 0, f"{code} {out} {error}")
    cluster.settle()
    counts = [held_by(cluster, "host1", n) for n in cluster.names()]
    results.equal("no surplus replica is left", sum(counts), total)
    results.check("each has about its share", max(counts) - min(counts) <= 2, str(counts))
    code, _, error = tessera(cluster, "host1", "rebalance", "--plan", plan["version"], "--yes")
    results.check("the same plan is not run twice", code == 3 and "look at the plan again" in error, f"{code} {error}")


def body(cluster, results):
    images = fill(cluster, "host1")
    cluster.settle()
    refusals(cluster, results)
    drains(cluster, results, images)
    too_few(cluster, results)
    maintenance(cluster, results, images)
    evens(cluster, results)


if __name__ == "__main__":
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    raise SystemExit(lib.run_test("drain", body, hosts=4, settings={"repair_after_ms": REPAIR_AFTER_S * 1000}))
