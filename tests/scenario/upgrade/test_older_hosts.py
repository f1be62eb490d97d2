"""docs/upgrades.md: hosts before 2.1.0 may not run beside this release. A cluster of 2.0.0 is upgraded in the two ways that remain, and any
other attempt is refused and loses nothing. releases.older says which program plays 2.0.0. Arguments choose stories by their names."""
import hashlib
import sys

import lib
from lib import blame, machines, releases, remedy, stored
from lib.releases import OLDER, PREVIOUS

RECORDED = "698c9f93"  # the data of OLDER
TOO_OLD = 76


def recorded_cluster(site, situation, count):
    """A cluster that OLDER has stored, running as that version."""
    cluster, hosts = stored.on_machines(site, RECORDED, situation, count)
    older = releases.older(site.dir)
    for host in hosts:
        host.start(older)
    lib.wait_for(lambda: machines.await_voters(*hosts), 90)
    return cluster, hosts


def await_leave_to_stop(host):
    lib.wait_for(lambda: host.command("ok-to-stop", host.name)[0] == 0, 60, 0.3)


def check_upgraded(results, cluster, hosts, images):
    version = remedy.run("tesserad", "--version").stdout.split()[1]
    results.check("the hosts are one cluster", machines.await_voters(*hosts))
    results.check(f"all are recorded with {version}", lib.wait_until(lambda: {one["version"] for one in hosts[0].hosts().values()} == {version}, 30))
    results.check("no host is called too old", lib.wait_until(lambda: not any("HOST_TOO_OLD" in host.warnings() for host in hosts), 30))
    results.check("each serves the later images", all(host.serves(image) for host in hosts for image in images))
    for image, _ in images:
        hosts[0].must("image", "delete", image, "--yes")
    for host in hosts:
        results.equal(f"{host.name} has all that {OLDER} has stored", stored.lost(cluster.answers()["accounts"], stored.read_all(cluster, host.name))[:5], [])
        results.check("and takes an upload", host.serves(image := host.upload(99)))
        host.must("image", "delete", image[0], "--yes")


def by_way_of_the_previous_release(site, results):
    cluster, hosts = recorded_cluster(site, "three", 3)
    images = []
    for programs in (releases.release(), lib.BIN):
        for number, host in enumerate(hosts):
            await_leave_to_stop(host)
            host.stop()
            images.append(hosts[number - 1].upload(len(images)))
            results.check(f"{host.name} rejoins", machines.await_voters(*hosts[:number], host.start(programs), *hosts[number + 1:]))
    check_upgraded(results, cluster, hosts, images)


def all_stopped(site, results, situation="three", count=3):
    cluster, hosts = recorded_cluster(site, situation, count)
    images = [hosts[0].upload(1)]
    for host in hosts:
        host.stop()
    for host in hosts:
        results.equal(f"{host.name} starts with this release", host.start().process.poll(), None)
    check_upgraded(results, cluster, hosts, images)


def both_stopped(site, results):
    all_stopped(site, results, "disks", 2)


def contents(folder):
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in folder.rglob("*") if path.is_file()}


def first_start_beside_older_hosts(site, results, count=3):
    older = releases.older(site.dir)
    *others, last = hosts = site.cluster(count, older)
    images = [last.upload(1)]
    await_leave_to_stop(last)
    before = contents(last.stop().data)
    for attempt in ("first", "second"):
        done = remedy.run("tesserad", "--config", last.config)
        results.equal(f"the {attempt} start exits with 76", done.returncode, TOO_OLD)
    for words in (f"runs version {OLDER}", f"Upgrade all hosts to {PREVIOUS} first", "or stop all hosts"):
        results.check(f"it says: {words}", words in done.stderr, "" if words in done.stderr else done.stderr)
    results.check("a member is not told to remove itself", "host remove" not in last.log())
    after = contents(last.data)
    results.equal("no file of its data has changed", [path for path in before.keys() | after.keys() if before.get(path) != after.get(path)], [])
    images.append(others[0].upload(2))
    last.start(older)
    results.check("the old release starts again", machines.await_voters(*hosts))
    results.check("and serves all images", all(map(last.serves, images)))


def first_start_beside_an_older_partner(site, results):
    first_start_beside_older_hosts(site, results, 2)


def older_host_cannot_join(site, results):
    one, = site.cluster(1)
    joiner, token = site.machine().start(releases.older(site.dir)), one.must("cluster", "token", "create")
    code, said = joiner.command("cluster", "join", token)
    results.check("the join is refused with its cause", code != 0 and f"runs version {OLDER}" in said and "upgrade it" in said, said)
    results.equal("the cluster has no record of that host", list(one.hosts()), [one.name])
    joiner.stop().start().must("cluster", "join", token)
    results.check("after its upgrade it joins with the same token", machines.await_voters(one, joiner))


def new_host_cannot_join_older_ones(site, results):
    """No older release tells its version before the join, so that leaves a record."""
    one, = site.cluster(1, releases.older(site.dir))
    new = site.machine().start()
    results.check("the join fails", new.command("cluster", "join", one.must("cluster", "token", "create"))[0] != 0)
    results.equal("the new host exits with 76", new.process.wait(60), TOO_OLD)
    results.check("and names the two ways", f"Upgrade all hosts to {PREVIOUS} first" in new.log())
    results.check("it has got no vote", one.hosts()[new.name]["raft_role"] != "voter")
    image = one.upload(1)
    one.stop().start()
    results.check("it becomes a member once the cluster is upgraded", machines.await_voters(one, new.start()) and new.serves(image))


def refused_host_makes_way(site, results):
    """Its record keeps two hosts from handing their votes over, so its log says how to get rid of that."""
    one, two = hosts = site.cluster(2, releases.older(site.dir))
    new = site.machine().start()
    new.command("cluster", "join", one.must("cluster", "token", "create"))
    results.equal("the new host exits with 76", new.process.wait(60), TOO_OLD)
    lib.wait_for(lambda: one.hosts()[new.name]["state"] == "down", 60, 0.3)
    remedy.follow(site, results, "has recorded this new host", new.log(), one.name, only="tessera host remove")
    remedy.follow(site, results, "has recorded this new host", new.log(), new.name, only="tessera host reset")
    for host in hosts:
        await_leave_to_stop(host)
        host.stop().start(releases.release())
        results.check(f"{host.name} is upgraded", machines.await_voters(*hosts))
    new.start().join(one)
    results.check("the new host joins then", machines.await_voters(one, two, new))


def lead(host, asked):
    lib.wait_for(lambda: asked.status().get("leader") == host.name or asked.command("leader", "transfer", host.name)[0] == 0, 60, 0.3)


def forgotten_host_returns(site, results):
    """All hosts were stopped, and one is started without its upgrade."""
    older = releases.older(site.dir)
    one, two, old = hosts = site.cluster(3, older, replicas=2)
    images = [old.upload(1)]
    one.settle()
    for host in hosts:
        host.stop()
    machines.await_voters(one.start(), two.start())
    lib.wait_for(one.ready, 60)
    images.append(one.upload(2))
    results.check("the older host votes again", machines.await_voters(one, two, old.start(older)))
    lead(one, two)
    blame.only(site, results, "an older host", [one.name, two.name], "HOST_TOO_OLD")
    advice = one.warnings().get("HOST_TOO_OLD", "")
    results.check("the status says which host to upgrade", f"{old.name} runs version {OLDER}" in advice and "upgrade it" in advice, advice)
    had = old.files()
    images += [one.upload(seed) for seed in range(3, 11)]
    one.settle()
    results.equal("it gets no new images", old.files() - had, set())
    results.check("an upgraded host can restart beside it", machines.await_voters(one, two.stop().start(), old))

    lead(old, one)
    images += [host.upload(11 + number) for number, host in enumerate(hosts)]
    results.check("while it leads, each host serves all images", all(host.serves(image) for host in hosts for image in images))
    results.equal("and it has led all the time", one.status()["leader"], old.name)
    results.check("it rejoins after its upgrade", machines.await_voters(one, two, old.stop().start()))
    blame.only(site, results, "after the upgrade", [host.name for host in hosts])
    results.check("no image is lost", all(host.serves(image) for host in hosts for image in images))


STORIES = (by_way_of_the_previous_release, all_stopped, both_stopped, first_start_beside_older_hosts, first_start_beside_an_older_partner,
           older_host_cannot_join, new_host_cannot_join_older_ones, refused_host_makes_way, forgotten_host_returns)

if __name__ == "__main__":
    stored.own_network()
    raise SystemExit(machines.run("older_hosts", *(story for story in STORIES if story.__name__ in sys.argv[1:] or not sys.argv[1:])))
