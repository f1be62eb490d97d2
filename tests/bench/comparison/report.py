"""The results for a real image: as a table, as a chart, and in the pages that show them."""
import pathlib
import re

import lib
import measure
from measure import MIB, Failure

from . import chart
from .real import Real

BLOCK = re.compile(r"(?<=<!-- tests/bench/peers --publish writes the following\. -->\n).*?(?=<!-- end -->)", re.S)
CHART = "docs/images/performance.svg"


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
        return [f"The image is a {self.image}, and downloads read it from disk. Glance and nginx have one host, and the others three.",
                "Clients use TLS, except with Garage and Glance. Glance has its file store, and runs only over loopback.",
                f"The figures are medians of {self.rounds} round{'s' * (self.rounds > 1)}, with the lowest and the highest result.",
                f"All hosts and the client share {measure.machine()}."]

    def table(self) -> str:
        def line(what: str, figure: str, key: str, digits: int) -> list[str]:
            cells = {bar.name: f"{bar.median:,.{digits}f} ({bar.low:,.{digits}f} to {bar.high:,.{digits}f})" for bar in self.bars(figure, key)}
            return [what, *(cells.get(name, "") for name in self.real.versions)]
        rows = [["", *(f"{name} {version}" for name, version in self.real.versions.items())], ["---"] * (len(self.real.versions) + 1)]
        rows += [line(f"{transfer} {words}, MB/s", f"{way} {transfer}", "rate", 0)
                 for transfer in ("download", "upload") for way, words in self.ways.items()]
        rows += [line(f"CPU time of the hosts for each {transfer} over loopback, s/GiB", f"loopback {transfer}", "cpu", 1)
                 for transfer in ("download", "upload")]
        rows.append(line("disk space on all hosts together, MiB", "space", "mib", 0))
        return "\n".join([*self.conditions(), "", *("| " + " | ".join(row) + " |" for row in rows), ""])

    def svg(self) -> str:
        return chart.draw([[chart.Panel(f"{transfer.capitalize()} {words}, MB/s", self.bars(f"{way} {transfer}", "rate"))
                            for transfer in ("download", "upload")] for way, words in self.ways.items()], self.conditions())

    def readme(self) -> str:
        (download, *_), (upload, *others), (space, *spaces) = (self.bars(*figure) for figure in (
            ("link download", "rate"), ("link upload", "rate"), ("space", "mib")))
        best = max(others, key=lambda bar: bar.median)
        return (f"![Downloads and uploads of a real image, beside Garage, MinIO, Glance and nginx]({CHART})\n\n"
                f"* **Transfers:** {self.ways['link']}, a real image is downloaded at {download.median:,.0f} MB/s and uploaded at {upload.median:,.0f} MB/s. "
                f"{best.name} uploads it at {best.median:,.0f} MB/s.\n"
                f"* **Disk space:** three replicas of that {self.image} take {space.median:,.0f} MiB. "
                + "The others need: " + ", ".join(f"{bar.name} {bar.median:,.0f} MiB" for bar in spaces) + ".\n")

    def publish(self, root: str = lib.ROOT) -> None:
        pages = {pathlib.Path(root, "README.md"): self.readme(),
                 pathlib.Path(root, "docs", "performance.md"): self.table()}
        parts = {path: BLOCK.split(path.read_text(encoding="utf-8")) for path in pages}
        if unmarked := [str(path) for path in pages if len(parts[path]) != 2]:
            raise Failure(f"the comments around the figures are missing in {' and '.join(unmarked)}")
        pathlib.Path(root, CHART).write_text(self.svg(), encoding="utf-8")
        for path, block in pages.items():
            path.write_text(block.join(parts[path]), encoding="utf-8")
