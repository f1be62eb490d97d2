"""The half of the comparison with real hosts, for what the simulator lacks: each release's own HAProxy file, Keystone, and crowds.

A site takes over the network of its process, and lib.BIN is fixed at the start. So each run is a process of its own:

    TESSERA_BIN=PROGRAMS python3 -m lib.comparison_sites CELL HAPROXY_FILE"""
import concurrent.futures
import contextlib
import functools
import json
import math
import os
import signal
import subprocess
import sys
import threading
import time

import lib
from lib import busy_site
from lib.busy_site import PATIENCE
from lib.comparison import LATE, Cell, Harm, VoidRun
from lib.comparison_clients import Clients, look_for_losses, works

RECOVERY_S = 6  # a host that returns becomes the leader, and passes two of HAProxy's checks
BEGINS, RESULT = "the trouble begins", "harms: "  # what a run prints


# ---- the states from which a trouble begins ----

def stop(site, name):
    site.expected_down.add(name)
    site.member(name).process.terminate()
    site.member(name).process.wait(330)


def await_changes(site, name):
    def takes_changes():
        with lib.Client(site, name) as client:
            return client.call("GET", "/health/write", token=False, timeout=5).status == 200
    lib.wait_for(takes_changes, 90, 0.2)


def one_host_down(site):
    """One of two hosts must stop in order, or the other one would accept no changes."""
    if site.count == 2:
        stop(site, "host2")
    else:
        site.kill("host2")


def one_host_superseded(site):
    """host1 has taken an upload alone and died, and host2 has taken over. Now host1 is back."""
    def is_superseded():
        return any(warning.get("reason") == "superseded" for warning in (site.status("host1") or {})["warnings"])
    stop(site, "host2")
    await_changes(site, "host1")
    with lib.Client(site, "host1") as client:
        busy_site.upload(client, lib.Body(3, 1000))
    site.kill("host1")
    site.start("host2")
    lib.wait_for(lambda: site.tessera("host2", "cluster", "takeover", "--accept-loss", "--yes", timeout=90) is not None, 90, 1)
    await_changes(site, "host2")
    site.start("host1")
    lib.wait_for(is_superseded, 60, 0.5)


def one_slow_answer(site):
    """Keystone needs 4.6 s for one token of each host. That is within the time limit of every release."""
    def ask(member):
        with lib.Client(site, member.name, lib.new_id()) as client:
            client.call("GET", "/v2/images", timeout=PATIENCE)
    with keystone_needs(site, 4.6), concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(ask, image_hosts(site)))


def image_hosts(site):
    return [member for member in site.members if member.name not in (*site.witnesses, *site.expected_down)]


# ---- the troubles ----

def stall(site, _, cell):
    process = site.member(cell.victim).process
    process.send_signal(signal.SIGSTOP)
    time.sleep(cell.length)
    process.send_signal(signal.SIGCONT)


def stalls(site, clients, cell):
    for _ in range(int(60 / cell.period)):
        stall(site, clients, cell)
        time.sleep(cell.period - cell.length)


def crash(site, _, cell):
    site.kill(cell.victim)
    time.sleep(cell.length)
    site.start(cell.victim)


def restart(site, clients, cell):
    """The host waits for its long transfers, which end after five seconds."""
    threading.Timer(5, clients.hurry.set).start()
    stop(site, cell.victim)
    time.sleep(cell.length - 5)
    site.start(cell.victim)


def client_link(site, _, cell):
    site.client_port(cell.victim, False)
    time.sleep(cell.length)
    site.client_port(cell.victim, True)


@contextlib.contextmanager
def keystone_needs(site, seconds):
    site.keystone.validate = lambda _: time.sleep(seconds)
    yield
    site.keystone.validate = None


def slow_keystone(site, clients, cell):
    with keystone_needs(site, cell.length):
        clients.arrive()
        time.sleep(15)


def crowd(_, clients, cell):
    clients.rush(lambda: cell.length)


def large_crowd(site, clients, cell):
    crowd(site, clients, cell)


def paused_keystone(_, clients, cell):
    """A crowd arrives while Keystone answers nothing, and then Keystone is quick again."""
    ends = functools.cache(lambda: time.monotonic() + cell.length)
    clients.rush(lambda: max(0, ends() - time.monotonic()))


def hanging_tokens(_, clients, cell):
    clients.arrive_beside_hanging_tokens(40, cell.length)


def competing_uploads(_, clients, __):
    """They fill the disks shortly before their ends."""
    clients.compete(120, heads=(100, 88))


SMALL_DISK_MIB = 264  # a host leaves 64 of them free
CROWDS = {"crowd": 100, "large_crowd": 200, "paused_keystone": 100}


# ---- the cells ----

# A trouble of a host has a length in seconds. One of Keystone has the time that Keystone needs for a token.
STALL, CRASH, RESTART, SHORT_CUT, LONG_CUT = (stall, 10), (crash, 5), (restart, 7), (client_link, 13), (client_link, 24)
OF_HOSTS = (STALL, CRASH, RESTART, SHORT_CUT, LONG_CUT)
SLOW, QUICK_CROWD, CROWD = (slow_keystone, 6), (crowd, 0.2), (crowd, 1)
OF_KEYSTONE = (SLOW, QUICK_CROWD, CROWD, (paused_keystone, 8), (large_crowd, 3))
HANGING, COMPETING = (hanging_tokens, 30), (competing_uploads, 0)  # the first lasts so long, and the second has no length
SITES = {  # the slowest come first
    "two/haproxy/superseded": (*OF_HOSTS, SLOW, CROWD),
    "three/virtual/slow_answer": OF_KEYSTONE,
    "two/virtual/superseded": (STALL, CRASH),
    "three/virtual/healthy": ((stalls, 2), *OF_KEYSTONE, HANGING),
    "three/haproxy/healthy": (*OF_HOSTS, (large_crowd, 3)),
    "two/haproxy/healthy": OF_HOSTS,
    "three/haproxy/down": (STALL, CRASH, SHORT_CUT, CROWD),
    "two/haproxy/down": (STALL, RESTART, QUICK_CROWD),
    "two/haproxy/slow_answer": (QUICK_CROWD,),
    "witness/haproxy/healthy": (STALL, CRASH),
    "fencing/haproxy/healthy": (STALL, SHORT_CUT),
    "three/virtual/small_disks": (COMPETING,),
}
TROUBLES = {trouble.__name__: trouble for troubles in SITES.values() for trouble, _ in troubles}


def cells():
    for site, troubles in SITES.items():
        layout, entry, state = site.split("/")
        for trouble, length in troubles:
            yield Cell(f"site/{site}/{trouble.__name__}/{length * 1000:.0f}", layout, trouble.__name__, "host2" if state == "superseded" else "host1", length,
                       4.5 if trouble is stalls else math.inf, entry, state, long_transfers=(trouble, length) not in (*OF_KEYSTONE, HANGING, COMPETING))


def prepare(site, cell):
    if site.count == 2:
        lib.wait_for(site.whole, 60)
    if cell.layout == "fencing":  # no cell restarts these hosts, so the pids stay theirs
        for member in site.members:
            site.write(f".{member.name}", str(member.process.pid))
    if cell.state == "down":
        one_host_down(site)
    elif cell.state == "superseded":
        one_host_superseded(site)
    elif cell.trouble == "stalls":  # a holder that leads would lose only the lead
        site.must("host1", "leader", "transfer", "host2")
    time.sleep(5)  # HAProxy's checks follow
    lib.wait_for(lambda: works(site), 90, 1)


def note_ended_hosts(site, clients):
    fenced = os.path.exists(site.agent + ".log")
    for host in site.hosts():
        if ended := site.unexpected_end(host):
            clients.note("fencing" if fenced else "end of a host", time.monotonic(), f"{host['name']}: {ended}")


def play(site, cell):
    prepare(site, cell)
    with Clients(site, cell) as clients:
        if cell.state not in ("down", "superseded"):  # those never come to rest
            site.settle()
        if cell.long_transfers:
            clients.begin_long_transfers(len(image_hosts(site)) if cell.entry == "haproxy" and cell.state != "superseded" else 1)
            clients.arrive()
            time.sleep(2)
        quiet_until = time.monotonic() + 16  # the hosts then have forgotten Keystone's quick answers
        clients.gather(CROWDS.get(cell.trouble, 0))
        if cell.state == "slow_answer":
            time.sleep(max(0, quiet_until - time.monotonic()))
            one_slow_answer(site)
        print(BEGINS, flush=True)
        began = time.monotonic()
        TROUBLES[cell.trouble](site, clients, cell)
        recovered = time.monotonic() + RECOVERY_S
        time.sleep(RECOVERY_S + 2 if cell.long_transfers else 0)
    look_for_losses(site, clients)
    note_ended_hosts(site, clients)
    return [Harm(kind, start - began, end - began, LATE + detail if start > recovered else detail) for kind, start, end, detail in clients.harms]


def run(programs, haproxy_file, cell):
    """Returns the harms. A site that cannot be set up gets a second try, because many others are being set up beside it."""
    for _ in range(2):
        done = subprocess.run(["timeout", "-k", "20", "1200", sys.executable, "-m", "lib.comparison_sites", cell.name, haproxy_file], cwd=lib.SCENARIOS,
                              env=os.environ | {"TESSERA_BIN": programs}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors="replace", check=False)
        lines = done.stdout.splitlines()
        for line in lines:
            if line.startswith(RESULT):
                return [Harm(*harm) for harm in json.loads(line.removeprefix(RESULT))]
        if BEGINS in lines:
            break
        print(f"     {cell.name} could not be set up with {programs}: {' '.join(lines[-1:])}", flush=True)
    raise VoidRun("\n".join([f"exit code {done.returncode}", *lines[-8:]]))


def main(name, haproxy_file):
    cell = next(cell for cell in cells() if cell.name == name)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the site is taken down
    with busy_site.Site(cell.layout, cell.entry, haproxy_file, SMALL_DISK_MIB if cell.state == "small_disks" else None) as site:
        try:
            print(RESULT + json.dumps(play(site, cell)), flush=True)
        except BaseException:
            site.keep_logs()
            raise


if __name__ == "__main__":
    main(*sys.argv[1:])
