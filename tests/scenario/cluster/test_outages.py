"""What clients get at the virtual IP during each fault of one host, with default settings, and what the status says meanwhile.

usage: tests/scenario/run outages -- [WORD... | --draw COUNT]

It runs the rows that have all these words, such as `witness hang`; without words three rows, or all with LONG=1. SEED repeats a draw.
Each row has a cluster and a
process of its own. Every second, a new client tries each column. A cell is the longest time without a success, and its limit comes from the
table in docs/guarantees.md. The holder has formed the cluster and is the first to fence, so its loss is the slowest case.
A long download and a long upload run through each fault, and that page also says which of them must finish."""
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import threading
import time

import lib
from lib import blame, debian, loop_disk, netlab, remedy, small_disks, vip_transfers
from lib.outage_events import EVENTS, blink, event_row, haproxy_before_survivor
from lib.outage_half_broken import (address_changed, check_is_demoted, check_is_skipped, check_stop_is_refused, firewall,
                                    haproxy_consensus_port, haproxy_data_port, keystone_is_down, keystone_route_lost, good_host_maintained,
                                    own_api_port_both_ways, own_ports_both_ways, reboot_into_firewall, strict_copies, virtual_ip_dropped)
from lib.outage_lab import (COLUMNS, Lab, check_nothing_fails, check_promised, check_status, check_transfers, crash, download, hang, login, longest_waits, put, reads,
                            snapshot, promised_wait, start_transfers, table_of, works)
from lib.outage_probes import PROBE_STORIES, api_closed_to_new
from lib.vip_watch import Watch

LONG_ONLY = True  # in CI, the simulator tells the same table as stories
SLOW = True
ROWS_AT_ONCE = int(os.environ.get("TESSERA_JOBS", "4"))
LAYOUTS = {"two": "two hosts", "hook": "two hosts with fencing", "witness": "two hosts and a witness", "three": "three hosts"}


# ---- faults ------------------------------------------------------------------------------------------

def cut_from_hosts(lab):
    lab.isolate(lab.victim)


def cut_from_clients(lab):
    lab.client_port(lab.victim, False)


def fill(lab, disk):
    with open(os.path.join(disk.path, "filler"), "wb") as f:
        os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(disk.path).free - 4 * lib.MIB)
    small_disks.fill(disk.path)
    lab.started.callback(small_disks.Hog.stop, disk.path)


def full_system_disk(lab):
    """The log and the store have allocated room in advance, which changes must use up first."""
    def noticed():
        if client.call("GET", "/health/write", token=False).status != 200:
            return True
        client.create("ballast", timeout=2, **{f"p{n}": os.urandom(20_000).hex() for n in range(4)})
        return False

    fill(lab, lab.system_disk)
    with lib.Client(lab, lab.victim) as client:
        lib.wait_for(noticed, 90, 0)


def full_image_disk(lab):
    fill(lab, lab.image_disk)


def failed_image_disk(lab):
    lab.image_disk.drop_cache()
    lab.image_disk.fail()


FAULTS = {crash: "crashes", hang: "hangs", cut_from_hosts: "is cut off from the other hosts", cut_from_clients: "loses its link to the clients",
          full_system_disk: "has a full system disk", full_image_disk: "has a full image disk", failed_image_disk: "has a failed image disk"}


# ---- faults that leave the host running and its links up ---------------------------------------------

def drop_from_hosts(lab, name, sources, *match):
    for source in sources:
        lab.member(name).inside("iptables", "-w", "-A", "INPUT", "-s", lab.member(source).peer_ip, *match, "-j", "DROP")


def others_of(lab):
    return [name for name in lab.names() if name != lab.victim]


def data_port_dropped(lab):
    drop_from_hosts(lab, lab.victim, others_of(lab), "-p", "tcp", "--dport", "9293")


def consensus_port_in(lab):
    drop_from_hosts(lab, lab.victim, others_of(lab), "-p", "tcp", "--dport", "9294")


def consensus_port_out(lab):
    lab.member(lab.victim).inside("iptables", "-w", "-A", "OUTPUT", "-p", "tcp", "--dport", "9294", "-j", "DROP")


def consensus_port_both(lab):
    consensus_port_in(lab)
    consensus_port_out(lab)


def large_packets_lost(lab):
    """The hosts use jumbo frames, and the victim's switch port no longer does."""
    large = ("-m", "length", "--length", "1501:")
    drop_from_hosts(lab, lab.victim, others_of(lab), *large)
    for name in others_of(lab):
        drop_from_hosts(lab, name, [lab.victim], *large)


def client_vlan_lost(lab):
    lab.lose_client_vlan(lab.victim)


def api_port_dropped(lab):
    lab.member(lab.victim).inside("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", "9292", "-j", "DROP")


def hung_image_disk(lab):
    lab.image_disk.drop_cache()
    lab.image_disk.hang()


def hung_only_disk(lab):
    lab.system_disk.hang()


def failed_only_disk(lab):
    """As ext4 does after an error."""
    netlab.run("mount", "-o", "remount,abort", lab.system_disk.path)


DEAFNESS = (consensus_port_in, consensus_port_out, consensus_port_both)
SHUT_IN = (firewall, address_changed)  # two hosts lose their quorum through these, as in the rows of DEAFNESS
HIDDEN_FAULTS = {reboot_into_firewall: "reboots into an inbound firewall", keystone_route_lost: "cannot use Keystone",
                 **dict.fromkeys(SHUT_IN, "has all its ports closed by a firewall, or its IP address changed, while it runs"),
                 api_closed_to_new: "has its API port closed to new connections only",
                 data_port_dropped: "has its data port dropped by a firewall", large_packets_lost: "loses large packets to and from the other hosts",
                 client_vlan_lost: "loses the clients' VLAN, and keeps its link", failed_only_disk: "has only one disk, which fails",
                 api_port_dropped: "has its API port dropped by a firewall", hung_image_disk: "has an image disk that hangs",
                 hung_only_disk: "has only one disk, which hangs", **dict.fromkeys(DEAFNESS, "has its consensus port dropped by a firewall")}


# ---- what the manual promises -------------------------------------------------------------------------

def promised(layout, fault):
    """{column: the longest wait in seconds, or None if it does not work}, as the manual says."""
    row = {**FAULTS, **HIDDEN_FAULTS, **SECOND_FAULTS, links_keep_blinking: "has links that keep flapping"}[fault]
    reading, changing = (promised_wait(requests, row, LAYOUTS[layout]) for requests in ("downloads", "uploads"))
    return {login: reading, download: reading, put: changing, snapshot: changing}


def strike(lab, fault):
    corner, column = ("if that host", "its running downloads and uploads") if lab.victim == "host1" else ("if another host", LAYOUTS[lab.layout])
    cell = table_of(corner)[{**FAULTS, **HIDDEN_FAULTS}[fault]][column]
    start_transfers(lab, {"both may fail": "none", "downloads finish": "download", "both finish": "both"}[cell])
    fault(lab)
    lab.struck = time.monotonic()
    if lab.layout == "hook" and lab.must_survive == ("download",):  # it outlasts the hook, and ends in time for the takeover
        ending = threading.Timer(25, lab.transfers["download"].hurry.set)
        ending.daemon = True
        ending.start()


# ---- rows --------------------------------------------------------------------------------------------

def check_cells(lab, results, limits, waits):
    print("cells:", *(f"{'no' if wait is None else f'{wait:.0f} s':>9}" for wait in waits.values()))
    for column, wait in waits.items():
        if limits[column]:
            results.timely(f"a {column.__name__} works within {limits[column]} s", wait and wait <= limits[column], str(wait), right=wait)
            results.check(f"the next {column.__name__} works at the first try", works(column, lab))
        else:
            results.equal(f"no {column.__name__} is accepted", wait, None)


def check_cache_keeps_away(lab, results):
    """The victim still answers the cache's reports, and says there that it is up."""
    def requests():
        return vip_transfers.log_of(lab.member(lab.victim)).count('/stream"')

    before = requests()
    for _ in range(4):
        works(snapshot, lab)
        time.sleep(0.7)
    results.equal("the cache offers that host no more snapshots", requests(), before)


def fault_row(lab, results, fault):
    limits = promised(lab.layout, fault)
    if lab.layout == "hook" and fault in (hang, cut_from_hosts):
        lab.expected_down.add(lab.victim if fault is hang else "host2")
    strike(lab, fault)
    waits = longest_waits(lab, limits)
    check_cells(lab, results, limits, waits)
    check_transfers(lab, results)
    check_status(lab, results, {"address": ["yes"], **{COLUMNS[column]: ["yes" if wait else "no"] for column, wait in waits.items()}})
    check_nothing_fails(lab, results, limits)
    if fault is cut_from_hosts and lab.count > 2:
        check_cache_keeps_away(lab, results)
    results.equal("each acknowledged upload can be read", [image for image, digest in list(lab.images) if not reads(lab, image, digest)], [])


# ---- a second fault after a crash --------------------------------------------------------------------

def paused_survivor(_lab, survivor):
    lib.pause(survivor.process.pid)
    time.sleep(5)
    survivor.process.send_signal(signal.SIGCONT)


def restarted_survivor(_lab, survivor):
    survivor.process.terminate()
    survivor.process.wait()
    survivor.start()


def rebooted_survivor(lab, survivor):
    """The new process sees another boot_id."""
    lab.kill(survivor.name)
    boot_id = pathlib.Path(lab.dir, "boot_id")
    boot_id.write_text(lib.new_id() + "\n", encoding="ascii")
    survivor.start("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', str(boot_id))
    lab.expected_down.discard(survivor.name)


SECOND_FAULTS = {paused_survivor: "crashes, and then the other one is paused", restarted_survivor: "crashes, and then the other one's service restarts",
                 rebooted_survivor: "crashes, and then the other one reboots"}


def store_public(lab):
    body = lib.Body(lib.new_id(), 20_000)
    with lab.client() as client:
        image = client.create("public", visibility="public").json()["id"]
        client.upload(image, body)
    lab.settle()
    return image, body.sha256


def second_fault_row(lab, results, fault):
    """The cells count from the end of the second fault."""
    survivor, limits = lab.member("host2" if lab.victim == "host1" else "host1"), promised(lab.layout, fault)
    public = store_public(lab)
    start_transfers(lab, "download" if fault is paused_survivor and survivor.name == "host1" else "none")
    crash(lab)
    lib.wait_for(lambda: lab.status(survivor.name)["stale_seconds"] > 10 and works(login, lab), 60, 0.5)
    fault(lab, survivor)
    waits = longest_waits(lab, limits)
    check_cells(lab, results, limits, waits)
    check_transfers(lab, results)
    results.check("a public image is served at the virtual IP", lib.wait_until(lambda: reads(lab, *public), 30, 0.5))
    check_status(lab, results, {"address": ["yes"], "login": ["yes" if waits[login] else "no"], "download": ["yes" if waits[download] else "partly"],
                                "upload": ["no"]})
    refused = lab.run_tessera(survivor.name, "cluster", "takeover", "--yes", timeout=60)
    results.check("the takeover needs --accept-loss", refused.returncode != 0 and "--accept-loss" in refused.stderr, refused.stderr)
    results.check("it tells what the survivor's record says", lab.must(survivor.name, "cluster", "takeover", "--yes", "--accept-loss").get("survivor"))
    results.check("uploads work after it", lib.wait_until(lambda: works(put, lab), 60, 0.5))


def check_last_resort(lab, results, public):
    """host2 is left without a quorum, and is no survivor."""
    began = time.monotonic()
    served = lib.wait_until(lambda: reads(lab, *public), 60, 0.5)
    took = time.monotonic() - began
    results.timely("a public image is served at the virtual IP within 30 s", served and took <= 30, f"{took:.0f} s", right=served)
    print("cells:", *(f"{'public' if column is download else 'no':>9}" for column in COLUMNS))
    results.equal("no login and no change is accepted", [column.__name__ for column in (login, put) if works(column, lab)], [])
    check_status(lab, results, {"address": ["yes"], "login": ["no"], "download": ["partly"], "upload": ["no"]})


def crash_in_maintenance(lab, results):
    public = store_public(lab)
    lab.must("host1", "host", "maintenance", "host2", "on", "--wait")
    lib.wait_for(lambda: "ONE_VOTER" in str(lab.status("host2")["warnings"]), 30, 0.2)
    strike(lab, crash)
    check_last_resort(lab, results, public)
    results.check("the status names the takeover", "tessera cluster takeover --accept-loss" in remedy.of(lab, "host2", "NO_QUORUM"))


def witness_dies_too(lab, results):
    public = store_public(lab)
    start_transfers(lab, "none")
    lab.kill("host3")
    crash(lab)
    check_last_resort(lab, results, public)
    advice, config = remedy.of(lab, "host2", "NO_QUORUM"), os.path.join(lab.member("host2").folder, "tesserad.conf")
    lab.kill("host2")
    done = remedy.follow(lab, results, "which says how this host goes on alone", advice, "host2", FILE=config)
    remedy.run("tesserad", "--config", config, "--recover", re.search(r"--recover (\d+)", done.stdout + done.stderr)[1])
    lab.start("host2")
    results.check("uploads work after the recovery", lib.wait_until(lambda: works(put, lab), 90, 0.5))


def only_replica(lab, results):
    """The image is uploaded while the other image host is down."""
    start_transfers(lab, "none")
    lab.kill("host1")
    lib.wait_for(lambda: works(put, lab), 60, 0.5)
    image, digest = lab.images.pop()
    crash(lab)
    lab.start("host1")
    waits = longest_waits(lab, promised(lab.layout, crash))
    print("cells:", *(f"{'partly' if column is download else f'{wait:.0f} s':>9}" for column, wait in waits.items()))
    results.check("other images can be downloaded", works(download, lab))
    results.check("that image cannot", not works(lambda _: reads(lab, image, digest), lab))
    check_status(lab, results, {"address": ["yes"], "login": ["yes"], "download": ["partly"], "upload": ["yes"]})


def links_keep_blinking(lab, results):
    """The links are never up for long enough to be of use, but the holder's renewals get through."""
    lab.must("host1", "leader", "transfer", lab.names()[-1 if lab.layout == "three" else 1])
    limits = promised(lab.layout, links_keep_blinking)
    start_transfers(lab, "none")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        blinking = pool.submit(blink, lambda up: lab.links(lab.victim, "up" if up else "down"), 3, 10, 0.7)
        check_promised(results, limits, longest_waits(lab, limits, 30))
        blinking.result()
    check_status(lab, results, dict.fromkeys(("address", "login", "download", "upload"), ["yes"]))


# ---- rows in which the status must find the cause by itself ------------------------------------------

def warning_of(lab, name, code):
    """The first such warning of that host, as soon as there is one; or {}."""
    return lib.wait_until(lambda: next((w for w in lab.status(name)["warnings"] if w["code"] == code), None), 30, 0.5) or {}


def check_status_agrees(lab, results):
    """The status promises exactly what a client gets now."""
    got = {column: works(column, lab) for column in COLUMNS}
    results.equal("a snapshot works if a PUT does", got[snapshot], got[put])
    expected = {"address": ["yes"], **{COLUMNS[column]: ["yes" if ok else "no"] for column, ok in got.items()}}
    if lab.fault == "hung_only_disk" and lab.holder().name == lab.victim:
        expected["download"] = ["partly"]  # the test's image is still in memory, but others would have to be read
    check_status(lab, results, expected)


def check_not_counted_on(lab, results):
    good, other = others_of(lab)

    def deaf_hosts():
        return [w["host"] for w in lab.status(good)["warnings"] if (w["code"], w.get("reason")) == ("PORT_BLOCKED", "deaf")]

    results.equal("the status names the host that cannot vote", lib.wait_until(deaf_hosts, 30, 0.5), [lab.victim])
    results.equal("it spares no other host", lab.status(good)["tolerance"]["any_host"], False)
    for name in (good, other):
        refused = lab.run_tessera(good, "ok-to-stop", name, timeout=60)
        results.check(f"ok-to-stop refuses {name}", refused.returncode == 1 and lab.victim in refused.stdout, refused.stdout + refused.stderr)
    results.equal("the deaf host may stop", lab.run_tessera(good, "ok-to-stop", lab.victim, timeout=60).returncode, 0)


def check_cause_is_named(lab, results, fault):
    good = others_of(lab)[0]
    if fault is data_port_dropped:
        results.check("the status names the port", ":9293" in warning_of(lab, good, "PORT_BLOCKED").get("text", ""))
        check_is_skipped(lab, results)
    elif fault in DEAFNESS:
        results.check("the status names the port", ":9294" in warning_of(lab, good, "PORT_BLOCKED").get("text", ""))
        if lab.count > 2:
            check_not_counted_on(lab, results)
    elif fault is large_packets_lost:
        text = warning_of(lab, good, "LINK_FAILS").get("text", "")
        results.check("the status names the packet size", "1500 bytes works" in text, text)
        if lab.count > 2:
            status = lab.status(good)
            results.check("that host does not lead", status["leader"] not in (None, lab.victim))
            results.equal("no other host is down", [h["name"] for h in status["hosts"] if h["state"] != "up" and h["name"] != lab.victim], [])
        if lab.layout == "three":
            away = "that host's reports or replicas do not get through"
            blame.only(lab, results, "large packets get lost", [good], "LINK_FAILS",
                       besides=dict.fromkeys(("HOST_DOWN", "QUORUM_AT_RISK", "REPLICAS_LOW", "HOST_SLOW", "LEADER_FLAPPING"), away))
    elif fault in (client_vlan_lost, api_port_dropped, api_closed_to_new):
        results.equal("the status names that host", warning_of(lab, good, "API_UNREACHABLE").get("host"), lab.victim)
        if lab.layout != "three":
            check_stop_is_refused(lab, results)
    elif fault in (reboot_into_firewall, *SHUT_IN):
        check_is_skipped(lab, results)
    elif fault is keystone_route_lost:
        check_is_demoted(lab, results)
        results.check("the log names the host", any(f"host {lab.victim} cannot use Keystone" in vip_transfers.log_of(member) for member in lab.members))
    elif fault in (hung_image_disk, hung_only_disk):
        results.equal("the good host names the disk", warning_of(lab, good, "DISK_ERRORS").get("host"), lab.victim)
    elif fault is failed_only_disk:
        results.equal("the good host names the disk", warning_of(lab, good, "DISK_ERRORS").get("host"), lab.victim)
        codes = {code for name in lab.names() for code in blame.codes_of(lab.status(name))}
        results.equal("no host advises freeing space", codes & {"NO_ROOM", "DISK_FULL"}, set())
        if lab.count == 2:
            advice = warning_of(lab, good, "NO_QUORUM").get("remedy", "")
            lab.kill(lab.victim)
            lib.wait_for(lambda: not Watch.has(lab.member(lab.victim))[0], 30)  # its kernel keeps the address for a moment
            remedy.follow(lab, results, "Repair the disk of host", advice, good)
            results.check("the takeover brings uploads back", lib.wait_until(lambda: works(put, lab), 60, 0.5))


def check_fencing(lab, results):
    """The hosts lose their quorum with a failed disk or a blocked consensus port, with a leader whose disk has hung for a minute, or at the
    first large change. So one of them is switched off."""
    lab.expected_down.update(lab.names())
    with contextlib.suppress(*lib.NETWORK_ERRORS), lab.client() as client:
        client.create("large", timeout=2, text=os.urandom(2000).hex())
    if lab.fault == "hung_only_disk":  # unlike a power switch, the agent's signal does not end a process that waits for its disk
        lib.wait_for(lambda: os.path.exists(lab.agent + ".log"), 120, 0.2)
        lab.system_disk.heal()
    results.check("a host is fenced", lib.wait_until(lambda: any(m.process.poll() is not None for m in lab.members), 60, 0.5))
    results.check("uploads work after that", lib.wait_until(lambda: works(put, lab), 60, 0.5))
    check_status_agrees(lab, results)


def hidden_fault_row(lab, results, fault):
    limits = promised(lab.layout, fault)
    if lab.status("host1")["leader"] != "host1":
        lab.must("host1", "leader", "transfer", "host1")
    strike(lab, fault)
    check_promised(results, limits, longest_waits(lab, limits))
    check_transfers(lab, results)
    if lab.layout == "hook" and (fault in (large_packets_lost, failed_only_disk, *DEAFNESS) or (fault is hung_only_disk and lab.victim == "host1")):
        check_fencing(lab, results)
    else:
        check_status_agrees(lab, results)
        check_nothing_fails(lab, results, limits)
        check_cause_is_named(lab, results, fault)


def check_row_as_it_is(lab, results):
    waits = longest_waits(lab, dict.fromkeys(COLUMNS))
    print("cells:", *(f"{'yes' if wait else 'no':>9}" for wait in waits.values()))
    return waits


def crash_after_config_set(lab, results):
    """host2 gets the entry, which is the first large packet. It gets nothing after that, so it never hears of the commit."""
    lab.settle()
    start_transfers(lab, "none")
    rule = ("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", "9294")
    lab.member("host2").inside(*rule, "-m", "recent", "--name", "told", "--rcheck", "-j", "DROP")
    lab.member("host2").inside(*rule, "-m", "length", "--length", "231:", "-m", "recent", "--name", "told", "--set")
    lab.must("host1", "config", "set", "token_life_ms", "8h")
    crash(lab)
    lib.wait_for(lambda: lab.status("host2")["stale_seconds"] > 11, 60, 0.5)
    waits = check_row_as_it_is(lab, results)
    results.equal("no login is accepted", waits[login], None)
    check_status(lab, results, {"login": ["no"], "download": ["partly" if waits[download] else "no"], "upload": ["no"]})
    text = warning_of(lab, "host2", "NO_QUORUM").get("text", "")
    results.check("NO_QUORUM says so, and does not say that the host serves", "refuses logins" in text and "serves" not in text, text)


def data_port_both_ways(lab, results):
    """The two image hosts cannot connect to each other's data port, so the reports of host2 do not reach the leader."""
    if lab.status("host1")["leader"] != "host1":
        lab.must("host1", "leader", "transfer", "host1")
    lab.settle()
    start_transfers(lab, "download")
    for name, source in (("host1", "host2"), ("host2", "host1")):
        drop_from_hosts(lab, name, [source], "-p", "tcp", "--dport", "9293")
    results.equal("host2 counts as down", warning_of(lab, "host1", "HOST_DOWN").get("host"), "host2")
    limits = promised(lab.layout, crash)
    check_cells(lab, results, limits, longest_waits(lab, limits))
    text = warning_of(lab, "host1", "PORT_BLOCKED").get("text", "")
    results.check("the leader names its port", "host host2 runs" in text and ":9293" in text, text)
    results.equal("host2 does not promise uploads", lab.status("host2")["service"]["upload"]["answer"], "partly")
    with lib.Client(lab, "host2") as client:
        upload = client.call("POST", "/v1/uploads", {"image": client.create("pieces").json()["id"], "size": 5}).json()["id"]
        refused = client.call("PUT", f"/v1/uploads/{upload}/pieces", b"piece", headers={"X-Tessera-Piece": "0"})
    results.equal("host2 takes no piece, because the others would not find it", refused.status, 503)
    check_status_agrees(lab, results)


def deaf_beside_a_leader(lab, results, leader, fault):
    """The rows of the table have the holder lead. Here no election follows the fault."""
    if lab.status("host1")["leader"] != leader:
        lab.must("host1", "leader", "transfer", leader)
    limits = promised(lab.layout, fault)
    strike(lab, fault)
    check_promised(results, limits, longest_waits(lab, limits))
    check_status_agrees(lab, results)
    check_cause_is_named(lab, results, fault)


def unheard_follower(lab, results):
    deaf_beside_a_leader(lab, results, "host2", consensus_port_out)


def deaf_witness(lab, results):
    lab.victim = "host3"
    deaf_beside_a_leader(lab, results, "host1", consensus_port_in)


def api_ports_both_ways(lab, results):
    """Nobody reaches the holder's API, and the holder does not reach the other one's. Nothing shows which host is at fault."""
    start_transfers(lab, "none")
    lab.member("host2").inside("iptables", "-w", "-A", "INPUT", "-s", lab.member("host1").client_ip, "-p", "tcp", "--dport", "9292", "-j", "DROP")
    api_port_dropped(lab)
    check_row_as_it_is(lab, results)
    check_status(lab, results, dict.fromkeys(("address", "login", "download", "upload"), ["partly"]))
    warning = warning_of(lab, "host1", "API_UNREACHABLE")
    results.equal("the status names the holder", (warning.get("host"), warning.get("reason")), ("host1", "holder"))
    remedy.follow(lab, results, "the fault may be at either end", warning.get("remedy", ""), "host1")
    results.check("the remedy brings logins back", lib.wait_until(lambda: works(login, lab), 60, 0.5))
    check_status_agrees(lab, results)


def while_idle(lab, results, fault, upload):
    """No client has sent a whole chunk or a change since the fault, so only a probe can have found it."""
    lab.settle()
    strike(lab, fault)
    results.equal("the good host names the disk", warning_of(lab, others_of(lab)[0], "DISK_ERRORS").get("host"), lab.victim)
    check_status(lab, results, {"upload": [upload]})
    results.equal("a client gets the same", bool(check_row_as_it_is(lab, results)[put]), upload == "yes")


def idle_failed_only_disk(lab, results):
    while_idle(lab, results, failed_only_disk, "no")


def idle_failed_image_disk(lab, results):
    while_idle(lab, results, failed_image_disk, "yes")


def idle_hung_only_disk(lab, results):
    while_idle(lab, results, hung_only_disk, "no")
    lab.system_disk.heal()
    results.check("uploads work when the disk is back", lib.wait_until(lambda: works(put, lab), 60, 0.5))
    check_status_agrees(lab, results)
    results.check("the warning ends", lib.wait_until(lambda: "DISK_ERRORS" not in blame.codes_of(lab.status("host1")), 30, 0.5))


def outdated_password(lab, results):
    start_transfers(lab, "both")
    lab.set_password(lab.victim, "former")
    lab.kill(lab.victim)
    lab.start(lab.victim)
    results.equal("the holder's status names the standby", warning_of(lab, "host1", "KEYSTONE_UNREACHABLE").get("host"), lab.victim)
    time.sleep(12)  # the next probe would be due, and no client asks that host meanwhile
    results.equal("the refused password is tried once", sum(b'"former"' in body for body in lab.keystone.logins), 1)
    results.check("clients notice nothing", all(check_row_as_it_is(lab, results).values()))
    check_status_agrees(lab, results)
    tries = sum(b'"former"' in body for body in lab.keystone.logins)
    requests = vip_transfers.log_of(lab.member(lab.victim)).count('cause="The identity service')  # the cache may ask that host first
    results.check("only requests of clients make the host try it again", 1 <= tries <= 1 + requests, f"{tries} for {requests} requests")
    lab.set_password(lab.victim, "right")
    results.check("the right one ends the warning", lib.wait_until(lambda: "KEYSTONE_UNREACHABLE" not in blame.codes_of(lab.status("host1")), 60, 0.5))


def disabled_trustor(lab, results):
    start_transfers(lab, "both")
    lab.keystone.validate = lambda request: (403, {}, b"{}") if request.headers["X-Subject-Token"] == "dead-trust" else None
    with lab.client() as client:
        results.equal("the trust's token is refused", client.call("GET", "/v2/images", token="dead-trust").status, 401)
    results.check("the status reports no outage", "KEYSTONE_UNREACHABLE" not in blame.codes_of(lab.status("host1")))
    results.check("other clients notice nothing", all(check_row_as_it_is(lab, results).values()))
    check_status_agrees(lab, results)


# ---- the table ---------------------------------------------------------------------------------------

ROWS = [*itertools.product(LAYOUTS, (fault.__name__ for fault in FAULTS), ("holder", "other")),
        *itertools.product(LAYOUTS, (fault.__name__ for fault in HIDDEN_FAULTS if fault not in SHUT_IN), ("holder", "other")),
        *itertools.product(("witness", "three"), (fault.__name__ for fault in SHUT_IN), ("holder", "other")),
        *itertools.product(["two"], (fault.__name__ for fault in SECOND_FAULTS), ("holder", "other")),
        *itertools.product(LAYOUTS, ("links_blink", "live_migration", "slow_network", "backup_on_san"), ("holder", "other")),
        *itertools.product(LAYOUTS, ("paused_san", "slow_san", "holder_on_busy_san", "clients_switch_reboots", "busy_image_disk", "first_name_server_down"), ["holder"]),
        *itertools.product(("two", "hook"), ("one_corrected_clock", "suspended_clock"), ["holder"]),
        *itertools.product(["two"], ["haproxy_before_survivor"], ("holder", "other")),
        *itertools.product(("two", "witness", "three"), ("hosts_switch_reboots", "only_switch_reboots"), ["holder"]),
        *itertools.product(("witness", "three"), ["leader_crashes"], ["other"]),
        *itertools.product(("witness", "three"), ["links_keep_blinking"], ["holder"]),
        *itertools.product(["two"], ["links_blink_again"], ("holder", "other")), ("two", "blink_while_apart", "holder"),
        ("two", "crash_in_maintenance", "holder"), ("witness", "witness_dies_too", "holder"), ("witness", "only_replica", "other"),
        ("two", "crash_after_config_set", "holder"), ("three", "outdated_password", "other"), ("three", "disabled_trustor", "holder"),
        ("witness", "data_port_both_ways", "other"), ("two", "api_ports_both_ways", "holder"), ("three", "keystone_is_down", "holder"),
        ("two", "own_api_port_both_ways", "holder"), ("two", "own_api_port_both_ways", "other"), ("hook", "own_ports_both_ways", "holder"),
        *itertools.product(("two", "witness"), ["good_host_maintained"], ["other"]),
        *itertools.product(("witness", "three"), ("haproxy_data_port", "haproxy_consensus_port"), ["other"]),
        *itertools.product(("two", "witness", "three"), ["virtual_ip_dropped"], ["holder"]),
        *((layout, story.__name__, "holder") for story, layouts in PROBE_STORIES.items() for layout in layouts),
        ("witness", "strict_copies", "other"),
        ("three", "unheard_follower", "holder"), ("witness", "deaf_witness", "other"),
        ("two", "idle_failed_only_disk", "other"), ("two", "idle_failed_image_disk", "other"), ("two", "idle_hung_only_disk", "other")]
USUAL_ROWS = [("two", "crash", "holder"), ("witness", "cut_from_clients", "holder"), ("witness", "leader_crashes", "other")]


def run_row(lab, results):
    lib.wait_for(lambda: lab.is_settled() and lab.holder(), 60, 0.3)
    if lab.holder().name != "host1":
        lab.must("host1", "admin-endpoint", "move", "host1")
    lib.wait_for(lambda: all(works(column, lab) for column in (login, put, download, snapshot)) and lab.is_settled(), 60, 0.5)
    lab.store_large()
    results.check("host1 is the holder", Watch.has(lab.members[0])[0])
    stories = (crash_in_maintenance, witness_dies_too, only_replica, crash_after_config_set, data_port_both_ways, outdated_password, disabled_trustor,
               api_ports_both_ways, keystone_is_down, idle_failed_only_disk, idle_failed_image_disk, idle_hung_only_disk, haproxy_before_survivor,
               links_keep_blinking, unheard_follower, deaf_witness, own_api_port_both_ways, own_ports_both_ways,
               good_host_maintained, haproxy_data_port, haproxy_consensus_port, virtual_ip_dropped, *PROBE_STORIES,
               strict_copies)
    case = next(case for case in (*FAULTS, *HIDDEN_FAULTS, *SECOND_FAULTS, *EVENTS, *stories) if case.__name__ == lab.fault)
    if case in FAULTS:
        fault_row(lab, results, case)
    elif case in SECOND_FAULTS:
        second_fault_row(lab, results, case)
    elif case in HIDDEN_FAULTS:
        hidden_fault_row(lab, results, case)
    elif case in EVENTS:
        event_row(lab, results, case)
    else:
        case(lab, results)
    check_transfers(lab, results)


def run_table(rows):
    def in_process(row):
        """The row keeps the limits of a test that runs alone, and marks each cell that was only late. Linux shares the processors
        between sessions first, so rows in one session would starve together beside other work."""
        return subprocess.run(["setpriv", "--pdeathsig", "INT", sys.executable, __file__, *row], env={**os.environ, "TESSERA_BESIDE": ""}, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False, start_new_session=True)

    results = lib.Results("outages")
    print(" " * 44, *(f"{column.__name__:>9}" for column in COLUMNS), "survived")
    with concurrent.futures.ThreadPoolExecutor(ROWS_AT_ONCE) as pool:
        for row, done in zip(rows, pool.map(in_process, rows)):
            cells = "".join(re.findall(r"^(?:cells|survived):(.*)", done.stdout, re.M))
            right = cells and not re.search(r"^(FAIL (?!\(late\))|Traceback|SKIP)", done.stdout, re.M)
            if not results.timely(f"{row[0]:9}{row[1]:24}{row[2]:6}{cells}", done.returncode == 0, right=right):
                print(*(f"     {line}" for line in done.stdout.splitlines() if not line.startswith(("ok", "outages:"))), sep="\n")
    return results.close()


def chosen_rows(words):
    if words[:1] == ["--draw"]:
        seed = lib.seed_from_environment()
        print(f"SEED={seed}")
        return random.Random(seed).sample(ROWS, int(words[1]))
    return [row for row in ROWS if set(words) <= set(row)] if words or lib.LONG else USUAL_ROWS


def main(words):
    rows = chosen_rows(words)
    why = netlab.unavailable() or (any(row[1].endswith(("_disk", "_san")) for row in rows) and loop_disk.FaultyDisk.unavailable())
    if why:
        return lib.skip_all("outages", why)
    if len(rows) != 1:
        return run_table(rows)
    layout, fault, victim = rows[0]
    if fault.endswith(("_disk", "_san")):
        debian.own_mounts()
    return lib.run_test("outages", run_row, Lab, layout=layout, fault=fault, victim=victim)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
