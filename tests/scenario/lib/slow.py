"""Many clients that send or read slowly, in one thread; for scenarios and benchmarks of what they do to others."""
import resource
import selectors
import socket
import struct
import subprocess
import threading
import time
import urllib.parse
import zlib

import lib

ROUND = 0.25  # seconds
RECORDS = {"X-Tessera-Encoding": "chunks"}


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


def download_memory_mib(buffers_mib, cpu_threads, connections):
    """What the manual's formula allows for downloads, with chunks of 4 MiB and four disk threads (docs/performance.md)."""
    return 2 * buffers_mib + 8 * (cpu_threads + 4) + 8 + connections / 16


def unpacked(frame):
    return subprocess.run(["zstd", "-qdc"], input=frame, stdout=subprocess.PIPE, timeout=60, check=True).stdout


class Download:
    """A range of an image, whose right bytes are @data. A reply that consists of records or is a frame is decoded at the end."""

    def __init__(self, connection, path, headers, offset, data):
        self.connection, self.data, self.reply, self.parts, self.crc = connection, data, None, [], 0
        connection.request("GET", path, headers={**headers, "Range": f"bytes={offset}-{offset + len(data) - 1}"})

    def read(self, size):
        self.reply = self.reply or self.connection.getresponse()
        part = self.reply.read(size)
        if self.reply.headers["Content-Type"] == "application/octet-stream":
            self.crc = zlib.crc32(part, self.crc)
        else:
            self.parts.append(part)
        return len(part)

    def plain_parts(self):
        body, at = b"".join(self.parts), 0
        if self.reply.headers["Content-Type"] == "application/zstd":
            yield unpacked(body)
            return
        while at < len(body):
            size, encoded = struct.unpack_from("<II", body, at)
            record, at = body[at + 8:at + 8 + encoded], at + 8 + encoded
            yield bytes(size) if encoded == 0 else record if encoded == size else unpacked(record)

    def finish(self):
        """Reads the rest at full speed. Returns what is wrong, or ""."""
        try:
            while self.read(lib.MIB):
                pass
        except lib.NETWORK_ERRORS as error:
            return repr(error)
        if self.reply.status not in (200, 206):
            return f"status {self.reply.status}"
        for part in self.plain_parts():
            self.crc = zlib.crc32(part, self.crc)
        self.parts.clear()
        return "" if self.crc == zlib.crc32(self.data) else "wrong bytes"


class SlowReaders(threading.Thread):
    """The @downloads, which are begun here, go on at @rate bytes a second each, for at most @seconds."""

    def __init__(self, downloads, rate=40000, seconds=120):
        super().__init__(daemon=True)
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.downloads, self.rate, self.finishing, self.errors = list(downloads), rate, threading.Event(), []
        self.end, self.all_begun = time.monotonic() + seconds, threading.Event()
        self.start()

    def run(self):
        due = time.monotonic()
        while not self.finishing.wait(max(0, due - time.monotonic())) and time.monotonic() < self.end:
            due = time.monotonic() + ROUND
            for download in self.downloads:
                try:
                    download.read(0 if self.finishing.is_set() else int(self.rate * ROUND))
                except lib.NETWORK_ERRORS as error:
                    self.errors.append(repr(error))
                    return
            self.all_begun.set()

    def finish(self):
        """All read their rest at full speed. Returns what went wrong."""
        self.finishing.set()
        self.join()
        wrong = self.errors or [what for download in self.downloads if (what := download.finish())]
        self.leave()
        return wrong

    def leave(self):
        """All hang up."""
        self.finishing.set()
        self.join()
        for download in self.downloads:
            download.connection.close()
