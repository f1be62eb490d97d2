"""What a command waits for goes away meanwhile: the host that it drains is removed or renamed, an image that it verifies is deleted. The
command says so, or goes on. It also says when it cannot count on all hosts. The host is played, so that
this happens between two of its answers."""
import contextlib
import http.server
import json
import os
import socketserver
import subprocess
import tempfile
import threading

import lib

DRAIN = {"host": "host3", "drain": True, "paused": False, "images_left": 1, "bytes_left": 9, "may_stop": False, "waits_for": []}
GONE = (404, {"error": {"message": "there is no host named host3"}})
NO_IMAGE = (404, {"error": {"message": "No image found with ID b"}})


class Played(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    """Answers each path with the next of its answers, and goes on with the last one."""
    daemon_threads = True

    def __init__(self, path, answers):
        self.answers = {key: list(value) for key, value in answers.items()}
        super().__init__(path, Answer)

    def next(self, path):
        if "os_hidden=true" in path:
            return 200, {"images": []}
        rest = self.answers.get(path.split("?")[0], [(404, {"error": {"message": f"{path} is not played"}})])
        return rest.pop(0) if len(rest) > 1 else rest[0]


class Answer(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):  # pylint: disable=invalid-name
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body, *headers = self.server.next(self.path)
        data = json.dumps(body).encode()
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_PATCH = do_DELETE = do_GET

    def address_string(self):
        return "command"

    def log_message(self, *_):  # pylint: disable=arguments-differ
        pass


def run(answers, *words):
    """Exit code, standard output and standard error of the command."""
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        path = os.path.join(folder, "socket")
        server = stack.enter_context(Played(path, answers))
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        stack.callback(server.shutdown)
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", path, *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, timeout=120, check=False)
        return done.returncode, done.stdout, done.stderr


def hosts(*names):
    return 200, {"hosts": [{"id": n + 1, "name": name} for n, name in enumerate(names)]}


def drains(results):
    drain = {"/v1/hosts/host3/drain": [(200, DRAIN), (200, DRAIN), GONE], "/v1/jobs": [(200, {"jobs": []})]}
    code, _, err = run({**drain, "/v1/hosts": [hosts("host1", "host2", "host3"), hosts("host1", "host2")]}, "drain", "host3", "--yes")
    results.check("a drained host is removed", code == 3 and "host host3 was removed from the cluster" in err and "no host named" not in err, err)
    drain["/v1/hosts/store3/drain"] = [(200, {**DRAIN, "host": "store3", "empty": True, "may_stop": True})]
    code, out, err = run({**drain, "/v1/hosts": [hosts("host1", "host2", "host3"), hosts("host1", "host2", "store3")]}, "drain", "host3", "--yes")
    results.check("a drained host is renamed", code == 0 and "Host store3 may be switched off" in out, out + err)


def verifies(results):
    images = [{"id": name, "name": name, "status": "active", "size": 9} for name in "abc"]
    replicas = (200, {"replicas": [{"host": "host1", "state": "present"}]})
    whole = (200, {"bad": 0, "gone": 0, "next": 1, "chunks": 1, "bytes": 9})
    damaged = (200, {"bad": 1, "gone": 0, "next": 1, "chunks": 1, "bytes": 9})
    answers = {"/v2/images": [(200, {"images": images})], "/v2/images/a": [(200, images[0])], "/v2/images/b": [NO_IMAGE],
               "/v2/images/c": [(200, images[2])], **{f"/v1/images/{i}/replicas": [replicas] for i in "abc"},
               **{f"/v1/images/{i}/verify": [whole] for i in "abc"}}
    for what, changed in (("before its turn", {"/v1/images/b/replicas": [NO_IMAGE]}),
                          ("while it is read", {"/v1/images/b/replicas": [replicas, NO_IMAGE], "/v1/images/b/verify": [NO_IMAGE]}),
                          ("while it heals", {"/v1/images/b/replicas": [replicas, replicas, NO_IMAGE], "/v1/images/b/verify": [damaged, NO_IMAGE]})):
        code, out, err = run({**answers, **changed}, "image", "verify", "--all")
        read = 3 if what == "while it heals" else 2
        results.check(f"an image is deleted {what}: that is no error", code == 0, err)
        results.equal("the others are verified", out, f"{read} images with {read} replicas verified: all are intact\n")


def scrubs(results):
    def host(name, state="up", role="image", **report):
        return {"name": name, "state": state, "roles": [role], "report": {"applied": 7, **report}}

    all_hosts = [host("host1", scrub={}), host("host2", "down"), host("host3", scrub={}), host("host4", role="witness")]
    for some, first in ((all_hosts[::3], "A scrub has started on all hosts"), (all_hosts, "host host2 is not up, and begins when it is back\n")):
        code, out, err = run({"/v1/scrub": [(200, {})], "/v1/hosts": [(200, {"hosts": some})]}, "scrub", "start")
        results.check(f"who checks the data of {len(some)} hosts", code == 0 and out.startswith(first), out + err)


def old_answers(results):
    """The host has no majority, or was removed."""
    stale, removed = ("X-Tessera-Stale", "1000"), ("X-Tessera-Removed", "true")
    for headers, says in (((), ""), ((("X-Tessera-Stale", "3"),), ""), ((stale,), "tessera: this host has no quorum. Its data is 17 min old\n"),
                          ((stale, removed), "tessera: this host was removed from the cluster: use another one, or run `tessera host reset` on it and join it again. Its data is 17 min old\n")):
        code, _, err = run({"/v2/images": [(200, {"images": []}, *headers)]}, "image", "list")
        results.equal(f"a list with {[name for name, _ in headers]}", (code, err), (0, says))


def body(results):
    old_answers(results)
    drains(results)
    scrubs(results)
    verifies(results)


if __name__ == "__main__":
    RESULTS = lib.Results("cli_gone")
    body(RESULTS)
    raise SystemExit(RESULTS.close())
