"""What this release makes of the peculiarities in old data: wrong dates, backups without an order, long certificates, and settings that
did not exist yet. stored/cases/README.md says how the data came about. Arguments choose stories by their names."""
import calendar
import json
import os
import ssl
import subprocess
import sys
import time

import lib
from lib import machines, remedy, stored
from lib.bent import DAY_S
from lib.compressible import disk, store
from lib.data_files import chunk_files

RELEASE_0_4, RELEASE_0_5, RELEASE_0_6 = "a853281d", "735f0e06", "2267a092"
APPLE_DAYS = 825  # Apple's systems refuse a server's certificate that spans more
HOUSEKEEPING_S = 70  # the leader does it once a minute


def started(site, archive, situation, count=1):
    cluster, hosts = stored.on_machines(site, archive, situation, count)
    for host in hosts:
        host.start()
    if cluster.await_ready() is None:
        raise lib.ClusterFailure("the hosts do not become ready")
    return cluster, *hosts


def deleted_in_1970(site, results):
    """0.5.0 has dated that deletion at the image's last change, which looks like a true date."""
    def days_until_purge():
        entries = host.call("GET", "/v1/deleted-images").json()["deleted_images"]
        return [round((calendar.timegm(time.strptime(entry["purge_at"][:19], "%Y-%m-%dT%H:%M:%S")) - time.time()) / DAY_S) for entry in entries]

    cluster, host = started(site, "cases/0.5.0", "deleted-in-1970")
    results.check("after the upgrade the image gets its whole week", lib.wait_until(lambda: days_until_purge() == [7], 30), str(days_until_purge()))
    image = cluster.answers()["image"]
    host.must("image", "undelete", image)
    results.check("and it has its data", host.serves((image, stored.pattern(1000))))


def password_of_2040(site, results):
    def status_with(token):
        with lib.Client(cluster, "host1") as client:
            return client.call("GET", "/v2/images", token=token).status

    cluster, _ = started(site, "cases/0.5.0", "password-of-2040")
    results.check("the password's date is lowered, so a login is no longer dated in 2040",
                  lib.wait_until(lambda: cluster.authenticate("host1")[1]["issued_at"] < "2040", 2 * HOUSEKEEPING_S, 1))
    results.equal("its token works", status_with(cluster.authenticate("host1")[0]), 200)
    results.equal("the revoked token stays refused", status_with(cluster.answers()["revoked"]), 401)


def backups_after_a_revert(site, results):
    def listed():
        return [backup["file"] for backup in json.loads(remedy.tessera("backup", "show", folder, "-o", "json").stdout)["backups"]]

    cluster, host = started(site, "cases/0.5.0", "reverted")
    folder, spare = f"{site.dir}/backups", site.machine().start()
    host.must("backup", "prune", folder, "--keep", "1")
    results.equal("pruning keeps both ends of the backups", listed(), cluster.answers()["ends"])
    results.equal("and a restore asks", spare.command("restore", folder)[0], 2)
    made = cluster.tessera("host1", "backup", "create", folder, "--data", "--keep", "1")
    results.equal("a new backup copies nothing again", made["read_bytes"], 0)
    results.equal("and replaces both", listed(), [os.path.basename(made["file"])])
    host.stop()
    spare.must("restore", folder)
    results.check("it has all images", all(spare.serves((image, stored.pattern(size))) for image, size in cluster.answers()["sizes"].items()))


def backup_without_settings(site, results):
    stored.on_machines(site, RELEASE_0_4, "files", 1)
    said = site.machine().start().must("restore", f"{site.dir}/plain.backup")
    results.check("a backup of 0.4.0 is said to lack the settings", "Compare this host's file" in said)


def long_certificate(site, results):
    def span_days():
        dates = subprocess.run(["openssl", "x509", "-noout", "-dates", "-in", host.data / "certs" / "host.pem"], stdout=subprocess.PIPE, text=True, check=True).stdout
        first, last = (ssl.cert_time_to_seconds(line.partition("=")[2]) for line in dates.splitlines())
        return (last - first) / DAY_S

    _, (host,) = stored.on_machines(site, RELEASE_0_5, "stopped", 1)
    results.check("the certificate of 0.5.0 is too long", span_days() > APPLE_DAYS)
    # The recording is years old. After such a leap a host keeps its certificate until the clock has been steady for an hour, so skip that hour.
    known, now = host.data / "hosts.json", int(time.time())
    known.write_text(json.dumps({**json.loads(known.read_bytes()), "agreed_s": now, "proven_s": now}), encoding="utf-8")
    host.start()
    results.check("the upgraded host gets a shorter one", lib.wait_until(lambda: span_days() < APPLE_DAYS, 30))


def advice(host, setting):
    return next((line for line in host.command("doctor")[1].splitlines() if f"tessera config set {setting} yes" in line), None)


def survivor_stays_off(site, results):
    _, one, _ = started(site, RELEASE_0_4, "disks", 2)
    results.equal("the upgrade leaves survivor_serves off", one.must("config", "get", "survivor_serves"), "no")
    results.check("doctor advises it", lib.wait_until(lambda: advice(one, "survivor_serves"), 20, 0.5))
    one.must("config", "set", "survivor_serves", "false")
    results.check("until the operator has chosen", lib.wait_until(lambda: not advice(one, "survivor_serves"), 20, 0.5))


def compression_stays_off(site, results):
    def packed():
        return [any(path.suffix == ".zst" for path in chunk_files(host.data / "blobs")) for host in hosts]

    _, *hosts = started(site, RELEASE_0_6, "three", 3)
    images = [store(hosts[0], disk(1))]
    hosts[0].settle()
    results.equal("the upgrade leaves compression off", packed(), [False] * 3)
    plain = chunk_files(hosts[0].data / "blobs")
    remedy.follow(site, results, "images are stored uncompressed", advice(hosts[0], "compress_images"), hosts[0].name)
    images.append(store(hosts[1], disk(2)))
    hosts[0].settle()
    results.equal("with it, each host has packed files", packed(), [True] * 3)
    results.check("the earlier files stay", plain <= chunk_files(hosts[0].data / "blobs"))
    results.check("each host serves both kinds", all(host.serves(image) for host in hosts for image in images))
    results.check("and the advice ends", not advice(hosts[0], "compress_images"))


STORIES = (deleted_in_1970, password_of_2040, backups_after_a_revert, backup_without_settings, long_certificate, survivor_stays_off, compression_stays_off)

if __name__ == "__main__":
    stored.own_network()
    raise SystemExit(machines.run("stored_cases", *(story for story in STORIES if story.__name__ in sys.argv[1:] or not sys.argv[1:])))
