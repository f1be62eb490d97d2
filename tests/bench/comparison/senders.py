"""Uploads by Tessera's own senders, the command and a cache, which compress where the link is slow."""
import contextlib
import os
import time
from collections.abc import Callable, Iterator, Sequence

import bounds
import lib
import measure
from lib import caches

from .images import Images
from .network import OneLinkCluster, Site, place, traffic
from .stores import Peer, Place, Previous, Store, Tessera, enter_own_network
from .system import curl, once_started, share_priority
from .tables import Figures, keep

COMMAND, CACHE = SENDERS = ("`tessera image upload`", "a cache")
Send = Callable[[str], object]


def by_curl(store: Store, client: Place) -> Send:
    return lambda path: curl("-T", path, *store.new_image("qcow2"), through=client.enter)


@contextlib.contextmanager
def sending(sender: str, store: Tessera, client: Place = Place("127.0.0.1")) -> Iterator[Send]:
    """The sender has the same release as the hosts."""
    share_priority(store.pids())
    if sender == COMMAND:
        yield lambda path: store.upload_in_pieces(path, client.enter, "qcow2")
        return
    with caches.Cache(store.cluster, "cache", client.enter, client.address, programs=store.bin) as cache:
        token = f"X-Auth-Token: {store.cluster.token('host1')}"
        once_started(lambda: curl("--cacert", store.ca, "-H", token, cache.url + "/v2/images", through=client.enter))
        yield lambda path: curl("-T", path, *store.new_image("qcow2", cache.url), through=client.enter)


def seconds_of(send: Send, path: str) -> float:
    began = time.monotonic()
    send(path)
    return time.monotonic() - began


Row = tuple[str, list[float], bounds.Bound]  # it has a figure for each sender


class Senders:
    """Each sender has new hosts, because a second upload would find its data stored already."""

    def __init__(self, figures: Figures, disk: Images, mbit: float, peers: Sequence[type[Peer]]) -> None:
        self.figures, self.qcow2, self.mbit, self.peers = figures, disk.qcow2, mbit, peers
        self.size = os.path.getsize(disk.qcow2)
        self.files = {"the qcow2": disk.qcow2, "a vendor's compressed qcow2": disk.compressed}

    def over_loopback(self, previous_first: bool) -> None:
        enter_own_network()
        for sender in SENDERS:
            for build in (Previous, Tessera) if previous_first else (Tessera, Previous):
                with contextlib.ExitStack() as stack:
                    store = build(stack, lib.Cluster(hosts=3))
                    send = stack.enter_context(sending(sender, store))
                    for file, path in self.files.items():
                        store.cluster.settle()
                        keep(self.figures, f"{file} by {sender} of {build.name}", seconds=seconds_of(send, path))

    def upload(self, site: Site, name: str, send: Send) -> None:
        with site.shaped([site.client]):
            before = traffic(site.client)[1]
            rate = self.size / 1e6 / seconds_of(send, self.qcow2)
            keep(self.figures, f"slow link {name}", rate=rate, bytes=(traffic(site.client)[1] - before) / self.size)

    def over_a_slow_link(self) -> None:
        """The hosts' own links have no limit."""
        for sender in SENDERS:
            with contextlib.ExitStack() as stack:
                site = Site(stack, self.mbit, OneLinkCluster())
                with sending(sender, site.tessera, place(site.client)) as send:
                    self.upload(site, sender, send)
                if sender == SENDERS[-1]:
                    self.peers_over_the_link(site)

    def peers_over_the_link(self, site: Site) -> None:
        site.cluster.kill(*site.cluster.names())
        places = [place(site.add_machine()) for _ in range(3)]
        for peer in self.peers:
            with contextlib.ExitStack() as stack:
                self.upload(site, peer.name, by_curl(peer(stack, places), place(site.client)))

    def median(self, name: str, key: str) -> float:
        return float(measure.middle(self.figures[name], key)[0])

    def slow_link_rows(self) -> Iterator[Row]:
        sent, rates = ([self.median(f"slow link {sender}", key) for sender in SENDERS] for key in ("bytes", "rate"))
        yield f"bytes sent at {self.mbit:g} Mbit/s, for each byte of the qcow2", sent, bounds.at_most(aim=0.45)
        yield "the rate of that upload, MB/s", rates, bounds.SHOWN
        if self.peers:
            best, name = max((self.median(f"slow link {peer.name}", "rate"), peer.name) for peer in self.peers)
            yield f"that rate, compared with the fastest other store's ({name})", [rate / best for rate in rates], bounds.at_least(aim=2)

    def loopback_rows(self) -> Iterator[Row]:
        for file in self.files:
            yield (f"time over loopback for {file}, compared with {Previous.name}",
                   [self.median(f"{file} by {sender} of {Tessera.name}", "seconds") / self.median(f"{file} by {sender} of {Previous.name}", "seconds")
                    for sender in SENDERS], bounds.at_most(aim=1.05))

    def table(self, rounds: int) -> str:
        rows = [["", *SENDERS, "aim"], ["---"] * 4]
        for what, values, bound in (*self.slow_link_rows(), *self.loopback_rows()):
            worse = max(values) if bound.side == "at most" else min(values)
            rows.append([what, *(f"{value:.2f}" for value in values), bound.cells(worse)[-1]])
        return self.with_conditions(rows, rounds)

    def table_for_operators(self, rounds: int) -> str:
        """Without the aims, and without the comparison with an earlier release."""
        rows = [[what, *(f"{value:.2f}" for value in values)] for what, values, _ in self.slow_link_rows()]
        return self.with_conditions([["", *SENDERS], ["---"] * 3, *rows], rounds)

    def with_conditions(self, rows: list[list[str]], rounds: int) -> str:
        return "\n".join([f"The qcow2 has {self.size / measure.MIB:,.0f} MiB, and the figures are medians of {rounds} round{'s' * (rounds > 1)}.",
                          f"Three hosts and the sender run Tessera {measure.version()}, and share {measure.machine()}.", "", *("| " + " | ".join(row) + " |" for row in rows), ""])
