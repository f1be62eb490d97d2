"""The page leaves out the zeros of a disk at least as finely as the command, and the image still has the file's bytes. Needs Chromium."""
import hashlib
import os
import random
import re
import sys
import tarfile

import lib
from lib import browser, ui_uploads
from lib.ui_person import Person, image_named

KIB = 1024
PIECE = 32 * lib.MIB
REQUESTS = 256 * KIB  # room for the heads of the page's requests
ROUNDS = 2000 if lib.LONG else 150
# Draws pieces, and returns what is wrong with the parts that the finder names. commandBytes is the rule of pieces_data.c.
PROPERTIES = """async (seed, rounds) => {
  const { ZeroFinder, dataHeader, isZero } = await import(new URL('zeros.js', document.querySelector('script').src));
  const below = (n) => Math.floor(((seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0) / 2 ** 32) * n);
  const wrong = [];
  for (let round = 0; round < rounds; round++) {
    const size = round % 10 ? 1 + below(2 ** (1 + below(22))) : 2 ** (24 + below(2));
    const piece = new Uint8Array(size), places = [];
    const step = 2 ** (14 + below(6));
    for (let at = below(2) * below(step); at < size; at = below(2) ? at + 1 + below(2 * step) : (Math.floor(at / step) + 2) * step - below(2)) {
      places.push(at);
    }
    places.push(...(below(4) ? [] : [size - 1]));
    places.forEach((at) => (piece[at] = 1 << below(8)));
    const finder = new ZeroFinder();
    for (let at = 0, slice; at < size; at += slice) {
      finder.add(piece.subarray(at, at + (slice = 4096 * (1 + below(1024)))));
    }
    const header = dataHeader(finder.parts());
    const parts = header === 'none' ? [] : header.split(',').map((part) => part.split('-').map(Number));
    const block = Math.max(65536, Math.ceil(size / 256));
    const commandBytes = new Set(places.map((at) => Math.floor(at / block))).size * block;
    const from = below(size), to = Math.min(size, from + below(2 * step));
    const facts = {
      'all data is in the parts': places.every((at) => parts.some(([first, last]) => first <= at && at <= last)),
      'they are in order and inside the piece': parts.every(([first, last], n) => first <= last && last < size && first > (parts[n - 1]?.[1] ?? -1)),
      'the header is short': header.length < 2400,
      'the command would send no less': parts.reduce((sum, [first, last]) => sum + last + 1 - first, 0) <= commandBytes + (size % block),
      'isZero is right at any offset': isZero(piece.subarray(from, to)) === !places.some((at) => from <= at && at < to),
    };
    wrong.push(...Object.keys(facts).filter((fact) => !facts[fact]).map((fact) => `round ${round}: ${fact}`));
  }
  return wrong;
}"""
# As a host of the first release does, the page's host refuses each piece that names its parts.
SPOIL_PARTS = """((set) => (XMLHttpRequest.prototype.setRequestHeader = function (name, value) {
  set.call(this, name, name === 'X-Tessera-Data' ? 'unknown' : value); }))(XMLHttpRequest.prototype.setRequestHeader)"""


def received(cluster):
    """The bytes that the host has got from all clients."""
    with lib.Client(cluster, "host1") as client:
        return int(re.search(r"^tessera_client_bytes_in_total (\d+)", client.call("GET", "/metrics").data.decode(), re.M)[1])


def write_disk(path, size, extents):
    """Returns its MD5."""
    with open(path, "wb") as f:
        for at, length in extents:
            f.seek(at)
            f.write(random.Random(at).randbytes(length))
        f.truncate(size)
    with open(path, "rb") as f:
        return hashlib.file_digest(f, "md5").hexdigest()


def by_page(me, path, name):
    before = received(me.cluster)
    ui_uploads.choose_files(me.page, path)
    me.page.fill("Name", name)
    me.click("Upload", "dialog footer")
    me.sees(f"{name} is ready", 200)
    return received(me.cluster) - before


def by_command(cluster, path):
    """Over the local socket it does not compress."""
    before = received(cluster)
    cluster.run_tessera("host1", "image", "upload", path, "--name", "again", timeout=200).check_returncode()
    return received(cluster) - before


def disks(me, cluster):
    size = 3 * PIECE + 12345
    layouts = {"mostly-empty": [(0, 4 * lib.MIB), (PIECE - 5, 10), (size - 1, 1)],
               "striped": [(at, 128 * KIB) for at in range(0, PIECE, 256 * KIB)],
               "scattered": [(at + 777, 3 * KIB) for at in range(0, 3 * PIECE, 400 * KIB)]}
    for name, extents in layouts.items():
        path = os.path.join(cluster.dir, "disk.raw")
        checksum = write_disk(path, size, extents)
        page, command, data = by_page(me, path, name), by_command(cluster, path), sum(length for _, length in extents)
        me.results.note(f"{name}: {size / lib.MIB:.0f} MiB with {data / lib.MIB:.1f} MiB of data: the page sends {page / lib.MIB:.1f} MiB, and the command {command / lib.MIB:.1f}")
        me.results.check(f"{name}: the page sends no more than the command", data <= page <= command + REQUESTS, f"{page} and {command}")
        me.results.equal(f"{name}: the image has the file", image_named(cluster, name)["checksum"], checksum)


def archive(me, cluster):
    path = os.path.join(cluster.dir, "disk.raw")
    checksum = write_disk(path, PIECE + lib.MIB, [(0, lib.MIB)])
    with tarfile.open(path + ".tar", "w") as tar:
        tar.add(path, "disk.raw")
    sent = by_page(me, path + ".tar", "packed")
    me.results.check("the zeros of an archive are left out too", lib.MIB <= sent < 2 * lib.MIB, str(sent))
    me.results.equal("and its disk arrives", image_named(cluster, "packed")["checksum"], checksum)


def refused_parts(me, cluster):
    path = os.path.join(cluster.dir, "disk.raw")
    checksum = write_disk(path, lib.MIB, [(0, KIB)])
    me.page.js(SPOIL_PARTS)
    by_page(me, path, "whole")
    me.results.equal("a piece whose parts are refused goes whole", image_named(cluster, "whole")["checksum"], checksum)
    me.page.complaints.clear()


def run(cluster, results):
    seed = lib.seed_from_environment()
    print(f"SEED={seed}")
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("admin")
        for first in range(0, ROUNDS, 50):
            results.equal(f"the finder is right for the random pieces from {first} on", me.page.js(f"({PROPERTIES})({(seed + first) % 2 ** 32}, 50)"), [])
        for step in (disks, archive, refused_parts):
            step(me, cluster)
        me.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_zeros", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_zeros", "Chromium is not installed"))
