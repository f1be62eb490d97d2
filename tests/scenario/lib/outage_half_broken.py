"""The rows of the outage table (cluster/test_outages.py) in which a host goes on reporting, but nobody reaches it, or it cannot use Keystone."""
import pathlib
import threading
import time
import urllib.parse

import lib
from lib import haproxy, remedy
from lib.outage_lab import COLUMNS, check_promised, check_status, login, longest_waits, start_transfers, works
from lib.vip_watch import IP4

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


def is_skipped(lab):
    return next(host for host in lab.status(good_host(lab))["hosts"] if host["name"] == lab.victim).get("skipped", False)


def check_is_skipped(lab, results):
    results.check("uploads do without that host", lib.wait_until(lambda: is_skipped(lab), 40, 0.5))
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
    results.check("that ends with the fault", lib.wait_until(lambda: not is_skipped(lab), 30, 0.5))
    lab.settle()


def drop_both_ways(lab, results, ports, seconds):
    """The two hosts miss each other alike, and only the victim's kernel knows whose firewall it is."""
    member = lab.member(lab.victim)
    member.inside("iptables", "-w", "-A", "INPUT", "!", "-i", "lo", *ports, "-j", "DROP")
    member.inside("iptables", "-w", "-A", "OUTPUT", "!", "-o", "lo", *ports, "-j", "DROP")
    limits = dict.fromkeys(COLUMNS, seconds)
    check_promised(results, limits, longest_waits(lab, limits))
    results.equal("the healthy host has the address", lab.holder().name, good_host(lab))


def own_api_port_both_ways(lab, results):
    drop_both_ways(lab, results, ("-p", "tcp", "--dport", "9292"), 60)
    check_stop_is_refused(lab, results)


def own_ports_both_ways(lab, results):
    """The victim would be the first to fence. The other host must have taken over before the victim's second turn."""
    lab.expected_down.add(lab.victim)
    drop_both_ways(lab, results, PORTS, 83)


def good_host_maintained(lab, results):
    """A new leader has no verdicts yet. Of two hosts, the maintenance itself makes the other one lead."""
    def lease():
        return lab.status("host1")["admin_endpoint"]["epoch"]

    lab.member("host2").inside("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", "9292", "-j", "DROP")
    lib.wait_for(lambda: "API_UNREACHABLE" in str(lab.status("host1")["warnings"]), 60, 0.5)
    start_transfers(lab, "download")
    before = lease()
    lab.must("host1", "host", "maintenance", "host1", "on")
    if lab.count > 2:
        lab.must("host1", "leader", "transfer", "host2" if lab.status("host1")["leader"] == "host1" else "host1")
    limits = dict.fromkeys(COLUMNS, 20)
    check_promised(results, limits, longest_waits(lab, limits))
    results.equal("the address has never gone to the host that clients do not reach", lease(), before)


def await_virtual_probe(lab):
    """The probe counts only after it has succeeded."""
    lib.wait_for(lambda: all(host["report"]["virtual_ip_probe"]["step"] for host in lab.status("host1")["hosts"]), 30, 0.5)


def virtual_ip_dropped(lab, results):
    """The holder's firewall allows only its own address."""
    await_virtual_probe(lab)
    lab.member("host1").inside("iptables", "-w", "-A", "INPUT", "-d", IP4, "-j", "DROP")
    limits = dict.fromkeys(COLUMNS, 60)
    check_promised(results, limits, longest_waits(lab, limits))
    warnings = [(w["code"], w.get("host")) for w in lab.status("host2")["warnings"] if "only its own address" in w["text"]]
    results.equal("the status names that host", warnings, [("VIRTUAL_IP_FAILS", "host1")])
    if lab.layout != "three":
        check_stop_is_refused(lab, results)


def strict_copies(lab, results):
    lab.must("host1", "config", "set", "strict_write_replicas", "yes")
    results.check("the status spares no image host", lib.wait_until(lambda: "strict_write_replicas" in str(lab.status("host1")["tolerance"]), 30, 0.5)
                  and not lab.status("host1")["tolerance"]["any_host"])
    lab.settle()
    done = remedy.on(lab, "host1", "ok-to-stop", "host2")
    results.check("ok-to-stop warns, and agrees", done.returncode == 0 and "uploads are refused" in done.stderr, done.stdout + done.stderr)
    lab.kill("host2")
    check_status(lab, results, {"download": ["yes"], "upload": ["no"]})
    print("cells:", *(f"{'yes' if works(column, lab) else 'no':>9}" for column in COLUMNS))


def behind_haproxy(lab, results, port):
    """The proxy takes the hosts in turn, so a few successes prove nothing."""
    def round_trips():
        with lib.Client(lab, "virtual") as client:
            images = [client.create("new", visibility="private").json().get("id") for _ in range(9)]
            return {(client.upload(image, lib.Body(image, 20_000)).status, client.download(image)[0]) for image in images}

    lab.proxy = lab.started.enter_context(haproxy.Proxy(lab, lab.dir))
    lib.wait_for(lambda: round_trips() == {(204, 200)}, 60, 0.5)
    for chain in ("INPUT", "OUTPUT"):
        lab.member(lab.victim).inside("iptables", "-w", "-A", chain, "-p", "tcp", "--dport", port, "-j", "DROP")
    limits = dict.fromkeys(COLUMNS, 60)
    check_promised(results, limits, longest_waits(lab, limits, 40))
    results.equal("each new image can be uploaded and read through the proxy", round_trips(), {(204, 200)})
    lab.proxy = None
    lab.member(lab.victim).inside("iptables", "-w", "-F")
    results.check("that host passes its health checks after the fault", lib.wait_until(lambda: health_of(lab, lab.victim) == {200}, 60, 0.5))


def haproxy_data_port(lab, results):
    behind_haproxy(lab, results, "9293")


def haproxy_consensus_port(lab, results):
    behind_haproxy(lab, results, "9294")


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
    lib.wait_for(lambda: lab.holder().name != lab.victim, 90, 0.5)
    refused = lab.run_tessera(good_host(lab), "admin-endpoint", "move", lab.victim, timeout=60)
    results.check("the address is not moved there", refused.returncode != 0 and "cannot use Keystone" in refused.stderr, refused.stderr)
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
