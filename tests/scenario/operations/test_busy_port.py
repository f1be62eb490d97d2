"""Another program has one of the host's ports, as HAProxy has on a controller of a cloud. The doctor names the setting before the host
is in a cluster, and so does the host when it cannot start."""
import json
import socket
import subprocess

import lib
from lib import machines


def busy_ports(host):
    """The doctor's findings of that kind, each with its remedy."""
    findings = json.loads(host.command("doctor", "--config", host.config, "-o", "json")[1])["findings"]
    return [f"{finding['text']} {finding['remedy']}" for finding in findings if finding["code"] == "PORT_IN_USE"]


def each_setting_is_named(site, results):
    host = site.machine()
    ports = dict(zip(("api_listen", "peer_listen", "raft_listen", "api_listen_plain"), (*host.ports, host.ports[0] + 1)))
    host.configure(api_listen_plain=f"127.0.0.1:{ports['api_listen_plain']}")
    host.start()
    results.equal("the doctor finds the ports of a new host free", busy_ports(host), [])
    for setting, port in ports.items():
        with socket.create_server(("127.0.0.1", port)):
            found = busy_ports(host)
            results.check(f"it names {setting} before the host is in a cluster", len(found) == 1 and f"set another port in {setting}," in found[0], str(found))
    host.must("cluster", "init")
    results.equal("a host's own listeners are no finding", busy_ports(host), [])
    host.stop()
    for setting, port in ports.items():
        with socket.create_server(("127.0.0.1", port)):
            done = subprocess.run([f"{lib.BIN}/tesserad", "--config", host.config], capture_output=True, text=True, timeout=60, check=False)
            results.check(f"a host that cannot start names {setting}", done.returncode == 69 and f"The setting {setting} " in done.stderr, done.stderr)
            results.check("and so does the doctor", any(found.startswith(f"{setting} = ") for found in busy_ports(host)))


if __name__ == "__main__":
    raise SystemExit(machines.run("busy_port", each_setting_is_named))
