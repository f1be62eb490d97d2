"""How busy other programs keep the machine, for tests that hold the hosts to times: each step of a host waits for these, too."""
import contextlib
import os
import re
import time

MUCH = 0.5  # of the time, something waits for a processor


def stalled():
    """Seconds since the machine started in which something waited for a processor (proc(5), pressure); 0: this kernel does not count."""
    with contextlib.suppress(FileNotFoundError), open("/proc/pressure/cpu", encoding="ascii") as f:
        return int(re.search(r"some .*total=(\d+)", f.read()).group(1)) / 1e6
    return 0


class Busy:
    """From now on. Begin it, and ask it, while the test itself makes no load."""

    def __init__(self):
        self.began, self.before = time.monotonic(), stalled()

    def share(self):
        return (stalled() - self.before) / (time.monotonic() - self.began)

    def allowed(self, limit):
        """(seconds, why they are more than the limit): only a busy machine has more. What runs beside this test comes and goes."""
        if os.environ.get("TESSERA_BESIDE"):
            return 2 * limit + 1, f"; allowed {2 * limit + 1:g} s, as other tests ran beside this one"
        share = self.share()
        return (limit, "") if share < MUCH else (2 * limit + 1, f"; allowed {2 * limit + 1:g} s, as the machine was busy {share:.0%} of the time")


def allowed(limit):
    """The same for a moment from now on."""
    busy = Busy()
    if not os.environ.get("TESSERA_BESIDE"):
        time.sleep(1)
    return busy.allowed(limit)


def in_time(began, limit):
    """(whether the time since @began keeps the limit, the figures), for a step that mostly needs processors."""
    took, (seconds, why) = time.monotonic() - began, allowed(limit)
    return took < seconds, f"{took:.1f} s{why}"


def prefer_hosts(cluster):
    """Raises the priority of the running hosts' control threads. A test calls this when it requires that no election happens.

    Hosts rightly elect when such a thread waits for half a second. One that blocks or spins by itself still causes an election.
    Without the right to raise a priority, nothing changes."""
    for host in cluster.hosts():
        if host["name"] not in cluster.expected_down:
            with contextlib.suppress(PermissionError):
                os.setpriority(os.PRIO_PROCESS, host["pid"], -20)  # Linux sets it for one thread, and the control thread is the first
