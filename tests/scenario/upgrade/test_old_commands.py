"""Hosts and workstations are not upgraded in one moment. So the `tessera` command of the previous release works with the newest hosts, and the
newest command with hosts of that release: every command that existed then does the same, with the same exit code. Its JSON has all
fields that it had, and its tables have all columns. The clusters are formed by these commands, too."""
import contextlib
import json
import os
import re
import subprocess
import tempfile

import lib
from lib.releases import PREVIOUS, release

LONG_ONLY = True
NEW = lib.BIN
KEYSTONE = "http://127.0.0.1:9"  # nobody answers there
FAIL = {"image show of none": 3, "host role, refused": 3, "host remove, refused": 3, "host remove of none": 3, "cluster init, again": 3,
        "cluster join, again": 3, "keystone register": 3, "wrong usage": 2, "no such command": 2,
        "status --check": 1}  # two hosts always have a warning
# The fields and columns of each command that the changelog names as removed.
REMOVED: dict[str, set[str]] = {}


def mixed(folder, command, host):
    """A folder with the command of one version, and the host of another."""
    where = os.path.join(folder, f"{os.path.samefile(command, NEW)}-{os.path.samefile(host, NEW)}")
    os.mkdir(where)
    os.symlink(os.path.join(command, "tessera"), os.path.join(where, "tessera"))
    os.symlink(os.path.join(host, "tesserad"), os.path.join(where, "tesserad"))
    return where


def paths(value, where=""):
    """Every field of an answer, whatever its value: {"hosts": [{"name": ...}]} has /hosts, /hosts/ and /hosts//name. Where a name is
    data, as that of a host is, it is in a value."""
    if isinstance(value, dict):
        return {p for key, inner in value.items() for p in {f"{where}/{key}"} | paths(inner, f"{where}/{key}")}
    if isinstance(value, list):
        return {p for inner in value for p in {f"{where}/"} | paths(inner, f"{where}/")}
    return set()


def columns(text):
    """The titles of the tables that a command prints for a program."""
    return {word for line in text.splitlines() if re.fullmatch("[A-Z ]+", line) for word in line.split()}


class Operator:
    """Runs each command as text and as JSON, on a host and, where a user would, over the network."""

    def __init__(self, cluster, programs):
        self.cluster, self.programs, self.seen = cluster, programs, {}

    def run(self, words, name="host1", network=False):
        base = ["--url", self.cluster.host(name)["api_url"]] if network else ["--socket", self.cluster.host(name)["admin_socket"]]
        environment = self.cluster.environment(name) if network else {k: v for k, v in os.environ.items() if not k.startswith("OS_")}
        done = subprocess.run([os.path.join(self.programs, "tessera"), *([] if network else base), *words], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=120, check=False, env=environment)
        return done.returncode, done.stdout, done.stderr

    def leads(self, name):
        """Only the leader shows `log_index`, and a busy machine may cause an election."""
        if self.cluster.leader([name]) != name:
            self.run(["leader", "transfer", name], name)
        return self.cluster.leader([name]) == name

    def does(self, what, *words, name="host1", network=False, text=True):
        """Notes the exit code and the fields of the answer under @what. Returns the answer."""
        answer = None
        if text:
            code, out, _ = self.run(words, name, network)
            self.seen[what + " (text)"] = (code, columns(out), "")
        if words[0] == "status" or words[:2] == ("host", "list"):
            lib.wait_for(lambda: self.leads(name), 60, 0.5)
        code, out, error = self.run([*words, "-o", "json"], name, network)
        with contextlib.suppress(ValueError):
            answer = json.loads(out)
        self.seen[what] = (code, paths(answer), error.strip()[-300:])
        return answer or {}


def operations(o, image, folder):
    # The event of a warning has further fields. Two hosts always have a warning, but it is recorded only after some seconds.
    assert lib.wait_until(lambda: "warning.raised" in o.run(["event", "list", "-o", "json"])[1], 60, 0.5)
    for words in ("event list", "ok-to-stop host2", "rebalance --dry-run", "job list --all", "replica list", "replica list --missing", "cert list",
                  "config list", "config set repair_mib_per_second 500", "config get replicas", "status --check", "scrub start", "scrub status",
                  "orphans", "orphans --remove --yes", "host maintenance host2 on", "host maintenance host2 off", "image list --wrong-format",
                  "image locate IMAGE", "image verify IMAGE", "image verify --all --quick", "image set-replicas IMAGE default"):
        o.does(words, *words.replace("IMAGE", image).split())
        if words == "scrub status":  # a pass that still runs has other fields than one that has ended
            assert lib.wait_until(lambda: not re.search('"(now|asked|scrub_percent)"', json.dumps(o.does("scrub status", "scrub", "status"))), 60, 0.5)
    os.mkdir(f"{folder}/backups")
    o.does("backup create", "backup", "create", f"{folder}/backups", "--keep", "1")
    o.does("image export", "image", "export", image, f"{folder}/export", text=False)
    o.does("image import", "image", "import", f"{folder}/export", "--new-id")


def tenants_and_disks(o, image, folder):
    os.mkdir(f"{folder}/disk2")
    for words in ("project create work", "user create carol --password-file FOLDER/admin-password", "user grant carol --project work",
                  "image set IMAGE --property a=b --shared", "image unset IMAGE --property a", "image share IMAGE work",
                  "image unshare IMAGE work", "image deactivate IMAGE", "image reactivate IMAGE", "image link IMAGE", "disk add FOLDER/disk2",
                  "disk drain FOLDER/disk2"):
        o.does(words, *words.replace("IMAGE", image).replace("FOLDER", folder).split(), text=False)
    for words in ("project list", "user list", "image links IMAGE", "disk list", "cache list", "cache orders", "orphans --remove --force --yes"):
        o.does(words, *words.replace("IMAGE", image).split())
    o.does("whoami", "whoami", network=True)
    for words in ("disk remove FOLDER/disk2", "user revoke carol --project work --role member", "user delete carol --yes", "project delete work --yes"):
        o.does(words, *words.replace("FOLDER", folder).split(), text=False)


def every_command(cluster, programs):
    o, path = Operator(cluster, programs), os.path.join(cluster.dir, "disk.raw")
    with open(path, "wb") as f:
        f.write(os.urandom(40 * lib.MIB))
    for way, network in (("", False), (" over the network", True)):
        image = o.does("image upload" + way, "image", "upload", path, "--name", "disk", "--disk-format", "raw", "--container-format", "bare",
                       network=network, text=False).get("id", "none")
        o.does("image list" + way, "image", "list", network=network)
        o.does("image show" + way, "image", "show", image, network=network)
        o.does("image download" + way, "image", "download", image, "--file", path + ".copy", network=network)
        with open(path, "rb") as sent, open(path + ".copy", "rb") as got:
            o.seen["the data" + way] = (sent.read() == got.read(), set(), "")
        o.does("image inspect" + way, "image", "inspect", image, network=network)
        o.does("image inspect --all" + way, "image", "inspect", "--all", network=network)
        o.does("quota show" + way, "quota", "show", network=network)
        o.does("openrc" + way, "openrc", "--project", "admin", "--interface", "admin", network=network)
        o.does("status" + way, "status", network=network)
    o.does("image inspect FILE", "image", "inspect", path, "--disk-format", "raw")
    o.does("image show of none", "image", "show", lib.new_id())
    o.does("host list", "host", "list")
    operations(o, image, cluster.dir)
    tenants_and_disks(o, image, cluster.dir)
    o.does("host role", "host", "role", "host2", "image")
    o.does("host role, refused", "host", "role", "host2", "witness")
    o.does("host remove, refused", "host", "remove", "host2")
    o.does("host remove of none", "host", "remove", "nobody", "--force", "--lose-images")
    o.does("cluster init, again", "cluster", "init", "--name", "second")
    token = o.does("cluster token create", "cluster", "token", "create", "--role", "witness").get("token", "none")
    o.does("cluster join, again", "cluster", "join", token)
    o.does("admin-endpoint show", "admin-endpoint", "show")
    o.does("admin-endpoint move", "admin-endpoint", "move", text=False)
    o.does("leader transfer", "leader", "transfer", text=False)
    lib.wait_for(cluster.leader, 20)
    o.does("quota set", "quota", "set", "--default", "image_count_total=500")
    o.does("quota set of a project", "quota", "set", "demo", "image_count_total=7", "image_size_total=")
    o.does("quota show of a project", "quota", "show", "demo")
    o.does("keystone register", "keystone", "register", "--region", "R", "--public-url", KEYSTONE)
    o.does("wrong usage", "image", "show")
    o.does("no such command", "image", "paint")
    o.does("password", "password", "demo", "--password-file", os.path.join(cluster.dir, "admin-password"))
    return o.seen


def compare(results):
    old, version = release(), PREVIOUS
    found = {}
    with tempfile.TemporaryDirectory() as folder:
        for what, command, host in ((version, old, old), (f"the command of {version}, new hosts", old, NEW), (f"the new command, hosts of {version}", NEW, old)):
            os.environ["TESSERA_BIN"] = programs = mixed(folder, command, host)
            with lib.Cluster(hosts=2) as cluster:
                found[what] = every_command(cluster, programs)
    expected = found.pop(version)
    failed = {name.replace(" (text)", ""): code for name, (code, _, _) in expected.items() if code is not True and code != 0}
    results.equal(f"{version} does what this test asks for", failed, FAIL)
    for what, seen in found.items():
        for name, (code, fields, _) in expected.items():
            gone = sorted(fields - seen[name][1] - REMOVED.get(name, set()))
            results.check(f"{what}: {name}", code == seen[name][0] and not gone,
                          "" if code == seen[name][0] and not gone else f"exit code {seen[name][0]}, was {code}; fields gone: {gone}; {seen[name][2]}")


def main():
    results = lib.Results(os.path.basename(__file__))
    compare(results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
