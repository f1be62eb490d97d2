"""`image list` passes its filters on to the service, and selects what it would select from the whole library."""
import json
import subprocess
import time

import lib
from lib.tenants import PASSWORD, token_in_new_project
from lib.token_door import CountingDoor

NAMES = ["app", "App", "in:a,b", "a", "eq:app", "gt:1", 'in:"a', "a&b=c+d;e%41", "ubuntu:24.04", " app", "größe 💿"]
# Those after the first three look like parameters of the API, or are too long for a URL.
PROPERTIES = {"team": "in:web", "a b&c": "x=y", "empty": "", "limit": "1", "marker": "m", "sort": "s", "tag": "t",
              "size_min": "big", "member_status": "gone", "changes-since": "then", "long": "é" * 20000}


class Door(CountingDoor):
    """Counts the images that the service sends. Like Glance, it can refuse to list what a project was given."""
    sent, like_glance = 0, False

    def answer(self, method, path, body, headers):
        if self.like_glance and "visibility=offered" in path:
            return 400, {}, b"Invalid visibility value"
        reply = super().answer(method, path, body, headers)
        if path.startswith("/v2/images?") and reply[0] == 200:
            self.sent += len(json.loads(reply[2])["images"])
        return reply

    def listed(self, *options):
        self.sent = 0
        code, out, errors = self.run("image", "list", *options, "-o", "json")
        return sorted(image["name"] for image in json.loads(out)) if code == 0 else errors


def create(admin, name, token=None, **fields):
    return admin.call("POST", "/v2/images", {"name": name, **fields}, token=token).json()["id"]


def filters(admin, door, results):
    for name in NAMES:
        create(admin, name)
    create(admin, "marked", **PROPERTIES)
    create(admin, "nightly", image_type="backup")
    for name in NAMES:
        results.equal(f"--name {name} gets one image", (door.listed("--name", name), door.sent), ([name], 1))
    for key, value in PROPERTIES.items():
        results.equal(f"--property {key} finds its image", door.listed("--property", f"{key}={value}"), ["marked"])
    for options, names in ((("--property", "team=in:web"), ["marked"]), (("--kind", "backup"), ["nightly"]),
                           (("--older-than", "1h"), [])):
        results.equal(f"the service applies {options[0]}", (door.listed(*options), door.sent), (names, len(names)))
    time.sleep(1)
    results.equal("an age takes all that are old enough", len(door.listed("--older-than", "1s")), len(NAMES) + 2)
    results.equal("an age from before 1970 takes none", door.listed("--older-than", "36500d"), [])
    door.sent = 0
    code, out, errors = door.run("image", "delete", "--name", "in:a,b", "--dry-run")
    results.check("delete passes the name on too", code == 0 and "1 image" in out + errors and door.sent == 2, errors)


def listed_by(cluster, project, *options):
    login = cluster.environment("host1", OS_USERNAME=project, OS_PASSWORD=PASSWORD, OS_PROJECT_NAME=project)
    out = subprocess.run([f"{lib.BIN}/tessera", "image", "list", *options, "-o", "json"], env=login, check=True,
                         capture_output=True, timeout=60).stdout
    return sorted(image["name"] for image in json.loads(out))


def shared_with(cluster, admin, door, results):
    tokens = {name: token_in_new_project(admin.call, name) for name in ("web", "db", "partner")}
    ids = {project["name"]: project["id"] for project in admin.call("GET", "/identity/v3/projects").json()["projects"]}

    def share(name, owner, *members, **fields):
        image = create(admin, name, tokens[owner], **fields)
        for member in members:
            admin.call("POST", f"/v2/images/{image}/members", {"member": ids[member]}, token=tokens[owner])
        return image

    accepted = share("accepted", "web", "partner")
    admin.call("PUT", f"/v2/images/{accepted}/members/{ids['partner']}", {"status": "accepted"},
               token=tokens["partner"])
    share("pending", "web", "partner")
    share("earlier", "web", "partner", os_hidden=True)
    share("of-db", "db", "partner", "web")
    share("for-db", "web", "db")
    admin.patch(share("closed", "web", "partner"), [{"op": "replace", "path": "/visibility", "value": "private"}])
    given = ["accepted", "of-db", "pending"]
    results.equal("an administrator gets all shares", door.listed("--shared-with", "partner"), given)
    results.equal("without a call for each image", door.count(r"GET /v2/images/.*"), 0)
    said = door.run("image", "list", "--shared-with", "partner")[2]
    results.check("the list mentions hidden ones", "1 more image" in said, said)
    results.equal("--all has them", door.listed("--shared-with", "partner", "--all"), sorted([*given, "earlier"]))
    results.equal("a member does not learn the other members of an image",
                  listed_by(cluster, "web", "--shared-with", ids["partner"]), ["accepted", "pending"])
    results.equal("a project gets what it was given", listed_by(cluster, "partner", "--shared-with", "partner"), given)
    page = admin.call("GET", f"/v2/images?visibility=offered:{ids['partner']}").json()
    results.equal("the API takes accepted ones by default", [image["name"] for image in page["images"]], ["accepted"])
    results.equal("it refuses an empty project", admin.call("GET", "/v2/images?visibility=offered:").status, 400)
    results.equal("--public is refused", door.run("image", "list", "--shared-with", "partner", "--public")[0], 2)
    door.like_glance = True
    results.equal("a service without that filter gives the same list", door.listed("--shared-with", "partner"), given)


def body(cluster, results):
    with lib.Client(cluster, "host1") as admin, Door(cluster) as door:
        filters(admin, door, results)
        shared_with(cluster, admin, door, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("list_filters", body, hosts=1))
