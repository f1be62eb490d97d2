"""A cache changes no answer: each of many odd requests goes to a host and through a cache, and the replies and effects are compared."""
import itertools
import re
import socket

import lib
from lib import caches
from lib.cache_steps import upload

DATA = bytes(lib.Body(1, 70000))
OCTETS = "Content-Type: application/octet-stream"
JSON = "Content-Type: application/json"
LENGTH = "Content-Length: 5"
CHUNKED = "Transfer-Encoding: chunked"
EXPECT = "Expect: 100-continue"
TOKEN = "X-Auth-Token: {token}"
FRAMINGS = [([], b""), (["Content-Length: 0"], b""), ([LENGTH], b"hello"), ([LENGTH, EXPECT], b"hello"), (["Content-Length: 0", EXPECT], b""),
            ([LENGTH, "Expect: wonders"], b""), ([LENGTH, LENGTH], b"hello"), ([LENGTH, CHUNKED], b""), (["Content-Length: -1"], b""),
            ([CHUNKED], b"0\r\n\r\n"), ([CHUNKED], b"5;x=y\r\nhello\r\n0\r\nTrailer: 1\r\n\r\n"), ([CHUNKED, EXPECT], b"5\r\nhello\r\n0\r\n\r\n"),
            ([CHUNKED], b"5\r\nhello\r\nnonsense\r\n"), ([CHUNKED], b"nonsense\r\n"), (["Transfer-Encoding: gzip"], b""),
            ([LENGTH, "X-OpenStack-Image-Size: 6"], b"hello"), ([LENGTH, "Content-Encoding: gzip"], b"hello"),
            ([f"Content-Length: {1 << 60}", EXPECT], b"")]
READS = [[], ["Range: bytes=5-9"], ["Range: bytes=-5"], ["Range: bytes=0-"], ["Range: bytes=70000-"], ["Range: bytes=0-1,5-6"], ["Range: lines=1-2"],
         ["Range:"], ["Range: bytes=0-1", "Range: bytes=2-3"], ["Range: bytes=5-9", "If-Range: {etag}"], ["Range: bytes=5-9", 'If-Range: "other"'],
         ["Range: bytes=5-9", "If-Range:"], ["If-None-Match: {etag}"], ['If-None-Match: "other"'], ['If-Match: "other"'],
         ["Content-Range: bytes 5-9/70000"], [TOKEN], ["X-Auth-Token: other"], ["X-Service-Token: other"], ["X-Service-Token: {token}"],
         ["X-Service-Token:"], [OCTETS, JSON], ["Idempotency-Key: a", "Idempotency-Key: b"], ["Idempotency-Key: \x7f" + "k" * 300],
         ["Origin: https://dashboard.example"], ["Origin: https://other.example"], ["Accept: text/html"], ["Accept-Encoding: gzip"], [EXPECT],
         ["Connection: close"], ["Connection: Upgrade", "Upgrade: h2c"], ["Connection: X-Auth-Token"], ["Content-Length: 0"],
         ["X-Forwarded-Proto: http", "X-Forwarded-Host: elsewhere"], ["X-Odd: \xff\xfe"], ["X-Service-Token: \xff"]]
CHANGING = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\d{4}-\d\d-\d\dT[\d:.]+Z|127\.0\.0\.1:\d+")


def requests():
    """(first line, headers, body). {new} is a new image without data, and {image} has DATA."""
    for version in ("HTTP/1.1", "HTTP/1.0"):
        for (headers, body), target in itertools.product(FRAMINGS, ("{new}/file", "{new}/stage", "{image}/file")):
            yield f"PUT /v2/images/{target} {version}", [TOKEN, OCTETS, *headers], body
        for (headers, body), line in itertools.product(FRAMINGS, ("POST /v2/images", "GET /v2/images/{image}/file", "DELETE /v2/images/{new}")):
            yield f"{line} {version}", [TOKEN, JSON, *headers], body
        for headers, method in itertools.product(READS, ("GET", "HEAD")):
            yield f"{method} /v2/images/{{image}}/file {version}", [TOKEN, *headers], b""
        yield f"PUT /v2/images/{{new}}/file {version}", [OCTETS, LENGTH, EXPECT], b"hello"
        for token in ([], ["X-Auth-Token:"], ["X-Auth-Token: other"], ["Authorization: Bearer {token}"]):
            yield f"GET /v2/images/{{image}}/file {version}", token, b""
    for method, path in itertools.product(("GET", "HEAD", "OPTIONS", "POST", "BREW"), (
            "/", "/versions", "/v2/images/{new}/file", "/v2/images/{image}", "/v2/images/{image}/file?", "/v2/images/{image}/file?prefer=no",
            "/v2/images/{image}/file/", "//v2/images/{image}/file", "/v2/images/{image}/%66ile", "/v2/images/%zz", "/v2/images?name=%ff", "*",
            "https://named.example:1/versions", "https://named.example:1/v2/images/{image}/file", "/healthcheck", "/v1/join-cluster")):
        yield f"{method} {path} HTTP/1.1", [TOKEN], b""
    yield "GET /v2/images/{capitals}/file HTTP/1.1", [TOKEN], b""
    for hosts in (["Host: not valid"], ["Host:"], ["Host: a", "Host: b"]):
        yield "GET /versions HTTP/1.1", hosts, b""


def read_head(stream):
    status = int(stream.readline().split()[1])
    fields = (line.decode("latin-1").partition(":") for line in iter(stream.readline, b"\r\n"))
    return status, {name.lower(): value.strip() for name, _, value in fields}


def exchange(client, head, body):
    """The statuses, the last one's headers, and its body. A body with Expect is sent only after 100 Continue."""
    waits = EXPECT in head and "HTTP/1.1" in head
    with client.context.wrap_socket(socket.create_connection((client.address.hostname, client.address.port), 60),
                                    server_hostname=client.address.hostname) as connection, connection.makefile("rb") as stream:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(head.encode("latin-1") + (b"" if waits else body))
        status, headers = read_head(stream)
        statuses = [status]
        if status == 100:
            connection.sendall(body)
            status, headers = read_head(stream)
            statuses.append(status)
        data = b"" if head.startswith("HEAD") else stream.read(int(headers.get("content-length", 0)))
    for own in ("date", "connection", "x-openstack-request-id"):
        headers.pop(own, None)
    return statuses, {k: CHANGING.sub("*", v) for k, v in headers.items()}, CHANGING.sub("*", data.decode("latin-1"))


def outcome(client, direct, request, names):
    line, headers, body = request
    new = direct.create("new").json()["id"] if "{new}" in line else ""
    host = [] if "HTTP/1.0" in line or any(h.startswith("Host:") for h in headers) else ["Host: images.example"]
    reply = exchange(client, "\r\n".join([line, *host, *headers, "", ""]).format(new=new, **names), body)
    if not new:
        return reply

    def settled():
        shown = direct.show(new)
        record = shown.json() if shown.status == 200 else {"status": "deleted"}
        unsettled = record["status"] == "saving" or (record["status"] == "uploading" and reply[0][-1] != 204)
        return not unsettled and [record.get(key) for key in ("status", "size", "checksum")]
    return (*reply, lib.wait_until(settled, 30))


def test(cluster, results):
    with caches.Cache(cluster, "hv1") as cache, cache.client() as through, lib.Client(cluster, "host1") as direct:
        image = upload(direct, DATA)
        names = {"image": image, "token": cluster.token("host1"), "etag": direct.call("HEAD", f"/v2/images/{image}/file").headers["ETag"]}
        names["capitals"] = image.upper()
        statuses, different = set(), 0
        for request in requests():
            wanted, got = (outcome(client, direct, request, names) for client in (direct, through))
            statuses.update(wanted[0])
            if got != wanted:
                different += 1
                results.check(repr(request), False, "; ".join(f"{a!r:.400} instead of {b!r:.400}" for a, b in zip(got, wanted) if a != b))
        results.equal("all answers and their effects are the same", different, 0)
        results.equal("the requests meet many kinds of answers", {100, 200, 204, 206, 304, 400, 401, 404, 405, 409, 411, 413, 416} - statuses, set())
        results.check("the cache has served downloads itself", cache.metrics()['tessera_cache_read_bytes_total{from="disk"}'] > 0)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_cache_answers", test, hosts=2, settings={"cors_origins": "https://dashboard.example"}))
