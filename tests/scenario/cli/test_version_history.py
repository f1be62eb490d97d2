"""A name has one audience and a history: what the command's verbs do where they meet its versions."""
import functools
import gzip
import http.server
import json
import os
import struct
import tarfile
import tempfile
import threading

import lib
from lib import lost_chunks, remedy
from lib.named_site import NamedSite
from lib.request_gate import RequestGate
from lib.tenant_shell import Shell, Vendor
from lib.vsphere_export import Export


def publish(site, name, count, **fields):
    return [site.publish(name, **fields) for _ in range(count)]


def share(site, image):
    assert site.client.call("POST", f"/v2/images/{image}/members", {"member": site.other.project}).status == 200


def readable(site, images):
    return [image for image in images if site.reads(site.other, image)]


def says(results, what, done, *words, code=0):
    good = done.returncode == code and all(word in done.stderr for word in words)
    results.check(what, good, "" if good else str(done))


def interfering(site, request, action, after=0):
    """A shell on the local socket, in which @action runs before the command gets its answer to @request."""
    gate = RequestGate(os.path.join(site.cluster.dir, lib.new_id()[-8:]), site.socket)
    gate.at(request, lambda: action() or True, after)
    return Shell(site.cluster, site.results, {"TESSERA_SOCKET": gate.path})


# --- the audience ---

def unsharing(site, results):
    first = site.publish("shared")
    share(site, first)
    second, third = publish(site, "shared", 2)
    done = site.web.run(f"tessera image unshare {third} {site.other.project}")
    says(results, "the listed version's id closes all, and names them", done, f"{first} is no longer",
         f"{second} is no longer")
    results.equal("so the project reads none", readable(site, [first, second, third]), [])
    share(site, second)
    says(results, "a rollback names the member that it removes", site.web.run("tessera image rollback shared"),
         f"{site.other.project} has lost")
    share(site, first)
    done = site.web.run(f"tessera image unshare shared {site.other.project}")
    says(results, "the name closes the rest, although the listed version is closed", done, f"{first} is no longer")
    site.web(f"tessera image set {first} --replace")
    later = site.publish("shared")
    results.equal("the project reads no version, and no later build", readable(site, [first, second, third, later]), [])
    site.web.refused(f"tessera image unshare shared {site.other.project}", 3, "")
    says(results, "sharing the name says which versions stay closed",
         site.web.run(f"tessera image share shared {site.other.project}"), f"{first} stays closed")
    results.equal("and opens only the listed one", readable(site, [first, second, third, later]), [later])
    last = site.publish("shared")
    done = site.web.run(f"tessera image unshare {later} {site.other.project}")
    says(results, "a replaced version's id is refused", done, "would lose all versions", code=3)
    remedy.follow(site.cluster, results, "the project would lose all versions of the name", done.stderr, "host1",
                  only="tessera image set")
    results.equal("and the advice closes only that one", readable(site, [later, last]), [last])
    remedy.follow(site.cluster, results, "the project would lose all versions of the name", done.stderr, "host1",
                  only="tessera image unshare")
    results.equal("or all", readable(site, [later, last]), [])


def unsharing_beside_an_open_version(site, results):
    """Another client has narrowed only the listed version."""
    old, new = publish(site, "once-public", 2, visibility="public")
    site.client.patch(new, [{"op": "replace", "path": "/visibility", "value": "shared"}])
    share(site, new)
    says(results, "unsharing names the version that the project still reads",
         site.root.run("tessera image unshare once-public other"), f"{old} stays open to every project")


def visibilities(site, results):
    old, new = publish(site, "open", 2, visibility="public")
    says(results, "an id names the open version", site.root.run(f"tessera image set {new} --private"), f"{old} stays")
    says(results, "the name closes it", site.root.run("tessera image set open --private"), f"{old} is no longer")
    results.equal("so that no other project reads one", readable(site, [old, new]), [])
    says(results, "opening the name leaves it closed", site.root.run("tessera image set open --public"),
         f"{old} stays closed")
    site.root.refused("tessera image rollback open", 3, "--public")
    results.equal("and so does a rollback that is refused", readable(site, [old, new]), [new])
    site.root("tessera image rollback open --public")
    results.equal("until the visibility is given", (site.named("open"), readable(site, [old])), ([old], [old]))
    site.root(f"tessera image set {old} --private")
    site.root.refused(f"tessera image set {new} --replace --force", 3, "--private")
    build = site.add("open-2", visibility="public")
    site.root.refused(f"tessera image set {build} --name open --replace", 3, "--private")
    site.root(f"tessera image set {build} --name open --replace --private")
    results.equal("a wider build needs a visibility", (site.named("open"), readable(site, [build])), ([build], []))


def no_listed_version(site, results):
    old = site.publish("orphan")
    share(site, old)
    site.publish("orphan")
    says(results, "a deletion mentions the rest", site.root.run("tessera image delete orphan"), "1 hidden version")
    done = remedy.follow(site.cluster, results, "To list its last one",
                         site.root.run("tessera image rollback orphan").stderr, "host1")
    says(results, "listing it names its readers", done, "is shared with project other")
    versions = publish(site, "unlisted", 3, visibility="public")
    site.root("tessera image delete unlisted; tessera image set unlisted --private")
    results.equal("a name without a listed version can be closed", readable(site, versions), [])


def links(site, results):
    old = site.publish("linked")
    site.web("tessera image link linked")
    new = site.publish("linked")
    site.web("tessera image link linked")
    listed = json.loads(site.web("tessera image links linked --json"))
    results.equal("the name lists the links of all versions", [link["image"] for link in listed], [new, old])
    says(results, "an id names the version that keeps one", site.web.run(f"tessera image unlink {new} --all"),
         f"{old} stays")
    says(results, "the name revokes that", site.web.run("tessera image unlink linked --all"), f"hidden version {old}")
    results.equal("and none is left", json.loads(site.web(f"tessera image links {old} --json")), [])


def closing_beside_a_switch(site, results):
    old, new = publish(site, "raced", 2, visibility="public")
    shell = interfering(site, "GET /v2/images?visibility=all",
                        lambda: site.root(f"tessera image set {old} --replace --public"))
    shell("tessera image set raced --private")
    results.equal("a version that is listed meanwhile is closed too", readable(site, [old, new]), [])


def closing_beside_other_changes(site, results):
    """Each version changes after the command has read it."""
    moved, narrowed, closed, listed = publish(site, "moving", 4, visibility="public")

    def interfere():
        site.root(f"tessera image set {moved} --name elsewhere --replace --public")
        site.root(f"tessera image set {narrowed} --community; tessera image set {closed} --private")

    shell = interfering(site, "GET /v2/images?visibility=all", interfere, after=2)
    shell("tessera image set moving --shared")
    results.equal("it closes no other name, and opens no version that somebody has closed",
                  [site.client.show(image).json()["visibility"] for image in (moved, narrowed, closed, listed)],
                  ["public", "shared", "private", "shared"])


def closing_with_replace(site, results):
    old, new = publish(site, "settled", 2, visibility="public")
    unpublished = site.add("settled", os_hidden=True, visibility="public")
    says(results, "an id closes the published version, and names the other one",
         site.root.run(f"tessera image set {new} --replace --private"), f"{old} is no longer", f"{unpublished} stays")
    site.root("tessera image set settled --replace --private")
    results.equal("--replace does not keep a name from closing its versions",
                  readable(site, [old, new, unpublished]), [])


def narrowing_to_members(site, results):
    for name, is_member in (("dormant", False), ("member", True)):
        old, new = publish(site, name, 2, visibility="public")
        site.root(f"tessera image set {old} --shared")
        share(site, old)
        site.root(f"tessera image set {old} --public")
        if is_member:
            site.root(f"tessera image set {new} --shared")
            share(site, new)
        site.root(f"tessera image set {name} --shared")
        results.equal(f"a hidden version keeps only the members of the name ({name})", readable(site, [old, new]),
                      [old, new] if is_member else [])
    old, _ = publish(site, "unremovable", 2, visibility="community")
    site.root(f"tessera image set {old} --shared")
    share(site, old)
    site.root(f"tessera image set {old} --community")
    site.web("tessera image set unremovable --shared")
    results.equal("without the right to remove them, it becomes private",
                  site.client.show(old).json()["visibility"], "private")


def new_owner(site, results):
    earlier, bad = publish(site, "given", 2)
    site.root("tessera image rollback given")
    listed = site.publish("given")
    says(results, "the withdrawn version is named", site.root.run("tessera image set given --owner other"),
         f"{bad} stays")
    results.equal("the earlier one goes along", site.history(listed), [(listed, "listed"), (earlier, "earlier")])


def administrators_filters(site, results):
    theirs = [site.add("base", os_hidden=hidden, visibility="private") for hidden in (False, True, True)]
    for shell in (site.admin, site.with_token(site.admin)):
        own = site.add("base", owner=site.admin.project)
        for options in ("", "--all", "--hidden", "--hidden --keep 1"):
            shell(f"tessera image delete --name base {options} --yes")
        results.equal("--name takes the administrator's image, and none of a tenant",
                      [site.client.show(image).status for image in (own, *theirs)], [404, 200, 200, 200])
    site.admin.refused("tessera image copy base --name ours --public", 3, theirs[0])
    login = {key: value for key, value in site.cluster.rc("admin").items() if not key.startswith("OS_PROJECT")}
    without_project = Shell(site.cluster, results, {**login, "OS_SYSTEM_SCOPE": "all"})
    for line in ("delete base", "copy base --name ours", "link base"):
        without_project.refused(f"tessera image {line}", 3, theirs[0])
    site.root(f"tessera image set {theirs[0]} --shared; tessera image share {theirs[0]} admin")
    site.admin(f"tessera image accept {theirs[0]}; tessera image copy base --name ours")
    site.admin("tessera image delete --name base --owner web --all --yes")
    results.equal("an accepted image can be copied, and --owner reaches the rest", site.versions("base"), ([], []))


# --- the history ---

def rollbacks(site, results):
    first, second, blocked, bad = publish(site, "back", 4)
    unpublished = site.add("back", os_hidden=True)
    says(results, "a deactivation names the active versions", site.root.run(f"tessera image deactivate {blocked}"),
         f"{bad} stays active")
    for good in (second, unpublished):
        site.web.refused(f"tessera image rollback {good}", 3, f"image rollback {bad} --to {good}")
    for _ in range(2):
        site.web("tessera image rollback back")
        results.equal("a name goes back to the last usable version, once", site.history("back"), [
            (second, "listed"), (blocked, "earlier"), (first, "earlier"), (unpublished, "unmarked"),
            (bad, "withdrawn")])
    for _ in range(2):
        printed = json.loads(site.web(f"tessera image rollback {second} --json"))
        results.equal("an id goes further, once", (printed["id"], site.named("back")), (first, [first]))
    site.web.refused(f"tessera image rollback {first}", 3, "no earlier version")
    second_match = site.add("back")
    site.web(f"tessera image rollback {second_match}")
    results.equal("a bad second match goes, and the listed version stays", site.named("back"), [first])


def hidden_by_hand(site, results):
    good, bad = publish(site, "hand", 2)
    site.web("tessera image set hand --hidden")
    remedy.follow(site.cluster, results, "To withdraw its last one",
                  site.web.run("tessera image rollback hand").stderr, "host1")
    results.equal("a rollback withdraws it", site.history("hand"), [(good, "listed"), (bad, "withdrawn")])
    site.add("plain", os_hidden=True)
    site.add("plain")
    site.web.refused("tessera image rollback plain", 3, "no earlier version")


def rollback_beside_a_publication(site, results):
    _, bad = publish(site, "busy", 2)
    fix = []
    shell = interfering(site, f"GET /v1/images/{bad}/rollback", lambda: fix.append(site.publish("busy")))
    shell.refused("tessera image rollback busy", 3, "has changed since")
    results.equal("the version that came meanwhile stays", site.named("busy"), fix)


def rollback_to_a_version_that_leaves(site, results):
    old, bad = publish(site, "left", 2)
    shell = interfering(site, f"GET /v1/images/{bad}/rollback",
                        lambda: site.root(f"tessera image set {old} --name taken --replace"))
    shell.refused("tessera image rollback left", 3, "no earlier version")
    results.equal("both names stay as they were", (site.named("left"), site.named("taken")), ([bad], [old]))


def twins_and_deleted_images(site, results):
    site.root("tessera config set delete_delay 1d")
    site.build()
    printed = {site.web("tessera image upload app.qcow2 --name nightly --replace") for _ in range(3)}
    deleted = site.client.call("GET", "/v1/deleted-images").json()["deleted_images"]
    results.equal("a repeated job keeps its version, and leaves no deleted twin",
                  (len(printed), [entry for entry in deleted if entry["image"]["name"] == "nightly"]), (1, []))


def repeated_promotion(site, results):
    _, good = publish(site, "rc", 2)
    for _ in range(2):
        site.web("tessera image set rc --name stable --replace")
        results.equal("the promotion publishes no rejected build", site.named("stable"), [good])
    results.equal("the history has the build's name",
                  json.loads(site.web("tessera image versions stable --json"))[0]["build"], "rc")
    waiting = site.add("rc", os_hidden=True)
    site.web.refused("tessera image set rc --name stable --replace", 3, waiting)


def cleaning_up(site, results):
    unmarked, good = site.add("kept", os_hidden=True), site.publish("kept")
    bad = []
    for _ in range(3):
        bad.append(site.publish("kept"))
        site.web(f"tessera image rollback {bad[-1]}")
    # Times of creation have whole seconds, so only a later second shows that `unmarked` is the older one.
    lib.wait_for(lambda: site.client.show(site.add(None, None)).json()["created_at"] >
                 site.client.show(unmarked).json()["created_at"], 20, pause=0.3)
    last, _ = publish(site, "kept", 2)
    waiting = site.add("kept", os_hidden=True)
    for keep, left in ((4, {last, good, unmarked, bad[-1]}), (3, {last, good, unmarked}), (1, {last})):
        site.web(f"tessera image delete --hidden --name kept --keep {keep} --yes")
        results.equal(f"--keep {keep} spares the best, and the next build", set(site.named("kept", True)),
                      left | {waiting})


def cleaning_up_after_repeated_jobs(site, results):
    good = site.publish("again")
    for _ in range(3):
        site.web(f"tessera image set {site.add('again-2')} --name again --replace")
    site.web("tessera image delete --hidden --name again --keep 1 --yes")
    results.equal("the twins of the listed version do not displace the good one", site.named("again", True), [good])


def returning_versions(site, results):
    site.root("tessera config set delete_delay 1d")
    old = site.publish("home")
    share(site, old)
    site.root(f"tessera image export {old} shared-export; tessera image set {old} --public")
    site.root(f"tessera image export {old} public-export; tessera image delete {old}")
    listed = site.publish("home")
    for export in ("shared-export", "public-export"):
        done = site.root.run(f"tessera image import {export} --new-id")
        says(results, f"{export} says how it comes back", done, "hidden and shared")
        results.check("it has no history, and no former reader", not readable(site, done.stdout.split()) and
                      (done.stdout.strip(), "unmarked") in site.history("home"))
    says(results, "an undeletion says so too", site.root.run(f"tessera image undelete {old}"), "hidden and shared")
    results.equal("the name keeps its one image", site.named("home"), [listed])
    copy = site.client.show(site.web("tessera image copy home --name twin").strip()).json()
    results.equal("a copy has no history", [key for key in copy if key.startswith("os_glance_version")], [])


def advice(site, results):
    """Each command that a message about versions names does what the message says."""
    def said(line):
        return site.root.run(f"tessera image {line}").stderr

    def lists(what, image):
        results.equal(f"the advice lists {what}", site.named("advised"), [image])

    cluster = site.cluster
    site.root("tessera config set delete_delay 1d")
    first, second, third = publish(site, "advised", 3)
    said("rollback advised")
    remedy.follow(cluster, results, "To withdraw the listed version too", said("rollback advised"), "host1")
    lists("the version before the restored one", first)
    fourth = site.publish("advised")
    remedy.follow(cluster, results, "and this one is not listed", said(f"rollback {first}"), "host1")
    lists("the earlier version", first)
    site.root(f"tessera image export {second} advised-export")
    remedy.follow(cluster, results, "This data was rolled back as version", said(f"set {fourth} --replace"), "host1")
    lists("the withdrawn version", fourth)
    site.root(f"tessera image delete {second} {fourth}; tessera image set {first} --replace")
    remedy.follow(cluster, results, "so it has come back hidden", said(f"undelete {fourth}"), "host1")
    lists("the undeleted version", fourth)
    done = site.root.run("tessera image import advised-export --new-id")
    remedy.follow(cluster, results, "so it was imported hidden", done.stderr, "host1")
    lists("the imported version", done.stdout.strip())
    site.root(f"tessera image set {third} --replace --force; tessera image set {fourth} --replace")
    remedy.follow(cluster, results, "is listed under this name too", said(f"set {third} --unhidden"), "host1")
    lists("only the second match", third)
    remedy.follow(cluster, results, "is listed, and is not the bad one",
                  said(f"rollback {first} --force --to {fourth}"), "host1")
    lists("the chosen version", fourth)
    unmarked, only = site.add("alone", os_hidden=True), site.publish("alone")
    done = remedy.follow(cluster, results, "The name has no earlier version that", said(f"rollback {only}"), "host1")
    results.check("the advice shows a version that no rollback finds", unmarked in done.stdout)
    site.root(f"tessera image rollback {only} --to {unmarked}")
    results.equal("and --to lists it", site.named("alone"), [unmarked])
    wanted, bad = publish(site, "emptied", 2)
    said(f"delete {bad}")
    remedy.follow(cluster, results, "and this one is hidden", said(f"rollback {wanted}"), "host1")
    results.equal("the advice lists a version if none is listed", site.named("emptied"), [wanted])


def undeleting_into_a_closed_name(site, results):
    site.root("tessera config set delete_delay 1d")
    publish(site, "reopened", 2, visibility="public")
    site.root("tessera image delete reopened; tessera image set reopened --private")
    says(results, "the undeletion says who can read it again", site.root.run("tessera image undelete reopened"),
         "public again, and every project")
    old, new = publish(site, "all-gone", 2, visibility="public")
    site.root(f"tessera image delete {old}; tessera image set all-gone --private; tessera image delete {new}")
    says(results, "also that of a hidden version", site.root.run(f"tessera image undelete {old}"), "public again")


def renaming(site, results):
    old, _ = publish(site, "former", 2)
    says(results, "a rename names the versions that it leaves", site.web.run("tessera image set former --name latter"),
         f"{old} stays under the former name")


def unknown_tokens(site, results):
    """A fixed token may be an administrator's, if the host does not say whose it is."""
    theirs = site.add("theirs", visibility="private")

    class Proxy(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            reply = site.client.call("GET", self.path, token=site.admin.token)
            status, data = (500, b"{}") if self.path == "/v1/rights" else (reply.status, reply.data)
            self.send_response(status)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        shell = site.with_token(site.admin)
        shell.environment["OS_ENDPOINT"] = f"http://127.0.0.1:{proxy.server_port}"
        says(results, "a name selects no tenant's image if the host fails", shell.run("tessera image link theirs"),
             theirs, "its ID", code=3)
        proxy.shutdown()


def second_matches(site, results):
    site.build()
    site.add("source")
    for name, line in (("up", "upload app.qcow2 --name up"), ("copy", "copy source --name copy"),
                       ("rename", f"set {site.add('any')} --name rename"),
                       ("unhide", f"set {site.add('unhide', os_hidden=True)} --unhidden")):
        listed = site.publish(name)
        says(results, f"{name} warns of a second match", site.web.run(f"tessera image {line}"), listed, "--replace")
    results.equal("images that merely share a name get no warning",
                  site.web.run("tessera image copy source --name source").stderr, "")


# --- what a version must bring ---

def flawed_data(site, results):
    good = site.publish("whole")
    site.root("echo '<!DOCTYPE html><html><body>404 Not Found</body></html>' > page")
    site.web.refused("tessera image upload page --disk-format raw --name whole --replace", 3, "replaces nothing")
    table = struct.pack("<446xB3sB3sII48x2s", 0x80, b"\0\2\0", 0x83, b"\xfe\xff\xff", 1, 2047, b"\x55\xaa")
    half = site.add("half", table + os.urandom(lib.MIB // 2))
    site.web.refused(f"tessera image set {half} --name whole --replace", 3, "replaces nothing")
    results.equal("the name keeps its version, and nothing is left", site.versions("whole"), ([good], []))


def lost_data(site, results):
    first, lost, _ = publish(site, "lost", 3)
    lost_chunks.remove([site.cluster.host("host1")["data_dir"]], *lost_chunks.chunks_of(site.client.call, lost))
    site.root.run(f"tessera image verify {lost}")
    lib.wait_for(lambda: b"data_lost" in site.client.call("GET", f"/v1/image-faults?image={lost}").data, 120)
    site.web.refused(f"tessera image set {lost} --replace", 3, "is lost")
    doomed = json.loads(site.web("tessera image delete --hidden --name lost --keep 1 --dry-run --json"))
    results.equal("--keep spares the version that a rollback needs", [image["id"] for image in doomed], [lost])
    says(results, "a rollback skips it", site.web.run("tessera image rollback lost"), f"{lost} is skipped")
    results.equal("and lists the one before", site.named("lost"), [first])


def machines(site, results):
    home, url = site.root.home, site.url
    windows = site.publish("windows", hw_firmware_type="uefi", hw_disk_bus="sata", hw_rng_model="virtio", min_disk=20,
                           tags=["approved"])
    site.root(f"tessera image set-replicas {windows} 1")
    site.build("disk.raw")
    (home / "misnamed.ova").write_bytes(gzip.compress((home / "disk.raw").read_bytes()))
    with tarfile.open(home / "disk.tar", "w") as tar:
        tar.add(home / "disk.raw", "disk.raw")
    options = "add --property hw_firmware_type=uefi --property hw_disk_bus=sata"
    for source, early in (("disk.raw", True), ("misnamed.ova --unpack", True), ("- --unpack < misnamed.ova", True),
                          ("disk.tar --unpack", False), (f"{url}/disk.raw", False),
                          (f"{url}/misnamed.ova --unpack", False)):
        created = []
        shell = interfering(site, "POST /v2/images ", lambda created=created: created.append(True))
        shell.refused(f"tessera image upload --name windows --owner web --replace {source}", 3, options)
        results.equal("it leaves nothing", site.versions("windows"), ([windows], []))
        if early:
            results.equal("and has sent nothing", created, [])
    done = site.root.run("tessera image upload disk.raw --name windows --owner web --replace "
                         "--property hw_firmware_type=bios --property hw_disk_bus=scsi")
    says(results, "any stated value is accepted, and one note names what is lost", done,
         "the tag approved, hw_rng_model=virtio, min_disk=20, its own number of replicas (1)")
    Export(home, "export", (1,))
    site.root("gzip -1 < export.ova > misnamed.raw.gz")
    new = site.web("tessera image upload misnamed.raw.gz --unpack --name windows --replace").strip()
    results.equal("an export describes its machine itself, whatever its file is called", site.named("windows"), [new])


def slow_upload(site, results):
    def overtake():
        begun = site.client.show(site.named("slow", hidden=True)[0]).json()["created_at"]
        lib.wait_for(lambda: site.client.show(site.publish("slow")).json()["created_at"] > begun, 20, pause=0.3)

    site.build()
    done = interfering(site, "POST /v2/images ", overtake).run(
        "tessera image upload app.qcow2 --name slow --owner web --replace")
    says(results, "an upload that replaces a later one warns", done, "whose upload began later")


def body(vendor, cluster, results):
    site = NamedSite(cluster, results)
    site.url = f"http://127.0.0.1:{vendor.server_port}"
    vendor.RequestHandlerClass = functools.partial(Vendor, directory=site.root.home)
    with site.client:
        for story in (unsharing, unsharing_beside_an_open_version, visibilities, no_listed_version, links,
                      closing_beside_a_switch, new_owner, undeleting_into_a_closed_name, renaming, unknown_tokens,
                      administrators_filters, rollbacks, hidden_by_hand, rollback_beside_a_publication,
                      repeated_promotion, cleaning_up, cleaning_up_after_repeated_jobs, returning_versions,
                      advice, second_matches, flawed_data, machines, slow_upload, closing_beside_other_changes,
                      closing_with_replace, narrowing_to_members, rollback_to_a_version_that_leaves,
                      twins_and_deleted_images, lost_data):
            results.note(story.__name__)
            story(site, results)


def main():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Vendor) as vendor, \
            tempfile.NamedTemporaryFile("w") as policy:
        print(json.dumps({"delete_member": "not 'unremovable':%(name)s"}), file=policy, flush=True)
        threading.Thread(target=vendor.serve_forever, daemon=True).start()
        settings = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(vendor.server_port),
                    "policy_file": policy.name}
        return lib.run_test("version_history", functools.partial(body, vendor), hosts=1, settings=settings)


if __name__ == "__main__":
    raise SystemExit(main())
