"""An OVA with four disks arrives through Chromium: undisturbed, and through a killed host and two restarts of the page.
LONG=1: it has 4 GiB of data. Needs Chromium and qemu-img."""
import pathlib
import shutil
import subprocess
import sys

import lib
from lib import browser
from lib.ui_person import Person
from lib.ui_uploads import COUNT, choose_files
from lib.vsphere_export import Export

LONG_ONLY = True
SLOW = True
DISK_MIB = 1024 if lib.LONG else 9
SECONDS = 3600 if lib.LONG else 240
PIECE = 32 * lib.MIB
# The last piece never leaves, and neither does the request for the third disk. So the test need not be faster than the page.
HOLD_LAST_PIECE = f"""(() => {{ const send = XMLHttpRequest.prototype.send; window.stored = 0;
  XMLHttpRequest.prototype.send = function (body) {{
    this.addEventListener('load', () => this.status === 200 && stored++);
    return body.size === {PIECE} && send.call(this, body); }}; }})()"""
HOLD_THIRD_DISK = """(() => { const real = fetch;
  window.fetch = (url, init) => (init?.body?.includes('"disk":"3"') ? new Promise(() => (window.holding = true)) : real(url, init)); })()"""


class Story:
    def __init__(self, b, cluster, results):
        self.browser, self.cluster, self.results = b, cluster, results
        self.victim = cluster.leader()
        self.host = next(name for name in cluster.names() if name != self.victim)
        self.folder = pathlib.Path(cluster.dir, "files")
        self.folder.mkdir()
        export = Export(self.folder, "vm", [DISK_MIB] * 4)
        shutil.rmtree(export.folder)
        self.file, self.raws = export.ova, export.raws
        self.me = None

    def open_page(self, *scripts):
        if self.me:
            self.me.page.close()
        self.me = Person(self.browser, self.cluster, self.results, host=self.host)
        self.me.page.wait("!!document.querySelector('input[name=user]')", 60)
        for script in (COUNT, *scripts):
            self.me.page.js(script)
        self.me.log_in_as("demo")

    def upload(self, name, file=None):
        choose_files(self.me.page, str(file or self.file))
        self.me.page.fill("Name", name)
        self.me.page.press("Upload")

    def check_arrival(self, name):
        """Deletes the images afterwards."""
        self.me.sees(f"{name} is ready", SECONDS)
        times = int(self.me.page.js("localStorage.sent")) / self.file.stat().st_size
        self.results.check(f"the page has sent {times:.3f} times the file's size", 1 <= times <= 1.1)
        self.results.equal("it remembers no upload", self.me.page.js("localStorage['tessera.uploads']"), "{}")
        self.me.page.js("localStorage.sent = 0")
        with lib.Client(self.cluster, self.host, "demo") as client:
            images = sorted(client.list(), key=lambda image: image["name"])
            self.results.equal("each disk is one image, and nothing else is left", [image["name"] for image in images],
                               [name, *(f"{name}-disk{n}" for n in (2, 3, 4))])
            for n, image in enumerate(images, 1):
                with open(self.folder / "got", "wb") as f:
                    client.download(image["id"], timeout=SECONDS, sink=f.write)
                compared = subprocess.run(["qemu-img", "compare", "-q", "-f", "raw", "-F", "vmdk", self.raws[n - 1], "got"], cwd=self.folder, check=False)
                self.results.equal(f"the guest sees the bytes of disk {n}", compared.returncode, 0)
                client.delete(image["id"])

    def undisturbed(self):
        self.open_page()
        self.upload("calm")
        self.check_arrival("calm")

    def disturbed(self):
        size = self.file.stat().st_size
        self.open_page(HOLD_LAST_PIECE)
        self.upload("rough")
        self.me.check("a piece arrives", self.me.page.wait("stored > 0", SECONDS))
        self.cluster.kill(self.victim)
        self.me.check("all but the last one arrive", self.me.page.wait(f"stored >= {size // PIECE}", SECONDS))

        self.open_page(HOLD_THIRD_DISK)
        self.me.sees("This upload was interrupted.", 60)
        with open(self.folder / "other.ova", "wb") as f:
            f.truncate(size)
        self.me.page.choose_file(".up input[type=file]", str(self.folder / "other.ova"))
        self.me.sees("This is another file", 60)
        self.me.picture("export-interrupted", narrow=True)
        self.upload("rough")
        self.me.check("the same upload continues it, up to the third disk", self.me.page.wait("window.holding", SECONDS))
        self.me.picture("export-unpacking", narrow=True)

        self.open_page()  # this page never gets the file
        self.check_arrival("rough")


def run(cluster, results):
    with browser.Browser() as b:
        story = Story(b, cluster, results)
        story.undisturbed()
        story.disturbed()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_export", run, hosts=3) if browser.PROGRAM else lib.skip_all("test_ui_export", "Chromium is not installed"))
