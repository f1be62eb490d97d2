"""A real Glance and Tessera get the same policy files, tokens and requests. No tenant can do anything here to another project's image
that Glance refuses, apart from a curator whom a rule names. Users of older clouds work with their own images in both."""
import contextlib
import http.client
import http.server
import json
import pathlib
import tempfile
import urllib.parse

import lib
from lib import file_server, real_glance, real_keystone

LONG_ONLY = True
CHANGES = ("modify_image delete_image upload_image communitize_image deactivate reactivate add_member delete_member modify_member "
           "set_image_location delete_image_location").split()
READS = "add_image get_image get_images download_image get_member get_members get_image_location".split()
SERVICES = ["add_image_location", "fetch_image_location"]
STOCK = {**dict.fromkeys(CHANGES + READS + ["default"], ""), "publicize_image": "role:admin"}
OWNER = "(role:member and project_id:%(project_id)s)"
FILES = {
    "none": {},
    "stock until Train": STOCK,
    "all empty": {**STOCK, "publicize_image": "", **dict.fromkeys(SERVICES, "")},
    "by role": {**STOCK, **dict.fromkeys(CHANGES + SERVICES, "role:admin or role:member or role:_member_")},
    "by the image": {**STOCK, "default": "role:admin or False:%(protected)s or project_id:%(member_id)s", **dict.fromkeys(CHANGES, "rule:default")},
    "curator": {**STOCK, **dict.fromkeys(CHANGES, f"role:admin or role:curator or {OWNER}"), "modify_member": ""},
}
TENANTS = {"member": ["member"], "reader": ["reader"], "old": ["_member_"], "curator": ["member", "curator"]}
DATA = bytes(lib.Noise(1, 4096))
PASSWORD = "only-for-this-test"


class Disk(http.server.BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.send_response(200)
        self.send_header("Content-Length", str(len(DATA)))
        self.end_headers()

    def do_GET(self):
        self.do_HEAD()
        self.wfile.write(DATA)

    def log_message(self, *_):
        pass


PORT = file_server.serve(Disk)
URL = f"http://127.0.0.1:{PORT}/disk"


def change(op, path, value):
    return [{"op": op, "path": path, "value": value}]


def requests(projects):
    """name: (the state that the image needs, method, path behind the image's, body). The deletion is the last one."""
    guests = projects["guests"]
    return {"rename": ("active", "PATCH", "", change("replace", "/name", "mine")),
            "add a property": ("active", "PATCH", "", change("add", "/x", "y")),
            "add a tag": ("active", "PUT", "/tags/new", None),
            "remove a tag": ("active", "DELETE", "/tags/old", None),
            "add a member": ("active", "POST", "/members", {"member": "somebody"}),
            "accept for another member": ("active", "PUT", f"/members/{projects['third']}", {"status": "accepted"}),
            "remove another member": ("active", "DELETE", f"/members/{projects['third']}", None),
            "remove its own membership": ("active", "DELETE", f"/members/{guests}", None),
            "show": ("active", "GET", "", None),
            "download": ("active", "GET", "/file", None),
            "delete from a store": ("active", "DELETE", "store", None),
            "deactivate": ("active", "POST", "/actions/deactivate", None),
            "reactivate": ("deactivated", "POST", "/actions/reactivate", None),
            "upload": ("queued", "PUT", "/file", DATA),
            "stage": ("queued", "PUT", "/stage", DATA),
            "import": ("queued", "POST", "/import", {"method": {"name": "web-download", "uri": URL}}),
            "set a location": ("queued", "PATCH", "", change("add", "/locations/-", {"url": URL, "metadata": {}})),
            "add a location": ("queued", "POST", "/locations", {"url": URL}),
            "make it community": ("active", "PATCH", "", change("replace", "/visibility", "community")),
            "make it public": ("active", "PATCH", "", change("replace", "/visibility", "public")),
            "take it": ("active", "PATCH", "", change("replace", "/owner", guests)),
            "delete": ("active", "DELETE", "", None)}


class Service:
    def __init__(self, url, admin, projects, context=None):
        self.address, self.admin, self.projects, self.context = urllib.parse.urlparse(url).netloc, admin, projects, context

    def call(self, token, method, path, body=None):
        kind = {dict: "json", list: "openstack-images-v2.1-json-patch"}.get(type(body))
        connection = (http.client.HTTPSConnection(self.address, context=self.context, timeout=120) if self.context else
                      http.client.HTTPConnection(self.address, timeout=120))
        with contextlib.closing(connection):
            connection.request(method, path, json.dumps(body) if kind else body, {"X-Auth-Token": token, "Content-Type": f"application/{kind or 'octet-stream'}"})
            reply = connection.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())

    def must(self, *request):
        reply = self.call(self.admin, *request)
        if reply.status >= 300:
            raise lib.ClusterFailure(f"{request[:2]}: {reply!r}")
        return reply

    def image(self, visibility, state):
        at = "/v2/images/" + self.must("POST", "/v2/images", {"name": "x", "disk_format": "raw", "container_format": "bare", "tags": ["old"],
                                                              "owner": self.projects["owners"], "visibility": visibility}).json()["id"]
        for member in ("guests", "third") if visibility == "shared" else ():
            self.must("POST", at + "/members", {"member": self.projects[member]})
        if state != "queued":
            self.must("PUT", at + "/file", DATA)
        if state == "deactivated":
            self.must("POST", at + "/actions/deactivate")
        return at

    def done_by(self, tokens):
        """Each (tenant, visibility, request) that succeeds. An image serves again until a request has changed it."""
        done, images = set(), {}
        for visibility in ("public", "community", "shared", "private"):
            for tenant, token in tokens.items():
                for name, (state, method, path, body) in requests(self.projects).items():
                    at = images[visibility, state] = images.get((visibility, state)) or self.image(visibility, state)
                    at = at.replace("/images/", "/stores/here/") if path == "store" else at + path
                    if self.call(token, method, at, body).status < 300:
                        done.add((tenant, visibility, name))
                        if method != "GET":
                            del images[visibility, state]
        return done

    def owner_accepts(self, token):
        return self.call(token, "PUT", f"{self.image('shared', 'active')}/members/{self.projects['guests']}", {"status": "accepted"}).status

    def day_of(self, token):
        """The statuses of what a boot and a snapshot need, and whether the list has a public image and lacks another project's private one."""
        public, private = self.image("public", "active"), self.image("private", "active")
        made = self.call(token, "POST", "/v2/images", {"name": "own", "disk_format": "raw", "container_format": "bare"})
        own = "/v2/images/" + (made.json()["id"] if made.status == 201 else "none")
        listed = self.call(token, "GET", "/v2/images?limit=1000").data.decode()
        return ([self.call(token, *request).status for request in (("GET", public), ("GET", public + "/file"), ("PUT", own + "/file", DATA), ("DELETE", own))],
                public in listed, private in listed)


def tokens_of(keystone, projects):
    def login(name, project, roles):
        keystone.grant(keystone.user(name, PASSWORD), projects[project], *roles)
        return keystone.login(name, PASSWORD, project)[0]

    tokens = {name: login(name, "guests", roles) for name, roles in TENANTS.items()}
    made = keystone.call("POST", f"/v3/users/{keystone.user('member', PASSWORD)}/application_credentials",
                         {"application_credential": {"name": "robot", "roles": [{"name": "member"}]}}, tokens["member"], 120)[2]["application_credential"]
    robot = keystone.login(identity={"methods": ["application_credential"], "application_credential": {"id": made["id"], "secret": made["secret"]}})[0]
    return tokens, login("owner", "owners", ["member"]), robot


def test(cluster, results, keystone, glance, file):
    projects = {name: keystone.project(name) for name in ("owners", "guests", "third")}
    tokens, owner, robot = tokens_of(keystone, projects)
    theirs = Service(glance.url, keystone.admin_token(), projects)
    ours = Service(cluster.host("host1")["api_url"], keystone.admin_token(), projects, cluster.tls())
    for name, rules in FILES.items():
        file.write_text(json.dumps(rules))
        glance.stop()  # it would keep the rules that were removed
        glance.start()
        cluster.stop("host1")
        cluster.start("host1")
        lib.wait_for(lambda: ours.call(ours.admin, "GET", "/health/write").status == 200, 60)
        here, there = ours.done_by(tokens), theirs.done_by(tokens)
        results.note(f"{name}: {len(here)} requests succeed here, and {len(there)} in Glance")
        more = {cell for cell in here - there if not (name == "curator" and cell[0] == "curator")}
        results.equal(f"{name}: a tenant can do nothing that Glance refuses", sorted(more), [])
        results.check(f"{name}: both let a member download a shared image", ("member", "shared", "download") in here & there)
        results.equal(f"{name}: an owner cannot accept for a member", (ours.owner_accepts(owner), theirs.owner_accepts(owner)), (403, 403))
        works = ([200, 200, 204, 204], True, False)
        if name != "curator":
            results.equal(f"{name}: a credential with only the role member", ours.day_of(robot), works)
        if name == "stock until Train":
            results.equal(f"{name}: _member_ works as in Glance", (ours.day_of(tokens["old"]), theirs.day_of(tokens["old"])), (works, works))
        if name == "none":
            results.equal("without a rule, _member_ sees nothing", [cell for cell in here if cell[0] == "old"], [])
        if name == "curator":
            results.check("the curator deletes a public image", ("curator", "public", "delete") in here - there)
            results.equal("but does not see a private one", [cell for cell in here if cell[1] == "private"], [])


def main():
    with tempfile.TemporaryDirectory() as folder, real_keystone.RealKeystone() as keystone:
        file = pathlib.Path(folder, "policy.json")
        file.write_text("{}")
        settings = f"[oslo_policy]\npolicy_file = {file}\n[DEFAULT]\nshow_multiple_locations = true\n[import_filtering_opts]\nallowed_ports = [{PORT}]\n"
        with real_glance.RealGlance(keystone, workers=1, settings=settings) as glance:
            return lib.run_test("glance_policies", lambda cluster, results: test(cluster, results, keystone, glance, file), hosts=1,
                                settings=keystone.settings(keystone_timeout_ms="1min", policy_file=str(file), store_id="here", show_multiple_locations="yes",
                                                           import_addresses_allowed="127.0.0.0/8", import_ports=PORT))


if __name__ == "__main__":
    raise SystemExit(main())
