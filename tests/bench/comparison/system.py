"""Commands, files and waiting."""
import contextlib
import os
import pathlib
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence

import lib
from measure import MIB, Failure

LIMIT_SECONDS = 900
START_SECONDS = 120


def run(*words: str, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT_SECONDS, env=env, check=False)
    if done.returncode != 0:
        raise Failure(f"{os.path.basename(words[0])} ended with {done.returncode}: {(done.stderr or done.stdout).strip()[-1000:]}")
    return done.stdout


def wait(what: str, check: Callable[[], object], pause: float = 0.1) -> None:
    if not lib.wait_until(check, LIMIT_SECONDS, pause):
        raise Failure(f"waited {LIMIT_SECONDS} s in vain for {what}")


def once_started(call: Callable[..., str], *words: str) -> str:
    """Repeats a call that fails while its server starts."""
    end = time.monotonic() + START_SECONDS
    while time.monotonic() < end:
        with contextlib.suppress(Failure):
            return call(*words)
        time.sleep(0.3)
    return call(*words)


def curl(*words: str, through: Sequence[str] = ()) -> str:
    return run(*through, "curl", "-q", "-sSf", "--noproxy", "*", "-o", os.devnull, *words)


def share_priority(pids: list[int]) -> None:
    """Linux divides the processors among sessions, and tools/dev-cluster gives each host its own. If the benchmark's session has a
    raised priority, the peers have it too, so these hosts must also get it."""
    own = pathlib.Path("/proc/self/autogroup")
    nice = own.read_text("ascii").rpartition(" ")[2].strip() if own.exists() else ""
    if nice.startswith("-"):
        for pid in pids:
            pathlib.Path(f"/proc/{pid}/autogroup").write_text(nice, "ascii")


def files(folder: str) -> Iterator[str]:
    return (os.path.join(where, name) for where, _, names in os.walk(folder) for name in names)


def write_random(path: str, size: int) -> str:
    with open(path, "wb") as f:
        f.writelines(os.urandom(MIB) for _ in range(size // MIB))
        os.fsync(f.fileno())
    return path


def disk_bytes(folder: str) -> int:
    total = 0
    for path in files(folder):
        with contextlib.suppress(FileNotFoundError):
            total += os.lstat(path).st_blocks * 512
    return total


def evict(folder: str) -> None:
    """Removes the files from the page cache, which keeps what is not synced."""
    run("sync", "-f", folder)
    for path in filter(os.path.isfile, files(folder)):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def temporary_folder() -> tempfile.TemporaryDirectory[str]:
    return tempfile.TemporaryDirectory(prefix="tessera-bench-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
