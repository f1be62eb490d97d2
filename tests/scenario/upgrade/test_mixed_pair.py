"""Two hosts with a virtual IP, of which one still runs the previous release. They probe each other, and each serves after the other's crash."""
import pathlib
import sys
import time

import lib
from lib import blame, netlab, pair_lab, releases
from lib.vip_watch import IP4, Watch

LONG_ONLY = True
OLD, NEW = "host1", "host2"


class Lab(pair_lab.Lab):
    def form(self):
        self.images, self.settings = [], {"virtual_ip": f"{IP4}/24"}
        for member in self.members:
            member.programs = releases.release()
        netlab.NetCluster.form(self)

    def restart(self, name, programs):
        member = self.member(name)
        member.process.terminate()
        member.process.wait()
        member.programs = programs
        self.start(name)

    def move_address(self, holder):
        try:
            self.must(NEW, "admin-endpoint", "move", holder)
        except lib.ClusterFailure as failure:  # just after a repair, the call may take a connection that the fault has stalled
            if "the leader did not answer: try again" not in str(failure):
                raise
            if self.holder() is not self.member(holder):
                self.must(NEW, "admin-endpoint", "move", holder)

    def come_together(self, holder):
        lib.wait_for(lambda: self.whole() and self.works(), 90, 0.5)
        if self.holder() is not self.member(holder):
            self.move_address(holder)
        lib.wait_for(lambda: self.holder() is self.member(holder) and self.works(), 60, 0.5)

    def answers(self, name):
        return {action: one["answer"] for action, one in self.status(name)["service"].items()}

    def logs_in(self):
        return self.authenticate("virtual", timeout=5)

    def has_record(self, name):
        record = pathlib.Path(self.host(name)["data_dir"], "raft", "survivor")
        return record.exists() and record.stat().st_size > 0

    def crash_and_await_survivor(self, name, survivor):
        self.kill(name)
        lib.wait_for(lambda: self.status(survivor)["stale_seconds"] > 10 and self.logs_in(), 60, 0.5)


def probes(lab, results):
    lab.come_together(NEW)
    time.sleep(20)  # longer than any success of a client counts
    for name in (OLD, NEW):
        results.equal(f"{name} of an idle pair says yes four times", set(lab.answers(name).values()), {"yes"})
    results.equal("the old host is not blamed", {"LINK_FAILS", "API_UNREACHABLE", "DISK_ERRORS"} & set(blame.codes_of(lab.status(NEW))), set())
    lab.member(OLD).inside("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", "9293", "-m", "length", "--length", "1200:", "-j", "DROP")
    results.check("the new host finds that large packets do not reach the old one",
                  lib.wait_until(lambda: "LINK_FAILS" in blame.codes_of(lab.status(NEW)), 60, 0.5))
    lab.heal()
    results.check("its answers end the warning", lib.wait_until(lambda: "LINK_FAILS" not in blame.codes_of(lab.status(NEW)), 90, 0.5))


def survives(lab, results, survivor, victim):
    lab.come_together(victim)
    lab.settle()
    lab.crash_and_await_survivor(victim, survivor)
    results.check(f"{survivor} serves at the borrowed address", lab.reads())
    results.check("it stores its record", lab.has_record(survivor))
    lab.restart(survivor, lab.member(survivor).programs)
    results.check("and serves again after a restart", lib.wait_until(lambda: lab.logs_in() and lab.reads(), 60, 0.5))
    lab.start(victim)
    lab.come_together(victim)
    results.check("it has given the address back", not Watch.has(lab.member(survivor))[0])


def story(lab, results):
    lab.come_together(OLD)
    lab.restart(NEW, lib.BIN)
    probes(lab, results)
    survives(lab, results, OLD, NEW)
    survives(lab, results, NEW, OLD)


if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("mixed_pair", why) if why else lib.run_test("mixed_pair", story, Lab, hosts=2))
