"""Kinds of data that users upload without declaring a format, and what must become of each on every route."""
import bz2
import collections
import gzip
import json
import lzma

import lib
from lib import archives
from lib.samples import raw_disk

# file: its name. words: what the hosts' inspection calls data that is no disk. unpacks_to: the disk in it, or None.
Kind = collections.namedtuple("Kind", "name file data is_no_disk words unpacks_to", defaults=(False, None, None))

DISK = raw_disk()
TRIMMED = DISK[:lib.MIB // 2]  # its partition reaches beyond its end
NOISE = bytes(lib.Noise("kinds", 200_000))
OVA = archives.tar(*archives.export([("disk.img", DISK)], archives.ovf("disk.img")))


def no_disk(name, file, data, words, unpacks_to=None):
    return Kind(name, file, data, True, words, unpacks_to)


KINDS = [
    Kind("disk", "disk.img", DISK),
    Kind("trimmed", "trimmed.img", TRIMMED),
    Kind("unknown", "unknown.img", bytes(512) + NOISE),
    Kind("pattern", "pattern.img", b"x" * (lib.MIB + 512)),
    no_disk("gzip", "disk.img.gz", gzip.compress(DISK, 1, mtime=0), "packed with gzip", DISK),
    no_disk("xz", "disk.img.xz", lzma.compress(DISK, preset=0), "packed with xz", DISK),
    no_disk("bzip2", "disk.img.bz2", bz2.compress(DISK, 1), "packed with bzip2", DISK),
    no_disk("lz4", "disk.img.lz4", b"\x04\x22\x4d\x18" + NOISE, "packed with lz4"),
    no_disk("tar", "disk.tar", archives.tar(("disk.img", DISK)), "a tar archive", DISK),
    no_disk("zip", "disk.zip", archives.zipped(("disk.img", DISK)), "a zip archive", DISK),
    no_disk("7z", "disk.7z", b"7z\xbc\xaf\x27\x1c" + NOISE, "a 7z archive"),
    no_disk("ova", "vm.ova", OVA, "an OVA", DISK),
    no_disk("page", "page.img", b"<!DOCTYPE html><html><body>Sign in</body></html>\n", "an HTML page"),
    no_disk("xml", "xml.img", b'<?xml version="1.0"?><Error><Code>AccessDenied</Code></Error>', "an XML document"),
    no_disk("lfs", "lfs.img", b"version https://git-lfs.example.org/spec/v1\nsize 7\n", "a pointer of Git LFS"),
    no_disk("text", "text.img", b"Not Found\n", "a text"),
    no_disk("long text", "long.img", b"The download has failed.\n" * 20_000, "a text"),
    no_disk("utf16", "utf16.img", "Access is denied.\r\n".encode("utf-16"), "a text"),
    no_disk("json", "json.img", json.dumps({"items": list(range(200_000))}).encode(), "a text"),
    no_disk("pdf", "pdf.img", b"%PDF-1.7\n" + NOISE, "a PDF document"),
    no_disk("empty", "empty.img", b"", "empty"),
]
