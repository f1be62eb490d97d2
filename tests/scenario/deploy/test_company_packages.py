"""From packages under systemd: a certificate is installed, a third host joins, the holder of the virtual IP is killed, and `openstack`
uploads with OS_INTERFACE=admin while it trusts only the company's CA. The hosts are as in test_ansible.py."""
import glob

from lib import ansible_role, company

LONG_ONLY = True


class Host:
    def __init__(self, hosts, packages):
        self.system = hosts.add("image")
        self.name = f"host{len(hosts.systems)}"
        self.system.run("dpkg", "-i", *self.take(*glob.glob(f"{packages}/tessera-[cs]*.deb")))

    def tessera(self, *words):
        return self.system.run("tessera", *words).stdout.strip()

    def take(self, *files):
        return self.system.copy(*files)

    def has(self, address):
        return f" {address}/" in self.system.run("ip", "address").stdout

    def kill(self):
        self.system.run("sh", "-ec", "mkdir -p /run/systemd/system/tesserad.service.d; cd /run/systemd/system/tesserad.service.d;"
                        "printf '[Service]\\nRestart=no\\n' >test.conf; systemctl daemon-reload; systemctl kill -s KILL tesserad")


def story(results, hosts, packages):
    company.failover(results, company.Company(hosts.folder), [Host(hosts, packages) for _ in range(3)], "10.77.0.10")


if __name__ == "__main__":
    raise SystemExit(ansible_role.run("company_packages", story, "openstack"))
