"""Imports go through a proxy, which does not lift the guard of addresses."""
import http.server
import threading

import lib
from lib.importing import imported

SETTINGS = {"import_proxy_except": "direct.example.org"}
DATA = bytes(lib.Body("proxy", 300000))


class Proxy(http.server.BaseHTTPRequestHandler):
    """It has the data of every host, so that no name needs an address here."""

    protocol_version = "HTTP/1.1"
    seen = []

    def log_message(self, *_):
        pass

    def do_GET(self):
        Proxy.seen.append(self.path)
        self.send_response(200)
        self.send_header("Content-Length", str(len(DATA)))
        self.end_headers()
        self.wfile.write(DATA)


def body(cluster, results):
    with lib.Client(cluster, cluster.names()[0]) as client:
        check_proxy(results, client)


def check_proxy(results, client):
    status, why = imported(client, "http://images.example.org/disk.raw")
    results.equal("an import goes through the proxy", (status, Proxy.seen), ("active", ["http://images.example.org/disk.raw"]))
    Proxy.seen.clear()
    status, why = imported(client, "http://127.0.0.1/disk.raw")
    results.check("which does not lift the guard of addresses", status != "active" and "not allowed" in why and not Proxy.seen, f"{status} {why}")
    status, why = imported(client, "http://direct.example.org/disk.raw")
    results.check("import_proxy_except leaves it out", status != "active" and not Proxy.seen, f"{status} {why}")


def main():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            return lib.run_test("test_import_proxy", body, hosts=1,
                                settings={**SETTINGS, "import_proxy": f"http://127.0.0.1:{server.server_port}"})
        finally:
            server.shutdown()


if __name__ == "__main__":
    raise SystemExit(main())
