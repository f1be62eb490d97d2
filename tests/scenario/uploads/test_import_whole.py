"""An import from a URL succeeds only with the file itself: not with a login page, and not with a download that has broken off."""
import contextlib
import gzip
import hashlib
import http.server
import threading

import lib
from lib import machines
from lib.samples import partitioned

PAGE = b"<!-- portal -->\n<!DOCTYPE html>\n<html><head><title>Sign in</title></head><body>Please sign in.</body></html>\n"
DISK = partitioned()
FILES = {"page": PAGE, "page.gz": gzip.compress(PAGE), "disk": DISK, "cut": DISK[:4096], "cut.gz": gzip.compress(DISK[:4096]),
         "utf-16": PAGE.decode().encode("utf-16"), "form": b'<form method="post"><input name="user"></form>'}


class Server(http.server.BaseHTTPRequestHandler):
    """The path is /FRAMING/FILE."""
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def do_GET(self):
        _, framing, name = self.path.split("/")
        data = FILES[name]
        self.send_response(200)
        self.send_header("Connection", "close")
        if framing == "length":
            self.send_header("Content-Length", str(len(data)))
        elif framing == "chunked":
            self.send_header("Transfer-Encoding", "chunked")
            data = b"%x\r\n%s\r\n0\r\n\r\n" % (len(data), data)
        self.end_headers()
        self.wfile.write(data)


@contextlib.contextmanager
def web_server():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Server) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def imported(host, url, formats=("raw", "bare"), **method):
    """(the image's data, or None unless it is active; the task's message)"""
    def task():
        return host.call("GET", f"{path}/tasks").json()["tasks"][0]

    path = "/v2/images/" + host.call("POST", "/v2/images", {"disk_format": formats[0], "container_format": formats[1]}).json()["id"]
    host.call("POST", f"{path}/import", {"method": {"name": "web-download", "uri": url, **method}})
    lib.wait_for(lambda: task()["status"] in ("success", "failure"), 60)
    return host.call("GET", f"{path}/file").data if host.call("GET", path).json()["status"] == "active" else None, task()["message"]


def checksum(name):
    return "sha256:" + hashlib.sha256(FILES[name]).hexdigest()


def login_page(results, host, base):
    for formats in (("raw", "bare"), ("aki", "aki"), ("raw", "docker")):
        data, message = imported(host, f"{base}/length/page", formats)
        results.check(f"a login page is no image in {formats}", data is None and "HTML page" in message, message)
    for name in ("utf-16", "form"):
        data, message = imported(host, f"{base}/length/{name}")
        results.check(f"nor is the page {name}", data is None and "HTML page" in message, message)
    before = host.call("GET", "/v2/images").json()["images"]
    code, said = host.command("image", "upload", f"{base}/chunked/page")
    results.check("the command fails, and says why", code == 1 and "HTML page" in said, said)
    results.equal("it leaves no image", host.call("GET", "/v2/images").json()["images"], before)
    data, message = imported(host, f"{base}/length/page.gz", unpack=True)
    results.check("nor is one that comes compressed", data is None and "HTML page" in message, message)
    results.equal("a checksum shows that the page is meant", imported(host, f"{base}/length/page", checksum=checksum("page"))[0], PAGE)


def cut_download(results, host, base):
    data, message = imported(host, f"{base}/unframed/cut")
    results.check("a disk without its end fails if the server names no length", data is None and "broken off" in message, message)
    results.equal("a whole one passes", imported(host, f"{base}/unframed/disk")[0], DISK)
    for proof, path, method in (("a length", "length/cut", {}), ("the last chunk", "chunked/cut", {}),
                                ("a checksum", "unframed/cut", {"checksum": checksum("cut")}), ("the end of a gzip file", "unframed/cut.gz", {"unpack": True})):
        results.equal(f"{proof} proves that a short disk was published like that", imported(host, f"{base}/{path}", **method)[0], FILES["cut"])


def imports(site, results):
    with web_server() as port:
        host, = site.cluster(1, import_addresses_allowed="127.0.0.1/32", import_ports=port)
        login_page(results, host, f"http://127.0.0.1:{port}")
        cut_download(results, host, f"http://127.0.0.1:{port}")


if __name__ == "__main__":
    raise SystemExit(machines.run("import_whole", imports))
