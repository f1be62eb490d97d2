"""Random renames, shares, revocations and changes of visibility at two sites, between runs of `migrate` and `mirror`, with promotions
and the way back. A model says who may read afterwards. SEED repeats a run, and LONG=1 makes it longer."""
import collections
import json
import os
import random

import lib
from lib import remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, upload

ROUNDS = 40 if os.environ.get("LONG") == "1" else 4
TENANTS = range(4)
VISIBILITIES = ["private", "shared", "community", "public"]
Access = collections.namedtuple("Access", "owner visibility active members")


def merged(base, ours, theirs):
    """(the access that a merge must give, whether it must name the image)"""
    if base in (ours, theirs) or ours == theirs:
        return (theirs if ours == base else ours), False
    if base[:3] == ours[:3] == theirs[:3]:
        return ours._replace(members=ours.members & theirs.members | (ours.members | theirs.members) - base.members), True
    narrow, wide = sorted((ours, theirs), key=lambda side: VISIBILITIES.index(side.visibility))
    members = narrow.members & wide.members if wide.visibility == "shared" else narrow.members
    return narrow._replace(active=ours.active and theirs.active, members=members), True


class Side(Site):
    """Tenant n has the project `projects[n]` on each side, whatever its name has become. One more project has no partner."""

    def __init__(self, cluster, dice):
        super().__init__(cluster)
        self.dice, self.projects = dice, [self.project(f"tenant{n}") for n in TENANTS]
        self.names = {project: f"tenant{n}" for n, project in enumerate(self.projects)}
        alone = lib.new_id()
        self.names[self.project(alone)] = alone

    def access(self, image):
        record, tenant = self.image(image), {project: n for n, project in enumerate(self.projects)}
        return Access(tenant.get(record["owner"]), record["visibility"], record["status"] == "active", {tenant.get(m, m) for m in record["members"]})

    def all_members(self, image):
        """Also those that the image has again when it becomes shared."""
        members = self.must("GET", f"/v1/merge-bases/{image}")["members"]
        return {n for n, project in enumerate(self.projects) if project in members}

    def add(self, **fields):
        return upload(self, "image", b"data", owner=self.dice.choice(self.projects), **fields)

    def swap_names(self):
        one, other = self.dice.sample(list(self.names), 2)
        self.rename(other, "between")
        self.names[one], self.names[other] = self.names[other], self.names[one]
        for project in (one, other):
            self.rename(project, self.names[project])

    def change(self, images):
        self.swap_names()
        for image in self.dice.choices(images, k=len(images)):
            now, tenant, kind = self.access(image), self.dice.choice(TENANTS), self.dice.random()
            if kind < 0.1:
                self.must("POST", f"/v2/images/{image}/actions/{'deactivate' if now.active else 'reactivate'}")
            elif kind < 0.2:
                self.set(image, name=f"name{tenant}")
            elif kind < 0.4 or now.visibility != "shared":
                self.set(image, visibility=self.dice.choice(VISIBILITIES + ["shared"] * 2))
            elif tenant in now.members:
                self.must("DELETE", f"/v2/images/{image}/members/{self.projects[tenant]}")
            else:
                self.share(image, self.projects[tenant])


def accesses(side, images):
    return {image: side.access(image) for image in images}


def run(mirror, *words):
    code, result, said = mirror.run("--tag", "mirrored", *words)
    if code != 0:
        raise lib.ClusterFailure(f"exit code {code}: {result} {said}")
    return result


def check_merge(results, what, bases, here, there, merge, revoked):
    """`merge` returns the images that it has named. `revoked` has the tenants whom this side removed, while the source hides its members."""
    expected, gone_there = {}, {}
    for image, base in bases.items():
        theirs, members = there.access(image), here.all_members(image)
        want, conflict = merged(base, here.access(image), theirs)
        gone_here = revoked.pop(image, set()) - members
        if theirs.visibility != "shared":
            revoked[image] = gone_here | base.members - members
        elif want.members & gone_here:
            want, conflict = want._replace(members=want.members - gone_here), True
        expected[image] = want, conflict
        gone_there[image] = base.members - theirs.members - want.members
    named = merge()
    results.equal(f"{what} leaves no removed member hidden", [i for i in bases if here.all_members(i) & gone_there[i] and here.access(i) != there.access(i)], [])
    results.equal(f"{what} gives the merged access", {i: (here.access(i), want) for i, (want, _) in expected.items() if here.access(i) != want}, {})
    results.equal(f"{what} names the conflicts", named, {image for image, (_, conflict) in expected.items() if conflict})


def migration(a, b, results):
    config, images = clouds(b.cluster.dir, old=a.cluster.rc("admin")), [a.add() for _ in range(10)]

    def merge():
        code, out, said = migrate(b.cluster, config, "-o", "json")
        if code != 0:
            raise lib.ClusterFailure(f"exit code {code}: {out} {said}")
        return {image["id"] for image in json.loads(out)["images"] if image["conflict"]}

    merge()
    revoked = {}
    for _ in range(ROUNDS):
        bases = accesses(a, images)
        a.change(images)
        b.change(images)
        check_merge(results, "a migration", bases, b, a, merge, revoked)


def hidden_members(a, b, results):
    """One side removes a member, while the image is private for a time on one side or on both."""
    config = clouds(b.cluster.dir, old=a.cluster.rc("admin"))
    cases = {a.add(): (remover, hiders) for remover in (a, b) for hiders in ([a], [b], [a, b])}

    def step(change):
        for image, (remover, hiders) in cases.items():
            change(image, remover, hiders)
        results.equal("the run succeeds", migrate(b.cluster, config)[0], 0)

    def remove_and_hide(image, remover, hiders):
        remover.must("DELETE", f"/v2/images/{image}/members/{remover.projects[0]}")
        for side in hiders:
            side.set(image, visibility="private")

    step(lambda image, *_: [a.share(image, project) for project in a.projects[:2]])
    step(remove_and_hide)
    step(lambda image, *_: a.set(image, name="renamed"))
    step(lambda image, _, hiders: hiders[0].set(image, visibility="shared"))
    results.equal("the removed member stays out", [0 in b.access(image).members for image in cases], [False] * 6)
    results.equal("the other one is back", [1 in b.access(image).members for image in cases], [True] * 6)
    results.equal("--check accepts what the runs have merged", migrate(b.cluster, config, "--check")[0], 0)


def failover(a, b, forth, back, images, results):
    bases = {}
    for _ in range(2):
        a.change(images)
        b.change(list(bases))
        promoted, following = {image: b.image(image) for image in bases}, [image for image in images if image not in bases]
        run(forth)
        results.equal("copies have their source's readers", [i for i in following if b.access(i) != a.access(i)], [])
        results.equal("promoted images are untouched", [i for i in promoted if b.image(i) != promoted[i]], [])
        chosen = a.dice.sample(following, len(images) // 2)
        bases |= accesses(b, chosen)
        b.cluster.tessera("host1", "mirror", "promote", *chosen)
    a.change(images)
    b.change(images)
    check_merge(results, "the way back", bases, a, b, lambda: {n["id"] for n in run(back, "--adopt")["notes"] if n["code"] == "conflict"}, {})
    home = accesses(a, images)
    run(back)
    run(back, "--adopt")
    results.equal("further runs keep that", [i for i in images if a.access(i) != home[i]], [])
    a.cluster.tessera("host1", "mirror", "promote", "--all", "--yes")
    results.equal("all images follow again", run(forth, "--adopt")["images"], len(images))
    results.equal("it has the merged access", [i for i in images if b.access(i) != home[i]], [])


def swap_partners(a, b):
    """The second site's operator lets two tenants change their projects there."""
    one, other = a.dice.sample(TENANTS, 2)
    for words in (("unpair", a.projects[one]), ("pair", a.projects[other], b.projects[one]), ("pair", a.projects[one], b.projects[other])):
        done = remedy.on(b.cluster, "host1", "project", *words)
        if done.returncode != 0:
            raise lib.ClusterFailure(done.stderr)
    b.projects[one], b.projects[other] = b.projects[other], b.projects[one]


def body(first, results):
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}")
    dice = random.Random(seed)
    with lib.Cluster(hosts=1) as second, Side(first, dice) as a, Side(second, dice) as b:
        migration(a, b, results)
        hidden_members(a, b, results)
        forth, back = Mirror(first, second, first.host("host1")["api_url"]), Mirror(second, first, second.host("host1")["api_url"])
        images = [a.add(tags=["mirrored"]) for _ in range(10)]
        for _ in range(ROUNDS // 2):
            failover(a, b, forth, back, images, results)
            swap_partners(a, b)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("copies_random", body, hosts=1))
