"""A real S3 server on loopback: Ceph's radosgw with one monitor and one OSD, which keeps its data in memory.

It uses fixed ports, so start it in a network namespace of the test's own (netlab.py)."""
import contextlib
import pathlib
import secrets
import shutil
import socket
import subprocess
import tempfile
import uuid

import lib
import netlab

MON_PORT, S3_PORT = 3300, 7480
SETTINGS = """[global]
fsid = {fsid}
mon host = v2:127.0.0.1:{mon_port}
public addr = 127.0.0.1
cluster addr = 127.0.0.1
ms bind msgr1 = false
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
osd op num shards = 1
osd class update on start = false

[client.s3]
rgw data = {dir}/s3
rgw frontends = beast endpoint=127.0.0.1:{s3_port}
rgw thread pool size = 8
"""


def unavailable():
    return next((f"{program} is not installed" for program in ("ceph-mon", "ceph-osd", "radosgw") if not shutil.which(program)), None)


class RealS3(contextlib.ExitStack):
    """Use it as a context. It has one user, with `access_key` and `secret_key`, and no bucket."""

    url, access_key = f"http://127.0.0.1:{S3_PORT}", "tessera"

    def __init__(self):
        super().__init__()
        self.dir, self.secret_key = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="tessera-s3-"))), secrets.token_hex(16)
        self.config = self.dir / "ceph.conf"

    def must(self, program, *words):
        done = subprocess.run([program, "-c", self.config, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=180, check=False)
        if done.returncode != 0:
            raise lib.ClusterFailure(f"{program}: {done.stderr[-1000:]}")

    def launch(self, program, *words):
        process = self.enter_context(subprocess.Popen(  # pylint: disable=subprocess-popen-preexec-fn
            [program, "-f", "-c", self.config, *words], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            preexec_fn=netlab.end_with_parent))
        self.callback(process.kill)

    def start(self):
        fsid, osd, keyring, address = str(uuid.uuid4()), str(uuid.uuid4()), self.dir / "keyring", f"v2:127.0.0.1:{MON_PORT}"
        self.config.write_text(SETTINGS.format(fsid=fsid, dir=self.dir, mon_port=MON_PORT, s3_port=S3_PORT), encoding="utf-8")
        for name in ("mon", "osd"):
            (self.dir / name).mkdir()
        self.must("ceph-authtool", "--create-keyring", keyring, "--gen-key", "-n", "mon.", "--cap", "mon", "allow *")
        for name, rights in (("client.admin", "allow *"), ("osd.0", "allow profile osd"), ("client.s3", "allow rwx")):
            self.must("ceph-authtool", keyring, "--gen-key", "-n", name, "--cap", "mon", rights, "--cap", "osd", "allow *")
        self.must("monmaptool", "--create", "--fsid", fsid, "--addv", "a", f"[{address}]", self.dir / "monmap")
        self.must("ceph-mon", "-i", "a", "--mkfs", "--monmap", self.dir / "monmap", "--keyring", keyring)
        self.launch("ceph-mon", "-i", "a", "--public-addr", address)
        self.must("ceph-osd", "-i", "0", "--mkfs", "--osd-uuid", osd, "--no-mon-config")
        self.must("ceph", "osd", "create", osd)
        self.launch("ceph-osd", "-i", "0")
        self.launch("radosgw", "-n", "client.s3")

        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", S3_PORT)) == 0
        if not lib.wait_until(listens, 300, 0.2):
            raise lib.ClusterFailure("radosgw does not start")
        self.must("radosgw-admin", "user", "create", "--uid", "test", "--display-name", "test", "--access-key", self.access_key,
                  "--secret-key", self.secret_key)

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self
