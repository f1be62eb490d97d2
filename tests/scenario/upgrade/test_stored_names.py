"""Names that releases 2.0.0 and 2.1.0 have stored, with every kind of mark, still publish, roll back, close and clean
up. Going back to 2.1.0 loses no history.

A host of 2.1.0 stores them. A switch of 2.0.0 changed only os_hidden and the members, and plain calls repeat that."""
import json
import os
import typing

from lib import machines, releases
from lib.one_name import PARTNER, OneName


class Stored(typing.NamedTuple):
    marks: dict  # by the ids of its versions
    targets: list  # what rollbacks list in turn, after one more publication


def switch_without_marks(name, winner=None):
    losers = name.listed()
    if not winner:
        fields = {"name": name.name, "disk_format": "raw", "container_format": "bare"}
        winner = name.call("POST", "/v2/images", fields)["id"]
        name.call("PUT", f"/v2/images/{winner}/file", bytes(512) + os.urandom(512),
                  {"Content-Type": "application/octet-stream"})
        name.share(winner, PARTNER)
    name.hide(winner, False)
    for loser in losers:
        name.hide(loser)
    return winner


# ---- what the old releases have left ----

def without_marks(name):
    one, two = (switch_without_marks(name) for _ in range(2))
    return Stored({one: None, two: None}, [two])


def marks_begin_later(name):
    one, two = (switch_without_marks(name) for _ in range(2))
    three = name.publish()
    return Stored({one: None, two: "earlier", three: None}, [three, two])


def stale_marks(name):
    """A host of 2.0.0 has gone back beside one of 2.1.0, so the listed version is marked as an earlier one."""
    one, two, three = name.publish_shared(3)
    switch_without_marks(name, two)
    return Stored({one: "earlier", two: "earlier", three: None}, [two, one])


def rolled_back(name):
    """The restored version has kept its time, which is before that of the withdrawn one."""
    one, two, three = name.publish_shared(3)
    name.must("rollback", three)
    return Stored({one: "earlier", two: "restored", three: "withdrawn"}, [two, one])


def passed_over(name):
    one, two, three = name.publish_shared(3)
    name.must("set", one, "--replace")
    return Stored({one: "restored", two: "withdrawn", three: "withdrawn"}, [one])


def undeleted(name):
    one, two = name.publish_shared(2)
    name.must("delete", two)
    three = name.publish()
    name.share(three, PARTNER)
    name.must("undelete", two)
    return Stored({one: "earlier", two: "withdrawn", three: None}, [three, one])


def hidden_by_hand(name):
    one, two = name.publish_shared(2)
    name.hide(two)
    return Stored({one: "earlier", two: None}, [one])


KINDS = (without_marks, marks_begin_later, stale_marks, rolled_back, passed_over, undeleted, hidden_by_hand)


def store_all(host):
    host.must("config", "set", "delete_delay", "1d")
    names = [OneName(host, kind.__name__, releases.release()) for kind in KINDS]
    return {name.name: kind(name) for name, kind in zip(names, KINDS)}


def histories(host):
    return {kind.__name__: OneName(host, kind.__name__).history() for kind in KINDS}


# ---- the stories ----

def publish_and_roll_back(name, stored, results):
    results.equal(f"{name.name}: it has these marks", name.marks(*stored.marks), list(stored.marks.values()))
    for bad in (image for image, mark in stored.marks.items() if mark == "withdrawn"):
        results.equal(f"{name.name}: withdrawn data stays out", name.upload_replacing(name.data(bad)).returncode, 3)
    new = name.publish()
    results.equal(f"{name.name}: a new version takes the name with its member",
                  (name.listed(), new in name.open_to(PARTNER)), ([new], True))
    reached = []
    while len(reached) <= len(stored.marks) and name.run("rollback", *name.listed()).returncode == 0:
        reached += name.listed()
    results.equal(f"{name.name}: rollbacks go through the good versions, and stop", reached, stored.targets)
    name.must("set", name.name, "--private")
    results.equal(f"{name.name}: closing the name closes all versions", name.open_to(PARTNER), set())


def rolling_back(site, results):
    (host,) = site.cluster(1, releases.release())
    stored, before = store_all(host), histories(host)
    host.stop().start().ready()
    results.equal("the upgrade changes no history", histories(host), before)
    for name, kind in stored.items():
        publish_and_roll_back(OneName(host, name), kind, results)

    name = OneName(host, "without_marks")
    oldest = next(iter(stored[name.name].marks))
    name.must("rollback", *name.listed(), "--to", oldest, "--private")
    results.equal("a version without marks can be chosen", name.listed(), [oldest])


def closing_and_cleaning_up(site, results):
    (host,) = site.cluster(1, releases.release())
    stored = store_all(host)
    host.stop().start().ready()
    for name in (OneName(host, word) for word in stored):
        new = name.publish()
        name.unshare(new, PARTNER)
        never_published = {image for image, (_, time, *_) in name.history().items() if not time}
        results.equal(f"{name.name}: a stock client removes the member from all published versions",
                      name.open_to(PARTNER), never_published)
        if never_published:
            name.must("unshare", name.name, PARTNER)
            results.equal(f"{name.name}: and the command from the others", name.open_to(PARTNER), set())
        name.must("delete", "--hidden", "--name", name.name, "--keep", 1, "--yes")
        name.must("rollback", new)
        results.equal(f"{name.name}: a clean-up leaves the target of a rollback, and no other earlier version",
                      (name.listed(), "earlier" in name.marks(*name.versions())),
                      (stored[name.name].targets[:1], False))


def member_that_only_the_listed_version_lost(site, results):
    (host,) = site.cluster(1, releases.release())
    name = OneName(host, "app", releases.release())
    oldest, good, bad = name.publish_shared(3)
    name.unshare(bad, PARTNER)
    host.stop().start().ready()
    name = OneName(host, "app")
    name.must("rollback", bad)
    results.equal("a rollback does not give it the name", (name.listed(), name.open_to(PARTNER)), ([good], {oldest}))
    name.must("unshare", "app", PARTNER)
    results.equal("and the command closes the rest", name.open_to(PARTNER), set())


def going_back(site, results):
    (host,) = site.cluster(1)
    new, old = OneName(host, "app"), OneName(host, "app", releases.release())
    one, two, overtaken, four, bad = new.publish_shared(5)
    new.must("rollback", overtaken, "--force")
    new.must("rollback", bad)
    before = new.history()
    host.stop().start(releases.release()).ready()
    results.equal("2.1.0 has the whole history", old.history(), before)
    shown = [(version["id"], version["state"]) for version in json.loads(old.must("versions", "app", "--json").stdout)]
    results.equal("and shows it alike", shown, [(four, "listed"), (two, "earlier"), (one, "earlier"),
                                                (bad, "withdrawn"), (overtaken, "withdrawn")])
    old.must("rollback", "app")
    results.equal("it knows that the name was rolled back", old.listed(), [four])
    old.must("rollback", four)
    results.equal("its own rollback passes the withdrawn version", old.listed(), [two])
    host.stop().start().ready()
    new.must("rollback", two)
    results.equal("and so the history goes on after the next upgrade", new.marks(one, two, overtaken, four, bad),
                  ["restored"] + ["withdrawn"] * 4)


if __name__ == "__main__":
    raise SystemExit(machines.run("stored_names", rolling_back, closing_and_cleaning_up,
                                  member_that_only_the_listed_version_lost, going_back))
