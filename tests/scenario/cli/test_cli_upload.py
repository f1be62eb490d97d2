"""tessera image upload of files that go in pieces: killed and run again, a host killed in the middle, a file that changes; and,
against a service that is played here, an expired login, damage on the way, services that take no pieces, files with holes, refusals,
Ctrl+C at each stage, and narrow terminals."""
import contextlib
import fcntl
import hashlib
import http.server
import json
import os
import pty
import signal
import socket
import struct
import sys
import tempfile
import termios
import threading
import time

import lib
from lib.upload_command import PIECE, TESSERA, command, ended, right, some_arrived, unfinished

LONG_ONLY = True


# ---- real hosts --------------------------------------------------------------------------------------


def goes_on(cluster, results, environment, path, body):
    first = command(environment, path)
    results.check("some pieces arrive", some_arrived(cluster, 3))
    first.send_signal(signal.SIGKILL)
    first.communicate()
    before = unfinished(cluster)
    second = command(environment, path)
    lib.wait_for(lambda: len(unfinished(cluster)["missing"]) != len(before["missing"]), 30, 0.02)
    cluster.kill("host2")
    code, image_id, err = ended(second)
    results.check("killed, and run again with a host killed in the middle: it ends well", code == 0, err[-300:])
    results.check("it went on with the same image", image_id == before["image"] and "resuming" in err, err[-300:])
    right(cluster, results, "killed, and run again", "host1", image_id, body)
    cluster.start("host2")
    results.check("the host comes back", cluster.await_ready(60) is not None)


def changes(cluster, results, environment, path):
    process = command(environment, path, "--name", "changing")
    some_arrived(cluster, 1)
    with open(path, "r+b") as f:
        f.write(b"other")
    code, _, err = ended(process)
    results.check("a file that changes is told", code == 1 and "changed while it was sent" in err, f"{code} {err[-300:]}")
    with lib.Client(cluster, "host1") as client:
        results.equal("and leaves no image", [i["name"] for i in client.list() if i["name"] == "changing"], [])


def replaced(cluster, results, environment, path):
    """Another file under the same name, after an interruption: it does not get into the first one's image."""
    first = command(environment, path, "--name", "replaced")
    some_arrived(cluster, 1)
    first.send_signal(signal.SIGKILL)
    first.communicate()
    before = unfinished(cluster)["image"]
    data = lib.Noise(13, PIECE + 99)
    with open(path, "wb") as f:
        f.writelines(data.pieces())
    code, image_id, err = ended(command(environment, path, "--name", "replaced"))
    results.check("a file that was replaced between two runs gets an image of its own", code == 0 and image_id != before, err[-400:])
    results.check("and the user knows what becomes of the first", f"image {before} has the same name" in err, err[-400:])
    right(cluster, results, "the replaced file", "host1", image_id, data)


def sparse(cluster, results, environment, path):
    digest = hashlib.md5(usedforsecurity=False)
    with open(path, "wb") as f:
        for at in (0, PIECE + 12345, 4 * PIECE - 1):
            f.seek(at)
            f.write(b"some data" * 1000)
        f.truncate(6 * PIECE + 1)
    with open(path, "rb") as f:
        while piece := f.read(lib.MIB):
            digest.update(piece)
    code, image_id, err = ended(command(environment, path, "--name", "sparse"))
    with lib.Client(cluster, "host2") as client:
        checksum = client.call("GET", f"/v2/images/{image_id}").json().get("checksum")
    results.check("a sparse file arrives whole", code == 0 and checksum == digest.hexdigest(), f"{code} {checksum} {err[-300:]}")


def body(cluster, results):
    data = lib.Noise(11, 9 * PIECE + 77)
    path = os.path.join(cluster.dir, "data.raw")
    with open(path, "wb") as f:
        f.writelines(data.pieces())
    environment = {**cluster.environment("host1"), "OS_CACERT": os.path.join(cluster.dir, "ca.pem")}
    goes_on(cluster, results, environment, path, data)
    code, _, err = ended(command(environment, path, "--disk-format", "qcow2"))
    results.check("data in another format: the reason is told", code == 3 and "does not match" in err, f"{code} {err[-300:]}")
    results.equal("and nothing is left", unfinished(cluster), None)
    with open(path, "rb") as f:
        code, image_id, err = ended(command(environment, "-", "--name", "piped", stdin=f))
    results.check("standard input goes in one request", code == 0, err[-300:])
    right(cluster, results, "standard input", "host3", image_id, data)
    changes(cluster, results, environment, path)
    replaced(cluster, results, environment, path)
    sparse(cluster, results, environment, path)


# ---- a service that is played ------------------------------------------------------------------------

class Service(http.server.ThreadingHTTPServer):
    """Keeps what it gets in memory. Does in turn what `trouble` says to pieces: a status, or "damage". It accepts `logins_max`
    logins, answers to pieces `slow` seconds late, and at the place `holds` ("begin", "check") it waits for the end of the test. It
    refuses the upload with `refusal` and 413. It takes `rate` bytes of a piece a second. The file `touches` changes while it comes in one request."""

    daemon_threads = True

    def __init__(self, pieces=True, trouble=(), logins_max=9, slow=0, holds="", refusal=None, touches=None, rate=0):
        super().__init__(("127.0.0.1", 0), Handler)
        self.rate, self.tries = rate, 0
        if rate:  # what waits, waits in the client's system
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        self.pieces, self.trouble = pieces, list(trouble)
        self.lock = threading.Lock()
        self.logins, self.looks, self.data, self.whole, self.state, self.size = 0, 0, {}, None, "uploading", 0
        self.expired, self.touches = None, touches
        self.logins_max, self.slow, self.holds, self.refusal, self.received = logins_max, slow, holds, refusal, 0
        self.over, self.deleted = threading.Event(), threading.Event()
        self.url = f"http://127.0.0.1:{self.server_port}"

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)  # a client that ended is no error

    def upload(self):
        count = -(-self.size // PIECE)
        missing = [[n, n] for n in range(count) if n not in self.data]
        return {"id": "u1", "image": "i1", "size": self.size, "piece_bytes": PIECE, "piece_count": count, "hosts": [self.url],
                "state": self.state, "error": None, "missing": missing, "bytes_checked": 0}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, status, value=None, **headers):
        data = json.dumps(value).encode() if value is not None else b""
        self.send_response(status)
        for name, text in headers.items():
            self.send_header(name.replace("_", "-"), text)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def read_slowly(self, size):
        content, began = bytearray(), time.monotonic()
        self.server.tries += size > 0
        while len(content) < size:
            content += self.rfile.read(min(self.server.rate // 4, size - len(content)))
            time.sleep(max(0, began + len(content) / self.server.rate - time.monotonic()))
        return bytes(content)

    def handle_any(self):
        s = self.server
        size = int(self.headers.get("Content-Length", 0))
        content = self.read_slowly(size) if s.rate and self.path.endswith("/pieces") else self.rfile.read(size)
        image = {"id": "i1", "name": "played", "status": "active"}
        if self.path.endswith("/file") and s.touches:
            os.utime(s.touches)
        if self.path.endswith("/auth/tokens") and s.logins == s.logins_max:
            self.answer(401, {"error": {"message": "played"}})
        elif self.path.endswith("/auth/tokens"):
            s.logins += 1
            self.answer(201, {"token": {"catalog": [{"type": "image", "endpoints": [{"interface": "public", "url": s.url}]}]}},
                        X_Subject_Token=f"token{s.logins}")
        elif self.headers["X-Auth-Token"] == s.expired:
            self.answer(401, {"error": {"message": "played"}})
        elif self.path == "/v2/images/i1/file":
            s.whole = content
            self.answer(204)
        elif self.command == "DELETE":
            s.deleted.set()
            self.answer(204)
        elif self.path.startswith("/v2/images"):
            self.answer(201 if self.command == "POST" else 200, image)
        elif not s.pieces:
            self.answer(404, {"error": {"message": "no such path"}})
        elif self.path.endswith("/pieces") and self.command == "GET":
            self.answer(200, {"pieces": [{"piece": n, "sha256": hashlib.sha256(data).hexdigest()} for n, data in s.data.items()]})
        elif self.path.endswith("/pieces"):
            self.piece(int(self.headers["X-Tessera-Piece"]), content)
        elif self.path.endswith("/seal"):
            s.state = "checking" if s.holds == "check" else "complete"
            self.answer(202, s.upload())
        elif self.path == "/v1/uploads" and self.command == "GET":
            self.answer(200, {"uploads": []})
        elif self.path.startswith("/v1/uploads?"):
            s.size = json.loads(content)["size"]
            if s.refusal:
                self.answer(413, s.refusal)
                return
            if s.holds == "begin":
                s.over.wait(60)
            self.answer(201, s.upload())
        else:
            s.looks += 1
            self.answer(200, s.upload())

    def spread(self, number, content):
        """The piece with its zeros, or None if the body does not fit."""
        s = self.server
        size, parts = min(PIECE, s.size - number * PIECE), self.headers["X-Tessera-Data"]
        if parts is None:
            return content if len(content) == size else None
        piece, at = bytearray(size), 0
        for part in parts.split(",") if parts != "none" else ():
            first, last = (int(n) for n in part.split("-"))
            piece[first:last + 1] = content[at:at + last + 1 - first]
            at += last + 1 - first
        return bytes(piece) if at == len(content) and len(piece) == size else None

    def piece(self, number, content):
        s = self.server
        s.over.wait(s.slow)
        with s.lock:
            s.received += len(content)
        content = self.spread(number, content)
        if content is None:
            self.answer(400, {"error": {"message": "played: another size"}})
            return
        with s.lock:
            trouble = s.trouble.pop(0) if s.trouble else None
        if trouble == 401:
            s.expired = self.headers["X-Auth-Token"]
        if isinstance(trouble, int):
            self.answer(trouble, {"error": {"message": "played"}})
            return
        if trouble is None:
            s.data[number] = content
        self.answer(200, {"sha256": hashlib.sha256(b"" if trouble else content).hexdigest()})

    do_GET = do_POST = do_PUT = do_DELETE = handle_any


@contextlib.contextmanager
def served(**options):
    service = Service(**options)
    thread = threading.Thread(target=service.serve_forever)
    thread.start()
    try:
        yield service
    finally:
        service.over.set()
        service.shutdown()
        thread.join()
        service.server_close()


def login(service):
    return {"PATH": os.environ["PATH"], "OS_AUTH_URL": service.url + "/identity/v3", "OS_USERNAME": "u", "OS_PASSWORD": "p",
            "OS_PROJECT_NAME": "p"}


def with_holes(results, folder):
    """Zeros are not sent, whether or not the file system knows about them, except to hosts that want them."""
    path, rest = os.path.join(folder, "holes.raw"), 5 * lib.MIB + 3
    some = bytes(lib.Noise(14, lib.MIB))
    with open(path, "wb") as f:
        for at in (lib.MIB + 17, 3 * PIECE - 7, 6 * PIECE + 99):
            f.seek(at)
            f.write(some)
        f.write(bytes(2 * PIECE))
        f.truncate(9 * PIECE + rest)
    with open(path, "rb") as f:
        data = f.read()
    with served() as service:
        code, _, err = ended(command(login(service), path))
        got = b"".join(service.data[n] for n in sorted(service.data))
        results.check("a file with holes: all bytes came", code == 0 and got == data, f"{code} {err[-300:]} {len(got)} of {len(data)}")
        results.check("and its holes were not sent", service.received < 5 * lib.MIB, str(service.received))


def refused(results, path):
    """What the user reads depends on the reason, not on the words of the message."""
    for what, refusal, advice in (
            ("no room", {"error": {"message": "Played: beyond each limit of the disks.", "reason": "no_room"}}, "Make room"),
            ("a limit", {"error": {"message": "Played.", "reason": "limit"}}, "higher limit"),
            ("a proxy", "too large", "proxy")):
        with served(refusal=refusal) as service:
            code, _, err = ended(command(login(service), path))
            results.check(f"413 for {what}: it says what helps", code == 3 and advice in err and service.deleted.is_set(), f"{code} {err}")


def small_and_changing(results, folder):
    path = os.path.join(folder, "small.raw")
    with open(path, "wb") as f:
        f.write(bytes(100000))
    with served(touches=path) as service:
        code, _, err = ended(command(login(service), path))
        results.check("the command notices a small file that changes while it is sent", code == 1 and "changed while it was sent" in err and
                      service.deleted.is_set(), f"{code} {err}")


def slow_line(results, folder):
    """The system takes megabytes at once, and then nothing for longer than a dead host gets."""
    path = os.path.join(folder, "slow.raw")
    with open(path, "wb") as f:
        f.write(bytes(lib.Noise(15, 8 * lib.MIB)))
        f.truncate(PIECE + 1)  # zeros are not sent
    with served(rate=40_000) as service:
        code, _, err = ended(command(login(service), path), 400)
        results.check("a slow line: each byte is sent once", code == 0 and service.tries == 1, f"{code} {err[-300:]} {service.tries} tries")


def interrupted(results, path):
    """Ctrl+C at each stage: the user knows what is left, and nothing useless is."""
    with served(holds="begin") as service:
        process = command(login(service), path)
        lib.wait_for(lambda: service.size, 30)
        process.send_signal(signal.SIGINT)
        code, _, err = ended(process, 20)
        results.check("Ctrl+C while the upload begins: the new image is deleted", code == 1 and service.deleted.is_set() and
                      "interrupted, so the new image is being deleted" in err, f"{code} {err}")
    with served(slow=2) as service:
        process = command(login(service), path)
        lib.wait_for(lambda: service.data, 30)
        process.send_signal(signal.SIGINT)
        code, _, err = ended(process, 20)
        results.check("Ctrl+C while pieces are sent: the same command continues", code == -signal.SIGINT and "again within a day" in err and
                      not service.deleted.is_set(), f"{code} {err}")
    with served(holds="check") as service:
        process = command(login(service), path)
        lib.wait_for(lambda: service.state == "checking", 30)
        wait_for_look(service)
        process.send_signal(signal.SIGINT)
        code, _, err = ended(process, 20)
        results.check("Ctrl+C while the hosts check: they go on", code == -signal.SIGINT and "everything was sent" in err and
                      "image show i1" in err and not service.deleted.is_set(), f"{code} {err}")


def wait_for_look(service):
    """Until the client has asked twice more: it knows the state then."""
    before = service.looks
    lib.wait_for(lambda: service.looks >= before + 2, 30)


def not_as_planned(results, path):
    with served(trouble=[401], logins_max=1) as service:
        code, _, err = ended(command(login(service), path))
        results.check("a login that ends and cannot be renewed: told once, with what helps", code == 3 and err.count("Log in again") == 1 and
                      len(err.splitlines()) <= 2 and not service.deleted.is_set(), f"{code} {err}")
    os.truncate(path, 10 * PIECE)
    with served(slow=1) as service:
        process = command(login(service), path)
        lib.wait_for(lambda: service.data, 30)
        os.truncate(path, PIECE)
        code, _, err = ended(process)
        results.check("a file that shrinks is told before all is sent", code == 1 and "changed while it was sent" in err and
                      len(service.data) < 10 and service.deleted.is_set(), f"{code} {err}")


def on_a_terminal(results, path, columns):
    """The progress is one line that is written over, so it must fit."""
    with served(slow=1.5) as service:
        pid, terminal = pty.fork()
        if pid == 0:
            fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
            os.execve(TESSERA, [TESSERA, "image", "upload", path], login(service))
        said = b""
        with contextlib.suppress(OSError):  # the end of a terminal
            while piece := os.read(terminal, 4096):
                said += piece
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        os.close(terminal)
    lines = [line.partition("\r")[0] for line in said.decode().split("\x1b[K")]
    shown = [line for line in lines if "%" in line]
    results.check(f"progress fits {columns} columns", code == 0 and shown and all(len(line) < columns for line in shown), f"{code} {lines}")


def played(results):
    data = bytes(lib.Noise(12, 3 * PIECE + 5))
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "data.raw")
        with open(path, "wb") as f:
            f.write(data)
        for what, options in (("a service without pieces", {"pieces": False}),
                              ("an expired login, a busy host and damage on the way", {"trouble": [401, 503, "damage"]})):
            with served(**options) as service:
                code, out, err = ended(command(login(service), path))
                results.check(f"{what}: it ends well", code == 0 and out == "i1", f"{code} {out} {err[-300:]}")
                got = b"".join(service.data[n] for n in sorted(service.data)) if service.pieces else service.whole
                results.check(f"{what}: all bytes came", got == data, f"{len(got or b'')} of {len(data)}")
                results.equal(f"{what}: logins", service.logins, 2 if service.pieces else 1)
        with_holes(results, folder)
        refused(results, path)
        small_and_changing(results, folder)
        interrupted(results, path)
        for columns in (80, 40, 20):
            on_a_terminal(results, path, columns)
        not_as_planned(results, path)
        if lib.LONG:
            slow_line(results, folder)


def main():
    results = lib.Results("uploads by the command")
    played(results)
    return results.close() | lib.run_test("uploads by the command, on hosts", body)


if __name__ == "__main__":
    sys.exit(main())
