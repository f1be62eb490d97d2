"""Clients that trust only the company's CA outlive the holder of the virtual IP, also at a host that joined after the certificate was
installed. test_company_packages.py shows the same under systemd."""
import os

import lib
from lib import company, netlab, privileges


class Unformed(netlab.NetCluster):
    def form(self):
        for member in self.members:
            member.start()


class Host:
    def __init__(self, member):
        self.member, self.name = member, member.name

    def tessera(self, *words):
        return netlab.run(os.path.join(lib.BIN, "tessera"), "--socket", self.member.socket, *words).strip()

    def take(self, *files):
        return files

    def has(self, address):
        return f" {address}/" in self.member.inside("ip", "address")

    def kill(self):
        self.member.lab.kill(self.name)


def story(cluster, results):
    company.failover(results, company.Company(cluster.dir), [Host(member) for member in cluster.members], "10.77.2.100")


if __name__ == "__main__":
    MISSING = privileges.missing("networks", "mounts")
    raise SystemExit(lib.skip_all("company_failover", MISSING) if MISSING else lib.run_test("company_failover", story, Unformed))
