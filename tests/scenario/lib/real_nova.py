"""A real Nova with Placement, libvirt and QEMU (Debian's packages), which a test starts for itself, as root.

QEMU emulates the processor, and guests have no network. Everything runs in namespaces of its own for processes and mounts, so it sees
no libvirt that this machine may have, and no guest outlives the test. cloud.py puts it together with the other services."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import lib
from lib import caches, clients, debian, guest, netlab, privileges, real_keystone
from lib.clients import PYTHON
from lib.real_cinder import exchange

PACKAGES = ("python3-nova", "python3-placement", "python3-libvirt", "libvirt-daemon-system", "libvirt-daemon-driver-qemu", "qemu-system-x86")
SERVICE = pathlib.Path(lib.PROGRAMS, "nova_service.py")
MICROVERSION = "2.79"
FLAVOR = "tiny"
WAIT_SECONDS = 400

LOGIN = """auth_type = password
auth_url = {keystone}
username = nova
password = nova
project_name = service
user_domain_id = default
project_domain_id = default"""

CONFIG = """[DEFAULT]
host = test
my_ip = 127.0.0.1
transport_url = fake:/
state_path = {dir}
log_file = {dir}/nova.log
compute_driver = libvirt.LibvirtDriver
osapi_compute_listen = 127.0.0.1
osapi_compute_listen_port = {port}
service_down_time = 86400
rpc_response_timeout = 300
shutdown_timeout = 1
reserved_host_memory_mb = 0
initial_disk_allocation_ratio = 10
block_device_allocate_retries_interval = 1
block_device_allocate_retries = 300
[wsgi]
api_paste_config = {dir}/paste.ini
[database]
connection = sqlite:///{dir}/cell
sqlite_synchronous = false
[api_database]
connection = sqlite:///{dir}/api
sqlite_synchronous = false
[oslo_concurrency]
lock_path = {dir}/lock
[vnc]
enabled = false
[libvirt]
virt_type = qemu
cpu_mode = none
snapshots_directory = {dir}/snapshots
[nova_sys_admin]
helper_command = privsep-helper
[privsep_osbrick]
helper_command = privsep-helper
[placement]
auth_type = admin_token
token = admin
endpoint = http://127.0.0.1:{placement}
endpoint_override = http://127.0.0.1:{placement}
[neutron]
auth_type = admin_token
token = admin
endpoint = http://127.0.0.1:{neutron}
endpoint_override = http://127.0.0.1:{neutron}
[keystone_authtoken]
interface = public
{login}
[service_user]
send_service_user_token = true
{login}
"""

PASTE = """[composite:osapi_compute]
use = call:nova.api.openstack.urlmap:urlmap_factory
/ = versions
/v2.1 = api
[app:versions]
paste.app_factory = nova.api.openstack.compute.versions:Versions.factory
[pipeline:api]
pipeline = id fault token context router
[filter:id]
paste.filter_factory = nova.api.compute_req_id:ComputeReqIdMiddleware.factory
[filter:fault]
paste.filter_factory = nova.api.openstack:FaultWrapper.factory
[filter:token]
paste.filter_factory = keystonemiddleware.auth_token:filter_factory
[filter:context]
paste.filter_factory = nova.api.auth:NovaKeystoneContext.factory
[app:router]
paste.app_factory = nova.api.openstack.compute:APIRouterV21.factory
"""

PLACEMENT = """[api]
auth_strategy = noauth2
[placement_database]
connection = sqlite:///{dir}/placement
sqlite_synchronous = false
sync_on_startup = true
"""

# This libvirt runs without systemd and virtlogd, and its guests use files that only root can read.
QEMU = """user = "root"
group = "root"
security_driver = "none"
cgroup_controllers = [ ]
namespaces = [ ]
remember_owner = 0
stdio_handler = "file"
"""

SECRET = "<secret ephemeral='no' private='no'><uuid>{uuid}</uuid><usage type='ceph'><name>nova</name></usage></secret>"

# The shell stays, because the first process of a namespace must reap the guests. libvirt gets no drivers for this machine's networks
# and devices. It has no network either, unless its guests' disks are in Ceph.
START = """set -eu
python=$1 service=$2 dir=$3
mount -t tmpfs tmpfs /run
for place in etc var/lib var/log var/cache; do
    mkdir -p "$dir/libvirt/$place"
    mount --bind "$dir/libvirt/$place" "/$place/libvirt"
done
mkdir /run/drivers
for driver in qemu secret; do
    ln -s /usr/lib/*/libvirt/connection-driver/libvirt_driver_$driver.so /run/drivers
done
LIBVIRT_DRIVER_DIR=/run/drivers $6 libvirtd &
"$python" "$service" placement "$dir" "$4" &
"$python" "$service" nova "$dir" "$5"
exit 1
"""


def unavailable():
    """Why it cannot run here, or None."""
    if why := privileges.missing("users", "mounts", "namespaces"):
        return why
    missing = [name for name in PACKAGES if not clients.version_of(name)]
    return f"{', '.join(missing)}: not installed (tools/install-deps --cloud)" if missing else None


class NovaFailure(lib.ClusterFailure):
    pass


class RealNova:
    """Use it as a context. @token: that of the user who owns the servers. @settings: more lines for nova.conf, with their sections.
    @ceph: a real_ceph.Ceph. libvirt gets the key of its user nova, as a secret whose UUID is the FSID."""

    def __init__(self, keystone, token, settings="", ceph=None):
        self.keystone, self.token, self.settings, self.ceph, self.process = keystone, token, settings, ceph, None
        self.port, self.placement, self.neutron = (caches.free_port() for _ in range(3))
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="tessera-nova-", dir=os.environ.get("TESSERA_SCENARIO_DIR")))

    def __enter__(self):
        try:
            shutil.copytree(real_keystone.made_once("nova", self.make_databases, SERVICE), self.dir, dirs_exist_ok=True)
            self.write_files(self.dir)
            if self.ceph:
                self.write_secret()
            self.keystone.service_user("nova", "nova")
            self.keystone.endpoint("nova", "compute", f"http://127.0.0.1:{self.port}/v2.1")
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if self.process:
            first = debian.child_of(self.process.pid)
            if first:
                os.kill(first, signal.SIGKILL)  # it ends after all others of its namespace, and unshare after it
            else:
                self.process.kill()
            self.process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)

    def write_files(self, folder):
        for name in ("instances", "lock", "snapshots", "libvirt/etc"):
            (folder / name).mkdir(parents=True, exist_ok=True)
        config = CONFIG.format(dir=folder, port=self.port, placement=self.placement, neutron=self.neutron, login=LOGIN.format(keystone=self.keystone.url))
        for name, text in (("nova.conf", config), ("more.conf", self.settings), ("paste.ini", PASTE), ("placement.conf", PLACEMENT.format(dir=folder)),
                           ("libvirt/etc/qemu.conf", QEMU), ("libvirt/etc/libvirtd.conf", 'auth_unix_ro = "none"\nauth_unix_rw = "none"\n')):
            (folder / name).write_text(text)

    def write_secret(self):
        folder = self.dir / "libvirt/etc/secrets"
        folder.mkdir()
        (folder / f"{self.ceph.fsid}.xml").write_text(SECRET.format(uuid=self.ceph.fsid))
        (folder / f"{self.ceph.fsid}.base64").write_text(self.ceph.key("nova"))

    def make_databases(self, folder):
        self.write_files(pathlib.Path(folder))
        done = subprocess.run([PYTHON, SERVICE, "databases", folder, "0"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise NovaFailure(f"Nova makes no databases: {(done.stdout + done.stderr)[-3000:]}")
        os.unlink(f"{folder}/nova.log")

    def start(self):
        with open(self.dir / "nova.log", "ab") as log:
            self.process = subprocess.Popen(  # pylint: disable=subprocess-popen-preexec-fn
                ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", START, "sh",
                 PYTHON, SERVICE, self.dir, str(self.placement), str(self.neutron), "env" if self.ceph else "unshare --net"],
                env={"PATH": debian.ENVIRONMENT["PATH"], "LC_ALL": "C.UTF-8"}, stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=netlab.end_with_parent)
        ready = lib.wait_until(lambda: self.process.poll() is not None or self.call("GET", "/flavors"), real_keystone.START_SECONDS, 0.3)
        if not ready or self.process.poll() is not None:
            raise NovaFailure(f"Nova does not start: {self.errors()}")
        self.call("POST", "/flavors", {"flavor": {"id": FLAVOR, "name": FLAVOR, "ram": 64, "vcpus": 1, "disk": 1}}, self.keystone.admin_token())

    def errors(self):
        """What libvirt has complained of, and the end of the log."""
        log = (self.dir / "nova.log").read_text(errors="replace")
        return "\n".join(["", *[line for line in log.splitlines() if ": error : " in line][-5:], log[-2000:]])

    def call(self, method, path, body=None, token=None):
        status, answer = exchange(self.port, method, "/v2.1" + path, body and json.dumps(body), {
            "X-Auth-Token": token or self.token, "Content-Type": "application/json", "OpenStack-API-Version": f"compute {MICROVERSION}"})
        if status >= 300:
            raise NovaFailure(f"Nova: {method} {path}: {status} {answer}")
        return answer

    # ---- servers ----

    def act(self, server, action, body=None):
        return self.call("POST", f"/servers/{server}/action", {action: body})

    def create(self, image=None, volume=None, flavor=FLAVOR):
        """Begins a boot, and returns the server's id."""
        source = {"imageRef": image} if image else {"block_device_mapping_v2": [
            {"boot_index": 0, "uuid": volume, "source_type": "volume", "destination_type": "volume"}]}
        return self.call("POST", "/servers", {"server": {"name": "guest", "flavorRef": flavor, "networks": "none", **source}})["server"]["id"]

    def wait(self, what, check):
        found = lib.wait_until(check, WAIT_SECONDS, 1)
        if not found:
            raise NovaFailure(f"{what}: not within {WAIT_SECONDS} s")
        return found

    def settle(self, server, status="ACTIVE"):
        """Waits until the server has this status, and no task."""
        def settled():
            shown = self.call("GET", f"/servers/{server}")["server"]
            if shown["status"] == "ERROR":
                raise NovaFailure(f"server {server} has failed: {shown.get('fault', {}).get('message')}")
            return shown["status"] == status and not shown["OS-EXT-STS:task_state"]
        self.wait(f"server {server} is {status}", settled)

    def boots(self, server):
        """Waits for the boot of a guest.py, and returns the number that it has printed."""
        self.settle(server)
        return self.wait(f"server {server} prints", lambda: guest.boots(self.act(server, "os-getConsoleOutput", {})["output"]))[-1]

    def snapshot(self, server):
        """Begins a snapshot, and returns the image's id. settle() waits for its end."""
        return self.act(server, "createImage", {"name": "snapshot"})["image_id"]

    def delete(self, server):
        self.call("DELETE", f"/servers/{server}")
        self.wait(f"server {server} is deleted", lambda: server not in [one["id"] for one in self.call("GET", "/servers")["servers"]])

    def downloading(self):
        """{path: bytes so far} of the images that the hypervisor is fetching."""
        sizes = {}
        for path in self.dir.glob("instances/_base/*.part"):
            with contextlib.suppress(FileNotFoundError):
                sizes[path] = path.stat().st_size
        return sizes
