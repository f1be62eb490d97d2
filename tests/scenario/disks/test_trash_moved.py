"""A lower number of replicas leaves a copy in the trash. It goes with its image, whatever its host has been through."""
import lib
from lib import machines, releases


def trash(host):
    return {path.name[:64] for path in host.data.glob("blobs/trash/*")}


def surplus(site):
    """Returns the hosts, an image, and the host that has dropped its replica."""
    hosts = site.cluster(3)
    image = hosts[0].upload(seed=1)
    hosts[0].settle()
    lib.wait_for(lambda: hosts[0].command("config", "set", "replicas", "2", "--yes")[0] == 0, 30)
    lib.wait_for(lambda: any(map(trash, hosts)), 60, 0.2)
    hosts[0].settle()
    return hosts, image, next(filter(trash, hosts))


def crash_and_way_back(site, results):
    hosts, image, dropped = surplus(site)
    before, other = trash(dropped), next(host for host in hosts if host is not dropped)
    dropped.kill().start(releases.release())
    machines.await_voters(*hosts)
    other.settle()
    results.equal("the previous release opens the disk, and keeps the trash", trash(dropped), before)
    dropped.stop()
    lib.wait_for(lambda: other.call("DELETE", f"/v2/images/{image[0]}").status == 204, 30)
    dropped.start()
    machines.await_voters(*hosts)
    other.settle()
    results.equal("an image that was deleted meanwhile leaves the trash", [trash(host) for host in hosts], [set()] * 3)
    results.equal("and so do its claims", list(dropped.data.glob("blobs/claims/*")), [])


def replica_returns(site, results):
    hosts, image, _ = surplus(site)
    hosts[0].must("config", "set", "replicas", "3", "--yes")
    lib.wait_for(lambda: all(host.files() for host in hosts), 60, 0.2)
    hosts[0].settle()
    twin = hosts[0].upload(seed=1)
    hosts[0].must("image", "delete", image[0], "--yes")
    hosts[0].settle()
    results.check("another image with the same data is served", all(host.serves(twin) for host in hosts))
    hosts[0].must("image", "delete", twin[0], "--yes")
    hosts[0].settle()
    results.equal("nothing outlasts that one", [trash(host) | host.files() for host in hosts], [set()] * 3)


if __name__ == "__main__":
    raise SystemExit(machines.run("trash_moved", crash_and_way_back, replica_returns))
