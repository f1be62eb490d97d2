"""A user at a page of the web UI, who looks at it, too: pictures are left in build/ui."""
import json
import os
import pathlib
import re
import ssl
import subprocess

import lib
from lib import browser

PICTURES = os.path.join(lib.ROOT, "build", "ui")


def trust(*hosts):
    """The option with which a browser trusts the certificates of these hosts, as if it had their authority."""
    def key(port):
        return subprocess.run("openssl x509 -noout -pubkey | openssl pkey -pubin -outform der | openssl dgst -sha256 -binary | base64", shell=True,
                              input=ssl.get_server_certificate(("127.0.0.1", port)), stdout=subprocess.PIPE, text=True, check=True).stdout.strip()

    return "--ignore-certificate-errors-spki-list=" + ",".join(key(int(h["api_url"].rsplit(":", 1)[1])) for h in hosts)


class Person:
    """One user at one page."""

    def __init__(self, b, cluster, results, dark=False, host="host1", trusting=True, url=None, apart=False):
        self.cluster, self.results, self.dark = cluster, results, dark
        self.page = b.page((url or cluster.host(host)["api_url"]) + "/", dark, trusting=trusting, apart=apart)

    def picture(self, name, narrow=False):
        """@narrow: also as on a telephone, and at 200 %. What can be seen of a picture without eyes is checked."""
        path = os.path.join(PICTURES, f"{name}-{'dark' if self.dark else 'light'}")
        self.page.picture(path + ".png")
        flaws = self.page.flaws()
        if narrow:
            self.page.look(self.dark, 400, 800)
            self.page.picture(path + "-400.png")
            flaws += self.page.flaws()
            self.page.look(self.dark, 640, 500)
            flaws += self.page.flaws()
            self.page.look(self.dark)
        if flaws:
            self.results.check(f"{name}: each control has a name, and nothing is cut off", False, repr(flaws[:5]))

    def check(self, what, good, detail=""):
        good = self.results.check(f"{'dark' if self.dark else 'light'}: {what}", bool(good), "" if good else detail or self.page.text()[:1500])
        if not good:
            self.picture("failed-" + "".join(c if c.isalnum() else "-" for c in what)[:50])
        return good

    def sees(self, text, seconds=15):
        return self.check(f"sees “{text}”", self.page.sees(text, seconds))

    def click(self, name, within="body"):
        """Waits for the control whose name begins so, and clicks it."""
        controls = f"[...document.querySelectorAll('{within} :is(a, button, input, label, summary)')]"
        control = f"{controls}.find((c) => !c.disabled && (c.ariaLabel ?? c.innerText).trim().startsWith({json.dumps(name)}))"
        if not self.page.wait(f"((it) => it && !it.click())({control})", 60):
            raise browser.BrowserFailure(f"there is no “{name}” in: {self.page.text()[-1500:]}")

    def app(self, expression):
        """The value of an expression in which `app` is the page's first module. With app.refresh(), a test need not wait for the page's timer."""
        return self.page.js(f"import(document.querySelector('script').src).then((app) => {expression})")

    def has_all_scripts(self):
        """Only the page's own host may send scripts, so a test waits for this before it kills that host."""
        folder = pathlib.Path(lib.ROOT, "src", "ui")
        first = (folder / "index.html").read_text(encoding="utf-8")
        later = [script.name for script in folder.glob("*.js") if f"/{script.name}" not in first]
        missing = f"{later}.filter((name) => !performance.getEntriesByType('resource').some((e) => e.name.endsWith(`/${{name}}`)))"
        return self.check("all scripts are loaded before they are asked for", self.page.wait(f"!{missing}.length", 60), repr(self.page.js(missing)))

    def has_focus(self, name):
        return self.check(f"the focus is on “{name}”", self.page.wait(f"{browser.FOCUS}.startsWith({json.dumps(name)})", 5), str(self.page.js(browser.FOCUS)))

    def offered(self):
        """What can be pressed on the screen, without what only sorts, filters or copies."""
        return self.page.js("[...document.querySelectorAll('main button, main summary, main input[type=checkbox]')].filter((b) => !b.closest('th, .seg, .tabs') && b.checkVisibility())"
                            ".map((b) => b.ariaLabel || b.innerText).filter((name) => !name.startsWith('Copy '))")

    def log_in(self, user, password):
        self.page.wait("!!document.querySelector('input[name=user]')")
        self.page.tab_to("User")
        self.page.type(user)
        self.page.tab_to("Password")
        self.page.type(password)
        self.page.key("Enter")

    def log_in_as(self, account):
        rc = self.cluster.rc(account)
        self.log_in(rc["OS_USERNAME"], rc["OS_PASSWORD"])
        return self.page.sees("Upload image")

    def close(self):
        """Nothing went wrong unseen, and nobody else was asked for anything."""
        # If its own host is slow, the page also asks another one. That copy of the read before a deletion may arrive after the deletion.
        late_copy = rf"status of 404 \(Not Found\) (?!{re.escape(self.page.js('location.origin'))}/)\S+/v2/images/[0-9a-f-]+$"
        complaints = [text for text in self.page.complaints if not re.search(late_copy, text)]
        self.check("no error in the console, no report of the policy", not complaints, repr(complaints[:5]))
        urls = self.page.js("performance.getEntriesByType('resource').map(e => e.name)")
        own = tuple(h["api_url"] for h in self.cluster.hosts())
        self.check("no request to anywhere else", all(u.startswith((*own, "blob:")) for u in urls), repr(urls[-5:]))
        self.page.close()


def image_named(cluster, name):
    with lib.Client(cluster, cluster.names()[0]) as client:
        found = [i for i in client.call("GET", "/v2/images?limit=1000").json()["images"] if i["name"] == name]
    return found[0] if found else None
