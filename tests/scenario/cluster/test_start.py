"""A host that says that it takes writes takes one: at once, the first time and after each start."""
import json
import os
import socket
import struct
import sys
import tempfile

import lib
from lib.bent import bend, preloaded


def first_upload(cluster, results, name, what):
    with lib.Client(cluster, name, "demo") as client:
        ready = lib.wait_until(lambda: client.call("GET", "/health/write", token=False, timeout=5).status == 200, 60, 0.005)
        made = client.create(what) if ready else None
        reply = client.upload(made.json()["id"], lib.Body(1, 1000)) if made is not None and made.status == 201 else made
        results.check(f"{what}: the first upload is taken", reply is not None and reply.status == 204, repr(reply))


def test_start(cluster, results):
    for host in cluster.names():
        first_upload(cluster, results, host, f"{host} of {len(cluster.names())}, new")
    for n in range(3):
        for host in cluster.names():
            cluster.kill(host)
        for host in cluster.names():
            cluster.start(host)
        for host in cluster.names():
            first_upload(cluster, results, host, f"{host} of {len(cluster.names())}, start {n}")


def cut_off(cluster, results):
    """Uploads that the end of a host cuts off, and logins whose clients do not wait: it ends in order all the same.
    Its chunk index is slow, so the index answers for the uploads when everything else has closed."""
    name = cluster.names()[0]
    port, held = int(cluster.host(name)["api_url"].rsplit(":", 1)[1]) + 300, []
    login = json.dumps({"auth": {"identity": {"methods": ["password"], "password": {"user": {
        "name": "admin", "domain": {"id": "default"}, "password": "x"}}}}}).encode()
    with lib.Client(cluster, name) as client:
        for n in range(6):
            image = client.create(f"cut {n}").json()["id"]
            held.append(socket.create_connection(("127.0.0.1", port), 10))
            held[-1].sendall((f"PUT /v2/images/{image}/file HTTP/1.1\r\nHost: x\r\nX-Auth-Token: {cluster.token(name)}\r\n"
                              "Content-Type: application/octet-stream\r\nContent-Length: 900000000\r\n\r\n").encode())
            held[-1].sendall(bytes(lib.Body(n, 9 * lib.MIB)))
    for _ in range(20):
        s = socket.create_connection(("127.0.0.1", port), 10)
        s.sendall(f"POST /identity/v3/auth/tokens HTTP/1.1\r\nHost: x\r\nContent-Length: {len(login)}\r\n\r\n".encode() + login)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        s.close()
    bend(cluster, name, "index", 400)
    cluster.stop(name)
    bend(cluster, name, "index", 0)
    with open(cluster.host(name)["log_file"], encoding="utf-8") as f:
        results.check("a host that cut uploads off stopped in order", f.read().rstrip().endswith("stopped"))
    cluster.start(name)
    with open(cluster.host(name)["log_file"], encoding="utf-8") as f:
        results.equal("and finds its data in order", f.read().count("index is checked"), 0)
    for s in held:
        s.close()


def main():
    with tempfile.TemporaryDirectory(prefix="tessera-bent-") as folder:
        os.environ["LD_PRELOAD"] = preloaded(folder)
        failed = lib.run_test("start after uploads were cut off", cut_off, hosts=1, plain=True, settings={"drain_timeout_ms": "1s"})
        del os.environ["LD_PRELOAD"]
    for hosts in (1, 1, 1, 1, 2):
        failed = lib.run_test("start", test_start, hosts=hosts) or failed
    return failed


if __name__ == "__main__":
    sys.exit(main())
