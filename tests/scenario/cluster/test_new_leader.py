"""A command that waits for the leader goes on with the next one, and a leader that stalls meanwhile does not blame the others."""
import concurrent.futures
import os
import re
import signal
import time

import lib
from lib import machines

ATTEMPTS = 4
STALL_S = 5


def refusals(host):
    return len(re.findall(r" method=DELETE .* status=503 ", host.log()))


def remove_during(site, results, lose_leadership):
    """The leader removes a host that has just died only when that host's last report has grown old, which takes seconds.

    Nothing shows when the leader has the request. So this goes on with further hosts until the access log says that a request was refused.
    """
    one, two, three = site.cluster(3)
    for _ in range(ATTEMPTS):
        gone = site.machine().start()
        gone.join(one)
        one.settle()
        lib.wait_for(lambda: one.status().get("leader") == one.name or one.command("leader", "transfer", one.name)[0] == 0, 60, 0.3)
        gone.kill()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            command = pool.submit(three.command, "host", "remove", gone.name)
            time.sleep(0.5)
            lose_leadership(one, two)
            code, said = command.result()
        results.check("the command succeeds although the leader has changed", code == 0, said)
        results.check("and the host is removed", lib.wait_until(lambda name=gone.name: name not in three.hosts(), 10, 0.1))
        if code != 0 or refusals(three):
            break
    results.check("the old leader had the request, and refused it", refusals(three))


def handover(site, results):
    remove_during(site, results, lambda leader, successor: leader.must("leader", "transfer", successor.name))


def stall(host):
    lib.pause(host.process.pid)
    time.sleep(STALL_S)
    os.kill(host.process.pid, signal.SIGCONT)


def stalled_leader(site, results):
    remove_during(site, results, lambda leader, _: stall(leader))


def running_partner(site, results):
    """Both hosts stall, and the leader wakes first. The request waits in its roll call the first time, and for a report the second time."""
    hosts = site.cluster(2, election_ms="8s", suspect_ms="4500ms")  # the leader stays the leader, and a busy partner has time to report
    for waited_s in (0.4, 1.3):
        hosts[0].settle()
        leader = site.named(lib.wait_until(lambda: hosts[0].status().get("leader"), 60, 0.1))
        partner = hosts[hosts[0] is leader]
        lib.pause(partner.process.pid)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            command = pool.submit(leader.command, "host", "remove", partner.name)
            time.sleep(waited_s)
            stall(leader)
            time.sleep(0.2)
            os.kill(partner.process.pid, signal.SIGCONT)
            code, said = command.result()
        results.check(f"a leader that stalls after {waited_s} s does not remove a running host", code != 0 and " is up" in said, said)


if __name__ == "__main__":
    raise SystemExit(machines.run("new_leader", handover, stalled_leader, running_partner))
