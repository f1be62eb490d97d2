"""On a slow link the command and the caches send pieces compressed, also through a proxy."""
import contextlib
import functools
import hashlib
import os
import pathlib
import random
import struct
import subprocess

import lib
from lib import MIB, haproxy, machines, netlab, privileges, upload_command
from lib.compressible import CALM, first_host, metric, new_cache, put, remote

ALONE = True  # a sender that gets no processor rightly sends plain pieces
SETTINGS = {**CALM, "chunk_bytes": "4MiB"}
SIZE = 34 * MIB + 99  # two pieces for the command, and three for a cache
TEXT = random.Random(1).randbytes(SIZE).translate(b"acgt" * 64)  # it shrinks to a third
RECORD = 128 << 10


@contextlib.contextmanager
def slow_link(*ports):
    """What is sent to these ports shares 25 Mbit/s. On a very busy machine, a faster link would outrun the compressor."""
    for words in ("qdisc add dev lo root handle 1: htb", "class add dev lo parent 1: classid 1:1 htb rate 25mbit quantum 65536",
                  *(f"filter add dev lo parent 1: protocol ip u32 match ip dport {port} 0xffff flowid 1:1" for port in ports)):
        netlab.run("tc", *words.split())
    try:
        yield
    finally:
        netlab.run("tc", "qdisc", "del", "dev", "lo", "root")


def by_command(host):
    def send(data):
        path = pathlib.Path(host.site.dir, lib.new_id())
        path.write_bytes(data)
        return remote(host, lib.BIN, "image", "upload", path, "--disk-format", "raw", "--quiet").decode().strip()
    return send


def by_cache(host):
    cache = new_cache(host.site, host, lib.BIN)
    return lambda data: put(host, cache, host.create("snapshot"), data)


def check_upload(results, what, hosts, send, data, share):
    """@share: the least and the most bytes that @hosts may receive for each byte of the image."""
    def received():
        return sum(metric(host, "client_bytes_in_total") for host in hosts)

    before = received()
    image = hosts[0].call("GET", f"/v2/images/{send(data)}").json()
    sent = (received() - before) / len(data)
    results.check(what, image["checksum"] == hashlib.md5(data).hexdigest() and share[0] <= sent <= share[1], f"{image['status']}, {sent:.2f} of the bytes")


def new_senders(site, results):
    host = first_host(site, **SETTINGS)
    noise = bytes(lib.Noise(1, SIZE))
    thin = noise[:MIB] + bytes(SIZE - 2 * MIB) + noise[-MIB:]
    for name, send in (("the command", by_command(host)), ("a cache", by_cache(host))):
        check_upload(results, f"{name} leaves out zeros on any link", [host], send, thin, (0.05, 0.07))
        with slow_link(host.ports[0]):
            check_upload(results, f"{name} compresses on a slow link", [host], send, TEXT, (0.25, 0.45))
        check_upload(results, f"{name} sends noise as it is", [host], send, noise, (1, 1.01))


def record(size, encoded=b""):
    return struct.pack("<II", size, len(encoded)) + encoded


def packed(data, stated=None):
    return record(stated or len(data), subprocess.check_output(["zstd", "-c", f"--stream-size={len(data)}"], input=data))


def bodies(site, results):
    """All rules apply to the plain bytes."""
    def send(body, size, disk_format="raw", **headers):
        image = host.call("POST", "/v2/images", {"disk_format": disk_format, "container_format": "bare"}).json()["id"]
        stream = f"/v1/images/{image}/stream"
        grant = {"X-Tessera-Grant": os.urandom(32).hex()}
        lib.wait_for(lambda: host.call("POST", stream, headers=grant).status == 201, 30)
        return host.call("PUT", stream, body, {**grant, "X-Tessera-Piece": "0", "X-Tessera-Data": f"records={size}", **headers})

    host = first_host(site, image_size_cap="8MiB")
    data = TEXT[:RECORD] + bytes(20 * RECORD) + b"end"
    body = packed(TEXT[:RECORD]) + record(RECORD) * 20 + record(3, b"end")
    results.equal("a piece has the digest of its plain bytes", send(body, len(data)).json(), {"sha256": hashlib.sha256(data).hexdigest()})
    results.equal("which is compared", send(body, len(data), **{"X-Tessera-SHA256": hashlib.sha256(body).hexdigest()}).status, 400)
    results.equal("their size counts", send(record(RECORD) * 65, 65 * RECORD).status, 413)
    results.equal("and they are inspected", send(packed(b"\x1f\x8b\x08" + TEXT[3:RECORD]) + record(RECORD) * 31, 32 * RECORD, "qcow2").status, 415)
    for what, wrong, size in (("no body", b"", 1), ("too few records", body[:-11], len(data)), ("half a record", body[:-1], len(data)),
                              ("a byte after the end", body + b"x", len(data)), ("too many records", record(RECORD) * 9999, RECORD),
                              ("a damaged frame", body[:99] + b"damage" + body[105:], len(data)), ("a large record", record(MIB), MIB),
                              ("a frame that is larger than it says", packed(bytes(64 * MIB), RECORD), RECORD),
                              ("tiny records", record(1) * 9999, 9999), ("a size that is none", body, "-1"), ("a huge piece", body, 1 << 31)):
        results.equal(f"a host refuses {what}", send(wrong, size).status, 400)
    results.check("and no request is left", lib.wait_until(lambda: metric(host, "uploads_active") == 0, 30))


def behind_a_proxy(cluster, results):
    """The command trusts only HAProxy's certificate, so all pieces go there."""
    path = pathlib.Path(cluster.dir, "disk")
    path.write_bytes(TEXT)
    for what, action, share in (("compressed", "allow", (0.25, 0.45)), ("plain if it demands a length", "return status 411", (1, 1.01)),
                                ("plain if it does so with 403", "deny", (1, 1.01)), ("plain if it does so by closing the connection", "reject", (1, 1.01))):
        rule = f"    http-request {action} if METH_PUT !{{ req.hdr(content-length) -m found }}\n"
        folder = pathlib.Path(cluster.dir, lib.new_id())
        folder.mkdir()
        proxy = haproxy.Proxy(cluster, str(folder), patient=True)
        config = pathlib.Path(proxy.config)
        config.write_text(config.read_text(encoding="utf-8").replace("    default_backend", rule + "    default_backend"), encoding="utf-8")
        with proxy, slow_link(proxy.port) if action == "allow" else contextlib.nullcontext(), lib.Client(cluster, "host1") as host:
            lib.wait_for(functools.partial(proxy.answers, cluster, "host1", "/healthcheck", 200), 60)
            url = f"https://127.0.0.1:{proxy.port}"
            login = cluster.environment("host1", OS_AUTH_URL=url + "/identity/v3", OS_IMAGE_ENDPOINT_OVERRIDE=url, OS_CACERT=str(folder / "authority.pem"))
            check_upload(results, f"pieces pass a proxy {what}", [host], functools.partial(run_upload, login, path), TEXT, share)


def run_upload(login, path, _):
    return upload_command.ended(upload_command.command(login, path, "--name", lib.new_id(), "--disk-format", "raw", "--quiet"))[1]


if __name__ == "__main__":
    privileges.require("namespaces")
    netlab.unshare_network()
    netlab.run("ip", "link", "set", "lo", "up")
    raise SystemExit(machines.run("compressed_pieces", bodies, new_senders)
                     | lib.run_test("behind a proxy", behind_a_proxy, hosts=1))
