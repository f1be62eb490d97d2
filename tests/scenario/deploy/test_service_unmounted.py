"""The disk of data_dir is not mounted when the packaged unit starts, under a real systemd and as the service's user. The programs
and the unit are those of the build."""
import os
import sys

import lib
from lib import debian
from lib.loop_disk import LoopDisk
from lib.systemd_unit import Service

LONG_ONLY = True
MARKS = "/var/lib/tessera-mounts"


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
