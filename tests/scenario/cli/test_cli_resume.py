"""Exit code 0 of `tessera image download`, `export` and `import` means that exactly the image's bytes were seen. A download continues
when its connection breaks or its host is paused, and a damaged export neither becomes an image nor uses up its id."""
import concurrent.futures
import hashlib
import json
import os
import shutil
import signal
import subprocess
import time

import lib
from lib.gated_command import Command

TESSERA = os.path.join(lib.BIN, "tessera")
BODY = lib.Noise("resume", 24 * lib.MIB + 3)  # more than the buffers of a connection hold
SMALL = bytes(lib.Noise("small", 3 * lib.MIB))
SILENT_SECONDS = 6  # longer than the command waits for a silent connection
WAIT_SECONDS = 90  # shorter than a dead connection used to hold it up


def poke(path, at):
    """Changes one bit, or changes it back. The time of modification stays."""
    was = os.stat(path)
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 1]))
    os.utime(path, ns=(was.st_atime_ns, was.st_mtime_ns))


def streamed(cluster, name, image, meanwhile):
    """Downloads from a host to a pipe, and calls meanwhile() after the first bytes. Returns (exit code, SHA-256, errors)."""
    with subprocess.Popen(["timeout", str(WAIT_SECONDS), TESSERA, "image", "download", image], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, env=cluster.environment(name), bufsize=0) as process:
        first = process.stdout.read(4096)
        meanwhile()
        out, err = process.communicate()
    return process.returncode, hashlib.sha256(first + out).hexdigest(), err.decode()


def downloads(cluster, results):
    name = next(n for n in cluster.names() if n != cluster.leader())
    with lib.Client(cluster, name) as client:
        image = client.create("long").json()["id"]
        assert client.upload(image, BODY).status == 204
    whole = (0, BODY.sha256, "")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        slow = pool.submit(streamed, cluster, cluster.leader(), image, lambda: time.sleep(SILENT_SECONDS))
        pid = cluster.host(name)["pid"]
        try:
            results.equal("a download whose host is paused continues at another one", streamed(cluster, name, image, lambda: lib.pause(pid)), whole)
        finally:
            os.kill(pid, signal.SIGCONT)
        results.equal("a slow reader of standard output gets every byte once", slow.result(), whole)
    cluster.await_ready()
    results.equal("a download whose host is killed continues at another one", streamed(cluster, name, image, lambda: cluster.kill(name)), whole)


class Export:
    """A copy of an export, with an id that the cluster does not know."""

    def __init__(self, tessera, client, source):
        self.tessera, self.client, self.id = tessera, client, lib.new_id()
        self.folder = shutil.copytree(os.path.join(tessera.folder, source), os.path.join(tessera.folder, self.id))
        self.data = os.path.join(self.folder, "data")
        with open(os.path.join(self.folder, "image.json"), encoding="utf-8") as f:
            self.record = {**json.load(f), "id": self.id}
        self.write()

    def write(self, **changes):
        with open(os.path.join(self.folder, "image.json"), "w", encoding="utf-8") as f:
            json.dump({**self.record, **changes}, f)

    def run(self):
        return self.tessera("image", "import", self.folder)

    def shown(self):
        reply = self.client.show(self.id)
        return reply.json() if reply.status == 200 else {}

    def check_mended(self, results, what):
        code, _, err = self.run()
        image = self.shown()
        differ = [key for key in {*self.record, *image} - {"created_at", "updated_at", "self", "file", "members"} if image.get(key) != self.record.get(key)]
        results.check(f"{what}: the mended export is imported under its id", code == 0 and not differ, f"{code} {err} {differ}" if code or differ else "")

    def check_refused(self, results, what, code, err):
        status = self.shown().get("status")
        results.check(f"{what}: no image becomes active", code != 0 and status in (None, "queued", "saving"), f"{code} {status} {err!r}")


def damaged_exports(results, tessera, client):
    export = Export(tessera, client, "small")
    poke(export.data, len(SMALL) - 1)
    export.check_refused(results, "one bit of the data", *export.run()[::2])
    poke(export.data, len(SMALL) - 1)
    export.check_mended(results, "one bit of the data")
    digest = export.record["os_hash_value"]
    for what, changes in (("another checksum", {"os_hash_value": digest[1:] + digest[0]}), ("no size", {"size": None}),
                          ("another format", {"disk_format": "qcow2", "name": "smalm", "extra": "x"})):
        export = Export(tessera, client, "small")
        export.write(**changes)
        export.check_refused(results, f"a record with {what}", *export.run()[::2])
        export.write()
        export.check_mended(results, f"a record with {what}")
    poke(export.data, 5)
    with open(export.data, "rb") as f:
        export.write(os_hash_value=hashlib.sha512(f.read()).hexdigest())
    code, _, err = export.run()
    results.check("an image that has the id and other data stays, and is named", code == 3 and "different data" in err and
                  export.shown().get("os_hash_value") == digest, f"{code} {err.strip()}")
    poke(export.data, 5)
    export.record.update(status="deactivated", protected=True)
    export.write()
    results.equal("an import changes no image that another one has finished", (export.run()[0], export.shown()["status"]), (3, "active"))


def changes_while_sent(results, tessera, client):
    at = len(SMALL) - 1
    for source in ("small", "large"):
        export, what = Export(tessera, client, source), f"a {source} file that changes while it is sent"
        tessera.gate.close(lib.MIB // 2)
        process = tessera.start("image", "import", export.folder)
        tessera.gate.held.wait(60)
        poke(export.data, at)
        tessera.gate.let_pass()
        err = process.communicate(timeout=WAIT_SECONDS)[1]
        export.check_refused(results, what, process.returncode, err)
        poke(export.data, at)
        export.check_mended(results, what)


def exports(cluster, results):
    tessera = Command(cluster)
    with lib.Client(cluster, "host1") as client:
        for name, data in (("small", SMALL), ("large", SMALL + bytes(30 * lib.MIB))):  # the large one is imported in pieces
            image = client.create(name).json()["id"]
            assert client.upload(image, data).status == 204
            os.mkdir(os.path.join(tessera.folder, name))
            with open(os.path.join(tessera.folder, name, "data.part"), "wb") as f:
                f.write(data[:lib.MIB] + bytes([data[lib.MIB] ^ 1]))
            code, _, err = tessera("image", "export", image, name)
            with open(os.path.join(tessera.folder, name, "data"), "rb") as f:
                results.check(f"the export of the {name} image does not keep a part with one wrong bit", code == 0 and f.read() == data, err)
        damaged_exports(results, tessera, client)
        changes_while_sent(results, tessera, client)


def body(cluster, results):
    exports(cluster, results)
    downloads(cluster, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("cli_resume", body))
