"""The page says who did what to an image, in its panel and in the search of all events. Needs Chromium."""
import os
import sys

import lib
from lib import browser, machines
from lib.ui_person import Person

PASSWORD = "a-long-enough-password"
NAME = "ubuntu-24.04-server-cloudimg-amd64-hardened-cis-2027-01-08-$&"


def rows_have(me, what, within, *texts, count):
    rows = f"[...document.querySelectorAll('{within} .ev li')].map((row) => row.innerText)"
    has_all = f"{list(texts)}.every((text) => {rows}.join().includes(text))"
    me.check(what, me.page.wait(f"{rows}.length === {count} && {has_all}", 30), str(me.page.js(rows)))


def next_user(me, host, image):
    """The host sends no new page for another login, so the old one must forget what only an administrator may see."""
    host.must("user", "create", "ann", "--project", "web", "--role", "member", "--password-file", host.dir / "password")
    me.page.js(f"location.hash = '#/images/{image}'; window.stays = true")
    rows_have(me, "an administrator sees both owners' events", ".panel", "Its former name was", count=2)
    me.page.call("Network.enable")
    me.page.call("Network.setBlockedURLs", urls=["*/ui/"])
    me.page.js("document.querySelector('.who').open = true")
    me.click("Log out", "header")
    me.log_in("ann", PASSWORD)
    me.sees("Upload image")
    me.page.js(f"location.hash = '#/images/{image}'")
    rows_have(me, "the next user sees only those of her project", ".panel", "(now web)", count=1)
    me.check("in the same page", me.page.js("window.stays"))


def events_of_an_image(site, results):
    host = site.machine().start()
    (host.dir / "password").write_text(PASSWORD, encoding="utf-8")
    host.must("cluster", "init", "--admin-password-file", host.dir / "password")
    host.must("project", "create", "web")
    image = host.create(NAME)
    other = host.create("unrelated")
    for change in (("--owner", "web"), ("--owner", "admin"), ("--private",), ("--tag", "a"), ("--tag", "b")):
        host.must("image", "set", image, *change)
    with browser.Browser() as b:
        me = Person(b, None, results, url=f"https://127.0.0.1:{host.ports[0]}")
        me.log_in("admin", PASSWORD)
        me.sees("unrelated")
        me.page.js(f"location.hash = '#/images/{image}'")
        rows_have(me, "the panel has the newest events", ".panel", "Its former owner was web.", "to private", count=5)
        me.picture("events-of-image", narrow=True)
        me.click("Show all 6 events")
        rows_have(me, "and the others on request", ".panel", f'"{NAME}" was created', count=6)
        host.must("image", "delete", image, "--yes")
        rows_have(me, "it tells who has deleted the image", ".panel", f"was deleted. [{image[-8:]}] host1", count=7)
        me.page.js("location.hash = '#/activity'")
        me.page.wait("!!document.querySelector('[aria-label=\"Search events\"]')")
        me.page.fill("Search events", f"{NAME} host1 deleted")
        rows_have(me, "the search finds what a row says", "main", NAME, count=1)
        host.must("image", "set", other, "--name", "given", "--owner", "web")
        me.page.fill("Search events", "given")
        rows_have(me, "a change of owner has the former name", "main", 'Its former name was "unrelated".', count=1)
        next_user(me, host, other)


if __name__ == "__main__":
    TEST = os.path.basename(__file__)
    sys.exit(machines.run(TEST, events_of_an_image) if browser.PROGRAM else
             lib.skip_all(TEST, "Chromium is not installed (tools/install-deps --test)"))
