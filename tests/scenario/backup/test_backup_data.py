"""Backups with image data: after kills, full disks, deletions, concurrent runs and damage, each kept backup verifies or is named as
damaged, and exit code 0 means that its images can be read back."""
import contextlib
import fcntl
import hashlib
import itertools
import json
import os
import pathlib
import random
import re
import select
import shutil
import socket
import socketserver
import subprocess
import sys
import tarfile
import threading

import lib
from lib import privileges, remedy

TESSERA = os.path.join(lib.BIN, "tessera")
CHUNK = 4 * lib.MIB
OCTETS = {"Content-Type": "application/octet-stream"}


class Site:
    def __init__(self, cluster, results):
        self.cluster, self.results = cluster, results
        self.client = lib.Client(cluster, "host1")
        self.socket = cluster.host("host1")["admin_socket"]
        self.root = pathlib.Path(cluster.dir, "scratch")
        self.root.mkdir()
        self.dir = self.root / "backups"
        self.images = {}
        self.serial = itertools.count()

    def add(self, data, name="image", verb="file", **fields):
        image = self.client.create(name, **fields).json()["id"]
        assert self.client.call("PUT", f"/v2/images/{image}/{verb}", data, OCTETS).status == 204
        self.images[image] = data
        return image

    def delete(self, image):
        with lib.Client(self.cluster, "host1") as client:
            assert client.delete(image).status == 204
        del self.images[image]

    def command(self, *words, through=None):
        return [TESSERA, "--socket", through or self.socket, *map(str, words), "-o", "json"]

    def run(self, *words, through=None, env=None):
        done = subprocess.run(self.command(*words, through=through), capture_output=True, text=True, timeout=300, check=False, env=env)
        done.json = json.loads(done.stdout) if done.stdout.startswith("{") else {}
        return done

    def create(self, *words, to=None, **options):
        return self.run("backup", "create", to or self.dir, "--data", *words, **options)

    def verify(self, *words, of=None):
        return self.run("backup", "verify", of or self.dir, *words)

    def extract(self, image, of=None):
        out = self.root / f"export{next(self.serial)}"
        return out if self.run("backup", "extract", of or self.dir, image, out).returncode == 0 else None

    def restorable(self, of=None):
        return self.verify(of=of).returncode == 0 and all(
            (out := self.extract(image, of)) and (out / "data").read_bytes() == data for image, data in self.images.items())

    def copy(self):
        return shutil.copytree(self.dir, self.root / f"copy{next(self.serial)}")

    def ends(self, what, done, code, says=""):
        good = done.returncode == code and says in done.stderr
        return self.results.check(what, good, "" if good else f"exit code {done.returncode}: {done.stderr}")


def files(folder, pattern="chunks/*/*"):
    return set(folder.glob(pattern))


def small():
    return random.randbytes(20000)


@contextlib.contextmanager
def relay(site, on_data):
    """A socket that leads to the host. It calls on_data(image) before it passes on a request for data, and cuts it if that is true."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.socket(socket.AF_UNIX) as host, contextlib.suppress(OSError):
                host.connect(site.socket)
                while data := (ready := select.select([host, self.request], [], [])[0][0]).recv(1 << 20):
                    asked = re.match(rb"GET /v1/backup/images/([^/]+)/data", data)
                    if asked and on_data(asked[1].decode()):
                        return
                    (self.request if ready is host else host).sendall(data)

    with socketserver.ThreadingUnixStreamServer(str(site.root / f"r{next(site.serial)}"), Relay) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield server.server_address
        finally:
            server.shutdown()


def first_backup(site, results):
    block = random.randbytes(4096) * (CHUNK // 4096)
    large = site.add(block + bytes(CHUNK) + block + small() + bytes(CHUNK), "large", os_distro="debian", tags=["gold"])
    site.client.call("POST", f"/v2/images/{large}/members", {"member": "friend"})
    site.client.call("POST", f"/v2/images/{site.add(small())}/actions/deactivate")
    site.add(small(), os_hidden=True)
    site.add(b"")
    site.add(small(), verb="stage")
    queued = site.client.create("queued").json()["id"]
    site.ends("a missing directory is refused", site.create(), 1, "mounted")
    site.dir.mkdir()
    site.ends("an empty mount point is refused", site.create(), 1, "mounted")
    results.equal("and stays empty", os.listdir(site.dir), [])
    site.ends("--init refuses a directory with other files", site.create("--init", to=site.cluster.host("host1")["data_dir"]), 1, "empty")
    done = site.create("--init")
    site.ends("the first backup is made", done, 0)
    results.equal("zeros and repeated chunks are not stored", len(files(site.dir)), 5)
    results.equal("only its owner can read the directory", site.dir.stat().st_mode & 0o777, 0o700)
    results.check("active, deactivated, hidden, empty and staged images come back", site.restorable())
    results.check("an image without data has only its record", os.listdir(site.extract(queued)) == ["image.json"])
    out, exported = site.extract("large"), site.root / "exported"
    site.run("image", "export", large, exported)
    ours, theirs = (json.loads((one / "image.json").read_text()) for one in (out, exported))
    theirs["members"][0].pop("schema")
    results.equal("the record is that of an export", ours, {k: v for k, v in theirs.items() if k not in ("self", "file", "schema", "stores")})
    done = site.run("image", "import", out, "--new-id")
    site.ends("it can be imported", done, 0)
    site.client.delete(done.json["id"])
    done = site.run("backup", "extract", site.dir, "image", site.root / "no")
    site.ends("an ambiguous name is refused", done, 1, "use the id")
    results.equal("with the ids to choose from", {image for image in site.images if image in done.stderr}, set(site.images) - {large})
    backup = min(files(site.dir, "*.backup"))
    for code, says, *words in ((1, "needs --data", "create", site.dir / "plain.backup"), (2, "--init needs", "create", site.dir, "--init"),
                               (2, "--keep needs", "create", site.dir, "--keep", 0), (1, "this is a file", "verify", backup),
                               (1, "this is a file", "extract", backup, large, out), (2, "standard output", "extract", site.dir, large, "-"),
                               (1, "no backup named typo", "extract", site.dir, large, out, "--backup", "typo")):
        site.ends(f"a mistake with {words[0]} gets its cause: {says}", site.run("backup", *words), code, says)
    site.ends("a backup without data is refused there", site.run("backup", "create", site.dir, "--keep", 1), 1, "--data")
    results.equal("a run without changes reads nothing", site.create().json["read_bytes"], 0)
    results.equal("show lists the backups", [b["complete"] for b in site.run("backup", "show", site.dir).json["backups"]], [True, True])
    site.delete(large)
    new = site.add(small())
    done = subprocess.run([TESSERA, "backup", "create", site.dir, "--data", "--keep", "2", "--quiet"], env=site.cluster.environment("host1"), check=False)
    results.check("an administrator backs up over the network", done.returncode == 0 and site.extract(new))
    results.check("a deleted image stays while a backup names it", site.extract(large))
    results.check("and its data goes with that backup", site.create("--keep", 1).json["freed_bytes"] > 0 and len(files(site.dir)) == 4)
    results.equal("no read counted as a download", re.search(rb"^tessera_downloads_total (\d+)", site.client.call("GET", "/metrics").data, re.M)[1], b"1")


def kills(site, results):
    library = site.root / "nth_call.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", library, os.path.join(lib.PROGRAMS, "nth_call.c"), "-ldl"], check=True)
    site.delete(list(site.images)[-1])
    site.add(small())
    for start, words in (("a later", ["--keep", 1]), ("the first", ["--init"])):
        if words == ["--init"] and not lib.LONG:
            continue
        wrong = []
        for nth in itertools.count():
            to = site.root / f"new{nth}" if words == ["--init"] else site.copy()
            env = {**os.environ, "LD_PRELOAD": str(library), "FAIL_CALL": "kill", "FAIL_NTH": str(nth), "FAIL_MARK": f"{to}.mark"}
            code = site.create(*words, to=to, env=env).returncode
            if code != -9:
                break
            if files(to, "*.backup") and site.verify(of=to).returncode != 0:
                wrong.append(f"damaged by kill {nth}")
            if nth % 4 == 0 or lib.LONG:
                if site.create(*words, to=to).returncode != 0 or site.verify(of=to).returncode != 0 or files(to, "*.part") | files(to, "tmp/*"):
                    wrong.append(f"not continued after kill {nth}")
        results.check(f"{start} backup survives a kill at each of {nth} syncs", code == 0 and nth > 10 and not wrong and site.restorable(to), ", ".join(wrong))


def during_a_run(site, results):
    doomed = site.add(small())
    with relay(site, lambda image: image == doomed and site.delete(doomed)) as through:
        site.ends("a deletion during a run does no harm", site.create("--keep", 1, through=through), 0)
    results.check("the backup is from after it", doomed not in site.images and not site.extract(doomed) and site.restorable())
    site.add(small())
    cuts = itertools.count()
    with relay(site, lambda _: next(cuts) < 2) as through:
        site.ends("a run continues after broken connections", site.create("--keep", 1, through=through), 0)
    site.add(small())
    to = site.copy()

    def unmount(_):
        to.rename(f"{to}.away")
        to.mkdir()

    with relay(site, unmount) as through:
        site.ends("a run fails if its disk goes away", site.create("--keep", 1, to=to, through=through), 1, "no backup was made")
    results.check("it leaves the mount point empty, and the old backup intact", not os.listdir(to) and site.verify(of=f"{to}.away").returncode == 0)
    with open(site.dir / "lock", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_SH)
        before = files(site.dir, "**/*")
        runs = [subprocess.Popen(site.command("backup", "create", site.dir, "--data", "--keep", 1), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) for _ in range(2)]
        results.check("runs wait for the lock", all("waiting" in run.stderr.readline() for run in runs) and files(site.dir, "**/*") == before)
    results.equal("two runs at once both succeed", [(run.communicate(timeout=300), run.returncode)[1] for run in runs], [0, 0])
    results.check("and leave one good backup", len(files(site.dir, "*.backup")) == 1 and site.restorable())


def full_disk(site, results):
    mount = site.root / "small"
    mount.mkdir()
    if not privileges.allow(results, "a full disk", "user_mounts"):
        return
    image, after = site.add(random.randbytes(2 * lib.MIB)), site.root / "after"
    script = 'to=$1 from=$2 after=$3; shift 3; mount -t tmpfs -o size=1m none "$to" && cp -r "$from"/. "$to" && "$@"; code=$?; cp -r "$to" "$after"; exit $code'
    done = subprocess.run(["unshare", "-rm", "sh", "-c", script, "sh", mount, site.dir, after, *site.command("backup", "create", mount, "--data", "--keep", 1)],
                          capture_output=True, text=True, timeout=300, check=False)
    site.ends("a full disk fails the run", done, 1, "no space left")
    site.delete(image)
    results.check("and the old backup is intact", site.restorable(after))
    left = files(after, "**/*")
    remedy.follow(site.cluster, results, "make room, or delete old backups", done.stderr.replace(str(mount), str(after)), "host1")
    results.check("prune frees what the run has left", files(after, "**/*") < left and site.restorable(after))


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 0x40
    path.write_bytes(data)


def damage(site, results):
    harms = {"flipped": flip, "cut": lambda path: os.truncate(path, path.stat().st_size // 2), "missing": os.unlink}
    for pattern, (how, harm) in itertools.product(("chunks/*/*", "manifests/*/*", "*.backup", "format.json"), harms.items()):
        to = site.copy()
        victim = min(files(to, pattern))
        harm(victim)
        site.ends(f"verify names {pattern} when {how}", site.verify(of=to), 1, "no backup" if (pattern, how) == ("*.backup", "missing") else victim.name)
        if pattern == "format.json":
            results.check("images can still be extracted, but not backed up", site.extract(min(site.images), to) and site.create(to=to).returncode == 1)
            if how == "missing":
                remedy.follow(site.cluster, results, "--init` replaces it", site.verify(of=to).stderr, "host1")
            else:
                remedy.follow(site.cluster, results, "--init` writes it again", site.create(to=to).stderr, "host1")
        elif pattern == "*.backup" and how != "missing":
            digest = hashlib.sha256(b"needed?").hexdigest()  # perhaps by the damaged backup
            stray = to / "chunks" / digest[:2] / f"{digest}.zst"
            stray.parent.mkdir(exist_ok=True)
            stray.write_bytes(bytes.fromhex("28b52ffd2007390000") + b"needed?")
            results.check("no data is deleted beside it", site.create("--keep", 1, to=to).returncode == 0 and stray.exists() and victim.exists())
            victim.unlink()
        results.check("the next run repairs it", site.create("--init", to=to).returncode == 0 and site.verify(of=to).returncode == 0)
    to = site.copy()
    for chunk in files(to):
        flip(chunk)
    results.check("extract refuses damaged chunks", not any(site.extract(image, to) for image, data in site.images.items() if data))
    for change, says in (({"version": 2}, "newer version"), ({"cluster_id": "0123"}, "another cluster")):
        (to / "format.json").write_text(json.dumps(json.loads((site.dir / "format.json").read_text()) | change))
        site.ends(f"a directory of {says} is refused", site.create("--init", to=to), 1, says)


def copies(site, results):
    """A copy of the directory was interrupted, or went wrong."""
    for how, harm in (("cut off", lambda path: os.truncate(path, 100)), ("flipped", flip)):
        to = site.copy()
        victim = max(files(to), key=lambda path: path.stat().st_size)
        before = victim.stat()
        harm(victim)
        os.utime(victim, ns=(before.st_atime_ns, before.st_mtime_ns))
        site.ends(f"a run notices a chunk that was {how} since the last one", site.create("--keep", 1, to=to), 0, victim.name)
        results.check("and its backup can be restored", site.restorable(to))
    shared = shutil.copytree(to, site.root / "shared")
    site.create(to=shared)
    for chunk in files(shared):
        chunk.unlink()
    said = site.verify(of=shared).stderr
    results.check("verify names each image once, and each backup", {said.count(image) for image, data in site.images.items() if data} == {1} and
                  [backup.name in said for backup in files(shared, "*.backup")] == [True, True], said)
    done = site.create(to=to, through=site.root / "no socket")
    results.equal("a run without a host gives its cause once", (done.returncode, done.stderr.count("is not running")), (4, 1))
    ended = max(path.stat().st_mtime_ns for path in files(to, "*.backup"))
    results.check("the next run need not read what that one wrote", all(path.stat().st_ctime_ns <= ended for path in files(to)))
    for backup in files(to, "*.backup"):
        backup.unlink()
    chunks = files(to)
    site.ends("prune refuses a directory without backups", site.run("backup", "prune", to), 1, "--force")
    results.equal("and deletes nothing", files(to), chunks)
    results.equal("unless it is forced", (site.run("backup", "prune", to, "--force").returncode, files(to)), (0, set()))


def lost_data(site, results):
    blobs = pathlib.Path(site.cluster.host("host1")["data_dir"], "blobs")
    before, good = files(blobs), files(site.dir, "*.backup")
    lost = site.add(small())
    for chunk in files(blobs) - before:
        chunk.unlink()
    done = site.create("--keep", 1)
    site.ends("a backup that lacks data names the image", done, 1, lost)
    results.check("it is kept as partial, beside the good one", files(site.dir, "*.backup") - good == files(site.dir, "partial-*") != set() and good <= files(site.dir, "*"))
    site.ends("verify says so", site.verify("--quick"), 1, lost)
    site.delete(lost)
    results.check("it does not count for --keep", site.create("--keep", 2).returncode == 0 and good <= files(site.dir, "*") and site.restorable())
    results.check("and goes in its turn", site.create("--keep", 1).returncode == 0 and len(files(site.dir, "*.backup")) == 1)


def delayed_deletion(site, results):
    site.ends("deletions are delayed", site.run("config", "set", "delete_delay", "1d"), 0)
    data = small()
    image = site.add(data)
    site.create()
    site.delete(image)
    unsaved = small()
    other = site.add(unsaved, "unsaved")
    site.delete(other)
    done = site.create()
    results.equal("images that can be undeleted are in a backup", (done.returncode, done.json["read_bytes"]), (0, len(unsaved)))
    outs = site.extract(image), site.extract(other)
    results.check("and can be extracted", all(outs) and [(out / "data").read_bytes() for out in outs] == [data, unsaved])
    site.ends("the name of such an image leads to its id", site.run("backup", "extract", site.dir, "unsaved", site.root / "no"), 1, other)


def stored_format(site, results):
    with tarfile.open(os.path.join(lib.ROOT, "tests", "scenario", "stored", "backup-directory-1.tgz")) as archive:
        archive.extractall(site.root / "stored")
    old = site.root / "stored" / "backups"
    site.ends("a directory of version 1 verifies", site.verify(of=old), 0)
    for data in (b"", b"tessera" * 1000, bytes(CHUNK) + b"tail"):
        out = site.extract(f"{len(data)} bytes", old)
        results.check(f"its image of {len(data)} bytes comes back", out and (out / "data").read_bytes() == data)


def main(cluster, results):
    site = Site(cluster, results)
    for part in (first_backup, kills, during_a_run, full_disk, damage, copies, lost_data, delayed_deletion, stored_format):
        results.note(part.__name__)
        part(site, results)


if __name__ == "__main__":
    sys.exit(lib.run_test("backup_data", main, hosts=1))
