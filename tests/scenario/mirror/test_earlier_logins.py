"""The steps of docs/migration.md as they are typed, with this system's real Glance and Keystone, and a client that logged in before
`keystone register`. Its uploads still reach Glance, the command says so, and the page's rules end that before the last copy."""
import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile
import textwrap

import lib
from lib import manual, migration
from lib.real_glance import RealGlance
from lib.real_keystone import ADMIN_PASSWORD, RealKeystone

LONG_ONLY = True
PAGE = pathlib.Path(lib.ROOT, "docs", "migration.md").read_text(encoding="utf-8")
PATCH = "application/openstack-images-v2.1-json-patch"
WARNING = "tessera: warning: Glance has accepted "
# One login, which answers each line [method, path, media type, body] with [status, id].
SESSION = """import json, openstack, sys
images = openstack.connect().image
for line in sys.stdin:
    method, path, kind, body = json.loads(line)
    reply = images.request(path, method, data=body, headers={"Content-Type": kind}, raise_exc=False)
    print(json.dumps([reply.status_code, reply.json().get("id") if reply.status_code == 201 else None]), flush=True)"""


class Session:
    """openstacksdk, which finds the image service in the catalog of its login."""

    def __init__(self, environment):
        self.process = subprocess.Popen(["/usr/bin/python3", "-c", SESSION], env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def call(self, method, path, body=None):
        kind = {str: "application/octet-stream", list: PATCH}.get(type(body), "application/json")
        print(json.dumps([method, path, kind, body if body is None or isinstance(body, str) else json.dumps(body)]), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def add(self, data):
        status, image = self.call("POST", "/images", {"name": "x", "disk_format": "raw", "container_format": "bare"})
        assert status == 201 and (data is None or self.call("PUT", f"/images/{image}/file", data)[0] == 204), status
        return image


def block(language):
    return textwrap.dedent(re.search(rf"```{language}\n(.*?) *```", PAGE, re.S).group(1))


def changes(active, queued, member):
    """Every kind of request that changes images in Glance."""
    def patch(path, value):
        return [{"op": "add", "path": path, "value": value}]

    url = "http://127.0.0.1/disk"
    return [("POST", "/images", {}), ("PUT", f"/images/{queued}/file", "data"), ("PUT", f"/images/{queued}/stage", "data"),
            ("POST", f"/images/{queued}/import", {"method": {"name": "web-download", "uri": url}}),
            ("PATCH", f"/images/{queued}", patch("/locations/-", {"url": url, "metadata": {}})),
            ("PATCH", f"/images/{active}", patch("/name", "y")), ("PATCH", f"/images/{active}", patch("/visibility", "community")),
            ("PATCH", f"/images/{active}", patch("/visibility", "public")), ("PATCH", f"/images/{active}", patch("/visibility", "private")),
            ("PUT", f"/images/{active}/tags/t"), ("POST", f"/images/{active}/actions/deactivate"), ("POST", f"/images/{active}/actions/reactivate"),
            ("POST", f"/images/{active}/members", {"member": "f" * 32}), ("PUT", f"/images/{active}/members/{member}", {"status": "accepted"}),
            ("DELETE", f"/images/{active}/members/{member}"), ("DELETE", f"/images/{active}"), ("POST", "/metadefs/namespaces", {"namespace": "n"}),
            ("POST", "/tasks", {"type": "import", "input": {"import_from": url, "import_from_format": "raw", "image_properties": {}}})]


def test(keystone, glance, policy, cluster, results):
    def types(words):
        words = [glance.config if word.endswith("glance-api.conf") else word for word in words]
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host("host1")["admin_socket"], *words], env=shell,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)
        results.check(" ".join(words), done.returncode == 0, done.stdout + done.stderr)
        return done

    def served(image):
        with contextlib.closing(lib.LocalConnection(cluster.host("host1")["admin_socket"], 60)) as local:
            local.request("GET", f"/v2/images/{image}/file")
            reply = local.getresponse()
            return reply.read().decode() if reply.status == 200 else reply.status

    admin, ca = keystone.environment("admin", ADMIN_PASSWORD, "admin"), os.path.join(cluster.dir, "ca.pem")
    shell = {"OS_CLIENT_CONFIG_FILE": migration.clouds(cluster.dir, mycloud=admin), "PATH": os.environ["PATH"], "HOME": cluster.dir}
    keystone.grant(keystone.user("ann", "ann"), keystone.project("ann"), "member")
    login, member = keystone.environment("ann", "ann", "ann", OS_CACERT=ca), keystone.project("admin")
    plan, copy, compare, register, last = [step.words()[1:] for step in manual.examples("migration.md", "Migrating from Glance")]
    with Session(login) as ann, Session(admin) as root:
        first, queued = ann.add("the first image"), ann.add(None)
        ann.call("POST", f"/images/{first}/members", {"member": member})
        results.equal("Glance refuses a format that its list lacks", root.call("POST", "/images", {"disk_format": "vmdk"})[0], 400)
        results.check("the plan names that list", "  disk_formats = aki, ari, qcow2, raw\n" in types(plan).stdout)
        results.equal("nothing is said before the switch", types(copy).stderr + types(compare).stderr, "")
        types(register)
        results.equal("nor after it, while nobody uses Glance", types(compare).stderr, "")

        late = ann.add("a late image")
        results.check("an earlier login still uploads to Glance", os.path.exists(glance.data_of(late)) and served(late) == 404)
        done = types(copy)
        results.check("a run says so, on standard error alone", WARNING + "1 new image since" in done.stderr and "accepted" not in done.stdout, done.stderr)
        later = ann.add("a later image")
        ann.call("PATCH", f"/images/{first}", [{"op": "add", "path": "/name", "value": "renamed"}])
        warnings = {w["code"]: w["message"] for w in json.loads(types([*plan, "-o", "json"]).stdout)["warnings"]}
        results.check("and in JSON, with the changes", "2 new images and changes to 1 image" in warnings.get("GLANCE_IN_USE", ""), str(warnings))

        probe = ["sh", "-ec", block("sh").replace("https://glance.example.org:9292", glance.url)]
        policy.write_text(block("yaml"), encoding="utf-8")
        glance.stop()
        glance.start()
        said = subprocess.run(probe, env=shell, capture_output=True, text=True, timeout=300, check=False)
        results.check("the page's request shows that Glance is read-only", "403 Forbidden" in said.stdout, said.stdout + said.stderr)
        for who, session in (("the owner", ann), ("an administrator", root)):
            answers = {f"{n}: {request[0]} {request[1]}": session.call(*request)[0] for n, request in enumerate(changes(first, queued, member))}
            results.equal(f"Glance refuses every change by {who}", {what: status for what, status in answers.items() if status != 403}, {})
        results.equal("an earlier login still downloads", ann.call("GET", f"/images/{first}/file")[0], 200)

    types(last)
    results.equal("every image has arrived", [served(image) for image in (first, late, later)], ["the first image", "a late image", "a later image"])
    types(compare)
    with Session(login) as ann:
        new = ann.add("a new login")
        results.check("a new login uploads to Tessera", served(new) == "a new login" and not os.path.exists(glance.data_of(new)))

    policy.write_text("{}\n", encoding="utf-8")
    glance.stop()
    glance.start()
    types([*register, "--undo"])
    with Session(login) as ann:
        results.check("after the way back, Glance takes uploads again", os.path.exists(glance.data_of(ann.add("back"))))
    results.equal("and a run does not warn of that", types(copy).stderr, "")


def main():
    with tempfile.TemporaryDirectory() as folder:
        policy = pathlib.Path(folder, "policy.yaml")
        policy.write_text("{}\n", encoding="utf-8")
        settings = f"[DEFAULT]\nshow_multiple_locations = true\n[oslo_policy]\npolicy_file = {policy}\n[image_format]\ndisk_formats = aki,ari,qcow2,raw\n"
        with RealKeystone() as keystone, RealGlance(keystone, workers=1, settings=settings) as glance:
            return lib.run_test("earlier_logins", lambda cluster, results: test(keystone, glance, policy, cluster, results), hosts=2,
                                settings=keystone.settings())


if __name__ == "__main__":
    raise SystemExit(main())
