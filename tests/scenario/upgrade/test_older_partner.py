"""Two hosts with fencing and a virtual IP, of which one runs 2.0.0 although it is too old for that. Neither switches the other off, and
a leader of this release keeps the address away from it. releases.older says which program plays 2.0.0."""
import os
import pathlib
import sys

import lib
from lib import blame, netlab, pair_lab, releases, remedy

LONG_ONLY = True
BOTH_TURNS_SECONDS = 25  # the second host would fence after 19


class Lab(pair_lab.Lab):
    def form(self):
        self.older = releases.older(self.dir)
        for member in self.members:
            member.programs = self.older
        super().form()
        self.wire_switches()
        lib.wait_for(lambda: self.whole() and self.works(), 120, 0.5)

    def wire_switches(self):
        for member in self.members:
            self.write(f".{member.name}", str(member.process.pid) if member.process.poll() is None else "")

    def shut_down(self, *names):
        for member in map(self.member, names):
            member.process.terminate()
            member.process.wait(120)
            self.wire_switches()

    def boot(self, name, programs):
        self.member(name).programs = programs
        self.member(name).start()
        self.wire_switches()

    def lead(self, name):
        lib.wait_for(lambda: self.leader([name]) == name or self.run_tessera(name, "leader", "transfer", name).returncode == 0, 60, 0.5)


def check_nobody_is_fenced(lab, results, when):
    log = pathlib.Path(lab.agent + ".log")
    lib.wait_at_most(log.exists, BOTH_TURNS_SECONDS, 0.5)
    results.equal(f"{when}: nobody is switched off", log.read_text(encoding="ascii").split() if log.exists() else [], [])
    results.check("and clients get all images at the virtual IP", lab.seconds_until_it_works())


def check_beside(lab, results, new, old):
    lab.boot(old, lab.older)
    results.check(f"{old} returns with the older release", lab.whole())
    check_nobody_is_fenced(lab, results, "after its return")
    lab.lead(new)
    results.check("the status names it", lib.wait_until(lambda: "HOST_TOO_OLD" in blame.codes_of(lab.status(new)), 30, 0.5))
    results.check("the upgraded host has the virtual IP", lib.wait_until(lambda: lab.holder() is lab.member(new), 60, 0.5))
    done = lab.run_tessera(new, "admin-endpoint", "move", old)
    results.check("and does not give it to the older one", done.returncode != 0 and lab.holder() is lab.member(new), done.stderr.strip())
    lab.shut_down(new)
    check_nobody_is_fenced(lab, results, "while the upgraded host is stopped")
    lab.boot(new, lib.BIN)
    results.check("that host starts again beside the older one", lab.whole())
    lab.shut_down(old)
    lab.boot(old, lib.BIN)
    results.check("the upgrade ends the warning", lab.whole() and lib.wait_until(lambda: "HOST_TOO_OLD" not in blame.codes_of(lab.status(new)), 30, 0.5))
    check_nobody_is_fenced(lab, results, "after the upgrade")


def holder_goes_back(lab, results):
    lab.shut_down(*lab.names())
    for name in lab.names():
        lab.boot(name, lib.BIN)
    lib.wait_for(lambda: lab.whole() and lab.works(), 120, 0.5)
    old = lab.holder().name
    lab.shut_down(old)
    check_beside(lab, results, next(name for name in lab.names() if name != old), old)


def only_voter_is_upgraded(lab, results):
    """The host that stops last keeps the only vote."""
    lab.shut_down("host1", "host2")
    lab.boot("host2", lib.BIN)
    lib.wait_for(lab.works, 120, 0.5)
    check_beside(lab, results, "host2", "host1")


def only_voter_is_forgotten(lab, results):
    lab.shut_down("host1", "host2")
    lab.boot("host1", lib.BIN)
    check_beside(lab, results, "host1", "host2")


def first_start_is_refused(lab, results):
    lab.shut_down("host2")
    member = lab.member("host2")
    done = remedy.run("nsenter", "-t", member.holder.pid, "-n", os.path.join(lib.BIN, "tesserad"), "--config", os.path.join(member.folder, "tesserad.conf"))
    results.equal("this release exits with 76 beside the running partner", done.returncode, 76)
    check_nobody_is_fenced(lab, results, "meanwhile")
    lab.boot("host2", lab.older)
    results.check("the old release starts again", lab.whole() and lab.works())


STORIES = (holder_goes_back, only_voter_is_upgraded, only_voter_is_forgotten, first_start_is_refused)

if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("older_partner", why) if why else
             max(lib.run_test(story.__name__, story, Lab, hosts=2) for story in STORIES if story.__name__ in sys.argv[1:] or not sys.argv[1:]))
