"""Machines in network namespaces, each with one link to a switch."""
import contextlib
import pathlib
import shutil
import time
from collections.abc import Callable, Iterator, Sequence

from lib import caches, netlab

from .stores import Place, Tessera

TCP_SHARE = 1448 / 1514  # of an Ethernet frame is data


class OneLinkCluster(netlab.NetCluster):
    """Clients use the hosts' own network."""

    def form(self) -> None:
        for member in self.members:
            member.client_ip = member.peer_ip
        super().form()

    def wipe(self, *names: str) -> None:
        """The hosts lose their image data."""
        self.kill(*names)
        for name in names:
            for folder in pathlib.Path(self.host(name)["data_dir"]).glob("blobs/chunks/*"):
                shutil.rmtree(folder)


def place(machine: netlab.NetHost) -> Place:
    return Place(machine.peer_ip, ("nsenter", "-t", str(machine.holder.pid), "-n"))


def traffic(machine: netlab.NetHost) -> tuple[int, int]:
    """The bytes received and sent, by the kernel's count, so with headers and repetitions."""
    words = pathlib.Path(f"/proc/{machine.holder.pid}/net/dev").read_text("ascii").partition("peers:")[2].split()
    return int(words[0]), int(words[8])


class Site:
    """Tessera's hosts and a client. The process stays in the switch's namespace for good."""

    def __init__(self, stack: contextlib.ExitStack, mbit: float, cluster: OneLinkCluster) -> None:
        self.stack, self.mbit, self.cluster = stack, mbit, cluster
        self.tessera = Tessera(stack, cluster)
        self.machines: list[netlab.NetHost] = list(cluster.members)
        self.client = self.add_machine()
        self.at_client = place(self.client).enter
        cluster.settle()

    def add_machine(self) -> netlab.NetHost:
        self.machines.append(self.stack.enter_context(contextlib.closing(netlab.NetHost(self.cluster, len(self.machines) + 1))))
        return self.machines[-1]

    def cache(self) -> caches.Cache:
        """On the client's machine."""
        return caches.Cache(self.cluster, "cache", self.at_client, self.client.peer_ip)

    @contextlib.contextmanager
    def shaped(self, only: Sequence[netlab.NetHost] = ()) -> Iterator[None]:
        """Limits the links of all machines, or @only of these."""
        bucket = ("root", "tbf", "rate", f"{self.mbit}mbit", "burst", "256kb", "latency")
        for machine in only or self.machines:
            machine.inside("ip", "route", "replace", "10.77.1.0/24", "dev", "peers", "congctl", "cubic")
            machine.inside("tc", "qdisc", "add", "dev", "peers", *bucket, "100ms")
            netlab.run("tc", "qdisc", "add", "dev", f"p{machine.number}", *bucket, "40ms")
        try:
            yield
        finally:  # a store that has failed is measured again on the same link
            for machine in only or self.machines:
                machine.inside("tc", "qdisc", "del", "dev", "peers", "root")
                netlab.run("tc", "qdisc", "del", "dev", f"p{machine.number}", "root")

    def upload(self, size: int, send: Callable[[], object], settle: Callable[[], None]) -> dict[str, float]:
        """Its share of the link's speed, and how often the busiest link has carried it once all copies exist."""
        def counts() -> Sequence[int]:
            return [count for machine in self.machines for count in traffic(machine)]
        with self.shaped():
            before, began = counts(), time.monotonic()
            send()
            seconds = time.monotonic() - began
        settle()
        return {"speed": size * 8 / (self.mbit * 1e6 * TCP_SHARE) / seconds,
                "busiest": max(now - was for was, now in zip(before, counts())) / size}
