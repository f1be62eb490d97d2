"""The Ansible role with each of its variables changed, on hosts as in test_ansible.py. One host installs the RPMs with Debian's dnf."""
import glob
import json
import os
import pathlib
import re
import subprocess
import sys

import lib
from lib import ansible_features, ansible_role
from lib.ansible_role import plays

LONG_ONLY = True
VIRTUAL_IP = "10.77.0.100"
PASSWORD = 1234567890123  # a number in YAML


def prepare_for_dnf(system, packages):
    """The libraries are there, but only dpkg knows of them. An empty package tells rpm."""
    needs = subprocess.run(["rpm", "-qp", "--requires", *glob.glob(f"{packages}/tessera-[cs]*.rpm")], stdout=subprocess.PIPE, text=True, check=True).stdout
    provides = "".join(f"Provides: {need.replace('>=', '=')}\n" for need in set(needs.splitlines()) if not re.search("tessera|rpmlib", need))
    pathlib.Path(system.path("/base.spec")).write_text(
        f"Name: base\nVersion: 9\nRelease: 1\nSummary: base\nLicense: none\nProvides: system-release\n{provides}%description\n%files\n", encoding="utf-8")
    system.run("sh", "-ec", """mkdir -p /etc/rpm; echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
        rpmbuild -bb --define '_rpmdir /base' /base.spec; rpm -i /base/*/*.rpm""")


def views(hosts):
    return [json.loads(system.run("tessera", "status", "-o", "json").stdout) for system in hosts.systems]


def processes(hosts):
    return [system.run("systemctl", "show", "-P", "MainPID", "tesserad").stdout for system in hosts.systems]


def first_day(results, hosts):
    witness, one, two = (hosts.add(role) for role in ("witness", "image", "image"))
    prepare_for_dnf(two, hosts.packages)
    one.variables = {"tessera_host_settings": {"data_dir": "/usr/local/my images", "host_name": "one"}}
    two.variables = {"tessera_package_manager": "dnf"}
    witness.variables = {"tessera_host_settings": {"virtual_ip_interface": "none"}}
    hosts.variables = {"tessera_packages": glob.glob(f"{hosts.packages}/tessera-[cs]*"), "tessera_admin_password": PASSWORD, "tessera_patience": "100",
                       "tessera_accepted_warnings": ["FSYNC_SLOW", "HOST_SLOW", "DISK_NEARFULL", "LEADER_FLAPPING"],
                       "tessera_settings": {"replicas": 2, "data_dir": "/srv/images", "log_file": "/srv/log/tesserad.log", "group": "adm"}}
    defaults = pathlib.Path(ansible_role.FOLDER, "roles", "tessera", "defaults", "main.yml").read_text(encoding="utf-8")
    results.equal("this test, backup_service, ceph_service, mirror_role or volumes_service changes each variable", set(re.findall(r"^\w+", defaults, re.MULTILINE)) -
                  {"tessera_role", *hosts.variables, *one.variables, *two.variables, *ansible_features.volume_variables({}, ""), *ansible_features.BACKUP_VARIABLES,
                   *ansible_features.ceph_variables("", "", ""), *ansible_features.mirror_variables("")}, set())
    plays(results, hosts, "the first run succeeds")
    seen = views(hosts)
    results.equal("there is one cluster", len({view["cluster_id"] for view in seen}), 1)
    results.equal("with the names and roles of the inventory", {host["name"]: host["roles"][0] for host in seen[0]["hosts"]},
                  {"host1": "witness", "one": "image", "host3": "image"})
    results.check("and its places", os.path.exists(one.path("/usr/local/my images/host.json")) and os.path.exists(two.path("/srv/images/host.json")))
    results.equal("dnf has installed the RPM", two.run("rpm", "-q", "tessera-server", check=False).returncode, 0)
    login = {"auth": {"identity": {"methods": ["password"], "password": {"user": {"name": "admin", "domain": {"name": "Default"}, "password": str(PASSWORD)}}}}}
    results.equal("the password counts", two.run("curl", "-fsk", "--json", json.dumps(login), "https://127.0.0.1:9292/identity/v3/auth/tokens",
                                                 check=False).returncode, 0)


def changes(results, hosts):
    hosts.variables["tessera_settings"].update(virtual_ip=f"{VIRTUAL_IP}/24", admin_socket="/run/tessera/admin.sock")
    plays(results, hosts, "a run adds a virtual IP, and moves the local socket")
    results.equal("one host has the address", sum(f"{VIRTUAL_IP}/" in system.run("ip", "address").stdout for system in hosts.systems), 1)
    results.equal("and changes nothing", plays(results, hosts, "another run succeeds"), 0)
    before = processes(hosts)
    hosts.variables["tessera_settings"].update(import_methods=["glance-direct"])
    plays(results, hosts, "a run changes an everyday setting")
    results.equal("without a restart", processes(hosts), before)
    rows = json.loads(hosts.systems[1].run("tessera", "config", "list", "-o", "json").stdout)
    results.equal("and all hosts use it", [(row["value"], row["differing"]) for row in rows if row["name"] == "import_methods"], [("glance-direct", [])])


def refusals(results, hosts):
    witness, one, two = hosts.systems
    only, before = ("--limit", witness.address), processes(hosts)
    own = witness.variables["tessera_host_settings"]
    own["data_dir"] = "/srv/other"
    plays(results, hosts, "a member does not get another data_dir", *only, refusal="its data is not in /srv/other")
    results.equal("and nothing has restarted", processes(hosts), before)
    del own["data_dir"]

    own["peer_listen"] = "10.77.0.99:9393"
    plays(results, hosts, "a service that does not start fails the run", *only, refusal="10.77.0.99")
    del own["peer_listen"]
    witness.role = "image"
    plays(results, hosts, "the next run brings it back, and notices another role", *only, refusal="tessera host role host1 image")
    results.equal("no host is left in maintenance", [host["name"] for host in views(hosts)[0]["hosts"] if host.get("maintenance")], [])
    witness.role = "witness"

    hosts.variables["tessera_patience"] = 4
    two.run("systemctl", "stop", "tesserad")
    lib.wait_for(lambda: "HOST_DOWN" in hosts.status(), 60, 0.5)
    plays(results, hosts, "a cluster that is not healthy fails the run", *only, refusal="The cluster is not healthy")
    two.run("sh", "-ec", "find /srv/images -mindepth 1 -delete; systemctl start tesserad; tessera cluster init")
    plays(results, hosts, "so do two clusters", "--limit", f"{one.address},{two.address}", refusal="The hosts are in different clusters")


def story(results, hosts, packages):
    hosts.packages = packages
    for part in (first_day, changes, refusals):
        part(results, hosts)


if __name__ == "__main__":
    sys.exit(ansible_role.run("ansible_variables", story, "dnf", "rpmbuild"))
