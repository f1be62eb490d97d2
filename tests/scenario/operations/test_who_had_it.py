"""An operator finds out who changed an image and who fetched it, as reference/events.md says."""
import json
import pathlib
import re
import subprocess

import lib
from lib import caches
from lib.cache_steps import upload
from lib.mirrors import Mirror
from lib.rights_tables import PREFIXES, ROUTE
from lib.tenants import PASSWORD, token_in_new_project

DATA = bytes(lib.Noise(1, 20_000))  # compression leaves it as it is
V3 = "/identity/v3"


def host_log(cluster):
    return pathlib.Path(cluster.host("host1")["log_file"]).read_text(encoding="utf-8", errors="replace")


def lines_of(log, image):
    return [line for line in log.splitlines() if " access " in line and f" image={image}" in line]


def logged(read, client, image):
    """A server has one queue for its lines, so that of a refused upload shows that all earlier ones are there."""
    last = client.call("PUT", f"/v2/images/{image}/file", b"").headers["x-openstack-request-id"]
    lib.wait_for(lambda: last in read(), 30)
    return lines_of(read(), image)


def routes():
    for source in sorted(pathlib.Path(lib.ROOT, "src", "api").rglob("*.c")):
        for method, prefix, path in ROUTE.findall(source.read_text(encoding="utf-8")):
            if path or prefix:
                yield method, PREFIXES.get(prefix, "") + path


def path_for(admin, pattern, image):
    if pattern.startswith("/v1/links/"):
        return admin.call("POST", f"/v1/images/{image}/links", {}).json()["path"]
    if pattern.startswith("/v1/downloads/"):
        return admin.call("POST", f"/v1/images/{image}/ticket").json()["url"]
    return re.sub(r"\{\*?\}", image, pattern)


def each_route(cluster, admin, results):
    """Every route that takes an argument is asked with an image's id. If the reply has that image's bytes, the log has
    one line for it."""
    giving = set()
    for method, pattern in routes():
        if "{" not in pattern or method not in ("GET", "POST"):
            continue
        image = upload(admin, DATA)
        path = path_for(admin, pattern, image)
        asked = [admin.call(method, path, headers=headers) for headers in ({}, {"Range": "bytes=100-9999"})]
        given = [reply.headers["x-openstack-request-id"] for reply in asked if DATA[1000:1100] in reply.data]
        if given:
            giving.add(pattern)
            found = [re.search(r" request=(\S+)", line)[1] for line in logged(lambda: host_log(cluster), admin, image)]
            results.equal(f"{method} {pattern} has a line for each request", found, given)
    results.check("the walk has met the known routes", giving >= {
        "/v2/images/{}/file", "/v1/images/{}/compressed", "/v1/backup/images/{}/data", "/v1/links/{}/{}",
        "/v1/downloads/{}/{}"}, str(giving))


def link_and_copy(cluster, admin, results):
    image = upload(admin, DATA, visibility="private")
    link = admin.call("POST", f"/v1/images/{image}/links", {}).json()
    admin.call("GET", link["path"], token=False)
    copy = admin.create("copy").json()["id"]
    method = {"method": {"name": "web-download", "uri": f"tessera:///{image}"}}
    demo = cluster.token("host1", "demo")
    own = admin.call("POST", "/v2/images", {"disk_format": "raw", "container_format": "bare"}, token=demo).json()["id"]
    admin.call("POST", f"/v2/images/{own}/import", method, token=demo)
    admin.call("GET", f"/v2/images/{image}/file", token=demo)
    admin.call("POST", f"/v2/images/{copy}/import", method)
    lines = logged(lambda: host_log(cluster), admin, image)
    results.equal("those who were refused have not had the image", len(lines), 2)
    results.check("a link's line has the link and its maker, and no user", all(field in lines[0] for field in (
        ' user=- user_name="" ', f" link={link['id']} ", ' link_maker_name="admin"')), lines[0])
    results.check("its secret is nowhere", link["path"].split("/")[3][-20:] not in host_log(cluster))
    results.check("a copy's line leads to the copy", copy in lines[1] and 'user_name="admin"' in lines[1], lines[1])


def without_a_download(cluster, admin, results):
    image, queued, staged, copy = upload(admin, DATA), *(admin.create(name).json()["id"] for name in "qsc")
    statuses = [admin.call("HEAD", f"/v2/images/{image}/file").status,
                admin.call("GET", f"/v2/images/{queued}/file").status]
    admin.call("PUT", f"/v2/images/{staged}/stage", DATA, headers={"Content-Type": "application/octet-stream"})
    admin.call("POST", f"/v2/images/{copy}/import", {"method": {"name": "glance-direct", "staged_image": staged}})
    results.equal("a reply without data gives nobody an image",
                  (statuses, logged(lambda: host_log(cluster), admin, image), lines_of(host_log(cluster), queued)),
                  ([200, 204], [], []))
    results.equal("an import of another image's staged data is a copy",
                  [copy in line for line in lines_of(host_log(cluster), staged)], [True])


def commands(cluster, admin, results):
    for seed, words in enumerate((("image", "export", "IMAGE", f"{cluster.dir}/export"),
                                  ("image", "download", "IMAGE", "--file", f"{cluster.dir}/disk"),
                                  ("backup", "create", f"{cluster.dir}/backups", "--data", "--init")), 10):
        image = upload(admin, bytes(lib.Noise(seed, 20_000)))
        done = cluster.run_tessera("host1", *(image if word == "IMAGE" else word for word in words), timeout=120)
        results.check(f"{words[0]} {words[1]} is found by the image's id",
                      done.returncode == 0 and logged(lambda: host_log(cluster), admin, image), done.stderr)


def through_a_cache(cluster, admin, results):
    image, warmed = upload(admin, DATA), upload(admin, bytes(lib.Noise(2, 20_000)))
    with caches.Cache(cluster, "cache1") as cache, cache.client() as nova:
        nova.download(image, headers={"X-OpenStack-Request-ID": "req-boot"})
        lines = logged(cache.log, nova, image)
        results.check("a cache logs its download", len(lines) == 1 and 'user_name="admin"' in lines[0], str(lines))
        lines = logged(lambda: host_log(cluster), admin, image)
        results.check("the host logs the grant, and no chunks", len(lines) == 1 and all(field in lines[0] for field in (
            'user_name="admin"', "request=req-boot ", "method=GRANT", 'cache="cache1"')), str(lines))
        admin.call("POST", "/v1/cache-orders", {"image": warmed, "all": True})
        results.check("it logs a grant for warming", lib.wait_until(lambda: lines_of(host_log(cluster), warmed), 60))
        for pattern in ("/v1/links/{}/{}", "/v1/downloads/{}/{}", "/v1/backup/images/{}/data", "/v2/images/{}/fil%65"):
            linked = upload(admin, DATA)
            reply = nova.call("GET", path_for(admin, pattern, linked))
            results.equal(f"a cache logs the image of {pattern}",
                          (reply.data == DATA, len(logged(cache.log, nova, linked))), (True, 1))


def mirrored(cluster, admin, results):
    """The second image has the data of the first, so the mirror reads only its manifest."""
    images = [upload(admin, bytes(lib.Noise(3, 20_000)), tags=["mirrored"]) for _ in range(2)]
    with lib.Cluster(1) as second:
        done = Mirror(cluster, second, cluster.host("host1")["api_url"]).run("--tag", "mirrored")
    found = [bool(logged(lambda: host_log(cluster), admin, image)) for image in images]
    results.check("a mirror is found by the id of each image", found == [True, True], f"{found} {done}")


def during_an_outage(cluster, admin, results):
    image = upload(admin, DATA, visibility="private")
    with caches.Cache(cluster, "cache2", cache_wait_ms="1s") as cache, cache.client() as nova:
        nova.download(image)
        cluster.kill("host1")
        nova.download(image)
        lib.wait_for(lambda: len(lines_of(cache.log(), image)) == 2, 30)
        line = lines_of(cache.log(), image)[1]
        results.check("a cache that reaches no host still logs the user", 'user_name="admin"' in line, line)


def typed(cluster, *words, user="admin"):
    login = {} if user == "admin" else {"OS_USERNAME": user, "OS_PASSWORD": PASSWORD, "OS_PROJECT_NAME": user}
    return subprocess.run([f"{lib.BIN}/tessera", "event", "list", *words], env=cluster.environment("host1", **login),
                          capture_output=True, text=True, timeout=60, check=False)


def events(cluster, image, user="admin"):
    return json.loads(typed(cluster, "--image", image, "-o", "json", user=user).stdout or "[]")


def twin_of(admin, name, project):
    """The token of a user of that name in another domain."""
    domain = admin.call("POST", f"{V3}/domains", {"domain": {"name": "partners"}}).json()["domain"]["id"]
    user = {"name": name, "domain_id": domain, "password": PASSWORD}
    user = {"id": admin.call("POST", f"{V3}/users", {"user": user}).json()["user"]["id"], "password": PASSWORD}
    role = admin.call("GET", f"{V3}/roles?name=member").json()["roles"][0]["id"]
    admin.call("PUT", f"{V3}/projects/{project}/users/{user['id']}/roles/{role}")
    login = {"identity": {"methods": ["password"], "password": {"user": user}}, "scope": {"project": {"id": project}}}
    return admin.call("POST", f"{V3}/auth/tokens", {"auth": login}).headers["X-Subject-Token"]


def changes(cluster, admin, results):
    giver, _ = (token_in_new_project(admin.call, name) for name in ("giver", "heir"))
    ids = {project["name"]: project["id"] for project in admin.call("GET", f"{V3}/projects").json()["projects"]}
    image = admin.call("POST", "/v2/images", {"name": "draft", "key": "s3cret"}, token=giver).json()["id"]
    admin.call("PUT", f"/v2/images/{image}/tags/t", token=twin_of(admin, "giver", ids["giver"]))
    admin.patch(image, [{"op": "replace", "path": f"/{field}", "value": value} for field, value in (
        ("name", "app"), ("visibility", "private"), ("owner", ids["heir"]), ("key", "s3cret2"))])
    admin.create("unrelated")
    lib.wait_for(lambda: len(events(cluster, "app")) == 3, 30)
    told = events(cluster, "app")
    results.equal("users of one name differ", [e["actor"] for e in told], ["giver", "giver@partners", "admin"])
    results.equal("a change has its old and new values", (told[2]["old"], told[2]["new"]), (
        {"name": "draft", "visibility": "shared", "owner": ids["giver"], "owner_name": "giver"},
        {"name": "app", "visibility": "private", "owner": ids["heir"], "owner_name": "heir"}))
    results.check("but none of a property", "s3cret" not in json.dumps(told))
    results.check("its text has no former owner", "giver" not in told[2]["text"], told[2]["text"])
    heirs = json.dumps(events(cluster, "app", "heir"))
    results.check("the new owner does not learn the former one",
                  "private" in heirs and "giver" not in heirs and ids["giver"] not in heirs, heirs)
    results.check("nor the name that the image had there", "draft" not in heirs, heirs)
    results.equal("the former owner sees nothing any more", events(cluster, image, "giver"), [])
    cluster.run_tessera("host1", "image", "delete", image, "--yes")
    cluster.run_tessera("host1", "image", "purge", image, "--yes")
    lib.wait_for(lambda: len(events(cluster, image)) > 3, 30)
    for word in (image, "app", "draft", image[-8:]):
        shown = " ".join(typed(cluster, "--image", word).stdout.split())
        results.check(f"{word} finds the deleted image", "unrelated" not in shown and all(text in shown for text in (
            "giver@partners Image", 'Its former owner was giver. Its former name was "draft".',
            'host1 Image "app" was deleted.')), shown)
    second = admin.create("app").json()["id"]
    admin.delete(second)
    lib.wait_for(lambda: events(cluster, second), 30)
    refused = typed(cluster, "--image", "app")
    results.check("a name that two have had needs an id",
                  refused.returncode == 3 and image in refused.stderr and second in refused.stderr, refused.stderr)
    results.equal("an unknown name is refused", typed(cluster, "--image", "never").returncode, 3)
    results.equal("the API wants an id", admin.call("GET", "/v1/events?image=app").status, 400)


def versions(cluster, admin, results):
    good, bad = (upload(admin, bytes(lib.Noise(seed, 20_000))) for seed in (20, 21))
    for image in (good, bad):
        admin.call("POST", f"/v1/images/{image}/replace?name=web")
    admin.call("POST", f"/v1/images/{bad}/rollback")

    def steps(image):
        return [e.get("version") for e in events(cluster, image) if e["kind"] == "image.updated"]

    lib.wait_for(lambda: len(steps(good)) >= 3, 30)
    results.equal("switches tell what they did to each version", (steps(good), steps(bad)),
                  (["published", "replaced", "restored"], ["published", "withdrawn"]))
    admin.delete(good)
    lib.wait_for(lambda: events(cluster, good)[-1]["kind"] == "image.deleted", 30)
    offered = [line for line in typed(cluster, "--image", "web").stderr.splitlines() if good in line]
    results.check("a hidden version does not hide that the listed one was deleted",
                  len(offered) == 1 and "was deleted" in offered[0], str(offered))


def namesake(cluster, admin, results):
    token = token_in_new_project(admin.call, "tenant")
    public = admin.call("POST", "/v2/images", {"name": "debian", "visibility": "public"}).json()["id"]
    own = admin.call("POST", "/v2/images", {"name": "debian"}, token=token).json()["id"]
    admin.call("DELETE", f"/v2/images/{own}", token=token)
    lib.wait_for(lambda: len(events(cluster, own)) == 2, 30)
    results.equal("a public image does not hide a project's deleted one of that name",
                  [e["object"]["id"] for e in events(cluster, "debian", "tenant")], [own, own])
    results.equal("an event tells that an image was public from the start",
                  [e["text"] for e in events(cluster, public)], ['Image "debian" was created. It is public.'])


def body(cluster, results):
    with lib.Client(cluster, "host1") as admin:
        for step in (changes, versions, namesake, link_and_copy, without_a_download, commands, mirrored,
                     through_a_cache, each_route, during_an_outage):
            step(cluster, admin, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("who_had_it", body, hosts=1))
