"""Imports that wait for their turn to unpack. A download with a large window stalls. Imports of another project that do not fit
beside it say that they wait, and get their turn. The download begins again, and all end with the right data."""
import hashlib
import http.server
import os
import subprocess
import threading

import lib
from lib import costly
from lib.importing import serve, start

LONG_ONLY = True
DISK = bytes(lib.Noise(1, 9 * lib.MIB))
FILES = {"/slow": costly.zstd(DISK), "/nested": costly.two_windows(lib.MIB)}


class Source(http.server.BaseHTTPRequestHandler):
    gate, asked = threading.Event(), []

    def log_message(self, *_):
        pass

    def do_GET(self):
        data = FILES[self.path]
        self.asked.append(self.path)
        self.send_response(200)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        try:
            self.wfile.write(data[:6 * lib.MIB])
            if self.path == "/slow":
                self.gate.wait(300)
            self.wfile.write(data[6 * lib.MIB:])
        except OSError:
            pass


def has(client, image, data):
    return lib.wait_until(lambda: client.show(image).json().get("os_hash_value") == hashlib.sha512(data).hexdigest(), 120, 0.2)


def body(cluster, results):
    name, web = cluster.names()[0], f"http://127.0.0.1:{cluster.settings['import_ports']}"
    command = [os.path.join(lib.BIN, "tessera"), "image"]
    with lib.Client(cluster, name, "demo") as neighbour, lib.Client(cluster, name) as client:
        slow = neighbour.create("slow").json()["id"]
        start(neighbour, slow, {"name": "web-download", "uri": web + "/slow", "unpack": True})
        lib.wait_for(lambda: costly.task_of(neighbour, slow).get("bytes_done"), 60)
        small = costly.begin(client, costly.zeros(lib.MIB))
        results.check("an import that fits runs beside a stalled download", has(client, small, bytes(lib.MIB)) and Source.asked == ["/slow"])

        staged = costly.begin(client, FILES["/nested"])
        with subprocess.Popen([*command, "upload", web + "/nested", "--unpack"], env=cluster.environment(name), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as upload:
            results.check("one that does not fit waits", lib.wait_until(lambda: costly.task_of(client, staged).get("waiting"), 60, 0.2))
            shown = subprocess.run([*command, "show", staged], env=cluster.environment(name), text=True, capture_output=True, check=False)
            results.check("`image show` says so", "import: Waiting for its turn" in shown.stdout, shown.stdout[-200:])
            results.check("it gets its turn while the download still stalls", has(client, staged, bytes(lib.MIB)))
            Source.gate.set()
            _, said = upload.communicate(timeout=120)
        results.check("`image upload` says that it waits, and ends", upload.returncode == 0 and "waits for its turn" in said, said)
        results.check("the download begins again, and is whole", has(neighbour, slow, DISK) and Source.asked.count("/slow") > 1, str(Source.asked))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("import_turns", body, hosts=1, settings={
        "import_ports": str(serve(Source)), "import_addresses_allowed": "127.0.0.1/32", "import_idle_ms": "10min"}))
