"""A command that waits for the leader goes on with the next one, and a leader that stalls meanwhile does not blame the others."""
import concurrent.futures
import os
import re
import signal
import time

import lib
from lib import machines

ATTEMPTS = 4
STALL_S = 3  # reports are old after two seconds, and a link that has been silent for five is closed


def refusals(host):
    return len(re.findall(r" method=DELETE .* status=503 ", host.log()))


def removals(site, asked, leader, interrupt):
    """The leader removes a host that has just died only when that host's last report has grown old, which takes seconds.

    Nothing shows when the leader has the request. So this goes on with further hosts until the access log says that a request was refused.
    """
    for _ in range(ATTEMPTS):
        gone = site.machine().start()
        gone.join(leader)
        leader.settle()
        lib.wait_for(lambda: leader.status().get("leader") == leader.name or leader.command("leader", "transfer", leader.name)[0] == 0, 60, 0.3)
        gone.kill()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            command = pool.submit(asked.command, "host", "remove", gone.name)
            time.sleep(0.5)
            interrupt(command)
            code, said = command.result()
        yield gone, code, said
        if code != 0 or refusals(asked):
            return


def remove_during(site, results, lose_leadership):
    one, two, three = site.cluster(3)
    for gone, code, said in removals(site, three, one, lambda _: lose_leadership(one, two)):
        results.check("the command succeeds although the leader has changed", code == 0, said)
        results.check("and the host is removed", lib.wait_until(lambda name=gone.name: name not in three.hosts(), 10, 0.1))
    results.check("the old leader had the request, and refused it", refusals(three))


def handover(site, results):
    remove_during(site, results, lambda leader, successor: leader.must("leader", "transfer", successor.name))


def stall(host, until):
    lib.pause(host.process.pid)
    try:
        until()
    finally:
        os.kill(host.process.pid, signal.SIGCONT)


def stalled_leader(site, results):
    remove_during(site, results, lambda leader, _: stall(leader, lambda: time.sleep(STALL_S)))


def silent_leader(site, results):
    """The leader stalls for longer than the command waits. It may have made the change, so the command does not repeat it."""
    one, _, three = site.cluster(3)
    *_, (gone, code, said) = removals(site, three, one, lambda command: stall(one, command.result))
    results.check("the command says that the result is unknown", code != 0 and "check first whether it was made" in said, said)
    results.check("and the operator can finish the removal",
                  lib.wait_until(lambda: gone.name not in three.hosts() or three.command("host", "remove", gone.name)[0] == 0, 30, 0.5))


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
            stall(leader, lambda: time.sleep(5))
            time.sleep(0.2)
            os.kill(partner.process.pid, signal.SIGCONT)
            code, said = command.result()
        results.check(f"a leader that stalls after {waited_s} s does not remove a running host", code != 0 and " is up" in said, said)


if __name__ == "__main__":
    raise SystemExit(machines.run("new_leader", handover, stalled_leader, silent_leader, running_partner))
