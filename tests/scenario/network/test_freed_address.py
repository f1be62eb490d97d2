"""A host that has moved to another address frees its old one for a new host."""
import lib
from lib import machines

LISTENERS = ("api_listen", "peer_listen", "raft_listen")


def hand_over_address(site, results, moving, others):
    newcomer = site.machine()
    old, new = ({key: host.settings[key] for key in LISTENERS} for host in (moving, newcomer))
    moving.stop().configure(**new)
    newcomer.configure(**old)
    moving.start().ready()
    lib.wait_for(lambda: moving.hosts()[moving.name]["api_url"].endswith(new["api_listen"]), 40, 0.2)
    moving.settle()
    newcomer.start().join(moving)
    hosts = [moving, *others, newcomer]
    results.check("a new host joins at the old address, and votes", machines.await_voters(*hosts))
    for host in hosts:
        host.kill()
    results.check("all find each other after a restart", machines.await_voters(*(host.start() for host in hosts)))


def leader_moves(site, results):
    hand_over_address(site, results, *site.cluster(1), [])


def follower_moves(site, results):
    one, two = site.cluster(2)
    hand_over_address(site, results, two, [one])


if __name__ == "__main__":
    raise SystemExit(machines.run("freed_address", leader_moves, follower_moves))
