"""`tessera mirror` between two clusters on loopback, through a relay that counts, holds and spoils what crosses the link.
test_mirror_network.py has a slow link in network namespaces, and a source that is restored or wiped."""
import contextlib
import hashlib
import os
import socket
import threading
import time
import urllib.parse

import lib
from lib.migration import clouds, migrate
from lib.mirrors import CHUNK, Mirror, codes, upload

MIB = lib.MIB
OVERHEAD = 300_000  # of a run: handshakes, lists and heads
DATA = {"Content-Type": "application/octet-stream"}
PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}


class Link:
    """Passes TCP on to `port`. `carried` counts what comes back. From `limit` bytes on nothing more does, until it is None again.
    The byte number `spoil` arrives changed."""

    def __init__(self, port):
        self.port, self.carried, self.limit, self.spoil = port, 0, None, None
        self.lock, self.listener = threading.Lock(), socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, far = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.port))
                for ends in ((near, far, False), (far, near, True)):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self.carry, args=ends, daemon=True).start()

    def count(self, data):
        with self.lock:
            at, self.carried = None if self.spoil is None else self.spoil - self.carried, self.carried + len(data)
            if at is None or at >= len(data):
                return data
            self.spoil += MIB  # and every megabyte after it
            return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]

    def carry(self, source, target, counted):
        sent = 0
        with contextlib.suppress(OSError):
            while data := source.recv(256 * 1024):
                sent += len(data)
                if counted and sent > OVERHEAD:  # connections that carry no image data stay open
                    lib.wait_at_most(lambda: self.limit is None or self.carried < self.limit, 200)
                target.sendall(self.count(data) if counted else data)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Sites:
    def __init__(self, source, target, results):
        self.source, self.target, self.results = source, target, results
        self.link = Link(urllib.parse.urlparse(source.host("host1")["api_url"]).port)
        self.mirror = Mirror(source, target, "https://" + self.link.address)
        self.there, self.there_demo = lib.Client(source, "host1"), lib.Client(source, "host1", "demo")
        self.here, self.here_demo = lib.Client(target, "host1"), lib.Client(target, "host1", "demo")
        self.projects = {source.authenticate("host1", a)[1]["project"]["id"]: target.authenticate("host1", a)[1]["project"]["id"]
                         for a in ("admin", "demo")}
        self.demo = source.authenticate("host1", "demo")[1]["project"]["id"]
        self.made = {}

    def run(self, what, *words, code=0):
        before = self.link.carried
        got, result, err = self.mirror.run(*words)
        self.results.check(f"{what}: exit code {code}", got == code, "" if got == code else f"{got} {result} {err}")
        return {**result, "carried": self.link.carried - before, "said": err}

    def status(self, image):
        reply = self.here.show(image)
        return reply.json()["status"] if reply.status == 200 else reply.status

    def differences(self, images):
        """The fields and members in which copies differ from their originals."""
        found = []
        for image in images:
            theirs, ours = self.there.show(image).json(), self.here.show(image).json()
            theirs["owner"] = self.projects.get(theirs["owner"], theirs["owner"])
            for record, client, ids in ((theirs, self.there, self.projects), (ours, self.here, {})):
                if record.get("visibility") == "shared":
                    listed = client.call("GET", f"/v2/images/{image}/members").json()["members"]
                    record["members"] = {ids.get(m["member_id"], m["member_id"]): m["status"] for m in listed}
            found += [(theirs["name"], key, theirs.get(key), ours.get(key)) for key in {*theirs, *ours} if theirs.get(key) != ours.get(key)]
        return found

    def act(self, image, action):
        assert self.there.call("POST", f"/v2/images/{image}/actions/{action}").status == 204


def credential(s):
    given = {k: s.mirror.credential[k] for k in ("id", "secret")}
    login = {"auth": {"identity": {"methods": ["application_credential"], "application_credential": given}}}
    token = s.there.call("POST", "/identity/v3/auth/tokens", login, token=False).headers["X-Subject-Token"]
    image = s.made["base"]
    for method, path, body in (("DELETE", f"/v2/images/{image}", None), ("POST", "/v2/images", {}), ("GET", "/v1/backup", None),
                               ("POST", f"/v2/images/{image}/actions/deactivate", None), ("POST", "/v1/join-tokens", None),
                               ("DELETE", f"/v1/mirror/images/{image}", None), ("POST", "/identity/v3/users", {"user": {"name": "u"}})):
        s.results.equal(f"the credential may not {method} {path[:24]}", s.there.call(method, path, body, token=token).status, 401)


def first_run(s):
    base, text = bytes(lib.Noise(1, 2 * CHUNK)), b"".join(b"line %d of a log file\n" % (n % 999) for n in range(400_000))
    fresh = bytes(lib.Noise(2, CHUNK))
    data = {"base": base, "derived": base + bytes(9 * CHUNK) + fresh + bytes(CHUNK) + fresh + fresh + b"end", "text": text,
            "empty": b"", "off": b"deactivated", "shared": b"shared", "private": b"private", "queued": None}
    fields = {"base": {"visibility": "public", "tags": ["golden", "a"], "protected": True, "min_disk": 3, "a/b~c": "d"},
              "derived": {"os_hidden": True, "visibility": "community"}, "off": {"visibility": "public"}, "private": {"visibility": "private"}}
    for name, body in data.items():
        s.made[name] = upload(s.there_demo if name == "text" else s.there, name, body, **fields.get(name, {}))
    s.act(s.made["off"], "deactivate")
    s.there.call("POST", f"/v2/images/{s.made['shared']}/members", {"member": s.demo})
    s.there_demo.call("PUT", f"/v2/images/{s.made['shared']}/members/{s.demo}", {"status": "accepted"})

    result = s.run("a run by tag", "--tag", "none", "--tag", "golden")
    s.results.equal("it copies only the tagged image", [i["id"] for i in s.here.list("visibility=all")], [s.made["base"]])
    result = s.run("a run for all", "--every", "1h")
    s.results.equal("every field and member is the source's", s.differences(s.made.values()), [])
    s.results.equal("and every byte", [name for name, body in data.items() if body and
                                       s.here.download(s.made[name])[1] != hashlib.sha256(body).hexdigest()], [])
    s.results.check("zeros, known and repeated chunks stay off the link, and text is compressed",
                    CHUNK < result["carried"] < CHUNK + 2 * OVERHEAD, str(result["carried"]))
    s.results.equal("the result counts what was here", (result["copied"], result["reused_bytes"], s.mirror.spooled()), (6, 2 * CHUNK, []))
    s.results.equal("a tenant has the same rights as at the source",
                    {name: s.here_demo.download(image)[0] for name, image in s.made.items()},
                    {name: s.there_demo.download(image)[0] for name, image in s.made.items()})
    result = s.run("a run without changes")
    s.results.equal("it copies nothing", [result[k] for k in ("images", "copied", "updated", "link_bytes")], [8, 0, 0, 0])


def compressed(s):
    path = f"/v1/images/{s.made['text']}/compressed"
    for what, expected, wanted in (("no range", 400, None), ("too long a range", 400, f"0-{CHUNK}"), ("a range behind the end", 416, "99999999-"),
                                   ("two ranges", 400, "0-1,5-6"), ("one byte", 200, "5-5")):
        reply = s.there_demo.call("GET", path, headers={"Range": f"bytes={wanted}"} if wanted else {})
        s.results.equal(f"compressed data with {what}", reply.status, expected)
    for _ in range(10):  # more than there are slots
        with lib.Client(s.source, "host1", "demo") as client:
            client.send("GET", f"/v1/images/{s.made['base']}/compressed", headers={"Range": f"bytes=0-{CHUNK - 1}"}).close()
    s.results.check("clients that leave free their slots",
                    lib.wait_until(lambda: s.there_demo.call("GET", path, headers={"Range": "bytes=0-9"}).status == 200, 30))


def read_only(s):
    full, queued, shared, demo = s.made["text"], s.made["queued"], s.made["shared"], s.projects[s.demo]
    url, times = f"http://127.0.0.1:{s.source.base + 300}/none", {"created_at": "2020-01-01T00:00:00Z", "updated_at": "2020-01-01T00:00:00Z"}
    changes = [("PATCH", f"/v2/images/{full}", [{"op": "add", "path": "/k", "value": "v"}], PATCH), ("DELETE", f"/v2/images/{full}", None, {}),
               ("PUT", f"/v2/images/{full}/tags/t", None, {}), ("DELETE", f"/v2/images/{s.made['base']}/tags/a", None, {}),
               ("POST", f"/v2/images/{full}/actions/deactivate", None, {}), ("POST", f"/v2/images/{s.made['off']}/actions/reactivate", None, {}),
               ("POST", f"/v2/images/{full}/members", {"member": "p"}, {}), ("DELETE", f"/v2/images/{shared}/members/{demo}", None, {}),
               ("PUT", f"/v2/images/{shared}/members/{demo}", {"status": "rejected"}, {}),
               ("PUT", f"/v2/images/{queued}/file", b"data", DATA), ("PUT", f"/v2/images/{queued}/stage", b"data", DATA),
               ("POST", f"/v2/images/{queued}/import", {"method": {"name": "web-download", "uri": url}}, {}),
               ("POST", f"/v2/images/{queued}/locations", {"url": url}, {}),
               ("PATCH", f"/v2/images/{queued}", [{"op": "add", "path": "/locations/-", "value": {"url": url, "metadata": {}}}], PATCH),
               ("POST", "/v1/uploads", {"image": queued, "size": 4}, {}), ("POST", f"/v1/images/{queued}/stream", None, {"X-Tessera-Grant": "01" * 32}),
               ("PUT", f"/v1/images/{full}/format", {"disk_format": "iso"}, {}), ("PUT", f"/v1/images/{full}/origin", {"from": "g", **times}, {}),
               ("POST", f"/v1/images/{s.made['empty']}/requeue", {"size": 0}, {})]
    for method, path, body, headers in changes:
        reply = s.here.call(method, path, body, headers)
        s.results.check(f"an administrator cannot {method} {path[:11]}{path[47:60]}", reply.status == 403 and s.link.address.encode() in reply.data,
                        "" if reply.status == 403 else repr(reply))
    header = {"X-Tessera-Mirror": s.source.status("host1")["cluster_id"]}
    s.results.equal("the mirror's header does not help the owner", s.here_demo.call("DELETE", f"/v2/images/{full}", headers=header).status, 403)
    s.results.equal("the page offers no changes", [r for r in s.here.call("GET", f"/v1/rights?images={full}").json()["images"][full]
                                                   if r in ("modify_image", "delete_image", "download_image")], ["download_image"])
    s.results.equal("nothing has changed", s.differences(s.made.values()), [])


def changes(s):
    s.there.patch(s.made["base"], [{"op": "remove", "path": "/a~1b~0c"}, {"op": "replace", "path": "/tags", "value": ["a"]},
                                   {"op": "replace", "path": "/name", "value": "renamed"}])
    s.there.patch(s.made["queued"], [{"op": "replace", "path": "/container_format", "value": "ovf"}])
    s.there.upload(s.made["queued"], b"late data")
    s.there.call("DELETE", f"/v2/images/{s.made['shared']}/members/{s.demo}")
    s.act(s.made["off"], "reactivate")
    result = s.run("a run after changes", "--tag", "golden")
    s.results.equal("they all arrive", s.differences(s.made.values()), [])
    s.results.equal("an image that lost its tag stays, and is reported", codes(result, "notes").get(s.made["base"]), "untagged")


def interrupted(s):
    """The command is killed in the second piece of an image, and a deactivation overtakes the data."""
    body = lib.Noise(3, 16 * CHUNK)
    image = s.made["large"] = upload(s.there, "large", body, visibility="public")
    s.act(s.made["private"], "deactivate")
    before = s.link.carried
    s.link.limit = before + 13 * CHUNK + CHUNK // 2
    process = s.mirror.start("--jobs", "1", "--every", "1s")
    try:
        lib.wait_for(lambda: s.link.carried >= s.link.limit or process.poll() is not None, 120)
        s.results.equal("a deactivation comes before the data", (s.status(s.made["private"]), s.status(image)), ("deactivated", "queued"))
        s.act(s.made["text"], "deactivate")
        s.act(image, "deactivate")
        s.results.check("and also while data is copied", lib.wait_until(lambda: s.status(s.made["text"]) == "deactivated", 25))
    finally:
        process.kill()
        process.communicate()
    s.link.limit = None
    s.results.equal("the spool has only the unfinished piece", len(s.mirror.spooled()), 5)
    result = s.run("the next run", "--every", "1h")
    s.results.check("it fetches only the three missing chunks", 3 * CHUNK <= result["link_bytes"] < 3 * CHUNK + 10_000, str(result["link_bytes"]))
    s.results.equal("the image is whole, and deactivated", (s.here.download(image)[1], s.here_demo.download(image)[0]), (body.sha256, 403))
    s.act(s.made["text"], "reactivate")


def damage_and_rate(s):
    body, plain = lib.Noise(4, 2 * MIB), Link(s.source.base + 300)
    image = s.made["damaged"] = upload(s.there, "damaged", body)
    s.mirror.write("http://" + plain.address)
    plain.spoil = MIB
    result = s.run("a link that changes bytes", code=1)
    s.results.check("the chunk is refused", s.status(image) == "queued" and "wrong checksum" in result["problems"][0]["why"], str(result["problems"]))
    s.results.check("the status warns", "RUN_FAILED" in [w["code"] for w in s.target.status("host1")["warnings"]])
    plain.listener.shutdown(socket.SHUT_RDWR)
    s.run("a source that does not answer", code=4)
    s.mirror.write(s.mirror.url)
    began = time.monotonic()
    s.run("a run under a rate limit", "--rate", "1MiB")
    took = time.monotonic() - began
    s.results.check("it takes its time, and brings the image", took > 1.9 and s.here.download(image)[1] == body.sha256, f"{took:.1f} s")
    status = s.target.status("host1")
    s.results.equal("the warning has gone, and the status has the run", ([w for w in status["warnings"] if w["code"].startswith("RUN_")],
                                                                        [r["kind"] for r in status["runs"]]), ([], ["mirror"]))


def two_at_once(s):
    bodies = {upload(s.there, f"twice{n}", lib.Noise(10 + n, MIB), k="v"): lib.Noise(10 + n, MIB) for n in range(6)}
    for image in bodies:
        s.there.call("POST", f"/v2/images/{image}/members", {"member": s.demo})
    runs = [s.mirror.start("-o", "json", host=host, spool=os.path.join(s.target.dir, f"spool-{host}")) for host in s.target.names()]
    ended = [Mirror.finish(process) for process in runs]
    s.results.check("two runs on two hosts both succeed", [e[0] for e in ended] == [0, 0], str([(e[1].get("problems"), e[2]) for e in ended]))
    s.run("the run after them")
    s.results.equal("the images are right", (s.differences(bodies), [s.here.download(i)[1] for i in bodies]), ([], [b.sha256 for b in bodies.values()]))


def deletions(s):
    gone, hidden = s.made["damaged"], s.made["derived"]
    policy = os.path.join(s.source.dir, "policy.yaml")
    with open(policy, "w", encoding="utf-8") as f:
        f.write('"get_image": "not \'derived\':%(name)s"\n')
    s.source.configure("host1", policy_file=policy)
    result = s.run("a policy hides an image", "--delete-after", "0s", code=1)
    s.results.equal("it stays, and is reported", (s.status(hidden), codes(result, "problems")), ("active", {hidden: "no_record"}))
    s.source.configure("host1", policy_file="")
    s.there.delete(gone)
    result = s.run("the source deletes an image")
    s.results.equal("it is deactivated for the delay", (s.status(gone), codes(result, "notes")), ("deactivated", {gone: "deleted"}))
    s.run("within the delay", "--delete-after", "1h")
    s.results.equal("it is still here", s.status(gone), "deactivated")
    result = s.run("after the delay", "--delete-after", "0s")
    s.results.equal("it is deleted, and no other", (s.status(gone), result["deleted"]), (404, 1))


def undeletion(s):
    image, path = s.made["base"], f"/v1/deleted-images/{s.made['base']}"
    for client in (s.there, s.here):
        assert client.call("PUT", "/v1/settings/delete_delay", {"value": "1h"}).status < 300
    s.there.patch(image, [{"op": "replace", "path": "/protected", "value": False}])
    s.there.delete(image)
    result = s.run("a deletion that can be undone", "--delete-after", "0s")
    s.results.equal("users get the image no more, and it stays", (s.here_demo.download(image)[0], codes(result, "notes")), (403, {image: "deletion_pending"}))
    assert s.there.call("POST", path + "/undelete").status < 300
    result = s.run("it is undeleted")
    s.results.equal("it is back without a copy", (s.differences([image]), s.here_demo.download(image)[0], result["link_bytes"]), ([], 200, 0))
    s.there.delete(image)
    assert s.there.call("DELETE", path).status < 300
    result = s.run("it is purged", "--delete-after", "0s")
    s.results.equal("it is deleted here, and can be purged", (result["deleted"], s.run("the next run")["notes"], s.here.call("DELETE", path).status), (1, [], 204))


def promotion(s):
    image, taken = s.made["text"], upload(s.here_demo, "ours", b"same")
    upload(s.there, "theirs", b"same", taken)
    s.results.equal("an image is promoted by its name", s.target.tessera("host1", "mirror", "promote", "text")["promoted"], [image])
    s.results.equal("its owner can change it", s.here_demo.patch(image, [{"op": "add", "path": "/k", "value": "v"}]).status, 200)
    s.results.equal("an own image cannot be promoted", s.target.tessera("host1", "mirror", "promote", taken), None)
    result = s.run("a run with a promoted image and an own one", code=1)
    s.results.equal("it names both", (codes(result, "notes"), codes(result, "problems")), ({image: "promoted"}, {taken: "id_taken"}))
    s.results.equal("and changes neither", (s.here.show(image).json()["k"], s.here.show(taken).json()["name"]), ("v", "ours"))
    s.run("a run with --adopt", "--adopt", "--yes")
    s.results.equal("the source wins", s.differences([image, taken]), [])

    own = upload(s.here, "of the second site", b"own")
    code, result, err = Mirror(s.target, s.source, s.target.host("host1")["api_url"]).run("--adopt")
    s.results.check("the other direction copies only that image and the second source's", (code, result.get("images")) == (0, 2), f"{result} {err}")
    s.run("and this one does not take it back", "--adopt")
    s.results.equal("so it stays writable", s.here.call("PUT", f"/v2/images/{own}/tags/t").status, 204)
    code, _, err = Mirror(s.target, s.target, s.target.host("host1")["api_url"]).run()
    s.results.check("a cluster does not mirror itself", code == 1 and "itself" in err, err)

    listed = s.target.tessera("host1", "mirror", "list")["images"]
    s.source.kill("host1")
    promoted = s.target.tessera("host1", "mirror", "promote", "--all")
    s.results.equal("all are promoted without the source", (len(promoted["promoted"]), s.target.tessera("host1", "mirror", "list")),
                    (len(listed), {"images": []}))
    s.results.equal("the deactivated ones are named", sorted(promoted["deactivated"]), sorted([s.made["private"], s.made["large"]]))


def second_source(s):
    """It has smaller chunks than this cluster. The copies from the first source are none of its business."""
    with lib.Cluster(hosts=2, settings={"chunk_bytes": MIB}) as other, lib.Client(other, "host1") as client:
        data = bytes(29 * MIB) + bytes(lib.Noise(5, 5 * MIB)) + bytes(MIB)
        image, mirror = upload(client, "odd", data), Mirror(other, s.target, other.host("host1")["api_url"])
        code, _, err = mirror.run(spool=mirror.config)
        s.results.check("a spool that is no directory is named", code == 1 and "spool directory" in err, err.strip())
        code, result, err = mirror.run()
        s.results.equal("a second source with other chunks", (code, err, s.here.download(image)[1], result.get("link_bytes", 0) // MIB),
                        (0, "", hashlib.sha256(data).hexdigest(), 5))
    s.mirror.write(s.mirror.url)


def migration(s):
    """A plain migration works between two clusters, too, and cannot change mirrored images."""
    image = upload(s.there, "migrated", b"migrated")
    code, out, err = migrate(s.target, clouds(s.source.dir, old=s.source.rc("admin")))
    s.results.check("migrate copies from another Tessera", code == 0 and not s.differences([image]), out + err if code else "")
    result = s.run("a mirror adopts what it has copied", "--adopt")
    s.results.equal("without reading its data", (result["link_bytes"], s.here.delete(image).status), (0, 403))


def body(target, results):
    with lib.Cluster(hosts=1, plain=True) as source:
        s = Sites(source, target, results)
        for part in (first_run, credential, compressed, read_only, changes, interrupted, damage_and_rate, two_at_once, deletions, undeletion,
                     migration, second_source, promotion):
            results.note(part.__name__)
            part(s)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror", body, hosts=2))
