"""Whoever has the files of a cache reads only what its users' live tokens, or orders to warm it, open.

The test speaks the peer protocol itself, with the certificates of real caches."""
import base64
import concurrent.futures
import contextlib
import hashlib
import http.server
import json
import pathlib
import re
import ssl
import struct
import threading
import time

import lib
from lib import blame, caches
from lib.cache_protocol import (BUSY, CACHE_CHUNK, FORBIDDEN, GONE, GRANT, HELLO, INVALID, NO_QUORUM, NOT_FOUND, PING, PROTOCOL, RENEW, REPORT,
                                SOURCES, UNAUTHORIZED, Holder, address, openssl)

CHUNK = 64 * 1024


class Stage:
    """The cache `neighbour` runs, and holds both images. Only the files of the other cache are in use."""

    def __init__(self, cluster, results, taken, neighbour):
        self.cluster, self.results, self.neighbour, self.data = cluster, results, neighbour, {}
        self.holder, self.other = Holder(taken), Holder(neighbour)
        self.token = cluster.token("host1", "demo")
        self.own, self.secret = self.image("demo"), self.image("admin")
        self.givers = {"a host": self.holder.host, "a cache": address(neighbour.config_file, "peer_listen")}
        for cache, account, image in ((taken, "demo", self.own), (neighbour, "demo", self.own), (neighbour, "admin", self.secret)):
            with cache.client(account) as client:
                assert client.call("GET", f"/v2/images/{image}/file").data == self.data[image]
        taken.stop()

    def call(self, method, path, body=None, host="host1", **more):
        with lib.Client(self.cluster, host) as client:
            return client.call(method, path, body, **more)

    def image(self, account, **fields):
        with lib.Client(self.cluster, "host1", account) as client:
            image = client.create("disk", **fields).json()["id"]
            self.data[image] = bytes(lib.Body(len(self.data), 3 * CHUNK))
            assert client.upload(image, self.data[image]).status == 204
        return image

    def opens(self, image, **reason):
        grant = self.holder.grant(image=image, **(reason or {"token": self.token}))
        return grant if isinstance(grant, int) else self.holder.chunk(grant) == self.data[image][:CHUNK] and "data"

    def listed(self, query="", host="host1"):
        return {cache["name"]: cache for cache in self.call("GET", "/v1/caches" + query, host=host).json()["caches"]}

    def soon(self, what, check):
        self.results.check(what, lib.wait_until(check, 30, 0.1))


def check_calls(s):
    by_hash = hashlib.sha256(s.data[s.secret][:CHUNK]).digest()
    closed = set(range(1, 32)) - {PING, HELLO, GRANT, SOURCES, REPORT, RENEW, CACHE_CHUNK}
    mine, theirs = (who.grant(image=s.own, token=s.token) for who in (s.holder, s.other))
    secret = s.other.grant(image=s.secret, token=s.cluster.token("host1"))
    bad = [theirs, secret, mine[:12] + secret[12:], mine[:28] + secret[28:96] + mine[96:], bytes(160)]
    s.cluster.configure("host1", cache_grant_ms="1s")
    short = s.holder.grant(image=s.own, token=s.token)
    s.cluster.configure("host1", cache_grant_ms="1h")
    for giver, where in s.givers.items():
        s.results.equal(f"{giver} refuses every call of hosts", {s.holder.call(kind, by_hash, where) for kind in closed}, {(FORBIDDEN, b"", b"")})
        s.soon(f"{giver} gives a chunk under a grant", lambda at=where: s.holder.chunk(mine, 2, at) == s.data[s.own][2 * CHUNK:])
        s.results.equal("but none behind the image's end", {s.holder.chunk(mine, n, where) for n in (3, 2**32 - 1)}, {NOT_FOUND})
        s.results.equal("none under foreign or forged grants", {s.holder.chunk(grant, 0, where) for grant in bad}, {FORBIDDEN})
        s.soon("and none when the grant has ended", lambda at=where: s.holder.chunk(short, 0, at) == UNAUTHORIZED)
    s.results.equal("such grants name no sources", {s.holder.call(SOURCES, grant)[0] for grant in bad}, {FORBIDDEN})
    s.results.equal("and are not extended", [s.holder.grant(grant=grant.hex()) for grant in (*bad, short)], [FORBIDDEN] * 5 + [UNAUTHORIZED])
    longer = s.holder.grant(grant=mine.hex(), image=s.secret)
    s.results.check("an extension changes only the end", longer[:20] + longer[28:96] == mine[:20] + mine[28:96] and longer != mine)
    s.results.equal("malformed heads", {s.holder.call(kind, head)[0] for kind in range(GRANT, CACHE_CHUNK + 1) for head in (b"", b"[]")}, {PROTOCOL})


def check_limits(s):
    def header(kind, head, body=0):
        return struct.pack("<BBHIII", 1, kind, 0, 1, 4 + head + body, head)

    def answers(connection, request):
        connection.settimeout(20)  # less than a server waits for the rest of a frame
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            connection.sendall(request)
            return connection.recv(16) != b""
        return False

    for giver, where in s.givers.items():
        with contextlib.ExitStack() as stack:
            large = (header(GRANT, 65537), header(3, 48, lib.MIB), header(REPORT, 2, 2 * lib.MIB))
            s.results.check(f"{giver} hangs up at the header of a large request",
                            not any(answers(stack.enter_context(s.holder.connect(where)), h) for h in large))
            many = []
            for _ in range(11):
                many.append(stack.enter_context(s.holder.connect(where)))
                assert answers(many[-1], header(PING, 0))
            s.results.equal("and keeps a cache's last eight connections", [answers(c, header(PING, 0)) for c in many], [False] * 3 + [True] * 8)
    with s.holder.connect(s.holder.host) as connection, connection.makefile("rb") as replies:
        connection.sendall((header(REPORT, 2 * lib.MIB) + b"[]".ljust(2 * lib.MIB)) + (header(PING, 1) + b"x") * 100)
        first = struct.unpack("<BBHIII", replies.read(16))
        replies.read(first[4] - 4)
        s.results.equal("requests wait behind a report of the largest size", (first[1], replies.read(1600)[1::16]), (REPORT, bytes([PING]) * 100))


def check_users(s):
    equal, path = s.results.equal, f"/v2/images/{s.secret}"
    token, about = s.cluster.authenticate("host1", "demo")
    project = about.get("token", about)["project"]["id"]
    equal("a token opens its own image, and no other", [s.opens(s.own, token=token), s.opens(s.secret)], ["data", NOT_FOUND])
    s.call("DELETE", "/identity/v3/auth/tokens", host="host2", headers={"X-Subject-Token": token})
    equal("revoked and false tokens", {s.opens(s.own, token=t) for t in (token, "", "x", None, s.token + "\r\nX: y")}, {UNAUTHORIZED})
    for what, request, expected in (("shared", ("POST", path + "/members", {"member": project}), "data"),
                                    ("deactivated", ("POST", path + "/actions/deactivate"), FORBIDDEN),
                                    ("reactivated", ("POST", path + "/actions/reactivate"), "data"),
                                    ("no longer shared", ("DELETE", f"{path}/members/{project}"), NOT_FOUND)):
        s.call(*request, host="host2")
        equal(f"{what} through another host", s.opens(s.secret), expected)
    public = s.image("admin", visibility="public")
    equal("only a public image may be served offline", [s.holder.ask(GRANT, image=i, token=s.token)["public"] for i in (public, s.own)], [True, False])
    grant = s.holder.grant(image=public, token=s.token)
    s.call("DELETE", f"/v2/images/{public}", host="host2")
    equal("a deleted image", [s.opens(public), s.holder.grant(grant=grant.hex())], [NOT_FOUND] * 2)
    stored = b"".join(p.read_bytes() for p in pathlib.Path(s.holder.cache.dir).rglob("*") if p.is_file())
    s.results.check("a cache stores no token, and no key of the cluster", s.token.encode() not in stored and b"cluster_key" not in stored)


def check_orders(s):
    def order(**body):
        return s.call("POST", "/v1/cache-orders", body)

    equal = s.results.equal
    elsewhere = order(image=s.secret, zone="b").json()["id"]
    s.holder.ask(REPORT, zone="b")
    equal("a cache cannot move itself into a zone that is warmed", s.opens(s.secret, warm=True), FORBIDDEN)
    equal("asking again finds the order", order(image=s.secret, zone="b").json()["id"], elsewhere)
    s.soon("and each host sees it done", lambda: all(s.call("GET", f"/v1/cache-orders/{elsewhere}", host=h).json()["done"] == 1 for h in s.cluster.names()))
    equal("the list by image", list(s.listed(f"?image={s.secret}")), ["hv2"])
    tagged = order(tag="golden", on=["hv1"]).json()["id"]
    for image in (s.own, s.secret):
        s.call("PUT", f"/v2/images/{image}/tags/golden")
    equal("a tag covers no private image of another project", [s.opens(i, warm=True) for i in (s.secret, s.own)], ["data", FORBIDDEN])
    equal("the list by tag", [list(s.listed(f"?tag={tag}")) for tag in ("golden", "none")], [["hv2"], []])
    s.call("DELETE", f"/v1/cache-orders/{tagged}")
    equal("the right ends with the order", s.opens(s.secret, warm=True), FORBIDDEN)
    equal("bad orders", [order(**body).status for body in ({"tag": "t"}, {"tag": "t", "on": [1]}, {"tag": "t", "all": False},
                                                           {"tag": "t", "on": ["hv9"]}, {"tag": "t", "zone": "z"})], [400] * 3 + [404] * 2)


def check_reports(s):
    before = dict.fromkeys(blame.codes_of(s.cluster.status("host1")) - {"CACHE_TROUBLE"}, "the cluster has only two hosts")
    s.holder.ask(REPORT, every_ms=10**18, bytes=-1, images=[1, {"id": "x" * 999}], troubles=[{"code": "\x1b[2J", "message": "é" * 999}] * 99)
    s.results.equal("a report is bounded and printable", s.listed()["hv1"]["troubles"], [{"code": "?[2J", "message": "?" * 255}] * 8)
    blame.only(s.cluster, s.results, "the status warns", s.cluster.names(), "CACHE_TROUBLE", besides=before)
    grant = s.holder.grant(image=s.own, token=s.token)
    s.cluster.configure("host1", cache_serve_rate=CHUNK)
    began = time.monotonic()
    sent = sum(s.holder.chunk(grant) != BUSY for _ in range(20))
    s.results.check("cache_serve_rate limits the chunks", 1 <= sent <= time.monotonic() - began + 1.1, sent)
    s.cluster.configure("host1", cache_serve_rate=0)


def opened(token):
    return json.loads(base64.urlsafe_b64decode(token + "==="))


def check_no_host(s):
    def refused_names():
        return int(re.search(rb"^tessera_peer_bad_names_total (\d+)", s.call("GET", "/metrics").data, re.M)[1])

    before = refused_names()
    with s.holder.connect(address(s.cluster.host("host1")["config_file"], "raft_listen"), "tessera-raft/1"):
        s.soon("the consensus port refuses its name", lambda: refused_names() == before + 1)
    cert = s.holder.ask(RENEW, csr=s.holder.csr(), id=1, alt_names=["DNS:images.example"])["cert"]
    names = [openssl("x509", "-noout", "-subject", "-ext", "subjectAltName", text=c) for c in (cert, s.holder.identity["cert"])]
    s.results.check("a cache chooses no name in its certificate", names[0] == names[1] and "cache-" in names[0] and "example" not in names[0], names)
    s.results.equal("a damaged certificate request", s.holder.ask(RENEW, csr="x"), INVALID)
    token = opened(s.call("POST", "/v1/join-tokens").json()["token"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(s.holder.pem)
    with http.server.HTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler) as server, contextlib.closing(
            caches.Cache(s.cluster, "host9", role=None, raft_listen=f"127.0.0.1:{caches.free_port()}", advertise_address="127.0.0.1")) as host:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.handle_request, daemon=True).start()
        host.metrics = lambda: caches.local(host.socket, "GET", "/health/live")
        host.start()
        token.update(address=f"https://127.0.0.1:{server.server_port}", others=[])
        said = host.tessera("cluster", "join", base64.urlsafe_b64encode(json.dumps(token).encode()).decode()).stderr
        s.results.check("a joining host does not talk to a cache's certificate", "its certificate is not" in said, said)
        said = host.tessera("cluster", "join", caches.join_token(s.cluster)).stderr
        s.results.check("a token for caches admits no host", "is for caches" in said, said)


def check_tokens(s):
    def join(n, **more):
        body = {"cache_secret": secret, "csr": csr, "name": f"new{n}", "roles": ["image"], **more}
        return s.call("POST", "/v1/join", body, host=f"host{n % 2 + 1}", token=False)

    secret, csr = opened(caches.join_token(s.cluster, 7))["secret"], s.holder.csr()
    for_hosts = opened(s.call("POST", "/v1/join-tokens").json()["token"])["secret"]
    s.soon("the neighbour is up", lambda: all(s.listed(host=h)["hv2"]["state"] == "up" for h in s.cluster.names()))
    s.results.equal("bad joins", [join(0, **more).status for more in ({"csr": "x"}, {"name": "a\nb"}, {"peer_address": "unix:x"}, {"name": "hv2"},
                                                                      {"cache_secret": for_hosts})], [400, 400, 400, 409, 403])
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        replies = list(pool.map(join, range(12)))
    s.results.equal("a token has exactly its uses, also on two hosts at once", sorted(r.status for r in replies), [200] * 7 + [403] * 5)
    s.results.check("and yields no key", not any(b"cluster_key" in r.data or b"PRIVATE" in r.data for r in replies))
    for name in set(s.listed()) - {"hv1", "hv2"}:
        s.call("DELETE", f"/v1/caches/{name}")
    bodies = [{"role": "cache", "uses": uses} for uses in (0, "2", 100001)] + [{"role": "image", "uses": 2}]
    s.results.equal("bad uses", {s.call("POST", "/v1/join-tokens", body).status for body in bodies}, {400})


def check_removal(s):
    grant = s.holder.grant(image=s.own, token=s.token)
    s.call("DELETE", "/v1/caches/hv1", host="host2")
    s.results.equal("hosts refuse a removed cache at once", {s.opens(s.own), s.holder.chunk(grant), s.holder.call(SOURCES, grant)[0],
                                                             s.holder.ask(REPORT), s.holder.ask(RENEW, csr=s.holder.csr())}, {GONE})
    s.soon("and caches after their report", lambda: s.holder.chunk(grant, 0, s.givers["a cache"]) in (GONE, FORBIDDEN))
    s.results.equal("the list says so", [t["code"] for t in s.listed()["hv1"]["troubles"]], ["cache_removed"])


def check_no_quorum(s):
    def code(image, **reason):
        return s.other.call(GRANT, {"image": image, **(reason or {"token": s.token})})[0]

    public = s.image("admin", visibility="public")
    s.cluster.configure("host1", stale_rights_max="0s")
    s.cluster.kill("host2")
    s.soon("without a quorum, rights end as for downloads", lambda: code(s.own) == NO_QUORUM)
    s.results.equal("public images remain, and orders do not", [code(public), code(s.secret, warm=True)], [0, NO_QUORUM])
    answer = json.loads(s.other.call(REPORT, {"images": [{"id": lib.new_id()}]})[1])
    s.results.equal("and a cache is told to drop nothing", (answer["gone"], "warm" in answer), ([], False))


def scenario(cluster, results):
    with caches.Cache(cluster, "hv1", zone="a") as taken, caches.Cache(cluster, "hv2", zone="b") as neighbour:
        stage = Stage(cluster, results, taken, neighbour)
        for check in (check_calls, check_limits, check_users, check_orders, check_reports, check_no_host, check_tokens, check_removal, check_no_quorum):
            check(stage)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("cache_rights", scenario, hosts=2, settings={"chunk_bytes": CHUNK, "workers": 1}))
