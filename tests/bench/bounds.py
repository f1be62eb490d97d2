"""What a figure of a benchmark is held against.

An aim is what we would like to reach. It is printed, and never fails a run. A limit catches a regression, so missing it is a fault.
To hold on any machine, it is a ratio within one run or a budget that the manual states, with a margin for the noise of the measurement."""
from collections.abc import Iterable
from typing import NamedTuple

TITLES = ("limit", "aim")


class Bound(NamedTuple):
    """Without a limit and an aim, the figure is only shown."""
    side: str = "at most"
    limit: float | None = None
    aim: float | None = None

    def within(self, value: float, mark: float | None) -> bool:
        return mark is None or (value <= mark if self.side == "at most" else value >= mark)

    def holds(self, value: float) -> bool:
        return self.within(value, self.limit)

    def cells(self, value: float) -> list[str]:
        """For the columns of TITLES."""
        return ["" if mark is None else f"{self.side} {mark:g}: {good if self.within(value, mark) else bad}"
                for mark, good, bad in ((self.limit, "kept", "FAILED"), (self.aim, "reached", "not reached"))]


SHOWN = Bound()


def at_most(*, limit: float | None = None, aim: float | None = None) -> Bound:
    return Bound("at most", limit, aim)


def at_least(*, limit: float | None = None, aim: float | None = None) -> Bound:
    return Bound("at least", limit, aim)


def report(rows: Iterable[tuple[str, float, Bound]]) -> bool:
    """Prints (what, figure, bound) as a table in Markdown. True if every limit is kept."""
    rows = list(rows)
    for cells in (["what", "figure", *TITLES], ["---"] * 4, *([what, f"{value:.2f}", *bound.cells(value)] for what, value, bound in rows)):
        print("| " + " | ".join(cells) + " |", flush=True)
    return all(bound.holds(value) for _, value, bound in rows)
