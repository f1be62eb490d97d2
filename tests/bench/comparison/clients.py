"""Transfers by a stock client, by the command and through a cache.

Each upload has new hosts, because a second one would find its data stored already."""
import contextlib
import functools
import os
import time
from collections.abc import Callable, Iterator, Sequence

import lib
import measure
from lib import caches

from .images import Images, packed
from .network import OneLinkCluster, Site, place, traffic
from .stores import Peer, Place, Previous, Store, Tessera, enter_own_network, with_new_hosts
from .system import curl, evict, once_started, run, share_priority
from .tables import Figures, keep
from .timing import get, put

CURL = "a stock client"
COMMAND, PIPE, UNPACK, CACHE = SENDERS = (
    "the command", "the command from a pipe", "the command with `--unpack`", "a stock client through a cache")
FILES = {"qcow2": "the qcow2", "compressed": "a vendor's compressed qcow2"}  # by field of Images
Prepare = Callable[[str], Callable[[], object]]  # does what must not be timed, and returns the upload of that file


@contextlib.contextmanager
def cache_at(client: Place, store: Tessera) -> Iterator[caches.Cache]:
    """It has the same release as the hosts, and answers requests."""
    with caches.Cache(store.cluster, "cache", client.enter, client.address, programs=store.bin) as cache:
        token = f"X-Auth-Token: {store.cluster.token('host1')}"
        once_started(lambda: curl("--cacert", store.ca, "-H", token, cache.url + "/v2/images", through=client.enter))
        yield cache


@contextlib.contextmanager
def sending(sender: str, store: Tessera, client: Place = Place("127.0.0.1")) -> Iterator[Prepare]:
    def upload(source: str, through: Sequence[str], *options: str) -> Callable[[], object]:
        return lambda: store.upload_in_pieces(source, through, "qcow2", options)

    share_priority(store.pids())
    if sender == COMMAND:
        yield lambda path: upload(path, client.enter)
    elif sender == PIPE:
        yield lambda path: upload("-", (*client.enter, "sh", "-c", 'cat "$0" | "$@"', path))
    elif sender == UNPACK:
        yield lambda path: upload(packed(path), client.enter, "--unpack")
    else:
        with cache_at(client, store) as cache:
            yield lambda path: functools.partial(put, path, store.new_image("qcow2", cache.url), client.enter)


def beside_previous_senders(figures: Figures, disk: Images, previous_first: bool) -> None:
    """Over loopback."""
    enter_own_network()
    for sender in SENDERS:
        for build in (Previous, Tessera) if previous_first else (Tessera, Previous):
            with contextlib.ExitStack() as stack:
                store = build(stack, lib.Cluster(hosts=3))
                prepare = stack.enter_context(sending(sender, store))
                for file in FILES:
                    send = prepare(getattr(disk, file))
                    store.cluster.settle()
                    began = time.monotonic()
                    send()
                    keep(figures, f"{file} by {sender} of {build.name}", seconds=time.monotonic() - began)


class ClientLink:
    """The client's link has a limit, and those of the hosts have none."""

    def __init__(self, figures: Figures, mbit: float, qcow2: str, peers: Sequence[type[Peer]]) -> None:
        self.figures, self.mbit, self.qcow2, self.peers = figures, mbit, qcow2, peers
        self.size = os.path.getsize(qcow2)
        self.speed = f"{mbit / 1000:g} Gbit/s" if mbit >= 1000 else f"{mbit:g} Mbit/s"

    def figure(self, transfer: str, who: str) -> str:
        """@who is one of Tessera's clients, or another store."""
        return f"{transfer} at {self.speed}, {who}"

    def timed(self, site: Site, transfer: str, who: str, operation: Callable[[], object]) -> None:
        """Also keeps how busy the link and the machine's cores were, which shows what the limit was."""
        way = ("download", "upload").index(transfer)
        with site.shaped([site.client]):
            carried, idle, began = traffic(site.client)[way], measure.idle_seconds(), time.monotonic()
            operation()
            seconds, idle = time.monotonic() - began, measure.idle_seconds() - idle
            carried = traffic(site.client)[way] - carried
        keep(self.figures, self.figure(transfer, who), rate=self.size / 1e6 / seconds, bytes=carried / self.size,
             link=carried * 8 / (self.mbit * 1e6 * seconds), cores=1 - idle / seconds)

    def download(self, site: Site, store: Store, who: str, operation: Callable[[], object]) -> None:
        evict(store.dir)
        self.timed(site, "download", who, operation)

    def by_curl(self, site: Site, who: str, store: Store) -> list[str]:
        share_priority(store.pids())
        image = store.new_image("qcow2")
        self.timed(site, "upload", who, lambda: put(self.qcow2, image, site.at_client))
        store.settle()
        self.download(site, store, who, lambda: get(store, self.size, image, site.at_client))
        return image

    def own_downloads(self, site: Site, image: list[str]) -> None:
        """The cache does not have the image yet."""
        store, (*options, url) = site.tessera, image
        image_id, copy = url.split("/")[-2], os.path.join(store.dir, "copy")
        self.download(site, store, COMMAND, lambda: store.remote_command(
            "image", "download", image_id, "--file", copy, through=site.at_client))
        run("cmp", self.qcow2, copy)
        with cache_at(place(site.client), store) as cache:
            cached = [*options, f"{cache.url}/v2/images/{image_id}/file"]
            self.download(site, store, CACHE, lambda: get(store, self.size, cached, site.at_client))

    def run(self) -> None:
        for sender in SENDERS:
            with contextlib.ExitStack() as stack:
                site = Site(stack, self.mbit, OneLinkCluster())
                with sending(sender, site.tessera, place(site.client)) as prepare:
                    self.timed(site, "upload", sender, prepare(self.qcow2))
        with contextlib.ExitStack() as stack:
            site = Site(stack, self.mbit, OneLinkCluster())
            self.own_downloads(site, self.by_curl(site, CURL, site.tessera))
            site.cluster.kill(*site.cluster.names())  # idle hosts take a little CPU time too
            places = [place(site.add_machine()) for _ in range(3)]
            for peer in self.peers:
                with_new_hosts(peer, places, functools.partial(self.by_curl, site, peer.name))
