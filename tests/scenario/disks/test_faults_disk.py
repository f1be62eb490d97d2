"""A full disk: the data directory of one host is a small file system of its own (a loop device; needs root, else
the test says that it was skipped). A follower without room takes nothing new, serves reads that say how old they
are, and catches up by itself; a leader hands over. Then the disk of one host's images alone: unmounted, read-only."""
import itertools
import os
import shutil
import time

import lib
from lib import blame, privileges
from lib.small_disks import DISK_MIB, Hog, SmallDisks, empty, ended, fill, run

SLOW = True


def upload(client, seed, mib=40):
    image_id, body = client.create(f"disk {seed}").json()["id"], lib.Noise(seed, mib * lib.MIB)
    return image_id, body, client.upload(image_id, body, timeout=90)


def codes(cluster, name):
    return {warning["code"] for warning in cluster.status(name)["warnings"]}


def caught_up(cluster, seconds=30):
    """All hosts have applied the same, which their leader has compared (STATE_DIVERGED else)."""
    return lib.wait_until(lambda: len({cluster.status(n)["applied"] for n in cluster.names()}) == 1
                          and not codes(cluster, cluster.names()[0]) & {"DISK_FULL", "STATE_DIVERGED", "HOST_DOWN"}, seconds)


def make_changes(client, seconds, done=None):
    """Changes with 60 KB each until done() or time is up, or, without done, ten a second; the set of status codes. (As many
    as a fast machine can make in a time would fill the small disk with metadata that stays.)"""
    seen, end, n = set(), time.monotonic() + seconds, 0
    while time.monotonic() < end and not (done and done()):
        seen.add(client.create(f"fill {n}", property="y" * 60000).status)
        n += 1
        time.sleep(0 if done else 0.1)
    return seen


def a_full_follower(cluster, results, client, folder):
    pid = cluster.host("host2")["pid"]
    fill(folder)
    seen = make_changes(client, 40, lambda: "DISK_FULL" in codes(cluster, "host1"))
    seen |= make_changes(client, 3)
    results.equal("changes go on while one host's log and store have no room at all", seen, {201})
    results.check("that is told by every host", lib.wait_until(
        lambda: all("DISK_FULL" in codes(cluster, n) for n in cluster.names()), 10), str(codes(cluster, "host1")))
    results.check("the host still runs", not ended(pid))
    with lib.Client(cluster, "host2") as reader:
        reply = reader.call("GET", "/v2/images?limit=1")
        stale = reply.headers.get("X-Tessera-Stale")
        results.check("and reads from it are answered, and say how old they are",
                      reply.status == 200 and stale is not None and int(stale) >= 1, f"{reply.status} stale={stale}")
    empty(folder)
    results.check("with space again it catches up by itself", caught_up(cluster), str(codes(cluster, "host1")))
    results.check("in the same process", not ended(pid) and cluster.host("host2")["pid"] == pid)


def a_full_leader(cluster, results, client, folder):
    def led_by_small():
        cluster.tessera(cluster.leader(), "leader", "transfer")
        return lib.wait_until(lambda: cluster.leader() == "host2", 2)

    if not results.check("the host on the small disk leads", lib.wait_until(led_by_small, 30)):
        return
    pid = cluster.host("host2")["pid"]
    fill(folder)
    seen = make_changes(client, 40, lambda: cluster.leader(["host1"]) not in ("host2", None))
    results.check("a leader without room hands over; no change fails", seen <= {201}, str(seen))
    results.check("another host leads", lib.wait_until(lambda: cluster.leader(["host1"]) not in ("host2", None), 5))
    results.equal("and changes go on", make_changes(client, 2), {201})
    empty(folder)
    results.check("it follows again when there is space", caught_up(cluster), str(codes(cluster, "host1")))
    results.check("all in one process", not ended(pid))


def no_inodes(cluster, results, client, folder, stored):
    junk = os.path.join(folder, "junk")
    os.mkdir(junk)
    numbers = itertools.count()
    Hog(folder, lambda: os.mknod(os.path.join(junk, str(next(numbers)))))
    image_id, data, reply = upload(client, "inodes", 8)
    stored.append((image_id, data))
    results.equal("uploads go on when no file can be made on one host's disk", reply.status, 204)
    blame.only(cluster, results, "a disk without inodes", cluster.names(), "DISK_FULL",
               besides={"REPLICAS_LOW": "an image was uploaded that this disk cannot take"})
    texts = [warning["text"] for warning in cluster.status("host1")["warnings"]]
    results.check("the status says that it lacks inodes, and not bytes", "host2 has no free inodes (df -i)" in texts[0], str(texts))
    Hog.stop(folder)
    shutil.rmtree(junk)
    results.check("until files can be made again", lib.wait_until(
        lambda: "DISK_FULL" not in codes(cluster, "host1"), 20), str(codes(cluster, "host1")))


def one_full(cluster, results, client, disks, stored):
    no_inodes(cluster, results, client, disks.mounted["host2"], stored)
    replies = [upload(client, seed) for seed in range(7)]
    stored += [(image_id, body) for image_id, body, reply in replies if reply.status == 204]
    results.equal("uploads go on when one host's disk takes no more images", [r.status for _, _, r in replies], [204] * 7)
    a_full_follower(cluster, results, client, disks.mounted["host2"])
    a_full_leader(cluster, results, client, disks.mounted["host2"])


def body(cluster, results):
    with SmallDisks(cluster) as disks:
        if not disks.move("host2"):
            results.skip("no loop mounts here")
            return
        results.check("a host moves to a small disk", cluster.await_ready(30) is not None)
        stored = []
        with lib.Client(cluster, "host1") as client:
            one_full(cluster, results, client, disks, stored)
        for name in cluster.names():
            with lib.Client(cluster, name) as reader:
                wrong = sum(reader.download(image_id)[1] != data.sha256 for image_id, data in stored)
            results.equal(f"{name} serves every byte of what was stored", wrong, 0)
        cluster.expected_down.update(cluster.names())


def unmounted(cluster, results):
    """F24: the image directory of a host that runs is unmounted, then read-only, and is back each time."""
    folder, name = os.path.join(cluster.host("host2")["data_dir"], "blobs"), "host2"
    disk = folder + ".disk"

    def told(code, present=True):
        return lib.wait_until(lambda: all((code in codes(cluster, n)) == present for n in cluster.names()), 10)

    def go_on(what, seed):
        """Uploads and downloads through the host itself and another one."""
        for through in (name, "host1"):
            with lib.Client(cluster, through) as client:
                image_id, data, reply = upload(client, seed, 9)
                results.equal(f"{what}: an upload through {through} succeeds", reply.status, 204)
                stored.append((image_id, data))
                wrong = sum(client.download(image)[1] != data.sha256 for image, data in stored)
                results.equal(f"{what}: {through} serves every byte", wrong, 0)

    def replicas(host):
        return next(h for h in cluster.status("host1")["hosts"] if h["name"] == host)["report"]["replicas_present"]

    def different():
        """What hosts count as replicas: images with the same data are one."""
        return len({data.sha256 for _, data in stored})
    cluster.stop(name)
    os.rename(folder, disk)
    os.mkdir(folder, 0o700)
    if not privileges.allow(results, "a disk that is unmounted", "mounts"):
        return
    assert run("mount", "--bind", disk, folder)
    stored = []
    try:
        cluster.start(name)
        results.check("a host has a mount for its images", cluster.await_ready(30) is not None)
        go_on("before", 1)
        cluster.settle()
        results.equal("it has a replica of each", replicas(name), different())
        before, pid = different(), cluster.host(name)["pid"]
        results.check("unmounted", run("umount", "-l", folder))
        blame.only(cluster, results, "an unmounted image directory", cluster.names(), "DISK_GONE")
        go_on("unmounted", 2)
        results.check("nothing was written into the empty directory, and nothing taken for deleted",
                      os.listdir(folder) == [] and replicas(name) == before, f"{os.listdir(folder)} {replicas(name)}")
        results.check("mounted again", run("mount", "--bind", disk, folder))
        results.check("it is used again by itself", told("DISK_GONE", False) and told("REPLICAS_LOW", False))
        cluster.settle()
        results.equal("and gets what it missed", replicas(name), different())
        results.check("read-only", run("mount", "-o", "remount,bind,ro", folder))
        blame.only(cluster, results, "a read-only image directory", cluster.names(), "DISK_ERRORS")
        go_on("read-only", 3)
        results.check("writable again", run("mount", "-o", "remount,bind,rw", folder) and told("DISK_ERRORS", False))
        go_on("afterwards", 4)
        results.check("all in one process", not ended(pid))
    finally:
        cluster.verb("kill", name)
        run("umount", "-l", folder)
        cluster.expected_down.add(name)


def refuses_writes(cluster, results):
    """After an error of the disk the kernel writes nothing more, though the mount may still look writable. No client notices."""
    name, folder = "host2", os.path.join(cluster.host("host2")["data_dir"], "blobs")
    image = folder + ".img"
    cluster.stop(name)
    os.rename(folder, folder + ".old")
    os.mkdir(folder, 0o700)
    with open(image, "wb") as f:
        f.truncate(DISK_MIB * lib.MIB)
    if not privileges.allow(results, "a folder on a small disk", "loop"):
        return
    assert run("mkfs.ext4", "-q", "-m", "0", image) and run("mount", "-o", "loop", image, folder)
    try:
        run("cp", "-a", folder + ".old/.", folder)
        os.sync()
        cluster.start(name)
        results.check("a host has a disk for its images", cluster.await_ready(30) is not None)
        if not run("mount", "-o", "remount,abort", folder):  # as after an error (ext4(5))
            results.skip("this kernel cannot do that")
            return
        with lib.Client(cluster, "host1") as client:
            replies = [upload(client, seed, 9)[2].status for seed in range(50, 53)]
        results.equal("uploads go on", replies, [204] * 3)
        blame.only(cluster, results, "a disk that refuses writes", cluster.names(), "DISK_ERRORS",
                   besides={"REPLICAS_LOW": "images were uploaded that this disk cannot take"})
    finally:
        cluster.verb("kill", name)
        run("umount", "-l", folder)
        cluster.expected_down.add(name)


def read_only(cluster, results):
    """The disk of all that a host has becomes read-only, as ext4 does after an error: of one host of several, then of the only one."""
    name = cluster.leader()
    others = [n for n in cluster.names() if n != name]
    with SmallDisks(cluster) as disks:
        if not disks.move(name):
            results.skip("no mounts here")
            return
        results.check("a host has a disk of its own", cluster.await_ready(30) is not None)
        with lib.Client(cluster, name) as client:
            image, data, reply = upload(client, 1, 9)
            results.equal("an image is stored", reply.status, 204)
        pid, disk = cluster.host(name)["pid"], disks.mounted[name]
        if not run("mount", "-o", "remount,abort", disk):
            results.skip("this kernel cannot do that")
            return

        def blamed(host):
            status = cluster.status(host)
            return status is None or any(w["code"] == "DISK_ERRORS" and f" {name}:" in w["text"] for w in status["warnings"])

        with lib.Client(cluster, name) as client:
            results.equal("a change is not confirmed", client.create("lost").status, 503)
        if others:
            with lib.Client(cluster, others[0]) as client:
                results.check("the others take changes", lib.wait_until(lambda: client.create("elsewhere").status == 201, 20))
        results.check("the status of each host names the disk", lib.wait_until(lambda: all(blamed(n) for n in cluster.names()), 20),
                      str([(cluster.status(n) or {}).get("warnings") for n in cluster.names()]))
        with lib.Client(cluster, name) as client:
            results.equal("the host serves what it has", client.download(image)[1], data.sha256)
            reply = client.create("refused")
            results.check("and refuses changes, with the reason", reply.status == 503 and b"cannot be written" in reply.data, repr(reply))
        run("umount", "-l", disk)
        run("cp", disk + ".img", disk + ".new")  # the host's open files keep the old file system as it is
        run("e2fsck", "-fy", disk + ".new")
        results.check("a mended disk is mounted in its place", run("mount", "-o", "loop", disk + ".new", disk))
        results.check("the host goes on by itself", lib.wait_until(lambda: not blamed(name), 30) and
                      cluster.await_ready(30) is not None)
        results.check("under its old process id", not ended(pid))
        with lib.Client(cluster, name) as client:
            results.equal("with all that it had", client.download(image)[1], data.sha256)
            results.equal("and takes changes", client.create("again").status, 201)
            run("mount", "-o", "remount,abort", disk)
            results.equal("the disk fails again", client.create("lost").status, 503)
        results.check("the host waits for it", lib.wait_until(lambda: "DISK_ERRORS" in codes(cluster, name), 20))
        cluster.stop(name)  # it must stop in order while it waits
        cluster.expected_down.update(cluster.names())


def small_map(cluster, results):
    """F16: a metadata store at 80 % of its map takes no new images, and all else, until images were deleted."""
    with lib.Client(cluster, "host1") as client:
        made, reply, end = [], None, time.monotonic() + 300
        while time.monotonic() < end and (reply is None or reply.status == 201):
            reply = client.create(f"fill {len(made)}", **{f"property{k}": "y" * 60000 for k in range(3)})
            made += [reply.json()["id"]] if reply.status == 201 else []
            time.sleep(0.05)
        results.check("at 80 % of the map a new image is refused, with the reason", reply.status == 503 and b"nearly full" in reply.data,
                      repr(reply))
        results.check("long after the store began to fill", len(made) > 100, str(len(made)))
        results.check("every host tells of it", lib.wait_until(
            lambda: all("DISK_FULL" in codes(cluster, n) for n in cluster.names()), 15), str(codes(cluster, "host1")))
        results.equal("other changes are taken", client.call("PUT", f"/v2/images/{made[0]}/tags/a").status, 204)
        results.equal("and deletes", {client.delete(image).status for image in made[: len(made) // 2]}, {204})
        results.check("after which there is room again by itself", lib.wait_until(
            lambda: client.create("again").status == 201 and "DISK_FULL" not in codes(cluster, "host1"), 30))


if __name__ == "__main__":
    NAME = os.path.basename(__file__)
    FAILED = [lib.run_test(NAME, body), lib.run_test(f"{NAME} unmounted", unmounted),
              lib.run_test(f"{NAME} refuses writes", refuses_writes),
              lib.run_test(f"{NAME} read-only", read_only), lib.run_test(f"{NAME} read-only, alone", read_only, hosts=1),
              lib.run_test(f"{NAME} small map", small_map, settings={"metadata_map_bytes": "48MiB"})]
    raise SystemExit(any(FAILED))
