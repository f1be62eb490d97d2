"""A mirror that is run by hand lacks the timer's options. It must neither delete sooner nor copy more, nor make the cluster forget them."""
import hashlib
import os
import unittest.mock

import lib
from lib import bent
from lib.mirrors import Mirror, Site, upload

TIMER = ("--every", "5m", "--delete-after", "90d", "--tag", "golden")


def advance_clock(cluster, days):
    cluster.stop("host1")
    bent.bend(cluster, "host1", "clock", days * bent.DAY_S)
    with unittest.mock.patch.dict(os.environ, LD_PRELOAD=bent.preloaded(cluster.dir)):
        cluster.start("host1")
    cluster.tokens.clear()
    cluster.await_ready()


def body(east, results):
    with lib.Cluster(hosts=1) as west, Site(east) as source:
        mirror = Mirror(east, west, east.host("host1")["api_url"])

        def run(*words):
            code, result, said = mirror.run(*words)
            if code != 0:
                raise lib.ClusterFailure(f"{words}: exit code {code}: {result} {said}")
            return said

        def copies():
            return {image["id"] for image in west.tessera("host1", "mirror", "list")["images"]}

        golden, plain = upload(source, "golden", b"golden", tags=["golden"]), upload(source, "plain", b"plain")
        extra = upload(source, "extra", b"extra", tags=["extra"])
        run(*TIMER)
        said = run()
        results.equal("a run by hand keeps to the timer's tags", copies(), {golden})
        results.check("and names them", "--tag golden" in said, said)
        run("--tag", "extra", "--delete-after", "1h")
        results.equal("its own tags replace them", copies(), {golden, extra})
        later = upload(source, "later", b"later", tags=["golden"])
        run()
        results.equal("but only for that run", copies(), {golden, extra, later})

        source.delete(golden)
        run(*TIMER)
        run("--delete-after", "1h")
        advance_clock(west, 8)
        for words in ([], ["--tag", "golden"], ["--adopt"]):
            run(*words)
            with Site(west) as here:
                results.equal(f"after eight days, a run with {words} leaves the copy's data", here.download(golden)[:2], (200, hashlib.sha256(b"golden").hexdigest()))
        results.equal("an explicit delay counts", mirror.run("--delete-after", "7d", "--dry-run")[1]["plan"][0]["action"], "delete")
        run("--every", "5m")
        results.equal("a timer without options recalls neither tags nor delay", copies(), {plain, extra, later})


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_by_hand", body, hosts=1))
