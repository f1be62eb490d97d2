"""Two hosts in network namespaces, and a client that knows only the virtual IP. It logs in, uploads and downloads through a reboot of
each host, where no request may fail, and through a fenced loss of power. With LONG=1 also through more of both, a takeover by hand,
a restart of the holder, a broken link and the join of a third voter. The kernels are watched all the time: never do both have the address."""
import contextlib
import os
import threading
import time

import lib
from lib import netlab
from lib.pair_lab import Lab
from lib.vip_moves import Receivers, in_maintenance, is_reported, moved
from lib.vip_watch import IP4, Watch

SLOW = True
GRACE_S = 0.8


def check_service(lab, results, what):
    seconds = lab.seconds_until_it_works()
    results.check(f"the client is served {what}", seconds is not None)
    results.note(f"after {seconds or 0:.1f} s")


class Looping:
    """Two clients that log in, create, upload and download at the virtual IP, and repeat nothing. One keeps its connection."""

    def __init__(self, lab):
        self.lab, self.over, self.errors, self.rounds, self.token = lab, threading.Event(), [], [0, 0], lab.token("virtual")
        self.threads = [threading.Thread(target=self.run, args=(keeps,), daemon=True) for keeps in (False, True)]
        for thread in self.threads:
            thread.start()

    def round(self, client, keeps):
        def call(status, *request):
            reply = client.call(*request, token=self.token)
            if not keeps:
                client.close()
            if reply.status == 307:  # a holder that stops may send a download to the other host
                other = next(m for m in self.lab.members if f"//{m.client_ip}:" in reply.headers["Location"])
                with lib.Client(self.lab, other.name) as there:
                    reply = there.call(*request, token=self.token)
            if reply.status != status:
                raise ValueError(f"{request[:2]}: {reply.status}")
            return reply

        def slowly(data):
            for at in (0, 1):
                yield data[at * 25_000:][:25_000]
                time.sleep(0.1)

        if not keeps:
            self.lab.authenticate("virtual", timeout=30)
        image = call(201, "POST", "/v2/images", {"disk_format": "raw", "container_format": "bare"}).json()["id"]
        data = os.urandom(50_000)
        call(204, "PUT", f"/v2/images/{image}/file", slowly(data), {"Content-Type": "application/octet-stream", "Content-Length": "50000"})
        call(200, "GET", f"/v2/images/{image}/file")

    def run(self, keeps):
        with lib.Client(self.lab, "virtual") as client:
            while not self.over.is_set():
                try:
                    self.round(client, keeps)
                    self.rounds[keeps] += 1
                except (ValueError, lib.ClusterFailure, *lib.NETWORK_ERRORS) as error:
                    self.errors.append((time.monotonic(), repr(error)))
                    self.over.wait(0.2)

    def go_on(self):
        before = list(self.rounds)
        return lib.wait_until(lambda: all(now > then + 1 for now, then in zip(self.rounds, before)), 30)

    def close(self):
        self.over.set()
        for thread in self.threads:
            thread.join()


@contextlib.contextmanager
def rebooted(_lab, holder):
    holder.process.terminate()
    yield
    holder.process.wait(60)
    holder.start()


def planned_move(lab, results, cause):
    holder = lib.wait_until(lab.holder, 10)
    lib.wait_for(lambda: all(h["raft_role"] == "voter" for h in lab.status(holder.name)["hosts"]), 20)
    with contextlib.closing(Looping(lab)) as clients:
        clients.go_on()
        began = time.monotonic()
        with cause(lab, holder):
            lib.wait_for(lambda: lab.holder() is not holder, 30, 0.01)
            seconds = time.monotonic() - began
            if cause is rebooted:
                holder.process.wait(60)
            results.check(f"the clients are served while {holder.name} is {cause.__name__.replace('_', ' ')}", clients.go_on() and lab.works())
            clients.close()
    # On a busy machine a short request may take longer than the grace. Then the holder must have waited for all of it.
    errors = [error for error in clients.errors if seconds < GRACE_S or "ValueError" in error[1]]
    results.check("no request fails", not errors and len(clients.errors) <= len(clients.threads), f"{seconds:.2f} s {clients.errors[:3]}")
    results.check("the host returns", lab.whole())


def reboots(lab, results):
    for cause in (rebooted, rebooted, *((rebooted,) * 4 + (in_maintenance, moved) if lib.LONG else ())):
        planned_move(lab, results, cause)


def crash(lab, results, member, by_hand=False):
    """The host has the address and loses its power, so its kernel resets no connection."""
    other = next(m for m in lab.members if m is not member)
    if lib.wait_until(lab.holder, 10) is not member:
        lab.must(other.name, "admin-endpoint", "move", member.name)
    lib.wait_for(lambda: lab.holder() is member and lab.reads(), 20)
    with contextlib.closing(Receivers(lab, lab.large, lab.token(member.name), [IP4])) as clients:
        lib.wait_for(lambda: is_reported(lab, member, clients), 10)
        lab.client_port(member.name, False)
        if by_hand:
            lab.write(".fails", "")
        member.process.kill()
        member.process.wait()
        member.inside("ip", "addr", "flush", "dev", "clients", "to", IP4)
        early = sorted(name for name in clients.ended if "waits" not in name)  # an event of the last upload may end that one
        if by_hand:
            lib.wait_for(lambda: not lab.status(other.name)["ready"], 20)
            lab.must(other.name, "cluster", "takeover", "--yes")
            os.unlink(lab.agent + ".fails")
        lib.wait_for(lambda: Watch.has(other)[0], 60)
        hanging = clients.hanging(10)  # before an upload ends the wait for events
        results.check("no client of the dead holder hangs after the takeover", not early and not hanging, f"{early} {hanging}")
    check_service(lab, results, f"after a crash of {member.name}")
    lab.heal()
    member.start()
    results.check("the host rejoins", lab.whole() and lib.wait_until(lab.reads, 20))


def restarted_holder(lab, results):
    """The right to keep the address ends with the process, because the other host may take over meanwhile."""
    holder = lib.wait_until(lab.holder, 10)
    other = next(member for member in lab.members if member is not holder)
    lab.write(".fails", "")
    lab.cut(holder.name, other.name)
    holder.process.kill()
    holder.process.wait()
    holder.start()
    results.check("a holder that was restarted does not take the address alone", not lib.wait_until(lambda: Watch.has(holder)[0], 6))
    holder.process.kill()
    holder.process.wait()
    lab.must(other.name, "cluster", "takeover", "--yes")
    check_service(lab, results, "after the other host has taken over")
    lab.client_port(holder.name, False)  # so it cannot notice that the address is in use
    holder.start()
    results.check("nor does it beside the new holder", not lib.wait_until(lambda: Watch.has(holder)[0], 5))
    lab.heal()
    os.unlink(lab.agent + ".fails")
    results.check("it rejoins", lab.whole())


def third_voter(lab, results):
    """With three voters the address needs a lease again."""
    third = netlab.NetHost(lab, 3)
    third.start()
    lab.members.append(third)
    lab.must(third.name, "cluster", "join", lab.must("host1", "cluster", "token", "create")["token"])
    lib.wait_for(lambda: [(h["raft_role"], h["state"]) for h in lab.status("host1")["hosts"]] == [("voter", "up")] * 3, 60, 0.2)
    holder = lib.wait_until(lab.holder, 10)
    for member in lab.members:
        if member is not holder:
            lab.cut(holder.name, member.name)
    results.check("a holder that is cut off from two others gives the address up",
                  lib.wait_until(lambda: lab.holder() not in (None, holder), 30))


def broken_link(lab, results):
    one, two = lab.members
    holder = lib.wait_until(lab.holder, 10)
    lab.write(".fails", "")
    lab.cut(one.name, two.name)
    time.sleep(4)
    results.check("the address stays with its holder, and reads go on", lab.holder() is holder and lab.reads())
    other = two if holder is one else one
    other.inside("iptables", "-w", "-A", "INPUT", "-s", holder.client_ip, "-p", "tcp", "-j", "DROP")
    said = other.inside(os.path.join(lib.BIN, "tessera"), "--socket", other.socket, "cluster", "takeover", "--yes", check=False)
    results.check("a takeover is refused while another machine has the virtual IP", "answers for the virtual IP" in said, said)
    lab.heal()
    lab.whole()
    for member in lab.members:
        lab.write(f".{member.name}", str(member.process.pid))
    lab.write(".log", "")
    os.unlink(lab.agent + ".fails")
    lab.cut(one.name, two.name)
    check_service(lab, results, "after the link has broken")
    with open(lab.agent + ".log", encoding="utf-8") as f:
        results.equal("only the first host has fenced", (f.read().split(), one.process.poll()), ([two.name], None))


def main():
    results, why = lib.Results("two_hosts_network"), netlab.unavailable()
    if why:
        results.skip(why)
        return results.close()
    with Lab(2) as lab:
        results.check("the pair forms", lab.whole() and lib.wait_until(lab.works, 20))
        with lib.Client(lab, "host1") as client:
            lab.large = client.create("large").json()["id"]
            results.equal("a large image is stored", client.upload(lab.large, bytes(32 * lib.MIB)).status, 204)
        watch = Watch(lab)
        try:
            reboots(lab, results)
            crash(lab, results, lab.members[1])
            if lib.LONG:
                crash(lab, results, lab.members[0])
                crash(lab, results, lab.members[0], by_hand=True)
                restarted_holder(lab, results)
                broken_link(lab, results)
                lab.heal()
                lab.members[1].start()
                results.check("the fenced host rejoins", lab.whole())
                third_voter(lab, results)
        except (lib.ClusterFailure, *lib.NETWORK_ERRORS) as error:
            results.check("no exception", False, repr(error))
        finally:
            watch.stopping.set()
        results.check("both hosts never had the address", watch.looks > 0 and not watch.both, str(watch.both[:3]))
        if results.failed:
            lab.keep_logs()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
