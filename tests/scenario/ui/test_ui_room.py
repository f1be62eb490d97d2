"""The disk fills up while a browser and `tessera image upload` send pieces: both say so, and go on when there is room. Needs
Chromium and loop mounts (root), else it says that nothing was tested."""
import os
import subprocess
import sys
import tempfile
import time

import lib
from lib import browser, busy
from lib.small_disks import SmallDisks, empty, leave
from lib.ui_person import Person, image_named
from lib.ui_uploads import SENT, upload, write_file

LONG_ONLY = True
SIZE = 4 * 32 * lib.MIB - 12345
SPARE_MIB = 50  # enough for the log, but no image may use the last 64


def in_browser(cluster, results, b, disk, path, checksum):
    me = Person(b, cluster, results)
    page = me.page
    me.log_in_as("admin")
    upload(page, path, "crowded")
    me.check("the upload begins", page.wait(f"{SENT} > 5", 60))
    page.press("Pause")
    me.sees("Paused")
    leave(cluster, "host1", disk, SPARE_MIB)
    began = time.monotonic()
    page.press("Go on")
    me.check("the page says that there is no room", page.wait("/No host has room for more data/.test(document.querySelector('.up .note')?.innerText)", 30))
    results.timely("within 10 s", *busy.in_time(began, 10))
    me.sees("Waits for room; it goes on by itself")
    me.picture("upload-no-room", narrow=True)
    empty(disk)
    me.sees("crowded is ready", 120)
    results.equal("the library has the same data", image_named(cluster, "crowded")["checksum"], checksum)
    page.complaints.clear()  # the refusals
    me.close()


def by_command(cluster, results, disk, path, checksum):
    environment = {**cluster.environment("host1"), "OS_CACERT": os.path.join(cluster.dir, "ca.pem")}
    words = [os.path.join(lib.BIN, "tessera"), "image", "upload", path, "--name", "crowded-too"]

    def run(seconds):
        return subprocess.run(words, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=seconds, check=False)

    leave(cluster, "host1", disk, SPARE_MIB)
    began = time.monotonic()
    refused = run(60)
    soon, took = busy.in_time(began, 10)
    results.timely("the command says within 10 s that there is no room", soon, f"{took}, {refused.returncode}: {refused.stdout}",
                   right=refused.returncode != 0 and "room" in refused.stdout)
    empty(disk)
    results.check("when there is room, the same command uploads the file", lib.wait_until(lambda: run(200).returncode == 0, 60, 1))
    results.equal("with the same data", image_named(cluster, "crowded-too")["checksum"], checksum)


def run(cluster, results):
    with SmallDisks(cluster) as disks, tempfile.TemporaryDirectory() as folder, browser.Browser() as b:
        if not disks.move("host1"):
            results.skip("no loop mounts here")
            return
        cluster.await_ready(30)
        path = os.path.join(folder, "crowded.raw")
        checksum = write_file(path, SIZE)
        disk = disks.mounted["host1"]
        in_browser(cluster, results, b, disk, path, checksum)
        with lib.Client(cluster, "host1") as client:
            client.delete(image_named(cluster, "crowded")["id"])
        checksum = write_file(path, SIZE)  # other data, of which nothing is there
        by_command(cluster, results, disk, path, checksum)
        cluster.expected_down.update(cluster.names())


if __name__ == "__main__":
    if not browser.PROGRAM:
        lib.skip_rest("Chromium is not installed (tools/install-deps --test)")
    sys.exit(lib.run_test("test_ui_room", run, hosts=1))
