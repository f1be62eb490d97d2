"""The checklist of a safe setup follows the evidence, and its commands close its lines. deploy/test_safe_setup.py has the lines that
need systemd."""
import json
import os
import pathlib
import shutil
import sys
import tempfile

import lib
from lib import manual, remedy
from lib.operator_site import Site


def fencing(results):
    with tempfile.TemporaryDirectory() as folder:
        hook = pathlib.Path(folder, "fence")
        hook.write_text('#!/bin/sh\n[ "$TESSERA_EVENT" = status ] && [ ! -e "$0.broken" ]\n', encoding="utf-8")
        hook.chmod(0o755)
        with lib.Cluster(hosts=2, settings={"fence_hook": str(hook)}) as cluster:
            def shows(health, done):
                status = cluster.status("host1")
                return status["health"] == health and status["setup"][1]["done"] == done
            results.check("two hosts that can fence are OK", lib.wait_until(lambda: shows("OK", True), 30))
            hook.with_suffix(".broken").touch()
            hook.touch()
            results.check("a hook that fails opens the line", lib.wait_until(lambda: shows("WARNING", False), 90))


def witness(results):
    with Site(results) as site:
        def types(line, name="host1", **values):
            return site.type(name, manual.Step(line, ""), values)

        def items(name="host1"):
            return {item["item"]: item for item in site.status(name)["setup"]}

        def becomes(what, item, done, words=""):
            def seen():
                return (found := items()[item])["done"] == done and words in found["text"]
            results.check(what, lib.wait_until(seen, 30, 0.1), str(items()[item]))

        for number in (1, 2, 3):
            site.install(number)
        said = types("tessera cluster init")
        results.equal("a new cluster has four open lines", [(name, item["done"]) for name, item in items().items()],
                      [("address", False), ("failover", False), ("backup", False), ("undelete", False)])
        results.check("init prints them with their commands", all(i["text"] in said and i["command"] in said for i in items().values()))

        types("tessera cluster join TOKEN", "host2", TOKEN=types(items()["failover"]["command"]))
        becomes("two hosts lack a witness", "failover", False, "witness")
        results.check("and a host", "FEW_IMAGE_HOSTS" in {w["code"] for w in site.status("host1")["warnings"]})
        types("tessera cluster join TOKEN", "host3", TOKEN=types(items()["failover"]["command"]))
        becomes("the witness closes the line", "failover", True)
        site.healthy("host1")
        doctor = types("tessera doctor")
        results.check("doctor prints the open lines, and exits with 0", "[x] Failover" in doctor and items()["backup"]["command"] in doctor)
        results.equal("also as JSON", json.loads(types("tessera doctor --json"))["setup"], list(items().values()))
        types("tessera config set replicas 3")
        results.check("three replicas that were asked for are missed", remedy.of(site, "host1", "FEW_IMAGE_HOSTS"))
        types("tessera config unset replicas")

        types(items()["undelete"]["command"])
        becomes("undelete is on", "undelete", True, "7d")
        types("tessera config set public_endpoint https://images.example.org")
        becomes("a name for all hosts is an address, too", "address", True, "images.example.org")

        folder = os.path.join(site.dir, "backups")
        types(f"tessera backup create {site.dir}/records/ --every 24h")
        becomes("a backup without data does not count", "backup", False, "No backup")
        types(f"tessera backup create {folder} --data --init")
        becomes("nor does one without a schedule", "backup", False, "no schedule")
        types(f"tessera backup create {folder} --data --every 24h")
        becomes("a scheduled one with data does", "backup", True, folder)
        results.check("it notes the shared file system", "lost with it" in items()["backup"]["text"], items()["backup"]["text"])
        results.check("the witness has the same list", lib.wait_until(lambda: items("host3") == items(), 30))
        types(f"tessera backup create {folder} --data --every 24h", "host2")
        types("tessera host remove host2 --yes --force")
        becomes("the schedule goes with its host", "backup", False, "was removed")
        types(f"tessera backup create {folder} --data")
        results.check("and a backup by hand does not bring it back", not items()["backup"]["done"])
        types(f"tessera backup create {folder} --data --every 24h")
        becomes("a schedule on another host does", "backup", True, folder)
        shutil.rmtree(folder)
        remedy.on(site, "host1", "backup", "create", folder, "--data", "--every", "24h")
        becomes("a failed run opens the line again", "backup", False, "failed")


def lost_vote(results):
    with lib.Cluster(hosts=3) as cluster:
        def done():
            return cluster.status("host1")["setup"][1]["done"]
        results.check("three votes fail over", lib.wait_until(done, 30))
        cluster.kill("host3")
        results.check("two of three do not", lib.wait_until(lambda: not done(), 30))


def main():
    results = lib.Results("checklist")
    witness(results)
    fencing(results)
    lost_vote(results)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
