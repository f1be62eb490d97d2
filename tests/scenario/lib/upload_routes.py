"""Sends the same data through each route by which an image can get its data."""
import http.server
import os
import subprocess

import lib

BINARY = {"Content-Type": "application/octet-stream"}


class Vendor(http.server.BaseHTTPRequestHandler):
    """Serves `files`, to clients that name themselves. A text in place of bytes is a redirect."""

    files = {}

    def log_message(self, *_):
        pass

    def do_GET(self):
        data = Vendor.files.get(self.path[1:])
        self.send_response(403 if not self.headers.get("User-Agent") else {bytes: 200, str: 302}.get(type(data), 404))
        if isinstance(data, str):
            self.send_header("Location", data)
        data = data if isinstance(data, bytes) else b""
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


class Routes:
    """Each route returns (the image or None, what was said)."""

    def __init__(self, cluster, client):
        self.client, self.environment = client, cluster.environment(client.name)
        self.path = os.path.join(cluster.dir, "data")
        self.web = f"http://127.0.0.1:{cluster.settings['import_ports']}"

    def tessera(self, *words, data=b""):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), *words], input=data, env=self.environment, capture_output=True, check=False,
                              timeout=60)
        return done.returncode, done.stdout.decode().strip(), done.stderr.decode()

    def stored(self, image_id, said):
        image = self.client.show(image_id).json()
        return image if image["status"] == "active" else None, said

    def new(self, disk_format, **fields):
        return self.client.create("verdict", disk_format=disk_format, **fields).json()["id"]

    def file(self, data, disk_format, *options, pipe=False):
        with open(self.path, "wb") as f:
            f.write(data)
        code, out, said = self.tessera("image", "upload", "-" if pipe else self.path, *options,
                                       *(("--disk-format", disk_format) if disk_format else ()), data=data if pipe else b"")
        return self.stored(out, said) if code == 0 else (None, said)

    def pipe(self, data, disk_format, *options):
        return self.file(data, disk_format, *options, pipe=True)

    def put(self, data, disk_format):
        image = self.new(disk_format)
        return self.stored(image, self.client.upload(image, data).data.decode())

    def pieces(self, data, disk_format):
        image = self.new(disk_format)
        path = "/v1/uploads/" + self.client.call("POST", "/v1/uploads", {"image": image, "size": len(data)}).json()["id"]
        self.client.call("PUT", path + "/pieces", data, {**BINARY, "X-Tessera-Piece": "0"})
        said = self.client.call("POST", path + "/seal").data.decode()

        def ended():
            nonlocal said
            said += self.client.call("GET", path).data.decode()
            return "cut off" in said or self.stored(image, "")[0]

        lib.wait_at_most(ended, 30)
        return self.stored(image, said)

    def imported(self, image, path, body):
        reply = self.client.call("POST", f"/v2/images/{image}/{path}", body)
        if reply.status >= 400:
            return None, f"{reply.status} {reply.data.decode()}"
        lib.wait_for(lambda: self.client.show(image).json()["status"] != "importing", 30, 0.01)
        return self.stored(image, self.client.call("GET", f"/v2/images/{image}/tasks").json()["tasks"][-1]["message"])

    def url(self, data, disk_format, fields=None, **method):
        Vendor.files["disk.img"] = data
        return self.imported(self.new(disk_format, **(fields or {})), "import",
                             {"method": {"name": "web-download", "uri": f"{self.web}/disk.img", **method}})

    def location(self, data, disk_format):
        Vendor.files["disk.img"] = data
        return self.imported(self.new(disk_format), "locations", {"url": f"{self.web}/disk.img", "validation_data": {}})

    def staged(self, data, disk_format, **method):
        image = self.new(disk_format)
        self.client.call("PUT", f"/v2/images/{image}/stage", data, BINARY)
        return self.imported(image, "import", {"method": {"name": "glance-direct", **method}})
