"""Random renames, shares, revocations and changes of visibility at two sites, between runs of `migrate` and `mirror`, with promotions
and the way back. A model says who may read afterwards. Both sites also have images of their own, limits refuse changes, pairs change
during a run, and the first site is reverted. No run may touch an image that it has not copied, or leave a reader whom the source has
removed. SEED repeats a run, and LONG=1 makes it longer."""
import collections
import concurrent.futures
import json
import os
import random
import shutil
import time

import lib
from lib import remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, codes, upload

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


def readers(access):
    if not access.active:
        return set()
    return {*TENANTS, "others"} if access.visibility in ("community", "public") else {access.owner, *access.members} - {None}


def too_open(copy_site, source, images):
    return [image for image in images if readers(copy_site.access(image)) - readers(source.access(image))]


def tessera(side, *words):
    done = remedy.on(side.cluster, "host1", *words)
    if done.returncode != 0:
        raise lib.ClusterFailure(f"{words}: {done.stderr}")
    return done.stderr


def configure(side, name, value=None):
    tessera(side, "config", *(("unset", name) if value is None else ("set", name, value)))
    side.cluster.settle()


def limits(a, b, what, images, copy, results):
    """The copying site refuses the tags that come with each change, and has no quota for one tenant."""
    full = b.projects[a.dice.choice(TENANTS)]
    copy()
    configure(b, "image_tag_quota", "2")
    tessera(b, "quota", "set", full, "image_count_total=1")
    for _ in range(ROUNDS // 4):
        a.change(images)
        for image in images:
            a.set(image, tags=sorted({*a.image(image)["tags"], "x", "y", "z"}), **({"owner": a.dice.choice(a.projects)} if a.dice.random() < 0.3 else {}))
        results.equal(f"{what} fails for the limits", copy(), 1)
        results.equal("but it leaves no reader whom the source has removed", too_open(b, a, images), [])
    configure(b, "image_tag_quota")
    tessera(b, "quota", "set", full, "image_count_total=")
    results.equal("without the limits it succeeds", copy(), 0)
    results.equal("and what it had closed counts as nobody's change", [i for i in images if b.access(i) != a.access(i)], [])


def deletions(a, b, results):
    """The source deletes images, some of which have changed at the target."""
    config = clouds(b.cluster.dir, old=a.cluster.rc("admin"))
    changes = [lambda i: b.upload(i, b"only here"), lambda i: b.set(i, name="mine"), lambda i: b.share(i, b.projects[0]), None, None]
    images = {upload(a, "deleted", None if n == 0 else a.dice.choice([None, b"data"])): change for n, change in enumerate(changes)}
    migrate(b.cluster, config)
    for image, change in images.items():
        if change:
            change(image)
        a.delete(image)
    changed = {image for image, change in images.items() if change}
    code, out, _ = migrate(b.cluster, config, "--delete", "--yes", "-o", "json")
    results.equal("--delete succeeds", code, 0)
    results.equal("it spares what has changed here", {image for image in images if b.show(image).status == 200}, changed)
    results.equal("and names that", {image["id"] for image in json.loads(out)["deleted_but_kept"]}, changed)
    remedy.follow(b.cluster, results, "was deleted in Glance, but stays", migrate(b.cluster, config, "--delete", "--yes")[1], "host1")
    results.equal("the operator can delete them", {image for image in images if b.show(image).status == 200}, set())


def pairs_change_meanwhile(a, b, what, copy, results, tags):
    """The operator corrects pairs when a run has copied some of the new images."""
    images = [a.add(tags=tags) for _ in range(8)]
    for image in images:
        a.share(image, a.dice.choice(a.projects))
    enough = a.dice.randint(1, len(images) // 2)
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        running = thread.submit(copy)
        lib.wait_for(lambda: running.done() or sum(b.show(image).status == 200 for image in images) >= enough, 120)
        swap_partners(a, b)
        running.result()
    results.equal(f"{what} succeeds after pairs have changed during a run", copy(), 0)
    results.equal("all images are with the new partners", [i for i in images if b.access(i) != a.access(i)], [])


def snapshot(side, revert=False):
    """As a hypervisor makes one, or goes back to it."""
    side.close()
    side.cluster.kill(*side.cluster.names())
    for data in (host["data_dir"] for host in side.cluster.hosts()):
        origin, target = (data + ".snapshot", data) if revert else (data, data + ".snapshot")
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(origin, target)
    side.cluster.start(*side.cluster.names())
    side.cluster.await_ready()
    side.names = {project: side.must("GET", f"/identity/v3/projects/{project}")["project"]["name"] for project in side.names}


def own_images(a, b, forth, back, results):
    """Each site has images of its own, and the first mirrors some of the second's. The way back is typed without options."""
    def listed(result, key):
        return {image["id"] for image in result[key]}

    def is_writable(side, image):
        return side.call("PUT", f"/v2/images/{image}/tags/writable").status == 204

    mirrored, secret = [a.add(tags=["mirrored"]) for _ in range(5)], a.add()
    for image in mirrored:
        a.share(image, a.dice.choice(a.projects))
    theirs, followed = b.add(), b.add(tags=["other way"])
    twin = upload(b, "twin", b"data", secret)
    run(forth)
    results.equal("the other direction works", back.run("--tag", "other way")[0], 0)
    snapshot(a)
    for image in mirrored[:2]:
        a.must("DELETE", f"/v2/images/{image}/members/{a.image(image)['members'].pop()}")
    a.change(mirrored[2:])
    time.sleep(1)  # members have whole seconds
    run(forth)
    tessera(b, "mirror", "promote", "--all", "--yes")
    snapshot(a, revert=True)
    made, unseen = b.add(), a.add()
    before = {(side, image): side.image(image) for side, image in ((a, secret), (a, unseen), (b, twin), (b, theirs), (b, followed))}
    served = accesses(b, mirrored)

    in_one_step = a.dice.random() < 0.5
    code, result, said = back.run("--adopt", *["--promote"] * in_one_step)
    results.check("the way back succeeds", code == 0, "" if code == 0 else f"{result['problems']} {said}")
    results.check("it announces what was promoted or made meanwhile", {*mirrored, made} <= listed(result, "taken_over"))
    results.check("and that the second site keeps its own", {twin, theirs, followed} <= listed(result, "left_to_source"))
    if not in_one_step:
        tessera(a, "mirror", "promote", "--all", "--yes")
    code, result, said = forth.run("--adopt")
    results.check("the second site follows again", code == 0, "" if code == 0 else f"{result['problems']} {said}")
    results.equal("no image that was not announced has changed", [image for (side, image), record in before.items() if side.image(image) != record], [])
    results.equal("none has reached the other site", [a.show(theirs).status, b.show(unseen).status], [404, 404])
    results.equal("the reverted site has added no reader", [i for i in mirrored for side in (a, b) if readers(side.access(i)) - readers(served[i])], [])
    results.equal("the first site can change what it has taken over", [is_writable(a, i) for i in (mirrored[0], made, followed)], [True, True, False])
    results.equal("and the second site its own", [is_writable(b, i) for i in (mirrored[0], made, followed, theirs, twin)], [False, False, True, True, True])


def public_scope(a, b, forth, results):
    image = a.add(tags=["mirrored"], visibility="public")
    run(forth)
    configure(a, "public_scope", "domain")
    code, result, _ = forth.run("--tag", "mirrored")
    results.equal("a run fails for the source's public_scope", (code, codes(result, "problems").get(image)), (1, "public_scope"))
    results.equal("the copy is private meanwhile", b.access(image).visibility, "private")
    remedy.follow(b.cluster, results, "public_scope = domain", result["problems"][0]["why"], "host1")
    b.cluster.settle()
    run(forth)
    results.equal("and public after the advice", b.access(image).visibility, "public")


def body(first, results):
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}")
    dice = random.Random(seed)
    with lib.Cluster(hosts=2) as second, Side(first, dice) as a, Side(second, dice) as b:
        migration(a, b, results)
        hidden_members(a, b, results)
        config = clouds(second.dir, old=first.rc("admin"))

        def migration_run():
            return migrate(second, config, "--jobs", "1")[0]

        def mirror_run():
            return forth.run("--tag", "mirrored")[0]

        limits(a, b, "a migration", [a.add() for _ in range(6)], migration_run, results)
        pairs_change_meanwhile(a, b, "a migration", migration_run, results, tags=[])
        deletions(a, b, results)
        forth, back = Mirror(first, second, first.host("host1")["api_url"]), Mirror(second, first, second.host("host1")["api_url"])
        images = [a.add(tags=["mirrored"]) for _ in range(10)]
        for _ in range(ROUNDS // 2):
            failover(a, b, forth, back, images, results)
            swap_partners(a, b)
        limits(a, b, "a mirror", images, mirror_run, results)
        pairs_change_meanwhile(a, b, "a mirror", mirror_run, results, tags=["mirrored"])
        for _ in range(ROUNDS // 4):
            own_images(a, b, forth, back, results)
        public_scope(a, b, forth, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("copies_random", body, hosts=2))
