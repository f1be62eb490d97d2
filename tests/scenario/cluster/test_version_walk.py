"""A seeded walk publishes, rolls back, shares, closes, deletes, undeletes, imports and cleans up, while hosts die.

After each step, also a refused one, the product must agree with the model in lib/version_rules.py: on what is listed,
on marks and their order, and on who can download what. A second site must follow. The steps use the command and the
calls of stock clients, and any earlier step may be repeated at any time.

The short form always takes the same steps. LONG=1 draws new ones, and SEED=n repeats those."""
import contextlib
import copy
import os
import pathlib
import random
import threading
import urllib.parse

import lib
from lib import remedy, tenants
from lib.mirrors import Mirror, Site
from lib.version_rules import VISIBILITIES, Name, Refused, Undecided

TEAMS = ("red", "blue")
WALKS, STEPS = (30, 80) if lib.LONG else (4, 50)
STEPS_PER_DEATH, STEPS_PER_MIRROR = 45, 10
VERSIONS_MAX, CONTENTS = 7, 8
STATE, PUBLISHED = "os_glance_version_state", "os_glance_version_published"
PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}


class Wrong(Exception):
    pass


def expect(what, got, expected):
    if got != expected:
        raise Wrong(f"{what}: {got}, and not {expected}")


def in_order(times):
    return sorted(filter(times.get, times), key=times.get)


def content(number):
    return bytes(lib.Noise(number, 4096))


# ---- the two sites ----

class Sites:
    """East has three hosts, of which at most one is dead. Requests go to `host`, which stays alive."""

    def __init__(self, east, west):
        self.east, self.west, self.host, self.dead, self.death = east, west, "host1", None, None
        self.mirror = Mirror(east, west, east.host("host1")["api_url"])
        self.clients = {cluster: Site(cluster) for cluster in (east, west)}
        self.tokens = {cluster: {team: tenants.token_in_new_project(client.call, team) for team in TEAMS}
                       for cluster, client in self.clients.items()}
        projects = self.call("GET", "/identity/v3/projects").json()["projects"]
        self.projects = {project["name"]: project["id"] for project in projects}
        self.must("PUT", "/v1/settings/delete_delay", {"value": "1d"})

    def plan_death(self, chance):
        """The host dies within the next change, or right after it. Half of the time it is the leader."""
        if self.dead:
            self.east.start(self.dead)
        self.east.settle()
        leader = self.east.leader()
        others = [name for name in self.east.names() if name != leader]
        self.dead, self.host = chance.choice([(leader, others[0]), others])
        self.clients[self.east].close()
        self.clients[self.east] = lib.Client(self.east, self.host)
        self.mirror.write(self.east.host(self.host)["api_url"])
        self.death = threading.Timer(chance.uniform(0, 0.02), self.east.kill, [self.dead])

    @contextlib.contextmanager
    def changing(self):
        death, self.death = self.death, None
        if death:
            death.start()
        try:
            yield
        finally:
            if death:
                death.join()

    def call(self, method, path, body=None, headers=None, cluster=None, token=None):
        """Repeats the request under one key while the hosts elect a leader."""
        headers = {"Idempotency-Key": lib.new_id(), **(headers or {})}

        def answer():
            reply = self.clients[cluster or self.east].call(method, path, body, headers, token)
            return reply if reply.status < 500 and "X-Tessera-Stale" not in reply.headers else None
        reply = lib.wait_until(answer, 60, 0.2)
        if not reply:
            raise Wrong(f"{method} {path} gets no answer")
        return reply

    def must(self, *request, **more):
        reply = self.call(*request, **more)
        if reply.status >= 300:
            raise Wrong(f"{request[:2]}: {reply!r}")
        return reply

    def command(self, *words):
        login = {"OS_AUTH_TYPE": "admin_token", "OS_TOKEN": self.east.token(self.host),
                 "OS_ENDPOINT": self.east.host(self.host)["api_url"], "OS_CACERT": f"{self.east.dir}/ca.pem"}
        return remedy.tessera("image", *words, env=login)

    def versions(self, cluster, name):
        paths = (f"/v2/images?visibility=all&limit=1000&name={name}&os_hidden={hidden}" for hidden in ("false", "true"))
        pages = [self.must("GET", path, cluster=cluster).json() for path in paths]
        return {image["id"]: image for page in pages for image in page["images"]}

    def readers(self, cluster, image):
        return [team for team, token in self.tokens[cluster].items()
                if self.call("GET", f"/v2/images/{image}/file", cluster=cluster, token=token).status == 200]


# ---- the steps ----

class Walk:
    """The methods that are named as those of the model do the same to the product.

    Each returns None if the product has done it, or else its refusal."""

    MAKE_AN_IMAGE = ("build", "upload", "upload_replacing", "import_copy")  # these also get a new label

    def __init__(self, sites, name):
        self.sites, self.name, self.model, self.ids, self.taken = sites, name, Name(), {}, []

    def call(self, *request):
        with self.sites.changing():
            reply = self.sites.call(*request)
        return None if reply.status < 300 else repr(reply)

    def command(self, *words, new=None):
        """Leaves out the @words that are None or False. The image that it prints gets the label @new."""
        with self.sites.changing():
            done = self.sites.command(*filter(None, words))
        if done.returncode not in (0, 1, 3):
            raise Wrong(f"exit code {done.returncode}: {done.stderr}")
        if new and done.returncode == 0 and done.stdout.split()[-1] not in self.ids.values():
            self.ids[new] = done.stdout.split()[-1]
        return done.stderr if done.returncode else None

    def post(self, label, route, **parameters):
        query = urllib.parse.urlencode({key: value for key, value in parameters.items() if value})
        return self.call("POST", f"/v1/images/{self.ids[label]}/{route}?{query}")

    def patch(self, label, key, value):
        change = {"op": "replace", "path": f"/{key}", "value": value}
        return self.call("PATCH", f"/v2/images/{self.ids[label]}", [change], PATCH)

    # As stock clients do.

    def upload(self, label, data, visibility, name=None):
        fields = {"name": name or self.name, "visibility": visibility, "disk_format": "raw", "container_format": "bare"}
        self.ids[label] = self.sites.must("POST", "/v2/images", fields).json()["id"]
        self.sites.must("PUT", f"/v2/images/{self.ids[label]}/file", content(data),
                        {"Content-Type": "application/octet-stream"})

    def build(self, label, data, visibility):
        self.upload(label, data, visibility, f"{self.name}-{label}")

    def share(self, label, team):
        return self.call("POST", f"/v2/images/{self.ids[label]}/members", {"member": self.sites.projects[team]})

    def unshare(self, label, team):
        return self.call("DELETE", f"/v2/images/{self.ids[label]}/members/{self.sites.projects[team]}")

    def set_visibility(self, label, visibility):
        return self.patch(label, "visibility", visibility)

    def set_hidden(self, label, hidden):
        return self.patch(label, "os_hidden", hidden)

    def rename(self, label):
        return self.patch(label, "name", f"{self.name}-{label}")

    def set_active(self, label, active):
        return self.call("POST", f"/v2/images/{self.ids[label]}/actions/{'re' if active else 'de'}activate")

    def delete(self, label):
        return self.call("DELETE", f"/v2/images/{self.ids[label]}")

    # By Tessera's own routes, as the page does, and by the command in turns.

    def undelete(self, label):
        return self.call("POST", f"/v1/deleted-images/{self.ids[label]}/undelete")

    def publish(self, label, visibility=None, force=False):
        if len(self.taken) % 2:
            return self.post(label, "replace", name=self.name, visibility=visibility, force=force and "true")
        return self.command("set", self.ids[label], "--name", self.name, "--replace", visibility and f"--{visibility}",
                            force and "--force")

    def roll_back(self, label, visibility=None, to=None, force=False):
        if len(self.taken) % 2 and (to or force):
            return self.post(label, "rollback", visibility=visibility, to=self.ids.get(to), force=force and "true")
        return self.command("rollback", self.ids[label], visibility and f"--{visibility}", to and "--to",
                            self.ids.get(to), force and "--force")

    # By the command.

    def upload_replacing(self, label, data, visibility=None):
        path = pathlib.Path(self.sites.east.dir, "build.raw")
        path.write_bytes(content(data))
        return self.command("upload", path, "--name", self.name, "--replace", visibility and f"--{visibility}",
                            new=label)

    def roll_back_name(self, visibility=None):
        return self.command("rollback", self.name, visibility and f"--{visibility}")

    def unshare_name(self, team):
        return self.command("unshare", self.name, self.sites.projects[team])

    def set_visibility_of_name(self, visibility):
        return self.command("set", self.name, f"--{visibility}")

    def import_copy(self, label, original):
        folder = os.path.join(self.sites.east.dir, lib.new_id())
        refusal = self.command("export", self.ids[original], folder)
        return refusal or self.command("import", folder, "--new-id", new=label)

    def clean_up(self, keep):
        return self.command("delete", "--hidden", "--name", self.name, "--keep", keep, "--yes")

    # Comparing.

    def with_label(self, verb, arguments):
        return (f"v{len(self.ids) + 1}", *arguments) if verb in self.MAKE_AN_IMAGE else arguments

    def foresee(self, verb, *arguments):
        """(the model after this step, the reason why it is refused or None). It may raise Undecided."""
        model = copy.deepcopy(self.model)
        try:
            getattr(model, verb)(*self.with_label(verb, arguments))
        except Refused as refusal:
            return self.model, str(refusal)
        model.check_decided()
        return model, None

    def take(self, verb, *arguments):
        self.model, reason = self.foresee(verb, *arguments)
        self.taken.append((verb, *arguments))
        refusal = getattr(self, verb)(*self.with_label(verb, arguments))
        if bool(refusal) != bool(reason):
            raise Wrong(f"it is refused: {refusal}" if refusal else f"it succeeds, although {reason}")
        self.compare(self.sites.east, "east")

    def compare(self, cluster, where):
        found, labels = self.sites.versions(cluster, self.name), {image: label for label, image in self.ids.items()}
        found = {labels.get(key, key): image for key, image in found.items()}
        versions = {label: image for label, image in self.model.images.items() if image in self.model.versions()}
        if cluster is self.sites.west:  # it keeps the copies of deleted images for a while
            gone = {label: found.pop(label, {}) for label, image in self.model.images.items() if image.deleted}
            served = [label for label, image in gone.items() if image.get("status") == "active"]
            expect("west serves the deleted versions", served, [])
        expect(f"at {where} the name has", sorted(found), sorted(versions))
        for label, version in versions.items():
            image = found[label]
            expect(f"at {where}, whether {label} is hidden", image["os_hidden"], version.hidden)
            expect(f"at {where} the mark of {label}", image.get(STATE), version.mark)
            expect(f"at {where} the visibility of {label}", image["visibility"], version.visibility)
            expect(f"at {where} the readers of {label}", self.sites.readers(cluster, image["id"]),
                   [team for team in TEAMS if version.active and version.admits(team)])
        hidden = [label for label, version in versions.items() if version.hidden]
        expect(f"at {where} the hidden versions were published in the order",
               in_order({label: found[label].get(PUBLISHED) for label in hidden}),
               in_order({label: versions[label].published for label in hidden}))

    def compare_west(self):
        code, result, said = self.sites.mirror.run()
        expect(f"the mirror's exit code and problems ({said})", (code, result.get("problems")), (0, []))
        self.compare(self.sites.west, "west")

    def first_fault(self, go):
        """Calls go(self). Returns what was wrong first with the steps that have led there, or None."""
        try:
            go(self)
        except Wrong as wrong:
            return f"{wrong}, in the last of the steps {self.taken}"
        return None


# ---- choosing the steps ----

def draw(chance, walk):
    """The next step. Most are about the last version, as those of real users are."""
    model = walk.model
    living = [label for label, image in model.images.items() if not image.deleted]
    if not living:
        return "upload_replacing", chance.randrange(CONTENTS)

    def some(wanted):
        return chance.choice([label for label, image in model.images.items() if wanted(image)] or living)

    anyone, team, data = chance.choice(living), chance.choice(TEAMS), chance.randrange(CONTENTS)
    label = chance.choice([anyone, some(lambda image: image is model.last())])
    visibility = chance.choice(["shared"] * 3 + list(VISIBILITIES))
    usual = model.last().visibility if model.last() else visibility
    stated, force = chance.choice([None, None, usual, usual, visibility]), chance.random() < 0.25
    room = len(living) < VERSIONS_MAX
    weights = {
        chance.choice(walk.taken): 12,
        ("upload_replacing", data, stated): 12 * room,
        ("build", data, visibility): 5 * room,
        ("upload", data, visibility): 2 * room,
        ("import_copy", anyone): 2 * room,
        ("publish", some(lambda image: not image.has_name and not image.deleted), stated, force): 10,
        ("roll_back", label, stated, chance.choice([None, None, anyone]), force): 10,
        ("roll_back_name", stated): 4,
        ("share", label, team): 12,
        ("unshare", some(lambda image: team in image.audience() and not image.deleted), team): 6,
        ("unshare_name", team): 2,
        ("set_visibility", label, visibility): 4,
        ("set_visibility_of_name", visibility): 3,
        ("set_hidden", label, not model.images[label].hidden): 4,
        ("set_active", anyone, not model.images[anyone].active): 2,
        ("rename", label): 1,
        ("delete", label): 4,
        ("undelete", some(lambda image: image.deleted)): 4,
        ("clean_up", chance.randint(1, 2)): 4,
    }
    return chance.choices(list(weights), weights.values())[0]


def choose(chance, walk):
    """Most random steps would be refused, and the walk would not get far with them."""
    while True:
        step = draw(chance, walk)
        with contextlib.suppress(Undecided):
            if walk.foresee(*step)[1] is None or chance.random() < 0.3:
                return step


def at_random(chance):
    def go(walk):
        while len(walk.taken) < STEPS:
            walk.take(*choose(chance, walk))
            if len(walk.taken) % STEPS_PER_MIRROR == 0:
                walk.compare_west()
            if len(walk.taken) % STEPS_PER_DEATH == STEPS_PER_DEATH // 2:
                walk.sites.plan_death(random.Random(chance.random()))
    return go


def builds(count, visibility=None):
    return [("upload_replacing", number, visibility) for number in range(count)]


# Chance finds these too, but not in every run.
KNOWN_MISTAKES = {
    "a job repeats an old publication, and cleans up": [*builds(6), ("publish", "v4"), ("clean_up", 3)],
    "a stock client removes a member": [*builds(1), ("share", "v1", "red"), ("upload_replacing", 1),
                                        ("unshare", "v2", "red")],
    "the next night brings the data that was rolled back": [*builds(2), ("roll_back_name",), ("upload_replacing", 1)],
    "a name is made public by mistake": [*builds(1), ("share", "v1", "red"), ("upload_replacing", 1, "public"),
                                         ("roll_back", "v2"), ("roll_back", "v2", "shared")],
    "a bad build is deleted, and a fix follows": [*builds(1), ("share", "v1", "red"), ("upload_replacing", 1),
                                                  ("delete", "v2"), ("upload_replacing", 2)],
    "a bad build is no longer listed": [*builds(3), ("roll_back", "v2"), ("roll_back", "v2", None, None, True),
                                        ("roll_back_name",)],
}


def body(east, results):
    seed = lib.seed_from_environment() if lib.LONG or "SEED" in os.environ else 1
    results.note(f"SEED={seed}")
    with lib.Cluster(hosts=1) as west:
        sites = Sites(east, west)
        for number, (story, steps) in enumerate(KNOWN_MISTAKES.items()):
            fault = Walk(sites, f"known{number}").first_fault(lambda walk, steps=steps: [walk.take(*s) for s in steps])
            results.equal(story, fault, None)
        for number in range(WALKS):
            fault = Walk(sites, f"app{number}").first_fault(at_random(random.Random(seed + number)))
            results.equal(f"the walk with the seed {seed + number} finds nothing wrong", fault, None)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("version_walk", body, hosts=3))
