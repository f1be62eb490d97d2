"""Runs `tessera ceph sync` against a real Ceph, with a script in front of the real `rbd` that notes each call and can spring a trap."""
import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import uuid

import lib
from lib import caches, netlab

OCTETS = {"Content-Type": "application/octet-stream"}
SECONDS = 240

WRAPPER = """#!/bin/sh
here={here} real={real}
echo "$*" >>$here/calls
await_go() {{ touch $here/held; while [ -d $here ] && [ ! -e $here/go ]; do sleep 0.05; done; }}
[ ! -e $here/trap ] || . $here/trap
exec $real "$@"
"""
# What a trap does. The command is the script's parent.
HOLD = "await_go"
HOLD_AFTER = '$real "$@"; code=$?; await_go; exit $code'
KILL_BEFORE = "kill -9 $PPID; exit 1"
KILL_AFTER = '$real "$@"; kill -9 $PPID; exit 1'
OUTLIVE = 'exec 3<&0; (trap "" PIPE; await_go; $real "$@" <&3; touch $here/ended) >/dev/null 2>&1 & kill -9 $PPID; sleep 5'


def data_of(seed, size=300_000):
    return bytes(lib.Noise(seed, size))


class Command(contextlib.ExitStack):
    """The command on one host. Use it as a context, which ends what still runs."""

    def __init__(self, ceph, socket):
        super().__init__()
        self.ceph, self.socket, self.calls_seen = ceph, socket, 0
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="tessera-rbd-")))
        (self.dir / "rbd").write_text(WRAPPER.format(here=self.dir, real=shutil.which("rbd")), encoding="utf-8")
        (self.dir / "rbd").chmod(0o755)
        self.environment = {**os.environ, "PATH": f"{self.dir}:{os.environ['PATH']}"}

    def words(self, *words):
        return [os.path.join(lib.BIN, "tessera"), "--socket", self.socket, *words]

    def run(self, *words, **variables):
        return subprocess.run(self.words(*words), env={**self.environment, **variables}, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=SECONDS, check=False)

    def sync(self, *options):
        """One pass. The result has `facts`."""
        done = self.run("ceph", "sync", "--ceph-conf", self.ceph.conf, "-o", "json", *options)
        done.facts = {key: value for key, value in json.loads(done.stdout or "{}").items() if value and key != "pool"}
        return done

    def start(self, *options):
        """In the background. said() has its output."""
        with open(self.dir / "said", "a", encoding="utf-8") as out:
            process = self.enter_context(subprocess.Popen(  # pylint: disable=subprocess-popen-preexec-fn
                self.words("ceph", "sync", "--ceph-conf", self.ceph.conf, *options), env=self.environment, stdin=subprocess.DEVNULL, stdout=out,
                stderr=out, preexec_fn=netlab.end_with_parent))
        self.callback(process.kill)
        return process

    def said(self):
        return (self.dir / "said").read_text(encoding="utf-8")

    def calls(self):
        """The calls of rbd since this was asked last, without the listings."""
        path = self.dir / "calls"
        lines = path.read_text(encoding="utf-8").splitlines() if path.exists() else []
        lines, self.calls_seen = lines[self.calls_seen:], len(lines)
        return [line.split(" --id ")[0] for line in lines if not line.startswith("ls ")]

    def trap(self, pattern, action, once=True):
        """The call whose words match the shell pattern does @action first."""
        self.disarm()
        guard = "mkdir $here/sprung 2>/dev/null" if once else "true"
        (self.dir / "trap").write_text(f'case "$*" in {pattern.replace(" ", "?")}) if {guard}; then {action}; fi ;; esac\n', encoding="utf-8")

    def disarm(self):
        for name in ("trap", "held", "go", "ended"):
            (self.dir / name).unlink(missing_ok=True)
        shutil.rmtree(self.dir / "sprung", ignore_errors=True)

    def await_file(self, name):
        lib.wait_for((self.dir / name).exists, 120)

    def release(self):
        (self.dir / "go").touch()

    # ---- the daemon ----

    def call(self, *request):
        return caches.local(self.socket, *request)

    def holds(self):
        return self.call("GET", "/v1/ceph").json().get("holder")

    def entry(self, image):
        return next((entry for entry in self.call("GET", "/v1/ceph/entries").json()["entries"] if entry["id"] == image), {})

    def state(self, image):
        return self.call("GET", f"/v1/ceph/images/{image}").json().get("state")

    def becomes(self, image, state, seconds=120):
        return bool(lib.wait_until(lambda: self.state(image) == state, seconds, 0.1))

    def warnings(self):
        return {w["code"] for w in self.call("GET", "/v1/status").json()["warnings"] if w["code"].startswith(("CEPH", "RUN"))}

    def unprotected(self):
        run, = self.call("GET", "/v1/status").json()["runs"]
        return {count["reason"]: count["images"] for count in run["unprotected"] if count["images"]}

    def upload(self, data, image=None, disk_format="raw"):
        """@data: bytes, or an open file."""
        image = image or str(uuid.uuid4())
        made = self.call("POST", "/v2/images", {"id": image, "name": "disk", "disk_format": disk_format, "container_format": "bare"})
        with contextlib.closing(lib.LocalConnection(self.socket, SECONDS)) as connection:
            connection.blocksize = 1 << 20
            connection.request("PUT", f"/v2/images/{image}/file", data, OCTETS)
            assert (made.status, connection.getresponse().status) == (201, 204), made
        return image

    def delete(self, *images):
        assert {self.call("DELETE", f"/v2/images/{image}").status for image in images} == {204}

    def hash(self, image):
        return self.call("GET", f"/v2/images/{image}").json()["os_hash_value"]


class Pool:
    """What Glance, Nova and an operator do in Ceph."""

    def __init__(self, ceph):
        self.ceph = ceph

    def must(self, *words, **more):
        done = self.ceph.rbd(*words, user="admin", **more)
        assert done.returncode == 0, (words, done.stderr)
        return done.stdout

    def names(self):
        return set(self.must("ls", "images").split())

    def make(self, data, name=None, protect=True):
        name = name or str(uuid.uuid4())
        self.must("import", "-", f"images/{name}", input=data)
        self.must("snap", "create", f"images/{name}@snap")
        if protect:
            self.must("snap", "protect", f"images/{name}@snap")
        return name

    def remove(self, name):
        self.ceph.rbd("snap", "unprotect", f"images/{name}@snap", user="admin")
        self.must("snap", "purge", f"images/{name}")
        self.must("rm", f"images/{name}")

    def info(self, name):
        return json.loads(self.must("info", f"images/{name}@snap", "--format", "json"))

    def has(self, name, data):
        return self.ceph.rbd("export", f"images/{name}@snap", "-").stdout == data

    def clone(self, name, clone_format=2):
        child = f"vms/{uuid.uuid4()}"
        self.must("clone", f"images/{name}@snap", child, "--rbd-default-clone-format", clone_format)
        return child


def sha512(data):
    return hashlib.sha512(data).hexdigest()
