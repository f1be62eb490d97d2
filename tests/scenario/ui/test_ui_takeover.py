"""The health page of one of two hosts offers the takeover, but only while that loses nothing."""
import sys

import lib
from lib import browser
from lib.ui_person import Person

LONG_ONLY = True


def await_step(cluster):
    lib.wait_for(lambda: all(h["state"] == "up" and h.get("report", {}).get("in_step") for h in cluster.status("host1")["hosts"]), 60, 0.2)


def run(cluster, results):
    if not browser.PROGRAM:
        results.skip("Chromium is not installed")
        return
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        await_step(cluster)
        cluster.kill("host2")
        lib.wait_for(lambda: cluster.status("host1")["stale_seconds"] > 10, 40, 0.5)
        me.check("an administrator logs in without a quorum", me.log_in_as("admin"))
        me.page.press("Health")
        me.sees("Images can be downloaded, but not uploaded.")
        me.picture("health-survivor", narrow=True)
        me.page.press("Take over")
        me.sees("Let host1 take over?")
        me.picture("takeover")
        me.check("it must be confirmed", me.page.js("!document.querySelector('dialog form').checkValidity()"))
        me.page.js("document.querySelector('dialog [name=off]').click(), document.querySelector('dialog .bad').click()")
        me.sees("The library works.", 60)
        me.check("the dialog closes", me.page.wait("!document.querySelector('dialog[open]')"))

        cluster.start("host2")
        await_step(cluster)
        with lib.Client(cluster, "host1") as client:
            results.equal("changes work again", client.create("after").status, 201)
        cluster.kill("host2")
        cluster.kill("host1")
        cluster.start("host1")
        me.sees("--accept-loss", 40)
        me.check("a host that has restarted offers none", "Take over…" not in me.offered())
        refusal = me.page.js("""fetch('/v1/takeover', {method: 'POST', body: '{"check": false}', headers: {
            'Content-Type': 'application/json', 'X-Auth-Token': JSON.parse(sessionStorage.tessera).token}}).then((reply) => reply.text())""")
        results.check("and refuses the page's request", "may have accepted changes alone" in str(refusal), str(refusal))
        me.page.complaints.clear()  # of the hosts that were down
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_takeover", run, hosts=2))
