"""Uploads a file through the web UI."""
import hashlib
import json
import os
import pathlib
import subprocess
import threading

import lib
from lib import browser

SENT = "document.querySelectorAll('.strip i:is(.h0, .h1, .h2, .h3)').length"
# Adds the bytes of all bodies that the page sends to localStorage.sent.
COUNT = """(() => { const send = XMLHttpRequest.prototype.send; XMLHttpRequest.prototype.send = function (body) {
  let last = 0;
  this.upload.addEventListener('progress', (e) => { localStorage.sent = Number(localStorage.sent ?? 0) + e.loaded - last; last = e.loaded; });
  return send.call(this, body); }; })()"""


def reload(page):
    """As a person would: the browser asks, and the person confirms."""
    thread = threading.Thread(target=lambda: page.call("Page.reload"))
    thread.start()
    asked = lib.wait_until(lambda: page.asked, 10)
    if asked:
        page.call("Page.handleJavaScriptDialog", accept=True)
    thread.join()
    return asked


def write_file(path, size):
    """Random enough that nothing is stored once for several pieces; its MD5."""
    digest, block = hashlib.md5(), os.urandom(lib.MIB)
    with open(path, "wb") as f:
        for n in range(0, size, lib.MIB):
            data = (n.to_bytes(8, "little") + block[8:])[:size - n]
            digest.update(data)
            f.write(data)
    return digest.hexdigest()


def upload(page, path, name):
    page.js("document.activeElement.blur()")
    page.key("u")
    page.wait("!!document.querySelector('dialog input[type=file]')")
    page.choose_file("dialog input[type=file]", path)
    page.wait(f"document.querySelector('dialog [name=name]')?.value === '{name}'")
    page.tab_to("Upload")
    page.key("Enter")


def choose_files(page, *paths):
    """Opens the dialog, and waits until it has taken or refused the files."""
    page.js("document.activeElement.blur()")
    page.key("u")
    page.wait("!!document.querySelector('dialog input[type=file]')")
    page.choose_file("dialog input[type=file]", *paths)
    page.wait("!!document.querySelector('dialog [name=name], dialog .note.er')")


def finish_ova(page, name, seconds=120):
    """Sends what the dialog has. Returns what the page then says of the import, and raises if that has failed."""
    page.fill("Name", name)
    page.press("Upload")
    done, failed = (json.dumps(f'[aria-label="{kind} of {name}"] {part}') for kind, part in (("Import", ".report"), ("Upload", ".note.er")))
    page.wait(f"!!document.querySelector({done} + ',' + {failed})", seconds)
    report = page.js(f"document.querySelector({done})?.innerText")
    if not report:
        raise browser.BrowserFailure(f"the page has not imported {name}: {page.text()[:1000]}")
    return report


def upload_ova(url, user, password, path, name, project=None, seconds=300):
    """Uploads an OVA through the page at @url, in a Chromium of its own. A user with several projects names one.
    Returns the page's report of what was set and dropped, when the image of the boot disk is active."""
    with browser.Browser() as b:
        page = b.page(url.rstrip("/") + "/ui/")
        page.wait("!!document.querySelector('input[name=user]')", 60)
        page.fill("User", user)
        page.fill("Password", password)
        page.key("Enter")
        page.wait("/Choose a project|Upload image/.test(document.body.innerText)", 60)
        if "Choose a project" in page.text():
            page.press(project)
        page.sees("Upload image", 60)
        choose_files(page, path)
        report = finish_ova(page, name, seconds)
        page.wait("!document.querySelector('.up')", seconds)  # the other disks
        return report


def file_with(me, name, data):
    path = pathlib.Path(me.cluster.dir, name)
    path.write_bytes(data)
    return str(path)


def overlay(folder):
    """A qcow2 with a backing file, which the hosts refuse as soon as they see its first piece."""
    path = pathlib.Path(folder, "overlay")
    options = ["-q", "-f", "qcow2", "-u", "-b", "base.qcow2", "-F", "qcow2"]
    subprocess.run(["qemu-img", "create", *options, path, "1M"], check=True)
    return path.read_bytes()


def upload_card(name):
    return f".up[aria-label=\"Upload of {name}\"]"


def start_over(me, name, path):
    """Gives another file to a refused upload, in whichever way its card offers, so that this fits each release."""
    card = upload_card(name)
    if me.page.js(f"!!document.querySelector('{card} input[type=file]')"):
        me.page.choose_file(f"{card} input[type=file]", path)
        return
    me.does("Start over", card, 10)
    me.need("!!document.querySelector('dialog input[type=file]')")
    me.page.choose_file("dialog input[type=file]", path)
    me.answer("Upload")
