"""A copy whose data is lost is no copy: no migration, failover or failback passes over it."""
import hashlib
import json
import os

import lib
from lib import lost_chunks, remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, codes, upload

NAMED_MAX = 64  # a host names only so many of its losses


def lose(site, *contents):
    site.cluster.settle()
    lost_chunks.remove([host["data_dir"] for host in site.cluster.hosts()], *(hashlib.sha256(data).hexdigest() for data in contents))
    remedy.on(site.cluster, "host1", "image", "verify", "--all")

    def is_reported():
        faults = site.must("GET", "/v1/image-faults")
        return len(faults["images"]) == min(len(contents), NAMED_MAX) and faults["more_lost"] == (len(contents) > NAMED_MAX)
    lib.wait_for(is_reported, 60)


def checked(target, config):
    """The exit code of --check, and {id: why} of the images that it objects to."""
    code, out, _ = migrate(target.cluster, config, "--check", "-o", "json")
    return code, {image["id"]: image["why"] for image in json.loads(out)["images"] if image["why"]}


def migration(source, target, results):
    data = os.urandom(4096)
    lost, whole = upload(source, "lost", data), upload(source, "whole", b"whole")
    config, backups = clouds(target.cluster.dir, old=source.cluster.rc("admin")), os.path.join(target.cluster.dir, "backups")
    results.equal("the images are migrated", migrate(target.cluster, config)[0], 0)
    target.cluster.tessera("host1", "backup", "create", backups, "--data", "--init")
    lose(target, data)
    for words in (["--check"], []):
        code, out, _ = migrate(target.cluster, config, *words)
        results.check(f"a run with {words} fails, and names the image", code == 1 and f"{lost} (lost): this cluster has lost" in out and whole not in out, out)
    results.equal("so does its JSON", list(checked(target, config)[1]), [lost])
    target.cluster.tessera("host1", "backup", "fill", backups)
    results.check("the check passes when the data is back", lib.wait_until(lambda: migrate(target.cluster, config, "--check")[0] == 0, 60))


def many_losses(source, target, results):
    contents = [os.urandom(4096) for _ in range(NAMED_MAX + 3)]
    lost = {upload(source, "lost", data) for data in contents}
    upload(source, "whole", b"whole")
    upload(source, "queued", None)
    config = clouds(target.cluster.dir, old=source.cluster.rc("admin"))
    results.equal("many images are migrated", migrate(target.cluster, config)[0], 0)
    lose(target, *contents)
    code, objections = checked(target, config)
    results.equal("the check fails if the hosts cannot name all losses", code, 1)
    results.equal("it names all of them, and no other image", set(objections), lost)


def stop_only_holder(cluster, data):
    """The host that received the data may keep its pieces for a while, and would make a replica of them."""
    others = [cluster.host(name)["data_dir"] for name in ("host1", "host2")]
    lost_chunks.remove(others, hashlib.sha256(data).hexdigest())
    cluster.stop("host3")


def host_away(source, target, results):
    """Only host3 stores data."""
    for name in ("host1", "host2"):
        target.cluster.tessera("host1", "drain", name, "--yes")
    migrated, config = upload(source, "migrated", b"migrated"), clouds(target.cluster.dir, old=source.cluster.rc("admin"))
    results.equal("an image is migrated to a single host", migrate(target.cluster, config)[0], 0)
    stop_only_holder(target.cluster, b"migrated")
    lib.wait_for(lambda: target.must("GET", "/v1/image-faults")["unavailable"], 60)
    code, objections = checked(target, config)
    results.equal("the check fails while that host is away", (code, list(objections)), (1, [migrated]))
    results.check("it does not call the data lost", "out of service" in objections[migrated], objections[migrated])
    target.cluster.start("host3")
    results.check("it passes when the host is back", lib.wait_until(lambda: checked(target, config) == (0, {}), 60))
    mirrored = upload(source, "mirrored", b"mirrored", tags=["second-site"])
    results.equal("another image is mirrored", Mirror(source.cluster, target.cluster, source.cluster.host("host1")["api_url"]).run("--tag", "second-site")[0], 0)
    stop_only_holder(target.cluster, b"mirrored")
    lib.wait_for(lambda: mirrored in target.must("GET", "/v1/image-faults")["unavailable"], 60)
    result = json.loads(remedy.on(target.cluster, "host1", "mirror", "promote", "--all", "--yes", "-o", "json").stdout)
    results.equal("a failover promotes it without its host", result["promoted"], [mirrored])
    results.equal("and names it as unavailable", result["unavailable"], [mirrored])
    results.equal("but not as lost", result["data_lost"], [])


def failover(east, west, results):
    data = os.urandom(4096)
    lost, whole = upload(east, "lost", data), upload(east, "whole", b"whole")
    results.equal("the images are mirrored", Mirror(east.cluster, west.cluster, east.cluster.host("host1")["api_url"]).run()[0], 0)
    lose(west, data)
    east.cluster.kill("host1")
    done = remedy.on(west.cluster, "host1", "mirror", "promote", "--all", "--yes", "-o", "json")
    result = json.loads(done.stdout)
    results.equal("a failover promotes all without the source", (done.returncode, set(result["promoted"])), (0, {lost, whole}))
    results.equal("and names the image without data", (result["without_data"], result["data_lost"]), ([lost], [lost]))
    results.check("also in a warning", f"{lost} cannot be downloaded" in done.stderr, done.stderr)


def failback(east, west, results):
    """The first site has lost two images meanwhile. One has changes of its own, so it is merged and does not become a copy."""
    forth, back = (Mirror(a.cluster, b.cluster, a.cluster.host("host1")["api_url"]) for a, b in ((east, west), (west, east)))
    data = {name: os.urandom(4096) for name in ("adopted", "merged")}
    adopted, merged = (upload(east, name, content) for name, content in data.items())
    backups = os.path.join(east.cluster.dir, "backups")
    east.cluster.tessera("host1", "backup", "create", backups, "--data", "--init")
    forth.run()
    west.cluster.tessera("host1", "mirror", "promote", "--all", "--yes")
    east.set(merged, min_disk=5)
    lose(east, *data.values())
    code, result, _ = back.run("--adopt", "--promote")
    results.equal("the way back fails, and names the image that it has not fetched", (code, codes(result, "problems")), (1, {merged: "not_served"}))
    results.check("it promotes nothing", "promoted" not in result)
    results.equal("the other image is whole again", east.download(adopted)[1], hashlib.sha256(data["adopted"]).hexdigest())
    east.cluster.tessera("host1", "backup", "fill", backups)
    lib.wait_for(lambda: not east.must("GET", "/v1/image-faults")["images"], 60)
    code, result, _ = back.run("--adopt", "--promote")
    results.equal("it ends when the data is back", (code, result.get("promoted")), (0, [adopted]))


def main():
    results = lib.Results("copies_lost")
    for story in (migration, many_losses, host_away, failover, failback):
        layout = {"hosts": 3, "settings": {"replicas": "1", "write_replicas": "1"}} if story is host_away else {"hosts": 1}
        with lib.Cluster(hosts=1) as first, lib.Cluster(**layout) as second, Site(first) as a, Site(second) as b:
            story(a, b, results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
