"""Another program has one of the host's ports, as HAProxy has on a controller of a cloud. The doctor names the setting before the host
is in a cluster. So does the host when it refuses to form one, and when it cannot start."""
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


def files(host):
    return sorted(str(path) for path in host.data.rglob("*"))


def nothing_is_formed(site, results):
    first, = site.cluster(1)
    backup, token = first.backup("backup"), first.must("cluster", "token", "create")
    host = site.machine().start()
    before = files(host)
    for setting, port in zip(("api_listen", "peer_listen", "raft_listen"), host.ports):
        with socket.create_server(("127.0.0.1", port)):
            for verb, *words in (("cluster init",), ("cluster join", token), ("restore", backup)):
                code, said = host.command(*verb.split(), *words)
                results.check(f"{verb} is refused, and names {setting}", code == 3 and f"{setting} = " in said, said)
                results.equal("and changes nothing", (files(host), list(first.hosts())), (before, ["host1"]))
    host.must("cluster", "join", token)
    results.check("the same token works once the ports are free", machines.await_voters(first, host))


def cache_does_not_join(site, results):
    first, = site.cluster(1)
    token = first.must("cluster", "token", "create", "--role", "cache")
    cache = site.machine(role="cache").start()
    with socket.create_server(("127.0.0.1", cache.ports[0])):
        code, said = cache.command("cluster", "join", token)
    results.check("a cache is refused too", code == 3 and "api_listen = " in said, said)
    with socket.create_server(("127.0.0.1", cache.ports[2])):
        results.equal("but needs no port for consensus", cache.command("cluster", "join", token)[0], 0)


if __name__ == "__main__":
    raise SystemExit(machines.run("busy_port", each_setting_is_named, nothing_is_formed, cache_does_not_join))
