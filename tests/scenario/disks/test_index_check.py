"""A host with two disks trusts its chunk index after a stop and a takeover. After a crash it serves while it checks the index."""
import json
import os

import lib
from lib import bent, machines


def add_disk(host):
    (host.dir / "disk").mkdir()
    host.must("disk", "add", str(host.dir / "disk"))


def checks(host):
    return host.log().count("index is checked")


def job(host):
    return next((j for j in json.loads(host.must("job", "list", "--json")) if j["kind"] == "index-check"), None)


def manifests(host):
    return len(list(host.dir.glob("disk/manifests/*/*")))


def start_with_slow_listings(site, host):
    """Returns the file whose removal makes them fast again."""
    brake, before = host.dir / "bent-list", os.getcwd()
    brake.write_text("500\n", encoding="utf-8")
    os.chdir(host.dir)
    try:
        host.start(LD_PRELOAD=bent.preloaded(site.dir))
    finally:
        os.chdir(before)
    return brake


def crash(site, results):
    one, two = site.cluster(2)
    add_disk(two)
    kept, deleted = one.upload(1), one.upload(2)
    one.settle()
    brake = start_with_slow_listings(site, two.kill())
    machines.await_voters(one, two)
    results.check("after a crash the host serves", two.serves(kept))
    two.upload(3)
    results.equal("an image can be deleted", two.call("DELETE", f"/v2/images/{deleted[0]}").status, 204)
    lib.wait_for(lambda: job(one), 30, 0.2)
    check = job(one)
    results.equal("the check is a job", (check["host"], check["state"]), ("host2", "running"))
    results.check("that cannot be canceled", "cannot be paused or canceled" in one.command("job", "cancel", check["id"])[1])
    said = one.command("status", "--wait", "--timeout", "3s")[1]
    results.check("the cluster is not at rest", "is checking its chunk index" in said, said)
    results.check("the host's orphans are unknown", "still checking" in one.command("orphans")[1])
    if lib.LONG:  # the request waits for the answer as long as it may
        for name in "host1", "host2":
            results.equal(f"it is not known yet whether {name} may stop", one.call("GET", f"/v1/hosts/{name}/ok-to-stop").json()["error"]["reason"], "checking")
    results.equal("the host has stored an upload, and has dropped nothing", manifests(two), 3)
    brake.unlink()
    one.settle()
    results.equal("it drops the deleted image after the check", manifests(two), 2)
    results.equal("and the job has ended", job(one), None)


def stop_and_takeover(site, results):
    one, two = site.cluster(2)
    add_disk(two)
    image = one.upload(1)
    one.settle()
    two.stop().start()
    machines.await_voters(one, two)
    results.equal("a stop needs no check", checks(two), 0)
    one.kill()
    lib.wait_for(lambda: two.command("cluster", "takeover", "--accept-loss", "--yes")[0] == 0, 60, 0.5)
    results.check("the host serves after a takeover", two.serves(image))
    results.check("which needs no check either, unless the disk was slow", checks(two) <= two.log().count("index is not closed in time"))


if __name__ == "__main__":
    raise SystemExit(machines.run("index_check", crash, stop_and_takeover))
