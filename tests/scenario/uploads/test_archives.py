"""An archive gives its one whole disk or a refusal, and the same as a file, from a pipe and from a URL.

usage: tests/scenario/run archives -- [SEED...]     only these generated archives
"""
import concurrent.futures
import gzip
import hashlib
import http.server
import os
import sys
import threading
import warnings

import lib
from lib import archives
from lib.upload_routes import Routes, Vendor

SEEDS = [int(word) for word in sys.argv[1:]] or range(600 if os.environ.get("LONG") else 20)


def upload(routes, source, *options, data=b""):
    """(what the image is, or None; what was said)"""
    code, out, said = routes.tessera("image", "upload", source, *options, data=data)
    if code != 0:
        return None, said if code > 0 else f"signal {-code}"
    return out, said


def described(routes, image_id):
    image = routes.client.show(image_id).json()
    routes.client.delete(image_id)
    return image["status"], image["checksum"], image["disk_format"], image.get("hw_firmware_type"), image.get("hw_disk_bus")


def outcomes(pool, routes, data, name, *options):
    with open(routes.path, "wb") as f:
        f.write(data)
    Vendor.files[name] = data
    runs = list(pool.map(lambda source: upload(routes, source, *options, data=data if source == "-" else b""),
                         (routes.path, "-", f"{routes.web}/{name}")))
    return [image and described(routes, image) for image, _ in runs], [said for _, said in runs]


def check_case(results, pool, routes, name, case):
    images, said = outcomes(pool, routes, case.data, "appliance.ova", "--unpack")
    whole = case.disk and images == [("active", hashlib.md5(case.disk.data).hexdigest(), case.disk.format, *case.hardware)] * 3
    refused = case.words is not None and images == [None] * 3 and all(s.startswith("tessera: ") and case.words in s for s in said)
    results.check(f"{name}: {'refused' if refused else 'whole'}", whole or refused, "" if whole or refused else (images, said))


def check_formats(results, pool, routes, disks):
    """The name in a URL is only a hint."""
    for name, disk in (("a.qcow2", disks["raw"]), ("b.vmdk", disks["qcow2"]), ("c.img", disks["vhd"]), ("d.vhd", disks["raw"])):
        results.equal(f"{name} is {disk.format}", outcomes(pool, routes, disk.data, name)[0],
                      [("active", hashlib.md5(disk.data).hexdigest(), disk.format, None, None)] * 3)
    Vendor.files["page.qcow2"] = b"<html>Please log in"
    for source, options in (("page.qcow2", ()), ("b.vmdk", ("--disk-format", "vmdk"))):
        image, said = upload(routes, f"{routes.web}/{source}", *options)
        results.check(f"{source} {' '.join(options)} is refused", image is None and "does not match" in said, said)


def check_reasons(results, routes, disks):
    """What the command says of a refusal, and its exit code."""
    data, sums = disks["raw"].data, routes.path + ".sums"
    right, wrong = hashlib.sha256(data).hexdigest(), "1" * 64
    Vendor.files.update({"d.raw": data, "OTHER": f"{wrong}  e.raw".encode(), "B2SUMS": f"{hashlib.blake2b(data).hexdigest()}  d.raw".encode(),
                         "empty.tar": archives.tar()})
    for path, content in ((routes.path, data), (sums, Vendor.files["OTHER"])):
        with open(path, "wb") as f:
            f.write(content)
    rows = ((("--sha256", wrong), 1, (right, wrong)), (("--checksum-url", f"{routes.web}/OTHER"), 1, ("another file: e.raw",)),
            (("--checksum-url", sums), 1, ("another file: e.raw",)), (("--checksum-url", f"{routes.web}/B2SUMS"), 1, ("not a list of MD5",)),
            (("--checksum-url", ""), 2, ("takes the URL",)))
    for options, code, words in rows:
        got = [routes.tessera("image", "upload", source, *options) for source in (routes.path, f"{routes.web}/d.raw")]
        results.check(f"{options[0]}: {words[0]}", all(c == code and all(w in said for w in words) for c, _, said in got), got)
    results.equal("a refusal exits with 3, and a failed import with 1",
                  [routes.tessera("image", "upload", source, "--unpack", data=archives.tar())[0] for source in ("-", f"{routes.web}/empty.tar")], [3, 1])


def check_quota(cluster, results, routes, disks):
    raw = disks["raw"].data
    Vendor.files.update({"sparse.tar": archives.sparse_tar("d.raw", 900 << 30, raw[:512]) + bytes(1024), "long.gz": gzip.compress(raw + bytes(32 << 20), 1)})
    cluster.tessera(cluster.names()[0], "quota", "set", "--default", "image_size_total=4")
    for name, words in (("sparse.tar", f"needs {900 << 10}."), ("long.gz", "only its data so far")):
        image, said = upload(routes, f"{routes.web}/{name}", "--unpack")
        results.check(f"{name} over the quota: {words}", image is None and words in said, said)


def check_conversion(results, disks):
    Vendor.files.update({f"{name}.zip": archives.zipped(("disk", disk.data)) for name, disk in disks.items()})
    settings = {**SETTINGS, "raw_strict": "yes", "import_convert": "raw"}
    with lib.Cluster(hosts=1, settings=settings) as cluster, lib.Client(cluster, cluster.names()[0]) as client:
        routes = Routes(cluster, client)
        images = [upload(routes, f"{routes.web}/{name}.zip", "--unpack") for name in disks]
        results.equal("the format that was found is the one to convert from", [described(routes, i)[1:3] if i else said for i, said in images],
                      [(hashlib.md5(disks["raw"].data).hexdigest(), "raw")] * len(disks))


def body(cluster, results):
    with lib.Client(cluster, cluster.names()[0]) as client, concurrent.futures.ThreadPoolExecutor(3) as pool:
        routes, disks = Routes(cluster, client), archives.disks_in(cluster.dir)
        for seed in SEEDS:
            check_case(results, pool, routes, *archives.generated(seed, disks))
        if sys.argv[1:]:
            return
        for name, case in archives.table(disks, cluster.dir).items():
            check_case(results, pool, routes, name, case)
        check_formats(results, pool, routes, disks)
        check_reasons(results, routes, disks)
        results.equal("refusals leave no image", client.list("limit=1000"), [])
        late = archives.tar(("d.raw", disks["raw"].data), ("vm.ovf", archives.ovf("d.raw")))
        image, said = upload(routes, "-", "--unpack", "--property", "hw_disk_bus=virtio", data=late)
        results.equal("a late descriptor keeps the user's properties", described(routes, image)[3:] if image else said, ("uefi", "virtio"))
        check_quota(cluster, results, routes, disks)
    check_conversion(results, disks)


if __name__ == "__main__":
    warnings.filterwarnings("ignore", "Duplicate name")
    SERVER = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Vendor)
    SERVER.handle_error = lambda *_: None  # a host hangs up when it refuses the data
    threading.Thread(target=SERVER.serve_forever, daemon=True).start()
    SETTINGS = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(SERVER.server_address[1])}
    raise SystemExit(lib.run_test("test_archives", body, hosts=1, settings=SETTINGS))
