"""A server that records the requests of a client."""
import http.server
import json
import select
import socket
import ssl
import threading


class Recorder(http.server.BaseHTTPRequestHandler):
    """Keystone, all image services, and a proxy that leads to the server with TLS."""
    seen, tls_address = [], None

    def answer(self, status, body):
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("X-Subject-Token", "issued")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def record(self, detail):
        certified = isinstance(self.connection, ssl.SSLSocket) and bool(self.connection.getpeercert())
        self.seen.append((self.path.partition("?")[0], detail, certified))

    def do_POST(self):  # pylint: disable=invalid-name
        self.record(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        catalog = [{"type": "image", "name": name, "endpoints": [
            {"interface": interface, "region_id": region, "region": region, "url": f"{self.server.url}/{name}/{region}/{interface}"}
            for region in "AB" for interface in ("admin", "public", "internal")]} for name in ("first", "second")]
        self.answer(201, {"token": {"catalog": catalog, "methods": [], "user": {"id": "u"}, "expires_at": "2999-01-01T00:00:00Z"}})

    def do_GET(self):  # pylint: disable=invalid-name
        if "/v2/images" in self.path:
            self.record(self.headers["X-Auth-Token"])
            self.answer(200, {"images": []})
        else:
            self.answer(200, {"version": {"id": "v3.14", "status": "stable", "links": [{"rel": "self", "href": self.server.url + self.path}]}})

    def do_CONNECT(self):  # pylint: disable=invalid-name
        if "proxy" not in self.seen[-1:]:  # the SDK also asks for versions
            self.seen.append("proxy")
        with socket.create_connection(self.tls_address) as far:
            self.send_response(200)
            self.end_headers()
            while data := (side := select.select([far, self.connection], [], [])[0][0]).recv(65536):
                (self.connection if side is far else far).sendall(data)

    def log_message(self, *_):
        pass


def serve(context=None):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Recorder)
    server.url = f"http{'s' if context else ''}://127.0.0.1:{server.server_port}"
    if context:
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server
