"""Jobs that repeat a step, and people who undo a mistake, lose no version and open or close no name unasked."""
import json
import os

import lib
from lib import remedy
from lib.named_site import DISK, NamedSite


def publish(site, name, count, **fields):
    return [site.publish(name, **fields) for _ in range(count)]


def share(site, image):
    assert site.client.call("POST", f"/v2/images/{image}/members", {"member": site.other.project}).status == 200


def readable(site, images):
    return [image for image in images if site.reads(site.other, image)]


def says(results, what, done, *words, code=0):
    good = done.returncode == code and all(word in done.stderr for word in words)
    results.check(what, good, "" if good else str(done))


# --- the history ---

def repeated_publication(site, results):
    builds = [site.add(f"six-{number}", DISK + os.urandom(512)) for number in range(6)]
    for build in (*builds, builds[3]):
        site.web(f"tessera image set {build} --name six --replace")
    site.web("tessera image delete --hidden --name six --keep 3 --yes")
    results.equal("the clean-up takes the two oldest builds", set(builds) - set(dict(site.history("six"))),
                  set(builds[:2]))


def nightly_copy(site, results):
    for _ in range(3):
        site.publish("vendor")
        bad = site.web("tessera image copy vendor --name nightly --replace").strip()
    says(results, "a rollback names what it withdraws", site.web.run("tessera image rollback nightly"),
         f"{bad} is withdrawn")
    good = site.named("nightly")
    for _ in range(2):
        site.web.refused("tessera image copy vendor --name nightly --replace", 3, f"rolled back as version {bad}")
        site.web("tessera image delete --hidden --name nightly --keep 1 --yes")
    results.equal("the data stays out, and nothing piles up", (site.named("nightly"), len(site.history("nightly"))),
                  (good, 3))
    site.web(f"tessera image set {bad} --property 'reason=it does not boot'")
    done = site.web.run("tessera image copy vendor --name nightly --replace")
    says(results, "with other properties it returns, and the command warns", done, f"rolled back as version {bad}")
    remedy.follow(site.cluster, results, "this data was rolled back as version", done.stderr, "host1")
    results.equal("the advice withdraws it again", site.named("nightly"), good)


def bad_build_that_is_no_longer_listed(site, results):
    good, bad, later = publish(site, "overtaken", 3)
    site.web.refused(f"tessera image rollback {bad}", 3, "--force")
    site.web(f"tessera image rollback {bad} --force")
    results.equal("the listed version stays", site.named("overtaken"), [later])
    site.web(f"tessera image rollback {later}")
    results.equal("and no rollback goes to the bad one", site.named("overtaken"), [good])


def nothing_left_to_withdraw(site, results):
    first, good, bad = publish(site, "spent", 3)
    site.web(f"tessera image rollback {bad}; tessera image delete {good}")
    site.web.refused("tessera image rollback spent", 3, f"tessera image set {first} --replace")
    site.web(f"tessera image delete {first}")
    said = site.web.refused("tessera image rollback spent", 3, "withdrawn already")
    results.equal("no command is advised for a withdrawn version", remedy.commands(said), [])


def preview(site, results):
    good, blocked = publish(site, "shown", 2)
    bad = site.publish("shown", visibility="public")
    site.root(f"tessera image deactivate {blocked}")
    before = site.history("shown")
    answer = site.client.call("GET", f"/v1/images/{bad}/rollback").json()
    results.equal("the host says what a rollback would do", {**answer, "target": answer["target"]["id"]}, {
        "target": good, "stays": False, "visibility": "public", "needs_visibility": True, "needs_force": False,
        "withdraws": [bad], "skips": [{"id": blocked, "reason": "it is not active"}]})
    answer = site.client.call("GET", f"/v1/images/{good}/rollback").json()
    results.equal("also for an earlier version", [answer[key] for key in ("stays", "needs_force", "needs_visibility")],
                  [True, True, False])
    results.equal("and changes nothing", site.history("shown"), before)

    def send(query):
        return site.client.call("POST", f"/v1/images/{bad}/rollback?{query}", None, {"Idempotency-Key": "back"})

    results.equal("a misspelled parameter is refused", send("visibility=shared&force=yes").status, 400)
    first = send("visibility=shared").json()["id"]
    fix = site.publish("shown")
    results.equal("a repeated request gets its first answer", (first, send("visibility=shared").json()["id"]),
                  (good, good))
    results.equal("and leaves a later version", site.named("shown"), [fix])
    results.equal("its key is refused for another target", send(f"visibility=shared&to={fix}").status, 422)


def backups_of_a_server(site, results):
    nova = {"image_type": "backup", "backup_type": "daily", "instance_uuid": lib.new_id()}
    backups = [site.add("daily", DISK + os.urandom(512), **nova) for _ in range(3)]
    site.build()
    for line in (f"set {backups[-1]} --replace", "upload app.qcow2 --name daily --replace"):
        site.web.refused(f"tessera image {line}", 3, "rotation")
    results.equal("none is hidden from the rotation", site.versions("daily"), (backups[::-1], []))
    site.web(f"tessera image set {backups[0]} --name template --replace")
    new = site.web("tessera image upload app.qcow2 --name template --replace").strip()
    results.equal("one that was published under another name can be replaced", site.named("template"), [new])


# --- the audience ---

def removal_by_a_stock_client(site, results):
    for name, given in (("by-listed", -1), ("by-first", 0)):
        versions = [site.publish(name)]
        share(site, versions[0])
        versions += publish(site, name, 2)
        reply = site.client.call("DELETE", f"/v2/images/{versions[given]}/members/{site.other.project}")
        results.equal(f"{name}: the project reads no version, and no later build",
                      (reply.status, readable(site, [*versions, site.publish(name)])), (204, []))


def removal_from_one_version(site, results):
    """A migration asks for that, and only an administrator is believed."""
    for who, shell, keeps in (("an administrator", site.admin, 1), ("the owner", site.web, 0)):
        versions = [site.publish(who)]
        share(site, versions[0])
        versions.append(site.publish(who))
        path = f"/v2/images/{versions[1]}/members/{site.other.project}?one_version=true"
        results.equal(f"what one_version leaves the project if {who} sends it",
                      (site.client.call("DELETE", path, token=shell.token).status, readable(site, versions)),
                      (204, versions[:keeps]))


def public_by_mistake(site, results):
    old = site.publish("slip")
    share(site, old)
    bad = site.publish("slip", visibility="public")
    site.root.refused(f"tessera image rollback {bad}", 3, "--shared")
    says(results, "the rollback names the version that it closes",
         site.root.run(f"tessera image rollback {bad} --shared"), f"{bad} is no longer more open than shared")
    results.equal("the name has its former audience", (site.named("slip"), readable(site, [old])), ([old], [old]))
    results.equal("and the mistake is no longer public", site.client.show(bad).json()["visibility"], "shared")


def removal_from_a_public_name(site, results):
    share(site, site.publish("opened"))
    listed = site.publish("opened", visibility="public")
    said = "".join(site.root.refused("tessera image unshare opened other", 3, "that project can still use it")
                   for _ in ("at first", "when it is repeated"))
    site.root(f"tessera image set {listed} --shared")
    results.equal("the member has gone, and the command has not said that it stays",
                  (readable(site, [listed]), "keeps" in said), ([], False))


def rollback_with_the_wrong_visibility(site, results):
    old = site.publish("twice")
    bad = site.publish("twice", visibility="public")
    site.root(f"tessera image rollback {bad} --public")
    for word in (bad, "twice", f"twice --to {old.upper()}"):
        done = site.root.run(f"tessera image rollback {word} --shared")
        says(results, "a second rollback says that it closes nothing", done, "the name stays public")
    remedy.follow(site.cluster, results, "a repeated rollback changes nothing", done.stderr, "host1")
    results.equal("the advice closes all versions", readable(site, [old, bad]), [])


def fix_after_a_deletion(site, results):
    share(site, site.publish("pulled"))
    site.web(f"tessera image delete {site.publish('pulled')}")
    site.build()
    done = site.web.run("tessera image upload app.qcow2 --name pulled --replace")
    says(results, "the command says who gets the fix", done, "is shared with project")
    results.check("and the partner reads it", site.reads(site.other, done.stdout.strip()))


# --- owners ---

def version_for_another_owner(site, results):
    wanted = site.publish("two")
    theirs = publish(site, "two", 3, owner=site.other.project)
    bad = site.publish("two")
    site.root(f"tessera image set {theirs[0]} --owner web")
    site.client.patch(theirs[1], [{"op": "replace", "path": "/owner", "value": site.web.project}])
    site.web(f"tessera image rollback {bad}")
    results.equal("a rollback goes to the project's own version", site.history(bad)[0], (wanted, "listed"))
    site.root(f"tessera image set {theirs[2]} --owner web")
    results.equal("a listed version leaves its history too",
                  [key for key in site.client.show(theirs[2]).json() if key.startswith("os_glance_version")], [])


def name_for_another_owner(site, results):
    heir = json.loads(site.root("tessera project create heir --json"))["id"]
    first, second, listed = publish(site, "estate", 3, visibility="public")
    for room in (1, 2):
        site.root(f"tessera quota set heir image_count_total={room}")
        site.admin.refused("tessera image set estate --owner heir", 3, "run the command again")
    site.root("tessera quota set heir image_count_total=3")
    site.admin("tessera image set estate --owner heir")
    results.equal("the repeated command brings the whole history",
                  (site.client.show(listed).json()["owner"], site.history(listed)),
                  (heir, [(listed, "listed"), (second, "earlier"), (first, "earlier")]))


def community_versions(site, results):
    _, earlier, listed = publish(site, "commons", 3, visibility="community")
    site.admin("tessera image delete --hidden --owner web --name commons --keep 1 --yes")
    results.equal("an administrator's clean-up takes them", site.versions("commons"), ([listed], [earlier]))


def events_of_a_namesake(site, results):
    def add(**fields):
        image = site.add("asked", **fields)
        lib.wait_for(lambda: image[-8:] in site.root("tessera event list --about images"), 30)
        return image

    theirs = add()
    says(results, "a tenant's image is named as such", site.admin.run("tessera event list --image asked"),
         f"of project {site.web.project}")
    own = add(owner=site.admin.project, visibility="public")
    results.check("the administrator's own comes first", own[-8:] in site.admin("tessera event list --image asked"))
    site.admin(f"tessera image delete {own}")
    says(results, "and the tenant's does not hide its deletion", site.admin.run("tessera event list --image asked"),
         own, theirs, code=3)


def body(cluster, results):
    site = NamedSite(cluster, results)
    with site.client:
        # The events come first, because those of a burst are only counted.
        for story in (events_of_a_namesake, repeated_publication, nightly_copy, bad_build_that_is_no_longer_listed,
                      nothing_left_to_withdraw, preview, backups_of_a_server, removal_by_a_stock_client,
                      removal_from_one_version, public_by_mistake, removal_from_a_public_name,
                      rollback_with_the_wrong_visibility, fix_after_a_deletion, version_for_another_owner,
                      name_for_another_owner, community_versions):
            results.note(story.__name__)
            story(site, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("version_mistakes", body, hosts=1))
