"""The page says "ready" only if the image has exactly the file: after a reload with nearly the same file, when the file changes
unnoticed by the browser, and when another client replaces a piece."""
import os
import sys
import tempfile

import lib
from lib import browser
from lib.exact_uploads import PIECE, Site, md5_of, poke
from lib.ui_person import Person, image_named
from lib.ui_uploads import reload, upload

LONG_ONLY = True
# A request waits while `hold` names it.
HOOKS = """(() => {
  const wait = async (what) => { while (window.hold === what) { window.held = what; await new Promise((r) => setTimeout(r, 50)); } };
  const fetch = window.fetch;
  window.fetch = async (url, init) => {
    await wait(url.endsWith('/seal') && 'seal');
    return fetch(url, init);
  };
  const read = Blob.prototype.arrayBuffer;  // only the hashing reads a whole piece at once
  Blob.prototype.arrayBuffer = function () {
    return read.call(this).finally(() => (window.hashed += [100, 32 << 20].includes(this.size)));
  };
  const send = XMLHttpRequest.prototype.send;
  XMLHttpRequest.prototype.send = function (body) {
    window.begun++;
    wait(body.size < 1000 && 'last piece').then(() => wait('pieces')).then(() => send.call(this, body));
  };
})()"""


class OwnSite(Site):
    """As the user of the page."""

    def __init__(self, cluster, results, folder):
        super().__init__(cluster, results, folder)
        self.cluster = cluster

    def raw(self, method, path, body, headers):
        with lib.Client(self.cluster, "host1") as client:
            reply = client.call(method, path, body or None, headers)
        return reply.status, reply.data

    def upload_of(self, name):
        image = image_named(self.cluster, name)["id"]
        return next(u["id"] for u in self.call("GET", "/v1/uploads")[1]["uploads"] if u["image"] == image)

    def named_file(self, name, *size):
        path = os.path.join(self.folder, name + ".raw")
        os.rename(self.file(*size), path)
        return path


def is_ready(me, name, path):
    me.sees(f"{name} is ready", 200)
    me.results.equal(f"{name}: the image has the file", image_named(me.cluster, name)["checksum"], md5_of(path))


def after_a_reload(me, site):
    page, path, nearly = me.page, site.named_file("reloaded", 8 * PIECE + 100), site.file(8 * PIECE + 100)
    poke(nearly, 8 * PIECE + 1)
    hold(me, "seal", path, "reloaded")
    reload(page)
    me.sees("This upload was interrupted.", 60)
    page.choose_file(".up input[type=file]", nearly)
    if me.sees("This is another file", 100):
        page.choose_file(".up input[type=file]", path)
        is_ready(me, "reloaded", path)


def hold(me, what, path, name):
    me.page.js(f"window.held = null, window.hold = '{what}'")
    upload(me.page, path, name)
    me.check(f"{name}: the page comes to the {what}", me.page.wait(f"window.held === '{what}'", 100))


def is_refused(me, words):
    me.page.js("window.hold = null")
    if me.sees(words, 100):
        me.page.press("Give up")
        me.page.wait("!document.querySelector('.up')")


def changed_unnoticed(me, site):
    path = site.named_file("changing")
    hold(me, "last piece", path, "changing")
    lib.wait_for(lambda: site.call("GET", f"/v1/uploads/{site.upload_of('changing')}")[1]["missing"] == [[1, 1]], 100)
    poke(path, 9)
    is_refused(me, "The file changed while it was sent")


def changed_while_it_is_hashed(me, site):
    """The page hashes the back of the file while the first three pieces are under way, and the front afterwards."""
    for name, piece in (("front", 0), ("middle", 3), ("back", 7)):
        path = site.named_file(name, 8 * PIECE + 100)
        me.page.js("window.hashed = window.begun = 0")
        hold(me, "pieces", path, name)
        me.check(f"{name}: the six last pieces are hashed before any has arrived", me.page.wait("hashed >= 6 && begun === 3", 60))
        poke(path, piece * PIECE + lib.MIB)  # a run of zeros, which a piece under way has left out already
        is_refused(me, "The file changed while it was sent")


def replaced(me, site, name):
    path, other = site.named_file(name), site.file()
    poke(other, PIECE + 1)
    hold(me, "seal", path, name)
    site.put(site.upload_of(name), other, 1)
    is_refused(me, "Another client wrote other data")


def run(cluster, results):
    with browser.Browser() as b, tempfile.TemporaryDirectory() as folder:
        site, me = OwnSite(cluster, results, folder), Person(b, cluster, results)
        me.page.call("Page.addScriptToEvaluateOnNewDocument", source=HOOKS)
        me.log_in_as("admin")
        me.page.js(HOOKS)
        after_a_reload(me, site)
        changed_unnoticed(me, site)
        changed_while_it_is_hashed(me, site)
        replaced(me, site, "replaced")
        results.equal("that image got no data, and stays for the other client", image_named(cluster, "replaced")["status"], "queued")
        me.page.complaints.clear()  # the refused seal
        me.close()


if __name__ == "__main__":
    if not browser.PROGRAM:
        lib.skip_rest("Chromium is not installed (tools/install-deps --test)")
    sys.exit(lib.run_test("test_ui_exact", run, hosts=1))
