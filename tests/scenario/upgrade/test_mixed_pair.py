"""Two hosts with a virtual IP, of which one still runs 0.5.0. The new one must not rely on what the old one does not know: the survivor's
record, the ranks of borrowers, and the probes. After the upgrade of the second host, all three work."""
import pathlib
import sys
import time

import lib
from lib import blame, netlab, pair_lab, releases
from lib.vip_watch import IP4, Watch

LONG_ONLY = True
OLD, NEW = "host1", "host2"
LAST_RESORT_SECONDS = 25  # a host borrows the address after 15


class Lab(pair_lab.Lab):
    def form(self):
        self.images, self.settings = [], {"virtual_ip": f"{IP4}/24"}
        for member in self.members:
            member.programs = releases.release("0.5.0")
        netlab.NetCluster.form(self)

    def restart(self, name, programs=lib.BIN):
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
    results.equal("the old host is not blamed for sending no probes", {"LINK_FAILS", "API_UNREACHABLE", "DISK_ERRORS"} & set(blame.codes_of(lab.status(NEW))), set())
    lab.member(OLD).inside("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", "9293", "-m", "length", "--length", "1200:", "-j", "DROP")
    results.check("the new host finds that large packets do not reach the old one",
                  lib.wait_until(lambda: "LINK_FAILS" in blame.codes_of(lab.status(NEW)), 60, 0.5))
    lab.heal()
    results.check("its answers end the warning", lib.wait_until(lambda: "LINK_FAILS" not in blame.codes_of(lab.status(NEW)), 90, 0.5))


def old_host_borrows(lab, results):
    lab.come_together(NEW)
    lab.crash_and_await_survivor(NEW, OLD)
    results.check("the old survivor serves at the borrowed address", lab.reads())
    lab.start(NEW)
    lab.come_together(NEW)
    results.check("it has given the address back", not Watch.has(lab.member(OLD))[0])


def new_host_survives(lab, results):
    lab.come_together(OLD)
    lab.crash_and_await_survivor(OLD, NEW)
    results.check("the new survivor serves at the borrowed address", lab.reads())
    results.check("it stores no record, because the old host's takeover would not wait for that to lapse", not lab.has_record(NEW))
    lab.restart(NEW)
    results.check("after a restart it does not borrow as the last resort, because the old host could not demand the address back",
                  not lib.wait_until(lambda: Watch.has(lab.member(NEW))[0], LAST_RESORT_SECONDS, 0.5))
    results.equal("and says that clients get nothing", set(lab.answers(NEW).values()), {"no"})
    lab.start(OLD)


def both_upgraded(lab, results):
    lab.come_together(NEW)
    lab.restart(OLD)
    lab.come_together(OLD)
    lab.settle()
    lab.crash_and_await_survivor(OLD, NEW)
    results.check("the survivor stores its record", lab.has_record(NEW))
    lab.restart(NEW)
    results.check("and serves again after a restart", lib.wait_until(lambda: lab.logs_in() and lab.reads(), 60, 0.5))
    lab.start(OLD)
    lab.come_together(OLD)
    lab.kill(OLD, NEW)
    lab.start(NEW)
    results.check("a host that returns alone borrows the address as the last resort", lib.wait_until(lambda: Watch.has(lab.member(NEW))[0], 60, 0.5))
    lab.start(OLD)


def story(lab, results):
    lab.come_together(OLD)
    lab.restart(NEW)
    for part in (probes, old_host_borrows, new_host_survives, both_upgraded):
        results.note(part.__name__)
        part(lab, results)


if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("mixed_pair", why) if why else lib.run_test("mixed_pair", story, Lab, hosts=2))
