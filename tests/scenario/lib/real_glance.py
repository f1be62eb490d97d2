"""A real Glance (Debian's glance-api), started by a test for itself beside a real Keystone: SQLite, the file store, plain HTTP on
loopback, everything in a folder of its own. Nothing of it is Tessera's.

    with RealKeystone() as keystone, RealGlance(keystone) as glance:
        environment = keystone.environment("admin", ADMIN_PASSWORD, "admin")     # its catalog leads to Glance
"""
import contextlib
import hashlib
import os
import shutil
import signal
import socket
import sqlite3
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
import uuid

from lib.real_keystone import REGION, free_port

START_SECONDS = 300  # loading it takes minutes on a busy machine

CONFIG = """[DEFAULT]
bind_host = 127.0.0.1
bind_port = {port}
workers = {workers}
log_file = {dir}/api.log
enabled_backends = here:file, web:http
show_image_direct_url = true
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
[keystone_authtoken]
www_authenticate_uri = {keystone}
auth_url = {keystone}
auth_type = password
username = glance
password = glance-secret
user_domain_id = default
project_domain_id = default
project_name = service
token_cache_time = 300
[paste_deploy]
config_file = /usr/share/glance-common/glance-api-paste.ini
flavor = keystone
[oslo_policy]
policy_dirs = {dir}/none
[oslo_concurrency]
lock_path = {dir}/lock
"""


class GlanceFailure(Exception):
    pass


class RealGlance:
    """Use it as a context."""

    def __init__(self, keystone, workers=2, in_catalog=True, settings="", any_properties=False):
        """@settings: more lines for its file, with their sections. @any_properties: it checks none, as without schema-image.json."""
        self.any_properties = any_properties
        self.keystone, self.workers, self.in_catalog, self.settings = keystone, workers, in_catalog, settings
        self.dir = self.process = self.port = None

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="tessera-glance-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        try:
            began = time.monotonic()
            self.port = free_port()
            self.keystone.service_user()
            if self.in_catalog:
                self.register()
            self.config = os.path.join(self.dir, "glance-api.conf")
            if self.any_properties:
                with open(os.path.join(self.dir, "schema-image.json"), "w", encoding="utf-8") as f:
                    f.write("{}")
            with open(self.config, "w", encoding="utf-8") as f:
                f.write(CONFIG.format(port=self.port, dir=self.dir, workers=self.workers, keystone=self.keystone.url) + self.settings)
            done = subprocess.run(["glance-manage", "--config-file", self.config, "db_sync"], stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=START_SECONDS, check=False)
            if done.returncode != 0:
                raise GlanceFailure(f"glance-manage db_sync: {done.stdout[-500:]}")
            self.start()
            print(f"     glance at {self.url}, ready in {time.monotonic() - began:.1f} s", flush=True)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_):
        self.close()

    def register(self):
        """In the catalog, as every cloud has it."""
        service = self.keystone.call("POST", "/v3/services", {"service": {"type": "image", "name": "glance"}})[2]["service"]
        for interface in ("public", "internal", "admin"):
            self.keystone.call("POST", "/v3/endpoints", {"endpoint": {
                "service_id": service["id"], "interface": interface, "region_id": REGION, "url": self.url}})

    def start(self):
        """Starts the service, and returns when it answers."""
        with open(os.path.join(self.dir, "stderr.log"), "ab") as log:
            self.process = subprocess.Popen(["glance-api", "--config-file", self.config], stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, start_new_session=True)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        end = time.monotonic() + START_SECONDS
        while True:
            try:
                opener.open(self.url + "/v2/images?limit=1", timeout=5).close()
                return
            except urllib.error.HTTPError as error:
                if error.code == 401:  # it asks for a token: it is there
                    return
            except (OSError, socket.timeout):
                pass
            if self.process.poll() is not None or time.monotonic() > end:
                with open(os.path.join(self.dir, "stderr.log"), encoding="utf-8", errors="replace") as f:
                    raise GlanceFailure(f"glance-api does not start: {f.read()[-1500:]}")
            time.sleep(0.2)

    def data_of(self, image):
        """The file that has its data."""
        return os.path.join(self.dir, "images", image)

    def fill(self, count, source, size=None):
        """New images with random data, of `size` or up to 60,000 bytes, put straight into the database and the store; their ids. As if
        the API had made them, which takes it minutes for thousands."""
        ids, now = [], time.strftime("%Y-%m-%d %H:%M:%S.000000", time.gmtime(time.time() - 86400))
        owner = self.keystone.project("admin")
        os.makedirs(os.path.join(self.dir, "images"), exist_ok=True)
        with contextlib.closing(sqlite3.connect(os.path.join(self.dir, "glance.sqlite"), timeout=60)) as database, database:
            for number in range(count):
                image, left = str(uuid.UUID(int=source.getrandbits(128))), size or source.randrange(1, 60000)
                md5, sha512, total = hashlib.md5(), hashlib.sha512(), left
                with open(self.data_of(image), "wb") as f:
                    while left:
                        piece = source.randbytes(min(left, 1 << 20))
                        left -= len(piece)
                        md5.update(piece)
                        sha512.update(piece)
                        f.write(piece)
                row = {"id": image, "name": f"image {number}", "size": total, "status": "active", "created_at": now, "updated_at": now,
                       "deleted": 0, "disk_format": "raw", "container_format": "bare", "checksum": md5.hexdigest(), "owner": owner,
                       "min_disk": 0, "min_ram": 0, "protected": number % 50 == 0, "os_hidden": number % 40 == 0,
                       "visibility": source.choice(["public", "private", "shared", "community"]),
                       "os_hash_algo": "sha512", "os_hash_value": sha512.hexdigest()}
                times = {"created_at": now, "updated_at": now, "deleted": 0}
                for table, values in (("images", row),
                                      ("image_locations", {"image_id": image, "value": "file://" + self.data_of(image), "status": "active",
                                                           "meta_data": '{"store": "here"}', **times}),
                                      ("image_properties", {"image_id": image, "name": "number", "value": str(number), **times}),
                                      ("image_tags", {"image_id": image, "value": f"tag {number % 7}", **times})):
                    database.execute(f"INSERT INTO {table} ({','.join(values)}) VALUES ({','.join('?' * len(values))})", list(values.values()))
                ids.append(image)
        return ids

    def alter(self, image, location=None, store="web", **columns):
        """Changes columns of an image's record, and moves its data to a `location` in a `store`."""
        with contextlib.closing(sqlite3.connect(os.path.join(self.dir, "glance.sqlite"), timeout=60)) as database, database:
            for column, value in columns.items():
                database.execute(f"UPDATE images SET {column} = ? WHERE id = ?", (value, image))
            if location:
                database.execute("UPDATE image_locations SET value = ?, meta_data = ? WHERE image_id = ?", (location, f'{{"store": "{store}"}}', image))

    def set_status(self, image, status):
        """As an upload that is running, or that failed, leaves it."""
        with contextlib.closing(sqlite3.connect(os.path.join(self.dir, "glance.sqlite"), timeout=60)) as database, database:
            database.execute("UPDATE images SET status = ?, deleted = ? WHERE id = ?", (status, status == "deleted", image))
            if status in ("queued", "saving", "killed"):
                database.execute("UPDATE images SET size = NULL, checksum = NULL, os_hash_algo = NULL, os_hash_value = NULL WHERE id = ?", (image,))
                database.execute("DELETE FROM image_locations WHERE image_id = ?", (image,))

    def stop(self):
        """All of its processes end at once."""
        if self.process:
            with contextlib.suppress(OSError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process = None

    def close(self):
        self.stop()
        shutil.rmtree(self.dir, ignore_errors=True)
