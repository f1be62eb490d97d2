"""The simulator's half of the comparison: a grid of one trouble that repeats for a minute (tests/sim/story_recurring.c)."""
import hashlib
import pathlib
import shutil
import subprocess
import zlib

import lib
from lib import releases
from lib.comparison import Cell, Harm, VoidRun

SIM = pathlib.Path(lib.ROOT, "tests", "sim")
LAYOUTS = ("three", "witness", "two", "hook")
# By trouble: for how many seconds it lasts, and after how many it comes again. They lie on both sides of the hosts' time limits.
OUTAGES = ((1, 4), (2, 4.5), (4, 9), (8, 11), (24, 36))
PACES = {
    "stall": ((1, 2), (1, 4), (2, 3), (2, 4.5), (2.5, 8), (3, 6), (4, 5), (4, 9), (8, 11), (24, 36)),
    "crash": OUTAGES,
    "power_cut": ((4, 9), (24, 36)),
    "stop": ((2, 4.5), (8, 11)),
    "cut_off": ((1, 2), *OUTAGES),
    "client_link": OUTAGES,
    "slow_syncs": ((2, 4.5), (8, 11), (60, 61)),
    "slow_link": ((2, 4.5), (8, 11), (60, 61)),
    "very_slow_link": ((2, 4.5), (8, 11), (60, 61)),
}
# The cluster waits for a holder's long transfers before it moves the address, so these troubles also hit a holder without any.
ALSO_IDLE = ("stall", "crash", "stop", "cut_off")


def roles(layout):
    """(leader, victim). Only a witness is a third kind of victim."""
    pairs = [(leader, victim) for victim in ("host1", "host2") for leader in ("host2", "host1")]
    return pairs + [("host2", "host3")] * (layout == "witness")


def cells():
    for layout in LAYOUTS:
        for leader, victim in roles(layout):
            for trouble, paces in PACES.items():
                for clients in ("busy", "idle") if victim == "host1" and trouble in ALSO_IDLE else ("busy",):
                    for length, period in paces:
                        name = f"recurring/{layout}/{leader}/{trouble}/{victim}/{length * 1000:.0f}/{period * 1000:.0f}/{clients}"
                        yield Cell(name, layout, trouble, victim, length, period, long_transfers=clients == "busy")


def simulator_of(version):
    """Builds the simulator of an earlier release with today's story, in a tree of its own."""
    story = sorted(SIM.glob("story_recurring.[ch]"))
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in story)).hexdigest()
    with releases.locked_tree(f"{releases.RELEASES[version]}-sim") as folder:
        tree = pathlib.Path(folder)
        stamp = tree / "story.sha256"
        if not stamp.exists() or stamp.read_text(encoding="ascii") != digest:
            stamp.unlink(missing_ok=True)
            shutil.rmtree(tree / "tests", ignore_errors=True)
            releases.unpack(releases.RELEASES[version], folder)
            for path in story:
                shutil.copy(path, tree / "tests/sim")
            releases.build(folder, "sim")
            stamp.write_text(digest, encoding="ascii")
    return str(tree / "build/release/bin/sim")


def command(simulator, cell, seed, number):
    """The seed also chooses the speed of the network, so each cell has seeds of its own."""
    return [simulator, "--story", cell.name, "--seed", str(1 + zlib.crc32(f"{cell.name} {seed} {number}".encode()))]


def run(words):
    try:
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", timeout=1800, check=False)
    except subprocess.TimeoutExpired as error:
        raise VoidRun(str(error)) from error
    if done.returncode != 0:
        violations = [line for line in done.stderr.splitlines() if line.startswith("VIOLATION")]
        raise VoidRun(violations[0] if violations else f"exit code {done.returncode}: {done.stderr[-200:]}")
    rows = [line.split("|", 4)[1:] for line in done.stdout.splitlines() if line.startswith("harm|")]
    return [Harm(kind, int(began) / 1000, int(ended) / 1000, detail) for kind, began, ended, detail in rows]
