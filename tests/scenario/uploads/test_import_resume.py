"""The source of an import ends the connection again and again. The import continues where it was if the file is still the same, and it
never becomes active with parts of two files, or with a part of one."""
import collections
import contextlib
import http.server
import os

import lib
from lib.importing import await_task, serve, start, web

BODY = lib.Body("resumed", 6 * lib.MIB + 5)
DATA = bytes(BODY)
NEARLY = DATA[:-1] + bytes([DATA[-1] ^ 1])
CHANGED = "the file changed while it was downloaded"
SOURCES = {  # what the source does after its first reply broke off, and why the import fails (None: it succeeds)
    "same": ("breaks off again", None),
    "short": ("sends less than the rest", None),
    "star": ("sends less than the rest, and does not say the total", None),
    "closes": ("never says a length, and closes the connection", None),
    "all": ("ignores the range", None),
    "other": ("has another file, and sends all of it", CHANGED),
    "replaced": ("has another file, and ignores If-Range", CHANGED),
    "dated": ("has another file, and only a date to show it", CHANGED),
    "longer": ("has a longer file with the same ETag", CHANGED),
    "nameless": ("sends the rest without a validator", "does not show that the rest belongs"),
    "moved": ("redirects to another file", "status 302"),
}


class Flaky(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    asked = collections.defaultdict(list)

    def log_message(self, *_):
        pass

    def do_GET(self):
        kind = self.path[1:]
        begin = int(self.headers.get("Range", "=0").split("=")[1].rstrip("-"))
        Flaky.asked[kind].append(begin)
        again = begin > 0  # each new beginning breaks off as the first did
        other = again and kind in ("other", "replaced", "dated", "nameless")
        data = NEARLY if other else DATA + b"x" if again and kind == "longer" else DATA
        begin = 0 if kind in ("all", "other") else begin
        end = min(len(data), begin + lib.MIB // 8) if again and kind in ("short", "star") else len(data)
        self.send_response(302 if again and kind == "moved" else 206 if begin else 200)
        headers = {"Accept-Ranges": "bytes", "Location": "/same", "Connection": "close", "Content-Length": None if kind == "closes" else end - begin,
                   "ETag": None if kind == "dated" or again and kind == "nameless" else f'"{other}"',
                   "Last-Modified": f"Wed, 01 Jan 2020 00:00:0{int(other)} GMT" if kind == "dated" else None,
                   "Content-Range": f"bytes {begin}-{end - 1}/{'*' if kind == 'star' else len(data)}" if begin else None}
        if again and kind == "moved":
            headers["Content-Length"], end = 0, begin
        for name, value in headers.items():
            if value is not None:
                self.send_header(name, str(value))
        self.end_headers()
        breaks = not again or kind in ("same", "closes")
        with contextlib.suppress(*lib.NETWORK_ERRORS):  # the host gives a changed file up
            self.wfile.write(data[begin:min(end, begin + 2 * lib.MIB) if breaks else end])


def body(cluster, results):
    port = cluster.settings["import_ports"]
    with lib.Client(cluster, "host1") as client:
        for kind, (what, why) in SOURCES.items():
            image = client.create(kind).json()["id"]
            start(client, image, web(f"http://127.0.0.1:{port}/{kind}"))
            task, shown = await_task(client, image), client.show(image).json()
            if why is None:
                results.equal(f"a source that {what}: every byte is there once", (task["message"], shown["os_hash_value"]), ("", BODY.sha512))
            else:
                results.check(f"a source that {what}: the image waits for data", shown["status"] == "queued" and why in task["message"],
                              f"{shown['status']} {task['message']}")
        results.equal("one that cannot continue begins three more times", Flaky.asked["moved"].count(0), 4)
        results.equal("the import continues where it was", Flaky.asked["same"], [n * lib.MIB for n in (0, 2, 4, 6)])


if __name__ == "__main__":
    os.environ.setdefault("no_proxy", "127.0.0.1")
    raise SystemExit(lib.run_test("import resume", body, hosts=1, settings={
        "import_addresses_allowed": "127.0.0.1/32", "import_ports": str(serve(Flaky))}))
