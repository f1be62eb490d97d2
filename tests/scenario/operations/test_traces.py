"""What a recall or a tenant's departure asks of the cluster: shares that end, and the traces of an image."""
import http.server
import json
import os
import pathlib
import tempfile
import threading

import lib
from lib import caches, questions, releases, remedy
from lib.mirrors import Mirror, Site, upload
from lib.tenants import token_in_new_project
from lib.webhook_receiver import SECRET, Receiver

V3 = "/identity/v3"


def tessera(site, *words):
    done = remedy.on(site.cluster, "host1", *words)
    return done.returncode, done.stdout + done.stderr


def shared_with(site, name, *projects):
    image = upload(site, name, name.encode())
    for project in projects:
        site.share(image, project)
    return image


def shares_of_a_project(site, results):
    leaver, stayer = site.project("leaver"), site.project("stayer")
    listed, hidden, private, deleted = (shared_with(site, name, leaver, stayer, "not a project")
                                        for name in ("listed", "hidden", "private", "deleted"))
    site.set(hidden, os_hidden=True)
    site.set(private, visibility="private")
    site.delete(deleted)
    words = ["--socket", site.cluster.host("host1")["admin_socket"], "project", "delete", "leaver"]
    talk = questions.answer(words, "no")
    results.check("the question names the shares", listed in talk.question and hidden in talk.question, talk.question)
    results.check("a no ends none", leaver in site.image(listed)["members"])
    code, said = tessera(site, "project", "delete", "leaver", "--yes")
    results.check("the deletion names them", code == 0 and listed in said and hidden in said, said)
    site.set(private, visibility="shared")
    back = site.call("POST", f"/v1/deleted-images/{deleted}/undelete")
    results.equal("an undeletion answers with the image", (back.status, back.json().get("id")), (200, deleted))
    for image in listed, hidden, private, deleted:
        record = site.image(image)
        results.equal(f"the {record['name']} image has its other members", record["members"], {stayer, "not a project"})
    site.share(deleted, leaver)
    site.delete(deleted)
    site.must("POST", f"/v1/deleted-images/{deleted}/undelete")
    results.check("a share that is made later survives an undeletion", leaver in site.image(deleted)["members"])


def shares_of_a_domain(site, results):
    """There are more shares than one change takes, and each brings a notice for the webhook."""
    domain = site.must("POST", f"{V3}/domains", {"domain": {"name": "firm", "enabled": False}})["domain"]["id"]
    made = [site.must("POST", f"{V3}/projects", {"project": {"name": f"p{n}", "domain_id": domain}}) for n in range(10)]
    projects = [reply["project"]["id"] for reply in made]
    images = [shared_with(site, f"image {n}", *projects) for n in range(15)]
    site.delete(images[0])
    reply = site.call("DELETE", f"{V3}/domains/{domain}", headers={"Idempotency-Key": "the domain"})
    results.equal("the domain is deleted, although the request has only one key", reply.status, 204)
    results.equal("and is gone", site.call("GET", f"{V3}/domains/{domain}").status, 404)
    site.must("POST", f"/v1/deleted-images/{images[0]}/undelete")
    results.equal("its projects are members of nothing", [i for i in images if site.image(i)["members"]], [])

    def told():
        return {(m["payload"]["image_id"], m["payload"]["member_id"]) for m in Receiver.got
                if m["event_type"] == "image.member.delete" and m["payload"]["member_id"] in projects}
    lib.wait_at_most(lambda: len(told()) == 150, 60)
    results.equal("the webhook has heard of each share", len(told()), 150)


def refused_deletion(site, results):
    project = site.must("POST", f"{V3}/projects", {"project": {"name": "kept", "options": {"immutable": True}}})
    image = shared_with(site, "of the kept one", project["project"]["id"])
    reply = site.call("DELETE", f"{V3}/projects/{project['project']['id']}")
    results.equal("an immutable project stays", reply.status, 403)
    results.equal("and so does its share", site.image(image)["members"], {project["project"]["id"]})


def repeated_deletions(site, results):
    """A client that has lost the reply sends the same key again."""
    for kind in "project", "user", "domain":
        made = site.must("POST", f"{V3}/{kind}s", {kind: {"name": "twice", "enabled": False}})[kind]["id"]
        shared_with(site, f"of the {kind}", made)
        statuses = [site.call("DELETE", f"{V3}/{kind}s/{made}", headers={"Idempotency-Key": key}).status
                    for key in ("first", "first", "second")]
        results.equal(f"the deletion of a {kind} is answered again under its key", statuses, [204, 204, 404])


def event_of_a_copy(site, results):
    token = token_in_new_project(site.call, "heir")
    heir = site.must("GET", f"{V3}/projects?name=heir")["projects"][0]["id"]
    original = upload(site, "original", b"bytes", visibility="private")
    copy = site.create("copy", owner=heir).json()["id"]
    method = {"name": "web-download", "uri": f"tessera:///{original}"}
    site.must("POST", f"/v2/images/{copy}/import", {"method": method})

    def event(image=copy, **login):
        events = site.call("GET", f"/v1/events?image={image}", **login).json()["events"]
        return next((e for e in events if e["kind"] == "image.uploaded" and e["object"]["id"] == copy), {})
    lib.wait_for(event, 30)
    results.equal("the event names the original", event().get("copy_of"), original)
    results.check("the command shows that", original in tessera(site, "event", "list", "--image", copy)[1])
    results.check("the original's events have it too", event(original))
    results.check("the copy's record does not", original not in repr(site.image(copy)))
    results.check("an owner who cannot see the original gets the event", event(token=token))
    results.check("without the original's ID", original not in json.dumps(event(token=token)))
    results.equal("and cannot search by that", event(original, token=token), {})
    site.set(original, visibility="public")
    results.equal("a user who may see it gets its ID", event(token=token).get("copy_of"), original)
    site.delete(original)
    tessera(site, "image", "purge", original, "--yes")
    results.equal("the event outlasts the original", event().get("copy_of"), original)


def backups_of_an_image(site, results):
    backups, plain = (pathlib.Path(site.cluster.dir, name) for name in ("backups", "plain"))

    def backup():
        made = site.cluster.tessera("host1", "backup", "create", str(backups), "--data", "--init")
        return os.path.basename(made["file"])

    def show(folder, image):
        done = remedy.tessera("backup", "show", str(folder), "--image", image, "-o", "json")
        found = json.loads(done.stdout or "{}").get("backups", [])
        return done.returncode, {b["file"]: (b["image"]["status"], b["image"]["data"]) for b in found}

    before = backup()
    image = upload(site, "backed up", b"some bytes")
    (backups / "kept").mkdir()
    (backups / backup()).rename(backups / "kept" / "first")
    plain.mkdir()
    tessera(site, "backup", "create", str(plain / "only.backup"))
    site.delete(image)
    delayed = backup()
    tessera(site, "image", "purge", image, "--yes")
    backup()
    both = {"kept/first": ("active", "present"), delayed: ("deleted", "present")}
    results.equal("the backups of an image are named", show(backups, image), (0, both))
    table = remedy.tessera("backup", "show", str(backups), "--image", image, env={**os.environ, "COLUMNS": "60"}).stdout
    results.check("a narrow terminal shows their whole names", delayed in table and "FILE" in table.split(), table)
    results.equal("also those without data", show(plain, image), (0, {"only.backup": ("active", "none")}))
    results.equal("none has another ID", show(backups, lib.new_id()), (0, {}))
    results.equal("a name is refused", show(backups, "backed up")[0], 2)
    results.equal("and so is a directory without backups", show(backups / "chunks", image)[0], 1)
    (backups / before).write_bytes((backups / before).read_bytes()[:-9])
    results.equal("a backup that cannot be read fails the search", show(backups, image), (1, both))


def caches_of_an_image(site, results):
    old = releases.with_version(releases.PREVIOUS, lib.BIN, site.cluster.dir)
    with caches.Cache(site.cluster, "current"), caches.Cache(site.cluster, "behind", programs=old) as behind:
        image = upload(site, "cached", bytes(lib.Body(1, 100_000)))
        tessera(site, "cache", "warm", image, "--on", "behind", "--wait")
        lib.wait_for(lambda: "behind" in tessera(site, "cache", "list", "--image", image)[1], 30)
        findings = json.loads(remedy.on(site.cluster, "host1", "doctor", "--json").stdout)["findings"]
        results.equal("the doctor names the cache of the previous release",
                      [f["text"].split()[1] for f in findings if f["code"] == "VERSIONS_DIFFER"], ["behind"])
        behind.kill()
        for verb in "delete", "purge":
            tessera(site, "image", verb, image, "--yes")
            for word in image, "cached":
                code, said = tessera(site, "cache", "list", "--image", word)
                results.check(f"after the {verb}, {word} finds the cache that is off",
                              code == 0 and "behind" in said and "current" not in said, said)
        reply = site.call("GET", f"/v1/caches?image={lib.new_id()}")
        results.equal("an ID that never existed is refused", reply.status, 404)
    site.cluster.stop("host1")
    site.cluster.start("host1")
    site.cluster.await_ready()
    site.close()
    said = tessera(site, "cache", "list", "--image", image)[1]
    results.check("a host that has lost the reports says so", "cache behind may hold the image" in said, said)


def partner_at_the_mirror(site, results):
    with lib.Cluster(hosts=1) as second, Site(second) as west:
        mirror = Mirror(site.cluster, second, site.cluster.host("host1")["api_url"])
        theirs = {name: site.project(name) for name in ("owner", "member", "stranger")}
        ours = {name: west.project(name) for name in theirs}
        upload(site, "owned", b"o", owner=theirs["owner"], visibility="private", tags=["west"])
        shared = upload(site, "shared", b"s", tags=["west"])
        upload(west, "its own", b"w", visibility="public")

        def told():
            code, result, _ = mirror.run("--tag", "west")
            pairs = second.tessera("host1", "project", "pairs")["pairs"]
            notes = " ".join(result["pair_notes"])
            noted = {name for name in theirs if f"project {name} was deleted at the source" in notes}
            marked = {pair["source_name"] for pair in pairs if pair.get("source_state") == "deleted"}
            return noted if code == 0 and noted == marked else (code, noted, marked)

        results.equal("projects that exist are no case", told(), set())
        for project in theirs.values():
            site.must("DELETE", f"{V3}/projects/{project}")
        site.share(shared, theirs["member"])  # as an older release, or a Keystone, leaves it
        results.equal("the run names a deleted owner and member", told(), {"owner", "member"})
        results.equal("by each run", told(), {"owner", "member"})
        site.must("DELETE", f"/v2/images/{shared}/members/{theirs['member']}")
        west.must("PATCH", f"{V3}/projects/{ours['owner']}", {"project": {"enabled": False}})
        results.equal("until their partners can read nothing", told(), set())
        site.set(shared, visibility="public")
        results.equal("a public copy is read by all that are enabled", told(), {"member", "stranger"})


STORIES = (shares_of_a_project, shares_of_a_domain, refused_deletion, repeated_deletions, event_of_a_copy,
           backups_of_an_image, partner_at_the_mirror, caches_of_an_image)


def body(cluster, results):
    with Site(cluster) as site:
        lib.wait_for(lambda: tessera(site, "config", "set", "delete_delay", "1h")[0] == 0, 30)
        for story in STORIES:
            results.note(story.__name__)
            try:
                story(site, results)
            except lib.ClusterFailure as failure:  # the other stories do not depend on this one
                results.check(story.__name__, False, str(failure))


def main():
    Receiver.works.set()
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server, \
            tempfile.NamedTemporaryFile(buffering=0) as secret:
        secret.write(SECRET)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        settings = {"webhook_url": f"http://127.0.0.1:{server.server_port}/", "webhook_secret_file": secret.name}
        return lib.run_test("traces", body, hosts=1, settings=settings)


if __name__ == "__main__":
    raise SystemExit(main())
