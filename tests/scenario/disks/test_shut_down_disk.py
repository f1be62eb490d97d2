"""XFS shuts down after an error of its device, and then fails every call. The status names such a disk, whether it is a host's only one or one
of several. Clients are served meanwhile, and the host uses the disk again once it is mounted anew. Needs root."""
import os
import pathlib
import subprocess

import lib
from lib import debian, remedy
from lib.disk_steps import add_disk, downloads, told, warnings
from lib.loop_disk import XfsDisk

HOST, OTHER = "host1", "host2"


def upload(cluster, name, seed):
    with lib.Client(cluster, name) as client:
        image = client.create("image").json()["id"]
        reply = client.upload(image, lib.Noise(seed, 8 * lib.MIB))
    if reply.status != 204:
        raise lib.ClusterFailure(f"an upload at {name} fails: {reply!r}")
    return image


def mount_anew(disk):
    disk.unmount()
    lib.wait_for(lambda: subprocess.run(["mount", *disk.MOUNT, disk.source, disk.path], check=False).returncode == 0, 30, 1)


def shut_down_and_mend(cluster, results, what, disk, seed):
    images = [upload(cluster, HOST, seed)]
    cluster.settle()
    disk.shut_down()
    for name in (HOST, OTHER):
        warning = told(cluster, "DISK_ERRORS", f"disk {disk.path} is failing", name=name)
        results.check(f"{what}: {name} names the disk, although no client has come", warning, "" if warning else str(warnings(cluster, name)))
    images += [upload(cluster, HOST, seed + 1), upload(cluster, OTHER, seed + 2)]
    results.equal(f"{what}: both hosts serve old and new images", [downloads(cluster, image) for image in images], [{200}] * 3)
    mount_anew(disk)
    calm = lib.wait_until(lambda: not any(w["code"].startswith(("DISK_", "REPLICAS_", "DATA_")) for w in warnings(cluster)), 90, 0.3)
    results.check(f"{what}: after a new mount no warning stays", calm, "" if calm else str(warnings(cluster)))
    return images


def check_start(cluster, results, disk):
    cluster.stop(HOST)
    disk.shut_down()
    done = remedy.run("tesserad", "--config", cluster.host(HOST)["config_file"])
    said = done.stderr + pathlib.Path(cluster.host(HOST)["log_file"]).read_text(encoding="utf-8")[-500:]
    results.equal("a start on such a disk names it", (done.returncode, f"the disk of {disk.path} fails" in said), (74, True))
    mount_anew(disk)
    cluster.start(HOST)
    cluster.await_ready()


def body(cluster, results):
    root = os.path.realpath(cluster.dir)
    blobs = os.path.join(cluster.host(HOST)["data_dir"], "blobs")
    cluster.stop(HOST)
    os.rename(blobs, f"{root}/old")
    with XfsDisk(blobs, 512) as disk:
        subprocess.run(["cp", "-a", f"{root}/old/.", blobs], check=True)
        os.sync()  # a shutdown loses what was not synced
        cluster.start(HOST)
        cluster.await_ready()
        images = shut_down_and_mend(cluster, results, "the only disk", disk, 10)
        check_start(cluster, results, disk)
        add_disk(cluster, HOST, f"{root}/second")
        images += shut_down_and_mend(cluster, results, "one of two disks", disk, 20)
        cluster.settle()
        cluster.kill(OTHER)
        results.equal("the host serves all images by itself", [downloads(cluster, image) for image in images], [{200}] * len(images))


if __name__ == "__main__":
    debian.own_mounts()
    raise SystemExit(lib.run_test("shut_down_disk", body, hosts=2, settings={"chunk_bytes": "1MiB"}))
