"""Data directories that earlier versions of the program left, with their settings files, and all that they answered then.

`tests/scenario/stored/VERSION.tar.xz` holds three situations of that version:

  stopped   one host, stopped in order
  killed    the same host later, after further changes, killed
  three     three hosts, one stopped before the others, the last one killed

Since 2cc6dcd5 there is a fourth:

  files     one host with an unfinished upload in pieces; beside it a backup with and one without secrets, and an export

Since 969bfc7d there is a fifth:

  disks     two hosts, of which one has three disks and has drained blobs/, and the other has two; and a cache with two images

Since a853281d there is a sixth:

  copies    one host with an image that can be undeleted and one that it mirrors; beside it a backup directory with their data

Since 735f0e06, `copies` also has settings that the cluster stores, and the mirror's pairs of projects. Since c65db05a, it has
snapshots that share blocks with a deleted one.

Each has `answers.json`: what every account got for every path, and the digest of every image's data. test_stored.py opens
all archives with the present programs and asks again. To add the archive of a version, give its programs:

  TESSERA_BIN=FOLDER PYTHONPATH=tests/scenario python3 -m lib.stored VERSION

The archives in `stored/cases` have situations for single scenarios, and its README.md describes them.

The hosts that make an archive live two years in the past, so that the certificates have begun on any machine's clock.
A host renews its own at the start if it has to, and the authority's lasts twenty years."""
import contextlib
import glob
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time

import lib
from lib import caches, mirrors, netlab, nights, privileges

FOLDER = os.path.join(lib.ROOT, "tests", "scenario", "stored")
PLACE = "@DIR@"  # stands for the folder in the files of the archive
PAST_SECONDS = 2 * 365 * 86400
FILES = ("openrc", "openrc-demo", "ca.pem", "hosts.json", "cluster.json")
ACCOUNTS = ("admin", "demo")
SITUATIONS = ("stopped", "killed", "three")
DELETED_BYTES = 12345
STORED_SETTINGS = {"image_tag_quota": "77", "token_life_ms": "3h", "survivor_serves": "yes"}
NAMESPACE = "/v2/metadefs/namespaces"
V3 = "/identity/v3"


def own_network():
    """Ports and addresses are part of what is stored: in a network of our own they are free."""
    privileges.require("namespaces")
    netlab.unshare_network()
    netlab.run("ip", "link", "set", "lo", "up")


# ---- what there is -----------------------------------------------------------------------------------

class Reader:
    """Asks for everything that an account may see, by following the lists."""

    def __init__(self, cluster, name, account):
        self.client, self.answers = lib.Client(cluster, name, account), {}
        self.url = cluster.host(name)["api_url"].encode()

    def get(self, path):
        reply = self.client.call("GET", path)
        if reply.status != 200:
            raise lib.ClusterFailure(f"GET {path}: {reply!r}")
        self.answers[path] = json.loads(reply.data.replace(self.url, b"@URL@"))  # links lead to the host that was asked
        return self.answers[path]

    def images(self):
        for image in self.get("/v2/images?limit=1000&os_hidden=false")["images"] + self.get(
                "/v2/images?limit=1000&os_hidden=true")["images"]:
            path = f"/v2/images/{image['id']}"
            self.get(path)
            if image["visibility"] == "shared":
                self.get(path + "/members")
            if image["status"] == "active":
                status, digest, size, _ = self.client.download(image["id"])
                self.answers[path + "/file"] = {"status": status, "sha256": digest, "size": size}

    def definitions(self):
        for space in self.get(NAMESPACE + "?limit=1000")["namespaces"]:
            self.get(f"{NAMESPACE}/{space['namespace']}")
        self.get("/v2/metadefs/resource_types")

    def directory(self):
        for things in ("domains", "projects", "users", "roles", "role_assignments", "regions"):
            found = self.get(f"{V3}/{things}")[things]
            for thing in found if things in ("domains", "projects", "users") else []:
                self.get(f"{V3}/{things}/{thing['id']}")
                if things == "users":
                    self.get(f"{V3}/users/{thing['id']}/application_credentials")
        self.get("/v1/quotas")

    def all(self):
        self.images()
        self.definitions()
        self.get("/v2/info/usage")
        if self.client.account == "admin":
            self.directory()
        self.client.close()
        return self.answers


def read_all(cluster, name):
    return {account: Reader(cluster, name, account).all() for account in ACCOUNTS}


def lost(old, new, where=""):
    """What of an old answer the new one lacks or tells otherwise. It may say more than the old one."""
    if isinstance(old, dict) and isinstance(new, dict):
        return [line for key in old for line in (lost(old[key], new[key], f"{where}/{key}") if key in new
                                                 else [f"{where}/{key} is gone"])]
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [line for n, pair in enumerate(zip(old, new)) for line in lost(*pair, f"{where}/{n}")]
    return [] if old == new else [f"{where}: was {old!r}, is {new!r}"[:400]]


# ---- a cluster out of an archive ---------------------------------------------------------------------

class Stored(lib.Cluster):
    """The hosts of one situation, started with their own settings files by the present programs."""

    def __init__(self, archive, situation):
        super().__init__()
        self.archive, self.situation, self.started = archive, situation, []

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="tessera-stored-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        return self.unpack()

    def unpack(self):
        with tarfile.open(self.archive) as archive:
            archive.extractall(self.dir, members_below(archive, self.situation + "/"), **({"filter": "tar"} if hasattr(tarfile, "tar_filter") else {}))
        for path in files_with_paths(self.dir):
            rewrite(path, PLACE, self.dir)
        return self

    def launch(self):
        hosts = self.hosts()
        for host in hosts:
            folder = os.path.dirname(host["log_file"])
            with open(os.path.join(folder, "stderr.log"), "ab") as err:
                process = subprocess.Popen(  # pylint: disable=consider-using-with
                    [os.path.join(lib.BIN, "tesserad"), "--config", host["config_file"]], stdin=subprocess.DEVNULL,
                    stdout=err, stderr=err, cwd=folder, start_new_session=True)
            host["pid"] = process.pid
            self.started.append(process)
        with open(os.path.join(self.dir, "hosts.json"), "w", encoding="utf-8") as f:
            json.dump(hosts, f)

    def answers(self):
        with open(os.path.join(self.dir, "answers.json"), encoding="utf-8") as f:
            return json.load(f)

    def close(self):
        super().close()
        for process in self.started:
            process.wait()


@contextlib.contextmanager
def running(archive, situation):
    """That situation of the archive `stored/ARCHIVE.tar.xz`, once its hosts take changes. Call own_network first."""
    with Stored(os.path.join(FOLDER, f"{archive}.tar.xz"), situation) as cluster:
        cluster.launch()
        if cluster.await_ready() is None:
            cluster.keep_logs()
            raise lib.ClusterFailure(f"the hosts of {archive}, {situation} do not become ready")
        yield cluster


def on_machines(site, archive, situation, count):
    """(that situation as a cluster for clients, the first machines of @site with its data and settings). They are not started yet."""
    hosts, cluster = [site.machine() for _ in range(count)], Stored(os.path.join(FOLDER, f"{archive}.tar.xz"), situation)
    cluster.dir = site.dir
    cluster.unpack()
    for host in hosts:
        host.settings = dict(line.split(" = ", 1) for line in host.config.read_text(encoding="utf-8").splitlines() if not line.startswith("#"))
    return cluster, hosts


def members_below(archive, folder):
    """Yields them while it reads. To list them first would decompress the archive twice."""
    for member in archive:
        if member.name.startswith(folder):
            member.name = member.name.removeprefix(folder)
            yield member


def files_with_paths(folder):
    return [os.path.join(folder, n) for n in FILES] + glob.glob(f"{folder}/*/tesserad.conf") + glob.glob(f"{folder}/*/data/disks.json")


def rewrite(path, old, new):
    with open(path, encoding="utf-8") as f:
        text = f.read().replace(old, new)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


# ---- making an archive -------------------------------------------------------------------------------

def every_setting():
    """All settings that have a value by default, given as such: each must be known, with its value, later on."""
    text = subprocess.run([os.path.join(lib.BIN, "tesserad"), "--sample-config"], stdout=subprocess.PIPE, text=True,
                          check=True).stdout
    pairs = (line[1:].split(" =", 1) for line in text.splitlines() if line.startswith("#") and line[1:2] != " " and " =" in line)
    ours = ("data_dir", "host_name", "api_listen", "peer_listen", "raft_listen")
    return {key: value.strip() for key, value in pairs if value.strip() and key not in ours}


class Maker:
    def __init__(self, cluster, name):
        self.cluster, self.clients = cluster, {a: lib.Client(cluster, name, a) for a in ACCOUNTS}

    def call(self, method, path, body=None, status=(200, 201, 204), account="admin", headers=None):
        reply = self.clients[account].call(method, path, body, headers)
        if reply.status not in status:
            raise lib.ClusterFailure(f"{method} {path}: {reply!r}")
        return reply.json() if reply.data else None

    def image(self, name, data=None, account="demo", **fields):
        image_id = self.call("POST", "/v2/images", {
            "name": name, "disk_format": "raw", "container_format": "bare", **fields}, account=account)["id"]
        if data is not None:
            reply = self.clients[account].upload(image_id, data)
            if reply.status != 204:
                raise lib.ClusterFailure(f"upload of {name}: {reply!r}")
        return image_id

    def images(self):
        project = self.call("GET", f"{V3}/projects?name=admin")["projects"][0]["id"]
        self.image("queued", min_disk=3, min_ram=512)
        self.image("small", b"small data", tags=["one", "zwei", "\u4e09"])
        self.image("two chunks and a hole", pattern(5 << 20) + bytes(4 << 20) + pattern(70001), protected=True)
        self.image("nothing", b"")
        self.image("hidden", pattern(4096), os_hidden=True)
        self.image("long", pattern(100), **{f"property_{n:03d}": f"{n} " * 60 for n in range(100)})
        self.image("public", pattern(1 << 20), "admin", visibility="public", description="\u00fcber \U0001f427 'quoted' <b>")
        self.image("community", pattern(999), "admin", visibility="community")
        shared = self.image("shared", pattern(5000), "admin", visibility="shared")
        demo = self.call("GET", f"{V3}/projects?name=demo")["projects"][0]["id"]
        self.call("POST", f"/v2/images/{shared}/members", {"member": demo})
        self.call("PUT", f"/v2/images/{shared}/members/{demo}", {"status": "accepted"}, account="demo")
        waiting = self.image("offered", pattern(5001), visibility="shared")
        self.call("POST", f"/v2/images/{waiting}/members", {"member": project}, account="demo")
        off = self.image("deactivated", pattern(7000))
        self.call("POST", f"/v2/images/{off}/actions/deactivate")
        self.call("DELETE", f"/v2/images/{self.image('deleted', pattern(8000))}", account="demo")
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "disk")
            subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", path, "1G"], check=True)
            with open(path, "rb") as f:
                self.image("qcow2", f.read(), disk_format="qcow2")

    def definitions(self):
        self.call("POST", NAMESPACE, {
            "namespace": "OS::Stored::Full", "display_name": "Full", "description": "all in it", "visibility": "public",
            "properties": {"p1": {"title": "P1", "type": "integer", "minimum": 1, "maximum": 9, "default": 3}},
            "objects": [{"name": "o1", "description": "first", "required": ["q"], "properties": {
                "q": {"title": "Q", "type": "string", "enum": ["a", "b"]}}}],
            "tags": [{"name": "t1"}, {"name": "t2"}],
            "resource_type_associations": [{"name": "OS::Nova::Server", "prefix": "x:"}, {"name": "My::Own::Type"}]})

    def directory(self):
        domain = self.call("POST", f"{V3}/domains", {"domain": {"name": "second", "description": "another"}})["domain"]["id"]
        project = self.call("POST", f"{V3}/projects", {"project": {"name": "work", "domain_id": domain}})["project"]["id"]
        user = self.call("POST", f"{V3}/users", {"user": {
            "name": "carol", "domain_id": domain, "password": "carol's", "default_project_id": project,
            "email": "carol@example.org"}})["user"]["id"]
        self.call("POST", f"{V3}/users", {"user": {"name": "gone", "domain_id": domain, "enabled": False}})
        roles = {r["name"]: r["id"] for r in self.call("GET", f"{V3}/roles")["roles"]}
        self.call("PUT", f"{V3}/projects/{project}/users/{user}/roles/{roles['member']}")
        self.call("PUT", f"/v1/quotas/{project}", {"limits": {"image_count_total": 7, "image_size_total": 9000}})
        self.call("PUT", "/v1/quotas/default", {"limits": {"image_count_total": 500}})

    def credential(self):
        """(id, secret) of an application credential of the user demo."""
        user = self.call("GET", f"{V3}/users?name=demo")["users"][0]["id"]
        made = self.call("POST", f"{V3}/users/{user}/application_credentials", {"application_credential": {
            "name": "for a machine", "secret": "machine's secret", "description": "never ends"}}, account="demo")
        return made["application_credential"]["id"], "machine's secret"


def pattern(size):
    """Bytes that are not all alike, and compress well."""
    block = b"".join(hashlib.sha256(bytes([n])).digest() for n in range(64))
    return (block * (size // len(block) + 1))[:size]


def pack(archive, cluster, situation, answers):
    """Adds the cluster's folder as it is now, without sockets, locks and logs."""
    folder = os.path.join(archive, situation)
    shutil.copytree(cluster.dir, folder, ignore=lambda where, names: [
        n for n in names if n.endswith((".sock", ".log", ".lock", "bent-clock")) or (where == cluster.dir and n == "admin-password")])
    for path in files_with_paths(folder):
        rewrite(path, cluster.dir, PLACE)
    with open(os.path.join(folder, "answers.json"), "w", encoding="utf-8") as f:
        json.dump(answers, f, sort_keys=True)


def live_in_the_past(folder, seconds=PAST_SECONDS):
    """From here on lib.BIN is a folder whose tesserad runs with an old clock."""
    library, host = os.path.join(folder, "bent.so"), os.path.join(folder, "tesserad")
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", library,
                    os.path.join(lib.PROGRAMS, "bent.c"), "-ldl"], check=True)
    with open(host, "w", encoding="utf-8") as f:
        f.write(f"#!/bin/sh\necho -{seconds} >bent-clock\nLD_PRELOAD={library} exec {lib.BIN}/tesserad \"$@\"\n")
    os.chmod(host, 0o755)
    shutil.copy(os.path.join(lib.BIN, "tessera"), folder)
    os.environ["TESSERA_BIN"] = lib.BIN = folder


def fill(cluster):
    """Everything that a cluster can hold; returns the application credential."""
    maker = Maker(cluster, cluster.names()[0])
    maker.images()
    maker.definitions()
    maker.directory()
    return maker.credential()


def command(cluster, *words):
    """(exit code, output) of the operator's command on the first host."""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.hosts()[0]["admin_socket"], *words], text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120, check=False)
    return done.returncode, done.stdout


def send_piece(client, upload, number):
    data = pattern(upload["size"])[number * upload["piece_bytes"]:][:upload["piece_bytes"]]
    return client.call("PUT", f"/v1/uploads/{upload['id']}/pieces", data, {"X-Tessera-Piece": str(number)}, timeout=120).status


def files(cluster):
    """Leaves backups and an export in the cluster's folder, and an upload of which the first piece is missing."""
    name, credential = cluster.names()[0], fill(cluster)
    maker = Maker(cluster, name)
    shared = maker.call("GET", "/v2/images?name=shared")["images"][0]["id"]
    answers = {"accounts": read_all(cluster, name), "credential": credential, "exported": shared}
    for words in (("backup", "create", f"{cluster.dir}/plain.backup"), ("backup", "create", f"{cluster.dir}/secrets.backup", "--with-secrets"),
                  ("image", "export", shared, f"{cluster.dir}/export")):
        code, said = command(cluster, *words)
        if code != 0:
            raise lib.ClusterFailure(said)
    upload = maker.call("POST", "/v1/uploads", {"image": maker.image("in pieces"), "size": 33 * lib.MIB + 1}, account="demo")
    if send_piece(maker.clients["demo"], upload, 1) != 200:
        raise lib.ClusterFailure("the piece was refused")
    return {**answers, "upload": upload, "clock": int(time.time()) - PAST_SECONDS}


def must(cluster, name, *words):
    if cluster.tessera(name, *words, timeout=120) is None:
        raise lib.ClusterFailure(f"{name}: {' '.join(words)} fails")


def disks_of(cluster, name):
    """The state and the number of chunks of each disk of a host, by its path in the cluster's folder."""
    listed = caches.local(cluster.host(name)["admin_socket"], "GET", "/v1/host/disks").json()["disks"]
    return {os.path.relpath(disk["path"], cluster.dir): [disk["state"], disk["chunks"]] for disk in listed}


def several_disks(cluster):
    """Spreads image data over several disks of each host, and leaves a stopped cache in the cluster's folder."""
    first, second = cluster.names()
    credential, maker = fill(cluster), Maker(cluster, first)
    for name, disk in ((first, "disk2"), (first, "disk3"), (second, "disk2")):
        os.mkdir(f"{cluster.dir}/{name}/{disk}")
        must(cluster, name, "disk", "add", f"{cluster.dir}/{name}/{disk}")
    spread = [maker.image(f"spread {n}", pattern(4 * lib.MIB + 9000 + n)) for n in range(12)]
    must(cluster, first, "disk", "drain", f"{cluster.dir}/{first}/data/blobs")
    with caches.Cache(cluster, "cache1") as cache, cache.client("demo") as client:
        must(cluster, first, "cache", "warm", spread[0], "--all", "--wait")
        if client.download(spread[1])[0] != 200:
            raise lib.ClusterFailure("the cache does not serve")
        cache.stop()
    return {"accounts": read_all(cluster, first), "credential": credential, "cached": spread[:2],
            "disks": {name: disks_of(cluster, name) for name in cluster.names()}}


def settings_and_pairs(cluster):
    """The values of STORED_SETTINGS with their source, and the pairs of projects."""
    with lib.Client(cluster, cluster.names()[0]) as client:
        settings = client.call("GET", "/v1/settings").json()["settings"]
        return {"settings": {s["name"]: [s["value"], s["source"]] for s in settings if s["name"] in STORED_SETTINGS},
                "pairs": client.call("GET", "/v1/project-pairs").json()}


def shared_snapshots(cluster, maker):
    """Four nights of a server, of which the first is deleted. Returns the ids of the others."""
    nights.turn_on(nights.operator(cluster))
    server, disk, images = lib.new_id(), bytearray(pattern(5 * lib.MIB + 512)), []
    for night in range(4):
        for at in (50_000 + 9000 * night, 4 * lib.MIB + 20_000 * night):
            disk[at:at + 7] = b"night %d" % night
        images.append(maker.image("backup", bytes(disk), instance_uuid=server, image_type="backup"))
    maker.call("DELETE", f"/v2/images/{images[0]}", account="demo")
    return images[1:]


def copies(cluster):
    """Leaves a deleted image, a mirrored one, and a backup directory in the cluster's folder."""
    name, credential = cluster.names()[0], fill(cluster)
    maker = Maker(cluster, name)
    snapshots = shared_snapshots(cluster, maker)
    lib.wait_for(lambda: command(cluster, "config", "set", "delete_delay", "7d")[0] == 0, 30)
    for setting in STORED_SETTINGS.items():
        must(cluster, name, "config", "set", *setting)
    deleted = maker.image("deleted for a while", pattern(DELETED_BYTES))
    maker.call("DELETE", f"/v2/images/{deleted}", account="demo")
    with lib.Cluster(hosts=1) as source:
        mirrored = Maker(source, "host1").image("mirrored", pattern(4 * lib.MIB + 77))
        code, _, said = mirrors.Mirror(source, cluster, source.host("host1")["api_url"]).run()
    if code != 0:
        raise lib.ClusterFailure(said)
    must(cluster, name, "backup", "create", "--data", "--init", "--with-secrets", f"{cluster.dir}/backups")
    return {"accounts": read_all(cluster, name), "credential": credential, "deleted": deleted, "mirrored": mirrored, "snapshots": snapshots,
            "settings_and_pairs": settings_and_pairs(cluster), "clock": int(time.time()) - PAST_SECONDS}


def make(version):
    settings = every_setting()
    with tempfile.TemporaryDirectory() as archive, tempfile.TemporaryDirectory() as programs:
        live_in_the_past(programs)
        os.chdir(programs)  # a cache's clock is a file in the working directory
        with lib.Cluster(hosts=1, settings=settings) as cluster:
            name, credential = cluster.names()[0], fill(cluster)
            answers = {"accounts": read_all(cluster, name), "credential": credential}
            cluster.stop(name)
            pack(archive, cluster, "stopped", answers)
            cluster.start(name)
            maker = Maker(cluster, name)
            maker.image("after the start", pattern(6000))
            images = maker.call("GET", "/v2/images?name=small", account="demo")["images"]
            maker.call("DELETE", f"/v2/images/{images[0]['id']}", account="demo")
            answers["accounts"] = read_all(cluster, name)
            cluster.kill(name)
            pack(archive, cluster, "killed", answers)
        with lib.Cluster(hosts=3, settings=settings) as cluster:
            credential, names = fill(cluster), cluster.names()
            cluster.stop(names[2])
            Maker(cluster, names[0]).image("while one was away", pattern(6000))
            answers = {"accounts": read_all(cluster, names[1]), "credential": credential}
            cluster.kill(names[0])
            cluster.stop(names[1])
            pack(archive, cluster, "three", answers)
        with lib.Cluster(hosts=1, settings=settings) as cluster:
            answers = files(cluster)
            cluster.stop(*cluster.names())
            pack(archive, cluster, "files", answers)
        with lib.Cluster(hosts=2, settings=settings) as cluster:
            answers = several_disks(cluster)
            cluster.stop(cluster.names()[1])
            cluster.kill(cluster.names()[0])
            pack(archive, cluster, "disks", answers)
        with lib.Cluster(hosts=1, settings=settings) as cluster:
            answers = copies(cluster)
            cluster.kill(*cluster.names())
            pack(archive, cluster, "copies", answers)
        os.makedirs(FOLDER, exist_ok=True)
        target = os.path.join(FOLDER, version + ".tar.xz")
        subprocess.run(["tar", "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0", "-C", archive,
                        "--use-compress-program=xz -9e", "-cf", target, *sorted(os.listdir(archive))], check=True)
    print(f"{target}: {os.path.getsize(target)} bytes")


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__)
        raise SystemExit(2)
    own_network()
    make(sys.argv[1])
