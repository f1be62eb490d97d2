"""docs/ceph.md with a real Ceph and the packaged unit: one host is set up by hand, and then by the Ansible role. It is as in test_ansible.py."""
import glob
import json
import os
import pathlib
import sys

import lib
from lib import ansible_role, debian, packaged, real_ceph
from lib.ansible_features import ceph_variables

LONG_ONLY = True
KEYRING = "/etc/ceph/ceph.client.tessera.keyring"


def conf_of(ceph):
    return f"[global]\nfsid = {ceph.fsid}\nmon host = v2:{ceph.address}:{ceph.port}"


def keyring_of(ceph, user):
    return f"[client.{user}]\n\tkey = {ceph.key(user)}"


class Host:
    def __init__(self, system, results, ceph):
        self.system, self.results, self.ceph = system, results, ceph

    def shell(self, text):
        return self.system.run("sh", "-ec", text).stdout.strip()

    def unit(self, what):
        return self.shell(f"systemctl show -P {what} tessera-ceph")

    def log(self):
        return self.shell("journalctl --sync; journalctl --no-pager -n 30 -u tessera-ceph")

    def fills_the_pool(self, when):
        self.shell("head -c 5000000 /dev/urandom >/image")
        image = json.loads(self.shell("tessera image upload /image --name disk --disk-format raw -o json 2>/dev/null"))["id"]
        ready = lib.wait_until(lambda: json.loads(self.shell(f"tessera image show {image} -o json"))["ceph"]["clones"], 120, 1)
        same = ready and self.ceph.rbd("export", f"images/{image}@snap", "-").stdout == pathlib.Path(self.system.path("/image")).read_bytes()
        self.results.check(f"the unit copies an image into the pool {when}", same, "" if same else self.log())
        return image

    def readable(self, user, *places):
        """The files there that the user can open, with the groups that either unit has."""
        files = self.shell(f"find {' '.join(places)} -type f").splitlines()
        assert files, places
        return [file for file in files if self.system.run("runuser", "-u", user, "-g", user, "-G", "tessera", "--", "test", "-r", file, check=False).returncode == 0]


def by_hand(host):
    results, ceph = host.results, host.ceph
    results.equal("the unit is off at first", (host.unit("UnitFileState"), host.unit("ActiveState")), ("disabled", "inactive"))
    os.makedirs(host.system.path("/etc/ceph"), exist_ok=True)
    for file, text in (("/etc/ceph/ceph.conf", conf_of(ceph)), ("/keyring", keyring_of(ceph, "tessera"))):
        pathlib.Path(host.system.path(file)).write_text(text + "\n", encoding="utf-8")
    host.shell(f"echo 'ceph_pool = {ceph.pool}' >>/etc/tessera/tesserad.conf; systemctl restart tesserad")
    for options in ("-m 644", "-m 640 -g tessera", "-m 600 -o tessera"):
        host.shell(f"install {options} /keyring {KEYRING}; journalctl --rotate --vacuum-time=1us")
        failed = host.system.run("systemctl", "restart", "tessera-ceph", check=False).returncode != 0
        results.check(f"it refuses a key that the daemon can read ({options})", failed and lib.wait_until(lambda: "others can read" in host.log(), 30, 0.5))
        host.shell("systemctl stop tessera-ceph")
    host.shell(f"install -m 640 -g tessera-ceph /keyring {KEYRING}; rm /keyring; tessera ceph check; systemctl enable --now tessera-ceph")
    image = host.fills_the_pool("after the manual's steps")
    results.equal("it runs as its own user", host.shell(f"stat -c %U /proc/{host.unit('MainPID')}"), "tessera-ceph")
    results.equal("who reads the key, and no file of the daemon", host.readable("tessera-ceph", KEYRING, "/var/lib/tessera"), [KEYRING])
    results.equal("the daemon's user cannot read the key", host.readable("tessera", KEYRING), [])
    results.check("the status counts the image", lib.wait_until(lambda: f"{ceph.pool}: 1 image ready" in host.shell("tessera status"), 90, 1))
    host.shell(f"kill -KILL {host.unit('MainPID')}; tessera image delete {image} --yes")
    results.check("a killed unit starts again, and removes a deleted image", lib.wait_until(lambda: ceph.rbd("ls", "images").stdout == "", 120, 1))


def upgrade(host, hosts):
    newer = os.path.join(hosts.folder, "newer")
    os.makedirs(newer)
    packaged.next_version(hosts.packages, newer)
    hosts.packages, before = newer, host.unit("MainPID")
    host.system.run(*debian.APT, "install", *host.system.copy(*glob.glob(f"{newer}/*.deb")))
    host.results.check("an upgrade restarts the unit", host.unit("MainPID") not in ("0", before) and host.unit("UnitFileState") == "enabled")


def by_the_role(host, hosts):
    results, ceph = host.results, host.ceph
    host.shell("systemctl disable --now tessera-ceph; rm -r /etc/ceph")
    ceph.add_user("library", *real_ceph.USERS["tessera"])
    wrong = keyring_of(ceph, "nova").replace("nova", "library")
    hosts.variables = {"tessera_settings": {"group": "adm"}, **ceph_variables(ceph.pool, conf_of(ceph), wrong)}
    code, _, said = hosts.play()
    good = code != 0 and "TASK [tessera : Check the pool and the key" in said and host.unit("ActiveState") == "inactive"
    results.check("the role fails with a wrong key, and starts nothing", good, "" if good else said[-3000:])
    hosts.variables["tessera_ceph_keyring"] = keyring_of(ceph, "library")
    code, _, said = hosts.play("-v")
    if not results.check("it succeeds with the right one, another Ceph user and another group", code == 0, said[-3000:] if code else ""):
        return
    results.check("and does not print the key", ceph.key("library") not in said)
    host.fills_the_pool("after the role")
    results.equal("the daemon's user cannot read that key", host.readable("tessera", "/etc/ceph/ceph.client.library.keyring"), [])
    results.equal("a second run changes nothing", sum(hosts.play()[1].values()), 0)
    hosts.variables["tessera_settings"]["admin_socket"] = "/run/tessera/admin.sock"
    results.equal("a run moves the local socket", hosts.play()[0], 0)
    host.fills_the_pool("after that")
    results.check("the doctor uses the unit's options", "CEPH_" not in host.shell("tessera doctor || :"))
    host.shell("rm /etc/ceph/ceph.client.library.keyring")
    results.check("and misses its key", "CEPH_UNUSABLE" in host.shell("tessera doctor || :"))


def story(results, hosts, packages):
    system = hosts.add("image")
    hosts.packages, hosts.replicas, hosts.variables = packages, 1, {"tessera_settings": {}}
    code, _, said = hosts.play()
    if not results.check("without a pool, the role succeeds", code == 0, said[-3000:] if code else ""):
        return
    with real_ceph.Ceph(address="10.77.0.1", pools=("images", "vms")) as ceph:
        host = Host(system, results, ceph)
        by_hand(host)
        upgrade(host, hosts)
        by_the_role(host, hosts)
        system.run(*debian.APT, "remove", "tessera-server")
        results.equal("the removal of the package stops the unit", host.unit("ActiveState"), "inactive")


if __name__ == "__main__":
    sys.exit(ansible_role.run("ceph_service", story, "ceph-mon", "ceph-osd", "rbd"))
