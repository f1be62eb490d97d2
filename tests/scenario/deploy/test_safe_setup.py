"""The README's "Install it" from packages under systemd: two hosts and a witness become a safe setup, and nobody edits a file or restarts
a service. The hosts are as in test_ansible.py. The later parts change that setup, and try what the commands must refuse."""
import glob
import json
import pathlib
import re
import shlex
import sys

import lib
from lib import ansible_role, manual, packaged, remedy

LONG_ONLY = True
ADDRESS = "10.77.0.10"
DROP_IN = "/etc/systemd/system/tesserad.service.d/10-virtual-ip.conf"
BACKUP_CONF = "/etc/tessera/backup.conf"


class Host(packaged.Service):
    def shell(self, line):
        return self.system.run("sh", "-ec", line).stdout.strip()

    def status(self):
        return json.loads(self.shell("tessera status --json"))

    def setup(self):
        return {item["item"]: item for item in self.status()["setup"]}

    def schedule(self):
        return json.loads(self.shell("tessera backup schedule --json"))

    def runs(self):
        return sorted((run["kind"], run["subject"], run["every_seconds"]) for run in self.status()["runs"])

    def file(self, path):
        return pathlib.Path(self.system.path(path))

    def says(self, what, line, code, words, user=None):
        done = self.system.run(*shlex.split(line), check=False, user=user)
        self.check(what, done.returncode == code and words in done.stdout, f"{done.returncode}: {done.stdout}")


def install(results, hosts, packages):
    system = hosts.add("image")
    system.run("dpkg", "-i", *system.copy(*glob.glob(f"{packages}/tessera-[cs]*.deb")))
    system.run("useradd", "--groups", "tessera", "olga")
    return Host(system, results)


def readme_steps():
    """The commands that form the cluster. Their comments say where to type them."""
    text = pathlib.Path(lib.ROOT, "README.md").read_text(encoding="utf-8").split("## Install it")[1].split("\n## ")[0]
    block, = (block for block in text.split("\n\n") if block.startswith("    tessera cluster init"))
    return [step for step in manual.steps(block.splitlines()) if step.command != "tessera doctor"]  # it is run below, once the hosts agree


def readme(results, machines):
    steps = readme_steps()
    results.check("two hosts and a witness take at most ten commands", len(steps) <= 10)
    values = {"10.0.0.10/24": f"{ADDRESS}/24"}
    for step in steps:
        machine = machines[re.match(r"on (?:the )?(\w+)", step.remark)[1]]
        values["TOKEN"] = machine.system.run(*step.words(values)).stdout.strip()
        if "init" in step.command:
            password = re.search(r"password of user admin: (\S+)", values["TOKEN"])[1]
            machine.check("init ends with the address in use", f"[x] Clients can use the virtual IP {ADDRESS}" in values["TOKEN"], values["TOKEN"])
    for name, machine in machines.items():
        def good(machine=machine):
            return machine.status()["health"] == "OK" and [item["done"] for item in machine.setup().values()] == [True] * 4
        machine.check(f"{name} is OK, and has no open line", lib.wait_until(good, 60, 0.5), lambda machine=machine: machine.shell("tessera doctor || :"))
    results.equal("the status expects the backup and its verification", machines["host1"].runs(),
                  [("backup", "/srv/backups", 86400), ("verify", "/srv/backups", 7 * 86400)])
    results.equal("the timer returns after a reboot", machines["host1"].shell("systemctl is-enabled tessera-backup.timer"), "enabled")
    results.equal("no file of a package was changed", [m.shell("dpkg --verify tessera-server | grep /etc/ || :") for m in machines.values()], [""] * 3)
    return password


def it_is_safe(results, machines, password):
    one, two = machines["host1"], machines["host2"]
    one.shell("head -c 100000 /dev/urandom >/image; tessera image upload /image --name kept --disk-format raw")
    one.shell("systemctl start tessera-backup tessera-backup-verify; tessera backup extract /srv/backups kept /out; cmp /image /out/data")
    image = json.loads(one.shell("tessera image show kept --json"))["id"]
    one.shell(f"tessera image delete {image} --yes; tessera image undelete {image}")
    two.shell("cp /var/lib/tessera/certs/ca.pem /ca.pem; tessera openrc --ca-file /ca.pem >/openrc")
    results.check("the RC file names the virtual IP", ADDRESS in two.file("/openrc").read_text(encoding="utf-8"))
    one.shell("tessera admin-endpoint move host1 || :; mkdir -p /run/systemd/system/tesserad.service.d;"
              "printf '[Service]\\nRestart=no\\n' >/run/systemd/system/tesserad.service.d/test.conf; systemctl daemon-reload")
    results.check("host1 has the address", lib.wait_until(lambda: ADDRESS + "/" in one.shell("ip address"), 30))
    one.shell("systemctl kill -s KILL tesserad")
    line = f"export OS_PASSWORD={password}; . /openrc; tessera --url https://{ADDRESS}:9292 image set {image} --name after"
    two.check("after its crash, a client changes an image at the same address",
              lib.wait_until(lambda: two.system.run("bash", "-c", line, check=False).returncode == 0, 60, 1),
              lambda: two.system.run("bash", "-c", line, check=False).stdout)
    one.shell("systemctl start tesserad")
    results.check("host1 returns", one.writable())


def schedules(results, one):
    conf = one.file(BACKUP_CONF)
    before = conf.read_text(encoding="utf-8")
    one.shell("mkdir -p /srv/full /mnt/disk; touch /srv/full/file; ln -s /var/lib/tessera /srv/link; mkdir /srv/ro; mount --bind -o ro /srv/ro /srv/ro;"
              "echo '/dev/none /mnt/disk ext4 noauto 0 0' >>/etc/fstab")
    for folder, words in (("/srv/link/backups", "inside /var/lib/tessera"), ("/mnt/disk/backups", "not mounted"), ("/run/backups", "in memory"),
                          ("/srv/full", "other files"), ("/srv/no/parent", "cannot be created"), ("/srv/ro", "ead-only")):
        one.says(f"{folder} is refused", f"tessera backup schedule {folder}", 1, words)
    one.says("only root sets a schedule", "tessera backup schedule /srv/other", 3, "only root", user="olga")
    results.equal("the refusals change nothing", conf.read_text(encoding="utf-8"), before)

    mine = "# mine\nKEEP = '5'\nOPTIONS=--with-secrets\n"
    conf.write_text(mine + "DIRECTORY=/srv/backups/\n", encoding="utf-8")
    folder = "/srv/my \"$new\" backups"
    one.system.run("tessera", "backup", "schedule", folder, "--at", "22:00", "--keep-monthly", "12")
    shown = one.schedule()
    results.check("lines that were written by hand stay", conf.read_text(encoding="utf-8").startswith(mine))
    results.equal("and are shown with the new ones", (shown["directory"], shown["keep"], shown["keep_monthly"]), (folder, 5, 12))
    results.check("the time has moved", " 22:" in shown["next_backup"], shown["next_backup"])
    results.equal("the unit has made a backup there", len(list(one.file(folder).glob("*.backup"))), 1)
    results.equal("the status expects only the new directory", {subject for _, subject, _ in one.runs()}, {folder})
    results.check("the schedule offers the secrets", "--with-secrets" in one.shell("tessera backup schedule"))
    for option, included in (("--with-secrets", True), ("--without-secrets", False)):
        one.shell(f"tessera backup schedule {option}")
        newest = json.loads(one.system.run("tessera", "backup", "show", folder, "--json").stdout)["backups"][0]
        results.equal(f"{option} is shown, and holds for a new backup", (one.schedule()["secrets"], newest["secrets"]), (included, included))
    one.shell("tessera backup schedule --off")
    results.equal("--off stops both timers", one.shell("systemctl is-active tessera-backup.timer tessera-backup-verify.timer || :").split(), ["inactive"] * 2)
    results.equal("and the status expects nothing", (one.runs(), one.schedule()["scheduled"]), ([], False))
    one.shell(one.setup()["backup"]["command"].replace("DIRECTORY", "/srv/backups"))
    results.check("the checklist's command turns it on again", one.setup()["backup"]["done"])
    one.shell(f"mv {BACKUP_CONF} {BACKUP_CONF}.away")
    results.check("a schedule that is lost opens the line", lib.wait_until(lambda: "lost its schedule" in one.setup()["backup"]["text"], 30))
    one.shell(f"mv {BACKUP_CONF}.away {BACKUP_CONF}; systemctl stop tessera-backup.timer; DPKG_MAINTSCRIPT_PACKAGE=tessera-server /var/lib/dpkg/info/tessera-server.postinst configure 0")
    results.equal("installing the package again starts the timer", one.shell("systemctl show -P ActiveState tessera-backup.timer"), "active")


def existing_host(results, host):
    """A cluster that was formed without the capabilities, beside a daemon that somebody has started by hand."""
    pid = host.property("MainPID")
    host.says("a wrong address forms no cluster", "tessera cluster init --virtual-ip 10.77.0.9", 2, "prefix length")
    host.says("nor does a user who is not root", "tessera cluster init --virtual-ip 10.77.0.9/24", 3, "become root", user="olga")
    host.file("/etc/other.conf").write_text("data_dir = /srv/other\napi_listen = :9392\npeer_listen = :9393\nraft_listen = :9394\n", encoding="utf-8")
    host.shell("install -d -o olga /srv/other; systemd-run --unit other --uid olga /usr/sbin/tesserad --config /etc/other.conf")
    lib.wait_for(host.file("/srv/other/admin.sock").exists, 30)
    other = "tessera --socket /srv/other/admin.sock"
    host.says("another daemon gets advice", f"{other} host allow-virtual-ip", 3, "start it with CAP_NET_ADMIN")
    host.shell(f"{other} cluster init")
    host.says("and no schedule", f"{other} backup schedule /srv/backups", 3, "cron")
    host.shell("systemctl stop other; TESSERA_KEEP_SANDBOX=1 tessera cluster init")
    host.says("a second init is refused", "tessera cluster init --virtual-ip 10.77.0.9/24", 3, "tessera: ")
    results.equal("none of this has touched the unit", (host.property("MainPID"), host.file(DROP_IN).exists()), (pid, False))

    command = host.setup()["address"]["command"].replace("ADDRESS/PREFIX", "10.77.0.9/24")
    host.says("the virtual IP is refused with the remedy", command, 3, "tessera host allow-virtual-ip")
    override = host.file("/etc/systemd/system/tesserad.service.d/override.conf")
    override.parent.mkdir(exist_ok=True)
    override.write_text("[Service]\nAmbientCapabilities=\n", encoding="utf-8")
    host.says("an operator's drop-in wins", "tessera host allow-virtual-ip", 1, "may forbid them")
    results.check("and the service runs as before", host.writable() and not host.file(DROP_IN).exists())
    override.unlink()
    results.equal("the remedy restarts the service once", [json.loads(host.shell("tessera host allow-virtual-ip --json --quiet"))["restarted"] for _ in "12"],
                  [True, False])
    host.shell(command)
    results.check("the host then takes the address", lib.wait_until(lambda: host.setup()["address"]["done"] and "10.77.0.9/" in host.shell("ip address"), 30))
    host.shell("install -d -o olga /srv/third; sed -i s/other/third/ /etc/other.conf; echo 'host_name = third' >>/etc/other.conf;"
               "systemd-run --unit third --uid olga /usr/sbin/tesserad --config /etc/other.conf")
    lib.wait_for(host.file("/srv/third/admin.sock").exists, 30)
    host.says("a daemon without the capabilities joins, and gets advice",
                 "tessera --socket /srv/third/admin.sock cluster join " + host.shell("tessera cluster token create"), 0, "start it with CAP_NET_ADMIN")
    host.shell("systemctl stop third")
    host.shell("tessera backup schedule /srv/backups; dpkg --purge tessera-server")
    results.equal("a purge removes what the commands wrote", host.shell("find /etc/systemd /etc/tessera -path '*tessera*' 2>/dev/null || :"), "")


def wrong_network(results, host):
    done = host.system.run("tessera", "cluster", "init", "--virtual-ip", "10.99.0.9/24", check=False)
    host.check("with an address of another network, init fails but prints the password",
                  done.returncode != 0 and "the cluster was formed, but" in done.stdout and "password of user admin" in done.stdout, done.stdout)
    advice = done.stdout[done.stdout.index("but it has no virtual IP"):]
    host.shell(remedy.commands(advice)[0].replace("ADDRESS/PREFIX", "10.77.0.8/24"))
    results.check("one command corrects it", lib.wait_until(lambda: host.setup()["address"]["done"], 30))


def story(results, hosts, packages):
    machines = {name: install(results, hosts, packages) for name in ("host1", "host2", "witness")}
    it_is_safe(results, machines, readme(results, machines))
    schedules(results, machines["host1"])
    for machine in machines.values():
        machine.system.shut_down()
    existing_host(results, install(results, hosts, packages))
    wrong_network(results, install(results, hosts, packages))


if __name__ == "__main__":
    sys.exit(ansible_role.run("safe_setup", story))
