"""What the status says of disks and data, and that it blames nothing else. Each host has a small file system of its own
(needs root, else the test says that it was skipped), which another program fills while nobody writes to the cluster.
Then data that is gone from all hosts. `tessera status --check` as monitoring calls it."""
import contextlib
import glob
import hashlib
import os
import subprocess
import time

import lib
from lib import busy
from lib.small_disks import SmallDisks, empty, leave


def fill(folder, spare=0):
    """Another program's file takes all but `spare` bytes."""
    with open(os.path.join(folder, "filler"), "ab") as f:
        step, size = lib.MIB, f.tell()
        while step >= 4096:
            free = os.statvfs(folder)
            try:
                if free.f_bavail * free.f_frsize - spare < step:
                    raise OSError
                os.posix_fallocate(f.fileno(), size, step)
                size += step
            except OSError:
                step //= 4


def fill_for_good(cluster, name, folder):
    """A host makes room by emptying its trash, so the other program takes that room too."""
    def trash_is_gone():
        fill(folder)
        return cluster.chunk_bytes(name, "trash") == 0
    lib.wait_for(trash_is_gone, 30, 0.5)
    fill(folder)


def codes(cluster, name):
    status = cluster.status(name)
    return sorted({warning["code"] for warning in status["warnings"]}) if status else ["no answer"]


def blamed(cluster, name, code):
    """The names of the hosts that the warnings with this code name, as one host tells it."""
    status = cluster.status(name) or {"warnings": []}
    return {host for host in cluster.names() for w in status["warnings"] if w["code"] == code and f" {host} " in w["text"]}


def check_command(cluster, name, socket=None):
    """(exit code, output) of `tessera status --check`."""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", socket or cluster.host(name)["admin_socket"],
                           "status", "--check"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=30, check=False)
    return done.returncode, done.stdout


def health(cluster, name, what):
    with lib.Client(cluster, name) as client:
        return client.call("GET", f"/health/{what}", token=False).status


def one_full(cluster, results, disks):
    full = cluster.leader()
    others = [n for n in cluster.names() if n != full]
    fill_for_good(cluster, full, disks.mounted[full])
    results.check("another program fills the leader's disk: every host says so, and nothing else", lib.wait_until(
        lambda: all(codes(cluster, n) == ["DISK_FULL"] and blamed(cluster, n, "DISK_FULL") == {full}
                    for n in cluster.names()), 15), str([codes(cluster, n) for n in cluster.names()]))
    results.check("before anybody wrote anything, a host with room leads", lib.wait_until(
        lambda: cluster.leader(others) in others, 10), str(cluster.leader(others)))
    results.equal("load balancers leave the full host out", [health(cluster, full, w) for w in ("ready", "write")], [503, 503])
    with lib.Client(cluster, others[0]) as client:
        results.equal("changes go on elsewhere", client.create("one is full").status, 201)
    code, text = check_command(cluster, others[0])
    results.check("the check for monitoring warns, in one line", code == 1 and text.count("\n") == 1
                  and text.startswith("WARNING: DISK_FULL ") and full in text, f"{code} {text}")
    return full


def nearly_full(cluster, results, disks):
    """Two of three hosts have room for small images only; the third has plenty."""
    short = cluster.names()[1:]
    for name in short:
        leave(cluster, name, disks.mounted[name], 84)
    results.check("two hosts are nearly full: the status says which uploads will be refused", lib.wait_until(
        lambda: all(codes(cluster, n) == ["DISK_NEARFULL"] and "images of more than" in cluster.status(n)["warnings"][0]["text"]
                    for n in cluster.names()), 15),
        str([codes(cluster, n) for n in cluster.names()]))
    with lib.Client(cluster, "host1") as client:
        image_id = client.create("too large").json()["id"]
        began = time.monotonic()
        reply = client.upload(image_id, lib.Noise(1, 25 * lib.MIB))
        results.timely("an upload without room is answered within 10 s", *busy.in_time(began, 10))
        results.check("such an upload is refused, and told why", reply.status == 413 and b"2 others that should store it have no room for it"
                      in reply.data, repr(reply))
        results.equal("a small one is stored", client.upload(image_id, lib.Noise(1, 2 * lib.MIB)).status, 204)
        client.delete(image_id)
    cluster.settle()  # or the data of these uploads would later free room on a disk that the test has filled
    lib.wait_for(lambda: not any(cluster.chunk_bytes(name, "trash") for name in short), 60, 0.2)  # they purge it, as they lack room
    for name in short:
        empty(disks.mounted[name])
    for mib, names, text in ((50, short, "no image can be uploaded"), (22, short[:1], f"host {short[0]} has 2")):
        for name in names:
            leave(cluster, name, disks.mounted[name], mib)
        results.check(f"{mib} MiB left on {len(names)}: one warning", lib.wait_until(
            lambda text=text: [w["text"].startswith(text) for w in cluster.status("host1")["warnings"]] == [True], 30),
            str(cluster.status("host1")["warnings"]))
        for name in names:
            empty(disks.mounted[name])
    results.check("with room all is well", lib.wait_until(lambda: codes(cluster, "host1") == [], 15), str(codes(cluster, "host1")))


def no_room_for_a_replica(cluster, results, disks):
    """A host missed an upload, and has no room for it when it is back."""
    cluster.stop("host3")
    with lib.Client(cluster, "host1") as client:
        image_id = client.create("missed").json()["id"]
        results.equal("an upload that a host misses", client.upload(image_id, lib.Noise(3, 9 * lib.MIB)).status, 204)
        fill(disks.mounted["host3"], 50 * lib.MIB)
        cluster.start("host3")
        results.check("it lacks the replica: REPLICAS_LOW, and nothing else", lib.wait_until(
            lambda: all(codes(cluster, n) == ["REPLICAS_LOW"] for n in cluster.names()), 20), str([codes(cluster, n) for n in cluster.names()]))
        empty(disks.mounted["host3"])
        results.check("until there is room", lib.wait_until(lambda: codes(cluster, "host1") == [], 30), str(codes(cluster, "host1")))
        client.delete(image_id)
    cluster.settle()


def all_full(cluster, results, disks, first):
    for name in cluster.names():
        if name != first:
            fill_for_good(cluster, name, disks.mounted[name])
    results.check("all disks are full: that is what every host says", lib.wait_until(
        lambda: all(codes(cluster, n) == ["DISK_FULL", "NO_ROOM"] and blamed(cluster, n, "DISK_FULL") == set(cluster.names())
                    for n in cluster.names()), 15), str([codes(cluster, n) for n in cluster.names()]))
    with lib.Client(cluster, first) as client:
        reply = client.create("all are full")
        results.check("a change is refused, with the reason", reply.status == 503 and b"full" in reply.data, repr(reply))
    results.equal("and that changes nothing in what they say", [codes(cluster, n) for n in cluster.names()], [["DISK_FULL", "NO_ROOM"]] * 3)
    code, text = check_command(cluster, first)
    results.check("an error for monitoring", code == 2 and text.startswith("ERROR: NO_ROOM "), f"{code} {text}")


def body(cluster, results):
    results.equal("a healthy cluster is OK for monitoring", check_command(cluster, "host1")[0], 0)
    code, text = check_command(cluster, "host1", "/nowhere/admin.sock")
    results.check("nobody answers", code == 3 and text.startswith("UNKNOWN: ") and text.count("\n") == 1, f"{code} {text}")
    with SmallDisks(cluster) as disks:
        if not all(disks.move(name) for name in cluster.names()):
            results.skip("no loop mounts here")
            return
        results.check("each host has a small disk", cluster.await_ready(30) is not None)
        results.check("and all is well", lib.wait_until(lambda: codes(cluster, "host1") == [], 20), str(codes(cluster, "host1")))
        nearly_full(cluster, results, disks)
        no_room_for_a_replica(cluster, results, disks)
        first = one_full(cluster, results, disks)
        all_full(cluster, results, disks, first)
        for name in cluster.names():
            empty(disks.mounted[name])
        results.check("with room they recover by themselves", lib.wait_until(
            lambda: all(codes(cluster, n) == [] for n in cluster.names()), 30), str([codes(cluster, n) for n in cluster.names()]))
        with lib.Client(cluster, first) as client:
            results.equal("and take changes", client.create("room again").status, 201)
        cluster.expected_down.update(cluster.names())


def remove(cluster, names, chunk):
    """Takes the chunk's file from these hosts."""
    digest = hashlib.sha256(chunk).hexdigest()
    for name in names:
        for path in glob.glob(os.path.join(cluster.host(name)["data_dir"], "blobs", "chunks", "*", digest)):
            os.unlink(path)


def damaged(cluster, image_id):
    """A download finds out that a chunk is gone."""
    with lib.Client(cluster, "host1") as client, contextlib.suppress(*lib.NETWORK_ERRORS):
        return client.download(image_id)[0] != 200
    return True


def lost(cluster, results):
    """A chunk that two images share is gone from all hosts."""
    shared, rest = bytes(lib.Noise(1, 4 * lib.MIB)), [bytes(lib.Noise(n, lib.MIB)) for n in (2, 3)]
    names, images = ["first\n\x1b[31m <b>", "second " + "\u00e4" * 100], []
    with lib.Client(cluster, "host1") as client:
        for name, data in zip(names, rest):
            images.append(client.create(name).json()["id"])
            results.equal("an image is stored", client.upload(images[-1], shared + data).status, 204)
        cluster.settle()
        results.check("on all hosts", all(
            len(glob.glob(os.path.join(cluster.host(n)["data_dir"], "blobs", "chunks", "*", "*"))) == 3 for n in cluster.names()))
        remove(cluster, cluster.names(), shared)
        results.check("a shared chunk is gone from all hosts: a download fails", damaged(cluster, images[0]))
        results.check("every host names both images, and blames nothing else", lib.wait_until(
            lambda: all(codes(cluster, n) == ["DATA_LOST"] and all(any(i in w["text"] for w in cluster.status(n)["warnings"])
                                                                   for i in images) for n in cluster.names()), 60),
            str(cluster.status("host2")["warnings"]))
        code, text = check_command(cluster, "host2")
        results.check("an error for monitoring, in one line", code == 2 and text.count("\n") == 1 and "\x1b" not in text, f"{code} {text!r}")
        again = client.create("again").json()["id"]
        results.equal("the data of the first image is uploaded again", client.upload(again, shared + rest[0]).status, 204)
        results.check("which heals both", lib.wait_until(lambda: all(codes(cluster, n) == [] for n in cluster.names()), 60),
                      str(cluster.status("host2")["warnings"]))
        results.equal("they can be downloaded", [client.download(i)[1] for i in images],
                      [hashlib.sha256(shared + data).hexdigest() for data in rest])


if __name__ == "__main__":
    NAME = os.path.basename(__file__)
    FAILED = [lib.run_test(NAME, body), lib.run_test(f"{NAME} lost", lost)]
    raise SystemExit(any(FAILED))
