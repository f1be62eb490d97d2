"""A host and the witness are restored from last night's backup of their VMs. The status names that cause, and its
advice leads to three healthy hosts with the later images."""
import shutil

import lib
from lib import blame, machines, remedy
from lib.snapshots import roll_back, snapshot


def restored_from_last_night(site, while_off=False):
    """Returns the hosts and two images. The restored hosts, the first and the last, are off and lack the later one."""
    hosts = one, two, witness = [site.machine(replicas=2).start() for _ in range(3)]
    one.must("cluster", "init")
    two.join(one)
    witness.join(one, "--role", "witness")
    machines.await_voters(*hosts)
    earlier = one.upload(1)
    one.settle()
    for host in hosts if while_off else ():
        host.kill()
    snapshot(witness)
    snapshot(one)
    if while_off:
        boot_without_the_other(one, witness)
        two.start()
    machines.await_voters(*hosts)
    later = one.upload(2)
    one.settle()
    applied = one.status()["applied"]
    lib.wait_for(lambda: all(host["applied"] >= applied for host in reports(two)), 30)
    for host in (one, witness):
        host.kill()
    for host in (one, witness):
        roll_back(host)
    return hosts, earlier, later


def boot_without_the_other(one, witness):
    one.start()
    witness.start()
    lib.wait_for(one.ready, 60)


def reports(host):
    """What this host knows of the progress of all."""
    return [{"applied": 0, **(other.get("report") or {})} for other in host.hosts().values()]


def warning(host, code):
    return next((w for w in host.status().get("warnings", []) if w["code"] == code), {})


def orphans_note(host):
    return lib.wait_until(lambda: "".join(n["text"] for n in host.status()["notes"] if n["code"] == "ORPHANS_KEPT"), 60)


def former_histories(host):
    return [path.parent for path in host.data.glob("damaged/*/host.json")]


def is_healthy(results, hosts, *images):
    results.check("three hosts vote", machines.await_voters(*hosts))
    hosts[1].settle()
    results.check("both image hosts serve all images", all(host.serves(i) for host in hosts[:2] for i in images))
    results.check("and have the same data", lib.wait_until(lambda: hosts[0].files() == hosts[1].files(), 30))
    results.check("no host has a warning", lib.wait_until(
        lambda: all(host.status().get("health") == "OK" for host in hosts), 150, 0.5), str(hosts[1].warnings()))


def history_given_up(site, results, while_off=False):
    """The restored hosts start while the other one is off, and so it rebuilds itself from them."""
    hosts, earlier, later = restored_from_last_night(site, while_off)
    one, two, witness = hosts
    two.kill()
    boot_without_the_other(one, witness)
    own = [one.create("after the restore") for _ in range(30 if while_off else 1)][0]
    two.start()
    lib.wait_for(lambda: former_histories(two), 90)
    machines.await_voters(*hosts)
    results.equal("the later image is gone", one.call("GET", f"/v2/images/{later[0]}").status, 404)
    blame.only(site, results, "two histories", [host.name for host in hosts], "TWO_HISTORIES", seconds=150)
    folder, = former_histories(two)
    results.check("the status names the folder", str(folder) in one.warns("TWO_HISTORIES"), str(one.warnings()))
    results.check("no disk is blamed", "LOG_DAMAGED" not in one.log() + two.log())
    return hosts, folder, (earlier, later, own)


def way_back(site, results, while_off=False):
    hosts, folder, (earlier, later, _) = history_given_up(site, results, while_off)
    one, two, witness = hosts
    note = orphans_note(one)
    results.check("nobody is asked to remove the orphans", note and "--remove" not in note, str(note))
    for host in hosts:  # docs/recovery.md
        host.stop()
    for name in ("raft", "meta"):
        shutil.rmtree(two.data / name)
    for path in list(folder.iterdir()):
        path.rename(two.data / path.name)
    two.recover().start().ready()
    for host in (one, witness):
        host.reset().start().join(two)
    is_healthy(results, hosts, earlier, later)
    results.equal("the witness is one again", two.hosts()[witness.name]["roles"], ["witness"])


def same_terms(site, results):
    """The backup was made while all were off. So both histories usually go on in the same term, and only the stores
    show that they differ."""
    way_back(site, results, while_off=True)


def staying(site, results):
    hosts, folder, (earlier, later, own) = history_given_up(site, results)
    one, two, _ = hosts
    two.stop().start().ready()
    results.check("the warning outlasts a restart", two.warns("TWO_HISTORIES"))
    machines.await_voters(*hosts)
    results.check("the later image's data is kept", orphans_note(two))
    advice = remedy.of(site, two.name, "TWO_HISTORIES")
    done = remedy.follow(site, results, "To stay with the cluster's", advice, two.name)
    recovered = done.stdout.split()[0]
    shutil.rmtree(folder)
    is_healthy(results, hosts, earlier, (recovered, later[1]))
    results.equal("the cluster's own change stays", one.call("GET", f"/v2/images/{own}").status, 200)


def refused(site, results):
    """The other host runs all the time, and refuses both."""
    hosts, earlier, later = restored_from_last_night(site)
    one, two, witness = hosts
    one.start()
    witness.start()
    lib.wait_for(lambda: warning(two, "NO_QUORUM").get("reason") == "went_back", 60)
    lost = warning(two, "NO_QUORUM")
    results.check("it says that it has refused them", "has refused" in lost["text"], str(lost))
    results.equal("and which", sorted(lost["hosts"]), [one.name, witness.name])
    said = two.command("status")[1]
    results.check("and advises no start", "Start " not in said and "mend that first" not in said, said)
    two.stop()
    remedy.follow(site, results, "Only a forced recovery brings", lost["remedy"], two.name, FILE=str(two.config))
    two.recover().start()
    is_healthy(results, hosts, earlier, later)


def started_in_order(site, results):
    """All hosts are off. The one that did not go back starts first, as docs/recovery.md says."""
    hosts, earlier, later = restored_from_last_night(site)
    one, two, witness = hosts
    two.kill().start()
    lib.wait_for(one.start().ready, 60)
    witness.start()
    is_healthy(results, hosts, earlier, later)


if __name__ == "__main__":
    SLOW = (same_terms, started_in_order) if lib.LONG else ()
    raise SystemExit(machines.run("two_histories", refused, way_back, staying, *SLOW))
