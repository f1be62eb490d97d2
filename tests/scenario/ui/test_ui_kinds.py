"""The page's column of the table of kinds of data. Without a chosen format, it stores no data that the hosts'
inspection recognizes as no disk: it has that unpacked, or refuses it. With a format, it stores all.
Needs Chromium and qemu-img."""
import base64
import hashlib
import sys

import lib
from lib import browser, samples
from lib.data_kinds import KINDS
from lib.ui_tenants import Team, User
from lib.ui_uploads import choose_files, file_with

HEAD = 36 * 1024
REFUSAL = "document.querySelector('dialog .note.er')?.innerText"
MAY_UPLOAD = "!!document.querySelector('dialog [type=submit]:enabled')"


def md5(data):
    return hashlib.md5(data).hexdigest()


def sends(me, name):
    """Returns the checksum of the image that comes of the dialog's file, or the page's words if none does."""
    def stored():
        return next((image["checksum"] for image in me.team.images(f"name={name}&status=active")), None)

    me.fill("dialog [name=name]", name)
    me.answer("Upload")
    failure = f"document.querySelector('[aria-label=\"Upload of {name}\"] .note.er')?.innerText"
    lib.wait_for(lambda: stored() or me.page.js(failure), 60, 0.1)
    return stored() or me.page.js(failure)


def is_refused(me, kind, cell, advice):
    said = me.page.js(REFUSAL) or ""
    named = all(words in said for words in (f"This file is {kind.words},", advice, "choose a format"))
    me.results.check(f"{kind.name}, {cell}: it is refused with its kind and advice",
                     named and not me.page.js(MAY_UPLOAD), said)


def without_a_format(me, kind, name):
    choose_files(me.page, file_with(me, kind.file, kind.data))
    if kind.is_no_disk and not kind.unpacks_to:
        is_refused(me, kind, "no format", "disk")
        me.answer("Cancel")
    else:
        what = "the disk in it is stored" if kind.unpacks_to else "it is stored"
        me.results.equal(f"{kind.name}, no format: {what}", sends(me, name), md5(kind.unpacks_to or kind.data))


def with_a_format(me, kind, name):
    choose_files(me.page, file_with(me, kind.file, kind.data))
    if kind.unpacks_to and me.page.js("!!document.querySelector('dialog [name=unpack]')"):
        me.click("Unpack", "dialog")
        me.need("!document.querySelector('dialog [name=disks]')")
        is_refused(me, kind, "no format and not unpacked", "“Unpack”")
    if kind.name == "ova":
        me.picture("kinds-refused", narrow=True)
    if me.page.js("!!document.querySelector('dialog [name=format] [value=raw]')"):
        me.page.choose("Format", "raw")
        me.results.equal(f"{kind.name}, declared raw: it is stored", sends(me, name), md5(kind.data))
    else:
        me.results.check(f"{kind.name}, declared raw: it is stored", False, "the dialog offers no such format")
        me.answer("Cancel")


def odd_questions(cluster, results):
    """The hosts see only a file's beginning, and that need not fit its size."""
    def ask(head, size):
        body = {"head": base64.urlsafe_b64encode(head).decode(), "size": size}
        return client.call("POST", "/v1/uploads/inspect", body)

    with lib.Client(cluster, "host1", "demo") as client:
        for head, size in ((b"a", 2), (b"ab", 1), (b"", -1), (b"a", "1"), (bytes(HEAD + 1), HEAD + 1)):
            results.equal(f"a head of {len(head)} bytes for the size {size!r} is refused", ask(head, size).status, 400)
        for disk_format in ("qcow2", "vmdk", "vpc", "vhdx", "vdi", "qed"):
            head = samples.converted(cluster.dir, disk_format)[:HEAD].ljust(HEAD, b"\0")
            said = [ask(head[:size], size).json().get("data_is", "no answer") for size in (600, HEAD, 2 ** 62)]
            results.equal(f"the beginning of a {disk_format} is not called something else", said, [None] * 3)


def run(cluster, results):
    with browser.Browser() as b:
        me = User(b, Team(cluster, "shop"), results).enter()
        for n, kind in enumerate(KINDS):
            without_a_format(me, kind, f"guessed-{n}")
            with_a_format(me, kind, f"declared-{n}")
        results.equal("no image is left without data", me.team.images("status=queued"), [])
        results.equal("no script has failed", me.page.complaints, [])
    odd_questions(cluster, results)


if __name__ == "__main__":
    if not browser.PROGRAM:
        sys.exit(lib.skip_all("test_ui_kinds", "Chromium is not installed"))
    sys.exit(lib.run_test("test_ui_kinds", run, hosts=1))
