"""A backup syncs each file before that gets its name, and then the folders that have changed, or all of them after a run that did not finish.
Only then the backup gets its name. Many of these syncs run at once. strace lists them."""
import os
import pathlib
import re
import shutil
import subprocess

import lib
from lib import bent, machines

AT_ONCE = 16


class Backups:
    def __init__(self, site, host, name="backups"):
        self.host, self.folder, self.record = host, pathlib.Path(site.dir, name).resolve(), pathlib.Path(site.dir, "calls")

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

    def calls(self):
        """Of the last run: (name, paths, the line at which it began, the line at which it returned 0)"""
        begun = {}
        for number, line in enumerate(self.record.read_text(encoding="utf-8").splitlines()):
            thread, text = line.split(maxsplit=1)
            if call := re.match(r"(f\w*sync|rename)\w*\(", text):
                begun[thread] = call[1], re.findall(r'"([^"]*)"' if call[1] == "rename" else r"<(/[^>]*)>", text), number
            if text.endswith("= 0"):
                yield *begun.pop(thread), number

    def out_of_order(self):
        """The objects of the last run that a power cut could tear, or take from its backup."""
        calls = list(self.calls())
        commit, = (began for name, paths, began, _ in calls if name == "rename" and paths[1].endswith(".backup"))

        def synced(path, after, before):
            return any(name != "rename" and paths == [str(path)] and after < began and ended < before for name, paths, began, ended in calls)

        return self.files() - {pathlib.Path(paths[1]) for name, paths, began, ended in calls if name == "rename" and synced(paths[0], -1, began)
                               and all(synced(folder, ended, commit) for folder in pathlib.Path(paths[1]).parents[:3])}


def many_at_once(site, host, results):
    library = bent.preloaded(site.dir, "sync_crowd")
    for seed in range(100, 140):
        host.upload(seed)
    for what, pattern in (("files", "tmp/*"), ("folders", "chunks/??")):
        backups, mark = Backups(site, host, what), pathlib.Path(site.dir, f"{what}.mark")
        crowd = (f"LD_PRELOAD={library}", f"CROWD_PATH={backups.folder}/{pattern}", f"CROWD_SIZE={AT_ONCE}", f"CROWD_MARK={mark}")
        results.equal(f"a backup whose syncs of {what} wait for each other succeeds", backups.run(*(f"-E{word}" for word in crowd))[0], 0)
        results.check(f"it syncs {AT_ONCE} {what} at once", mark.exists())
        results.equal("each file is synced before it gets its name, and its folders before the backup gets one", backups.out_of_order(), set())
        results.equal("each file is synced once", sum(name != "rename" and paths[0].startswith(f"{backups.folder}/tmp/") for name, paths, *_ in backups.calls()),
                      len(backups.files()))


def failed_syncs(site, host, results):
    """If the sync of the last file fails, no later write reports that. So the backup must check for it before it finishes."""
    whole = Backups(site, host, "whole")
    whole.run()
    count, chunk_folder = len(whole.files()), next(whole.folder.glob("chunks/*")).relative_to(whole.folder)
    for what, path, kept in (("the first file", "tmp/0", range(count)), ("the last file", f"tmp/{count - 1}", [count - 1]), ("a folder", chunk_folder, [count])):
        backups = Backups(site, host, what.replace(" ", "-"))
        code, _ = backups.run("-P", backups.folder / path, "-e", "inject=fsync,fdatasync:error=EIO")
        results.equal(f"a run that cannot sync {what} fails", code, 1)
        results.equal("it leaves no backup and no temporary file", [*backups.folder.glob("*.backup"), *backups.folder.glob("tmp/[0-9]*")], [])
        results.check("only files that were synced have names", len(backups.files()) in kept, f"{len(backups.files())} of {count}")
        results.equal("the next run succeeds", backups.run()[0], 0)
        results.equal("and has all files", len(backups.files()), count)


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
    failed_syncs(site, host, results)
    many_at_once(site, host, results)


if __name__ == "__main__":
    raise SystemExit(machines.run("backup_syncs", syncs))
