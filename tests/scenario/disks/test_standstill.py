"""A file system stands still or runs out of inodes, and its host does not. Needs loop mounts (root)."""
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import shutil
import subprocess
import time

import lib
from lib import debian, machines, pairs
from lib.loop_disk import LoopDisk

FROZEN_SECONDS = 7  # a host that is silent for 4 s is fenced, and one that does not run for 2 s is no longer in step
INODES_FREE = 540  # image data may use all but 512, and the log all but 256


@contextlib.contextmanager
def on_own_disk(site, host):
    """Moves data_dir to a new file system, and yields where that is mounted."""
    debian.own_mounts()
    with LoopDisk(os.path.join(site.dir, "disk"), 400) as disk:
        shutil.copytree(host.kill().data, os.path.join(disk.path, "data"))
        host.configure(data_dir=os.path.join(disk.path, "data"))
        try:
            yield disk.path
        finally:
            host.kill()


@contextlib.contextmanager
def frozen(path):
    """Nothing can kill a process that waits for a frozen file system. So a process of its own thaws it, even if this test is killed."""
    with subprocess.Popen(["sh", "-c", 'fsfreeze -f "$0" && echo frozen; read -r line; fsfreeze -u "$0"', path], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True, start_new_session=True) as freezer:
        if freezer.stdout.readline() != "frozen\n":
            raise lib.ClusterFailure(f"{path} cannot be frozen")
        yield


def no_quorum_reason(host):
    return next((warning["reason"] for warning in host.status().get("warnings", []) if warning["code"] == "NO_QUORUM"), None)


def frozen_for_a_backup(site, results):
    agent, other, host = pairs.with_agents(site)
    image, calls = host.upload(1), pathlib.Path(agent + ".log")
    with on_own_disk(site, host.stop()) as disk:
        results.check("both hosts are in step", pairs.in_step(other, host.start()))
        if host.status()["leader"] != host.name:
            host.must("leader", "transfer", host.name)
        lib.wait_for(lambda: host.status().get("leader") == host.name and pairs.in_step(other, host), 40)
        with concurrent.futures.ThreadPoolExecutor() as pool, frozen(disk):
            pool.submit(other.call, "POST", "/v2/images", {"name": "waits for the disk"})
            renewal = pool.submit(host.command, "cert", "renew", host.name)
            time.sleep(FROZEN_SECONDS)
            results.check("a leader whose disk is frozen tells its status", host.status())
            results.check("a renewal of its certificate waits for the disk", not renewal.done())
        results.equal("and then succeeds", renewal.result()[0], 0)
        results.check("it is not fenced", "action=off" not in calls.read_text(encoding="utf-8"))
        results.check("and goes on afterwards", pairs.in_step(other, host) and other.serves(host.upload(2)))

        with frozen(disk):
            host.command("leader", "transfer", other.name)
            lib.wait_for(lambda: no_quorum_reason(other), 30)
            time.sleep(FROZEN_SECONDS)
        results.check("nor is it fenced while an election waits for its vote", "action=off" not in calls.read_text(encoding="utf-8"))
        results.check("which it gives afterwards", pairs.in_step(other, host))

        pairs.mark(agent, "fails")
        other.kill()
        lib.wait_for(lambda: no_quorum_reason(host), 30)
        with frozen(disk):
            time.sleep(FROZEN_SECONDS / 2)
        results.equal("a survivor stays in step", no_quorum_reason(host), "in_step")
        results.check("and serves", host.serves(image))


def lack_of_room(host):
    return " ".join(warning["text"] for warning in host.status()["warnings"] if warning["code"] == "DISK_NEARFULL")


def out_of_inodes(site, results):
    host, = site.cluster(1)
    with on_own_disk(site, host.stop()) as disk:
        host.start().ready()
        numbers, stored = itertools.count(), []
        while (spare := os.statvfs(disk).f_favail - INODES_FREE) > 0:
            for number in itertools.islice(numbers, spare):
                os.mknod(os.path.join(disk, str(number)))
        with contextlib.suppress(lib.ClusterFailure):
            while len(stored) < INODES_FREE:
                stored.append(host.upload(len(stored)))
        results.check("uploads end before the inodes do", stored and os.statvfs(disk).f_favail > 256, f"{len(stored)} images")
        results.check("the status names the cause", lib.wait_until(lambda: "inodes" in lack_of_room(host), 60, 0.2), lack_of_room(host))
        results.equal("the images can be deleted", {host.call("DELETE", f"/v2/images/{image}").status for image, _ in stored}, {204})
        lib.wait_for(lambda: not lack_of_room(host), 60, 0.2)
        host.settle()
        results.check("and then there is room again", host.serves(host.upload(INODES_FREE)))


if __name__ == "__main__":
    raise SystemExit(machines.run("standstill", frozen_for_a_backup, out_of_inodes))
