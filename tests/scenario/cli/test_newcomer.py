"""What a new tenant and a new operator read in the command: lists, short IDs, failed imports, and the `show` commands."""
import functools
import http.server
import json
import os
import pty
import socket
import tempfile
import threading

import lib
from lib.samples import WINDOWS
from lib.tenant_shell import Shell, Vendor


def table(shell, options="", columns=""):
    return [line.split() for line in shell(f"COLUMNS={columns} tessera image list {options}").splitlines()]


def order(shell, options):
    return [image["name"] for image in json.loads(shell(f"tessera image list --json {options}"))]


def lists(results, admin, ann):
    for size, name in ((3000, "debian-9"), (1000, "Debian-12"), (2000, "debian-10")):
        ann(f"head -c {size} /dev/urandom > f; tessera image upload f --name {name}")
    admin("head -c 10 /dev/zero > f; tessera image upload f --name alpine --public")
    ann("tessera image set debian-10 --hidden")
    for options, names in (("", ["alpine", "Debian-12", "debian-9"]), ("--limit 2", ["alpine", "Debian-12"]),
                           ("--all --limit 2", ["alpine", "debian-10"]), ("--search 9 --limit 1", ["debian-9"]),
                           ("--all --sort name", ["alpine", "debian-9", "debian-10", "Debian-12"]),
                           ("--all --sort size:desc --limit 2", ["debian-9", "debian-10"]), ("--sort created_at:asc --limit 1", ["debian-9"]),
                           ("--sort owner:desc,size", ["Debian-12", "debian-9", "alpine"])):
        results.equal(f"image list {options}", order(admin, options), names)
    for options in ("--sort colour", "--sort name:up", "--sort name,", "--sort ''", "--limit 0", "--limit -1", "--limit many"):
        ann.refused(f"tessera image list {options}", 2, f"{options.split()[0]} takes")
    created, = ann.fields("debian-9", "created_at")
    results.equal("a program gets the time and the owner last", table(admin, "--name debian-9")[1][-2:], [created, "demo"])
    results.equal("80 columns have the day and the owner", table(ann, "--name debian-9", 80)[1][-2:], [created[:10], "demo"])
    for month in (11, 12):
        ann(f"tessera image upload f --name '{WINDOWS}{month}'")
    rows = table(ann, "--search Windows --sort name", 80)[1:]
    results.check("long names keep both ends", [(row[1], row[-4]) for row in rows] == [("Windows", "2026-11"), ("Windows", "2026-12")], str(rows))
    results.equal("the list's IDs and their last six characters pick the images",
                  [ann.fields(part, "name") for row in rows for part in (row[0], row[0][-6:])], [[f"{WINDOWS}{n}"] for n in (11, 11, 12, 12)])


def short_ids(cluster, results, ann):
    ids = ["11111111-0000-4000-8000-00000aabcdef", "22222222-0000-4000-8000-00000babcdef", "abcdef12-0000-4000-8000-000000fedcba"]
    with lib.Client(cluster, "host1", "demo") as client:
        for n, image in enumerate(ids):
            client.create(f"twin{n}", image)
        named = client.create("fedcba").json()["id"]
    ann("tessera image set twin1 --hidden")
    said = ann.refused("tessera image delete abcdef", 3, "several images")
    results.check("the refusal has all candidates", all(word in said for word in (*ids, "twin1")), said)
    results.equal("one more character decides", [ann.fields(part, "id")[0] for part in ("aabcdef", "babcdef", "abcdef1")], ids)
    results.equal("a name goes before a part of an ID", ann.fields("fedcba", "id"), [named])
    said = ann.refused("tessera image delete fedcba", 3, "several images")
    results.check("but not for a deletion", named in said and ids[2] in said, said)
    ann.refused("tessera image delete edcba", 3, "No image")
    ann("tessera image delete aabcdef")
    results.equal("only that image was deleted", ann.names("--all --search twin"), ["twin1", "twin2"])


def failed_imports(cluster, results, admin, ann, bob, port):
    with lib.Client(cluster, "host1", "demo") as owner, lib.Client(cluster, "host1", "admin") as operator:
        def fail(client, image, url):
            assert client.call("POST", f"/v2/images/{image}/import", {"method": {"name": "web-download", "uri": url}}).status == 202
            assert lib.wait_until(lambda: "import: failed" in admin(f"tessera image show {image}"), 60)
            return ann(f"tessera image show {image}").partition("import: failed: ")[2].splitlines()[0]

        image = owner.create("broken").json()["id"]
        ann('tessera image share broken "$PROJECT"')
        said = fail(owner, image, f"http://127.0.0.1:{port}/moved")
        results.check("the owner reads the whole reason of an own import", "127.0.0.1" in said, said)
        said = fail(operator, image, f"http://127.0.0.1:{port}/gone?signature=confidential")
        results.check("and the reason of an operator's later import", "status 404" in said, said)
        said = fail(operator, image, f"http://127.0.0.1:{port}/moved")
        results.check("without its source", "The server redirected" in said and "127.0" not in said and "confidential" not in said, said)
    results.equal("the list says so", [row[1:3] for row in table(ann, "--status failed")[1:]], [["broken", "failed"]])
    results.equal("JSON has the API's status", ann.fields("broken", "status", "task")[0], "queued")
    said = bob(f"tessera image show {image}")
    results.check("a member learns the owner's name, but not the reason", "demo (" in said and "An administrator can see why" in said, said)
    results.equal("an offer names its project", [row[-1] for row in table(bob, "--pending")], ["OWNER", "demo"])
    results.check("a public image does not", "admin (" not in bob("tessera image show alpine"))


def show(results, ann):
    ann("tessera image set debian-9 --tag a --tag b --min-ram 2G --property os_distro=debian --property $'note=two\\nlines\\e[2J'")
    lines = [" ".join(line.split()) for line in ann("tessera image show debian-9").splitlines()]
    results.equal("a pipe gets each fact once", [line for line in lines if "debian-9" in line], ["Name debian-9"])
    wanted = ["Name debian-9", "Size 2.9 KiB (3000 bytes)", "Tags a, b", "Minimum RAM 2048 MiB", "os_distro=debian", "note=two lines?[2J"]
    results.equal("image show is for people", ([line for line in wanted if line not in lines], [line for line in lines if "/v2/" in line or "null" in line]), ([], []))


def export(results, ann):
    results.equal("an empty directory takes an export", ann("mkdir out; tessera image export debian-9 out; ls out"), "data\nimage.json\n")
    ann.refused("tessera image export alpine out", 1, "not empty")
    ann.refused("tessera image export alpine f", 1, "Not a directory")
    ann.refused("mkdir mine; tessera image export nothing mine", 3, "No image")
    ann.refused("tessera image export nothing new", 3, "No image")
    results.equal("a failure only removes a directory that it has made", [(ann.home / name).exists() for name in ("mine", "new")], [True, False])


def projects_and_users(results, admin, ann, bob):
    admin("tessera quota set partners image_count_total=5 image_size_total=1G")
    said = " ".join(admin("tessera project show partners").split())
    results.check("project show", all(words in said for words in ("Images 0 of 5", "0 B of 1.0 GiB", "bob member")), said)
    own = [json.loads(bob(f"tessera project show {word} --json")) for word in ("", "partners", ann.environment["PROJECT"])]
    results.equal("users see their own project", [(p["name"], p["quota"]["limits"]["image_count_total"]) for p in own], [("partners", 5)] * 3)
    ann.refused("tessera project show partners", 3, "403")
    admin.refused("tessera project show nowhere", 3, "no project named nowhere")
    ann.refused("tessera user disable bob", 3, "403")
    admin.refused("tessera user disable admin", 3, "your own login")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    admin.refused("tessera user disable bob", 3, "application credentials", stdin=terminal)
    bob("tessera whoami")
    results.equal("user disable", json.loads(admin("tessera user disable bob --json"))["enabled"], False)
    bob.refused("tessera whoami", 3, "401")
    admin("tessera user enable bob")
    results.check("user enable keeps the roles", "member" in bob("tessera whoami"))


def hosts(cluster, results, ann):
    operator = Shell(cluster, results, {"TESSERA_SOCKET": cluster.host("host1")["admin_socket"]})
    host = json.loads(operator("tessera host show host1 --json"))
    said = operator(f"tessera host show {host['id']}")
    results.check("host show", all(words in said for words in ("host1", "leader", host["api_url"], host["disks"][0]["path"])), said)
    operator.refused("tessera project show", 3, "name a project")
    operator.refused("tessera host show host9", 3, "no host host9")
    ann.refused("tessera host show host1", 3, "403")
    results.check("doctor follows TESSERA_SOCKET", json.loads(operator.run("tessera doctor --json").stdout)["running"])
    results.check("but --socket goes first", not json.loads(operator.run("tessera doctor --json --socket none.sock").stdout)["running"])


class Mover(Vendor):
    """Sends /moved to a port of this server's address that imports may not use."""

    def do_GET(self):
        if self.path != "/moved":
            super().do_GET()
            return
        self.send_response(302)
        self.send_header("Location", f"http://127.0.0.1:{self.server.closed_port}/disk?signature=confidential")
        self.send_header("Content-Length", "0")
        self.end_headers()


def body(port, cluster, results):
    admin = Shell(cluster, results, cluster.rc("admin"))
    project = json.loads(admin("echo bobs-secret > password; tessera project create partners --json"))["id"]
    admin("tessera user create bob --project partners --password-file password")
    ann = Shell(cluster, results, {**cluster.rc("demo"), "PROJECT": project})
    bob = Shell(cluster, results, {**cluster.rc("demo"), "OS_USERNAME": "bob", "OS_PASSWORD": "bobs-secret", "OS_PROJECT_NAME": "partners"})
    lists(results, admin, ann)
    short_ids(cluster, results, ann)
    failed_imports(cluster, results, admin, ann, bob, port)
    show(results, ann)
    export(results, ann)
    projects_and_users(results, admin, ann, bob)
    hosts(cluster, results, ann)


def main():
    with tempfile.TemporaryDirectory() as folder, socket.socket() as closed, \
            http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Mover, directory=folder)) as vendor:
        closed.bind(("127.0.0.1", 0))
        vendor.closed_port = closed.getsockname()[1]
        threading.Thread(target=vendor.serve_forever, daemon=True).start()
        return lib.run_test("newcomer", functools.partial(body, vendor.server_port), hosts=1,
                            settings={"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(vendor.server_port)})


if __name__ == "__main__":
    raise SystemExit(main())
