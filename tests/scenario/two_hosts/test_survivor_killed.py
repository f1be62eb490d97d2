"""A survivor's process is killed and started again, while its own fence agent fails. It may go on serving only if the other host's agent
cannot have been the killer."""
import os
import pathlib

import lib
from lib import machines, pairs


def killed_survivor(site, agent_name):
    agent = pathlib.Path(site.dir, agent_name)
    agent.write_text('#!/bin/sh\n[ "$TESSERA_EVENT" = status ]\n', encoding="ascii")
    os.chmod(agent, 0o755)
    survivor, other = site.cluster(2, fence_hook=agent)
    assert pairs.in_step(survivor, other)
    other.kill()
    lib.wait_for((survivor.data / "raft" / "survivor").read_bytes, 60, 0.1)
    survivor.kill().start()
    lib.wait_for(lambda: "this host was the survivor" in survivor.log(), 30, 0.1)
    lib.wait_for(lambda: "NO_QUORUM" in survivor.warnings(), 30, 0.1)
    return survivor


def agent_that_cuts_the_power(site, results):
    survivor = killed_survivor(site, "fence_ipmilan")
    results.check("it goes on serving", "goes on serving" in survivor.log())
    results.equal("and accepts logins", survivor.status()["service"]["login"]["answer"], "yes")
    results.check("a takeover needs --accept-loss", "--accept-loss" in survivor.command("cluster", "takeover", "--yes")[1])


def hook_of_the_operator(site, results):
    survivor = killed_survivor(site, "own-hook")
    results.check("it says why it may lack changes", "fence_hook may have ended its process" in survivor.log())
    results.check("and accepts no logins", lib.wait_until(lambda: survivor.status()["service"]["login"]["answer"] == "no", 30, 0.2))


if __name__ == "__main__":
    raise SystemExit(machines.run("survivor_killed", agent_that_cuts_the_power, hook_of_the_operator))
