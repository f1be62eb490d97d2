"""Hosts that go back to a snapshot of their machine, and hosts that have moved when they meet after a takeover (docs/two-hosts.md).
LONG=1 adds more variants, and those with the last release as one of the hosts."""
import shutil
import signal
import sys

import lib
from lib import machines, remedy
from lib.pairs import in_step, voters
from lib.snapshots import boot, cold_rollback, roll_back, snapshot

CUT = {"snapshot_entries": 16, "snapshot_trailing": 2}


def names(host):
    return sorted(image["name"] for image in host.call("GET", "/v2/images?limit=1000").json()["images"])


def heals(results, hosts, *images):
    if not results.check("the hosts become one cluster by themselves", machines.await_voters(*hosts), str(hosts[0].warnings())):
        return
    results.check("all hosts serve all images", all(host.serves(image) for host in hosts for image in images))
    results.check("no log is called damaged", not any("LOG_DAMAGED" in host.log() for host in hosts))


def splits(site, results, keep, other, kept, lost):
    """@kept and @lost are images that only @keep and only @other have."""
    if not results.check("both hosts show the split", all(host.warns("GENERATION_SPLIT") for host in (keep, other)), str(keep.warnings())):
        return
    lib.wait_for(lambda: all(voters(host) == [host.name] for host in (keep, other)), 30)
    results.check("each side works with its own images", keep.ready() and other.ready() and keep.serves(kept) and other.serves(lost))
    results.equal("and has none of the other one's", [host.call("GET", f"/v2/images/{image[0]}").status
                                                      for host, image in ((keep, lost), (other, kept))], [404, 404])
    text = keep.warns("GENERATION_SPLIT")
    results.check("the status tells what each side has", all(f"{host.name} has {len(names(host))} image" in text for host in (keep, other)), text)
    files = other.files()
    remedy.mend(site, results, "GENERATION_SPLIT", other.name, keep.name, shown_by=keep.name)
    results.check("afterwards the hosts are one cluster", machines.await_voters(keep, other) and other.serves(kept))
    results.check("and the data of the other side is still there", files <= other.files())


def unchanged(site, results, boots=1):
    good, back, new = cold_rollback(site)
    boot(back, boots)
    heals(results, (good.start(), back), new)


def unchanged_after_more_boots(site, results):
    unchanged(site, results, 3)


def only_expires_data(site, results):
    def prepare(host):
        binary = {"Content-Type": "application/octet-stream"}
        host.call("PUT", f"/v2/images/{host.create('staged')}/stage", b"data", binary)
        host.call("POST", "/v1/uploads", {"image": host.create("abandoned"), "size": 4})

    def has_expired_both():
        log = back.log()[logged:]
        return "was not imported in time" in log and "no data arrived for too long" in log

    good, back, new = cold_rollback(site, prepare=prepare, stage_life_ms="20s")
    logged = len(back.log())
    boot(back, 1)
    results.check("the reverted host expires staged data and an upload", lib.wait_until(has_expired_both, 90, 0.5))
    heals(results, (good.start(), back), new)


def changed(site, results):
    good, back, new = cold_rollback(site)
    boot(back, 2)
    own = back.upload(3)
    splits(site, results, good.start(), back, new, own)


def longer_and_cut(site, results):
    good, back, new = cold_rollback(site, **CUT)
    boot(back, 1)
    own = [back.upload(seed) for seed in range(3, 15)]
    back.kill().start().ready()
    splits(site, results, back, good.start(), own[0], new)


def while_running(site, results):
    """The snapshot has changes that the host made alone, and that the other host got later."""
    back, good = site.cluster(2)
    in_step(good, back)
    good.stop()
    alone = back.upload(1)
    snapshot(back)
    in_step(good.start(), back)
    new = good.upload(2)
    good.kill(), roll_back(back.kill())
    boot(back, 1)
    heals(results, (good.start(), back), alone, new)


def good_host_runs(site, results):
    good, back = site.cluster(2)
    in_step(good, back)
    snapshot(back)
    new = good.upload(1)
    roll_back(back.kill()).start()
    heals(results, (good, back), new)


def good_host_runs_out_of_reach(site, results):
    good, back, new = cold_rollback(site)
    good.start().must("cluster", "takeover", "--yes", "--accept-loss")
    good.ready()
    for seed in range(10, 14):
        good.upload(seed)
    lib.pause(good.process.pid)
    boot(back, 1)
    own = back.upload(3)
    good.process.send_signal(signal.SIGCONT)
    splits(site, results, good, back, new, own)


def nobody_votes(site, results):
    """Each host's log says that the other one is the only voter."""
    good, back = site.cluster(2)
    in_step(good, back)
    back.stop(), snapshot(back)
    in_step(good, back.start())
    new = good.upload(1)
    good.stop(), roll_back(back.stop())
    heals(results, (good.start(), back.start()), new)


def both_go_back(site, results):
    later, earlier = site.cluster(2)
    in_step(later, earlier)
    later.stop(), earlier.stop(), snapshot(earlier)
    earlier.start(), later.start(), in_step(later, earlier)
    new = later.upload(1)
    earlier.stop(), later.stop(), snapshot(later)
    later.start().ready(), later.upload(2)
    roll_back(later.stop()).start().ready()
    heals(results, (later, roll_back(earlier).start()), new)


def before_the_second_host(site, results):
    back, = site.cluster(1)
    old = back.upload(1)
    back.stop(), snapshot(back), back.start().ready()
    good = site.machine().start()
    good.join(back), in_step(good, back)
    new = good.upload(2)
    good.stop(), roll_back(back.stop())
    boot(back, 2)
    heals(results, (good.start(), back), old, new)


def before_the_witness(site, results):
    good, back = site.cluster(2)
    in_step(good, back)
    good.stop(), back.stop(), snapshot(back)
    back.start(), good.start(), in_step(good, back)
    witness = site.machine().start()
    witness.join(good, "--role", "witness"), machines.await_voters(good, back, witness)
    new = good.upload(1)
    good.kill(), witness.kill(), roll_back(back.kill())
    boot(back, 2)
    heals(results, (good.start(), back, witness.start()), new)
    results.equal("the majority stays in its generation", good.generation().get("id") or "", "")
    back.stop(), snapshot(back), back.start(), machines.await_voters(good, back, witness)
    newer = good.upload(2)
    roll_back(back.kill()).start()
    heals(results, (good, back, witness), newer)


def move(host, address):
    host.configure(advertise_address=address, **{f"{kind}_listen": f"{address}:{port}" for kind, port in zip(("api", "peer", "raft"), host.ports)})
    return host


def taken_over(site):
    away, survivor = site.cluster(2)
    in_step(away, survivor)
    away.kill()
    survivor.must("cluster", "takeover", "--yes")
    survivor.ready()
    return away, survivor, survivor.upload(1)


def survivor_moves(site, results):
    away, survivor, new = taken_over(site)
    move(survivor.stop(), "127.0.0.26").start().ready()
    heals(results, (survivor, away.start()), new)
    survivor.kill()
    away.must("cluster", "takeover", "--yes", "--accept-loss")
    away.ready()
    results.note("the host that returns has moved")
    heals(results, (away, move(survivor, "127.0.0.27").start()), new)


def recovered_host_moves(site, results):
    hosts = site.cluster(3)
    new = hosts[0].upload(1)
    machines.await_voters(*hosts)
    for host in hosts:
        host.kill()
    move(hosts[0].recover(), "127.0.0.26").start().ready()
    heals(results, [hosts[0], hosts[1].start(), hosts[2].start()], new)


def make_leader(host):
    lib.wait_for(lambda: "is already the leader" in host.command("leader", "transfer", host.name)[1], 60, 0.5)


def leader_is_new(site, results):
    """One host has joined with a wrong address, and another one has lost its log. Neither has heard of the present leader."""
    one, _, three = site.cluster(3)
    unheard = site.machine(advertise_address="127.0.0.99").start()
    assert unheard.call("POST", "/v1/join-cluster", {"token": one.must("cluster", "token", "create")}).status < 300
    unheard.kill(), three.stop()
    new = site.machine().start()
    new.join(one)
    make_leader(new)
    image = new.upload(1)
    move(unheard, "127.0.0.1").start()
    results.check("a host with a corrected address arrives", unheard.ready() and unheard.serves(image))
    shutil.rmtree(three.data / "raft")
    results.check("a host without its log rejoins", three.start().ready() and three.serves(image))


def leader_has_moved(site, results):
    """The third host is off meanwhile, and loses its log. Only the follower can tell it where the leader is."""
    one, two, three = site.cluster(3)
    three.stop()
    move(one.kill(), "127.0.0.26").start().ready()
    make_leader(one)
    shutil.rmtree(three.data / "raft")
    results.check("a host without its log rejoins", machines.await_voters(one, two, three.start()) and three.serves(one.upload(1)))


def both_move(site, results):
    away, survivor, new = taken_over(site)
    move(survivor.stop(), "127.0.0.26").start().ready()
    move(away, "127.0.0.27").start()
    remedy.follow_page(site, results, "both have new addresses", away.name, survivor.name)
    results.check("the hosts are one cluster", machines.await_voters(survivor, away) and away.serves(new), str(voters(survivor)))


SHORT = (unchanged, changed, good_host_runs, survivor_moves, leader_has_moved)
LONG = (unchanged_after_more_boots, longer_and_cut, while_running, good_host_runs_out_of_reach, nobody_votes, both_go_back,
        before_the_second_host, before_the_witness, recovered_host_moves, both_move, only_expires_data, leader_is_new)

if __name__ == "__main__":
    named = [story for story in SHORT + LONG if story.__name__ in sys.argv[1:]]
    raise SystemExit(machines.run("rollback", *(named or SHORT + (LONG if lib.LONG else ()))))
