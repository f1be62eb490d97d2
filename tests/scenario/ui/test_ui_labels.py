"""On a healthy cluster of two image hosts and a witness, the page shows nothing that looks wrong, and it warns of what is wrong.
Needs Chromium."""
import os
import sys

import lib
from lib import browser, machines
from lib.ui_person import Person

LONG_ONLY = True
PASSWORD = "a-long-enough-password"
SQUARES = "[...document.querySelectorAll('.list .tiles i')].map((i) => i.className).join()"


def shows(me, what, expression, wanted):
    me.page.wait(f"{expression} === {wanted!r}", 60)
    me.results.equal(what, me.page.js(expression), wanted)


def check_list(me):
    page, visibility = me.page, "document.querySelector('.list tbody:not(.gap) tr').cells[4].innerText"
    shows(me, "a healthy image has only filled squares", SQUARES, "yes,yes")
    shows(me, "an image without members", visibility, "Not shared")
    me.picture("labels-list")
    page.press("image1")
    me.sees("Its project alone, until it is shared")
    page.press("Share…")
    page.wait("!!document.querySelector('dialog [name=member]')")
    page.js("document.querySelector('dialog [name=member]').focus()")
    page.type("web")
    page.key("Enter")
    shows(me, "an image with a member", visibility.replace("innerText", "textContent"), "Shared")
    page.key("Escape")


def check_editor(me, host, image):
    page = me.page
    warning = host.must("image", "set", image, "--property", "hw_disk_bus=floppy").splitlines()[0].partition("warning: ")[2]
    me.check("the command warns", "Nova rejects" in warning, warning)
    me.sees(warning, 30)
    page.press("Edit…")
    warnings = "[...document.querySelectorAll('dialog .note')].map((note) => note.innerText).join()"
    shows(me, "the editor warns in the same words", warnings, warning + ".")
    me.picture("labels-editor", narrow=True)
    page.fill("Value of hw_disk_bus", "scsi")
    shows(me, "but not of a good value", warnings, "")
    page.fill("Value of hw_disk_bus", "tape")
    me.sees("Nova rejects hw_disk_bus=tape")
    page.key("Enter")
    me.check("as with the command, the value is saved", lib.wait_until(
        lambda: host.call("GET", f"/v2/images/{image}").json()["hw_disk_bus"] == "tape", 30))


def check_settings(me, host):
    page = me.page
    page.js("location.hash = '#/settings'")
    me.sees("Usual settings")
    shown = page.js("[...document.querySelectorAll('.settings th b')].map((name) => name.innerText)")
    me.results.equal("the usual settings come first", shown[:3], ["virtual_ip", "public_endpoint", "replicas"])
    me.results.equal("each setting is shown once", sorted(shown), sorted(s["name"] for s in host.call("GET", "/v1/settings").json()["settings"]))
    me.picture("labels-settings", narrow=True)
    page.fill("Search settings", "import_ports")
    shows(me, "a search keeps only the subjects that match", "[...document.querySelectorAll('.subject')].map((row) => row.innerText.trim()).join()", "Imports")


def two_hosts_and_a_witness(site, results):
    first, second, witness = hosts = [site.machine(down_ms="3s", suspect_ms="1s").start() for _ in range(3)]
    (first.dir / "password").write_text(PASSWORD, encoding="utf-8")
    first.must("cluster", "init", "--admin-password-file", first.dir / "password")
    second.join(first)
    witness.join(first, "--role", "witness")
    machines.await_voters(*hosts)
    first.must("project", "create", "web")
    image, _ = first.upload(1)
    with browser.Browser() as b:
        me = Person(b, None, results, url=f"https://127.0.0.1:{first.ports[0]}")
        me.log_in("admin", PASSWORD)
        check_list(me)
        check_editor(me, first, image)
        check_settings(me, first)
        results.equal("no error in the console", me.page.complaints, [])
        me.page.js("location.hash = '#/images'")
        second.kill()
        shows(me, "the square of a host that is down is hatched", SQUARES, "yes,away")


if __name__ == "__main__":
    NAME = os.path.basename(__file__)
    sys.exit(machines.run(NAME, two_hosts_and_a_witness) if browser.PROGRAM else lib.skip_all(NAME, "Chromium is not installed (tools/install-deps --test)"))
