"""The command sends the disks of an export in pieces, and ends with one image for each, whatever is killed on the way.
With LONG=1 the export has 4 GiB of data, and the test needs about 30 GiB of room.

usage: tests/scenario/run exports -- [STEP...]     only these steps
"""
import contextlib
import gzip
import json
import os
import pathlib
import pty
import re
import signal
import socket
import subprocess
import sys
import threading
import time

import lib
from lib import archives, remedy
from lib.gated_command import TESSERA, Gate
from lib.line import Line
from lib.tenant_shell import Shell
from lib.vsphere_export import Export

SLOW = True
MARK = "tessera_unfinished_upload"
LARGE = [1024] * 4 if lib.LONG else [2, 34, 2, 2]  # MiB


class CountingLine(Line):
    """Counts what the command sends to all hosts, and calls each of `faults`, [(bytes, function)], before more than that has passed.
    The connection breaks if the function returns True."""

    def __init__(self):
        super().__init__()
        self.sent, self.faults, self.lock = 0, [], threading.Lock()

    def pass_on(self, source, target, free):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 18):
                with self.lock:
                    self.sent += len(data) if free else 0
                    if self.faults and self.sent > self.faults[0][0] and self.faults.pop(0)[1]() is True:
                        break
                target.sendall(data)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class User(Shell):
    type_remedy = Shell.run

    def upload(self, *words, faults=(), killed_at=None):
        """Returns the IDs, and notes what the command has said, read and sent."""
        def kill():
            os.kill(command.pid, signal.SIGKILL)
            return True

        with CountingLine() as line, open(self.home / "said", "w+", encoding="utf-8") as said:
            line.faults = [*faults, *([(killed_at, kill)] if killed_at else [])]
            through = {"https_proxy": f"http://127.0.0.1:{line.listener.getsockname()[1]}", "no_proxy": "", "NO_PROXY": ""}
            with subprocess.Popen([TESSERA, "image", "upload", *words], env={**self.environment, **through}, cwd=self.home, text=True,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=said) as command:
                ids = command.stdout.read().split()
                os.waitid(os.P_PID, command.pid, os.WEXITED | os.WNOWAIT)
                self.read = int(pathlib.Path(f"/proc/{command.pid}/io").read_text(encoding="ascii").split()[1])
            self.code, self.sent, self.said = command.returncode, line.sent, (self.home / "said").read_text(encoding="utf-8")
            assert not line.faults, f"the command ended before its fault: {self.said}"
        return ids

    def images(self, name):
        return {image["id"]: image for image in json.loads(self(f"tessera image list --json --search {name}"))}

    def active(self, name):
        return {key for key, image in self.images(name).items() if image["status"] == "active"}

    def has_exactly(self, name, ids, export):
        images = self.images(name)
        self.results.check(f"{name}: one image for each disk", len(ids) == len(export.raws) and set(ids) == set(images), self.said)
        self.results.equal(f"{name}: none is marked or flawed", [key for i in images.values() for key in (MARK, "tessera_unbootable") if key in i], [])
        for image, raw in zip(ids, export.raws):
            done = self.run(f"tessera image download {image} --file got --yes; qemu-img compare -f raw -F {images[image]['disk_format']} {raw} got")
            self.results.check(f"{name}: the guest sees {raw.name}", done.returncode == 0, done.stdout + done.stderr)


def large_export(results, cluster, user, export):
    user.has_exactly("calm", user.upload(export.ova, "--unpack", "--name", "calm"), export)
    results.check("the file is read at most three times", user.read <= 3 * export.size, f"{user.read / export.size:.2f}")
    results.check("and sent once", export.size * 0.9 < user.sent <= 1.1 * export.size, f"{user.sent / export.size:.2f}")

    words = (export.ova, "--unpack", "--name", "rough")
    user.upload(*words, killed_at=(LARGE[0] + LARGE[1] / 2) * lib.MIB)
    begun = set(user.images("rough"))
    ids = user.upload(*words, faults=[(LARGE[1] / 4 * lib.MIB, lambda: cluster.kill("host1"))])  # the host of the login
    cluster.start("host1")
    cluster.await_ready()
    user.has_exactly("rough", ids, export)
    results.equal("the images of the first run were continued", set(ids[:2]), begun)


def every_source_continues(results, user, admin, export):
    (user.home / "small.ova.gz").write_bytes(gzip.compress(export.ova.read_bytes(), 0))
    for name, who, *words in (("folder", user, export.folder), ("packed", user, "small.ova.gz", "--unpack"),
                              ("converted", user, export.ova, "--unpack", "--convert", "qcow2"), ("given", admin, export.folder, "--owner", "demo")):
        who.upload(*words, "--name", name, killed_at=export.size * 0.75)
        who.has_exactly(name, who.upload(*words, "--name", name), export)
        results.check(f"{name}: the first disk is not sent again", who.sent < export.size * 0.75, who.sent)


def only_the_same_upload_continues(results, user, admin, export):
    words = ("--unpack", "--name", "twin")
    user.upload(export.ova, *words, "--tag", "a", killed_at=export.size * 0.75)
    begun, other = set(user.images("twin")), Export(user.home, "other", [2, 1])  # its first disk is the same
    for what, who, *more in (("another export", user, other.ova, "--tag", "a"), ("other options", user, export.ova), ("another owner", admin, export.ova, "--tag", "a")):
        results.equal(f"{what}: both images are new", len(set(who.upload(*more, *words)) - begun), 2)
    results.equal("the same command continues", set(user.upload(export.ova, *words, "--tag", "a")), begun)
    results.equal("and after that makes new images", len(set(user.upload(export.ova, *words, "--tag", "a")) - begun), 2)
    results.equal("no run has deleted an image", len(admin.active("twin")), 10)

    words = (export.ova, "--unpack", "--name", "copied")
    user.upload(*words, killed_at=export.size * 0.75)
    first, = user.active("copied")
    copy, = user.upload(export.raws[1], "--name", "copied", "--property", f"{MARK}={user.fields(first, MARK)[0]}")
    user(f"tessera image delete {first}")
    results.check("a mark on other data is no success", user.upload(*words) == [] and "does not have the data" in user.said, user.said)
    results.equal("and the next run leaves that image alone", {copy, *user.upload(*words)}, user.active("copied"))


def two_at_once(results, user, export):
    said, second = user.home / "second", []

    def start_second():
        with open(said, "wb") as file:
            second.append(subprocess.Popen([TESSERA, "image", "upload", export.folder, "--name", "both"], env=user.environment, text=True,
                                           stdout=subprocess.PIPE, stderr=file))
        lib.wait_for(lambda: b"waiting for another run" in said.read_bytes() or second[0].poll() is not None, 60)

    ids = user.upload(export.folder, "--name", "both", faults=[(export.size * 0.75, start_second)])
    ids += second[0].communicate(timeout=120)[0].split()
    results.check("a second run says that it waits", b"waiting for another run" in said.read_bytes(), said.read_bytes())
    results.equal("and each has its own images", (len(ids), sorted(ids)), (4, sorted(user.active("both"))))


def leftovers(results, user, admin, export):
    words = (export.folder, "--name", "left")
    project = json.loads(user("tessera project show --json"))["id"]
    used = sum(image["owner"] == project for image in json.loads(user("tessera image list --json")))
    admin(f"tessera quota set demo image_count_total={used + 1}")
    user.upload(*words)
    results.check("a refusal counts all disks", user.code == 3 and f"use {used}, and these 2 disks need 2" in user.said and "delete" not in user.said, user.said)
    admin(f"tessera quota set demo image_count_total={used + 3}")
    user.upload(*words, killed_at=export.size * 0.75)
    begun = set(user.images("left"))
    user.upload(*words, "--tag", "x")
    results.check("leftovers do not delay a refusal", user.code == 3 and user.sent < lib.MIB and all(i in user.said for i in begun), user.said)
    admin(f"tessera quota set demo image_count_total={used + 4}")
    results.equal("an option of the first disk makes all images new", len(set(user.upload(*words, "--min-disk", "1")) - begun), 2)
    results.equal("and the leftovers are named, the second disk also as a second match", sorted(user.said.count(i) for i in begun), [1, 2])
    results.equal("their own command continues them at the limit", set(user.upload(*words)), begun)
    admin("tessera quota set demo image_count_total=1000")


def damage(results, user, export):
    whole, path = export.ova.read_bytes(), user.home / "spoiled.ova"
    spoiled = archives.flipped(whole, export.size - lib.MIB)
    path.write_bytes(spoiled)
    user.upload(path, "--unpack")
    results.check("a damaged last disk is found before anything is sent", user.code == 3 and "is damaged" in user.said and user.sent < lib.MIB, user.said)

    def spoil_unseen():
        times = path.stat()
        with open(path, "r+b") as file:
            file.write(spoiled)
        os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))

    for more in ((), ("--convert", "raw")):
        path.write_bytes(whole)
        user.upload(path, "--unpack", *more, faults=[(lib.MIB, spoil_unseen)])
        results.check(f"and so is a change after the verification {more}", user.code == 1 and "changed while" in user.said, user.said)
    results.equal("nothing is left", user.images("spoiled"), {})


def early_refusals(results, user, admin, export):
    def refused(reason, *words):
        user.upload(*words)
        results.check(f"{words} is refused unread", user.code == 3 and reason in user.said and user.read < 8 * lib.MIB and "converting" not in user.said,
                      f"{user.read} bytes: {user.said}")

    used = sum(image["size"] or 0 for image in json.loads(user("tessera image list --json"))) // lib.MIB
    admin(f"tessera quota set demo image_size_total={used + 6}M")
    for source in (("large.ova", "--unpack"), ("large", "--convert", "raw"), ("large-1.raw",), ("large/vm-2.vmdk", "--convert", "raw")):
        refused("image_size_total", *source)
        refused("403", *source, "--public")
    refused("nobody", "large", "--owner", "nobody")
    user.upload(export.folder, "--name", "tight", killed_at=export.size * 0.75)
    user.has_exactly("tight", user.upload(export.folder, "--name", "tight"), export)  # what the first run has begun is not counted twice
    admin("tessera quota set demo image_size_total=1T; tessera config set image_size_cap 8MiB")
    refused("larger than the limit", "large")
    admin("tessera config unset image_size_cap")


def silent_stream(results, user, export):
    """The second disk of a pipe takes longer than upload_idle_ms."""
    data = export.ova.read_bytes()
    with subprocess.Popen([TESSERA, "image", "upload", "-", "--disk", "1", "--name", "silent", "--property", "img_signature=c2ln"], env=user.environment,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0) as command:
        with contextlib.suppress(BrokenPipeError):
            command.stdin.write(data[:-lib.MIB])  # signed data is not rewritten, so it leaves at once
            lib.wait_for(lambda: user.images("silent"), 60)
            for at in range(len(data) - lib.MIB, len(data), lib.MIB // 128):
                command.stdin.write(data[at:at + lib.MIB // 128])
                time.sleep(0.1)
        said = command.communicate(timeout=60)[0]
    results.check("a stream outlasts the disk that it skips", command.returncode == 0, said)


class ImpatientProxy(Gate):
    """Answers the first round of pieces with `timeout`, and counts the connections that bring pieces after that."""

    timeout, has_cut, senders = None, False, 0

    def connect(self, command):
        is_piece = command.recv(4, socket.MSG_PEEK) == b"PUT "
        if is_piece and self.timeout:
            self.has_cut = True
            with command, command.makefile("rb") as request:
                head = b"".join(iter(request.readline, b"\r\n"))
                request.read(int(re.search(rb"Content-Length: (\d+)", head)[1]))
                command.sendall(f"HTTP/1.1 {self.timeout} Late\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".encode())
            return
        self.timeout = None if self.has_cut else self.timeout
        self.senders += is_piece
        super().connect(command)


def proxy_timeouts(results, cluster, admin):
    admin("for at in 0 32 64; do dd if=small-0.raw of=three.raw bs=1M seek=$at count=1; done")
    for status in (499, 504):
        proxy = ImpatientProxy(os.path.join(cluster.dir, f"proxy{status}"), cluster.host("host1")["admin_socket"])
        proxy.timeout = status
        done = admin.run(f"tessera --socket {proxy.path} image upload three.raw")
        results.check(f"the upload goes on after a proxy's {status}", done.returncode == 0 and "fewer pieces" in done.stderr, done.stderr)
        results.equal("with one piece at a time", proxy.senders, 1)


def offer(results, user):
    cases = [(b"\n", (), 2), (b"n\n", (), 0), (b"\n", ("--quiet",), 0), (b"\n", ("--json",), 0), (b"\n", ("--disk-format", "raw"), 1)]
    for number, (typed, more, count) in enumerate(cases + [(b"", (), 0)] * lib.LONG):
        keyboard, terminal = pty.openpty()
        os.write(keyboard, typed)
        done = subprocess.run([TESSERA, "image", "upload", user.home / "small.ova", "--name", f"asked{number}", *more], env=user.environment,
                              stdin=terminal, stdout=terminal, stderr=subprocess.DEVNULL, timeout=120, check=False)
        results.equal("an OVA that is neither unpacked nor declared is refused", done.returncode, 0 if count else 3)
        os.close(keyboard)
        os.close(terminal)
        results.equal(f"the images of an OVA at a terminal, with {typed} {more}", len(user.active(f"asked{number}")), count)


def datastore_files(results, user):
    user("mkdir 'data store'")
    for kind, part, more in (("monolithicFlat", "", ""), ("twoGbMaxExtentFlat", "", "--convert raw"), ("twoGbMaxExtentSparse", "-s001", "")):
        user(f"qemu-img convert -f raw -O vmdk -o subformat={kind} small-1.raw 'data store/{kind}.vmdk'")
        said = user.refused(f"tessera image upload 'data store/{kind}{part}.vmdk' --name {kind} {more}", 3, "this VMDK")
        if kind == "monolithicFlat":
            remedy.follow(user, results, "has its data in a flat file", said, "host1")
        else:
            user(said.split("`")[-2])
        done = user.run(f"tessera image download {kind} --file got --yes; qemu-img compare got small-1.raw")
        results.check(f"{kind}: the advised line uploads the disk", done.returncode == 0, done.stderr)


def accepted_member(results, user, admin):
    image, = user.upload("small-1.raw")
    project = json.loads(admin("tessera project show --json"))["id"]
    user(f"tessera image share {image} {project}")
    admin(f"tessera image accept {image}")
    done = user.run(f"tessera image export {image} accepted >&2; tessera image import accepted --new-id")
    results.check("a tenant imports an image that was accepted", done.returncode == 0 and "is now pending" in done.stderr, done.stderr)
    results.equal("and it is offered again", [i["id"] for i in json.loads(admin("tessera image list --pending --json"))], done.stdout.split())
    remedy.follow(admin, results, "you cannot answer for it", done.stderr, "host1")


def stored_before(results, user):
    """Releases before 0.7 have stored a part of a VHD, if it had the container ovf."""
    user("qemu-img convert -f raw -O vpc small-0.raw part.vhd; truncate -s 1M part.vhd")
    image, = user.upload("part.vhd", "--disk-format", "vhd", "--container-format", "ova")
    user(f"""tessera image export {image} part; sed -i 's/"ova"/"ovf"/' part/image.json""")
    again = user("tessera image import part --new-id").strip()
    results.equal("it can still be imported", user.fields(again, "status", "container_format", "tessera_stored_before"), ["active", "ovf", None])


def body(cluster, results):
    user, admin = (User(cluster, results, cluster.environment("host1", account)) for account in ("demo", "admin"))
    small = Export(user.home, "small", [2, 2])
    large = Export(user.home, "large", LARGE)
    for step, *needs in ((large_export, cluster, user, large), (every_source_continues, user, admin, small), (only_the_same_upload_continues, user, admin, small),
                         (two_at_once, user, small), (leftovers, user, admin, small),
                         (damage, user, small), (early_refusals, user, admin, small), (silent_stream, user, small), (proxy_timeouts, cluster, admin),
                         (offer, user), (datastore_files, user), (accepted_member, user, admin), (stored_before, user)):
        if step.__name__ in sys.argv[1:] or not sys.argv[1:]:
            step(results, *needs)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("exports", body, hosts=3, settings={"upload_idle_ms": "10s"}))
