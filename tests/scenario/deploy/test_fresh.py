"""The commands of the README's first screen on fresh systems of each Debian release: tools/quickstart and tools/test from a clone.

An ordinary user with sudo runs both. tools/test then runs twice more: as root in a container, who may not mount, and as root on a machine.
README_ONLY=1 leaves these two runs out.
The output has the packages and the time of each command.
Two more are a Debian 12 with another mirror (lib/apt_mirror.py), where libraft must be built: no-backports and ubuntu. Those that
cannot build Tessera are called unfit. RELEASES="trixie unfit" takes only those. PARTS gives the last run its arguments, such as --ci.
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
from lib import apt_mirror, debian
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
RAFT_SOURCE = "raft_0.22.1.orig.tar.gz"
BUILT_RAFT = "build/libraft/lib/libraft.a"
USER = "newcomer"
AS_THE_USER = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", "--",
               "env", f"HOME=/home/{USER}", f"USER={USER}", "PATH=/usr/local/bin:/usr/bin:/bin")  # Debian gives only root the sbin folders
PLAYED = ("no-backports", "ubuntu")


def clone(system, folder="/source"):
    """What is committed."""
    tree = subprocess.run(["git", "-C", lib.ROOT, "rev-parse", "HEAD"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    subprocess.run(["git", "clone", "-q", "--no-checkout", lib.ROOT, system.path(folder)], check=True)
    subprocess.run(["git", "-C", system.path(folder), "checkout", "-q", tree], check=True)


def add_user(system):
    system.install("sudo")
    system.run("useradd", "--create-home", "--user-group", USER)
    pathlib.Path(system.path(f"/etc/sudoers.d/{USER}")).write_text(f"{USER} ALL=(ALL) NOPASSWD: ALL\n", encoding="utf-8")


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


def share_ccache(system):
    """Returns the words that go before a command that compiles."""
    cache = os.environ.get("TESSERA_CCACHE")
    if not cache:
        return ["env"]
    os.makedirs(system.path("/ccache"), exist_ok=True)
    subprocess.run(["mount", "--bind", cache, system.path("/ccache")], check=True)
    locale = [f"{name}={value}" for name, value in os.environ.items() if name.startswith(("LANG", "LC_"))]  # it is part of ccache's keys
    return ["env", "-u", "LC_ALL", *locale, "CCACHE_DIR=/ccache", "CCACHE_BASEDIR=/source", "CCACHE_NOHASHDIR=1", "CCACHE_MAXSIZE=0"]


def quickstart(system, results, variables):
    done = measured(system, results, "tools/quickstart", *AS_THE_USER, *variables, f"TESSERA_API_PORT={lib.free_port_base(3)}", "/source/tools/quickstart")
    results.check(f"{system.release}: quickstart", done.returncode == 0 and "host1 serves the image that it missed" in done.stdout,
                  done.stdout[-3000:] if done.returncode else "")
    if system.release != "bookworm":  # there it depends on whether the backports still exist
        results.equal(f"{system.release}: libraft is built only where no package fits", os.path.exists(system.path(f"/source/{BUILT_RAFT}")),
                      system.release in PLAYED)


def as_an_ordinary_user(system, results, variables):
    """The README's two commands. Afterwards the clone belongs to root again."""
    system.run("chown", "-R", f"{USER}:", "/source", *(["/ccache"] if os.path.isdir(system.path("/ccache")) else []))
    results.check(f"{system.release}: the user may not mount",
                  system.run(*AS_THE_USER, "mount", "-t", "tmpfs", "none", "/mnt", check=False).returncode != 0)
    quickstart(system, results, variables)
    run_tests(system, results, "tools/test as a user", *AS_THE_USER, *variables, "/source/tools/test")
    results.equal(f"{system.release}: sudo left nothing of root's in the user's folders",
                  system.run("find", "/source", f"/home/{USER}", "-not", "-user", USER).stdout, "")
    system.run("chown", "-R", "root:", "/source")


def refused(system, results, what, *words, folder="/source", network=True):
    """The quickstart ends with one line on standard error, which has these words."""
    done = system.run("sh", "-c", '"$0"/tools/quickstart >/dev/null', folder, network=network, check=False)
    results.check(f"{what} gets one clear line", done.returncode == 1 and done.stdout.count("\n") == 1 and all(word in done.stdout for word in words),
                  done.stdout[-1000:].strip())


def source_of_libraft(system, results, mirror, folder):
    """In a second clone, on a system that has all other packages."""
    clone(system, folder)
    brought = pathlib.Path(system.path(f"{folder}/build/{RAFT_SOURCE}"))
    good = pathlib.Path(system.path(f"/source/build/{RAFT_SOURCE}")).read_bytes()
    wrong = good + b"\0"  # tar would unpack it
    refused(system, results, "a source out of reach", f"Copy {RAFT_SOURCE}", f"into {folder}/build", folder=folder, network=False)
    mirror.files = {f"/debian/pool/{component}/r/raft/{RAFT_SOURCE}": wrong for component in ("main", "universe")}
    refused(system, results, "a wrong file on the mirror", "SHA-256", f"Copy {RAFT_SOURCE}", folder=folder)
    mirror.files = {}
    results.equal("and nothing of it stays", os.listdir(brought.parent), [])
    brought.write_bytes(wrong)
    refused(system, results, "a wrong file of the user", "SHA-256", RAFT_SOURCE, folder=folder, network=False)
    brought.write_bytes(good)
    system.run(f"{folder}/tools/install-deps")
    results.equal("the right file needs no network, and gives the same library in another path",
                  system.run("cmp", f"{folder}/{BUILT_RAFT}", f"/source/{BUILT_RAFT}", check=False).stdout, "")


def package(system, results, variables, folder):
    """Returns the checksums of the packages."""
    system.run(*variables, f"{folder}/tools/package", network=True)
    system.run("sh", "-c", 'cd "$0"/build && mkdir -p unpacked && tar -xf package/*.tar.gz -C unpacked --strip-components=1', folder)
    notices = pathlib.Path(system.path(f"{folder}/build/unpacked/usr/share/tessera/notices")).read_text(encoding="utf-8")
    results.check(f"the packages from {folder} have libraft's licence", "LGPL-3.0-linking-exception" in notices)
    return system.run("sh", "-c", 'cd "$0"/build/package && sha256sum tessera*', folder).stdout


def unfit_systems(results, mirror):
    with debian.System("bookworm") as system:
        clone(system)
        refused(system, results, "a missing network", "cannot download", network=False)
        system.run("find", "/var/lib/apt/lists", "-type", "f", "-delete")
        refused(system, results, "a missing network, before apt has any lists,", "cannot download", network=False)
    for what, played, words in (("Ubuntu without llhttp", {"codename": "jammy", "lacking": ["node-llhttp"]}, ("node-llhttp", "tools/package", "container")),
                                ("Ubuntu without universe", {"codename": "noble", "components": "main"}, ("ninja-build", "universe"))):
        with debian.System("bookworm") as system:
            clone(system)
            mirror.as_ubuntu(system, **played)
            before = packages(system)
            refused(system, results, what, *words)
            results.equal("and nothing is installed", packages(system), before)


def story(results, mirror, release):
    with debian.System("bookworm" if release in PLAYED else release) as system:
        add_user(system)
        if release == "no-backports":
            mirror.without_backports(system)
        elif release == "ubuntu":
            mirror.as_ubuntu(system, "noble")
        system.release = release
        enabled = boot_links(system)
        mount_as_a_machine(system)
        variables = share_ccache(system)
        clone(system)
        as_an_ordinary_user(system, results, variables)
        if os.environ.get("README_ONLY"):
            return
        results.check(f"{release}: root in a container may not mount",
                      system.run(*AS_IN_A_CONTAINER, "mount", "-t", "tmpfs", "none", "/mnt", check=False).returncode != 0)
        run_tests(system, results, "tools/test in a container", *AS_IN_A_CONTAINER, *variables, "/source/tools/test")
        parts = os.environ.get("PARTS", "").split()
        system.run("/source/tools/install-deps", NEEDS.get(" ".join(parts), "--test"), network=True)
        run_tests(system, results, "tools/test", *WITH_SYSCTL, *variables, "/source/tools/test", *parts)
        results.equal(f"{release}: no service was enabled", boot_links(system) - enabled, set())
        if release == "no-backports":
            source_of_libraft(system, results, mirror, "/My Downloads")
            results.equal("a path with a space gives the same packages", package(system, results, variables, "/My Downloads"),
                          package(system, results, variables, "/source"))


def main():
    require_history()
    results = lib.Results("fresh")
    missing = debian.unavailable("debootstrap")
    if missing:
        results.skip(missing)
        return results.close()
    for release in os.environ.get("RELEASES", " ".join([*RELEASES, *PLAYED, "unfit"])).split():
        try:
            with apt_mirror.running() as mirror:
                if release == "unfit":
                    unfit_systems(results, mirror)
                else:
                    story(results, mirror, release)
        except (lib.ClusterFailure, subprocess.SubprocessError, OSError) as error:
            results.check(f"{release}: no exception", False, repr(error))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
