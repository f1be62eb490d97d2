"""A mirror copies several small images at once. A chunk still crosses the link once, a name still finds a whole image, and no image fails for its company."""
import os
import threading

import lib
from lib.mirrors import CHUNK, Mirror, Site, upload

AT_ONCE = 8


class Sites:
    def __init__(self, east, west, results):
        self.east, self.west, self.results, self.data = east, west, results, {}
        self.mirror = Mirror(east.cluster, west.cluster, east.cluster.host("host1")["api_url"])

    def publish(self, name, data=None, **fields):
        data = data or os.urandom(50_000)
        image = upload(self.east, name, data, **{"visibility": "public", **fields})
        self.data[image] = data
        return image

    def run(self, *words, code=0):
        got, result, said = self.mirror.run(*words)
        if got != code:
            raise lib.ClusterFailure(f"{words}: exit code {got}: {result} {said}")
        return result

    def whole(self, images):
        return [image for image in images if self.west.call("GET", f"/v2/images/{image}/file").data == self.data[image]]

    def begun_together(self, images, wanted, *words):
        """How many of the images a run begins while its link carries almost nothing."""
        def begun():
            return sum(self.west.show(image).status == 200 for image in images)

        process = self.mirror.start("--rate", "16KiB", *words)
        try:
            lib.wait_for(lambda: begun() >= wanted, 60)
            lib.wait_at_most(lambda: begun() > wanted, 2)
            return begun()
        finally:
            process.kill()
            process.communicate()


def small_together(s):
    images = [s.publish(f"small{n}", os.urandom(2 * lib.MIB)) for n in range(AT_ONCE + 4)]
    s.results.equal("--jobs limits the images", s.begun_together(images, 2, "--jobs", "2"), 2)
    s.run("--jobs", "2")
    images = [s.publish(f"more{n}", os.urandom(2 * lib.MIB)) for n in range(AT_ONCE + 4)]
    s.results.equal("without it, eight begin", s.begun_together(images, AT_ONCE), AT_ONCE)
    s.results.equal("the next run copies all", s.run()["copied"], len(images))
    s.results.equal("and they are whole", s.whole(images), images)


def large_alone(s):
    images = [s.publish(f"large{n}", os.urandom(CHUNK) + bytes(8 * CHUNK)) for n in range(3)]
    s.results.equal("a large image goes alone", s.begun_together(images, 1), 1)
    s.run()
    s.results.equal("all arrive", s.whole(images), images)


def shared_chunks(s):
    base = os.urandom(CHUNK)
    images = [s.publish(f"layer{n}", base + os.urandom(1000)) for n in range(AT_ONCE)]
    s.results.equal("a chunk that all images share crosses the link once", s.run()["link_bytes"] // CHUNK, 1)
    s.results.equal("all are whole", s.whole(images), images)
    s.results.equal("nothing stays in the spool", s.mirror.spooled(), [])


def quotas(s):
    theirs, _ = s.east.project("narrow"), s.west.project("narrow")
    s.west.cluster.tessera("host1", "quota", "set", "narrow", "image_count_uploading=1")
    old = [s.publish(f"narrow{n}", owner=theirs) for n in range(AT_ONCE)]
    s.run()
    s.results.equal("a project that may upload one image at a time gets all", s.whole(old), old)
    s.west.cluster.tessera("host1", "quota", "set", "narrow", "image_count_uploading=", f"image_count_total={AT_ONCE + 2}")
    for image in old:
        s.east.delete(image)
    new = [s.publish(f"next{n}", owner=theirs) for n in range(AT_ONCE)]
    s.run()
    s.results.equal("deleted images leave their quota to new ones that come together", s.whole(new), new)


def versions(s):
    """Each name gets two new versions between two runs. The source lists both of `twins`."""
    names = [f"weekly{n}" for n in range(AT_ONCE)]
    old = [s.publish(name) for name in (*names, "twins")]
    s.run()
    twins = {s.publish("twins") for _ in range(4)}
    newest = {}
    for name in names:
        old.append(s.publish(name))
        newest[name] = s.publish(name)
    for image in old:
        s.east.set(image, os_hidden=True)
    seen, ended = set(), threading.Event()

    def watch():
        with Site(s.west.cluster) as site:
            while not ended.is_set():
                seen.update(tuple(image["status"] for image in site.list(f"visibility=all&name={name}")) for name in names)

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        s.run()
    finally:
        ended.set()
        thread.join()
    s.results.equal("every list had one match, and an active one", seen, {("active",)})
    s.results.equal("each name finds its newest version", {name: s.west.list(f"visibility=all&name={name}")[0]["id"] for name in names}, newest)
    s.results.equal("versions that the source lists together do not hide each other", {image["id"] for image in s.west.list("visibility=all&name=twins")}, twins)
    s.results.equal("the next run has nothing to change", s.run()["updated"], 0)


def body(first, results):
    with lib.Cluster(hosts=1) as second, Site(first) as east, Site(second) as west:
        sites = Sites(east, west, results)
        for part in (small_together, large_alone, shared_chunks, versions, quotas):
            results.note(part.__name__)
            part(sites)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_many", body, hosts=1))
