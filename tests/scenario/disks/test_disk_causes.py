"""The status names what keeps a host from its whole data, with one disk and with several, and its remedy works as typed: files and
directories of another owner, swapped mounts, no inodes, and too many open files. Needs root."""
import contextlib
import itertools
import os
import pathlib
import resource
import subprocess
import sys

import lib
from lib import debian, privileges, remedy
from lib.data_files import chunk_files
from lib.disk_steps import add_disk, downloads, must, told, warnings

HOST, STRANGER = "host1", 65534


def start_without_privilege(cluster):
    """Without these capabilities, root is bound by permissions like any user."""
    done = subprocess.run(["setpriv", "--bounding-set=-dac_override,-dac_read_search", sys.executable, lib.DEV_CLUSTER, "start", HOST,
                           "--dir", cluster.dir], capture_output=True, check=False)
    if done.returncode == 0:
        cluster.expected_down.discard(HOST)
    return done.returncode == 0


def upload(cluster, seed, mib):
    with lib.Client(cluster, HOST) as client:
        image = client.create("image").json()["id"]
        assert client.upload(image, lib.Body(seed, mib * lib.MIB)).status == 204
    return image


def give_away(paths):
    for path in paths:
        os.chown(path, STRANGER, STRANGER)


def manifests(disk):
    return pathlib.Path(disk).glob("manifests/*/*")


def check_whole(cluster, results, what, image):
    def calm():
        return {w["code"] for w in warnings(cluster)} <= {"FEW_IMAGE_HOSTS"} and downloads(cluster, image) == {200}
    good = lib.wait_until(calm, 40, 0.3)
    results.check(f"{what}: the image is served, and no warning stays", good, "" if good else str(warnings(cluster)))


def check_not_lost(cluster, results, what, image):
    results.equal(f"{what}: downloads get 503", downloads(cluster, image), {503})
    results.check(f"{what}: the status does not promise them", lib.wait_until(lambda: cluster.status(HOST)["service"]["download"]["answer"] != "yes", 20, 0.3))
    said = remedy.on(cluster, HOST, "image", "verify", image).stdout
    results.check(f"{what}: verify finds no damage", "unavailable" in said and "damaged" not in said and "no host has" not in said, said)
    results.equal(f"{what}: nothing is called lost or bad", {w["code"] for w in warnings(cluster)} & {"DATA_LOST", "CHUNK_BAD"}, set())


def mend_owner(cluster, results, what, image, disks):
    for disk in disks:
        warning = told(cluster, "DISK_ERRORS", f"disk {disk} ", "owner")
        results.check(f"{what}: the status names the owner", warning, "" if warning else str(warnings(cluster)))
        if disk == disks[0]:
            check_not_lost(cluster, results, what, image)
        remedy.follow(cluster, results, "make sure that the disk is mounted. Then", warning["remedy"], HOST)
    check_whole(cluster, results, what, image)


def owners(cluster, results, what, image, disks):
    cluster.stop(HOST)
    give_away(path for disk in disks for path in (*chunk_files(disk), *manifests(disk)))
    results.check(f"{what}: the host starts beside files of another owner", start_without_privilege(cluster))
    mend_owner(cluster, results, f"{what}, files", image, disks)
    give_away(path.parent for disk in disks for path in chunk_files(disk))
    downloads(cluster, image)
    remedy.on(cluster, HOST, "scrub", "start")
    mend_owner(cluster, results, f"{what}, directories", image, disks)


def open_files(cluster, results, image):
    pid = cluster.host(HOST)["pid"]
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    with lib.Client(cluster, HOST) as client:
        client.show(image)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        status = client.download(image)[0]
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    results.equal("with too many open files, a download gets 503", status, 503)
    results.check("the status says so", told(cluster, "DISK_ERRORS", "too many open files"))
    results.equal("afterwards the image is served", downloads(cluster, image), {200})


def swapped(cluster, results, image, one, two):
    cluster.stop(HOST)
    for source, target in ((one, one + ".x"), (two, one), (one + ".x", two)):
        os.rename(source, target)
    cluster.start(HOST)
    warning = told(cluster, "DISK_GONE", f"disk {one} is", f"belongs at {two} ")
    results.check("the status says which disk is where", warning and told(cluster, "DISK_GONE", f"disk {two} is", f"belongs at {one} "))
    check_not_lost(cluster, results, "swapped mounts", image)
    remedy.follow(cluster, results, "Mount each disk in its own place", warning["remedy"], HOST)
    check_whole(cluster, results, "swapped mounts", image)


@contextlib.contextmanager
def without_inodes(disk):
    with contextlib.suppress(OSError):
        for n in itertools.count():
            pathlib.Path(disk, f"filler{n}").touch()
    yield
    for path in pathlib.Path(disk).glob("filler*"):
        path.unlink()


def inodes(cluster, results, what, disk):
    results.check(f"{what}: the status names the inodes", told(cluster, "DISK_NEARFULL", f"disk {disk} ", "inodes"))
    results.equal(f"{what}: it does not blame the blocks", [w for w in warnings(cluster) if "MiB left" in w["text"]], [])


def body(cluster, results):
    root = os.path.realpath(cluster.dir)
    blobs = os.path.join(cluster.host(HOST)["data_dir"], "blobs")
    cluster.stop(HOST)
    os.rename(blobs, f"{root}/old")
    os.mkdir(blobs)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g,nr_inodes=2000", "tmpfs", blobs], check=True)
    try:
        subprocess.run(["cp", "-a", f"{root}/old/.", blobs], check=True)
        cluster.start(HOST)
        image = upload(cluster, 1, 16)
        with without_inodes(blobs):
            inodes(cluster, results, "one disk", blobs)
        owners(cluster, results, "one disk", image, [blobs])
        disks = [add_disk(cluster, HOST, f"{root}/{name}") for name in ("disk a", "b")]
        with without_inodes(blobs):
            inodes(cluster, results, "several disks", blobs)
            before = chunk_files(blobs)
            image = upload(cluster, 2, 20)
            results.equal("a disk without inodes gets no chunks", chunk_files(blobs), before)
        must(cluster, HOST, "disk", "drain", blobs)
        swapped(cluster, results, image, *disks)
        owners(cluster, results, "several disks", image, disks)
        open_files(cluster, results, image)
    finally:
        subprocess.run(["umount", "-l", blobs], check=False)


if __name__ == "__main__":
    privileges.require("users")
    debian.own_mounts()
    raise SystemExit(lib.run_test("disk_causes", body, hosts=1, settings={"chunk_bytes": "1MiB", "disk_refetch_ms": "1s"}))
