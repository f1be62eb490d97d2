"""deploy/Containerfile and deploy/compose.yaml: the image is built by podman, and three containers of it form a cluster that
goes on with its data in new containers.

No registry of images is asked: a fresh system made by debootstrap stands for the base image. TESSERA_PACKAGES=FOLDER takes the
packages for this machine's release from there, in place of building them in a container."""
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time

import lib
from lib import debian, netlab

LONG_ONLY = True
SLOW = True
COMPOSE = ["podman-compose", "-f", "deploy/compose.yaml"]
STORAGE = """[storage]
driver = "vfs"
graphroot = "{0}/store"
runroot = "{0}/run"
"""
# What podman does elsewhere with systemd, cgroups and a firewall of its own.
ENGINE = """[network]
network_backend = "netavark"
network_config_dir = "{0}/networks"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "{0}/tmp"
[containers]
cgroups = "disabled"
log_driver = "k8s-file"
default_ulimits = ["nofile=10000:10000", "nproc=10000:10000"]
"""


def run(*words, timeout=None):
    """(exit code, all that was printed)"""
    done = subprocess.run(words, cwd=lib.ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", timeout=timeout, check=False)
    return done.returncode, done.stdout


def tessera(host, *words):
    return run("podman", "exec", f"tessera-{host}", "tessera", *words, timeout=120)


def build(results, folder):
    base = subprocess.run(f"tar -C {debian.pristine(debian.own_release())} -c . | podman import -q - localhost/debian:base", shell=True,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
    if base.returncode != 0:
        raise lib.ClusterFailure("podman does not import a base image")
    options = ["--isolation", "chroot", "--network", "host", "--format", "docker", "--build-arg", "DEBIAN=localhost/debian:base"]
    given = os.environ.get("TESSERA_PACKAGES")
    if given:
        shutil.copytree(given, os.path.join(folder, "context", "packages"))
        options += ["--build-context", f"packages={folder}/context"]
    code, said = run("podman", "build", *options, "-f", "deploy/Containerfile", "-t", "tessera", ".")
    return results.check("the image is built", code == 0, said[-3000:] if code else "")


def own_world():
    """Networks and mounts that are ours. crun runs with one version of cgroups only."""
    netlab.unshare_network()
    netlab.LIBC.unshare(0x20000)  # CLONE_NEWNS
    run("mount", "--make-rprivate", "/")
    run("umount", "/sys/fs/cgroup/unified")
    run("ip", "link", "set", "lo", "up")


def healthy(host):
    return lib.wait_until(lambda: tessera(host, "status", "--check")[0] == 0, 60, 0.5)


def cluster(results):
    code, said = run(*COMPOSE, "up", "-d")
    results.check("three containers start", code == 0, said[-3000:] if code else "")
    lib.wait_for(lambda: tessera("host1", "status", "--check")[0] != 3, 30, 0.5)
    results.equal("a host that waits for a cluster is healthy", run("podman", "healthcheck", "run", "tessera-host1")[0], 0)
    code, said = tessera("host1", "cluster", "init")
    results.check("the first makes a cluster", code == 0, said if code else "")
    for host in ("host2", "host3"):
        code, said = tessera(host, "cluster", "join", tessera("host1", "cluster", "token", "create")[1].strip())
        results.check(f"{host} joins it", code == 0, said if code else "")
    results.check("all is well", healthy("host2"), "" if healthy("host2") else tessera("host2", "status")[1])
    run("podman", "exec", "tessera-host1", "sh", "-c", "head -c 3000000 /dev/urandom >/tmp/image")
    code, said = tessera("host1", "image", "upload", "/tmp/image", "--name", "kept")
    results.check("it takes an image", code == 0, said if code else "")
    time.sleep(1)

    run(*COMPOSE, "down")
    run(*COMPOSE, "up", "-d")
    results.check("new containers go on with the data", healthy("host3") and "kept" in tessera("host3", "image", "list")[1], tessera("host3", "status")[1])
    run("podman", "kill", "tessera-host1")
    results.equal("a host that has lost others is healthy", run("podman", "healthcheck", "run", "tessera-host2")[0], 0)


def main():
    results = lib.Results("containers")
    missing = debian.unavailable("debootstrap") or next((f"{p}: not installed" for p in ("podman", "podman-compose", "crun") if not shutil.which(p)), None)
    if missing:
        results.skip(missing)
        return results.close()
    with tempfile.TemporaryDirectory(dir=os.environ.get("TESSERA_SCENARIO_DIR")) as folder:
        for variable, name, text in (("CONTAINERS_STORAGE_CONF", "storage.conf", STORAGE), ("CONTAINERS_CONF", "containers.conf", ENGINE)):
            os.environ[variable] = os.path.join(folder, name)
            with open(os.environ[variable], "w", encoding="utf-8") as f:
                f.write(text.format(folder))
        try:
            if build(results, folder):
                own_world()
                cluster(results)
        except (lib.ClusterFailure, OSError, subprocess.SubprocessError) as error:
            results.check("no exception", False, repr(error))
        finally:
            with contextlib.suppress(subprocess.SubprocessError):
                run(*COMPOSE, "down", "-v", timeout=120)
                run("podman", "rm", "-af", "-t", "0", timeout=120)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
