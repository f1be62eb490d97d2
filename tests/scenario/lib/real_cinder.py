"""A real Cinder (Debian's python3-cinder), which a test starts for itself, as root.

It has the volume types `loop` (a block device that can be extended) and `nfs` (the stock NFS driver, over a bind mount). With a
RealKeystone, the account is a plain member of a project of its own. Lists have two items a page, and no filter is allowed."""
import contextlib
import hashlib
import http.client
import http.server
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import uuid

import lib
from lib import debian, privileges, real_keystone
from lib.clients import PYTHON

SHARE = "127.0.0.1:/tessera-test"
SECRET = "Zq8xW3vK7jY5"  # in the connection_info of each `loop` volume

CONFIG = """[DEFAULT]
auth_strategy = {strategy}
transport_url = fake:/
state_path = {dir}
log_file = {dir}/cinder.log
host = test
my_ip = 127.0.0.1
osapi_volume_listen = 127.0.0.1
osapi_volume_listen_port = {port}
osapi_max_limit = 2
resource_query_filters_file = {dir}/filters
enabled_backends = loop1,nfs1
scheduler_driver_init_wait_time = 3
service_down_time = 86400
{settings}
[database]
connection = sqlite:///{dir}/cinder.sqlite
sqlite_synchronous = false
[oslo_concurrency]
lock_path = {dir}/lock
[coordination]
backend_url = file://{dir}/lock
[cinder_sys_admin]
helper_command = privsep-helper
[privsep_osbrick]
helper_command = privsep-helper
[key_manager]
backend = cinder.keymgr.conf_key_mgr.ConfKeyManager
fixed_key = 00112233445566778899aabbccddeeff
[loop1]
volume_driver = __main__.LoopDriver
volume_backend_name = loop1
[nfs1]
volume_driver = cinder.volume.drivers.nfs.NfsDriver
volume_backend_name = nfs1
nfs_shares_config = {dir}/shares
nfs_mount_point_base = {dir}/mnt
nas_secure_file_operations = true
nas_secure_file_permissions = true
[keystone_authtoken]
auth_type = password
auth_url = {keystone}
username = cinder
password = cinder
project_name = service
user_domain_id = default
project_domain_id = default
"""


def tool(*words):
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def exchange(port, method, path, body, headers):
    """(status, JSON or None)"""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        connection.request(method, path, body, headers)
        reply = connection.getresponse()
        return reply.status, json.loads(reply.read() or "null")


class RealCinder:
    """Use it as a context, before any host starts: it gives this process mounts of its own."""

    def __init__(self, keystone=None, settings="", project="volumes"):
        privileges.require("loop")
        """@settings: more lines for its [DEFAULT], and then other sections. @project: the name of the one in which call() acts, with a Keystone."""
        self.settings, self.project_name = settings, project
        self.keystone, self.port, self.process = keystone, real_keystone.free_port(), None
        self.project = uuid.uuid4().hex
        self.token = f"admin:{self.project}"
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="tessera-cinder-", dir=os.environ.get("TESSERA_SCENARIO_DIR")))
        self.share = self.dir / "mnt" / hashlib.md5(SHARE.encode()).hexdigest()

    def __enter__(self):
        try:
            debian.own_mounts()
            self.write_files()
            if self.keystone:
                self.register()
            self.start()
            for name in ("loop", "nfs"):
                self.add_type(name, name + "1")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.kill()
        for device in json.loads(tool("losetup", "-J", "-O", "NAME,BACK-FILE") or "{}").get("loopdevices", []):
            if (device["back-file"] or "").startswith(f"{self.dir}/"):
                subprocess.run(["losetup", "-d", device["name"]], check=False)
        subprocess.run(["umount", "-ql", self.share], check=False)
        shutil.rmtree(self.dir, ignore_errors=True)

    def write_files(self):
        for folder in ("loop", "share", "lock", "bin", self.share):
            (self.dir / folder).mkdir(parents=True)
        tool("mount", "--bind", self.dir / "share", self.share)  # the driver finds its share mounted, and needs no NFS server
        (self.dir / "bin/mount.nfs").symlink_to("/bin/true")
        (self.dir / "shares").write_text(SHARE + "\n")
        (self.dir / "filters").write_text('{"volume": [], "attachment": [], "message": []}')
        (self.dir / "cinder.conf").write_text(CONFIG.format(dir=self.dir, port=self.port, strategy="keystone" if self.keystone else "noauth",
                                                            keystone=self.keystone.url if self.keystone else "", settings=self.settings))

    def register(self):
        keystone = self.keystone
        self.project = keystone.project(self.project_name)
        keystone.grant(keystone.user("tessera", "volume-secret"), self.project, "member")
        keystone.grant(keystone.service_user("cinder", "cinder"), self.project, "admin")
        keystone.endpoint("cinder", "volumev3", f"http://127.0.0.1:{self.port}/v3/%(project_id)s")
        self.token = keystone.login("cinder", "cinder", self.project_name)[0]

    def start(self):
        with open(self.dir / "cinder.log", "ab") as log:
            self.process = subprocess.Popen([PYTHON, pathlib.Path(lib.PROGRAMS, "cinder_service.py"), self.dir / "cinder.conf"],
                                            env={"PATH": f"{self.dir}/bin:{os.environ['PATH']}", "CONNECTION_SECRET": SECRET},
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        ready = lib.wait_until(lambda: self.process.poll() is not None or self.call("GET", "types"),
                               real_keystone.START_SECONDS, 0.3)
        if not ready or self.process.poll() is not None:
            raise lib.ClusterFailure(f"Cinder does not start: {(self.dir / 'cinder.log').read_text()[-3000:]}")

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def cloud(self, port=None):
        """The entry of clouds.yaml."""
        if self.keystone:
            return {"auth": {"auth_url": self.keystone.url, "username": "tessera", "password": "volume-secret", "project_name": self.project_name,
                             "user_domain_id": "default", "project_domain_id": "default"}}
        return {"auth_type": "admin_token", "auth": {"token": self.token, "endpoint": f"http://127.0.0.1:{port or self.port}/v3/{self.project}"}}

    def call(self, method, path, body=None):
        """As an administrator of the project."""
        status, answer = exchange(self.port, method, f"/v3/{self.project}/{path}", body and json.dumps(body), {
            "X-Auth-Token": self.token, "Content-Type": "application/json", "OpenStack-API-Version": "volume 3.54"})
        if status >= 300:
            raise lib.ClusterFailure(f"Cinder: {method} {path}: {status} {answer}")
        return answer

    def add_type(self, name, back_end):
        return self.call("POST", "types", {"volume_type": {"name": name, "extra_specs": {"volume_backend_name": back_end}}})["volume_type"]["id"]

    def all(self, things):
        found = []
        while page := self.call("GET", f"{things}/detail" + (f"?marker={found[-1]['id']}" if found else ""))[things]:
            found += page
        return found

    def file(self, volume):
        return next(path for folder in (self.dir / "loop", self.share) for path in folder.glob(f"volume-{volume}"))

    def clear(self):
        """Deletes everything in the project."""
        for things in ("attachments", "volumes"):
            for thing in self.all(things):
                self.call("DELETE", f"{things}/{thing['id']}")
        lib.wait_for(lambda: not self.call("GET", "volumes")["volumes"], 60, 0.2)  # the marker of a second page may vanish


class Proxy(http.server.ThreadingHTTPServer):
    """Stands before a Cinder without Keystone. hook(method, path, answer) may change each answer, or return another (status, answer).
    before(method, path, body) may return one instead of Cinder, which then does not get the request."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, answer = (self.server.before and self.server.before(self.command, self.path, body)) or exchange(
                self.server.target, self.command, self.path, body, dict(self.headers))
            status, answer = (self.server.hook and self.server.hook(self.command, self.path, answer)) or (status, answer)
            with contextlib.suppress(OSError):
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(json.dumps(answer).encode() if answer else b"")

        do_GET = do_POST = do_PUT = do_DELETE = forward

    def __init__(self, cinder, address="127.0.0.1"):
        super().__init__((address, 0), self.Handler)
        self.target, self.before, self.hook = cinder.port, None, None
        threading.Thread(target=self.serve_forever, daemon=True).start()
