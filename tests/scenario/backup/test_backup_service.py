"""The nightly backup through the Ansible role and under the packaged systemd units. The host is as in test_ansible.py."""
import json
import re
import shlex
import sys

import lib
from lib import ansible_role, manual
from lib.ansible_features import BACKUP_VARIABLES

LONG_ONLY = True


def story(results, hosts, packages):
    system = hosts.add("image")

    def shell(text):
        return system.run("sh", "-ec", text).stdout.strip()

    def status():
        return json.loads(shell("tessera status -o json"))
    hosts.packages, hosts.replicas, hosts.variables = packages, 1, {"tessera_settings": {}}
    results.equal("without a directory, the role succeeds", hosts.play()[0], 0)
    shell("systemctl start tessera-backup.timer tessera-backup")
    results.equal("and the units do nothing", (shell("systemctl show -P ActiveState tessera-backup.timer"), status()["runs"]), ("inactive", []))
    shell("head -c 100000 /dev/urandom >/image; tessera image upload /image --name kept --disk-format raw")
    hosts.variables.update(BACKUP_VARIABLES)
    code, _, said = hosts.play()
    if not results.check("the role sets up the backup", code == 0, said[-3000:] if code else ""):
        return
    results.equal("a second run changes nothing", sum(hosts.play()[1].values()), 0)
    results.check("the timer waits for its time", ":07:00" in shell("systemctl is-active tessera-backup.timer; systemctl show -P TimersCalendar tessera-backup.timer"))
    shell("systemctl start tessera-backup; systemctl start tessera-backup; tessera backup verify '/srv/my backups'")
    results.equal("the unit keeps two backups, with secrets",
                  shell("for f in '/srv/my backups'/*.backup; do tessera backup show \"$f\" | grep -c '^secrets  *yes'; done").split(), ["1", "1"])
    results.equal("its settings have the further retention", shell(". /etc/tessera/backup.conf; echo $KEEP_DAILY $KEEP_WEEKLY $KEEP_MONTHLY"), "1 1 1")
    results.equal("the status expects the next one", [(run["subject"], run["every_seconds"], run["error"]) for run in status()["runs"]],
                  [("/srv/my backups", 3600, None)])
    results.equal("the verification has its timer", shell("systemctl show -P ActiveState tessera-backup-verify.timer"), "active")
    results.check("with the chosen time", "Sun *-*-* 04:11:00" in shell("systemctl show -P TimersCalendar tessera-backup-verify.timer"))
    shell("systemctl start tessera-backup-verify")
    results.equal("and the status expects the next one", [run["every_seconds"] for run in status()["runs"] if run["kind"] == "verify"], [8 * 86400])
    drop_in = re.search(r"```ini\n(.*?)```", "\n".join(manual.sections("offsite.md")["After each backup"]), re.S)[1]
    shell(f"cd /etc/systemd/system; mkdir -p tessera-backup.service.d; echo {shlex.quote(drop_in)} >tessera-backup.service.d/offsite.conf;"
          "touch /etc/tessera/restic.env; systemctl daemon-reload")
    results.check("an off-site copy without a repository fails the unit", system.run("systemctl", "start", "tessera-backup", check=False).returncode != 0)
    results.equal("the status blames the copy", [run["subject"] for run in status()["runs"] if run["error"]], ["/srv/my backups with restic"])
    shell("tessera run forget " + next(run["id"] for run in status()["runs"] if run["error"]))
    shell("mv '/srv/my backups' /srv/away; mkdir '/srv/my backups'")
    failed = system.run("systemctl", "start", "tessera-backup", check=False).returncode != 0
    results.check("without its disk the unit fails, and the status warns", failed and lib.wait_until(
        lambda: "RUN_FAILED" in {warning["code"] for warning in status()["warnings"]}, 30))


if __name__ == "__main__":
    sys.exit(ansible_role.run("backup_service", story))
