"""Cleaning up asks a stand-in for Nova what is in use, and never takes unknown for unused. clients/test_in_use_nova.py has the real one."""
import itertools
import json
import os
import pty

import lib
from lib.fake_nova import FakeNova
from lib.tenant_shell import Shell

UNUSED = ["idle", "nightly", "odd", "old", "with-kernel"]
DEAD_CELL = 200, {"services": [{"status": "enabled"}, {"status": "UNKNOWN"}]}


def stock(client, nova):
    def add(name, **fields):
        image = client.create(name, **fields).json()["id"]
        assert client.upload(image, os.urandom(4096)).status == 204
        return image

    add("idle")
    web = nova.add("web\x1b[2J", add("running", image_type="snapshot"))
    shelved = nova.add("erp", "", "SHELVED_OFFLOADED", "west")
    add("old", image_type="snapshot", instance_uuid=web)
    add("odd", image_type="snapshot", instance_uuid="not an ID")
    add("nightly", image_type="backup", instance_uuid=shelved)
    add("with-kernel", kernel_id=add("kernel"))
    add("renamed", image_type="snapshot", instance_uuid=shelved)
    add("halfway", image_type="snapshot", instance_uuid=nova.add("crm", "", **{"OS-EXT-STS:task_state": "shelving_image_uploading"}))
    nova.add("gone", add("restorable"), "SOFT_DELETED")
    nova.add("far", add("elsewhere").upper(), "ERROR", "west")
    nova.add("last", "", **{"OS-EXT-SRV-ATTR:ramdisk_id": add("ramdisk")})


def declined(shell, line):
    """The question that a terminal gets."""
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    done = shell.run(line, stdin=terminal)
    os.close(keyboard)
    os.close(terminal)
    return done.stdout + done.stderr


def id_of(shell, name):
    """An administrator changes a tenant's image only by its id."""
    return shell.fields(name, "id")[0]


def known(results, admin):
    results.equal("--unused lists what nothing uses", admin.names("--unused"), UNUSED)
    results.equal("a limit counts only those", admin.names("--unused --limit 1"), ["with-kernel"])
    servers = json.loads(admin("tessera image servers renamed --json"))
    results.equal("a shelved server uses its snapshots", [(s["name"], s["uses_as"]) for s in servers], [("erp", "shelved disk")])
    results.check("a kernel names its image", "with-kernel" in admin.run("tessera image servers kernel").stderr)
    running = id_of(admin, "running")
    for words in ("servers running", f"delete {running}", "delete --kind snapshot", f"delete {running} --dry-run"):
        said = declined(admin, f"tessera image {words}")
        results.check(f"`{words}` names the server, as text", "web" in said and "\x1b" not in said)


def booting(results, admin, nova):
    servers = nova.servers
    nova.servers = {region: [] for region in servers}
    nova.add("new", lib.new_id(), "BUILD")
    done = admin.run("tessera image servers idle")
    results.equal("the list ends while the only server boots", (done.returncode, done.stderr), (0, ""))
    for region in servers:
        nova.servers[region] += servers[region]
    results.equal("a short page without a link does not end it", admin.names("--unused"), UNUSED)
    nova.fault = lambda path: "detail" in path and (200, {"servers": []})
    selected = json.loads(admin("tessera image delete --unused --kind snapshot --dry-run --json"))
    results.equal("a shelved server that the list lacks keeps its disk", sorted(i["name"] for i in selected), ["odd", "old", "running"])
    nova.servers, nova.fault = servers, lambda path: None


def empty_pages(results, admin, nova):
    """Nova answers with an empty page when a cell times out, and also after a last page that is just full."""
    def later(path):
        return "east" in path and "marker" in path and "deleted" not in path

    page = nova.page
    for nova.page in range(1, 6):
        results.equal(f"a list with pages of {nova.page} ends", admin.names("--unused"), UNUSED)
    nova.page = page
    for failures in (1, 2, 100):
        empty = [(200, {"servers": []})] * failures
        nova.fault = lambda path, empty=empty: later(path) and empty and empty.pop()
        if failures == 1:
            results.equal("a page that timed out is asked for again", admin.names("--unused"), UNUSED)
        else:
            admin.refused("tessera image delete --unused --yes", 4, "leaves servers out")
    nova.fault = lambda path: None


def page_without_a_cell(results, admin, nova):
    """When a cell times out, a page has only the servers of the other cells, and the next one begins after them."""
    servers, before = nova.servers, admin.names()
    idle = json.loads(admin("tessera image show idle --json"))["id"]
    nova.servers = {region: [] for region in servers}
    _, marker, _, _ = (nova.add(name, image) for name, image in (("a", lib.new_id()), ("b", lib.new_id()), ("rare", idle), ("failed", lib.new_id())))
    short = [(200, {"servers": nova.servers["east"][-1:]})]
    nova.fault = lambda path: f"marker={marker}" in path and short and short.pop()
    admin.run("tessera image delete --name idle --unused --yes")
    results.equal("a page has lacked a cell", short, [])
    results.equal("the image of a server in that cell is still there", admin.names(), before)
    nova.servers, nova.fault = servers, lambda path: None


def on_volumes(results, admin, _):
    for words in ("servers idle", "list --unused --json", "delete --unused --dry-run", "purge --unused --yes --quiet"):
        done = admin.run(f"tessera image {words}")
        results.equal(f"`{words}` says once, on standard error, which servers it cannot judge",
                      (done.returncode, done.stderr.count("3 servers on volumes were not counted"), "volume" in done.stdout), (0, 1, False))


def unknown(results, admin, nova):
    before, looks = admin.names(), itertools.count()
    endless = {"servers": [], "servers_links": [{"rel": "next", "href": "?marker=1"}]}
    for code, reason, fault in (
            (3, "administrator", lambda path: (403, {})),
            (4, "cell of Nova in west", lambda path: "west/public/os-services" in path and DEAD_CELL),
            (4, "cell of Nova in east", lambda path: "os-services" in path and next(looks) % 2 and DEAD_CELL),
            (4, "not found", lambda path: "marker" in path and (400, {"badRequest": {"message": "marker not found"}})),
            (4, "does not tell", lambda path: "detail" in path and (200, {"servers": [{"id": "x", "status": "UNKNOWN"}]})),
            (4, "understood", lambda path: "SOFT" in path and (200, "a proxy's page")),
            (4, "understood", lambda path: "detail" in path and (200, {"servers": [{"id": "x", "image": ""}]})),
            (4, "understood", lambda path: "detail" in path and (200, {"servers": [], "servers_links": {"rel": "next"}})),
            (4, "repeats a page", lambda path: "detail" in path and (200, {"servers": nova.servers["west"][:1]})),
            (4, "repeats a page", lambda path: "detail" in path and (200, endless))):
        nova.fault = fault
        for words in ("list --unused", "delete --unused --yes", "purge --unused --yes", "servers idle"):
            admin.refused(f"tessera image {words}", code, reason)
    results.check("a question says that it does not know", "unknown which" in declined(admin, f"tessera image delete {id_of(admin, 'idle')}"))
    results.equal("nothing was deleted", admin.names(), before)
    nova.fault = lambda path: None


def scripts(results, admin, nova):
    nova.asked.clear()
    by_filter = f"--name running --owner {admin.fields('running', 'owner')[0]}"
    for words, advice in ((id_of(admin, "running"), "`tessera image servers"), (by_filter, "The filter --unused")):
        said = admin.run(f"tessera image delete {words} --dry-run").stderr
        results.check(f"a script's dry run of `{words}` says what would ask Nova", f"not asked which images are in use. {advice}" in said, said)
    nova.fault = lambda path: "east" in path and nova.closed.wait()
    done = admin.run("tessera image delete --kind snapshot --yes")
    results.equal("a script goes on while a region hangs", done.returncode, 0)
    results.check("with a warning", "if it was renamed" in done.stderr)
    results.equal("and spares the renamed disk in the other one", admin.names("--kind snapshot"), ["renamed"])
    results.equal("it asks each region about three servers, and nothing else", [path.split("/")[3] for path in nova.asked], ["servers"] * 6)
    nova.fault = lambda path: None
    for options, purged in (("--unused", ["odd", "old"]), ("--kind snapshot", ["running"])):
        results.equal(f"a purge with {options}", sorted(i["name"] for i in json.loads(admin(f"tessera image purge {options} --yes --json"))), purged)


def doubts(results, admin, nova):
    for fault, warns in ((None, False), ((404, {}), True)):
        nova.fault = lambda path, fault=fault: fault
        said = admin.run("tessera image delete --kind snapshot --dry-run").stderr
        results.equal(f"only a 404 that is not Nova's gets a warning: {fault}", "if it was renamed" in said, warns)
    nova.fault = lambda path: None
    image = id_of(admin, "with-kernel")
    admin(f"tessera image set {image} --name the-nightly-backup-of-a-server-with-a-kernel")
    admin(f"tessera image delete {image} --yes")
    results.equal("an image that can be undeleted keeps its kernel in use", admin.names("--unused"), ["idle", "nightly"])
    created = json.loads(admin("tessera image list --deleted --json"))
    shown = admin("COLUMNS=80 tessera image list --deleted")
    results.check("a long name does not cut the time of creation", all(e.get("image", e)["created_at"] in shown for e in created), shown)
    results.check("nor any other time", "-..." not in shown)


def hidden_kernels(results, admin, nova):
    server = nova.servers["west"][0]
    for part, form in (("kernel", "aki"), ("ramdisk", "ari")):
        lone = admin(f"head -c 4096 /dev/urandom >part; tessera image upload part --name lone --disk-format {form} --container-format {form}").strip()
        results.check(f"a {part} that no server has is unused", "lone" in admin.names("--unused"))
        del server[f"OS-EXT-SRV-ATTR:{part}_id"]
        for words in ("list --unused", "delete --unused --yes", "servers lone"):
            admin.refused(f"tessera image {words}", 3, "unknown whether lone")
        results.check("a question says that it does not know", "unknown whether" in declined(admin, f"tessera image delete {lone}"))
        results.equal("a filter for other images still works", admin.names("--unused --kind backup"), ["nightly"])
        admin(f"tessera image delete {lone}")
        admin.refused("tessera image purge --unused --yes", 3, "unknown whether lone")
        admin(f"tessera image purge {lone}")
        server[f"OS-EXT-SRV-ATTR:{part}_id"] = ""


def many(results, admin, nova):
    nova.page = 1000
    for n in range(10_000):
        nova.add(f"server{n}", "")
    nova.asked.clear()
    done = admin.run("tessera image delete --unused --dry-run")
    results.equal("ten thousand servers cost two passes", sum("east/public/servers" in path for path in nova.asked), 2 * (2 + 12))
    results.check("with progress", done.stderr.count("servers so far") == 5)
    nova.servers = {"east": []}
    for n in range(2000):
        nova.add(f"server{n}", lib.new_id(), "SOFT_DELETED")
    results.equal("which counts a soft-deleted server once", admin.run("tessera image list --unused").stderr, "tessera: asking Nova: 2000 servers so far\n")


def body(cluster, results):
    login, host = cluster.environment("host1", "admin"), cluster.host("host1")
    with lib.Client(cluster, "host1") as client, FakeNova(cluster.token("host1")) as nova:
        plain = Shell(cluster, results, login)
        admin = Shell(cluster, results, {**login, "OS_AUTH_URL": f"{nova.url}/v3", "OS_REGION_NAME": "east", "OS_IMAGE_ENDPOINT_OVERRIDE": host["api_url"]})
        plain("tessera config set delete_delay 1d")
        stock(client, nova)
        plain.refused("tessera image delete --unused --yes", 3, "no compute service")
        results.check("without a Nova, questions do not mention it", "Nova" not in declined(plain, f"tessera image delete {id_of(plain, 'idle')}"))
        local = f"tessera --socket {host['admin_socket']} image delete"
        plain.refused(f"{local} --unused --yes", 3, "login")
        results.check("at the socket they say that it was not asked", "Nova was not asked" in declined(plain, f"{local} idle"))
        known(results, admin)
        for step in (booting, empty_pages, page_without_a_cell, on_volumes, unknown, scripts, doubts, hidden_kernels, many):
            step(results, admin, nova)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("in_use", body, hosts=2))
