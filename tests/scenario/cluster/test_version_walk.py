"""A seeded walk publishes, rolls back, shares, closes, deletes, undeletes, imports and cleans up, while hosts die.

After each step the name finds its one expected image, no project reads a version that it should not, and a second site
follows. The first walk makes only plain calls, as stock clients and the page do. The others also use the command.
SEED=n repeats a run."""
import contextlib
import dataclasses
import os
import pathlib
import random

import lib
from lib import remedy, tenants
from lib.mirrors import Mirror, Site

TEAMS = ("red", "blue")
VISIBILITIES = ("private", "shared", "public")
WALKS, STEPS = (10, 80) if lib.LONG else (2, 40)
STEPS_PER_DEATH = 14


class Wrong(Exception):
    pass


def expect(what, got, expected):
    if got != expected:
        raise Wrong(f"{what}: {got}, and not {expected}")


def narrower(one, other):
    return min(one, other, key=VISIBILITIES.index)


# ---- the rules of docs/versions.md ----

@dataclasses.dataclass(eq=False)
class Version:
    id: str
    visibility: str
    members: set = dataclasses.field(default_factory=set)
    data: object = dataclasses.field(default_factory=object)  # an import has that of its original
    published: bool = False
    deleted: bool = False

    def audience(self):
        return set(self.members) if self.visibility == "shared" else set()

    def readers(self):
        return set(TEAMS) if self.visibility == "public" else self.audience()

    def narrow_to(self, listed):
        self.visibility = narrower(self.visibility, listed.visibility)
        self.members &= listed.audience()


class Name:
    """`good` has the earlier versions in their order, and then the listed one."""

    def __init__(self):
        self.versions, self.good, self.restored = [], [], False

    def listed(self):
        return self.good[-1]

    def hidden(self):
        return [v for v in self.versions if v is not self.listed() and not v.deleted]

    def earlier(self):
        return [v for v in self.good[:-1] if not v.deleted]

    def forget(self, version):
        self.versions.remove(version)
        self.good = [v for v in self.good if v is not version]

    def refuses(self, winner):
        """Whether a switch that gives no visibility would take the name from a project, or open it unasked."""
        listed = self.listed()
        if narrower(winner.visibility, listed.visibility) != listed.visibility:
            return bool(listed.readers())
        return not winner.published and winner.visibility == "public" and listed.visibility != "public"

    def switch(self, winner):
        if self.good:
            if winner.published:
                winner.narrow_to(self.listed())
            winner.members = self.listed().audience() if winner.visibility == "shared" else set()
        self.list(winner)

    def list(self, winner):
        self.restored = winner in self.good
        if self.restored:
            place = self.good.index(winner)
            self.good, passed = self.good[:place], self.good[place + 1:]
            for version in passed:
                if version.deleted:  # it takes no mark, so an undeletion would bring a stale one back
                    self.forget(version)
        if winner not in self.versions:
            self.versions.append(winner)
        winner.published = True
        self.good.append(winner)


# ---- the two sites ----

class Sites:
    """East has three hosts, of which at most one is dead. Requests go to `host`, which is alive."""

    def __init__(self, east, west):
        self.east, self.west, self.host, self.dead = east, west, "host1", None
        self.mirror = Mirror(east, west, east.host("host1")["api_url"])
        self.tokens = {}
        for cluster in (west, east):
            with Site(cluster) as site:
                self.tokens[cluster] = {team: tenants.token_in_new_project(site.call, team) for team in TEAMS}
        projects = self.call("GET", "/identity/v3/projects").json()["projects"]
        self.projects = {project["name"]: project["id"] for project in projects}
        self.call("PUT", "/v1/settings/delete_delay", {"value": "1d"})

    def kill_another(self, chance):
        """The next step begins at once, and so often meets an election."""
        if self.dead:
            self.east.start(self.dead)
        self.east.settle()
        self.dead, self.host = chance.sample(self.east.names(), 2)
        self.mirror.write(self.east.host(self.host)["api_url"])
        self.east.kill(self.dead)

    def call(self, method, path, body=None, headers=None, status=None):
        """Repeats the request under one key while the hosts elect a leader."""
        headers = {"Idempotency-Key": lib.new_id(), **(headers or {})}

        def answer():
            with contextlib.suppress(*lib.NETWORK_ERRORS), lib.Client(self.east, self.host) as client:
                reply = client.call(method, path, body, headers)
                return reply if reply.status < 500 else None
            return None
        reply = lib.wait_until(answer, 60, 0.2)
        if not reply or (reply.status != status if status else reply.status >= 300):
            raise Wrong(f"{method} {path}: {reply!r}")
        return reply

    def upload(self, **fields):
        fields = {"disk_format": "raw", "container_format": "bare", **fields}
        image = self.call("POST", "/v2/images", fields).json()["id"]
        self.call("PUT", f"/v2/images/{image}/file", os.urandom(4096), {"Content-Type": "application/octet-stream"})
        return image

    def command(self, *words, codes=(0,)):
        """The last word that it prints."""
        done = remedy.tessera("image", *words, env=self.east.environment(self.host))
        if done.returncode not in codes:
            raise Wrong(f"{words}: exit code {done.returncode}: {done.stderr}")
        return "".join(done.stdout.split()[-1:])

    def compare(self, cluster, host, name, model):
        where = "east" if cluster is self.east else "west"
        with lib.Client(cluster, host) as client:
            found = [image["id"] for image in client.list(f"visibility=all&name={name}")]
            expect(f"at {where} the name finds", found, [model.listed().id])
            for version in model.versions:
                readers = {team for team, token in self.tokens[cluster].items()
                           if client.call("GET", f"/v2/images/{version.id}/file", token=token).status == 200}
                if version is model.listed():
                    expect(f"at {where} the readers of the listed version", readers, version.readers())
                allowed = set() if version.deleted else version.readers()
                expect(f"at {where} the surplus readers of {version.id}", readers - allowed, set())

    def check(self, name, model):
        self.compare(self.east, self.host, name, model)
        code, result, said = self.mirror.run()
        expect(f"the mirror's exit code ({said})", (code, result.get("problems")), (0, []))
        self.compare(self.west, "host1", name, model)


# ---- the steps ----

class Walk:
    def __init__(self, sites, chance, name):
        self.sites, self.chance, self.name, self.model = sites, chance, name, Name()

    def one_of(self, versions):
        return self.chance.sample(versions, min(1, len(versions)))

    def switch(self, version, query="", status=200):
        self.sites.call("POST", f"/v1/images/{version.id}/replace?name={self.name}{query}", status=status)

    def add_member(self, version):
        team = self.chance.choice(TEAMS)
        if version.visibility == "shared" and team not in version.members:
            self.sites.call("POST", f"/v2/images/{version.id}/members", {"member": self.sites.projects[team]})
            version.members.add(team)

    # By plain calls.

    def publish_build(self):
        """The build was shared with a tester, or even public. Then the request must say what the name is to be."""
        usual = self.model.listed().visibility if self.model.good else "shared"
        visibility = "public" if usual == "public" else self.chance.choice(["shared", "shared", "public"])
        build = Version(self.sites.upload(name="build", visibility=visibility), visibility)
        self.add_member(build)
        query = ""
        if self.model.good and self.model.refuses(build):
            self.switch(build, status=409)
            build.visibility = self.chance.choice(["public", usual, usual])
            query = f"&visibility={build.visibility}"
        self.switch(build, query)
        self.model.switch(build)

    def make_current(self):
        for version in self.one_of(self.model.hidden()):
            refused = self.model.refuses(version)
            self.switch(version, f"&from={self.model.listed().id}", 409 if refused else 200)
            if not refused:
                self.model.switch(version)

    def share_listed(self):
        self.add_member(self.model.listed())

    def unshare_listed(self):
        listed = self.model.listed()
        for team in self.one_of(sorted(listed.audience())):
            self.sites.call("DELETE", f"/v2/images/{listed.id}/members/{self.sites.projects[team]}")
            listed.members.remove(team)

    def set_visibility_of_listed(self):
        listed = self.model.listed()
        listed.visibility = self.chance.choice([*VISIBILITIES, "shared"])
        patch = [{"op": "replace", "path": "/visibility", "value": listed.visibility}]
        self.sites.call("PATCH", f"/v2/images/{listed.id}", patch,
                        {"Content-Type": "application/openstack-images-v2.1-json-patch"})

    def delete_hidden(self):
        for version in self.one_of(self.model.hidden()):
            self.sites.call("DELETE", f"/v2/images/{version.id}")
            version.deleted = True

    def delete_listed(self, go_back=None):
        """Nothing then says who had the name, so the earlier version keeps its own readers."""
        for target in self.model.earlier()[-1:]:
            bad = self.model.listed()
            self.sites.call("DELETE", f"/v2/images/{bad.id}")
            (go_back or self.switch)(target)
            self.model.list(target)
            bad.deleted = True

    def undelete(self):
        for version in self.one_of([v for v in self.model.versions if v.deleted]):
            self.sites.call("POST", f"/v1/deleted-images/{version.id}/undelete")
            version.deleted = False
            version.narrow_to(self.model.listed())

    # By the command.

    def upload(self):
        visibility, path = self.model.listed().visibility, pathlib.Path(self.sites.east.dir, "build.raw")
        path.write_bytes(os.urandom(4096))
        image = self.sites.command("upload", path, "--name", self.name, f"--{visibility}", "--replace")
        self.model.switch(Version(image, visibility))

    def roll_back(self):
        by_id = self.chance.random() < 0.5
        earlier = [v for v in self.model.earlier() if v.data is not self.model.listed().data]
        is_done = self.model.restored and not by_id
        moves = not is_done and bool(earlier) and not self.model.refuses(earlier[-1])
        self.sites.command("rollback", self.model.listed().id if by_id else self.name,
                           codes=[0 if moves or is_done else 3])
        if moves:
            self.model.switch(earlier[-1])

    def delete_and_roll_back(self):
        self.delete_listed(lambda _: self.sites.command("rollback", self.name))

    def share_name(self):
        listed, team = self.model.listed(), self.chance.choice(TEAMS)
        if listed.visibility == "shared":
            self.sites.command("share", self.name, self.sites.projects[team])
            listed.members.add(team)

    def unshare_name(self):
        listed, team = self.model.listed(), self.chance.choice(TEAMS)
        codes = [0] if team in listed.audience() else [0, 1, 3]
        self.sites.command("unshare", self.name, self.sites.projects[team], codes=codes)
        for version in [listed, *self.model.hidden()]:
            if version.visibility == "shared":
                version.members.discard(team)

    def set_visibility_of_name(self):
        visibility = self.model.listed().visibility = self.chance.choice([*VISIBILITIES, "shared"])
        self.sites.command("set", self.name, f"--{visibility}")
        for version in self.model.hidden():
            if (version.visibility, visibility) == ("public", "shared"):  # its dormant members must not wake
                version.members &= self.model.listed().members
            version.visibility = narrower(version.visibility, visibility)

    def export_and_import(self):
        original = self.chance.choice([self.model.listed(), *self.model.hidden()])
        folder = os.path.join(self.sites.east.dir, lib.new_id())
        self.sites.command("export", original.id, folder)
        image = self.sites.command("import", folder, "--new-id")
        copy = Version(image, original.visibility, original.audience(), original.data)
        copy.narrow_to(self.model.listed())
        self.model.versions.append(copy)

    def clean_up(self):
        count = self.chance.randint(1, 3)
        self.sites.command("delete", "--hidden", "--name", self.name, "--keep", count, "--yes")
        page = self.sites.call("GET", f"/v2/images?visibility=all&os_hidden=true&limit=100&name={self.name}").json()
        gone = [v for v in self.model.hidden() if v.id not in {image["id"] for image in page["images"]}]
        earlier = self.model.earlier()
        expect(f"--keep {count} has deleted the earlier versions", [v for v in earlier if v in gone], earlier[:-count])
        for version in gone:
            self.model.forget(version)

    PLAIN = (publish_build, publish_build, make_current, make_current, make_current, share_listed, share_listed,
             unshare_listed, unshare_listed, set_visibility_of_listed, delete_hidden, delete_listed, undelete, undelete)
    BY_COMMAND = (upload, upload, roll_back, roll_back, roll_back, delete_and_roll_back, share_name, share_name,
                  unshare_name, set_visibility_of_name, export_and_import, clean_up)

    def go(self, kinds):
        """Returns what was wrong first, or None."""
        steps = [Walk.publish_build, *self.chance.choices(kinds, k=STEPS)]
        for number, step in enumerate(steps, 1):
            if number % STEPS_PER_DEATH == 0:
                self.sites.kill_another(self.chance)
            try:
                step(self)
                self.sites.call("GET", "/v2/images?limit=1")  # a step that does nothing has outlasted no election
                self.sites.check(self.name, self.model)
            except Wrong as wrong:
                return f"step {number}, after {[done.__name__ for done in steps[:number][-6:]]}: {wrong}"
        return None


def body(east, results):
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}")
    with lib.Cluster(hosts=1) as west:
        sites = Sites(east, west)
        for number in range(WALKS):
            walk = Walk(sites, random.Random(seed + number), f"app{number}")
            kinds = Walk.PLAIN + (Walk.BY_COMMAND if number > 0 else ())
            results.equal(f"walk {number} finds nothing wrong", walk.go(kinds), None)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("version_walk", body, hosts=3))
