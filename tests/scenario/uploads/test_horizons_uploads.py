"""Horizon declares disks with the container ovf, and never shows the answer to an upload. Needs qemu-img."""
import sys

import lib
from lib import archives


def outcome(client, data, disk_format, container, **fields):
    image = client.create("disk", disk_format=disk_format, container_format=container, **fields).json()["id"]
    status = client.upload(image, data).status
    return {"status": status, **{k: v for k, v in client.show(image).json().items() if k.startswith("tessera_") or k == "virtual_size"}}


def container_ovf(client, results, folder):
    disks = [(name, archives.converted(folder, name)) for name in ("qcow2", "vmdk", "vdi")]
    disks += [("vhd", archives.converted(folder, "vpc")), ("iso", archives.iso(600))]
    uninspected = {"status": 204, "virtual_size": None}
    for n, (name, data) in enumerate(disks):
        third = data[:len(data) // 3]
        results.equal(f"a {name} is judged as a bare one", outcome(client, data, name, "ovf"), outcome(client, data, name, "bare"))
        results.equal("a third of it is refused", outcome(client, third, name, "ovf")["status"], 415)
        results.equal("unless it was stored before", outcome(client, third, name, "ovf", tessera_stored_before="true"), uninspected)
        for what, other in (("another format", disks[n - 1][1]), ("an archive", archives.tar(("disk", data))), ("nothing", b"")):
            results.equal(f"{what} is not inspected", outcome(client, other, name, "ovf"), uninspected)
        results.equal("nor is what is declared raw", outcome(client, third, "raw", "ovf"), uninspected)
    fixed = archives.converted(folder, "vpc", "-o", "subformat=fixed")
    results.equal("a fixed VHD has its signature at the end", outcome(client, fixed, "vhd", "ovf"), outcome(client, fixed, "vhd", "bare"))


def refusals(cluster, results, owner, stranger):
    image = owner.create("refused", disk_format="qcow2", visibility="public").json()["id"]

    def why(client=owner):
        return client.call("GET", f"/v1/images/{image}/about").json()["upload_failure"]

    stranger.upload(image, b"data")
    results.equal("a stranger's attempt leaves nothing", why(), None)
    owner.upload(image, archives.converted(cluster.dir, "vmdk"))
    results.check("the image says why its data was refused", "vmdk" in why(), why())
    results.equal("and so does the command", cluster.tessera("host1", "image", "show", image)["upload_failure"], why())
    results.equal("but not to another project", why(stranger), None)
    owner.call("PUT", "/v1/quotas/default", {"limits": {"image_size_total": 0}})
    owner.upload(image, b"data")
    results.check("a refusal before the first byte is kept, too", lib.wait_until(lambda: "image_size_total" in why(), 30))
    owner.call("DELETE", "/v1/quotas/default")
    owner.upload(image, archives.converted(cluster.dir, "qcow2"))
    results.equal("a good upload ends that", why(), None)


def run(cluster, results):
    with lib.Client(cluster, "host1") as admin, lib.Client(cluster, "host1", "demo") as demo:
        container_ovf(demo, results, cluster.dir)
        refusals(cluster, results, admin, demo)


if __name__ == "__main__":
    sys.exit(lib.run_test("test_horizons_uploads", run, hosts=2))
