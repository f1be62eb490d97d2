"""A mirror and a migration that version 0.4.0 began continue without copying again, although projects were renamed in between.
The source keeps the old version. Those of version 0.5.0 continue too, and so does a failover that it began."""
import contextlib
import json
import os
import time
from unittest import mock

import lib
from lib import remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, upload
from lib.releases import chosen_releases, release

LONG_ONLY = True


@contextlib.contextmanager
def programs(folder):
    with mock.patch.dict(os.environ, TESSERA_BIN=folder), mock.patch.object(lib, "BIN", folder):
        yield


def mirror_run(first, second):
    """(exit code, bytes of data, all that it said)"""
    code, result, said = Mirror(first, second, first.host("host1")["api_url"]).run()
    return code, result.get("link_bytes"), json.dumps(result, indent=1) + said


def migration_run(first, second):
    code, out, said = migrate(second, clouds(second.dir, old=first.rc("admin")), "-o", "json")
    return code, json.loads(out or "{}").get("bytes"), out + said


def upgrade(run, new_programs, results):
    with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as a, Site(second) as b:
        web, guest, ours = a.project("web"), a.project("guest"), {name: b.project(name) for name in ("web", "guest", "test", "reader", "rival")}
        private, shared = upload(a, "private", b"p", owner=web, visibility="private"), upload(a, "shared", b"s", owner=web)
        ownerless = upload(a, "ownerless", b"o", owner=a.project("late"))
        reader, lent = a.project("reader"), upload(a, "lent", b"l", owner=web)
        a.share(shared, guest)
        a.share(lent, reader)
        results.equal("the old version copies", run(first, second)[0], 0)
        late = b.project("late")
        a.rename(web, "test")
        a.rename(reader, "rival")
        if run is migration_run:
            b.must("DELETE", f"/v2/images/{shared}/members/{ours['guest']}")
        b.close()
        second.stop("host1")
        with programs(new_programs):
            second.start("host1")
            second.await_ready()
            code, copied, said = run(first, second)
            results.equal("the new version continues", code, 0)
            results.equal("it copies no data", copied, 0)
            results.equal("the owner stays", b.image(private)["owner"], ours["web"])
            results.check("the run reports the names that disagree", "project test is paired with web" in said)
            results.equal("only a revoked member is gone", b.image(shared)["members"], set() if run is migration_run else {ours["guest"]})
            results.equal("only then is the image named", shared in said, run is migration_run)
            results.check("today's name does not pair an owner", b.image(ownerless)["owner"] != late)
            results.equal("only a mirror's copy proves who a renamed member is", b.image(lent)["members"], set() if run is migration_run else {ours["reader"]})
            results.check("the run names that member", "project rival" in said)
            advice = next(line for line in said.splitlines() if "project late" in line)
            remedy.follow(second, results, "do not prove a partner", advice, "host1", OURS="late")
            results.equal("the operator does", b.image(ownerless)["owner"], late)
            later = upload(a, "later", b"l", owner=web)
            run(first, second)
            results.equal("a new image gets the same owner", b.image(later)["owner"], ours["web"])
            results.check("a member's new name gives its namesake no share", ours["rival"] not in b.image(lent)["members"])


def switch(site):
    """Restarts the site's host with the programs that are chosen now."""
    site.close()
    site.cluster.stop("host1")
    site.cluster.start("host1")
    site.cluster.await_ready()


def migration_of_0_5(new_programs, results):
    with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as a, Site(second) as b:
        kept, gone, filled = upload(a, "kept", b"k"), upload(a, "gone", b"g"), upload(a, "filled", None)
        results.equal("the old version migrates", migration_run(first, second)[0], 0)
        time.sleep(1)  # updated_at has whole seconds
        b.upload(filled, b"only here")
        a.delete(gone)
        a.delete(filled)
        with programs(new_programs):
            switch(b)
            results.equal("the new version copies nothing again", migration_run(first, second)[:2], (0, 0))
            migrate(second, clouds(second.dir, old=first.rc("admin")), "--delete", "--yes")
            results.equal("--delete spares the data that was uploaded here", [b.show(i).status for i in (kept, gone, filled)], [200, 404, 200])


def mirror_of_0_5(new_programs, results):
    """The old version fails over, and the new one goes back, while the second site still has the old one."""
    with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as a, Site(second) as b:
        forth, back = Mirror(first, second, first.host("host1")["api_url"]), Mirror(second, first, second.host("host1")["api_url"])
        golden, excluded, own = upload(a, "golden", b"g", tags=["golden"]), upload(a, "excluded", b"e"), upload(b, "own", b"o")
        results.equal("the old version mirrors", forth.run("--tag", "golden")[0], 0)
        with programs(new_programs):
            code, result, _ = forth.run("--tag", "golden")
            results.equal("the new command continues on old hosts without copying", (code, result["link_bytes"], result["images"]), (0, 0, 1))
        second.tessera("host1", "mirror", "promote", "--all", "--yes")
        time.sleep(1)  # created_at has whole seconds
        made = upload(b, "made", b"m")
        with programs(new_programs):
            switch(a)
            code, result, _ = back.run("--adopt", "--promote")
            results.equal("the way back succeeds", code, 0)
            results.equal("it takes over what was promoted or made since", set(result["promoted"]), {golden, made})
            switch(b)
            for words in (["--adopt"], ["--tag", "golden"]):
                code, result, _ = forth.run(*words)
                results.equal(f"{words[0]} follows without copying", (code, result["link_bytes"], result["images"]), (0, 0, 2))
            results.equal("the other images stay where they were", [a.show(own).status, b.show(excluded).status], [404, 404])


def main():
    results, new_programs = lib.Results("copies_upgrade"), lib.BIN
    if "0.4.0" in chosen_releases():
        with programs(release("0.4.0")):
            for run in (mirror_run, migration_run):
                results.note(run.__name__)
                upgrade(run, new_programs, results)
    with programs(release("0.5.0")):
        for part in (migration_of_0_5, mirror_of_0_5):
            results.note(part.__name__)
            part(new_programs, results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
