"""Changes of images reach a webhook: signed, in order, and each at least once, though the receiver fails and the leader dies."""
import concurrent.futures
import http.server
import os
import tempfile
import threading
import time

import lib
from lib import blame
from lib.webhook_receiver import SECRET, Receiver


def messages(image, kind=""):
    """The messages about an image, each once, in order."""
    return list({m["message_id"]: m for m in Receiver.got
                 if m["payload"].get("image_id", m["payload"].get("id")) == image and m["event_type"].startswith(kind)}.values())


def seen(image):
    return [m["event_type"] for m in messages(image)]


def awaited(image, kind, count):
    lib.wait_at_most(lambda: len(messages(image, kind)) >= count, 30)
    return messages(image, kind)


def downloads(cluster, results, name):
    size, ranges = 32 << 20, 150  # more than the buffers of a connection hold
    with lib.Client(cluster, name) as client:
        record = client.create("fetched").json()
        image, path = record["id"], record["file"]
        client.upload(image, bytes(size))
        client.call("HEAD", path)
        client.call("GET", path)
        first = awaited(image, "image.send", 1)[0]
        results.equal("a download is reported", [first["priority"]] + [first["payload"][k] for k in ("bytes_sent", "owner_id", "receiver_tenant_id")],
                      ["INFO", size, record["owner"], record["owner"]])
        with lib.Client(cluster, name) as leaving, leaving.send("GET", path) as reply:
            reply.read(1000)
        broken = awaited(image, "image.send", 2)[1]
        results.check("one that breaks off is an error", broken["priority"] == "ERROR" and broken["payload"]["bytes_sent"] < size, str(broken))
        for n in range(ranges):
            client.call("GET", path, headers={"Range": f"bytes={n}-{n + 9}"})
    cluster.stop(name)

    def sums():
        return [sum(m["payload"][key] for m in messages(image, "image.send")[2:]) for key in ("requests", "bytes_sent")]

    results.check("a burst counts exactly, though its host stops", lib.wait_until(lambda: sums() == [ranges, 10 * ranges], 60), str(sums()))
    cluster.start(name)
    cluster.await_ready()


def members_and_imports(cluster, results, name):
    with lib.Client(cluster, name) as client:
        image = client.create("shared").json()["id"]
        path = f"/v2/images/{image}"
        member = client.call("POST", path + "/members", {"member": "p" * 32}).json()
        client.call("POST", path + "/import", {"method": {"name": "web-download", "uri": cluster.settings["webhook_url"]}})
        failed = awaited(image, "task.failure", 1)[0]
        task = client.call("GET", "/v2/tasks/" + failed["payload"]["id"]).json()
        results.equal("a failed import is reported", (seen(image)[-2:], failed["payload"]["message"]), (["image.prepare", "task.failure"], task["message"]))
        results.check("its event has the reason, too", lib.wait_until(lambda: any(
            task["message"] in e["text"] for e in client.call("GET", "/v1/events").json()["events"]), 30))
        results.check("a quota adds its check to the same batches", cluster.tessera(name, "quota", "set", "--default", "image_size_total=1000"))
        client.call("PUT", path + "/stage", bytes(5000), {"Content-Type": "application/octet-stream"})
        client.call("POST", path + "/import", {"method": {"name": "glance-direct"}})
        awaited(image, "image.activate", 1)
        results.equal("so is one that works", seen(image)[-4:], ["task.failure", "image.prepare", "image.upload", "image.activate"])
        client.call("PUT", f"{path}/members/{member['member_id']}", {"status": "accepted"})
        client.call("DELETE", f"{path}/members/{member['member_id']}")
    told = [m["payload"] for m in awaited(image, "image.member", 3)]
    results.equal("members have their status", [p["status"] for p in told], ["pending", "accepted", "accepted"])
    results.equal("and the time when they were added", [p["created_at"] for p in told[1:]], [member["created_at"]] * 2)


def changes_at_once(cluster, results):
    tags = [f"t{n:02}" for n in range(40)]
    with lib.Client(cluster, "host1") as client:
        image = client.create("tagged").json()["id"]

    def tag(n):
        with lib.Client(cluster, cluster.names()[n % 3]) as own:
            return [own.call("PUT", f"/v2/images/{image}/tags/{tags[n]}", headers={"Idempotency-Key": f"tag-{n}"}).status for _ in range(2)]

    with concurrent.futures.ThreadPoolExecutor(len(tags)) as pool:
        results.equal("requests at once succeed at all hosts, and so do their repetitions", list(pool.map(tag, range(len(tags)))), [[204, 204]] * len(tags))
    told = [m["payload"]["tags"] for m in awaited(image, "image.update", len(tags))]
    results.equal("each message has one tag more than the one before", [len(t) for t in told], list(range(1, len(tags) + 1)))
    results.equal("and the last one has all", told[-1], tags)


def members_of_a_large_image(cluster, results):
    """The outcome of such a change is too long to be recorded."""
    with lib.Client(cluster, "host1") as client:
        image = client.call("POST", "/v2/images", {"visibility": "shared", "a": "x" * 40000, "b": "x" * 40000}).json()["id"]
        for method, path, given in (("POST", "members", {"member": "partner"}), ("PUT", "members/partner", {"status": "accepted"})):
            first, again = (client.call(method, f"/v2/images/{image}/{path}", given, {"Idempotency-Key": "large"}) for _ in range(2))
            results.equal(f"a repeated {method} of a large image's member succeeds", (first.status, again.status), (200, 200))
            results.equal("with the same answer", again.json(), first.json())


def body(cluster, results):
    names = cluster.names()
    leader = cluster.leader()
    other = next(n for n in names if n != leader)
    with lib.Client(cluster, other) as client:
        reply = client.call("POST", "/v2/images", {"name": "told", "disk_format": "raw", "container_format": "bare"},
                            {"Idempotency-Key": "webhook-1"})
        again = client.call("POST", "/v2/images", {"name": "told", "disk_format": "raw", "container_format": "bare"},
                            {"Idempotency-Key": "webhook-1"})
        image = reply.json()["id"]
        results.equal("answers are as without a webhook", (reply.status, again.status, again.json()["id"], reply.json()["name"]),
                      (201, 201, image, "told"))
        results.equal("an upload, too", client.upload(image, bytes(5000)).status, 204)
        patched = client.patch(image, [{"op": "replace", "path": "/name", "value": "renamed"}])
        results.equal("and a patch", (patched.status, patched.json()["name"]), (200, "renamed"))
        results.check("the receiver refuses at first", Receiver.refused.wait(20))
        cluster.kill(leader)
        Receiver.works.set()
        results.check("another host leads", lib.wait_until(lambda: cluster.leader() not in (None, leader), 30))
        lib.wait_for(lambda: client.delete(image).status == 204, 20)
        wanted = ["image.create", "image.prepare", "image.upload", "image.activate", "image.update", "image.delete"]
        results.check("all of it arrives in order", lib.wait_until(lambda: seen(image) == wanted, 40), str(seen(image)))
    last = [m for m in Receiver.got if m["event_type"] == "image.delete"][-1]["payload"]
    results.equal("with the fields of Glance", (last["name"], last["size"], last["deleted"], last["status"]), ("renamed", 5000, True, "deleted"))
    results.equal("and signed", Receiver.bad, [])
    results.equal("with the token", Receiver.logins, {"Bearer to.ken="})
    cluster.start(leader)
    results.check("all hosts are back", cluster.await_ready() is not None)
    members_and_imports(cluster, results, other)
    changes_at_once(cluster, results)
    members_of_a_large_image(cluster, results)
    downloads(cluster, results, cluster.leader())
    slow(cluster, results)
    if lib.LONG:
        Receiver.works.clear()
        with lib.Client(cluster, "host1") as client:
            client.create("waits")
        time.sleep(62)
        blame.only(cluster, results, "a receiver that fails", cluster.names(), "WEBHOOK_FAILS")


def slow(cluster, results):
    """A receiver that takes its time keeps no host from its end, and gets the rest from the next leader."""
    Receiver.pause = 3
    leader = cluster.leader()
    with lib.Client(cluster, next(n for n in cluster.names() if n != leader)) as client:
        before = len(Receiver.got)
        images = [client.create(f"slow {n}").json()["id"] for n in range(20)]
        results.check("a slow receiver gets the first", lib.wait_until(lambda: len(Receiver.got) > before + 1, 20))
        began = time.monotonic()
        cluster.stop(leader)
        took = time.monotonic() - began
        results.timely("the host that sends stops at once", took < 20, f"{took:.1f} s")
        Receiver.pause = 0
        results.check("the receiver gets the other messages, too", lib.wait_until(lambda: all(seen(image) for image in images), 30))
        order = list(dict.fromkeys(m["payload"]["id"] for m in Receiver.got if m["payload"].get("id") in images))
        results.equal("in order", order, images)
    cluster.start(leader)


def main():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server, tempfile.TemporaryDirectory() as folder:
        server.handle_error = lambda *_: None  # a host that stops ends its call
        threading.Thread(target=server.serve_forever, daemon=True).start()
        secret = os.path.join(folder, "secret")
        with open(secret, "wb") as f:
            f.write(SECRET + b"\n")
        token = os.path.join(folder, "token")
        with open(token, "wb") as f:
            f.write(b"\xef\xbb\xbfto.ken= \r\n")  # as an editor of Windows saves it
        try:
            return lib.run_test("test_webhook", body, settings={
                "webhook_url": f"http://127.0.0.1:{server.server_port}/images", "webhook_secret_file": secret, "down_ms": "3s",
                "webhook_token_file": token, "import_ports": server.server_port, "import_addresses_allowed": "127.0.0.1/32"})
        finally:
            server.shutdown()


if __name__ == "__main__":
    raise SystemExit(main())
