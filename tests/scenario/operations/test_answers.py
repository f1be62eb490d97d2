"""The status, its check, the metrics and the log say what clients get, and the remedies work as they are written."""
import os
import shutil
import sys

import lib
from lib import machines, pairs, remedy

ALL_WORK = {"login": "yes", "download": "yes", "upload": "yes", "address": "yes"}


def levels(service):
    return {action: one["answer"] for action, one in service.items()}


def says(results, what, status, **others):
    lib.wait_at_most(lambda: levels(status()["service"]) == ALL_WORK | others, 40, 0.2)
    results.equal(what, levels(status()["service"]), ALL_WORK | others)


def crash_and_damage(host):
    """The store is written a moment after the log, and damage to an empty one does no harm."""
    path = host.data / "meta" / "data.mdb"
    lib.wait_for(lambda: b"image1" in path.read_bytes(), 30, 0.2)
    host.kill()
    with open(path, "r+b") as store:
        store.seek(8192)
        store.write(bytes(min(os.path.getsize(path), 4 * lib.MIB) - 8192))


def start_damaged(host, other):
    """A process that finds the damage may end, and the service manager starts it again."""
    def named():
        if host.process.poll() is not None:
            host.start()
        return "damaged" in other.warnings().get("NO_QUORUM", "")
    return lib.wait_until(named, 40, 0.5)


def one_of_two_crashes(site, results):
    one, two = site.cluster(2)
    pairs.in_step(one, two)
    says(results, "everything works", one.status)
    results.equal("mirrored disks count once", one.status()["capacity"]["total_bytes"], one.hosts()["host1"]["total_bytes"])
    two.kill()
    results.check("the log has the loss, although nobody asks", lib.wait_until(lambda: "no quorum, so changes are refused" in one.log(), 30))
    says(results, "only uploads stop", one.status, upload="no")
    results.check("the log has the answer", "upload=no" in one.log())
    results.check("the metrics have it", b'tessera_service{action="upload"} 0\n' in one.call("GET", "/metrics").data)
    results.check("the check has it", "download yes, upload no (" in one.command("status", "--check")[1])
    results.equal("anybody can ask for it", levels(one.call("GET", "/health/service").json())["upload"], "no")
    two.start()
    results.check("the log has the return", lib.wait_until(lambda: "has a quorum again" in one.log(), 30))
    two.kill()
    one.kill()
    (one.data / "raft" / "survivor").unlink(missing_ok=True)  # a reboot voids this record, with which it outlasts a restart of its service
    one.start()
    says(results, "a survivor that has rebooted accepts no logins", one.status, login="no", download="partly", upload="no")
    remedy.follow(site, results, "give those changes up", remedy.of(site, "host1", "NO_QUORUM"), "host1")
    says(results, "the takeover ends that", one.status)


def one_store_is_damaged(site, results):
    one, two = site.cluster(2)
    image = one.upload(1)
    pairs.in_step(one, two)
    crash_and_damage(two)
    one.kill().start()
    results.check("after a power cut, the good host names the cause", start_damaged(two, one), str(one.warnings()))
    results.equal("and one command", remedy.commands(one.must("status"))[0], "tessera cluster takeover --accept-loss")
    remedy.follow(site, results, "then rebuilds itself, and keeps", remedy.of(site, "host1", "NO_QUORUM"), "host1")
    results.check("the damaged host rejoins", pairs.in_step(one, two))
    crash_and_damage(two)
    results.check("a host that kept running names the cause too", start_damaged(two, one), str(one.warnings()))
    remedy.follow(site, results, "here, which loses nothing", remedy.of(site, "host1", "NO_QUORUM"), "host1")
    results.check("the damaged host rejoins again", pairs.in_step(one, two))
    results.check("and serves the image", two.serves(image))


def data_is_lost(site, results):
    host, = site.cluster(1)
    image, folder = host.upload(1), host.backup("backups/", "--data", "--init")
    metadata = host.backup("metadata", "--with-secrets")
    shutil.rmtree(host.kill().data)
    host.data.mkdir()
    host.start().must("restore", metadata)
    host.upload(2)
    says(results, "one of two images is lost", host.status, download="partly")
    remedy.mend(site, results, "DATA_LOST", "host1", only="tessera backup fill", DIRECTORY=folder)
    results.check("the image is back", host.serves(image))


if __name__ == "__main__":
    sys.exit(machines.run("answers", one_of_two_crashes, one_store_is_damaged, data_is_lost))
