"""A real image, as a cloud moves it: with TLS, and here over loopback."""
import contextlib
import os
from collections.abc import Sequence

import lib
from measure import MIB

from .images import Images
from .stores import Glance, Nginx, OneHost, Peer, Place, Previous, Store, Tessera, enter_own_network, with_new_hosts
from .system import evict
from .tables import Figures, keep
from .timing import get, put, timed


def beside_previous(figures: Figures, disk: Images, previous_first: bool) -> None:
    """This build and the previous release take turns in each case."""
    def transfers(case: str, store: Store, path: str) -> None:
        image = store.new_image("qcow2")
        timed(figures, f"{case} upload", store, lambda: put(path, image), store.settle)
        evict(store.dir)
        timed(figures, f"{case} download", store, lambda: get(store, os.path.getsize(path), image))

    for case, hosts, path in (("qcow2", 3, disk.qcow2), ("compressed", 3, disk.compressed), ("two hosts", 2, disk.qcow2)):
        for build in (Previous, Tessera) if previous_first else (Tessera, Previous):
            with contextlib.ExitStack() as stack:
                transfers(case, build(stack, lib.Cluster(hosts=hosts)), path)


class Real:
    """Each round has new hosts, because a second upload would find its data stored already."""

    def __init__(self, figures: Figures, qcow2: str, peers: Sequence[type[Peer]], profile: str | None) -> None:
        self.figures, self.qcow2, self.peers, self.profile = figures, qcow2, peers, profile
        self.size = os.path.getsize(qcow2)
        self.versions: dict[str, str] = {}

    def transfers(self, store: Store) -> None:
        self.versions[store.name] = store.version()
        profile = self.profile if store.name == Tessera.name else None
        if isinstance(store, Nginx):
            image = store.serve(self.qcow2)
        else:
            image = store.new_image("qcow2")
            timed(self.figures, "loopback upload", store, lambda: put(self.qcow2, image), store.settle, profile)
            keep(self.figures, f"space {store.name}", mib=store.space() / MIB)
        evict(store.dir)
        timed(self.figures, "loopback download", store, lambda: get(store, self.size, image), profile=profile)

    def over_loopback(self) -> None:
        if self.peers:
            enter_own_network()
        with contextlib.ExitStack() as stack:
            self.transfers(Tessera(stack, lib.Cluster(hosts=3)))
        for peer in self.peers:
            with_new_hosts(peer, (Place(),) * 3, self.transfers)
        for single in (OneHost, Glance) if self.peers else (OneHost,):
            with contextlib.ExitStack() as stack:
                self.transfers(single(stack))
