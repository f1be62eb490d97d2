"""A copy whose data is lost is no copy: no migration, failover or failback passes over it."""
import hashlib
import json
import os

import lib
from lib import lost_chunks, remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, codes, upload


def lose(site, *contents):
    site.cluster.settle()
    lost_chunks.remove([host["data_dir"] for host in site.cluster.hosts()], *(hashlib.sha256(data).hexdigest() for data in contents))
    remedy.on(site.cluster, "host1", "image", "verify", "--all")
    lib.wait_for(lambda: len(site.must("GET", "/v1/image-faults")["images"]) == len(contents), 60)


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
    listed = json.loads(migrate(target.cluster, config, "--check", "-o", "json")[1])["images"]
    results.equal("so does its JSON", [image["id"] for image in listed if image["why"]], [lost])
    target.cluster.tessera("host1", "backup", "fill", backups)
    results.check("the check passes when the data is back", lib.wait_until(lambda: migrate(target.cluster, config, "--check")[0] == 0, 60))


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
    for story in (migration, failover, failback):
        with lib.Cluster(hosts=1) as first, lib.Cluster(hosts=1) as second, Site(first) as a, Site(second) as b:
            story(a, b, results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
