"""The figures, their limits, and their tables in Markdown."""
import bounds
import measure
from bounds import SHOWN, at_least, at_most
from measure import say

from .stores import Previous

Figures = dict[str, list[dict[str, float]]]

ZSTD_FACTOR = 1.3  # how many bytes an image may take, compared with its size under `zstd -1`

# what, the figure, its key, and Tessera's limit: the least speed, or the figure with the size under zstd
LINK_ROWS: tuple[tuple[str, str, str, float | str], ...] = (
    ("PUT, as a share of the link's speed", "link PUT", "speed", 0.95),
    ("the same for an image that is compressed already", "link compressed PUT", "speed", 0.9),
    ("disk space on each host, for each byte of the image", "room", "bytes", "zstd qcow2"),
    ("bytes that a refill receives", "link refill", "bytes", "zstd qcow2"),
    ("bytes of a cache's fill", "cache", "bytes", "zstd qcow2"),
    ("bytes of a remote backup", "backup", "bytes", "zstd qcow2"),
    ("bytes of `tessera image download` for a sparse raw disk, for each byte of its data", "raw download", "bytes", "zstd raw"),
)

ROWS = {"download": "download from disk", "upload": "upload", "refill": "refill of an emptied host", "drain": "drain", "rebalance": "rebalance",
        "scrub": "scrub", "put over TLS": "upload over TLS", "pieces": "`tessera image upload`", "small": "uploads of 2 to 12 MiB"}

# what, the figure, the one that it is divided by (if any), the key in both, and the bound
RATIOS = (
    ("a real image's download rate, compared with Garage's", "loopback download Tessera", "loopback download Garage", "rate", at_least(limit=1)),
    ("a real image's download CPU time, compared with nginx's", "loopback download Tessera", "loopback download nginx", "cpu",
     at_most(limit=2, aim=1.7)),
    ("a real image's upload CPU time, compared with Garage's", "loopback upload Tessera", "loopback upload Garage", "cpu", at_most(limit=1)),
    ("a real image's upload rate, compared with Garage's", "loopback upload Tessera", "loopback upload Garage", "rate", SHOWN),
    ("the CPU time of both peers in that upload, compared with the receiver's", "loopback upload Tessera", "", "others", at_most(limit=0.667)),
    ("page faults for each GiB of that upload", "loopback upload Tessera", "", "faults", at_most(limit=30_000)),
    *((f"the CPU time of {what}, compared with {Previous.name}", f"{figure} Tessera", f"{figure} {Previous.name}", "cpu", at_most(limit=1.2, aim=1.05))
      for what, figure in (("a real image's upload", "qcow2 upload"), ("its download", "qcow2 download"),
                           ("a compressed image's upload", "compressed upload"), ("its download", "compressed download"),
                           ("an upload to two hosts", "two hosts upload"), ("its download", "two hosts download"))),
    (f"an upload's CPU time, compared with {Previous.name}", "upload Tessera", f"upload {Previous.name}", "cpu", at_most(limit=1.2, aim=1.05)),
    (f"a refill's CPU time, compared with {Previous.name}", "refill Tessera", f"refill {Previous.name}", "cpu", at_most(limit=1.2, aim=1.05)),
    (f"a download's CPU time, compared with {Previous.name}", "download Tessera", f"download {Previous.name}", "cpu", at_most(limit=1.2, aim=1.05)),
    ("a drain's rate, compared with a refill's", "drain Tessera", "refill Tessera", "rate", at_least(limit=0.5)),
    ("a drain's CPU time, compared with a refill's", "drain Tessera", "refill Tessera", "cpu", at_most(limit=3)),
    ("a rebalance's rate, compared with a refill's", "rebalance Tessera", "refill Tessera", "rate", at_least(limit=0.5)),
    ("a rebalance's CPU time, compared with a refill's", "rebalance Tessera", "refill Tessera", "cpu", at_most(limit=3)),
    ("the rate of downloads beside a drain, compared with their rate alone", "downloads beside a drain", "downloads alone", "rate",
     at_least(limit=0.7)),
    ("the rate of `tessera image upload`, compared with a PUT's", "pieces Tessera", "put over TLS Tessera", "rate", SHOWN),
    ("a refill's rate, compared with `cp` and `sync`", "refill Tessera", "copy", "rate", SHOWN),
    ("an upload's rate, compared with MinIO's", "upload Tessera", "upload MinIO", "rate", SHOWN),
    ("an upload's CPU time, compared with MinIO's", "upload Tessera", "upload MinIO", "cpu", SHOWN),
)


def keep(figures: Figures, name: str, **figure: float) -> None:
    figures.setdefault(name, []).append(figure)
    say(f"     {name}: " + ", ".join(f"{key} {value:.3f}" for key, value in figure.items()))


def row(*cells: str) -> None:
    say("| " + " | ".join(cells) + " |")


def markdown(rows: list[list[str]]) -> str:
    """The first row is the table's head."""
    return "".join("| " + " | ".join(cells) + " |\n" for cells in (rows[0], ["---"] * len(rows[0]), *rows[1:]))


def report_links(figures: Figures, names: list[str]) -> bool:
    """True if every limit is kept."""
    def median(name: str, key: str) -> float:
        return float(measure.middle(figures[name], key)[0])
    good = True
    row("three hosts", *names, "limit", "met")
    row(*["---"] * (len(names) + 3))
    for what, figure, key, limit in LINK_ROWS:
        ours = median(f"{figure} Tessera", key)
        if isinstance(limit, str):
            most = ZSTD_FACTOR * median(limit, key)
            met, bound = ours <= most, f"at most {most:.2f}"
        else:
            met, bound = ours >= limit, f"at least {limit}"
        good = good and met
        cells = [f"{median(f'{figure} {name}', key):.2f}" if f"{figure} {name}" in figures else "" for name in names]
        row(what, *cells, bound, "yes" if met else "no")
    say(f"\n`zstd -1` shrinks the qcow2 to {median('zstd qcow2', 'bytes'):.2f}. The limits in bytes are {ZSTD_FACTOR} times an image's size under it.\n")
    return good


def report_rates(figures: Figures, names: list[str]) -> None:
    def cell(name: str) -> str:
        rate, cpu = (measure.middle(figures.get(name, []), key) for key in ("rate", "cpu"))
        if not rate:
            return ""
        return f"{rate[0]:,.0f}" + (f" ({cpu[0]:.1f})" if cpu else "")
    row("MB/s (CPU s/GiB)", *names)
    row(*["---"] * (len(names) + 1))
    for phase, what in ROWS.items():
        if phase == "refill":
            what += f"; `cp` and `sync` make {cell('copy')}"
        if f"{phase} Tessera" in figures:
            row(what, *(cell(f"{phase} {name}") for name in names))


def report_ratios(figures: Figures) -> bool:
    """True if every limit is kept."""
    good = True
    row("Tessera", "ratio", *bounds.TITLES)
    row(*["---"] * 4)
    for what, ours, other, key, bound in RATIOS:
        rounds = figures.get(ours, [])
        if other:
            rounds = [{key: a[key] / b[key]} for a, b in zip(rounds, figures.get(other, []))]
        ratio = measure.middle(rounds, key)
        if not ratio:
            continue
        good = good and bound.holds(ratio[0])
        row(what, measure.text(ratio, 2), *bound.cells(ratio[0]))
    return good
