"""Errors, warnings and events carry fields for programs, and the commands are exact about a host that is down."""
import lib
from lib import remedy


def error_of(reply):
    error = reply.json()["error"]
    return reply.status, error.get("reason"), error.get("id")


def errors(client, results):
    results.equal("an unknown route", error_of(client.call("GET", "/v1/nothing")), (404, "unknown_request", None))
    image = client.create("pieces").json()["id"]
    upload = client.call("POST", "/v1/uploads", {"image": image, "size": 5}).json()["id"]
    results.equal("a second upload", error_of(client.call("POST", "/v1/uploads", {"image": image, "size": 5})), (409, "upload_exists", upload))
    damaged = client.call("PUT", f"/v1/uploads/{upload}/pieces", b"12345", {"Accept": "application/json", "X-Tessera-Piece": "0", "X-Tessera-SHA256": "0" * 64})
    results.equal("a damaged piece", error_of(damaged), (400, "piece_checksum", None))
    client.delete(image)
    for data, reason in ((b"\1" * 4096, "wrong_format"), (b"QFI\xfb\0\0\0\1".ljust(4096, b"\0"), "unsafe")):
        image = client.create(reason, disk_format="qcow2").json()["id"]
        results.equal(f"data that is refused as {reason}", error_of(client.upload(image, data, headers={"Accept": "application/json"})), (415, reason, None))


def event(client, kind, code=None):
    def find():
        return next((e for e in client.call("GET", "/v1/events").json()["events"] if e["kind"] == kind and code in (None, e["object"]["id"])), None)
    return lib.wait_until(find, 60, 0.2) or {}


def host_down(cluster, client, results, asked, image):
    def said(*words):
        return remedy.on(cluster, asked, *words).stdout

    def warning():
        return next((w for w in cluster.status(asked)["warnings"] if w["code"] == "HOST_DOWN" and w["text"].endswith("down")), None)

    results.check("three hosts can lose one", lib.wait_until(lambda: "Can lose        any one host" in said("status"), 60, 0.2), said("status"))
    dead = next(name for name in cluster.names() if name != asked)
    cluster.kill(dead)
    results.equal("the warning has the host as a field", (lib.wait_until(warning, 60, 0.2) or {}).get("host"), dead)
    results.check("two of three can lose none", "Can lose        no further host" in said("status"), said("status"))
    states = {line.split()[0]: line.split(None, 2)[2].strip() for line in said("image", "locate", image).splitlines()[1:4]}
    results.equal("`image locate` does not call its replica present", states[dead], "host down")
    results.equal("and the others' are", states[asked], "present")
    results.check("`replica list` agrees", f"{dead} (host down)" in said("replica", "list"), said("replica", "list"))
    replica = next(r for r in client.call("GET", f"/v1/images/{image}/replicas").json()["replicas"] if r["host"] == dead)
    results.equal("`state` is still that of the record", (replica["state"], replica.get("host_state")), ("present", "down"))
    raised = event(client, "warning.raised", "QUORUM_AT_RISK")
    results.equal("the event of a warning says which images it names", (raised.get("images"), "parts" in raised), ([], False))


def run(cluster, results):
    asked = cluster.leader()
    with lib.Client(cluster, asked) as client:
        errors(client, results)
        failure = event(client, "image.upload_failed")
        results.check("the event of refused data has the cause", "qcow" in failure.get("detail", "").lower() and "ended early" not in failure["text"], str(failure))
        image = client.create("whole").json()["id"]
        assert client.upload(image, b"data").status == 204
        client.patch(image, [{"op": "replace", "path": "/protected", "value": True}, {"op": "add", "path": "/a", "value": "b"}])
        updated = event(client, "image.updated")
        results.equal("a change", (updated.get("changed"), updated.get("text")), (["protected", "properties"], 'Image "whole" was changed: protection, properties.'))
        results.check("each host gets a replica", lib.wait_until(
            lambda: [r["state"] for r in cluster.tessera(asked, "image", "locate", image)["replicas"]] == ["present"] * 3, 60, 0.2))
        host_down(cluster, client, results, asked, image)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("fields", run, settings={"replicas": 3}))
