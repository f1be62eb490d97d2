"""Walks the table of commands. No changing verb acts on an empty operand, in a dry run, after a no, on a namesake in another project, or on
a thing that has changed before the yes. A new command fails this test until it has a row below."""
import contextlib
import dataclasses
import json
import os
import pathlib
import shlex
import typing

import lib
from lib import questions, remedy

READING = """image list; image show; image servers; image links; image versions; image locate; usage; whoami; openrc; project list; project show; project pairs;
    user list; quota show; status; doctor; event list; job list; job show; host list; host show; ok-to-stop; replica list; scrub status; disk list;
    volume list; ceph list; cache list; cache orders; config list; config get; cert list; admin-endpoint show; backup show; backup images;
    mirror list; help; version"""


@dataclasses.dataclass(frozen=True)
class Verb:
    operands: str = ""
    options: str = ""
    alters_image: bool = False  # its first operand is an image that it alters or deletes
    about: str = ""             # it asks here, and the question has this word
    asks_in: str = ""           # it has --yes, but asks only in the situation of that scenario
    before_yes: typing.Optional[typing.Callable] = None  # changes the thing, given the site


def renamed(image):
    return lambda site: site.must("image", "set", image, "--property", f"changed={lib.new_id()}")


VERBS = {
    "image upload": Verb("disk"), "image copy": Verb("ours", "--name copy"),
    "image download": Verb("ours", "--file copy", asks_in="cli_files"),
    "image set": Verb("ours", "--public", alters_image=True), "image unset": Verb("ours", "--tag t", alters_image=True),
    "image delete": Verb("ours", alters_image=True, about="project admin", before_yes=renamed("ours")),
    "image undelete": Verb("gone", alters_image=True),
    "image purge": Verb("gone", alters_image=True, about="project admin", before_yes=lambda site: site.must("image", "undelete", "gone")),
    "image deactivate": Verb("ours", alters_image=True), "image reactivate": Verb("ours", alters_image=True),
    "image share": Verb("ours web", alters_image=True), "image unshare": Verb("ours web", alters_image=True),
    "image accept": Verb("ours"), "image reject": Verb("ours"), "image link": Verb("ours"), "image unlink": Verb("ours 5f3a"),
    "image inspect": Verb("ours", "--mark"), "image export": Verb("ours out"), "image import": Verb("out"),
    "image set-format": Verb("ours raw", alters_image=True),
    "image set-replicas": Verb("ours 1", alters_image=True, asks_in="safe_defaults"),
    "image verify": Verb("ours"), "image rollback": Verb("ours", alters_image=True),
    "metadef load": Verb("space.json", "--replace", about="Ours",
                         before_yes=lambda site: site.call("POST", "/v2/metadefs/namespaces/Ours/tags/late")),
    "project create": Verb("new"), "project pair": Verb("theirs web"), "project unpair": Verb("theirs"),
    "project delete": Verb("web", about="project web", before_yes=lambda site: site.add("late", owner=site.web)),
    "user create": Verb("new"), "user enable": Verb("ann"), "user grant": Verb("ann", "--project web"),
    "user delete": Verb("ann", about="user ann", before_yes=lambda site: site.describe_ann()),
    "user disable": Verb("ann", about="user ann", before_yes=lambda site: site.describe_ann()),
    "user revoke": Verb("admin", "--project admin --role admin", about="No other administrator"),
    "password": Verb("ann", asks_in="cli_tenants"), "quota set": Verb("web image_count_total=1"), "keystone register": Verb(),
    "job pause": Verb("1"), "job resume": Verb("1"), "job cancel": Verb("1"), "run forget": Verb("1"),
    "host maintenance": Verb("host2 on"), "host role": Verb("host2 witness"), "host rename": Verb("host2 other"), "host allow-virtual-ip": Verb(),
    "drain": Verb("host2", about="host host2"),
    "host remove": Verb("2", "--force", about="host host2", before_yes=lambda site: site.must("host", "rename", "host2", "second")),
    "host reset": Verb(about="host host1"),
    "rebalance": Verb(asks_in="drain"), "scrub start": Verb(), "orphans": Verb("", "--remove", about="All hosts"),
    "disk add": Verb("disk2"), "disk drain": Verb("disk2"), "disk remove": Verb("disk2"), "disk refetch": Verb("disk2"), "disk adopt": Verb("disk2"),
    "volume sync": Verb(), "volume grow": Verb("1 20G"), "volume retire": Verb("1", asks_in="volumes_faults"), "volume adopt": Verb("1"),
    "ceph sync": Verb(), "ceph check": Verb(), "cache warm": Verb("ours", "--all"), "cache cancel": Verb("1"), "cache remove": Verb("hv1"),
    "cluster init": Verb(), "cluster token create": Verb(), "cluster join": Verb("token"), "cluster takeover": Verb(asks_in="two_hosts"),
    "config set": Verb("delete_delay 0", asks_in="safe_defaults"),
    "config unset": Verb("delete_delay", asks_in="safe_defaults"), "config adopt": Verb(), "config confirm": Verb(),
    "cert install": Verb("chain key", asks_in="cert_install"), "cert renew": Verb("host2"), "cert rotate-ca": Verb(about="new authority"),
    "admin-endpoint move": Verb("host2"), "leader transfer": Verb("host2"),
    "backup create": Verb("backups"), "backup schedule": Verb("backups", asks_in="backup_schedule"), "backup verify": Verb("backups"), "backup offsite": Verb("backups true"),
    "backup extract": Verb("backups ours out"), "backup prune": Verb("backups", "--keep 1"), "backup fill": Verb("backups"),
    "restore": Verb("backups", asks_in="backup_order"),
    "migrate glance": Verb("", "--from none", asks_in="engine_questions"), "mirror": Verb("", "--from none", asks_in="engine_questions"),
    "mirror promote": Verb("ours", asks_in="engine_questions"),
}

RECORDS = ("/v2/images?visibility=all", "/v2/images?visibility=all&os_hidden=true", "/v1/deleted-images", "/v2/metadefs/namespaces/Ours",
           "/identity/v3/users", "/identity/v3/projects", "/identity/v3/role_assignments", "/v1/quotas", "/v1/cache-orders", "/v1/project-pairs")


class Site:
    """Two hosts with something for each verb to act on."""

    def __init__(self, cluster):
        self.cluster, self.socket = cluster, cluster.host("host1")["admin_socket"]
        self.home = pathlib.Path(cluster.dir, "home")
        self.home.mkdir()
        self.login = cluster.environment("host1", "admin")
        (self.home / "disk").write_bytes(bytes(4096))
        (self.home / "space.json").write_text(json.dumps({"namespace": "Ours"}), encoding="utf-8")
        self.web = json.loads(self.must("project", "create", "web", "--json"))["id"]
        self.ann = json.loads(self.must("user", "create", "ann", "--project", "web", "--json"))["id"]
        self.must("config", "set", "delete_delay", "1d")
        self.must("config", "set", "write_replicas", "1")  # so that a host can be drained
        self.must("metadef", "load", "space.json")
        projects = {p["name"]: p["id"] for p in self.call("GET", "/identity/v3/projects")["projects"]}
        self.images = {name: self.add(name, owner=projects[owner], tags=["t"])
                       for name, owner in (("ours", "admin"), ("gone", "admin"), ("theirs", "demo"), ("theirs-gone", "demo"))}
        self.must("backup", "create", "backups", "--data", "--init")
        self.must("image", "delete", "gone", "theirs-gone")
        self.must("backup", "create", "backups", "--data")

    def call(self, method, path, body=None, kind="application/json"):
        with contextlib.closing(lib.LocalConnection(self.socket, 60)) as connection:
            connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, {"Content-Type": kind} if body else {})
            reply = connection.getresponse()
            data = reply.read()
        assert reply.status < 300, (path, data)
        return json.loads(data) if data else None

    def add(self, name, **fields):
        image = self.call("POST", "/v2/images", {"name": name, "disk_format": "raw", "container_format": "bare", **fields})["id"]
        self.call("PUT", f"/v2/images/{image}/file", os.urandom(4096), "application/octet-stream")
        return image

    def describe_ann(self):
        self.call("PATCH", f"/identity/v3/users/{self.ann}", {"user": {"description": lib.new_id()}})

    def run(self, *words):
        return remedy.tessera(*words, socket=self.socket, cwd=self.home, env={})

    def must(self, *words):
        done = self.run(*words)
        assert done.returncode == 0, done
        return done.stdout

    def answer(self, words, reply, meanwhile=lambda: None):
        return questions.answer(["--socket", self.socket, *words], reply, meanwhile, cwd=self.home, env={"PATH": os.environ["PATH"]})

    def state(self):
        state = {path: self.call("GET", path) for path in RECORDS}
        for image in (self.images["ours"], self.images["theirs"]):
            state[image] = [self.call("GET", f"/v2/images/{image}/members"), self.call("GET", f"/v1/images/{image}/links"),
                            self.call("GET", f"/v1/images/{image}/replicas").get("replicas_wanted")]
        state["hosts"] = [[host.get(key) for key in ("name", "roles", "drain", "maintenance")] for host in self.call("GET", "/v1/hosts")["hosts"]]
        state["authorities"] = [authority["pem"] for authority in self.call("GET", "/v1/certs")["authorities"]]
        state["rebalance"] = self.call("GET", "/v1/rebalance").get("state")
        state["files"] = sorted(str(path) for path in self.home.rglob("*"))
        return state


def line(name, verb, operands=None):
    return [*name.split(), *(verb.operands.split() if operands is None else operands), *shlex.split(verb.options)]


def differences(before, after):
    return [key for key in before if before[key] != after[key]]


def flags_of(command):
    return [option["name"] for option in command["options"] if " " not in option["name"]]


def the_table_is_whole(results, commands):
    reading = {" ".join(name.split()) for name in READING.split(";")}
    results.equal("each command is known to read or to change", sorted(set(commands) ^ reading ^ set(VERBS)), [])
    results.equal("each verb with --yes is asked here, or in another scenario",
                  [name for name, verb in VERBS.items() if ("--yes" in flags_of(commands[name])) != bool(verb.about or verb.asks_in)], [])
    results.equal("those scenarios exist", [verb.asks_in for verb in VERBS.values() if verb.asks_in and
                                            not list(pathlib.Path(lib.ROOT, "tests", "scenario").glob(f"*/test_{verb.asks_in}.py"))], [])


def empty_operands(results, site, commands):
    before, accepted = site.state(), []
    for name, command in commands.items():
        verb = VERBS.get(name, Verb())
        operands = verb.operands.split() or [""]
        for n in range(len(operands)):
            words = line(name, verb, [*operands[:n], "", *operands[n + 1:]]) + (["--yes"] if "--yes" in flags_of(command) else [])
            done = site.run(*words)
            if done.returncode != 2 or "operand is empty" not in done.stderr:
                accepted.append(shlex.join(words))
    results.equal("an empty operand is a usage error in every command", accepted, [])
    results.equal("and changes nothing", differences(before, site.state()), [])


def dots(results, site, commands):
    """In a URL, "." and ".." would name something else. As files they are ordinary operands, and a new project or user may be called so."""
    before, blamed, accepted = site.state(), [], []
    for name, verb in VERBS.items():
        if name.split()[0] in ("backup", "restore") or name in ("project create", "user create"):
            continue
        operands = verb.operands.split()
        for n, dot in ((n, dot) for n, word in enumerate(operands) for dot in (".", "..") if word not in ("disk", "disk2", "out", "space.json")):
            words = line(name, verb, [*operands[:n], dot, *operands[n + 1:]]) + (["--yes"] if "--yes" in flags_of(commands[name]) else [])
            done = site.run(*words)
            blamed += [shlex.join(words)] * ("older version" in done.stderr)
            accepted += [shlex.join(words)] * (done.returncode == 0)
    results.equal("no verb blames the host's version for the operands . and ..", blamed, [])
    results.equal("all refuse them", accepted, [])
    results.equal("and change nothing", differences(before, site.state()), [])
    for words in ("cache remove", "job cancel", "quota show"):
        said = site.run(*words.split(), "..").stderr
        results.check(f"`{words}` names the cause, and no status of HTTP", '".." cannot be used' in said and "HTTP" not in said, said)


def dry_runs(results, site, commands):
    before, understood = site.state(), []
    for name, verb in VERBS.items():
        flags = flags_of(commands[name])
        if "--dry-run" not in flags:
            understood += [name] * (site.run(*line(name, verb), "--dry-run").returncode != 2)
            continue
        for flag in flags:
            for operands in (None, []):  # some flags are filters, which stand in place of operands
                site.run(*line(name, verb, operands), *{flag, "--dry-run", *{"--yes"} & set(flags)})
        results.equal(f"`{name} --dry-run` changes nothing, beside any other flag", differences(before, site.state()), [])
    results.equal("the other verbs refuse --dry-run", understood, [])
    results.equal("and change nothing", differences(before, site.state()), [])


def noes(results, site):
    before = site.state()
    for name, verb in VERBS.items():
        if verb.about:
            talk = site.answer(line(name, verb), "n")
            results.check(f"`{name}` asks on standard error, and names its subject", verb.about in talk.question and "[y/N]" not in talk.output, str(talk))
            results.equal("a no changes nothing", (talk.code, differences(before, site.state())), (3, []))


def namesakes(results, site, commands):
    before = site.state()
    for name, verb in VERBS.items():
        if verb.alters_image:
            first, *rest = verb.operands.split()
            namesake = "theirs-gone" if first == "gone" else "theirs"
            done = remedy.tessera(*line(name, verb, [namesake, *rest]), *{"--yes"} & set(flags_of(commands[name])), env=site.login)
            results.check(f"`{name}` takes no tenant's image by its name, and gives the id",
                          done.returncode == 3 and site.images[namesake] in done.stderr, done.stderr)
    results.equal("so those images are as they were", differences(before, site.state()), [])


def late_changes(results, site):
    for name, verb in VERBS.items():
        if verb.before_yes:
            changed = {}

            def meanwhile(verb=verb, changed=changed):
                verb.before_yes(site)
                changed.update(site.state())

            talk = site.answer(line(name, verb), "y", meanwhile)
            results.check(f"`{name}` is refused if its thing changes before the yes", bool(changed) and talk.code == 3, str(talk))
            results.equal("and leaves it alone", differences(changed, site.state()), [])


def body(cluster, results):
    site = Site(cluster)
    commands = {command["name"]: command for command in json.loads(site.must("help", "--json"))["commands"]}
    the_table_is_whole(results, commands)
    empty_operands(results, site, commands)
    dots(results, site, commands)
    dry_runs(results, site, commands)
    noes(results, site)
    namesakes(results, site, commands)
    late_changes(results, site)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("changing_verbs", body, hosts=2))
