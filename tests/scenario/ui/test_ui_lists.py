"""The page's other lists, selections, offers, long names, and imports with a checksum and unpacking. Needs Chromium."""
import functools
import hashlib
import http.server
import json
import lzma
import os
import pathlib
import tempfile
import threading

import lib
from lib import browser
from lib.samples import WINDOWS
from lib.tenant_shell import Shell, Vendor
from lib.ui_person import Person, image_named

NAMES = "[...document.querySelectorAll('.list tbody th a')].map((a) => a.innerText).sort()"
OWN = [f"{WINDOWS}11", f"{WINDOWS}12", "broken", "debian"]


def lists(me, names):
    me.check(f"the list has {names}", me.page.wait(f"JSON.stringify({NAMES}) === JSON.stringify({json.dumps(sorted(names))})"), str(me.page.js(NAMES)))


def stock(cluster, results, source):
    admin, ann = Shell(cluster, results, cluster.rc("admin")), Shell(cluster, results, cluster.rc("demo"))
    admin("head -c 1000 /dev/urandom > f; tessera project create partners; tessera image upload f --name fedora --community --owner partners;"
          'gift=$(tessera image upload f --name gift --shared --owner partners); tessera image share "$gift" demo')
    ann(f"for name in '{WINDOWS}11' '{WINDOWS}12' debian old; do tessera image upload f --name \"$name\"; done; tessera image set old --hidden")
    with lib.Client(cluster, "host1", "demo") as owner, lib.Client(cluster, "host1", "admin") as operator:
        image = owner.create("broken").json()["id"]
        operator.call("POST", f"/v2/images/{image}/import", {"method": {"name": "web-download", "uri": f"{source}/gone"}})
    assert lib.wait_until(lambda: ann.names("--status failed"), 60)


def names_and_offers(me):
    lists(me, OWN)
    me.check("an offer names its project", me.page.wait(r"/Project partners \([0-9a-f]{32}\) shares gift with you/.test(document.body.innerText)"))
    for width in (400, 900, 1100):
        me.page.look(False, width, 800)
        me.check(f"at {width} pixels, a long name loses its middle", me.page.wait("""(() => {
            const [start, end] = document.querySelector('.list .start').parentNode.children;
            const [box, cell] = [end, end.closest('th')].map((e) => e.getBoundingClientRect());
            return start.scrollWidth > start.clientWidth && box.right <= cell.right && box.bottom <= cell.bottom && /2026-1/.test(end.innerText);
        })()"""))
    me.picture("lists", narrow=True)
    me.page.press("broken")
    me.sees("The import failed: The server answered with status 404")
    me.page.press("Close")


def selections(me):
    page = me.page
    for change in (lambda: page.fill("Search images", "debian"), lambda: page.press("Clear filters"), lambda: page.choose("Status", "Ready"),
                   lambda: page.press("Images 4"), lambda: page.press("Hidden images", back=True)):
        page.tab_to("Select all")
        page.js("document.activeElement.click()")
        me.sees(" selected")
        page.tab_to("Search images", back=True)
        change()
        me.check("another search or filter ends the selection", page.wait("!document.querySelector('.marked, .list input:checked')"))
    me.check("another list opens without filters", not page.js("document.querySelector('.flt .link')?.innerText"))


def other_lists(me):
    lists(me, ["old"])
    me.page.press("Actions for old")
    me.page.press("Unhide")
    me.sees("No hidden images")
    me.page.press("Community images")
    lists(me, ["fedora"])
    me.page.press("Main list", back=True)
    lists(me, [*OWN, "old"])


def imports(me, folder, source):
    page, disk = me.page, os.urandom(5000)
    packed = lzma.compress(disk)
    digest = hashlib.sha256(packed).hexdigest()
    pathlib.Path(folder, "SHA256SUMS").write_text(f"{digest}  listed.raw.xz\n", encoding="utf-8")
    for name, checksum in (("typed", f"{digest}  typed.raw.xz"), ("listed", f"{source}/SHA256SUMS")):
        pathlib.Path(folder, f"{name}.raw.xz").write_bytes(packed)
        page.press("Import from URL")
        page.wait("!!document.querySelector('dialog [name=url]')")
        page.fill("URL", f"{source}/{name}.raw.xz")
        if name == "typed":
            page.fill("Checksum", "0" * 64)
            page.key("Enter")
            me.sees("Dismiss", 60)
            me.check("the error has the file's checksum", digest in page.text())
            me.click("Retry import", ".up")
            page.wait("!!document.querySelector('dialog [name=url]')")
            me.picture("url-checksum", narrow=True)
        page.fill("Checksum", checksum)
        page.key("Enter")
        me.sees(f"{name} is ready", 60)
        image = image_named(me.cluster, name)
        me.results.equal("the image has the unpacked disk", (image["disk_format"], image["checksum"]), ("raw", hashlib.md5(disk).hexdigest()))


def body(folder, source, cluster, results):
    stock(cluster, results, source)
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("demo")
        names_and_offers(me)
        selections(me)
        other_lists(me)
        imports(me, folder, source)
        me.close()


def main():
    if not browser.PROGRAM:
        print("ui_lists: Chromium is not installed (tools/install-deps --test): nothing was tested")
        return 1
    with tempfile.TemporaryDirectory() as folder, http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Vendor, directory=folder)) as vendor:
        threading.Thread(target=vendor.serve_forever, daemon=True).start()
        return lib.run_test("ui_lists", functools.partial(body, folder, f"http://127.0.0.1:{vendor.server_port}"), hosts=1,
                            settings={"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(vendor.server_port)})


if __name__ == "__main__":
    raise SystemExit(main())
