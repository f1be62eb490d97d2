"""The command stores nothing that it knows cannot boot: each kind of data, as a file, a pipe, an archive and a URL."""
import gzip
import hashlib
import http.server
import os
import pathlib
import subprocess
import sys

import lib
from lib import machines, producers
from lib.data_kinds import DISK, KINDS, TRIMMED
from lib.file_server import serve
from lib.samples import converted
from lib.upload_command import TESSERA

SIGNED = ("--property", "img_signature=c2lnbmVk")


class Vendor(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        data = next(kind.data for kind in KINDS if self.path == f"/{kind.file}")
        self.send_response(200)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


class User:
    """Runs uploads, and judges each by its exit code and by all that it has left."""

    def __init__(self, site, results, **settings):
        self.host, self.results, self.dir = site.cluster(1, **settings)[0], results, pathlib.Path(site.dir)

    def file(self, name, data):
        (self.dir / name).write_bytes(data)
        return self.dir / name

    def upload(self, source, options):
        """@source: a path or URL, bytes for a pipe, or an open file for standard input."""
        named = isinstance(source, (str, pathlib.Path))
        feed = {"input": source} if isinstance(source, bytes) else {"stdin": subprocess.DEVNULL if named else source}
        done = subprocess.run([TESSERA, "--socket", self.host.socket, "image", "upload", source if named else "-",
                               "--name", "x", *options], capture_output=True, timeout=120, check=False, **feed)
        images = self.host.call("GET", "/v2/images").json()["images"]
        for image in images:
            self.host.call("DELETE", f"/v2/images/{image['id']}")
        return done.returncode, [image["os_hash_value"] for image in images], done.stderr.decode()

    def stores(self, what, data, source, *options):
        code, left, said = self.upload(source, options)
        self.results.check(f"{what} is stored", (code, left) == (0, [hashlib.sha512(data).hexdigest()]), (code, said))

    def refuses(self, what, words, source, *options, code=3):
        got, left, said = self.upload(source, options)
        self.results.check(f"{what} is refused, and leaves nothing", (got, left) == (code, []), (got, left, said))
        self.results.check("with the reason", all(word in said for word in words), said)


def files_and_pipes(site, results):
    user = User(site, results)
    for kind in KINDS:
        for route, source in (("file", user.file(kind.file, kind.data)), ("pipe", kind.data)):
            what = f"{kind.name} as a {route}"
            if kind.is_no_disk:
                user.refuses(what, [kind.words, "--disk-format", "--unpack" if kind.unpacks_to else ""], source)
                user.stores(f"{what}, declared raw,", kind.data, source, "--disk-format", "raw")
            elif (kind.data, route) == (TRIMMED, "pipe"):
                user.refuses(what, ["is missing"], source)
            else:
                user.stores(what, kind.data, source)
            if kind.unpacks_to:
                user.stores(f"the disk in {what}", kind.unpacks_to, source, "--unpack")


def archives(site, results):
    user = User(site, results)
    for kind in KINDS:
        what, packed = f"{kind.name} inside gzip", gzip.compress(kind.data, 1)
        if not kind.is_no_disk:
            user.stores(what, kind.data, packed, "--unpack")
        elif kind.name in ("tar", "zip", "ova"):
            user.stores(f"the disk in {what}", kind.unpacks_to, packed, "--unpack")
        else:
            user.refuses(what, [], user.file("data.gz", packed), "--unpack")


def urls(site, results):
    port = serve(Vendor)
    user = User(site, results, import_addresses_allowed="127.0.0.1/32", import_ports=port)
    for kind in KINDS:
        what, url = f"{kind.name} at a URL", f"http://127.0.0.1:{port}/{kind.file}"
        vendor = ("--sha256", hashlib.sha256(kind.data).hexdigest())
        if not kind.is_no_disk or kind.name == "pdf":  # which is neither a server's message nor packed
            user.stores(what, kind.data, url)
            continue
        user.refuses(what, ["--unpack" if kind.unpacks_to else ""], url, code=1)
        if kind.unpacks_to:
            user.refuses(f"{what}, with its checksum,", ["--unpack"], url, *vendor, code=1)
            user.stores(f"the disk in {what}", kind.unpacks_to, url, "--unpack")
            user.stores(f"{what}, declared raw,", kind.data, url, "--disk-format", "raw")
        elif kind.name in ("page", "text"):
            user.stores(f"{what}, with its checksum,", kind.data, url, *vendor)


def wanted_bytes(site, results):
    user, packed = User(site, results), gzip.compress(DISK, 1)
    path = user.file("initrd.gz", packed)
    user.refuses("a packed ramdisk", ["ari"], path)
    for options in (("--disk-format", "ari"), ("--container-format", "compressed"), SIGNED):
        for source in (path, packed):
            user.stores(f"packed data with {options[1]}", packed, source, *options)


def cut_pipes(site, results):
    user = User(site, results, allow_cut_off="yes")
    large = producers.replaced(DISK, 458, (80 * 2048).to_bytes(4, "little")).ljust(20 * lib.MIB, b"\0")
    for options in ((), ("--disk-format", "raw"), ("--container-format", "ovf"), ("--unpack",), ("--convert", "qcow2")):
        for data in (TRIMMED, large):
            user.refuses(f"a cut pipe of {len(data)} bytes with {options}", ["is missing"], data, *options)
    qcow2 = converted(site.dir, "qcow2")
    user.refuses("a cut qcow2 in a pipe", ["is missing"], qcow2[:len(qcow2) // 2])
    for data in (TRIMMED, large):
        user.stores("a trimmed disk with its checksum", data, data, "--sha256", hashlib.sha256(data).hexdigest())
    with open(user.file("trimmed.img", TRIMMED), "rb") as file:
        user.stores("a trimmed file as standard input", TRIMMED, file)
    vhd = converted(site.dir, "vpc", "-o", "subformat=fixed,force_size=on")
    vhd = producers.replaced(vhd, 458, (4096).to_bytes(4, "little"))
    user.stores("a trimmed disk that a VHD's footer ends", vhd, vhd)
    for container in ("ovf", "ova"):  # the hosts do not inspect these
        declared = ("--disk-format", "vhd", "--container-format", container)
        user.refuses(f"a cut fixed VHD in {container}", ["is missing"], vhd[:len(vhd) // 2], *declared)
        user.stores("the whole one", vhd, vhd, *declared)
    whole = user.dir / "whole.qcow2"
    subprocess.run(["qemu-img", "convert", "-f", "raw", "-O", "qcow2", user.dir / "trimmed.img", whole], check=True)
    user.stores("a trimmed disk, converted from a whole qcow2,", TRIMMED, whole.read_bytes(), "--convert", "raw")


if __name__ == "__main__":
    os.environ.setdefault("no_proxy", "127.0.0.1")
    STORIES = (files_and_pipes, archives, urls, wanted_bytes, cut_pipes)
    raise SystemExit(machines.run("no_disks", *(s for s in STORIES if s.__name__ in sys.argv[1:] or not sys.argv[1:])))
