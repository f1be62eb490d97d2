"""A real Keystone with the catalog that Platform9 is reported to have, and with the limits of a large cloud: registering leaves no
endpoint with Glance and can be undone, and no project loses its limits."""
import contextlib
import os
import sqlite3
import subprocess
import types
import uuid

import lib
from lib import remedy
from lib.real_keystone import REGION, RealKeystone

LONG_ONLY = True
PROJECTS = 800
RESOURCES = ["image_size_total", "image_stage_total", "image_count_total", "image_count_uploading"]
GLANCE = {("image", "glance"): [("public", "https://pcd.invalid/glance/"), ("internal", "http://glance-api.invalid:9292/"),
                                ("admin", "https://library1.invalid:9494")],
          ("image-cluster", "glance-cluster"): [("admin", f"https://library{n}.invalid:9494") for n in (1, 2)]}


def make_catalog(keystone):
    """Returns the id of the image service."""
    ids = []
    for (kind, name), endpoints in GLANCE.items():
        ids.append(keystone.ensure("services", "service", name, type=kind)["id"])
        for interface, url in endpoints:
            keystone.call("POST", "/v3/endpoints", {"endpoint": {"service_id": ids[-1], "region_id": REGION, "interface": interface, "url": url}})
    return ids[0]


def make_limits(keystone, service):
    """Returns {project: its limits}. They go straight into the database, because the API needs minutes for so many."""
    keystone.call("POST", "/v3/registered_limits", {"registered_limits": [
        {"service_id": service, "resource_name": name, "default_limit": 5000} for name in RESOURCES]})
    limits = {uuid.uuid4().hex: dict.fromkeys(RESOURCES, n + 1) for n in range(PROJECTS)}
    with contextlib.closing(sqlite3.connect(os.path.join(keystone.dir, "keystone.db"))) as database, database:
        registered = dict(database.execute("SELECT resource_name, id FROM registered_limit"))
        database.executemany('INSERT INTO "limit" (id, project_id, resource_limit, registered_limit_id) VALUES (?, ?, ?, ?)', [
            (uuid.uuid4().hex, project, number, registered[name]) for project, own in limits.items() for name, number in own.items()])
    return limits


def catalog(keystone):
    """Keystone cannot remove a description, so an empty one counts as none."""
    return {entry["id"]: {"description": "", **entry} for kind in ("services", "endpoints") for entry in keystone.call("GET", f"/v3/{kind}")[2][kind]}


def urls_for_clients(keystone):
    services = keystone.call("GET", "/v3/auth/catalog")[2]["catalog"]
    return {e["url"] for service in services if service["type"].startswith("image") for e in service["endpoints"]}


def warnings(cluster):
    return " ".join(w["text"] for w in (cluster.status("host1") or {}).get("warnings", []))


def restart(cluster, **settings):
    """A host that begins to lead asks Keystone at once."""
    cluster.verb("down")
    cluster.verb("up", *(f"--set={key}={value}" for key, value in settings.items()))
    cluster.await_ready()


def test_register(cluster, keystone, results):
    before = catalog(keystone)
    cluster.tessera("host1", "keystone", "register")
    results.equal("both services lead to Tessera alone", urls_for_clients(keystone), {cluster.host("host1")["api_url"]})
    results.equal("a second run changes nothing", cluster.tessera("host1", "keystone", "register")["done"], [])
    cluster.tessera("host1", "keystone", "register", "--public-url", "https://images.invalid")
    results.equal("the way back takes no URL", cluster.tessera("host1", "keystone", "register", "--undo", "--admin-url", "https://a.invalid"), None)
    for run, count in (("the way back", 5), ("a second run of it", 0)):
        answer = cluster.tessera("host1", "keystone", "register", "--undo")
        results.equal(f"{run} makes {count} changes", answer and len(answer["done"]), count)
        results.check("the catalog is as it was", catalog(keystone) == before, str(urls_for_clients(keystone)))


def test_mistakes(cluster, keystone, results):
    def said(*words):
        return subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host("host1")["admin_socket"], *words],
                              capture_output=True, text=True, timeout=120, check=False).stderr

    typo = ("keystone", "register", "--region", REGION.lower())
    for run in ("first", "second"):
        text = said(*typo)
        results.check(f"the {run} run with a mistyped region warns", f"clients of region {REGION} still use https://pcd.invalid" in text, text)
    first, *rest = (said(*typo, "--undo") + said("keystone", "register", "--region", REGION)).splitlines()
    results.check("it first says that the control plane must reach Tessera", "the control plane must reach Tessera" in first, first)
    results.equal("the advice ends the warnings", rest, [])
    refusal = said("keystone", "register", "--region", "Nowhere", "--undo")
    login = keystone.environment("glance", "glance-secret", "service")
    shell = types.SimpleNamespace(type_remedy=lambda command: remedy.run(*command.split(), env=login))
    regions = remedy.follow(shell, results, "The names of regions are case-sensitive", refusal, "host1").stdout
    results.check("an undo in an unknown region leads to the right name", REGION in regions, regions)
    text = said("user", "list")
    results.check("`user list` refers to Keystone", "external Keystone manages" in text, text)


def test_stray(cluster, keystone, results):
    """Something points the hypervisors' endpoint back at Glance."""
    entries = catalog(keystone)
    ours = next(e for e in entries.values() if e["enabled"] and e.get("interface") == "admin" and entries[e["service_id"]]["type"] == "image-cluster")
    keystone.call("PATCH", f"/v3/endpoints/{ours['id']}", {"endpoint": {"url": "https://library1.invalid:9494"}})
    restart(cluster)
    lib.wait_for(lambda: "sends hypervisors" in warnings(cluster), 90, 0.5)
    remedy.follow(cluster, results, "sends hypervisors", warnings(cluster), "host1", only="tessera keystone register")
    results.equal("hypervisors come to Tessera again", urls_for_clients(keystone), {cluster.host("host1")["api_url"]})


def test_limits(cluster, keystone, limits, results):
    def missing():
        quotas = {q["project_id"]: q["own"] for q in cluster.tessera("host1", "quota", "show") or []}
        return sum(quotas.get(project) != own for project, own in limits.items())

    lib.wait_for(lambda: missing() == 0 or "not imported" in warnings(cluster), 300, 1)
    results.check(f"{PROJECTS} projects have their limits", missing() == 0, warnings(cluster))

    token, body = keystone.login("glance", "glance-secret", "service")
    made = keystone.call("POST", f"/v3/users/{body['user']['id']}/application_credentials",
                         {"application_credential": {"name": "tessera", "secret": "glance-secret"}}, token=token)[2]
    hidden = not keystone.call("GET", "/v3/limits", token=token, timeout=300)[2]["limits"]
    restart(cluster, keystone_username="", keystone_password_file="", keystone_application_credential_id=made["application_credential"]["id"],
            keystone_application_credential_secret_file=cluster.settings["keystone_password_file"])
    warned = lib.wait_until(lambda: "application credential" in warnings(cluster), 60, 0.5)
    results.equal("the status says that Keystone hides limits from an application credential", bool(warned), hidden)
    results.equal("and no project has lost its limits", missing(), 0)


def main():
    with RealKeystone() as keystone:
        keystone.call("PUT", f"/v3/system/users/{keystone.service_user()}/roles/{keystone.role('reader')}")
        limits = make_limits(keystone, make_catalog(keystone))

        def body(cluster, results):
            test_limits(cluster, keystone, limits, results)
            test_register(cluster, keystone, results)
            test_mistakes(cluster, keystone, results)
            test_stray(cluster, keystone, results)

        return lib.run_test("test_keystone_cloud", body, hosts=1, settings=keystone.settings(keystone_limits="yes", keystone_timeout_ms="60s"))


if __name__ == "__main__":
    raise SystemExit(main())
