"""Checks what a move of the virtual IP does to hosts and clients."""
import contextlib
import select
import socket
import threading

import lib

IP4, IP6 = "10.77.2.100", "fd77::100"


def request(lab, address, path, timeout=30, token=""):
    s = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
    s.settimeout(timeout)
    with s:
        s.connect((address, 9292))
        secure = lab.tls().wrap_socket(s, server_hostname=address)
    secure.sendall(f"GET {path} HTTP/1.1\r\nHost: vip\r\nX-Auth-Token: {token}\r\nConnection: close\r\n\r\n".encode())
    return secure


class Receivers:
    """Clients that send nothing after their request: one reads slowly, one has a full window, and one waits for an event that does not come."""

    def __init__(self, lab, image, token, virtual_ips=(IP4, IP6)):
        self.ended, self.threads, self.sockets, self.over = set(), {}, [], threading.Event()
        path = f"/v2/images/{image}/file"
        for address in virtual_ips:
            for kind, asked in ((self.reads, path), (self.is_full, path), (self.waits, "/v1/events?about=images&after={}&wait=25")):
                s = request(lab, address, asked.format(newest_event(lab)) if "{}" in asked else asked, token=token)
                if asked == path:
                    assert b" 200 " in s.recv(20)
                self.sockets.append(s)
                name = f"{kind.__name__} at {address}"
                self.threads[name] = threading.Thread(target=self.watch, args=(name, kind, s), daemon=True)
                self.threads[name].start()

    def watch(self, name, kind, s):
        with contextlib.suppress(OSError):
            kind(s)
        if not self.over.is_set():
            self.ended.add(name)

    def reads(self, s):
        while s.recv(16 << 10) and not self.over.wait(0.03):
            pass

    def until(self, s, events):
        poll = select.poll()
        poll.register(s, events)
        while not poll.poll(100) and not self.over.is_set():
            pass

    def is_full(self, s):
        self.until(s, select.POLLERR)

    def waits(self, s):
        self.until(s, select.POLLRDHUP)

    def hanging(self, seconds):
        lib.wait_at_most(lambda: len(self.ended) == len(self.threads), seconds)
        self.over.set()
        for s in self.sockets:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(s, socket.SHUT_RD)
        for thread in self.threads.values():
            thread.join()
        return sorted(set(self.threads) - self.ended)

    def close(self):
        for s in self.sockets:
            s.close()


def newest_event(lab):
    with lib.Client(lab, "host1") as client:
        return client.call("GET", "/v1/events?limit=1").json()["events"][0]["id"]


@contextlib.contextmanager
def moved(lab, holder):
    lab.must(holder.name, "admin-endpoint", "move")
    yield


@contextlib.contextmanager
def in_maintenance(lab, holder):
    with lib.Client(lab, holder.name) as client:
        assert client.call("PATCH", f"/v1/hosts/{holder.name}", {"maintenance": True}).status == 204
    yield
    with lib.Client(lab, holder.name) as client:
        client.call("PATCH", f"/v1/hosts/{holder.name}", {"maintenance": False})


def is_reported(lab, holder, receivers):
    """Whether the other hosts know the holder's clients."""
    def clients(name):
        host = next(h for h in lab.status(name)["hosts"] if h["name"] == holder.name)
        return {int(peer.rsplit(":", 1)[1]) for _, peer in host.get("report", {}).get("endpoint", {}).get("clients", [])}
    ports = {s.getsockname()[1] for name, s in zip(receivers.threads, receivers.sockets) if name not in receivers.ended}
    return all(clients(name) >= ports for name in lab.names())
