"""An ordinary year of a cluster with steady clients: one event after the other, in an order that a seed chooses. After each, the cluster must be
whole again by itself or by the step that the status names, and clients must have lost nothing. In the end nothing has crept or stayed behind.

usage: tests/scenario/run year -- [LAYOUT...] [SEED...]

It runs each of these layouts with each of these seeds. Without layouts the seeds take turns among all, and without seeds they are 1 to 12. Each
year has a process of its own, and STEPS events (24) of some 15 seconds."""
import concurrent.futures
import itertools
import os
import random
import signal
import subprocess
import sys
import time

import lib
from lib import data_files, debian, netlab
from lib.year_clients import Clients
from lib.year_lab import LAYOUTS, Lab

LONG_ONLY = True
SLOW = True
STEPS = int(os.environ.get("STEPS", "24"))
YEARS_AT_ONCE = int(os.environ.get("TESSERA_JOBS", "3"))

# For how many seconds clients may wait for logins and downloads, and for uploads. None: until the operator has acted.
PLANNED = (3, 7)  # an upload may try twice to reach a host that has just been switched off; no request is refused, and no download is cut
NEW_ADDRESS, FAULT, PAIR_FAULT, POWER_CUT = (5, 5), (10, 20), (10, None), (None, None)
SLACK = 3  # a client notices a success up to one timeout late
OVERLAP_SECONDS, UNTRUTH_SECONDS = 2, 20
GROWTH = {"MiB of memory": 100, "descriptors": 25, "threads": 4, "MiB of disk": 200}


class Year:
    """Each event returns how long clients may wait."""

    def __init__(self, lab, clients):
        self.lab, self.clients, self.source = lab, clients, random.Random(lab.seed)

    def victim(self, among=None):
        """The holder and the leader are hit most."""
        among, choice = among or self.lab.names(), self.source.random()
        any_host = self.source.choice(among)
        special = self.lab.holders() if choice < 0.5 else [self.lab.leader()] if choice < 0.7 else []
        return next((name for name in special if name in among), any_host)

    def pause(self, least, most):
        time.sleep(self.source.uniform(least, most))

    def shuffled(self):
        return self.source.sample(self.lab.names(), len(self.lab.members))

    def fault(self):
        return PAIR_FAULT if len(self.lab.members) == 2 else FAULT

    def troubles(self, seconds=60):
        """Nothing if the cluster is whole in time. The operator only switches on a host that was fenced."""
        def whole():
            for name in self.lab.fenced():
                self.lab.wire_switch(name)
                lib.wait_for(lambda: any((self.lab.status(other) or {})["ready"] for other in self.lab.running()), 90, 0.5)
                self.lab.power_on(name)
            return not self.lab.troubles()
        return [] if lib.wait_until(whole, seconds, 0.5) else self.lab.troubles()

    # ---- planned work ----

    def restart(self):
        name = self.victim()
        self.lab.order("ok-to-stop", name)
        self.lab.stop(name)
        self.lab.start(name)
        return PLANNED

    def reboot_by_the_manual(self):
        name = self.victim()
        self.lab.order("ok-to-stop", name)
        self.lab.order("host", "maintenance", name, "on", "--wait")
        self.lab.shut_down(name)
        self.pause(2, 7)
        self.lab.power_on(name)
        self.lab.order("host", "maintenance", name, "off")
        return PLANNED

    def patch_day(self):
        for name in self.shuffled():
            self.lab.order("ok-to-stop", name, on=name, seconds=60)
            self.lab.shut_down(name)
            self.pause(0.5, 6)
            self.lab.power_on(name)
        return PLANNED

    def maintenance(self):
        name = self.victim()
        self.lab.order("host", "maintenance", name, "on", "--wait")
        self.pause(0, 3)
        self.lab.order("host", "maintenance", name, "off")
        return PLANNED

    def move(self):
        self.lab.order("admin-endpoint", "move", "--wait")
        if self.source.random() < 0.5:
            self.lab.order("leader", "transfer")
        return PLANNED

    def setting(self):
        choices = ["compress_images yes", "compress_images no", "token_life_ms 2h", "repair_mib_per_second 50"]
        choices += ["replicas 2", "replicas 3"] if self.lab.layout == "three" else []
        self.lab.order("config", "set", *self.source.choice(choices).split(), on=self.victim())
        return PLANNED

    def certificate(self):
        self.lab.install_certificate()
        return PLANNED

    def new_address(self):
        lab, old = self.lab, self.lab.virtual_ip
        new = lab.CLIENTS + ("101" if old.endswith("100") else "100")
        lab.order("config", "set", "virtual_ip", f"{new}/{lab.bits}", on=self.victim())
        lab.virtual_ip = new
        lib.wait_for(lambda: not any(lab.has(member, old) for member in lab.members), 10)
        return NEW_ADDRESS

    def grow(self):
        self.lab.add()
        if troubles := self.troubles():
            raise lib.ClusterFailure(f"with a new host: {troubles[:3]}")
        if self.source.random() < 0.5:
            self.lab.order("rebalance", "--yes")
            return
        self.lab.order("config", "set", "repair_mib_per_second", "1")
        self.lab.begin(2, "rebalance", "--yes")
        self.lab.begin(30, "rebalance", "--cancel")  # it may have ended already
        self.lab.order("config", "unset", "repair_mib_per_second")

    def shrink(self):
        """The host with the older release stays."""
        name = self.victim([member.name for member in self.lab.members if member.name not in self.lab.witnesses and member.programs == lib.BIN])
        if self.lab.holders() == [name]:
            self.lab.order("admin-endpoint", "move", "--wait")
        self.lab.order("drain", name, "--yes")
        self.lab.remove(name)

    def resize(self):
        """Three image hosts become four, and three again the next time. Two replace one of them by way of three."""
        grows = len(self.lab.members) == self.lab.count
        if grows:
            self.grow()
        if not grows or self.lab.layout != "three":
            self.shrink()
        return PLANNED

    # ---- faults ----

    def kill(self):
        name = self.victim()
        self.lab.kill(name)
        time.sleep(3)
        self.lab.start(name)
        return self.fault()

    def crash(self):
        name = self.victim()
        self.lab.power_off(name)
        self.pause(3, 12)
        self.lab.power_on(name)
        return self.fault()

    def silence(self, name, seconds, networks=None):
        self.lab.forward(name, False, networks)
        time.sleep(seconds)
        self.lab.forward(name, True, networks)

    def stand_still(self):
        name = self.victim()
        lib.pause(self.lab.member(name).process.pid)
        self.silence(name, self.source.choice([1, 3, 3, 8]))
        self.lab.member(name).process.send_signal(signal.SIGCONT)
        return self.fault()

    def blink(self):
        name, networks = self.victim(), self.source.choice([None, *self.lab.networks])
        self.lab.cable(name, False, networks)
        time.sleep(self.source.choice([0.5, 1.5, 3, 7]))
        self.lab.cable(name, True, networks)
        return self.fault()

    def dead_port(self):
        self.silence(self.victim(), self.source.choice([3, 7, 12]), self.source.choice([None, self.lab.networks[0]]))
        return self.fault()

    def power_cut(self):
        for name in self.shuffled():
            self.lab.power_off(name)
            self.pause(0, 0.3)
        for name in self.shuffled():
            self.pause(1, 6)
            self.lab.power_on(name)
        return POWER_CUT

    def take_over(self, name):
        lib.wait_for(lambda: "run `tessera cluster takeover` here" in str((self.lab.status(name) or {})["warnings"]), 30, 0.3)
        self.pause(2, 6)
        self.lab.order("cluster", "takeover", "--yes", on=name)

    def lose(self, name):
        """Two hosts need a takeover, which the status names unless a hook leads to it."""
        self.lab.power_off(name)
        other = self.lab.running()[0]
        if len(self.lab.members) > 2:
            lib.wait_for(lambda: any(host["name"] == name and host["state"] == "down" for host in self.lab.status(other)["hosts"]), 30, 0.3)
        elif not self.lab.agent:
            self.take_over(other)
        if not self.clients.work(120 if self.lab.agent else 30):
            raise lib.ClusterFailure(f"clients get nothing without {name}")

    def long_outage(self):
        name = self.victim()
        self.lose(name)
        self.pause(1, 4)
        self.lab.power_on(name)
        return self.fault()

    def replace(self):
        name = self.victim()
        self.lose(name)
        self.lab.join(name)
        return self.fault()

    def events(self):
        """Each kind comes once before any comes again."""
        kinds = [self.restart, self.reboot_by_the_manual, self.patch_day, self.maintenance, self.move, self.setting, self.certificate, self.new_address,
                 self.resize, self.resize, self.kill, self.crash, self.stand_still, self.blink, self.blink, self.dead_port, self.dead_port, self.power_cut,
                 self.long_outage, self.replace]
        return [event for _ in range(STEPS // len(kinds) + 1) for event in self.source.sample(kinds, len(kinds))][:STEPS]


def check_harm(clients, results, what, limits, began):
    waits = {action: round(clients.longest_wait(action, began), 1) for action in clients.tries}
    late = [action for action, limit in zip(waits, (limits[0], *limits)) if limit and waits[action] > limit + SLACK]
    results.timely(f"{what}: clients wait no longer than {limits} s", not late, str(waits))
    overlap, (seconds, untruth) = clients.longest_overlap(began), clients.longest_untruth(began)
    wrong, clients.wrong = clients.wrong[:3], []
    if overlap > OVERLAP_SECONDS:
        wrong.append(f"two machines had the address for {overlap:.1f} s")
    if seconds > UNTRUTH_SECONDS:
        wrong.append(f"for {seconds:.0f} s {untruth}, and clients get the opposite")
    if limits == PLANNED:
        wrong += ["a running download was cut"] * any(when > began for when in clients.cuts) + clients.refusals(began)[:2]
    results.equal(f"{what}: nothing else goes wrong for them", wrong, [])


def check_leftovers(lab, clients, results):
    for image in clients.expect(200, "GET", "/v2/images?limit=1000").json()["images"]:
        clients.expect(204, "DELETE", f"/v2/images/{image['id']}")
    lab.settle()
    first = lab.names()[0]
    results.equal("no chunk of a deleted image stays", {name: len(found) for name in lab.names() if (found := data_files.files(lab, name, "chunks"))}, {})
    results.equal("no job stays", [job["id"] for job in lab.must(first, "job", "list") if job["kind"] != "scrub"], [])
    results.equal("no note stays", [note["code"] for note in lab.status(first)["notes"] if note["code"] != "COMPRESSION_OFF"], [])


def run_year(lab, results):
    lib.wait_for(lambda: not lab.troubles() and lab.holders(), 90, 0.5)
    with Clients(lab) as clients:
        year = Year(lab, clients)
        lib.wait_for(clients.work, 30)
        at_first = {kind: max(lab.use(name)[kind] for name in lab.names()) for kind in GROWTH}
        for step, event in enumerate(year.events(), 1):
            began, what = time.monotonic(), f"step {step}, {event.__name__}"
            results.note(f"{what}; the holder is {lab.holders()}, and the leader {lab.leader()}")
            limits = event()
            if not results.equal(f"{what}: the cluster is whole again", year.troubles()[:3], []):
                return
            if not results.check(f"{what}: clients are served", clients.work()):
                return
            clients.check_images()
            check_harm(clients, results, what, limits, began)
            if lab.certificate:
                results.check(f"{what}: the address shows the newest certificate", lib.wait_until(lab.shows_certificate, 10, 0.3))
    check_leftovers(lab, clients, results)
    for name in lab.names():
        results.equal(f"{name} has not grown from {at_first}", {kind: used for kind, used in lab.use(name).items() if used > at_first[kind] + GROWTH[kind]}, {})


def run_years(years):
    def in_process(year):
        return subprocess.run(["setpriv", "--pdeathsig", "INT", sys.executable, __file__, *map(str, year)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, check=False, start_new_session=True)

    results = lib.Results("year")
    with concurrent.futures.ThreadPoolExecutor(YEARS_AT_ONCE) as pool:
        for (layout, seed), done in zip(years, pool.map(in_process, years)):
            lines = done.stdout.splitlines()
            failures = [line for line in lines if line.startswith(("FAIL", "SKIP", "Traceback"))]
            right = done.returncode == 0 or (failures and all(line.startswith("FAIL (late)") for line in failures))
            if not results.timely(f"{LAYOUTS[layout]}, seed {seed}", done.returncode == 0 and not failures, "".join(lines[-1:]), right=right):
                print(*(f"     {line}" for line in lines if not line.startswith("ok")), sep="\n", flush=True)
    return results.close()


def main(words):
    layouts, seeds = [word for word in words if word in LAYOUTS], [int(word) for word in words if word.isdigit()]
    if len(layouts) + len(seeds) != len(words):
        print(f"the layouts are {', '.join(LAYOUTS)}, and seeds are numbers", file=sys.stderr)
        return 2
    if why := netlab.unavailable():
        return lib.skip_all("year", why)
    seeds = seeds or range(1, 13)
    years = list(itertools.product(layouts, seeds)) if layouts else [(list(LAYOUTS)[(seed - 1) % len(LAYOUTS)], seed) for seed in seeds]
    if len(years) > 1:
        return run_years(years)
    debian.own_mounts()
    return lib.run_test("year", run_year, Lab, layout=years[0][0], seed=years[0][1])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
