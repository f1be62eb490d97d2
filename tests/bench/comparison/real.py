"""A real image, as a cloud moves it: with TLS, over loopback and over fast links."""
import contextlib
import os
from collections.abc import Sequence

import lib
from measure import MIB, Failure

from .network import OneLinkCluster, Site, place
from .stores import Nginx, Peer, Store, Tessera, enter_own_network
from .system import curl, disk_bytes, evict
from .tables import Figures, keep
from .timing import timed


class Real:
    """Each round has new hosts, because a second upload would find its data stored already."""

    def __init__(self, figures: Figures, qcow2: str, peers: Sequence[type[Peer]], profile: str | None) -> None:
        self.figures, self.qcow2, self.peers, self.profile = figures, qcow2, peers, profile
        self.size = os.path.getsize(qcow2)
        self.versions: dict[str, str] = {}

    def transfers(self, way: str, store: Store, client: Sequence[str] = ()) -> None:
        def put() -> int:
            curl("-T", self.qcow2, *image, through=client)
            return self.size

        def get() -> int:
            received = int(curl("-w", "%{size_download}", *image, through=client))
            if received != self.size:
                raise Failure(f"{store.name} sent {received} of {self.size} bytes")
            return received
        self.versions[store.name] = store.version()
        profile = self.profile if isinstance(store, Tessera) else None
        if isinstance(store, Nginx):
            image = store.serve(self.qcow2)
        else:
            image = store.new_image("qcow2")
            timed(self.figures, f"{way} upload", store, put, store.settle, profile)
            keep(self.figures, f"space {store.name}", mib=sum(disk_bytes(store.data_dir(host)) for host in range(3)) / MIB)
        evict(store.dir)
        timed(self.figures, f"{way} download", store, get, profile=profile)

    def over_loopback(self) -> None:
        if self.peers:
            enter_own_network()
        with contextlib.ExitStack() as stack:
            self.transfers("loopback", Tessera(stack, lib.Cluster(hosts=3)))
        for peer in self.peers:
            with contextlib.ExitStack() as stack:
                self.transfers("loopback", peer(stack))

    def over_links(self, mbit: float) -> None:
        with contextlib.ExitStack() as outer:
            site = Site(outer, mbit, OneLinkCluster())
            places = [place(site.add_machine()) for _ in range(3)]
            with site.shaped():
                self.transfers("link", site.tessera, site.at_client)
                site.cluster.kill(*site.cluster.names())  # idle hosts take a little CPU time too
                for peer in self.peers:
                    with contextlib.ExitStack() as stack:
                        self.transfers("link", peer(stack, places), site.at_client)
