"""OVAs of which each disk has its own bytes, and a web server on which one replaces another."""
import hashlib
import http.server
import random
import threading

from lib import archives, file_server


class Build:
    def __init__(self, seed, disks=3):
        rng = random.Random(seed)
        files = [(f"vm-{n + 1}.raw", bytes(4096) + rng.randbytes(61440)) for n in range(disks)]
        self.sums = [hashlib.md5(data).hexdigest() for _, data in files]
        self.ova = archives.tar(("vm.ovf", archives.vsphere([name for name, _ in files])), *files)
        self.sha256 = hashlib.sha256(self.ova).hexdigest()


class Vendor:
    """Each download of a name gets the next of its contents, and the last one stays. Other names do not exist."""

    def __init__(self):
        self.files, self.queries = {}, []
        self.gate = threading.Event()  # while it is closed, the server answers nothing
        self.gate.set()
        vendor = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def log_message(self, *_):
                pass

            def do_GET(self):
                vendor.gate.wait(120)
                name, _, query = self.path[1:].partition("?")
                vendor.queries.append(query)
                contents = vendor.files.get(name)
                if not contents:
                    self.send_error(404)
                    return
                body = contents.pop(0) if len(contents) > 1 else contents[0]
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        self.port = file_server.serve(Handler)
        self.settings = {"import_addresses_allowed": "127.0.0.1/32", "import_ports": str(self.port)}

    def publish(self, name, *contents):
        """Returns the URL."""
        self.files[name] = list(contents)
        return f"http://127.0.0.1:{self.port}/{name}"
