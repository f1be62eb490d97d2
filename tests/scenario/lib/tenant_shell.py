"""A tenant's shell, and a vendor's web server to take images from."""
import http.server
import json
import os
import pathlib
import subprocess

import lib
from lib import manual


class Shell:
    """The shell of one user."""

    def __init__(self, cluster, results, environment):
        self.results, self.home = results, pathlib.Path(cluster.dir, "home")
        self.home.mkdir(exist_ok=True)
        self.environment = {**environment, "PATH": f"{lib.BIN}:{os.environ['PATH']}"}

    def run(self, line, stdin=subprocess.DEVNULL):
        return subprocess.run(["bash", "-ec", line], env=self.environment, cwd=self.home, stdin=stdin, capture_output=True, text=True,
                              timeout=120, check=False)

    def __call__(self, line):
        done = self.run(line)
        assert done.returncode == 0, done
        return done.stdout

    def refused(self, line, code, reason, **more):
        done = self.run(line, **more)
        good = done.returncode == code and reason in done.stderr + done.stdout
        self.results.check(f"`{line}` is refused", good, "" if good else str(done))
        return done.stderr

    def types(self, heading, page="tenants.md"):
        return self("\n".join(step.command for step in manual.section(page, heading)))

    def fields(self, image, *keys):
        record = json.loads(self(f"tessera image show {image} --json"))
        return [record.get(key) for key in keys]

    def names(self, options=""):
        return sorted(image["name"] for image in json.loads(self(f"tessera image list --json {options}")))

    def fetches(self, url):
        return self.run(f'curl -sf --cacert "$OS_CACERT" {url} | cmp - debian.qcow2').returncode == 0


class Vendor(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass
