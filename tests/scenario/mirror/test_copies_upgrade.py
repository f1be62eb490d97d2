"""A mirror and a migration that version 0.4.0 began continue without copying again, although projects were renamed in between.
A migration of version 0.5.0 continues too, and so does a failover that it began. stored/cases/README.md says what these versions did."""
import contextlib
import json

import lib
from lib import remedy, stored
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, upload


@contextlib.contextmanager
def sites(version, situation):
    """The administrators of the source and of the second site, and the ids of the images by their names."""
    with stored.running(f"cases/{version}", f"{situation}-source") as first, stored.running(f"cases/{version}", situation) as second:
        with Site(first) as a, Site(second) as b:
            yield a, b, second.answers()["images"]


def mirror(source, target):
    return Mirror(source.cluster, target.cluster, source.cluster.host("host1")["api_url"])


def mirror_run(a, b):
    """(exit code, bytes of data, all that it said)"""
    code, result, said = mirror(a, b).run()
    return code, result.get("link_bytes"), json.dumps(result, indent=1) + said


def migration_run(a, b, *words):
    code, out, said = migrate(b.cluster, clouds(b.cluster.dir, old=a.cluster.rc("admin")), "-o", "json", *words)
    return code, json.loads(out or "{}").get("bytes"), out + said


def renamed_projects(results, situation, run):
    with sites("0.4.0", situation) as (a, b, images):
        private, shared, ownerless, lent = (images[name] for name in ("private", "shared", "ownerless", "lent"))
        ours = b.cluster.answers()["projects"]
        code, copied, said = run(a, b)
        results.equal(f"the {situation} continues", code, 0)
        results.equal("it copies no data", copied, 0)
        results.equal("the owner stays", b.image(private)["owner"], ours["web"])
        results.check("the run reports the names that disagree", "project test is paired with web" in said)
        results.equal("only a revoked member is gone", b.image(shared)["members"], set() if run is migration_run else {ours["guest"]})
        results.equal("only then is the image named", shared in said, run is migration_run)
        results.check("today's name does not pair an owner", b.image(ownerless)["owner"] != ours["late"])
        results.equal("only a mirror's copy proves who a renamed member is", b.image(lent)["members"], set() if run is migration_run else {ours["reader"]})
        results.check("the run names that member", "project rival" in said)
        advice = next(line for line in said.splitlines() if "project late" in line)
        remedy.follow(b.cluster, results, "do not prove a partner", advice, "host1", OURS="late")
        results.equal("the operator does", b.image(ownerless)["owner"], ours["late"])
        later = upload(a, "later", b"l", owner=b.cluster.answers()["web_at_the_source"])
        run(a, b)
        results.equal("a new image gets the same owner", b.image(later)["owner"], ours["web"])
        results.check("a member's new name gives its namesake no share", ours["rival"] not in b.image(lent)["members"])


def deletions_at_the_source(results):
    with sites("0.5.0", "migration") as (a, b, images):
        results.equal("a migration of 0.5.0 copies nothing again", migration_run(a, b)[:2], (0, 0))
        migration_run(a, b, "--delete", "--yes")
        results.equal("--delete spares the data that was uploaded here", [b.show(images[name]).status for name in ("kept", "gone", "filled")], [200, 404, 200])


def way_back(results):
    with sites("0.5.0", "failover") as (a, b, images):
        code, result, _ = mirror(b, a).run("--adopt", "--promote")
        results.equal("the way back from a failover of 0.5.0 succeeds", code, 0)
        results.equal("it takes over what was promoted or made since", set(result["promoted"]), {images["golden"], images["made"]})
        for words in (["--adopt"], ["--tag", "golden"]):
            code, result, _ = mirror(a, b).run(*words)
            results.equal(f"{words[0]} follows without copying", (code, result["link_bytes"], result["images"]), (0, 0, 2))
        results.equal("the other images stay where they were", [a.show(images["own"]).status, b.show(images["excluded"]).status], [404, 404])


def main():
    stored.own_network()
    results = lib.Results("copies_upgrade")
    renamed_projects(results, "mirror", mirror_run)
    renamed_projects(results, "migration", migration_run)
    deletions_at_the_source(results)
    way_back(results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
