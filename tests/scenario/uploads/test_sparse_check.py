"""A sparse disk of 64 GiB is checked once, although its zeros take minutes to hash and nothing is sent meanwhile."""
import os
import subprocess

import lib
from lib import machines

LONG_ONLY = True
SIZE, DATA = 64 * 1024 * lib.MIB, 4 * lib.MIB


def checked_once(site, results):
    hosts = site.cluster(2)
    path = os.path.join(site.dir, "disk.raw")
    with open(path, "wb") as f:
        for seed, at in enumerate((DATA, SIZE - DATA)):
            f.seek(at)
            f.write(bytes(lib.Noise(seed, DATA)))
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", hosts[0].socket, "image", "upload", path, "--disk-format", "raw"],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=3000, check=False)
    results.check("the upload succeeds", done.returncode == 0, done.stderr.strip()[-200:])
    results.equal("the image is active", [(image["status"], image["size"]) for image in hosts[1].call("GET", "/v2/images").json()["images"]],
                  [("active", SIZE)])
    logs = "".join(host.log() for host in hosts)
    results.check("its check does not begin again", "begins again" not in logs)
    results.check("no failure is recorded", "upload_failed" not in logs)


if __name__ == "__main__":
    raise SystemExit(machines.run("sparse_check", checked_once))
