"""The page takes what the command takes: an OVA, an exported folder and a compressed disk. Its forms keep nothing of the
import before. Needs Chromium and qemu-img."""
import functools
import gzip
import hashlib
import http.server
import os
import sys
import tempfile
import threading

import lib
from lib import archives, browser
from lib.ui_person import Person, image_named
from lib.ui_uploads import choose_files, finish_ova, upload_ova

LONG_ONLY = True
ODD_DISK = "x" * 100 + " <b>größe.vmdk"  # too long for a plain tar header
FORM = "JSON.stringify([...new FormData(document.querySelector('dialog form'))])"


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def write_files(folder):
    vmdk = archives.converted(folder, "vmdk", "-o", "subformat=streamOptimized")
    qcow2 = archives.converted(folder, "qcow2")
    one = (("vm.ovf", archives.ovf(ODD_DISK)), (ODD_DISK, vmdk))
    files = {**dict(one), "vm.mf": archives.manifest(*one), "wrong.mf": archives.manifest((ODD_DISK, b"other")),
             "one.ova": archives.tar(*one), "cloud.img": qcow2, "cloud.img.gz": gzip.compress(qcow2),
             "renamed.vmdk": archives.SESPARSE, "vm-ctk.vmdk": bytes(4096),
             "two.ova": archives.tar(("vm.ovf", archives.ovf("a.vmdk", "b.qcow2", disks=2)), ("a.vmdk", vmdk), ("b.qcow2", qcow2))}
    for name, data in files.items():
        with open(os.path.join(folder, name), "wb") as f:
            f.write(data)
    return {"vmdk": hashlib.md5(vmdk).hexdigest(), "qcow2": hashlib.md5(qcow2).hexdigest()}


def has_disk(me, sums, name, disk_format):
    lib.wait_at_most(lambda: (image_named(me.cluster, name) or {}).get("status") == "active", 60, 0.3)
    image = image_named(me.cluster, name) or {}
    me.results.equal(f"{name} has the {disk_format}", (image.get("disk_format"), image.get("checksum")), (disk_format, sums[disk_format]))
    return image


def check_disk(me, folder, sums):
    choose_files(me.page, f"{folder}/cloud.img.gz")
    me.page.choose("Firmware", "UEFI")
    me.page.choose("Operating system", "Ubuntu")
    me.page.press("Upload")
    image = has_disk(me, sums, "cloud", "qcow2")
    for key, value in (("hw_firmware_type", "uefi"), ("os_type", "linux"), ("os_distro", "ubuntu")):
        me.results.equal(f"the chosen {key}", image.get(key), value)


def check_ova(me, folder, sums):
    rc = me.cluster.rc("demo")
    report = upload_ova(me.cluster.host("host1")["api_url"], rc["OS_USERNAME"], rc["OS_PASSWORD"], f"{folder}/one.ova", "one")
    me.check("the page says what was set", "hw_firmware_type" in report, report)
    me.results.equal("the OVA's firmware", has_disk(me, sums, "one", "vmdk").get("hw_firmware_type"), "uefi")

    choose_files(me.page, f"{folder}/two.ova")
    me.page.choose("Firmware", "BIOS")
    me.picture("ova-form", narrow=True)
    report = finish_ova(me.page, "two")
    me.check("and which disk boots", "a.vmdk, which boots (this image)" in report, report)
    image = has_disk(me, sums, "two", "vmdk")
    me.results.equal("the user's firmware wins", image.get("hw_firmware_type"), "bios")
    me.check("the second disk has none", "hw_firmware_type" not in has_disk(me, sums, "two-disk2", "qcow2"))
    me.picture("ova-report", narrow=True)
    me.page.js(f"location.hash = '#/images/{image['id']}'")
    me.check("the image keeps the report", me.page.wait("document.querySelector('.panel .report')?.innerText.includes('Disk 2: b.qcow2')"))
    me.picture("ova-image", narrow=True)
    me.page.js("location.hash = '#/images'")
    me.page.wait("!document.querySelector('.panel')")

    for disk, name in (("b.qcow2", "named"), ("7", "lacking")):
        choose_files(me.page, f"{folder}/two.ova")
        me.page.fill("Name", name)
        me.page.choose("If there are several disks", "Only the disk that I name")
        me.page.fill("Disk", disk)
        me.page.press("Upload")
        me.page.wait("!document.querySelector('dialog')")
    has_disk(me, sums, "named", "qcow2")
    me.check("a wrong disk gets the names of the others", me.page.wait("document.querySelector('.up .note')?.innerText.includes('b.qcow2')", 30))
    me.page.press("Give up")
    me.check("only the named disk was imported", not image_named(me.cluster, "named-disk1"))


def check_folder(me, folder, sums):
    for names, text in ((["vm.ovf"], "only describes a virtual machine"), (["cloud.img", "one.ova"], "not those of one virtual machine"),
                        (["renamed.vmdk"], "a part of a VMware snapshot"), (["vm-ctk.vmdk"], "record of changed blocks")):
        choose_files(me.page, *(f"{folder}/{name}" for name in names))
        me.sees(text)
        me.page.press("Cancel")
    choose_files(me.page, *(f"{folder}/{name}" for name in (ODD_DISK, "wrong.mf", "vm.ovf")))
    me.page.press("Upload")
    me.check("a wrong manifest is refused, and the file's name stays text", me.page.wait("document.querySelector('.up .note')?.innerText.includes('<b>größe')", 30))
    me.page.press("Give up")
    me.check("nothing is left of it", lib.wait_until(lambda: not image_named(me.cluster, "vm"), 10))
    choose_files(me.page, *(f"{folder}/{name}" for name in (ODD_DISK, "vm.mf", "vm.ovf")))
    finish_ova(me.page, "folder")
    has_disk(me, sums, "folder", "vmdk")


def open_url(me):
    me.page.press("Import from URL")
    me.page.wait("!!document.querySelector('dialog [name=url]')")
    return me.page.js(FORM)


def check_url(me, server, sums):
    page = me.page
    blank = open_url(me)
    page.fill("URL", f"{server}/two.ova")
    page.fill("Name", "fetched")
    page.choose("Visibility", "Public: all projects")
    page.choose("Operating system", "Windows")
    me.picture("url-ova", narrow=True)
    page.press("Import")
    has_disk(me, sums, "fetched", "vmdk")
    has_disk(me, sums, "fetched-disk2", "qcow2")
    me.results.equal("the next form has nothing of that import", open_url(me), blank)
    page.fill("URL", f"{server}/one.ova")
    page.choose("Format", "vmdk")
    page.fill("Checksum", "0" * 64)
    page.press("Cancel")
    me.results.equal("nor of one that was canceled", open_url(me), blank)
    page.fill("URL", f"{server}/one.ova")
    page.fill("URL", f"{server}/cloud.img")
    page.fill("Name", "ubuntu")
    page.key("Enter")
    has_disk(me, sums, "ubuntu", "qcow2")


def check_disk_formats(me, folder, server, sums):
    page = me.page
    me.cluster.run_tessera("host1", "config", "set", "disk_formats", "qcow2,vmdk")
    open_url(me)
    me.check("the menu has only the formats of disk_formats",
             page.wait("[...document.querySelector('dialog [name=format]').options].map((o) => o.value).join() === ',qcow2,vmdk'"))
    page.fill("URL", f"{server}/one.ova")
    page.fill("Name", "detected")
    page.press("Import")
    has_disk(me, sums, "detected", "vmdk")
    choose_files(page, f"{folder}/two.ova")
    finish_ova(page, "without-raw")
    has_disk(me, sums, "without-raw-disk2", "qcow2")
    choose_files(page, f"{folder}/disk.raw")
    me.sees("takes no new images of that format")
    page.press("Cancel")


def run(cluster, results, folder, server):
    sums = write_files(folder)
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("admin")
        check_disk(me, folder, sums)
        check_url(me, server, sums)
        check_ova(me, folder, sums)
        check_folder(me, folder, sums)
        check_disk_formats(me, folder, server, sums)
        me.close()


def main():
    if not browser.PROGRAM:
        return lib.skip_all("test_ui_ova", "Chromium is not installed")
    with tempfile.TemporaryDirectory() as folder:
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Files, directory=folder))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        settings = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(server.server_port), "raw_strict": "yes"}
        return lib.run_test("test_ui_ova", lambda c, r: run(c, r, folder, f"http://127.0.0.1:{server.server_port}"), hosts=1, settings=settings)


if __name__ == "__main__":
    sys.exit(main())
