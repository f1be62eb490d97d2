"""A backup over the local socket waits for its service to restart. rolling_work has one that moves to another host."""
import os
import pathlib
import signal
import subprocess
import time

import lib
from lib import machines


def service_restarts(site, results):
    host, = site.cluster(1, drain_timeout_ms="1s")
    image, folder = host.create("large"), pathlib.Path(site.dir, "backups")
    results.equal("an image is stored", host.call("PUT", f"/v2/images/{image}/file", bytes(lib.Noise(1, 160 * lib.MIB)),
                                                  {"Content-Type": "application/octet-stream"}).status, 204)
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", host.socket, "backup", "create", folder, "--data", "--init"],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as backup:
        try:
            lib.wait_for(lambda: any(path.is_file() for path in folder.glob("manifests/**/*")), 60, 0.001)
            lib.pause(backup.pid)
            host.stop()
            backup.send_signal(signal.SIGCONT)
            time.sleep(5)  # longer than a broken request is repeated
            host.start()
            said = backup.communicate(timeout=120)[0]
        finally:
            backup.kill()
    results.check("the backup goes on, and finishes", backup.returncode == 0 and "goes on" in said, said)
    code, said = host.command("backup", "verify", folder)
    results.check("it is whole", code == 0, said)


if __name__ == "__main__":
    raise SystemExit(machines.run("backup_restart", service_restarts))
