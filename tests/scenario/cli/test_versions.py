"""The recipe of docs/versions.md as it is written, and what --replace and --keep must refuse or spare. test_cloud.py types its step with Nova."""
import contextlib
import functools
import http.server
import json
import os
import pty
import shlex
import signal
import subprocess
import threading

import lib
from lib import manual, questions, remedy, samples
from lib.gated_command import Command
from lib.named_site import DISK, NamedSite
from lib.request_gate import RequestGate
from lib.tenant_shell import Vendor
from lib.vsphere_export import Export

PAGE = "versions.md"


class Site(NamedSite):
    def __init__(self, cluster, results):
        super().__init__(cluster, results)
        self.gate = RequestGate(os.path.join(cluster.dir, "requests"), self.socket)

    def start(self, *words):
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", self.gate.path, *words], cwd=self.root.home, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def at_terminal(self, *words):
        screen, terminal = pty.openpty()
        with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", self.socket, *words], stdout=terminal, env={"COLUMNS": "80"}):
            os.close(terminal)
            shown = b""
            with contextlib.suppress(OSError):
                while more := os.read(screen, 4096):
                    shown += more
        os.close(screen)
        return shown.decode()


def types(shell, heading, **values):
    lines = manual.sections(PAGE)[heading]
    return [shell(shlex.join(step.words(values))).strip() for step in manual.steps(line for line in lines if line.startswith("    "))]


def follow_recipe(site, results, shell, name, publish):
    """Each step is typed twice, and the last job also starts again when it has published. Returns the builds, the newest first."""
    def twice(heading, **more):
        values = {"app": name, "app-1234": f"{name}-1234", "web": shell.project, **more}
        printed, once = types(shell, heading, **values), site.versions(name)
        types(shell, heading, **values)
        results.equal(f"{name}: a repeated `{heading}` changes nothing", site.versions(name), once)
        return printed

    builds = []
    for number in range(6):
        if number < 5:
            site.build()
        builds = twice("Build") + builds
        results.equal("the build's name has one match, which no other project reads",
                      (site.named(f"{name}-1234"), site.reads(site.other, builds[0])), (builds[:1], False))
        twice(publish)
    results.equal("the name has the last build, and the others are hidden", site.versions(name), (builds[:1], builds[1:]))
    table = twice("Roll back", ID=builds[0])[0]
    results.equal("the table has the newest first", [row.split()[0] for row in table.splitlines()[1:]], builds)
    results.equal("the rollback leaves both copies of the bad build behind", site.named(name), [builds[2]])
    twice("Clean up")
    results.equal("the listed version and the three earlier ones stay, and so do the withdrawn ones", site.versions(name),
                  ([builds[2]], builds[:2] + builds[3:]))
    return builds


def recipe(site, results):
    follow_recipe(site, results, site.web, "app", "Publish")
    site.add("debian-13", owner=site.other.project, visibility="public")
    site.build()
    new, base = types(site.web, "Publish in one command")
    results.equal("an upload and a copy take their names", (site.named("app"), site.named("base")), ([new], [base]))
    before = site.versions("app")
    results.equal("a repeated job keeps the ids", types(site.web, "Publish in one command"), [new, base])
    results.equal("and leaves no hidden twins", (site.versions("app"), site.named("base", hidden=True)), (before, []))


def public_recipe(site, results):
    builds = follow_recipe(site, results, site.admin, "open", "Publish for all projects")[2:]
    results.equal("another project finds the good version by the name", site.other.fields("open", "id"), builds[:1])
    types(site.admin, "Close a name", app="open")
    results.equal("and reads none once the name is closed", [image for image in builds if site.reads(site.other, image)], [])


def telling_apart(site, results):
    old, current, newer = (site.add("apart", os_hidden=hidden) for hidden in (True, False, True))
    rows = site.at_terminal("image", "list", "--all", "--name", "apart").splitlines()[1:]
    results.equal("a narrow terminal marks the hidden rows", [(row.split()[0][-8:], "hidden" in row) for row in rows],
                  [(newer[-8:], True), (current[-8:], False), (old[-8:], True)])
    results.check("a script gets the statuses of the API", "hidden" not in site.root("tessera image list --all --name apart"))
    said = site.web.run(f"tessera image set {old} --replace")
    results.check("a switch names both versions", old in said.stdout and current in said.stderr, str(said))
    results.check("and so do its events", lib.wait_until(lambda: all(
        f"[{image[-8:]}]" in site.root("tessera event list --about images --limit 2") for image in (old, current)), 20))


def equal_versions(site, results):
    site.build()
    upload = "tessera image upload app.qcow2 --name twin --replace"
    first = site.web(upload).strip()
    site.web(f"tessera image set {first} --protected")
    results.equal("protection does not make a version differ", json.loads(site.web(f"{upload} --json"))["id"], first)
    for options in ("--tag new", "--property hw_rng_model=virtio", "--min-ram 1G"):
        before = site.web(upload).strip()
        results.check(f"{options} makes a new version", site.web(f"{upload} {options}").strip() != before)
    before = site.web(upload).strip()
    results.equal("another visibility keeps the id", (site.web(f"{upload} --community").strip(), site.web.fields("twin", "visibility")),
                  (before, ["community"]))
    site.web("tessera image set twin --shared")
    site.web(f"tessera image set {first} --replace; tessera image deactivate {first}")
    results.check("a deactivated version is replaced", site.web(upload).strip() != first)
    current = site.named("twin")
    site.add("twin")
    results.equal("an equal version stays, and a second match goes", ([site.web(upload).strip()], site.named("twin")), (current, current))
    site.web("tessera image upload app.qcow2 --replace; tessera image upload app.qcow2 --replace --tag again")
    results.equal("the file's name counts without --name", [len(ids) for ids in site.versions("app.qcow2")], [1, 1])


def members(site, results):
    site.build()
    old = site.add("offered")
    site.web(f"tessera image share {old} {site.other.project}")
    site.other(f"tessera image accept {old}")
    new = site.web("tessera image upload app.qcow2 --name offered --replace").strip()
    results.equal("a member finds the new version", site.other.fields("offered", "id"), [new])
    site.web.refused("tessera image copy offered --name offered --replace", 3, "shared too")
    results.equal("a private copy does not take the name from it", site.versions("offered"), ([new], [old]))


def refusals(site, results, url):
    current = site.add("golden", visibility="public")
    (site.root.home / "cut.qcow2").write_bytes(samples.converted(site.root.home, "qcow2")[:-200_000])
    publish = "--name golden --replace --owner web --public"
    for line, code, reason in (("tessera image upload app.qcow2 --name golden --replace --owner web", 3, "public too"),
                               (f"tessera image upload {url}/app.qcow2 --name golden --replace --owner web", 3, "public too"),
                               ("tessera image upload app.qcow2 --name golden --replace --public", 3, "that owner too"),
                               (f"tessera image upload app.qcow2 {publish} --sha256 {'0' * 64}", 1, "does not match"),
                               (f"tessera image upload cut.qcow2 {publish}", 3, "cut off"),
                               (f"true | tessera image upload - {publish}", 3, "empty"),
                               (f"tessera image set {current} --replace --hidden", 2, "only with --name"),
                               (f"tessera image set {current} --replace --name ''", 3, "needs a name")):
        site.root.refused(line, code, reason)
        results.equal("and leaves nothing", site.versions("golden"), ([current], []))
    site.root.refused(f"tessera image set {site.add('empty', None, visibility='public')} --name golden --replace", 3, "Only an active image")
    site.other.refused(f"tessera image set {current} --replace", 3, "")
    for options in ("", "--public --owner other"):
        said = site.root.run(f"tessera image upload app.qcow2 --name golden --replace {options}").stderr
        results.check("another owner's public image stays listed, with a warning", current in site.named("golden") and current in said, said)


def exports(site, results, url):
    Export(site.root.home, "two", (1, 1))
    Export(site.root.home, "one", (1,))
    site.root("gzip -1 -k two.ova one.ova")
    for source in ("two", "two.ova", "two.ova.gz", f"{url}/two.ova"):
        done = site.web.run(f"tessera image upload {source} --unpack --name vm --replace")
        results.check(f"{source}: several disks are refused", done.returncode != 0 and "disk" in done.stderr, done.stderr)
        results.equal("and nothing is left", (site.versions("vm"), site.versions("vm-disk2")), (([], []), ([], [])))
    for source in ("two.ova --disk 2", "one", "one.ova.gz", f"{url}/one.ova"):
        new = site.web(f"tessera image upload {source} --unpack --name vm --replace").strip()
        results.equal(f"{source}: a single disk takes the name", site.named("vm"), [new])
        results.equal("and keeps it in a repeated job", site.web(f"tessera image upload {source} --unpack --name vm --replace").strip(), new)


def killed_jobs(site, results):
    site.build("large.raw", 40 * lib.MIB)
    Export(site.root.home, "resumed", (4,))
    command = Command(site.cluster)
    for name, source in (("file", "large.raw"), ("export", "resumed")):
        old, words = site.add(name), ("image", "upload", str(site.root.home / source), "--name", name, "--owner", "web", "--replace")
        command.ended(signal.SIGKILL, lib.MIB, *words)
        listed, begun = site.versions(name)
        results.equal(f"{name}: a killed job leaves the name alone", (listed, len(begun)), ([old], 1))
        site.root(shlex.join(("tessera", *words)))
        results.equal("and the next one continues its image", site.versions(name), (begun, [old]))


def late_refusal(site, results):
    old = site.add("late")
    site.gate.at("POST /v2/images ", lambda: site.root(f"tessera image set {old} --public"))
    with site.start("image", "upload", "app.qcow2", "--name", "late", "--owner", "web", "--replace") as job:
        output, said = job.communicate(timeout=120)
    listed, new = site.versions("late")
    results.equal("a switch that is refused after the transfer prints no id", (job.returncode, output, listed), (3, "", [old]))
    site.root(f"tessera image set {old} --shared")
    remedy.follow(site.cluster, results, "only the switch is left", said, "host1")
    results.equal("and needs no second transfer", site.named("late"), new)


def repeated_requests(site, results):
    old, new = site.add("again"), site.add("candidate")

    def switch(name):
        return site.client.call("POST", f"/v1/images/{new}/replace?name={name}", None, {"Idempotency-Key": "switch"}).status

    assert switch("again") == 200
    later = site.add("again")
    results.equal("a repeated request does not hide a later upload", (switch("again"), sorted(site.named("again"))), (200, sorted([new, later])))
    site.root(f"tessera image set {old} --replace")
    results.equal("a repeated request does not undo a rollback", (switch("again"), site.named("again")), (200, [old]))
    results.equal("its key is refused for another name", switch("other"), 422)


def keeping(site, results):
    def hidden(name, data=DISK, **fields):
        return site.add(name, data, os_hidden=True, tags=["keep"], **fields)

    oldest, middle, newest = (hidden("kept") for _ in range(3))
    spared = [hidden("kept", None), hidden("kept", owner=site.other.project), hidden("alone"), hidden(None), hidden(None)]
    for options, reason in (("--keep 1", "needs --hidden"), ("--hidden --keep 0", "from 1 on"), ("--hidden --keep ''", "")):
        site.root.refused(f"tessera image delete --tag keep {options} --yes", 2, reason)
    chosen = json.loads(site.root("tessera image delete --hidden --tag keep --keep 1 --sort created --limit 1 --dry-run --json"))
    results.equal("the order of --sort does not change what is spared", [image["id"] for image in chosen], [oldest])
    questions.answer(["--socket", site.socket, "image", "delete", "--hidden", "--tag", "keep", "--keep", "1"], "y",
                     lambda: site.root(f"tessera image set {newest} --replace"))
    results.equal("a switch before the yes spares the next version", [site.client.show(image).status for image in (oldest, middle, newest)], [404, 200, 200])
    results.equal("uploads, other owners, other names and images without one stay", {site.client.show(image).status for image in spared}, {200})


def imports(site, results):
    old = site.add("restored")
    site.root(f"tessera image export {old} listed; tessera image set {old} --hidden; tessera image export {old} hidden")
    results.equal("an import without a listed namesake says nothing", site.root.run("tessera image import listed --new-id").stderr, "")
    current = site.named("restored")
    said = site.root.run("tessera image import listed --new-id").stderr
    remedy.follow(site.cluster, results, "If it is an old version", said, "host1")
    results.equal("an import says that it has become the newest, and how to undo that", site.named("restored"), current)
    results.check("a hidden one is the newest for --keep", "--keep" in site.root.run("tessera image import hidden --new-id").stderr)


def body(vendor, cluster, results):
    site = Site(cluster, results)
    vendor.RequestHandlerClass = functools.partial(Vendor, directory=site.root.home)
    with site.client:
        for story in (recipe, public_recipe, telling_apart, equal_versions, members, killed_jobs, late_refusal, repeated_requests, keeping, imports):
            results.note(story.__name__)
            story(site, results)
        for story in (refusals, exports):
            results.note(story.__name__)
            story(site, results, f"http://127.0.0.1:{vendor.server_port}")


def main():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Vendor) as vendor:
        threading.Thread(target=vendor.serve_forever, daemon=True).start()
        return lib.run_test("versions", functools.partial(body, vendor), hosts=1,
                            settings={"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(vendor.server_port)})


if __name__ == "__main__":
    raise SystemExit(main())
