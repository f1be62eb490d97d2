"""Who asks, and about what, in the table of rights: callers of each kind, and images of each kind."""
import concurrent.futures
import dataclasses
import random

import lib
from lib import rights

PASSWORD = "rights-Passw0rd"
PROJECTS = ("ops", "alpha", "beta", "accepted", "pending", "rejected", "service")
VISIBILITIES, STATES = ("public", "community", "shared", "private"), ("queued", "uploading", "active", "deactivated")
V21 = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
OCTETS = {"Content-Type": "application/octet-stream"}

CALLERS = """
# name            role        where
admin             admin       ops
system-admin      admin       system
system-reader     reader      system
domain-admin      admin       domain
member            member      alpha
reader            reader      alpha
other             member      beta
other-reader      reader      beta
accepted          member      accepted
accepted-reader   reader      accepted
pending           member      pending
rejected          member      rejected
service           service     service
unscoped          -           -
"""
# Roles that only a Keystone has.
KEYSTONE_CALLERS = """
manager           manager     alpha
monitoring        monitoring  ops
"""


# ---- who asks ----------------------------------------------------------------------------------------

class Caller:
    """A token, and the facts about it that rights are written with. `project` is a name; None: the token has none."""

    def __init__(self, name, token, role=None, where=None):
        self.name, self.token, self.valid = name, token, role is not None
        project = where if where not in ("system", "domain", "-", None) else None
        ranks = ("reader", "member", "manager", "admin")
        rank = ranks.index(role) if project and role in ranks else -1
        self.facts = {
            "valid": self.valid, "project": project, "reader": rank >= 0, "writer": rank >= 1,
            "admin": role == "admin" and (project is not None or where == "system"), "service": project and role == "service",
            "monitor": role == "monitoring" or (where == "system" and role in ranks),
            "auditor": role == "reader" and where == "system", "boss": role == "admin" and where == "domain",
            "domain_reader": role == "reader" and where == "domain", "foreign_boss": False,
        }

    def passes(self, _row):
        """Whether the token may be used for such a request at all."""
        return True

    def end(self):
        """The token is good no more."""
        self.valid = self.facts["valid"] = False


class Directory:
    """Users, projects and tokens of an Identity API v3: Tessera's own, or Keystone's. `call(method, path, body, token, headers)`
    gives (status, headers, JSON)."""

    def __init__(self, call, admin_token):
        self.call, self.admin_token = call, admin_token
        self.roles = {r["name"]: r["id"] for r in self.must("GET", "/roles")["roles"]}
        self.projects = {p["name"]: p["id"] for p in self.must("GET", "/projects")["projects"]}
        for name in PROJECTS:
            if name not in self.projects:
                made = self.must("POST", "/projects", {"project": {"name": name, "domain_id": "default"}})
                self.projects[name] = made["project"]["id"]
        self.users = {}

    def must(self, method, path, body=None, headers=None):
        status, _, got = self.call(method, path, body, self.admin_token, headers)
        assert 200 <= status < 300, f"{method} {path}: {status} {got}"
        return got

    def grant_path(self, name, role, where):
        place = {"system": "/system", "domain": "/domains/default"}.get(where) or f"/projects/{self.projects[where]}"
        return f"{place}/users/{self.users[name]}/roles/{self.roles[role]}"

    def login_body(self, name, where):
        scope = {"system": {"system": {"all": True}}, "domain": {"domain": {"id": "default"}}, "-": None}
        scope = scope[where] if where in scope else {"project": {"id": self.projects[where]}}
        return {"auth": {"identity": {"methods": ["password"], "password": {
            "user": {"id": self.users[name], "password": PASSWORD}}}, **({"scope": scope} if scope else {})}}

    def make(self, name, role, where):
        """A new user with that role there, and a token of it."""
        self.users[name] = self.must("POST", "/users", {"user": {
            "name": f"rights-{name}", "password": PASSWORD, "domain_id": "default"}})["user"]["id"]
        if role != "-":
            self.must("PUT", self.grant_path(name, role, where))
        return Caller(name, self.log_in(**self.login_body(name, where)["auth"]), role, where)

    def log_in(self, identity, scope=None):
        """The new token."""
        status, headers, got = self.call("POST", "/auth/tokens", {"auth": {"identity": identity, **({"scope": scope} if scope else {})}},
                                         None, None)
        assert status == 201, f"login with {identity}: {status} {got}"
        return headers["X-Subject-Token"]

    def make_all(self, text):
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            return list(pool.map(lambda line: self.make(*line.split()), rights.lines_of(text)))

    def disable(self, caller):
        self.must("PATCH", f"/users/{self.users[caller.name]}", {"user": {"enabled": False}})
        caller.end()

    def revoke(self, caller):
        self.must("DELETE", "/auth/tokens", headers={"X-Subject-Token": caller.token})
        caller.end()

    def dismiss(self, caller, role, where):
        self.must("DELETE", self.grant_path(caller.name, role, where))
        caller.end()

    def make_refused(self):
        """Callers without a token, or with one that was good once."""
        disabled, revoked, dismissed = (self.make(name, "member", "alpha") for name in ("disabled", "revoked", "dismissed"))
        self.disable(disabled)
        self.revoke(revoked)
        self.dismiss(dismissed, "member", "alpha")
        return [Caller("nobody", None), Caller("garbage", "tsr1.nobody-issued-this"), disabled, revoked, dismissed]


# ---- the images --------------------------------------------------------------------------------------

@dataclasses.dataclass
class Image:
    """As it should be: whoever changes the image changes this too."""
    id: str
    name: str
    visibility: str
    status: str
    protected: bool
    owner: str | None  # a project's name
    tasks: int
    hidden: bool = False
    members: dict = dataclasses.field(default_factory=lambda: {p: p for p in ("accepted", "pending", "rejected")})

    def facts(self, caller):
        """What rights and answers are written with."""
        project = caller.facts["project"]
        return {
            **{kind: self.visibility == kind for kind in VISIBILITIES}, **{state: self.status == state for state in STATES},
            "own": self.owner is not None and self.owner == project, "owner": self.owner, "protected": self.protected,
            "data": self.status in ("active", "deactivated"), "tasks": self.tasks, "members": self.members,
            "hidden": self.hidden,
            "membership": self.members.get(project),
            "invited": self.visibility == "shared" and self.owner is not None and project in self.members,
        }


class World:
    """Callers and images of one cluster."""

    def __init__(self, cluster, directory, seed, more_callers=""):
        self.cluster, self.directory, self.random = cluster, directory, random.Random(seed)
        self.ports = {host["name"]: cluster.base + 300 + k for k, host in enumerate(cluster.hosts())}
        self.callers = {c.name: c for c in directory.make_all(CALLERS + more_callers)}
        self.refused = directory.make_refused()
        self.images, self.words = [], dict(directory.projects)

    def everybody(self):
        return [*self.callers.values(), *self.refused]

    def ask(self, who, method, path, body=None, headers=None, host=None):
        """A request that has to succeed, through any host."""
        with rights.Wire(self.ports[host or self.random.choice(list(self.ports))]) as wire:
            status, _, got = wire.call(method, path, body, self.callers[who].token, headers)
        assert 200 <= status < 300, f"{method} {path} by {who}: {status} {got}"
        return got

    def patch(self, image, host=None, **fields):
        self.ask("admin", "PATCH", f"/v2/images/{image}",
                 [{"op": "replace", "path": f"/{k}", "value": v} for k, v in fields.items()], V21, host)

    def make_image(self, visibility, status, protected=False, owned=True):
        """An image of project alpha, or of nobody, that was offered to three projects, one of which took it. Half of the data came
        by an import, which left a task. Half of the images of each visibility and state are hidden."""
        name = " ".join((visibility, status, "protected" if protected else "open", "of alpha" if owned else "of nobody"))
        formats = {} if status == "queued" else {"disk_format": "raw", "container_format": "bare"}
        hidden = protected == owned
        image = self.ask("member", "POST", "/v2/images", {"name": name, "tags": ["t"], "os_hidden": hidden, **formats})["id"]
        path, imported = f"/v2/images/{image}", status in ("active", "deactivated") and not protected
        if status != "queued":
            self.ask("member", "PUT", path + ("/stage" if status == "uploading" or imported else "/file"), b"0123456789", OCTETS)
        for project in ("accepted", "pending", "rejected"):
            self.ask("member", "POST", path + "/members", {"member": self.words[project]})
            if project != "pending":
                self.ask(project, "PUT", f"{path}/members/{self.words[project]}", {"status": project})
        if imported:
            self.ask("member", "POST", path + "/import", {"method": {"name": "glance-direct"}})
            assert lib.wait_until(lambda: self.ask("member", "GET", path)["status"] == "active", 60), f"{name}: no import"
        if status == "deactivated":
            self.ask("member", "POST", path + "/actions/deactivate")
        self.patch(image, visibility=visibility, protected=protected, **({} if owned else {"owner": None}))
        return Image(image, name, visibility, status, protected, "alpha" if owned else None, int(imported), hidden)

    def make_images(self, kinds):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.images = list(pool.map(lambda kind: self.make_image(*kind), kinds))
        self.words["taken"] = self.images[0].id
        if not any(image.tasks and image.owner for image in self.images):  # a task is hidden together with its image
            self.images.append(self.make_image("private", "active"))
        imported = next(image for image in self.images if image.tasks and image.owner)
        self.words["task"] = self.ask("admin", "GET", f"/v2/images/{imported.id}/tasks")["tasks"][0]["id"]
