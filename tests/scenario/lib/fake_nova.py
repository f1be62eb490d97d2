"""A stand-in for Nova's lists of servers, with the traps of the real one. It also hands out a cluster's token with a catalog that names it."""
import http.server
import json
import threading
import urllib.parse

import lib


class FakeNova(http.server.ThreadingHTTPServer):
    """Use it as a context. `fault(path)` may return a (status, body) that replaces the right answer."""

    request_queue_size = 64

    def __init__(self, token, regions=("east", "west")):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.token = f"http://127.0.0.1:{self.server_port}", token
        self.servers = {region: [] for region in regions}
        self.page, self.asked, self.fault, self.closed = 2, [], lambda path: None, threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.closed.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """A client has given up."""

    def add(self, name, image, status="ACTIVE", region="east", **more):
        server = {"id": lib.new_id(), "name": name, "status": status, "tenant_id": "p", "image": image and {"id": image},
                  "OS-EXT-SRV-ATTR:kernel_id": "", "OS-EXT-SRV-ATTR:ramdisk_id": None, **more}
        self.servers[region].append(server)
        return server["id"]

    def catalog(self):
        return [{"type": "compute", "endpoints": [{"interface": interface, "region_id": region, "url": f"{self.url}/{region}/{interface}/"}
                                                  for region in self.servers for interface in ("internal", "public")]}]

    def answer(self, path):
        url = urllib.parse.urlsplit(path)
        (_, region, _, what), query = url.path.split("/", 3), dict(urllib.parse.parse_qsl(url.query))
        if what == "os-services":
            return 200, {"services": [{"status": "enabled"}]}
        if what != "servers/detail":
            return next(((200, {"server": s}) for s in self.servers[region] if what == f"servers/{s['id']}"), (404, {"itemNotFound": {}}))
        servers = [s for s in self.servers[region] if "all_tenants" in query and (s["status"] == "SOFT_DELETED") == ("deleted" in query)]
        servers = [s for s in servers if s["status"] == "BUILD"] + servers  # as requests, and in their cell
        start = [s["id"] for s in servers].index(query["marker"]) + 1 if "marker" in query else 0
        page = list({s["id"]: s for s in servers[start:start + self.page]}.values())
        links = [{"rel": "next", "href": f"{self.url}/behind-a-proxy?marker={page[-1]['id']}&all_tenants=1"}] if len(page) == self.page else []
        return 200, {"servers": page, "servers_links": links}


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def reply(self, status, body):
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.send_header("X-Subject-Token", self.server.token)
        self.end_headers()
        self.wfile.write(data)

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(201, {"token": {"roles": [{"name": "admin"}], "project": {"id": "p"}, "catalog": self.server.catalog()}})

    def do_GET(self):
        if self.path.startswith("/v3/"):  # the names of projects
            self.reply(403, {})
            return
        self.server.asked.append(self.path)
        if (self.headers["X-Auth-Token"], self.headers["OpenStack-API-Version"]) != (self.server.token, "compute 2.69"):
            self.reply(401, {})
        else:
            self.reply(*(self.server.fault(self.path) or self.server.answer(self.path)))
