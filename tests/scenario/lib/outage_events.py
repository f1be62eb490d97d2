"""The rows of the outage table (cluster/test_outages.py) for events that must cut no transfer."""
import concurrent.futures
import hashlib
import itertools
import os
import signal
import time

import lib
from lib import bent, haproxy, netlab
from lib.outage_lab import (COLUMNS, WATCH_SECONDS, check_promised, check_status, crash, download, hang, login, longest_waits, promised_wait,
                            start_transfers, table_of, works)

HOUR_S = 3600
STORM_IMAGES, STORM_IMAGE_BYTES = 40, 2 * lib.MIB
STORM_SECONDS = 32  # without the other reads and the overhead; a disk that hangs loses the address sooner


def forward(members, nets, on):
    """The switches pass these hosts' frames on, or drop them while the links stay up."""
    for member, net in itertools.product(members, nets):
        netlab.run("ip", "link", "set", f"{net[0]}{member.number}", "arp", "off")  # or this machine would answer at a port without a bridge
        netlab.run("ip", "link", "set", f"{net[0]}{member.number}", *([netlab.BRIDGE, net] if on else ["no" + netlab.BRIDGE]))


def leader_crashes(lab):
    crash(lab)


def slow_network(lab):
    lab.relay(1, (0.15, 0.15))
    time.sleep(20)
    lab.heal()


def links_blink(lab):
    lab.links(lab.victim, "down")
    time.sleep(3)
    lab.links(lab.victim, "up")


def blink(turn, down_seconds, times, up_seconds=1.5):
    for _ in range(times):
        turn(False)
        time.sleep(down_seconds)
        turn(True)
        time.sleep(up_seconds)


def links_blink_again(lab):
    blink(lambda up: lab.links(lab.victim, "up" if up else "down"), 3, 3)


def blink_while_apart(lab):
    forward(lab.members, ["peers"], False)
    time.sleep(7)
    blink(lambda up: lab.client_port(lab.victim, up), 3, 1)
    time.sleep(4)
    forward(lab.members, ["peers"], True)


def live_migration(lab):
    member = lab.member(lab.victim)
    hang(lab)
    forward([member], ("peers", "clients"), False)
    time.sleep(3)
    forward([member], ("peers", "clients"), True)
    member.process.send_signal(signal.SIGCONT)


def stand_still(disks, seconds):
    for disk in disks:
        disk.hang()
    time.sleep(seconds)
    for disk in disks:
        disk.heal()


def backup_on_san(lab):
    stand_still([lab.shared_disks[lab.victim]], 6)


def paused_san(lab):
    stand_still(lab.shared_disks.values(), 30)


def slow_san(lab):
    for _ in range(30):
        stand_still(lab.shared_disks.values(), 0.8)
        time.sleep(0.15)


def holder_on_busy_san(lab):
    for seconds in (1, 3, 2, 3) * 5:
        stand_still([lab.shared_disks[lab.victim]], seconds)
        time.sleep(0.12)


def hosts_switch_reboots(lab):
    forward(lab.members, ["peers"], False)
    time.sleep(40)
    forward(lab.members, ["peers"], True)


def clients_switch_reboots(lab):
    """The ports get their links back before they forward, so the first announcements are lost."""
    forward(lab.members, ["clients"], False)
    for up, seconds in ((False, 7), (True, 8)):
        for name in lab.names():
            lab.client_port(name, up)
        time.sleep(seconds)
    forward(lab.members, ["clients"], True)


def only_switch_reboots(lab):
    """All links go down, and those of the holder return last."""
    for name in lab.names():
        lab.links(name, "down")
    time.sleep(13)
    for name in lab.names()[1:]:
        lab.links(name, "up")
    time.sleep(2)
    lab.links("host1", "up")


def store_storm_images(lab):
    with lab.client() as client:
        for _ in range(STORM_IMAGES):
            image, data = client.create("first").json()["id"], os.urandom(STORM_IMAGE_BYTES)
            assert client.upload(image, data).status == 204
            lab.storm.append((image, hashlib.sha256(data).hexdigest()))
    lab.settle()
    lab.image_disk.drop_cache()


def busy_image_disk(lab):
    def arrives(image, digest):
        with lib.Client(lab, "virtual") as client:
            return client.download(image, timeout=4 * STORM_SECONDS)[:2] == (200, digest)

    began = time.monotonic()
    lab.image_disk.limit_reads(STORM_IMAGES * STORM_IMAGE_BYTES // STORM_SECONDS)
    with concurrent.futures.ThreadPoolExecutor(STORM_IMAGES) as pool:
        downloads = [pool.submit(arrives, *image) for image in lab.storm]
    lab.image_disk.heal()
    return {"all first downloads arrive": all(not one.exception() and one.result() for one in downloads),
            "they have waited for the disk": time.monotonic() - began > 0.9 * STORM_SECONDS}


def first_name_server_down(lab):
    first = lab.name_servers[0]
    first.down = True
    return {"the hosts ask that server in vain": lib.wait_until(lambda: first.ignored > 0, 60, 0.5)}


def boot_two_hours_ahead(lab):
    lab.kill(*lab.names())
    for name in lab.names():
        bent.bend(lab, name, "clock", 2 * HOUR_S)
    lab.start(*lab.names())
    lib.wait_for(lambda: lab.is_settled() and lab.holder() and works(login, lab), 60, 0.5)
    if lab.holder().name != "host1":
        lab.must("host1", "admin-endpoint", "move", "host1")


def stop_other_host(lab):
    lab.expected_down.add("host2")
    lab.member("host2").process.terminate()
    lab.member("host2").process.wait(60)


def one_corrected_clock(lab):
    bent.bend(lab, "host1", "clock", 0)
    time.sleep(6)
    stop_other_host(lab)


def suspended_clock(lab):
    def status_with(token):
        with lab.client() as client:
            return client.call("GET", "/v2/images", token=token).status

    evening = lab.token("host1")
    hang(lab)
    time.sleep(3)
    bent.bend(lab, "host1", "clock", 10 * HOUR_S)
    lab.member("host1").process.send_signal(signal.SIGCONT)
    expired = lib.wait_until(lambda: status_with(evening) == 401, 20, 0.2)
    lab.tokens.clear()
    return {"a token of the evening has expired": expired}


PREPARATIONS = {busy_image_disk: store_storm_images, one_corrected_clock: boot_two_hours_ahead, suspended_clock: stop_other_host}
HOLD_NOTHING_UP = (first_name_server_down, one_corrected_clock)  # the manual's wait holds for all columns
EVENTS = {  # the row in the manual, and for how many seconds it lasts
    leader_crashes: ("The leader, which does not have the virtual IP, crashes.", 0), links_blink: ("A host's links go down for three seconds.", 3),
    links_blink_again: ("The links of one of two hosts flap three times in a row.", 14),
    blink_while_apart: ("Two hosts have lost each other, and the link with the virtual IP flaps.", 16),
    live_migration: ("A host stalls for three seconds, as in a live migration.", 3),
    slow_network: ("Round trips between the hosts take 0.3 seconds.", 20),
    backup_on_san: ("A backup freezes a host's disk for six seconds.", 6), paused_san: ("The disks of all hosts stall for 30 seconds.", 30),
    slow_san: ("The disks of all hosts are slow.", 30), hosts_switch_reboots: ("The switch between the hosts reboots for 40 seconds.", 40),
    holder_on_busy_san: ("Another program makes syncs take one to three seconds on the host with the virtual IP.", 48),
    clients_switch_reboots: ("The clients' switch reboots for 15 seconds.", 15),
    only_switch_reboots: ("One switch has all links, and reboots for 15 seconds.", 15),
    busy_image_disk: ("Forty first downloads keep the serving host's disk busy for about 40 seconds.", STORM_SECONDS),
    first_name_server_down: ("The hosts are advertised by name, and the first of two name servers is down.", 30),
    one_corrected_clock: ("Two hosts have booted two hours ahead. The one with the virtual IP gets its clock corrected, and the other is stopped.", 6),
    suspended_clock: ("The only voter wakes from a suspension, and its clock jumps by ten hours.", 3)}


def event_row(lab, results, event):
    """An event may return checks of its own, as {what it shows: whether it holds}."""
    row, seconds = EVENTS[event]
    wait = int(table_of("event")[row]["wait"])
    limits = {column: wait if column is download or event in HOLD_NOTHING_UP else None for column in COLUMNS}
    if event in PREPARATIONS:
        PREPARATIONS[event](lab)
    if lab.status("host1")["leader"] != lab.victim:
        lab.must("host1", "leader", "transfer", lab.victim)
    start_transfers(lab, "both")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        happening = pool.submit(event, lab)
        check_promised(results, limits, longest_waits(lab, limits, seconds + WATCH_SECONDS))
        for shown, holds in (happening.result() or {}).items():
            results.check(shown, holds)
    results.check("everything works afterwards", lib.wait_until(lambda: all(works(column, lab) for column in COLUMNS), 30, 0.5))
    check_status(lab, results, dict.fromkeys(("address", "login", "download", "upload"), ["yes"]))
    results.check("the address has stayed", lab.holder() is lab.members[0])
    results.check("nobody was fenced", not os.path.exists(lab.agent + ".log"))


def haproxy_before_survivor(lab, results):
    """New clients come through the shipped HAProxy file."""
    limits = {**dict.fromkeys(COLUMNS), **dict.fromkeys((login, download), promised_wait("downloads", "crashes", "two hosts"))}
    start_transfers(lab, "download" if lab.victim == "host2" else "none")
    lab.proxy = lab.started.enter_context(haproxy.Proxy(lab, lab.dir))
    lib.wait_for(lambda: all(works(column, lab) for column in COLUMNS), 30, 0.5)
    crash(lab)
    check_promised(results, limits, longest_waits(lab, limits))
    results.check("the next login works at the first try", works(login, lab))
