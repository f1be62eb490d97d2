"""A host whose log lags in a healthy cluster gives the same answer as the others, or 503. It refuses nothing wrongly."""
import concurrent.futures
import contextlib
import json
import os

import lib
from lib import bent, machines

PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
DATA = {"Content-Type": "application/octet-stream"}


def login(user):
    return {"auth": {"identity": {"methods": ["password"], "password": {"user": {"name": user, "password": "secret-123", "domain": {"name": "Default"}}}},
                     "scope": {"project": {"name": "demo", "domain": {"name": "Default"}}}}}


def stored(client, name, **fields):
    image = client.create(name, **fields).json()["id"]
    assert client.upload(image, b"data" * 100).status == 204
    return f"/v2/images/{image}"


def new_user(admin, name):
    def only(kind, called):
        return admin.call("GET", f"/identity/v3/{kind}?name={called}").json()[kind][0]["id"]
    user = admin.call("POST", "/identity/v3/users", {"user": {"name": name, "password": "secret-123"}}).json()["user"]["id"]
    assert admin.call("PUT", f"/identity/v3/projects/{only('projects', 'demo')}/users/{user}/roles/{only('roles', 'member')}").status == 204
    return admin.call("POST", "/identity/v3/auth/tokens", login(name), token=False).headers["X-Subject-Token"]


def changes(cluster, admin, demo):
    """Makes host3 lag, changes things, and returns {what: (method, path, body, headers, token)}."""
    gone, off, hidden = stored(demo, "gone"), stored(demo, "off"), stored(admin, "hidden")
    token, revoked = (cluster.authenticate("host1", "demo")[0] for _ in range(2))
    admin.call("POST", f"{off}/actions/deactivate")
    cluster.settle()
    bent.bend(cluster, "host3", "sync", 20000)
    fresh, empty = stored(demo, "fresh"), "/v2/images/" + demo.create("empty").json()["id"]
    newcomer = new_user(admin, "newcomer")
    demo.call("DELETE", gone)
    admin.call("POST", f"{off}/actions/reactivate")
    admin.call("PATCH", hidden, json.dumps([{"op": "replace", "path": "/visibility", "value": "public"}]), PATCH)
    admin.call("DELETE", "/identity/v3/auth/tokens", None, {"X-Subject-Token": revoked})
    reads = {"a deleted image": gone, "a reactivated image": f"{off}/file", "a published image": hidden, "a new image": fresh, "its data": f"{fresh}/file",
             "its members": f"{fresh}/members", "its tasks": f"{fresh}/tasks", "a page behind it": "/v2/images?marker=" + os.path.basename(fresh)}
    return {**{what: ("GET", path, None, None, token) for what, path in reads.items()},
            "a new user's token": ("GET", "/v2/images", None, None, newcomer),
            "a new user's login": ("POST", "/identity/v3/auth/tokens", login("newcomer"), None, False),
            "a revoked token": ("GET", "/v2/images", None, None, revoked),
            "a change of a new image": ("PATCH", fresh, json.dumps([{"op": "add", "path": "/a", "value": "b"}]), PATCH, token),
            "a tag for a new image": ("PUT", f"{fresh}/tags/a", None, None, token),
            "an upload to a new image": ("PUT", f"{empty}/file", b"data", DATA, token)}


def hopeless(token):
    """Requests whose refusal no change can alter. Clients try a name as an id first, and need the 404."""
    reads = [*(f"/v2/images/debian{rest}" for rest in ("", "/file", "/members", "/members/x", "/tasks")), "/v2/tasks/x", "/v2/schemas/x",
             "/v2/images?marker=debian", "/v2/tasks?marker=x", "/v2/images?limit=x&marker=00000000-0000-4000-8000-000000000000",
             "/v1/images/debian/about", "/v1/images/debian/links", "/v1/uploads/x", "/v1/links/x/y", "/v1/downloads/x/y", "/ui/x/y",
             *(f"/identity/v3/{kind}/demo" for kind in ("users", "projects", "domains", "roles", "groups", "services", "endpoints"))]
    return [*(("GET", path, None, None, token) for path in reads),
            ("DELETE", "/v2/images/debian", None, None, token), ("PUT", "/v2/images/debian/file", b"data", DATA, token),
            ("PATCH", "/v2/images/debian", json.dumps([{"op": "replace", "path": "/status", "value": "active"}]), PATCH, token),
            ("POST", "/v2/images", {"status": "active"}, None, token), ("POST", "/v1/restore", None, None, token)]


def body(cluster, results):
    cluster.stop("host3")
    os.environ["LD_PRELOAD"] = bent.preloaded(cluster.dir)
    cluster.start("host3")
    del os.environ["LD_PRELOAD"]
    cluster.settle()

    def status(host, request):
        with lib.Client(cluster, host) as client:
            return client.call(*request, timeout=60).status
    refused = hopeless(cluster.authenticate("host1", "admin")[0])
    with lib.Client(cluster, "host1", "admin") as admin, lib.Client(cluster, "host1", "demo") as demo:
        requests = changes(cluster, admin, demo)
    with concurrent.futures.ThreadPoolExecutor(len(requests) + len(refused)) as pool:
        refusals = pool.map(lambda request: status("host3", request), refused)
        answers = dict(zip(requests, pool.map(lambda request: status("host3", request), requests.values())))
    bent.bend(cluster, "host3", "sync", 0)
    results.check("the host lags", 503 in answers.values(), answers)
    for request, refusal in zip(refused, refusals):
        results.equal(f"{request[0]} {request[1]} is refused as by any host", refusal, status("host1", request))
    for what, request in requests.items():
        right = 204 if request[3] is DATA else status("host1", request)
        results.check(f"{what} gets {right}, or must ask again", answers[what] in (right, 502, 503), answers[what])


def slow_newcomer(site, results):
    """It has the whole log long before it has applied it."""
    one, _ = site.cluster(2)
    for number in range(800):
        one.create(f"image{number}")
    three = site.machine()
    (three.dir / "bent-apply").write_text("200", encoding="utf-8")
    with contextlib.chdir(three.dir):
        three.start(LD_PRELOAD=bent.preloaded(site.dir))
    said = three.join(one)
    results.equal("after its join, a host's status has all hosts", sorted(three.hosts()), ["host1", "host2", "host3"])
    results.check("and the command's advice has counted them", "adds safety, but no room" in said, said)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("lagging_host", body, hosts=3) | machines.run("lagging_host, joining", slow_newcomer))
