"""A host that has moved to another address frees its old one for a new host. With LONG=1, a host of 0.8.0 follows that."""
import lib
from lib import machines
from lib.releases import release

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


def beside_an_older_host(site, results):
    one, two = site.cluster(2)
    newcomer = site.machine()
    old, new = two.settings["raft_listen"], newcomer.settings["raft_listen"]
    two.stop().configure(raft_listen=new)
    newcomer.configure(raft_listen=old)
    machines.await_voters(one, two.start(release("0.8.0")))
    lib.wait_for(lambda: "member moved" in one.log(), 40, 0.2)
    newcomer.start().join(two)
    results.check("0.8.0 admits a host at its own old address", machines.await_voters(one, two, newcomer))
    results.check("and opens that log again", machines.await_voters(one, two.kill().start(release("0.8.0")), newcomer))


if __name__ == "__main__":
    raise SystemExit(machines.run("freed_address", leader_moves, follower_moves, *([beside_an_older_host] if lib.LONG else [])))
