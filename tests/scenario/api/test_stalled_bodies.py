"""Clients that never finish their JSON bodies take a bounded amount of memory, and keep nobody else out."""
import contextlib
import pathlib
import socket

from lib import compressible, machines

STALLED, BODY = 200, 1_000_000
LOGIN = "/identity/v3/auth/tokens"


def memory_mib(host):
    lines = pathlib.Path(f"/proc/{host.process.pid}/status").read_text(encoding="ascii").splitlines()
    return next(int(line.split()[1]) // 1024 for line in lines if line.startswith("RssAnon"))


def stalled_senders(site, results):
    host = compressible.first_host(site)
    head = f"POST /v2/images HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: {BODY + 1}\r\n\r\n"
    compressible.token_of(host)
    before = memory_mib(host)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(STALLED)]
        for client in clients:
            client.settimeout(60)
            client.connect(host.socket)
            client.sendall(head.encode() + b" " * BODY)
        grown = memory_mib(host) - before
        results.check(f"{STALLED} MB of unfinished bodies take about 64 MiB", grown < 110, f"{grown} MiB")
        results.check("the oldest one is told to try again", clients[0].recv(1000).startswith(b"HTTP/1.1 503 "))
        results.check("a login works meanwhile", compressible.token_of(host))
        large = host.call("POST", "/v2/images", b'{"name": "large"}'.ljust(BODY), {"Content-Type": "application/json"})
        results.equal("and so does a large request", large.status, 201)
    refused = host.call("POST", LOGIN, {"auth": "x" * 40_000})
    results.check("a login has a small limit of its own", refused.status == 413 and b"a login may have" in refused.data, repr(refused))


if __name__ == "__main__":
    raise SystemExit(machines.run("stalled_bodies", stalled_senders))
