"""Each trouble of a cache gets its code on the cache, in `tessera cache list` and in the web UI. Clients still get their images,
and the code ends with its cause. The test needs root for a small disk."""
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile

import lib
from lib import browser, caches, debian, remedy, ui_person
from lib.bent import DAY_S, bend, preloaded
from lib.hypervisors import HOST, upload
from lib.served_certificates import content

LONG_ONLY = True


class Watched(caches.Cache):
    """A cache whose clock the test can set, and the checks on it."""

    def __init__(self, cluster, results, name, **settings):
        super().__init__(cluster, name, ["env", "-C", os.path.join(cluster.dir, name)], cache_report_ms="300ms", cache_wait_ms="2s", **settings)
        self.results = results

    def set_clock(self, ahead):
        pathlib.Path(self.dir, "bent-clock").write_text(f"{ahead}\n", encoding="utf-8")

    def row(self):
        return next(line for line in remedy.on(self.cluster, HOST, "cache", "list").stdout.splitlines() if line.startswith(self.name + " "))

    def soon(self, what, check, detail):
        good = lib.wait_until(check, 40, 0.2)
        self.results.check(f"{self.name}: {what}", good, "" if good else detail())

    def is_listed_with(self, code):
        self.soon(f"`tessera cache list` shows {code}", lambda: code in self.row(), self.row)

    def reports(self, code, listed=None):
        self.soon(f"its status has {code}", lambda: code in self.codes(), self.status)
        self.results.check(f"{self.name}: `tessera status --check` fails", self.tessera("status", "--check").returncode != 0)
        self.is_listed_with(listed or code)

    def serves(self):
        image, digest = upload(self.cluster, lib.new_id(), 9 * lib.MIB)
        with self.client() as client:
            self.results.equal(f"{self.name}: a client gets a new image", (client.show(image).status, *client.download(image)[:2]), (200, 200, digest))

    def recovers(self):
        self.soon("the trouble ends", lambda: not self.codes() and "cache_" not in self.row(), lambda: (self.row(), self.status()))
        before = self.metrics()["tessera_cache_bytes"]
        self.serves()
        self.soon("it keeps images again", lambda: self.metrics()["tessera_cache_bytes"] > before, self.metrics)


def expired_certificate(cluster, results):
    """The hypervisor was switched off for a month. The cluster's clock stays ahead afterwards."""
    with Watched(cluster, results, "expired") as cache:
        cache.stop()
        cache.set_clock(31 * DAY_S)
        for name in cluster.names():
            bend(cluster, name, "clock", 31 * DAY_S)
        cluster.tokens.clear()
        cache.is_listed_with("cache_certificate_expired")
        cluster.stop(*cluster.names())
        cache.start()
        cache.soon("it knows that itself", lambda: "cache_certificate_expired" in cache.codes(), cache.status)
        cluster.start(*cluster.names())
        cluster.await_ready()
        cache.recovers()


def host_years_ahead(cluster, results):
    """The only host believes its clock, and renews the cache's certificate for that time."""
    with Watched(cluster, results, "ahead") as cache:
        def renewals():
            return pathlib.Path(cache.log_file).read_text(encoding="utf-8").count("the certificate was renewed")

        port, before = int(cache.url.rpartition(":")[2]), renewals()
        bend(cluster, HOST, "clock", 5000 * DAY_S)
        cache.soon("it gets a new certificate", lambda: renewals() > before, cache.status)
        results.check("ahead: clients of today accept it", content(port, cache.ca_file))
        bend(cluster, HOST, "clock", 0)
        cache.soon("it gets another one when the doubt has ended", lambda: renewals() > before + 1, cache.status)


def wrong_clock(cluster, results):
    with Watched(cluster, results, "clock") as cache:
        for ahead in (7200, -7200, 4000 * DAY_S, -400 * DAY_S):
            results.note(f"the clock is {ahead} s ahead")
            cache.set_clock(ahead)
            cache.reports("cache_clock_wrong")
            cluster.stop(*cluster.names())  # certificates are checked only for new connections
            cluster.start(*cluster.names())
            cluster.await_ready()
            cache.serves()
            cache.set_clock(0)
            cache.recovers()


def full_disk(cluster, results):
    disk = pathlib.Path(cluster.dir, "disk")
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "none", disk], check=True)
    try:
        with Watched(cluster, results, "full", data_dir=str(disk / "data"), cache_bytes_max=0, cache_free_min=None) as cache:
            with contextlib.suppress(OSError):
                (disk / "vm").write_bytes(bytes(64 * lib.MIB))
            cache.serves()
            cache.reports("cache_disk_full")
            cache.stop()
            cache.start()
            cache.serves()
            (disk / "vm").unlink()
            cache.recovers()
    finally:
        subprocess.run(["umount", "-l", disk], check=True)


def unknown_hosts(cluster, results):
    """The cache knows outdated peer ports, and so cannot report. The hosts' APIs are where they were."""
    with Watched(cluster, results, "lost") as cache:
        cache.stop()
        identity = cache.identity()
        for host in identity["hosts"]:
            host["peer_address"] = f"127.0.0.1:{caches.free_port()}"
        pathlib.Path(cache.data_dir, "certs", "cache.json").write_text(json.dumps(identity), encoding="utf-8")
        cache.start()
        cache.reports("cache_hosts_unknown", listed="cache_silent")
        cache.serves()
        cache.join()
        cache.recovers()


def removed(cluster, results):
    with Watched(cluster, results, "removed") as cache:
        remedy.on(cluster, HOST, "cache", "remove", cache.name)
        cache.serves()
        cache.reports("cache_removed")
        cache.serves()
        cache.join()
        cache.recovers()


def web_ui(cluster, results):
    with Watched(cluster, results, "shown", zone="rack7") as cache, Watched(cluster, results, "fine"), browser.Browser() as chromium:
        cache.serves()
        cache.set_clock(7200)
        cache.is_listed_with("cache_clock_wrong")
        person = ui_person.Person(chromium, cluster, results)
        person.log_in_as("admin")
        person.page.js("location.hash = '#/health'")
        person.sees("Caches on hypervisors", 60)
        rows = person.page.js("[...document.querySelectorAll('#caches tbody tr')].map((row) => row.innerText)")
        person.check("a row has zone, contents and trouble", any(all(text in row for text in ("rack7", "1 image", "cache_clock_wrong")) for row in rows), rows)
        person.check("the cache without trouble comes last", rows[-1].startswith("fine"), rows)
        person.page.js("document.getElementById('caches').scrollIntoView()")
        os.makedirs(ui_person.PICTURES, exist_ok=True)
        person.picture("caches", narrow=True)
        person.close()


def test(cluster, results):
    for story in (web_ui, removed, unknown_hosts, full_disk, wrong_clock, expired_certificate):
        story(cluster, results)


def main():
    debian.own_mounts()
    with tempfile.TemporaryDirectory(prefix="tessera-bent-") as folder:
        os.environ["LD_PRELOAD"] = preloaded(folder)
        return lib.run_test("hypervisor_troubles", test, hosts=2) | lib.run_test("hypervisor_troubles with one host", host_years_ahead, hosts=1)


if __name__ == "__main__":
    raise SystemExit(main())
