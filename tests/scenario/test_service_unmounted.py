#!/usr/bin/env python3
"""The disk of data_dir is not mounted when the packaged unit starts, under a real systemd and as the service's user. The programs
and the unit are those of the build."""
import os
import pathlib
import re
import shutil
import sys

import debian
import lib
from loop_disk import LoopDisk

LONG_ONLY = True
MARKS = "/var/lib/tessera-mounts"


class Service:
    def __init__(self, system, results):
        self.system, self.results = system, results
        unit = pathlib.Path(shutil.copy(os.path.join(lib.BIN, "..", "tesserad.service"), system.path("/etc/systemd/system")))
        program, config = re.search(r"^ExecStart=(\S+) --config (\S+)", unit.read_text(encoding="utf-8"), re.M).groups()
        self.config = pathlib.Path(system.path(config))
        self.config.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(os.path.join(lib.BIN, "tesserad"), system.path(program))
        shutil.copy(os.path.join(lib.BIN, "tessera"), system.path("/usr/bin"))
        system.run("systemd-sysusers", *system.copy(os.path.join(lib.ROOT, "deploy", "systemd", "tesserad.sysusers")))

    def shell(self, script):
        return self.system.run("sh", "-ec", script).stdout

    def tessera(self, *words):
        return self.system.run("tessera", "--socket", "/run/tessera/admin.sock", *words, check=False)

    def log(self):
        return self.shell("journalctl --no-pager -n 40 -u tesserad")

    def soon(self, what, condition):
        good = lib.wait_until(condition, 60, 0.3)
        self.results.check(what, good, "" if good else self.log())

    def serves(self):
        return self.tessera("image", "list").returncode == 0

    def form_and_unmount(self, source, mount, data_dir):
        self.config.write_text(f"advertise_address = 127.0.0.1\ndata_dir = {data_dir}\nadmin_socket = /run/tessera/admin.sock\n", encoding="utf-8")
        self.shell(f"""mkdir -p {source} {mount}; mount --bind {source} {mount}
                       install -d -o tessera -g tessera {data_dir}; systemctl restart tesserad""")
        self.tessera("cluster", "init")
        self.soon(f"a cluster is formed in {data_dir}, on a disk at {mount}", self.serves)
        self.shell(f"systemctl stop tesserad; umount {mount}")

    def refuses_init(self, what, mark):
        self.shell("systemctl restart tesserad")
        said = self.tessera("cluster", "init")
        self.results.check(what, said.returncode != 0 and "is not mounted" in said.stdout and mark in said.stdout, said.stdout.strip())


def default_place(service):
    """systemd gives the bare mount point to the service's user."""
    data = "/var/lib/tessera"
    service.form_and_unmount("/disk/default", data, data)
    service.refuses_init("without the disk, no new cluster is made", f"{MARKS}/.tessera-")
    service.shell(f"mount --bind /disk/default {data}")
    service.soon("the host goes on by itself when the disk is mounted", service.serves)
    service.shell(f"systemctl stop tesserad; umount {data}; mv {MARKS}/.tessera-* /var/lib")
    service.refuses_init("a mark next to the mount point counts, too", "/var/lib/.tessera-")
    service.shell("rm /var/lib/.tessera-*; systemctl restart tesserad")
    service.tessera("cluster", "init")
    service.soon("without the mark, the operator can start over", service.serves)
    service.results.equal("and the sandbox's own mounts are not taken for a disk", service.shell(f"ls -A {MARKS}"), "")


def other_place(service, mount, data_dir):
    """The bare mount point belongs to root."""
    service.form_and_unmount("/disk" + mount, mount, data_dir)
    service.shell("systemctl start --no-block tesserad")
    service.soon("the log names the disk", lambda: f"its disk {mount} is not mounted" in service.log())
    service.results.equal("nothing is written into the mount point", service.shell(f"ls -A {mount}"), "")
    service.shell(f"mount --bind /disk{mount} {mount}")
    service.soon("systemd starts the host when the disk is mounted", service.serves)


def main():
    results = lib.Results(os.path.basename(__file__))
    why = debian.unavailable() or LoopDisk.unavailable()
    if why:
        results.skip(why)
        return results.close()
    with debian.System(None) as system, LoopDisk(os.path.join(system.holder, "disk"), 1024) as disk:
        service = Service(system, results)
        system.boot("--private-network", f"--bind={disk.path}:/disk")
        default_place(service)
        other_place(service, "/srv/at", "/srv/at")
        other_place(service, "/srv/above", "/srv/above/tessera")
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
