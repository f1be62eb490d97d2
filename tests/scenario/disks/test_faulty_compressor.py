"""A compressor that gets one bit wrong spoils no copy: not in an upload, a repair or a backup."""
import os
import subprocess

import lib
from lib import bent, machines

CHUNK = 4 << 20


def compressible(chunks):
    return b"".join(os.urandom(CHUNK // 2).hex().encode() for _ in range(chunks))


def faulty(site, spared=0):
    return {"LD_PRELOAD": bent.preloaded(site.dir, "faulty_zstd"), "FAULTY_FROM": str(spared)}


def spoil(host, spared=0):
    host.stop().start(**faulty(host.site, spared)).ready()
    host.settle()


def put(host, data):
    image = host.create("disk")
    return host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"}).status, (image, data)


def is_whole(host):
    """After a restart, a host hashes each chunk again before it serves it."""
    host.stop().start().ready()
    return host.command("image", "verify", "--all")[0] == 0 and "quarantine" not in host.log()


def only_host(site, results):
    host, = site.cluster(1)
    spoil(host)
    status, image = put(host, compressible(2))
    results.equal("the upload succeeds", status, 204)
    results.check("the download has the right bytes", host.serves(image))
    results.check("the log names the cause", "compressing a chunk changed its bytes" in host.log())
    results.check("the stored copy is good", is_whole(host) and host.serves(image))


def peer_refuses_the_frame(site, results):
    """By the time that the fault begins, the receiver leaves the check to its peer."""
    one, two = site.cluster(2, write_replicas=1)
    spoil(one, spared=12)
    status, image = put(one, compressible(14))
    got = [host.call("GET", f"/v2/images/{image[0]}/file") for host in (one, two)]
    results.equal("no host serves wrong bytes", [r.status for r in got if r.status == 200 and r.data != image[1]], [])
    results.check("and the upload is refused or whole", status != 204 or (is_whole(one) and one.serves(image)), status)


def repair_and_backup(site, results):
    one, = site.cluster(1)
    one.must("config", "set", "compress_images", "no")
    lib.wait_for(lambda: put(one, compressible(1))[0] == 204, 20)
    _, image = put(one, compressible(2))
    one.must("config", "set", "compress_images", "yes")
    two = site.machine().start(**faulty(site))
    two.join(one)
    machines.await_voters(one, two)
    one.settle()
    results.check("a new replica is good", two.files() == one.files() and is_whole(two) and two.serves(image))
    folder = os.path.join(site.dir, "backups")
    os.mkdir(folder)
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "backup", "create", folder, "--data", "--init"],
                          env={**os.environ, **faulty(site)}, capture_output=True, text=True, timeout=120, check=False)
    results.check("a backup fails, and says why", done.returncode != 0 and "changed its bytes" in done.stderr, done.stderr)
    one.must("backup", "create", folder, "--data")
    results.equal("and has left no bad file for the next one", one.command("backup", "verify", folder)[0], 0)


if __name__ == "__main__":
    raise SystemExit(machines.run("faulty_compressor", only_host, peer_refuses_the_frame, repair_and_backup))
