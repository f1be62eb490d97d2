"""One of two hosts with a fence_hook still runs the previous release. The upgraded one must count the turns alike, whether its turn is the
first or the second. Otherwise the two could switch each other off."""
import pathlib
import re
import sys

import lib
from lib import netlab, pair_lab, releases, vip_transfers

LONG_ONLY = True
DUE_SECONDS = {"host1": 12, "host2": 19}  # a turn is fence_timeout_ms and a margin of 5 s
LATEST_SECONDS = 2  # a host that is later than this lets its turn pass


class Lab(pair_lab.Lab):
    def form(self):
        for member in self.members:
            member.programs = releases.release()
        super().form()


def upgrade(lab, member):
    lib.wait_for(lab.whole, 60)
    member.process.terminate()
    member.process.wait(120)
    member.programs = lib.BIN
    member.start()


def link_breaks(lab):
    lab.cut("host1", "host2")


def first_host_hangs(lab):
    lib.pause(lab.member("host1").process.pid)


def check_fencing(lab, results, fault, survivor, victim):
    lib.wait_for(lambda: lab.whole() and lab.works(), 120, 0.5)
    for member in lab.members:
        lab.write(f".{member.name}", str(member.process.pid))
    lab.write(".log", "")
    fault(lab)
    lab.member(victim).process.wait(60)
    silence = int(re.findall(r"silent for (\d+) s: fence_hook", vip_transfers.log_of(lab.member(survivor)))[-1])
    due = DUE_SECONDS[survivor]
    results.timely(f"{survivor} fences after {due} s", due <= silence <= due + LATEST_SECONDS, f"{silence} s", right=silence >= due)
    results.check("it takes over with all images", lab.seconds_until_it_works())
    results.equal("only the other host was switched off", pathlib.Path(lab.agent + ".log").read_text(encoding="ascii").split(), [victim])
    lab.heal()
    lab.start(victim)
    results.check("that one returns", lab.whole())


def story_with(upgraded):
    def story(lab, results):
        upgrade(lab, lab.member(upgraded))
        check_fencing(lab, results, link_breaks, "host1", "host2")
        check_fencing(lab, results, first_host_hangs, "host2", "host1")
    return story


if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("mixed_fencing", why) if why else
             max(lib.run_test(f"mixed_fencing, {name} is upgraded", story_with(name), Lab, hosts=2) for name in DUE_SECONDS))
