"""The web UI folds only images of one series, and changes exactly the images that its dialog has listed. Needs Chromium.

After some known cases, it tries random libraries and selections. SEED repeats a run.
"""
import random
import sys
import tempfile

import lib
from lib import browser, ui_uploads
from lib.ui_person import Person

SERVERS = ["5e3a1c70-41aa-4c1e-9a77-0c2f6e8a4410", "9b1d2f44-07c3-4e55-8d21-6a0e3c7b5f92"]
VISIBILITIES = ["private", "shared", "community", "public"]
NIGHTLY = {"image_type": "backup", "instance_uuid": SERVERS[0], "visibility": "private"}
ON_VOLUMES = {"block_device_mapping": '[{"source_type": "snapshot", "boot_index": 0}]', "bdm_v2": "True"}
ROUNDS = 60 if lib.LONG else 10


class Library:
    """The images as the API has them."""

    def __init__(self, client):
        self.client = client

    def add(self, name, **fields):
        image = self.client.create(name, **fields).json()["id"]
        assert self.client.upload(image, b"" if "block_device_mapping" in fields else b"disk" * 128).status == 204
        return image

    def set(self, image, field, value):
        assert self.client.patch(image, [{"op": "replace", "path": f"/{field}", "value": value}]).status == 200

    def states(self):
        """For each image, its status and its visibility."""
        present = self.client.call("GET", "/v2/images?visibility=all&limit=1000").json()["images"]
        deleted = [{**kept["image"], "status": "deleted"} for kept in self.client.call("GET", "/v1/deleted-images?limit=1000").json()["deleted_images"]]
        return {image["id"]: {field: image[field] for field in ("status", "visibility")} for image in present + deleted}


def show(me, text="", tab="Main list"):
    me.click(tab)
    me.app("app.refresh()")
    if text:
        me.page.js("document.getElementById('find').focus()")
        me.page.type(text)


def preview(me, button):
    """Opens the dialog, and returns the IDs and names of the images that scrolling brings into sight."""
    me.click(button, ".marked")
    lib.wait_for(lambda: me.page.js("!!document.querySelector('dialog[open]')"), 60)
    return dict(me.page.js("""[...document.querySelectorAll('[aria-label="Affected images"] li')].filter((item) => {
      item.scrollIntoView({block: 'center'});
      const box = item.getBoundingClientRect();
      return item.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
    }).map((item) => [item.title, item.querySelector('b').innerText])"""))


def answer(me, button):
    me.click(button, "dialog footer")
    if not me.page.wait("!document.querySelector('dialog')", 60):
        raise browser.BrowserFailure(me.page.js("document.querySelector('dialog').innerText"))


def folding(me, library):
    series = ["web-nightly", "web-nightly-7", "web-nightly_2027-01-02T03:00:00Z", "web-nightly Sat 2 Jan 2027", *(f"web-nightly-202612{day}" for day in range(10, 20))]
    names = {library.add(name, **NIGHTLY): name for name in series}
    others = [{"name": "web-template"}, {"image_type": "snapshot"}, {"instance_uuid": SERVERS[1]}, {"owner": "f" * 32}, {"visibility": "shared"},
              *[{"visibility": "public"}, {"visibility": "community"}] * 2]
    apart = [library.add(**{"name": "web-nightly", **NIGHTLY, **other}) for other in others]
    show(me)
    rows = me.page.js("[...document.querySelectorAll('.list th a')].map((link) => link.hash.split('/').pop())")
    me.results.equal("only the series folds", sorted(rows), sorted(apart))
    me.click("Select 14 backups")
    me.page.look(False, 390, 844)
    for button in ("Delete…", "Visibility…", "Deactivate…"):
        me.results.equal(f"on a phone, {button} shows each image of the closed row", preview(me, button), names)
        answer(me, "Cancel")
    me.page.look(False)
    me.click("Select all")
    preview(me, "Visibility…")
    me.sees("2 public backups")
    me.check("for images that differ, the user has to choose a visibility", me.page.js("!document.querySelector('dialog form').checkValidity()"))
    me.picture("preview-visibility", narrow=True)
    answer(me, "Cancel")


def server_on_volumes(me, library):
    template = library.add("erp-base")
    snapshot = library.add("erp-before-upgrade", **ON_VOLUMES)
    show(me, "erp-")
    me.sees("Snapshot of a server on volumes")
    for kind, wanted in (("All", {template, snapshot}), ("Images", {template})):
        me.click(kind, ".seg")
        me.click("Select all")
        me.results.equal(f"under {kind}, a deletion takes {len(wanted)}", set(preview(me, "Delete…")), wanted)
        me.picture("preview-delete", narrow=True)
        answer(me, "Cancel")


def changed_meanwhile(me, library):
    renamed, published, same = (library.add(f"scratch-{n}") for n in range(3))
    filled = library.client.create("scratch-3").json()["id"]
    show(me, "scratch")
    me.click("Select all")
    listed = preview(me, "Delete…")
    library.set(renamed, "name", "golden")
    library.set(published, "visibility", "public")
    library.client.upload(filled, b"disk" * 128)
    me.click("Delete", "dialog footer")
    me.sees("has changed since it was listed", 60)
    me.results.equal("what has changed behind the dialog stays", [image for image in listed if library.states()[image]["status"] != "active"], [same])
    answer(me, "Cancel")

    preview(me, "Delete…")
    before = library.states()
    me.cluster.run_tessera("host1", "config", "set", "delete_delay", "1d").check_returncode()
    me.click("Delete", "dialog footer")
    me.sees("no longer kept for 7 days", 60)
    me.results.equal("nothing is deleted on a promise that no longer holds", library.states(), before)
    answer(me, "Cancel")


def shared_before(me, library):
    image, partner = library.add("contract", visibility="shared"), "a" * 32
    assert library.client.call("POST", f"/v2/images/{image}/members", {"member": partner}).status == 200
    library.set(image, "visibility", "community")
    with lib.Client(me.cluster, "host1", "demo") as stranger:
        me.results.equal("other projects do not learn who had the image", stranger.call("GET", f"/v1/images/{image}/about").json()["former_members"], [])
    library.set(image, "visibility", "private")
    show(me, "contract")
    me.click("Actions for contract")
    me.click("Share…")
    me.sees(f"these projects get it back too: {partner}", 60)
    answer(me, "Done")


def upload_ends_behind_the_question(me, library):
    before = library.states()
    me.page.js("""((real) => {
      const released = new Promise((resolve) => (window.release = resolve));
      window.fetch = (url, init) => (url.endsWith('/seal') ? (window.sealing = released.then(() => real(url, init))) : real(url, init));
    })(window.fetch)""")
    with tempfile.NamedTemporaryFile(suffix=".img") as file:
        ui_uploads.write_file(file.name, 8192)
        ui_uploads.choose_files(me.page, file.name)
        answer(me, "Upload")
        lib.wait_for(lambda: me.page.js("!!window.sealing"), 60)  # before anything is sent, Cancel asks nothing
        me.click("Cancel", ".up")
        me.page.js("release()")
        me.sees("is ready", 60)
    answer(me, "Cancel the upload")
    me.results.equal("an image that is complete by then stays", [state["status"] for image, state in library.states().items() if image not in before], ["active"])


def add_series(library, rng):
    fields = rng.choice([{}, ON_VOLUMES, *({"image_type": kind, "instance_uuid": server} for kind in ("backup", "snapshot") for server in SERVERS)])
    name, visibility = rng.choice(["web-nightly-{}", "web-nightly", "web{}-shelved", "db-{}", "<b>{}"]), rng.choice(VISIBILITIES)
    return [library.add(name.format(rng.randrange(99)), visibility=visibility, protected=rng.random() < 0.1, **fields) for _ in range(rng.randint(1, 4))]


def select_at_random(me, rng):
    """Filters, sorts, opens rows, and clicks boxes with and without Shift, until several images are selected."""
    for step in range(200):
        if step > 4 and me.page.js("parseInt(document.querySelector('.marked b')?.innerText) > 1"):
            return
        controls = rng.choice([".seg button", "thead button", ".group th button", ".group input", "thead input", *["tbody input"] * 4])
        me.page.js(f"((all) => all[{rng.randrange(1000)} % all.length])(document.querySelectorAll('{controls}'))"
                   f"?.dispatchEvent(new MouseEvent('click', {{bubbles: true, shiftKey: {rng.choice(['true', 'false'])}}}))")
    raise browser.BrowserFailure("nothing can be selected")


def random_round(me, library, rng, action):
    """Returns how many images the dialog has listed."""
    among_deleted = action in ("Purge", "Undelete")

    def grow():
        for image in [*add_series(library, rng), *(library.add("web-nightly", **NIGHTLY) for _ in range(2))]:
            if among_deleted:
                assert library.client.call("DELETE", f"/v2/images/{image}").status in (204, 403)  # it may be protected

    grow()
    show(me, rng.choice(["", "web", "nightly"]), "Deleted images" if among_deleted else "Main list")
    select_at_random(me, rng)
    if not me.page.js(f"document.querySelector('.marked').innerText.includes('{action}')"):
        return 0  # all are protected
    listed = preview(me, action)
    grow()  # rows grow behind the dialog
    me.app("app.refresh()")
    wanted, visibility = library.states(), rng.choice(VISIBILITIES)
    for image in listed:
        if action == "Purge":
            del wanted[image]
        else:
            wanted[image].update({"Delete": {"status": "deleted"}, "Undelete": {"status": "active"}, "Visibility": {"visibility": visibility}}[action])
    if action == "Visibility":
        me.click(visibility.title(), "dialog")
    answer(me, "Change" if action == "Visibility" else action if listed else "Close")
    found = library.states()
    me.results.equal(f"{action} changes exactly the {len(listed)} listed images", [image for image in {*found, *wanted} if found.get(image) != wanted.get(image)], [])
    return len(listed)


def random_rounds(me, library):
    seed = lib.seed_from_environment()
    print(f"SEED={seed}")
    rng = random.Random(seed)
    actions = ["Visibility", "Delete", "Undelete", "Delete", "Purge"]
    listed = [random_round(me, library, rng, actions[n % len(actions)]) for n in range(ROUNDS)]
    me.check("most rounds have changed something", listed.count(0) < ROUNDS / 2, repr(listed))


def run(cluster, results):
    cluster.run_tessera("host1", "config", "set", "delete_delay", "7d").check_returncode()
    with lib.Client(cluster, "host1") as admin, browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("admin")
        for step in (folding, server_on_volumes, changed_meanwhile, shared_before, upload_ends_behind_the_question, random_rounds):
            step(me, Library(admin))
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_previews", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_previews", "Chromium is not installed"))
