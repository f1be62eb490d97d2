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


def boot(host, times):
    for _ in range(times - 1):
        boot(host, 1)
        host.stop()
    if not host.start().ready():
        raise lib.ClusterFailure(f"{host.name} is not the only voter")


def cold_rollback(site, prepare=lambda host: host.upload(1), **settings):
    """(good host, host that is rolled back to a time when it was the only voter, image that it lacks). Both are stopped."""
    good, back = site.cluster(2, **settings)
    in_step(good, back)
    prepare(good)
    good.stop()
    back.stop()
    snapshot(back)
    back.start(), good.start(), in_step(good, back)
    new = good.upload(2)
    good.stop(), back.stop()
    return good, roll_back(back), new
