"""`tessera status --check --ignore` lets monitoring see what is new, and the status counts the images that a dead host leaves short."""
import json

import lib
from lib import machines, manual


def ignoring(site, results):
    one, two = site.cluster(2)
    image = one.upload(1)
    one.settle()

    def check(*words):
        return one.command("status", "--check", *words)

    lib.wait_for(lambda: check("--ignore", "EVEN_VOTERS,FEW_IMAGE_HOSTS")[0] == 0, 60)
    results.equal("without the option, the usual warnings count", check()[0], 1)
    results.equal("it can be repeated", check("--ignore", "EVEN_VOTERS", "--ignore=FEW_IMAGE_HOSTS")[0], 0)
    code, said = check("--ignore", "EVEN_VOTERS,DATA_LOST,cache_disk_full")
    results.check("the other warning stays", code == 1 and said.startswith("WARNING: FEW_IMAGE_HOSTS") and "EVEN_VOTERS" not in said, said)
    code, said = check("--ignore", "EVEN_VOTERS,FEW_IMAGE_HOSTS", "-o", "json")
    results.equal("with JSON, only the exit code changes", (code, json.loads(said)["health"]), (0, "WARNING"))
    for wrong in ("EVEN_VOTER", "even_voters", "", "EVEN_VOTERS,", "EVEN_VOTERS,NOPE"):
        code, said = check("--ignore", wrong)
        results.check(f"{wrong!r} is wrong usage", code == 2 and "needs the code of a warning" in said, said)
    results.equal("and so is the option without --check", one.command("status", "--ignore", "EVEN_VOTERS")[0], 2)

    one.must("config", "set", "replicas", "2")
    shown = manual.command("two-hosts.md", "tessera status --check").words()[1:]
    results.check("the manual's check is OK", lib.wait_until(lambda: one.command(*shown)[0] == 0, 60))
    results.check("no image is short of a replica", "Degraded" not in one.must("status"))
    two.stop()
    results.check("the check notices a stopped host", lib.wait_until(lambda: one.command(*shown)[0] == 1 and "HOST_DOWN" in one.command(*shown)[1], 60))
    one.upload(2)
    results.check("the status counts the old image and the new one", lib.wait_until(lambda: "2 images of 2 are short of a replica" in one.must("status"), 60))
    two.start()
    one.settle()
    results.check("until the host has them", "Degraded" not in one.must("status") and two.serves(image))

    two.kill()
    lib.wait_for(lambda: "NO_QUORUM" in one.warnings(), 60)
    code, said = check("--ignore", ",".join(one.warnings()))
    results.check("refused uploads are an error even if all warnings are ignored", code == 2 and "upload no" in said, said)


if __name__ == "__main__":
    raise SystemExit(machines.run("status_check", ignoring))
