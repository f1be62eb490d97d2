"""The package tessera-hypervisor, its socket unit and its part of the Ansible role, on hosts as in test_ansible.py."""
import glob
import json
import os
import re
import sys

from lib import ansible_role
from lib.ansible_role import plays

LONG_ONLY = True
DATA, SERVICE = "/var/lib/tessera-cache", "tessera-cache"
LOGIN = {"auth": {"identity": {"methods": ["password"], "password": {"user": {
    "name": "admin", "domain": {"name": "Default"}, "password": "secret of the test"}}},
    "scope": {"project": {"name": "admin", "domain": {"name": "Default"}}}}}


def unit(system, name, which=SERVICE):
    return system.run("systemctl", "show", "-P", name, which).stdout.strip()


def downloader(host, hypervisor):
    """Returns a function that downloads an image as a user like Nova's, and returns its digest and the right one."""
    digest = host.run("sh", "-c", "head -c 5000000 /dev/urandom | tee /image | sha256sum").stdout
    image = re.search(r"[0-9a-f-]{36}", host.run("tessera", "image", "upload", "/image").stdout)[0]
    token = host.run("curl", "-fsk", "-o", "/dev/null", "-w", "%header{x-subject-token}", "--json", json.dumps(LOGIN),
                     "https://127.0.0.1:9292/identity/v3/auth/tokens").stdout
    script = f"curl -fsS -m 100 --cacert {DATA}/certs/ca.pem -H 'X-Auth-Token: {token}' https://127.0.0.1:9292/v2/images/{image}/file | sha256sum"
    return lambda: (hypervisor.run("sh", "-c", script, user="daemon").stdout, digest)


def socket_holds_port(results, system, download, packages):
    system.run("sh", "-ec", f"mkdir /etc/systemd/system/{SERVICE}.service.d; printf '[Service]\\nExecStartPre=sleep 1\\n' "
               f">/etc/systemd/system/{SERVICE}.service.d/slow.conf; systemctl daemon-reload")
    socket = unit(system, "InvocationID", f"{SERVICE}.socket")
    upgrade = ["dpkg", "-i", *system.copy(*glob.glob(f"{packages}/tessera-hypervisor*.deb"))]
    for what, words in (("a stop", ["systemctl", "stop", SERVICE]), ("a kill", ["systemctl", "kill", "-s", "KILL", SERVICE]), ("an upgrade", upgrade)):
        before = unit(system, "MainPID")
        system.run(*words)
        results.equal(f"a download right after {what} needs no retry", *download())
        results.check("a new process has served it", unit(system, "MainPID") not in (before, "0"))
    results.equal("the socket stayed open", unit(system, "InvocationID", f"{SERVICE}.socket"), socket)
    system.run("systemctl", "reload", SERVICE)
    results.equal("it serves after a reload", *download())


def removal(results, system, packages):
    def listening():
        return ":9292" in system.run("ss", "-ltn").stdout
    system.run("dpkg", "--purge", "tessera-hypervisor", "tessera-client")
    results.equal("a purge frees the port and the disk", (listening(), os.path.exists(system.path(DATA))), (False, False))
    system.run("rpm", "--force-debian", "--nodeps", "-U", *system.copy(*glob.glob(f"{packages}/tessera-[ch]*.rpm")))
    results.equal("the RPM starts the service and enables the socket",
                  (unit(system, "ActiveState"), unit(system, "UnitFileState", f"{SERVICE}.socket")), ("active", "enabled"))
    system.run("rpm", "--force-debian", "-e", "tessera-hypervisor")
    results.check("its removal frees the port", not listening())


def story(results, hosts, packages):
    host, hypervisor = hosts.add("image"), hosts.add("cache")
    hosts.packages, only = packages, ("--limit", hypervisor.address)
    hosts.variables = {"tessera_packages": glob.glob(f"{packages}/tessera-[chs]*")}
    hypervisor.variables = {"tessera_settings": {"zone": "rack1"}}
    plays(results, hosts, "one run makes a cluster with a cache")
    listed = json.loads(host.run("tessera", "cache", "list", "-o", "json").stdout)["caches"]
    results.equal("the cluster lists it", [(c["name"], c["zone"], c["state"]) for c in listed], [("host2", "rack1", "up")])
    download = downloader(host, hypervisor)
    results.equal("an unprivileged user downloads through it", *download())
    files = hypervisor.run("find", DATA, "-type", "f").stdout.split()
    readable = hypervisor.run("sh", "-c", 'for f; do [ ! -r "$f" ] || echo "$f"; done', "sh", *files, user="daemon").stdout.split()
    results.equal("that user can read only the CA certificate", readable, [f"{DATA}/certs/ca.pem"])
    results.check("and cannot use the local socket", hypervisor.run("tessera", "status", user="daemon", check=False).returncode != 0)
    results.equal("and changes nothing", plays(results, hosts, "a second run succeeds", *only), 0)
    socket_holds_port(results, hypervisor, download, packages)
    removal(results, hypervisor, packages)


if __name__ == "__main__":
    sys.exit(ansible_role.run("hypervisor_service", story, "rpm"))
