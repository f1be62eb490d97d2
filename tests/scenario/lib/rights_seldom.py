"""Callers that are seldom, for the table of rights: from another domain, with application credentials, or with a token that ended
by itself. Only the embedded Identity API has them here. How callers are asked: rights_world.py."""
import datetime
import re
import time

import lib
from lib import rights, rights_world

ELSEWHERE = "elsewhere"  # a domain, and a project in it
RULE, RULED = {"service": "image", "method": "GET", "path": "/v2/images/**"}, re.compile("/v2/images/.+")
LIFE = 20  # seconds that the credential of `ended` lives


class Ruled(rights_world.Caller):
    """Has a token whose access rules allow to read images, and to ask about tokens, which is always allowed."""

    def passes(self, row):
        return row.method == "GET" and bool(RULED.fullmatch(row.path) or row.path.endswith("/auth/tokens"))


class Strangers:
    """Users of another domain: a member of a project there, and its administrator."""

    def __init__(self, directory):
        self.directory = directory
        self.domain = directory.must("POST", "/domains", {"domain": {"name": ELSEWHERE}})["domain"]["id"]
        project = {"project": {"name": ELSEWHERE, "domain_id": self.domain}}
        self.project = directory.must("POST", "/projects", project)["project"]["id"]

    def make(self, name, role, kind, target):
        directory = self.directory
        user = directory.must("POST", "/users", {"user": {
            "name": name, "password": rights_world.PASSWORD, "domain_id": self.domain}})["user"]["id"]
        directory.must("PUT", f"/{kind}s/{target}/users/{user}/roles/{directory.roles[role]}")
        return directory.log_in({"methods": ["password"], "password": {"user": {"id": user, "password": rights_world.PASSWORD}}},
                                {kind: {"id": target}})

    def callers(self):
        boss = rights_world.Caller("foreign-admin", self.make("foreign-admin", "admin", "domain", self.domain), "admin", "domain")
        boss.facts.update(boss=False, foreign_boss=True)
        return [rights_world.Caller("foreign", self.make("foreign", "member", "project", self.project), "member", ELSEWHERE), boss]


def with_credential(directory, owner, name, **fields):
    """A token from a new application credential of a caller."""
    path = f"/users/{directory.users[owner.name]}/application_credentials"
    status, _, made = directory.call("POST", path, {"application_credential": {"name": name, **fields}}, owner.token, None)
    assert status == 201, f"credential of {owner.name}: {status} {made}"
    made = made["application_credential"]
    return directory.log_in({"methods": ["application_credential"],
                             "application_credential": {"id": made["id"], "secret": made["secret"]}})


def add(world):
    """Adds them to the callers of the world, and those who are refused most to the refused ones. Returns when one token has ended."""
    directory = world.directory
    owner = directory.make("creditor", "member", "alpha")
    expires = datetime.datetime.fromtimestamp(time.time() + LIFE, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%f")
    ended = rights_world.Caller("ended", with_credential(directory, owner, "short", expires_at=expires))
    callers = [rights_world.Caller("credential", with_credential(directory, owner, "plain"), "member", "alpha"),
               directory.make("domain-reader", "reader", "domain"), *Strangers(directory).callers()]
    world.callers.update({c.name: c for c in callers})
    ruled = Ruled("ruled", with_credential(directory, owner, "ruled", access_rules=[RULE]), "member", "alpha")
    world.refused += [ended, ruled]
    with rights.Wire(next(iter(world.ports.values()))) as wire:
        lib.wait_for(lambda: wire.call("GET", "/v2/images", token=ended.token)[0] == 401, 3 * LIFE)
