"""A web server to import from, and the calls that start an import and wait for it."""
import http.server
import threading
import time

import lib

SETTINGS = {"import_addresses_allowed": "127.0.0.1/32", "down_ms": "3s", "suspect_ms": "1s"}
DIRECT = {"name": "glance-direct"}


class Source(http.server.BaseHTTPRequestHandler):
    """/data/SIZE: bytes; /slow/SIZE: the same, when the gate opens; /half/SIZE: half of it before that; /to?URL, /loop: redirects; /short: less than said."""

    protocol_version = "HTTP/1.1"
    seen = []
    gate = threading.Event()

    def log_message(self, *_):
        pass

    def redirect(self, where):
        self.send_response(302)
        self.send_header("Location", where)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_GET(self):
        Source.seen.append((self.path, dict(self.headers)))
        kind, _, rest = self.path.lstrip("/").partition("/")
        if self.path.startswith("/to?"):
            return self.redirect(self.path[4:])
        if kind == "loop":
            return self.redirect("/loop")
        if kind == "missing":
            return self.send_error(404)
        if kind == "status":
            return self.send_error(int(rest))
        if kind == "later" or kind == "busy" and [path for path, _ in Source.seen].count(self.path) < 3:
            self.send_response(429 if kind == "later" else 503)
            self.send_header("Retry-After", "3600" if kind == "later" else "1")
            self.send_header("Content-Length", "0")
            return self.end_headers()
        if kind == "endless":
            self.send_response(200)
            self.send_header("Connection", "close")
            self.end_headers()
            with_errors(lambda: [self.wfile.write(bytes(1 << 16)) for _ in range(1 << 14)])
            self.close_connection = True
            return None
        size = int(rest or 0)
        self.send_response(200)
        self.send_header("Content-Length", str(size * 2 if kind == "short" else size))
        self.end_headers()
        with_errors(lambda: self.body(kind, size))
        self.close_connection = kind == "short"
        return None

    def body(self, kind, size):
        sent = 0
        for piece in lib.Body("import", size).pieces():
            if kind == "slow" or kind == "half" and sent >= size // 2:
                Source.gate.wait(60)
            sent += len(piece)
            if kind == "stall":
                time.sleep(60)
            self.wfile.write(piece)


def with_errors(call):
    try:
        call()
    except lib.NETWORK_ERRORS:
        pass


def serve(handler, address="127.0.0.1"):
    server = http.server.ThreadingHTTPServer((address, 0), handler)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


def stage(client, image_id, data, **options):
    fields = {"Content-Type": "application/octet-stream", "Content-Length": str(len(data)), **options.pop("headers", {})}
    return client.call("PUT", f"/v2/images/{image_id}/stage", data, fields, **options)


def start(client, image_id, method, headers=None, **more):
    return client.call("POST", f"/v2/images/{image_id}/import", {"method": method, **more}, headers)


def web(uri):
    return {"name": "web-download", "uri": uri}


def tasks_of(client, image_id):
    return client.call("GET", f"/v2/images/{image_id}/tasks").json()["tasks"]


def await_task(client, image_id, seconds=60):
    def look():
        tasks = tasks_of(client, image_id)
        return tasks[-1] if tasks and tasks[-1]["status"] in ("success", "failure") else None
    return lib.wait_until(look, seconds, 0.1)


def imported(client, url):
    image = client.create("import").json()["id"]
    reply = client.call("POST", f"/v2/images/{image}/import", {"method": {"name": "web-download", "uri": url}})
    if reply.status != 202:
        return reply.status, reply.data.decode()
    lib.wait_for(lambda: client.show(image).json()["status"] in ("active", "queued"), 180)
    tasks = client.call("GET", f"/v2/images/{image}/tasks").json()["tasks"]
    return client.show(image).json()["status"], tasks[0]["message"]
