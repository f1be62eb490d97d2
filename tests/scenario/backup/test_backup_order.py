"""The backup that was made last is restored and kept, also after the hosts were reverted to snapshots.
A bad sector is mended by the next backup. The restores are typed from docs/restore.md."""
import json
import os
import pathlib
import shutil
import subprocess

import lib
from lib import machines, manual, remedy


def back_up(host, folder, *words):
    """What `backup create` says of the new backup."""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", host.socket, "backup", "create", folder, "--data", "--init", *words, "-o", "json"],
                          stdout=subprocess.PIPE, text=True, timeout=120, check=True)
    return json.loads(done.stdout)


def listed(folder):
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "backup", "show", folder, "-o", "json"], stdout=subprocess.PIPE, text=True, timeout=120, check=True)
    return [str(folder / backup["file"]) for backup in json.loads(done.stdout)["backups"]]


def empty(host):
    shutil.rmtree(host.kill().data)
    host.data.mkdir()
    return host


def back_up_and_revert(host, folder):
    """Returns a backup whose index is far ahead of the host's."""
    snapshot = shutil.copytree(host.stop().data, host.dir / "snapshot")
    host.start().ready()
    for number in range(40):
        host.create(f"lost{number}")
    for image in host.call("GET", "/v2/images?status=queued&limit=100").json()["images"]:
        host.call("DELETE", f"/v2/images/{image['id']}")
    ahead = back_up(host, folder)["file"]
    shutil.rmtree(host.kill().data)
    snapshot.rename(host.data)
    host.start().ready()
    return ahead


def reverted_host(site, results):
    host, = site.cluster(1)
    folder = pathlib.Path(site.dir, "backups")
    host.must("user", "create", "alice", "--project", "admin")
    ahead = back_up_and_revert(host, folder)
    image = host.upload(1)
    last = back_up(host, folder)["file"]
    results.equal("the later backup comes first, although its index is lower", listed(folder), [last, ahead])
    results.check("`images` lists it", image[0] in host.must("backup", "images", folder))
    results.equal("pruning deletes the other one", host.must("backup", "prune", folder, "--keep", "1", "--dry-run").splitlines()[0],
                  f"would delete {os.path.basename(ahead)}")

    said = empty(host).start().must(*manual.command("restore.md", "tessera restore DIRECTORY").words({"DIRECTORY": folder})[1:])
    results.check("the restore takes it", last in said and host.serves(image), said)
    results.check("and names the new CA", "new CA" in said and "certs/ca.pem" in said)
    remedy.follow(site, results, "Give each user a new password", said[:said.index("new CA")], host.name, USER="alice")


def two_branches(site, results):
    """A copy of the directory has got a backup too, and the two are put together."""
    host, = site.cluster(1)
    folder = pathlib.Path(site.dir, "backups")
    shared = back_up(host, folder)["file"]
    copy = shutil.copytree(folder, folder.with_name("copy"))
    ends = {back_up(host, folder)["file"], shutil.copy(back_up(host, copy)["file"], folder / "tessera-19700101T000000Z.backup").as_posix()}
    results.equal("the list marks both ends", host.must("backup", "show", folder).count("ends a branch"), 2)
    host.must("backup", "prune", folder, "--keep", "1")
    results.equal("pruning keeps both, and not what they follow", set(listed(folder)), ends - {shared})
    code, said = site.machine().start().command("restore", folder)
    results.check("a restore shows the choice", code == 2 and all(end in said for end in ends), said)
    last = back_up(host, folder, "--keep", "1")["file"]
    results.equal("the next backup joins the branches", listed(folder), [last])


def bad_sector(site, results):
    host, = site.cluster(1)
    image = host.upload(1)
    folder = pathlib.Path(site.dir, "backups")
    back_up(host, folder)

    def with_bad(path, *words):
        """The command's exit code, if each read of that file fails."""
        return subprocess.run(["strace", "-f", "-qq", "-o", os.devnull, "-P", path, "-e", "inject=read,pread64:error=EIO", os.path.join(lib.BIN, "tessera"),
                               "--socket", host.socket, "backup", *words], env={"ASAN_OPTIONS": "detect_leaks=0"}, capture_output=True, timeout=120, check=False).returncode

    chunk, = folder.glob("chunks/*/*")
    old = chunk.stat().st_ino
    results.equal("a verification fails", with_bad(chunk, "verify", folder), 1)
    results.check("and advises a backup", "Make a backup" in host.warns("RUN_FAILED"))
    results.equal("a read error that passes costs nothing", (host.command("backup", "verify", folder)[0], back_up(host, folder)["read_bytes"]), (0, 0))
    with_bad(chunk, "verify", folder)
    results.equal("if it stays, the backup succeeds", with_bad(chunk, "create", folder, "--data"), 0)
    results.check("and has replaced the file", chunk.stat().st_ino != old)
    results.equal("which ends the trouble", (host.command("backup", "verify", folder)[0], os.listdir(folder / "damaged")), (0, []))

    with_bad(chunk, "verify", folder)
    empty(host).start().must("restore", folder)
    results.check("a restore still tries a file that was unreadable", host.serves(image))


if __name__ == "__main__":
    raise SystemExit(machines.run("backup_order", reverted_host, two_branches, bad_sector))
