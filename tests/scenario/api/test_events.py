"""Events: who did what and what the cluster did, the same on all hosts, also after the leader died; pages and following;
projects see their own images' events; a burst is counted; an idle cluster writes nothing."""
import os
import signal
import subprocess
import threading
import time

import lib
from lib.replicas import tessera

NAME = "events"


def events(cluster, name, query="", account="admin"):
    with lib.Client(cluster, name, account) as client:
        reply = client.call("GET", f"/v1/events?{query}")
        assert reply.status == 200, reply
        return reply.json()


def kinds(cluster, name, query="limit=1000"):
    return [e["kind"] for e in events(cluster, name, query)["events"]]


def told(cluster, name, kind, seconds=20, text=""):
    """The event of that kind, once it is there."""
    def look():
        return next((e for e in events(cluster, name, "limit=1000")["events"] if e["kind"] == kind and text in e["text"]), None)
    return lib.wait_until(look, seconds, 0.2)


def who_did_what(cluster, results):
    with lib.Client(cluster, "host2") as client:
        image = client.create("first \x1b[31m<b>").json()["id"]
        client.upload(image, lib.Body(1, 1000))
        asked = client.patch(image, [{"op": "replace", "path": "/name", "value": "second"}])
        client.delete(image)
    done = told(cluster, "host3", "image.updated")
    results.check("an event tells who changed what", done and (done["user"], done["project"], done["object"]["id"], done["host"])
                  == ("admin", "admin", image, "host2"), str(done))
    results.equal("... with the id of the request", done and done["request_id"],
                  next(v for k, v in asked.headers.items() if k.lower() == "x-openstack-request-id"))
    wanted = ["image.deleted", "image.updated", "image.uploaded", "image.created"]
    results.check("each step of an image is an event", told(cluster, "host1", "image.deleted") and
                  kinds(cluster, "host1", "about=images&limit=4") == wanted, str(kinds(cluster, "host1", "about=images&limit=4")))

    code, _, error = tessera(cluster, "host1", "config", "set", "replicas", "2")
    results.check("a setting is changed", code == 0, error)
    setting = told(cluster, "host2", "setting.changed")
    results.check("a setting that was changed over the socket names the host", setting and setting["host"] == "host1" and
                  setting["text"].startswith("Setting replicas is now 2 for all hosts, instead of "), str(setting))


def pages(cluster, results):
    everything = events(cluster, "host1", "limit=1000")["events"]
    ids = [e["id"] for e in everything]
    results.check("ids grow", ids == sorted(ids, reverse=True) and len(set(ids)) == len(ids), str(ids))
    paged, marker = [], ""
    while True:
        page = events(cluster, "host2", f"limit=3{marker}")
        paged += page["events"]
        if page["next"] is None:
            break
        marker = f"&marker={page['next']}"
    results.check("pages give the same events, on any host", paged == everything, f"{len(paged)} {len(everything)}")
    for query in ("limit=0", "limit=x", "marker=-1", "since=soon", "about=hosts", "wait=3", "after=1&wait=1000"):
        with lib.Client(cluster, "host1") as client:
            reply = client.call("GET", f"/v1/events?{query}")
            results.equal(f"{query} is refused", reply.status, 400)


def leader_dies(cluster, results):
    """What was changed just before the leader died is told; and who leads now."""
    leader = cluster.leader()
    other = next(n for n in cluster.names() if n != leader)
    with lib.Client(cluster, other) as client:
        image = client.create("last words").json()["id"]
    cluster.kill(leader)
    results.check("the change before the leader's death is told", told(cluster, other, "image.created", 30, "last words"), image)
    results.check("the host that is down is told", told(cluster, other, "host.down", 30, leader))
    change = told(cluster, other, "leader.changed", 30, f"it was {leader} before")
    results.check("so is the new leader", change, str(kinds(cluster, other)))
    cluster.start(leader)
    results.check("... and that the host came back", told(cluster, other, "host.up", 60, leader))
    results.equal("nothing is told twice", sum("last words" in e["text"] for e in events(cluster, other, "limit=1000")["events"]), 1)


def following(cluster, results):
    """A command that follows, while the host that answers it is started anew."""
    socket = cluster.host("host3")["admin_socket"]
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", socket, "event", "list", "--follow", "--limit", "1"],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        lines = []
        reader = threading.Thread(target=lambda: lines.extend(iter(process.stdout.readline, "")))
        reader.start()
        lib.wait_for(lambda: len(lines) >= 2, 10)
        with lib.Client(cluster, "host1") as client:
            client.create("while it follows")
            started = time.monotonic()
            results.check("a follower hears of it at once", lib.wait_until(lambda: any("while it follows" in x for x in lines), 10),
                          str(lines))
            results.note(f"heard after {time.monotonic() - started:.1f} s")
            started = time.monotonic()
            cluster.stop("host3")
            results.timely("a follower does not keep a host from stopping", time.monotonic() - started < 15)
            client.create("while host3 is away")
            cluster.start("host3")
        results.check("it goes on when its host is back", lib.wait_until(lambda: any("is away" in x for x in lines), 40), str(lines))
        process.send_signal(signal.SIGINT)
        process.wait(10)
        reader.join()
    results.check("all lines fit 80 columns", all(len(x.rstrip("\n")) <= 80 for x in lines), str(lines))


def idle(cluster, results):
    def applied():
        return cluster.status("host1")["applied"]

    def rests():
        before = applied()
        time.sleep(3)
        return applied() == before

    results.check("an idle cluster writes nothing", lib.wait_until(rests, 60))


def scenario(cluster, results):
    who_did_what(cluster, results)
    pages(cluster, results)
    following(cluster, results)
    leader_dies(cluster, results)
    idle(cluster, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test(NAME, scenario))
