"""A cluster behind a relay, and files that change while they are uploaded."""
import contextlib
import hashlib
import http.server
import json
import os
import socketserver
import subprocess
import sys
import tempfile
import threading

import lib

PIECE = 32 * lib.MIB


class Relay(socketserver.ThreadingUnixStreamServer):
    """Passes requests on to the local socket of a host. `before(method, path, body)` runs first, and may return another body."""

    daemon_threads = True

    def __init__(self, site, before):
        super().__init__(os.path.join(tempfile.mkdtemp(dir=site.folder), "socket"), Relayed)
        self.site, self.before, self.sent = site, before, []

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)


class Relayed(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def read_body(self):
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        self.rfile.readline()
        return body

    def relay(self):
        s, path, body = self.server, self.path, self.read_body()
        body = s.before(self.command, path, body) or body
        if "X-Tessera-Piece" in self.headers:
            s.sent.append(int(self.headers["X-Tessera-Piece"]))
        headers = {k: v for k, v in self.headers.items() if k.startswith(("X-", "Content-Type"))}
        status, answer = s.site.raw(self.command, path, body, headers)
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_POST = do_PUT = do_DELETE = relay


def once(method, end, action):
    """A `before` that runs action(path, body) at the first such request. Later ones wait until it has ended."""
    left, lock = [action], threading.Lock()

    def before(its_method, path, body):
        with lock:
            return left.pop()(path, body) if left and its_method == method and path.endswith(end) else None
    return before


def poke(path, at, byte=b"!"):
    """Changes one byte, and leaves the size and the time of modification as they were."""
    was = os.stat(path)
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(byte)
    os.utime(path, ns=(was.st_atime_ns, was.st_mtime_ns))


def md5_of(path):
    with open(path, "rb") as f:
        return hashlib.file_digest(f, "md5").hexdigest()


class Site:
    def __init__(self, cluster, results, folder):
        self.socket, self.results, self.folder = cluster.host("host1")["admin_socket"], results, folder

    def raw(self, method, path, body, headers):
        with contextlib.closing(lib.LocalConnection(self.socket, 120)) as connection:
            connection.request(method, path, body or None, headers)
            reply = connection.getresponse()
            return reply.status, reply.read()

    def call(self, method, path, body=None):
        status, answer = self.raw(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        return status, json.loads(answer or "null")

    def file(self, size=PIECE + 100):
        """Holes, but for one byte in the first and in the last piece."""
        handle, path = tempfile.mkstemp(dir=self.folder)
        os.ftruncate(handle, size)
        os.close(handle)
        poke(path, 7, b"a")
        poke(path, size - 7, b"z")
        return path

    def put(self, upload, path, number):
        with open(path, "rb") as f:
            f.seek(number * PIECE)
            data = f.read(PIECE).rstrip(b"\0")
        headers = {"X-Tessera-Piece": str(number), "X-Tessera-Data": f"0-{len(data) - 1}" if data else "none"}
        assert self.raw("PUT", f"/v1/uploads/{upload}/pieces", data, headers)[0] == 200

    def begun(self, name, path, numbers):
        """The image of an upload that another client has begun without a fingerprint."""
        image = self.call("POST", "/v2/images", {"name": name, "disk_format": "raw", "container_format": "bare"})[1]["id"]
        upload = self.call("POST", "/v1/uploads", {"image": image, "size": os.path.getsize(path)})[1]["id"]
        for number in numbers:
            self.put(upload, path, number)
        return image

    def upload(self, name, path, before=lambda *_: None, killed_at=None, **options):
        """Runs the command. The result has `image`, and the numbers of the pieces that were `sent`."""
        def kill(*_):
            process.kill()
            raise ConnectionError

        with Relay(self, once(*killed_at, kill) if killed_at else before) as relay:
            threading.Thread(target=relay.serve_forever, args=(0.02,)).start()
            words = [os.path.join(lib.BIN, "tessera"), "--socket", relay.server_address, "image", "upload", path, "--name", name, "--disk-format", "raw"]
            try:
                process = subprocess.Popen(words, stdin=options.get("stdin", subprocess.DEVNULL), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
                out, err = process.communicate(options.get("piped"), timeout=200)
            finally:
                process.kill()
                relay.shutdown()
        process.image, process.said, process.sent = out.decode().strip(), err.decode(), sorted(relay.sent)
        return process

    def has(self, what, run, path):
        checksum = self.call("GET", f"/v2/images/{run.image}")[1].get("checksum")
        self.results.check(f"{what}: exit code 0, and the image has the file", run.returncode == 0 and checksum == md5_of(path),
                           "" if run.returncode == 0 else f"{run.returncode} {run.said}")

    def fails(self, what, run, name, words):
        left = self.call("GET", f"/v2/images?name={name}")[1]["images"]
        self.results.equal(f"{what}: exit code 1 with the reason, and no image", (run.returncode, words in run.said, len(left)), (1, True, 0))

    def unfinished(self):
        return [u["image"] for u in self.call("GET", "/v1/uploads")[1]["uploads"]]
