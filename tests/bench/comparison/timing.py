"""A stock client's transfers, and the rate and the CPU time of one operation of a store."""
import os
import time
from collections.abc import Callable, Sequence

import measure
from measure import GIB, Failure

from .stores import Store, Tessera
from .system import curl, share_priority
from .tables import Figures, keep

AFTERMATH_SECONDS = 1.5  # what a store does this long after an operation counts as the operation's CPU time


def put(path: str, image: list[str], client: Sequence[str] = ()) -> int:
    curl("-T", path, *image, through=client)
    return os.path.getsize(path)


def get(store: Store, size: int, image: list[str], client: Sequence[str] = ()) -> int:
    received = int(curl("-w", "%{size_download}", *image, through=client))
    if received != size:
        raise Failure(f"{store.name} sent {received} of {size} bytes")
    return received


def timed(figures: Figures, phase: str, store: Store, operation: Callable[[], float], aftermath: Callable[[], None] = lambda: None,
          profile: str | None = None) -> None:
    """The operation returns how many bytes it has moved. Its aftermath adds to the CPU time, but not to the duration."""
    pids = store.pids()
    share_priority(pids)
    with measure.Profile(profile, phase.replace(" ", "-"), pids):
        first, faults = measure.cpu_seconds(pids[:1]), measure.page_faults(pids)
        cpu, began = measure.cpu_seconds(pids), time.monotonic()
        moved = operation()
        seconds = time.monotonic() - began
        aftermath()
        time.sleep(AFTERMATH_SECONDS)
        cpu = measure.cpu_seconds(pids) - cpu
        first, faults = measure.cpu_seconds(pids[:1]) - first, measure.page_faults(pids) - faults
    keep(figures, f"{phase} {store.name}", rate=moved / 1e6 / seconds, cpu=cpu * GIB / moved, seconds=seconds, faults=faults * GIB / moved,
         **({"others": (cpu - first) / first} if isinstance(store, Tessera) else {}))
