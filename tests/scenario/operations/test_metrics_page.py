"""docs/reference/metrics.md is up to date, and lists what a real host and a real cache serve."""
import contextlib
import http.client
import pathlib
import re
import subprocess

import lib
from lib import caches

PAGE = pathlib.Path(lib.ROOT, "docs", "reference", "metrics.md")
UNKNOWN = ("tessera_disk_scrub_percent", "tessera_survives_zone_loss")  # while no scrub runs, and without zones


def documented(who):
    """{(metric, type, its labels)} of the sections whose heading names @who."""
    sections = [section for section in PAGE.read_text(encoding="utf-8").split("\n## ") if who in section.partition("\n")[0]]
    return {(name, kind, *re.findall(r"`(\w+)`", labels)) for name, kind, labels in re.findall(r"\| `(\w+)` \| (\w+) \|(.*?)\|", "".join(sections))}


def served(address):
    """The same of the samples at @address."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
        connection.request("GET", "/metrics")
        text = connection.getresponse().read().decode()
    kinds, found = dict(re.findall(r"^# TYPE (\w+) (\w+)", text, re.MULTILINE)), set()
    for sample, rest in re.findall(r"^(\w+)(.*)", text, re.MULTILINE):
        name = sample if sample in kinds else re.sub(r"_(bucket|sum|count)$", "", sample)
        found.add((name, kinds.get(name), *(label for label in re.findall(r'(\w+)="', rest) if label != "le")))
    return found


def test(cluster, results, host, cache):
    folder = pathlib.Path(cluster.dir, "manual")
    subprocess.run([pathlib.Path(lib.ROOT, "tools", "manual"), *(pathlib.Path(lib.BIN, name) for name in ("tessera", "tesserad")), folder], check=True)
    results.check("the page is what `tools/manual --reference` writes", PAGE.read_bytes() == (folder / PAGE.name).read_bytes())
    with lib.Client(cluster, "host1") as client:
        run = {"kind": "backup", "subject": "/b", "outcome": "good", "facts": {"images": 1}, "unprotected": [{"reason": "lost", "images": 1, "why": ""}]}
        results.equal("a run is reported, so that it has metrics", client.call("POST", "/v1/runs", run).status, 204)
    with caches.Cache(cluster, "cache1", metrics_listen=cache):
        results.equal("a cache serves what the page says", served(cache) ^ documented("caches"), set())
    expected = {row for row in documented("hosts") if row[0] not in UNKNOWN}
    results.check("a host serves what the page says", lib.wait_until(lambda: expected <= served(host), 30, 0.5), str(expected - served(host)))
    results.equal("and nothing that the page lacks", served(host) - documented("hosts") - documented("caches"), set())


if __name__ == "__main__":
    ADDRESSES = [f"127.0.0.1:{caches.free_port()}" for _ in range(2)]
    raise SystemExit(lib.run_test("metrics_page", lambda cluster, results: test(cluster, results, *ADDRESSES), hosts=1,
                                  settings={"host_metrics_listen": ADDRESSES[0]}))
