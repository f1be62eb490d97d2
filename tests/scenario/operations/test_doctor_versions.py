"""During an upgrade, the doctor of every host names the host that still has the older version."""
import json
import re

import lib
from lib import machines, releases, remedy


def advice(host):
    said = remedy.tessera("doctor", "--json", "--config", host.config, socket=host.socket).stdout
    return [re.findall(r"host\d", finding["remedy"]) for finding in json.loads(said)["findings"] if finding["code"] == "VERSIONS_DIFFER"]


def last_host(site, results):
    new, old = site.cluster(1)[0], site.machine().start(releases.with_version(releases.PREVIOUS, lib.BIN, site.dir))
    old.join(new)
    machines.await_voters(new, old)
    for host in new, old:
        results.equal(f"the doctor of {host.name}", lib.wait_until(lambda host=host: advice(host), 30, 0.5), [[old.name]])


if __name__ == "__main__":
    raise SystemExit(machines.run("doctor_versions", last_host))
