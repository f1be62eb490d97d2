"""Versions of an image in a cluster that has a host of the previous release. Both apply one log, so they show the same
history, whichever has made a change by its own rules."""
import os

import lib
from lib import machines, releases
from lib.mirrors import Mirror, Site, upload
from lib.one_name import OneName


def mixed_cluster(site):
    """The name `app` at each host. The old one leads."""
    old = site.cluster(1, releases.release())[0]
    new = site.machine().start()
    new.join(old)
    machines.await_voters(old, new)
    return OneName(old, "app"), OneName(new, "app")


def switches(site, results):
    old, new = mixed_cluster(site)
    new.host.must("config", "set", "delete_delay", "1d")
    first = new.publish()
    for project in ("stays", "goes"):
        new.share(first, project)
    good, bad = old.publish(), new.publish()
    new.unshare(bad, "goes")
    results.equal("the old host applies a removal from all versions", old.open_to("goes"), set())
    results.equal("it is refused for a rollback", (old.run("rollback", "app").returncode, old.listed()), (3, [bad]))
    new.must("rollback", "app")
    results.equal("it applies that of the new host", (old.listed(), old.marks(first, good, bad)),
                  ([good], ["earlier", "restored", "withdrawn"]))

    old.must("delete", bad)
    new.unshare(good, "stays")
    new.must("undelete", bad)
    results.equal("and an undeletion that removes a member", old.open_to("stays"), set())

    new.must("set", new.publish("--public"), "--replace", "--private")
    results.equal("and a switch that narrows all versions",
                  {version["visibility"] for version in old.versions().values()}, {"private"})
    results.equal("both hosts have the same records", old.versions(), new.versions())


def mirroring(site, results):
    old, new = mixed_cluster(site)
    with lib.Cluster(hosts=1) as source, Site(source) as east:
        mirror = Mirror(source, site, source.host("host1")["api_url"])
        good, bad = (upload(east, "app", bytes(512) + os.urandom(512), os_hidden=True) for _ in range(2))
        for name, image, route in ((old, good, "replace"), (new, bad, "replace"), (old, bad, "rollback")):
            listed = east.must("POST", f"/v1/images/{image}/{route}")["id"]
            code, result, _ = mirror.run(host=name.host.name)
            results.equal(f"a mirror at {name.host.name} follows the {route}",
                          (code, result.get("problems"), old.listed()), (0, [], [listed]))
        results.equal("with the source's marks", old.marks(good, bad), ["restored", "withdrawn"])


if __name__ == "__main__":
    raise SystemExit(machines.run("mixed_versions", switches, mirroring))
