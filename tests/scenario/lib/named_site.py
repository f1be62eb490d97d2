"""A cluster whose projects `web` and `other` publish and use the versions of names."""
import json
import os

import lib
from lib import samples
from lib.tenant_shell import Shell

DISK = bytes(512) + b"data" * 128  # a text would replace no version


class NamedSite:
    def __init__(self, cluster, results):
        self.cluster, self.results = cluster, results
        self.socket = cluster.host("host1")["admin_socket"]
        self.root = Shell(cluster, results, {"TESSERA_SOCKET": self.socket})
        self.root("echo secret > secret")
        self.client = lib.Client(cluster, "host1", "admin")
        self.web, self.other = (self.tenant(name) for name in ("web", "other"))
        self.admin = self.log_in(cluster.rc("admin"))

    def log_in(self, variables):
        """A shell with these variables, which also has the `project` and a `token` of its login."""
        shell, domain = Shell(self.cluster, self.results, variables), {"name": "Default"}
        user = {"name": variables["OS_USERNAME"], "password": variables["OS_PASSWORD"], "domain": domain}
        reply = self.client.call("POST", "/identity/v3/auth/tokens", {"auth": {
            "identity": {"methods": ["password"], "password": {"user": user}},
            "scope": {"project": {"name": variables["OS_PROJECT_NAME"], "domain": domain}}}})
        shell.project, shell.token = reply.json()["token"]["project"]["id"], reply.headers["x-subject-token"]
        return shell

    def tenant(self, name):
        self.root(f"tessera project create {name}; tessera user create {name} --project {name} --password-file secret")
        login = {"OS_USERNAME": name, "OS_PASSWORD": "secret", "OS_PROJECT_NAME": name}
        return self.log_in({**self.cluster.rc("admin"), **login})

    def with_token(self, shell):
        """The same login as a fixed token, which tells the command neither its project nor its roles."""
        fixed = Shell(self.cluster, self.results, {
            "OS_AUTH_TYPE": "admin_token", "OS_TOKEN": shell.token, "OS_CACERT": shell.environment["OS_CACERT"],
            "OS_ENDPOINT": self.cluster.host("host1")["api_url"]})
        fixed.project, fixed.token = shell.project, shell.token
        return fixed

    def build(self, file="app.qcow2", size=lib.MIB):
        (self.root.home / file).write_bytes(samples.raw_disk()[:512] + os.urandom(size - 512))

    def add(self, name, data=DISK, **fields):
        image = self.client.create(name, **{"owner": self.web.project, **fields}).json()["id"]
        assert data is None or self.client.upload(image, data).status == 204
        return image

    def publish(self, name, **fields):
        """Adds a version with data of its own, as a program would through the API."""
        image = self.add(name, DISK + os.urandom(4096), os_hidden=True, **fields)
        reply = self.client.call("POST", f"/v1/images/{image}/replace?visibility={fields.get('visibility', 'shared')}")
        assert reply.status == 200, reply
        return image

    def named(self, name, hidden=False):
        """The newest first."""
        page = self.client.call("GET", f"/v2/images?visibility=all&name={name}&os_hidden={hidden}").json()
        return [image["id"] for image in page["images"]]

    def versions(self, name):
        return self.named(name), self.named(name, hidden=True)

    def history(self, word):
        return [(row["id"], row["state"]) for row in json.loads(self.root(f"tessera image versions {word} --json"))]

    def reads(self, shell, image):
        return self.client.call("GET", f"/v2/images/{image}/file", token=shell.token).status == 200
