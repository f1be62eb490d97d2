"""The rows of the outage table (cluster/test_outages.py) in which the hosts' probes and the clients get different things."""
import contextlib
import json
import os
import socket
import threading
import time

import lib
from lib import netlab
from lib.outage_half_broken import PORTS, await_virtual_probe
from lib.outage_lab import COLUMNS, check_promised, check_status, crash, download, longest_waits, start_transfers, works
from lib.vip_watch import IP4

VERDICT_SECONDS = 55  # by then a probe that counts has moved the address


def drop(lab, name, *match):
    lab.member(name).inside("iptables", "-w", "-A", "INPUT", "!", "-i", "lo", *match, "-j", "DROP")


def epoch(lab):
    return lab.status("host2")["admin_endpoint"]["epoch"]


def findings(lab, name):
    host = lab.member(name)
    text = host.inside(os.path.join(lib.BIN, "tessera"), "--json", "doctor", "--config", os.path.join(host.folder, "tesserad.conf"), check=False)
    return {finding["code"]: finding for finding in json.loads(text)["findings"]}


def check_served(lab, results, seconds):
    limits = dict.fromkeys(COLUMNS, seconds)
    check_promised(results, limits, longest_waits(lab, limits))


def check_address_stays(lab, results, seconds=VERDICT_SECONDS):
    """The probes must fail meanwhile, or the row would show nothing."""
    before, missed, end = epoch(lab), False, time.monotonic() + seconds
    while time.monotonic() < end:
        report = next(host["report"] for host in lab.status("host2")["hosts"] if host["name"] == "host2")
        missed = missed or bool(report["unreached"]) or "missed_virtual_ip_on" in report
        time.sleep(1)
    results.check("the other host has missed the holder", missed)
    results.equal("the address stays", epoch(lab), before)


# ---- firewalls that keep established connections -----------------------------------------------------

def api_closed_to_new(lab):
    drop(lab, lab.victim, "-p", "tcp", "--dport", "9292", "--syn")


def ports_closed_to_new(lab, results):
    start_transfers(lab, "none")
    drop(lab, lab.victim, *PORTS, "--syn")
    check_served(lab, results, 60)


def kept_alive_client(lab, results):
    """No transfer runs, but one client goes on asking over its old connection."""
    def ask():
        with contextlib.suppress(*lib.NETWORK_ERRORS), client:
            while client.call("GET", "/v2/images?name=none").status == 200 and not over.wait(1):
                answered.append(time.monotonic())

    client, over, answered = lab.client(), threading.Event(), []
    threading.Thread(target=ask, daemon=True).start()
    lib.wait_for(lambda: answered, 30)
    api_closed_to_new(lab)
    check_served(lab, results, 60)
    over.set()
    results.check("the old connection was served behind the firewall", answered[-1] - answered[0] > 20)


def crash_beside_firewall(lab, results):
    """The holder leads, so its verdict against host2 must outlast it."""
    if lab.status("host1")["leader"] != "host1":
        lab.must("host1", "leader", "transfer", "host1")
    drop(lab, "host2", "-p", "tcp", "--dport", "9292:9293")
    lib.wait_for(lambda: all("API_UNREACHABLE" in str(lab.status(name)["warnings"]) for name in lab.names()), 60, 0.5)
    before = epoch(lab)
    crash(lab)
    check_served(lab, results, 60)
    results.equal("the address goes straight to the healthy host", (lab.holder().name, epoch(lab)), ("host3", before + 1))


# ---- a holder that is only busy ----------------------------------------------------------------------

def full_link(lab, results):
    """Other traffic overfills the switch's queue before the holder. It holds two seconds, which is more than a probe usually waits."""
    def flood():
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            while not over.wait(0.05):
                sender.sendto(bytes(1400), (lab.member("host1").client_ip, 9292))

    over = threading.Event()
    start_transfers(lab, "both")
    drop(lab, "host1", "-p", "udp")
    netlab.run(*"tc qdisc add dev c1 root tbf rate 160kbit burst 4k limit 36k".split())
    threading.Thread(target=flood, daemon=True).start()
    check_address_stays(lab, results, VERDICT_SECONDS + 10)
    over.set()
    netlab.run(*"tc qdisc del dev c1 root".split())
    check_served(lab, results, 20)


# ---- the virtual IP ----------------------------------------------------------------------------------

def virtual_ip_for_clients(lab, results):
    """Only clients may connect to the virtual IP, and none comes. A restart of all hosts makes them forget that their probes have worked."""
    for member in lab.members:
        drop(lab, member.name, "-d", IP4, "!", "-s", lab.CLIENTS + "254")
    lab.kill(*lab.names())
    lab.start(*lab.names())
    lib.wait_for(lambda: works(download, lab) and lab.is_settled(), 60, 0.5)
    if lab.holder().name != "host1":
        lab.must("host1", "admin-endpoint", "move", "host1")
    check_address_stays(lab, results)
    check_status(lab, results, {"address": ["yes"]})
    results.check("the doctor says that the address is not checked", "VIRTUAL_IP_UNCHECKED" in findings(lab, "host1"))
    lab.heal()
    await_virtual_probe(lab)
    results.check("that ends with the rule", "VIRTUAL_IP_UNCHECKED" not in findings(lab, "host1"))
    check_served(lab, results, 20)


def strict_reverse_path(lab, results):
    """This machine is the router of both networks, and has a client in a third one. The doctor must say what that client gets."""
    def check(what, served):
        with socket.socket() as client:
            client.settimeout(3)
            client.bind(("10.77.3.1", 0))
            connects = client.connect_ex((IP4, 9292)) == 0
        finding = findings(lab, "host1").get("RP_FILTER_STRICT")
        results.equal(what, (connects, finding is None), (served, served))
        return finding

    holder, router = lab.member("host1"), lab.CLIENTS + "254"
    with open(os.path.join(holder.folder, "tesserad.conf"), "a", encoding="utf-8") as settings:
        settings.write("virtual_ip_interface = clients\n")  # which it uses anyway
    netlab.run("ip", "addr", "add", "10.77.3.1/32", "dev", "lo")
    netlab.run("sysctl", "-w", "net.ipv4.conf.all.rp_filter=2")
    holder.inside("sysctl", "-w", "net.ipv4.conf.all.rp_filter=1", "net.ipv4.conf.clients.rp_filter=0")
    holder.inside("ip", "route", "add", "default", "via", router, "metric", "200")
    check("a strict filter does no harm on the default route", True)
    holder.inside("ip", "route", "add", "default", "via", lab.PEERS + "254", "metric", "100")
    holder.inside("ip", "rule", "add", "from", IP4, "table", "7")
    for route in (("10.77.3.0/24",), ("default", "table", "7")):
        holder.inside("ip", "route", "add", *route, "via", router)
        check(f"nor with the route {' '.join(route)}", True)
        holder.inside("ip", "route", "del", *route)
    finding = check("without one it drops the client, and the doctor finds that", False)
    holder.inside(*finding["remedy"].split("`")[1].split())
    check("the remedy helps", True)
    check_served(lab, results, 20)


PROBE_STORIES = {ports_closed_to_new: ("two", "witness", "three"), kept_alive_client: ("two",), crash_beside_firewall: ("three",),
                 full_link: ("two", "three"), virtual_ip_for_clients: ("two",), strict_reverse_path: ("two",)}
