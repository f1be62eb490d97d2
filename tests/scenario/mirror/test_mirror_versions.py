"""A name that moves to a new version at the source finds one whole image at the second site too: during the copy, after it, and after a failover."""
import contextlib
import os
import threading

import lib
from lib import mirrors, remedy
from lib.mirrors import CHUNK, Mirror, Site, codes, upload


class Sites:
    def __init__(self, east, west, results):
        self.east, self.west, self.results = east, west, results
        self.mirror = Mirror(east.cluster, west.cluster, east.cluster.host("host1")["api_url"])

    def run(self, *words, code=0):
        got, result, said = self.mirror.run(*words)
        if got != code:
            raise lib.ClusterFailure(f"{words}: exit code {got}: {result} {said}")
        return result

    def publish(self, name, data=None, **fields):
        return upload(self.east, name, data or os.urandom(100), **{"visibility": "public", **fields})

    def release(self, name, site=None, **fields):
        """Publishes with the cluster's switch, which keeps a history."""
        site = site or self.east
        image = upload(site, name, os.urandom(100), **{"visibility": "public", "os_hidden": True, **fields})
        site.must("POST", f"/v1/images/{image}/replace")
        return image

    def roll_back(self, bad, site=None):
        done = remedy.on((site or self.east).cluster, "host1", "image", "rollback", bad)
        if done.returncode != 0:
            raise lib.ClusterFailure(done.stderr)

    def found(self, name, site=None):
        return {image["id"]: image["status"] for image in (site or self.west).list(f"visibility=all&name={name}")}

    def command(self, *words):
        return remedy.on(self.west.cluster, "host1", *words)

    def check_equal(self, what, *images):
        copies, originals = ([{**site.image(image), "owner": None} for image in images] for site in (self.west, self.east))  # projects have other ids
        self.results.equal(f"{what}: the copies equal their originals", copies, originals)

    @contextlib.contextmanager
    def copying(self, image):
        """A run that is killed while it copies the image, which has a whole chunk."""
        process = self.mirror.start("--rate", "16KiB")
        try:
            lib.wait_for(lambda: (reply := self.west.show(image)).status == 200 and reply.json()["name"], 60)
            yield
        finally:
            process.kill()
            process.communicate()

    @contextlib.contextmanager
    def watching(self, name):
        """Yields the set of the statuses that lists of this name have had, each as a tuple."""
        seen, ended = set(), threading.Event()

        def watch():
            with Site(self.west.cluster) as site:
                while not ended.wait(0.002):
                    seen.add(tuple(self.found(name, site).values()))

        thread = threading.Thread(target=watch)
        thread.start()
        try:
            yield seen
        finally:
            ended.set()
            thread.join()


def deleted_predecessor(s):
    old, lone = s.publish("weekly"), s.publish("lone")
    theirs = s.publish("weekly", owner=s.east.project("tenant"), visibility="private")
    s.west.project("tenant")
    s.run()
    new = s.publish("weekly")
    for image in (old, lone, theirs):
        s.east.delete(image)
    s.run()
    s.results.equal("the new version takes the name from its owner's deleted one", s.found("weekly"), {new: "active", theirs: "deactivated"})
    s.results.equal("a deleted image without a successor stays listed", s.found("lone"), {lone: "deactivated"})
    s.results.equal("the hidden one keeps its data", s.west.download(old)[0], 200)

    done = s.command("mirror", "promote", "weekly")
    s.results.check("`mirror promote` refuses a name that several rows have", done.returncode == 3 and old in done.stderr and new in done.stderr, done.stderr)
    s.results.equal("and promotes none", {old, new, theirs} - {row["id"] for row in s.west.cluster.tessera("host1", "mirror", "list")["images"]}, set())
    own = upload(s.west, "lone", b"own")
    s.results.equal("a name means the copy, and not this site's own image", s.west.cluster.tessera("host1", "mirror", "promote", "lone")["promoted"], [lone])
    s.results.equal("the command can be repeated", s.command("mirror", "promote", "lone").returncode, 0)
    s.results.equal("the end of an id finds a hidden copy", s.west.cluster.tessera("host1", "mirror", "promote", old[-12:])["promoted"], [old])
    s.west.delete(own)


def deleted_later(s):
    old, new = s.publish("later"), s.publish("later")
    s.run()
    s.results.equal("what the source lists twice is listed twice", set(s.found("later")), {old, new})
    s.east.must("PUT", "/v1/settings/delete_delay", {"value": "1h"})
    s.east.delete(old)
    s.run()
    s.results.equal("a deletion that can be undone leaves one match", s.found("later"), {new: "active"})
    s.east.must("POST", f"/v1/deleted-images/{old}/undelete")
    s.run()
    s.check_equal("after an undeletion", old, new)


def switches(s):
    """The name always finds an active image, whichever way the source takes it from the old version."""
    for name, change in (("hidden", {"os_hidden": True}), ("renamed", {"name": "renamed-1"}), ("both", {"name": "both-1", "os_hidden": True})):
        old = s.publish(name)
        s.run()
        with s.watching(name) as seen:
            new = s.publish(name, os.urandom(CHUNK))
            s.east.set(old, **change)
            with s.copying(new):
                s.results.equal(f"{name}: the old version has the name during the copy", s.found(name), {old: "active"})
            s.run()
            s.results.equal(f"{name}: and the new one afterwards", s.found(name), {new: "active"})
            s.check_equal(name, old, new)
            s.east.set(new, os_hidden=True)
            s.east.set(old, os_hidden=False, name=name)
            s.run()
            s.check_equal(f"{name}: after a rollback", old, new)
        s.results.equal(f"{name}: every list had one match, and an active one", seen, {("active",)})
    s.results.equal("the next run has nothing to change", s.run()["updated"], 0)


def exchanged_names(s):
    blue, green = s.publish("blue"), s.publish("green")
    s.run()
    s.east.set(blue, name="green")
    s.east.set(green, name="blue")
    s.run()
    s.check_equal("two images that exchange their names", blue, green)


def fewer_members(s):
    def events():
        return s.west.must("GET", "/v1/events?about=images&limit=100")["events"]

    friend, _ = s.east.project("friend"), s.west.project("friend")
    old = s.publish("shared", visibility="shared")
    s.east.share(old, friend)
    s.run()
    new = s.publish("shared", visibility="shared")
    s.east.set(old, os_hidden=True)
    s.run()
    s.results.equal("a version without members takes the name", s.found("shared"), {new: "active"})
    last = upload(s.west, "last", b"its events are stored after those of the runs")
    lib.wait_for(lambda: last in str(events()), 30)
    s.west.delete(last)
    shares = str([event for event in events() if event["kind"] == "image.shared"])
    s.results.equal("and never gets the old one's, not even for a moment", [old in shares, new in shares], [True, False])


def successor_does_not_come(s):
    old = s.publish("untagged", tags=["golden"])
    s.run()
    new = s.publish("untagged")
    s.east.set(old, os_hidden=True)
    for words in (["--dry-run"], []):
        result = s.run("--tag", "golden", *words, code=1)
        s.results.equal("a successor without the tag is a problem", codes(result, "problems"), {old: "successor_untagged"})
    s.results.equal("and the old version keeps the name", s.found("untagged"), {old: "active"})
    s.east.set(new, tags=["golden"])
    s.run("--tag", "golden")
    s.results.equal("until the new one has the tag", s.found("untagged"), {new: "active"})

    old = s.publish("refused")
    s.run()
    s.west.must("PUT", "/v1/settings/image_tag_quota", {"value": "1"})
    new = s.publish("refused", tags=["one", "two"])
    s.east.set(old, os_hidden=True)
    result = s.run(code=1)
    s.results.equal("it stays while the new one is refused", s.found("refused"), {old: "active"})
    s.results.equal("and the run says so", codes(result, "notes").get(old), "still_listed")
    s.east.set(new, tags=[])
    s.run()
    s.check_equal("when the new one is accepted", old, new)


def rollbacks(s):
    """West has the earlier version of only one of two names."""
    good, _ = s.release("had", tags=["golden"]), s.release("lacked")
    bad = [s.release(name, tags=["golden"]) for name in ("had", "lacked")]
    s.run("--tag", "golden")
    with s.watching("had") as seen:
        for image in bad:
            s.roll_back(image)
        result = s.run("--tag", "golden")
    s.results.equal("one switch repeats a rollback", (s.found("had"), seen), ({good: "active"}, {("active",)}))
    s.results.equal("a withdrawn copy is hidden even if the name then finds nothing", s.found("lacked"), {})
    s.results.equal("and the run says so", codes(result, "notes").get(bad[1]), "name_left")
    s.check_equal("with their history", good, *bad)

    s.east.must("POST", f"/v1/images/{good}/replace?name=stable")
    s.east.must("POST", f"/v1/images/{s.release('next')}/replace?name=had")
    s.run("--tag", "golden")
    s.results.equal("a version that is published under another name waits for no successor", s.found("stable"), {good: "active"})
    s.check_equal("after that switch", good)
    s.run()


def promotion_by_name(s):
    cleaned_up, *versions = [s.release("promoted") for _ in range(4)]
    theirs = s.publish("theirs", owner=s.east.project("shop"), visibility="private")
    s.west.project("shop")
    s.run()
    s.east.must("DELETE", f"/v2/images/{cleaned_up}")
    s.run()
    done = remedy.tessera("mirror", "promote", "theirs", env=s.west.cluster.environment("host1"))
    s.results.check("an administrator's name promotes no tenant's private image", done.returncode == 3 and theirs in done.stderr, done.stderr)
    rows = [line for line in s.command("mirror", "list").stdout.splitlines() if " promoted " in line]
    s.results.equal("`mirror list` marks the hidden versions", {row.split()[0] for row in rows if "hidden" in row}, {cleaned_up, *versions[:2]})
    s.results.equal("a name promotes all its versions", set(s.west.cluster.tessera("host1", "mirror", "promote", "promoted")["promoted"]), set(versions))
    done = s.command("mirror", "promote", "promoted")
    s.results.check("it names one that the source has deleted, and leaves that to the mirror",
                    cleaned_up in done.stderr and "Promoted 0" in done.stdout, done)
    s.roll_back(versions[2], s.west)
    s.results.equal("so that this site can roll back", s.west.image(versions[2]).get("os_glance_version_state"), "withdrawn")


def one_version_closed(s):
    """The mirror removes the members of a copy that becomes private, and that must not reach the other versions."""
    old, guest = s.release("pulled", visibility="shared"), s.east.project("guest")
    partner = s.west.project("guest")
    s.east.share(old, guest)
    new = s.release("pulled", visibility="shared")
    s.run()
    s.east.set(new, visibility="private")
    s.run()
    s.results.equal("the earlier copy keeps its member", s.west.image(old)["members"], {partner})


def second_matches(results):
    with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as east, Site(second) as west:
        s, backup = Sites(east, west, results), os.path.join(first.dir, "backup")

        def named(*words, code=0):
            return {note["id"]: note["why"] for note in s.run(*words, code=code)["notes"] if note["code"] == "two_matches"}

        promoted, _, _ = s.release("promoted"), s.release("overtaken"), s.publish("nightly")
        s.run()
        second.tessera("host1", "mirror", "promote", "promoted", "overtaken", "nightly")
        results.equal("a promotion alone leaves one match", named(), {})
        own = s.release("overtaken", west)
        current, *_ = s.release("promoted"), s.release("overtaken"), s.publish("nightly")
        notes = named()
        results.equal("the run names each version that is listed beside the source's, and no namesake without a history", set(notes), {promoted, own})
        said = Mirror.finish(s.mirror.start("--quiet"))[2]
        results.check("so does the next one, even if it is quiet", promoted in said and current in said, said)
        for advice in notes.values():
            remedy.follow(second, results, "To hide this one, run", advice, "host1")
        results.equal("the advice leaves one match", (list(s.found("promoted")), named()), ([current], {}))

        s.release("restored")
        first.tessera("host1", "backup", "create", "--with-secrets", backup)
        lost = s.release("restored")
        s.run()
        east.close()
        mirrors.restore(first, backup)
        lib.wait_for(lambda: first.await_ready(60), 60)
        current = s.release("restored")
        notes = named(code=1)
        results.equal("the run names the version that a restored source has lost", set(notes), {lost})
        remedy.follow(second, results, "To hide this copy, run", notes[lost], "host1")
        results.equal("the advice leaves one match", (list(s.found("restored")), named()), ([current], {}))


def closed_before_the_failover(results):
    """East changes each name too late for the mirror, and west then publishes it twice."""
    with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as east, Site(second) as west:
        s, back = Sites(east, west, results), Mirror(second, first, second.host("host1")["api_url"])
        ids = {site: {name: site.project(name) for name in ("removed", "stays", "added", "heir")} for site in (east, west)}

        def audience(site, image):
            record = site.image(image)
            return record["visibility"], {name for name, project in ids[site].items() if project in record["members"]}

        kinds = {**dict.fromkeys(["unshared", "unlisted", "readmitted", "private", "cleaned", "pulled", "bad", "given"], "shared"),
                 "public": "public", "open": "public"}
        older, old = {}, {}
        for name, visibility in kinds.items():
            older[name] = s.release(name, visibility=visibility)
            for member in ("removed", "stays") if visibility == "shared" else ():
                east.share(older[name], ids[east][member])
            old[name] = s.release(name, visibility=visibility)
        east.set(old["unlisted"], os_hidden=True)
        s.run()
        for name in ("unshared", "unlisted", "readmitted", "cleaned"):
            east.must("DELETE", f"/v2/images/{old[name]}/members/{ids[east]['removed']}")
        east.share(old["readmitted"], ids[east]["removed"])
        for image in (old["private"], old["public"], older["open"]):
            east.set(image, visibility="private")
        for name in ("pulled", "given"):
            east.set(old[name], note="a change that makes the way back merge it")
        s.roll_back(old["bad"])
        second.tessera("host1", "mirror", "promote", "--all", "--yes")

        new = {name: [s.release(name, west, visibility=visibility) for _ in range(2)] for name, visibility in kinds.items()}
        west.share(new["unshared"][1], ids[west]["added"])
        west.set(old["pulled"], visibility="private")
        s.command("image", "set", new["given"][1], "--public")
        s.command("image", "set", "given", "--owner", "heir")
        for image in (older["cleaned"], old["cleaned"]):
            west.delete(image)

        closed = {image for name in ("unshared", "unlisted", "private", "public") for image in new[name]}
        for words in (["--dry-run"], [], ["--promote"]):
            code, result, said = back.run("--adopt", "--yes", *words)
            wanted, kind = (0, "notes") if "--promote" in words else (1, "problems")
            notes = {word: {note["id"]: note["why"] for note in result[where] if note["code"] == word}
                     for word, where in (("name_closed", kind), ("name_in_doubt", kind), ("widened", "notes"))}
            results.equal(f"{words} names the versions that would open a name again, and fails unless it closes them",
                          (code, set(notes["name_closed"])), (wanted, closed))
            results.check("with the project that was removed", ids[east]["removed"] in notes["name_closed"].get(new["unshared"][1], ""), said)
            for word, images in (("name_in_doubt", new["cleaned"]), ("widened", [] if "--dry-run" in words else new["pulled"])):
                results.equal(f"where west has deleted or closed the evidence, {word} names the project too",
                              {image: ids[east]["removed"] in why for image, why in notes[word].items()}, dict.fromkeys(images, True))
        results.equal("a rollback at east outlasts west's publication", east.image(old["bad"]).get("os_glance_version_state"), "withdrawn")
        given = east.image(old["given"])
        results.equal("a merged version takes its history to the name's new owner",
                      (given["owner"], given.get("os_glance_version_state")), (ids[east]["heir"], "earlier"))
        results.equal("a version that west has made private closes no other", audience(east, older["pulled"]), ("shared", {"removed", "stays"}))

        s.run("--adopt", "--yes")
        expected = {"unshared": [("shared", {"stays"}), ("shared", {"stays", "added"})], "private": [("private", set())] * 2,
                    "public": [("private", set())] * 2, "open": [("public", set())] * 2, "pulled": [("shared", {"removed", "stays"})] * 2,
                    "unlisted": [("shared", {"stays"})] * 2, "readmitted": [("shared", {"removed", "stays"})] * 2}
        for where, site in (("east", east), ("west", west)):
            for name, audiences in expected.items():
                results.equal(f"at {where}, the readers of `{name}`", [audience(site, image) for image in new[name]], audiences)


def members_of_own_versions(results):
    """A pairing and a merge change the members of each version alone, and must not take them from the others."""
    with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as east, Site(second) as west:
        s, back = Sites(east, west, results), Mirror(second, first, second.host("host1")["api_url"])
        guest, _, partner = east.project("guest"), west.project("guest"), west.project("partner")
        versions = [s.release("app", visibility="shared")]
        east.share(versions[0], guest)
        versions += [s.release("app", visibility="shared") for _ in range(2)]
        s.run()
        second.tessera("host1", "mirror", "promote", "--all", "--yes")
        second.tessera("host1", "project", "pair", guest, partner)
        results.equal("a new partner gets every version", [west.image(image)["members"] for image in versions],
                      [{partner}] * 3)

        west.must("DELETE", f"/v2/images/{versions[2]}/members/{partner}")
        west.share(versions[2], partner)
        for image in versions:
            east.set(image, note="a change that makes the way back merge it")
        code, _, said = back.run("--adopt", "--promote", "--yes")
        results.check("the way back ends", code == 0, said)
        results.equal("a project that has left and come back keeps the listed version",
                      [east.image(image)["members"] for image in versions], [set(), set(), {guest}])


def both_publish(results):
    """East's last build is shared with a partner, and was not mirrored any more. Two backups share a name, but have no history."""
    with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as east, Site(second) as west:
        s = Sites(east, west, results)
        s.release("app", visibility="shared")
        _, bad = s.release("undone"), s.release("undone")
        s.run()
        lost = s.release("app", visibility="shared")
        east.share(lost, east.project("partner"))
        s.roll_back(bad)
        backups = [s.publish("backup")]
        second.tessera("host1", "mirror", "promote", "--all", "--yes")
        served = {"app": s.release("app", west, visibility="shared"), "undone": s.release("undone", west)}
        backups.append(upload(west, "backup", b"made at west", visibility="public"))
        back = Mirror(second, first, second.host("host1")["api_url"])
        code, result, _ = back.run("--adopt", "--dry-run")
        foreseen = [image for image, word in codes(result, "notes").items() if word == "both_published"]
        results.equal("a dry run names the version that would be hidden, and leaves it listed",
                      (code, foreseen, list(s.found("app", east))), (0, [lost], [lost]))
        for words in (["--adopt"], ["--adopt", "--promote"]):
            code, result, _ = back.run(*words, "--yes")
            results.equal(f"{words} names the other version", (code, codes(result, "notes").get(lost)), (0, "both_published"))
            results.equal("and lists the serving site's", {name: list(s.found(name, east)) for name in served}, {name: [image] for name, image in served.items()})
        results.equal("which gets no member of the other", east.image(served["app"])["members"], set())
        results.equal("namesakes without a history stay listed", set(s.found("backup", east)), set(backups))
        s.run("--adopt", "--yes")
        s.run()
        results.equal("the second site follows again", {name: list(s.found(name)) for name in served}, {name: [image] for name, image in served.items()})
        advice = next(note["why"] for note in result["notes"] if note["id"] == lost)
        remedy.follow(first, results, "both sites have published this name", advice, "host1")
        results.equal("the advice lists the other version", list(s.found("app", east)), [lost])


def failover(s):
    old = s.publish("golden")
    s.run()
    new = s.publish("golden", os.urandom(CHUNK))
    s.east.set(old, os_hidden=True)
    with s.copying(new):
        pass
    s.west.cluster.tessera("host1", "mirror", "promote", "--all", "--yes")
    s.results.equal("after a failover during the copy, the name finds the old version", s.found("golden"), {old: "active"})
    back = Mirror(s.west.cluster, s.east.cluster, s.west.cluster.host("host1")["api_url"])
    back.run("--adopt", "--yes")
    s.results.equal("the way back keeps the first site's switch", s.found("golden", s.east), {new: "active"})


def body(first, results):
    with lib.Cluster(hosts=1) as second, Site(first) as east, Site(second) as west:
        sites = Sites(east, west, results)
        for part in (switches, exchanged_names, fewer_members, successor_does_not_come, rollbacks, deleted_later, deleted_predecessor, one_version_closed, promotion_by_name,
                     failover):
            results.note(part.__name__)
            part(sites)
    for story in (both_publish, closed_before_the_failover, members_of_own_versions, second_matches):
        results.note(story.__name__)
        story(results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_versions", body, hosts=1))
