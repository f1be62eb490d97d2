"""Each list hides what its single items hide. For each list, several callers and several policy files:

* every item of the list, on every page, is one that the caller can also get singly;
* the text of no answer contains the id or name of an image that the caller cannot get, nor a property that the caller may not read;
* the lists of images, events and jobs still show a project what it may see.

Each GET route of the source must be in LISTS, be the single item of a list there, or be in NO_LISTS."""
import glob
import http.server
import json
import os
import re
import threading

import lib
from lib import caches, rights, rights_tables, rights_world

V3, NS = "/identity/v3", "/v2/metadefs/namespaces"
IMAGE = "/v2/images/{}"
SECRET = "x_secret"


def by(key, *paths):
    """An item names its single requests by its member `key`."""
    return lambda item: [path.format(item[key]) for path in paths]


def of_job(job):
    return [f"/v1/jobs/{job['id']}"] + ([IMAGE.format(job["image_id"])] if "image_id" in job else [])


def of_event(event):
    kind, name, key = (event["object"][k] for k in ("type", "name", "id")) if event["object"] else (None,) * 3
    if kind == "image" and key:
        return [IMAGE.format(key)] + ([f"/v2/images/{key}/members/{{accepted}}"] if event["kind"] == "image.shared" else [])
    return [f"{NS}/{name}"] if kind == "metadef" else []


def of_assignment(item):
    (kind, scope), = item["scope"].items()
    place = "/system" if kind == "system" else f"/{kind}s/{scope['id']}"
    return [f"{V3}{place}/users/{item['user']['id']}/roles/{item['role']['id']}"]


# request, the member with the items, and the single requests of an item. {image}, {ns} and {user} stand for each of those.
LISTS = [
    ("/v2/images?visibility=all&member_status=all&limit=3", "images", by("id", IMAGE)),
    ("/v2/images?x_secret=x_secret_value", "images", by("id", IMAGE)),
    ("/v2/images/{image}/members", "members", by("member_id", "/v2/images/{{image}}/members/{}")),
    ("/v2/images/{image}/tasks", "tasks", by("id", "/v1/jobs/{}")),
    ("/v2/tasks?limit=2", "tasks", lambda t: [t["self"], IMAGE.format(t["image_id"]), f"/v1/jobs/{t['id']}"]),
    ("/v2/tasks?sort_key=id", "tasks", lambda t: [t["self"]]),
    ("/v2/cache", "cached_images", by("image_id", IMAGE)),
    ("/v2/cache", "queued_images", lambda image: [IMAGE.format(image)]),
    (NS + "?limit=1", "namespaces", by("namespace", NS + "/{}")),
    (NS + "/{ns}/objects", "objects", by("name", NS + "/{{ns}}/objects/{}")),
    (NS + "/{ns}/tags", "tags", by("name", NS + "/{{ns}}/tags/{}")),
    (NS + "/{ns}/properties", "properties", lambda name: [f"{NS}/{{ns}}/properties/{name}"]),
    (NS + "/{ns}/resource_types", "resource_type_associations", lambda _: [NS + "/{ns}"]),
    ("/v1/events?limit=25", "events", of_event),
    ("/v1/events?after=0&limit=1000&wait=1", "events", of_event),
    ("/v1/jobs?all=true", "jobs", of_job),
    ("/v1/uploads", "uploads", lambda u: [f"/v1/uploads/{u['id']}", IMAGE.format(u["image"])]),
    ("/v1/replicas", "images", by("id", IMAGE, "/v1/images/{}/replicas")),
    ("/v1/origins?from=elsewhere", "images", by("id", IMAGE)),
    ("/v1/deleted-images", "deleted_images", lambda _: []),  # they have no single request, so only wrong_texts judges them
    ("/v1/mirror", "images", by("id", IMAGE, "/v1/mirror/images/{}")),
    ("/v1/ceph/images", "images", by("id", IMAGE)),
    ("/v1/ceph/entries", "entries", by("id", IMAGE)),
    ("/v1/quotas", "quotas", by("project_id", "/v1/quotas/{}")),
    ("/v1/image-replacement?name=shared-yes", "replaces", lambda image: [IMAGE.format(image)]),
    ("/v1/image-faults", "images", by("id", IMAGE)),
    ("/v1/rights?images={images}", "images", lambda image: [IMAGE.format(image)]),
    (V3 + "/projects", "projects", by("id", V3 + "/projects/{}")),
    (V3 + "/auth/projects", "projects", by("id", V3 + "/projects/{}")),
    (V3 + "/users/{user}/projects", "projects", by("id", V3 + "/projects/{}")),
    (V3 + "/users", "users", by("id", V3 + "/users/{}")),
    (V3 + "/users/{user}/application_credentials", "application_credentials", by("id", V3 + "/users/{{user}}/application_credentials/{}")),
    (V3 + "/users/{user}/access_rules", "access_rules", by("id", V3 + "/users/{{user}}/access_rules/{}")),
    (V3 + "/domains", "domains", by("id", V3 + "/domains/{}")),
    (V3 + "/role_assignments?include_names", "role_assignments", of_assignment),
    (V3 + "/projects/{alpha}/users/{user}/roles", "roles", by("id", V3 + "/projects/{{alpha}}/users/{{user}}/roles/{}")),
    (V3 + "/domains/default/users/{user}/roles", "roles", by("id", V3 + "/domains/default/users/{{user}}/roles/{}")),
    (V3 + "/system/users/{user}/roles", "roles", by("id", V3 + "/system/users/{{user}}/roles/{}")),
    (V3 + "/projects/{alpha}/tags", "tags", lambda tag: [f"{V3}/projects/{{alpha}}/tags/{tag}"]),
    *((f"{V3}/{kinds}", kinds, by("id", f"{V3}/{kinds}/{{}}")) for kinds in ("roles", "services", "endpoints", "regions")),
]
# Their texts are searched too.
SUMMARIES = ["/v1/status", "/v1/ok-to-stop?hosts=host1", "/v1/hosts/host1/ok-to-stop", "/v1/hosts/host1/drain",
             "/v1/hosts", "/v1/rebalance", "/v1/hosts/host1/orphans", "/v1/settings", "/v1/endpoints", "/v1/certs", "/metrics",
             "/v2/info/usage", "/v2/metadefs/resource_types", "/v1/images/{image}/replicas", "/v1/quota", "/v1/host/disks", "/v1/history",
             "/v1/caches", "/v1/cache-orders", "/v1/project-pairs", "/v1/ceph", "/v1/backlog", "/v1/policy", "/v1/space"]
NO_LISTS = re.compile("|".join((
    r"/(versions|health|healthcheck|ui|identity|identity/v3|v2/(info|schemas)/.*)/?", r"/(ui|health)/.*",  # the same for everybody
    r"/v2/images/\{\}/(file|locations)|/v2/cache/nodes/\{\}|/v1/(images|backup/images|uploads|downloads|links|hosts)/\{\}/.*|/v1/(openrc|admin-endpoint|backup|reset)",  # one item
    r"/v1/(cache-orders|ceph/images|merge-bases|mirror/deletions|mirror/images)/\{\}",  # one item
    r"/v1/keystone/registrations",  # only for administrators, and about no project
    r"/v1/project-names",  # only with an external Keystone: test_ui_keystone.py
    V3 + r"/auth/(tokens|domains|system|catalog)",  # where the caller may log in
    V3 + r"/(roles/\{\}/implies|role_inferences)",  # built in
    V3 + r"/(OS-.*|groups.*|credentials.*|policies|limits|registered_limits|users/\{\}/(groups|credentials/OS-EC2))",  # always empty
)))

OPEN = "".join(f'"{name}": "@"\n' for name in ("tasks_api_access", "cache_list", "get_images"))
POLICIES = {
    "no rules": "",
    "a property hides images": OPEN + '''"secret": "'yes':%(classified)s"\n"get_image": "not rule:secret"\n''',
    "only administrators get images": OPEN + '"get_image": "role:admin"\n"get_members": "@"\n',
    "nobody gets a member or a namespace": OPEN + '"get_member": "!"\n"get_metadef": "!"\n"modify_metadef": "!"\n',
}
PROPERTIES = "".join(f"[{names}]\ncreate = @\nread = {who}\nupdate = @\ndelete = @\n" for names, who in ((f"^{SECRET}", "admin"), (".*", "@")))
CALLERS = ("admin", "member", "reader", "other", "accepted", "service", "domain-admin")


def check_complete(results):
    paths = [path.split("?")[0] for path in [row[0] for row in LISTS] + SUMMARIES]
    known = {re.sub(r"\{\w+\}|default|host1", "{}", path) for path in paths}
    missing = []
    for source in glob.glob(os.path.join(lib.ROOT, "src", "api", "**", "*.c"), recursive=True):
        with open(source, encoding="utf-8") as f:
            for method, prefix, path in rights_tables.ROUTE.findall(f.read()):
                path = rights_tables.PREFIXES.get(prefix, "") + path
                if method == "GET" and path not in known and path.removesuffix("/{}") not in known and not NO_LISTS.fullmatch(path):
                    missing.append(path)
    results.check("each route that reads is known here", not missing, ", ".join(missing))


# ---- what there is to hide ---------------------------------------------------------------------------

class Stock:
    """Images of project alpha with all that can hang on them, and entries of the other lists."""

    def __init__(self, world, url):
        self.world, self.names, self.deleted = world, {}, {}
        self.socket = world.cluster.host("host1")["admin_socket"]
        for classified in ("yes", "no"):
            self.image(f"shared-{classified}", classified, "shared")
            self.image(f"public-{classified}", classified, "public")
            gone = self.image(f"deleted-{classified}", classified, "private")
            world.ask("member", "DELETE", IMAGE.format(gone))
            self.deleted[gone] = classified
            queued = self.create(f"queued-{classified}", classified)
            world.ask("member", "POST", "/v1/uploads", {"image": queued, "size": 10})
            self.refused_upload(classified)
        world.patch(self.image("given-away", "no", "private"), owner=world.words["beta"])
        for classified in ("yes", "no"):
            world.ask("admin", "PUT", f"/v1/mirror/images/{self.create(f'mirrored-{classified}', classified)}",
                      {"cluster": "c", "generation": "", "from": "elsewhere", "adopt": True})
        self.namespaces = [self.namespace("private"), self.namespace("public")]
        self.identities()
        self.plain = next(image for image, name in self.names.items() if name == "shared-no")
        self.edit({SECRET: "x_secret_other"})
        self.edit({SECRET: "x_secret_value", "min_ram": 5})
        self.edit({"os_distro": "debian"})
        self.failed_tasks(url)

    def create(self, name, classified):
        image = self.world.ask("member", "POST", "/v2/images", {
            "name": name, "disk_format": "raw", "container_format": "bare", "classified": classified, SECRET: "x_secret_value"})["id"]
        self.names[image] = name
        return image

    def image(self, name, classified, visibility):
        ask, image = self.world.ask, self.create(name, classified)
        path = IMAGE.format(image)
        ask("member", "PUT", path + "/stage", name.encode(), rights_world.OCTETS)
        ask("member", "POST", path + "/import", {"method": {"name": "glance-direct"}})
        assert lib.wait_until(lambda: ask("member", "GET", path)["status"] == "active", 60)
        assert caches.local(self.socket, "PUT", f"/v1/ceph/entries/{image}", {"version": 0, "state": "failed", "error": "full"}).status == 200
        ask("admin", "PUT", f"/v2/cache/{image}")
        ask("admin", "POST", "/v1/cache-orders", {"image": image, "all": True})
        ask("admin", "PUT", f"/v1/images/{image}/origin",
            {"from": "elsewhere", "created_at": "2020-01-01T00:00:00Z", "updated_at": "2020-01-01T00:00:00Z"})
        if visibility == "shared":
            ask("member", "POST", path + "/members", {"member": self.world.words["accepted"]})
        else:
            self.world.patch(image, visibility=visibility)
        return image

    def refused_upload(self, classified):
        image = self.create(f"refused-{classified}", classified)
        self.world.patch(image, disk_format="qcow2")
        with lib.Client(self.world.cluster, "host1") as admin:
            assert admin.upload(image, lib.Noise(1, 8192)).status == 415

    def edit(self, fields):
        self.world.ask("admin", "PATCH", IMAGE.format(self.plain), [{"op": "add", "path": f"/{k}", "value": v} for k, v in fields.items()],
                       rights_world.V21)

    def namespace(self, visibility):
        self.world.ask("admin", "POST", NS, {
            "namespace": visibility, "visibility": visibility, "objects": [{"name": "o"}], "tags": [{"name": "t"}],
            "properties": {"p": {"title": "p", "type": "string"}}, "resource_type_associations": [{"name": "OS::Glance::Image"}]})
        return visibility

    def identities(self):
        """Among them is a user of another domain with a role on a project of this one."""
        directory = self.world.directory
        directory.must("PUT", f"/projects/{self.world.words['alpha']}/tags/t")
        self.world.ask("member", "POST", f"{V3}/users/{directory.users['member']}/application_credentials", {"application_credential": {
            "name": "c", "access_rules": [{"service": "image", "method": "GET", "path": "/v2/images"}]}})
        domain = directory.must("POST", "/domains", {"domain": {"name": "far"}})["domain"]["id"]
        directory.users["stranger"] = directory.must("POST", "/users", {"user": {"name": "stranger", "domain_id": domain}})["user"]["id"]
        for where in ("alpha", "domain", "system"):
            directory.must("PUT", directory.grant_path("stranger", "reader", where))

    def failed_tasks(self, url):
        """An administrator imports into alpha's project, and alpha does so with a property that it may not read."""
        self.world.ask("admin", "POST", IMAGE.format(self.create("not-fetched", "no")) + "/import", {"method": {"name": "web-download", "uri": url}})
        task = self.world.ask("member", "POST", "/v2/tasks", {"type": "import", "input": {
            "import_from": url, "import_from_format": "raw", "image_properties": {"name": "by-task", SECRET: "x_secret_value"}}})
        self.names[task["image_id"]] = "by-task"


# ---- asking ------------------------------------------------------------------------------------------

class Asker:
    def __init__(self, wire, world, stock, name):
        self.wire, self.world, self.stock, self.name, self.answers = wire, world, stock, name, {}

    def get(self, path):
        """(status, JSON or text)"""
        if path not in self.answers:
            self.answers[path] = self.wire.call("GET", path, token=self.world.callers[self.name].token)[::2]
        return self.answers[path]

    def requests(self, pattern):
        """The words that each request of the pattern is filled in with."""
        each = {"image": self.stock.names, "ns": self.stock.namespaces, "user": [self.world.directory.users[u] for u in ("member", "stranger")]}
        word = next((w for w in each if f"{{{w}}}" in pattern), None)
        common = {**self.world.words, "images": ",".join(self.stock.names)}
        return [{**common, word: value} for value in each[word]] if word else [common]

    def items(self, first, key):
        path, items = first, []
        while path and self.get(path)[0] == 200:
            page = self.get(path)[1]
            items += page[key]
            following = page.get("next") if "after=" not in first else None
            path = f"{first}&marker={following}" if isinstance(following, int) else following
        return items

    def wrong_items(self, counts):
        for pattern, key, singles in LISTS:
            for words in self.requests(pattern):
                for item in self.items(pattern.format(**words), key):
                    counts[pattern] = counts.get(pattern, 0) + 1
                    for single in (path.format(**words) for path in singles(item)):
                        if self.get(single)[0] not in (200, 204) and not any(image in single for image in self.stock.deleted):
                            yield f"{pattern} shows {self.name} an item for which {single} is {self.get(single)[0]}"

    def wrong_texts(self, policy):
        """Of all answers so far. A deleted image is hidden if it was while it existed."""
        for pattern in SUMMARIES:
            for words in self.requests(pattern):
                self.get(pattern.format(**words))
        names = self.stock.names
        hidden = [image for image in names if image not in self.stock.deleted and self.get(IMAGE.format(image))[0] != 200]
        twins = {names[image].replace("queued", "deleted") for image in hidden}
        hidden += [image for image in self.stock.deleted if names[image] in twins]
        words = hidden + [names[image] for image in hidden] + ([] if self.name == "admin" else ["x_secret_other", f'"{SECRET}"'])
        for path, (status, answer) in self.answers.items():
            # These requests name the image themselves, and have rules of their own.
            allowed = "/members" in path and (self.name == "admin" or "get_members" in POLICIES[policy])
            text = json.dumps(answer, default=repr)
            for word in words if status == 200 and not allowed else ():
                if word in text:
                    yield f"{re.sub('[0-9a-f-]{36}', 'ID', path)[:60]} shows {self.name} {names.get(word, word)}"


def check_shown(results, asker):
    """With "a property hides images", as project alpha."""
    events = asker.items("/v1/events?limit=25", "events")
    deleted = [e["object"]["name"] for e in events if e["kind"] == "image.deleted"]
    results.equal("a project sees that an image which it could see was deleted", deleted, ["deleted-no"])
    changes = [e["text"].split(": ")[1] for e in events if e["kind"] == "image.updated" and e["object"]["id"] == asker.stock.plain]
    results.equal("changes of hidden properties are no events for it", changes, ["properties.", "memory needed."])
    failures = {e["object"]["name"]: "404" in e["text"] for e in events if e["kind"] == "image.upload_failed"}
    results.equal("it sees why its own import failed, but not that of another project", failures, {"by-task": True, "not-fetched": False, "refused-no": False})
    results.equal("it sees its jobs", sorted(job["subject"] for job in asker.items("/v1/jobs?all=true", "jobs")), ["by-task", "public-no", "shared-no"])


class Empty(http.server.BaseHTTPRequestHandler):
    def do_GET(self):  # pylint: disable=invalid-name
        self.send_error(404)

    def log_message(self, *_):
        pass


def scenario(cluster, results, url):
    check_complete(results)
    folder = os.path.dirname(cluster.host("host1")["config_file"])

    def configure(policy):
        files = {"policy_file": policy, "property_protection_file": PROPERTIES}
        for setting, text in files.items():
            with open(os.path.join(folder, setting), "w", encoding="utf-8") as f:
                f.write(text)
        cluster.configure("host1", **{setting: os.path.join(folder, setting) if text else "" for setting, text in files.items()})

    configure(OPEN)
    cluster.tessera("host1", "config", "set", "delete_delay", "1d")
    world = rights_world.World(cluster, rights_tables.embedded(cluster), 1)
    stock, counts = Stock(world, url), {}
    assert lib.wait_until(lambda: sum(e["kind"] == "image.upload_failed" for e in world.ask("admin", "GET", "/v1/events")["events"]) == 4, 60)  # two imports, two uploads
    for policy, text in POLICIES.items():
        configure(text)
        wrong = []
        for name in CALLERS:
            with rights.Wire(world.ports["host1"]) as wire:
                asker = Asker(wire, world, stock, name)
                wrong += [*asker.wrong_items(counts), *asker.wrong_texts(policy)]
                if name == "member" and "classified" in text:
                    check_shown(results, asker)
        kinds = {" ".join(line.split()[:3]): line for line in wrong}
        results.check(f"{policy}: each list hides what its items hide", not wrong, "".join(f"\n     {line}" for line in kinds.values()))
    empty = [pattern for pattern, _, _ in LISTS if pattern not in counts]
    results.equal("each list had items", empty, [])


def main():
    with http.server.HTTPServer(("127.0.0.1", 0), Empty) as source:
        threading.Thread(target=source.serve_forever, daemon=True).start()
        return lib.run_test("rights of lists", lambda c, r: scenario(c, r, f"http://127.0.0.1:{source.server_port}/image"), hosts=1, plain=True,
                            settings={"import_ports": source.server_port, "import_addresses_allowed": "127.0.0.1",
                                      "ceph_pool": "0f0f0f0f-0f0f-4f0f-8f0f-0f0f0f0f0f0f/images"})


if __name__ == "__main__":
    raise SystemExit(main())
