"""Slow disks and long links for the machines of network.py."""
import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence

from lib import bent, netlab
from measure import Failure, lib

from .network import OneLinkCluster, Site
from .system import run

CONNECT = "import socket, sys, time; began = time.monotonic(); socket.create_connection((sys.argv[1], 9292), 30); print(time.monotonic() - began)"


class BentCluster(OneLinkCluster):
    def form(self) -> None:
        library = bent.preloaded(self.dir)
        for member in self.members:
            member.through = ("env", "-C", member.folder, f"LD_PRELOAD={library}")
        super().form()


@contextlib.contextmanager
def slow_syncs(site: Site, sync_ms: int) -> Iterator[None]:
    for name in site.cluster.names():
        bent.bend(site.cluster, name, "sync", sync_ms)
    yield
    for name in site.cluster.names():
        bent.bend(site.cluster, name, "sync", 0)


@contextlib.contextmanager
def far_apart(site: Site, round_trip_ms: int, machines: Sequence[netlab.NetHost]) -> Iterator[None]:
    """For @machines, which include the client, bench_distance takes the place of the bridge. That has this process and the other machines, and gets a port too."""
    ports = [f"p{machine.number}" for machine in machines]
    netlab.run("ip", "link", "add", "name", "near", "up", "type", "veth", "peer", "name", "far")
    netlab.run("ip", "link", "set", "near", netlab.BRIDGE, "peers")
    netlab.run("ip", "link", "set", "far", "up")
    with subprocess.Popen([os.path.join(lib.BIN, "bench_distance"), str(round_trip_ms // 2), "far", *ports], stdin=subprocess.PIPE):
        for port in ports:
            netlab.run("ip", "link", "set", port, "no" + netlab.BRIDGE)
        if float(run(*site.at_client, sys.executable, "-c", CONNECT, site.machines[0].peer_ip)) < 0.9 * round_trip_ms / 1000:
            raise Failure("the frames are not delayed")
        yield
        for port in ports:
            netlab.run("ip", "link", "set", port, netlab.BRIDGE, "peers")
    netlab.run("ip", "link", "del", "near")
