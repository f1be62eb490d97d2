"""The packages, built on Debian 12, in fresh systems of each Debian release with a real systemd: installed, run, upgraded over the data
and settings of the earlier releases, removed, purged. The .rpm files and the tarball are installed in Debian 12.

TESSERA_PACKAGES=FOLDER takes the packages from there, and TESSERA_OLD_PACKAGES=FOLDER those of the previous release. RELEASES="trixie" runs
them only there."""
import glob
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time

import lib
from lib import debian, releases, stored
from lib.packaged import CONF, DATA, RELEASES, Service, another, conversion, next_version

LONG_ONLY = True
SLOW = True
BUILT_ON = "bookworm"
DOUBT = "[x_] is found anywhere in a name"


def digests(folder):
    found = {}
    for path in sorted(glob.glob(f"{folder}/tessera-*")):
        with open(path, "rb") as f:
            found[os.path.basename(path)] = hashlib.sha256(f.read()).hexdigest()
    return found


# ---- building ----------------------------------------------------------------------------------------

def build_in(system, commit, name):
    """Builds the packages of @commit in folder /@name of a system, from a clone of their own."""
    source = f"/source-{name}"
    subprocess.run(["git", "-c", "protocol.file.allow=always", "clone", "-q", lib.ROOT, system.path(source)], check=True)
    subprocess.run(["git", "-C", system.path(source), "checkout", "-q", commit], check=True)
    system.run("env", "CCACHE_DISABLE=1", f"{source}/tools/package", f"/{name}", network=True)
    return system.path(f"/{name}")


def build(results, folder):
    with debian.System(BUILT_ON) as system:
        system.install("lintian", "ca-certificates")
        head = subprocess.check_output(["git", "-C", lib.ROOT, "rev-parse", "HEAD"], text=True).strip()  # somebody may commit meanwhile
        first, second = (digests(build_in(system, head, again)) for again in ("first", "second"))
        results.check("two builds give the same bytes", len(first) == 11 and first == second, "" if first == second else f"{first}, {second}")
        said = system.run("sh", "-c", "lintian --allow-root --fail-on error,warning /first/*.deb", check=False)
        results.check("lintian finds nothing", said.returncode == 0, said.stdout if said.returncode else "")
        files = [line for line in system.run("sh", "-c", "dpkg --contents /first/tessera-doc_*.deb").stdout.splitlines() if line.startswith("-")]
        results.equal("tessera-doc has the site with its search", [name for name in ("index.html", "search/index.js", "search/lunr.js")
                                                                   if not any(line.endswith(f"/html/{name}") for line in files)], [])
        return shutil.copytree(system.path("/first"), folder)


def build_previous_release(folder):
    with debian.System(BUILT_ON) as system:
        return shutil.copytree(build_in(system, releases.RELEASES[releases.PREVIOUS], "old"), folder)


# ---- running -----------------------------------------------------------------------------------------


def journal(system, field):
    """The first event in the journal that has a field."""
    lines = system.run("journalctl", "-u", "tesserad", "-o", "json", "--no-pager").stdout.splitlines()
    events = [json.loads(line) for line in lines if line.startswith("{")]
    return next((e for e in events if field in e and e.get("TESSERA_MODULE") == "event"), {})


def optional_units(service):
    """The units that an operator must ask for are installed, with their user, and off."""
    def states(unit):
        return [service.system.run("systemctl", "show", "-P", what, unit).stdout.strip() for what in ("UnitFileState", "ActiveState")]
    for unit in ("tessera-ceph.service", "tessera-mirror.timer"):
        service.results.equal(f"{unit} is off", states(unit), ["disabled", "inactive"])
    service.results.equal("tessera-ceph is a user", service.system.run("id", "-nG", "tessera-ceph", check=False).stdout, "tessera-ceph\n")


def new_host(service):
    """What systemd does for a host, from its first start on."""
    system, check = service.system, service.check
    service.becomes("installed, it runs", "ActiveState", "active")
    service.settings("import_convert = raw\n")
    system.run("systemctl", "restart", "tesserad")
    said = system.run("tessera", "cluster", "init", check=False)
    check("root makes a cluster", said.returncode == 0 and service.writable(), said.stdout)
    check("the local socket is for group tessera", system.run("stat", "-c", "%G %a", f"{DATA}/admin.sock").stdout == "tessera 660\n")
    optional_units(service)
    conversion(service)
    fields = journal(system, "TESSERA_IMAGE")
    check("the journal has requests, images and this host as fields", fields.get("TESSERA_REQUEST", "").startswith("req-") and
          len(fields.get("TESSERA_IMAGE", "")) == 36 and fields.get("TESSERA_HOST") and fields.get("PRIORITY") == "6" and
          "request=req-" in fields.get("MESSAGE", ""), str(fields))
    service.settings("log_file = /var/log/tessera/tesserad.log\n")
    system.run("systemctl", "restart", "tesserad")
    check("with a log file, it starts, too", service.writable())

    before = service.property("MainPID")
    system.run("kill", "-9", before)
    service.becomes("killed, it starts again", "NRestarts", "1")
    check("and serves", service.writable())
    system.run("kill", "-STOP", service.property("MainPID"))
    service.becomes("hanging, it is started again", "NRestarts", "2", seconds=120)
    check("and serves again", service.writable())

    system.run("logrotate", "-f", "/etc/logrotate.d/tesserad")
    system.run("systemctl", "reload", "tesserad")
    time.sleep(1)
    log = system.run("cat", "/var/log/tessera/tesserad.log").stdout
    check("the log file is rotated, and goes on", "settings reloaded" in log and os.path.exists(system.path("/var/log/tessera/tesserad.log.1")), log[-500:])

    service.settings("replicas = many\n")
    said = system.run("systemctl", "reload", "tesserad", check=False)
    check("a reload with wrong settings fails", said.returncode != 0 and service.property("ActiveState") == "active", said.stdout)
    system.run("systemctl", "restart", "tesserad", check=False)
    time.sleep(5)  # longer than RestartSec
    check("a start with wrong settings is not tried again", (service.property("ActiveState"), service.property("ExecMainStatus")) == ("failed", "78"),
          service.log)
    stored.rewrite(system.path(CONF), "replicas = many\n", "")
    identity = system.path(f"{DATA}/host.json")
    os.rename(identity, identity + ".kept")
    with open(identity, "w", encoding="utf-8") as f:
        f.write("{")
    system.run("systemctl", "restart", "tesserad", check=False)
    time.sleep(5)
    check("nor is one with damaged files", (service.property("ActiveState"), service.property("ExecMainStatus")) == ("failed", "65"), service.log)
    os.rename(identity + ".kept", identity)
    system.run("systemctl", "restart", "tesserad")
    check("corrected, it starts", service.writable())


def copied(service):
    """A copy of another host's data: the service that runs on it ends, and is not started again."""
    system, check = service.system, service.check
    another(system, "second", 9392)
    another(system, "copy", 9492)
    system.run("systemctl", "start", "second")
    token = system.run("tessera", "cluster", "token", "create").stdout.strip()
    system.run("tessera", "--socket", "/var/lib/second/admin.sock", "cluster", "join", token)
    system.run("sh", "-c", "kill -STOP $0 && cp -a /var/lib/second /var/lib/copy; kill -CONT $0",
               system.run("systemctl", "show", "-P", "MainPID", "second").stdout.strip())
    system.run("systemctl", "start", "copy", check=False)

    def state(name):
        return [system.run("systemctl", "show", "-P", what, name).stdout.strip() for what in ("ActiveState", "ExecMainStatus", "NRestarts")]
    ended = lib.wait_until(lambda: state("copy")[0] == "failed", 60, 0.3)
    time.sleep(5)  # longer than RestartSec
    check("nor is one with a copy of another host's data", ended and state("copy") == ["failed", "77", "0"] and state("second")[0] == "active" and service.writable(),
          lambda: f"{state('copy')} {system.run('journalctl', '--no-pager', '-n', '30', '-u', 'copy').stdout}")
    system.run("tessera", "host", "remove", "second", "--force", "--yes")
    system.run("systemctl", "stop", "second")
    system.run("sh", "-c", "rm -r /var/lib/second /var/lib/copy /etc/tessera/second.conf /etc/tessera/copy.conf /etc/systemd/system/second.service "
               "/etc/systemd/system/copy.service /var/log/second /var/log/copy && systemctl daemon-reload")
    check("without the second host, the first one goes on", service.writable(), service.log)


def elsewhere(service):
    """With its data in another place, as the manual says, the command finds the service."""
    system = service.system
    system.run("sh", "-c", f"mkdir /srv/images && chown tessera /srv/images && cp {CONF} /kept && echo 'data_dir = /srv/images' >>{CONF}")
    system.run("systemctl", "restart", "tesserad")
    said = system.run("tessera", "status", check=False).stdout
    service.check("with a data_dir elsewhere, the command finds the service", "data_dir /srv/images" in said and "not part of a cluster yet" in said, said)
    system.run("sh", "-c", f"cat /kept >{CONF} && rm -r /kept /srv/images")
    system.run("systemctl", "restart", "tesserad")
    service.check("and again in the usual place", service.writable() and system.run("tessera", "status", check=False).returncode == 0, service.log)


def upgrade(service, newer):
    """To the next version and back, with settings that were changed."""
    system, check = service.system, service.check
    images = service.api("GET", "/v2/images")[1]["images"]
    version = "dpkg-query -W -f ${Version} tessera-server"
    old = system.run(*version.split()).stdout
    for what, packages in (("upgrade", newer), ("downgrade", system.packages)):
        # No network in there: what the packages need is installed already.
        system.run(*debian.APT, "--allow-downgrades", "install", *system.copy(*packages))
        check(f"{what}: another version runs", service.writable() and (system.run(*version.split()).stdout == old) == (what == "downgrade"))
        check("with its images and settings", service.api("GET", "/v2/images")[1]["images"] == images and "import_convert = raw" in system.run(
            "cat", CONF).stdout, service.log)


def upgrade_in_trouble(service, newer):
    """With settings that are wrong, and interrupted between its two steps."""
    system, check = service.system, service.check
    before = service.property("MainPID")
    service.settings("replicas = many\n")
    said = system.run(*debian.APT, "install", *system.copy(*newer))
    check("an upgrade with wrong settings says so, and the service goes on", "is not a whole number" in said.stdout and "the earlier version goes on" in
          said.stdout and service.property("MainPID") == before and service.writable(), said.stdout[-1500:])
    stored.rewrite(system.path(CONF), "replicas = many\n", "")
    system.run("systemctl", "restart", "tesserad")
    check("until they are corrected", service.writable())
    system.run("dpkg", "--unpack", *system.copy(*system.packages))
    check("between the steps of an upgrade the service goes on", service.writable(), service.log)
    before = service.property("MainPID")
    system.run("dpkg", "--configure", "-a")
    check("and the next one ends it", service.writable() and service.property("MainPID") != before, service.log)


def leave(service):
    """Removed, the data stays; purged with a yes, nothing does."""
    system, check = service.system, service.check
    system.run(*debian.APT, "remove", "tessera-server")
    check("removed, images and settings stay", all(os.path.exists(system.path(p)) for p in (DATA + "/host.json", CONF)))
    check("and nothing runs", not system.run("pgrep", "tesserad", check=False).stdout)
    system.run("sh", "-c", f"mount -t tmpfs tmpfs {DATA}/blobs && touch {DATA}/blobs/image")  # a disk of its own
    system.run("sh", "-c", "echo 'tessera-server tessera-server/purge-images boolean true' | debconf-set-selections")
    system.run(*debian.APT, "purge", "tessera-server", "tessera-client")
    check("purged, a disk is empty and stays", system.run("find", DATA).stdout.split() == [DATA, DATA + "/blobs"])
    system.run("sh", "-c", f"umount {DATA}/blobs && rm -r {DATA}")
    left = system.run("find", "/", "-xdev", "-name", "*tessera*", "-not", "-path", "/packages/*", "-not", "-path", "/proc/*").stdout
    check("purged, nothing stays", not left, left)


def first_release(service, packages):
    """A host of the first release that ran as root, with the settings file that it had, gets the packages."""
    system, check = service.system, service.check
    archive = os.path.join(stored.FOLDER, "b0d2e58.tar.xz")
    with tempfile.TemporaryDirectory() as folder, tarfile.open(archive) as f:
        f.extractall(folder, [m for m in f.getmembers() if m.name.startswith("stopped/")], **({"filter": "tar"} if hasattr(tarfile, "tar_filter") else {}))
        host = os.path.join(folder, "stopped", "host1")
        os.makedirs(os.path.dirname(system.path(CONF)))
        shutil.copytree(os.path.join(host, "data"), system.path(DATA), symlinks=True)
        with open(os.path.join(host, "tesserad.conf"), encoding="utf-8") as f, open(system.path(CONF), "w", encoding="utf-8") as out:
            out.writelines(line for line in f if not line.startswith(("data_dir", "admin_socket", "log_file")))
        with open(os.path.join(folder, "stopped", "answers.json"), encoding="utf-8") as f:
            expected = json.load(f)["accounts"]["admin"]
    with open(system.path(CONF), encoding="utf-8") as f:
        settings = f.read()
    system.install(*packages)
    system.boot()
    check("a host of the first release runs", service.writable(), service.log)
    with open(system.path(CONF), encoding="utf-8") as f:
        check("with its settings", f.read() == settings)
    names = {i["name"] for path, answer in expected.items() if path.startswith("/v2/images?") for i in answer["images"]}
    now = {i["name"] for more in ("os_hidden=true", "os_hidden=false", "visibility=community")
           for i in service.api("GET", f"/v2/images?limit=1000&{more}")[1]["images"]}
    check(f"and with all {len(names)} images", names and names <= now, str(names - now))


def cluster_with_image(service):
    """Changes a setting, forms a cluster and uploads an image. Returns a function that tells whether all that is still there."""
    system = service.system
    service.settings("import_threads = 7\n")
    system.run("tessera", "cluster", "init")
    service.writable()
    system.run("sh", "-c", "seq 1000000 >/disk && tessera image upload /disk --name kept --disk-format raw")
    return lambda: service.writable() and system.run(
        "sh", "-c", f"tessera image download kept | cmp - /disk && grep -x 'import_threads = 7' {CONF}", check=False).returncode == 0


def add_doubtful_expression(service):
    """The settings stay valid, but --check-config warns of them."""
    with open(service.system.path("/etc/tessera/protections.conf"), "w", encoding="utf-8") as f:
        f.writelines(f"[{expression}]\ncreate = @\nread = @\nupdate = @\ndelete = @\n" for expression in ("x_", ".*"))
    service.settings("property_protection_file = /etc/tessera/protections.conf\n")


def previous_release(service, old, packages):
    """A running installation of the previous release gets the packages."""
    system, check = service.system, service.check
    system.install(*glob.glob(f"{old}/tessera-[cds]*.deb"))
    system.boot()
    intact = cluster_with_image(service)

    def running():
        return system.run(f"/proc/{service.property('MainPID')}/exe", "--version").stdout
    check("the previous release runs from its packages", intact() and f" {releases.PREVIOUS}" in running(), running)
    add_doubtful_expression(service)
    said = system.run(*debian.APT, "install", *system.copy(*packages)).stdout
    check("the upgrade shows the warnings about the settings", DOUBT in said, said[-1500:])
    check("the upgrade restarts it as this version", os.path.basename(packages[0]).split("_")[1] in running(), running)
    check("it has its image and settings, and starts at boot", intact() and service.property("UnitFileState") == "enabled", service.log)


def rpms(service, folder):
    """rpm does not know Debian's libraries, so this tries files and scripts, but not dependencies."""
    system, check = service.system, service.check
    system.boot()
    install = ["rpm", "--force-debian", "--nodeps", "-U", *system.copy(*glob.glob(f"{folder}/tessera-[cds]*.rpm"))]
    system.run(*install)
    check("rpm starts and enables the service", (service.property("ActiveState"), service.property("UnitFileState")) == ("active", "enabled"), service.log)
    optional_units(service)
    intact = cluster_with_image(service)
    before = service.property("MainPID")
    service.settings("replicas = many\n")
    said = system.run(*install, "--replacepkgs").stdout
    check("wrong settings keep the running version", "the earlier version goes on" in said and service.property("MainPID") == before, said)
    stored.rewrite(system.path(CONF), "replicas = many\n", "")
    add_doubtful_expression(service)
    said = system.run(*install, "--replacepkgs").stdout
    check("rpm shows the warnings about the settings", DOUBT in said, said)
    check("otherwise rpm restarts it with its image and settings", intact() and service.property("MainPID") != before, service.log)
    system.run("rpm", "--force-debian", "-e", "tessera-server")
    check("removal stops it, and keeps images and settings", not system.run("pgrep", "tesserad", check=False).stdout and
          all(os.path.exists(system.path(p)) for p in (DATA + "/host.json", CONF + ".rpmsave")))


def tarball(service, folder):
    """The manual's commands, as they are written."""
    system = service.system
    with open(os.path.join(lib.ROOT, "docs", "install.md"), encoding="utf-8") as f:
        recipe = next(block for block in f.read().split("\n\n") if block.startswith("    tar "))
    system.copy(*glob.glob(f"{folder}/*.tar.gz"))
    system.boot()
    system.run("sh", "-ec", "cd /packages\n" + recipe)
    intact, before = cluster_with_image(service), service.property("MainPID")
    system.run("sh", "-ec", "cd /packages\n" + recipe)
    service.check("the tarball installs, and upgrades with image and settings", intact() and service.property("MainPID") != before, service.log)


def other_ways(results, folder, old):
    with debian.System(BUILT_ON) as base:
        base.install("systemd-sysv", "dbus", "curl", "procps", "rpm", "libarchive13", "ca-certificates")
        for story, *arguments in ((previous_release, old, glob.glob(f"{folder}/tessera-[cds]*.deb")), (rpms, folder), (tarball, folder)):
            with debian.System(BUILT_ON, base) as system:
                story(Service(system, results), *arguments)


def release_works(results, release, folder):
    packages = glob.glob(f"{folder}/tessera-[cs]*.deb")
    with tempfile.TemporaryDirectory() as higher:
        next_version(folder, higher)
        with debian.System(release) as base:
            base.install("systemd-sysv", "dbus", "curl", "qemu-utils", "logrotate", "procps")
            with debian.System(release, base) as system:
                system.packages = packages
                with open(system.path("/etc/hosts"), "w", encoding="utf-8") as f:  # as Debian's installer writes it
                    f.write(f"127.0.0.1 localhost\n127.0.1.1 {os.uname().nodename}\n")
                system.install(*packages)
                system.boot()
                service = Service(system, results)
                new_host(service)
                copied(service)
                elsewhere(service)
                upgrade(service, glob.glob(f"{higher}/*.deb"))
                upgrade_in_trouble(service, glob.glob(f"{higher}/*.deb"))
                leave(service)
            with debian.System(release, base) as system:
                first_release(Service(system, results), packages)


def main():
    releases.require_history()
    results = lib.Results("packages")
    missing = debian.unavailable("debootstrap")
    if missing:
        results.skip(missing)
        return results.close()
    with tempfile.TemporaryDirectory() as work:
        try:
            folder = os.environ.get("TESSERA_PACKAGES") or build(results, f"{work}/new")
            for release in os.environ.get("RELEASES", " ".join(RELEASES)).split():
                results.note(f"{release}: running them")
                release_works(results, release, folder)
            other_ways(results, folder, os.environ.get("TESSERA_OLD_PACKAGES") or build_previous_release(f"{work}/old"))
        except (lib.ClusterFailure, subprocess.SubprocessError, OSError, KeyError) as error:
            results.check("no exception", False, repr(error))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
