"""The machines of the manual's examples. Each has a real systemd, the packaged units, and the programs that were built here, so that a
command prints there what an operator sees. They are at 10.0.0.11 and on, in a network of the test's own."""
import contextlib
import json
import os
import pathlib
import pty
import re
import shutil
import subprocess
import tempfile

import lib
from lib import debian, netlab

UNITS = ("tesserad.service", "tessera-backup.service", "tessera-backup.timer", "tessera-backup-verify.service", "tessera-backup-verify.timer")
PLACES = {"@CMAKE_INSTALL_FULL_BINDIR@": "/usr/bin", "@CMAKE_INSTALL_FULL_SBINDIR@": "/usr/sbin", "@CMAKE_INSTALL_FULL_SYSCONFDIR@": "/etc"}
NETWORK_UNIT = """[Unit]
Before=network-online.target tesserad.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -ec "ip link set host0 name eth0 up; ip address add {address}/24 dev eth0; ip route add default via 10.0.0.1"
"""
DISK_BYTES = 8 << 30  # of a sparse file


def write(system, path, text):
    pathlib.Path(system.path(path)).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(system.path(path)).write_text(text, encoding="utf-8")


def install(system):
    """What the packages do. To build them would take longer than all examples, and test_packages.py tries them."""
    def source(*path):
        return pathlib.Path(lib.ROOT, *path).read_text(encoding="utf-8")
    places = {**PLACES, "@sandbox@": source("deploy", "systemd", "sandbox.conf")}
    for unit in UNITS:
        write(system, f"/usr/lib/systemd/system/{unit}", re.sub(r"@\w+@", lambda name: places[name[0]], source("deploy", "systemd", f"{unit}.in")))
    write(system, "/etc/tessera/tesserad.conf", source("conf", "tesserad.conf"))
    write(system, "/usr/share/tessera/backup.conf", source("conf", "backup.conf"))
    write(system, "/usr/lib/sysusers.d/tessera.conf", source("deploy", "systemd", "tesserad.sysusers"))
    shutil.copy(os.path.join(lib.BIN, "tesserad"), system.path("/usr/sbin"))
    shutil.copy(os.path.join(lib.BIN, "tessera"), system.path("/usr/bin"))
    system.run("sh", "-ec", "systemd-sysusers tessera.conf; systemctl enable tesserad tessera-backup.timer; mkdir /operator")


class Machine:
    def __init__(self, system, name, address):
        self.system, self.name = system, name
        write(system, "/etc/hostname", f"{name}\n")
        write(system, "/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"10.0.0.{10 + n} host{n}\n" for n in range(1, 5)))
        write(system, "/etc/systemd/system/tesserad.service.d/network.conf", "[Unit]\nRequires=address.service\n")
        write(system, "/etc/systemd/system/address.service", NETWORK_UNIT.format(address=address))
        self.boot()

    def boot(self):
        self.system.boot("--network-bridge=hosts", f"--hostname={self.name}")

    def type(self, line):
        """(exit code, output) of a line that root types at a terminal. A question is answered with yes."""
        if line == "reboot":  # the container would end instead
            self.system.shut_down()
            self.boot()
            return 0, ""
        keyboard, terminal = pty.openpty()
        try:
            os.write(keyboard, b"yes\n")
            done = subprocess.run(self.system.command("bash", "-c", f"set -e; cd /operator; {line}"), stdin=terminal, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
            return done.returncode, done.stdout
        finally:
            os.close(keyboard)
            os.close(terminal)

    def must(self, line):
        code, said = self.type(line)
        if code != 0:
            raise lib.ClusterFailure(f"{self.name}: {line}: {said}")
        return said.strip()

    @property
    def socket(self):
        return self.system.path("/var/lib/tessera/admin.sock")

    def get(self, path):
        with contextlib.closing(lib.LocalConnection(self.socket, 30)) as connection:
            connection.request("GET", path)
            return json.loads(connection.getresponse().read())

    def status(self):
        return self.get("/v1/status")

    def write(self, path, text):
        write(self.system, path, text)

    def plug_in(self, disk, name):
        self.must(f"rm -f {name}; mknod {name} b {os.major(disk)} {os.minor(disk)}")

    def crash(self):
        self.must("ip link set eth0 down; systemctl kill --signal=KILL tesserad; systemctl stop tesserad")


class Room:
    """Machines by their names, and disks for them. All of it ends with @stack."""

    def __init__(self, stack):
        self.stack, self.machines = stack, {}
        self.base = stack.enter_context(debian.System(None))
        install(self.base)
        netlab.unshare_network()
        for words in ("link set lo up", "link add hosts type bridge", "address add 10.0.0.1/24 dev hosts", "link set hosts up"):
            netlab.run("ip", *words.split())

    def __getitem__(self, name):
        return self.machines[name]

    def new(self, *names):
        """Machines on which Tessera was just installed. One that had the name before is gone."""
        for name in names:
            self.switch_off(name)
            system = self.stack.enter_context(debian.System(None, self.base))
            self.machines[name] = Machine(system, name, f"10.0.0.{10 + int(name[-1])}")

    def switch_off(self, *names):
        for name in names:
            if name in self.machines:
                self.machines[name].system.shut_down()

    def disk(self):
        """The device number of an empty disk. The kernel frees a loop device that is detached when its last user closes it."""
        with tempfile.NamedTemporaryFile(dir=os.environ.get("TESSERA_SCENARIO_DIR")) as file:
            file.truncate(DISK_BYTES)
            device = netlab.run("losetup", "--find", "--show", file.name).strip()
        self.stack.callback(os.close, os.open(device, os.O_RDONLY))
        netlab.run("losetup", "--detach", device)
        return os.stat(device).st_rdev
