"""Volumes through the Ansible role and under the packaged systemd units, with a real Cinder. The host is as in test_ansible.py."""
import glob
import json
import os
import stat
import sys

import lib
from lib import ansible_role, real_cinder
from lib.ansible_features import volume_variables

LONG_ONLY = True
BRIDGE = "10.77.0.1"


def story(results, hosts, packages):
    cinder = hosts.stack.enter_context(real_cinder.RealCinder())
    proxy, system = real_cinder.Proxy(cinder, BRIDGE), hosts.add("image")

    def show_device(method, _, answer):
        """A container has no udev that would do this."""
        if method == "PUT":
            device = answer["attachment"]["connection_info"]["device_path"]
            os.mknod(f"/proc/{system.init}/root{device}", stat.S_IFBLK | 0o600, os.stat(device).st_rdev)

    def shell(text):
        return system.run("sh", "-ec", text).stdout.strip()
    proxy.hook, hosts.packages, hosts.replicas = show_device, packages, 1
    cloud = json.loads(json.dumps(cinder.cloud(proxy.server_port)).replace("127.0.0.1", BRIDGE))
    (package,) = system.copy(*glob.glob(f"{packages}/tessera-doc*.deb"))  # the host has no network to get a connector's packages from
    hosts.variables = {"tessera_settings": {}, **volume_variables(cloud, package)}
    code, _, said = hosts.play()
    if not results.check("the role gives the host a volume", code == 0 and len(cinder.all("volumes")) == 1, said[-3000:] if code else ""):
        return
    results.equal("it has the common type and the host's own size", [(v["volume_type"], v["size"]) for v in cinder.all("volumes")], [("loop", 1)])
    results.equal("the additional package is installed", shell("dpkg-query -W -f '${db:Status-Status}' tessera-doc"), "installed")
    volume = cinder.all("volumes")[0]["id"]
    folder = f"/var/lib/tessera-volumes/{volume}"
    shell("head -c 100000 /dev/urandom >/image; tessera image upload /image --name kept --disk-format raw")
    results.equal("the service's user writes to it", shell(f"find {folder}/chunks -type f -printf %u"), "tessera")
    results.check("but cannot read the account or the connection", all(system.run("cat", file, user="tessera", check=False).returncode for file in (
        "/etc/tessera/clouds.yaml", f"/var/lib/tessera-volumes/.state/{volume}")))
    shell(f"systemctl stop tessera-volumes.timer tessera-volumes tesserad; umount {folder}; systemctl start tesserad")
    results.check("starting the service mounts it", lib.wait_until(
        lambda: system.run("sh", "-c", "tessera image download kept | cmp - /image", check=False).returncode == 0, 120, 1))
    results.equal("and starts the timer", shell("systemctl is-active tessera-volumes.timer"), "active")
    shell(f"echo 'count_max = 0' >>/etc/tessera/volumes.conf; tessera volume retire {volume}; tessera image download kept | cmp - /image")
    results.equal("it is retired, and the image stays", cinder.all("volumes"), [])


if __name__ == "__main__":
    sys.exit(ansible_role.run("volumes_service", story, "mkfs.xfs"))
