"""The web UI with an external Keystone, which the browser never asks itself: the hosts pass its logins on."""
import sys
import time

import lib
from lib import browser
from lib.real_keystone import RealKeystone
from lib.ui_person import Person

LONG_ONLY = True
TIMEOUT_S = 3


def check_operator(me, keystone, projects):
    """Quotas are set here, and users and projects in Keystone."""
    keystone.grant(keystone.user("olga", "olga-pw"), projects["alpha"], "admin")
    me.log_in("olga", "olga-pw")
    me.sees("No images yet")
    me.page.press("Projects")
    me.sees("Default quota")
    me.check("no users or new projects are offered", "Users" not in me.page.text() and "New project" not in me.page.text())
    me.page.press("Settings")
    me.sees("keystone_url")
    me.page.js("document.querySelector('.who summary').focus()")
    me.page.key("Enter")
    me.page.press("Application credentials")
    me.sees("openstack application credential create")
    me.page.close()


def check_names(cluster, keystone, results):
    """A member learns the names of the own projects, and of one that shares an image. An administrator learns all."""
    keystone.grant(keystone.user("gus", "gus-pw"), keystone.project("gamma"), "member")
    alice, gus, olga = (keystone.login(user, f"{user}-pw", project)[0] for user, project in (("alice", "beta"), ("gus", "gamma"), ("olga", "alpha")))
    with lib.Client(cluster, "host1") as client:
        def names(token, query=""):
            reply = client.call("GET", f"/v1/project-names{query}", token=token)
            return {f"{p['domain_name']}/{p['name']}" for p in reply.json()["projects"]} if reply.status == 200 else reply.status

        shared, community = (client.call("POST", "/v2/images", {"visibility": kind}, token=gus).json()["id"] for kind in ("shared", "community"))
        results.equal("a member's names", names(alice), {"Default/alpha", "Default/beta"})
        results.check("an administrator's names", "Default/gamma" in names(olga))
        results.equal("no owner of an image that is unseen, or not shared", [names(alice, f"?image={image}") for image in (shared, community)], [404, 403])
        client.call("POST", f"/v2/images/{shared}/members", {"member": keystone.project("beta")}, token=gus)
        results.equal("the owner of an offer", names(alice, f"?image={shared}"), {"Default/gamma"})


def run(cluster, results, keystone):
    projects = {name: keystone.project(name) for name in ("alpha", "beta")}
    user = keystone.user("alice", "alice-pw")
    for project in projects.values():
        keystone.grant(user, project, "member")
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in("alice", "wrong")
        me.sees("is wrong")
        me.page.js("document.querySelector('input[name=user]').value = document.querySelector('input[name=password]').value = ''")
        me.log_in("alice", "alice-pw")
        me.sees("Choose a project")
        me.picture("choose-project")
        me.page.press("beta")
        me.sees("No images yet")
        me.check("the chosen project counts", me.page.js("JSON.parse(sessionStorage.tessera).project.id") == projects["beta"])
        me.page.press("Import with CLI")
        me.check("the commands log in at Keystone itself", me.page.wait(f"document.getElementById('cli-login')?.textContent.includes('{keystone.url}')"))
        me.page.press("Done")
        me.page.press("Health")
        me.sees("The library works.")
        me.page.press("Projects")
        me.sees(projects["beta"])
        me.check("Keystone's passwords are not changed here", me.page.js("!document.querySelector('.who').textContent.includes('Change password')"))
        token = me.page.js("JSON.parse(sessionStorage.tessera).token")
        me.page.js("document.querySelector('.who summary').focus()")
        me.page.key("Enter")
        me.page.press("Log out")
        me.page.wait("!!document.querySelector('input[name=user]')")
        with lib.Client(cluster, "host1") as client:
            gone = lib.wait_until(lambda: client.call("GET", "/identity/v3/auth/tokens", token=token, headers={"X-Subject-Token": token}).status in (401, 404), 10)
        me.check("the logout revokes the token", gone)
        check_operator(Person(b, cluster, results), keystone, projects)
        check_names(cluster, keystone, results)
        keystone.pause()
        began = time.monotonic()
        me.log_in("alice", "alice-pw")
        me.sees("The login was not checked", 15)
        results.note(f"a Keystone that hangs was told after {time.monotonic() - began:.1f} s")
        me.picture("keystone-down")
        keystone.resume()
        me.page.complaints.clear()
        me.close()


def main():
    if not browser.PROGRAM:
        lib.skip_rest("Chromium is not installed (tools/install-deps --test)")
    with RealKeystone() as keystone:
        keystone.service_user()
        return lib.run_test("test_ui_keystone", lambda cluster, results: run(cluster, results, keystone), hosts=2,
                            settings=keystone.settings(keystone_timeout_ms=f"{TIMEOUT_S}s"))


if __name__ == "__main__":
    sys.exit(main())
