"""The results for a real image: as a table, and in the pages that show them."""
import os
import pathlib
import re

import lib
import measure
from measure import MIB, Failure

from .clients_report import TRANSFERS, ClientsReport
from .real import Real
from .stores import Tessera
from .tables import markdown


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

    def middle(self, figure: str, store: str, key: str) -> tuple[float, float, float] | None:
        return measure.middle(self.real.figures.get(f"{figure} {store}", []), key)

    def table(self) -> str:
        def line(what: str, figure: str, key: str, digits: int) -> list[str]:
            found = (self.middle(figure, name, key) for name in self.real.versions)
            return [what, *("{1:,.{0}f} ({2:,.{0}f} to {3:,.{0}f})".format(digits, *values) if values else "" for values in found)]
        rows = [["", *(name if name.startswith(Tessera.name) else f"{name} {version}" for name, version in self.real.versions.items())]]
        rows += [line(f"{transfer} over loopback, MB/s", f"loopback {transfer}", "rate", 0) for transfer in TRANSFERS]
        rows += [line(f"CPU time of the hosts for each {transfer} over loopback, s/GiB", f"loopback {transfer}", "cpu", 1)
                 for transfer in TRANSFERS]
        rows.append(line("disk space on all hosts together, MiB", "space", "mib", 0))
        return "\n".join([f"The image is a {self.image}. Glance and nginx have one host, and the others three unless noted.",
                          "Clients use TLS, except with Garage and Glance. Glance has its file store. Downloads read the image from disk.",
                          "", markdown(rows), self.cores(), ""])

    def cores(self) -> str:
        """How many cores a full link keeps busy, if each byte costs what it has cost here."""
        def needed(transfer: str, gbit: int) -> str:
            return f"{self.middle(f'loopback {transfer}', Tessera.name, 'cpu')[0] * gbit * 1e9 / 8 / (1024 * MIB):.{1 if gbit == 1 else 0}f}"
        return (f"**Computed from these CPU times, not measured:** downloads at 1 Gbit/s need {needed('download', 1)} such cores, and uploads {needed('upload', 1)}, "
                f"on all hosts together. At 10 Gbit/s, they need {needed('download', 10)} and {needed('upload', 10)}.")

    def readme(self) -> str:
        space = self.middle("space", Tessera.name, "mib")[0]
        return (f"\n{self.clients.readme()}\n"
                f"* Three hosts and the client share {os.cpu_count()} cores ([conditions and more figures](docs/performance.md)).\n"
                "* The command and the caches compress the image, a real qcow2, so they can be faster than the link.\n"
                f"* Three replicas of a {self.image} take {space:,.0f} MiB.\n")

    def publish(self, root: str = lib.ROOT) -> None:
        links = [f"{self.clients.images()} Tessera is {measure.version()}.", *run_conditions(self.rounds), "", self.clients.rates()]
        pages = {pathlib.Path(root, "README.md"): [self.readme()],
                 pathlib.Path(root, "docs", "performance.md"): ["\n".join(links), "\n" + self.clients.bytes_on_link(), self.table()]}
        texts = {path: page_with(path, blocks) for path, blocks in pages.items()}
        for path, text in texts.items():
            path.write_text(text, encoding="utf-8")
