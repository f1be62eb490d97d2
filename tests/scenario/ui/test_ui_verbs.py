"""Each verb of `tessera image` has an action on the page, which works, or a reason why it has none. Needs Chromium."""
import os
import re
import subprocess
import sys
import tempfile

import lib
from lib import archives, browser, ui_uploads
from lib.ui_tenants import Team, User

WITHOUT_ACTION = {
    "servers": "it asks Nova, which the page may not reach",
    "export": "it writes a directory",
    "import": "it reads a directory",
}
ACTIONS = {}  # the function that shows each verb


def shows(*verbs):
    def register(function):
        ACTIONS.update(dict.fromkeys(verbs, function))
        return function
    return register


def becomes(me, image, field, value):
    me.check(f"{field} becomes {value}", lib.wait_until(lambda: me.team.record(image).get(field) == value, 60))


def opened(me, name, data=lib.Noise(1, 8192), **fields):
    image = me.team.add(name, data, **fields)
    me.open(image)
    return image


@shows("list", "show", "locate", "upload", "download")
def in_and_out(me, _):
    with tempfile.TemporaryDirectory() as folder:
        digest = ui_uploads.write_file(f"{folder}/sent.raw", 8192)
        ui_uploads.upload(me.page, f"{folder}/sent.raw", "sent")
        me.click("sent", ".list th")
        me.check("the panel has its checksum and its hosts", me.page.wait(f"/Replicas\\s+host1[^]*{digest}/.test(document.querySelector('.facts').innerText)", 60))
        me.page.call("Page.setDownloadBehavior", behavior="allow", downloadPath=f"{folder}/got")
        me.does("Download")
        me.check("the download has the file's size", lib.wait_until(lambda: os.path.exists(f"{folder}/got/sent.raw") and os.path.getsize(f"{folder}/got/sent.raw") == 8192, 60))


@shows("copy")
def copy(me, _):
    image = opened(me, "night", os_distro="debian", image_type="backup", min_ram=64, visibility="public")
    me.does("Make a copy")
    me.fill("dialog [name=name]", "template")
    me.picture("verbs-copy", narrow=True)
    me.answer("Make the copy")
    me.sees("template is ready", 60)
    made, = me.team.images("name=template")
    wanted = {"checksum": me.team.record(image)["checksum"], "os_distro": "debian", "image_type": None, "min_ram": 64, "visibility": "private"}
    me.results.equal("the copy is a private template with the same data", {key: made.get(key) for key in wanted}, wanted)


@shows("set", "unset")
def change(me, partner):
    image = opened(me, "plain", note="old")
    me.does("Edit")
    for name in ("owner", "visibility", "os_glance_importing_to_stores"):
        me.fill("dialog [aria-label=Property]", name)
        me.click("Save", "dialog footer")
        me.sees(f"“{name}” is a field of every image")
    me.click("Remove", "dialog")
    me.answer("Save")
    becomes(me, image, "note", None)
    for label, field, value in (("Hide", "os_hidden", True), ("Unhide", "os_hidden", False), ("Protect", "protected", True), ("Remove protection", "protected", False)):
        me.does(label)
        becomes(me, image, field, value)
    me.does("Change the owner")
    me.fill("dialog [name=owner]", "partner")
    me.answer("Change owner")
    becomes(me, image, "owner", partner.id)


@shows("versions", "rollback")
def versions(me, _):
    old = me.team.add("golden", lib.Noise(2, 8192), os_hidden=True)
    new = opened(me, "golden")
    bystander = me.team.add("production", b"data")
    me.click("Make current:", "aside")
    me.check("the question tells the versions apart", me.page.wait(f"document.querySelector('dialog').innerText.includes('{old[-8:]}')"))
    me.team.set(old, name="production")
    me.click("Make current", "dialog footer")
    me.sees("Its name has changed")
    me.results.equal("a version that was renamed meanwhile hides nothing", me.team.record(bystander)["os_hidden"], False)
    me.answer("Cancel")
    me.team.set(old, name="golden")
    me.app("app.refresh()")
    me.sees("Hidden, shared")
    me.click("Make current:", "aside")
    me.answer("Make current")
    me.results.equal("the other version is listed in its place", [me.team.record(image)["os_hidden"] for image in (old, new)], [False, True])
    me.sees("Lists leave it out")
    me.picture("verbs-versions", narrow=True)
    me.does("Unhide")
    me.sees("The name “golden” will fit several images", 60)
    me.answer("Cancel")
    me.results.equal("the name keeps its one match", len(me.team.images("name=golden")), 1)
    me.page.js(f"location.hash = '#/images?q={new[-8:]}'")
    me.click("Show 1 match in “Hidden”")
    me.check("a search points to the list that has the image", me.page.wait(f"!!document.querySelector('[data-id=\"{new}\"]')", 60))
    me.open(old)
    me.does("Roll back")
    me.answer("Roll back")
    me.results.equal("a rollback lists the earlier version again", [image["id"] for image in me.team.images("name=golden")], [new])


@shows("delete", "undelete", "purge")
def deletion(me, _):
    image = me.team.add("scratch-full", b"data")
    me.team.add("scratch-empty")
    for label in ("Undelete", "Purge"):
        me.page.js("location.hash = '#/images?q=scratch'")
        me.app("app.refresh()")
        me.click("Select all")
        me.does("Delete…", ".marked")
        me.sees("You can undelete " + ("the 1 image with data" if label == "Undelete" else "it"))
        me.answer("Delete")
        me.click("Deleted images")
        me.does(label, ".list .act")
        if label == "Undelete":
            becomes(me, image, "status", "active")
    me.answer("Purge")
    me.results.equal("nothing is kept", me.team.call("GET", "/v1/deleted-images")["deleted_images"], [])


@shows("deactivate", "reactivate", "link", "links", "unlink")
def deactivation(me, _):
    images = [me.team.add("resting-1", b"data"), opened(me, "resting-2")]
    me.team.add("resting-empty")
    me.does("Link")
    me.click("Create link")
    me.sees("Revoke")
    me.answer("Done")
    me.page.js("location.hash = '#/images?q=resting'")
    me.app("app.refresh()")
    me.click("Select all")
    me.does("Deactivate", ".marked")
    me.sees("1 image is left out")
    me.picture("verbs-deactivate", narrow=True)
    me.answer("Deactivate")
    me.open(images[1])
    me.check("an administrator can download a deactivated image", "Download" in me.offered())
    me.does("Link")
    me.click("Revoke", "dialog")
    me.sees("It has no links")
    me.answer("Done")
    me.page.js("location.hash = '#/images?q=resting'")
    me.need("!document.querySelector('.panel')")
    me.click("Select all")
    me.does("Reactivate", ".marked")
    me.answer("Reactivate")
    me.results.equal("both are active again", [me.team.record(image)["status"] for image in images], ["active"] * 2)


def enter_and_close(me, field, text, close):
    """The dialog closes before the hosts have answered anything."""
    me.page.js("""((real) => { const released = new Promise((resolve) => (window.release = resolve));
      window.fetch = async (url, init) => (await released, real(url, init)); })(fetch)""")
    me.fill(field, text)
    me.page.key("Enter")
    close()
    me.need("!document.querySelector('dialog')")
    me.page.js("release()")


def share_and_close(me, close):
    me.does("Share")
    me.sees("It has no members", 60)
    enter_and_close(me, "dialog [name=member]", "partner", close)


def save_and_leave(me, _):
    image = opened(me, "draft")
    me.does("Edit")
    enter_and_close(me, "dialog input", "final", lambda: me.page.js("history.back()"))
    me.sees("The change was not completed, because you closed the dialog “Edit draft”.", 60)
    me.results.equal("the image is as the page says", me.team.record(image)["name"], "draft")
    me.click("Dismiss")


@shows("share", "unshare", "accept", "reject")
def sharing(me, partner):
    image = opened(me, "ours")
    me.does("Share")
    me.fill("dialog [name=member]", "partner")
    me.page.key("Enter")
    me.click("Stop sharing")
    me.sees("It has no members")
    me.answer("Done")
    me.results.equal("the member is gone", me.team.call("GET", f"/v2/images/{image}/members")["members"], [])
    share_and_close(me, lambda: me.page.key("Escape"))
    me.sees("ours was not shared with partner", 60)
    me.check("the page shows no second message about the stop", "was not completed" not in me.page.text())
    me.click("Dismiss")
    share_and_close(me, lambda: me.click("Done", "dialog footer"))
    me.check("“Done” lets the sharing finish", lib.wait_until(lambda: me.team.call("GET", f"/v2/images/{image}/members")["members"], 60))
    theirs = partner.offer("theirs", me.team)
    me.page.js("location.hash = '#/images'")
    me.app("app.refresh()")
    me.picture("verbs-offer", narrow=True)
    me.does("Decline", ".offers")
    me.answer("Decline")
    me.click("Declined images")
    me.does("Accept", ".list .act")
    me.answer("Accept")
    me.results.equal("a declined offer can be accepted", partner.call("GET", f"/v2/images/{theirs}/members/{me.team.id}")["status"], "accepted")


@shows("inspect", "set-format", "verify", "set-replicas")
def data(me, _):
    with tempfile.TemporaryDirectory() as folder:
        image = opened(me, "mislabelled", archives.converted(folder, "qcow2"))
    me.does("Inspect")
    me.sees("The data is qcow2, and the image declares raw.", 60)
    me.picture("verbs-inspect")
    me.answer("Close")
    me.does("Set format to qcow2")
    becomes(me, image, "disk_format", "qcow2")
    me.does("Verify")
    me.sees("Sound", 60)
    me.answer("Close")
    me.does("Number of replicas")
    me.fill("dialog [name=replicas]", "1")
    me.answer("Set")
    me.results.equal("the number of replicas", me.team.call("GET", f"/v1/images/{image}/replicas")["replicas_wanted"], 1)


def lost_role(me, _):
    me.team.role("PUT", "member")
    me.page.js("location.hash = '#/settings'")
    me.team.role("DELETE", "admin")
    me.sees("You no longer have the role admin", 60)
    me.check("the page leaves Settings, and blames no host", me.page.wait("location.hash === '#/images' && document.querySelector('.pill').innerText === 'Healthy'", 60))
    me.page.complaints = [text for text in me.page.complaints if "status of 403" not in text]


def run(cluster, results):
    verbs = set(re.findall(r"^  image ([a-z-]+)", subprocess.check_output([os.path.join(lib.BIN, "tessera"), "image", "--help"], text=True), re.MULTILINE))
    results.equal("each verb has an action, or a reason why not", sorted(verbs), sorted([*ACTIONS, *WITHOUT_ACTION]))
    cluster.run_tessera("host1", "config", "set", "delete_delay", "7d").check_returncode()
    with browser.Browser() as b:
        me, partner = User(b, Team(cluster, "ops", "admin"), results).enter(), Team(cluster, "partner")
        for function in (*dict.fromkeys(ACTIONS.values()), save_and_leave, lost_role):
            results.note(function.__name__)
            function(me, partner)
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_verbs", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_verbs", "Chromium is not installed"))
