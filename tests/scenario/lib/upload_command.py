"""Runs `tessera image upload`, and watches what it says and what arrives."""
import os
import subprocess
import time

import lib

PIECE = 32 * lib.MIB
TESSERA = os.path.join(lib.BIN, "tessera")
SOON = 10  # s, within which the user knows


def command(environment, path, *words, stdin=None):
    return subprocess.Popen([TESSERA, "image", "upload", path, *words], env=environment, stdin=stdin or subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def ended(process, seconds=120):
    out, err = process.communicate(timeout=seconds)
    return process.returncode, out.strip(), err


def unfinished(cluster, name="host1"):
    """The project's one upload with its pieces, or None."""
    with lib.Client(cluster, name) as client:
        uploads = client.call("GET", "/v1/uploads").json()["uploads"]
        return client.call("GET", f"/v1/uploads/{uploads[0]['id']}").json() if uploads else None


def some_arrived(cluster, pieces):
    def enough():
        upload = unfinished(cluster)
        return upload and upload["piece_count"] - sum(b - a + 1 for a, b in upload["missing"]) >= pieces
    return lib.wait_until(enough, 60, 0.02)


def right(cluster, results, what, name, image_id, body):
    with lib.Client(cluster, name) as client:
        status, digest, size, _ = client.download(image_id)
    results.check(f"{what}: the bytes are right", status == 200 and digest == body.sha256 and size == body.size)


class Upload:
    """The command, with what it says so far."""

    def __init__(self, cluster, path, *words, **environment):
        self.log = os.path.join(cluster.dir, f"said-{time.monotonic_ns()}")
        variables = {**cluster.environment("host1"), "OS_CACERT": os.path.join(cluster.dir, "ca.pem"), **environment}
        with open(self.log, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen([TESSERA, "image", "upload", path, *words], env=variables, stdin=subprocess.DEVNULL,
                                            stdout=subprocess.PIPE, stderr=log, text=True)

    def said(self):
        with open(self.log, encoding="utf-8") as f:
            return f.read()

    def says(self, *words, seconds=SOON):
        return lib.wait_until(lambda: all(w in self.said() for w in words), seconds)

    def ended(self, seconds=120):
        out, _ = self.process.communicate(timeout=seconds)
        return self.process.returncode, out.strip(), self.said()
