"""An image service between a client and a host, which goes wrong when a test says so."""
import http.client
import http.server
import re
import threading
import urllib.parse


class Relay:
    """Use it as a context; `url` is where it listens, without TLS.

    before_data(image): called before the data of an image is asked for. cut_after: after so many bytes of data, the connection and
    the service end."""

    def __init__(self, cluster):
        self.cluster, self.before_data, self.cut_after = cluster, lambda image: None, None
        self.server = self.thread = None

    def __enter__(self):
        relay = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):  # pylint: disable=invalid-name
                relay.pass_on(self)

            def log_message(self, *_):  # pylint: disable=arguments-differ
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.05,))
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()
        self.thread.join()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.server.server_address[1]}"

    def end(self):
        """Nobody listens any more."""
        self.server.socket.close()

    def pass_on(self, handler):
        data = re.fullmatch(r"/v2/images/([0-9a-f-]{36})/file", handler.path)
        if data:
            self.before_data(data.group(1))
        address = urllib.parse.urlparse(self.cluster.host(self.cluster.names()[0])["api_url"])
        connection = http.client.HTTPSConnection(address.hostname, address.port, timeout=60, context=self.cluster.tls())
        headers = {k: v for k, v in handler.headers.items() if k.lower() not in ("host", "connection")}
        connection.request("GET", handler.path, headers=headers)
        reply = connection.getresponse()
        handler.send_response(reply.status)
        for name, value in reply.getheaders():
            if name.lower() not in ("connection", "transfer-encoding", "date", "server"):
                handler.send_header(name, value)
        body = None if reply.getheader("Content-Length") else reply.read()
        if body is not None:
            handler.send_header("Content-Length", str(len(body)))
        handler.end_headers()
        sent = 0
        while piece := body if body is not None else reply.read(64 * 1024):
            handler.wfile.write(piece)
            sent += len(piece)
            body = b"" if body is not None else None
            if data and self.cut_after is not None and sent >= self.cut_after:
                self.end()
                handler.close_connection = True
                break
        connection.close()
