"""Judges whether a candidate is worse than an earlier release under the same trouble (docs/internals/comparison.md).

This module runs nothing itself. comparison_grid.py and comparison_sites.py have the cells and run them, and comparison_intended.py
lists the differences that are intended."""
import collections
import dataclasses
import math
import typing

WORKING_TREE = "the working tree"
RUNS = 3  # a difference must show in each of them
RUNS_IF_SLIGHT = 5  # races decide whether the address moves, and whether a single request fails
MARGIN = 4
VOID_RUNS_MAX = 2
LATE = "after the trouble: "  # begins the detail of a request that came when a real site should have recovered


@dataclasses.dataclass(frozen=True)
class Cell:
    """One trouble in one kind of site. Host 1 has the virtual IP at first. Times are in seconds."""
    name: str
    layout: str
    trouble: str
    victim: str
    length: float
    period: float = math.inf
    entry: str = "virtual"
    state: str = "healthy"
    long_transfers: bool = True


class Harm(typing.NamedTuple):
    """Something that went wrong for clients. Its times count from the beginning of the trouble."""
    kind: str
    began: float
    ended: float
    detail: str


class VoidRun(Exception):
    """The run came to no result."""


@dataclasses.dataclass
class Verdict:
    failure: str = ""
    intended: set[str] = dataclasses.field(default_factory=set)  # the titles of those that were seen


def age(version):
    return (math.inf,) if version == WORKING_TREE else tuple(map(int, version.split(".")))


def count(harms):
    return collections.Counter(harm.kind for harm in harms)


def worse_kinds(new, old):
    """Where both releases do harm, its amount varies with the timing, so only a much larger amount counts."""
    before = count(old)
    return {kind for kind, number in count(new).items() if not before[kind] or number >= 2 * before[kind] + MARGIN}


def differences(cell, new, old, intended):
    """Returns the kinds of harm in which the run @new is worse than @old without a reason, and the titles of the reasons for the others.

    An intended difference accounts for single harms, and the rest is compared as usual. It also takes them from the old run, where they
    would otherwise raise the bar for the rest."""
    worse, titles = worse_kinds(new, old), set()
    for difference in intended:
        explained, explained_before = difference.explains(cell, new), difference.explains(cell, old)
        if worse & set(count(explained)):
            titles.add(difference.title)
        new, old = without(new, explained), without(old, explained_before)
    return worse & worse_kinds(new, old), titles


def without(harms, some):
    return list((collections.Counter(harms) - collections.Counter(some)).elements())


def runs_needed(kinds, pairs):
    """@pairs: the harms of both releases in each run so far."""
    def is_slight(kind):
        return kind == "move" or (kind.startswith("failed") and any(count(new)[kind] < MARGIN for new, _ in pairs))
    return RUNS_IF_SLIGHT if all(map(is_slight, kinds)) else RUNS


def describe(kinds, pairs):
    lines = []
    for kind in sorted(kinds):
        example = next(harm for harm in pairs[0][0] if harm.kind == kind)
        lines.append(f"{kind}: {[count(new)[kind] for new, _ in pairs]}, was {[count(old)[kind] for _, old in pairs]}; "
                     f"first at {example.ended:.1f} s: {example.detail}")
    return "\n".join(lines)


def judge(cell, run, candidate, reference, intended):
    """run(version, number) returns the harms of one run of @cell, or raises VoidRun. Each number stands for other timings.

    The reference runs only after the candidate has done harm. A candidate without a result fails, and so does a cell for which the
    reference keeps giving none."""
    intended = [d for d in intended if any(age(reference) < age(version) <= age(candidate) for version in d.releases)]
    verdict, pairs, kinds, number = Verdict(), [], None, 0
    while kinds is None or len(pairs) < runs_needed(kinds, pairs):
        number += 1
        try:
            new = run(candidate, number)
        except VoidRun as void:
            return Verdict(f"no result from {candidate}: {void}")
        suspected = set(count(new)) if kinds is None else kinds & set(count(new))
        if not suspected:
            return verdict
        try:
            old = run(reference, number)
        except VoidRun as void:
            if number - len(pairs) > VOID_RUNS_MAX:
                return Verdict(f"no result from {reference}: {void}")
            continue
        worse, titles = differences(cell, new, old, intended)
        verdict.intended |= titles
        kinds = suspected & worse
        if not kinds:
            return verdict
        pairs.append((new, old))
    verdict.failure = describe(kinds, pairs)
    return verdict
