"""`disk_formats` binds every way to a new image. Images that were stored before stay usable, also with glanceclient, and migrations,
mirrors and restores bring them along. Needs qemu-img and python3-glanceclient."""
import functools
import http.server
import json
import os
import pathlib
import subprocess

import lib
from lib import archives, importing
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, upload
from lib.samples import converted, raw_disk

GLANCECLIENT = """import glanceclient, sys
url, token, image = sys.argv[1:]
glance = glanceclient.Client("2", endpoint=url, token=token)
print(glance.images.update(image, name="renamed").name, *glance.schemas.get("image").raw()["properties"]["disk_format"]["enum"])"""


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def tessera(site, *words):
    done = site.cluster.run_tessera("host1", *words, timeout=120)
    return done.returncode, done.stdout + done.stderr


def restrict(site, formats):
    code, said = tessera(site, "config", "set", "disk_formats", formats)
    assert code == 0, said


def format_to(value):
    return [{"op": "replace", "path": "/disk_format", "value": value}]


def refused(reply):
    return reply.status == 400 and b"is not enabled here" in reply.data


def offered(site):
    return site.must("GET", "/v2/schemas/image")["properties"]["disk_format"]["enum"]


def the_setting(site, results):
    for value, words in (("raw, gpt", "disk_format_gpt"), ("raw, img", "ploop"), ("", "is empty")):
        code, said = tessera(site, "config", "set", "disk_formats", value)
        results.check(f"the list {value!r} is refused", code != 0 and words in said, said)
    restrict(site, "raw")
    code, said = tessera(site, "config", "set", "import_convert", "qcow2")
    results.check("hosts do not convert to a format that the list lacks", code != 0 and "disk_formats" in said, said)
    results.check("gpt is refused as before", refused(site.create("x", disk_format="gpt")))
    tessera(site, "config", "set", "disk_format_gpt", "yes")
    results.equal("disk_format_gpt offers it in addition", (site.create("x", disk_format="gpt").status, offered(site)), (201, [None, "raw", "gpt"]))
    tessera(site, "config", "unset", "disk_format_gpt")


def declared_formats(site, demo, folder, results):
    restrict(site, "QCOW2,raw")
    for who, client in (("a member", demo), ("an administrator", site)):
        results.check(f"{who} cannot create a vmdk", refused(client.create("x", disk_format="vmdk")))
        image = upload(client, "queued", None)
        results.check("nor change the format to it", refused(client.patch(image, format_to("vmdk"))))
        results.equal("but to one of the list", client.patch(image, format_to("qcow2")).status, 200)
        mislabelled = upload(client, "mislabelled", (folder / "disk.vmdk").read_bytes())
        results.check("nor correct raw to it", refused(client.call("PUT", f"/v1/images/{mislabelled}/format", {"disk_format": "vmdk"})))
    results.check("a member's word that it was stored before does not count",
                  refused(demo.call("POST", "/v2/images?stored_before=true", {"disk_format": "vmdk"})))
    task = {"import_from": "http://127.0.0.1/x", "import_from_format": "vmdk", "image_properties": {}}
    results.check("a task makes none", refused(site.call("POST", "/v2/tasks", {"type": "import", "input": task})))
    code, said = tessera(site, "image", "upload", str(folder / "disk.vmdk"))
    results.check("the command names the setting and its formats", code != 0 and "disk_formats" in said and "QCOW2, raw" in said, said)


def novas_records(site, demo, folder, results):
    def refuses_data(image, data):
        reply = demo.upload(image, data)
        return reply.status == 415 and b"is not enabled here" in reply.data and lib.wait_until(lambda: demo.show(image).json()["status"] == "queued", 20)

    vmdk, volumes = (folder / "disk.vmdk").read_bytes(), {"block_device_mapping": "[]", "bdm_v2": "True"}
    backup = {"disk_format": "vmdk", "image_type": "backup", "instance_uuid": "5e3a1c70-41aa-4c1e-9a77-0c2f6e8a4410"}
    old = upload(demo, "old backup", vmdk, **backup)
    restrict(site, "qcow2")
    image = upload(demo, "backup", None, **backup)
    results.check("a backup that keeps the format of its base image takes no data", refuses_data(image, vmdk))
    for change in ({"op": "remove", "path": "/image_type"}, {"op": "add", "path": "/tessera_stored_before", "value": "true"}):
        results.check(f"a change of {change['path']} does not get around that", refused(demo.patch(image, [change])))
    results.check("nor does a new record's mark", refused(demo.create("x", tessera_stored_before="true", **backup)))
    results.equal("Nova corrects the format", demo.patch(image, format_to("qcow2")).status, 200)
    results.equal("and sends the data", demo.upload(image, (folder / "disk.qcow2").read_bytes()).status, 204)
    for options in ({}, {"detect_format": True}):
        image = upload(demo, "imported", None, **backup)
        importing.stage(demo, image, vmdk)
        importing.start(demo, image, {**importing.DIRECT, **options})
        results.check(f"an import with {options} is judged too", "vmdk is not enabled here" in importing.await_task(demo, image)["message"])
    results.equal("the snapshot of a volume is raw and empty", demo.upload(upload(demo, "volume", None, **volumes), b"").status, 204)
    results.check("it takes no data, not even zeros", refuses_data(upload(demo, "volume", None, **volumes), bytes(4096)))
    tessera(site, "image", "export", old, str(folder / "old"))
    code, said = tessera(site, "image", "import", str(folder / "old"), "--new-id")
    results.check("an administrator brings an old backup back from an export", code == 0 and "tessera_stored_before" not in said, said)


def detected_formats(site, demo, folder, url, results):
    def outcome(file, **method):
        image = upload(demo, file, None)
        if "uri" not in method:
            importing.stage(demo, image, (folder / file).read_bytes())
        reply = importing.start(demo, image, method)
        assert reply.status == 202, reply
        message = importing.await_task(demo, image)["message"]
        shown = demo.show(image).json()
        return shown["status"], shown["disk_format"], "vmdk is not enabled here" in (message or "")

    restrict(site, "qcow2,raw")
    failed = ("queued", "raw", True)
    results.equal("a detected qcow2 is imported", outcome("disk.qcow2", **importing.web(f"{url}/disk.qcow2"), detect_format=True), ("active", "qcow2", False))
    results.equal("a detected vmdk is not", outcome("disk.vmdk", **importing.web(f"{url}/disk.vmdk"), detect_format=True), failed)
    results.equal("nor the disk of a staged OVA that was declared raw", outcome("vm.ova", **importing.DIRECT, unpack=True), failed)
    tessera(site, "config", "set", "import_convert", "raw")
    results.equal("a vmdk is not converted either", outcome("disk.vmdk", **importing.DIRECT, detect_format=True), failed)
    results.equal("a qcow2 is", outcome("disk.qcow2", **importing.DIRECT, detect_format=True), ("active", "raw", False))
    tessera(site, "config", "unset", "import_convert")


def stored_images(site, demo, folder, stored, queued, results):
    cluster, vmdk = site.cluster, (folder / "disk.vmdk").read_bytes()
    results.check("a stored vmdk is served", demo.call("GET", f"/v2/images/{stored}/file").data == vmdk)
    done = subprocess.run(["/usr/bin/python3", "-c", GLANCECLIENT, cluster.host("host1")["api_url"], cluster.token("host1", "demo"),
                           stored], env=cluster.environment("host1", REQUESTS_CA_BUNDLE=os.path.join(cluster.dir, "ca.pem")),
                          capture_output=True, text=True, timeout=120, check=False)
    results.check("glanceclient changes it, and Nova finds only the listed formats", done.stdout.split() == ["renamed", "None", "raw", "qcow2"],
                  done.stdout + done.stderr[-600:])
    results.equal("a queued one keeps its format, and takes its data", (demo.patch(queued, format_to("vmdk")).status, demo.upload(queued, vmdk).status), (200, 204))

    export = str(folder / "export")
    tessera(site, "image", "export", stored, export)
    code, said = tessera(site, "image", "import", export, "--new-id")
    results.check("an administrator brings one back from an export", code == 0 and json.loads(said[:said.rindex("}") + 1])["disk_format"] == "vmdk", said)
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "image", "import", export, "--new-id"], env=cluster.environment("host1", "demo"),
                          capture_output=True, text=True, timeout=120, check=False)
    results.check("a member does not", done.returncode != 0 and "is not enabled here" in done.stderr, done.stderr)


def copies(site, folder, results):
    vmdk = (folder / "disk.vmdk").read_bytes()
    with lib.Cluster(hosts=1) as other, Site(other) as source:
        migrated, later = upload(source, "migrated", vmdk, disk_format="vmdk"), upload(source, "later", None)
        config = clouds(site.cluster.dir, old=other.rc("admin"))
        runs = [migrate(site.cluster, config, "--plan"), migrate(site.cluster, config)]
        source.set(later, disk_format="vmdk")
        source.upload(later, vmdk)
        runs.append(migrate(site.cluster, config))
        results.check("a migration leaves nothing out", all(code == 0 and "not enabled" not in out for code, out, _ in runs), str(runs))
        for image in (migrated, later):
            source.delete(image)

        mirror = Mirror(other, site.cluster, other.host("host1")["api_url"])
        mirrored, corrected = upload(source, "mirrored", vmdk, disk_format="vmdk"), upload(source, "corrected", vmdk)
        runs = [mirror.run()]
        source.must("PUT", f"/v1/images/{corrected}/format", {"disk_format": "vmdk"})
        runs.append(mirror.run())
        results.check("nor does a mirror", all(code == 0 for code, _, _ in runs), str(runs))
        results.equal("all arrive as vmdk", {(shown["status"], shown["disk_format"]) for shown in map(site.image, (migrated, later, mirrored, corrected))},
                      {("active", "vmdk")})


def body(cluster, results):
    folder = pathlib.Path(cluster.dir, "files")
    folder.mkdir()
    vmdk = converted(folder, "vmdk", "-o", "subformat=streamOptimized")
    for name, data in (("disk.vmdk", vmdk), ("disk.qcow2", converted(folder, "qcow2")), ("disk.raw", raw_disk()),
                       ("vm.ova", archives.tar(("vm.ovf", archives.ovf("d.vmdk")), ("d.vmdk", vmdk)))):
        (folder / name).write_bytes(data)
    port = importing.serve(functools.partial(Files, directory=folder))
    cluster.configure("host1", import_ports=f"80, {port}")
    with Site(cluster) as site, lib.Client(cluster, "host1", "demo") as demo:
        default = site.call("GET", "/v2/schemas/image").data
        stored, queued = upload(demo, "stored", vmdk, disk_format="vmdk"), upload(demo, "queued", None, disk_format="vmdk")
        novas_records(site, demo, folder, results)
        the_setting(site, results)
        declared_formats(site, demo, folder, results)
        detected_formats(site, demo, folder, f"http://127.0.0.1:{port}", results)
        stored_images(site, demo, folder, stored, queued, results)
        copies(site, folder, results)
        tessera(site, "config", "unset", "disk_formats")
        results.check("the default offers all formats again", site.call("GET", "/v2/schemas/image").data == default and b"$ref" not in default and len(offered(site)) == 12)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("disk_formats", body, hosts=1, settings={"import_addresses_allowed": "127.0.0.1/32"}))
