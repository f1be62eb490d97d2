"""An upload through a cache survives the death of a host, and gets the replies that a host would give."""
import concurrent.futures
import contextlib
import datetime
import hashlib
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import time

import lib
from lib import caches

PIECE = 16 * lib.MIB
DATA = bytes(lib.Body(1, lib.MIB))
OCTETS = {"Content-Type": "application/octet-stream"}
NOVA = {"User-Agent": "python-glanceclient", "Accept": "*/*"}
NEW_NOVA = {**NOVA, "Accept": "application/json"}  # from glanceclient 4.14 on
PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}


def blocks(count, first=0):
    """Blocks of one MiB that all differ."""
    return (n.to_bytes(8, "big") + DATA[8:] for n in range(first, first + count))


def holds(client, image, count):
    expected = hashlib.sha256(b"".join(blocks(count))).hexdigest()
    return client.show(image).json()["status"] == "active" and client.download(image)[:3] == (200, expected, count * lib.MIB)


def streams(client, image):
    return [one for one in client.call("GET", "/v1/uploads").json()["uploads"] if one["image"] == image]


def new_image(client, **fields):
    return lib.wait_until(lambda: client.create("snapshot", **fields).json()["id"], 30)


def bytes_of_pieces(client, image):
    upload = streams(client, image)[0]
    return len(client.call("GET", f"/v1/uploads/{upload['id']}/pieces").json()["pieces"]) * PIECE


@contextlib.contextmanager
def half_sent(cache, direct, image, headers=None, token=None):
    """A chunked PUT of which the hosts have one piece. Yields a function that sends the rest, and returns the reply."""
    def send(parts):
        for part in parts:
            client.connection.send(b"%x\r\n%s\r\n" % (len(part), part))

    def finish():
        send([*blocks(1, 17), b""])
        reply = client.connection.getresponse()
        return lib.Reply(reply.status, reply.headers, reply.read())

    with cache.client() as client:
        client.connect(120).request("PUT", f"/v2/images/{image}/file", headers={
            **client.headers(token), **OCTETS, "Transfer-Encoding": "chunked", **(headers or {})})
        send(blocks(17))
        if not lib.wait_until(lambda: bytes_of_pieces(direct, image) == PIECE, 60):
            raise cache.failure("sends no piece")
        yield finish


def same_replies(results, cache, direct):
    """Each case goes to a host and through the cache, with an image of its own."""
    def outcome(client, body, fields, prepare, **options):
        image = new_image(direct, **fields)
        prepare(image)
        reply = client.upload(image, body, **options)
        shown = direct.show(image)
        headers = sorted((name, value.replace(client.address.netloc, "HOST")) for name, value in reply.headers.items()
                         if name.lower() not in ("date", "x-openstack-request-id", "connection"))
        return (reply.status, headers, reply.data.replace(image.encode(), b"ID"), streams(direct, image),
                shown.status == 200 and [shown.json()[key] for key in ("status", "size", "os_hash_value")])

    def compare(what, status, body=DATA, fields=None, prepare=lambda _: None, account="admin", headers=None):
        for chunked, agent in ((False, {}), (True, NOVA), (True, NEW_NOVA)):
            with cache.client(account) as through, lib.Client(direct.cluster, direct.name, account) as host:
                got, wanted = (outcome(client, body, fields or {}, prepare, chunked=chunked, headers={**agent, **(headers or {})})
                               for client in (through, host))
            how = f"chunked, accepting {agent['Accept']}" if chunked else "with a length"
            results.equal(f"{what}, {how}: {status} as from a host", (got[0], got), (status, wanted))
            if agent is NEW_NOVA and status >= 400:
                results.check("with the reason where glanceclient looks for it", "message" in json.loads(got[2]))

    compare("data", 204)
    compare("one byte", 204, b"x")
    compare("no data", 204, b"")
    compare("an active image", 409, prepare=lambda image: direct.upload(image, b"first"))
    compare("a deleted image", 404, prepare=direct.delete)
    compare("no formats", 400, fields={"disk_format": None})
    compare("a hidden image", 404, account="demo")
    compare("another project's image", 403, fields={"visibility": "public"}, account="demo")
    compare("a bad token", 401, headers={"X-Auth-Token": "bad"})
    compare("a wrong type", 415, headers={"Content-Type": "text/plain"})
    compare("a wrong store", 400, headers={"X-Image-Meta-Store": "none"})
    compare("a wrong format", 415, fields={"disk_format": "qcow2"})
    compare("a format that only the end shows", 415, b"short", fields={"disk_format": "iso"})
    compare("the announced size", 204, headers={"X-OpenStack-Image-Size": str(len(DATA))})
    compare("less than announced", 400, headers={"X-OpenStack-Image-Size": str(len(DATA) + 1)})
    compare("more than announced", 400, headers={"X-OpenStack-Image-Size": str(len(DATA) - 1)})
    for what, fields, size in (("a wrong format", {"disk_format": "qcow2"}, len(DATA)), ("too little data", {}, len(DATA) + 1)):
        image = new_image(direct, **fields)
        with cache.client() as through:
            through.upload(image, DATA, chunked=True, headers={"X-OpenStack-Image-Size": str(size)})
        results.check(f"after {what}, the image shows that its upload has failed", lib.wait_until(
            lambda image=image: {"id": image, "fault": "upload_failed"} in direct.call("GET", "/v1/image-faults").json()["images"], 30))


def quota(results, cache, direct):
    with cache.client("demo") as through, lib.Client(direct.cluster, direct.name, "demo") as host:
        path = "/v1/quotas/" + host.show(new_image(host)).json()["owner"]
        direct.call("PUT", path, {"limits": {"image_size_total": 20}})
        images = [new_image(host) for _ in range(2)]
        got = [client.upload(image, blocks(24), headers=NOVA) for client, image in zip((through, host), images)]
        seen = [(reply.status, reply.headers["Content-Type"], re.sub(rb"needs \d+", b"", reply.data)) for reply in got]
        results.equal("a body that outgrows the quota gets a host's 413", (got[0].status, seen[0]), (413, seen[1]))
        refusal = through.upload(images[0], blocks(24), headers=NEW_NOVA).json()
        results.equal("whose reason a new glanceclient finds", refusal.get("message"), refusal["error"]["message"])
        results.equal("and leaves a queued image without an upload", (host.show(images[0]).json()["status"], streams(host, images[0])), ("queued", []))
        results.equal("which takes data that fills the quota exactly", through.upload(images[0], blocks(20), headers=NOVA).status, 204)
        direct.call("DELETE", path)


def running(results, cache, direct):
    """What others can do while an upload runs."""
    image = new_image(direct)
    with half_sent(cache, direct, image) as finish, cache.client() as second:
        upload = "/v1/uploads/" + streams(direct, image)[0]["id"]
        piece = {"X-Tessera-Piece": "0"}
        guess = {**piece, "X-Tessera-Grant": streams(direct, image)[0]["fingerprint"]}
        results.equal("no other request adds data", [
            second.upload(image, DATA).status, direct.upload(image, DATA).status,
            direct.call("PUT", upload + "/pieces", bytes(PIECE), piece).status, direct.call("POST", upload + "/seal").status,
            direct.call("PUT", f"/v1/images/{image}/stream", DATA, guess).status], [409, 409, 409, 409, 403])
        qcow2 = [{"op": "replace", "path": "/disk_format", "value": "qcow2"}]
        results.equal("the image is saving, and keeps its format", (
            direct.show(image).json()["status"], direct.call("PATCH", f"/v2/images/{image}", qcow2, PATCH).status), ("saving", 403))
        results.check("and the first one ends well", finish().status == 204 and holds(direct, image, 18))
    image = new_image(direct)
    with half_sent(cache, direct, image) as finish:
        direct.delete(image)
        results.equal("an image that is deleted meanwhile gives 410", finish().status, 410)
    image = new_image(direct)
    with half_sent(cache, direct, image, NOVA):
        pass
    results.check("an upload whose client leaves is canceled",
                  lib.wait_until(lambda: not streams(direct, image), 30) and direct.show(image).json()["status"] == "queued")
    with cache.client() as client:
        results.equal("the rest of its body is refused", client.upload(image, blocks(1), headers=NOVA).status, 409)
        results.equal("and a whole body of another client is not", client.upload(image, blocks(16)).status, 204)
    results.check("which may end with a full piece", holds(direct, image, 16))


def grants(results, direct):
    mine, other = new_image(direct), new_image(direct)
    grant = {"X-Tessera-Grant": os.urandom(32).hex()}

    def put(image, number=0):
        return direct.call("PUT", f"/v1/images/{image}/stream", b"data", {**grant, "X-Tessera-Piece": str(number)}, token=False).status

    begun = [direct.call("POST", f"/v1/images/{mine}/stream", headers=grant).json()["id"] for _ in range(2)]
    results.equal("a beginning can be repeated", begun[0], begun[1])
    results.equal("a grant opens its own upload only, in order", [put(other), put(mine, 1), put(mine), put(mine, 1)], [403, 400, 200, 400])
    direct.call("DELETE", f"/v1/images/{mine}/stream", headers=grant, token=False)
    results.equal("and only once", [put(mine), direct.call("POST", f"/v1/images/{mine}/stream", headers=grant).status], [409, 409])


def short_token(cluster, direct):
    """A token ends with its application credential."""
    user = cluster.authenticate(direct.name)[1]["user"]["id"]
    end = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=8)
    made = direct.call("POST", f"/identity/v3/users/{user}/application_credentials", {"application_credential": {
        "name": lib.new_id(), "expires_at": end.strftime("%Y-%m-%dT%H:%M:%S")}}).json()["application_credential"]
    return direct.call("POST", "/identity/v3/auth/tokens", {"auth": {"identity": {
        "methods": ["application_credential"], "application_credential": {"id": made["id"], "secret": made["secret"]}}}},
        token=False).headers["X-Subject-Token"]


def stock_client(cluster, results, cache, direct):
    image = new_image(direct)
    done = subprocess.run(["glance", "--os-image-url", cache.url, "--os-cacert", cache.ca_file, "image-upload", image],
                          input=b"".join(blocks(17)), env=cluster.environment(direct.name), capture_output=True, timeout=120, check=False)
    results.check("the glance command uploads from a pipe", done.returncode == 0 and holds(direct, image, 17), done.stderr.decode())


def killed_in_body(cluster, results, cache):
    """The victim is frozen first, so that it dies with a request under way."""
    def body():
        yield from blocks(20)
        lib.pause(cluster.host(victim)["pid"])
        killer.start()
        yield from blocks(50, 20)

    with cache.client() as client:
        victim = client.call("GET", "/v1/status").json()["answered_by"]
        killer = threading.Timer(1.5, cluster.kill, [victim])
        image = new_image(client)
        reply = client.upload(image, body(), headers=NOVA, timeout=180)
        killer.join()
        results.check("an upload survives the death of a host during its body", reply.status == 204 and holds(client, image, 70), repr(reply))
    cluster.start(victim)
    cluster.await_ready()


def freeze_checker(cluster, image, upload):
    """Freezes the host that begins the image's session, and returns its name."""
    hosts = cluster.hosts()
    while not upload.done():
        for host in hosts:
            if f"upload of image={image} session=".encode() in pathlib.Path(host["log_file"]).read_bytes():
                lib.pause(host["pid"])
                return host["name"]
        time.sleep(0.002)
    return None


def killed_in_check(cluster, results, cache):
    """A check can be faster than this test, which then tries again."""
    with cache.client() as client, concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(8):
            image = new_image(client)
            upload = pool.submit(client.upload, image, blocks(16), headers=NOVA, timeout=180)
            victim = freeze_checker(cluster, image, upload)
            if victim:
                with lib.Client(cluster, next(name for name in cluster.names() if name != victim)) as other:
                    if lib.wait_until(lambda: other.show(image).json()["status"], 30) != "active":
                        break
                os.kill(cluster.host(victim)["pid"], signal.SIGCONT)
            upload.result()
        else:
            raise lib.ClusterFailure("no check was caught")
        cluster.kill(victim)
        reply = upload.result()
        results.check("an upload survives the death of the host that checks it", reply.status == 204 and holds(client, image, 16), repr(reply))
    return victim


def given_up(cluster, results, cache, down):
    """Without a quorum, the cache gives up, and cancels the upload when the hosts are back."""
    last, second = (name for name in cluster.names() if name != down)
    cache.configure(cache_body_wait_ms="1s")
    with lib.Client(cluster, last) as direct:
        image = new_image(direct)
        with half_sent(cache, direct, image, NOVA) as finish:
            cluster.kill(last, second)
            results.equal("a cache without hosts gives up with a status that Nova does not repeat", finish().status, 502)
        cache.configure(cache_body_wait_ms=None)
        cluster.start(*cluster.names())
        cluster.await_ready()
    with lib.Client(cluster, last) as direct:
        results.check("and leaves nothing behind", lib.wait_until(lambda: not streams(direct, image), 60) and direct.show(image).json()["status"] == "queued")


def stopped(cluster, results, cache):
    cache.configure(drain_timeout_ms="100ms")
    with lib.Client(cluster, "host1") as direct:
        image = new_image(direct)
        with half_sent(cache, direct, image):
            cache.stop()
        results.check("a cache that stops cancels the uploads that it cuts", lib.wait_until(lambda: not streams(direct, image), 30))
    cache.start()


def killed(cluster, results, cache):
    """As at a host, the image then takes another body, but not the rest of the one that was cut."""
    notes = pathlib.Path(cache.data_dir, "uploads.json")
    with lib.Client(cluster, "host1") as direct:
        image = new_image(direct)
        with half_sent(cache, direct, image, NOVA):
            lib.wait_for(lambda: image in notes.read_text(), 30)
            cache.kill()
        notes.write_text(json.dumps({"short": image, "0" * 64: "x\r\n", "1" * 64: 1, **json.loads(notes.read_text())}))
        cache.start()
        results.check("a cache that was killed cancels its upload when it starts", lib.wait_until(lambda: not streams(direct, image), 30))
        with cache.client() as client:
            results.equal("the image then takes a whole body only", [client.upload(image, DATA, headers=h).status for h in (NOVA, {})], [409, 204])
        results.check("and the cache keeps no note of any upload", lib.wait_until(lambda: json.loads(notes.read_text()) == {}, 30))


def test(cluster, results):
    with caches.Cache(cluster, "hv1") as cache:
        with lib.Client(cluster, "host1") as direct:
            image, token = new_image(direct), short_token(cluster, direct)
            with half_sent(cache, direct, image, token=token) as finish:
                same_replies(results, cache, direct)
                quota(results, cache, direct)
                expired = lib.wait_until(lambda: direct.call("GET", "/v2/images", token=token).status == 401, 30)
                results.check("an upload outlives its token", expired and finish().status == 204 and holds(direct, image, 18))
            running(results, cache, direct)
            grants(results, direct)
            stock_client(cluster, results, cache, direct)
        killed_in_body(cluster, results, cache)
        given_up(cluster, results, cache, killed_in_check(cluster, results, cache))
        stopped(cluster, results, cache)
        killed(cluster, results, cache)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_cache_upload", test))
