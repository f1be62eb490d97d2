"""A proxy in front of a host, which ends a command's tokens at a chosen point of its work."""
import datetime
import http.client
import http.server
import json
import os
import re
import subprocess
import threading
import time
import urllib.parse

import lib

LOGIN = "POST /identity/v3/auth/tokens"
SHORT_LIFE_S = 2


class Door(http.server.ThreadingHTTPServer):
    """Use it as a context; `url` is where it listens, without TLS. @at is a pattern for "METHOD PATH".

    Before it passes on the first such request, it calls @then, and revokes the tokens of all logins so far. With @expires, these
    tokens also state a short life, and it revokes them when that is over, while it holds back the reply to that request.
    `outage`: so many of the later logins get `outage_status`."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, cluster, at, expires=False, then=lambda: None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.cluster, self.at, self.expires, self.then, self.outage = cluster, at, expires, then, 0
        self.url, self.lock = f"http://127.0.0.1:{self.server_port}", threading.Lock()
        self.tokens, self.has_ended, self.outage_status = [], False, 503
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """A client has hung up."""

    def call(self, method, path, body, headers):
        address = urllib.parse.urlsplit(self.cluster.host("host1")["api_url"])
        connection = http.client.HTTPSConnection(address.hostname, address.port, timeout=120, context=self.cluster.tls())
        try:
            try:
                connection.request(method, path, body, headers)
            except OSError:
                pass  # a host refuses before it has read the body
            reply = connection.getresponse()
            return reply.status, reply.headers, reply.read()
        finally:
            connection.close()

    def end_tokens(self, request):
        with self.lock:
            if self.has_ended or not re.match(self.at, request):
                return
            time.sleep(SHORT_LIFE_S if self.expires else 0)
            self.then()
            for token in self.tokens:
                self.call("DELETE", "/identity/v3/auth/tokens", None, {"X-Auth-Token": token, "X-Subject-Token": token})
            self.has_ended = True

    def note_login(self, token, body):
        if self.has_ended:
            return body
        self.tokens.append(token)
        answer = json.loads(body)
        if self.expires:
            issued = datetime.datetime.strptime(answer["token"]["issued_at"], "%Y-%m-%dT%H:%M:%S.%fZ")
            answer["token"]["expires_at"] = (issued + datetime.timedelta(seconds=SHORT_LIFE_S)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        return json.dumps(answer).encode()

    def answer(self, method, path, body, headers):
        request = f"{method} {path}"
        if request == LOGIN and self.has_ended and self.outage > 0:
            self.outage -= 1
            return self.outage_status, {}, b'{"error": {"message": "played outage"}}'
        if not self.expires:
            self.end_tokens(request)
        status, reply_headers, data = self.call(method, path, body, headers)
        if request == LOGIN and status == 201:
            data = self.note_login(reply_headers["X-Subject-Token"], data)
        self.end_tokens(request)
        return status, reply_headers, data


class CountingDoor(Door):
    """Ends no tokens. It runs the command through itself, and notes the requests of each connection as "METHOD PATH"."""

    def __init__(self, cluster):
        self.connections, self.current = [], threading.local()
        super().__init__(cluster, "never")

    def finish_request(self, request, client_address):
        self.current.requests, self.current.port = [], client_address[1]
        self.connections.append(self.current.requests)
        super().finish_request(request, client_address)

    def answer(self, method, path, body, headers):
        self.current.requests.append(f"{method} {path}")
        # The door collects each reply, and a download would ask again if that had compressed records.
        return super().answer(method, path, body, {name: value for name, value in headers.items() if name != "X-Tessera-Encoding"})

    def count(self, pattern):
        return sum(bool(re.fullmatch(pattern, request)) for requests in self.connections for request in requests)

    def start(self, *words):
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--url", self.url, *words], cwd=self.cluster.dir, text=True,
                                env=self.cluster.environment("host1", OS_AUTH_URL=f"{self.url}/identity/v3", OS_CACERT=os.path.join(self.cluster.dir, "ca.pem")),
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def run(self, *words):
        """(exit code, output, errors)"""
        process = self.start(*words)
        out, err = process.communicate(timeout=200)
        return process.returncode, out, err


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    OWN = ("host", "connection", "transfer-encoding", "content-length", "date", "server")

    def log_message(self, *_):
        pass

    def read_body(self):
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
        body = bytearray()
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        self.rfile.readline()
        return bytes(body)

    def pass_on(self):
        headers = {name: value for name, value in self.headers.items() if name.lower() not in self.OWN}
        status, headers, data = self.server.answer(self.command, self.path, self.read_body(), headers)
        self.send_response(status)
        for name, value in headers.items():
            if name.lower() not in self.OWN:
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = pass_on
