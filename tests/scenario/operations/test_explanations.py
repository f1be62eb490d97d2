"""The programs say what an operator would otherwise have to look up: where a setting belongs, the valid names, and how to replace a disk."""
import hashlib
import json
import os
import pathlib
import subprocess

import lib
from lib import debian, machines, remedy

PACKAGED_SETTINGS = "1e20d9707c0dc2f967a445845be49535e4956e4c38cb4e11b043fba8e7a452fc"


def names(site, results):
    one, _ = site.cluster(2)
    wrong = one.dir / "wrong.conf"
    wrong.write_text("delete_delay = 7d\n", encoding="utf-8")
    refused = remedy.run("tesserad", "--check-config", wrong)
    results.equal("a file may not have a setting that only the cluster stores", refused.returncode, 78)
    remedy.follow(site, results, "only the cluster stores this setting", refused.stderr, one.name, VALUE="7d")
    results.equal("the command in the refusal sets it", one.must("config", "get", "delete_delay"), "604800")
    remedy.follow(site, results, "Only the cluster stores it", remedy.run("tesserad", "--sample-config").stdout, one.name)
    results.equal("the commands in the sample set the defaults", one.must("config", "get", "delete_delay"), "0")

    narrow = remedy.tessera("config", "list", socket=one.socket, env={"COLUMNS": "60"}).stdout.splitlines()[1:]
    results.equal("a narrow terminal cuts no name", [line.split()[0] for line in narrow],
                  [setting["name"] for setting in json.loads(one.must("config", "list", "--json"))])
    for typed, valid in (("quota set admin images=5", "image_count_total"), ("config set public_scope all", "cluster|domain"),
                         ("config set colour red", "config list"), ("cluster token create --role arbiter", "image, witness or cache")):
        code, said = one.command(*typed.split())
        results.check(f"{typed} gets the valid words", code == 3 and valid in said, said)
    results.equal("the packaged settings file stays as it is, or else dpkg asks about it wherever it was edited",
                  hashlib.sha256(pathlib.Path(lib.ROOT, "conf", "tesserad.conf").read_bytes()).hexdigest(), PACKAGED_SETTINGS)


class Operator:
    """Types a remedy, and mounts the new disk where it says so."""

    def __init__(self, site, host):
        self.status, self.site, self.host, self.disk = site.status, site, host, os.path.realpath(host.dir / "disk")
        os.mkdir(self.disk)

    def unmount(self):
        subprocess.run(["umount", "-q", "-l", self.disk], check=False)

    def type_remedy(self, command):
        if command.startswith("tessera disk add"):
            self.unmount()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", self.disk], check=True)
        return remedy.type_command(self.site, self.host.name, command, {"DIR": self.disk})


def replaced_disks(site, results):
    debian.own_mounts()
    one, two = site.cluster(2)
    operator = Operator(site, two)
    try:
        operator.type_remedy("tessera disk add DIR").check_returncode()
        images = [one.upload(seed) for seed in range(4)]
        operator.unmount()
        remedy.mend(operator, results, "DISK_GONE", two.name)
        lib.wait_for(lambda: subprocess.run(["mount", "-o", "remount,bind,ro", operator.disk], check=False).returncode == 0, 30, 0.2)
        remedy.mend(operator, results, "DISK_ERRORS", two.name)
        results.check("the host serves all images", all(map(two.serves, images)))
    finally:
        operator.unmount()


if __name__ == "__main__":
    raise SystemExit(machines.run("explanations", names, replaced_disks))
