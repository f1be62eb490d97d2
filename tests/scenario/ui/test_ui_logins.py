"""What a user has begun in one project never goes on in another one, or as another user. Needs Chromium."""
import os
import sys

import lib
from lib import browser, ui_uploads
from lib.ui_person import Person, image_named

PASSWORD = "pw-for-a-test"
V3 = "/identity/v3"
PROJECT = "JSON.parse(sessionStorage.tessera ?? null)?.project.name"
# Pieces wait in the page until the test calls release().
HOLD = """(() => { const send = XMLHttpRequest.prototype.send, released = new Promise((resolve) => (window.release = resolve));
  XMLHttpRequest.prototype.send = function (body) { window.held = true; released.then(() => send.call(this, body)); }; })()"""


class Office:
    """Ann works in the projects shop and other, and Bob in shop."""

    def __init__(self, b, cluster, results, admin):
        self.browser, self.cluster, self.results, self.admin = b, cluster, results, admin
        self.projects = {name: admin.call("POST", V3 + "/projects", {"project": {"name": name}}).json()["project"]["id"] for name in ("shop", "other")}
        role = admin.call("GET", V3 + "/roles?name=member").json()["roles"][0]["id"]
        for name, projects in {"ann": ("shop", "other"), "bob": ("shop",)}.items():
            user = admin.call("POST", V3 + "/users", {"user": {"name": name, "password": PASSWORD}}).json()["user"]["id"]
            for project in projects:
                assert admin.call("PUT", f"{V3}/projects/{self.projects[project]}/users/{user}/roles/{role}").status == 204

    def ann(self):
        me = Person(self.browser, self.cluster, self.results)
        me.log_in("ann", PASSWORD)
        me.click("shop")
        me.sees("Upload image", 60)
        return me

    def file(self, name):
        return os.path.join(self.cluster.dir, name + ".raw")

    def begin_uploads(self, me, *names):
        """The first one hangs, and the others wait for their turn."""
        me.page.js(HOLD)
        for name in names:
            ui_uploads.write_file(self.file(name), 8192)
            ui_uploads.choose_files(me.page, self.file(name))
            me.click("Upload", "dialog footer")
            me.page.wait("!document.querySelector('dialog')", 60)
        me.check("the upload has begun", me.page.wait("window.held", 60))

    def end_login(self, me):
        assert self.admin.call("DELETE", V3 + "/auth/tokens", headers={"X-Subject-Token": me.page.js("JSON.parse(sessionStorage.tessera).token")}).status == 204

    def token_of_ann(self, project):
        who = {"methods": ["password"], "password": {"user": {"name": "ann", "domain": {"id": "default"}, "password": PASSWORD}}}
        return self.admin.call("POST", V3 + "/auth/tokens", {"auth": {"identity": who, "scope": {"project": {"id": self.projects[project]}}}}).headers["X-Subject-Token"]

    def arrive_in_shop(self, *names):
        for name in names:
            image = lib.wait_until(lambda name=name: (found := image_named(self.cluster, name)) and found["status"] == "active" and found, 60, 0.3)
            self.results.equal(f"{name} arrives in the project in which it was chosen", image and image["owner"], self.projects["shop"])


def click_later(me, selector, text):
    """The browser's question would keep the click from returning."""
    button = f"[...document.querySelectorAll('{selector}')].find((b) => b.innerText === '{text}')"
    me.check(f"{text} is offered", me.page.wait(f"!!{button}", 60))
    me.page.asked = False
    me.page.js(f"setTimeout(() => {button}.click(), 100)")


def answer_browser(me, leave):
    me.results.check("the browser asks whether to leave", lib.wait_until(lambda: me.page.asked, 60))
    me.page.call("Page.handleJavaScriptDialog", accept=leave)


def go_to(me, project):
    me.page.js("document.querySelector('.who').open = true")
    click_later(me, ".who button", project)


def shows(me, project):
    me.check(f"the page is in the project {project}", me.page.wait(f"document.querySelector('.who b').innerText === '{project}' && {PROJECT} === '{project}' && !location.search", 60))


def log_out(me):
    me.page.js("document.querySelector('.who').open = true")
    me.click("Log out", "header")


def staying(office):
    me = office.ann()
    office.begin_uploads(me, "first", "payroll")
    go_to(me, "other")
    answer_browser(me, leave=False)
    shows(me, "shop")
    me.page.js("release()")
    office.arrive_in_shop("first", "payroll")
    me.page.wait("!document.querySelector('.up') && (window.old = true)", 60)
    me.page.call("Page.reload")
    me.check("the page is loaded again", me.page.wait("!window.old", 60))
    shows(me, "shop")
    me.close()


def leaving(office):
    me, other_tab = office.ann(), office.ann()
    office.begin_uploads(me, "left")
    go_to(me, "other")
    answer_browser(me, leave=True)
    shows(me, "other")
    me.sees("No images yet", 60)
    me.check("the other project does not offer the upload", "interrupted" not in me.page.text())
    shows(other_tab, "shop")
    other_tab.close()
    go_to(me, "shop")
    me.sees("This upload was interrupted", 60)
    me.page.choose_file(".up input[type=file]", office.file("left"))
    office.arrive_in_shop("left")
    me.close()


def token_of_another_project(office):
    me = office.ann()
    office.begin_uploads(me, "second", "contracts")
    office.end_login(me)
    me.page.js("release()")
    me.click("Use a token", "dialog")
    me.page.fill("Token", office.token_of_ann("other"))
    click_later(me, "dialog button", "Log in")
    answer_browser(me, leave=False)
    me.sees("Your login ended")
    me.click("Use a password", "dialog")
    me.page.fill("Password", PASSWORD)
    me.page.key("Enter")
    office.arrive_in_shop("second", "contracts")
    me.page.close()


def another_user(office):
    me = office.ann()
    office.begin_uploads(me, "third", "diary")
    office.end_login(me)
    me.page.js("release(), window.old = true")
    me.sees("Your login ended", 60)
    me.page.fill("User", "bob")
    me.page.fill("Password", PASSWORD)
    me.page.key("Enter")
    me.check("another user gets a new page", me.page.wait("!window.old && document.querySelector('.who').innerText.includes('bob') && !!document.querySelector('.list th a')", 60))
    me.check("without a question, and without the uploads of the one before", not me.page.asked and not me.page.js("!!document.querySelector('.up')"))
    office.results.equal("nothing of them was sent under that login", [image_named(office.cluster, "third")["status"], image_named(office.cluster, "diary")], ["queued", None])
    me.page.close()


def logging_out(office):
    me = office.ann()
    image = office.admin.create("precious", owner=office.projects["shop"]).json()["id"]
    me.page.js(f"location.hash = '#/images/{image}'")
    me.click("More actions", "aside")
    me.click("Delete…", "aside")
    me.sees("Delete precious?", 60)
    office.end_login(me)
    me.click("Delete", "dialog footer")
    me.click("Log out", "dialog")
    me.check("a logout leaves no dialog", me.page.wait("!document.querySelector('dialog, .who')", 60))
    me.log_in("ann", PASSWORD)
    me.click("shop")
    me.sees("precious", 60)
    me.app("app.refresh()")
    office.results.equal("a deletion that waited for a login is not made after a logout", office.admin.show(image).status, 200)
    me.page.js("window.old = true")
    log_out(me)
    me.log_in("ann", PASSWORD)
    me.click("other")
    shows(me, "other")
    me.check("another project gets a new page after a logout too", me.page.wait("!window.old", 60) and "precious" not in me.page.text())
    me.page.close()


def administrator_without_answer(office):
    me = Person(office.browser, office.cluster, office.results)
    me.page.call("Network.enable")
    me.page.call("Network.setBlockedURLs", urls=["*/v1/rights*"])
    account = office.cluster.rc("admin")
    me.log_in(account["OS_USERNAME"], account["OS_PASSWORD"])
    me.check("an administrator gets to the health of hosts that do not tell the rights", me.page.sees("Health", 60))
    me.page.close()


def run(cluster, results):
    with lib.Client(cluster, "host1") as admin, browser.Browser() as b:
        office = Office(b, cluster, results, admin)
        for story in (staying, leaving, token_of_another_project, another_user, logging_out, administrator_without_answer):
            results.note(story.__name__)
            story(office)


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_logins", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_logins", "Chromium is not installed"))
