"""The same data gets the same verdict on every route; packed files give the same disk to the command and to imports; and imports
verify the vendor's checksum."""
import bz2
import gzip
import hashlib
import http.server
import io
import json
import lzma
import os
import re
import struct
import subprocess
import tarfile
import threading
import zipfile

import lib
from lib.migration import clouds, migrate
from lib.samples import converted, raw_disk
from lib.upload_routes import Routes, Vendor

OVF = b"""<?xml version="1.0"?><Envelope><!-- <Firmware type="BIOS"/> --><VirtualHardwareSection>
<Item><rasd:InstanceID>3</rasd:InstanceID><rasd:ResourceType>5</rasd:ResourceType></Item>
<Item><rasd:InstanceID>4</rasd:InstanceID><rasd:ResourceType>6</rasd:ResourceType></Item>
<Item><rasd:InstanceID>5</rasd:InstanceID><rasd:Parent>3</rasd:Parent><rasd:ResourceType>15</rasd:ResourceType></Item>
<Item><rasd:InstanceID>6</rasd:InstanceID><rasd:Parent>4</rasd:Parent><rasd:ResourceType>17</rasd:ResourceType></Item>
<vmw:Config ovf:required="false" vmw:key="firmware" vmw:value="efi"/></VirtualHardwareSection></Envelope>"""


def verdict(image, said):
    """(accepted, what the data is instead, missing bytes)"""
    if image is None:
        missing = re.search(r"at least (\d+) bytes are missing", said)
        return False, None, int(missing[1]) if missing else said
    return True, image.get("tessera_data_is"), int(image.get("tessera_missing_bytes", 0))


def kinds(folder):
    """name: (data, disk_format, verdict)"""
    good, raw, qcow2 = (True, None, 0), raw_disk(), converted(folder, "qcow2")
    found = {"raw": (raw, "raw", good),
             "raw without its empty end": (raw[:-4096], "raw", (True, None, 4096)),
             "an error text": (b"Not Found\n", "raw", (True, "a text", 0)),
             "gzip": (gzip.compress(raw, 1), "raw", (True, "packed with gzip", 0)),
             "qcow2 as raw": (qcow2, "raw", (True, "qcow2", 0)),
             "cut qcow2 as raw": (qcow2[:-150_000], "raw", (False, None, 150_000)),
             "preallocated qcow2": (converted(folder, "qcow2", "-o", "preallocation=metadata"), "qcow2", good),
             "compressed qcow2": (converted(folder, "qcow2", "-c"), "qcow2", good)}
    for name, data in (("qcow2", qcow2), ("vmdk", converted(folder, "vmdk")), ("vhd", converted(folder, "vpc")), ("vdi", converted(folder, "vdi"))):
        found[name] = (data, name, good)
        found[f"cut {name}"] = (data[:-150_000], name, (False, None, 150_000))
    return found


def check_routes(results, routes, samples):
    for name, (data, disk_format, wanted) in samples.items():
        got = {route.__name__: route(data, disk_format)
               for route in (routes.file, routes.pipe, routes.put, routes.pieces, routes.url, routes.location, routes.staged)}
        if wanted[0] and wanted[2]:
            image, said = got["pipe"]
            results.check(f"{name} is refused from a pipe", image is None and "is missing" in said, said)
        if wanted[2]:  # with which the command leaves the verdict on a pipe to the host
            got["pipe"] = routes.pipe(data, disk_format, "--sha256", hashlib.sha256(data).hexdigest())
        for route in ("url", "location") if wanted[1] == "a text" else ():
            image, said = got.pop(route)
            results.check(f"{name} is no image at a {route}", image is None and "has sent a text" in said, said)
        results.equal(f"{name}: one verdict", {k: verdict(*v) for k, v in got.items()}, dict.fromkeys(got, wanted))
        flawed = wanted != (True, None, 0) or disk_format == "vhd"  # which Nova refuses
        results.equal(f"{name}: the command speaks of flaws only", [bool(got[k][1]) for k in ("file", "pipe")], [flawed] * 2)
    results.equal("an empty upload is marked", verdict(*routes.put(b"", "raw")), (True, "empty", 0))
    results.equal("an empty reply fails an import", routes.url(b"", "raw"), (None, "There is no data at the location."))
    failed = routes.new("raw")
    routes.imported(failed, "import", {"method": {"name": "web-download", "uri": f"{routes.web}/none"}})
    results.check("image show says why an import failed", "status 404" in routes.tessera("image", "show", failed)[1])
    before = len(routes.client.list("limit=1000"))
    for name in ("an error text", "raw without its empty end", "qcow2 as raw"):
        got = [route(samples[name][0], "raw", "--strict") for route in (routes.file, routes.pipe)]
        results.check(f"--strict refuses {name}", all(image is None and "To fix it" in said for image, said in got), got)
    results.equal("and leaves no image", len(routes.client.list("limit=1000")), before)
    results.check("but takes a disk", routes.pipe(raw_disk(), "raw", "--strict")[0])


def check_stored(cluster, results, routes, samples):
    """Images that were stored while the setting allowed them: inspected again, marked again, and migrated."""
    vhdx = converted(cluster.dir, "vhdx", "-o", "block_size=1M")
    samples = {**samples, "vhdx": (vhdx, "vhdx", (True, None, 0)), "cut vhdx": (vhdx[:-150_000], "vhdx", (False, None, 150_000))}
    for image in routes.client.list("limit=1000"):
        routes.client.delete(image["id"])
    cluster.configure(routes.client.name, allow_cut_off="yes")
    images = {name: routes.put(data, disk_format)[0] for name, (data, disk_format, _) in samples.items()}
    results.equal("allow_cut_off marks them", {name: verdict(image, "")[2] for name, image in images.items()},
                  {name: wanted[2] for name, (_, _, wanted) in samples.items()})
    cluster.configure(routes.client.name, allow_cut_off="no")
    wanted, got = {name: sample[2] for name, sample in samples.items()}, {}
    for name, image in images.items():
        found = routes.client.call("GET", f"/v1/images/{image['id']}/inspect").json()
        got[name] = (found["ok"], found["data_is"] if found["ok"] else None, found["missing_bytes"])
    results.equal("stored images get the same verdicts", got, wanted)
    cut = images["cut qcow2"]["id"]
    routes.client.patch(cut, [{"op": "remove", "path": "/tessera_missing_bytes"}])  # as an older version stored it
    routes.tessera("image", "inspect", "--all", "--mark")
    results.equal("inspect --mark marks it", routes.client.show(cut).json().get("tessera_missing_bytes"), "150000")
    results.check("image show and image list report it", "its end is missing" in routes.tessera("image", "show", cut)[1] and
                  cut in routes.tessera("image", "list", "--wrong-format")[1])
    routes.client.patch(images["an error text"]["id"], [{"op": "remove", "path": "/tessera_data_is"}])  # as Glance has it
    with lib.Cluster(hosts=2) as new, lib.Client(new, new.names()[0]) as there:
        config = clouds(new.dir, old=routes.environment)
        plan = migrate(new, config, "--plan")[1]
        results.check("the plan of a migration names those that are cut off", cut in plan and "150000 bytes are missing" in plan, plan)
        migrate(new, config)
        migrate(new, config)  # the marks are no difference that a second run removes
        moved = {image["id"]: verdict(image, "") for image in there.list("limit=1000&visibility=all&status=active")}
    results.equal("a migration gives the same verdicts", {name: moved.get(image["id"]) for name, image in images.items()},
                  {name: v if v[0] else None for name, v in wanted.items()})


def tar(*files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, data in files:
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return out.getvalue()


def zipped(*files, method=zipfile.ZIP_DEFLATED):
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", method) as archive:
        for name, data in files:
            archive.writestr(name, data)
    return out.getvalue()


def flipped(data):
    return data[:9000] + bytes([data[9000] ^ 1]) + data[9001:]


def check_unpacking(results, routes, folder):
    raw = raw_disk()
    gz, readme = gzip.compress(raw, 1), ("README", b"read me")
    with open(os.path.join(folder, "sparse"), "wb") as f:
        f.write(raw[:400_000])
        f.truncate(len(raw))
    zstd = subprocess.run(["zstd", "-qc"], input=raw, capture_output=True, check=True).stdout
    good = {"nothing": raw, "xz": lzma.compress(raw, preset=0), "bzip2": bz2.compress(raw[:999], 1) + bz2.compress(raw[999:], 1),
            "pzstd": b"\x50\x2a\x4d\x18\4\0\0\0" + struct.pack("<I", len(zstd)) + zstd, "signed gzip": gz + bytes(8) + b"{signature}",
            "zip": zipped(readme, ("dir/", b""), ("dir/\u00fc.img", raw), ("__MACOSX/._\u00fc.img", b"x")),
            "sparse tar.gz": subprocess.run(["tar", "-cSz", "sparse"], cwd=folder, capture_output=True, check=True).stdout,
            "OVA": tar(("vm.ovf", OVF), ("disk.img.gz", gz), ("vm.mf", b"SHA1"))}
    for name, data in good.items():
        got = [routes.file(data, None, "--unpack"), routes.pipe(data, None, "--unpack"), routes.url(data, "raw", unpack=True),
               routes.staged(data, "raw", unpack=True)]
        results.equal(f"unpacked: {name}", [(i["checksum"], i.get("hw_firmware_type"), i.get("hw_disk_bus")) if i else said for i, said in got],
                      [(hashlib.md5(raw).hexdigest(), *(("uefi", "sata") if name == "OVA" else (None, None)))] * len(got))
    results.equal("the user's own properties stay", routes.url(good["OVA"], "raw", {"hw_disk_bus": "virtio"}, unpack=True)[0]["hw_disk_bus"], "virtio")
    one = tar(("a.raw", raw))
    bad = (("more than one disk", tar(("a.raw", raw), ("b", raw))), ("no disk", zipped(readme)), ("is truncated", one[:500_000]),
           ("is truncated", good["zip"][:100_000]), ("is truncated", gzip.compress(one, 1)[:-4]),
           ("is truncated", good["bzip2"][:-9]), ("damaged", flipped(gzip.compress(one, 0))), ("damaged", flipped(good["bzip2"])),
           ("damaged", flipped(zipped(("a.raw", raw), method=zipfile.ZIP_STORED))), ("damaged", gz + b"?" + gz[1:]),
           ("not deflate", zipped(("a.raw", raw[:9999]), method=zipfile.ZIP_LZMA)))
    for words, data in bad:
        got = [routes.file(data, None, "--unpack"), routes.url(data, "raw", unpack=True)]
        results.check(f"not unpacked: {words}", all(image is None and words in said for image, said in got), got)


def check_whole_archives(results, routes):
    raw = raw_disk()
    disk, ovf = ("a (1).raw", raw), ("vm.ovf", OVF)

    def manifest(algo, *files):
        return "vm.mf", "".join(f"{algo}({name})= {hashlib.new(algo, data).hexdigest()}\r\n" for name, data in files).encode()

    one, small, two = tar(disk), zipped(disk), (disk, ("b.raw", raw))
    rows = [("is truncated", tar(*two)[:512 + len(raw)]), ("follows its end", one + one), ("follows its end", small + small),
            ("follows its end", small + b"x"), ("is truncated", small[:-30]), ("is truncated", small[:-1]),
            (None, small[:-2] + b"\2\0hi" + bytes(999)), (None, tar(manifest("SHA1", disk), disk)[:1536 + len(raw)]),
            ("is truncated", tar(manifest("SHA1", *two), *two)[:1536 + len(raw)])]
    for words, member in ((None, disk), ("its manifest", (disk[0], flipped(raw)))):
        rows += [(words, tar(ovf, manifest("SHA256", ovf, disk), member)), (words, tar(ovf, member, manifest("SHA1", disk))),
                 (words, tar(member, manifest("SHA512", disk), ovf))]
    for n, (words, data) in enumerate(rows):
        got = [routes.file(data, None, "--unpack"), routes.url(data, "raw", unpack=True)]
        results.check(f"archive {n}: {words or 'whole'}", all(image is None and words in said if words else image for image, said in got), got)


def check_labels(results, routes, folder):
    qcow2, fixed = converted(folder, "qcow2"), converted(folder, "vpc", "-o", "subformat=fixed")
    gz, stream = gzip.compress(qcow2, 1), converted(folder, "vmdk", "-o", "subformat=streamOptimized")
    got = [routes.file(fixed, None), routes.pipe(fixed, None), routes.file(gzip.compress(fixed, 1), None, "--unpack")]
    results.equal("a fixed VHD is found in streams, too", [i and i["disk_format"] for i, _ in got], ["vhd"] * 3)
    results.check("and each is marked, with a warning", all("VHD" in i["tessera_unbootable"] and "--convert" in said for i, said in got), got)
    ovf, compressed = ("--container-format", "ovf"), ("--container-format", "compressed")
    rows = (("is missing", qcow2[:-150_000], "qcow2", ovf), ("does not match", stream, "qcow2", ovf), (None, qcow2, "qcow2", ovf),
            (None, gz, "qcow2", compressed), ("is bare", gz, None, (*compressed, "--unpack")),
            ("remains is packed with lzma", lzma.compress(qcow2, lzma.FORMAT_ALONE, preset=0), None, ("--unpack",)),
            ("all its layers", gzip.compress(gz, 1), None, ("--unpack",)))
    for words, data, disk_format, options in rows:
        got = [route(data, disk_format, "--strict", *options) for route in (routes.file, routes.pipe)]
        results.check(f"--strict {' '.join(options)}: {words or 'stored'}",
                      all(image is None and words in said and "again with" not in said if words else image for image, said in got), got)
    results.check("without --strict, another container format only warns", all(routes.file(qcow2[:-150_000], "qcow2", "--container-format", "ova")))


def check_checksums(results, routes):
    data = gzip.compress(raw_disk(), 1)
    right, wrong = hashlib.sha256(data).hexdigest(), hashlib.sha256(raw_disk()).hexdigest()
    Vendor.files.update({"SUMS": f"{wrong}  disk\r\n{right.upper()} *disk.img\r\n".encode(), "latest": "/SUMS", "large": bytes(lib.MIB + 1),
                         "WRONG": f"SHA256 (disk.img) = {wrong}\n".encode(), "ftp": "ftp://127.0.0.1/SUMS"})
    rows = (({"checksum": f"sha256:{right}"}, None), ({"checksum_url": f"{routes.web}/latest"}, None),
            ({"checksum": wrong}, "does not have the sha256"), ({"checksum_url": f"{routes.web}/WRONG"}, "does not have the sha256"),
            ({"checksum": "abc"}, "400"), ({"checksum_url": f"{routes.web}/none"}, "checksum_url: The server answered with status 404"),
            ({"checksum_url": f"{routes.web}/large"}, "larger than"), ({"checksum_url": Vendor.files["ftp"]}, "400"),
            ({"checksum_url": f"{routes.web}/ftp"}, "does not pass filtering"))
    for method, words in rows:
        image, said = routes.url(data, "raw", unpack=True, **method)
        results.check(f"{json.dumps(method)[:60]}: {words or 'imported'}", image is None and words in said if words else image, said)
    results.equal("staged data has a checksum, too", [bool(routes.staged(data, "raw", checksum=s)[0]) for s in (right, wrong)], [True, False])


def body(cluster, results):
    with lib.Client(cluster, cluster.names()[0]) as client:
        routes, samples = Routes(cluster, client), kinds(cluster.dir)
        check_routes(results, routes, samples)
        check_unpacking(results, routes, cluster.dir)
        check_whole_archives(results, routes)
        check_labels(results, routes, cluster.dir)
        check_checksums(results, routes)
        check_stored(cluster, results, routes, samples)


if __name__ == "__main__":
    SERVER = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Vendor)
    SERVER.handle_error = lambda *_: None  # a host hangs up when it refuses the data
    threading.Thread(target=SERVER.serve_forever, daemon=True).start()
    SETTINGS = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(SERVER.server_address[1]), "locations_by_owners": "yes"}
    raise SystemExit(lib.run_test("test_verdicts", body, hosts=2, settings=SETTINGS))
