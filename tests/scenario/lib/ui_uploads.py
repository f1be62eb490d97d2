"""Uploads a file through the web UI."""
import hashlib
import os

import lib

SENT = "document.querySelectorAll('.strip i:is(.h0, .h1, .h2, .h3)').length"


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
