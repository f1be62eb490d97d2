"""Chunks travel compressed on each path where both sides know that, and stock clients get what they always got.

With LONG=1, each path also runs with 0.6.0 at either end."""
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import ssl
import struct
import subprocess

import lib
from lib import machines, releases

CHUNK = 256 << 10
PASSWORD = "a password for this test"
CALM = {"election_ms": "3s", "suspect_ms": "10s", "down_ms": "20s"}
RECORDS = {"X-Tessera-Encoding": "chunks"}


def disk(seed):
    """Text that shrinks to a third, noise, zeros, and an odd end."""
    dice = random.Random(seed)
    text = dice.randbytes(24 * CHUNK + 99).translate(b"acgt" * 64)
    return text[:12 * CHUNK] + dice.randbytes(CHUNK) + bytes(2 * CHUNK) + text[12 * CHUNK:]


def first_host(site, programs=lib.BIN, **settings):
    host = site.machine(**{"chunk_bytes": CHUNK, **CALM, **settings}).start(programs)
    (host.dir / "password").write_text(PASSWORD, encoding="utf-8")
    host.must("cluster", "init", "--admin-password-file", host.dir / "password")
    return host


def store(host, data):
    image = host.create("disk")
    reply = host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
    if reply.status != 204:
        raise lib.ClusterFailure(f"{host.name} takes no upload: {reply!r}")
    return image, data


def remote(host, programs, *words):
    """Runs a command that reaches @host over the network, and returns its output."""
    login = {"OS_AUTH_URL": f"https://127.0.0.1:{host.ports[0]}/identity/v3", "OS_USERNAME": "admin", "OS_PASSWORD": PASSWORD, "OS_PROJECT_NAME": "admin",
             "OS_USER_DOMAIN_NAME": "Default", "OS_PROJECT_DOMAIN_NAME": "Default", "OS_CACERT": host.data / "certs/ca.pem", "HOME": host.site.dir}
    return subprocess.run([os.path.join(programs, "tessera"), *words], env=login, stdout=subprocess.PIPE, timeout=120, check=True).stdout


def get(host, at, path, headers):
    """The reply, as yet unread, of the host or cache @at."""
    admin = {"name": "admin", "domain": {"name": "Default"}}
    auth = {"identity": {"methods": ["password"], "password": {"user": {**admin, "password": PASSWORD}}}, "scope": {"project": admin}}
    token = host.call("POST", "/identity/v3/auth/tokens", {"auth": auth}).headers["X-Subject-Token"]
    connection = http.client.HTTPSConnection("127.0.0.1", at.ports[0], timeout=60, context=ssl.create_default_context(cafile=host.data / "certs/ca.pem"))
    connection.request("GET", path, headers={"X-Auth-Token": token, "Connection": "close", **headers})
    return connection.getresponse()


def metric(host, name):
    return float(re.search(rf"^tessera_{re.escape(name)} (\S+)", host.call("GET", "/metrics").data.decode(), re.M)[1])


def new_cache(site, host, programs):
    cache = site.machine(role="cache", cache_free_min=0, cache_report_ms="1s").start(programs)
    lib.wait_for(lambda: host.command("cluster", "token", "create", "--role", "cache")[0] == 0, 30, 0.2)
    cache.must("cluster", "join", json.loads(host.must("cluster", "token", "create", "--role", "cache", "-o", "json"))["token"])
    lib.wait_for(lambda: get(host, cache, "/v2/images", {}).status == 200, 30, 0.2)
    return cache


def each_path(site, results, sender=lib.BIN, receiver=lib.BIN):
    one = first_host(site, sender)
    image, data = store(one, disk(1))

    @contextlib.contextmanager
    def moves(what, machine, counter, compressed=sender == receiver):
        before = metric(machine, counter)
        yield
        share = (metric(machine, counter) - before) / len(data)
        results.check(f"{what} is {'compressed' if compressed else 'plain'}", 0.2 < share < 0.7 if compressed else share > 0.9, f"{share:.2f} of the bytes")

    with moves("the command's download", one, "client_bytes_out_total"):
        results.check("the command gets the image", remote(one, receiver, "image", "download", image) == data)
    copy = pathlib.Path(site.dir, "copy")
    copy.with_suffix(".part").write_bytes(data[:CHUNK + 7])
    remote(one, receiver, "image", "download", image, "--file", copy)
    results.check("it also continues within a chunk", copy.read_bytes() == data)
    stock = get(one, one, f"/v2/images/{image}/file", {"Accept-Encoding": "zstd, gzip"})
    results.check("a stock client gets plain bytes with their length", stock.length == len(data) and stock.read() == data)

    with moves("a backup", one, "client_bytes_out_total"):
        remote(one, receiver, "backup", "create", f"{site.dir}/backups", "--data", "--init")
    remote(one, sender, "backup", "verify", f"{site.dir}/backups")

    mirror = first_host(site, receiver)
    with moves("a mirror", one, "client_bytes_out_total", compressed=True):
        remote(one, receiver, "--socket", mirror.socket, "mirror", "--from", "envvars")
    results.check("the second site has the image", mirror.serves((image, data)))
    mirror.kill()

    caches = [new_cache(site, one, programs) for programs in (receiver, sender)]
    for cache in caches:
        with moves("a cache's fill", cache, "peer_bytes_in_total") if cache is caches[0] or sender == receiver else contextlib.nullcontext():
            results.check("a cache serves the image", get(one, cache, f"/v2/images/{image}/file", RECORDS).read() == data)
    results.check("the second cache has read from the first", metric(caches[1], 'cache_read_bytes_total{from="cache"}') > 0)
    results.check("what a cache only passes on is plain", get(one, caches[0], f"/v1/backup/images/{image}/data", RECORDS).read() == data)

    two = site.machine(**CALM).start(receiver)
    with moves("a repair", one, "peer_bytes_out_total"):
        two.join(one)
        one.settle()
    with moves("an upload's second copy", one, "peer_bytes_out_total"):
        second = store(one, disk(2))
        one.settle()
    results.equal("both hosts have the same chunks", {name[:64] for name in two.files()}, {name[:64] for name in one.files()})
    results.check("and the second one serves them", two.serves(second))


def from_an_older_release(site, results):
    each_path(site, results, sender=releases.release("0.6.0"))


def to_an_older_release(site, results):
    each_path(site, results, receiver=releases.release("0.6.0"))


def plain_records(reply):
    data = b""
    while head := reply.read(8):
        data += reply.read(struct.unpack("<II", head)[1])
    return data


def clients_that_stall(site, results):
    """The host has four buffers, and takes them from clients that do not read. That happens in the middle of a record."""
    host = first_host(site, chunk_bytes="4MiB", buffers_relay_bytes="16MiB")
    image, data = store(host, bytes(lib.Body(3, 24 * lib.MIB)))
    *replies, leaving = (get(host, host, f"/v2/images/{image}/file", RECORDS) for _ in range(5))
    lib.wait_at_most(lambda: metric(host, "downloads_active") < 5, 4, 0.5)
    leaving.close()
    results.equal("each one gets the image when it reads on", [plain_records(reply) == data for reply in replies], [True] * 4)
    results.check("and no download is left", lib.wait_until(lambda: metric(host, "downloads_active") == 0, 30))


if __name__ == "__main__":
    raise SystemExit(machines.run("compression", each_path, clients_that_stall, *([from_an_older_release, to_an_older_release] if lib.LONG else [])))
