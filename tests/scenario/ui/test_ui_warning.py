"""The page's own host crashes during an upload, for a user who has only confirmed the browser's certificate warning.

The browser has neither the CA nor an option that ignores errors, so it refuses the other hosts. The user does what the
page says, and the upload ends without the file being chosen again."""
import os
import sys

import lib
from lib import browser
from lib.ui_person import Person
from lib.ui_uploads import upload, write_file

LONG_ONLY = True
PATIENCE = 120
# Bodies wait until release() is called.
HOLD = """(() => {
  const [send, held] = [XMLHttpRequest.prototype.send, new Promise((resolve) => (window.release = resolve))];
  XMLHttpRequest.prototype.send = function (body) { window.waits = true; held.then(() => send.call(this, body)); };
})()"""


def confirms_and_logs_in(b, cluster, results, url):
    me = Person(b, cluster, results, trusting=False, url=url)
    me.page.confirm_certificate()
    me.check(f"the user logs in at {url}", me.log_in_as("demo"))
    return me


def run(cluster, results):
    path = os.path.join(cluster.dir, "disk.raw")
    md5 = write_file(path, 3 * lib.MIB)
    home, *others = (host["api_url"] for host in cluster.hosts())
    with browser.Browser() as b:
        me = confirms_and_logs_in(b, cluster, results, home)
        me.has_all_scripts()
        refused = me.page.js(f"fetch('{others[0]}/health/service').then(() => false, () => true)")
        results.check("the browser refuses another host", refused)
        me.page.js(HOLD)
        upload(me.page, path, "disk")
        me.check("the upload begins", me.page.wait("window.waits", PATIENCE))
        cluster.kill("host1")
        me.page.js("release()")

        me.sees("This address does not answer.", PATIENCE)
        me.sees("confirm the browser’s warning")
        me.picture("crash-without-ca", narrow=True)
        links = me.page.js("[...document.querySelectorAll('[role=alert] a[target=_blank]')].map((a) => a.href)")
        results.equal("the page leads to the other hosts, in a new tab", links, [f"{url}/ui/" for url in others])
        me.click("Health")
        me.sees("This page is not connected.", PATIENCE)
        me.check("nobody is told to start hosts that run", "start the hosts" not in me.page.text().lower())
        me.click("Images")

        confirms_and_logs_in(b, cluster, results, others[0]).page.close()
        me.page.call("Page.bringToFront")
        me.sees("disk is ready", PATIENCE)
        me.check("the first tab is connected again", "does not answer" not in me.page.text())
        with lib.Client(cluster, "host2", "demo") as client:
            found = [(i["status"], i["checksum"]) for i in client.call("GET", "/v2/images").json()["images"]]
        results.equal("there is one image, with the file's data", found, [("active", md5)])


if __name__ == "__main__":
    if not browser.PROGRAM:
        sys.exit(lib.skip_all("test_ui_warning", "Chromium is not installed"))
    sys.exit(lib.run_test("test_ui_warning", run, hosts=3))
