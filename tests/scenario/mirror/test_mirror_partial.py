"""A failover comes while copies have only a part of their originals' changes, because the second site's limits refuse the rest.
The way back must not take the first site's changes for stale ones."""
import time

import lib
from lib import remedy
from lib.mirrors import Mirror, Site, codes, upload


def must(site, *words):
    done = remedy.on(site.cluster, "host1", *words)
    if done.returncode != 0:
        raise lib.ClusterFailure(f"{words}: {done.stderr}")


def body(first, results):
    with lib.Cluster(hosts=2) as second, Site(first) as a, Site(second) as b:
        forth, back = Mirror(first, second, first.host("host1")["api_url"]), Mirror(second, first, second.host("host1")["api_url"])
        heir, friend = a.project("heir"), a.project("friend")
        b.project("heir")
        b.project("friend")
        given, closed, withdrawn, shared = images = [upload(a, f"i{n}", b"data %d" % n) for n in range(4)]
        results.equal("the second site copies the images", forth.run()[0], 0)
        must(b, "quota", "set", "heir", "image_count_total=0")
        must(b, "config", "set", "image_tag_quota", "1")
        must(b, "config", "set", "image_member_quota", "0")
        second.settle()

        a.set(given, owner=heir)
        a.set(closed, visibility="private", tags=["x", "y"])
        a.set(withdrawn, tags=["x", "y"])
        must(a, "image", "deactivate", withdrawn)
        a.set(shared, name="renamed")
        a.share(shared, friend)
        wanted = [a.image(image) for image in images]
        latest = max(image["updated_at"] for image in wanted)
        lib.wait_for(lambda: time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()) > latest, 30)  # images show whole seconds
        code, result, _ = forth.run()
        results.equal("the limits refuse a part of each change", (code, set(codes(result, "problems"))), (1, set(images)))
        results.equal("the rest has arrived", [b.image(image)[key] for image, key in zip(images, ("owner", "visibility", "status", "name"))],
                      [None, "private", "deactivated", "renamed"])

        must(b, "mirror", "promote", "--all", "--yes")
        code, result, _ = back.run("--adopt")
        # An old member that the copy lacks may also have come back with a rollback, so that image is named and gains no reader.
        results.equal("the way back merges the images", (code, codes(result, "notes")), (0, {**dict.fromkeys(images, "merged"), shared: "conflict"}))
        results.equal("the doubtful image keeps its name", a.image(shared)["name"], "renamed")
        for before in wanted[:-1]:
            results.equal(f"the first site keeps its changes of {before['name']}", {**a.image(before["id"]), "updated_at": None}, {**before, "updated_at": None})


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_partial", body, hosts=2))
