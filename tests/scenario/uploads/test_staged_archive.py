"""An archive is staged once, in pieces, and its disks are imported into other images of that project. Needs qemu-img."""
import hashlib
import sys

import lib
from lib import archives


def begin(client, image, size):
    return client.call("POST", "/v1/uploads?stage=true", {"image": image, "size": size})


def stage(client, data, **fields):
    image = client.create("archive", disk_format="qcow2", **fields).json()["id"]
    path = "/v1/uploads/" + begin(client, image, len(data)).json()["id"]
    client.call("PUT", path + "/pieces", data, {"X-Tessera-Piece": "0"})
    client.call("POST", path + "/seal", {})
    lib.wait_for(lambda: client.call("GET", path).json()["state"] == "complete", 60)
    return image


def import_disk(client, source, disk="1"):
    """The status of a refusal, or else the image after its import."""
    image = client.create("disk").json()["id"]
    reply = client.call("POST", f"/v2/images/{image}/import", {"method": {"name": "glance-direct", "staged_image": source, "disk": disk, "detect_format": True}})
    if reply.status != 202:
        return reply.status
    lib.wait_for(lambda: client.show(image).json()["status"] != "importing", 60)
    return client.show(image).json()


def run(cluster, results):
    disks = {"a.qcow2": archives.converted(cluster.dir, "qcow2"), "b.vdi": archives.converted(cluster.dir, "vdi")}
    ova = archives.tar(*archives.export(list(disks.items()), archives.ovf(*disks, disks=2)))
    with lib.Client(cluster, "host1", "demo") as demo, lib.Client(cluster, "host1") as admin:
        lib.wait_for(lambda: demo.call("GET", "/v1/uploads?can_stage=true").json()["can_stage"], 30)
        archive = stage(demo, ova)
        results.equal("the pieces are staged, whatever the image declares", demo.show(archive).json()["status"], "uploading")
        results.equal("a disk that is not there fails", import_disk(demo, archive, "3")["status"], "queued")
        for name, data in disks.items():
            results.equal(f"{name} is imported afterwards", import_disk(demo, archive, name)["checksum"], hashlib.md5(data).hexdigest())
        plain = stage(demo, disks["a.qcow2"])
        copy = import_disk(demo, plain)
        demo.delete(plain)
        results.equal("a plain disk outlasts its source", demo.download(copy["id"])[1], hashlib.sha256(disks["a.qcow2"]).hexdigest())

        results.equal("not even an administrator imports into another project", import_disk(admin, archive), 403)
        results.equal("another project's archive is not found", import_disk(demo, stage(admin, ova)), 404)
        results.equal("nor read if its image is public", import_disk(demo, stage(admin, ova, visibility="public")), 403)
        results.equal("an active image is no source", import_disk(demo, copy["id"]), 409)
        results.equal("nor is a name", import_disk(demo, "archive"), 400)

        admin.call("PUT", "/v1/quotas/demo", {"limits": {"image_stage_total": 50}})
        refusal = begin(demo, demo.create("large").json()["id"], 50 * lib.MIB)
        results.check("the quota refuses before the first piece", refusal.status == 413 and b"image_stage_total" in refusal.data, refusal)


if __name__ == "__main__":
    sys.exit(lib.run_test("test_staged_archive", run, hosts=2))
