"""The routine work on the page: settings, addresses, fencing, certificates, the checklist, application credentials and an
image's owner, and what is left of it without a quorum. Needs Chromium."""
import os
import re
import sys
import tempfile

import lib
from lib import browser
from lib.ui_person import Person, image_named

LONG_ONLY = True
ODD = "<img src=x onerror=alert(1)>"
RECORD_TOKEN = """((real) => globalThis.fetch = async (url, init) => {
    const reply = await real(url, init);
    if (url.endsWith('/v1/join-tokens')) globalThis.made = await reply.clone().json();
    return reply; })(fetch), null"""
HOOK = '#!/bin/sh\n[ ! -e "$0.broken" ] && grep -q action=status && exit 0\necho "the BMC is silent"\nexit 1\n'


def setting(me, name):
    return next(s for s in me.cluster.tessera("host2", "config", "list") if s["name"] == name)


def go(me, place, text):
    me.page.js(f"location.hash = '#/{place}'")
    me.sees(text)


def closed(me):
    me.check("the dialog closes", me.page.wait("!document.querySelector('dialog')", 30))


def change(me, name, value):
    me.page.fill("Search settings", name)
    me.page.press(f"Change {name}")
    me.page.fill("Value", value)
    me.page.key("Enter")


def check_settings(me):
    page = me.page
    me.cluster.tessera("host1", "config", "set", "webhook_url", me.cluster.host("host1")["api_url"].replace("//", "//ann:sesame@"))
    me.cluster.configure("host2", image_member_quota="5")
    page.press("Settings")
    me.sees(setting(me, "replicas")["help"])
    me.sees("Not all hosts use these settings yet: image_member_quota")
    me.picture("settings", narrow=True)
    me.check("a secret is hidden", "***" in page.text() and "sesame" not in page.js("document.body.innerHTML"))
    offered = me.offered()
    for s in me.cluster.tessera("host1", "config", "list"):
        if (f"Change {s['name']}" in offered) != (s["where"] == "api"):
            me.check(f"{s['name']} is offered exactly if the API can change it", False)
    page.fill("Search settings", "webhook_url")
    page.press("Only on a host")
    me.sees("tessera config set webhook_url VALUE")
    me.picture("settings-socket", narrow=True)
    me.cluster.tessera("host1", "config", "unset", "webhook_url")

    change(me, "scrub_days", "often")
    me.sees("must be a whole number")
    me.picture("settings-change", narrow=True)
    page.fill("Value", "9")
    page.key("Enter")
    closed(me)
    me.results.equal("a number is set", setting(me, "scrub_days")["value"], 9)
    change(me, "image_member_quota", "7")
    closed(me)
    me.results.equal("a setting of the files is set", setting(me, "image_member_quota")["value"], "7")
    me.check("the hosts no longer differ", page.wait("!document.body.innerText.includes('Not all hosts')"))
    page.press("Unset image_member_quota", back=True)
    page.key("Enter")
    closed(me)
    me.results.equal("and unset", setting(me, "image_member_quota")["set"], False)
    change(me, "upload_idle_ms", "6min")
    me.sees("Needs a restart of host1, host2")
    page.fill("Search settings", " ")


def check_network(me, hook):
    go(me, "settings/network", "The cluster has no virtual IP")
    for host in me.cluster.status("host1")["hosts"]:
        me.sees(host["raft_address"])
    me.sees("Yes, its fence_hook answers", 40)
    me.picture("network", narrow=True)
    me.page.press("Check fencing by host2")
    me.sees("says that host1 is on")
    me.page.press("Close")
    with open(hook + ".broken", "wb"):
        pass
    closed(me)
    me.page.press("Check fencing by host2")
    me.sees("the BMC is silent")
    me.picture("fencing-fails", narrow=True)
    me.page.press("Close")
    closed(me)
    me.page.js(RECORD_TOKEN)
    me.page.press("Add a witness")
    made = me.page.wait("globalThis.made")
    me.results.equal("the token is for a witness", made["role"], "witness")
    me.sees(f"tessera cluster join {made['token']}")
    me.picture("witness", narrow=True)
    me.page.press("Done")


def check_certificates(me):
    def fingerprint():
        return next(c for c in me.cluster.tessera("host1", "cert", "list")["certificates"] if c["host"] == "host2")["fingerprint"][:12]

    before = fingerprint()
    go(me, "settings/certificates", before)
    me.check("each has its expiry", len(re.findall(r"in [\d,]+ days", me.page.text())) == 3)
    me.picture("certificates", narrow=True)
    me.page.press("Renew the certificate of host2")
    me.page.key("Enter")
    me.check("it is renewed", lib.wait_until(lambda: fingerprint() != before, 30, 0.3))
    me.sees(fingerprint(), 30)


def check_setup(me):
    go(me, "health", "Finish the setup")
    for line in me.cluster.status("host1")["setup"]:
        if line["item"] in ("address", "backup") and not line["done"]:
            me.sees(line["command"])
    me.page.js("document.querySelector('.setup').scrollIntoView({block: 'center'})")
    me.picture("setup", narrow=True)
    me.page.press("Turn on undelete")
    me.page.press("Turn on")
    me.sees("Undelete: done")
    me.results.equal("the button sets the delay", setting(me, "delete_delay")["value"], 7 * 86400)


def check_owner(me):
    with lib.Client(me.cluster, "host1") as client:
        image = client.create("handed over", visibility="public").json()["id"]
        demo = client.call("GET", "/identity/v3/projects?name=demo").json()["projects"][0]["id"]
    go(me, f"images/{image}", "Change…")
    me.page.press("Change the owner")
    me.page.wait("!!document.querySelector('dialog option[value=demo]')")
    me.page.fill("Project", "nobody")
    me.page.key("Enter")
    me.sees("There is no project “nobody”")
    me.picture("owner", narrow=True)
    me.page.fill("Project", "demo")
    me.page.key("Enter")
    closed(me)
    me.results.equal("the image has the new owner", image_named(me.cluster, "handed over")["owner"], demo)
    me.check("who is shown by name", me.page.wait("/Owner\\s+demo/.test(document.querySelector('.panel').innerText)"))
    return image


def open_credentials(me):
    me.page.js("document.querySelector('.who summary').focus()")
    me.page.key("Enter")
    me.sees("Application credentials…")
    me.page.press("Application credentials")
    me.sees("Application credentials of")


def logs_in(cluster, credential):
    with lib.Client(cluster, "host2") as client:
        identity = {"methods": ["application_credential"], "application_credential": credential}
        return client.call("POST", "/identity/v3/auth/tokens", {"auth": {"identity": identity}}, token=False).status == 201


def check_member(me, admin, image):
    me.log_in_as("demo")
    go(me, f"images/{image}", "Edit…")
    me.check("a member can neither change an owner nor see the settings", "Change the owner" not in me.offered() and "Settings" not in me.page.text())
    open_credentials(me)
    me.sees("There are none.")
    me.page.fill("Name", ODD)
    me.page.key("Enter")
    me.sees("is not shown again")
    me.sees("on demo; expires")
    me.picture("credentials", narrow=True)
    credential = {key.lower(): value for key, value in re.findall(r"CREDENTIAL_(ID|SECRET)='(.*)'", me.page.text())}
    me.check("the credential logs in", logs_in(me.cluster, credential))
    me.page.press("Done")
    closed(me)
    open_credentials(me)
    me.sees(ODD)
    me.check("its secret is shown once", credential["secret"] not in me.page.js("document.body.innerHTML + JSON.stringify([sessionStorage, localStorage])"))
    go(admin, "users", "member on demo")
    admin.page.press("Actions for demo")
    admin.page.press("Application credentials")
    admin.sees(ODD)
    admin.check("an administrator creates none for others", admin.page.js("!document.querySelector('dialog form')"))
    admin.page.press("Done")
    me.page.press(f"Delete {ODD}")
    me.page.wait("document.querySelectorAll('dialog').length === 2")
    me.page.press("Delete")
    me.sees("There are none.")
    me.check("a deleted one does not log in", not logs_in(me.cluster, credential))
    me.close()


def check_no_quorum(me):
    go(me, "settings", "scrub_days")
    me.cluster.kill("host2")
    me.sees("Nothing can be changed now", 60)
    for place, text in (("settings", "scrub_days"), ("settings/certificates", "Current authority"), ("settings/network", "host does not report")):
        go(me, place, text)
        changes = [name for name in me.offered() if re.match("Change|Unset|Renew|Add", name)]
        me.results.equal(f"without a quorum, {place} offers no change", changes, [])
        me.picture("no-quorum-" + place.split("/")[-1])
    go(me, "settings", "scrub_days")
    me.page.call("Page.reload")
    me.sees("Nothing can be changed now", 30)
    me.check("a new page shows the settings or says why not", me.page.wait("!!document.querySelector('main .note.er, .settings summary')", 40))
    me.picture("no-quorum-reloaded")


def run(cluster, results, hook):
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("admin")
        check_settings(me)
        check_network(me, hook)
        check_certificates(me)
        image = check_owner(me)
        check_member(Person(b, cluster, results, dark=True), me, image)
        check_setup(me)
        check_no_quorum(me)
        me.page.complaints = [c for c in me.page.complaints if not c.startswith("network:")]  # refusals, and the host that is down
        me.close()


def main():
    if not browser.PROGRAM:
        return lib.skip_all("test_ui_routine", "Chromium is not installed")
    with tempfile.TemporaryDirectory() as folder:
        hook = os.path.join(folder, "fence")
        with open(os.open(hook, os.O_WRONLY | os.O_CREAT, 0o700), "w", encoding="utf-8") as f:
            f.write(HOOK)
        return lib.run_test("test_ui_routine", lambda cluster, results: run(cluster, results, hook), hosts=2, settings={"fence_hook": hook})


if __name__ == "__main__":
    sys.exit(main())
