"""docs/recovery.md: hosts that have a quorum of their own after `tesserad --recover` on another one. They rejoin if that loses no user's
change, and never follow a clone. LONG=1 adds a witness, five hosts, and a change that is pending.

usage: tests/scenario/run recover_majority -- [STORY...]"""
import concurrent.futures
import json
import signal
import sys
import time

import lib
from lib import machines, remedy
from lib.snapshots import clone_of

SLOW_ELECTIONS = {"election_ms": "3s", "suspect_ms": "8s", "down_ms": "12s"}


def rejoined(*hosts):
    return lib.wait_until(lambda: all(host.generation().get("id") for host in hosts), 60, 0.3) and machines.await_voters(*hosts)


def stay(*hosts, because):
    return all(lib.wait_until(lambda host=host: because in host.warnings().get("GENERATION_SPLIT", ""), 40, 0.3) and
               not host.generation().get("id") for host in hosts)


def idle_cluster(site, count, **settings):
    hosts = site.cluster(count, **settings)
    hosts[0].upload(1)
    hosts[0].settle()
    machines.await_voters(*hosts)
    return hosts


def recovered_and_cut_off(site, count=3, **settings):
    """(the other hosts, which are off; the recovered one, which is paused; an image that only it has; its advice)"""
    *others, last = hosts = idle_cluster(site, count, **settings)
    for host in hosts:
        host.kill()
    last.recover().start().ready()
    image, advice = last.upload(2), remedy.of(site, last.name, "NEW_GENERATION")
    lib.pause(last.process.pid)
    return others, last, image, advice


def start_together(*hosts):
    for host in hosts:
        host.start()
    lib.wait_for(lambda: all(host.status().get("ready") for host in hosts), 60, 0.2)


def return_together(site, results, **layout):
    others, last, image, advice = recovered_and_cut_off(site, **layout)
    results.check("the advice says what to do first", advice.startswith("First make sure") and "one at a time" in advice, advice)
    start_together(*others)
    last.process.send_signal(signal.SIGCONT)
    results.check("hosts that have only elected a leader rejoin", rejoined(*others, last), str(others[0].warnings()))
    results.check("and serve the recovered host's image", all(host.serves(image) for host in others))


def changed_meanwhile(site, results):
    (one, two), last, _, _ = recovered_and_cut_off(site)
    start_together(one, two)
    image = one.create("later")
    last.process.send_signal(signal.SIGCONT)
    results.check("hosts with a user's change stay and warn", stay(one, two, because="may have changes"), str(one.warnings()))
    results.equal("they still have it, and accept changes", two.call("PUT", f"/v2/images/{image}/tags/a").status, 204)


def pending_change(site, results):
    """The leader has stored a change that its follower has never got."""
    others, last, _, _ = recovered_and_cut_off(site, **SLOW_ELECTIONS)
    start_together(*others)
    follower, leader = sorted(others, key=lambda host: host.name == host.status()["leader"])
    lib.pause(follower.process.pid)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(leader.create, "pending-change")
        lib.wait_for(lambda: any(b"pending-change" in path.read_bytes() for path in (leader.data / "raft").rglob("*") if path.is_file()), 30, 0.3)
        follower.kill()
        last.process.send_signal(signal.SIGCONT)
        results.check("the host with the pending change stays", stay(leader, because="may have changes"), str(leader.warnings()))
    results.check("the other one does not leave it alone", stay(follower.start(), because="may have changes"), str(follower.warnings()))
    results.equal("and the change takes effect", len(follower.call("GET", "/v2/images?name=pending-change").json()["images"]), 1)


def only_cut_off(site, results):
    """The two hosts have run all the time, and last heard the third one before its recovery."""
    one, two, three = idle_cluster(site, 3)
    three.kill()
    lib.wait_for(lambda: one.hosts()[three.name]["state"] == "down", 60, 0.3)
    results.check("they rejoin", rejoined(one, two, three.recover().start()), str(one.warnings()))


def drill_on_a_clone(site, results, count=3):
    *others, original = hosts = idle_cluster(site, count)
    clone = clone_of(original).recover().start()
    results.check("an idle cluster does not follow a clone", stay(*others, because="a copy"), str(others[0].warnings()))
    results.check("and keeps its voters", machines.await_voters(*hosts))
    for host in hosts:
        host.kill()
    for host in others:
        host.start()
    results.check("nor after a restart without the original", stay(*others, because="does not rejoin"), str(others[0].warnings()))
    original.start()
    results.check("it has an admin endpoint", lib.wait_until(lambda: any(host.call("GET", "/health/admin").status == 200 for host in hosts), 30, 0.2))
    clone.kill()


def drill_beside_two_hosts(site, results):
    drill_on_a_clone(site, results, 2)


def clone_calls_late(site, results):
    """The original has died, and the others have restarted, before they first hear of the clone."""
    one, two, three = idle_cluster(site, 3)
    clone = clone_of(three).recover()
    time.sleep(4)  # the original runs on
    three.kill()
    lib.wait_for(lambda: one.hosts()[three.name]["state"] == "down", 60, 0.3)
    start_together(one.kill(), two.kill())
    clone.start()
    results.check("they remember that the original ran after the recovery", stay(one, two, because="a copy"), str(one.warnings()))


def clone_calls_one_of_two_late(site, results):
    one, two = idle_cluster(site, 2)
    clone = clone_of(two).recover()
    time.sleep(4)  # the original runs on
    two.kill()
    clone.start()
    results.check("the survivor does not follow", stay(one, because="a copy"), str(one.warnings()))
    results.check("and goes on with the original", machines.await_voters(one, two.start()))


def recovered_with_a_late_clock(site, results):
    """The clock is behind the time that the host has stored, and is set before the others are met."""
    one, two, three = idle_cluster(site, 3)
    early_us = time.time_ns() // 1000
    time.sleep(4)  # it answers the others after that date
    times, identity = three.kill().data / "hosts.json", three.data / "host.json"
    stored = times.read_text(encoding="utf-8")
    times.write_text(json.dumps({**json.loads(stored), "agreed_s": int(time.time()) + 3600}), encoding="utf-8")
    three.recover()
    times.write_text(stored, encoding="utf-8")
    record = json.loads(identity.read_text(encoding="utf-8"))
    record["lineage"]["generations"][0]["at"] = early_us
    identity.write_text(json.dumps(record), encoding="utf-8")
    results.check("it is not taken for a clone", rejoined(one, two, three.start()), str(one.warnings()))


def four_of_five_return(site, results):
    return_together(site, results, count=5)


def host_and_witness_return(site, results):
    one, last = site.cluster(2)
    witness = site.machine().start()
    witness.join(one, "--role", "witness")
    one.upload(1)
    machines.await_voters(one, last, witness)
    for host in site.machines:
        host.kill()
    last.recover().start().ready()
    image = last.upload(2)
    last.stop()
    start_together(one, witness)
    lib.wait_for(lambda: one.hosts()[last.name]["state"] == "down" and one.call("GET", "/health/admin").status == 200, 60, 0.3)
    results.check("they rejoin, although they have served for a while", rejoined(one, witness, last.start()), str(one.warnings()))
    results.check("and have the recovered host's image", one.serves(image))


def three_of_five_meet_another_host(site, results):
    """The recovered host has stopped, so only a host that has rejoined it tells of the recovery."""
    (early, *others), last, image, _ = recovered_and_cut_off(site, 5)
    last.process.send_signal(signal.SIGCONT)
    early.start()
    results.check("one host rejoins alone", rejoined(early, last) and early.serves(image))
    last.stop()
    lib.pause(early.process.pid)
    start_together(*others)
    early.process.send_signal(signal.SIGCONT)
    results.check("the others do not give up their quorum for a side that has none", stay(*others, because="has a quorum again"), str(others[0].warnings()))
    results.check("all five are one cluster when it is back", rejoined(early, *others, last.start()))


def swap_paused(to_pause, to_resume):
    for host in to_pause:
        lib.pause(host.process.pid)
    for host in to_resume:
        host.process.send_signal(signal.SIGCONT)


def partner_has_just_died(site, results, survivor_leads):
    """The recovered side has two hosts. With this timeout, the survivor still has its role when the others meet it."""
    (early, *others), last, _, _ = recovered_and_cut_off(site, 5, **SLOW_ELECTIONS)
    last.process.send_signal(signal.SIGCONT)
    results.check("one host rejoins alone", rejoined(early.start(), last))
    swap_paused((early, last), ())
    start_together(*others)
    swap_paused(others, (early, last))
    early.create("both-answer")
    follower, leader = sorted((early, last), key=lambda host: host.name == host.status()["leader"])
    survivor, partner = (leader, follower) if survivor_leads else (follower, leader)
    partner.kill()
    swap_paused((), others)
    results.check("the others keep their quorum", stay(*others, because="has a quorum again"), str(others[0].warnings()))
    results.check("all five are one cluster when the partner is back", rejoined(survivor, *others, partner.start()))


def leader_has_just_lost_its_quorum(site, results):
    partner_has_just_died(site, results, survivor_leads=True)


def follower_has_just_lost_its_leader(site, results):
    partner_has_just_died(site, results, survivor_leads=False)


SHORT = (return_together, changed_meanwhile, drill_on_a_clone)
LONG = (pending_change, only_cut_off, drill_beside_two_hosts, clone_calls_late, clone_calls_one_of_two_late, recovered_with_a_late_clock,
        four_of_five_return, host_and_witness_return, three_of_five_meet_another_host, leader_has_just_lost_its_quorum,
        follower_has_just_lost_its_leader)

if __name__ == "__main__":
    named = [story for story in SHORT + LONG if story.__name__ in sys.argv[1:]]
    raise SystemExit(machines.run("recover_majority", *(named or SHORT + (LONG if lib.LONG else ()))))
