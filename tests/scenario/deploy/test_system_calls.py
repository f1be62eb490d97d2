"""The main paths of a host and of a cache need no system call that the packaged units refuse.

systemd would answer such a call with EPERM and tell nobody, and the program may then quietly take a slower way. So strace plays the
filter here: it lets the units' calls pass in the kernel, refuses all others in the same way, and writes their names down."""
import functools
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import urllib.request

import lib
from lib import caches, upload_command


@functools.cache
def calls_of(name):
    """The calls of a group such as @system-service, as this machine's systemd defines it."""
    if not name.startswith("@"):
        return frozenset([name])
    listed = subprocess.run(["systemd-analyze", "syscall-filter", name], capture_output=True, text=True, check=True).stdout
    members = [line.strip() for line in listed.splitlines()[1:] if line.strip() and not line.strip().startswith("#")]
    return frozenset().union(*map(calls_of, members))


def allowed_by(unit):
    allowed = set()
    for words in re.findall(r"^SystemCallFilter=(.*)", pathlib.Path(lib.BIN, "..", unit).read_text(encoding="utf-8"), re.M):
        calls = set().union(*map(calls_of, words.lstrip("~").split()))
        allowed = allowed - calls if words.startswith("~") else allowed | calls
    return allowed


def under_filter(unit, record):
    """A command that runs its arguments, in the same process, under the filter of @unit. Refused calls are added to @record."""
    others = "!" + ",".join(f"?{call}" for call in sorted(allowed_by(unit)))
    return ["strace", "-DfqqA", "--seccomp-bpf", "-o", str(record), "-e", "signal=none", "-e", f"trace={others}",
            "-e", f"inject={others}:error=EPERM"]


def refused(record):
    return sorted(set(re.findall(r"^\d+ +(\w+)\(", record.read_text(encoding="utf-8", errors="replace"), re.M)))


def the_filter_refuses(results, record):
    done = subprocess.run([*under_filter("tesserad.service", record), sys.executable, "-S", "-c", "import os; os.chroot('/')"],
                          capture_output=True, text=True, check=False)
    results.check("a call that the unit forbids fails", "PermissionError" in done.stderr)
    results.equal("and is recorded", refused(record), ["chroot"])


def filter_hosts(folder):
    """tools/dev-cluster starts its hosts under the filter from now on. Returns the file that lists their refused calls."""
    record, wrapper = folder / "refused", folder / "tesserad"
    wrapper.write_text(f'#!/bin/sh\nexec {shlex.join([*under_filter("tesserad.service", record), os.path.join(lib.BIN, "tesserad")])} "$@"\n',
                       encoding="utf-8")
    wrapper.chmod(0o755)
    (folder / "tessera").symlink_to(os.path.join(lib.BIN, "tessera"))
    os.environ["TESSERA_BIN"] = str(folder)
    return record


def is_filtered(pid):
    return re.search(r"^TracerPid:\s+[1-9]", pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8"), re.M)


def transfers(cluster, results, data):
    """Returns the id of an image with @data."""
    with lib.Client(cluster, "host1") as client:
        image = client.create("whole").json()["id"]
        results.equal("an upload", client.upload(image, data).status, 204)
        results.equal("a download", client.download(image)[0], 200)
    plain = urllib.request.Request(f"{cluster.host('host2')['plain_url']}/v2/images/{image}/file", headers={"X-Auth-Token": cluster.token("host2")})
    for what in ("a download without TLS", "the same from the page cache"):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(plain, timeout=60) as reply:
            results.check(what, reply.read() == data)
    path = pathlib.Path(cluster.dir, "disk.raw")
    path.write_bytes(data[::-1])
    code, _, said = upload_command.ended(upload_command.command(cluster.environment("host1"), path, "--disk-format", "raw"))
    results.check("an upload by the command", code == 0, said if code else "")
    return image


def conversion(cluster, results, data):
    cluster.configure("host1", import_convert="qcow2")
    with lib.Client(cluster, "host1") as client:
        image = client.create("converted").json()["id"]
        client.call("PUT", f"/v2/images/{image}/stage", data, {"Content-Type": "application/octet-stream"})
        client.call("POST", f"/v2/images/{image}/import", {"method": {"name": "glance-direct"}})
        results.check("an import with a conversion", lib.wait_until(lambda: client.show(image).json()["status"] == "active", 120, 0.2))
        results.equal("a deletion", client.delete(image).status, 204)


def through_a_cache(cluster, results, image):
    record = pathlib.Path(cluster.dir, "refused")
    with caches.Cache(cluster, "hv1", prefix=under_filter("tessera-cache.service", record)) as cache:
        with cache.client() as client:
            results.equal("downloads through a cache", [client.download(image)[0] for _ in range(2)], [200, 200])
        cache.stop()
    results.equal("the cache needs no refused call", refused(record), [])


def main_paths(cluster, results, record):
    the_filter_refuses(results, record.with_name("trial"))
    results.check("the hosts run under the filter", all(is_filtered(host["pid"]) for host in cluster.hosts()))
    data = bytes(lib.Body(1, 5 * lib.MIB))
    image = transfers(cluster, results, data)
    conversion(cluster, results, data)
    through_a_cache(cluster, results, image)
    for words in (("backup", "create", os.path.join(cluster.dir, "backup")), ("scrub", "start")):
        results.equal(" ".join(words[:2]), cluster.run_tessera("host2", *words).returncode, 0)
    cluster.settle()
    cluster.stop("host2")
    cluster.start("host2")
    results.check("a restart", cluster.await_ready() is not None)
    results.equal("the hosts need no refused call", refused(record), [])


def main():
    with tempfile.TemporaryDirectory() as folder:
        record = filter_hosts(pathlib.Path(folder))
        return lib.run_test("system_calls", functools.partial(main_paths, record=record), hosts=2, plain=True)


if __name__ == "__main__":
    sys.exit(main())
