"""The packaged service in a fresh Debian system."""
import glob
import json
import subprocess
import tempfile

import lib
from lib import stored

RELEASES = ("bookworm", "trixie")
CONF = "/etc/tessera/tesserad.conf"
DATA = "/var/lib/tessera"


def next_version(folder, target):
    """The same packages under a higher version."""
    for path in glob.glob(f"{folder}/tessera-[cs]*.deb"):
        with tempfile.TemporaryDirectory() as tree:
            subprocess.run(["dpkg-deb", "-R", path, tree], check=True)
            stored.rewrite(f"{tree}/DEBIAN/control", "+git", "+next")
            subprocess.run(["dpkg-deb", "--root-owner-group", "-b", tree, target], stdout=subprocess.DEVNULL, check=True)


class Service:
    """tesserad in a system that is booted."""

    def __init__(self, system, results):
        self.system, self.results = system, results

    def check(self, what, good, why=""):
        """@why (or what it returns) is printed when it is not so."""
        return self.results.check(what, good, "" if good else why() if callable(why) else why)

    def property(self, name):
        return self.system.run("systemctl", "show", "-P", name, "tesserad").stdout.strip()

    def becomes(self, what, name, *values, seconds=60):
        good = lib.wait_until(lambda: self.property(name) in values, seconds, 0.3)
        return self.check(what, good, lambda: f"{name} is {self.property(name)!r}\n{self.log()}")

    def log(self):
        return self.system.run("journalctl", "--no-pager", "-n", "30", "-u", "tesserad").stdout

    def api(self, method, path, body=None, data=None):
        """A request over the local socket, as root: (status, answer); status 0: nobody answers."""
        words = ["curl", "-s", "-X", method, "-w", "\n%{http_code}", "--unix-socket", f"{DATA}/admin.sock", f"http://localhost{path}"]
        if body is not None:
            words += ["-H", "Content-Type: application/json", "-d", json.dumps(body)]
        if data is not None:
            words += ["-H", "Content-Type: application/octet-stream", "--data-binary", f"@{data}"]
        text, _, status = self.system.run(*words, check=False).stdout.rpartition("\n")
        return int(status), (json.loads(text) if text.strip().startswith("{") else text)

    def writable(self):
        return lib.wait_until(lambda: self.api("GET", "/health/write")[0] == 200, 60, 0.3)

    def settings(self, text):
        with open(self.system.path(CONF), "a", encoding="utf-8") as f:
            f.write(text)


def conversion(service):
    """qemu-img works within the unit's limits."""
    check, system = service.check, service.system
    system.run("qemu-img", "create", "-q", "-f", "qcow2", "/disk", "64M")
    image = service.api("POST", "/v2/images", {"name": "converted", "disk_format": "qcow2", "container_format": "bare"})[1]["id"]
    service.api("PUT", f"/v2/images/{image}/stage", data="/disk")
    status, answer = service.api("POST", f"/v2/images/{image}/import", {"method": {"name": "glance-direct"}})
    check("an import is taken", status == 202, f"{status} {answer}")
    done = lib.wait_until(lambda: service.api("GET", f"/v2/images/{image}")[1]["status"] == "active", 60, 0.3)
    shown = service.api("GET", f"/v2/images/{image}")[1]
    check("qemu-img converts it within the unit's limits", done and shown["disk_format"] == "raw", lambda: f"{shown}\n{service.log()}")


def another(system, name, port):
    """A service like tesserad with its own settings, data and ports, which does not run yet."""
    unit = system.run("systemctl", "cat", "tesserad").stdout.replace("tesserad.conf", f"{name}.conf").replace("Directory=tessera", f"Directory={name}")
    with open(system.path(f"/etc/systemd/system/{name}.service"), "w", encoding="utf-8") as f:
        f.write(unit)
    with open(system.path(f"/etc/tessera/{name}.conf"), "w", encoding="utf-8") as f:
        f.write(f"data_dir = /var/lib/{name}\nhost_name = {name}\nadvertise_address = 127.0.0.1\napi_listen = :{port}\npeer_listen = :{port + 1}\nraft_listen = :{port + 2}\n")
    system.run("systemctl", "daemon-reload")
