"""The results of clients.py: as tables, as panels of the chart, and beside their aims."""
from collections.abc import Iterator, Sequence

import measure
from bounds import Bound, at_least, at_most
from measure import MIB

from . import chart
from .clients import CACHE, COMMAND, CURL, FILES, PIPE, SENDERS, UNPACK, ClientLink
from .stores import Previous, Tessera
from .tables import Figures, markdown

TRANSFERS = ("download", "upload")
CHART_NAMES = {CURL: "Tessera", COMMAND: "Tessera's command", CACHE: "Tessera's cache"}
SLOW_MBIT, FAST_MBIT = 100, 1000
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

    def table(self) -> str:
        best = self.fastest_peer()
        rows = [[self.title, "MB/s", "lowest and highest", "compared with the fastest other store",
                 "bytes on the link for each byte", "use of the link", "use of the cores"]]
        for who in filter(self.middle, (CURL, *SENDERS, *self.peers())):
            rows.append([who, self.rate(who), " to ".join(map(rate_text, self.middle(who)[1:])),
                         f"{self.beside(who, best):.2f}" if best else "", f"{self.median(who, 'bytes'):.2f}",
                         *(f"{100 * self.median(who, key):.0f} %" for key in ("link", "cores"))])
        return markdown(rows)

    def panel(self) -> chart.Panel:
        bars = [chart.Bar(CHART_NAMES.get(who, who), *self.middle(who)) for who in (*CHART_NAMES, *self.peers())]
        return chart.Panel(f"{self.title[0].upper()}{self.title[1:]}, MB/s", bars)


class ClientsReport:
    """It shows what was measured: @links, and the senders over loopback if @figures has them."""

    def __init__(self, figures: Figures, links: Sequence[ClientLink]) -> None:
        self.figures, self.links = figures, links
        self.columns = [Column(link, transfer) for link in links for transfer in TRANSFERS]
        self.uploads = {link.mbit: Column(link, "upload") for link in links}

    def images(self) -> str:
        sizes = " and ".join(f"{link.size / MIB:,.0f} MiB at {link.speed}" for link in self.links)
        return f"Only the client's link is limited. The image is a real qcow2, of {sizes}."

    def with_mark_explained(self, text: str) -> str:
        return f"{text}\n{MARK_MEANS}\n" if MARK in text else text

    def tables(self) -> str:
        return self.with_mark_explained("\n".join(column.table() for column in self.columns))

    def panels(self) -> list[list[chart.Panel]]:
        return [[Column(link, transfer).panel() for transfer in TRANSFERS] for link in self.links]

    def readme(self) -> str:
        rows = [["MB/s", *(column.title for column in self.columns)]]
        rows += [[f"Tessera, by {who}", *(column.rate(who) for column in self.columns)] for who in (CURL, *SENDERS)]
        rows.append(["the fastest other store",
                     *(f"{column.rate(column.fastest_peer())} ({column.fastest_peer()})" for column in self.columns)])
        return (f"{self.with_mark_explained(markdown(rows))}\n{self.images()} "
                "The command and the caches can be faster than the link, because they compress the data.\n")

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
            if best := slow.fastest_peer():
                yield (f"rate at {slow.link.speed}, compared with the fastest other store's ({best})",
                       {who: slow.beside(who, best) for who in SENDERS}, dict.fromkeys(SENDERS, at_least(aim=2)))
        if fast := self.uploads.get(FAST_MBIT):
            yield (f"rate at {fast.link.speed}, compared with a stock client's",
                   {who: fast.beside(who, CURL) for who in SENDERS}, dict.fromkeys((COMMAND, PIPE), at_least(aim=0.9)))
        for file, words in FILES.items():
            if f"{file} by {COMMAND} of {Previous.name}" in self.figures:
                yield (f"rate over loopback for {words}, compared with {Previous.name}",
                       {who: seconds(file, who, Previous) / seconds(file, who, Tessera) for who in SENDERS},
                       {who: at_least(aim=0.8 if who in (PIPE, UNPACK) else 0.95) for who in SENDERS})

    def senders(self) -> str:
        rows = [[what, *(f"{values[who]:.2f}" for who in SENDERS)] for what, values, _ in self.sender_rows()]
        return markdown([["upload by", *SENDERS], *rows])

    def aims(self) -> Iterator[tuple[str, float, Bound]]:
        for what, values, aims in self.sender_rows():
            yield from ((f"{who}: {what}", values[who], aim) for who, aim in aims.items())
