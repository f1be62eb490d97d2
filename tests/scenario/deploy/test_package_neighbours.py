"""The packages beside a system's other programs: dpkg and rpm with an edited settings file, needrestart, and firewalld."""
import glob
import os
import pathlib
import re
import subprocess
import tempfile

import lib
from lib import debian
from lib.packaged import CONF, next_version
from lib.releases import release

LONG_ONLY = True
EDIT = "import_threads = 7\n"
EXCEPTION = "/etc/needrestart/conf.d/tessera.conf"


def pack(tree, programs, folder):
    subprocess.run([os.path.join(tree, "tools", "package"), "--programs", programs, folder], stdout=subprocess.DEVNULL, check=True)
    return folder


def files(system, folder, suffix):
    """The two packages that the README installs."""
    return system.copy(*glob.glob(f"{folder}/tessera-[cs]*.{suffix}"))


def edit(system):
    """Returns a function that says whether the file is still as edited."""
    file = pathlib.Path(system.path(CONF))
    text = file.read_text(encoding="utf-8") + EDIT
    file.write_text(text, encoding="utf-8")
    return lambda: file.read_text(encoding="utf-8") == text


def with_dpkg(system, results, old, new, later):
    system.run("dpkg", "-i", *files(system, old, "deb"))
    kept = edit(system)
    system.run("dpkg", "--force-confold", "-i", *files(system, new, "deb"))
    results.check("dpkg keeps an edited file with --force-confold", kept())
    done = system.run("dpkg", "-i", *files(system, later, "deb"), check=False)
    results.check("and asks nothing at the next upgrade", done.returncode == 0 and "Configuration file" not in done.stdout and kept())
    results.equal("the sample is elsewhere", system.run("cat", "/usr/share/tessera/tesserad.conf").stdout, system.run("tesserad", "--sample-config").stdout)
    results.check("a remedy's page opens without tessera-doc", "tessera disk remove" in system.run("tessera", "help", "docs/disks.md").stdout)


def with_rpm(system, results, old, new):
    upgrade = ["rpm", "--force-debian", "--nodeps", "-U"]
    system.run(*upgrade, *files(system, old, "rpm"))
    kept = edit(system)
    system.run(*upgrade, *files(system, new, "rpm"))
    results.check("rpm keeps an edited file", kept())


def needrestart(system, results):
    def process():
        return system.run("systemctl", "show", "--value", "-p", "MainPID", "tesserad").stdout.strip()
    before = process()
    library = re.search(r"/\S+/libjansson\S+", system.run("cat", f"/proc/{before}/maps").stdout)[0]
    system.run("sh", "-ec", 'cp "$1" "$1.new" && mv "$1.new" "$1"', "sh", library)
    said = system.run("needrestart", "-l", "-r", "a").stdout
    results.check("needrestart reports the service, and leaves it running", "tesserad.service" in said and process() == before, said)
    os.unlink(system.path(EXCEPTION))
    system.run("needrestart", "-l", "-r", "a")
    results.check("without the exception it restarts the service", process() != before)


def firewalld(system, results):
    listening = set(re.findall(r":(\d+) .*\"tesserad\"", system.run("ss", "-Hltnp").stdout))
    system.run("firewall-offline-cmd", "--add-service=tessera")
    system.run("firewall-offline-cmd", "--check-config")
    opened = set(re.findall(r"(\d+)/tcp", system.run("firewall-offline-cmd", "--info-service=tessera").stdout))
    results.equal("firewalld's service has the ports on which the host listens", (opened, len(opened)), (listening, 3))


def main():
    results = lib.Results("package_neighbours")
    if missing := debian.unavailable("debootstrap"):
        lib.skip_rest(missing)
    with tempfile.TemporaryDirectory() as work, tempfile.TemporaryDirectory() as later, debian.System(debian.own_release()) as base:
        old = pack(pathlib.Path(release()).parents[2], release(), f"{work}/old")
        new = pack(lib.ROOT, lib.BIN, f"{work}/new")
        next_version(new, later)
        base.install("systemd-sysv", "dbus", "iproute2", "netbase", "rpm", "needrestart", "firewalld", *glob.glob(f"{new}/tessera-[cs]*.deb"))
        base.run("dpkg", "--purge", "tessera-server", "tessera-client")  # their libraries stay
        with debian.System(base.release, base) as system:
            with_rpm(system, results, old, new)
        with debian.System(base.release, base) as system:
            with_dpkg(system, results, old, new, later)
            system.boot()
            system.run("tessera", "cluster", "init")
            firewalld(system, results)
            needrestart(system, results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
