"""The settings that meet the sandbox of the packaged unit, under a real systemd. TESSERA_PACKAGES=FOLDER takes the packages from there."""
import glob
import pathlib
import sys
import tempfile

import lib
from lib import ansible_role, debian, packaged

LONG_ONLY = True


def restart(service, reload=True, **settings):
    """Whether the service starts with just these settings."""
    pathlib.Path(service.system.path(packaged.CONF)).write_text(
        "advertise_address = 127.0.0.1\n" + "".join(f"{name} = {value}\n" for name, value in settings.items()), encoding="utf-8")
    if reload:
        service.system.run("systemctl", "daemon-reload")
    return service.system.run("systemctl", "restart", "tesserad", check=False).returncode == 0


def group(service):
    system, equal = service.system, service.results.equal

    def admitted():
        return [user for user in ("ann", "bob", "eve") if system.run("tessera", "status", user=user, check=False).returncode == 0]
    system.run("sh", "-ec", "groupadd operators; useradd -U -G operators ann; useradd -U -G tessera bob; useradd -U eve")
    restart(service, reload=False, group="operators")
    equal("only the members of `group` may use the command", admitted(), ["ann"])
    system.run("systemctl", "reload", "tesserad")
    equal("also after a reload", admitted(), ["ann"])
    files = system.run("find", packaged.DATA, "!", "-type", "s").stdout.split()
    equal("they can read nothing in data_dir", system.run("sh", "-c", 'for f; do [ ! -r "$f" ] || echo "$f"; done', "sh", *files, user="ann").stdout, "")
    restart(service, reload=False, group="eve")
    equal("another group takes its place", admitted(), ["eve"])
    restart(service, reload=False, group="operators", admin_socket="/run/tessera/admin.sock")
    equal("the socket may be in /run/tessera", admitted(), ["ann"])
    system.run("usermod", "-aG", "operators", "tessera")
    restart(service, reload=False, group="operators")
    equal("the service's user may be a member itself", admitted(), ["ann"])
    service.check("the log names a group that does not exist", restart(service, group="nope") and lib.wait_until(
        lambda: "group nope: no such group" in service.log(), 20, 0.3), service.log)
    restart(service)
    equal("the default is group tessera", admitted(), ["bob"])


def paths(service):
    system = service.system
    for folder in ("/run/user/images", '/usr/local/100% of "images"', "/var/tmp/images"):
        system.run("install", "-d", "-o", "tessera", folder)
        started = restart(service, data_dir=folder, log_file=f"{folder}/log", api_listen=":443")
        service.check(f"data_dir and log_file in {folder}", started and system.run("tessera", "cluster", "init", check=False).returncode == 0 and
                      {"host.json", "log"} <= set(system.run("ls", folder).stdout.split()), service.log)
    system.run("sh", "-ec", "echo 'delete_image: role:admin' >/run/user/policy; chmod 644 /run/user/policy; ln -s /run/user/policy /etc/tessera/policy")
    service.check("a link to a file that ProtectHome hides", restart(service, policy_file="/etc/tessera/policy") and service.writable(), service.log)
    system.run("chmod", "600", "/run/user/policy")
    said = system.run("tesserad", "--check-config").stdout
    service.check("the check warns root of a file that the service cannot read", "policy_file: warning: user tessera" in said, said)
    service.check("a data_dir that systemd would delete is refused", not restart(service, reload=False, data_dir="/var/tmp/other") and
                  lib.wait_until(lambda: "private temporary directory" in service.log(), 20, 0.3), service.log)
    restart(service)
    service.results.equal("the defaults close the sandbox again", [service.property(name) for name in ("ProtectHome", "PrivateTmp", "ReadWritePaths")],
                          ["yes", "yes", ""])


def disks(service):
    """The file systems belong to root, and are mounted while the service runs."""
    system, equal = service.system, service.results.equal

    def works(what, script):
        done = system.run("sh", "-ec", script, check=False)
        service.check(what, done.returncode == 0, done.stdout)

    def refused(what, folder, cause):
        done = system.run("tessera", "disk", "add", folder, check=False)
        service.check(what, done.returncode == 3 and cause in done.stdout, done.stdout)
        equal("the directory is still root's", system.run("stat", "-c", "%U", folder).stdout, "root\n")
    service.writable()
    pid = service.property("MainPID")
    system.run("sh", "-ec", """for d in /srv/d1 /mnt/d2; do mkdir -p $d; mount -t tmpfs -o size=200m,mode=755 none $d; mkdir -m 700 $d/lost+found; done
        mkdir -p /srv/used/files /var/tmp/d3 /run/user/d4; head -c 100000 /dev/urandom >/srv/image""")
    works("a new mount takes the data of blobs/", f"""tessera image upload /srv/image --name moved --disk-format raw
        tessera disk add /srv/d1; tessera disk drain {packaged.DATA}/blobs; find /srv/d1/chunks -type f -user tessera | grep .""")
    works("it is replaced and unmounted", """tessera disk add /mnt/d2; tessera disk drain /srv/d1; tessera disk remove /srv/d1; umount /srv/d1
        tessera image download moved | cmp - /srv/image""")
    equal("the service holds no mount of it", system.run("grep", "/srv/d1", f"/proc/{pid}/mountinfo", check=False).stdout, "")
    equal("all that needed no restart", service.property("MainPID"), pid)
    refused("a directory with other files is refused", "/srv/used", "/srv/used")
    refused("the refusal names the sandbox", "/var/tmp/d3", "PrivateTmp")
    refused("also for home directories", "/run/user/d4", "ProtectHome")
    system.run("chown", "tessera", "/var/tmp/d3")
    service.check("the setting opens the sandbox", restart(service, disks="/var/tmp/d3") and service.writable(), service.log)
    works("that disk and the added one work after the restart", """tessera disk drain /var/tmp/d3; test -d /var/tmp/d3/chunks
        tessera disk remove /var/tmp/d3; tessera image download moved | cmp - /srv/image""")


def without_namespaces(service):
    """As on Ubuntu 24.04. A script in front of qemu-img fails if it reaches the service's own port."""
    service.system.run("sh", "-ec", """mkdir -p /etc/systemd/system/tesserad.service.d
        printf '[Service]\\nRestrictNamespaces=yes\\n' >/etc/systemd/system/tesserad.service.d/test.conf
        printf '#!/bin/bash\\n(: </dev/tcp/127.0.0.1/9292) && exit 1\\nexec /usr/bin/qemu-img "$@"\\n' >/usr/local/bin/qemu-img
        chmod 755 /usr/local/bin/qemu-img""")
    service.check("the service starts without namespaces", restart(service, import_convert="raw") and service.writable(), service.log)
    packaged.conversion(service)


def main():
    results = lib.Results("service_settings")
    if missing := debian.unavailable("qemu-img"):
        results.skip(missing)
        return results.close()
    with tempfile.TemporaryDirectory() as folder:
        packages = ansible_role.make_packages(folder)
        with debian.System(None) as system:
            system.boot()
            system.run("dpkg", "-i", *system.copy(*glob.glob(f"{packages}/tessera-[cs]*.deb")))
            service = packaged.Service(system, results)
            restart(service)
            system.run("tessera", "cluster", "init")
            for story in (group, paths, disks, without_namespaces):
                story(service)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
