"""An administrator finds what takes the room, and cleans up 100 old snapshots in one go. Needs Chromium."""
import os
import sys

import lib
from lib import browser
from lib.ui_person import Person

LONG_ONLY = True
OLD = {"from": "https://glance.example.org", "created_at": "2020-01-01T00:00:00Z", "updated_at": "2020-01-01T00:00:00Z"}
SPARED = ["base", "erp-shelved", "foreign", "fresh", "nightly", "refused"]


def stock(admin, demo):
    def add(client, name, old=True, **fields):
        image = client.create(name, **fields).json()["id"]
        assert client.upload(image, os.urandom(10240)).status == 204
        assert not old or admin.call("PUT", f"/v1/images/{image}/origin", OLD).status == 204

    for name in ("erp-shelved", *(f"snap-{n:03}" for n in range(100))):
        add(demo, name, image_type="snapshot")
    add(demo, "fresh", old=False, image_type="snapshot")
    add(demo, "nightly", image_type="backup")
    add(demo, "base")
    add(admin, "foreign", image_type="snapshot")
    demo.upload(demo.create("refused", disk_format="qcow2").json()["id"], lib.Noise(1, 10240))


def tick(page, label, shift=False):
    page.wait(f"(box => box && !box.focus())(document.querySelector('[aria-label=\"{label}\"]'))")
    for kind in ("keyDown", "keyUp"):
        page.call("Input.dispatchKeyEvent", type=kind, key=" ", text=" " * (kind == "keyDown"), windowsVirtualKeyCode=32, modifiers=8 * shift)


def confirm(me, word):
    me.page.press(word)
    me.check(f"{word} ends", me.page.wait("!document.querySelector('dialog')", 120))


def trash(me):
    """A real trash empties within seconds of a purge, so the bar is drawn for a status that is made up."""
    legend = me.page.js("""(async () => {
      const [app, space] = await Promise.all(['app', 'space'].map((name) => import(document.querySelector('script').src.replace('app.js', `${name}.js`))));
      const [box, GiB] = [document.createElement('div'), 2 ** 30];
      const host = {disks: [{trash_bytes: 50 * GiB}, {trash_bytes: -1}]};
      app.render(space.clusterSpace({capacity: {total_bytes: 900 * GiB, free_bytes: 400 * GiB, replicas: 2}, hosts: [host, host, {}],
                                     image_data: {bytes: 800 * GiB, stored_bytes: 700 * GiB, taken_bytes: 300 * GiB}}), box);
      return box.querySelector('.space').ariaLabel;
    })()""")
    me.results.equal("the trash is a part of the free space, and counts for one replica", legend,
                     "Images 300 GiB, Other files 200 GiB, Trash 50.0 GiB, Free 350 GiB")


def find(me):
    page = me.page
    page.js("location.hash = '#/health'")
    me.sees("Images 1.2 MiB", 60)
    me.results.equal("the disk space has four parts", page.js("[...document.querySelectorAll('#space li i')].map((part) => part.className)"),
                     ["images", "other", "trash", "free"])
    me.check("the host's bar has the same images", page.wait("document.querySelector('td .space').ariaLabel.startsWith('Images 1.2 MiB, Other files')"))
    page.js("scrollTo(0, 1e6)")
    me.picture("cleanup-health", narrow=True)
    page.js("location.hash = '#/projects'")
    me.check("the largest project is first", page.wait("document.querySelector('tbody th b')?.innerText === 'demo'"))
    me.picture("cleanup-projects", narrow=True)
    page.press("Show the images of demo")
    me.sees("Backups 1")
    page.press("Snapshots")
    page.choose("Age", "Over 90 days")
    me.sees("101 of 106 images")
    page.look(False, 1280)
    me.results.equal("at 1280 pixels, the filters fit into one line", page.js("document.querySelector('.flt').offsetHeight"), 32)
    page.look(False)


def delete(me):
    page = me.page
    page.press("Name")
    tick(page, "Select snap-002")
    page.js("scrollTo(0, 1e6)")
    tick(page, "Select snap-097", shift=True)
    me.sees("96 selected, 960 KiB")
    page.js("scrollTo(0, 0)")
    me.picture("cleanup-range", narrow=True)
    tick(page, "Select all")
    page.press("Delete…", back=True)
    for text in ("Delete 100 images?", "100 images of demo", "1 snapshot is left out"):
        me.sees(text)
    me.picture("cleanup-question", narrow=True)
    confirm(me, "Delete")
    tick(page, "Select all")
    page.press("Delete…", back=True)
    me.sees("Nothing to delete")
    confirm(me, "Close")
    page.press("Actions for erp-shelved")
    page.key("ArrowUp")
    page.key("Enter")
    me.sees("cannot be unshelved without it")
    confirm(me, "Cancel")


def purge(me):
    me.page.press("Deleted images", back=True)
    me.sees("100 deleted images")
    tick(me.page, "Select all")
    me.picture("cleanup-deleted", narrow=True)
    me.page.press("Purge…", back=True)
    me.sees("Purge 100 images?")
    confirm(me, "Purge")
    me.page.press("Main list")
    me.sees("refused")
    me.page.press("refused")
    me.sees("The upload failed: Image disk_format qcow2 does not match")
    me.picture("refused-upload")


def deleters(client):
    return [e["user"] for e in client.call("GET", "/v1/events?about=images&limit=1000").json()["events"] if e["kind"] == "image.deleted"]


def run(cluster, results):
    cluster.run_tessera("host1", "config", "set", "delete_delay", "1d").check_returncode()
    with lib.Client(cluster, "host1") as admin, lib.Client(cluster, "host1", "demo") as demo, browser.Browser() as b:
        stock(admin, demo)
        me = Person(b, cluster, results)
        me.log_in_as("admin")
        for step in (trash, find, delete, purge):
            step(me)
        me.close()
        results.equal("all other images are there", sorted(image["name"] for image in admin.list()), SPARED)
        results.equal("no deleted one is kept", admin.call("GET", "/v1/deleted-images").json()["deleted_images"], [])
        lib.wait_at_most(lambda: len(deleters(admin)) >= 100, 30)
        results.equal("each deletion has an event with its user", deleters(admin), ["admin"] * 100)


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_cleanup", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_cleanup", "Chromium is not installed"))
