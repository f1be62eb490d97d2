"""A holder of the role admin whom `context_is_admin` excludes is a tenant everywhere, and a mirror or migration with such a login stops."""
import os
import pathlib
import subprocess

import lib
from lib import migration, mirrors
from lib.fake_keystone import FakeKeystone, token_body
from lib.link_calls import V3, Links, account


def narrow(cluster, rule):
    policy = pathlib.Path(cluster.dir, "policy.yaml")
    policy.write_text(f'"context_is_admin": "{rule}"\n', encoding="utf-8")
    cluster.configure("host1", policy_file=policy)


def statuses(api, token, image):
    paths = (f"/v2/images/{image}/file", "/v1/status", "/v1/origins", "/v2/tasks")
    return {path: api.call(token, "GET", path).status for path in paths}


def check_tenant(api, results, who, token, image):
    results.equal(f"{who} gets no private image and no route of administrators", list(statuses(api, token, image).values()), [404, 403, 403, 403])
    results.equal(f"{who} lists no other project's image", api.ok(token, "GET", "/v2/images?visibility=all")["images"], [])
    results.equal(f"{who} is told so", api.ok(token, "GET", "/v1/rights")["admin"], False)
    results.check(f"{who} learns the cause", b"context_is_admin" in api.call(token, "GET", "/v1/status").data)


def check_admin(api, results, who, token, image):
    results.equal(f"{who} administers", set(statuses(api, token, image).values()), {200})
    results.equal(f"{who} is told so", api.ok(token, "GET", "/v1/rights")["admin"], True)


def system_token(api, cluster):
    auth = {"identity": {"methods": ["token"], "token": {"id": cluster.token("host1")}}, "scope": {"system": {"all": True}}}
    return api.call(False, "POST", V3 + "/auth/tokens", {"auth": auth}).headers["X-Subject-Token"]


def embedded(cluster, results):
    api, (admin, about) = Links(cluster, results), cluster.authenticate("host1")
    image = api.image(cluster.token("host1", "demo"))
    shop = api.ok(admin, "POST", V3 + "/projects", {"project": {"name": "shop"}})["project"]["id"]
    boss, system = account(api, admin, "boss", shop, "admin"), system_token(api, cluster)
    check_admin(api, results, "without the rule, a tenant's admin", boss, image)
    link = api.make(boss, image)
    narrow(cluster, f"role:admin and project_id:{about['project']['id']}")
    check_admin(api, results, "whoever passes the rule", admin, image)
    check_tenant(api, results, "the tenant's admin", boss, image)
    api.dead("its maker is no administrator any more", link)
    api.works("to the image of the tenant's own project", api.make(boss, api.image(boss)))
    reset = "PATCH", f"{V3}/users/{about['user']['id']}", {"user": {"password": "taken-over"}}
    for who, token in (("the tenant's admin", boss), ("an excluded admin of the system", system)):
        results.equal(f"{who} resets no password", api.call(token, *reset).status, 403)
        results.equal(f"{who} makes no user", api.call(token, "POST", V3 + "/users", {"user": {"name": "eve"}}).status, 403)
    results.equal("the tenant's admin lists no users", api.call(boss, "GET", V3 + "/users").status, 403)
    narrow(cluster, "!")
    results.check("the local socket stays open", cluster.tessera("host1", "image", "show", image))


def unknown_key(cluster, results):
    narrow(cluster, "role:admin and is_admin_project:True")
    done = subprocess.run([os.path.join(lib.BIN, "tesserad"), "--check-config", cluster.host("host1")["config_file"]], capture_output=True, text=True, check=False)
    results.equal("--check-config refuses a key that callers lack", done.returncode, 78)
    results.check("and names it", "context_is_admin uses is_admin_project" in done.stderr, done.stderr)


def copies(source, results):
    narrow(source, "role:admin")
    with lib.Cluster(1) as mirrored, lib.Cluster(1) as migrated:
        mirror = mirrors.Mirror(source, mirrored, source.host("host1")["api_url"])
        clouds = migration.clouds(migrated.dir, old=source.environment("host1"))
        results.equal("a mirror runs while its login passes", mirror.run()[0], 0)
        before = mirrored.tessera("host1", "image", "list")
        narrow(source, "role:admin and project_id:another")
        for what, (code, _, said) in (("mirror", mirror.run()), ("migration", migration.migrate(migrated, clouds, "--yes"))):
            results.check(f"a {what} whose login is excluded stops, and says why", code != 0 and "only some images" in said, f"{code} {said}")
        results.check("the mirror's copies stay as they were", before and mirrored.tessera("host1", "image", "list") == before)
        results.equal("the migration has copied nothing", migrated.tessera("host1", "image", "list"), [])


def external(folder, results):
    secret = pathlib.Path(folder, "secret")
    secret.touch(0o600)
    secret.write_text("secret\n", encoding="ascii")
    with FakeKeystone() as keystone:
        keystone.tokens.update({name: token_body(name, roles) for name, roles in (
            ("web", ("member", "reader")), ("shop", ("admin", "member", "reader")),
            ("ops", ("admin", "cloud_admin", "member", "reader")), ("half", ("cloud_admin", "member", "reader")))})
        with lib.Cluster(1, {"identity": "keystone", "keystone_url": keystone.url, "keystone_username": "tessera", "keystone_password_file": secret}) as cluster:
            narrow(cluster, "role:cloud_admin")
            api = Links(cluster, results)
            image = api.image("web")
            check_admin(api, results, "with Keystone, a holder of both roles", "ops", image)
            check_tenant(api, results, "with Keystone, a tenant's admin", "shop", image)
            results.equal("the rule alone makes no administrator", api.call("half", "GET", f"/v2/images/{image}").status, 404)


def body(cluster, results):
    embedded(cluster, results)
    unknown_key(cluster, results)
    copies(cluster, results)
    external(cluster.dir, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("administrators", body, hosts=1))
