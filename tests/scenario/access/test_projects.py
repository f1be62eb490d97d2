"""What a project or a domain cannot do to others, nor to the hosts: slip data past its inspection, fill the hosts' time and
memory with long properties and requests, reach over its own domain."""
import json
import os
import struct
import tempfile

import lib
from lib import busy

LONG_ONLY = True
TRIES = 20
LONG_IMAGES = 40
LONG_SECONDS = 10
CONTROL_SHARE = 0.3  # of a core, for the thread that leads
POLICY = {"get_image": "role:admin or project_id:%(owner)s", "get_images": "role:admin or role:reader",
          "add_image": "role:admin or role:member", "delete_image": "role:admin or project_id:%(owner)s",
          "download_image": "role:admin", "cache_list": "role:admin", "modify_metadef": "role:admin"}


def with_backing_file():
    """A qcow2 whose data would come from a file of the host that runs it."""
    name = b"/etc/passwd"
    head = struct.pack(">4sIQIIQ", b"QFI\xfb", 2, 512, len(name), 16, lib.MIB)
    return head.ljust(512, b"\0") + name.ljust(512, b"\0")


def formats(cluster, results):
    """The image becomes `bare`, which is inspected, while its upload begins through another host."""
    data, first, second = with_backing_file(), *cluster.names()[:2]
    to_bare = json.dumps([{"op": "replace", "path": "/container_format", "value": "bare"}])
    with lib.Client(cluster, first, "demo") as client:
        plain = client.create("plain", disk_format="qcow2").json()["id"]
        results.equal("a qcow2 with a backing file is refused", client.upload(plain, data).status, 415)
        images = [client.create("race", disk_format="qcow2", container_format="ova").json()["id"] for _ in range(TRIES)]
        pairs = [(lib.Client(cluster, first, "demo"), lib.Client(cluster, second, "demo")) for _ in images]
        for one in (c for pair in pairs for c in pair):
            one.show(plain)  # the connection is there
        for image, (changes, uploads) in zip(images, pairs):
            changes.connect(30).request("PATCH", f"/v2/images/{image}", to_bare, {
                **changes.headers(None), "Content-Type": "application/openstack-images-v2.1-json-patch"})
            uploads.connect(30).request("PUT", f"/v2/images/{image}/file", data, {
                **uploads.headers(None), "Content-Type": "application/octet-stream"})
        said = [tuple(c.connection.getresponse().status for c in pair) for pair in pairs]
        for one in (c for pair in pairs for c in pair):
            one.close()
        seen = [client.show(i).json() for i in images]
        results.equal("neither does one become active by a change of its container_format at the same time",
                      [i["id"] for i in seen if (i["status"], i["container_format"]) == ("active", "bare")], [])
        results.note(f"answers to change and upload: { {s: said.count(s) for s in set(said)} }")
        for image in [plain, *images]:
            client.delete(image)


def long_request(cluster, results):
    with lib.Client(cluster, cluster.names()[0], "demo") as client:
        image = client.create("import").json()["id"]
        for size, status in ((40, 413), (20, 202)):
            reply = client.call("POST", f"/v2/images/{image}/import", {
                "method": {"name": "web-download", "uri": "http://images.invalid/x"}, "more": "x" * size * 1024})
            results.equal(f"an import's request of {size} KiB is {status}", reply.status, status)
        client.delete(image)


def control_seconds(cluster, name):
    """Time on a core that the host's control thread has had, which is the first."""
    pid = cluster.host(name)["pid"]
    with open(f"/proc/{pid}/task/{pid}/stat", encoding="utf-8") as f:
        fields = f.read().rpartition(")")[2].split()
    return sum(int(n) for n in fields[11:13]) / os.sysconf("SC_CLK_TCK")


def pages(client, query):
    """Every page of a list: [(bytes, images)]."""
    path, found = f"/v2/images?{query}", []
    while path:
        reply = client.call("GET", path)
        page = reply.json()
        found.append((len(reply.data), page["images"]))
        path = page.get("next")
    return found


def long_images(cluster, results):
    """A megabyte of properties each: a list of them comes in short pages, and who leads reads none while they are staged."""
    properties = {f"p{n:02}": "x" * 64000 for n in range(15)}
    with lib.Client(cluster, cluster.names()[0], "demo") as client:
        made = [client.create("long", **properties).json()["id"] for _ in range(LONG_IMAGES)]
        found = pages(client, "limit=1000&name=long")
        results.equal("a list of long images is complete over its pages", sorted(i["id"] for _, p in found for i in p), sorted(made))
        results.check("and every image in it", all(properties.items() <= i.items() for _, page in found for i in page))
        results.check("no page is much longer than 4 MiB", max(size for size, _ in found) < 6 * lib.MIB,
                      f"{len(found)} pages, the longest of {max(size for size, _ in found) / lib.MIB:.1f} MiB")
        staged = [client.call("PUT", f"/v2/images/{i}/stage", b"x", {"Content-Type": "application/octet-stream"}).status
                  for i in made]
        results.equal("all are staged", set(staged), {204})
    busy.prefer_hosts(cluster)
    leader = cluster.leader()
    cluster.stop(next(n for n in reversed(cluster.names()) if n != leader))  # whose uploads are looked for again and again
    lib.wait_for(lambda: "down" in [h["state"] for h in cluster.status(leader)["hosts"]], 20)
    term, used = cluster.status(leader)["term"], control_seconds(cluster, leader)
    changed = lib.wait_until(lambda: cluster.status(leader)["term"] != term, LONG_SECONDS, 0.5)
    share = (control_seconds(cluster, leader) - used) / LONG_SECONDS
    results.check(f"nobody else leads within {LONG_SECONDS} s", not changed)
    results.check("and who leads has time to spare", share < CONTROL_SHARE, f"{100 * share:.0f} % of a core")


def made_by(admin, kind, **fields):
    reply = admin.call("POST", f"/identity/v3/{kind}s", {kind: fields})
    assert reply.status == 201, reply
    return reply.json()[kind]["id"]


def administrator_of(admin, domain):
    """A token for the domain, of a user who has the role admin there and no other."""
    user = made_by(admin, "user", name="boss", domain_id=domain, password="pw")
    role = admin.call("GET", "/identity/v3/roles?name=admin").json()["roles"][0]["id"]
    admin.call("PUT", f"/identity/v3/domains/{domain}/users/{user}/roles/{role}")
    login = {"auth": {"identity": {"methods": ["password"], "password": {"user": {"id": user, "password": "pw"}}},
                      "scope": {"domain": {"id": domain}}}}
    return admin.call("POST", "/identity/v3/auth/tokens", login, token=False).headers["X-Subject-Token"]


def domains(cluster, results):
    name = cluster.names()[0]
    with lib.Client(cluster, name) as admin, lib.Client(cluster, name, "demo") as demo:
        ids = [made_by(admin, "domain", name=n) for n in ("one", "two")]
        bosses = [administrator_of(admin, domain) for domain in ids]
        image = demo.create("theirs").json()["id"]
        demo.upload(image, b"theirs")
        for method, path, body, status in (
                ("GET", "/v2/images", None, 403), ("POST", "/v2/images", {"name": "x"}, 403),
                ("GET", f"/v2/images/{image}", None, 404), ("GET", f"/v2/images/{image}/file", None, 404),
                ("DELETE", f"/v2/images/{image}", None, 404), ("GET", "/v2/cache", None, 403),
                ("POST", "/v2/metadefs/namespaces", {"namespace": "x"}, 403)):
            results.equal(f"with rules of role:admin, who administers a domain has no right to {method} {path.replace(image, 'ID')}",
                          admin.call(method, path, body, token=bosses[0]).status, status)
        results.equal("the image is still there", demo.show(image).status, 200)

        key = {"Idempotency-Key": "create-web"}
        web = [admin.call("POST", "/identity/v3/projects", {"project": {"name": "web"}}, key, token=t).json() for t in bosses * 2]
        results.equal("under the same Idempotency-Key each domain gets a project of its own",
                      [w["project"]["domain_id"] for w in web], ids * 2)
        results.equal("and gets it once", [w["project"]["id"] for w in web[:2]], [w["project"]["id"] for w in web[2:]])

        boss = administrator_of(admin, "default")
        project = admin.call("GET", "/identity/v3/projects?name=admin").json()["projects"][0]["id"]
        off = {"enabled": False}
        results.equal("who administers the domain Default cannot disable the administrators' project",
                      admin.call("PATCH", f"/identity/v3/projects/{project}", {"project": off}, token=boss).status, 403)
        results.equal("nor delete it", admin.call("DELETE", f"/identity/v3/projects/{project}", token=boss).status, 403)
        results.equal("nor disable the domain", admin.call("PATCH", "/identity/v3/domains/default", {"domain": off}, token=boss).status, 403)
        results.equal("so that administrators go on", admin.call("GET", "/identity/v3/users").status, 200)


class Subject:
    """A user of a domain of its own with a project, a credential, and a token of each way to log in."""

    def __init__(self, admin, name):
        self.admin, self.domain = admin, made_by(admin, "domain", name=name)
        self.user = made_by(admin, "user", name=name, domain_id=self.domain, password="pw")
        self.project = made_by(admin, "project", name=name, domain_id=self.domain)
        role = admin.call("GET", "/identity/v3/roles?name=member").json()["roles"][0]["id"]
        self.grant = f"/identity/v3/projects/{self.project}/users/{self.user}/roles/{role}"
        admin.call("PUT", self.grant)
        login = {"methods": ["password"], "password": {"user": {"id": self.user, "password": "pw"}}}
        self.token = self.log_in({"identity": login, "scope": {"project": {"id": self.project}}})
        made = admin.call("POST", f"/identity/v3/users/{self.user}/application_credentials",
                          {"application_credential": {"name": name, "secret": "s"}}, token=self.token).json()
        self.credential = made["application_credential"]["id"]
        self.derived = self.log_in({"identity": {"methods": ["application_credential"], "application_credential": {
            "id": self.credential, "secret": "s"}}})

    def log_in(self, auth):
        return self.admin.call("POST", "/identity/v3/auth/tokens", {"auth": auth}, token=False).headers["X-Subject-Token"]

    def change(self, kind, **fields):
        return self.admin.call("PATCH", f"/identity/v3/{kind}s/{getattr(self, kind)}", {kind: fields}).status


def endings(cluster, results):
    """A token that all hosts have just used ends on all of them with what it rests on, changed through one."""
    name, *others = cluster.names()
    both = (401, 401)  # the user's token, and that from the credential
    cases = (
        ("a disabled user", lambda s: s.change("user", enabled=False), both),
        ("a disabled project", lambda s: s.change("project", enabled=False), both),
        ("a disabled domain", lambda s: s.change("domain", enabled=False), both),
        ("a new password", lambda s: s.change("user", password="new"), both),
        ("a role that was taken", lambda s: s.admin.call("DELETE", s.grant).status, both),
        ("a deleted user", lambda s: s.admin.call("DELETE", f"/identity/v3/users/{s.user}").status, both),
        ("a deleted project", lambda s: s.admin.call("DELETE", f"/identity/v3/projects/{s.project}").status, both),
        ("a deleted credential", lambda s: s.admin.call(
            "DELETE", f"/identity/v3/users/{s.user}/application_credentials/{s.credential}").status, (200, 401)),
        ("a revoked token", lambda s: s.admin.call(
            "DELETE", "/identity/v3/auth/tokens", headers={"X-Subject-Token": s.token}).status, (401, 200)),
    )
    with lib.Client(cluster, name) as admin:
        clients = [lib.Client(cluster, n) for n in others]

        def seen(subject):
            return {tuple(c.call("GET", "/v2/images?limit=1", token=t).status for t in (subject.token, subject.derived)) for c in clients}

        for number, (what, end, expected) in enumerate(cases):
            subject = Subject(admin, f"ending{number}")
            used = [seen(subject) for _ in range(2)]
            status = end(subject)
            results.equal(f"with {what} its tokens end on the other hosts", (used, status // 100, seen(subject)), ([{(200, 200)}] * 2, 2, {expected}))
        for client in clients:
            client.close()


def body(cluster, results):
    for part in (formats, long_request, domains, endings, long_images):
        part(cluster, results)


def main():
    with tempfile.TemporaryDirectory(prefix="tessera-projects-") as folder:
        policy = os.path.join(folder, "policy")
        with open(policy, "w", encoding="utf-8") as f:
            json.dump(POLICY, f)
        return lib.run_test("projects", body, settings={"policy_file": policy})


if __name__ == "__main__":
    raise SystemExit(main())
