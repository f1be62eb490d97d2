"""Rows come and go under the user's hands: the focus, menus and questions stay with what was meant. Needs Chromium."""
import json
import sys

import lib
from lib import browser
from lib.ui_tenants import V3, Team, User

PATIENCE = 60


def labelled(label):
    return f"document.querySelectorAll({json.dumps(f'[aria-label^={json.dumps(label)}]')})"


def make(me, kind, name):
    return me.team.as_admin("POST", f"{V3}/{kind}s", {kind: {"name": name}})[kind]["id"]


def focus_follows_its_row(me):
    for kind, words in (("project", "Quota of"), ("user", "Roles of")):
        ids = {f"{words} row{n}": make(me, kind, f"row{n}") for n in range(4)}
        me.click(f"{kind.title()}s", "nav")
        buttons = labelled(f"{words} row")
        me.need(f"{buttons}.length === 4")
        first, second, mine, _ = me.page.js(f"[...{buttons}].map((button) => button.ariaLabel)")
        me.page.js(f"{buttons}[2].focus()")
        me.team.as_admin("DELETE", f"{V3}/{kind}s/{ids[first]}")
        me.need(f"{buttons}.length === 3")
        me.has_focus(mine)
        me.page.key("Enter")
        me.need("!!document.querySelector('dialog[open]')")
        me.team.as_admin("DELETE", f"{V3}/{kind}s/{ids[second]}")
        me.need(f"{buttons}.length === 2")
        me.page.key("Escape")
        me.has_focus(mine)


def focus_tells_namesakes_apart(me):
    for number in range(3):
        me.team.add("ubuntu", owner=f"{number}" * 32)
    me.page.js("location.hash = '#/images?q=ubuntu'")
    menus, at = labelled("Actions for ubuntu"), "document.activeElement.closest('tr').querySelector('a').dataset.id"
    me.need(f"{menus}.length === 3")
    upper, mine = (me.page.js(f"{menus}[{n}].focus(), {at}") for n in (0, 1))
    me.team.call("DELETE", f"/v2/images/{upper}")
    me.app("app.refresh()")
    me.need(f"{menus}.length === 2")
    me.results.equal("the focus stays with its project's image", me.page.js(at), mine)


def projects_keep_their_places(me):
    small, large = (make(me, "project", name) for name in ("place-a", "place-b"))
    me.team.add("first", lib.Noise(1, lib.MIB), owner=small)
    me.click("Projects", "nav")
    order = f"[...{labelled('Quota of place-')}].map((button) => button.ariaLabel.at(-1)).join('')"
    me.need(f"{order} === 'ab'")
    me.team.add("second", lib.Noise(2, 3 * lib.MIB), owner=large)
    me.need(f"/^3.0 MiB/.test({labelled('Quota of place-b')}[0].closest('tr').cells[1].innerText.trim())")
    me.results.equal("a project that grows does not move under the pointer", me.page.js(order), "ab")
    me.click("Users", "nav")
    me.sees("New user")
    me.click("Projects", "nav")
    me.check("it comes first when the screen is opened again", me.page.wait(f"{order} === 'ba'", PATIENCE))
    me.team.as_admin("DELETE", f"{V3}/projects/{small}")
    me.sees(f"{small} (deleted or unknown)", 30)
    me.picture("rows-projects", narrow=True)


def quota_needs_a_unit(me):
    project = make(me, "project", "sized")
    own = lambda: me.team.as_admin("GET", f"/v1/quotas/{project}")["quota"]["own"]
    me.click("Projects", "nav")
    me.click("Quota of sized")
    me.fill("dialog [name=image_stage_total]", "0")
    me.fill("dialog [name=image_size_total]", "50")
    me.click("Save", "dialog footer")
    if me.sees("“50” needs a unit"):
        me.picture("rows-quota")
        me.fill("dialog [name=image_size_total]", "50G")
        me.answer("Save")
    sizes = [own()[f"image_{kind}_total"] for kind in ("size", "stage")]
    me.results.equal("a size has its unit, and 0 needs none", sizes, [50 * 1024, 0])


def menus_fit_the_window(me):
    for number in range(10):
        me.team.add(f"menu-{number}", b"data")
    me.page.js("location.hash = '#/images?q=menu-'")
    me.app("app.refresh()")
    me.need(f"{labelled('Actions for menu-')}.length === 10")
    out_of_reach = f"""[...{labelled('Actions for menu-')}].flatMap((dots) => {{
      dots.scrollIntoView({{block: 'nearest'}});
      dots.click();
      const lost = [...dots.parentNode.querySelectorAll('button')].filter((entry) => {{
        entry.scrollIntoView({{block: 'nearest'}});
        const {{x, y, width, height}} = entry.getBoundingClientRect();
        return document.elementFromPoint(x + width / 2, y + height / 2) !== entry;
      }}).map((entry) => entry.innerText);
      dots.click();
      return lost;
    }})"""
    for width, height in ((1366, 650), (800, 360)):
        me.page.look(False, width, height)
        me.results.equal(f"each entry can be reached at {width}x{height}", me.page.js(out_of_reach), [])
    me.page.look(False)


def selection_with_an_image_that_has_gone(me):
    me.cluster.run_tessera("host1", "config", "set", "delete_delay", "7d").check_returncode()
    images = [me.team.add(f"going-{number}", b"data") for number in range(3)]
    for verb, where, method, path in (("Delete", "", "DELETE", "/v2/images/{}"),
                                      ("Purge", "&list=deleted", "POST", "/v1/deleted-images/{}/undelete")):
        me.page.js(f"location.hash = '#/images?q=going-{where}'")
        me.app("app.refresh()")
        me.need(f"{labelled('Select going-')}.length === 3")
        me.click("Select all")
        me.click(verb, ".marked")
        me.need("!!document.querySelector('dialog[open]')")
        me.team.call(method, path.format(images[0]))
        me.click(verb, "dialog footer")
        me.sees("The question no longer applies", 30)
        me.answer("Cancel")
    me.results.equal("the undeleted image stays", me.team.record(images[0])["status"], "active")
    kept = json.dumps(me.team.call("GET", "/v1/deleted-images"))
    me.results.equal("and the others are purged", [image for image in images if image in kept], [])


def run(cluster, results):
    with browser.Browser() as b:
        me = User(b, Team(cluster, "ops", "admin"), results).enter()
        for step in (focus_follows_its_row, focus_tells_namesakes_apart, projects_keep_their_places, quota_needs_a_unit,
                     menus_fit_the_window, selection_with_an_image_that_has_gone):
            if step.__name__ in sys.argv[1:] or not sys.argv[1:]:
                results.note(step.__name__)
                step(me)
        me.page.complaints = [text for text in me.page.complaints if "status of 404" not in text]
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_rows", run, hosts=1) if browser.PROGRAM
             else lib.skip_all("test_ui_rows", "Chromium is not installed"))
