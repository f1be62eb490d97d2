"""`tessera migrate glance` activates only data that has arrived whole, and deletes only what Glance says is gone. The Glance is played,
so that its records can disagree with its data, and its list with its images."""
import hashlib
import http.server
import json
import time

import lib
from lib.importing import serve
from lib.migration import clouds, migrate

DATA = bytes(lib.Body("glance", 70000))
NEARLY = DATA[:-1] + bytes([DATA[-1] ^ 1])
MD5 = hashlib.md5(DATA).hexdigest()


class Glance(http.server.BaseHTTPRequestHandler):
    """An image is its record, its `data`, whether that comes with a `length`, whether it is `listed`, and the `status` of a GET.
    One with a function `send` answers for its data itself."""

    images = {}
    knows_deleted = True

    def log_message(self, *_):
        pass

    def answer(self, status, body, length=True):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        if length:
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        parts = self.path.split("?")[0].split("/")[2:]
        image = Glance.images.get(parts[1]) if len(parts) > 1 else None
        if "marker=" in self.path and not Glance.knows_deleted:
            self.answer(400, {})
        elif parts == ["images"]:
            self.answer(200, {"images": [i["record"] for i in Glance.images.values() if i["listed"] and "os_hidden" not in self.path]})
        elif parts[0] == "metadefs":
            self.answer(200, {"namespaces": []})
        elif not image:
            self.answer(404, {})
        elif parts[2:] == ["file"] and "send" in image:
            image["send"](self)
        elif parts[2:] == ["file"]:
            self.answer(200, image["data"], image["length"])
        else:
            self.answer(image["status"], image["record"] if image["status"] == 200 else {})


def add(name, data, length=True, **fields):
    record = {"id": lib.new_id(), "name": name, "status": "active", "visibility": "public", "disk_format": "raw", "container_format": "bare",
              "size": None, "checksum": None, "min_disk": 0, "min_ram": 0, "os_hidden": False, "protected": False, "tags": [], "owner": "o",
              "created_at": "2020-01-01T00:00:00Z", "updated_at": "2020-01-01T00:00:00Z", **fields}
    Glance.images[record["id"]] = {"record": record, "data": data, "length": length, "listed": True, "status": 200}
    return Glance.images[record["id"]]


class BrokenLink:
    """Sends DATA, but each of the first @cuts replies ends after STEP bytes. `asked` has the offsets of the copy's requests.
    @ranges: what the server does with one. @cut: what happens instead of an end."""
    STEP = 9000

    def __init__(self, cuts, ranges="serves", cut="ends"):
        self.cuts, self.ranges, self.cut, self.asked = cuts, ranges, cut, []

    def __call__(self, request):
        first, _, last = request.headers.get("Range", "bytes=0-").removeprefix("bytes=").partition("-")
        if last:  # the inspection before the copy
            request.answer(200, DATA)
            return
        self.asked.append(int(first))
        start = 0 if self.ranges == "ignores" else int(first)
        if start and self.ranges == "refuses":
            request.answer(400, {})
            return
        rest = (NEARLY if start and self.ranges == "garbles" else DATA)[start:]
        request.send_response(206 if start else 200)
        request.send_header("Content-Length", str(len(rest)))
        if start:
            request.send_header("Content-Range", f"bytes {start - (self.ranges == 'shifts')}-{len(DATA) - 1}/{len(DATA)}")
        if self.ranges == "announces":
            request.send_header("Accept-Ranges", "bytes")
        request.end_headers()
        request.wfile.write(rest[:self.STEP])
        if self.cut == "pauses":
            time.sleep(7)
        if len(self.asked) > self.cuts:
            request.wfile.write(rest[self.STEP:])
        elif self.cut == "hangs":
            request.rfile.read()


def broken_links(cluster, results, config, state):
    step = BrokenLink.STEP
    cases = (("after each of many cuts, only the rest is fetched", BrokenLink(99), MD5, list(range(0, len(DATA), step))),
             ("a silent connection is replaced", BrokenLink(1, "announces", "hangs"), MD5, [0, step]),
             ("a pause of a source without ranges is waited out", BrokenLink(0, "refuses", "pauses"), MD5, [0]),
             ("a source that ignores the range", BrokenLink(1, "ignores"), MD5, [0, step]),
             ("a source that refuses it", BrokenLink(1, "refuses"), MD5, [0, step, 0]),
             ("a source that sends another part", BrokenLink(1, "shifts"), MD5, [0, step, 0]),
             ("a source that sends a wrong rest", BrokenLink(1, "garbles"), MD5, [0, step, 0]),
             ("parts that no checksum could verify are not joined", BrokenLink(1, "garbles"), None, [0, 0]))
    Glance.images.clear()
    for what, link, checksum, _ in cases:
        add(what, DATA, size=len(DATA), checksum=checksum)["send"] = link
    migrate(cluster, config)
    for (what, link, _, offsets), image in zip(cases, Glance.images.values()):
        results.equal(f"{what}: the requests", link.asked, offsets)
        results.equal(f"{what}: the copy", state(image), ("active", MD5))


def body(cluster, results):
    old = {**cluster.rc("admin"), "IMAGES": f"http://127.0.0.1:{serve(Glance)}"}
    config = clouds(cluster.dir, old=old, itself=cluster.rc("admin"))
    code, out, err = migrate(cluster, config, cloud="itself")
    results.check("the cluster is not its own source", code == 1 and "is this cluster itself" in err, out + err)
    good = [add("no size", DATA), add("no size and no length, but a checksum", DATA, False, checksum=MD5.upper()),
            add("a size and a checksum", DATA, size=len(DATA), checksum=MD5)]
    bad = [add("no size, and other data than its checksum says", NEARLY, checksum=MD5), add("no size, and no data", b""),
           add("no size, no checksum and no length", DATA[:-1], False), add("size 0, but data", DATA, size=0),
           add("size 0, and the checksum of other data", b"", size=0, checksum=MD5),
           add("a checksum that is cut off", NEARLY, size=len(DATA), checksum=MD5[:-1])]
    with lib.Client(cluster, "host1") as client:
        def state(image):
            shown = client.show(image["record"]["id"])
            return (shown.json()["status"], shown.json()["checksum"]) if shown.status == 200 else shown.status

        _, out, err = first = migrate(cluster, config)
        results.equal("a run that leaves images out fails", first[0], 1)
        for image in good:
            results.equal(f"{image['record']['name']}: copied", state(image), ("active", MD5))
        for image in bad:
            results.check(f"{image['record']['name']}: named, and not active", image["record"]["id"] in out and state(image) in
                          (("queued", None), ("saving", None)), f"{state(image)} {err}")
            image.update(data=DATA, length=True)
            image["record"].update(size=None, checksum=MD5)
        code, out, err = migrate(cluster, config)
        results.check("the next run copies them when Glance is mended", code == 0 and all(state(i) == ("active", MD5) for i in bad),
                      out + err if code else "")
        results.equal("an image with data cannot be queued again",
                      client.call("POST", f"/v1/images/{good[0]['record']['id']}/requeue", {"size": 0}).status, 409)
        results.equal("then all is alike", migrate(cluster, config, "--check")[0], 0)

        unlisted, failing, gone = good
        unlisted["listed"] = failing["listed"] = False
        failing["status"] = 500
        del Glance.images[gone["record"]["id"]]
        other = {**cluster.rc("admin"), "IMAGES": f"http://127.0.0.1:{serve(Glance)}"}
        _, out, _ = migrate(cluster, clouds(cluster.dir, old=old, other=other), "--delete", "--yes", cloud="other")
        results.equal("--delete keeps an image that came from another server", state(gone), ("active", MD5))
        results.check("it warns that this Glance was read under another URL", "from another URL" in out)
        Glance.knows_deleted = False
        _, out, _ = migrate(cluster, config, "--delete", "--yes")
        results.check("--delete keeps and names an image that Glance's database has lost",
                      state(gone) == ("active", MD5) and "nor a record of its deletion" in out)
        Glance.knows_deleted = True
        code, out, err = migrate(cluster, config, "--delete", "--yes")
        results.equal("--delete keeps an image that is only missing from the list", state(unlisted), ("active", MD5))
        results.check("it keeps and names one for which Glance fails", code == 1 and state(failing) == ("active", MD5) and
                      failing["record"]["id"] in out, f"{code} {state(failing)} {err}")
        results.equal("it deletes one that Glance does not have", state(gone), 404)
        results.check("and says so", "1 image was deleted in Tessera" in out)

        empty = add("empty", b"", size=0, checksum=hashlib.md5(b"").hexdigest())["record"]["id"]
        migrate(cluster, config)
        results.equal("an empty image can be queued again", client.call("POST", f"/v1/images/{empty}/requeue", {"size": 0}).status, 204)
        results.check("an event says so", lib.wait_until(lambda: "queued again" in json.dumps(client.call("GET", "/v1/events").json()), 30))
        broken_links(cluster, results, config, state)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("migrate_checks", body, hosts=2))
