"""The main tasks with the keyboard alone. No script clicks or moves the focus, each control that is used can be seen
while it has the focus, and no task leaves the focus nowhere."""
import pathlib
import sys

import lib
from lib import browser
from lib.ui_tenants import PASSWORD, Team, User
from lib.ui_uploads import write_file

LONG_ONLY = True
PATIENCE = 60
# Whether nothing covers the control that has the focus, and it or its label is outlined.
FOCUS_SHOWS = """(() => {
  const at = document.activeElement, box = at.getBoundingClientRect();
  const top = document.elementFromPoint(box.x + Math.min(box.width / 2, 8), box.y + box.height / 2);
  const outlined = [at, at.closest('label')].some((e) => e && getComputedStyle(e).outlineStyle !== 'none');
  return outlined && (at.contains(top) || !!at.closest('label')?.contains(top));
})()"""


class Typist:
    def __init__(self, b, cluster, results):
        self.results, self.folder = results, pathlib.Path(cluster.dir)
        self.shop, self.partner = Team(cluster, "shop"), Team(cluster, "partner")
        for number in range(30):
            self.shop.add(f"old-{number:02}")
        self.me = User(b, self.shop, results)
        self.page, self.image, self.choosers = self.me.page, None, []
        self.page.look(False, 1100, 600)
        usual = self.page.event

        def event(method, params):
            if method == "Page.fileChooserOpened":
                self.choosers.append(params["backendNodeId"])
            usual(method, params)

        self.page.event = event
        self.page.call("Page.setInterceptFileChooserDialog", enabled=True)

    def reach(self, label, back=False):
        self.page.tab_to(label, limit=300, back=back)
        if not self.page.js(FOCUS_SHOWS):
            self.me.check(f"the focus can be seen on “{label}”", False)

    def press(self, label, key="Enter", back=False):
        self.reach(label, back)
        self.page.key(key)

    def opens(self, label, back=False):
        self.press(label, back=back)
        self.me.need("!!document.activeElement.closest('dialog[open]')")

    def closes(self, label):
        self.press(label)
        self.me.need("!document.querySelector('dialog')")

    def comes_true(self, what, condition):
        self.me.check(what, lib.wait_until(condition, PATIENCE, 0.2))
        self.me.check("the focus is somewhere", self.page.wait("document.activeElement !== document.body"))

    def record(self):
        return self.shop.record(self.image)

    # ---- the tasks ----

    def log_in(self):
        self.me.need("!!document.querySelector('input[name=user]')")
        self.me.log_in("shop", PASSWORD)
        self.me.sees("30 images", PATIENCE)

    def upload(self):
        write_file(self.folder / "disk.raw", lib.MIB)
        self.opens("Upload image")
        for _ in range(10):
            if self.page.js("document.activeElement.type === 'file'"):
                break
            self.page.key("Tab")
        self.page.key(" ")
        lib.wait_for(lambda: self.choosers, PATIENCE)
        self.page.call("DOM.setFileInputFiles", files=[str(self.folder / "disk.raw")], backendNodeId=self.choosers[0])
        self.me.need("!!document.querySelector('dialog [name=name]')")
        self.page.fill("Name", "golden")
        self.closes("Upload")
        self.comes_true("a file is uploaded", lambda: self.shop.images("name=golden&status=active"))
        self.image = self.shop.images("name=golden")[0]["id"]

    def find_and_open(self):
        self.page.key("/")
        self.page.type("golden")
        self.me.sees("1 of 31 images", PATIENCE)
        self.press("golden")
        self.comes_true("the image is opened", lambda: self.page.js("!!document.activeElement.closest('.panel')"))

    def download(self):
        target = self.folder / "downloads"
        self.page.browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(target))
        self.press("Download")
        whole = lambda: [f for f in target.glob("golden*") if f.suffix != ".crdownload" and f.stat().st_size]
        self.comes_true("it is downloaded", whole)
        sent = (self.folder / "disk.raw").read_bytes()
        self.results.equal("with the bytes that were uploaded", [f.read_bytes() == sent for f in whole()], [True])

    def edit(self):
        self.opens("Edit…")
        self.page.fill("Tags", "prod")
        self.closes("Save")
        self.comes_true("it is edited", lambda: self.record()["tags"] == ["prod"])

    def share(self):
        self.opens("Share…", back=True)
        self.page.fill("Project", self.partner.id)
        self.page.key("Enter")
        members = lambda: self.record()["visibility"] == "shared" and self.shop.call(
            "GET", f"/v2/images/{self.image}/members")["members"]
        self.comes_true("it is shared", members)
        self.closes("Done")
        self.page.key("Escape")
        self.me.has_focus("golden")

    def hide_from_its_menu(self):
        self.press("Actions for golden")
        self.press("Hide")
        self.comes_true("it is hidden", lambda: self.record()["os_hidden"])

    def delete_a_selection(self):
        self.page.key("/")
        self.page.fill("Search", "old")
        self.me.sees("30 of 30 images", PATIENCE)
        names = self.page.js("[...document.querySelectorAll('.list th a')].map((a) => a.title)")
        self.press(f"Select {names[-1]}", " ")
        for name in names[-2:-16:-1]:  # upwards, where the bars that stay at the top could cover the focus
            self.reach(f"Select {name}", back=True)
        self.page.key(" ")
        self.me.picture("keyboard-selection")
        self.opens("Delete…", back=True)
        self.closes("Delete")
        self.comes_true("two selected images are deleted", lambda: len(self.shop.images()) == 28)

    def create_a_credential(self):
        self.press("Default / shop", back=True)
        self.me.sees("Application credentials…")
        self.opens("Application credentials…")
        self.page.fill("Name", "pipeline")
        self.page.key("Enter")
        self.comes_true("a credential is created", lambda: "CREDENTIAL_SECRET=" in self.page.text())
        self.reach("Copy login")
        self.me.picture("credential")
        self.page.key("Escape")
        self.me.has_focus("Default / shop")

    def log_out(self):
        self.page.key("Enter")
        self.press("Log out")
        self.comes_true("the user logs out", lambda: not any(map(self.shop.token_works, self.me.tokens)))
        self.me.has_focus("User")


def run(cluster, results):
    with browser.Browser() as b:
        me = Typist(b, cluster, results)
        for task in (me.log_in, me.upload, me.find_and_open, me.download, me.edit, me.share, me.hide_from_its_menu,
                     me.delete_a_selection, me.create_a_credential, me.log_out):
            task()


if __name__ == "__main__":
    if not browser.PROGRAM:
        sys.exit(lib.skip_all("test_ui_keyboard", "Chromium is not installed"))
    sys.exit(lib.run_test("test_ui_keyboard", run, hosts=1))
