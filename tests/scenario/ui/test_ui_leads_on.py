"""After an upload or import has failed, the page says why and leads on. It also tells of each name that a job has
doubled, and of disks that a new version leaves behind. Needs Chromium and qemu-img. Arguments choose stories."""
import functools
import hashlib
import lzma
import sys

import lib
from lib import archives, browser
from lib.builds import Build, Vendor
from lib.ui_imports import begin_import, card, images_of, sums_of
from lib.ui_tenants import Team, User
from lib.ui_uploads import choose_files, file_with, overlay, upload_card

DISK = bytes(4096) + b"\x01\x02" * 2048
PLAIN_NAME = "library.example.org"  # a browser trusts plain HTTP only at localhost
# No piece leaves before window.release() is called.
HOLD_PIECES = """(() => { const send = XMLHttpRequest.prototype.send;
  const released = new Promise((resolve) => (window.release = resolve));
  XMLHttpRequest.prototype.send = function (body) { window.held = true; released.then(() => send.call(this, body)); };
})()"""


def md5(data):
    return hashlib.md5(data).hexdigest()


def tells(me, selector, words):
    text = f"[...document.querySelectorAll('{selector}')].map((it) => it.innerText).join()"
    return me.check(f"the page tells “{words}”", me.page.wait(f"{text}.includes('{words}')", 30))


def has_images(me, what, name, sums):
    lib.wait_at_most(lambda: sums_of(me, name) == sums, 60, 0.2)
    me.results.equal(what, sums_of(me, name), sums)


def begins_again(me, name, path):
    me.does("Start over", upload_card(name), 10)
    me.need("!!document.querySelector('dialog input[type=file]')")
    me.page.choose_file("dialog input[type=file]", path)
    me.need("!!document.querySelector('dialog [name=name]')")


def starting_over_keeps_the_choices(me, _):
    choose_files(me.page, file_with(me, "overlay.qcow2", overlay(me.cluster.dir)))
    me.fill("dialog [name=name]", "web")
    me.page.choose("Visibility", "Shared: projects that you choose")
    me.page.choose("Firmware", "UEFI")
    me.answer("Upload")
    tells(me, ".up", "backing")
    me.reload()
    tells(me, ".up", "backing")
    me.picture("leads-on-refused", narrow=True)
    me.does("Start over", upload_card("web"), 10)
    me.answer("Cancel")
    me.results.equal("Cancel leaves the refused upload", sums_of(me, "web"), [None])
    build = Build(1, disks=2)
    begins_again(me, "web", file_with(me, "other.ova", build.ova))
    me.picture("leads-on-again", narrow=True)
    me.check("its own image is no second match", not me.page.sees("second match", 1))
    me.answer("Upload")
    has_images(me, "all disks of the new file take its place", "web", build.sums)
    image = images_of(me, "web")[0]
    me.results.equal("the visibility is the chosen one", image["visibility"], "shared")
    me.results.equal("and so is the firmware", image.get("hw_firmware_type"), "uefi")


def opens_chooser(me, field, cancel=False):
    """Clicks on a file field. With @cancel the user closes the browser's window without a choice."""
    me.page.call("Page.setInterceptFileChooserDialog", enabled=True, cancel=cancel)
    me.page.call("Runtime.evaluate", expression=f"document.querySelector('{field}').click()", userGesture=True)


def canceled_chooser(me, _):
    choose_files(me.page, file_with(me, "app.raw", DISK))
    me.page.js("document.addEventListener('cancel', () => (window.canceled = true))")
    opens_chooser(me, "dialog input[type=file]", cancel=True)
    me.need("window.canceled")
    me.answer("Upload")
    has_images(me, "the dialog still uploads its file", "app", [md5(DISK)])


def same_file_again(me, _):
    """The user follows the advice of a refusal, first in the dialog and then on a card."""
    choose_files(me.page, file_with(me, "app.raw", b"<html>Please log in</html>"))
    tells(me, "dialog", "a VM cannot start from it")
    path = file_with(me, "app.raw", DISK)
    opens_chooser(me, "dialog input[type=file]")
    me.page.choose_file("dialog input[type=file]", path)
    tells(me, "dialog .drop", "8.0 KiB")
    me.page.js(HOLD_PIECES)
    me.answer("Upload")
    me.need("window.held")
    me.reload(asks=True)
    tells(me, ".up", "was interrupted")
    me.fail_reads("/pieces")
    me.page.choose_file(".up input[type=file]", path)
    tells(me, ".up", "Not now")
    me.fail_reads(None)
    opens_chooser(me, ".up input[type=file]")
    me.page.choose_file(".up input[type=file]", path)
    has_images(me, "the second choice of the file counts", "app", [md5(DISK)])


def file_after_an_unfinished_one(me, _):
    path, visibility = file_with(me, "web.qcow2", overlay(me.cluster.dir)), "dialog [name=visibility]"
    choose_files(me.page, path)
    me.page.choose("Visibility", "Community: all, if they ask")
    me.answer("Upload")
    tells(me, ".up", "backing")
    choose_files(me.page, path)
    me.need(f"document.querySelector('{visibility}').value === 'community'")
    me.page.choose_file("dialog input[type=file]", file_with(me, "secret.raw", DISK))
    tells(me, "dialog .drop", "secret.raw")
    chosen = me.page.js(f"document.querySelector('{visibility}').value")
    me.results.equal("it does not get that upload's visibility", chosen, "private")


def other_file_after_the_click(me, _):
    """The hosts do not say whether the name is taken, so the dialog is still open when another file is dropped."""
    me.page.js("""window.usualFetch = fetch, window.fetch = (url, init) =>
      url.includes('name=eq%3Afirst') && !window.held
        ? new Promise(() => (window.held = true)) : usualFetch(url, init)""")
    choose_files(me.page, file_with(me, "first.raw", DISK))
    me.need("window.held")
    me.page.js("""(() => { const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File([new Uint8Array(4096)], 'second.raw'));
      document.querySelector('dialog footer .pri').click();
      setTimeout(() => document.querySelector('dialog .drop').dispatchEvent(new DragEvent('drop', {dataTransfer})));
    })()""")
    has_images(me, "the name gets the file that was confirmed", "first", [md5(DISK)])


def starting_over_forgets_a_wrong_format(me, _):
    path = file_with(me, "web.raw", DISK)
    choose_files(me.page, path)
    me.page.choose("Format", "qcow2")
    me.answer("Upload")
    begins_again(me, "web", path)
    me.answer("Upload")
    has_images(me, "the same file is stored in its own format", "web", [md5(DISK)])


def starting_over_stays_private(me, _):
    choose_files(me.page, file_with(me, "web.qcow2", overlay(me.cluster.dir)))
    me.page.choose("Visibility", "Community: all, if they ask")
    me.answer("Upload")
    begins_again(me, "web", file_with(me, "wrong.raw", DISK))
    me.page.choose("Visibility", "Private: this project")
    me.page.choose_file("dialog input[type=file]", file_with(me, "right.raw", DISK * 2))
    tells(me, "dialog .drop", "right.raw")
    me.answer("Upload")
    lib.wait_at_most(lambda: me.team.images("visibility=all&name=web&status=active"), 60, 0.2)
    stored = [image["visibility"] for image in me.team.images("visibility=all&name=web&status=active")]
    me.results.equal("a further file does not bring the former visibility back", stored, ["private"])


def starting_over_still_replaces(me, _):
    me.team.add("app", DISK, hw_firmware_type="uefi")
    choose_files(me.page, file_with(me, "app.qcow2", overlay(me.cluster.dir)))
    me.click("Replace the listed version", "dialog")
    me.page.choose("The new version’s firmware", "uefi, as before")
    fields = "[...document.querySelectorAll('dialog select')].filter((s) => /firmware/.test(s.name)).length"
    me.results.equal("one field asks for the firmware", me.page.js(fields), 1)
    me.answer("Upload")
    begins_again(me, "app", file_with(me, "other.raw", DISK * 2))
    me.answer("Upload")
    has_images(me, "only the new version is listed", "app", [md5(DISK * 2)])
    me.results.equal("it has the stated firmware", images_of(me, "app")[0].get("hw_firmware_type"), "uefi")
    me.results.equal("the refused one is gone", me.team.images("os_hidden=true&status=queued"), [])


def refused_before_any_data(me, _):
    """The hosts keep no record of these. The first leaves no image, and the second one without data."""
    quota = f"/v1/quotas/{me.team.id}"
    me.team.add("first", DISK)
    me.team.as_admin("PUT", quota, {"limits": {"image_count_total": 1}})
    path = file_with(me, "counted.raw", DISK)
    choose_files(me.page, path)
    me.answer("Upload")
    tells(me, ".up", "image_count_total")
    me.reload()
    tells(me, ".up", "image_count_total")
    me.picture("leads-on-quota", narrow=True)
    me.team.as_admin("PUT", quota, {"limits": {"image_count_total": -1}})
    me.page.js(HOLD_PIECES)
    me.page.choose_file(".up input[type=file]", path)
    me.need("window.held")
    me.reload(asks=True)
    tells(me, ".up", "was interrupted")
    me.page.choose_file(".up input[type=file]", path)
    has_images(me, "with a higher quota, the same file goes on", "counted", [md5(DISK)])

    me.team.as_admin("PUT", "/v1/settings/image_size_cap", {"value": "1M"})
    try:
        choose_files(me.page, file_with(me, "capped.raw", DISK * 256))
        me.answer("Upload")
        tells(me, ".up", "larger than the limit")
    finally:
        me.team.as_admin("PUT", "/v1/settings/image_size_cap", {"value": "1T"})
    me.reload()
    if tells(me, ".up", "larger than the limit"):
        begins_again(me, "capped", file_with(me, "small.raw", DISK))
        me.answer("Upload")
        has_images(me, "a smaller file takes its place", "capped", [md5(DISK)])


def retried_replacement(me, vendor):
    me.team.add("app", DISK)
    me.click("Import from URL")
    me.fill("dialog [name=url]", vendor.publish("app.raw"))
    me.click("Replace the listed version", "dialog")
    me.answer("Import")
    me.click("Dismiss", card("app"))
    vendor.publish("app.raw", DISK * 2)
    me.open(me.team.images("os_hidden=true")[0]["id"])
    me.does("Retry import")
    me.answer("Import")
    if tells(me, ".done", "stays hidden"):
        me.click("Make current version", ".done")
        me.answer("Make current")
        has_images(me, "the card lists it", "app", [md5(DISK * 2)])


def mistyped_further_disk(me, vendor):
    files = [(f"{name}.raw", DISK + name.encode().ljust(512, b"\0")) for name in ("system", "data", "logs")]
    for name in ("fetched", "sent"):
        if name == "fetched":
            begin_import(me, vendor.publish("vm.tar", archives.tar(*files)), name)
        else:
            choose_files(me.page, file_with(me, "sent.tar", archives.tar(*files)))
            me.answer("Upload")
        me.fill(".up [name=disks]", "system.raw, dada.raw, logs.raw")
        me.page.key("Enter")
        tells(me, ".up", "it has no disk dada.raw")
        if not tells(me, ".up label", "in place of dada.raw"):
            return
        me.picture("leads-on-disk", narrow=True)
        me.fill(".up [name=disks]", "system.raw")
        me.page.key("Enter")
        tells(me, "dialog", "would be imported twice")
        me.answer("Close")
        me.fill(".up [name=disks]", "data.raw")
        me.page.key("Enter")
        has_images(me, f"{name}: each named disk is one image", name, [md5(data) for _, data in files])
        me.need("!document.querySelector('.up')")


def deleted_during_its_upload(me, _):
    for name, path, words in (("image", "/v2/images/{image}", "Its image was deleted"),
                              ("upload", "/v1/uploads/{id}", "has ended this upload")):
        me.page.js("window.held = false")
        me.page.js(HOLD_PIECES)
        choose_files(me.page, file_with(me, f"{name}.raw", DISK))
        me.answer("Upload")
        me.need("window.held")
        me.team.call("DELETE", path.format(**me.team.call("GET", "/v1/uploads")["uploads"][-1]))
        me.page.js("window.release()")
        tells(me, ".up", words)
        me.click("Try again", ".up")
        has_images(me, "a new try stores the file", name, [md5(DISK)])


def canceled_import(me, vendor):
    vendor.gate.clear()
    begin_import(me, vendor.publish("app.raw", DISK), "app")
    job, = (job for job in me.team.call("GET", "/v1/jobs")["jobs"] if job["kind"] == "import")
    me.team.call("DELETE", f"/v1/jobs/{job['id']}")
    vendor.gate.set()
    said = me.need("document.querySelector('.up .note.er p')?.innerText")
    me.results.equal("the card asks for no correction", said.strip(), "The import was canceled.")


def packed_data_at_a_plain_url(me, vendor):
    begin_import(me, vendor.publish("download", lzma.compress(DISK)), "app")
    if not tells(me, card("app"), "packed with xz, so no guest can boot it. Unpack it"):
        return
    me.results.equal("it is not stored", sums_of(me, "app"), [None])
    me.picture("leads-on-packed", narrow=True)
    me.click("Retry import", card("app"))
    me.click("Unpack", "dialog")
    me.answer("Import")
    has_images(me, "the same image gets the disk", "app", [md5(DISK)])
    me.click("Import from URL")
    me.fill("dialog [name=url]", vendor.publish("ramdisk", lzma.compress(DISK)))
    me.page.choose("Format", "raw")
    me.answer("Import")
    has_images(me, "with a format, the packed bytes are stored", "ramdisk", [md5(lzma.compress(DISK))])
    tells(me, ".done", "packed with xz. Add it again with “Unpack”")


def namesake_without_data(me, _):
    me.team.add("empty")
    me.team.add("whole", DISK)
    me.click("Import from URL")
    for name in ("empty", "whole"):
        me.fill("dialog [name=name]", name)
        tells(me, "dialog .note", f"the name “{name}” already")
        me.results.equal("it says whether that image lacks data", "It has no data" in me.page.text(), name == "empty")


def further_disk_under_a_listed_name(me, vendor):
    build = Build(2, disks=2)
    for name in ("sent", "fetched"):
        me.team.add(f"{name}-disk2", DISK)
    choose_files(me.page, file_with(me, "sent.ova", build.ova))
    me.answer("Upload")
    begin_import(me, vendor.publish("vm.ova", build.ova), "fetched")
    for name in ("sent", "fetched"):
        tells(me, "main .note", f"2 listed images of one project have the name “{name}-disk2”")
    me.check("the other names get no warning", "“sent”" not in me.page.text())


def disks_of_the_former_build(me, vendor):
    old, new = Build(3), Build(4)
    begin_import(me, vendor.publish("vm.ova", old.ova), "vm")
    has_images(me, "the first build has three disks", "vm", old.sums)
    me.need("!!document.querySelector('.done')")
    me.team.call("DELETE", f"/v2/images/{images_of(me, 'vm')[2]['id']}")
    choose_files(me.page, file_with(me, "vm.ova", new.ova))
    me.click("Replace the listed version", "dialog")
    me.page.choose("If there are several disks", "Only the disk that boots")
    me.answer("Upload")
    has_images(me, "the disk that boots is replaced", "vm", [new.sums[0], old.sums[1]])
    tells(me, "main .note", "which stay listed: vm-disk2.")
    me.picture("leads-on-former", narrow=True)


def next_version_with_nothing_listed(me, _):
    partner = Team(me.cluster, "partner")
    last = me.team.add("app", DISK, os_hidden=True)
    me.team.call("POST", f"/v1/images/{last}/replace")
    me.team.call("POST", f"/v2/images/{last}/members", {"member": partner.id})
    me.team.set(last, os_hidden=True)
    choose_files(me.page, file_with(me, "app.raw", DISK * 2))
    if tells(me, "dialog label", "Publish it as the next version"):
        me.check("no second match is feared", "second match" not in me.page.text())
        me.click("Publish it", "dialog")
        me.answer("Upload")
        has_images(me, "the new version is listed", "app", [md5(DISK * 2)])
        members = me.team.call("GET", f"/v2/images/{images_of(me, 'app')[0]['id']}/members")["members"]
        me.results.equal("it has the last one's member", [member["member_id"] for member in members], [partner.id])


def plain_http(me, _):
    with browser.Browser(f"--host-resolver-rules=MAP {PLAIN_NAME} 127.0.0.1, MAP * ~NOTFOUND") as b:
        port = me.cluster.host("host1")["plain_url"].rsplit(":", 1)[1]
        plain = User(b, me.team, me.results, url=f"http://{PLAIN_NAME}:{port}/ui").enter()
        plain.click("Upload image")
        tells(plain, "dialog", "Uploads need HTTPS")


STORIES = (starting_over_keeps_the_choices, starting_over_forgets_a_wrong_format, starting_over_stays_private,
           starting_over_still_replaces, refused_before_any_data, retried_replacement, mistyped_further_disk,
           deleted_during_its_upload, canceled_import, packed_data_at_a_plain_url, namesake_without_data,
           further_disk_under_a_listed_name, disks_of_the_former_build, next_version_with_nothing_listed, plain_http,
           canceled_chooser, same_file_again, file_after_an_unfinished_one,
           other_file_after_the_click)


def run(vendor, chosen, cluster, results):
    with browser.Browser() as b:
        for story in (story for story in STORIES if story.__name__ in chosen or not chosen):
            results.note(story.__name__)
            me = User(b, Team(cluster, story.__name__), results).enter()
            try:
                story(me, vendor)
            except browser.BrowserFailure as failure:
                results.check("the user can go on", False, str(failure)[:600])
            failures = [text for text in me.page.complaints if not text.startswith("network:")]
            results.equal("no script has failed", failures, [])
            me.page.close()


def main():
    if not browser.PROGRAM:
        return lib.skip_all("test_ui_leads_on", "Chromium is not installed")
    vendor = Vendor()
    body = functools.partial(run, vendor, sys.argv[1:])
    return lib.run_test("test_ui_leads_on", body, hosts=1, plain=True, settings=vendor.settings)


if __name__ == "__main__":
    sys.exit(main())
