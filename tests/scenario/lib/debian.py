"""Fresh Debian systems in folders: packages are installed in them, and booted with systemd in a network of their own.

A system is made with debootstrap from the mirror that apt uses here, once a release (kept in build/roots). Each test system is a
layer of its own above it. Needs root; `unavailable()` says why it cannot be had."""
import contextlib
import fcntl
import functools
import glob
import os
import shutil
import subprocess
import tempfile
import time

import lib
from lib import netlab, privileges

KEPT = os.path.join(lib.ROOT, "build", "roots")
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/", "LC_ALL": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}
APT = ["apt-get", "-q", "-y", "-o", "Dpkg::Options::=--force-confdef", "-o", "Dpkg::Options::=--force-confold", "--no-install-recommends"]
BOOT_SECONDS = 120
CGROUPS = ("/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified")  # those that are there


def unavailable(*more):
    missing = [p for p in ("systemd-nspawn", "nsenter", "unshare", *more) if not shutil.which(p)]
    if missing:
        return f"{', '.join(missing)}: not installed"
    return privileges.missing("users", "overlay", "namespaces")


def own_release():
    with open("/etc/os-release", encoding="utf-8") as f:
        return dict(line.rstrip().split("=", 1) for line in f if "=" in line)["VERSION_CODENAME"]


def mirror():
    """Where apt gets this machine's own release from."""
    codename = own_release()
    lines = subprocess.run(["apt-get", "indextargets", "--format", "$(CODENAME) $(REPO_URI)"], stdout=subprocess.PIPE, text=True,
                           check=True).stdout.splitlines()
    return next(line.split()[1] for line in lines if line.split()[0] == codename)


def pristine(release):
    """The folder of a system that nobody changes. Of several tests that need it at once, one makes it."""
    folder = os.path.join(KEPT, release)
    os.makedirs(KEPT, exist_ok=True)
    with open(folder + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(folder):
            unfinished = tempfile.mkdtemp(dir=KEPT)
            subprocess.run(["debootstrap", "--variant=minbase", release, unfinished, mirror()], stdout=subprocess.DEVNULL, check=True)
            os.chmod(unfinished, 0o755)
            os.rename(unfinished, folder)
    return folder


class Failure(lib.ClusterFailure):
    pass


@functools.cache
def own_mounts():
    """What this process mounts ends with it, and nobody else sees it."""
    privileges.require("mounts")
    if netlab.LIBC.unshare(0x20000) != 0:  # CLONE_NEWNS
        raise Failure("no mounts of our own")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


@functools.cache
def packages_as_they_are():
    """No package of this machine changes while this process runs: apt-get waits, and this function waits for one that runs. A system
    that began as this machine in the middle of an installation would be a broken one."""
    lock = open("/var/lib/dpkg/lock-frontend", "rb")  # pylint: disable=consider-using-with
    fcntl.lockf(lock, fcntl.LOCK_SH)
    return lock


class System:
    """A fresh system, or (@base) one that begins as another one is now; that one must not change any more. Without @release it
    begins as this machine, which takes no time, without its services. Use it as a context."""

    def __init__(self, release, base=None):
        self.release, self.base, self.folder, self.machine, self.init = release, base, None, None, None
        self.holder, self.layers = None, []

    def __enter__(self):
        own_mounts()
        # A socket's path stops at 107 bytes, so this one is short.
        self.holder = tempfile.mkdtemp(prefix="root-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        upper, work, self.folder = (os.path.join(self.holder, name) for name in ("upper", "work", "r"))
        below = self.base.layers if self.base else [pristine(self.release) if self.release else "/"]
        if below[-1] == "/":  # what is above it must not be part of it
            packages_as_they_are()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", self.holder], check=True)
        for folder in (upper, work, self.folder):
            os.mkdir(folder, 0o755)
        subprocess.run(["mount", "-t", "overlay", "-o", f"lowerdir={':'.join(below)},upperdir={upper},workdir={work},volatile", "overlay", self.folder], check=True)
        self.layers = [upper, *below]
        if below == ["/"]:
            for wants in glob.glob(self.path("/etc/systemd/system/*.wants")):
                shutil.rmtree(wants)
            # Without lists, hooks and an index of man pages, apt-get takes a second instead of ten. Tests expect an empty /srv.
            for folder in ("/srv", "/var/lib/apt/lists", "/etc/apt/sources.list.d", "/etc/apt/apt.conf.d"):
                shutil.rmtree(self.path(folder), ignore_errors=True)
                os.makedirs(self.path(folder))
            for file in ("/usr/sbin/policy-rc.d", "/etc/apt/sources.list", "/var/lib/man-db/auto-update"):
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(self.path(file))
            with open(self.path("/etc/machine-id"), "w", encoding="utf-8"):
                pass  # without this file, systemd would take it for a first boot, and enable all services
        shutil.copy("/etc/resolv.conf", self.path("/etc/resolv.conf"))
        if not os.path.exists(self.path("/etc/hosts")):  # Debian's installer and container engines write one, but debootstrap does not
            with open(self.path("/etc/hosts"), "w", encoding="utf-8") as f:
                f.write("127.0.0.1 localhost\n::1 localhost\n")
        return self

    def __exit__(self, *_):
        self.shut_down()
        for folder in (self.folder, self.holder):
            subprocess.run(["umount", "-q", "-l", folder], stderr=subprocess.DEVNULL, check=False)
        assert not os.path.ismount(self.folder), "folders of this machine may be mounted in it"
        shutil.rmtree(self.holder, ignore_errors=True)

    def path(self, inside):
        return self.folder + inside

    def command(self, *words, network=False, user=None):
        """What runs @words in this system, in its network when it is booted, else in none or (@network) in this machine's."""
        words = [*(["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups", "--"] if user else []), *words]
        clean = ["env", "-i", *(f"{k}={v}" for k, v in ENVIRONMENT.items()), *words]
        if self.init:
            return ["nsenter", "-t", str(self.init), "-a", "-r", "-w", *clean]  # its root may differ from its namespace's
        # The kernel refuses user namespaces in a chroot, unless its folder is mounted over the root.
        return ["unshare", "--mount", f"--wd={self.folder}", "sh", "-c", 'mount --no-canonicalize --move . / && exec "$@"', "sh",
                "unshare", *([] if network else ["--net"]), "--mount", "--pid", "--fork", "--kill-child", "--root=.", "--mount-proc",
                "sh", "-c", "mount -o bind,ro /proc/sys /proc/sys && exec \"$@\"", "sh", *clean]  # packages may not set this machine's kernel

    def run(self, *words, check=True, **options):
        """The finished process; its stdout has all that it printed. Only tests/scenario/run limits its time: an installation takes an hour
        and more on a busy machine."""
        done = subprocess.run(self.command(*words, **options), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors="replace", check=False)
        if check and done.returncode != 0:
            raise Failure(f"{' '.join(words)}: exit code {done.returncode}: {done.stdout[-3000:]}")
        return done

    def apt(self, *words):
        return self.run(*APT, *words, network=True)

    def copy(self, *files):
        """Puts files of this machine into the system, and returns their names there."""
        os.makedirs(self.path("/packages"), exist_ok=True)
        return ["/packages/" + os.path.basename(shutil.copy(file, self.path("/packages"))) for file in files]

    def install(self, *packages):
        """Packages by name, or files of this machine."""
        names = [self.copy(package)[0] if package.endswith(".deb") else package for package in packages]
        if not os.listdir(self.path("/var/lib/apt/lists")):
            self.apt("update")
        return self.apt("install", *names)

    # ---- with systemd --------------------------------------------------------------------------------

    def boot(self, *options):
        """Starts systemd as process 1, in a network of its own that has loopback, or what the options say."""
        with open(self.path("/console.log"), "wb") as log:
            self.machine = subprocess.Popen(  # pylint: disable=consider-using-with
                ["systemd-nspawn", "-q", "-D", self.folder, "--machine=t" + self.holder[-8:].replace("_", "-") + "x", "--boot", "--register=no", "--keep-unit", "--kill-signal=SIGRTMIN+3",
                 "--console=pipe", *(options or ["--private-network"])], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=self.enter_cgroup)
        end = time.monotonic() + BOOT_SECONDS
        while time.monotonic() < end and self.machine.poll() is None:
            self.init = child_of(self.machine.pid)  # the second one: the first only prepares
            if self.init and self.run("systemctl", "is-system-running", check=False).stdout.strip() in ("running", "degraded"):
                return
            time.sleep(0.2)
        with open(self.path("/console.log"), encoding="utf-8", errors="replace") as f:
            raise Failure(f"the system does not boot: {f.read()[-2000:]}")

    def cgroups(self):
        return [os.path.join(top, "tessera-" + os.path.basename(self.holder)) for top in CGROUPS if os.path.exists(top + "/cgroup.procs")]

    def enter_cgroup(self):
        """Each systemd wants processes of its own to manage."""
        netlab.end_with_parent()
        for folder in self.cgroups():
            os.makedirs(folder, exist_ok=True)
            with open(folder + "/cgroup.procs", "w", encoding="utf-8") as f:
                f.write(str(os.getpid()))

    def shut_down(self):
        if self.machine:
            self.machine.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.machine.wait(60)
            self.machine.kill()
            self.machine.wait()
            for folder, _, _ in (found for top in self.cgroups() for found in os.walk(top, topdown=False)):
                with contextlib.suppress(OSError):
                    os.rmdir(folder)
        self.machine = self.init = None


def child_of(pid):
    with contextlib.suppress(OSError, LookupError):
        with open(f"/proc/{pid}/task/{pid}/children", encoding="utf-8") as f:
            return int(f.read().split()[0])
    return None
