"""The page's dialogs say who can use the versions of a name, whatever has happened to that name. Needs Chromium."""
import sys

import lib
from lib import browser
from lib.ui_tenants import Team, User
from lib.ui_versions import asks, members, publish


def shared_name(team, name, partner):
    """Two versions with one member."""
    first = publish(team, name, 1)
    team.call("POST", f"/v2/images/{first}/members", {"member": partner.id})
    return [first, publish(team, name, 2)]


def opens(me, image, action):
    me.open(image)
    me.does(action)
    me.need("!!document.querySelector('dialog[open]')")


def rename(me, partner):
    _, second = shared_name(me.team, "app", partner)
    opens(me, second, "Edit")
    me.fill("dialog input", "service")
    asks(me, "The name “app” keeps 1 other version")
    me.picture("share-rename", narrow=True)
    me.answer("Save")
    if me.sees("The name “app” keeps 1 hidden version"):
        me.click("Dismiss")


def rename_meanwhile(me, partner):
    _, second = shared_name(me.team, "old", partner)
    opens(me, second, "Share")
    asks(me, "also has 1 hidden version")
    me.team.set(second, name="new")
    me.click("Stop sharing")
    asks(me, "These hidden versions have kept the name “old”")
    me.answer("Done")


def publication_meanwhile(me, partner):
    team = me.team
    versions = shared_name(team, "nightly", partner)
    opens(me, versions[1], "Share")
    asks(me, "also has 1 hidden version")
    versions.append(publish(team, "nightly", 3))
    me.click("Stop sharing")
    asks(me, "also has 2 hidden versions")
    me.need("!document.querySelector('dialog [aria-busy]')")
    me.click("Stop sharing")
    asks(me, "It has no members")
    me.results.equal("the project has lost the new version too", [members(team, v) for v in versions], [[]] * 3)
    me.answer("Done")


def links_after_a_publication(me, _):
    team = me.team
    opens(me, publish(team, "linked", 1), "Link")
    asks(me, "It has no links")
    team.call("POST", f"/v1/images/{publish(team, 'linked', 2)}/links", {"seconds": 3600})
    me.click("Create link")
    asks(me, "to the hidden version")
    rows = me.page.js("[...document.querySelectorAll('dialog .item .mono')].map((end) => end.innerText)")
    me.results.equal("the links of both versions are there, once each", (len(rows), len(set(rows))), (2, 2))
    me.answer("Done")


def hidden_version_that_is_open(me, _):
    team = me.team
    hidden = team.add("open", b"data", visibility="community", os_hidden=True)
    opens(me, team.add("open", b"data"), "Share")
    asks(me, "Everybody can use 1 hidden version")
    me.picture("share-open-version", narrow=True)
    me.answer("Done")
    me.does("Visibility")
    me.answer("Change")
    me.results.equal("the advice closes it", team.record(hidden)["visibility"], "shared")


def member_of_a_hidden_version(me, partner):
    team = me.team
    versions = shared_name(team, "base", partner)
    opens(me, versions[0], "Share")
    me.click("Stop sharing")
    asks(me, "also loses the listed version")
    me.picture("share-hidden-version", narrow=True)
    me.results.equal("the page asks first", [members(team, v) for v in versions], [[partner.id]] * 2)
    me.click("Stop sharing all", "dialog:last-of-type footer")
    asks(me, "It has no members")
    me.results.equal("and does what it has said", [members(team, v) for v in versions], [[]] * 2)
    me.answer("Done")


def many_versions(me, partner):
    """One of them has a member of its own, and one was never published, so the hosts leave its member alone."""
    team, count = me.team, 40
    versions = shared_name(team, "many", partner)
    versions += [publish(team, "many", build) for build in range(3, count + 1)]
    versions.append(team.add("many", b"data", os_hidden=True))
    team.call("POST", f"/v2/images/{versions[-1]}/members", {"member": partner.id})
    team.call("POST", f"/v2/images/{versions[5]}/members", {"member": "auditors"})
    me.page.js("performance.setResourceTimingBufferSize(9999), performance.clearResourceTimings()")
    opens(me, versions[-2], "Share")
    asks(me, f"also has {count} hidden versions")
    asks(me, "still has 1 hidden version")
    me.click(f"Stop sharing with {partner.id}")
    me.need(f"!document.querySelector('dialog').innerText.includes('{partner.id}')")
    left = {version: members(team, version) for version in versions if members(team, version)}
    me.results.equal("only the other member is left", left, {versions[5]: ["auditors"]})
    asked = me.page.js("performance.getEntriesByType('resource').filter((e) => e.name.includes('/members')).length")
    me.results.check("the page does not ask each version for its members", 0 < asked < count / 2, f"{asked} requests")
    me.click("Stop sharing with auditors")
    asks(me, "It has no members")
    me.results.equal("that one can be removed too", members(team, versions[5]), [])
    me.page.complaints = [text for text in me.page.complaints if "/members/auditors" not in text]  # no member here
    me.answer("Done")


def members_that_cannot_be_read(me, partner):
    hidden, listed = me.team.add("unread", b"old", os_hidden=True), me.team.add("unread", b"new")
    me.team.call("POST", f"/v2/images/{hidden}/members", {"member": "auditors"})
    me.fail_reads(f"{hidden}/members")
    opens(me, listed, "Share")
    asks(me, "The members of these versions could not be read")
    me.check("it does not deny them", "It has no members" not in me.page.text())
    me.picture("share-unread", narrow=True)
    me.fail_reads("os_hidden=true&name=eq%3Aunread&owner=" + me.team.id)
    me.fill("dialog [name=member]", partner.id)
    me.click("Share", "dialog")
    asks(me, "The change was made, but this dialog could not read the new state")
    me.results.equal("and so it was", members(me.team, listed), [partner.id])
    me.fail_reads(None)
    me.answer("Done")


def former_members(me, partner):
    image = me.team.offer("contract", partner, b"data")
    me.team.set(image, visibility="private")
    opens(me, image, "Visibility")
    asks(me, f"and former members ({partner.id})")
    me.picture("share-former-members", narrow=True)
    me.answer("Cancel")


def run(cluster, results):
    with browser.Browser() as b:
        me, partner = User(b, Team(cluster, "builds"), results).enter(), Team(cluster, "partner")
        for step in (rename, rename_meanwhile, publication_meanwhile, links_after_a_publication,
                     hidden_version_that_is_open, member_of_a_hidden_version, many_versions,
                     members_that_cannot_be_read, former_members):
            if step.__name__ in sys.argv[1:] or not sys.argv[1:]:
                results.note(step.__name__)
                step(me, partner)
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_share", run, hosts=1) if browser.PROGRAM
             else lib.skip_all("test_ui_share", "Chromium is not installed"))
