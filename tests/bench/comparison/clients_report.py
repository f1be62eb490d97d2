"""The results of clients.py: as tables, and beside their aims."""
from collections.abc import Callable, Iterator, Sequence

import measure
from bounds import Bound, at_least, at_most
from measure import MIB

from .clients import CACHE, COMMAND, CURL, FILES, PIPE, SENDERS, UNPACK, ClientLink
from .stores import Previous, Tessera
from .tables import Figures, markdown

TRANSFERS = ("download", "upload")
SLOW_MBIT, MIDDLE_MBIT, FAST_MBIT = SPEEDS_MBIT = 100, 300, 1000
CORES_BUSY, LINK_FULL = 0.7, 0.9  # shares of the time; the start and the end of a transfer use neither fully
MARK, MARK_MEANS = "†", "† The shared cores were the limit here, and not the link."


def rate_text(rate: float) -> str:
    return f"{rate:.{1 if rate < 50 else 0}f}"


class Column:
    """One direction at one speed."""

    def __init__(self, link: ClientLink, transfer: str) -> None:
        self.link, self.transfer, self.title = link, transfer, f"{transfer} at {link.speed}"

    def middle(self, who: str, key: str = "rate") -> tuple[float, float, float] | None:
        return measure.middle(self.link.figures.get(self.link.figure(self.transfer, who), []), key)

    def median(self, who: str, key: str = "rate") -> float:
        return self.middle(who, key)[0]

    def peers(self) -> list[str]:
        return [peer.name for peer in self.link.peers]

    def fastest_peer(self) -> str | None:
        return max(self.peers(), key=self.median, default=None)

    def beside(self, who: str, other: str, key: str = "rate") -> float:
        return self.median(who, key) / self.median(other, key)

    def rate(self, who: str) -> str:
        """Empty if there is no such transfer."""
        if not self.middle(who):
            return ""
        link = self.median(who, "link")
        cores_limit = link < LINK_FULL and self.median(who, "cores") > max(CORES_BUSY, link)
        return rate_text(self.median(who)) + (f" {MARK}" if cores_limit else "")

    def rate_and_range(self, who: str) -> str:
        return f"{self.rate(who)} ({' to '.join(map(rate_text, self.middle(who)[1:]))})" if self.middle(who) else ""

    def bytes_on_link(self, who: str) -> str:
        return f"{self.median(who, 'bytes'):.2f}" if self.middle(who) else ""

    def table(self) -> str:
        best = self.fastest_peer()
        rows = [[self.title, "MB/s", "lowest and highest", "compared with the fastest other store",
                 "bytes on the link for each byte", "use of the link", "use of the cores"]]
        for who in filter(self.middle, (CURL, *SENDERS, *self.peers())):
            rows.append([who, self.rate(who), " to ".join(map(rate_text, self.middle(who)[1:])),
                         f"{self.beside(who, best):.2f}" if best else "", f"{self.median(who, 'bytes'):.2f}",
                         *(f"{100 * self.median(who, key):.0f} %" for key in ("link", "cores"))])
        return markdown(rows)


class ClientsReport:
    """It shows what was measured: @links, and the senders over loopback if @figures has them."""

    def __init__(self, figures: Figures, links: Sequence[ClientLink]) -> None:
        self.figures, self.links = figures, links
        self.columns = [Column(link, transfer) for link in links for transfer in TRANSFERS]
        self.uploads = {link.mbit: Column(link, "upload") for link in links}

    def images(self) -> str:
        speeds: dict[int, list[str]] = {}
        for link in self.links:
            speeds.setdefault(link.size, []).append(link.speed)
        sizes = ", and of ".join(f"{size / MIB:,.0f} MiB at {' and '.join(at)}" for size, at in speeds.items())
        return f"Only the client's link is limited. The image is a real qcow2, of {sizes}."

    def with_mark_explained(self, text: str) -> str:
        return f"{text}\n{MARK_MEANS}\n" if MARK in text else text

    def tables(self) -> str:
        return self.with_mark_explained("\n".join(column.table() for column in self.columns))

    def rows(self, corner: str, cell: Callable[[Column, str], str], names: Sequence[str]) -> list[list[str]]:
        return [[corner, *(column.title for column in self.columns)],
                *([who, *(cell(column, who) for column in self.columns)] for who in names)]

    def rates(self) -> str:
        names = (CURL, *SENDERS, *self.columns[0].peers())
        return self.with_mark_explained(markdown(self.rows("MB/s", Column.rate_and_range, names)))

    def bytes_on_link(self) -> str:
        return markdown(self.rows("bytes on the link for each byte of the qcow2", Column.bytes_on_link, SENDERS))

    def readme(self) -> str:
        head, *ours = self.rows("MB/s", Column.rate, (CURL, COMMAND, PIPE, CACHE))
        others = [f"{column.rate(column.fastest_peer())} ({column.fastest_peer()})" for column in self.columns]
        rows = [head, *([f"Tessera, by {who}", *rates] for who, *rates in ours), ["the fastest other store", *others]]
        return self.with_mark_explained(markdown(rows))

    def sender_rows(self) -> Iterator[tuple[str, dict[str, float], dict[str, Bound]]]:
        """What, and its figure and its aim by sender."""
        def seconds(file: str, sender: str, build: type[Tessera]) -> float:
            return measure.middle(self.figures[f"{file} by {sender} of {build.name}"], "seconds")[0]

        if slow := self.uploads.get(SLOW_MBIT):
            yield (f"bytes sent at {slow.link.speed}, for each byte of the qcow2",
                   {who: slow.median(who, "bytes") for who in SENDERS},
                   dict.fromkeys((COMMAND, CACHE), at_most(aim=0.45)))
            yield ("those bytes, compared with the command's for a file",
                   {who: slow.beside(who, COMMAND, "bytes") for who in SENDERS},
                   dict.fromkeys((PIPE, UNPACK), at_most(aim=1.15)))
        for column in filter(None, (slow, self.uploads.get(MIDDLE_MBIT))):
            if best := column.fastest_peer():
                yield (f"rate at {column.link.speed}, compared with the fastest other store's ({best})",
                       {who: column.beside(who, best) for who in SENDERS},
                       dict.fromkeys(SENDERS if column is slow else (COMMAND, PIPE, CACHE), at_least(aim=2)))
        if fast := self.uploads.get(FAST_MBIT):
            yield (f"rate at {fast.link.speed}, compared with a stock client's",
                   {who: fast.beside(who, CURL) for who in SENDERS}, dict.fromkeys((COMMAND, PIPE), at_least(aim=0.9)))
        for file, words in FILES.items():
            if f"{file} by {COMMAND} of {Previous.name}" in self.figures:
                yield (f"rate over loopback for {words}, compared with {Previous.name}",
                       {who: seconds(file, who, Previous) / seconds(file, who, Tessera) for who in SENDERS},
                       dict.fromkeys(SENDERS, at_least(aim=0.95)))

    def aims(self) -> Iterator[tuple[str, float, Bound]]:
        for what, values, aims in self.sender_rows():
            yield from ((f"{who}: {what}", values[who], aim) for who, aim in aims.items())
