"""Slow disks, clocks that jump, a transfer of leadership that is interrupted, leadership that goes to and fro: what
the cluster does, and what its status says.

The hosts run with a small library preloaded (bent.c) that slows their syncs and bends their wall clock."""
import calendar
import os
import signal
import statistics
import tempfile
import time

import lib
from lib import blame, busy
from lib.bent import DAY_S, bend, preloaded
from lib.membership import codes, does


def latencies(cluster, name, count=12):
    """Seconds that changes through a host took, all of them accepted."""
    took = []
    with lib.Client(cluster, name) as client:
        for _ in range(count):
            began = time.monotonic()
            if client.create("timed", timeout=20).status == 201:
                took.append(time.monotonic() - began)
    return took if len(took) == count else [float("inf")]


def until(cluster, name, wanted, seconds, working=None):
    """Whether status gets there, while changes are made (a disk is only known by what is written to it)."""
    end = time.monotonic() + seconds
    with lib.Client(cluster, working or name) as client:
        while time.monotonic() < end:
            client.create("work", timeout=20)
            if wanted(codes(cluster, name)):
                return True
    return False


def work(cluster, name):
    """For blame.only: changes through a host, as a disk is only known by what is written to it."""
    def change():
        with lib.Client(cluster, name) as client:
            client.create("work", timeout=20)
    return change


def slow_leader(cluster, results):
    leader = cluster.leader()
    others = [name for name in cluster.names() if name != leader]
    before = statistics.median(latencies(cluster, others[0]))
    began = time.monotonic()
    bend(cluster, leader, "sync", 1000)
    moved = until(cluster, others[0], lambda _: cluster.leader([others[0]]) in others, 20)
    results.check("F23 leader's disk slow (1 s a sync): it hands over", moved, f"{time.monotonic() - began:.1f} s")
    led, term = cluster.leader([others[0]]), cluster.status(others[0])["term"]
    after = statistics.median(latencies(cluster, led))
    results.check("F23: changes are fast again", after < max(0.2, 5 * before), f"{before:.3f} s, then {after:.3f} s")
    blame.only(cluster, results, "F23: a slow disk", others, "FSYNC_SLOW", meanwhile=work(cluster, others[0]))
    until(cluster, others[0], lambda _: False, 6)
    status = cluster.status(others[0])
    results.check("F23: no flapping", status["leader"] == led and status["term"] == term,
                  f"{status['leader']} in term {status['term']}")
    bend(cluster, leader, "sync", 0)
    results.check("F23: FSYNC_SLOW goes when the disk is well", until(
        cluster, others[0], lambda c: "FSYNC_SLOW" not in c, 30), str(codes(cluster, others[0])))


def slow_follower(cluster, results):
    leader = cluster.leader()
    slow = next(name for name in cluster.names() if name != leader)
    before, term = statistics.median(latencies(cluster, leader)), cluster.status(leader)["term"]
    bend(cluster, slow, "sync", 3500)
    until(cluster, leader, lambda _: False, 2)
    after = statistics.median(latencies(cluster, leader))
    results.check("F23 a follower's disk slow (3.5 s a sync): changes are as fast as before", after < max(0.2, 5 * before),
                  f"{before:.3f} s, then {after:.3f} s")
    blame.only(cluster, results, "F23: a disk so slow that its host falls behind", [leader], "HOST_SLOW",
               follows={"FSYNC_SLOW": "the disk is why the host is behind"}, meanwhile=work(cluster, leader))
    results.equal("F23: the leader is the same", (cluster.leader(), cluster.status(leader)["term"]), (leader, term))
    bend(cluster, slow, "sync", 0)
    results.check("F23: HOST_SLOW goes when the disk is well", until(
        cluster, leader, lambda c: "HOST_SLOW" not in c, 30), str(codes(cluster, leader)))


def clocks(cluster, results):
    leader = cluster.leader()
    other, third = [name for name in cluster.names() if name != leader]
    with lib.Client(cluster, other) as client:
        image_id = client.create("dated").json()["id"]

        def changed(value):
            reply = client.patch(image_id, [{"op": "replace", "path": "/name", "value": value}])
            return reply.json()["updated_at"] if reply.status == 200 else f"{reply!r}"
        bend(cluster, third, "clock", 300)
        blame.only(cluster, results, "F32 a clock five minutes off", cluster.names(), "CLOCK_SKEW")
        bend(cluster, third, "clock", 0)
        results.check("F32: and no more when it is set", lib.wait_until(
            lambda: "CLOCK_SKEW" not in codes(cluster, other), 10), str(codes(cluster, other)))
        term, endpoint = cluster.status(other)["term"], cluster.status(other)["admin_endpoint"]["epoch"]
        seen = [changed("a")]
        for jump in (DAY_S, -DAY_S, 0):
            bend(cluster, leader, "clock", jump)
            time.sleep(1)
            seen.append(changed(f"jump {jump}"))
        time.sleep(3.5)
        results.check("F32 the leader's clock jumps a day ahead, and back: times of an image never decrease",
                      seen == sorted(seen) and all(len(s) == 20 for s in seen), str(seen))
        status = cluster.status(other)
        results.equal("F32: leader and admin endpoint stay", (status["term"], status["admin_endpoint"]["epoch"]),
                      (term, endpoint))
        one_time(cluster, results, client, third)


def one_time(cluster, results, client, third):
    """All go by the time that most clocks show."""
    leader, token = cluster.leader(), cluster.token(client.name)
    for off, what in ((DAY_S, "a day ahead"), (-3650 * DAY_S, "ten years behind")):
        cluster.stop(third)
        bend(cluster, third, "clock", off)
        cluster.start(third)
        results.check(f"F32 a host starts with a clock {what}: it is up", lib.wait_until(
            lambda: {h["name"]: h["state"] for h in cluster.status(leader)["hosts"]}[third] == "up", 20))
        with lib.Client(cluster, third) as there:
            results.check("F32: it takes tokens that others gave", lib.wait_until(
                lambda there=there: there.call("GET", "/v2/images", token=token).status == 200, 10))
            reply = there.call("POST", "/identity/v3/users", {"user": {"name": f"u{off}", "password": "then"}})
            user = reply.json()["user"]["id"]
            there.call("PATCH", f"/identity/v3/users/{user}", {"user": {"password": "now"}})
        login = {"auth": {"identity": {"methods": ["password"], "password": {"user": {"id": user, "password": "now"}}}}}
        reply = client.call("POST", "/identity/v3/auth/tokens", login, token=False)
        results.check("F32: a password that is changed there is good elsewhere, and so are tokens made with it", reply.status == 201 and
                      client.call("GET", "/identity/v3/auth/tokens", headers={"X-Subject-Token": reply.headers["X-Subject-Token"]}).status == 200,
                      repr(reply))
        bend(cluster, third, "clock", 0)
    bend(cluster, leader, "clock", DAY_S)
    time.sleep(1.5)
    made = client.create("made").json()["created_at"]
    results.check("F32: a leader whose clock is a day ahead gives images the others' time",
                  abs(calendar.timegm(time.strptime(made, "%Y-%m-%dT%H:%M:%SZ")) - time.time()) < 60, made)
    bend(cluster, leader, "clock", 0)
    refused = sum(client.call("GET", "/v2/images", token=token).status != 200 for _ in range(300) if time.sleep(0.005) is None)
    results.equal("F32: when it is set right, the others go on taking tokens", refused, 0)


def asleep(cluster, results):
    """The host with the admin endpoint sleeps, as a machine does: all stands still, its monotonic clock too."""
    holder = cluster.status(cluster.names()[0])["admin_endpoint"]["host"]
    other = next(name for name in cluster.names() if name != holder)
    clients = [lib.Client(cluster, holder) for _ in range(8)]
    for client in clients:
        client.call("GET", "/health/live", token=False)
    held = clients[0].call("GET", "/health/admin", token=False).status
    pid, began = cluster.host(holder)["pid"], time.monotonic()
    lib.pause(pid)
    try:
        for client in clients:  # answered first thing after the sleep
            client.connection.request("GET", "/health/admin")
        moved = lib.wait_until(lambda: cluster.status(other)["admin_endpoint"]["host"] != holder, 30)
        bend(cluster, holder, "asleep", int((time.monotonic() - began) * 1000) - 100)
    finally:
        os.kill(pid, signal.SIGCONT)
    said = [client.connection.getresponse().status for client in clients]
    results.check("a host that held the admin endpoint, slept and woke does not take itself for its holder",
                  held == 200 and moved and set(said) == {503}, f"{held}, then {said}")
    for client in clients:
        client.close()
    results.check("all are up again after the sleep", cluster.await_ready(30) is not None)
    bend(cluster, holder, "asleep", 0)


def interrupted(cluster, results):
    leader = cluster.leader()
    target = next(name for name in cluster.names() if name != leader)
    pid = cluster.host(target)["pid"]
    lib.pause(pid)
    try:
        began = time.monotonic()
        done = does(cluster, leader, "leader", "transfer", target)
        took = time.monotonic() - began
        results.timely("F47 a transfer to a host that is paused fails, within its deadline", took < 3.5, f"{took:.1f} s", right=not done)
        took = max(latencies(cluster, leader, 5))
        results.timely("F47: the old leader works again", took < 2, f"{took:.2f} s", right=cluster.leader([leader]) == leader)
    finally:
        os.kill(pid, signal.SIGCONT)
    results.check("F47: all are up again", cluster.await_ready(20) is not None)


def to_and_fro(cluster, results):
    for n in range(4):
        leader = lib.wait_until(cluster.leader, 10)
        results.check(f"leadership handed over ({n + 1})", lib.wait_until(
            lambda leader=leader: does(cluster, leader, "leader", "transfer"), 10, 0.3))
    blame.only(cluster, results, "F47 more than three changes of leader in ten minutes", cluster.names(), "LEADER_FLAPPING",
               meanwhile=work(cluster, "host1"))  # the disk that was slow is known to be well


def body(cluster, results):
    asleep(cluster, results)
    busy.prefer_hosts(cluster)
    clocks(cluster, results)
    busy.prefer_hosts(cluster)  # one was started again
    slow_leader(cluster, results)
    slow_follower(cluster, results)
    interrupted(cluster, results)
    to_and_fro(cluster, results)


def main():
    name = os.path.basename(__file__)
    with tempfile.TemporaryDirectory(prefix="tessera-bent-") as folder:
        os.environ["LD_PRELOAD"] = preloaded(folder)
        try:
            return lib.run_test(name, body)
        finally:
            del os.environ["LD_PRELOAD"]


if __name__ == "__main__":
    raise SystemExit(main())
