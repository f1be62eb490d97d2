"""A real Ceph with cephx: one monitor and one OSD, which keeps its data in memory.

    with real_ceph.Ceph() as ceph:
        assert ceph.rbd("ls", "images").stdout == ""

Clients take `conf`, which names the keyring with the keys of all USERS."""
import contextlib
import json
import pathlib
import shutil
import subprocess
import tempfile
import threading
import uuid

import lib
from lib import netlab

POOLS = ("images", "vms", "volumes")
USERS = {  # their rights at the monitor and at the OSD
    "admin": ("allow *", "allow *"),
    "tessera": ("profile rbd", "profile rbd pool=images"),
    "nova": ("profile rbd", "profile rbd pool=vms, profile rbd pool=images, profile rbd pool=volumes"),
    "cinder": ("profile rbd", "profile rbd pool=vms, profile rbd pool=volumes, profile rbd-read-only pool=images"),
}
PORTS = 20
CALL_SECONDS = 180

SETTINGS = """[global]
fsid = {fsid}
mon host = v2:{address}:{port}
public addr = {address}
cluster addr = {address}
ms bind msgr1 = false
ms bind port min = {first_port}
ms bind port max = {last_port}
keyring = {dir}/keyring
run dir = {dir}
crash dir = {dir}/crash
admin socket =
log file = {dir}/$name.log
mon cluster log file = {dir}/cluster.log
osd pool default size = 1
osd pool default pg num = 1
osd pool default pgp num = 1
osd pool default pg autoscale mode = off
osd crush chooseleaf type = 0

[mon]
mon data = {dir}/mon
keyring = {dir}/mon/keyring
mon data avail crit = 0
paxos propose interval = 0.01
paxos min wait = 0.01

[osd]
osd data = {dir}/osd
osd objectstore = memstore
memstore device bytes = {size}
osd op num shards = 1
osd op queue = wpq
osd class update on start = false

[client]
log file =
rbd default clone format = {clones}
"""


def unavailable(*more_programs):
    """Why it cannot run here, or None."""
    return next((f"{program} is not installed" for program in ("ceph-mon", "ceph-osd", "rbd", *more_programs) if not shutil.which(program)), None)


class Ceph(contextlib.ExitStack):
    """Use it as a context. @clones: the format of clones, 1 or 2. @size: the bytes of the OSD. @address: where it listens; any other than
    loopback must belong to a network namespace of the test's own."""

    def __init__(self, clones=2, size=2 << 30, address="127.0.0.1", pools=POOLS, fsid=None):
        super().__init__()
        self.clones, self.size, self.address, self.pools = clones, size, address, pools
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="tessera-ceph-")))
        self.conf, self.keyring = str(self.dir / "ceph.conf"), str(self.dir / "keyring")
        self.fsid, self.port, self.processes = fsid or str(uuid.uuid4()), lib.free_port_base(PORTS), {}
        self.callback(lambda: lib.port_locks.pop(self.port).close())
        self.pool = f"{self.fsid}/images"  # the setting ceph_pool

    def __enter__(self):
        assert threading.current_thread() is threading.main_thread(), "the daemons end with the thread that starts them"
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def run(self, program, *words, input=None, text=None):  # pylint: disable=redefined-builtin
        text = not isinstance(input, (bytes, bytearray)) if text is None else text
        return subprocess.run([program, "-c", self.conf, *map(str, words)], input=input or ("" if text else b""), capture_output=True, text=text,
                              timeout=CALL_SECONDS, check=False)

    def must(self, program, *words):
        """Runs one of Ceph's programs as the administrator, and returns its output."""
        done = self.run(program, *words)
        if done.returncode != 0:
            raise lib.ClusterFailure(f"{program} {' '.join(map(str, words))}: {done.stderr[-1000:]}")
        return done.stdout

    def rbd(self, *words, user="tessera", input=None, text=None):  # pylint: disable=redefined-builtin
        """Returns a CompletedProcess. Its output is text, but bytes for `export`, for an input of bytes, and with text=False."""
        return self.run("rbd", "--id", user, *words, input=input, text=False if text is None and "export" in words else text)

    def pid(self, name):
        """Of "mon" or "osd", which a test may pause or kill."""
        return self.processes[name].pid

    def add_user(self, name, monitor_rights, osd_rights):
        self.must("ceph-authtool", self.keyring, "--gen-key", "-n", f"client.{name}", "--cap", "mon", monitor_rights, "--cap", "osd", osd_rights)
        if self.processes:
            self.must("ceph", "auth", "add", f"client.{name}", "-i", self.keyring)

    def key(self, user):
        return self.must("ceph-authtool", self.keyring, "--print-key", "-n", f"client.{user}").strip()

    def launch(self, name, program, *words):
        """The daemons run in /, as under systemd, because Debian 13's Ceph has a relative path for its plugins."""
        self.processes[name] = self.enter_context(subprocess.Popen(  # pylint: disable=subprocess-popen-preexec-fn
            [program, "-f", "-c", self.conf, *words], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            cwd="/", preexec_fn=netlab.end_with_parent))
        self.callback(self.processes[name].kill)

    def start_manager(self):
        """Nova and Cinder ask how much room the pools have, and only a manager knows that."""
        self.must("ceph", "auth", "get-or-create", "mgr.a", "mon", "allow profile mgr", "osd", "allow *", "-o", self.dir / "mgr.keyring")
        self.launch("mgr", "ceph-mgr", "-i", "a", f"--keyring={self.dir}/mgr.keyring", f"--mgr-data={self.dir}")
        lib.wait_for(lambda: [pool["stats"]["max_avail"] > 0 for pool in json.loads(self.must("ceph", "df", "--format=json"))["pools"]
                              if pool["name"] in self.pools] == [True] * len(self.pools), CALL_SECONDS, 1)

    def start(self):
        osd, monitor, monitors = str(uuid.uuid4()), f"v2:{self.address}:{self.port}", self.dir / "monmap"
        pathlib.Path(self.conf).write_text(SETTINGS.format(
            fsid=self.fsid, dir=self.dir, address=self.address, port=self.port, first_port=self.port + 1, last_port=self.port + PORTS - 1,
            size=self.size, clones=self.clones), encoding="utf-8")
        for name in ("mon", "osd"):
            (self.dir / name).mkdir()
        self.must("ceph-authtool", "--create-keyring", self.keyring, "--gen-key", "-n", "mon.", "--cap", "mon", "allow *")
        self.must("ceph-authtool", self.keyring, "--gen-key", "-n", "osd.0", "--cap", "mon", "allow profile osd", "--cap", "osd", "allow *")
        for name, rights in USERS.items():
            self.add_user(name, *rights)
        self.must("monmaptool", "--create", "--fsid", self.fsid, "--addv", "a", f"[{monitor}]", monitors)
        self.must("ceph-mon", "-i", "a", "--mkfs", "--monmap", monitors, "--keyring", self.keyring)
        self.launch("mon", "ceph-mon", "-i", "a", "--public-addr", monitor)
        self.must("ceph-osd", "-i", "0", "--mkfs", "--osd-uuid", osd, "--no-mon-config")
        self.must("ceph", "osd", "create", osd)
        self.launch("osd", "ceph-osd", "-i", "0")
        for pool in self.pools:
            self.must("ceph", "osd", "pool", "create", pool)
        for pool in self.pools:
            self.must("rbd", "pool", "init", pool)  # this waits for the OSD
