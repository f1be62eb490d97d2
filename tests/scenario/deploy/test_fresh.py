"""The commands of the README's first screen on fresh systems of each Debian release: tools/quickstart and tools/test from a clone.

tools/test runs twice: as root in a container, who may not mount, and as root on a machine. The output has the packages and the time of each command.
RELEASES="trixie" takes only those releases. PARTS gives the second run its arguments, such as --ci.
TESSERA_CCACHE=FOLDER lets the compilers of all systems share a cache."""
import glob
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import lib
from lib import debian
from lib.packaged import RELEASES
from lib.releases import require_history

LONG_ONLY = True
ALONE = True  # it runs tests that hold the hosts to times
# Packages get a read-only /proc/sys, but tests change the settings of their own network namespaces.
WITH_SYSCTL = ("sh", "-c", 'umount /proc/sys && exec "$@"', "sh")
# The capabilities that Docker and Podman leave to root.
AS_IN_A_CONTAINER = ("setpriv", "--bounding-set=-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,"
                     "+sys_chroot,+setfcap", "--")
NEEDS = {"": "--main", "unit": "--main", "--fast": "--fast"}  # what tools/test would install for PARTS


def clone(system):
    """What is committed."""
    tree = subprocess.run(["git", "-C", lib.ROOT, "rev-parse", "HEAD"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    subprocess.run(["git", "clone", "-q", "--no-checkout", lib.ROOT, system.path("/source")], check=True)
    subprocess.run(["git", "-C", system.path("/source"), "checkout", "-q", tree], check=True)


def boot_links(system):
    return {*glob.glob(system.path("/etc/systemd/system/*.wants/*")), *glob.glob(system.path("/etc/rc?.d/S*"))}


def mount_as_a_machine(system):
    """Scenarios need loop devices and sysfs, and keep their data on a real file system."""
    scratch = os.path.join(system.holder, "tmp")
    os.mkdir(scratch)
    os.chmod(scratch, 0o1777)
    for source, folder in (("/dev", "/dev"), ("/sys", "/sys"), (scratch, "/tmp")):
        subprocess.run(["mount", "--rbind", source, system.path(folder)], check=True)


def keep_logs(system, name, output):
    """The system is deleted when the test ends."""
    kept = pathlib.Path(lib.ROOT, "build", "scenario-logs", f"fresh-{system.release}")
    kept.mkdir(parents=True, exist_ok=True)
    (kept / f"{name}.log").write_text(output, encoding="utf-8")
    if os.path.isdir(logs := system.path("/source/build/scenario-logs")):
        shutil.copytree(logs, kept, dirs_exist_ok=True)


def packages(system):
    return len(system.run("dpkg-query", "--show").stdout.splitlines())


def measured(system, results, name, *words):
    """Runs one of the README's commands, and notes what it has cost."""
    before, began = packages(system), time.monotonic()
    done = system.run(*words, network=True, check=False)
    results.note(f"{system.release}: {name} installed {packages(system) - before} packages and took {time.monotonic() - began:.0f} s")
    keep_logs(system, name.replace("/", "-").replace(" ", "-"), done.stdout)
    return done


def run_tests(system, results, name, *words):
    done = measured(system, results, name, *words)
    total = re.search(r"^\d+ passed, \d+ failed, \d+ skipped$", done.stdout, re.MULTILINE)
    results.check(f"{system.release}: {name}", done.returncode == 0, done.stdout[-6000:] if done.returncode else total and total.group(0))


def story(results, release):
    with debian.System(release) as system:
        cache = os.environ.get("TESSERA_CCACHE")
        variables = ["env"]
        enabled = boot_links(system)
        mount_as_a_machine(system)
        if cache:
            os.makedirs(system.path("/ccache"))
            subprocess.run(["mount", "--bind", cache, system.path("/ccache")], check=True)
            variables += ["CCACHE_DIR=/ccache", "CCACHE_BASEDIR=/source", "CCACHE_NOHASHDIR=1"]
        clone(system)
        done = measured(system, results, "tools/quickstart", *variables, f"TESSERA_API_PORT={lib.free_port_base(3)}", "/source/tools/quickstart")
        results.check(f"{release}: quickstart", done.returncode == 0 and "host1 serves the image that it missed" in done.stdout, done.stdout[-3000:]
                      if done.returncode else "")
        results.check(f"{release}: root in a container may not mount",
                      system.run(*AS_IN_A_CONTAINER, "mount", "-t", "tmpfs", "none", "/mnt", check=False).returncode != 0)
        run_tests(system, results, "tools/test in a container", *AS_IN_A_CONTAINER, *variables, "/source/tools/test")
        parts = os.environ.get("PARTS", "").split()
        system.run("/source/tools/install-deps", NEEDS.get(" ".join(parts), "--test"), network=True)
        run_tests(system, results, "tools/test", *WITH_SYSCTL, *variables, "/source/tools/test", *parts)
        results.equal(f"{release}: no service was enabled", boot_links(system) - enabled, set())


def main():
    require_history()
    results = lib.Results("fresh")
    missing = debian.unavailable("debootstrap")
    if missing:
        results.skip(missing)
        return results.close()
    for release in os.environ.get("RELEASES", " ".join(RELEASES)).split():
        try:
            story(results, release)
        except (lib.ClusterFailure, subprocess.SubprocessError, OSError) as error:
            results.check(f"{release}: no exception", False, repr(error))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
