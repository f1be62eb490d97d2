"""Transfers of random data over loopback, where the processors and the disk are the limit."""
import argparse
import concurrent.futures
import contextlib
import functools
import os
import shutil
import time
from collections.abc import Callable, Sequence

from measure import MIB, Failure

from .stores import Store, Tessera
from .system import curl, evict, run, share_priority, temporary_folder, wait, write_random
from .tables import Figures, keep
from .timing import AFTERMATH_SECONDS, timed

SMALL_SIZES = (2 * MIB, 6 * MIB, 12 * MIB) * 8
ALONE_SECONDS = 3


class Loopback:
    """One run of the phases on new hosts."""

    def __init__(self, args: argparse.Namespace, figures: Figures, stack: contextlib.ExitStack,
                 others: Sequence[Callable[[contextlib.ExitStack], Store]]) -> None:
        self.args, self.figures = args, figures
        self.size: int = args.size
        self.total: int = args.size * args.images
        self.folder = stack.enter_context(temporary_folder())
        self.tessera = Tessera(stack)
        self.stores: list[Store] = [self.tessera, *(other(stack) for other in others)]
        self.last_image: dict[Store, list[str]] = {}

    def timed(self, phase: str, store: Store, operation: Callable[[], float], aftermath: Callable[[], None] = lambda: None) -> None:
        timed(self.figures, phase, store, operation, aftermath, self.args.profile if store is self.tessera else None)

    def get(self, store: Store) -> int:
        received = int(curl("-w", "%{size_download}", *self.last_image[store]))
        if received != self.size:
            raise Failure(f"{store.name} sent {received} of {self.size} bytes")
        return received

    def put(self, source: str, image: list[str]) -> int:
        curl("-T", source, *image)
        return self.size

    def upload(self, store: Store, source: str) -> None:
        self.last_image[store] = store.new_image()
        self.timed("upload", store, functools.partial(self.put, source, self.last_image[store]), store.settle)

    def download(self, store: Store) -> None:
        evict(store.dir)
        self.timed("download", store, functools.partial(self.get, store))

    def transfers(self) -> None:
        """The stores take turns, so that a slow minute of the disk affects all of them."""
        source = os.path.join(self.folder, "image.raw")
        for _ in range(self.args.images):
            write_random(source, self.size)
            for store in self.stores:
                self.upload(store, source)
                if "download" in self.args.only:
                    self.download(store)
        os.unlink(source)

    def refill(self, store: Store) -> None:
        """The clock starts when data arrives, because the stores notice the loss after different delays."""
        def rest() -> float:
            missing = self.total - store.held(2)
            if missing < self.total / 4:
                raise Failure(f"the refill of {store.name} was too short to measure: use a larger --size")
            wait(f"the refill of {store.name}", lambda: store.held(2) >= self.total)
            return missing
        evict(store.dir)
        store.empty_last_host()
        wait(f"the refill of {store.name} to begin", lambda: store.held(2) >= MIB, 0.02)
        self.timed("refill", store, rest)

    def copy(self) -> None:
        source, target = self.tessera.data_dir(1), os.path.join(self.folder, "copy")
        evict(source)
        began = time.monotonic()
        run("cp", "-r", "--reflink=never", source, target)
        run("sync", "-f", target)
        keep(self.figures, "copy", rate=self.total / 1e6 / (time.monotonic() - began))
        shutil.rmtree(target)

    def move(self, phase: str, operation: Callable[[], None]) -> None:
        def moved() -> int:
            operation()
            if not (images := self.tessera.images_on_newest()):
                raise Failure(f"the {phase} has moved nothing: use more --images")
            return images * self.size
        self.tessera.add_host()
        evict(self.tessera.dir)
        self.timed(phase, self.tessera, moved)

    def download_rate(self, goes_on: Callable[[], bool]) -> float:
        began = time.monotonic()
        received = self.get(self.tessera)
        while goes_on():
            received += self.get(self.tessera)
        return received / 1e6 / (time.monotonic() - began)

    def beside(self) -> None:
        """One client downloads a popular image again and again: before, during and after a drain."""
        def alone() -> float:
            end = time.monotonic() + ALONE_SECONDS
            return self.download_rate(lambda: time.monotonic() < end)
        drained = self.tessera.newest
        self.tessera.add_host()
        evict(self.tessera.dir)
        self.get(self.tessera)
        share_priority(self.tessera.pids())
        before = alone()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            began, drain = time.monotonic(), pool.submit(self.tessera.drain, drained)
            during = self.download_rate(lambda: not drain.done())
            drain.result()
        keep(self.figures, "drain beside downloads", rate=self.total / 1e6 / (time.monotonic() - began))
        keep(self.figures, "downloads beside a drain", rate=during)
        time.sleep(AFTERMATH_SECONDS)
        keep(self.figures, "downloads alone", rate=(before + alone()) / 2)

    def pieces(self) -> None:
        """Both ways send new data, so that the hosts have none of it."""
        tessera, source = self.tessera, os.path.join(self.folder, "image.raw")

        def in_pieces() -> int:
            tessera.upload_in_pieces(source)
            return self.size
        for _ in range(self.args.images):
            write_random(source, self.size)
            image = tessera.new_image(url=tessera.cluster.host("host1")["api_url"])
            self.timed("put over TLS", tessera, functools.partial(self.put, source, image), tessera.settle)
            write_random(source, self.size)
            self.timed("pieces", tessera, in_pieces, tessera.settle)
        os.unlink(source)

    def small(self) -> None:
        """One upload after the other, each on idle hosts."""
        source, seconds = os.path.join(self.folder, "small.raw"), 0.0
        for size in SMALL_SIZES:
            seconds += float(curl("-w", "%{time_total}", "-T", write_random(source, size), *self.tessera.new_image()))
            time.sleep(0.1)
        keep(self.figures, "small Tessera", rate=sum(SMALL_SIZES) / 1e6 / seconds)

    def run_random(self) -> None:
        only = self.args.only
        self.transfers()
        if only & {"refill", "drain", "rebalance"}:
            self.copy()
            for store in reversed(self.stores):  # Tessera is last, next to what is compared with its refill
                self.refill(store)
        if "scrub" in only:
            self.tessera.settle()
            self.timed("scrub", self.tessera, functools.partial(self.tessera.scrub, self.total))
        if "drain" in only:
            self.move("drain", functools.partial(self.tessera.drain, self.tessera.newest))
        if "beside" in only:
            self.beside()
        if "rebalance" in only:
            self.move("rebalance", self.tessera.rebalance)
        if "small" in only:
            self.small()
        if "pieces" in only:
            self.pieces()
