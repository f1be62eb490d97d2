"""The two cases in which an image does not have the bytes that the user gave: the VMDK of an export is rewritten for Nova and Cinder, and
`image upload --convert` converts a disk. test_consumers.py lets these services judge the results."""
import gzip
import hashlib
import http.server
import os
import pathlib
import shutil
import threading

import lib
from lib import archives, producers
from lib.archives import export, tar, vsphere
from lib.samples import converted, raw_disk
from lib.upload_routes import Routes, Vendor

NAME = "vm-1.vmdk"
VMDK = producers.vsphere(raw_disk())
REWRITTEN = producers.with_complete_header(VMDK)
SIGNED = {"img_signature": "c2lnbmF0dXJl"}


class CountingVendor(Vendor):
    downloads = 0

    def do_GET(self):
        CountingVendor.downloads += 1
        super().do_GET()


def files_of(vmdk):
    return export([(NAME, vmdk)], vsphere([NAME]))


OVA = tar(*files_of(VMDK))


def has(results, what, outcome, data, note):
    """@note: words of the image's notes, or None if they must name no change."""
    image, said = outcome
    results.equal(f"{what}: the hash is that of the expected bytes", image["os_hash_value"] if image else said, hashlib.sha512(data).hexdigest())
    notes = (image or {}).get("tessera_import_notes", "")
    results.check(f"{what}: the notes say what was changed", note in notes if note else "Changed" not in notes, notes)


def refused(results, what, outcome, words):
    results.check(f"{what} is refused", outcome[0] is None and words in outcome[1], outcome)


def all_routes(routes, archive, checksum=None):
    """{route: its outcome}. The checksum is that of the archive, unless another one is given."""
    checksum = checksum or hashlib.sha256(archive).hexdigest()
    return {**{route.__name__: route(archive, None, "--unpack", "--sha256", checksum) for route in (routes.file, routes.pipe)},
            **{route.__name__: route(archive, "raw", unpack=True, detect_format=True, checksum=checksum) for route in (routes.staged, routes.url)}}


def check_rewritten(results, routes):
    umlaut, packed = producers.virtualbox(raw_disk(), "büro"), gzip.compress(VMDK, 1)
    in_chunks = export(archives.chunks(NAME, packed, 100_000), vsphere([(NAME, {"compression": "gzip", "chunkSize": 100_000})]))
    for name, archive, wanted, note in (
            ("an OVA", OVA, REWRITTEN, "footer"),
            ("compressed chunks in a zip without sizes", archives.zipped(*in_chunks, out=archives.Pipe), REWRITTEN, "footer"),
            ("an umlaut", gzip.compress(tar(*files_of(umlaut)), 1), producers.with_complete_header(umlaut).replace("büro".encode(), b"b__ro", 1), "ASCII"),
            ("a VMDK that needs no change", tar(*files_of(REWRITTEN)), REWRITTEN, None)):
        for route, outcome in all_routes(routes, archive).items():
            has(results, f"{name}, {route}", outcome, wanted, note)
            results.check(f"{name}, {route}: no warning", outcome[0] and "tessera_unbootable" not in outcome[0] and "may not boot" not in outcome[1], outcome)
    folder = pathlib.Path(routes.path + ".export")
    folder.mkdir()
    for name, data in export([(NAME, VMDK), ("vm-2.vmdk", umlaut)], vsphere([NAME, "vm-2.vmdk"])):
        (folder / name).write_bytes(data)
    _, out, said = routes.tessera("image", "upload", str(folder))
    first, second = (routes.stored(image, said) for image in out.split())
    has(results, "a folder", first, REWRITTEN, "footer")
    results.check("its second disk is rewritten too", "footer" in second[0]["tessera_import_notes"], second)
    results.check("the command says it", "changed: the VMDK's header" in said, said)


def check_original_is_verified(results, routes):
    files = files_of(VMDK)
    for name, archive, checksum, words in (("a manifest of the rewritten bytes", tar(*files_of(REWRITTEN)[:2], files[2]), None, "is damaged"),
                                           ("a VMDK without its footer", tar(*files_of(VMDK[:-1536])), None, "no footer"),
                                           ("a wrong checksum", OVA, "0" * 64, "")):
        for route, outcome in all_routes(routes, archive, checksum).items():
            refused(results, f"{name}, {route},", outcome, words)


def check_unchanged(results, routes):
    outcomes = {"a plain file": routes.file(VMDK, None), "a plain pipe": routes.pipe(VMDK, None, "--strict"), "a stock client": routes.put(VMDK, "vmdk"),
                "a compressed VMDK": routes.file(gzip.compress(VMDK, 1), None, "--unpack"),
                "a signed OVA": routes.file(OVA, None, "--unpack", "--property", f"img_signature={SIGNED['img_signature']}"),
                "a signed import": routes.url(OVA, "vmdk", SIGNED, unpack=True)}
    for name, outcome in outcomes.items():
        has(results, name, outcome, VMDK, None)
        results.check(f"{name}: the image names the remedy", "--convert" in (outcome[0] or {}).get("tessera_unbootable", ""), outcome)
    results.check("signed data has a remedy of its own", "sign the result" in outcomes["a signed OVA"][1], outcomes["a signed OVA"][1])
    results.check("image show explains it", "may not boot: the VMDK" in routes.tessera("image", "show", outcomes["a stock client"][0]["id"])[1])
    Vendor.files["disk.vmdk"] = VMDK
    code, _, said = routes.tessera("image", "upload", f"{routes.web}/disk.vmdk", "--strict")
    results.check("a URL gets the warning too", code == 0 and "warning: the image may not boot" in said, said)
    image = routes.put(VMDK, "raw")[0]["id"]
    said = routes.tessera("image", "set-format", image)[2]
    results.check("and so does a corrected format", routes.client.show(image).json().get("tessera_unbootable", "no mark") in said, said)
    copied = routes.file(raw_disk(), None, "--property", "tessera_unbootable=of the image from which the server booted")[0]
    results.check("a snapshot does not keep the mark", "tessera_unbootable" not in copied, copied)


def check_room(cluster, results, routes):
    CountingVendor.downloads = 0
    routes.url(OVA, "vmdk", unpack=True)
    results.equal("a URL is downloaded once", CountingVendor.downloads, 1)
    scratch = next(pathlib.Path(cluster.dir).rglob("convert"))
    results.equal("the host keeps no temporary file", os.listdir(scratch), [])
    scratch.rmdir()
    scratch.touch()
    has(results, "a host that can make no temporary file", routes.url(OVA, "vmdk", unpack=True), REWRITTEN, "footer")
    results.equal("downloads the URL twice", CountingVendor.downloads, 3)
    scratch.unlink()
    usual, routes.environment = routes.environment, {**routes.environment, "TMPDIR": str(scratch)}
    has(results, "a file needs no TMPDIR", routes.file(OVA, None, "--unpack"), REWRITTEN, "footer")
    refused(results, "a pipe without a TMPDIR", routes.pipe(OVA, None, "--unpack"), "Set TMPDIR")
    refused(results, "a conversion without a TMPDIR", routes.file(VMDK, None, "--convert", "raw"), "Set TMPDIR")
    routes.environment = {**usual, "PATH": str(scratch)}
    refused(results, "a conversion without qemu-img", routes.file(VMDK, None, "--convert", "raw"), "qemu-utils")
    routes.environment = usual


def check_convert(cluster, results, routes):
    raw, qcow2, vhd = raw_disk(), converted(cluster.dir, "qcow2", "-c"), converted(cluster.dir, "vpc", "-o", "subformat=fixed,force_size=on")
    for route in (routes.file, routes.pipe):
        has(results, f"a VHD, {route.__name__}", route(vhd, None, "--convert", "raw", "--sha256", hashlib.sha256(vhd).hexdigest()), raw, "from vhd to raw")
        refused(results, f"a wrong checksum, {route.__name__},", route(vhd, None, "--convert", "raw", "--sha256", hashlib.sha256(raw).hexdigest()), "")
        outcome = route(OVA, None, "--unpack", "--convert", "raw")
        has(results, f"an OVA, {route.__name__}", outcome, raw, "from vmdk to raw")
        results.equal("it keeps its devices", (outcome[0] or {}).get("hw_firmware_type"), "uefi")
    image, said = routes.file(raw, None, "--convert", "qcow2")
    results.equal("a raw disk becomes a qcow2", image and (image["disk_format"], image["virtual_size"]) or said, ("qcow2", len(raw)))
    has(results, "a qcow2 stays compressed", routes.file(qcow2, None, "--convert", "qcow2"), qcow2, None)
    has(results, "an ISO image stays one", routes.file(archives.iso(30), None, "--convert", "qcow2"), archives.iso(30), None)
    backed = producers.replaced(producers.replaced(qcow2, 8, (4000).to_bytes(8, "big") + (8).to_bytes(4, "big")), 4000, b"disk.raw")
    for name, data, options, words in (("a backing file", backed, (), "has a backing file"), ("a disk without its end", qcow2[:-150_000], (), "end is missing"),
                                       ("an OVA that is not unpacked", OVA, (), "--unpack"), ("a wrong format", qcow2, ("--disk-format", "raw"), "it is qcow2"),
                                       ("signed data", vhd, ("--property", "img_signature=c2ln"), "break the signature"),
                                       ("a container", vhd, ("--container-format", "ovf"), "bare")):
        refused(results, f"--convert with {name}", routes.file(data, None, "--convert", "raw", *options), words)
    refused(results, "another target", routes.file(vhd, None, "--convert", "vmdk"), "qcow2 or raw")
    code, _, said = routes.tessera("image", "upload", f"{routes.web}/disk.vmdk", "--convert", "raw")
    results.check("a URL is not converted", code == 2 and "import_convert" in said, said)


def check_whole_disk(cluster, results, routes):
    cluster.tessera("host1", "config", "set", "import_convert", "raw")
    for creator, kind in ((b"wa\0\0", "fixed"), (b"vbox", "dynamic"), (b"win ", "dynamic")):
        vhd = producers.vhd_of(cluster.dir, creator, kind)
        has(results, f"a VHD of {creator}", routes.file(vhd, None, "--convert", "raw"), raw_disk(), "from vhd to raw")
        has(results, f"a VHD of {creator} that a host converts", routes.staged(vhd, "vhd"), raw_disk(), None)
    by_geometry = pathlib.Path(cluster.dir, "programs", "qemu-img")
    by_geometry.parent.mkdir()
    by_geometry.write_text(f'#!/bin/bash\nexec {shutil.which("qemu-img")} "${{@/current_size/chs}}"\n')
    by_geometry.chmod(0o755)
    routes.environment = {**routes.environment, "PATH": str(by_geometry.parent)}
    for target in ("raw", "qcow2"):
        refused(results, f"a {target} result without the disk's end", routes.file(vhd, None, "--convert", target), "its end would be lost")


def body(cluster, results):
    with lib.Client(cluster, "host1") as client:
        routes = Routes(cluster, client)
        for check in (check_rewritten, check_original_is_verified, check_unchanged):
            check(results, routes)
        check_room(cluster, results, routes)
        check_convert(cluster, results, routes)
        check_whole_disk(cluster, results, routes)


if __name__ == "__main__":
    SERVER = http.server.ThreadingHTTPServer(("127.0.0.1", 0), CountingVendor)
    SERVER.handle_error = lambda *_: None  # a host hangs up when it refuses the data
    threading.Thread(target=SERVER.serve_forever, daemon=True).start()
    SETTINGS = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(SERVER.server_address[1])}
    raise SystemExit(lib.run_test("changed_disks", body, hosts=2, settings=SETTINGS))
