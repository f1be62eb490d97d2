"""What `tessera backup schedule` asks and says. The command runs in a mount namespace with an /etc of its own, where a script stands in for
systemctl. test_safe_setup.py has the real timers."""
import json
import pathlib
import subprocess

import lib
from lib import privileges, questions

SYSTEMCTL = """#!/bin/sh
case "$*" in
"show -P MainPID "*) cat /etc/pid ;;
"show -P ActiveState "*.timer) cat /etc/state ;;
"restart "*) echo active >/etc/state ;;
"disable "*) echo inactive >/etc/state ;;
"start "*) . /etc/tessera/backup.conf; exec {tessera} backup create "$DIRECTORY" --data --keep "${{KEEP:-14}}" --every 24h $OPTIONS ;;
esac
"""
ENTER = 'mount --bind "$0/etc" /etc; mount --bind "$0/run" /run; PATH="$0/sbin:$PATH" exec "$@"'


class Machine:
    def __init__(self, cluster, name):
        host, self.root = cluster.host(name), pathlib.Path(cluster.dir, f"machine-{name}")
        self.socket = host["admin_socket"]
        for folder in ("etc/tessera", "etc/systemd/system", "run/systemd/system", "sbin"):
            (self.root / folder).mkdir(parents=True)
        (self.root / "etc/pid").write_text(str(host["pid"]), encoding="utf-8")
        (self.root / "etc/state").write_text("inactive", encoding="utf-8")
        (self.root / "sbin/systemctl").write_text(SYSTEMCTL.format(tessera=f"{lib.BIN}/tessera --socket {self.socket}"), encoding="utf-8")
        (self.root / "sbin/systemctl").chmod(0o755)
        self.through = ["unshare", "--mount", "--propagation", "private", "sh", "-euc", ENTER, self.root]

    def schedule(self, *words):
        return subprocess.run([*self.through, f"{lib.BIN}/tessera", "--socket", self.socket, "backup", "schedule", *words],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)

    def answer(self, words, reply, meanwhile=lambda: None):
        return questions.answer(["--socket", self.socket, "backup", "schedule", *words], reply, meanwhile, through=self.through)

    def is_scheduled(self):
        return json.loads(self.schedule("--json").stdout)["scheduled"]


def body(cluster, results):
    def backups():
        return {path.name for path in folder.glob("*.backup")}

    def by_cron():
        cluster.tessera("host1", "backup", "create", str(folder), "--data", "--init", "--with-secrets")

    def expected():
        return [run["subject"] for run in cluster.status("host1")["runs"] if run["kind"] == "backup" and run["every_seconds"]]

    one, two, folder = Machine(cluster, "host1"), Machine(cluster, "host2"), pathlib.Path(cluster.dir, "backups")
    for _ in range(4):
        by_cron()
    before = backups()
    talk = one.answer([folder, "--keep", "2"], "n")
    results.equal("the question names the backups that the rules do not keep", sum(name in talk.question for name in before), 2)
    results.equal("a no deletes and schedules nothing", (talk.code, backups(), one.is_scheduled()), (3, before, False))
    talk = one.answer([folder, "--keep", "2"], "y", by_cron)
    results.equal("a yes does not cover more backups than were shown", (talk.code, before - backups(), one.is_scheduled()), (3, set(), False))
    done = one.schedule(folder, "--keep", "2", "--with-secrets")
    results.equal("a script goes on", (done.returncode, len(backups())), (0, 2))
    results.check("and is told what goes", "do not keep 3 backups" in done.stderr, done.stderr)
    results.equal("a change that deletes nothing has no question", one.answer(["--at", "22:00"], "n").code, 0)
    said = one.schedule("--without-secrets").stderr
    results.check("it says that earlier backups keep their secrets", "still have the secrets" in said, said)

    assert two.schedule(folder).returncode == 0
    one.schedule("--off")
    results.equal("--off leaves the runs of another host's schedule in the status", expected(), [str(folder)])
    talk = one.answer(["--keep", "30"], "n")
    results.check("an option does not turn the schedule on unasked", "turns it on again" in talk.question and not one.is_scheduled(), str(talk))
    said = two.schedule(f"{folder}-new").stderr
    results.check("a move says that the old backups stay", f"{folder} stay" in said, said)
    two.schedule("--off")
    results.equal("--off ends the host's own runs", expected(), [])

    before = backups()
    said = subprocess.run([f"{lib.BIN}/tessera", "--socket", one.socket, "backup", "create", folder, "--data", "--keep", "1"],
                          capture_output=True, text=True, timeout=120, check=True).stderr
    results.equal("`backup create` names the backups that it deletes", {name for name in before if name in said}, before)


if __name__ == "__main__":
    privileges.require("mounts")
    raise SystemExit(lib.run_test("backup_schedule", body, hosts=2))
