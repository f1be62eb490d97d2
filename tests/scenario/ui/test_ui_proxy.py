"""The page behind a proxy that serves Tessera at a path, and gives up on pieces that share the line. Needs Chromium."""
import contextlib
import http.server
import os
import sys
import threading
import time

import lib
from lib import browser
from lib.ui_person import Person, image_named
from lib.ui_uploads import upload, write_file

LONG_ONLY = True
PATH = "/image"


class Proxy(http.server.BaseHTTPRequestHandler):
    """Answers 499, as Traefik does at its time limit, to each piece during which another one was on its way."""
    cluster, strays, timeouts, sharing = None, [], [], {}

    def log_message(self, *_):
        pass

    def answer(self, status, headers=(), data=b""):
        with contextlib.suppress(OSError):
            self.send_response_only(status)
            for name, value in headers:
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(data)

    def do_GET(self):
        if not self.path.startswith(PATH + "/"):
            self.strays.append(self.path)
            return self.answer(404)
        is_piece = self.command == "PUT"
        if is_piece:
            self.sharing[self] = False
            self.sharing.update(dict.fromkeys(self.sharing, len(self.sharing) > 1))
        if is_piece or "/v2/images?" in self.path:
            time.sleep(2)  # after one second, the page also asks its other addresses
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if is_piece and self.sharing.pop(self):
            self.timeouts.append(self.headers["X-Tessera-Piece"])
            return self.answer(499, data=b"Client Closed Request")
        with lib.Client(self.cluster, "host1") as client:
            reply = client.send(self.command, self.path[len(PATH):], body or None, dict(self.headers), token=False, timeout=120)
            return self.answer(reply.status, reply.getheaders(), reply.read())

    do_POST = do_PUT = do_DELETE = do_GET


def run(cluster, results):
    Proxy.cluster = cluster
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy, browser.Browser() as b:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{proxy.server_port}{PATH}"
        cluster.configure("host1", public_endpoint=url)
        path = os.path.join(cluster.dir, "office.raw")
        checksum = write_file(path, 65 * lib.MIB)
        me = Person(b, cluster, results, trusting=False, url=url)  # so it cannot go around the proxy
        me.log_in_as("demo")
        upload(me.page, path, "office")
        me.sees("office is ready", 240)
        results.equal("the image has the file's data", image_named(cluster, "office")["checksum"], checksum)
        results.check("few pieces were cut off before they came one by one", 2 <= len(Proxy.timeouts) <= 4, str(Proxy.timeouts))
        results.equal("no request went to another path", [p for p in Proxy.strays if p != "/favicon.ico"], [])
        proxy.shutdown()


if __name__ == "__main__":
    sys.exit(lib.run_test("test_ui_proxy", run, hosts=1) if browser.PROGRAM else lib.skip_all("test_ui_proxy", "Chromium is not installed"))
