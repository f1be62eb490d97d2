"""The survivor of two hosts borrows the virtual IP, of IPv4 and IPv6, and gives it up again.

usage: tests/scenario/run borrowing -- [CASE...]; by default the first two, and all with LONG=1"""
import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import sys
import threading
import time

import lib
from lib import netlab, pair_lab, replicas
from lib.vip_watch import IP4, IP6, Watch

SLOW = True


class Lab(pair_lab.Lab):
    """It has an endpoint hook, and no fence agent."""

    def form(self):
        self.images, self.hook = [], pathlib.Path(self.dir, "hook")
        self.hook.write_text('#!/bin/sh\necho "$TESSERA_EVENT" >>"$0.$TESSERA_HOST"\n', encoding="utf-8")
        self.hook.chmod(0o755)
        self.settings = {"virtual_ip": f"{IP4}/24, {IP6}/64", "endpoint_hook": self.hook}
        netlab.run("ip", "addr", "add", "fd77::fe/64", "dev", "clients", "nodad")
        for member in self.members:
            member.inside("ip", "addr", "add", f"fd77::{member.number}/64", "dev", "clients", "nodad")
        netlab.NetCluster.form(self)

    def admin_health(self, address):
        with contextlib.closing(http.client.HTTPSConnection(address, 9292, timeout=2, context=self.tls())) as connection:
            connection.request("GET", "/health/admin")
            return connection.getresponse().status

    def clients_get(self, status, seconds=30):
        """At both addresses. The holder answers 200, and a borrower 503."""
        return lib.wait_until(lambda: self.admin_health(IP4) == self.admin_health(IP6) == status, seconds, 0.2)

    def separate(self, state):
        """The hosts cannot hear each other in the clients' network, but both keep their links and their clients."""
        for member in self.members:
            netlab.run("bridge", "link", "set", "dev", f"c{member.number}", "isolated", state)

    def takeover(self, member):
        return member.inside(os.path.join(lib.BIN, "tessera"), "--socket", member.socket, "cluster", "takeover", "--yes", check=False)


def has_none(member, seconds=30):
    return lib.wait_until(lambda: not any(Watch.has(member)), seconds)


def hung_holder(lab, results, holder, other):
    calls = lab.hook.with_suffix(f".{other.name}")
    calls.unlink(missing_ok=True)
    lib.pause(holder.process.pid)
    results.check("clients of a hung holder reach the borrower, whose /health/admin says 503", lab.clients_get(503))
    results.check("they download there", lib.wait_until(lab.reads, 20))
    results.check("the borrower runs no hook", not calls.exists())
    if lib.LONG:
        said = lab.takeover(other)
        results.check("a takeover is still refused", "still answers" in said, said)
    holder.process.send_signal(signal.SIGCONT)
    results.check("the borrower yields when the holder wakes up", has_none(other))
    results.check("clients reach the holder again", lab.clients_get(200))


def partition(lab, results, holder, other):
    lab.cut(holder.name, other.name)
    lab.separate("on")
    results.check("in a partition, clients follow the borrower's announcement", lab.clients_get(503))
    results.check("the holder keeps the address", all(Watch.has(holder)))
    lab.separate("off")
    results.check("the borrower yields on the conflict, before the hosts meet", has_none(other))
    results.check("the holder announces the address again", lab.clients_get(200, 8))
    results.check("nobody borrows while the holder answers", not lib.wait_until(lambda: any(Watch.has(other)), 4))
    lab.heal()


def returning_holder(lab, results, holder, other):
    size = 64 * lib.MIB
    with lib.Client(lab, "virtual") as client:
        image = client.create("large").json()["id"]
        results.equal("a large image is stored", client.upload(image, bytes(size)).status, 204)
    lab.kill(holder.name)
    results.check("the address of a killed holder is borrowed", lab.clients_get(503))
    with lib.Client(lab, "virtual") as client:
        download = client.send("GET", f"/v2/images/{image}/file")
        lab.start(holder.name)
        results.check("the role moves to a borrower that has a transfer", lib.wait_until(lambda: lab.admin_health(other.client_ip) == 200, 30))
        results.equal("the download survives the holder's return", len(download.read()), size)
    results.check("no warning stays", lib.wait_until(lambda: "VIRTUAL_IP_FAILS" not in str(lab.status(other.name)["warnings"]), 20))


def paused_borrower(lab, results, holder, other):
    lab.kill(holder.name)
    lib.wait_for(lambda: all(Watch.has(other)), 30)
    lib.pause(other.process.pid)
    results.check("the kernel drops the address of a hung borrower", has_none(other, 5))
    time.sleep(1)  # the pause has certainly lasted two seconds
    other.process.send_signal(signal.SIGCONT)
    results.check("it borrows the address again when it wakes up", lab.clients_get(503))
    results.check("and serves there", lib.wait_until(lab.reads, 20))
    results.check("but a takeover needs --accept-loss now", "--accept-loss" in lab.takeover(other))
    lab.start(holder.name)


def takeover_by_borrower(lab, results, holder, other):
    lab.kill(holder.name)
    lib.wait_for(lambda: lab.admin_health(IP4) == 503, 30)
    with lib.Client(lab, "virtual") as client:
        results.equal("a takeover at the borrowed address is accepted", client.call("POST", "/v1/takeover", {}).status, 200)
    results.check("uploads work after it", lab.seconds_until_it_works() is not None)
    results.check("the borrower has become the holder", lab.holder() is other and lab.clients_get(200))
    lab.start(holder.name)


def wrong_takeover(lab, results, holder, other):
    lab.cut(holder.name, other.name)
    lab.separate("on")
    lib.wait_for(lambda: all(Watch.has(other)), 30)
    lib.wait_for(lambda: lab.tessera(holder.name, "cluster", "takeover", "--yes"), 60)
    lib.wait_for(lambda: lab.admin_health(holder.client_ip) == 200, 30)
    time.sleep(4)  # its first announcements end
    lib.wait_for(lambda: lab.admin_health(IP4) == 503, 30)
    lab.separate("off")
    lab.heal()
    results.check("the borrower yields to another generation", has_none(other))
    results.check("clients reach that generation", lab.clients_get(200, 12))


def setting_off(lab, results, holder, other):
    results.equal("the setting is turned off", replicas.tessera(lab, other.name, "config", "set", "survivor_serves", "no")[0], 0)
    lib.wait_for(lab.works, 20)
    lab.kill(holder.name)
    results.check("nobody borrows without survivor_serves", not lib.wait_until(lambda: any(Watch.has(other)), 12))
    lab.start(holder.name)


def switch_with_a_table(lab, results, holder, other):
    """The bridge answers for the holder's addresses, also when the holder no longer has them."""
    port = f"c{holder.number}"
    netlab.run("bridge", "link", "set", "dev", port, "neigh_suppress", "on")
    lab.cut(holder.name, other.name)
    results.check("a holder behind such a switch is heard", not lib.wait_until(lambda: any(Watch.has(other)), 6))
    lab.kill(holder.name)
    results.check("a dead one is not, so both addresses are borrowed", lib.wait_until(lambda: all(Watch.has(other)), 30))
    netlab.run("bridge", "link", "set", "dev", port, "neigh_suppress", "off")
    lab.heal()
    lab.start(holder.name)


class EagerSwitch(threading.Thread):
    """Answers each ARP request and neighbour solicitation for the virtual IP in the name of `owner`, whomever it is addressed to."""

    def __init__(self, port, owner):
        super().__init__(daemon=True)
        self.owner, self.answered, self.ending = owner, set(), threading.Event()
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
        self.socket.bind((port, 3))
        self.socket.settimeout(0.2)
        self.start()

    def answer(self, frame):
        ip4, ip6, head = socket.inet_aton(IP4), socket.inet_pton(socket.AF_INET6, IP6), frame[6:12] + self.owner + frame[12:14]
        if frame[12:14] == b"\x08\x06" and frame[21] == 1 and frame[28:32] != ip4 and frame[38:42] == ip4:
            return head + frame[14:21] + b"\x02" + self.owner + ip4 + frame[22:32]
        if frame[12:14] == b"\x86\xdd" and frame[54:55] == b"\x87" and frame[62:78] == ip6:
            return head + bytes([0x60, 0, 0, 0, 0, 32, 58, 255]) + ip6 + frame[22:38] + bytes([136, 0, 0, 0, 0x60, 0, 0, 0]) + ip6 + b"\x02\x01" + self.owner
        return None

    def run(self):
        with self.socket:
            while not self.ending.is_set():
                with contextlib.suppress(TimeoutError):
                    frame, where = self.socket.recvfrom(2000)
                    if where[2] != socket.PACKET_OUTGOING and (answer := self.answer(frame)):
                        self.socket.send(answer)
                        self.answered.add(frame[12:14])


def switch_that_answers_all(lab, results, holder, other):
    owner = bytes.fromhex(json.loads(holder.inside("ip", "-j", "link", "show", "clients"))[0]["address"].replace(":", ""))
    switch = EagerSwitch(f"c{other.number}", owner)
    lab.cut(holder.name, other.name)
    results.check("a living holder is recognized by a connection", not lib.wait_until(lambda: any(Watch.has(other)), 8))
    lab.kill(holder.name)
    results.check("the address of a dead one is taken", lib.wait_until(lambda: any(Watch.has(other)), 30))
    switch.ending.set()
    results.equal("the switch has answered for IPv4 and IPv6", len(switch.answered), 2)
    lab.heal()
    lab.start(holder.name)


def last_resort(lab, results, holder, other):
    """The hosts cannot talk, so the holder can only demand the address on the clients' network."""
    lab.kill(other.name)
    lab.cut(holder.name, other.name)
    lib.wait_for(lambda: lab.status(holder.name)["stale_seconds"] > 2, 30, 0.2)  # a leader would give the role away with its link
    lab.client_port(holder.name, False)
    lab.start(other.name)
    results.check("a host that has started alone does not borrow at once", not lib.wait_until(lambda: any(Watch.has(other)), 10))
    results.check("but when nobody has answered for 15 seconds", lab.clients_get(503, 40))
    results.check("it accepts no login there", not lab.works())
    lab.client_port(holder.name, True)
    results.check("it yields to the holder", has_none(other))
    results.check("clients reach the holder", lab.clients_get(200))
    lab.heal()


CASES = {case.__name__: case for case in (
    hung_holder, partition, returning_holder, paused_borrower, takeover_by_borrower, wrong_takeover, switch_with_a_table, switch_that_answers_all,
    last_resort, setting_off)}


def run_cases(lab, results):
    for name in sys.argv[1:] or list(CASES)[:None if lib.LONG else 2]:
        lib.wait_for(lambda: lab.whole() and lab.clients_get(200) and lab.works(), 60)
        holder = lab.holder()
        results.note(name)
        CASES[name](lab, results, holder, next(member for member in lab.members if member is not holder))


if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("borrowing", why) if why else lib.run_test("borrowing", run_cases, Lab, hosts=2))
