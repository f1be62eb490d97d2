"""A tenant's day with the command alone: docs/tenants.md and docs/links.md as they are written, and then the usual mistakes."""
import fcntl
import functools
import hashlib
import http.server
import json
import os
import pty
import shlex
import tempfile
import threading

import lib
from lib import privileges, remedy
from lib.tenant_shell import Shell, Vendor


def first_hour(results, ann, bob):
    results.check("the login", "demo" in ann.types("Log in"))
    image = ann.types("Upload a file").strip()
    results.equal("the upload", ann.fields(image, "disk_format", "min_disk", "os_distro", "tags"), ["qcow2", 10, "debian", ["testing"]])
    results.equal("the import finds the format", ann.fields(ann.types("Import from").strip(), "status", "disk_format"), ["active", "qcow2"])
    found = ann.types("Find images")
    results.equal("the filters", (found.count("ubuntu-24.04"), found.count("debian-13")), (3, 4))
    ann.types("Change an image")
    results.equal("the changes", ann.fields(image[:13], "min_ram", "hw_qemu_guest_agent", "tags"), [2048, "yes", ["stable"]])
    ann.refused("tessera image delete debian-13", 3, "protected")
    url = ann.types("Download").strip()
    results.check("the download and the link", ann.run("cmp copy.qcow2 debian.qcow2").returncode == 0 and ann.fetches(url))
    ann.types("Share with")
    results.equal("the offer", (bob.names(), bob.names("--pending"), ann.names("--pending")), ([], ["debian-13"], []))
    bob.types("Accept a")
    results.equal("it is accepted", (bob.names(), bob.names("--pending")), (["debian-13"], []))
    results.check("the owner sees that", ": accepted" in ann("tessera image show debian-13"))
    bob.refused("tessera image set debian-13 --name mine", 3, "use its ID")
    ann.types("Withdraw")
    bob.refused("tessera image download debian-13", 3, "deactivated")
    ann.types("Restore access")
    results.check("it is active again", ann.fetches(url))
    ann.types("Stop sharing")
    results.equal("nobody else has it", (bob.names(), ann.fetches(url)), ([], False))
    ann.types("Delete")
    results.equal("nothing is left", ann.names("--all"), [])


def checksums(results, ann, folder):
    """Each way to name a checksum, for each kind of source. The lists are signed, and have BLAKE2B sums too."""
    ann(f"""mkdir sums; cd sums; gzip -c ../debian.qcow2 > cloud.img.gz; cp ../debian.qcow2 cloud.img; echo other > other.img
        {{ printf -- '-----BEGIN PGP SIGNED MESSAGE-----\\nHash: SHA512\\n\\n# BLAKE2B HASH\\n'; b2sum *.img*; echo '# SHA512 HASH'; sha512sum *.img*; }} > GOOD
        sha256sum --tag *.img* | sed 's/= .../= 000/' > BAD; mkdir {folder}/moved; cp GOOD {folder}/moved/index.html; cp BAD {folder}""")
    before, web = ann.names("--all"), '"${URL%/*}"'
    sources = (('tessera image upload "$URL"', "cloud.img"), ("tessera image upload cloud.img", "cloud.img"),
               ("cat cloud.img | tessera image upload - --name cloud.img", "cloud.img"),
               ("tessera image upload cloud.img.gz --unpack", "cloud.img.gz"))
    for command, file in sources:
        good = (f"--sha512 $(sha512sum < {file} | cut -c-128)", f"--checksum md5:$(md5sum < {file} | cut -c-32)",
                "--checksum-url GOOD", f"--checksum-url {web}/moved")  # the server redirects to the folder's index
        images = [ann(f"cd sums; {command} {option}").strip() for option in good]
        results.equal(f"`{command}` with right checksums", [ann.fields(image, "status") for image in images], [["active"]] * len(good))
        ann(f"tessera image delete {' '.join(images)}")
        for option in (f"--sha512 {'0' * 128}", f"--checksum-url {web}/BAD"):
            ann.refused(f"cd sums; {command} {option}", 1, "sha")
    for line, code, reason in (("debian.qcow2 --checksum-url sums/GOOD", 1, "no checksum for"), ("debian.qcow2 --checksum-url none", 1, "none"),
                               (f"debian.qcow2 --checksum-url {web}/gone", 1, "404"), ("debian.qcow2 --checksum-url /dev/zero", 1, "larger than"),
                               (f"debian.qcow2 --sha512 {'0' * 64}", 2, "128"), (f"debian.qcow2 --sha256 {'0' * 64} --checksum-url x", 2, "exclude")):
        ann.refused(f"tessera image upload {line}", code, reason)
    results.equal("data with a wrong checksum leaves no image", ann.names("--all"), before)


def mistakes(results, ann):
    ann("tessera image upload debian.qcow2 --name rescue --private --property 'a/b~=c=d' --tag 'x/y z'")
    results.check("the page on links", "Revoked 1 link" in ann.types("Links", "links.md") + ann("cmp rescue.qcow2 debian.qcow2"))
    for line, code, reason in ((f'upload "$URL" --sha256 {"0" * 64}', 1, "import failed"), ('upload "$URL.gone"', 1, "404"),
                               ('upload "$URL" --sha256 abc', 2, "64"), ('upload "$URL" --disk-format raw --strict', 3, "qcow2"),
                               ("upload debian.qcow2 --public", 3, "publicize"), ("set rescue --public --private", 2, "exclude"),
                               ("set rescue --min-disk lots", 2, "size"), ("set rescue --property visibility=public", 2, "not a property"),
                               ("unset rescue --tag ..", 2, "cannot be a tag"), ("delete rescue resque", 3, "resque"),
                               ("link rescue --for 5000", 2, "duration"), ("link rescue --for 400d", 3, "365"), ("unlink rescue f00", 3, "no such")):
        ann.refused(f"tessera image {line}", code, reason)
    ann.refused("tessera image list --status broken", 2, "queued")
    ann.refused('tessera image unshare rescue "$PROJECT"', 3, "any that remain then have access")
    url = ann("tessera image link rescue").strip()
    said = ann.refused(f"tessera image unlink {url} rescue", 2, "not a link") + ann.refused(f"tessera image show {url}", 3, "No image")
    results.check("errors do not repeat a link", url.split("/")[-2] not in said)
    keyboard, terminal = pty.openpty()
    ann.refused("tessera image download rescue >&0", 2, "terminal", stdin=terminal)
    os.write(keyboard, b"n\n")
    ann.refused("tessera image delete rescue", 3, "Nothing was changed", stdin=terminal)
    results.equal("they changed nothing", (ann.names("--all"), ann.fields("rescue", "a/b~")), (["rescue"], ["c=d"]))
    ann("tessera image unset rescue --property 'a/b~' --tag 'x/y z'")
    results.equal("odd names can be unset", ann.fields("rescue", "a/b~", "tags"), [None, []])


def targets(results, ann):
    download = "tessera image download rescue --file"
    results.equal("a replaced file keeps its mode", ann(f"echo old > f; chmod 640 f; {download} f; cmp f debian.qcow2; stat -c %a f"), "640\n")
    with open(ann.home / "f", "rb") as guest:
        fcntl.lockf(guest, fcntl.LOCK_SH, 1, 100)  # as QEMU does
        ann.refused(f"{download} f", 1, "in use")
    if not privileges.allow(results, "a download to a disk", "loop", "users"):
        return
    device = ann("truncate -s 64K disk; losetup --find --show disk").strip()
    try:
        ann.refused(f"{download} {device}", 1, "too small")
        ann(f"truncate -s 1M disk; losetup --set-capacity {device}")
        with open(os.open(device, os.O_RDONLY | os.O_EXCL), "rb") as mounted:
            ann.refused(f"{download} {device}", 1, "in use")
            results.check("the disk is untouched", not any(mounted.read()))
        ann(f"{download} {device}; cmp -n $(stat -c %s f) f {device}; chown 12:34 f")
        results.equal("a replaced file keeps its owner", ann(f"{download} f; stat -c %u:%g f"), "12:34\n")
    finally:
        ann(f"losetup --detach {device}")


def lists(cluster, results, ann):
    names = [f"ubuntu-24.04-server-cloudimg-{machine}" for machine in ("amd64", "arm64")]
    with lib.Client(cluster, "host1", "demo") as client:
        ids = [client.create(name, f"abcdef00-0000-400{n}-8000-{'0' * 12}").json()["id"] for n, name in enumerate(names)]
        client.call("POST", f"/v2/images/{ids[0]}/import", {"method": {"name": "web-download", "uri": ann.environment["URL"] + ".gone"}})
    rows = [line.split() for line in ann("COLUMNS=80 tessera image list --search ubuntu").splitlines()[1:]]
    results.equal("80 columns show whole names, and IDs that work", sorted([row[1], *ann.fields(row[0], "name")] for row in rows), [[n, n] for n in names])
    said = ann.refused("tessera image delete abcdef00", 3, "several images")
    results.check("the refusal lists the matches", all(image in said for image in ids))
    results.check("show says why an import failed", lib.wait_until(lambda: "404" in ann(f"tessera image show {ids[0]}").partition("import: failed")[2], 30))


def advice(cluster, results, admin, ann, bob):
    remedy.follow(cluster, results, "Use its ID, which its users", ann.refused("tessera image share rescue partners", 3, "Use its ID"), "host1")
    remedy.follow(cluster, results, "image cannot be shared. First run", ann.refused('tessera image share rescue "$PROJECT"', 3, "private"), "host1")
    rescue, = ann.fields("rescue", "id")
    admin(f"tessera image share {rescue} partners")
    bob("tessera image accept rescue")
    results.equal("an administrator shares by name", bob.names(), ["rescue"])
    admin.refused(f"tessera image share {rescue} nobody", 3, "no project")
    results.equal("only an unchecked ID gets a note",
                  ["cannot check" in user.run(f"tessera image share {rescue} {ann.environment['PROJECT']}").stderr for user in (ann, admin)], [True, False])
    admin.refused("tessera user revoke bob --project demo", 3, "not granted the role member on project demo")


def strangers(cluster, results, admin, ann, bob):
    """Bob, of another project, gives community images the names that Ann uses."""
    def plant(name, image=None):
        fields = {"name": name, "visibility": "community", **({"id": image} if image else {})}
        return client.call("POST", "/v2/images", fields, None, token).json()["id"]

    login = {"identity": {"methods": ["password"], "password": {"user": {"name": "bob", "domain": {"id": "default"}, "password": "bobs-secret"}}},
             "scope": {"project": {"id": ann.environment["PROJECT"]}}}
    with lib.Client(cluster, "host1", "demo") as client:
        token = {k.lower(): v for k, v in client.call("POST", "/identity/v3/auth/tokens", {"auth": login}, None, False).headers.items()}["x-subject-token"]
        own = {name: client.create(name, **fields).json()["id"] for name, fields in
               (("plain", {}), ("hidden", {"os_hidden": True}), ("common", {"visibility": "community"}), ("20240101", {}))}
        planted = plant("planted", "20240101-0000-4000-8000-00000000c0de")
        twin = plant("twin")
        for name in (*own, "twin", *["plain"] * 7):
            plant(name)
    results.equal("a name means the caller's own image", {name: ann.fields(name, "id")[0] for name in own}, own)
    results.equal("and never a stranger's for an administrator", admin.fields("plain", "id"), [own["plain"]])
    ann("tessera image delete 20240101")
    commands = [c for c in json.loads(ann("tessera help --json"))["commands"] if c["args"].lstrip("[").startswith(("IMAGE", "ID|NAME"))]
    results.check("the commands that take an image are found", len(commands) > 18, str(len(commands)))
    more = {"image set": "--tag t", "image unset": "--tag t", "image export": "export", "image share": "demo", "image unshare": "demo",
            "image unlink": "--all", "image set-replicas": "1", "cache warm": "--all", "image copy": "--name copy"}
    for name in (c["name"] for c in commands):
        of_another_list = name in ("image accept", "image reject", "image undelete", "image purge")
        words = "no mirrored image" if name == "mirror promote" else "ID or name" if of_another_list else twin
        admin.refused(f"tessera {name} twin {more.get(name, '')}", 3, words)
    for words in ("download planted", "show planted", "export planted planted-export", "link planted"):
        ann.refused(f"tessera image {words}", 3, ann.environment["PROJECT"])
    results.equal("its ID finds it, and its owner uses the name", ann.fields(planted, "name") + bob.fields("planted", "id"), ["planted", planted])
    for how, done in (("a part of its ID", ann.run("tessera image show 0000c0de")), ("an administrator's login", admin.run("tessera image show planted")),
                      ("the socket", remedy.on(cluster, "host1", "image", "show", "planted"))):
        results.check(f"{how} finds it, and names the owner", done.returncode == 0 and ann.environment["PROJECT"] in done.stderr, done.stderr)


def out_of_a_backup(cluster, results, admin, ann, bob):
    """Ann has deleted her image, and Bob has one of the same name. The administrator gets hers back."""
    folder, demo = str(admin.home / "backups"), ann.fields("rescue", "owner")[0]
    hers, his = (user("tessera image upload debian.qcow2 --name app").strip() for user in (ann, bob))
    admin(f"tessera backup create {folder} --data --init")
    ann(f"tessera image delete {hers}")
    admin(f"tessera backup create {folder} --data")
    said = admin.refused(f"tessera backup extract {folder} app out", 1, "several projects")
    results.check("both are named with their owners", all(word in said for word in (hers, his, demo, ann.environment["PROJECT"])), said)
    listed = admin(f"tessera backup list {folder}")
    results.check("the list names no option that was not given", "--quick" not in listed, listed)
    remedy.follow(cluster, results, "The chunks were not read", listed, "host1")

    refusal = remedy.on(cluster, "host1", "restore", folder)
    results.check("a restore advises no reset", refusal.returncode == 3 and "reset" not in refusal.stderr, refusal.stderr)
    back = remedy.follow(cluster, results, "To get one image back", refusal.stderr, "host1", only=("tessera backup extract", "tessera image import"),
                         IMAGE=hers, OUT=str(admin.home / "out"))
    results.equal("on a host the owner stays", (ann.fields(back.stdout.strip(), "owner"), back.stderr), ([demo], ""))
    remedy.follow(cluster, results, "For one image, use", admin.refused(f"tessera backup restore {folder} app", 2, "whole cluster"), "host1",
                  only="tessera backup extract", DIRECTORY=folder, IMAGE=his, OUT=str(admin.home / "his"))
    done = admin.run("tessera image import out --new-id --quiet")
    results.check("with a login the command says who gets the image", "now belongs to project admin" in done.stderr, done.stderr)
    remedy.follow(cluster, results, "to give it back, run", done.stderr, "host1")
    results.equal("and how it goes back", ann.fields(done.stdout.strip(), "owner"), [demo])
    results.equal("--owner takes a name", json.loads(admin("tessera image import out --new-id --owner demo --json"))["owner"], demo)
    admin.refused("tessera image import out --new-id --owner nobody", 3, "no project")
    said = ann.run("tessera image import out --new-id").stderr
    results.equal("the owner's own import needs only the remark about its namesakes", ["newest of its name" in line for line in said.splitlines()], [True])


def domain_administrator(cluster, results, admin):
    with lib.Client(cluster, "host1", "admin") as client:
        domain = client.call("POST", "/identity/v3/domains", {"domain": {"name": "acme"}}).json()["domain"]["id"]
        dora, _ = (json.loads(admin(f"tessera user create {name} --domain acme --password-file password --json"))["id"] for name in ("dora", "admin"))
        role = client.call("GET", "/identity/v3/roles?name=admin").json()["roles"][0]["id"]
        client.call("PUT", f"/identity/v3/domains/{domain}/users/{dora}/roles/{role}")
    shell = Shell(cluster, results, {**{key: admin.environment[key] for key in ("OS_AUTH_URL", "OS_CACERT")},
                                     "OS_USERNAME": "dora", "OS_PASSWORD": "bobs-secret", "OS_USER_DOMAIN_NAME": "acme", "OS_DOMAIN_NAME": "acme"})
    changed = json.loads(shell("echo doras-secret > new; tessera password --password-file new --json"))
    results.equal("a domain's administrator changes her own password", changed["user_id"], dora)


def body(folder, port, cluster, results):
    admin = Shell(cluster, results, cluster.rc("admin"))
    admin(f"qemu-img create -f qcow2 debian.qcow2 1M; cp debian.qcow2 {folder}/cloud.img; echo bobs-secret > password")
    project = json.loads(admin("tessera project create partners --json"))["id"]
    admin("tessera user create bob --project partners --password-file password")
    rc = cluster.rc("demo")
    (admin.home / "openrc").write_text("".join(f"export {k}={shlex.quote(v)}\n" for k, v in rc.items()), encoding="utf-8")
    ann = Shell(cluster, results, {**rc, "PROJECT": project, "URL": f"http://127.0.0.1:{port}/cloud.img",
                                   "SUM": hashlib.sha256((admin.home / "debian.qcow2").read_bytes()).hexdigest()})
    bob = Shell(cluster, results, {**rc, "OS_USERNAME": "bob", "OS_PASSWORD": "bobs-secret", "OS_PROJECT_NAME": "partners"})
    first_hour(results, ann, bob)
    checksums(results, ann, folder)
    mistakes(results, ann)
    targets(results, ann)
    lists(cluster, results, ann)
    advice(cluster, results, admin, ann, bob)
    out_of_a_backup(cluster, results, admin, ann, bob)
    strangers(cluster, results, admin, ann, bob)
    domain_administrator(cluster, results, admin)


def main():
    with tempfile.TemporaryDirectory() as folder, http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Vendor, directory=folder)) as vendor:
        threading.Thread(target=vendor.serve_forever, daemon=True).start()
        return lib.run_test("tenants_day", functools.partial(body, folder, vendor.server_port), hosts=1,
                            settings={"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(vendor.server_port)})


if __name__ == "__main__":
    raise SystemExit(main())
