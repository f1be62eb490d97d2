"""Uploads fill hosts evenly, plans show what the disks hold, and the loss of a host leaves room for uploads."""
import contextlib
import os
import shutil
import subprocess

import lib
from lib import debian, machines

MIB = 1 << 20
DISK_MIB, LINE_MIB = 100, 26  # 64 MiB are never used, and a tenth lies behind the near-full line


@contextlib.contextmanager
def small_hosts(site, count):
    """Machines that run, but are in no cluster."""
    debian.own_mounts()
    with contextlib.ExitStack() as mounts:
        for _ in range(count):
            host = site.machine(chunk_bytes=MIB, repair_after_ms="4s")
            (host.data / "blobs").mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m,mode=700", "tmpfs", host.data / "blobs"], check=True)
            mounts.callback(subprocess.run, ["umount", "--lazy", host.data / "blobs"], check=True)
            host.start()
        yield site.machines


def put(host, data):
    return host.call("PUT", f"/v2/images/{host.create('image')}/file", data, {"Content-Type": "application/octet-stream"}).status


def used_mib(hosts):
    return [shutil.disk_usage(host.data / "blobs").used // MIB for host in hosts]


def notes(host):
    return [note["code"] for note in host.status()["notes"]]


def growth_and_loss(site, results):
    with small_hosts(site, 4) as hosts:
        one, two, three, four = hosts
        one.must("cluster", "init")
        two.join(one)
        results.check("the third host's join says that it adds no room", "`replicas` is 3" in three.join(one))
        one.settle()
        base = os.urandom(4 * MIB)
        results.equal("snapshots are stored", {put(one, base + os.urandom(MIB)) for _ in range(4)}, {204})
        results.check("the fourth host's join does not", "`replicas`" not in four.join(one))
        one.settle()
        plan = one.call("GET", "/v1/rebalance").json()
        results.equal("a plan counts shared chunks once", [round(h["bytes_before"] / MIB) for h in plan["hosts"]], used_mib(hosts))
        results.equal("a lost host's replicas would fit", notes(one), [])

        results.equal("one host receives all uploads", {put(one, os.urandom(MIB)) for _ in range(22)}, {204})
        one.settle()
        results.check("the hosts fill evenly", max(used_mib(hosts)) <= LINE_MIB, str(used_mib(hosts)))
        results.equal("now they would not fit", notes(two), ["NO_ROOM_TO_REPLACE"])
        results.check("which is no fault", not {"DISK_NEARFULL", "REPLICAS_LOW"} & set(two.warnings()), str(two.warnings()))

        def stopped():
            return any(warning.get("reason") == "near_full" for warning in two.status()["warnings"])
        four.kill()
        results.check("after a loss, the status says that repairs stop", lib.wait_until(stopped, 100))
        one.settle(four)
        results.check("they have stopped at the line", all(LINE_MIB - 2 <= mib <= LINE_MIB for mib in used_mib(hosts[:3])), str(used_mib(hosts)))
        results.equal("uploads go on", put(one, os.urandom(4 * MIB)), 204)
        four.start()
        one.settle()
        results.check("the warning ends when the host is back", not stopped())


if __name__ == "__main__":
    raise SystemExit(machines.run("room", growth_and_loss))
