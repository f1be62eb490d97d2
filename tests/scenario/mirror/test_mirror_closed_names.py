"""A failback gives no name back to a project that either site has shut out of it, and takes none from other projects.

Each name is one case, and says what the sites do with it while they are apart."""
import itertools
import os
from typing import NamedTuple

import lib
from lib import remedy
from lib.mirrors import Mirror, Site, upload

PROJECTS = ("removed", "stays", "added")


class Case(NamedTuple):
    visibility: str
    east: tuple
    west: tuple
    members: tuple = ("stays", "removed")  # those that the two mirrored versions add

    @property
    def name(self):
        return "_".join([self.visibility, "east", *self.east, "west", *self.west])

    @property
    def loses_one_member(self):
        """A mirrored version that west has made private does not show which members east has left to the name."""
        return "unshare" in self.east + self.west and "retire" not in self.west


def closing_cases():
    for visibility, close in (("shared", "unshare"), ("shared", "private"), ("public", "private")):
        for before, after, other in itertools.product(((), ("publish",)), ((), ("publish",)),
                                                      ((), ("publish",), ("rollback",))):
            closer = (*before, close, *after)
            for east, west in ((closer, other), (other, closer)):
                yield Case(visibility, east, west)
                if "publish" in west and "rollback" not in east:
                    yield Case(visibility, east, (*west, "clean"))
    for east, west in itertools.permutations((("private",), ("publish", "add"))):
        yield Case("shared", east, west, members=(None, None))
    yield Case("shared", ("unshare",), ("publish", "retire"))


def open_cases():
    steps = ((), ("publish",), ("add", "publish"), ("publish", "add"), ("rollback",))
    for east, west in itertools.product(steps, (*steps, ("publish", "clean"))):
        if "add" not in east or "clean" not in west:
            yield Case("shared", east, west)
    yield Case("shared", (), ("clean",))
    yield Case("shared", (), ("publish", "retire"))
    yield Case("shared", ("publish", "add"), ("public",))
    yield Case("shared", ("public",), ("publish", "add"))
    for east, west in itertools.product((("recall",), ("publish", "recall")),
                                        (("publish",), ("rollback",), ("publish", "rollback"))):
        yield Case("shared", east, west)


class Library(Site):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.projects = {name: self.project(name) for name in PROJECTS}

    def versions(self, name):
        """The listed one comes first."""
        return [image for hidden in ("false", "true")
                for image in self.list(f"visibility=all&name={name}&os_hidden={hidden}")]

    def readers(self, version):
        if version["visibility"] != "shared":
            return set(PROJECTS) if version["visibility"] == "public" else set()
        members = self.image(version["id"])["members"]
        return {name for name, project in self.projects.items() if project in members}

    def publish(self, name, visibility):
        image = upload(self, name, os.urandom(100), visibility=visibility, os_hidden=True)
        self.must("POST", f"/v1/images/{image}/replace")
        return image

    def take(self, step, name, mirrored):
        listed, *hidden = self.versions(name)
        if step == "publish":
            self.publish(name, listed["visibility"])
        elif step == "rollback":
            self.cluster.tessera("host1", "image", "rollback", listed["id"])
        elif step == "recall":
            self.set(listed["id"], visibility="private")
            self.cluster.tessera("host1", "image", "rollback", listed["id"], "--shared")
        elif step == "retire":
            self.set(mirrored[-1], visibility="private")
        elif step == "add":
            self.share(listed["id"], self.projects["added"])
        elif step == "public":
            self.set(listed["id"], visibility="public")
        elif step == "unshare":
            self.must("DELETE", f"/v2/images/{listed['id']}/members/{self.projects['removed']}")
        elif step == "private":
            for version in (listed, *hidden):
                self.set(version["id"], visibility="private")
        else:
            assert step == "clean", step
            for image in mirrored:
                self.delete(image)


def fail_over(east, west, forth, cases):
    """Only the second version has the member `removed`, so a rollback adds it to the first."""
    mirrored = {}
    for case in cases:
        for member in case.members:
            mirrored.setdefault(case, []).append(east.publish(case.name, case.visibility))
            if case.visibility == "shared" and member:
                east.share(mirrored[case][-1], east.projects[member])
    code, _, said = forth.run()
    if code != 0:
        raise lib.ClusterFailure(said)
    west.cluster.tessera("host1", "mirror", "promote", "--all", "--yes")
    for case in cases:
        for site, steps in ((east, case.east), (west, case.west)):
            for step in steps:
                site.take(step, case.name, mirrored[case])


def names(result, kind, *codes):
    return {remark["name"] for remark in result[kind] if remark["code"] in codes}


def closed_names(east, west, forth, back, results):
    cases = list(closing_cases())
    fail_over(east, west, forth, cases)
    code, first, _ = back.run("--adopt", "--yes")
    results.equal("a run that leaves names open fails", code, 1)
    code, result, said = back.run("--adopt", "--promote", "--yes")
    results.check("the failback ends", code == 0 and result["promoted"], said if code else "")

    def is_open(site, case):
        shut_out = {"removed"} if "unshare" in case.east + case.west else set(PROJECTS)
        return any(site.readers(version) & shut_out for version in site.versions(case.name))

    left_open = [case for case in cases if is_open(east, case)]
    results.equal("it closes each name whose mirrored version still shows the readers",
                  [case.name for case in left_open if not {"clean", "retire"} & set(case.west)], [])
    results.equal("the run before it has failed for the others",
                  {case.name for case in left_open} - names(first, "problems", "name_in_doubt"), set())
    for case in left_open:
        who = east.projects["removed"] if case.visibility == "shared" else "other projects"
        why = next((note["why"] for note in result["notes"] if note["name"] == case.name and who in note["why"]), "")
        results.check(f"{case.name}: it names the project", why)
        if why and case.loses_one_member:
            remedy.follow(east.cluster, results, "To shut a project out", why, "host1")
        elif why:
            remedy.follow(east.cluster, results, "To close the name, run", why, "host1")

    code, _, said = forth.run("--adopt", "--yes")
    results.check("west follows again", code == 0, said)
    for where, site in (("east", east), ("west", west)):
        results.equal(f"no name is open at {where}", [case.name for case in cases if is_open(site, case)], [])
        results.equal(f"the other member keeps the name at {where}",
                      [case.name for case in cases if case.loses_one_member
                       and "stays" not in site.readers(site.versions(case.name)[0])], [])


def open_names(east, west, forth, back, results):
    cases = list(open_cases())
    fail_over(east, west, forth, cases)

    def readers(*sites):
        return {(case.name, version["id"], project) for site in sites for case in cases
                for version in site.versions(case.name) for project in site.readers(version)}

    recalled = {version["id"] for site in (east, west) for case in cases for version in site.versions(case.name)
                if version["visibility"] == "private"}
    before = {reader for reader in readers(east, west) if reader[1] not in recalled}
    for words in (["--dry-run"], [], ["--promote"]):
        code, result, said = back.run("--adopt", "--yes", *words)
        results.check(f"{words} succeeds if nobody has closed a name", code == 0, said)
        results.equal("and remarks only on a name whose mirrored version west has made private",
                      {name for name in names(result, "notes", "name_closed", "name_in_doubt", "widened")
                       if "retire" not in name}, set())
    code, _, said = forth.run("--adopt", "--yes")
    results.check("west follows again", code == 0, said)
    results.equal("no version has lost a reader", before - readers(east), set())


def doubtful_names(east, west, forth, back, results):
    """After west's clean-up, a member that one site has added looks like one that the other has removed.

    West has none of the promoted images left, and the failback must still know that it is one."""
    cases = [Case("shared", (), ("publish", "add", "clean")), Case("shared", ("add",), ("publish", "clean"))]
    fail_over(east, west, forth, cases)
    for words, wanted, kind in ((["--dry-run"], 1, "problems"), ([], 1, "problems"), (["--promote"], 0, "notes")):
        code, result, _ = back.run("--adopt", "--yes", *words)
        results.equal(f"{words} fails unless it ends the failback", code, wanted)
        results.equal("and reports both names", names(result, kind, "name_in_doubt"), {case.name for case in cases})
    for case in cases:
        results.check(f"{case.name}: the new member stays",
                      any("added" in east.readers(version) for version in east.versions(case.name)))
    code, _, said = forth.run("--adopt", "--yes")
    results.check("west follows again", code == 0, said)
    code, _, said = back.run("--adopt", "--promote", "--yes")
    results.check("and no failback is left to end", code == 1 and "has promoted no images" in said, said)


def body(_, results):
    for story in (open_names, doubtful_names, closed_names):
        results.note(story.__name__)
        with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, \
                Library(first) as east, Library(second) as west:
            forth, back = (Mirror(source, target, source.host("host1")["api_url"])
                           for source, target in ((first, second), (second, first)))
            story(east, west, forth, back, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_closed_names", body, hosts=1))
