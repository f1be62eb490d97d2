"""Imports, a drain, a backup and an upload in pieces keep running while each host is rebooted in turn, and all of them finish.

Slow links to the clients, a slow web server and a limit for the drain make this work outlast the reboots."""
import http.server
import json
import os
import pathlib
import subprocess
import sys
import threading
import time

import lib
from lib import importing, netlab

LONG_ONLY = True

STORED, UPLOADED, IMPORTED = lib.Noise(1, 192 * lib.MIB), lib.Noise(2, 160 * lib.MIB), lib.Noise(3, 24 * lib.MIB)
WEB_SERVER = netlab.NetCluster.PEERS + "254"
# A stop waits only briefly, so it cuts the transfers, as it would cut those of hours.
SETTINGS = {"import_addresses_allowed": f"{WEB_SERVER}/32", "import_ports": 80, "drain_timeout_ms": "3s"}
hurry = threading.Event()


class SlowSource(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", str(IMPORTED.size))
        self.end_headers()
        importing.with_errors(self.body)

    def body(self):
        """Two chunks come at once, so that other hosts have a part of the data when they stop."""
        for number, piece in enumerate(IMPORTED.pieces()):
            self.wfile.write(piece)
            hurry.wait(0 if number < 9 else 20)


def shape_client_links(lab, verb, *how):
    for member in lab.members:
        netlab.run("tc", "qdisc", verb, "dev", f"c{member.number}", "root", *how)
        member.inside("tc", "qdisc", verb, "dev", "clients", "root", *how)


def start_command(lab, name, *words):
    """As an administrator on a workstation, who knows one host's address."""
    environment = lab.environment("host1", OS_CACERT=os.path.join(lab.dir, "ca.pem"), HOME=lab.dir)
    with open(os.path.join(lab.dir, f"{name}.out"), "w", encoding="utf-8") as out:
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), *words], env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=out)


def output_of(lab, name):
    return pathlib.Path(lab.dir, f"{name}.out").read_text(encoding="utf-8")


def start_imports(lab):
    server = http.server.ThreadingHTTPServer((WEB_SERVER, 80), SlowSource)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    images = []
    for name in lab.names():
        with lib.Client(lab, name) as client:
            images.append(client.create(f"imported on {name}").json()["id"])
            importing.start(client, images[-1], importing.web(f"http://{WEB_SERVER}/disk.raw"))
    return images


def reboot(lab, name):
    """The host stays away until the others have taken its imports over."""
    other = next(n for n in lab.names() if n != name)
    lib.wait_for(lambda: lab.run_tessera(other, "ok-to-stop", name).returncode == 0, 90, 1)
    process = lab.member(name).process
    lab.expected_down.add(name)
    process.terminate()
    if process.wait(60) != 0:
        raise lib.ClusterFailure(f"{name} did not stop in order")
    lib.wait_for(lambda: not any(job["kind"] == "import" and job["host"] == name for job in jobs(lab, other)), 60, 0.5)
    lib.wait_for(lambda: any(host["name"] == name and host["state"] == "down" for host in (lab.status(other) or {})["hosts"]), 60, 0.5)
    lab.start(name)
    if lab.await_ready() is None:
        raise lib.ClusterFailure(f"{name} does not come back")


def jobs(lab, name):
    return [job for job in json.loads(lab.run_tessera(name, "job", "list").stdout) if job["state"] in ("running", "waiting")]


def test(lab, results):
    file, folder = pathlib.Path(lab.dir, "disk.raw"), os.path.join(lab.dir, "backups")
    file.write_bytes(bytes(UPLOADED))
    with lib.Client(lab, "host4") as client:
        stored = client.create("stored").json()["id"]
        results.equal("an image is stored", client.upload(stored, STORED, timeout=180).status, 204)
    lab.settle()
    lab.must("host1", "config", "set", "repair_mib_per_second", "1")
    shape_client_links(lab, "add", "tbf", "rate", "8mbit", "burst", "32kb", "latency", "50ms")
    imports = start_imports(lab)
    commands = {"drain": start_command(lab, "drain", "drain", "host4", "--yes"),
                "backup": start_command(lab, "backup", "backup", "create", folder, "--data", "--init"),
                "upload": start_command(lab, "upload", "image", "upload", file, "--name", "uploaded")}
    try:
        with lib.Client(lab, "host1") as client:
            lib.wait_for(lambda: client.call("GET", "/v1/uploads").json()["uploads"], 60, 0.5)
        lib.wait_for(lambda: "backup.created" in lab.run_tessera("host1", "event", "list").stdout, 60, 0.5)
        for name in lab.names():
            results.equal(f"before the reboot of {name}, no command has ended",
                          {what: output_of(lab, what) for what, command in commands.items() if command.poll() is not None}, {})
            results.equal("and all imports run", sum(job["kind"] == "import" for job in jobs(lab, name)), len(imports))
            began = time.monotonic()
            reboot(lab, name)
            results.note(f"{name} is back after {time.monotonic() - began:.0f} s")
        hurry.set()
        shape_client_links(lab, "del")
        lab.must("host1", "config", "set", "repair_mib_per_second", "0")
        for what, command in commands.items():
            results.check(f"the {what} finishes", command.wait(240) == 0, output_of(lab, what)[-400:])
    finally:
        for command in commands.values():
            command.kill()
            command.wait()
    with lib.Client(lab, "host1") as client:
        for image in imports:
            task = importing.await_task(client, image, 120)
            results.equal("an import finishes", task and (task["status"], task["message"]), ("success", ""))
            results.equal("with its data", client.download(image)[1], IMPORTED.sha256)
        results.equal("the upload has its data", [client.download(image["id"])[1] for image in client.list("name=uploaded")], [UPLOADED.sha256])
    verified = lab.run_tessera("host1", "backup", "verify", folder, timeout=180)
    results.check("the backup is whole", verified.returncode == 0, verified.stderr)
    lab.settle()
    results.equal("the drained host has no data left", lab.chunk_bytes("host4"), 0)


if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("rolling_work", why) if why else lib.run_test("rolling_work", test, netlab.NetCluster, hosts=4, settings=SETTINGS))
