"""The recipes of docs/backup.md, offsite.md and restore.md and the commands of the units, as typed, with and without their disk. restic and
rclone are real, but write to a folder: test_restore_site.py has S3, and test_backup_service.py and test_safe_setup.py a running systemd."""
import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess

import lib
from lib import machines, manual, remedy

UNITS = pathlib.Path(lib.ROOT, "deploy", "systemd")


class Operator:
    def __init__(self, site, results):
        self.results, self.home = results, pathlib.Path(site.dir)
        self.host, = site.cluster(1)
        self.folder = self.home / "images"
        self.exports = [f"DIRECTORY={self.folder}"]
        image = self.host.upload(1)[0]
        self.values = {"/srv/backups": self.folder, "IMAGE": image, "debian-12": image, "s3:https://s3.example.org": self.home,
                       "bucket s3": "bucket local", "/usr/share/tessera": f"{lib.ROOT}/conf", "/etc/tessera": self.home}
        self.folder.mkdir()
        self.succeeds("tessera backup create /srv/backups --data --init", "cp /usr/share/tessera/backup.conf /etc/tessera")

    def types(self, line):
        script = "\n".join([*self.exports, line])
        if line.startswith("export "):
            self.exports.append(line)
        for word, value in self.values.items():
            script = script.replace(word, str(value))
        environment = {"PATH": f"{lib.BIN}:{os.environ['PATH']}", "HOME": self.home, "TESSERA_SOCKET": self.host.socket}
        return subprocess.run(["sh", "-c", script], cwd=self.home, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)

    def succeeds(self, *lines):
        for line in lines:
            done = self.types(line)
            self.results.check(f"`{line[:70]}` works", done.returncode == 0, done.stderr if done.returncode else "")

    def fails_without_disk(self, line):
        with self.empty_mount_point():
            self.results.equal(f"without the disk, `{line[:70]}` fails", self.types(line).returncode, 1)
            self.results.equal("and writes nothing", os.listdir(self.folder), [])

    @contextlib.contextmanager
    def empty_mount_point(self):
        disk = self.folder.rename(self.home / "disk")
        self.folder.mkdir()
        yield
        shutil.rmtree(self.folder)
        disk.rename(self.folder)


def text(page, heading):
    return "\n".join(manual.sections(page)[heading])


def code(page, *headings):
    """The lines of code in these sections. Of a crontab's line, it is the command."""
    return [line for heading in headings for line in re.findall(r"^ {4,}(?:[\d* ]+root +)?(.+)", text(page, heading), re.M)]


def contents(folder):
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def unit_command(name):
    keys = dict(re.findall(r"^(\w+)=(.*)", (UNITS / f"{name}.service.in").read_text(encoding="utf-8"), re.M))
    return f"{keys['Environment']}; . /etc/tessera/backup.conf; DIRECTORY=/srv/backups; {keys['ExecStart'].split('@/')[1]}"


def backups(site, results):
    operator = Operator(site, results)
    examples = [*manual.examples("backup.md", "Retention"), *manual.examples("backup.md", "Verifying"), *manual.examples("restore.md", "From a backup")]
    lines = [*code("backup.md", "With cron"), *(step.command for step in examples), *code("backup.md", "What is in a backup"),
             unit_command("tessera-backup"), unit_command("tessera-backup-verify")]
    operator.succeeds(*lines)
    results.equal("the status knows both schedules", {run["kind"]: run["every_seconds"] for run in operator.host.status()["runs"]}, {"backup": 86400, "verify": 7 * 86400})
    for line in lines:
        if "/srv/backups" in line:
            operator.fails_without_disk(line)
    results.equal("and why they have failed", ["mounted" in run["error"] for run in operator.host.status()["runs"]], [True, True])
    results.check("the status does not advise a new directory", "--init" not in json.dumps(operator.host.status()))
    with operator.empty_mount_point():
        results.check("nor does the command", "--init" not in operator.types("tessera backup create /srv/backups --data").stderr)
        results.check("--init says that the backups are gone", "had backups" in operator.types("tessera backup create /srv/backups --data --init").stderr)
    results.check("a new path gets that advice", "add --init" in operator.types("tessera backup create new --data").stderr)
    lib.wait_for(lambda: operator.types("tessera config set delete_delay 1h").returncode == 0, 30)
    operator.succeeds("tessera image delete IMAGE --yes", "tessera backup create /srv/backups --data")
    results.check("the list of backups counts deleted images", "+ 1 deleted" in operator.types("tessera backup show /srv/backups").stdout)
    damaged = min(operator.folder.glob("*.backup"))
    damaged.write_bytes(damaged.read_bytes()[:-4])
    operator.types("tessera backup verify /srv/backups --quick")
    error, = (run["error"] for run in operator.host.status()["runs"] if run["kind"] == "verify")
    results.check("the status names a damaged backup", damaged.name in error)
    results.check("it says which run ends the warning", "without --quick" in error)


def timers(site, results):
    packed = re.findall(r"dh_installsystemd --name=(\S+)", (UNITS.parent / "debian" / "rules").read_text(encoding="utf-8"))
    results.equal("Debian's packages have every unit", {unit.name.split(".")[0] for unit in UNITS.glob("*.*.in")}, set(packed))
    for unit in UNITS.glob("tessera-backup*.in"):
        filled = unit.read_text(encoding="utf-8").replace("@CMAKE_INSTALL_FULL_BINDIR@", lib.BIN).replace("@CMAKE_INSTALL_FULL_SYSCONFDIR@", site.dir)
        pathlib.Path(site.dir, unit.stem).write_text(filled, encoding="utf-8")
    for timer, when in (("tessera-backup.timer", "*-*-* 03:00:00"), ("tessera-backup-verify.timer", "Sat *-*-* 05:00:00")):
        loaded = subprocess.run(["systemd-analyze", "verify", "--man=no", f"{site.dir}/{timer}"], env={**os.environ, "SYSTEMD_LOG_LEVEL": "debug"},
                                capture_output=True, text=True, timeout=120, check=True).stdout
        results.equal(f"{timer} runs when the page says", re.findall(r"OnCalendar: (.*)", loaded), [when])


def copies(operator):
    """The status's off-site copies by their names."""
    return {run["subject"].split(" with ")[1]: run for run in operator.host.status()["runs"] if run["kind"] == "offsite"}


def offsite(site, results):
    operator = Operator(site, results)
    for name, command, cause in (("code", "sh -c 'exit 3' SECRET", "exited with 3"), ("signal", "sh -c 'kill -PIPE $$'", "signal 13"),
                                 ("missing", "no-such-program", "cannot be started"), ("unmounted", "rm /srv/backups/lock", "still mounted")):
        done = operator.types(f"tessera backup offsite /srv/backups --name {name} -- {command}")
        results.equal(f"`{command}` is a failed copy", done.returncode, 1)
        results.check("the status has its cause", cause in copies(operator)[name]["error"])
    results.check("it has no argument of the program", "SECRET" not in json.dumps(operator.host.status()))
    done = operator.types("WORD=kept tessera backup offsite /srv/backups --every 1h --json -- sh -c 'echo $WORD $*' sh --every -o --help")
    results.equal("the program gets its words and variables", done.stderr, "kept --every -o --help\n")
    zones = [operator.types(f"{given} tessera backup offsite /srv/backups --quiet -- sh -c 'echo ${{TZ-none}}'").stdout
             for given in ("TZ=Asia/Tokyo", "env -u TZ")]
    results.equal("and the user's time zone", zones, ["Asia/Tokyo\n", "none\n"])
    results.equal("its output is not in the JSON", json.loads(done.stdout), {})
    results.equal("a good copy hides no other's failure", sum(warning["code"] == "RUN_FAILED" for warning in operator.host.status()["warnings"]), 4)
    operator.succeeds("tessera backup offsite /srv/backups -- sh -c '! flock --nonblock /srv/backups/lock true'")
    results.equal("a command is needed", operator.types("tessera backup offsite /srv/backups true").returncode, 2)
    for every, kinds in (("", []), ("--every 1h", ["offsite", "verify"])):
        operator.types(f"tessera backup verify mistyped {every}; tessera backup offsite mistyped {every} -- true")
        results.equal(f"an unknown path is reported only under a timer: {every or 'by hand'}",
                      sorted(run["kind"] for run in operator.host.status()["runs"] if "mistyped" in run["subject"] and run["error"]), kinds)
    next(path for path in (operator.folder / "chunks").rglob("*") if path.is_file()).unlink()
    results.equal("a directory that lacks a chunk fails", operator.types("tessera backup offsite /srv/backups -- touch copied").returncode, 1)
    results.check("and is not copied", not (operator.home / "copied").exists())


def partial(site, results):
    operator = Operator(site, results)
    copy = "tessera backup offsite /srv/backups --every 1h -- true"

    def lose(image, folder):
        next(folder.rglob(hashlib.sha256(image[1]).hexdigest() + "*")).unlink()
    saved = operator.host.upload(2)
    operator.succeeds("tessera backup create /srv/backups --data")
    unsaved = operator.host.upload(3)
    for image in (saved, unsaved):
        lose(image, operator.host.data / "blobs")
    results.check("a lost image makes the backup partial", "is partial" in operator.types("tessera backup create /srv/backups --data").stderr)
    operator.succeeds(copy)
    results.equal("the status counts what the copy lacks", copies(operator)["true"]["unprotected_images"], 1)
    lose(saved, operator.folder)
    results.equal("data that only the other site may have stops the copy", operator.types(copy).returncode, 1)
    results.check("the status has the whole remedy", copies(operator)["true"]["error"].endswith("Then make a backup"))
    operator.succeeds(f"tessera image delete {saved[0]} --yes", f"tessera image delete {unsaved[0]} --yes", "tessera backup create /srv/backups --data", copy)
    results.equal("a complete backup ends the count", copies(operator)["true"]["unprotected_images"], 0)


def there_and_back(operator, results, tool):
    """Returns the line that copies."""
    lines, remote = code("offsite.md", f"With {tool}"), operator.home / f"tessera-{tool}"
    copy, = (line for line in lines if "backup offsite" in line)
    operator.succeeds(*lines)
    here, there = contents(operator.folder), contents(remote)
    operator.fails_without_disk(copy)
    results.check("the other site keeps its copy", there and contents(remote) == there)
    results.check("the status says why the copy has failed", "mounted" in copies(operator)[tool]["error"])
    operator.succeeds(copy)
    results.equal("a good copy ends that", copies(operator)[tool]["error"], None)
    with operator.empty_mount_point():
        operator.succeeds(*code("offsite.md", f"Back from {tool}"))
        results.check(f"{tool} brings the directory back", contents(operator.folder) == here)
    return copy


def rclone(site, results):
    operator = Operator(site, results)
    copy = there_and_back(operator, results, "rclone")
    chunk, = (operator.folder / "chunks").rglob("*.zst")
    there = contents(operator.home / "tessera-rclone")
    chunk.write_bytes(chunk.read_bytes()[:-4] + b"harm")
    results.equal("an overwritten chunk stops the copy", operator.types(copy).returncode, 1)
    results.check("the other site keeps the good one", contents(operator.home / "tessera-rclone") == there)
    operator.host.call("DELETE", f"/v2/images/{operator.values['IMAGE']}")
    operator.succeeds("tessera backup create /srv/backups --data", copy)
    operator.types("tessera backup verify /srv/backups")
    results.check("no new backup is advised for an old one's damage", "remove the damaged backups" in json.dumps(operator.host.status()["runs"]))
    operator.succeeds(*code("offsite.md", "Repairing the directory"), copy)
    with operator.empty_mount_point():
        operator.succeeds("sleep 1; tessera backup create /srv/backups --data --init", copy,
                          re.search(r"`(rclone copy .*?)`", text("offsite.md", "Back from rclone"))[1])
        results.equal("the copy of a new disk has not erased the old backups", operator.types("tessera backup extract /srv/backups IMAGE out").returncode, 0)
    operator.succeeds(re.search(r"`(rclone purge .*?)`", text("offsite.md", "With rclone"))[1])


def linked_directory(site, results):
    """The directory is a link to its disk, and the repository also takes another job's snapshots."""
    operator = Operator(site, results)
    disk = operator.folder.rename(operator.home / "disk")
    operator.folder.symlink_to(disk)
    *copying, forgetting = code("offsite.md", "With restic")
    operator.succeeds(*copying, "restic backup --time '2020-01-01 00:00:00' /etc/tessera/backup.conf", "restic backup /etc/tessera/backup.conf", forgetting)
    results.equal("the other job keeps its snapshots", len(json.loads(operator.types("restic snapshots --json").stdout)), 3)
    results.check("a script is told of the link", "symbolic link" in operator.types("tessera backup offsite /srv/backups -- sh -c true").stderr)
    results.equal("a final slash stays", operator.types("tessera backup offsite /srv/backups -- echo /srv/backups/").stdout, f"{disk.resolve()}/\n")
    here = contents(disk)
    shutil.rmtree(disk)
    operator.succeeds(*code("offsite.md", "Back from restic"))
    results.check("the files behind the link come back", contents(disk) == here)


def restic(site, results):
    operator = Operator(site, results)
    there_and_back(operator, results, "restic")
    unit = unit_command("tessera-backup") + " && " + re.search(r"ExecStartPost=(.*)", text("offsite.md", "After each backup"))[1]
    operator.succeeds(unit)
    results.equal("the status expects the next copy", copies(operator)["restic"]["every_seconds"], 86400)
    operator.fails_without_disk(unit)
    results.equal("only the good runs have made snapshots", len(json.loads(operator.types("restic snapshots --json").stdout)), 3)


def follow_section(site, results, heading, hosts, **values):
    """Types each command of a section of restore.md on its entry of @hosts, or leaves it out for None."""
    steps = manual.section("restore.md", heading)
    results.equal(f"the test knows each command of {heading!r}", len(hosts), len(steps))
    for step, host in zip(steps, hosts):
        if host is None:
            continue
        remedy.type_all(site, results, [step.command], host.name, host.name, values)
        if step.command == "tessera host reset":
            lib.wait_for(lambda host=host: "not part of a cluster" in host.command("status")[1], 60, 0.2)


def after_a_fire(site, results):
    """The site is lost with its backups, and the operator has only the pages and the other site."""
    operator = Operator(site, results)
    one, folder, image = operator.host, operator.folder, operator.host.upload(2)
    operator.succeeds("tessera backup create /srv/backups --data", *code("offsite.md", "With restic"))
    shutil.rmtree(folder)
    shutil.rmtree(one.kill().data)
    one.data.mkdir()
    one.start()
    operator.succeeds(*code("offsite.md", "Back from restic"))
    two, three, newest = site.machine().start(), site.machine().start(), max(folder.glob("*.backup"))

    follow_section(site, results, "Testing a backup with a drill", [three, three], FILE=newest)
    shutil.rmtree(three.kill().data)
    three.data.mkdir()
    follow_section(site, results, "Onto empty hosts", [one, two, two], DIRECTORY=folder)
    results.check("both ways bring the image back", one.serves(image) and two.serves(image))
    follow_section(site, results, "Bringing back lost image data", [one], DIRECTORY=folder)
    one.upload(3)  # it becomes an orphan
    # The table only quotes the restore. No host is missing, so none is removed.
    follow_section(site, results, "Onto hosts that still have their images", [one, one, one, three.start()], FILE=newest)
    follow_section(site, results, "After a restore", [None, one, one], USER="admin")
    follow_section(site, results, "Orphans after a restore", [one, one, one])
    only_there = two.upload(4)
    follow_section(site, results, "Two clusters", [two, one, two, two], IMAGE=only_there[0], DIRECTORY=f"{site.dir}/export",
                   TOKEN=one.must("cluster", "token", "create"))
    results.check("all hosts serve the images of both clusters", all(host.serves(each) for host in (one, two, three) for each in (image, only_there)))


if __name__ == "__main__":
    missing = [program for program in ("rclone", "restic", "systemd-analyze") if not shutil.which(program)]
    stories = (backups, timers, offsite, partial, rclone, restic, linked_directory, after_a_fire)
    raise SystemExit(lib.skip_all("backup_recipes", f"{missing[0]} is not installed") if missing else machines.run("backup_recipes", *stories))
