"""The page takes each step of an import from the hosts' records, and offers to replace a name. Needs Chromium."""
import functools
import hashlib
import lzma
import sys

import lib
from lib import archives, browser, ui_uploads
from lib.builds import Build, Vendor
from lib.ui_imports import await_end, begin_import, card, images_of, sums_of
from lib.ui_tenants import Team, User
from lib.ui_uploads import file_with

DISK = bytes(4096) + b"\x01\x02" * 2048
WINDOWS = {"hw_firmware_type": "uefi", "hw_disk_bus": "sata"}


def has_disks(me, what, sums, name="vm"):
    lib.wait_at_most(lambda: sums_of(me, name) == sums, 90, 0.2)
    me.results.equal(what, sums_of(me, name), sums)


def as_another_browser(me):
    """Returns a function with which this is the first browser again."""
    def reload_after(script):
        """A page that still runs would store its jobs again, or take up the new ones."""
        me.page.js(f"addEventListener('pagehide', () => {{ {script} }})")
        me.reload()

    kept = me.page.js("localStorage['tessera.uploads']")
    reload_after("delete localStorage['tessera.uploads']")
    return lambda: reload_after(f"localStorage['tessera.uploads'] = {kept!r}")


def replaced_archive(me, vendor):
    old, new = Build(1), Build(2)
    begin_import(me, vendor.publish("latest.ova", old.ova, old.ova, new.ova), "vm")
    await_end(me, "vm", old)
    me.sees("The archive has changed")
    me.results.equal("no disk of the new build is stored", sums_of(me, "vm"), [*old.sums[:2], None])
    me.check("other disks would not help", "Disks to import" not in me.page.text())
    me.picture("imports-replaced", narrow=True)
    me.click("Start over", card("vm"))
    me.need("document.querySelector('dialog')?.innerText.includes('vm-disk3')")
    me.answer("Delete and start over")
    has_disks(me, "starting over gives the disks of the new build", new.sums)


def signed_url_in_a_new_tab(me, vendor):
    build = Build(3)
    vendor.gate.clear()
    vendor.queries.clear()
    begin_import(me, vendor.publish("signed.ova", build.ova) + "?signature=sesame", "vm")
    me.page.js("Object.keys(sessionStorage).forEach((key) => /^tessera.url/.test(key) && delete sessionStorage[key])")
    me.reload()
    vendor.gate.set()
    has_disks(me, "each disk is in its image", build.sums)
    me.results.equal("each download had the signature", set(vendor.queries), {"signature=sesame"})
    me.check("which the browser does not keep", "sesame" not in me.page.js("JSON.stringify(localStorage)"))


def further_disk_in_another_browser(me, vendor):
    build, other = Build(4), Build(5)
    begin_import(me, vendor.publish("cut.ova", build.ova, b"\0cut"), "vm")
    await_end(me, "vm", build)
    back = as_another_browser(me)
    for name, source in ("other.ova", other), ("mirror.ova", build):
        me.open(images_of(me, "vm")[1]["id"])
        me.does("Retry import")
        me.sees("This image gets disk 2")
        me.fill("dialog [name=url]", vendor.publish(name, source.ova))
        me.answer("Import")
        me.sees("The archive has changed" if source is other else "vm-disk2 is ready", 60)
    me.results.equal("the retry takes only its disk, of the same build", sums_of(me, "vm"), build.sums[:2])
    vendor.publish("cut.ova", build.ova)
    back()
    has_disks(me, "the first browser then adds the last disk", build.sums)


def corrected_in_another_browser(me, vendor):
    build = Build(6, disks=2)
    begin_import(me, vendor.publish("wrong.ova"), "vm")
    await_end(me, "vm", build)
    back = as_another_browser(me)
    me.open(images_of(me, "vm")[0]["id"])
    me.does("Retry import")
    wanted = me.need("document.querySelector('[name=disks]')?.value")
    me.results.equal("the retry knows that each disk was wanted", wanted, "all")
    me.fill("dialog [name=url]", vendor.publish("right.ova", build.ova))
    me.answer("Import")
    has_disks(me, "it imports both", build.sums)
    back()
    me.need("!!document.querySelector('.done')")
    me.results.equal("the first browser makes no further image", sums_of(me, "vm"), build.sums)


def archive_without_descriptor(me, vendor):
    files = [(f"{name}.raw", DISK + name.encode().ljust(512, b"\0")) for name in ("system", "data")]
    begin_import(me, vendor.publish("vm.tar", archives.tar(*files)), "vm")
    me.fill(".up [name=disks]", "sistem.raw, data.raw")
    me.page.key("Enter")
    me.sees("it has no disk sistem.raw", 60)
    me.fill(".up [name=disks]", "system.raw, data.raw")
    me.page.key("Enter")
    has_disks(me, "each named disk is an image", [hashlib.md5(data).hexdigest() for _, data in files])


def refusal_after_a_reload(me, _):
    whole = archives.converted(me.cluster.dir, "qcow2")
    for name, data, cause in (("web.qcow2", whole[:-150_000], "cut off"),
                              ("db.qcow2.xz", lzma.compress(whole)[:-99], "truncated")):
        ui_uploads.choose_files(me.page, file_with(me, name, data))
        me.answer("Upload")
        me.sees(cause, 60)
        me.check("other disks would not help", "Disks to import" not in me.page.text())
        me.reload()
        me.sees(cause, 60)
        rows = me.need("document.querySelector('.list tbody:not(.gap)')?.innerText")
        me.check("it is not called interrupted", "was interrupted" not in me.page.text())
        me.check("nor running", "Uploading" not in rows, rows)
        if name == "web.qcow2":
            ui_uploads.start_over(me, "web", file_with(me, name, whole))
            has_disks(me, "the whole file takes its place", [hashlib.md5(whole).hexdigest()], "web")


def choose_replacement(me):
    me.fill("dialog [name=name]", "app")
    me.sees("With a second match")
    me.click("Replace the listed version", "dialog")


def upload_replaces(me, _):
    old = me.team.offer("app", Team(me.cluster, "partner"), DISK)
    me.team.set(old, **WINDOWS)
    ui_uploads.choose_files(me.page, file_with(me, "new.raw", DISK * 2))
    choose_replacement(me)
    me.picture("imports-replace", narrow=True)
    me.click("Upload", "dialog footer")
    me.check("a plain disk must state its machine", me.page.js("!!document.querySelector('dialog select:invalid')"))
    me.results.equal("before anything is sent", me.team.images("os_hidden=true"), [])
    me.page.choose("The new version’s firmware", "uefi, as before")
    me.page.choose("The new version’s disk bus", "virtio, Nova’s default")
    me.answer("Upload")
    has_disks(me, "only the new version is listed", [hashlib.md5(DISK * 2).hexdigest()], "app")
    new, = images_of(me, "app")
    members = me.team.call("GET", f"/v2/images/{new['id']}/members")["members"]
    me.results.equal("it has the stated settings and the member", ([new.get(key) for key in WINDOWS], len(members)),
                     (["uefi", "virtio"], 1))


def import_replaces(me, vendor):
    old = me.team.add("app", DISK, **WINDOWS)
    single = Build(7, disks=1)
    for name, data, outcome in (("plain.tar", archives.tar(("disk.raw", DISK * 3)), "It is a plain disk"),
                                ("three.ova", Build(8).ova, "Disk to import"),
                                ("one.ova", single.ova, "app is ready")):
        me.results.equal(f"before {name}, the old version is listed", [i["id"] for i in images_of(me, "app")], [old])
        me.click("Import from URL")
        me.fill("dialog [name=url]", vendor.publish(name, data))
        choose_replacement(me)
        me.answer("Import")
        me.sees(outcome, 60)
    me.results.equal("an export with one disk replaces it", sums_of(me, "app"), single.sums)


def begin_replacement(me, url):
    """Returns the ID of the new version."""
    me.click("Import from URL")
    me.fill("dialog [name=url]", url)
    choose_replacement(me)
    me.answer("Import")
    return next(image["id"] for image in me.team.images("visibility=all&os_hidden=true") if not image["checksum"])


def listed_now(me):
    return [(image["id"], image["visibility"]) for image in me.team.images("visibility=all&name=app")]


def replacement_of_an_open_name(me, vendor):
    stranger = Team(me.cluster, "stranger")
    me.team.add("app", DISK, visibility="community")
    for n, visibility in enumerate(("community", "private")):
        vendor.gate.clear()
        new = begin_replacement(me, vendor.publish("app.raw", DISK * (n + 2)))
        seen = stranger.client.call("GET", f"/v2/images/{new}", token=stranger.token)
        me.results.equal("no other project finds the version before its switch", seen.status, 404)
        me.team.set(listed_now(me)[0][0], visibility=visibility)
        vendor.gate.set()
        lib.wait_at_most(lambda: listed_now(me) == [(new, visibility)], 60, 0.2)
        me.results.equal(f"it is listed as {visibility}, as the name is by then", listed_now(me), [(new, visibility)])
        me.need(f"!document.querySelector('{card('app')}')")
    me.team.set(new, visibility="public")
    me.click("Import from URL")
    me.fill("dialog [name=name]", "app")
    me.sees("With a second match")
    me.check("who may not publish gets no offer to replace", "Replace the listed version" not in me.page.text())
    me.team.set(new, visibility="shared")  # the projects of the next stories would find the name


def replacement_that_was_rolled_back(me, vendor):
    old = me.team.add("app", DISK)
    vendor.gate.clear()
    new = begin_replacement(me, vendor.publish("app.raw", DISK * 2))
    back = as_another_browser(me)
    vendor.gate.set()
    lib.wait_for(lambda: me.team.record(new)["status"] == "active", 60)
    for verb in "replace", "rollback":
        me.team.call("POST", f"/v1/images/{new}/{verb}")
    back()
    me.need("!!document.querySelector('.done')")
    me.results.equal("the page does not publish a withdrawn version again", listed_now(me), [(old, "shared")])
    me.sees("stays hidden")


def replacement_corrected_elsewhere(me, vendor):
    old = me.team.add("app", DISK)
    new = begin_replacement(me, vendor.publish("wrong.raw"))
    me.need(f"!!document.querySelector('{card('app')} .note.er')")
    back = as_another_browser(me)
    method = {"name": "web-download", "uri": vendor.publish("right.raw", DISK * 2)}
    me.team.call("POST", f"/v2/images/{new}/import", {"method": method})
    lib.wait_for(lambda: me.team.record(new)["status"] == "active", 60)
    back()
    me.need("!!document.querySelector('.done')")
    me.results.equal("data that somebody else has chosen replaces nothing", listed_now(me), [(old, "shared")])
    me.sees("stays hidden")
    me.click("Make current version", ".done")
    me.answer("Make current")
    me.results.equal("until the user says so", [image for image, _ in listed_now(me)], [new])
    me.need("!document.querySelector('.done')", 10)


def signature_is_not_published(me, vendor):
    stranger = Team(me.cluster, "reader")
    for name, contents in ("good", [Build(9, disks=1).ova]), ("missing", []):
        begin_import(me, vendor.publish(f"{name}.ova", *contents) + "?signature=sesame", name)
        me.sees("good is ready" if contents else "404", 60)
        image = images_of(me, name)[0]["id"]
        me.team.set(image, visibility="community")
        for path in f"/v2/images/{image}", f"/v2/images/{image}/tasks", f"/v1/images/{image}/about":
            reply = stranger.client.call("GET", path, token=stranger.token)
            me.check(f"another project reads no signature in {path}", b"sesame" not in reply.data, reply.data)


def hosts_that_wait_for_keystone(me, _):
    """Such hosts answer, but cannot check the token."""
    me.page.js("""((real) => (window.fetch = (url, init) => (`${url}`.endsWith('/v1/endpoints') && window.hangs
      ? (window.refused++, Promise.reject(new Error('timeout'))) : real(url, init))))(fetch)""")
    me.page.js("window.hangs = true, window.refused = 0")
    ui_uploads.choose_files(me.page, file_with(me, "vm.raw", DISK))
    me.answer("Upload")
    me.need("window.refused > 4")
    me.check("the card blames no host", not me.page.wait("/not answer|not reach/.test(document.body.innerText)", 2))
    me.page.js("window.hangs = false")
    has_disks(me, "the upload goes on", [hashlib.md5(DISK).hexdigest()])


STORIES = (replaced_archive, signed_url_in_a_new_tab, further_disk_in_another_browser, corrected_in_another_browser,
           archive_without_descriptor, refusal_after_a_reload, upload_replaces, import_replaces,
           replacement_of_an_open_name, replacement_that_was_rolled_back, replacement_corrected_elsewhere,
           signature_is_not_published, hosts_that_wait_for_keystone)


def run(vendor, chosen, cluster, results):
    with browser.Browser() as b:
        for story in (story for story in STORIES if story.__name__ in chosen or not chosen):
            results.note(story.__name__)
            me = User(b, Team(cluster, story.__name__), results).enter()
            story(me, vendor)
            failures = [text for text in me.page.complaints if not text.startswith("network:")]
            results.equal("no script has failed", failures, [])
            me.page.close()


def main():
    if not browser.PROGRAM:
        return lib.skip_all("test_ui_imports", "Chromium is not installed")
    vendor = Vendor()
    body = functools.partial(run, vendor, sys.argv[1:])
    return lib.run_test("test_ui_imports", body, hosts=2, settings=vendor.settings)


if __name__ == "__main__":
    sys.exit(main())
