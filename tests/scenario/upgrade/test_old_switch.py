"""The command of 2.1.0 at new hosts, and the new command at hosts of 2.1.0. What either does to the versions of a name
works or is refused, and never does less without a word."""
import json

import lib
from lib import machines, releases
from lib.one_name import PARTNER, OneName


def works_either_way(host, programs, results):
    name = OneName(host, "unshared", programs)
    versions = name.publish_shared(3)
    results.equal("publishing keeps a history, and hands the member on",
                  (name.marks(*versions), name.open_to(PARTNER)), (["earlier", "earlier", None], set(versions)))
    name.must("unshare", name.name, PARTNER)
    results.equal("a member leaves all versions", name.open_to(PARTNER), set())
    name.must("delete", "--hidden", "--name", name.name, "--keep", 1, "--yes")
    results.equal("a clean-up spares the last earlier one", set(name.versions()), set(versions[1:]))

    name = OneName(host, "closed", programs)
    name.publish_shared(2)
    name.must("set", name.name, "--private")
    results.equal("a name closes all versions", name.open_to(PARTNER), set())

    name, heir = OneName(host, "given", programs), json.loads(host.must("project", "create", "heir", "--json"))["id"]
    name.publish_shared(3)
    before = name.history()
    name.must("set", name.name, "--owner", heir)
    results.equal("a new owner gets all versions with their history",
                  ({image["owner"] for image in name.versions().values()}, name.history()), ({heir}, before))


def old_command(site, results):
    (host,) = site.cluster(1)
    works_either_way(host, releases.release(), results)

    name = OneName(host, "app", releases.release())
    oldest, good, bad = name.publish_shared(3)
    for word in ("app", "app", bad):
        name.must("rollback", word)
    results.equal("its rollback withdraws, and can be repeated", (name.listed(), name.marks(oldest, good, bad)),
                  ([good], ["earlier", "restored", "withdrawn"]))
    before = name.history()
    for done in (name.upload_replacing(name.data(bad)), name.run("set", bad, "--replace")):
        results.equal("withdrawn data is not listed again",
                      (done.returncode, "rolled back" in done.stderr, name.history()), (3, True, before))

    for pull in (["set", "--hidden"], ["delete"]):
        bad = name.publish()
        name.must(*pull, bad)
        name.must("rollback", "app")
        results.equal(f"after `{' '.join(pull)}` it lists the last good version", name.listed(), [good])

    bad = name.publish()
    name.must("set", bad, "--private")
    done = name.run("rollback", bad)
    results.equal("a rollback that would open the name is refused", (done.returncode, name.listed()), (3, [bad]))
    name.must("rollback", bad, "--shared")
    results.equal("and works with a visibility", (name.listed(), good in name.open_to(PARTNER)), ([good], True))


def old_host(site, results):
    (host,) = site.cluster(1, releases.release())
    works_either_way(host, lib.BIN, results)

    name = OneName(host, "app")
    oldest, good, bad = name.publish_shared(3)
    before = name.history()
    for words in (["app"], [bad], [bad, "--to", oldest], [good, "--force"]):
        done = name.run("rollback", *words)
        results.equal("a rollback is refused", (done.returncode, "release 2.2" in done.stderr, name.history()),
                      (3, True, before))

    said = name.must("set", good, "--replace").stderr
    results.check("it names the version that the host withdraws by its old rules",
                  any(bad in line and "withdrawn" in line for line in said.splitlines()), said)
    done = name.upload_replacing(name.data(bad))
    results.check("and tells when that host publishes the data again", bad in done.stderr, done.stderr)

    said = name.must("unshare", *name.listed(), PARTNER).stderr
    results.check("it tells that other versions keep a member", "shared with that project" in said, said)

    name = OneName(host, "public")
    _, listed = (name.publish("--public") for _ in range(2))
    said = name.must("set", listed, "--replace", "--private").stderr
    results.equal("a switch that narrows the name closes all versions, or names those that stay open",
                  [image for image in name.open_to(PARTNER) if image not in said], [])


if __name__ == "__main__":
    raise SystemExit(machines.run("old_switch", old_command, old_host))
