"""What a URL delivers: an OVA that is replaced between its disks, and texts in the place of an image."""
import gzip
import hashlib
import json
import random

import lib
from lib import machines, remedy
from lib.builds import Build, Vendor

RECORD = "os_glance_import_archive"
TEXTS = {
    "json": b'{"status": "error", "message": "Your token has expired"}',
    "prose": "Zugriff verweigert. Bitte bestätigen Sie die Lizenz.\r\n".encode(),
    "xml": b'<?xml version="1.0"?>\n<ListBucketResult><Name>images</Name></ListBucketResult>',
    "lfs": b"version https://git-lfs.github.com/spec/v1\noid sha256:" + b"4d7a" * 16 + b"\nsize 2147483648\n",
    "marked": '\ufeff{"error": 1}'.encode(),
    "utf-16": '{"error": "expired"}'.encode("utf-16"),
    "coloured": b"\x1b[31mError:\x1b[0m this build has expired\n",
    "gbk": "文件不存在或已被删除\r\n".encode("gbk"),
    "shift-jis": '{"error": "ファイルが見つかりません"}'.encode("shift-jis"),
    "long-list": json.dumps([{"name": f"image-{n}"} for n in range(70000)]).encode(),
    "indented-list": b"\xef\xbb\xbf\r\n " + json.dumps([{"name": f"image-{n}"} for n in range(70000)]).encode(),
}
OTHERS = {
    "pdf": b"%PDF-1.4\n1 0 obj\n<< >>\nendobj\n",
    "pattern": b"x" * (2 * lib.MIB),
    "installer": b"#!/bin/sh\n" + b"# a line\n" * 200 + random.Random(1).randbytes(9000),
    "erased-flash": b"\xff" * 4096,
    "proxmox": b"VMA\0" + bytes(1000),
}


def started(site):
    vendor = Vendor()
    host, = site.cluster(1, **vendor.settings)
    return host, vendor


def images(host):
    return {image["name"]: image for image in host.call("GET", "/v2/images?limit=100").json()["images"]}


def disks(host, name):
    return [image["checksum"] for key, image in sorted(images(host).items()) if key.startswith(name)]


def ended(host, image, **method):
    """Imports into the image, and returns its record afterwards."""
    reply = host.call("POST", f"/v2/images/{image}/import", {"method": {"name": "web-download", **method}})
    assert reply.status == 202, reply
    lib.wait_for(lambda: host.call("GET", f"/v2/images/{image}").json()["status"] != "importing", 60)
    return host.call("GET", f"/v2/images/{image}").json()


def replaced_archive(site, results):
    host, vendor = started(site)
    old, new = Build(1), Build(2)
    for same in 1, 2:
        url = vendor.publish("latest.ova", *[old.ova] * same, new.ova)
        code, said = host.command("image", "upload", url, "--unpack")
        results.check(f"a new build after disk {same} is refused", code == 1 and "archive has changed" in said, said)
        results.equal("and no image is left", images(host), {})
    sums = vendor.publish("SHA256SUMS", *(f"{build.sha256}  latest.ova\n".encode() for build in (old, new)))
    url = vendor.publish("latest.ova", old.ova, new.ova)
    code, said = host.command("image", "upload", url, "--unpack", "--checksum-url", sums)
    results.check("also if its list of checksums is new too", code == 1 and "archive has changed" in said, said)

    host.must("image", "upload", url + "?signature=sesame", "--unpack", "--name", "vm")
    results.equal("the next run gets the disks of the new build", disks(host, "vm"), new.sums)
    made = [image for _, image in sorted(images(host).items())]
    records = [json.loads(image[RECORD]) for image in made]
    results.equal("each image has its disk and its archive", [(record["disk"], record["sha256"]) for record in records],
                  [(disk, new.sha256) for disk in "123"])
    results.check("and nothing of the URL's query", "sesame" not in json.dumps(made))

    host.must("image", "copy", made[1]["id"], "--name", "copied")
    host.must("image", "export", made[1]["id"], str(host.dir / "saved"))
    host.must("image", "delete", made[1]["id"], "--yes")
    host.must("image", "import", str(host.dir / "saved"), "--new-id")
    results.equal("a copy and an imported export lack the record",
                  [RECORD in images(host)[name] for name in ("copied", "vm-disk2")], [False, False])


def failed_import(site, results):
    host, vendor = started(site)
    build, image = Build(1), host.create("vm-disk2")
    asked = {"disk": "2", "first_image": host.create("vm"), "checksum": build.sha256}
    failed = ended(host, image, uri=vendor.publish("gone.ova"), **asked)
    results.equal("a failed import has recorded what it was to get", json.loads(failed[RECORD]), asked)
    patch = json.dumps([{"op": "replace", "path": f"/{RECORD}", "value": "{}"}])
    kind = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
    results.equal("no client can write that", host.call("PATCH", f"/v2/images/{image}", patch, kind).status, 403)
    for wrong in {"first_image": "vm"}, {"checksum": "0" * 32}, {"run": "x" * 65}, {"run": 1}, {"all_disks": "yes"}:
        method = {"name": "web-download", "uri": vendor.publish("gone.ova"), **asked, **wrong}
        reply = host.call("POST", f"/v2/images/{image}/import", {"method": method})
        results.equal(f"a wrong {list(wrong)[0]} is refused", reply.status, 400)
    unchosen = ended(host, image, uri=vendor.publish("vm.ova", build.ova), unpack=True)
    results.equal("it says if a disk must be named", json.loads(unchosen[RECORD]), {"reason": "disk_choice"})
    plain = ended(host, image, uri=vendor.publish("disk.raw", bytes(4096)))
    results.equal("an import without a disk removes it", (plain["status"], RECORD in plain), ("active", False))


def further_disks(site, results):
    """The command chooses the names of these images, so it says what else has them."""
    host, vendor = started(site)
    path = host.dir / "vm.ova"
    for name, source in ("remote", lambda ova: vendor.publish("vm.ova", ova)), ("local", lambda ova: str(path)):
        def upload(seed, *options, name=name, source=source):
            path.write_bytes(Build(seed).ova)
            return host.must("image", "upload", source(Build(seed).ova), "--name", name, *options)

        taken = host.create(f"{name}-disk3")
        said = upload(1, "--unpack")
        results.check(f"a {name} OVA's disk is checked for a second match", f"image {taken} is listed as" in said, said)
        results.equal("and the others get no warning", said.count("is listed as"), 1)
        warning = next((line for line in said.splitlines() if "is listed as" in line), "")
        remedy.follow(site, results, "so clients that look for that name fail", warning, "host1")
        results.check("its advice hides the other image", host.call("GET", f"/v2/images/{taken}").json()["os_hidden"])
        old = [images(host)[f"{name}-disk{number}"]["id"] for number in (2, 3)]
        said = upload(2, "--disk", "1", "--replace")
        results.check("a replacement names the old disks", all(f"({i}) stays listed" in said for i in old), said)
        said = upload(2, "--disk", "1", "--replace")
        results.check("unless it has replaced nothing", "stays listed" not in said, said)


def texts(site, results):
    host, vendor = started(site)
    cases = [(name, text, []) for name, text in TEXTS.items()]
    cases += [("packed", gzip.compress(TEXTS["json"]), ["--unpack"]),
              ("kernel", TEXTS["prose"], ["--disk-format", "aki", "--container-format", "aki"])]
    for name, text, options in cases:
        code, said = host.command("image", "upload", vendor.publish(name, text), *options)
        results.check(f"{name} is no image", code == 1 and "give its checksum, or download it" in said, said)
    results.equal("no image is left", images(host), {})
    for name, data in OTHERS.items():
        code, said = host.command("image", "upload", vendor.publish(name, data))
        results.check(f"{name} is imported", code == 0, said)
    text, path = TEXTS["prose"], host.dir / "uploaded"
    path.write_bytes(text)
    host.must("image", "upload", vendor.publish("wanted", text), "--sha256", hashlib.sha256(text).hexdigest())
    host.must("image", "upload", str(path), "--disk-format", "raw")
    host.must("image", "copy", "uploaded", "--name", "copied")
    for name in "wanted", "uploaded", "copied":
        results.equal(f"a text can be {name}", disks(host, name), [hashlib.md5(text).hexdigest()])


if __name__ == "__main__":
    raise SystemExit(machines.run("import_builds", replaced_archive, failed_import, further_disks, texts))
