"""The virtual IP harms neither its host nor its clients. Hosts run in network namespaces, as in test_virtual_ip.py.

The host keeps its own addresses and routes, whoever set them and whatever happens to tesserad. Clients that only receive learn within seconds
that the address has moved, however it moved."""
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import time

import lib
from lib import busy, netlab, privileges
from lib.vip_moves import IP4, IP6, Receivers, in_maintenance, is_reported, moved, request

SLOW = True
NOTICE_S = 17  # a move takes up to 8 s, and a paused holder's kernel then needs a few more to send something
REMINDERS = ("INPUT", "-p", "tcp", "--sport", "9292", "--syn", "-j", "DROP")


class Lab(netlab.NetCluster):
    """The hosts have no IPv6 address of their own in the clients' network."""

    def form(self):
        self.settings = {"virtual_ip": f"{IP4}/24, {IP6}/64", "virtual_ip_interface": "clients", "drain_timeout_ms": "2s"}
        netlab.run("ip", "addr", "add", "fd77::fe/64", "dev", "clients", "nodad")
        for member in self.members:
            member.inside("sysctl", "-qw", "net.ipv4.conf.all.promote_secondaries=0", "net.ipv4.conf.clients.promote_secondaries=0")
        super().form()

    def holders(self):
        def has(member):
            with open(f"/proc/{member.holder.pid}/net/if_inet6", encoding="ascii") as f:
                return socket.inet_pton(socket.AF_INET6, IP6).hex() in f.read()
        return [member for member in self.members if has(member)]

    def holder(self):
        def answers():
            with contextlib.closing(request(self, IP6, "/health/admin", timeout=1)) as s:
                return b" 200 " in s.recv(20) and self.holders()
        found = self.await_ready(60) is not None and lib.wait_until(answers, 30)
        if not found:
            raise lib.ClusterFailure("no host answers at the virtual IP")
        return found[0]


# ---- clients -----------------------------------------------------------------------------------------


@contextlib.contextmanager
def stopped(_lab, holder):
    holder.process.terminate()
    yield
    try:
        holder.process.wait(30)  # it cuts the clients at drain_timeout_ms
    finally:
        holder.process.kill()
        holder.process.wait()
        holder.start()


@contextlib.contextmanager
def killed(_lab, holder):
    holder.process.kill()
    holder.process.wait()
    yield
    holder.start()


@contextlib.contextmanager
def paused(_lab, holder):
    lib.pause(holder.process.pid)
    yield
    os.kill(holder.process.pid, signal.SIGCONT)


@contextlib.contextmanager
def cut_off(lab, holder):
    lab.isolate(holder.name)
    yield
    lab.heal()


@contextlib.contextmanager
def unplugged(lab, holder):
    lab.client_port(holder.name, False)
    yield
    lab.client_port(holder.name, True)


@contextlib.contextmanager
def without_power(lab, holder):
    lab.isolate(holder.name)
    lab.client_port(holder.name, False)
    yield
    lab.heal()


def leader_without_power(lab, holder):
    """The host that is elected next starts without any reports."""
    return without_power(lab, holder)


def firewall(action):
    for program in filter(shutil.which, ("iptables", "ip6tables")):
        netlab.run(program, "-w", action, *REMINDERS)


def notice(lab, results, image, fault):
    holder = lab.holder()
    if fault is leader_without_power and lib.wait_until(lab.leader, 10) != holder.name:
        lab.must(holder.name, "leader", "transfer", holder.name)
    with contextlib.closing(Receivers(lab, image, lab.token("host1"))) as clients:
        if fault in (without_power, leader_without_power):
            lib.wait_for(lambda: is_reported(lab, holder, clients), 10)
        early, began, others = sorted(clients.ended), time.monotonic(), busy.Busy()
        what = f"the holder is {fault.__name__.replace('_', ' ')}"
        try:
            with fault(lab, holder):
                hanging = clients.hanging(others.allowed(NOTICE_S)[0])
                results.check(f"{what}: no client hangs", not early and not hanging, f"{time.monotonic() - began:.1f} s {early} {hanging}")
        except subprocess.TimeoutExpired:
            results.check(f"{what}: it does not wait for connections that cannot work", False)


def clients_notice(lab, results):
    with lib.Client(lab, "host1") as client:
        image, small = (client.create(name).json()["id"] for name in ("large", "small"))
        data = os.urandom(300_000)
        assert client.upload(image, bytes(32 * lib.MIB)).status == 204 and client.upload(small, data).status == 204
        lib.wait_for(lambda: sum(e["kind"] == "image.uploaded" for e in client.call("GET", "/v1/events").json()["events"]) == 2, 20)
    lab.holder()
    with contextlib.closing(request(lab, IP4, f"/v2/images/{small}/file", token=lab.token("host1"))) as s:
        lib.wait_for(lambda: not any("tesserad" in m.inside("ss", "-Htnp", "src", IP4) for m in lab.holders()), 10, 0.3)
        results.check("a reply that the host has closed still arrives whole", b"".join(iter(lambda: s.recv(1 << 20), b"")).endswith(data))
    firewall("-A")  # so that it is the previous holder that ends these connections
    for fault in (moved, stopped, killed, paused, *((in_maintenance, cut_off) if lib.LONG else ())):
        notice(lab, results, image, fault)
    firewall("-D")
    for fault in (unplugged, *((without_power, leader_without_power) if lib.LONG else ())):
        notice(lab, results, image, fault)


def moves_its_own_address(lab, results):
    """The command's connection goes to the virtual IP, so the move resets it."""
    holder = lab.holder()
    other = next(m for m in lab.members if m is not holder)
    environment = {**lab.rc("admin"), "OS_AUTH_URL": f"https://{IP4}:9292/identity/v3", "OS_CACERT": os.path.join(lab.dir, "ca.pem")}
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "admin-endpoint", "move", other.name], env=environment, capture_output=True,
                          text=True, timeout=200, check=False)
    results.check("a move that is asked for at the virtual IP succeeds", done.returncode == 0 and done.stdout.startswith(other.name),
                  done.stdout + done.stderr)


# ---- the host ----------------------------------------------------------------------------------------

def addresses(member):
    return member.inside("ip", "-o", "addr", "show", "dev", "clients")


def own_address_flaps(lab, results):
    holder = lab.holder()
    own = (f"{holder.client_ip}/24", "dev", "clients")
    holder.inside("ip", "addr", "del", *own)
    time.sleep(1.2)  # the virtual IP is set twice meanwhile
    holder.inside("ip", "addr", "add", *own)
    holder.inside("ip", "route", "replace", "default", "via", "10.77.2.254")
    sources = [holder.inside("ip", "route", "get", to, check=False) for to in ("10.77.2.254", "192.0.2.1", "fd77::fe")]
    results.check("the host's own connections do not come from the virtual IP", not any(IP4 in s or IP6 in s for s in sources), str(sources))
    with killed(lab, holder):
        results.check("the address of a killed holder expires", lib.wait_until(lambda: IP4 not in addresses(holder), 15))
        kept = own[0] in addresses(holder) and "default" in holder.inside("ip", "route")
        results.check("the host's own address, which was away for a second, stays with its default route", kept)
        holder.inside("ip", "addr", "replace", *own)


def address_of_dhcp(lab, results):
    """`virtual_ip` names an address that a host has from elsewhere."""
    holder = lab.holder()
    with killed(lab, holder):
        lib.wait_for(lambda: IP4 not in addresses(holder), 15)
        holder.inside("ip", "addr", "add", f"{IP4}/24", "dev", "peers", "valid_lft", "3600", "preferred_lft", "3600")

    def warning():
        return next((w["text"] for w in (lab.status(holder.name) or {}).get("warnings", []) if "leaves it alone" in w["text"]), None)

    text = lib.wait_until(warning, 15, 0.2)
    results.check("the status names an address that somebody else set", text and holder.name in text and IP4 in text, str(text))
    life = re.search(rf"{IP4}/24.*valid_lft (\d+)", holder.inside("ip", "-o", "addr", "show", "dev", "peers"))
    results.check("and the host has it still, with its lifetime", life and int(life.group(1)) > 3000)
    holder.inside("ip", "addr", "flush", "dev", "peers", "to", IP4)


def main():
    name = os.path.basename(__file__)
    why = privileges.missing("networks", "sysctl")
    if why:
        return lib.skip_all(name, why)
    results = lib.Results(name)
    try:
        with Lab() as lab:
            for part in (clients_notice, moves_its_own_address, own_address_flaps, address_of_dhcp):
                part(lab, results)
            for member in lab.members:
                results.check(f"{member.name} still runs", member.process.poll() is None)
            if results.failed:
                lab.keep_logs()
    except lib.ClusterFailure as failure:
        results.check("cluster", False, str(failure))
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
