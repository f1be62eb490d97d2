"""The page shows a name's history, switches between its versions, and closes all of them. Needs Chromium."""
import json
import sys

import lib
from lib import browser
from lib.ui_tenants import Team, User

MARK = "os_glance_version_state"


def publish(team, name, build, **fields):
    image = team.add(f"{name}-{build}", f"disk {build}".encode() * 100, **fields)
    team.call("POST", f"/v1/images/{image}/replace?name={name}&visibility={fields.get('visibility', 'shared')}")
    return image


def members(team, image):
    return [member["member_id"] for member in team.call("GET", f"/v2/images/{image}/members")["members"]]


def listed(team, name):
    return [image["id"] for image in team.images(f"visibility=all&name={name}")]


def asks(me, text):
    shown = f"[...document.querySelectorAll('dialog')].at(-1)?.innerText.includes({json.dumps(text)})"
    me.check(f"the dialog says “{text}”", me.page.wait(shown, 60))


def roll_back(me, _):
    team = me.team
    first, second = (publish(team, "app", build) for build in (1, 2))
    third = publish(team, "app", 3, tags=["prod"], hw_firmware_type="uefi")
    me.open(third)
    for text in (f"build app-1, …{first[-8:]}", "Hidden, earlier"):
        me.sees(text, 60)
    me.does("Roll back")
    asks(me, "the name loses the tag prod, hw_firmware_type=uefi")
    me.picture("versions-rollback", narrow=True)
    team.call("DELETE", f"/v2/images/{second}")
    me.click("Roll back", "dialog footer")
    asks(me, "Answer it again")
    asks(me, first[-8:])
    me.results.equal("nothing is listed that the question has not shown", listed(team, "app"), [third])
    me.answer("Roll back")
    marks = [team.record(image)[MARK] for image in (first, third)]
    me.results.equal("the second answer rolls back", (listed(team, "app"), marks), ([first], ["restored", "withdrawn"]))
    me.sees("app has lost the tag prod, hw_firmware_type=uefi")
    me.picture("versions-panel", narrow=True)
    me.click("Dismiss")


def visibility_of_a_switch(me, partner):
    team = me.team
    old = publish(team, "base", 1)
    team.call("POST", f"/v2/images/{old}/members", {"member": partner.id})
    wide = team.add("base", b"wide" * 100, visibility="community", os_hidden=True)
    me.open(wide)
    me.does("Make current version")
    asks(me, f"Shared: {partner.id}")
    me.answer("Make current")
    found = team.record(wide)["visibility"], members(team, wide)
    me.results.equal("a wider winner gets the name's audience by default", found, ("shared", [partner.id]))
    team.set(wide, os_hidden=True)
    me.open(old)
    me.does("Make current version")
    asks(me, "No version is listed")
    asks(me, f"Shared: {partner.id}")
    me.click("Community", "dialog")
    me.answer("Make current")
    me.results.equal("the chosen visibility counts", team.record(old)["visibility"], "community")


def refusals(me, _):
    """The replies are those of a cluster that has lost the data, and of a host of 2.0.0."""
    old, new = (publish(me.team, "fragile", build) for build in (1, 2))
    me.page.js("""((real) => window.fetch = async (url, init) => {
      const [reply, key] = [await real(url, init), Object.keys(window.instead ?? {}).find((k) => url.includes(k))];
      return key ? new Response(JSON.stringify(instead[key]), reply) : reply;
    })(fetch)""")
    lost = {f"image-faults?image={old}": {"images": [{"id": old, "fault": "data_lost"}], "unavailable": []}}
    for instead, refusal in ((lost, "data of this version is lost"), ({"image-replacement": {}}, "release 2.0.0")):
        me.open(old)
        me.does("Make current version")
        asks(me, "will be listed")
        me.page.js(f"window.instead = {json.dumps(instead)}")
        me.click("Make current", "dialog footer")
        asks(me, refusal)
        me.page.js("window.instead = null")
        me.answer("Cancel")
        me.results.equal("the listed version stays", listed(me.team, "fragile"), [new])


def closing(me, partner):
    team = me.team
    versions = [publish(team, "secret", 1)]
    team.call("POST", f"/v2/images/{versions[0]}/members", {"member": partner.id})
    versions += [publish(team, "secret", build) for build in (2, 3)]
    for image in versions:
        team.call("POST", f"/v1/images/{image}/links", {"seconds": 3600})
    me.open(versions[-1])
    me.does("Share")
    asks(me, "also has 2 hidden versions")
    me.picture("versions-share")
    me.click("Stop sharing")
    asks(me, "It has no members")
    me.answer("Done")
    me.results.equal("the project has lost all versions", [members(team, image) for image in versions], [[]] * 3)
    me.does("Link")
    asks(me, f"to the hidden version …{versions[0][-8:]}")
    me.click("Revoke all", "dialog")
    asks(me, "Revoke 3 links")
    me.click("Revoke all", "dialog:last-of-type footer")
    asks(me, "It has no links")
    me.answer("Done")
    links = [team.call("GET", f"/v1/images/{image}/links")["links"] for image in versions]
    me.results.equal("and so have the links", links, [[]] * 3)
    for choice, wanted in (("Private", ["private"] * 3), ("Community", ["private", "private", "community"])):
        me.does("Visibility")
        me.click(choice, "dialog")
        me.picture(f"versions-{choice.lower()}")
        me.answer("Change")
        found = [team.record(image)["visibility"] for image in versions]
        me.results.equal(f"“{choice}” closes all versions, or opens one", found, wanted)


def share_what_has_changed(me, partner):
    team = me.team
    image = team.add("golden", b"data")
    team.call("POST", f"/v2/images/{image}/members", {"member": partner.id})
    team.set(image, visibility="private")
    me.open(image)
    me.does("Share")
    asks(me, "It has no members")
    me.fill("dialog [name=member]", partner.id)
    asks(me, "This ID is unknown here")
    team.set(image, visibility="public")
    me.page.key("Enter")
    asks(me, "Everybody can use it already")
    me.results.equal("an image that was published meanwhile stays so", team.record(image)["visibility"], "public")
    me.need("!document.querySelector('dialog [aria-busy]')")
    me.page.key("Enter")
    asks(me, "Stop sharing")
    me.check("a former member is no error, and the warning goes", me.page.js("!document.querySelector('dialog .note')"))
    me.answer("Done")


def change_behind_the_look(me, _):
    """The rollback lands between the page's last look and its request, so only the hosts can notice it."""
    old, _ = (publish(me.team, "raced", build) for build in (1, 2))
    me.open(old)
    me.does("Delete")
    asks(me, "hidden, earlier")
    me.page.js("""((real) => window.fetch = async (url, init) => {
      await (init?.method === 'DELETE' && !window.release && new Promise((go) => (window.release = go)));
      return real(url, init);
    })(fetch)""")
    me.click("Delete", "dialog footer")
    me.need("!!window.release")
    me.team.call("POST", f"/v1/images/{old}/replace")
    me.page.js("release()")
    asks(me, "It has become the listed version meanwhile")
    asks(me, "listed, restored")
    me.picture("versions-asked-again")
    me.results.equal("the version that has become current stays", listed(me.team, "raced"), [old])
    me.answer("Cancel")


def second_match(me, _):
    twins = [me.team.add(name, b"data") for name in ("twin", "single")]
    me.open(twins[1])
    me.does("Edit")
    me.fill("dialog input", "twin")
    me.answer("Save")
    me.sees("2 listed images of one project have the name “twin”")
    for image in twins:
        me.sees(f"…{image[-8:]}, name is not unique")
    me.picture("versions-list", narrow=True)
    me.click("Dismiss")


def hidden_offers(me, partner):
    alone = partner.offer("by-id", me.team, b"data")
    partner.set(alone, os_hidden=True)
    partner.call("POST", f"/v2/images/{publish(partner, 'nightly', 1)}/members", {"member": me.team.id})
    publish(partner, "nightly", 2)
    me.app("app.refresh()")
    offers = me.page.js("[...document.querySelectorAll('.offers b:last-of-type')].map((b) => b.innerText).sort()")
    me.results.equal("a hidden image is offered, but no earlier version", offers, ["by-id", "nightly"])


def lost_reply(me, _):
    image = me.team.add("draft")
    me.open(image)
    me.does("Edit")
    me.page.js("""((real) => window.fetch = async (url, init) => {
      const reply = await real(url, init);
      return init?.method === 'PATCH' && !window.dropped ? Promise.reject((window.dropped = new TypeError())) : reply;
    })(fetch)""")
    me.fill("dialog input", "final")
    me.click("Save", "dialog footer")
    asks(me, "The change may have been made all the same")
    me.answer("Save")
    me.results.equal("and saving again does no harm", me.team.record(image)["name"], "final")


def new_owner(me, partner):
    versions = [publish(me.team, "moving", build) for build in (1, 2)]
    unpublished = me.team.add("moving", b"data", os_hidden=True)
    admin = User(me.page.browser, Team(me.cluster, "ops", "admin"), me.results).enter()
    admin.open(versions[1])
    admin.does("Change the owner")
    asks(admin, "These earlier versions go with it")
    admin.fill("dialog [name=owner]", "partner")
    admin.answer("Change owner")
    owners = [me.team.record(image)["owner"] for image in (*versions, unpublished)]
    me.results.equal("the earlier version goes with the listed one", owners, [partner.id, partner.id, me.team.id])
    me.check("a copy is offered", admin.app("app.ACTIONS.copy.fits(app.find(app.now.opened.id))"))
    me.cluster.run_tessera("host1", "config", "set", "import_methods", "glance-direct").check_returncode()
    offered = "app.refresh().then(() => app.ACTIONS.copy.fits(app.find(app.now.opened.id)))"
    me.check("but not without web-download", lib.wait_until(lambda: not admin.app(offered), 60))
    admin.close()


def run(cluster, results):
    with browser.Browser() as b:
        me, partner = User(b, Team(cluster, "builds"), results).enter(), Team(cluster, "partner")
        for step in (roll_back, visibility_of_a_switch, refusals, closing, share_what_has_changed,
                     change_behind_the_look, second_match, hidden_offers, lost_reply, new_owner):
            if step.__name__ in sys.argv[1:] or not sys.argv[1:]:
                results.note(step.__name__)
                step(me, partner)
        me.page.complaints = [text for text in me.page.complaints if "status of 412" not in text]
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_versions", run, hosts=1) if browser.PROGRAM
             else lib.skip_all("test_ui_versions", "Chromium is not installed"))
