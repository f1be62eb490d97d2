"""During an upgrade, the doctor of every host names the host that still has the older version."""
import json
import pathlib
import re

import lib
from lib import machines, remedy


def as_older_version(folder):
    """A copy of the daemon under test that calls itself 0.1.0, so that no earlier release has to be built."""
    program, copy = pathlib.Path(lib.BIN, "tesserad"), pathlib.Path(folder, "tesserad")
    version = re.search(r"\d+\.\d+\.\d+\S*", remedy.run("tesserad", "--version").stdout)[0].encode() + b"\0"
    copy.write_bytes(program.read_bytes().replace(version, b"0.1.0".ljust(len(version), b"\0")))
    copy.chmod(0o755)
    return folder


def advice(host):
    said = remedy.tessera("doctor", "--json", "--config", host.config, socket=host.socket).stdout
    return [re.findall(r"host\d", finding["remedy"]) for finding in json.loads(said)["findings"] if finding["code"] == "VERSIONS_DIFFER"]


def last_host(site, results):
    new, old = site.cluster(1)[0], site.machine().start(as_older_version(site.dir))
    old.join(new)
    machines.await_voters(new, old)
    for host in new, old:
        results.equal(f"the doctor of {host.name}", lib.wait_until(lambda host=host: advice(host), 30, 0.5), [[old.name]])


if __name__ == "__main__":
    raise SystemExit(machines.run("doctor_versions", last_host))
