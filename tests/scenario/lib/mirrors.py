"""What the scenarios of `tessera mirror` share: the credential of the manual, runs, and a source that is restored or wiped."""
import json
import os
import re
import shutil
import subprocess

import lib
from lib import remedy

CHUNK = 4 * lib.MIB


def documented_rules():
    with open(os.path.join(lib.ROOT, "docs", "mirror.md"), encoding="utf-8") as f:
        return json.loads(re.search(r"```json\n(.*?)```", f.read(), re.S).group(1))


def upload(client, name, data, image_id=None, **fields):
    reply = client.create(name, image_id, **fields)
    if reply.status != 201 or (data is not None and client.upload(reply.json()["id"], data).status != 204):
        raise lib.ClusterFailure(f"{name}: {reply!r}")
    return reply.json()["id"]


def codes(result, kind):
    return {remark["id"]: remark["code"] for remark in result.get(kind, [])}


class Mirror:
    """The command on a host of `target`, which reaches `source` at `url`. `prefix` comes before its command line."""

    def __init__(self, source, target, url, prefix=()):
        self.source, self.target, self.url, self.prefix = source, target, url, list(prefix)
        self.config, self.credential = os.path.join(target.dir, "mirror.yaml"), None
        self.spool = os.path.join(target.dir, "spool")
        self.renew()

    def renew(self):
        """Makes a credential as the manual says."""
        name = self.source.names()[0]
        user = self.source.authenticate(name)[1]["user"]["id"]
        with lib.Client(self.source, name) as client:
            reply = client.call("POST", f"/identity/v3/users/{user}/application_credentials", {"application_credential": {
                "name": lib.new_id(), "roles": [{"name": "admin"}], "access_rules": documented_rules()}})
        self.credential = reply.json()["application_credential"]
        self.write(self.url)

    def write(self, url):
        cloud = {"auth_type": "v3applicationcredential", "image_endpoint_override": url, "cacert": os.path.join(self.source.dir, "ca.pem"),
                 "auth": {"auth_url": url + "/identity/v3", "application_credential_id": self.credential["id"],
                          "application_credential_secret": self.credential["secret"]}}
        with open(self.config, "w", encoding="utf-8") as f:
            json.dump({"clouds": {"source": cloud}}, f)

    def start(self, *words, host=None, spool=None):
        environment = {k: v for k, v in os.environ.items() if not k.startswith("OS_") and "proxy" not in k.lower()}
        line = [*self.prefix, os.path.join(lib.BIN, "tessera"), "--socket", self.target.host(host or self.target.names()[0])["admin_socket"],
                "mirror", "--from", "source", "--spool", spool or self.spool, *words]
        return subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                env={**environment, "OS_CLIENT_CONFIG_FILE": self.config})

    @staticmethod
    def finish(process, timeout=240):
        """(exit code, the result or {}, standard error)"""
        try:
            out, err = process.communicate(timeout=timeout)
        finally:
            process.kill()
        return process.returncode, json.loads(out) if out.startswith("{") else {"text": out}, err

    def run(self, *words, **where):
        return self.finish(self.start("-o", "json", *words, **where))

    def spooled(self):
        return os.listdir(self.spool) if os.path.isdir(self.spool) else []


def empty(data_dir, keep=()):
    for name in set(os.listdir(data_dir)) - set(keep):
        path = os.path.join(data_dir, name)
        (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)


def restore(cluster, backup):
    """All hosts lose their metadata and keep their images. The first restores the backup, and the others join it."""
    def must(name, *words):
        done = remedy.on(cluster, name, *words)
        if done.returncode != 0:
            raise lib.ClusterFailure(f"{name}: {words[:2]}: {done.stderr}")
        return done.stdout.strip()

    first, *others = names = cluster.names()
    cluster.kill(*names)
    for name in names:
        empty(cluster.host(name)["data_dir"], keep=["blobs"])
    cluster.tokens.clear()
    cluster.start(*names)
    must(first, "restore", backup)
    for name in others:
        must(name, "cluster", "join", must(first, "cluster", "token", "create"))


class Site(lib.Client):
    """The administrator of a cluster, at its first host."""

    def __init__(self, cluster):
        super().__init__(cluster, "host1")

    def must(self, method, path, body=None):
        reply = self.call(method, path, body)
        if reply.status >= 300:
            raise lib.ClusterFailure(f"{method} {path}: {reply!r}")
        return reply.json() if reply.data else None

    def project(self, name):
        return self.must("POST", "/identity/v3/projects", {"project": {"name": name}})["project"]["id"]

    def rename(self, project, name):
        self.must("PATCH", f"/identity/v3/projects/{project}", {"project": {"name": name}})

    def set(self, image, **fields):
        reply = self.patch(image, [{"op": "add", "path": f"/{key}", "value": value} for key, value in fields.items()])
        if reply.status != 200:
            raise lib.ClusterFailure(f"{fields}: {reply!r}")

    def share(self, image, project):
        self.must("POST", f"/v2/images/{image}/members", {"member": project})

    def image(self, image):
        """With the set of its `members`."""
        record = self.must("GET", f"/v2/images/{image}")
        listed = self.must("GET", f"/v2/images/{image}/members")["members"] if record["visibility"] == "shared" else []
        return {**record, "members": {member["member_id"] for member in listed}}
