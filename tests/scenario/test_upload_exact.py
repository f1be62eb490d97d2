#!/usr/bin/env python3
"""Exit code 0 of `tessera image upload` means that the image has exactly the file: after a second run with nearly the same file, beside
other jobs, while the file changes, and on hosts that know no digests. Lists of uploads hide what single uploads hide.

The command talks to a real host through a relay, so that something can happen just before a chosen request."""
import contextlib
import functools
import hashlib
import http.server
import json
import os
import re
import socketserver
import subprocess
import sys
import tempfile
import threading

import lib

PIECE = 32 * lib.MIB
POLICY = '"get_image": "not \'hidden\':%(name)s"\n"upload_image": "role:member"\n'


class Relay(socketserver.ThreadingUnixStreamServer):
    """Passes requests on to the local socket of a host. `before(method, path, body)` runs first, and may return another body. With `old`
    the host neither gets nor shows digests and fingerprints, like one of an older version."""

    daemon_threads = True

    def __init__(self, site, before, old):
        super().__init__(os.path.join(tempfile.mkdtemp(dir=site.folder), "socket"), Relayed)
        self.site, self.before, self.old, self.sent = site, before, old, []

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
        if s.old:
            path, body = re.sub(r"&fingerprint=\w+", "", path), b"" if path.endswith("/seal") else body
        headers = {k: v for k, v in self.headers.items() if k.startswith(("X-", "Content-Type"))}
        status, answer = s.site.raw(self.command, path, body, headers)
        if s.old:
            answer = re.sub(rb'"(digest|fingerprint)":', rb'"unknown_\1":', answer)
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
        """The image of an upload as an older command leaves it."""
        image = self.call("POST", "/v2/images", {"name": name, "disk_format": "raw", "container_format": "bare"})[1]["id"]
        upload = self.call("POST", "/v1/uploads", {"image": image, "size": os.path.getsize(path)})[1]["id"]
        for number in numbers:
            self.put(upload, path, number)
        return image

    def upload(self, name, path, before=lambda *_: None, old=False, killed_at=None, **options):
        """Runs the command. The result has `image`, and the numbers of the pieces that were `sent`."""
        def kill(*_):
            process.kill()
            raise ConnectionError

        with Relay(self, once(*killed_at, kill) if killed_at else before, old) as relay:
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


def second_runs(site, results):
    path = site.file(8 * PIECE + 100)
    first = site.begun("nine", path, range(9))
    poke(path, 7 * PIECE + 5)
    site.has("one byte changed in one of nine pieces that have arrived", site.upload("nine", path), path)
    results.check("the first upload stays for its owner", first in site.unfinished())

    path = site.file()
    first = site.begun("older", path, [0])
    run = site.upload("older", path)
    results.equal("an upload without a fingerprint is continued", (run.image, run.sent), (first, [1]))
    site.has("continued", run, path)

    site.upload("killed", path, killed_at=("POST", "/seal"))
    before, nearly = site.unfinished(), site.file()
    poke(nearly, PIECE - 1)
    site.has("killed before the seal, and run with nearly the same file", site.upload("killed", nearly), nearly)
    run = site.upload("killed", site.file())
    results.equal("a copy of the first file continues its upload, and sends nothing", (run.image in before, run.sent), (True, []))
    site.has("the copy", run, path)


def two_jobs(site, results, old):
    """The second job runs from start to end while the first one waits, before its first piece or before its seal."""
    for method, end in (("PUT", "/pieces"), ("POST", "/seal")):
        name, a, b, runs = f"jobs-{method}-{old}", site.file(), site.file(), []
        poke(b, PIECE + 1)
        runs.append(site.upload(name, a, once(method, end, lambda *_, n=name, f=b, r=runs: r.append(site.upload(n, f, old=old))), old))
        what = f"two jobs{' on an older host' * old}, the first waits before {method} {end}"
        site.has(f"{what}: the second", runs[0], b)
        site.has(f"{what}: the first", runs[1], a)
        results.equal(f"{what}: the first sends each piece once", runs[1].sent, [0, 1])


def replaced_piece(site, results):
    path, other = site.file(), site.file()
    poke(other, PIECE + 1)
    for old in (False, True):
        name = f"replaced-{old}"
        run = site.upload(name, path, once("POST", "/seal", lambda url, _: site.put(url.split("/")[3], other, 1)), old)
        site.has(f"a piece is replaced just before the seal{' on an older host' * old}", run, path)
        results.check("the user hears of the other client", "another client wrote to it" in run.said)
    active = site.call("GET", "/v2/images?name=replaced-False&status=active")[1]["images"]
    results.equal("the replaced piece got into no active image", [image["checksum"] for image in active], [md5_of(path)])

    def finish_otherwise(url, _):
        upload = url.split("/")[3]
        for number in (0, 1):
            site.put(upload, other, number)
        site.call("POST", f"/v1/uploads/{upload}/seal")
        lib.wait_for(lambda: site.call("GET", f"/v1/uploads/{upload}")[1]["state"] == "complete", 120)

    site.has("another client completes the upload with its own data", site.upload("taken", path, once("PUT", "/pieces", finish_otherwise)), path)


def changing_files(site, results):
    changed = "changed while it was sent"
    for what, at, request in (("a piece that is on its way", 9, ("PUT", "/pieces")), ("a hole that is not sent yet", 3 * PIECE + 9, ("PUT", "/pieces"))):
        path = site.file(4 * PIECE + 100)
        site.fails(f"one byte changes in {what}", site.upload(f"changing-{at}", path, once(*request, lambda *_, p=path, a=at: poke(p, a))), f"changing-{at}", changed)
    path = site.file()
    run = site.upload("late", path, once("POST", "/seal", lambda *_: poke(path, 9)))
    results.equal("one byte changes at the seal: exit code 1", (run.returncode, changed in run.said, "from before the change" in run.said), (1, True, True))
    site.has("the file only gets other rights", site.upload("rights", path, once("PUT", "/pieces", lambda *_: os.chmod(path, 0o400))), path)
    flipped = once("PUT", "/pieces", lambda _, body: b"?" + body[1:])
    site.has("a piece is damaged on the way", site.upload("flipped", path, flipped), path)


def one_request(site):
    path = site.file(100000)
    site.has("a small file", site.upload("small", path), path)
    site.fails("a small file changes", site.upload("small-1", path, once("PUT", "/file", lambda *_: poke(path, 9))), "small-1", "changed while")
    with open(path, "rb") as f:
        site.fails("standard input changes", site.upload("small-2", "-", once("PUT", "/file", lambda *_: poke(path, 10)), stdin=f), "small-2", "changed while")
    with open(path, "rb") as f:
        pipe = functools.partial(site.upload, stdin=subprocess.PIPE, piped=f.read())
    site.has("a pipe", pipe("pipe", "-"), path)
    site.fails("a pipe is damaged on the way", pipe("pipe-1", "-", once("PUT", "/file", lambda _, body: body[:-1] + b"?")), "pipe-1", "damaged on its way")


def hidden_uploads(cluster, results):
    with lib.Client(cluster, "host1", "demo") as client:
        for name, visible in (("plain", True), ("hidden", False)):
            upload = client.call("POST", "/v1/uploads", {"image": client.create(name).json()["id"], "size": 1}).json()
            path = f"/v1/uploads/{upload['id']}"
            seen = [client.show(upload["image"]).status == 200, client.call("GET", path).status == 200, client.call("GET", path + "/pieces").status == 200,
                    upload["id"] in [u["id"] for u in client.call("GET", "/v1/uploads").json()["uploads"]]]
            results.equal(f"the {name} image, its upload, its pieces and the list agree", seen, [visible] * 4)
            client.call("PUT", path + "/pieces", b"x", {"X-Tessera-Piece": "0"})
            refusals = [client.call("POST", path + "/seal", {"digest": digest}).status for digest in (5, "abc", "0" * 64)]
            results.equal("seals with a malformed or wrong digest", refusals, [400, 400, 409])
            sealed = client.call("POST", path + "/seal", {"digest": hashlib.sha256(hashlib.sha256(b"x").digest()).hexdigest()})
            results.equal("the right one is accepted, and shows as much as the image does", (sealed.status, "image" in sealed.json()), (202, visible))


def body(cluster, results):
    with tempfile.TemporaryDirectory() as folder:
        site = Site(cluster, results, folder)
        second_runs(site, results)
        for old in (False, True):
            two_jobs(site, results, old)
        replaced_piece(site, results)
        changing_files(site, results)
        one_request(site)
    hidden_uploads(cluster, results)


def main():
    with tempfile.NamedTemporaryFile("w") as policy:
        policy.write(POLICY)
        policy.flush()
        return lib.run_test("exact uploads", body, hosts=1, settings={"policy_file": policy.name})


if __name__ == "__main__":
    sys.exit(main())
