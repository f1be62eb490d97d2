"""docs/mirror.md: the way back after a failover in which both sites deleted images, and a source whose restore undoes changes.
Also the hints of the commands, and the status of several sources."""
import json
import os
import time

import lib
from lib import mirrors, remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, codes, upload


def must(cluster, *words):
    done = remedy.on(cluster, "host1", *words)
    if done.returncode != 0:
        raise lib.ClusterFailure(f"{words}: {done.stderr}")


def why(result, image):
    return next(remark["why"] for remark in result["notes"] + result["problems"] if remark["id"] == image)


def mirror_of(source, target):
    return Mirror(source, target, source.host("host1")["api_url"])


def remarks(mirror, *words):
    code, result, _ = mirror.run(*words)
    return code, codes(result, "notes"), codes(result, "problems")


def way_back(first, second, results):
    with lib.Client(first, "host1") as a, lib.Client(second, "host1") as b:
        forth, back = mirror_of(first, second), mirror_of(second, first)
        kept, purged, pending, ignored, rescued, saved = (upload(a, f"i{n}", b"data %d" % n) for n in range(6))
        for cluster in (first, second):
            must(cluster, "config", "set", "delete_delay", "1h")
        results.equal("the second site copies the images", remarks(forth), (0, {}, {}))
        unseen = upload(a, "too late for the mirror", b"unseen")
        must(first, "image", "delete", rescued, saved, "--yes")
        must(first, "image", "purge", rescued, "--yes")
        must(second, "mirror", "promote", "--all", "--yes")
        must(second, "image", "delete", purged, pending, ignored, "--yes")
        must(second, "image", "purge", purged, ignored, "--yes")

        code, result, _ = back.run("--adopt", "--delete-after", "0s")
        results.equal("the way back names what the failover deleted, and fails for what it cannot bring", (code, codes(result, "notes"), codes(result, "problems")),
                      (1, dict.fromkeys([purged, pending, ignored], "deleted_at_source"), {rescued: "deleted_here", saved: "undeletable_here"}))
        results.equal("it deletes nothing", {a.download(image)[0] for image in (kept, purged, pending, ignored, unseen)}, {200})
        results.equal("the timer's runs do not fail", remarks(back), (0, {rescued: "deleted_here", saved: "undeletable_here"}, {}))
        remedy.follow(first, results, "To withdraw it from users", why(result, purged), "host1", ID=purged)
        results.equal("no advice deletes an only copy", [r for r in result["notes"] + result["problems"] if "image delete" in r["why"]], [])
        must(first, "image", "delete", purged, "--yes")
        remedy.follow(first, results, "bring it back here", why(result, saved), "host1", ID=saved)
        remedy.follow(second, results, "give it a new id there", why(result, rescued), "host1", ID=rescued, DIRECTORY=os.path.join(second.dir, "export"))
        must(second, "image", "delete", rescued, "--yes")
        results.equal("after the advice it succeeds", remarks(back, "--adopt"), (0, dict.fromkeys([pending, ignored], "deleted_at_source"), {}))
        results.equal("and the rescued data is back", [a.call("GET", f"/v2/images/{i['id']}/file").data for i in a.list("name=i4")], [b"data 4"])

        must(first, "mirror", "promote", "--all", "--yes")
        left = {pending: "undeletable_here", ignored: "deleted_here"}
        results.equal("the second site follows again, and names what it lacks", [remarks(forth, "--adopt"), remarks(forth)], [(0, left, {})] * 2)
        run, = second.status("host1")["runs"]
        results.equal("the status counts those", (run["error"], run["facts"]["deleted_here"], b.download(unseen)[0]), (None, 2, 200))
        results.equal("and warns of them", [(c["reason"], c["images"]) for c in run["unprotected"] if not c["expected"]], [("deleted_here", 2)])
        must(first, "image", "delete", pending, ignored, "--yes")
        results.equal("until the source deletes them too", remarks(forth), (0, {}, {}))


def late_data(first, second, results):
    """Each site has data that the other lacks, and the second has no partner for the owner."""
    with Site(first) as a, Site(second) as b:
        forth, back, owner = mirror_of(first, second), mirror_of(second, first), a.project("alone")
        ours, theirs = (upload(a, "late", None, visibility="public", owner=owner) for _ in range(2))
        forth.run()
        must(second, "mirror", "promote", ours, theirs)
        a.upload(ours, b"first")
        a.set(theirs, visibility="private")
        b.upload(theirs, b"second")
        code, notes, _ = remarks(back, "--adopt")
        results.equal("the way back succeeds", code, 0)
        results.equal("it names both images", notes, {ours: "half_copied", theirs: "merged"})
        results.equal("the owner stays", a.image(theirs)["owner"], owner)
        # The way back has not merged the half copied image, so this takes its promotion back.
        results.equal("the second site follows again", remarks(forth, "--adopt", "--yes"), (0, {}, {}))
        for site in (a, b):
            results.equal("the site has all data", [site.call("GET", f"/v2/images/{i}/file").data for i in (ours, theirs)], [b"first", b"second"])
            results.equal("the image is private there", site.image(theirs)["visibility"], "private")
        b.project("alone")


def restore(cluster, backup):
    mirrors.restore(cluster, backup)
    lib.wait_for(lambda: cluster.await_ready(60), 60)


def restored_source(first, second, results):
    mirror, backup = mirror_of(first, second), os.path.join(first.dir, "backup")
    with lib.Client(first, "host1") as a:
        purged, pending, public, shared, *off = (upload(a, f"r{n}", b"r", visibility="shared") for n in range(26))
        a.patch(public, [{"op": "replace", "path": "/visibility", "value": "public"}])
        a.call("POST", f"/v2/images/{shared}/members", {"member": "guests"})
        must(first, "backup", "create", "--with-secrets", backup)
        late = upload(a, "after the backup", b"late")
        results.equal("more images are copied", remarks(mirror), (0, {}, {}))
        must(first, "image", "deactivate", *off)
        must(first, "image", "delete", purged, pending, "--yes")
        must(first, "image", "purge", purged, "--yes")
        a.patch(public, [{"op": "replace", "path": "/visibility", "value": "private"}])
        a.call("DELETE", f"/v2/images/{shared}/members/guests")
    results.equal("they are deactivated", mirror.run()[1]["deactivated"], len(off) + 2)
    restore(first, backup)
    code, _, said = Mirror.finish(mirror.start())
    named = {words: {line.split()[1] for line in said.splitlines() if words in line} for words in ("active again, because the source was restored", "may be older")}
    results.equal("a line names each image that a restored source changes", (code, *named.values()), (1, {purged, pending, *off}, {public, shared}))
    result = mirror.run()[1]
    results.equal("an image that it lacks stays", codes(result, "problems"), {late: "source_restored"})
    remedy.follow(second, results, "To keep or delete it yourself", why(result, late), "host1", ID=late)
    results.equal("the next run has nothing to say", remarks(mirror), (0, {}, {}))


def hints(first, second, results):
    mirror = mirror_of(first, second)
    with lib.Client(first, "host1") as a, lib.Client(second, "host1") as b:
        image, shared = upload(a, "undeleted", b"u"), upload(a, "shared", b"s", visibility="shared")
        project = a.call("POST", "/identity/v3/projects", {"project": {"name": "only here"}}).json()["project"]["id"]
        a.call("POST", f"/v2/images/{shared}/members", {"member": project})
        results.equal("each run names a member that is missing", [mirror.run()[1]["missing_projects"] for _ in range(2)], [{project: "only here"}] * 2)
        a.delete(image)
        must(first, "image", "purge", image, "--yes")
        results.equal("the mirror deletes an image", mirror.run("--delete-after", "0s")[1]["deleted"], 1)
        remedy.follow(second, results, "is still mirrored", remedy.on(second, "host1", "image", "undelete", image).stderr, "host1")
        results.equal("after the advice its undeletion lasts", (mirror.run("--delete-after", "0s")[1]["deleted"], b.show(image).json()["status"]), (0, "active"))
        results.equal("an image that is named twice counts once", second.tessera("host1", "mirror", "promote", shared, "shared")["promoted"], [shared])


def status(first, second, results):
    def runs(cluster):
        return {run["subject"]: (run["error"] is not None, run["good_at"] is not None) for run in cluster.status("host1")["runs"]}

    def run(mirror, cloud, *words):
        return remedy.on(mirror.target, "host1", "mirror", "--from", cloud, "--spool", mirror.spool, *words,
                         env={**os.environ, "OS_CLIENT_CONFIG_FILE": mirror.config}).returncode
    mirror, before = mirror_of(first, second), runs(first)
    with open(mirror.config, encoding="utf-8") as f:
        good = json.load(f)["clouds"]["source"]
    with open(mirror.config, "w", encoding="utf-8") as f:
        json.dump({"clouds": {"source": good, "other": {**good, "auth": {**good["auth"], "application_credential_secret": "wrong"}}}}, f)
    results.equal("runs from two sources, and a mistyped one", [run(mirror, cloud) == 0 for cloud in ("other", "source", "sorce")], [False, True, False])
    results.equal("the good one does not hide the failure", runs(second), {"other": (True, False), "source": (False, True)})
    itself = mirror_of(first, first)
    results.equal("a slip on the source leaves no warning", (run(itself, "source"), runs(first)), (1, before))
    results.equal("but a timer's does", (run(itself, "source", "--every", "1h"), runs(first)["source"][0]), (1, True))


def close_after_backup(a, backup, **fields):
    """Returns images that were more open in the backup, or had another owner."""
    public, touched, off = (upload(a, "open", b"o", visibility="public", **fields) for _ in range(3))
    shared, given = (upload(a, "shared", b"s", **fields) for _ in range(2))
    a.share(shared, "guest")
    must(a.cluster, "backup", "create", "--with-secrets", backup)
    time.sleep(1)  # updated_at has whole seconds
    a.set(public, visibility="private")
    a.set(touched, visibility="private")
    a.set(given, owner="heir")
    a.must("POST", f"/v2/images/{off}/actions/deactivate")
    a.must("DELETE", f"/v2/images/{shared}/members/guest")
    return [touched, public, off, shared, given]


def access(site, images):
    return [(i["visibility"], i["status"], i["members"], i["owner"] == "heir") for i in map(site.image, images)]


def back_to_a_backup(first, second, results):
    forth, back, backup = mirror_of(first, second), mirror_of(second, first), os.path.join(first.dir, "older")
    only = ("--adopt", "--tag", "old")
    with Site(first) as a:
        images = close_after_backup(a, backup, tags=["old"])
        closed = access(a, images)
    forth.run()
    must(second, "mirror", "promote", *images)
    restore(first, backup)
    with Site(first) as a, Site(second) as b:
        a.set(images[0], name="touched")
        results.equal("the way back names stale images", {n["id"] for n in back.run(*only)[1]["notes"] if n["code"] == "conflict"}, set(images))
        said = forth.run(*only, "--dry-run")[2]
        results.check("a skipped promotion is a warning", "the source still mirrors 4 promoted" in said)
        remedy.follow(first, results, "the source still mirrors", said, "host1", only="tessera mirror promote")
        forth.run(*only)
        results.equal("the backup opens nothing at either site", [access(a, images), access(b, images)], [closed] * 2)

        _, opened, _, hidden, disputed = images
        a.share(hidden, "friend")
        forth.run()
        must(second, "mirror", "promote", *images)
        a.set(opened, visibility="public")
        b.set(hidden, visibility="private")
        a.set(disputed, owner="one")
        b.set(disputed, owner="other")
        code, result, _ = back.run(*only, "--dry-run")
        results.equal("a dry run fails for a conflict of owners", (code, codes(result, "problems")), (1, {disputed: "failed"}))
        results.equal("it lists merges", [step["id"] for step in result["plan"] if step["action"] == "merge"], [opened])
        b.set(disputed, owner="one")
        results.check("members that the source hides are named", why(back.run(*only)[1], hidden).endswith("were: friend"))
        results.equal("an earlier restore does not count", a.image(opened)["visibility"], "public")
        must(first, "mirror", "promote", "--all", "--yes")
        b.set(opened, name="late")
        forth.run(*only)
        forth.run()
        run = next(run for run in second.status("host1")["runs"] if run["subject"] == "source")
        results.equal("the status counts merged images apart", [c["images"] for c in run["unprotected"] if c["reason"] == "merged"], [1])
        a.set(opened, name="late")
        results.check("its advice makes them follow", opened not in remarks(forth, *only)[1])


def rebuilt_site(first, second, results):
    with lib.Cluster(hosts=2) as third, Site(first) as a, Site(second) as b, Site(third) as c:
        forth, back, project = mirror_of(first, second), mirror_of(second, third), a.project("reused")
        b.project("reused")
        image = upload(a, "secret", b"s", owner=project, visibility="private", tags=["rebuilt"])
        forth.run()
        a.rename(project, "former")
        forth.run()
        must(second, "mirror", "promote", image)
        right, wrong = c.project("former"), c.project("reused")
        note, = back.run("--adopt", "--tag", "rebuilt")[1]["pair_notes"]
        results.check("a rebuilt site does not pair a name that meant another project", c.image(image)["owner"] != wrong)
        remedy.follow(third, results, "is not paired by name", note, "host1", OURS="former")
        results.equal("the operator's pair gives it its owner", c.image(image)["owner"], right)
        migration_from_a_backup(third, second, results)


def migration_from_a_backup(source, target, results):
    config, backup = clouds(target.dir, old=source.rc("admin")), os.path.join(source.dir, "backup")

    def named(key):
        return {image["id"] for image in json.loads(migrate(target, config, "-o", "json")[1])["images"] if image[key]} & set(images)

    with Site(source) as a:
        touched, public, _, shared, _ = images = close_after_backup(a, backup)
        closed = access(a, images)
    migrate(target, config)
    restore(source, backup)
    with Site(source) as a, Site(target) as b:
        def age_source(image, at=0, **fields):
            """Lets the source look like a Glance that was rolled back, which has no generations."""
            base = b.must("GET", f"/v1/merge-bases/{image}")["merge_base"]
            b.must("PUT", f"/v1/merge-bases/{image}", {**base, "at": base["at"] + at, "image": {**base["image"], **fields}})

        a.set(touched, name="touched")
        results.equal("a migration names stale images once", [named("conflict"), named("conflict")], [set(images), set()])
        age_source(public, visibility="private", updated_at="2999-01-01T00:00:00Z")
        age_source(touched, visibility="private")
        results.equal("one older image proves a rollback for all", named("conflict"), {public, touched})
        age_source(shared, at=3600 * 10**6, os_glance_members={})
        results.equal("an old member is no new share", named("conflict"), {shared})
        results.equal("nothing was opened", access(b, images), closed)
        a.share(shared, "friend")
        results.equal("a later share arrives, and is named", (named("widened"), b.image(shared)["members"]), ({shared}, {"friend"}))


def body(first, results):
    with lib.Cluster(hosts=2) as second:
        for part in (way_back, late_data, restored_source, hints, status, back_to_a_backup, rebuilt_site):
            results.note(part.__name__)
            part(first, second, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_back", body, hosts=2))
