"""The only voter of two hosts returns after the other one's takeover (docs/two-hosts.md). It rejoins if it has no later changes, and otherwise
stays off the admin endpoint. LONG=1 adds the other ways in which that ends, and Keystone's catalog. The simulator's
stories_takeover.c has the virtual IP.

usage: tests/scenario/run superseded -- [STORY...]"""
import contextlib
import http.client
import os
import pathlib
import signal
import sys
import time
import types

import lib
from lib import caches, compressible, machines, remedy
from lib.fake_keystone import FakeKeystone
from lib.pairs import in_step, voters
from lib.snapshots import boot, clone_of, roll_back, snapshot

CUT = {"snapshot_entries": 16, "snapshot_trailing": 2}


def holds(host):
    return host.call("GET", "/health/admin").status == 200


def balanced(host):
    """What the checks of a load balancer get."""
    return {host.call("GET", path).status for path in ("/health/ready", "/health/read", "/health/write", "/healthcheck")}


def stays_off(host, seconds=5):
    """That is longer than a leader waits before it grants the admin endpoint."""
    return host.ready() and not lib.wait_until(lambda: holds(host), seconds, 0.2)


def split_of(host):
    return next((w for w in host.status().get("warnings", []) if w["code"] == "GENERATION_SPLIT"), {})


def is_superseded(host):
    return split_of(host).get("reason") == "superseded"


def open_files(host):
    """Sockets come and go, but each file is open a fixed number of times."""
    names = [os.path.realpath(path) for path in pathlib.Path(f"/proc/{host.process.pid}/fd").iterdir()]
    return sorted(os.path.relpath(name, host.data) for name in names if name.endswith(".mdb"))


def take_over(host):
    host.must("cluster", "takeover", "--yes", "--accept-loss")
    return host.upload(10)


def superseded(site, prepare=lambda host: None, **settings):
    """(the old host, the one that took over, an image that only the first has, one that only the second has). The old host is off."""
    old, new = site.cluster(2, **settings)
    in_step(old, new)
    prepare(new.stop())
    own = old.upload(1)
    old.kill()
    return old, new, own, take_over(new.start())


def meet(results, old):
    results.check(f"{old.name} says that it is superseded", lib.wait_until(lambda: is_superseded(old), 30, 0.1), str(split_of(old)))


def no_later_changes(site, results):
    old, new = site.cluster(2)
    deleted = old.upload(1)
    in_step(old, new)
    old.must("host", "maintenance", new.name, "on")
    lib.wait_for(lambda: voters(new) == [old.name] and old.status()["applied"] == new.status()["applied"], 30)
    files = open_files(new)
    old.kill()
    image = take_over(new)
    results.equal("the restarts of a takeover leave no file open", open_files(new), files)
    new.must("host", "maintenance", new.name, "off")
    new.call("DELETE", f"/v2/images/{deleted[0]}")
    results.check("the only voter rejoins by itself", in_step(new, old.start()), str(old.warnings()))
    results.check("it has the new image", old.serves(image))
    results.equal("and not the deleted one", old.call("GET", f"/v2/images/{deleted[0]}").status, 404)


def later_changes(site, results):
    old, new, own, image = superseded(site)
    meet(results, old.start())
    results.check("the other host is the admin endpoint, and the old one is not", lib.wait_until(lambda: holds(new), 20) and not holds(old))
    results.equal("nor does it name itself", old.call("GET", "/v1/admin-endpoint").status, 404)
    results.check("a load balancer sends clients only to the other host", lib.wait_until(lambda: (balanced(old), balanced(new)) == ({503}, {200}), 30))
    results.equal("the old host's status names no admin endpoint", old.status()["admin_endpoint"], None)
    results.check("and sends clients to the other one", "clients must use the one that has taken over" in old.command("status")[1])
    results.equal("it promises users nothing", [action for action, one in old.status()["service"].items() if one["answer"] == "yes"], [])
    code, said = old.command("cluster", "takeover", "--yes", "--accept-loss")
    results.check("it does not take over from a host that answers", code == 3 and "still answers" in said, said)
    new.kill()
    results.check("it stays off after a restart, while the other host is silent", stays_off(old.kill().start()))
    results.check("and keeps serving its own image", old.serves(own))
    results.check("its status advises no reset", "host reset" not in split_of(old)["remedy"], str(split_of(old)))
    asked = remedy.on_terminal(site, old.name, "host", "reset", "--config", old.config, answer=b"n\n")
    results.check("and a reset says that it may end the cluster", "ends the cluster" in " ".join((asked.stdout + asked.stderr).split()), asked.stderr)
    done = remedy.follow(site, results, "To serve clients from this host", remedy.of(site, old.name, "GENERATION_SPLIT"), old.name,
                         only="tessera cluster takeover")
    results.check("the command does not promise that the other host rejoins", "does not rejoin" in done.stdout, done.stdout)
    results.check("then it is the admin endpoint again", lib.wait_until(lambda: holds(old), 20) and not split_of(old))
    results.check("nor does the status", "does not rejoin" in remedy.of(site, old.name, "NEW_GENERATION"))
    meet(results, new.start())
    results.check("the overridden host keeps its image", new.serves(image))
    results.check("the chosen one stays the admin endpoint", old.warns("GENERATION_SPLIT") and holds(old) and old.serves(own))
    old.kill()
    results.check("the overridden host stays off after a restart, while the other one is silent", stays_off(new.kill().start()))
    take_over(new)
    meet(results, old.start())
    results.check("the last takeover counts", lib.wait_until(lambda: holds(new), 20) and not holds(old))


def refuses_users(site, results):
    """The old host returns while the other one is off, so it learns of the takeover in the middle of an upload."""
    def over_network(method, path, body=None):
        connection = http.client.HTTPSConnection("127.0.0.1", old.ports[0], timeout=60, context=lib.trusting(old.data / "certs/ca.pem"))
        kind = "application/octet-stream" if method == "PUT" else "application/json"
        with contextlib.closing(connection):
            connection.request(method, path, body, {"X-Auth-Token": token, "Content-Type": kind})
            reply = connection.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())

    def interrupted_by_the_news():
        yield b"begun before"
        new.start()
        meet(results, old)
        yield b"and ended after"

    old, new = compressible.first_host(site), site.machine().start()
    new.join(old)
    in_step(old, new)
    token = compressible.token_of(old)
    new.stop()
    own, empty = old.upload(1), old.create("empty")
    link = "/v1/links/" + old.must("image", "link", own[0]).split("/v1/links/")[1].split()[0]
    old.kill()
    take_over(new.start())
    new.stop()
    old.start().ready()
    results.equal("a host that knows of no takeover serves a link", over_network("GET", link).data, own[1])
    results.equal("an upload that outlasts the news is not acknowledged",
                  over_network("PUT", f"/v2/images/{old.create('cut')}/file", interrupted_by_the_news()).status, 503)
    for method, path, body in (("PUT", f"/v2/images/{empty}/file", b"data"), ("DELETE", f"/v2/images/{own[0]}", None), ("GET", link, None),
                               ("GET", f"/v2/images/{own[0]}/file", None), ("POST", "/identity/v3/auth/tokens", b"{}"),
                               ("PUT", f"/v1/images/{empty}/stream", b"data"), ("GET", "/v1/status", None)):
        reply = over_network(method, path, body)
        results.check(f"{method} {path[:22]} gets 503 with the cause", reply.status == 503 and b"has taken over" in reply.data, repr(reply))
    results.equal("the refused upload has stored nothing", old.call("GET", f"/v2/images/{empty}").json()["status"], "queued")
    folder = os.path.join(site.dir, "rescued")
    old.must("image", "export", own[0], folder)
    new.must("image", "import", folder)
    results.check("its own image can still be copied to the other host", new.serves(own))


def overridden(site, results, meanwhile=lambda old, new: None, choose=take_over):
    """(the superseded host, which the operator has chosen after all, and the other one, which is off)"""
    old, new, _, _ = superseded(site)
    meanwhile(old, new)
    meet(results, old.start())
    for host in site.machines[1:]:
        host.kill()
    choose(old)
    return old, new


def overridden_host_joins(site, results):
    old, new = overridden(site, results)
    advice = remedy.of(site, old.name, "NEW_GENERATION")
    remedy.follow(site, results, "That host had taken over", advice, new.start().name, old.name)
    results.check("the hosts are one cluster", in_step(old, new))


def overridden_after_a_removal(site, results):
    """The host that took over has removed the old one, which is then recovered."""
    old, new = overridden(site, results, lambda old, new: new.must("host", "remove", old.name, "--yes"), lambda old: old.stop().recover().start().ready())
    meet(results, new.start())
    results.check("the earlier removal does not end that", stays_off(new))
    results.check("the advice names a way that a lone host has", f"switch host {old.name} off, and recover" in split_of(new)["remedy"], str(split_of(new)))
    old.reset().start().join(new)
    in_step(new, old)
    results.check("a join ends it", lib.wait_until(lambda: not is_superseded(new), 20))


def clone_overrides_nothing(site, results):
    old, new, _, _ = superseded(site)
    meet(results, old.start())
    clone = clone_of(old).recover().start()
    results.check("a drill on a clone of the superseded host meets the other one", clone.warns("GENERATION_SPLIT"))
    results.check("which stays the admin endpoint", not lib.wait_until(lambda: is_superseded(new), 5, 0.3) and holds(new))
    old.kill()
    results.check("also without the original", not lib.wait_until(lambda: is_superseded(new), 9, 0.3) and holds(new))


def remove_other(host):
    said = host.must("host", "remove", *(set(host.hosts()) - {host.name}), "--yes")
    lib.wait_for(lambda: holds(host), 30, 0.2)
    return said


def links(site, results):
    old, new, own, image = superseded(site, virtual_ip="192.0.2.100/24", virtual_ip_interface="none")
    meet(results, old.start())
    code, said = old.command("image", "link", own[0])
    results.check("it makes no link, which it would not serve", code != 0, said)
    folder = pathlib.Path(site.dir, "rescued")
    remedy.follow(site, results, "so this one serves no links", said, old.name, IMAGE=own[0], DIRECTORY=folder)
    results.check("the advised export has the data", any(path.read_bytes() == own[1] for path in folder.rglob("*") if path.is_file()))
    results.check("the other host's links name the virtual IP", "//192.0.2.100:" in new.must("image", "link", image[0]))


def removal_overrides(site, results):
    old, new, _, image = superseded(site)
    meet(results, old.start())
    new.kill()
    lib.wait_for(lambda: "separate_host" not in split_of(old), 30, 0.2)
    results.check("the removal warns", "clients return to this host" in remove_other(old))
    old.kill().start()
    meet(results, new.start())
    results.check("the removed host keeps its image", new.serves(image))
    old.kill().start()
    results.check("and stays off while the chosen one restarts", stays_off(new))
    old.kill()
    take_over(new)
    meet(results, old.start())
    results.check("a later takeover counts more", lib.wait_until(lambda: holds(new), 20) and not holds(old))


def removed_each_other(site, results, first=lambda old: None):
    """Neither host pings the other one any more."""
    def choose(old):
        lib.wait_for(lambda: "separate_host" not in split_of(old), 30, 0.2)
        first(old)
        remove_other(old)

    old, new = overridden(site, results, lambda _, new: remove_other(new), choose)
    meet(results, new.start())
    results.check("only the chosen host is the admin endpoint", stays_off(new) and holds(old))


def removed_each_other_after_takeovers(site, results):
    removed_each_other(site, results, take_over)


def replacement_overrides(site, results):
    old, new = overridden(site, results, choose=lambda old: lib.wait_for(lambda: old.hosts()["host2"]["state"] == "down", 30, 0.2))
    replacement = site.machine(host_name=new.name).start()
    results.check("the join has no warning", "superseded" not in replacement.join(old))
    lib.wait_for(lambda: not is_superseded(old), 30, 0.2)
    meet(results, new.start())
    results.check("the chosen side stays one cluster", stays_off(new) and machines.await_voters(old, replacement))
    results.check("the status does not show the record of that", "overridden" not in old.hosts()[new.name])


def third_host_joins(site, results):
    old, new = overridden(site, results, choose=lambda old: None)
    third = site.machine().start()
    results.check("the join says what to do", "If that host is lost, remove it" in third.join(old))
    third.must("host", "remove", new.name, "--force", "--yes")
    lib.wait_for(lambda: not is_superseded(old), 30, 0.2)
    meet(results, new.start())


def clone_of_a_removed_host(site, results):
    """The serving host no longer pings the original, so it must ask."""
    old, new, _, _ = superseded(site)
    remove_other(new)
    meet(results, old.start())
    clone = clone_of(old).start()
    clone.ready()
    clone.must("host", "remove", new.name, "--force", "--yes")
    lib.wait_for(lambda: "has chosen" in split_of(clone).get("text", ""), 30, 0.2)
    results.check("the serving host sees through a removal on a clone", lib.wait_until(lambda: holds(new) and not is_superseded(new), 20, 0.2))
    old.kill()
    results.check("also without the original", not lib.wait_until(lambda: is_superseded(new), 12, 0.3) and holds(new))


def clone_of_a_scrapped_host(site, results):
    """Nobody is left who could deny the claim of the clone."""
    old, new, _, _ = superseded(site)
    remove_other(new)
    meet(results, old.start())
    clone = clone_of(old)
    old.kill()
    results.check("a drill on a clone of a host that is gone meets the other one", clone.recover().start().warns("GENERATION_SPLIT"))
    results.check("and leaves it the admin endpoint", not lib.wait_until(lambda: is_superseded(new), 12, 0.3) and holds(new))


def overridden_side_has_grown(site, results):
    def grow(_, new):
        site.machine().start().join(new)

    _, new = overridden(site, results, grow)
    side = [new.start(), site.machines[2].start()]
    results.check("two hosts warn", all(host.warns("GENERATION_SPLIT") and not is_superseded(host) for host in side))
    results.check("and serve", lib.wait_until(lambda: any(map(holds, side)), 30))


def joins_the_other(site, results):
    old, new, _, image = superseded(site)
    meet(results, old.start())
    files = old.files()
    remedy.follow(site, results, "Copy what only this host has", remedy.of(site, old.name, "GENERATION_SPLIT"), old.name, new.name,
                  only=("tessera host reset", "tessera cluster join"))
    results.check("the hosts are one cluster, and no data is gone", in_step(new, old) and old.serves(image) and files <= old.files())
    new.stop()
    results.check("the old host can be the admin endpoint", lib.wait_until(lambda: holds(old), 20))


def caches_and_backups(site, results):
    """One cache follows the takeover, and the other one is off until the old host is back."""
    def shows(cache, image):
        """A cache without a host keeps its client waiting."""
        connection = http.client.HTTPSConnection(cache.settings["api_listen"], timeout=5, context=lib.trusting(cache.ca_file))
        with contextlib.closing(connection), contextlib.suppress(TimeoutError):
            connection.request("GET", f"/v2/images/{image[0]}", headers={"X-Auth-Token": token})
            return connection.getresponse().status == 200
        return False

    def follows(cache):
        return lib.wait_until(lambda: cache.identity()["generation"] == new.generation()["id"] and shows(cache, image), 60, 0.3)

    old, new = site.machine().start(), site.machine().start()
    (old.dir / "password").write_text(compressible.PASSWORD, encoding="utf-8")
    old.must("cluster", "init", "--admin-password-file", old.dir / "password")
    new.join(old)
    in_step(old, new)
    token, names = compressible.token_of(old), types.SimpleNamespace(dir=site.dir, names=lambda: [old.name], expected_down=(), host=site.host)
    with caches.Cache(names, "early") as early, caches.Cache(names, "late") as late:
        late.stop(), new.stop()
        own = old.upload(1)
        old.kill()
        image = take_over(new.start())
        results.check("a cache follows the takeover", follows(early))
        meet(results, old.start())
        late.start()
        results.check("so does one that finds the old host first", follows(late))
        folder = os.path.join(site.dir, "backups")
        new.must("backup", "create", folder, "--data", "--init")
        results.check("the old host's backup may be stale", "may be stale" in old.command("backup", "create", folder, "--data")[1])
        new.kill()
        results.check("no cache falls back on the old host", not shows(early, own) and not shows(late, own))
    restored = site.machine().start()
    restored.must("restore", folder, "--yes")
    results.check("a restore takes the other host's backup", restored.ready() and restored.serves(image))


def other_joins(site, results):
    old, new, own, _ = superseded(site)
    meet(results, old.start())
    lib.wait_for(lambda: old.hosts()[new.name]["state"] == "down", 30, 0.2)
    new.reset().start().join(old)
    results.check("the other host joins the old one", in_step(old, new) and new.serves(own))
    new.stop()
    results.check("which is the admin endpoint again", lib.wait_until(lambda: holds(old) and not is_superseded(old), 20))


def other_is_removed(site, results):
    old, new, _, _ = superseded(site)
    meet(results, old.start())
    old.must("host", "remove", new.name, "--force", "--yes")
    results.check("a removal ends it, although the other host runs", lib.wait_until(lambda: holds(old) and not is_superseded(old), 20))
    meet(results, new)
    results.check("also after a restart", old.stop().start().warns("GENERATION_SPLIT") and holds(old) and not is_superseded(old))


def other_goes_back(site, results):
    """The host that took over returns to a snapshot from before the takeover."""
    old, new, own, _ = superseded(site, prepare=snapshot)
    meet(results, old.start())
    roll_back(new.kill()).start()
    results.check("the hosts are one cluster, with the old host's image", in_step(old, new) and new.serves(own))
    new.stop()
    results.check("the old host is the admin endpoint again", lib.wait_until(lambda: holds(old) and not is_superseded(old), 20))


def recovered_from_the_past(site, results):
    """One host goes back to a time when it was the only voter, gets ahead by itself, and is recovered. By the indexes it has every change."""
    old, new = site.cluster(2)
    in_step(old, new)
    old.stop(), snapshot(new.stop())
    in_step(new.start(), old.start())
    own = old.upload(1)
    new.stop(), old.kill()
    boot(roll_back(new), 6)
    for seed in range(2, 12):
        new.upload(seed)
    new.stop().recover().start().ready()
    meet(results, old.start())
    results.check("it keeps the change that the other host has forgotten", stays_off(old) and old.serves(own))


def long_ago(site, results):
    """The old host's log has forgotten its last change, and the place at which the other host has stopped."""
    old, new = site.cluster(2, **CUT)
    old.upload(1)
    in_step(old, new)
    new.stop()
    forgotten = old.status()["applied"] + CUT["snapshot_trailing"]
    for _ in range(40):
        if old.status()["snapshot"] <= forgotten:
            old.kill().start().ready()
    results.check("restarts have cut the log", old.status()["snapshot"] > forgotten)
    old.kill()
    image = take_over(new.start())
    results.check("the old host rejoins", in_step(new, old.start()) and old.serves(image), str(old.warnings()))


def catalog(site, results):
    """The endpoint is given no epoch, so that either host could move it."""
    with FakeKeystone() as keystone:
        endpoint = {"id": "admin", "service_id": "image", "interface": "admin", "region_id": "RegionOne", "region": "RegionOne", "url": "", "enabled": True}
        keystone.catalog.kinds.update(service=[{"id": "image", "type": "image", "name": "glance", "enabled": True}], endpoint=[endpoint])
        password = pathlib.Path(site.dir, "password")
        password.touch(0o600)
        password.write_text("right\n", encoding="ascii")
        old, new, _, _ = superseded(site, identity="keystone", keystone_url=keystone.url, keystone_username="tessera", keystone_password_file=password,
                                    keystone_timeout_ms="1s")
        urls = {name: host["api_url"] for name, host in new.hosts().items()}
        time.sleep(6)  # the new host has looked twice, and will not look again for a minute
        lib.pause(new.process.pid)
        endpoint.update(url=urls[new.name], description="")
        old.start()
        results.check("a host that knows of no takeover moves the endpoint", lib.wait_until(lambda: endpoint["url"] == urls[old.name], 30))
        endpoint.update(description="")
        new.process.send_signal(signal.SIGCONT)
        meet(results, old)
        results.check("the other host takes it back when they meet", lib.wait_until(lambda: endpoint["url"] == urls[new.name], 20))
        new.kill()
        endpoint.update(description="")
        results.check("the old host leaves it there after a restart", stays_off(old.stop().start()) and endpoint["url"] == urls[new.name])


SHORT = (no_later_changes, later_changes, refuses_users, removal_overrides)
LONG = (caches_and_backups, joins_the_other, other_joins, other_is_removed, other_goes_back, recovered_from_the_past, long_ago, catalog,
        overridden_host_joins, overridden_after_a_removal, overridden_side_has_grown, clone_overrides_nothing,
        removed_each_other, removed_each_other_after_takeovers, replacement_overrides, third_host_joins,
        clone_of_a_removed_host, clone_of_a_scrapped_host, links)

if __name__ == "__main__":
    named = [story for story in SHORT + LONG if story.__name__ in sys.argv[1:]]
    raise SystemExit(machines.run("superseded", *(named or SHORT + (LONG if lib.LONG else ()))))
