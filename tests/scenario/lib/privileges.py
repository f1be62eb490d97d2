"""What this machine lets a test do. The user ID does not tell, because root in a container may not mount, for example.
So each privilege is tried, in a temporary folder and in namespaces that end with the attempt."""
import functools
import subprocess
import tempfile

import lib

# name: (what it allows, the options of unshare, a script that tries it)
PROBES = {
    "users": ("act as other users", "", "touch f; chown 65534:65534 f; setpriv --reuid=65534 --regid=65534 --clear-groups true"),
    "devices": ("make device files", "", "mknod null c 1 3; echo >null"),
    "mounts": ("mount file systems", "--mount", "mkdir m; mount -t tmpfs none m; mount --bind m m"),
    "user_mounts": ("mount in a user namespace", "--map-root-user --mount", "mkdir m; mount -t tmpfs none m"),
    "loop": ("use loop devices", "--mount", "mkdir m; truncate -s 8M disk; mkfs.ext4 -q disk; mount -o loop disk m"),
    "xfs": ("mount XFS", "--mount", "mkdir m; truncate -s 300M disk; mkfs.xfs -q disk; mount -o loop disk m"),
    "fuse": ("use FUSE with python3-fusepy", "", ": <>/dev/fuse; /usr/bin/python3 -c 'import fusepy'"),
    "overlay": ("mount overlays", "--mount",
                "mkdir m; mount -t tmpfs none m; cd m; mkdir a b c d; mount -t overlay -o lowerdir=a,upperdir=b,workdir=c none d"),
    "landlock": ("use Landlock", "", "/usr/bin/python3 -c 'import ctypes; assert ctypes.CDLL(None).syscall(444, None, 0, 1) > 0'"),
    "namespaces": ("make namespaces", "--net --pid --fork --mount-proc", "ip link set lo up"),
    "sysctl": ("change the settings of a network namespace", "--net", "echo 1 >/proc/sys/net/ipv4/conf/lo/arp_ignore"),
    "networks": ("build networks", "--net",
                 "ip link set lo up; ip link add name bridge0 type bridge; ip link add name one type veth peer name two; "
                 "iptables -w -A INPUT -m statistic --mode random --probability 0.5 -j DROP"),
}


@functools.cache
def probe(name):
    what, options, script = PROBES[name]
    with tempfile.TemporaryDirectory(prefix="tessera-probe-") as folder:
        done = subprocess.run(["unshare", *options.split(), "sh", "-ec", script], cwd=folder, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
    if done.returncode == 0:
        return None
    return f"tests cannot {what} here ({' '.join(done.stderr.split())[-120:]})"


def missing(*names):
    """Why one of these privileges is missing, or None."""
    return next(filter(None, map(probe, names)), None)


def allow(results, what, *names):
    """Whether the part @what of a test can run. Otherwise it counts as skipped."""
    why = missing(*names)
    if why:
        results.skip(f"{what}: {why}")
    return not why


def require(*names):
    """Ends the test, or its current story, as skipped unless it has these privileges."""
    if why := missing(*names):
        lib.skip_rest(why)
