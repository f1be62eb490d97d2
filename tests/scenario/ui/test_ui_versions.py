"""The page shows a name's history, switches between its versions, and closes all of them. Needs Chromium."""
import json
import re
import sys

import lib
from lib import browser
from lib.ui_tenants import Team, User
from lib.ui_versions import asks, listed, marks, members, publish


def roll_back(me, _):
    team = me.team
    first, second = (publish(team, "app", build) for build in (1, 2))
    third = publish(team, "app", 3, tags=["prod"], hw_firmware_type="uefi", os_distro="debian")
    me.open(third)
    for text in (f"build app-1, …{first[-8:]}", "Hidden, earlier"):
        me.sees(text, 60)
    me.does("Roll back")
    asks(me, "the name loses the tag prod, hw_firmware_type=uefi, os_distro=debian")
    me.picture("versions-rollback", narrow=True)
    team.call("DELETE", f"/v2/images/{second}")
    me.click("Roll back", "dialog footer")
    asks(me, "Answer it again")
    asks(me, first[-8:])
    me.results.equal("nothing is listed that the question has not shown", listed(team, "app"), [third])
    me.answer("Roll back")
    me.results.equal("the second answer rolls back", listed(team, "app"), [first])
    me.results.equal("and withdraws the bad version", marks(team, (first, third)), ["restored", "withdrawn"])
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
    team.call("POST", f"/v2/images/{wide}/members", {"member": "later"})
    team.set(wide, os_hidden=True)
    me.open(old)
    me.does("Make current version")
    asks(me, "No version is listed")
    asks(me, f"Shared: {', '.join(sorted([partner.id, 'later']))}")
    me.answer("Make current")
    me.results.equal("it gets the members of the last version", set(members(team, old)), {partner.id, "later"})


def going_back_withdraws_nothing(me, _):
    team = me.team
    versions = [publish(team, "steady", build) for build in (1, 2, 3)]
    me.open(versions[0])
    me.does("Make current version")
    me.click("Community", "dialog")
    me.answer("Make current")
    me.results.equal("the others stay good", marks(team, versions), ["restored", "earlier", "earlier"])
    me.results.equal("the chosen visibility counts", team.record(versions[0])["visibility"], "community")


def bad_build_that_is_not_listed(me, _):
    team = me.team
    versions = [publish(team, "late", build) for build in (1, 2, 3, 4)]
    me.open(versions[2])
    me.does("Withdraw", seconds=20)
    asks(me, "will stay listed")
    me.picture("versions-withdraw", narrow=True)
    me.answer("Withdraw")
    me.results.equal("the listed version stays", marks(team, versions), ["earlier", "earlier", "withdrawn", None])
    team.as_admin("POST", f"/v2/images/{versions[1]}/actions/deactivate")
    team.set(versions[3], os_hidden=True)
    me.open(versions[3])
    me.does("Roll back")
    asks(me, f"…{versions[1][-8:]} is skipped, because")
    me.answer("Roll back")
    me.results.equal("the host's choice is listed", listed(team, "late"), versions[:1])


def withdrawn_data(me, _):
    team = me.team
    good, bad = (publish(team, "nightly-bad", build) for build in (1, 2))
    me.open(bad)
    me.does("Roll back")
    me.answer("Roll back")
    twin = team.add("nightly-bad", b"disk 2" * 100, os_hidden=True)
    me.open(bad)
    me.does("Make current version")
    asks(me, "Publish it again all the same")
    me.answer("Cancel")
    me.open(twin)
    me.does("Make current version")
    me.click("Make current", "dialog footer")
    asks(me, "This data was rolled back, so it is not published again")
    me.results.equal("the same data does not come back unasked", listed(team, "nightly-bad"), [good])
    me.click("Publish it again", "dialog")
    me.picture("versions-withdrawn-data", narrow=True)
    me.answer("Make current")
    me.results.equal("but when the user insists", listed(team, "nightly-bad"), [twin])


def public_by_mistake(me, partner):
    team = me.team
    first = publish(team, "leaked", 1)
    team.call("POST", f"/v2/images/{first}/members", {"member": partner.id})
    second = publish(team, "leaked", 2)
    team.set(second, visibility="public")
    me.open(second)
    me.does("Roll back")
    asks(me, "it takes an administrator to keep it so")
    me.check("the user must choose a visibility", me.page.js("!document.querySelector('dialog form').checkValidity()"))
    me.click(f"Shared: {partner.id}", "dialog")
    me.picture("versions-rollback-visibility", narrow=True)
    me.answer("Roll back")
    me.results.equal("the name is closed", [team.record(v)["visibility"] for v in (first, second)], ["shared"] * 2)
    me.results.equal("and has its members", (listed(team, "leaked"), members(team, first)), ([first], [partner.id]))


def lost_data(me, _):
    """The reply is that of a cluster that has lost the data."""
    old, new = (publish(me.team, "fragile", build) for build in (1, 2))
    me.open(old)
    me.does("Make current version")
    asks(me, "will be listed")
    faults = json.dumps({"images": [{"id": old, "fault": "data_lost"}], "unavailable": []})
    me.page.js(f"""((real) => window.fetch = async (url, init) => {{
      const reply = await real(url, init);
      return url.endsWith('image-faults?image={old}') ? new Response(JSON.stringify({faults}), reply) : reply;
    }})(fetch)""")
    me.click("Make current", "dialog footer")
    asks(me, "data of this version is lost")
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
    versions = [publish(me.team, "moving", build) for build in (1, 2, 3)]
    me.team.call("POST", f"/v1/images/{versions[2]}/rollback")
    unpublished = me.team.add("moving", b"data", os_hidden=True)
    admin = User(me.page.browser, Team(me.cluster, "ops", "admin"), me.results).enter()
    admin.open(versions[1])
    admin.does("Change the owner")
    asks(admin, "These earlier versions go with it")
    admin.fill("dialog [name=owner]", "partner")
    admin.answer("Change owner")
    owners = [me.team.record(image)["owner"] for image in (*versions, unpublished)]
    me.results.equal("the earlier version goes with the listed one", owners, [partner.id] * 2 + [me.team.id] * 2)
    me.results.equal("all keep their history", marks(me.team, versions), ["earlier", "restored", "withdrawn"])
    admin.open(versions[0])
    admin.does("Change the owner")
    admin.fill("dialog [name=owner]", "builds")
    admin.answer("Change owner")
    me.results.equal("one that goes alone has none", marks(me.team, versions), [None, "restored", "withdrawn"])
    me.check("a copy is offered", admin.app("app.ACTIONS.copy.fits(app.find(app.now.opened.id))"))
    me.cluster.run_tessera("host1", "config", "set", "import_methods", "glance-direct").check_returncode()
    offered = "app.refresh().then(() => app.ACTIONS.copy.fits(app.find(app.now.opened.id)))"
    me.check("but not without web-download", lib.wait_until(lambda: not admin.app(offered), 60))
    admin.close()


def run(cluster, results):
    with browser.Browser() as b:
        me, partner = User(b, Team(cluster, "builds"), results).enter(), Team(cluster, "partner")
        for step in (roll_back, visibility_of_a_switch, going_back_withdraws_nothing, bad_build_that_is_not_listed,
                     withdrawn_data, public_by_mistake, lost_data, closing, share_what_has_changed,
                     change_behind_the_look, second_match, hidden_offers, lost_reply, new_owner):
            if step.__name__ in sys.argv[1:] or not sys.argv[1:]:
                results.note(step.__name__)
                step(me, partner)
        me.page.complaints = [text for text in me.page.complaints if not re.search("status of 41[25]", text)]
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_versions", run, hosts=1) if browser.PROGRAM
             else lib.skip_all("test_ui_versions", "Chromium is not installed"))
