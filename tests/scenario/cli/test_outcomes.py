"""The command acts only on what its user has named, continues only its own attempts, and reports what has really happened."""
import http.server
import json
import os
import signal
import subprocess
import threading

import lib
from lib import questions, remedy
from lib.gated_command import Command
from lib.request_gate import RequestGate
from lib.tenant_shell import Shell

NO_PROJECT = "0123456789abcdef0123456789abcdef"
IDENTITY = "/identity/v3"


class Site:
    def __init__(self, cluster, results):
        self.cluster, self.results = cluster, results
        self.admin, self.tenant = (Shell(cluster, results, cluster.environment("host1", account)) for account in ("admin", "demo"))
        self.root = Shell(cluster, results, {"TESSERA_SOCKET": cluster.host("host1")["admin_socket"]})
        self.client = lib.Client(cluster, "host1", "admin")
        self.demo = json.loads(self.admin("tessera project show demo --json"))["id"]
        self.gate = RequestGate(os.path.join(cluster.dir, "requests"), cluster.host("host1")["admin_socket"])

    def add(self, name, data=b"data", **fields):
        image = self.client.create(name, **fields).json()["id"]
        assert data is None or self.client.upload(image, data).status == 204
        return image

    def record(self, image):
        reply = self.client.show(image)
        return reply.json() if reply.status == 200 else {}

    def make(self, kind, **fields):
        return self.client.call("POST", f"{IDENTITY}/{kind}s", {kind: fields}).json()[kind]["id"]

    def as_user(self, name, project):
        return Shell(self.cluster, self.results, {**self.cluster.rc("admin"), "OS_USERNAME": name, "OS_PASSWORD": "secret", "OS_PROJECT_NAME": project})

    def start(self, *words):
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", self.gate.path, *words], cwd=self.root.home, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def through_gate(self, *words):
        with self.start(*words) as command:
            output, said = command.communicate(timeout=120)
        return command.returncode, output, said


# --- no implied target ---

def names(site, results):
    theirs, ours = site.add("ubuntu", owner=site.demo, visibility="private"), site.add("ubuntu", visibility="private", os_hidden=True)
    site.admin("tessera image set ubuntu --public --unhidden")
    results.equal("a hidden image of one's own comes before a tenant's", [site.record(i)["visibility"] for i in (ours, theirs)], ["public", "private"])
    site.tenant("tessera image set ubuntu --tag mine")
    results.equal("a public namesake does not make a tenant's name ambiguous", site.record(theirs)["tags"], ["mine"])
    site.admin(f"tessera image set {ours} --owner demo; tessera image set ubuntu --tag public")
    results.equal("an administrator changes any public image by name", site.record(ours)["tags"], ["public"])
    for shell in (site.admin, site.root):
        old, new = site.add("golden", os_hidden=True), site.add("golden")
        shell("tessera image delete golden")
        shell.refused("tessera image delete golden", 3, old)
        results.equal("a repeated deletion spares the hidden predecessor", [bool(site.record(i)) for i in (old, new)], [True, False])
        shell(f"tessera image delete {old}")


def passwords(site, results):
    site.root("echo secret > secret; echo other > other; tessera user create carol --project admin --role admin --password-file secret")
    carol = site.as_user("carol", "admin")
    for words in ("", "--password-file other"):
        carol.refused(f"tessera password {words}", 2, "--own")
    results.check("a reset says whose password it was", "user carol" in carol("tessera password carol --password-file secret"))
    site.admin("tessera whoami; tessera user delete carol --yes")


def lookups(site, results):
    image = site.add("looked-up")
    for words in (f"quota set {NO_PROJECT} image_count_total=1", f"image set {image} --owner {NO_PROJECT}", f"image share {image} {NO_PROJECT}"):
        site.admin.refused(f"tessera {words}", 3, "no project has the ID")
    gone = site.make("project", name="gone")
    site.admin("tessera quota set gone image_count_total=1; tessera project delete gone --yes")
    offered = site.add("offered", owner=site.demo)
    site.tenant(f"tessera image share {offered} {gone}")  # a tenant cannot look projects up
    site.admin(f"tessera image list --owner {gone}; tessera image unshare {offered} {gone}; tessera quota set {gone} image_count_total=")

    site.admin("tessera quota set default image_count_total=500; tessera project create default")
    site.admin.refused("tessera quota set default image_count_total=0", 3, "--default")
    results.equal("the limits of all projects stay", json.loads(site.tenant("tessera quota show --json"))[0]["limits"]["image_count_total"], 500)

    partner, third = site.make("domain", name="partner"), site.make("domain", name="third")
    site.make("user", name="alice", domain_id=partner)
    results.check("an RC file has its user's domain", "OS_USER_DOMAIN_NAME='partner'" in site.admin("tessera openrc --project demo --user alice"))
    site.make("user", name="alice", domain_id=third)
    site.admin.refused("tessera openrc --project demo --user alice", 3, "More than one user")
    site.admin.refused("tessera openrc --project demo --user alise", 3, "Could not find user")
    site.admin.refused("tessera openrc --user ''", 2, "empty")


def default_domain(site, results):
    staff = site.make("domain", name="staff")
    site.root("echo secret > secret; tessera project create ops --domain staff;"
              "tessera user create dave --domain staff --project ops --role admin --password-file secret")
    login = {"identity": {"methods": ["password"], "password": {"user": {"name": "dave", "domain": {"id": staff}, "password": "secret"}}},
             "scope": {"project": {"name": "ops", "domain": {"id": staff}}}}
    token = site.client.call("POST", f"{IDENTITY}/auth/tokens", {"auth": login}, None, False).headers["X-Subject-Token"]
    made = site.client.call("POST", f"{IDENTITY}/projects", {"project": {"name": "homeless"}}, None, token).json()["project"]
    results.equal("a project without a domain goes to Default", made["domain_id"], "default")
    site.root("tessera user delete dave --domain staff --yes")


# --- what else goes or stays ---

def roles(site, results):
    site.root("echo secret > secret; tessera user create bob --project demo --password-file secret; tessera user grant bob --project demo --role reader")
    said = site.admin.run("tessera user revoke bob --project demo --role reader")
    results.check("a role that stays implied is not called gone", "no longer" not in said.stdout and "implied" in said.stderr, said.stderr)
    bob = json.loads(site.as_user("bob", "demo")("tessera whoami --json"))["user"]["id"]
    login = {"identity": {"methods": ["password"], "password": {"user": {"id": bob, "password": "secret"}}}, "scope": {"project": {"id": site.demo}}}
    token = site.client.call("POST", f"{IDENTITY}/auth/tokens", {"auth": login}, None, False).headers["X-Subject-Token"]
    assert site.client.call("POST", f"{IDENTITY}/users/{bob}/application_credentials", {"application_credential": {"name": "ci"}}, None, token).status == 201
    results.check("a reset names the credentials that stay", "credential ci stays" in site.root.run("tessera password bob --password-file secret").stderr)
    results.check("a revocation names the credentials that went", "credential ci was deleted" in site.admin.run("tessera user revoke bob --project demo").stderr)

    site.admin("tessera user grant bob --project demo --role admin; tessera user disable bob")
    site.admin.refused("tessera user revoke admin --project admin --role admin", 2, "No other administrator")
    site.admin("tessera user enable bob; tessera user revoke bob --project demo --role admin")


def credentials_of_project(site, results):
    def log_in(identity, **more):
        return site.client.call("POST", f"{IDENTITY}/auth/tokens", {"auth": {"identity": identity, **more}}, None, False)

    def create(name, project):
        site.root(f"tessera user grant carl --project {project}")
        token = log_in({"methods": ["password"], "password": {"user": {"id": carl, "password": "secret"}}},
                       scope={"project": {"id": project}}).headers["X-Subject-Token"]
        made = site.client.call("POST", path, {"application_credential": {"name": name, "description": doomed}}, None, token).json()
        return {key: made["application_credential"][key] for key in ("id", "secret")}

    def logins():
        return [log_in({"methods": ["application_credential"], "application_credential": one}).status == 201 for one in credentials]

    def listed():
        return sorted(one["name"] for one in site.client.call("GET", path).json()["application_credentials"])

    carl, doomed, branch = site.make("user", name="carl", password="secret"), site.make("project", name="doomed"), site.make("domain", name="branch")
    path = f"{IDENTITY}/users/{carl}/application_credentials"
    credentials = [create("ci", doomed), create("far", site.make("project", name="far", domain_id=branch)), create("kept", site.demo)]
    assert all(logins())
    site.admin("tessera project delete doomed --yes")
    results.equal("a project's credentials go with it, and no others", (listed(), logins()), (["far", "kept"], [False, True, True]))
    site.client.call("PATCH", f"{IDENTITY}/domains/{branch}", {"domain": {"enabled": False}})
    assert site.client.call("DELETE", f"{IDENTITY}/domains/{branch}").status == 204
    results.equal("also if it goes with its domain", (listed(), logins()), (["kept"], [False, False, True]))
    results.check("and their names are free again", bool(create("ci", site.demo)))


def last_project(site, results):
    talk = questions.answer(["--socket", site.cluster.host("host1")["admin_socket"], "project", "delete", "admin", "--keep-images"], "n")
    results.check("`project delete` says that it locks the administrators out", "No other administrator" in talk.question, str(talk))


def former_members(site, results):
    image, former = site.add("payroll", owner=site.demo), site.make("project", name="former")
    site.tenant(f"tessera image share payroll {former}; tessera image set payroll --private")
    said = site.tenant.run("tessera image set payroll --shared").stderr
    remedy.follow(site.cluster, results, "is a former member, and has access again", said, "host1")
    results.equal("sharing again names the former members", site.client.call("GET", f"/v2/images/{image}/members").json()["members"], [])


def previews(site, results):
    protected, plain, empty = site.add("a", protected=True, tags=["p"]), site.add("b", tags=["p"]), site.add("c", None, tags=["p"])
    done = site.admin.run(f"tessera image delete {protected} {plain} --dry-run --json")
    results.equal("a dry run foresees a refusal", (done.returncode, [image["id"] for image in json.loads(done.stdout)]), (3, [plain]))
    site.tenant.refused(f"tessera image delete {site.add('common', visibility='public')} --dry-run", 3, "no right")
    site.admin("tessera config set delete_delay 1d")
    results.check("it says that only some can be undeleted", "(1 of 2)" in site.admin("tessera image delete --tag p --dry-run"))
    site.admin("tessera config set delete_delay 0")

    other = site.add("d", None, tags=["p"])
    talk = questions.answer("image delete --tag p --status queued".split(), "y", lambda: site.client.upload(empty, b"data"), env=site.admin.environment)
    results.equal("a yes spares the image that got its data, and takes the other", (talk.code, bool(site.record(empty)), site.record(other)), (3, True, {}))
    results.check("the preview is on standard output, and the question names the project", empty in talk.output and "project admin" in talk.question, str(talk))

    first, second = (site.add("snapshot", None, tags=["q"]) for _ in range(2))
    site.gate.at("DELETE /v2/images", lambda: [site.client.upload(image, b"data") for image in (first, second) if site.record(image)] or True)
    site.through_gate("image", "delete", "--tag", "q", "--status", "queued", "--yes")
    results.equal("so does a long deletion", sorted(site.record(image).get("status", "") for image in (first, second)), ["", "active"])


def limit(site, results):
    site.add("build", owner=site.demo, protected=True, tags=["limit"])
    site.add("build", visibility="public", tags=["limit"])
    builds = [site.add("build", owner=site.demo, tags=["limit"]) for _ in range(3)]
    site.tenant("tessera image delete --tag limit --sort id --limit 2 --yes")
    results.equal("the limit counts only images that go", sum(bool(site.record(image)) for image in builds), 1)


# --- outcomes ---

def interruptions(site, results):
    for number, options in ((signal.SIGTERM, ["--json"]), (signal.SIGINT, ["--json"]), (signal.SIGINT, [])):
        images = {site.add("doomed", None, tags=["doomed"]) for _ in range(6)}
        started = []
        site.gate.at("DELETE /v2/images", lambda n=number, s=started: lib.wait_until(lambda: s, 20)[0].send_signal(n) or True, after=2)
        with site.start("image", "delete", "--tag", "doomed", "--yes", *options) as command:
            started.append(command)
            output, said = command.communicate(timeout=120)
        gone = {image for image in images if not site.record(image)}
        told = len(gone & {image["id"] for image in json.loads(output)}) if options else output.count("was deleted")
        unknown = said.count("it is unknown whether")  # a busy machine may not wait for the last reply
        results.equal(f"after {number.name} it stops, reports, and ends by the signal", (len(gone), told + unknown, command.returncode), (3, 3, -number))
        site.root("tessera image delete --tag doomed --yes")


def lost_replies(site, results):
    lost, protected, plain = site.add("lost"), site.add("kept", protected=True), site.add("plain")
    site.gate.at("DELETE /v2/images", lambda: False)
    code, output, said = site.through_gate("image", "delete", lost, protected, plain, "--json")
    results.equal("the JSON has only what is known to be done", (code, json.loads(output)), (4, [{"id": plain, "name": "plain"}]))
    results.check("a lost reply is an unknown outcome", f'unknown whether image "lost" ({lost}) was deleted' in said, said)
    results.check("a refusal names its image and its cause", f"({protected}) was not deleted: " in said and "protected" in said, said)
    for request, words in (("POST /identity", "project create unsure"), ("PUT /v1/settings", "config set scrub_days 9"),
                           ("PATCH /v2", f"image set {protected} --name sure"), ("PUT /v1/quotas", "quota set demo image_count_total=400")):
        site.gate.at(request, lambda: False)
        code, _, said = site.through_gate(*words.split())
        results.check(f"so it is for `{words}`", code == 4 and "unknown whether" in said, said)


def links(site, results):
    image = site.add("linked")
    ids = [json.loads(site.root(f"tessera image link {image} --json"))["id"] for _ in range(2)]
    site.gate.at(f"DELETE /v1/images/{image}/links", lambda: False, after=1)
    code, output, said = site.through_gate("image", "unlink", image, "--all")
    results.equal("each link gets its outcome", (code, sorted((f"{link} was revoked" in output, f"whether link {link}" in said) for link in ids)),
                  (4, [(False, True), (True, False)]))


def exports(site, results):
    receiving, waiting = site.add("receiving", None, owner=site.demo), site.add("waiting", None)
    assert site.client.call("POST", "/v1/uploads", {"image": receiving, "size": 4096}).status == 201
    site.admin.refused(f"tessera image export {receiving} receiving", 3, "nothing was exported")
    results.check("a record without data is exported with a warning", "no data" in site.admin.run(f"tessera image export {waiting} waiting").stderr)

    public = site.add("debian", visibility="public")
    done = site.tenant.run(f"tessera image export {public} debian; tessera image import debian --new-id")
    results.check("a tenant imports a public image as a private one", site.record(done.stdout.strip()).get("visibility") == "private" and
                  "now private" in done.stderr, done.stderr)


def imports(site, results):
    live = site.add("live", protected=True)
    site.root(f"tessera image deactivate {live}; tessera image export {live} live; tessera image reactivate {live}")
    before = site.record(live)
    site.root.refused("tessera image import live", 3, "--new-id")
    results.equal("an old export leaves the live image alone", site.record(live), before)

    record = json.loads((site.root.home / "live" / "image.json").read_text(encoding="utf-8"))
    for request in ("PUT /v2/images/{}/file", "POST /v2/images/{}/actions/deactivate"):
        image = lib.new_id()
        (site.root.home / "live" / "image.json").write_text(json.dumps({**record, "id": image}), encoding="utf-8")
        site.gate.at(request.format(image), lambda: False)
        first = site.through_gate("image", "import", "live")[0]
        site.root("tessera image import live")
        after = site.record(image)
        results.equal(f"an import that ends at `{request}` is finished by the next", (first, after["status"], after["protected"]), (4, "deactivated", True))
        results.equal("which leaves no mark", [key for key in after if key.startswith("tessera_unfinished")], [])


def uploads(site, results):
    tessera = Command(site.cluster)
    with open(os.path.join(tessera.folder, "disk"), "wb") as disk:
        disk.write(os.urandom(33 * lib.MIB))

    def begun_and_repeated(name, first, second):
        tessera.ended(signal.SIGINT, lib.MIB, "image", "upload", "disk", "--name", name, *first)
        begun, = (image["id"] for image in site.client.list(f"name={name}"))
        return begun, tessera("image", "upload", "disk", "--name", name, *second)[1].strip()

    begun, made = begun_and_repeated("owned", ["--owner", "demo", "--tag", "t"], ["--owner", "demo", "--tag", "t"])
    results.equal("an upload for another project is continued", made, begun)
    begun, made = begun_and_repeated("corrected", ["--tag", "wrong", "--property", "a=b", "--min-disk", "9", "--private"], [])
    results.equal("a corrected one has only its own options", [site.record(made).get(key) for key in ("tags", "a", "min_disk", "visibility")],
                  [[], None, 0, "shared"])


def backups(site, results):
    good = site.add("app")
    site.root(f"tessera backup create saved --data --init; tessera image delete {good}")
    site.add("app", None)
    site.root("tessera backup create saved --data; tessera backup create saved --data")
    results.equal("a name leads to the backup that has data", json.loads(site.root("tessera backup extract saved app app --json"))["id"], good)
    site.root("mkdir plain; tessera backup create plain")
    said = site.root.refused("tessera backup extract plain app out", 1, "without --data")
    results.check("backups without data are no unmounted disk", "mounted" not in said, said)

    site.root("echo damaged > saved/broken.backup")
    site.root.refused("tessera backup prune saved --keep 2 --dry-run", 1, "broken.backup")
    done = site.root.run("tessera backup prune saved --keep 2 --json")
    results.equal("a prune that fails still names what it has deleted", (done.returncode, len(json.loads(done.stdout)["deleted"])), (1, 1))


def definitions(site, results):
    def load(objects, *options):
        space = {"namespace": "Ours", "display_name": "ours", "protected": True, "visibility": "public", "objects": [{"name": name} for name in objects]}
        (site.admin.home / "ours.json").write_text(json.dumps(space), encoding="utf-8")
        return site.admin.run(f"tessera metadef load ours.json {' '.join(options)}").returncode

    def stored():
        space = site.client.call("GET", "/v2/metadefs/namespaces/Ours").json()
        return [space["display_name"], space["protected"], space["visibility"], *(entry["name"] for entry in space["objects"])]

    results.equal("a file that is refused does not count as there already", load("aa"), 1)
    results.equal("a refused replacement leaves the namespace", (load("a"), load("bb", "--replace"), stored()), (0, 1, ["ours", True, "public", "a"]))
    results.equal("a good one replaces it", (load("b", "--replace"), stored()), (0, ["ours", True, "public", "b"]))
    results.check("and leaves no draft", b"Draft" not in site.client.call("GET", "/v2/metadefs/namespaces?limit=1000").data)


def refused_logins(site, results):
    """The replies are those that Keystone's API reference describes."""
    class Keystone(http.server.BaseHTTPRequestHandler):
        reply = {}

        def do_POST(self):  # pylint: disable=invalid-name
            self.rfile.read(int(self.headers["Content-Length"]))
            data = json.dumps(self.reply).encode()
            self.send_response(401)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        def log_message(self, *_):  # pylint: disable=arguments-differ
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Keystone) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        shell = Shell(site.cluster, results, {**site.cluster.rc("demo"), "OS_AUTH_URL": f"http://127.0.0.1:{server.server_port}/v3"})
        for Keystone.reply, cause in (({"error": {"message": "The password is expired and needs to be changed for user: 1."}}, "change the password"),
                                      ({"receipt": {"methods": ["password"]}, "required_auth_methods": [["password", "totp"]]}, "second factor"),
                                      ({"error": {"message": "The request you have made requires authentication."}}, "check the user")):
            said = shell.refused("tessera whoami", 3, cause)
            results.equal("only a plain refusal doubts the password", "check the user" in said, cause == "check the user")
        server.shutdown()


def body(cluster, results):
    site = Site(cluster, results)
    with site.client:
        for story in (backups, last_project, names, passwords, lookups, default_domain, roles, credentials_of_project, former_members, previews, limit,
                      interruptions, lost_replies, links, exports, imports, uploads, definitions, refused_logins):
            results.note(story.__name__)
            story(site, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("outcomes", body, hosts=1))
