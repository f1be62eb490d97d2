"""Many clients that send or read slowly, in one thread; for scenarios and benchmarks of what they do to others."""
import selectors
import socket
import threading
import time
import urllib.parse

import lib

ROUND = 0.25  # seconds


def connect(cluster, name):
    """A plain connection: the load is on the host, not on this program's TLS."""
    address = urllib.parse.urlparse(cluster.host(name)["plain_url"])
    return socket.create_connection((address.hostname, address.port), timeout=30)


def request_head(cluster, name, method, image_id, *more):
    fields = [f"{method} /v2/images/{image_id}/file HTTP/1.1", f"Host: {name}", f"X-Auth-Token: {cluster.token(name)}", *more]
    return "".join(line + "\r\n" for line in [*fields, ""]).encode()


class SlowUploads(threading.Thread):
    """`count` uploads of `size` bytes each. The first `burst` bytes come at once, then `rate` bytes a second, and the last
    byte only after finish(). At most `seconds` in all."""

    def __init__(self, cluster, name, count, size, rate=40000, burst=0, seconds=120):
        super().__init__(daemon=True)
        self.end = time.monotonic() + seconds
        self.rate, self.burst, self.size = rate, burst, size
        self.data = lib.Body(5, size)
        self.data = bytes(self.data)
        self.finishing = threading.Event()
        self.sent, self.statuses = {}, []
        with lib.Client(cluster, name) as client:
            self.ids = [client.create(f"slow {n}").json()["id"] for n in range(count)]
        for image_id in self.ids:
            sock = connect(cluster, name)
            sock.sendall(request_head(cluster, name, "PUT", image_id, "Content-Type: application/octet-stream",
                                      f"Content-Length: {size}"))
            sock.setblocking(False)
            self.sent[sock] = 0
        self.start()

    def send(self, sock, upto):
        """As much as the connection takes."""
        try:
            while self.sent[sock] < upto:
                self.sent[sock] += sock.send(self.data[self.sent[sock]:upto])
        except BlockingIOError:
            pass
        except OSError:
            self.sent[sock] = self.size  # its answer says why

    def run(self):
        began = time.monotonic()
        while not self.finishing.wait(ROUND) and time.monotonic() < self.end:
            upto = self.burst + int((time.monotonic() - began) * self.rate)
            for sock in self.sent:
                self.send(sock, min(upto, self.size - 1))
        with selectors.DefaultSelector() as waiting:
            for sock in self.sent:
                waiting.register(sock, selectors.EVENT_READ)
            while waiting.get_map() and time.monotonic() < self.end:
                for sock in self.sent:
                    self.send(sock, self.size)
                for key, _ in waiting.select(0.05):
                    waiting.unregister(key.fileobj)
                    self.statuses.append(self.status_of(key.fileobj))

    @staticmethod
    def status_of(sock):
        try:
            return int(sock.recv(4096).split()[1])
        except (OSError, IndexError, ValueError):
            return 0

    def finish(self):
        """The statuses of all answers."""
        self.finishing.set()
        self.join()
        for sock in self.sent:
            sock.close()
        return self.statuses

    def leave(self):
        """All hang up without sending the rest."""
        self.end = 0
        self.finish()


class SlowReaders(threading.Thread):
    """`count` downloads of one image at `rate` bytes a second each, for at most `seconds`."""

    def __init__(self, cluster, name, count, image_id, rate=40000, seconds=120):
        super().__init__(daemon=True)
        self.end = time.monotonic() + seconds
        self.rate, self.finishing, self.got, self.cut = rate, threading.Event(), 0, 0
        self.socks = []
        for _ in range(count):
            sock = lib.Client(cluster, name).connect(30)
            sock.request("GET", f"/v2/images/{image_id}/file", headers={"X-Auth-Token": cluster.token(name)})
            self.socks.append(sock)
        self.start()

    def run(self):
        bodies = [connection.getresponse() for connection in self.socks]
        while not self.finishing.wait(ROUND) and time.monotonic() < self.end:
            for body in bodies:
                try:
                    piece = len(body.read(int(self.rate * ROUND)))
                except lib.NETWORK_ERRORS:
                    piece = 0
                self.got += piece
                self.cut += piece == 0

    def finish(self):
        """How often one of them got nothing."""
        self.finishing.set()
        self.join()
        for connection in self.socks:
            connection.close()
        return self.cut

    def leave(self):
        self.finish()
