"""The rows of the outage table (cluster/test_outages.py) in which a host goes on reporting, but nobody reaches it, or it cannot use Keystone."""
import pathlib
import threading
import time
import urllib.parse

import lib
from lib.outage_lab import check_status, login, start_transfers, works

PORTS = ("-p", "tcp", "-m", "multiport", "--dports", "9292:9294")
HEALTH_CHECKS = ("/health/ready", "/health/read", "/health/write")


def good_host(lab):
    return "host2" if lab.victim == "host1" else "host1"


def check_stop_is_refused(lab, results):
    done = lab.run_tessera(good_host(lab), "ok-to-stop", good_host(lab), timeout=60)
    results.equal("ok-to-stop refuses the only good image host", done.returncode, 1)
    results.equal("the status does not say that any host may be lost", lab.status(good_host(lab))["tolerance"]["any_host"], False)


# ---- nobody reaches the host -------------------------------------------------------------------------

def firewall(lab):
    lab.member(lab.victim).inside("iptables", "-w", "-A", "INPUT", *PORTS, "-j", "DROP")


def reboot_into_firewall(lab):
    member = lab.member(lab.victim)
    for transfer in lab.transfers.values() if lab.victim == "host1" else ():
        transfer.finish()  # the stop would wait for it
    member.process.terminate()
    member.process.wait()
    firewall(lab)
    member.start()


def address_changed(lab):
    member = lab.member(lab.victim)
    member.inside("ip", "addr", "del", f"{member.peer_ip}/24", "dev", "peers")
    member.inside("ip", "addr", "add", f"{lab.PEERS}50/24", "dev", "peers")


def check_is_skipped(lab, results):
    def is_skipped():
        return next(host for host in lab.status(good_host(lab))["hosts"] if host["name"] == lab.victim).get("skipped", False)

    results.check("uploads do without that host", lib.wait_until(is_skipped, 40, 0.5))
    status = lab.status(good_host(lab))
    results.check("a warning says so", "uploads do without it" in str(status["warnings"]), str([w["text"] for w in status["warnings"]]))
    file = pathlib.Path(lab.dir, "pieces.raw")
    file.write_bytes(bytes(lib.Body(1, 9 * lib.MIB)))
    done = lab.run_tessera(good_host(lab), "image", "upload", str(file), timeout=90)
    results.check("an upload in pieces works at another host", done.returncode == 0, done.stderr)
    if lab.fault != "data_port_dropped":  # then that host could still serve
        check_stop_is_refused(lab, results)
    member = lab.member(lab.victim)
    member.inside("iptables", "-w", "-F", "INPUT")
    member.inside("ip", "addr", "replace", f"{member.peer_ip}/24", "dev", "peers")
    results.check("that ends with the fault", lib.wait_until(lambda: not is_skipped(), 30, 0.5))
    lab.settle()


# ---- Keystone ----------------------------------------------------------------------------------------

def drop_keystone(lab, name):
    lab.member(name).inside("iptables", "-w", "-A", "OUTPUT", "-p", "tcp", "--dport", str(urllib.parse.urlparse(lab.keystone.url).port), "-j", "DROP")


def keystone_route_lost(lab):
    """The running transfers end within the time that they get, but long after the host is found out."""
    drop_keystone(lab, lab.victim)
    lab.must_survive = ("download", "upload")
    for transfer in lab.transfers.values():
        ending = threading.Timer(45, transfer.hurry.set)
        ending.daemon = True
        ending.start()


def health_of(lab, name):
    with lib.Client(lab, name) as client:
        return {client.call("GET", path, token=False).status for path in HEALTH_CHECKS}


def check_is_demoted(lab, results):
    results.check("that host's health checks fail", lib.wait_until(lambda: health_of(lab, lab.victim) == {503}, 90, 0.5))
    results.equal("those of another host do not", health_of(lab, good_host(lab)), {200})
    if lab.layout != "three":
        check_stop_is_refused(lab, results)
    lab.member(lab.victim).inside("iptables", "-w", "-F", "OUTPUT")
    results.check("that ends with the fault", lib.wait_until(lambda: health_of(lab, lab.victim) == {200}, 40, 0.5))


def keystone_is_down(lab, results):
    """All hosts share the fault, and they notice its beginning and its end at different times."""
    def watch(seconds):
        seen, end = set(), time.monotonic() + seconds
        while time.monotonic() < end:
            works(login, lab)
            seen.update((lab.holder().name, status) for name in lab.names() for status in health_of(lab, name))
            time.sleep(1)
        return seen

    start_transfers(lab, "none")
    for transfer in lab.transfers.values():
        transfer.finish()  # they would put a move off
    for name in lab.names():
        drop_keystone(lab, name)
    results.equal("the address stays, and no health check fails", watch(40), {("host1", 200)})
    check_status(lab, results, {"address": ["yes"], "login": ["no"], "download": ["partly"], "upload": ["partly"]})
    print("cells:", *(f"{cell:>9}" for cell in ("no", "partly", "partly", "partly")))
    for name in reversed(lab.names()):
        lab.member(name).inside("iptables", "-w", "-F", "OUTPUT")
    results.equal("neither when Keystone returns", watch(15), {("host1", 200)})
