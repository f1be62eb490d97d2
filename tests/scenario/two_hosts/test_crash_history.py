"""After a takeover, the events and the status tell what happened: one crash, one takeover and one return."""
import datetime
import time

import lib
from lib import machines
from lib.pairs import in_step

DOWN_S = 8
STORY = ("host.down", "host.up", "host.joined", "cluster.taken_over", "cluster.recovered")


def seconds(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def events(host, after=0):
    """The oldest first."""
    return sorted((e for e in host.call("GET", "/v1/events?limit=200").json()["events"] if e["id"] > after), key=lambda e: e["id"])


def story(host, after):
    return [(e["kind"], e["object"]["name"]) for e in events(host, after) if e["kind"] in STORY]


def crash(site):
    """Returns the dead host, the other one, and the id of the last event before the crash."""
    dead, survivor = site.cluster(2, down_ms=f"{DOWN_S}s")
    in_step(dead, survivor)
    lib.wait_for(lambda: ("host.joined", "host2") in story(survivor, 0), 30, 0.2)
    before = events(survivor)[-1]["id"]
    dead.kill()
    return dead, survivor, before


def check_return(results, dead, survivor, before, kind):
    told = [("host.down", dead.name), (kind, survivor.name)]
    lib.wait_at_most(lambda: len(story(survivor, before)) >= len(told), 30, 0.2)
    results.equal("the events have the crash, and what was done", story(survivor, before), told)
    time.sleep(DOWN_S + 1)  # the new leader now counts it as silent, too
    dead.start()
    results.check("the host returns", in_step(survivor, dead))
    told.append(("host.joined", dead.name))
    for host in (survivor, dead):
        lib.wait_at_most(lambda host=host: len(story(host, before)) >= len(told), 30, 0.2)
        results.equal(f"for {host.name}, the return is no second failure", story(host, before), told)
    results.check("a host that is up has no last answer", "last_answer" not in survivor.hosts()[dead.name])


def takeover(site, results):
    dead, survivor, before = crash(site)
    died = time.time()
    time.sleep(DOWN_S)
    last_answer = lib.wait_until(lambda: survivor.hosts()[dead.name].get("last_answer"), 30, 0.2)
    results.timely("without a quorum, the status has the time of the crash", seconds(last_answer) > died - 4, last_answer,
                   right=seconds(last_answer) <= died)
    lib.wait_for(lambda: survivor.command("cluster", "takeover", "--yes")[0] == 0, 90, 1)
    survivor.ready()
    results.equal("the takeover does not change it", survivor.hosts()[dead.name].get("last_answer"), last_answer)
    results.check("the command shows it", "Last answer" in survivor.must("host", "show", dead.name))
    check_return(results, dead, survivor, before, "cluster.taken_over")


def forced_recovery(site, results):
    dead, survivor, before = crash(site)
    survivor.stop().recover().start().ready()
    check_return(results, dead, survivor, before, "cluster.recovered")


if __name__ == "__main__":
    raise SystemExit(machines.run("crash_history", takeover, forced_recovery))
