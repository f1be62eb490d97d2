"""The results for a real image: as a table, as a chart, and in the pages that show them."""
import pathlib
import re

import lib
import measure
from measure import MIB, Failure

from . import chart
from .real import Real
from .stores import Glance, OneHost

CHART = "docs/images/performance.svg"
README_STORES = {"Tessera": "Tessera", "Garage": "Garage without TLS", "MinIO": "MinIO", OneHost.name: OneHost.name,
                 "Glance": "Glance on one host without TLS"}


def page_with(path: pathlib.Path, options: str, block: str) -> str:
    """The page's text, with @block in the place that is marked for these options of the benchmark."""
    parts = re.split(rf"(?<=<!-- tests/bench/peers {options} writes the following\. -->\n).*?(?=<!-- end -->)", path.read_text(encoding="utf-8"), flags=re.S)
    if len(parts) != 2:
        raise Failure(f"the comments around the figures are missing in {path}")
    return block.join(parts)


class Report:
    def __init__(self, real: Real, mbit: float, rounds: int) -> None:
        self.real, self.rounds = real, rounds
        speed = f"{mbit / 1000:g} Gbit/s" if mbit >= 1000 else f"{mbit:g} Mbit/s"
        self.ways = {"link": f"at {speed}", "loopback": "over loopback"}
        self.image = f"qcow2 of {real.size / MIB:,.0f} MiB"

    def bars(self, figure: str, key: str) -> list[chart.Bar]:
        """One for each store that has this figure."""
        found = {name: measure.middle(self.real.figures.get(f"{figure} {name}", []), key) for name in self.real.versions}
        return [chart.Bar(name, *values) for name, values in found.items() if values]

    def conditions(self) -> list[str]:
        return [f"The image is a {self.image}, and downloads read it from disk. Glance and nginx have one host, and the others three unless noted.",
                "Clients use TLS, except with Garage and Glance. Glance has its file store. It and Tessera on one host run only over loopback.",
                f"The figures are medians of {self.rounds} round{'s' * (self.rounds > 1)}, with the lowest and the highest result.",
                f"All hosts and the client share {measure.machine()}."]

    def table(self) -> str:
        def line(what: str, figure: str, key: str, digits: int) -> list[str]:
            cells = {bar.name: f"{bar.median:,.{digits}f} ({bar.low:,.{digits}f} to {bar.high:,.{digits}f})" for bar in self.bars(figure, key)}
            return [what, *(cells.get(name, "") for name in self.real.versions)]
        rows = [["", *(f"{name} {version}" for name, version in self.real.versions.items())], ["---"] * (len(self.real.versions) + 1)]
        rows += [line(f"{transfer} {words}, MB/s", f"{way} {transfer}", "rate", 0)
                 for transfer in ("download", "upload") for way, words in self.ways.items()]
        if uploads := self.beside_glance():
            rows.append(["upload over loopback, compared with Glance's rate", *(f"{uploads[name]:.2f}" if name in uploads else "" for name in self.real.versions)])
        rows += [line(f"CPU time of the hosts for each {transfer} over loopback, s/GiB", f"loopback {transfer}", "cpu", 1)
                 for transfer in ("download", "upload")]
        rows.append(line("disk space on all hosts together, MiB", "space", "mib", 0))
        return "\n".join([*self.conditions(), "", *("| " + " | ".join(row) + " |" for row in rows), "", self.cores(), ""])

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
        return chart.draw([[chart.Panel(f"{transfer.capitalize()} {words}, MB/s", self.bars(f"{way} {transfer}", "rate"))
                            for transfer in ("download", "upload")] for way, words in reversed(self.ways.items())], self.conditions())

    def readme(self) -> str:
        """Every store fills the link with a download, so only loopback tells them apart."""
        def beside_others(figure: str) -> str:
            ours, *others = (bar for bar in self.bars(figure, "rate") if bar.name in README_STORES)
            return f"{ours.median:,.0f} MB/s (" + ", ".join(f"{README_STORES[bar.name]} {bar.median:,.0f}" for bar in others) + ")"
        return (f"![Downloads and uploads of a real image, beside Garage, MinIO, Glance and nginx]({CHART})\n\n"
                f"* **Downloads:** where the processors are the limit, a real image is downloaded at {beside_others('loopback download')}.\n"
                f"* **Uploads:** it is uploaded at {beside_others('loopback upload')}. Tessera syncs its replicas, and computes the Image API's digests.\n"
                f"* **Disk space:** three replicas of that {self.image} take {self.bars('space', 'mib')[0].median:,.0f} MiB.\n")

    def publish(self, root: str = lib.ROOT) -> None:
        pages = {pathlib.Path(root, "README.md"): self.readme(),
                 pathlib.Path(root, "docs", "performance.md"): self.table()}
        texts = {path: page_with(path, "--publish", block) for path, block in pages.items()}
        pathlib.Path(root, CHART).write_text(self.svg(), encoding="utf-8")
        for path, text in texts.items():
            path.write_text(text, encoding="utf-8")
