"""docs/endpoint.md: the virtual IP is set, changed and removed while the hosts run, and every host checks it first."""
import contextlib
import http.client
import json
import os
import signal
import subprocess

import lib
from lib import cache_steps, caches, netlab

FIRST, *OTHERS = [f"10.77.2.{number}" for number in range(100, 106)]  # more than a host can have at a time


class Lab(netlab.NetCluster):
    """Two image hosts, and a witness outside the clients' network."""

    def form(self):
        self.witnesses = ["host3"]
        witness = self.member("host3")
        witness.client_ip = witness.peer_ip
        super().form()
        witness.inside("ip", "addr", "flush", "dev", "clients")  # it needed that network only to join


def config(lab, *words):
    """(exit code, all output)"""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", lab.member("host1").socket, "config", *words], check=False,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
    return done.returncode, done.stdout


def holders(lab, address):
    return [member.name for member in lab.members if f" {address}/32" in member.inside("ip", "-o", "addr")]


def ask(lab, address, path):
    """(status, body). The certificate must name the address."""
    with contextlib.closing(http.client.HTTPSConnection(address, 9292, timeout=1, context=lab.tls())) as connection:
        connection.request("GET", path)
        reply = connection.getresponse()
        return reply.status, reply.read()


def served(lab, address):
    return lib.wait_until(lambda: ask(lab, address, "/health/admin")[0] == 200, 20, 0.05)


def admin_urls(lab):
    """What the catalog, the status and the endpoint's own call say."""
    image, = (service for service in lab.authenticate("host2")[1]["catalog"] if service["type"] == "image")
    listed, = (endpoint["url"] for endpoint in image["endpoints"] if endpoint["interface"] == "admin")
    shown = lab.must("host2", "admin-endpoint", "show")
    return {listed, shown["url"], shown["address"], lab.status("host2")["admin_endpoint"]["address"]}


def refusals(lab, results):
    lab.member("host3").inside("ip", "addr", "add", "10.77.2.50/32", "dev", "lo")
    for what, value, words in (("a host's address", "10.77.2.2/24", "own address"), ("one that only a witness knows", "10.77.2.50/24", "own address"),
                               ("an address in another network", "10.77.9.1/24", "virtual_ip_interface")):
        code, said = config(lab, "set", "virtual_ip", value)
        results.check(f"{what} is refused", code == 3 and words in said, said)


def changes(lab, results):
    results.equal("a witness outside the network does not object", config(lab, "set", "virtual_ip", f"{FIRST}/24")[0], 0)
    results.check("the address is served, with a certificate that names it", served(lab, FIRST))
    results.equal("the answers name it", admin_urls(lab), {f"https://{FIRST}:9292"})
    results.equal("nobody warns of it", [w for w in lab.status("host1")["warnings"] if "virtual" in json.dumps(w).lower()], [])
    for former, address in zip([FIRST, *OTHERS], OTHERS):
        lab.must("host1", "config", "set", "virtual_ip", f"{address}/24")
        results.check(f"{address} follows", served(lab, address))
        results.equal("and the former address is gone", holders(lab, former), [])
    lab.must("host1", "admin-endpoint", "move")
    results.check("the other host serves it too", served(lab, OTHERS[-1]))
    results.equal("no listener is left for former addresses", lab.member("host1").inside("ss", "-Hltn", "src", FIRST).strip(), "")
    lab.must("host1", "config", "unset", "virtual_ip")
    results.check("it can be removed", lib.wait_until(lambda: not holders(lab, OTHERS[-1]), 20))
    results.equal("the answers name the holder again", admin_urls(lab), {lab.must("host1", "admin-endpoint", "show")["host_url"]})


def cached(lab, results):
    """A cache that joined while the cluster had another address."""
    lab.must("host1", "config", "set", "virtual_ip", f"{FIRST}/24")
    lib.wait_for(lambda: served(lab, FIRST), 30)
    with caches.Cache(lab, "cache1") as cache, lib.Client(lab, "host1") as admin:
        for seed, change in enumerate((("set", "virtual_ip", f"{OTHERS[0]}/24"), ("unset", "virtual_ip"))):
            lab.must("host1", "config", *change)
            lib.wait_for(lambda: not holders(lab, FIRST), 30)
            body = lib.Body(seed, 100_000)
            image = cache_steps.upload(admin, body)
            with cache.client() as client:
                results.check(f"a cache serves a new image after `config {change[0]}`",
                              client.call("GET", f"/v2/images/{image}/file").data == bytes(body))
        results.equal("and has no warning", cache.codes(), [])


def taken_address(lab, results):
    netlab.run("ip", "addr", "add", "10.77.2.60/32", "dev", "clients")
    lab.must("host1", "config", "set", "virtual_ip", f"{FIRST}/24")
    lib.wait_for(lambda: served(lab, FIRST), 30)
    code, said = config(lab, "set", "virtual_ip", "10.77.2.60/24")
    results.check("another machine's address is refused", code == 3 and "another machine" in said, said)
    results.equal("and not taken", holders(lab, "10.77.2.60"), [])
    results.check("the former one stays", served(lab, FIRST))
    results.equal("the cluster's own one counts as free", config(lab, "set", "virtual_ip", f"{FIRST}/24")[0], 0)
    if holders(lab, FIRST) != ["host1"]:  # its refusal is the first
        lab.must("host1", "admin-endpoint", "move", "host1")
        lib.wait_for(lambda: holders(lab, FIRST) == ["host1"], 30)
    code, said = config(lab, "set", "virtual_ip", f"{FIRST}/32")
    results.check("the holder refuses a wrong prefix", code == 3 and "host host1" in said and "prefix" in said, said)
    lab.must("host1", "config", "unset", "virtual_ip")


def without_capabilities(lab, results):
    def warnings():
        return json.dumps(lab.status("host1")["warnings"])

    lab.must("host1", "config", "set", "virtual_ip", f"{FIRST}/24")
    lab.kill("host2")
    lab.member("host2").start("setpriv", "--bounding-set", "-net_admin")
    results.check("a host that returns without capabilities runs, and warns", lib.wait_until(lambda: "host allow-virtual-ip" in warnings(), 30))
    results.check("the other host serves the address", served(lab, FIRST))
    results.equal("the checklist does not count on it", lab.status("host1")["setup"][0]["done"], False)
    results.check("and has the remedy", "tessera host allow-virtual-ip" in lab.status("host1")["setup"][0]["text"])
    results.equal("the endpoint is not moved to it", lab.tessera("host1", "admin-endpoint", "move", "host2"), None)
    code, said = config(lab, "set", "virtual_ip", f"{OTHERS[0]}/24")
    results.check("it refuses a new one, and names the command", code == 3 and "host2" in said and "tessera host allow-virtual-ip" in said, said)
    lab.must("host1", "config", "unset", "virtual_ip")
    lab.kill("host2")
    lab.start("host2")
    lib.wait_for(lambda: lab.await_ready(30) is not None, 60)


def from_files(lab, results):
    for member in lab.members:
        with open(os.path.join(member.folder, "tesserad.conf"), "a", encoding="utf-8") as f:
            f.write(f"virtual_ip = {FIRST}/24\n")
        member.process.send_signal(signal.SIGHUP)
    results.check("a reload of the files sets it too", served(lab, FIRST))


def borrowed(lab, results):
    """Without the witness, there are two hosts."""
    lab.must("host1", "host", "remove", "host3", "--force", "--yes")
    lab.kill("host3")
    lab.must("host1", "config", "set", "virtual_ip", f"{OTHERS[0]}/24")
    results.check("two hosts serve a new address", served(lab, OTHERS[0]))
    lib.wait_for(lambda: sum(host["raft_role"] == "voter" for host in lab.status("host1")["hosts"]) == 2, 30)
    holder, = holders(lab, OTHERS[0])
    other, = {"host1", "host2"} - {holder}
    lib.wait_for(lambda: all(host["crash"]["address"] for host in lab.status(other)["tolerance"]["hosts"]), 30)
    lab.kill(holder)
    results.check("the survivor borrows it", lib.wait_until(lambda: holders(lab, OTHERS[0]) == [other], 30))


def main():
    name = os.path.basename(__file__)
    why = netlab.unavailable()
    if why:
        return lib.skip_all(name, why)
    results = lib.Results(name)
    with Lab(3) as lab:
        for story in (refusals, changes, cached, taken_address, without_capabilities, from_files, borrowed):
            story(lab, results)
        if results.failed:
            lab.keep_logs()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
