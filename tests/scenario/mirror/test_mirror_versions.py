"""A name that moves to a new version at the source finds one whole image at the second site too: during the copy, after it, and after a failover."""
import contextlib
import os
import threading

import lib
from lib import remedy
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
    s.run("--tag", "golden")
    s.results.equal("the old version does not wait for one that is not selected", s.found("untagged"), {})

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
        for part in (switches, exchanged_names, fewer_members, successor_does_not_come, deleted_later, deleted_predecessor, failover):
            results.note(part.__name__)
            part(sites)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_versions", body, hosts=1))
