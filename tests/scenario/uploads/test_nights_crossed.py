"""Snapshots that share blocks, crossed with tenants, caches, mirrors, orphans, drains and killed hosts.
Arguments choose stories by their names."""
import contextlib
import json
import pathlib
import sys
import threading

import lib
from lib import caches, machines, mirrors, nights
from lib.nights import MIB

LONG_ONLY = True
CHUNK = "256KiB"


def series(server, call, count, kind="qcow2"):
    return [(server.upload(call, night), night) for night in (server.night(kind) for _ in range(count))]


def all_served(call, images):
    return all(nights.serves(call, image, night) for image, night in images)


@contextlib.contextmanager
def sharing_cluster(on=True, chunk_bytes=CHUNK, hosts=1):
    with lib.Cluster(hosts, {"chunk_bytes": chunk_bytes}) as cluster, lib.Client(cluster, "host1") as admin:
        if on:
            nights.turn_on(nights.operator(cluster))
        yield cluster, admin


def holders(host, image):
    return frozenset(r["host"] for r in host.call("GET", f"/v1/images/{image}/replicas").json()["replicas"])


def formats(site, results):
    host, _ = site.cluster(2, chunk_bytes=CHUNK, nova_strict="no")
    nights.turn_on(host.command)
    for kind in ("raw", "qcow2 -c", "qcow2 -o cluster_size=4096", "qcow2 -o extended_l2=on,cluster_size=128k", "qcow2 -c -o compression_type=zstd"):
        server = nights.Server(site.dir, 8, seed=len(kind), disk_mib=64)
        images = series(server, host.call, 1, kind)
        before = nights.room(host.data)
        images += series(server, host.call, 2, kind)
        added = nights.room(host.data) - before
        results.check(f"{kind}: two more nights add little, and have their bytes", added < 1.5 * MIB and all_served(host.call, images), str(added))


def tenants(_site, results):
    with sharing_cluster(hosts=2) as (cluster, admin), lib.Client(cluster, "host1", "demo") as demo:
        server = nights.Server(cluster.dir, 8)
        _, (image, night) = series(server, demo.call, 2)
        results.check("a tenant's snapshot is mapped, and has its bytes", nights.is_mapped(admin.call, image) and nights.serves(demo.call, image, night))
        paths = [f"/v1/images/{image}/manifest?form=stored", f"/v1/images/{image}/compressed?form=stored", f"/v1/backup/images/{image}/data",
                 f"/v1/backup/images/{image}/manifest"]
        results.equal("its owner gets the stored form nowhere", [demo.call("GET", path, None, {"Range": "bytes=0-9"}).status for path in paths], [403] * 4)
        results.check("nor by asking a download for it", demo.call("GET", f"/v2/images/{image}/file?form=stored").data == night.data)
        queued = server.create(demo.call, night)
        path = f"/v1/images/{queued}/data?form=stored&chunk_bytes=262144&size=1&sha512={'0' * 128}"
        results.equal("and cannot send one", demo.call("PUT", path, b"data").status, 403)
        refused = admin.call("PUT", path, b"data")
        results.check("nor can an administrator", refused.status == 400 and b"not take form=stored" in refused.data, refused)
        results.equal("the image stays queued", demo.call("GET", f"/v2/images/{queued}").json()["status"], "queued")
        results.check("another project's snapshot of that server is not compared", not nights.is_mapped(admin.call, server.upload(admin.call, server.night())))
        nights.operator(cluster)("config", "set", "delete_delay", "1d")
        demo.delete(image)
        results.check("a deleted night comes back", nights.operator(cluster)("image", "undelete", image)[0] == 0 and nights.serves(demo.call, image, night))


def hypervisors(_site, results):
    with sharing_cluster() as (cluster, admin), caches.Cache(cluster, "new") as new:
        server = nights.Server(cluster.dir, 8)
        with new.client() as client:
            images = series(server, client.call, 2)
            results.check("a snapshot through a cache is mapped", nights.is_mapped(admin.call, images[1][0]))
            results.check("the cache serves both nights", all_served(client.call, images))
            before = nights.counter(admin.call, "peer_bytes_out_total")
            images += series(server, admin.call, 1)
            results.check("and the next", all_served(client.call, images[2:]))
            results.check("for which it fetches little", nights.counter(admin.call, "peer_bytes_out_total") - before < MIB / 2)
        new.stop()
        results.equal("the new cache's catalog has a new version", json.loads(pathlib.Path(new.data_dir, "cache", "images.json").read_bytes())["version"], 2)
        new.start()
        with new.client() as client:
            results.check("it serves the right bytes after a restart", all_served(client.call, images))


def follow(source, target):
    url = source.host("host1")["api_url"]
    return mirrors.Mirror(source, target, url)


def second_sites(_site, results):
    with sharing_cluster() as (east, here), sharing_cluster() as (west, there):
        server, mirror = nights.Server(east.dir, 8), follow(east, west)
        images = series(server, here.call, 3)
        here.delete(images.pop(0)[0])
        results.equal("a mirror begins in the middle of a series", mirror.run()[0], 0)
        images += series(server, here.call, 1)
        before = nights.counter(here.call, "client_bytes_out_total")
        results.equal("and follows", mirror.run()[0], 0)
        results.check("a night moves little", nights.counter(here.call, "client_bytes_out_total") - before < MIB / 2)
        results.check("the copies are mapped, and have their bytes", all(nights.is_mapped(there.call, i) for i, _ in images) and all_served(there.call, images))
        results.equal("nothing stays in the spool", mirror.spooled(), [])

        for what, options in (("has the setting off", {"on": False}), ("has other chunks", {"chunk_bytes": "1MiB"})):
            with sharing_cluster(**options) as (north, client):
                code = follow(east, north).run()[0]
                results.check(f"a site that {what} gets the plain bytes", code == 0 and all_served(client.call, images) and
                              not any(nights.is_mapped(client.call, image) for image, _ in images))

        results.equal("the second site is promoted", nights.operator(west)("mirror", "promote", "--all", "--yes")[0], 0)
        owner = there.show(images[0][0]).json()["owner"]
        night = server.night()
        images.append((server.upload(there.call, night, owner=owner), night))
        before = nights.counter(there.call, "client_bytes_out_total")
        code, result, err = follow(west, east).run("--adopt")
        results.check("the way back brings its new night", code == 0 and nights.is_mapped(here.call, images[-1][0]) and all_served(here.call, images), f"{result} {err}")
        results.check("and moves little", nights.counter(there.call, "client_bytes_out_total") - before < MIB / 2)


def orphans(site, results):
    for setting in ("yes", "no"):
        host, = site.cluster(1, chunk_bytes=CHUNK)
        nights.turn_on(host.command)
        server = nights.Server(site.dir, 8)
        series(server, host.call, 1)
        backup = host.backup(f"before-{setting}")
        (_, night), = series(server, host.call, 1)
        host.settle()
        host.reset().start().must("restore", backup)
        host.must("config", "set", nights.SETTING, setting)
        lib.wait_for(lambda h=host: h.status().get("notes") and "ORPHANS" in str(h.status()["notes"]), 60, 0.2)
        image = host.must("orphans", "--recover").split()[0]
        results.check(f"with the setting {setting}, a mapped orphan comes back with the night's bytes", nights.serves(host.call, image, night))
        results.equal("and stays mapped only with it", nights.is_mapped(host.call, image), setting == "yes")


def moving_hosts(site, results):
    hosts = site.cluster(4, chunk_bytes=CHUNK, replicas=2)
    one = hosts[0]
    nights.turn_on(one.command)
    servers = [nights.Server(site.dir, 4, seed) for seed in range(4)]
    library = [[series(server, host.call, 1)[0] for host in hosts] for server in servers]

    def together(what):
        one.settle()
        places = [{holders(one, image) for image, _ in images} for images in library]
        results.check(f"each server's nights are on the same hosts {what}", all(len(place) == 1 for place in places), str(places))
        return [place.pop() for place in places]

    drained = max(together("after their uploads")[0])
    one.must("drain", drained, "--yes")
    results.check("the drained host has none", not any(drained in place for place in together("after a drain")))
    one.must("drain", drained, "--cancel")
    one.must("rebalance", "--yes")
    results.check("and gets some again", any(drained in place for place in together("after a rebalance")))

    server, images = servers[0], library[0]
    victim = site.named(max(holders(one, images[0][0])))
    entry = next(host for host in hosts if host.name not in holders(one, images[0][0]))
    for delay in (0.01, 0.05):
        killer = threading.Timer(delay, victim.kill)
        night = server.night()
        killer.start()
        with contextlib.suppress(lib.ClusterFailure):  # the leader may have died, too
            images.append((server.upload(entry.call, night), night))
        killer.join()
        victim.start().ready()
    images += series(server, entry.call, 1)
    results.check("nights that lost a host of their base have their bytes on every host", all(all_served(host.call, images[-3:]) for host in hosts))


if __name__ == "__main__":
    STORIES = (formats, tenants, hypervisors, second_sites, orphans, moving_hosts)
    raise SystemExit(machines.run("nights_crossed", *(story for story in STORIES if story.__name__ in sys.argv[1:] or not sys.argv[1:])))
