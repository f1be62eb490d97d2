"""An upload in the browser that survives a dead host, an ended login and a reload, and sends little twice. LONG=1: 2 GiB."""
import os
import sys
import tempfile
import time

import lib
from lib import browser
from lib.line import Line
from lib.ui_person import PICTURES, Person, image_named
from lib.ui_uploads import COUNT, SENT, reload, upload, write_file

LONG_ONLY = True
SLOW = True
PIECE = 32 * lib.MIB
SIZE = 2048 * lib.MIB if lib.LONG else 12 * PIECE + 12345
MEMORY_MAX_MIB = 300  # of the page, for a file of any size; an empty page takes 130


def changed(me, path):
    """The file is written to while its upload rests."""
    page = me.page
    write_file(path, 9 * PIECE)

    def line(bytes_per_s):
        page.call("Network.emulateNetworkConditions", offline=False, latency=0, downloadThroughput=-1, uploadThroughput=bytes_per_s)

    page.call("Network.enable")
    line(PIECE)  # it must not end before the keys come to the button
    upload(page, path, "changing")
    me.check("the second upload begins", page.wait(f"{SENT} > 5", 60))
    page.press("Pause")
    me.sees("Paused")
    line(-1)
    with open(path, "r+b") as f:
        f.write(b"changed")
    page.press("Go on")
    me.sees("The file changed while it was sent")
    me.picture("upload-changed")
    page.press("Start over")
    page.wait("!!document.querySelector('dialog input[type=file]')")
    page.choose_file("dialog input[type=file]", path)
    me.click("Upload", "dialog footer")
    me.sees("changing is ready", 300)


def held_line(cluster, results, folder):
    """A line on which nothing moves for a while, as a slow one with large buffers: no byte is sent again, as the hosts answer."""
    path, size = os.path.join(folder, "held.raw"), PIECE
    checksum = write_file(path, size)
    asked = "performance.getEntriesByType('resource').filter((e) => e.name.endsWith('/v1/endpoints')).length"
    with Line() as line, browser.Browser(*line.options()) as b:
        me = Person(b, cluster, results)
        page = me.page
        page.js(COUNT)
        me.log_in_as("admin")
        line.open.clear()
        upload(page, path, "held")
        me.sees("Waits for the hosts or the network", 30)
        before = page.js(asked)
        me.check("the page asks whether the host is there, and waits", page.wait(f"{asked} >= {before + 3}", 60))
        line.open.set()
        me.sees("held is ready", 120)
        image = image_named(cluster, "held")
        results.equal("what the held line brought", (image["status"], image["checksum"]), ("active", checksum))
        results.equal("each byte was sent once", int(page.js("localStorage.sent")), size)
        me.close()


def run(cluster, results):
    with tempfile.TemporaryDirectory() as folder:
        held_line(cluster, results, folder)
    with browser.Browser() as b, tempfile.TemporaryDirectory() as folder, b.memory_watched() as memory:
        path, other = os.path.join(folder, "survivor.raw"), os.path.join(folder, "other.raw")
        checksum = write_file(path, SIZE)
        with open(other, "wb") as f:
            f.truncate(SIZE)
        me = Person(b, cluster, results)
        page = me.page
        page.call("Page.addScriptToEvaluateOnNewDocument", source=COUNT)
        page.go(cluster.host("host1")["api_url"] + "/ui/")
        me.log_in_as("admin")
        began = time.monotonic()
        upload(page, path, "survivor")

        me.check("several hosts take pieces", page.wait(f"{SENT} > 25 && document.querySelectorAll('.up .key').length === 3", 120))
        cluster.kill("host3")
        me.sees("The others take the pieces.", 60)
        page.picture(os.path.join(PICTURES, "upload-host-down-light.png"))
        token = page.js("JSON.parse(sessionStorage.tessera).token")
        with lib.Client(cluster, "host2") as client:
            client.call("DELETE", "/identity/v3/auth/tokens", headers={"X-Subject-Token": token})
        me.sees("Your login ended", 60)
        page.tab_to("Password")
        page.type(cluster.rc("admin")["OS_PASSWORD"])
        page.key("Enter")
        page.wait("!document.querySelector('dialog')")
        me.check("it goes on after the login", page.wait(f"{SENT} > 60", 200))
        me.check("the browser asks before the page is left", reload(page))
        me.sees("This upload was interrupted.", 30)
        page.picture(os.path.join(PICTURES, "upload-interrupted-light.png"))
        page.choose_file(".up input[type=file]", other)
        me.sees("This is another file", 30)
        page.choose_file(".up input[type=file]", path)
        me.sees("survivor is ready", 900)
        results.note(f"{SIZE / lib.MIB:.0f} MiB in {time.monotonic() - began:.0f} s, with all of that")

        results.check("the file is not gathered in memory", 0 < max(memory) < MEMORY_MAX_MIB, f"{max(memory)} MiB")
        image = image_named(cluster, "survivor")
        results.equal("the library has the same data", (image["status"], image["size"], image["checksum"]), ("active", SIZE, checksum))
        sent = int(page.js("localStorage.sent"))
        spare = 0.1 * SIZE if lib.LONG else 7 * PIECE  # three were under way when the host died, and three at the reload
        results.check("little was sent twice", SIZE <= sent < SIZE + spare, f"{sent / SIZE:.3f} of the file")
        changed(me, os.path.join(folder, "changing.raw"))
        with lib.Client(cluster, "host1") as client:
            results.equal("nothing of it is left", client.call("GET", "/v1/uploads").json()["uploads"], [])
        page.complaints.clear()  # of the host that is down, and the token
        me.close()


if __name__ == "__main__":
    if not browser.PROGRAM:
        lib.skip_rest("Chromium is not installed (tools/install-deps --test)")
    sys.exit(lib.run_test("test_ui_upload", run, hosts=3, settings={"down_ms": "3s", "suspect_ms": "1s"}))
