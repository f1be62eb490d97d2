"""The page's editors send only what the user has changed, while somebody else changes the rest. Needs Chromium."""
import json
import sys

import lib
from lib import browser
from lib.ui_person import Person

TAGS_MAX = 128
ODD_TAGS = ["a,b", " padded ", "two\nlines", "x/y?z#%"]


def open_editor(me, client, name="golden", **fields):
    image = client.create(name, **fields).json()["id"]
    me.page.js(f"location.hash = '#/images/{image}'")
    me.sees(image, 60)
    me.click("Edit…", "aside")
    me.page.wait("!!document.querySelector('dialog[open]')", 60)
    return image


def append(me, label, text):
    me.page.tab_to(label)
    me.page.js("document.activeElement.setSelectionRange(9999, 9999)")
    me.page.type(text)


def take_out(me, label, text):
    me.page.tab_to(label)
    me.page.js(f"((field, text) => field.setSelectionRange(field.value.indexOf(text), field.value.indexOf(text) + text.length))(document.activeElement, {json.dumps(text)})")
    me.page.key("Backspace")


def confirm(me, button="Save"):
    me.click(button, "dialog footer")
    me.check("the dialog closes", me.page.wait("!document.querySelector('dialog')", 60))


def tags(me, client):
    image = open_editor(me, client, tags=["stable", "old", "gone", "..", "ä/?#%", *ODD_TAGS])
    for method, tag in (("DELETE", "stable"), ("DELETE", "gone"), ("PUT", "withdrawn"), ("PUT", "both")):
        assert client.call(method, f"/v2/images/{image}/tags/{tag}").status == 204
    for tag in ("old", "gone", "..", "ä/?#%"):
        take_out(me, "Tags", tag)
    append(me, "Tags", ", web, both")
    confirm(me)
    me.results.equal("the user's changes of tags and those of others both count", set(client.show(image).json()["tags"]), {"withdrawn", "both", "web", *ODD_TAGS})

    many = [f"t{n:03}" for n in range(TAGS_MAX)]
    image = open_editor(me, client, tags=many)
    take_out(me, "Tags", many[0])
    append(me, "Tags", ", new")
    confirm(me)
    me.results.equal("a tag can be replaced at the limit", set(client.show(image).json()["tags"]), {"new", *many[1:]})


def properties(me, client):
    texts = {"unix": "one\ntwo", "windows": "one\r\ntwo\r\n", "mixed": "one\r\ntwo\nthree"}
    image = open_editor(me, client, "first\nsecond", untouched="one\r\ntwo", build="1", both_remove="x", revived="x", constructor="x", **texts, **{" padded": "1"})
    client.patch(image, [*({"op": "replace", "path": f"/{key}", "value": "2"} for key in ("build", " padded")), {"op": "replace", "path": "/min_ram", "value": 512},
                         *({"op": "remove", "path": f"/{key}"} for key in ("both_remove", "revived"))])
    for label in ("Name", "Value of revived", *(f"Value of {key}" for key in texts)):
        append(me, label, "!")
    me.page.tab_to("Value of windows")
    me.page.key("Enter")
    me.picture("editor-lines", narrow=True)
    me.click("Remove both_remove")
    me.click("Remove constructor")
    confirm(me)
    wanted = {"name": "first\nsecond!", "unix": "one\ntwo!", "windows": "one\r\ntwo\r\n!\r\n", "mixed": "one\r\ntwo\nthree!", "untouched": "one\r\ntwo",
              "build": "2", " padded": "2", "padded": None, "min_ram": 512, "both_remove": None, "constructor": None, "revived": "x!"}
    found = client.show(image).json()
    me.results.equal("edited values keep their line breaks, and the others stay as somebody else has left them", {key: found.get(key) for key in wanted}, wanted)


def refusal(me, client):
    image = open_editor(me, client, tags=["old"])
    take_out(me, "Tags", "old")
    append(me, "Tags", "x" * 256)
    me.click("Save", "dialog footer")
    me.check("a refusal is shown", me.page.wait("!!document.querySelector('dialog .note.er')", 60))
    me.results.equal("and changes nothing", client.show(image).json()["tags"], ["old"])
    confirm(me, "Cancel")


def same_property(me, client):
    image = open_editor(me, client, "contested", build="1")
    client.patch(image, [{"op": "replace", "path": "/build", "value": "2"}])
    append(me, "Value of build", "-mine")
    me.click("Save", "dialog footer")
    me.sees("Somebody else has changed build to “2”", 60)
    me.results.equal("a value that the user has not seen stays", client.show(image).json()["build"], "2")
    confirm(me)
    me.results.equal("until the user saves again", client.show(image).json()["build"], "1-mine")


def quota_and_name(me, client):
    project = client.call("POST", "/identity/v3/projects", {"project": {"name": "web"}}).json()["project"]["id"]
    path = f"/v1/quotas/{project}"
    client.call("PUT", path, {"limits": {"image_size_total": 1024}})
    me.click("Projects", "nav")
    me.click("Quota of web")
    client.call("PUT", path, {"limits": {"image_size_total": 4096, "image_stage_total": 2048}})
    me.page.fill("Number of images", "7")
    confirm(me)
    own = client.call("GET", path).json()["quota"]["own"]
    me.results.equal("one limit is changed alone", [own.get(f"image_{key}_total") for key in ("size", "stage", "count")], [4096, 2048, 7])
    me.click("Actions for web")
    me.click("Rename…")
    client.call("PATCH", f"/identity/v3/projects/{project}", {"project": {"name": "shop"}})
    confirm(me, "Rename")
    me.results.equal("an untouched name is not written back", client.call("GET", f"/identity/v3/projects/{project}").json()["project"]["name"], "shop")


def setting(me, client):
    me.click("Settings", "nav")
    me.click("Change delete_delay")
    client.call("PUT", "/v1/settings/delete_delay", {"value": "7d"})
    me.click("Set for all hosts", "dialog footer")
    me.sees("Somebody else has changed this setting", 60)
    me.results.equal("an untouched setting is not written back", client.call("GET", "/v1/deleted-images").json()["delete_delay"], 7 * 86400)
    me.page.js("document.querySelector('dialog input[name=value]').value = '3'")
    me.click("Set for all hosts", "dialog footer")
    me.sees("write 3d for days", 60)
    delay = client.call("GET", "/v1/deleted-images").json()["delete_delay"]
    me.results.equal("a delay without its unit is refused", delay, 7 * 86400)


def run(cluster, results):
    with lib.Client(cluster, "host1") as client, browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("admin")
        for step in (tags, properties, refusal, same_property, quota_and_name, setting):
            step(me, client)
        me.page.complaints = [text for text in me.page.complaints if "status of 4" not in text]  # the refusals
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_editors", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_editors", "Chromium is not installed"))
