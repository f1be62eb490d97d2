"""The results for a real image: as a table, as a chart, and in the pages that show them."""
import pathlib
import re

import lib
import measure
from measure import MIB, Failure

from . import chart
from .clients_report import TRANSFERS, ClientsReport
from .real import Real
from .stores import Glance, OneHost
from .tables import markdown

CHART = "docs/images/performance.svg"
README_STORES = {"Tessera": "Tessera", "Garage": "Garage without TLS", "MinIO": "MinIO", OneHost.name: OneHost.name,
                 "Glance": "Glance on one host without TLS"}


def page_with(path: pathlib.Path, blocks: list[str]) -> str:
    """The page's text, with @blocks in the places that are marked for this benchmark."""
    place = r"(?<=<!-- tests/bench/peers --publish writes the following\. -->\n)(?:(?!<!-- end -->).)*"
    parts = re.split(place, path.read_text(encoding="utf-8"), flags=re.S)
    if len(parts) != len(blocks) + 1:
        raise Failure(f"{path} must have {len(blocks)} places for figures, each between two comments")
    return "".join(part + block for part, block in zip(parts, [*blocks, ""]))


def run_conditions(rounds: int) -> list[str]:
    return [f"The figures are medians of {rounds} round{'s' * (rounds > 1)}, and ranges give the lowest and the highest result.",
            f"All hosts and the client share {measure.machine()}."]


class Report:
    def __init__(self, real: Real, clients: ClientsReport, rounds: int) -> None:
        self.real, self.clients, self.rounds = real, clients, rounds
        self.image = f"qcow2 of {real.size / MIB:,.0f} MiB"

    def bars(self, figure: str, key: str) -> list[chart.Bar]:
        """One for each store that has this figure."""
        found = {name: measure.middle(self.real.figures.get(f"{figure} {name}", []), key) for name in self.real.versions}
        return [chart.Bar(name, *values) for name, values in found.items() if values]

    def conditions(self) -> list[str]:
        return [f"Over loopback, the image is a {self.image}. Glance and nginx have one host, and the others three unless noted.",
                "Clients use TLS, except with Garage and Glance. Glance has its file store. Downloads read the image from disk.",
                *run_conditions(self.rounds)]

    def table(self) -> str:
        def line(what: str, figure: str, key: str, digits: int) -> list[str]:
            cells = {bar.name: f"{bar.median:,.{digits}f} ({bar.low:,.{digits}f} to {bar.high:,.{digits}f})" for bar in self.bars(figure, key)}
            return [what, *(cells.get(name, "") for name in self.real.versions)]
        rows = [["", *(f"{name} {version}" for name, version in self.real.versions.items())]]
        rows += [line(f"{transfer} over loopback, MB/s", f"loopback {transfer}", "rate", 0) for transfer in TRANSFERS]
        if uploads := self.beside_glance():
            rows.append(["upload over loopback, compared with Glance's rate", *(f"{uploads[name]:.2f}" if name in uploads else "" for name in self.real.versions)])
        rows += [line(f"CPU time of the hosts for each {transfer} over loopback, s/GiB", f"loopback {transfer}", "cpu", 1)
                 for transfer in TRANSFERS]
        rows.append(line("disk space on all hosts together, MiB", "space", "mib", 0))
        return "\n".join([*self.conditions(), "", markdown(rows), self.cores(), ""])

    def beside_glance(self) -> dict[str, float]:
        """Empty if Glance has not run."""
        rates = {bar.name: bar.median for bar in self.bars("loopback upload", "rate")}
        return {name: rate / rates[Glance.name] for name, rate in rates.items()} if Glance.name in rates else {}

    def cores(self) -> str:
        """How many cores a full link keeps busy, if each byte costs what it has cost here."""
        def needed(transfer: str, gbit: int) -> str:
            return f"{self.bars(f'loopback {transfer}', 'cpu')[0].median * gbit * 1e9 / 8 / (1024 * MIB):.{1 if gbit == 1 else 0}f}"
        return (f"**Computed from these CPU times, not measured:** downloads at 1 Gbit/s need {needed('download', 1)} such cores, and uploads {needed('upload', 1)}, "
                f"on all hosts together. At 10 Gbit/s, they need {needed('download', 10)} and {needed('upload', 10)}.")

    def svg(self) -> str:
        loopback = [chart.Panel(f"{transfer.capitalize()} over loopback, MB/s", self.bars(f"loopback {transfer}", "rate")) for transfer in TRANSFERS]
        return chart.draw([*self.clients.panels(), loopback], [*([self.clients.images()] if self.clients.links else []), *self.conditions()])

    def readme(self) -> str:
        def beside_others(figure: str) -> str:
            ours, *others = (bar for bar in self.bars(figure, "rate") if bar.name in README_STORES)
            return f"{ours.median:,.0f} MB/s (" + ", ".join(f"{README_STORES[bar.name]} {bar.median:,.0f}" for bar in others) + ")"
        return (f"\n{self.clients.readme()}\n"
                f"![Downloads and uploads of a real image, beside Garage, MinIO, Glance and nginx]({CHART})\n\n"
                f"* **Downloads over loopback,** where the shared cores are the limit: a stock client gets {beside_others('loopback download')}.\n"
                f"* **Uploads over loopback:** it sends {beside_others('loopback upload')}. Tessera syncs its replicas, and computes the Image API's digests.\n"
                f"* **Disk space:** three replicas of a {self.image} take {self.bars('space', 'mib')[0].median:,.0f} MiB.\n")

    def publish(self, root: str = lib.ROOT) -> None:
        links = [f"{self.clients.images()} Tessera is {measure.version()}.", *run_conditions(self.rounds), "", self.clients.tables()]
        pages = {pathlib.Path(root, "README.md"): [self.readme()],
                 pathlib.Path(root, "docs", "performance.md"): ["\n".join(links), "\n" + self.clients.senders(), self.table()]}
        texts = {path: page_with(path, blocks) for path, blocks in pages.items()}
        pathlib.Path(root, CHART).write_text(self.svg(), encoding="utf-8")
        for path, text in texts.items():
            path.write_text(text, encoding="utf-8")
