"""A Keystone that answers as a test wants: what the real one never says, and counts of what it was asked.

It logs the service user in, and knows the tokens that it was given by `tokens[text] = body`. `login` and `validate`
may be set to functions of the request that return (status, headers, bytes), or None to answer as usual."""
import http.server
import json
import threading
import time
import urllib.parse


def at(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000000Z", time.gmtime(time.time() + seconds))


def token_body(project="p" * 32, roles=("member", "reader"), seconds=3600, **more):
    body = {"methods": ["password"], "audit_ids": ["0123456789abcdefABCDEF"], "issued_at": at(0), "expires_at": at(seconds),
            "user": {"id": "u" * 32, "name": "user", "domain": {"id": "default", "name": "Default"}}, "is_domain": False}
    if project:
        body["project"] = {"id": project, "name": "project", "domain": {"id": "default", "name": "Default"}}
        body["roles"] = [{"id": name, "name": name} for name in roles]
    return {**body, **more}


class Catalog:
    """Services, endpoints, regions and roles, as Keystone keeps them: each list ends after `limit` entries."""

    def __init__(self, limit, **kinds):
        self.limit, self.kinds = limit, {"service": [], "endpoint": [], "region": [], "role": [], **kinds}
        self.lock = threading.Lock()

    def of_token(self):
        """What is enabled, by service."""
        with self.lock:
            return [{**s, "endpoints": [e for e in self.kinds["endpoint"] if e["service_id"] == s["id"] and e.get("enabled", True)]}
                    for s in self.kinds["service"] if s.get("enabled", True)]

    def answer(self, method, path, body):
        url = urllib.parse.urlparse(path)
        if url.path.endswith("/auth/catalog"):
            return 200, {"catalog": self.of_token()}
        kind, _, wanted = url.path.partition("/v3/")[2].partition("/")
        kind, wanted = kind[:-1], urllib.parse.unquote(wanted)
        query = dict(urllib.parse.parse_qsl(url.query))
        with self.lock:
            entries = self.kinds.get(kind, [])
            found = [e for e in entries if e["id"] == wanted]
            if method == "POST":
                entry = {"enabled": True, **body[kind]}
                if any(e.get("name", e["id"]) == entry.get("name", entry.get("id")) for e in entries if kind != "endpoint"):
                    return 409, {"error": {"message": "Duplicate entry."}}
                entry.setdefault("id", f"{kind}{len(entries)}")
                entries.append(entry)
                return 201, {kind: entry}
            if wanted and not found:
                return 404, {"error": {"message": f"Could not find {kind}: {wanted}."}}
            if method == "PATCH":
                found[0].update(body[kind])
            if wanted:
                return 200, {kind: found[0]}
            listed = [e for e in entries if all(e.get(k) == v for k, v in query.items())]
            return 200, {f"{kind}s": listed[:self.limit], "truncated": len(listed) > self.limit}


class FakeKeystone:
    """Use it as a context."""

    def __init__(self, address="127.0.0.1"):
        self.lock = threading.Lock()
        self.password = None  # the only one that it accepts; None: any
        self.tokens = {}
        self.service_tokens = []
        self.logins = []       # bodies
        self.validations = []  # (subject, query)
        self.connections = set()
        self.cache_controls = set()  # (method, path, Cache-Control) of the requests
        self.login = self.validate = None
        self.catalog = Catalog(100)
        fake = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def log_message(self, *_):
                pass

            def handle_one_request(self):
                with fake.lock:
                    fake.connections.add(self.client_address)
                super().handle_one_request()

            def reply(self, status, headers, data):
                with fake.lock:
                    fake.cache_controls.add((self.command, urllib.parse.urlparse(self.path).path, self.headers["Cache-Control"]))
                self.send_response(status)
                for name, value in headers.items():
                    self.send_header(name, value)
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

            def do_POST(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                if "/auth/tokens" in self.path:
                    self.reply(*fake.answer_login(self, body))
                else:
                    self.reply_catalog(json.loads(body))

            def do_PATCH(self):
                self.reply_catalog(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

            def reply_catalog(self, body):
                status, answer = fake.catalog.answer(self.command, self.path, body)
                self.reply(status, {"Content-Type": "application/json"}, json.dumps(answer).encode())

            def do_GET(self):
                if "/auth/tokens" not in self.path:
                    self.reply_catalog(None)
                    return
                self.reply(*fake.answer_validate(self))

        class Server(http.server.ThreadingHTTPServer):
            daemon_threads = True
            request_queue_size = 128

            def handle_error(self, *_):
                pass  # the client has gone

        self.server = Server((address, 0), Handler)
        self.url = f"http://{address}:{self.server.server_port}"
        self.thread = threading.Thread(target=self.server.serve_forever, daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()

    def answer_login(self, request, body):
        with self.lock:
            self.logins.append(body)
            number = len(self.logins)
        special = self.login(request) if self.login else None
        if special:
            return special
        if self.password and json.dumps(self.password).encode() not in body:
            return 401, {}, b'{"error": {"code": 401}}'
        token = f"service-token-{number}"
        with self.lock:
            self.service_tokens.append(token)
        body = {"token": token_body("s" * 32, ("service",))}
        return 201, {"X-Subject-Token": token, "Content-Type": "application/json"}, json.dumps(body).encode()

    def answer_validate(self, request):
        subject, mine = request.headers.get("X-Subject-Token", ""), request.headers.get("X-Auth-Token", "")
        with self.lock:
            self.validations.append((subject, request.path))
        special = self.validate(request) if self.validate else None
        if special:
            return special
        if mine not in self.service_tokens:
            return 401, {}, b'{"error": {"code": 401}}'
        body = self.tokens.get(subject)
        if body is None:
            return 404, {}, b'{"error": {"code": 404}}'
        return 200, {"Content-Type": "application/json", "X-Subject-Token": subject, "Vary": "X-Auth-Token"}, json.dumps({"token": body}).encode()

    def asked(self, subject):
        with self.lock:
            return sum(s == subject for s, _ in self.validations)
