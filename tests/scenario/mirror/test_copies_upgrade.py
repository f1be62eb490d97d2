"""A mirror and a migration that version 0.4.0 began continue without copying again, although projects were renamed in between.
The source keeps the old version."""
import contextlib
import json
import os
from unittest import mock

import lib
from lib import remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, upload
from lib.releases import release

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


def main():
    results, new_programs = lib.Results("copies_upgrade"), lib.BIN
    with programs(release("0.4.0")):
        for run in (mirror_run, migration_run):
            results.note(run.__name__)
            upgrade(run, new_programs, results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
