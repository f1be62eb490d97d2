"""`ok-to-stop`, `host remove` and the end of a drain ask the hosts that stay, and do not believe the records."""
import os
import signal
import subprocess
import sys

import lib
from lib.data_files import CHUNK, file_of, store
from lib.replicas import tessera


def flip(path):
    os.chmod(path, 0o600)
    with open(path, "r+b") as f:
        first = f.read(1)
        f.seek(0)
        f.write(bytes([first[0] ^ 1]))


def stopping(cluster, results):
    image, (one, other), (chunk,) = store(cluster, 1, 100000)
    results.equal("a host may stop while the other replica is whole", tessera(cluster, one, "ok-to-stop", one)[0], 0)
    os.remove(file_of(cluster, other, chunk))
    code, out, _ = tessera(cluster, one, "ok-to-stop", one)
    results.check("it must not stop when the other host has lost a file", code == 1 and image in out, out)
    results.check("it may stop after the repair", lib.wait_until(lambda: tessera(cluster, one, "ok-to-stop", one)[0] == 0, 60, 0.3))
    leader = cluster.leader()
    one, other = (other, one) if other == leader else (one, other)
    lib.pause(cluster.host(other)["pid"])
    out = tessera(cluster, leader, "ok-to-stop", one)[1]
    os.kill(cluster.host(other)["pid"], signal.SIGCONT)
    results.check("a host that is recorded as up but silent confirms nothing", image in out, out)
    cluster.await_ready()


def draining(cluster, results):
    """No host has the first chunk, and only the drained host has the second one."""
    image, (one, other), (lost, rare, _) = store(cluster, 2, 2 * CHUNK + 1000)
    for host, chunk in ((one, lost), (other, lost), (other, rare)):
        os.remove(file_of(cluster, host, chunk))
    try:
        code, out, _ = tessera(cluster, other, "drain", one, "--yes", timeout=60)
    except subprocess.TimeoutExpired as late:
        code, out = None, (late.stdout or b"").decode()
    results.check("a drain names an incomplete image", image in out, out)
    results.equal("the drain ends", code, 0)
    results.check("it does not end before another host has what was left",
                  code != 0 or any(file_of(cluster, host, rare) for host in cluster.names() if host != one))
    tessera(cluster, other, "drain", one, "--cancel")
    with lib.Client(cluster, other) as client:
        for row in client.list():
            client.delete(row["id"])


def removing(cluster, results):
    image, (one, other), (chunk,) = store(cluster, 3, 100000)
    cluster.stop(one)
    flip(file_of(cluster, other, chunk))
    lib.wait_for(lambda: cluster.leader() not in (None, one), 30)
    code, _, err = tessera(cluster, other, "host", "remove", one, "--yes", "--force")
    if not results.check("a host is not removed while the other replica has rotted unnoticed", code == 3 and image in err, err):
        return
    cluster.start(one)
    results.check("it is removed once the other replica is repaired",
                  lib.wait_until(lambda: tessera(cluster, other, "host", "remove", one, "--yes", "--force")[0] == 0, 90, 0.5))
    with lib.Client(cluster, other) as client:
        results.equal("the image is whole", client.download(image)[1], lib.Body(3, 100000).sha256)


def body(cluster, results):
    for part in (stopping, draining, removing):
        part(cluster, results)


if __name__ == "__main__":
    sys.exit(lib.run_test("guards", body, settings={"replicas": 2}))
