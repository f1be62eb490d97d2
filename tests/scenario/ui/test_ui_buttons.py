"""One gesture has one effect, and its result arrives although the user has gone on. Needs Chromium."""
import json
import os
import sys
import tempfile

import lib
from lib import browser
from lib.ui_tenants import Team, User


def hold_replies(me, ending):
    """Replies to a POST wait for release(), and `posts` has the key of each."""
    me.page.js(f"""((real, released) => window.fetch = async (url, init) => {{
      const held = init?.method === 'POST' && url.endsWith({json.dumps(ending)});
      const reply = await real(url, init);
      return held ? (posts.add(init.headers['Idempotency-Key']), await released, reply) : reply;
    }})(fetch, new Promise((go) => (window.posts = new Set(), window.release = go))), 0""")


def results_after_done(me):
    image = me.team.add("linked", b"data")
    me.open(image)
    me.does("Link")
    me.sees("It has no links", 60)
    hold_replies(me, "/links")
    me.page.js("[1, 2].forEach(() => document.querySelector('dialog form').requestSubmit())")
    me.need("posts.size")
    me.answer("Done")
    me.page.js("release()")
    me.check("a link is shown after its dialog was closed", me.page.wait("!!document.querySelector('#link')", 60))
    me.results.equal("a form is sent once while it works", me.page.js("posts.size"), 1)
    me.answer("Close")

    me.own_menu("Application credentials")
    me.fill("dialog [name=name]", "pipeline")
    hold_replies(me, "/application_credentials")
    me.page.key("Enter")
    me.need("posts.size")
    me.answer("Done")
    me.page.js("release()")
    me.sees("OS_APPLICATION_CREDENTIAL_SECRET=", 60)
    me.answer("Close")


def held_enter(me):
    me.open(me.team.add("kept", b"data"))
    me.does("Deactivate")
    me.has_focus("Deactivate")
    me.page.js("window.sent = 0, addEventListener('submit', () => sent++, true)")
    me.page.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", windowsVirtualKeyCode=13, text="\r",
                 autoRepeat=True)
    me.results.equal("an Enter that is still held down answers no question", me.page.js("sent"), 0)
    me.page.key("Enter")
    me.results.equal("a new one does", me.page.js("sent"), 1)
    me.need("!document.querySelector('dialog')")


def download_from_another_host(me):
    me.open(me.team.add("golden", lib.Noise(1, 8192)))
    me.has_all_scripts()
    lib.wait_for(lambda: me.app("app.hosts.length > 1"), 60)
    me.page.js("addEventListener('beforeunload', (event) => event.preventDefault())")  # as during an upload
    me.page.call("Network.setBlockedURLs", urls=[me.cluster.host("host1")["api_url"] + "/v*"])
    with tempfile.TemporaryDirectory() as folder:
        me.page.browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=folder)
        me.does("Download")
        saved = f"{folder}/golden.raw"
        me.check("the file comes", lib.wait_until(lambda: os.path.exists(saved) and os.path.getsize(saved) == 8192, 60))
    me.results.check("and the browser does not ask whether to leave", not me.page.asked)
    me.check("nor does the page report a failure", "has not begun" not in me.page.text())


def run(cluster, results):
    with browser.Browser("--ignore-certificate-errors") as b:
        me = User(b, Team(cluster, "ops", "admin"), results).enter()
        for step in (results_after_done, held_enter, download_from_another_host):
            results.note(step.__name__)
            step(me)


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_buttons", run, hosts=3) if browser.PROGRAM
             else lib.skip_all("test_ui_buttons", "Chromium is not installed"))
