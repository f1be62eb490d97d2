"""A real image, as a cloud moves it: with TLS, over loopback and over fast links."""
import contextlib
import os
from collections.abc import Sequence

import lib
from measure import MIB, Failure, say

from .images import Images
from .network import OneLinkCluster, Site, place
from .stores import Glance, Nginx, OneHost, Peer, Place, Previous, Store, Tessera, enter_own_network
from .system import curl, evict
from .tables import Figures, keep
from .timing import timed


def put(path: str, image: list[str], client: Sequence[str] = ()) -> int:
    curl("-T", path, *image, through=client)
    return os.path.getsize(path)


def get(store: Store, size: int, image: list[str], client: Sequence[str] = ()) -> int:
    received = int(curl("-w", "%{size_download}", *image, through=client))
    if received != size:
        raise Failure(f"{store.name} sent {received} of {size} bytes")
    return received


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

    def transfers(self, way: str, store: Store, client: Sequence[str] = ()) -> None:
        self.versions[store.name] = store.version()
        profile = self.profile if store.name == Tessera.name else None
        if isinstance(store, Nginx):
            image = store.serve(self.qcow2)
        else:
            image = store.new_image("qcow2")
            timed(self.figures, f"{way} upload", store, lambda: put(self.qcow2, image, client), store.settle, profile)
            keep(self.figures, f"space {store.name}", mib=store.space() / MIB)
        evict(store.dir)
        timed(self.figures, f"{way} download", store, lambda: get(store, self.size, image, client), profile=profile)

    def peer_transfers(self, way: str, peer: type[Peer], places: Sequence[Place] = (Place(),) * 3, client: Sequence[str] = ()) -> None:
        """MinIO now and then refuses its first upload, which must not cost the rounds that are done."""
        for is_last in (False, True):
            try:
                with contextlib.ExitStack() as stack:
                    self.transfers(way, peer(stack, places), client)
                return
            except Failure as failure:
                if is_last:
                    raise
                say(f"     {peer.name} has failed, and gets new hosts: {failure}")

    def over_loopback(self) -> None:
        if self.peers:
            enter_own_network()
        with contextlib.ExitStack() as stack:
            self.transfers("loopback", Tessera(stack, lib.Cluster(hosts=3)))
        for peer in self.peers:
            self.peer_transfers("loopback", peer)
        for single in (OneHost, Glance) if self.peers else (OneHost,):
            with contextlib.ExitStack() as stack:
                self.transfers("loopback", single(stack))

    def over_links(self, mbit: float) -> None:
        with contextlib.ExitStack() as outer:
            site = Site(outer, mbit, OneLinkCluster())
            places = [place(site.add_machine()) for _ in range(3)]
            with site.shaped():
                self.transfers("link", site.tessera, site.at_client)
                site.cluster.kill(*site.cluster.names())  # idle hosts take a little CPU time too
                for peer in self.peers:
                    self.peer_transfers("link", peer, places, site.at_client)
