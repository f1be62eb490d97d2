"""ClusterLabs' fence_ipmilan as the fence_hook of two packaged services, inside the sandbox of their systemd unit. Each host has a BMC
that OpenIPMI's ipmi_sim plays on loopback, and whose power switch kills the service."""
import glob
import json
import os
import subprocess
import sys
import tempfile
import time

import lib
from lib import debian
from lib.packaged import another

LONG_ONLY = True
SLOW = True
HOSTS = {"one": 9392, "two": 9492}  # the API port; the BMC has the same number in UDP
# ipmi_sim calls it with "get power" or "set power 0".
SWITCH = """#!/bin/sh
if [ "$2" = get ]; then
    if systemctl -q is-active "$1"; then echo power:1; else echo power:0; fi
elif [ "$3 $4" = "power 0" ]; then
    systemctl kill -s KILL "$1"
    systemctl stop "$1"
fi
"""
BMC = """name "{name}"
set_working_mc 0x20
startlan 1
addr 127.0.0.1 {port}
priv_limit admin
allowed_auths_admin md5
guid 0123456789abcdef0123456789abcdef
endlan
chassis_control "/bmc/switch {name}"
user 2 true "fence" "secret" admin 10 md5
"""
BOARD = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 1 1 1 0x9f 1 1\nmc_enable 0x20\n"


class Host:
    def __init__(self, system, name):
        self.system, self.name = system, name
        self.other = next(other for other in HOSTS if other != name)
        another(system, name, HOSTS[name])
        self.write(f"/etc/tessera/{name}.conf", f"fence_hook = /usr/sbin/fence_ipmilan\nfence_options_file = /etc/tessera/{name}.fence\n", "a")
        self.options("secret")
        self.write(f"/bmc/{name}.conf", BMC.format(name=name, port=HOSTS[name]))
        system.run("systemd-run", "ipmi_sim", "-n", "-p", "-c", f"/bmc/{name}.conf", "-f", "/bmc/board", "-s", "/bmc")
        system.run("systemctl", "start", name)

    def write(self, path, text, mode="w"):
        with open(self.system.path(path), mode, encoding="utf-8") as f:
            f.write(text)

    def options(self, password):
        path = f"/etc/tessera/{self.name}.fence"
        self.write(path, f"ip=127.0.0.1\nipport={HOSTS[self.other]}\nusername=fence\npassword={password}\nlanplus=1\ncipher=3\n")
        self.system.run("sh", "-c", f"chown tessera {path} && chmod 600 {path}")

    def tessera(self, *words):
        return self.system.run("tessera", "--socket", f"/var/lib/{self.name}/admin.sock", *words, check=False)

    def property(self, name):
        return self.system.run("systemctl", "show", "-P", name, self.name).stdout.strip()

    def in_step(self):
        def both():
            status = json.loads(self.system.run("curl", "-s", "--unix-socket", f"/var/lib/{self.name}/admin.sock", "http://localhost/v1/status").stdout)
            return status["ready"] and [host["report"].get("in_step") for host in status["hosts"]] == [True, True]
        return lib.wait_until(both, 40, 0.3)

    def log(self):
        return self.system.run("journalctl", "--no-pager", "-n", "20", "-u", self.name).stdout


def doctor(results, host):
    host.options("wrong")
    said = host.tessera("doctor").stdout
    results.check("doctor finds a wrong password", "FENCE_HOOK_FAILS" in said, said)
    host.options("secret")
    said = host.tessera("doctor").stdout
    results.check("doctor accepts the agent", "fence_hook" not in said, said)


def fences(results, survivor, victim):
    """The victim hangs, so only its BMC can end it."""
    pid, began = survivor.property("MainPID"), time.monotonic()
    victim.system.run("kill", "-STOP", victim.property("MainPID"))
    taken = lib.wait_until(lambda: "begins with a takeover" in survivor.log(), 90, 0.3)
    accepts = taken and lib.wait_until(lambda: survivor.tessera("cluster", "token", "create").returncode == 0, 30, 0.3)
    results.check(f"{survivor.name} takes over and accepts changes", accepts, "" if accepts else survivor.log())
    results.note(f"after {time.monotonic() - began:.1f} s")
    results.check("the BMC has switched the other host off", victim.property("MainPID") == "0")
    results.equal("systemd has not noticed the restart", (survivor.property("MainPID"), survivor.property("NRestarts")), (pid, "0"))
    victim.system.run("systemctl", "start", victim.name)
    results.check(f"{victim.name} rejoins", survivor.in_step())


def story(results, system):
    os.mkdir(system.path("/bmc"))
    for name, text in (("switch", SWITCH), ("board", BOARD)):
        with open(system.path(f"/bmc/{name}"), "w", encoding="utf-8") as f:
            f.write(text)
    os.chmod(system.path("/bmc/switch"), 0o755)
    one, two = (Host(system, name) for name in HOSTS)
    one.tessera("cluster", "init")
    two.tessera("cluster", "join", one.tessera("cluster", "token", "create").stdout.strip())
    results.check("the pair forms", one.in_step())
    status = system.run("cat", f"/proc/{one.property('MainPID')}/status").stdout
    results.check("the sandbox is in force", "NoNewPrivs:\t1" in status and "Seccomp:\t2" in status and "Uid:\t0" not in status)
    doctor(results, one)
    fences(results, one, two)
    fences(results, two, one)


def main():
    results = lib.Results("fence_agent")
    missing = debian.unavailable("fence_ipmilan", "ipmitool", "ipmi_sim")
    if missing:
        results.skip(missing)
        return results.close()
    with tempfile.TemporaryDirectory() as folder, debian.System(None) as system:
        try:
            subprocess.run([os.path.join(lib.ROOT, "tools", "package"), "--programs", lib.BIN, folder], stdout=subprocess.DEVNULL, check=True)
            system.install(*glob.glob(f"{folder}/tessera-[cs]*.deb"))
            system.boot()
            story(results, system)
        except (lib.ClusterFailure, OSError, subprocess.SubprocessError) as error:
            results.check("no exception", False, repr(error))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
