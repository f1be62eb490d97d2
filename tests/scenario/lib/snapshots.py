"""Takes a host back to a snapshot of its machine."""
import shutil
import signal
import subprocess

import lib
from lib.pairs import in_step


def snapshot(host):
    """As that of a disk: a running host is frozen meanwhile."""
    runs = host.process.poll() is None
    if runs:
        lib.pause(host.process.pid)
    subprocess.run(["cp", "-a", host.data, host.dir / "snapshot"], check=True)
    if runs:
        host.process.send_signal(signal.SIGCONT)


def roll_back(host):
    shutil.rmtree(host.data)
    (host.dir / "snapshot").rename(host.data)
    return host


def clone_of(host):
    """A further machine, which is off, with a copy of the host's disk."""
    snapshot(host)
    clone = host.site.machine(host_name=host.name)
    shutil.rmtree(clone.data)
    (host.dir / "snapshot").rename(clone.data)
    return clone


def boot(host, times, programs=lib.BIN):
    for _ in range(times - 1):
        boot(host, 1, programs)
        host.stop()
    if not host.start(programs).ready():
        raise lib.ClusterFailure(f"{host.name} is not the only voter")


def cold_rollback(site, first=lib.BIN, second=lib.BIN, prepare=lambda host: host.upload(1), **settings):
    """(good host, host that is rolled back to a time when it was the only voter, image that it lacks). Both are stopped."""
    good, back = site.cluster(2, second if first == lib.BIN else first, **settings)
    in_step(good, back)
    prepare(good)
    good.stop()
    if lib.BIN == first == second:
        back.stop()
    else:  # 0.3.0 may give the vote back to a host that has just stopped
        back.kill()
    snapshot(back)
    back.start(second), good.start(first), in_step(good, back)
    new = good.upload(2)
    good.stop(), back.stop()
    return good, roll_back(back), new
