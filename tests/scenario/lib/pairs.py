"""Clusters of two hosts with fence agents, on loopback."""
import os

import lib
from lib import machines

# It behaves like a fence agent: arguments on standard input, and exit code 2 for a host that is off.
AGENT = """#!/bin/sh
input=$(cat)
echo $input >>"$0.log"
[ ! -e "$0.hangs" ] || sleep 60
[ ! -e "$0.repeats" ] || { echo "$input"; exit 1; }
[ ! -e "$0.fails" ] || { echo "no route to the BMC"; exit 1; }
case $input in *action=status) [ ! -e "$0.off" ] || exit 2 ;; esac
"""
OPTIONS = "ip=192.0.2.7\naction=reboot"


def in_step(*hosts):
    return lib.wait_until(lambda: machines.await_voters(*hosts) and
                          all(h["report"].get("in_step") for h in hosts[0].status()["hosts"]), 40, 0.1)


def voters(host):
    return sorted(name for name, h in host.hosts().items() if h["raft_role"] == "voter")


def with_agents(site, **settings):
    agent, options = os.path.join(site.dir, "agent"), os.path.join(site.dir, "options")
    for path, text in ((agent, AGENT), (options, OPTIONS)):
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
    os.chmod(agent, 0o755)
    os.chmod(options, 0o600)
    hosts = site.cluster(2, fence_hook=agent, fence_options_file=options, **settings)
    in_step(*hosts)
    return (agent, *hosts)


def mark(agent, way):
    for name in ("hangs", "repeats", "fails", "off"):
        if os.path.exists(f"{agent}.{name}"):
            os.unlink(f"{agent}.{name}")
    with open(f"{agent}.{way}", "w", encoding="utf-8"):
        pass
