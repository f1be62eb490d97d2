"""A replica on a failed disk may be the only one, although its record says `missing`. No command may give it up without consent.

The disks are bind mounts, and with LONG=1 also file systems whose device fails or hangs (needs root)."""
import contextlib
import hashlib
import json
import os
import pathlib
import signal
import subprocess
import sys

import lib
from lib import debian, loop_disk, machines
from lib.data_files import chunk_files, chunk_path, digest_in, is_whole

CHUNK = 16 * 1024
ONE_COPY = {"chunk_bytes": CHUNK, "replicas": 1, "write_replicas": 1}
TWO_COPIES = {**ONE_COPY, "replicas": 2}
OCTETS = {"Content-Type": "application/octet-stream"}


def until(what, check):
    value = lib.wait_until(check, 60, 0.1)
    if not value:
        raise lib.ClusterFailure(f"it does not happen that {what}")
    return value


class Disk:
    """A disk of @host. Unless a file system is there already, it is a bind mount of `real`."""

    def __init__(self, host, name):
        self.host, self.path, self.real = host, os.path.realpath(host.dir / name), host.dir / f"{name}.real"
        if not os.path.ismount(self.path):
            os.mkdir(self.path)
            self.real.mkdir()
            loop_disk.run("mount", "--bind", self.real, self.path)
        host.must("disk", "add", self.path)

    def alone(self):
        """All data goes here."""
        self.host.must("disk", "drain", os.path.realpath(self.host.data / "blobs"))
        return self

    def becomes(self, *states):
        until(f"the disk is {states}", lambda: any(
            d["path"] == self.path and d["state"] in states for d in self.host.call("GET", "/v1/host/disks").json()["disks"]))

    def unmount(self):
        loop_disk.run("umount", "-l", self.path)
        self.becomes("missing")

    def mount(self):
        loop_disk.run("mount", "--bind", self.real, self.path)
        self.becomes("ok")

    def read_only(self):
        remount = ["mount", "-o", "remount,ro,bind", self.path]
        until("no file is open for writing", lambda: subprocess.run(remount, capture_output=True, check=False).returncode == 0)
        self.becomes("read-only")


def chunks_of(image):
    return {hashlib.sha256(image[1][at:at + CHUNK]).hexdigest() for at in range(0, len(image[1]), CHUNK)}


def good_chunks(*hosts):
    return {digest_in(path) for host in hosts for path in chunk_files(host.data / "blobs") if is_whole(path)}


def records(host, image):
    return {r["host"]: r["state"] for r in host.call("GET", f"/v1/images/{image[0]}/replicas").json()["replicas"]}


def stored(host, count, seed=1):
    """An image with @count replicas, of which @host has one."""
    image = host.upload(seed)
    until("the image is in place", lambda: list(records(host, image).values()) == ["present"] * count and host.name in records(host, image))
    return image


def struck(asked, host, image):
    until("the replica stops counting", lambda: records(asked, image).get(host.name) != "present")


def reported(asked, host):
    """The log may have the missing replica before the host's next report names the disk. The answer must be no all along."""
    def names_the_disk():
        answers.append(json.loads(asked.command("ok-to-stop", host.name, "-o", "json")[1]))
        return answers[-1]["failed_disks"]
    answers = []
    until("the leader knows of the failed disk", names_the_disk)
    if any(answer["ok"] for answer in answers):
        raise lib.ClusterFailure(f"ok-to-stop said yes: {answers}")


def drain_state(asked, host):
    """It is not known during an election."""
    def known():
        reply = asked.call("GET", f"/v1/hosts/{host.name}/drain")
        return reply.status == 200 and reply.json()
    return until("the state of the drain is known", known)


def begin_drain(asked, host):
    until("the drain begins", lambda: asked.call("PATCH", f"/v1/hosts/{host.name}", {"drain": True}).status == 204)


def refused(results, what, host, words, *said):
    code, text = host.command(*words)
    results.check(f"{what} is refused", code == 3 and all(part in text for part in said), text)


def guarded(results, asked, disk, image):
    """Each command names the image whose only copy is on the failed disk."""
    name = disk.host.name
    reported(asked, disk.host)
    code, said = asked.command("ok-to-stop", name)
    results.check("ok-to-stop says no, and names the image and the disk", code == 1 and image[0] in said and disk.path in said, said)
    said = asked.must("host", "maintenance", name, "on")
    results.check("maintenance warns of the image", image[0] in said and disk.path in said, said)
    asked.must("host", "maintenance", name, "off")
    refused(results, "a reset without --yes", disk.host, ("host", "reset"), image[0])
    refused(results, "the removal of the disk", disk.host, ("disk", "remove", disk.path), image[0], "--accept-data-loss")
    refused(results, "the removal of the host", asked, ("host", "remove", name, "--force", "--yes"), image[0], "--lose-images")


def drained(results, asked, host, image, others):
    said = asked.must("drain", host.name, "--yes")
    results.check("the drain ends when the others have every chunk", "is drained" in said or "may be switched off" in said, said)
    results.equal("no chunk is left behind", chunks_of(image) - good_chunks(*others), set())
    asked.must("host", "remove", host.name, "--force", "--yes")
    host.kill()


def read_only_disk(site, results):
    one, two, three = site.cluster(3, **ONE_COPY)
    disk = Disk(three, "d1").alone()
    image, staged = stored(three, 1), (three.create("staged"), bytes(lib.Body(2, 100_000)))
    results.equal("data is staged", three.call("PUT", f"/v2/images/{staged[0]}/stage", staged[1], OCTETS).status, 204)
    disk.read_only()
    struck(one, three, image)
    struck(one, three, staged)
    reported(one, three)
    unseen = json.loads(one.command("ok-to-stop", "host3", "-o", "json")[1]).get("unseen_images", [])
    results.equal("staged data counts like an image", sorted(unseen), sorted([image[0], staged[0]]))
    code, said = one.command("host", "remove", "host3", "--force", "--yes")
    results.check("the host is not removed", code == 3 and "failed disk" in said and "--lose-images" in said, said)
    drained(results, one, three, image, (one, two))
    results.equal("neither is a chunk of the staged data", chunks_of(staged) - good_chunks(one, two), set())
    results.check("the image outlasts the host", one.serves(image))


def unmounted_disk(site, results):
    """The host has another disk that works."""
    one, two, three = site.cluster(3, **ONE_COPY)
    disk = Disk(three, "d1").alone()
    image = stored(three, 1)
    Disk(three, "d2")
    disk.unmount()
    struck(one, three, image)
    guarded(results, one, disk, image)
    begin_drain(one, three)
    until("another host is to fetch the image", lambda: len(records(one, image)) > 1)
    state = drain_state(one, three)
    results.equal("the drain waits for the disk", [state[key] for key in ("empty", "may_stop", "may_remove", "unseen_images", "failed_disks")],
                  [False, False, False, [image[0]], [disk.path]])
    disk.mount()
    drained(results, one, three, image, (one, two))


def given_up_host(site, results):
    """The host has no disk that works, so the planner gives it up. Then it dies, and no host remembers its reports."""
    one, two, three = site.cluster(3, **ONE_COPY, repair_after_ms="1s")
    disk = Disk(three, "d1").alone()
    image = stored(three, 1)
    three.must("disk", "remove", os.path.realpath(three.data / "blobs"))
    disk.unmount()
    until("another host is to fetch the image", lambda: len(records(one, image)) > 1)
    code, said = one.command("ok-to-stop", "host3")
    results.check("ok-to-stop says no", code == 1 and image[0] in said, said)
    three.kill()
    for host in (one, two):
        host.kill()
    one.start(), two.start()
    until("the host is down", lambda: one.ready() and one.hosts()["host3"]["state"] == "down")
    refused(results, "the removal", one, ("host", "remove", "host3", "--yes"), image[0], "--lose-images")
    results.equal("it works with consent", one.command("host", "remove", "host3", "--yes", "--lose-images")[0], 0)


def down_after_its_disk(site, results):
    one, _, three = site.cluster(3, **ONE_COPY, repair_after_ms="1s")
    disk = Disk(three, "d1").alone()
    image = stored(three, 1)
    disk.unmount()
    struck(one, three, image)
    reported(one, three)
    three.kill()
    until("the planner gives the host up", lambda: one.ready() and set(records(one, image)) - {"host3"})
    results.check("the record still names the host", "host3" in records(one, image), str(records(one, image)))
    refused(results, "the removal", one, ("host", "remove", "host3", "--yes"), image[0], "--lose-images")


def back_with_its_disk(site, results):
    """No leader knows of the failed disk, so the host leaves the image's record. Its replica is still the only one."""
    one, two, three = site.cluster(3, **ONE_COPY, repair_after_ms="1s")
    disk = Disk(three, "d1").alone()
    image = stored(three, 1)
    disk.unmount()
    struck(one, three, image)
    for host in (three, one, two):
        host.kill()
    one.start(), two.start()
    until("the host leaves the record", lambda: one.ready() and "host3" not in records(one, image))
    three.start()
    until("the host is back", three.ready)
    disk.mount()
    results.check("the image gets a replica again", lib.wait_until(lambda: "present" in records(one, image).values(), 120, 0.5), str(records(one, image)))
    results.check("and is served", one.call("GET", f"/v2/images/{image[0]}/file").data == image[1])


def rotted_elsewhere(site, results):
    """The records call the other replica good, and want no further one, so the drain has nothing to copy."""
    one, two = site.cluster(2, **TWO_COPIES)
    disk = Disk(two, "d1").alone()
    image = stored(two, 2)
    disk.read_only()
    struck(one, two, image)
    path = chunk_path(one.data / "blobs", min(chunks_of(image)))
    path.write_bytes(path.read_bytes()[::-1])
    drained(results, one, two, image, (one,))


def second_disk(site, results):
    """The check for the first disk outlasts a request, so its result is kept. That must not answer for the second disk."""
    one, two, three = site.cluster(3, **TWO_COPIES, down_ms="60s", suspect_ms="30s")
    first = Disk(one, "d1").alone()
    shared = stored(one, 2)
    other = two if "host2" in records(one, shared) else three
    second = Disk(one, "d2")
    first.unmount()
    struck(one, one, shared)
    sole = one.upload(2)
    until("the new image is in place", lambda: list(records(one, sole).values()) == ["present"] * 2)
    lost = [path for host in (two, three) for path in chunk_files(host.data / "blobs") if digest_in(path) == min(chunks_of(sole))]
    results.check("the new image is on the second disk", chunks_of(sole) <= set(map(digest_in, chunk_files(second.real))))
    lib.pause(other.process.pid)
    try:
        results.equal("the first check goes on", one.call("POST", "/v1/host/disks/remove", {"path": first.path}).status, 503)
    finally:
        other.process.send_signal(signal.SIGCONT)
    one.must("disk", "remove", first.path)
    second.unmount()
    for path in lost:
        path.write_bytes(path.read_bytes()[::-1])
    refused(results, "the removal of the second disk", one, ("disk", "remove", second.path), sole[0])


def has_piece(asked, upload, name):
    return lib.wait_until(lambda: asked.call("GET", upload).json()["pieces"].get(name) == [[0, 0]], 30)


def drained_pieces(site, results):
    one, _, _ = site.cluster(3, **TWO_COPIES)
    upload = "/v1/uploads/" + one.call("POST", "/v1/uploads", {"image": one.create("pieces"), "size": 5}).json()["id"]
    results.equal("a piece arrives", one.call("PUT", f"{upload}/pieces", b"piece", {**OCTETS, "X-Tessera-Piece": "0"}).status, 200)
    one.must("drain", "host1", "--yes")
    for name in ("host2", "host3"):
        results.check(f"after the drain of host1, {name} has it", has_piece(one, upload, name))


def pieces(site, results):
    """The other host is stopped, so the piece has one copy."""
    one, two = site.cluster(2, **TWO_COPIES)
    disk, other_disk = Disk(one, "d1").alone(), Disk(two, "d3").alone()
    two.stop()
    until("the host is alone", lambda: one.ready() and one.hosts()["host2"]["state"] == "down")
    image = one.create("pieces"), bytes(lib.Body(1, 100_000))
    upload = "/v1/uploads/" + one.call("POST", "/v1/uploads", {"image": image[0], "size": len(image[1])}).json()["id"]

    def send():
        return one.call("PUT", f"{upload}/pieces", image[1], {**OCTETS, "X-Tessera-Piece": "0"}).status

    results.equal("a piece arrives", (send(), one.call("GET", upload).json()["missing"]), (200, []))
    said = one.command("ok-to-stop", "host1")[1]
    results.check("ok-to-stop names the upload", "1 unfinished upload" in said and image[0] in said, said)
    Disk(one, "d2")
    disk.unmount()
    refused(results, "the removal of the disk", one, ("disk", "remove", disk.path), "1 unfinished upload", image[0])
    one.must("disk", "remove", disk.path, "--accept-data-loss")
    one.kill().start().ready()
    results.equal("the piece is missing then, also after a restart", one.call("GET", upload).json()["missing"], [[0, 0]])
    results.equal("it can be sent again", (send(), one.call("GET", upload).json()["missing"]), (200, []))
    two.start()
    machines.await_voters(one, two)
    results.check("the host that returns gets a copy", has_piece(one, upload, "host2"))
    other_disk.unmount()
    until("that copy is out of reach", lambda: not one.hosts()["host2"]["report"]["can"]["store"])
    refused(results, "the removal of the host", two, ("host", "remove", "host1", "--force", "--yes"), "unfinished upload", "--lose-images")
    one.call("POST", f"{upload}/seal", {})
    results.check("the image becomes whole", one.serves(image))


def forgotten_by_a_restore(site, results):
    """An image that is newer than the backup is on a disk that nobody has seen since the restore."""
    one, two = site.cluster(2, **ONE_COPY)
    disk, backup = Disk(two, "d1").alone(), one.backup("backup", "--with-secrets")
    stored(two, 1)
    disk.unmount()
    for host in (one, two):
        host.reset().start()
    one.must("restore", backup)
    two.join(one)
    machines.await_voters(one, two)
    refused(results, "the removal of the disk", two, ("disk", "remove", disk.path), "--accept-data-loss")
    said = one.must("drain", "host2", "--yes")
    results.check("the drain names the disk, and advises no removal", disk.path in said and "host remove" not in said, said)
    refused(results, "the removal of the host", one, ("host", "remove", "host2", "--force", "--yes"), "--lose-images")


def bad_device(site, results, fault):
    one, two, three = site.cluster(3, **ONE_COPY, disk_timeout_ms="3s")
    with loop_disk.FaultyDisk(os.path.realpath(three.dir / "device"), 256) as device:
        disk = Disk(three, "device").alone()
        image = stored(three, 1)
        device.drop_cache()
        getattr(device, fault)()
        three.command("scrub", "start")
        disk.becomes("failing", "hung", "read-only", "missing")
        struck(one, three, image)
        guarded(results, one, disk, image)
        begin_drain(one, three)
        results.check("the drain does not end without the data",
                      not drain_state(one, three)["empty"] or chunks_of(image) <= good_chunks(one, two))
        device.heal()
        three.kill()


def failing_disk(site, results):
    bad_device(site, results, "fail")


def hung_disk(site, results):
    bad_device(site, results, "hang")


def unmounting(story):
    """The story's directory can be deleted only without its mounts."""
    def run(site, results):
        try:
            story(site, results)
        finally:
            for machine in site.machines:
                machine.kill()
            points = [line.split()[1] for line in pathlib.Path("/proc/self/mounts").read_text(encoding="utf-8").splitlines()]
            for point in points:
                if point.startswith(os.path.realpath(site.dir) + "/"):
                    with contextlib.suppress(subprocess.CalledProcessError):
                        loop_disk.run("umount", "-l", "-c", point)
    run.__name__ = story.__name__
    return run


def main():
    stories = [read_only_disk, unmounted_disk, rotted_elsewhere, pieces]
    slow = [drained_pieces, second_disk, given_up_host, down_after_its_disk, back_with_its_disk, forgotten_by_a_restore, failing_disk, hung_disk]
    debian.own_mounts()
    chosen = [story for story in stories + slow if story.__name__ in sys.argv[1:]] or stories + (slow if lib.LONG else [])
    return machines.run("guards of failed disks", *map(unmounting, chosen))


if __name__ == "__main__":
    raise SystemExit(main())
