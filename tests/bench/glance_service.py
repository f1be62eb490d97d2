"""Debian's Glance for the benchmarks, set up as lightly as possible: plain HTTP, no Keystone, SQLite, two processes."""
import contextlib
import http.client
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import tempfile
import time

import measure
from measure import Failure, lib

CONFIG = """[DEFAULT]
bind_host = 127.0.0.1
bind_port = {port}
workers = 2
log_file = {dir}/api.log
default_log_levels = eventlet.wsgi.server=WARNING
enabled_backends = here:file
worker_self_reference_url = http://127.0.0.1:{port}
node_staging_uri = file://{dir}/staging
image_cache_dir = {dir}/cache
filesystem_store_datadir = {dir}/unused
[database]
connection = sqlite:///{dir}/glance.sqlite
[glance_store]
default_backend = here
[here]
filesystem_store_datadir = {dir}/images
[os_glance_staging_store]
filesystem_store_datadir = {dir}/staging
[os_glance_tasks_store]
filesystem_store_datadir = {dir}/tasks
[paste_deploy]
config_file = /usr/share/glance-common/glance-api-paste.ini
flavor =
[oslo_policy]
policy_dirs = {dir}/none
[oslo_concurrency]
lock_path = {dir}/lock
"""


class Glance:
    """Debian's glance-api on SQLite."""

    def __init__(self):
        self.dir, self.process, self.address, self.started = None, None, None, 0

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="tessera-bench-glance-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        try:
            port = lib.free_port_base(1)
            self.address = f"127.0.0.1:{port}"
            config = os.path.join(self.dir, "glance-api.conf")
            with open(config, "w", encoding="utf-8") as f:
                f.write(CONFIG.format(port=port, dir=self.dir))
            done = subprocess.run(["glance-manage", "--config-file", config, "db_sync"], stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=180, check=False)
            if done.returncode != 0:
                raise Failure(f"glance-manage db_sync: {done.stdout[-500:]}")
            began = time.monotonic()
            with open(os.path.join(self.dir, "stderr.log"), "wb") as log:
                self.process = subprocess.Popen(["glance-api", "--config-file", config],  # pylint: disable=consider-using-with
                                                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
            self.await_ready()
            self.started = time.monotonic() - began
        except BaseException:
            self.close()
            raise
        return self

    def await_ready(self):
        end = time.monotonic() + 120
        while True:
            with contextlib.suppress(OSError, http.client.HTTPException):
                if self.call("GET", "/v2/images?limit=1")[0] == 200:
                    return
            if time.monotonic() > end or self.process.poll() is not None:
                with open(os.path.join(self.dir, "stderr.log"), encoding="utf-8", errors="replace") as f:
                    raise Failure(f"glance-api did not start: {f.read()[-500:]}")
            time.sleep(0.1)

    def call(self, method, path, body=None):
        connection = http.client.HTTPConnection(self.address, timeout=30)
        with contextlib.closing(connection):
            connection.request(method, path, body=json.dumps(body) if body else None,
                               headers={"Content-Type": "application/json", "X-Auth-Token": "none"})
            reply = connection.getresponse()
            return reply.status, reply.read()

    def fill(self, ids):
        """Rows like that of an image which the API made, each under an id of the load generator's."""
        status, text = self.call("POST", "/v2/images", {"name": "bench", "disk_format": "raw", "container_format": "bare"})
        if status != 201:
            raise Failure(f"Glance's create: {status} {text[:200]}")
        with contextlib.closing(sqlite3.connect(os.path.join(self.dir, "glance.sqlite"), timeout=60)) as db:
            columns = [row[1] for row in db.execute("PRAGMA table_info(images)")]
            row = dict(zip(columns, db.execute("SELECT * FROM images").fetchone()))
            with db:
                for number, image in enumerate(ids):
                    row["id"], row["name"] = image, f"bench-{number}"
                    db.execute(f"INSERT INTO images ({','.join(columns)}) VALUES ({','.join('?' * len(columns))})",
                               [row[c] for c in columns])

    def pids(self):
        return measure.tree_pids(self.process.pid)

    def load(self, words):
        return ["--address", self.address, *words]

    def __exit__(self, *_):
        self.close()

    def close(self):
        if self.process:
            with contextlib.suppress(OSError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)
