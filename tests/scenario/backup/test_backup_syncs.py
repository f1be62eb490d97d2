"""A backup syncs the folders that have changed before it gets its name, and all folders after a run that did not finish. strace lists the syncs."""
import os
import pathlib
import re
import shutil
import subprocess

import lib
from lib import machines


class Backups:
    def __init__(self, site, host):
        self.host, self.folder, self.record = host, pathlib.Path(site.dir, "backups").resolve(), pathlib.Path(site.dir, "calls")

    def folders(self):
        return {str(path) for kind in ("chunks", "manifests") for path in self.folder.glob(f"{kind}/*")}

    def files(self):
        return set(self.folder.glob("*/??/*"))

    def run(self, *faults):
        """(exit code, the folders of objects that were synced before the backup got its name)"""
        done = subprocess.run(["strace", "-fqqy", "-o", self.record, "-e", "trace=fsync,fdatasync,/^rename", *faults, os.path.join(lib.BIN, "tessera"),
                               "--socket", self.host.socket, "backup", "create", self.folder, "--data", "--init"], capture_output=True, timeout=120, check=False)
        before_commit = re.split(r'rename.*\.backup"', self.record.read_text(encoding="utf-8"))[0]
        return done.returncode, set(re.findall(r"sync\(\d+<([^>]*/(?:chunks|manifests)/..)>", before_commit))


def syncs(site, results):
    if subprocess.run(["strace", "-o", os.devnull, "true"], capture_output=True, check=False).returncode != 0:
        results.skip("the syncs of a backup: this machine lets no process trace another")
        return
    host, = site.cluster(1)
    backups = Backups(site, host)
    for seed in range(12):
        host.upload(seed)
    results.equal("the first backup syncs all folders", backups.run(), (0, backups.folders()))
    results.equal("one with nothing new syncs none", backups.run(), (0, set()))

    before = backups.files()
    host.upload(20)
    results.equal("one with a new image syncs the folders of its files", backups.run(), (0, {str(path.parent) for path in backups.files() - before}))

    chunk = next(backups.folder.glob("chunks/*/*"))
    shutil.copy(chunk, backups.folder / "copy")
    (backups.folder / "copy").rename(chunk)
    results.equal("a folder that another program has changed is synced", backups.run(), (0, {str(chunk.parent)}))

    for seed, (what, fault) in enumerate((("was killed", "signal=KILL"), ("could not sync", "error=EIO")), 30):
        host.upload(seed)
        results.check(f"a run that {what} fails", backups.run("-P", backups.folder / "chunks", "-e", f"inject=fsync,fdatasync:{fault}")[0] != 0)
        results.equal("the next one syncs all folders", backups.run(), (0, backups.folders()))
        results.equal("and the one after it none", backups.run(), (0, set()))
    results.equal("the backups can be restored", host.command("backup", "verify", backups.folder)[0], 0)


if __name__ == "__main__":
    raise SystemExit(machines.run("backup_syncs", syncs))
