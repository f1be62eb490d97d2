"""Runs the Ansible role of deploy/ansible on hosts with a real systemd."""
import contextlib
import glob
import json
import os
import re
import subprocess
import tempfile

import lib
from lib import debian, netlab

FOLDER = os.path.join(lib.ROOT, "deploy", "ansible")
INVENTORY = """all:
  vars:
    ansible_user: root
    ansible_python_interpreter: /usr/bin/python3
    ansible_ssh_private_key_file: {folder}/key
    ansible_ssh_common_args: -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null
{more}    tessera_packages: "{{{{ lookup('fileglob', '{packages}/tessera-[cs]*.deb', wantlist=True) }}}}"
    tessera_admin_password: secret of the test
    tessera_patience: 120
    tessera_settings: {{replicas: {replicas}, import_methods: [glance-direct, web-download]}}
"""
# What Ansible calls in place of ssh: its options, the address, and a command for the shell there.
ENTER = """#!/bin/bash
while [[ $1 == -* ]]; do
    case $1 in -o | -i | -l | -p) shift ;; esac
    shift
done
[ $# != 0 ] || exit 0
pid=$(cat {folder}/$1.pid) && shift
exec nsenter -t "$pid" -a -r -w env -i HOME=/root LC_ALL=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -c "$*"
"""


class Hosts:
    """Systems at 10.77.0.11 and on, with SSH when they are fresh."""

    def __init__(self, stack, base, folder):
        self.stack, self.base, self.folder, self.systems = stack, base, folder, []
        self.packages, self.replicas, self.more = None, 2, ""
        self.variables = {}  # they override those of INVENTORY
        if not base.release:
            enter = os.path.join(folder, "enter")
            with open(enter, "w", encoding="utf-8") as f:
                f.write(ENTER.format(folder=folder))
            os.chmod(enter, 0o755)
            self.more = f"    ansible_ssh_executable: {enter}\n    ansible_ssh_transfer_method: piped\n"

    def add(self, role):
        self.systems.append(self.make(11 + len(self.systems), role))
        return self.systems[-1]

    def replace(self, number):
        """The machine is gone, and a new one has its name and address."""
        old = self.systems[number]
        old.shut_down()
        netlab.run("ip", "neighbour", "flush", "dev", "hosts")  # Ansible's SSH would otherwise send to the old hardware address
        self.systems[number] = self.make(11 + number, old.role)

    def make(self, number, role):
        system = self.stack.enter_context(debian.System(self.base.release, self.base))
        name = f"host{number - 10}"
        for file, text in (("/etc/hostname", name + "\n"), ("/etc/hosts", f"127.0.0.1 localhost\n10.77.0.{number} {name}\n")):
            with open(system.path(file), "w", encoding="utf-8") as f:
                f.write(text)
        system.boot("--network-bridge=hosts", f"--hostname={name}")
        system.run("sh", "-c", f"ip link set host0 up && ip address add 10.77.0.{number}/24 dev host0")
        system.role, system.address, system.variables = role, f"10.77.0.{number}", {}
        with open(os.path.join(self.folder, system.address + ".pid"), "w", encoding="utf-8") as f:
            f.write(str(system.init))
        return system

    def play(self, *options):
        """(exit code, {address: changes}, output)"""
        inventory = os.path.join(self.folder, "hosts.yml")
        with open(inventory, "w", encoding="utf-8") as f:
            f.write(INVENTORY.format(folder=self.folder, packages=self.packages, replicas=self.replicas, more=self.more))
            groups = {}
            for s in self.systems:
                group, role = ("tessera_caches", {}) if s.role == "cache" else ("tessera", {"tessera_role": s.role})
                groups.setdefault(group, {})[s.address] = {**role, **self.variables, **s.variables}
            f.writelines(f"{group}: {json.dumps({'hosts': members})}\n" for group, members in groups.items())
        done = subprocess.run(["ansible-playbook", "-i", inventory, *options, os.path.join(FOLDER, "site.yml")], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1200, check=False,
                              env={**os.environ, "ANSIBLE_CONFIG": os.path.join(FOLDER, "ansible.cfg"), "ANSIBLE_HOME": self.folder, "ANSIBLE_LOCAL_TEMP": self.folder, "LC_ALL": "C.UTF-8"})
        return done.returncode, {a: int(n) for a, n in re.findall(r"^(\S+) +: ok=\d+ +changed=(\d+)", done.stdout, re.MULTILINE)}, done.stdout

    def status(self):
        return self.systems[0].run("tessera", "status", check=False).stdout


def fresh(stack, folder, packages):
    """A fresh system with SSH, and with what the packages need, which hosts have no network to get from."""
    base = stack.enter_context(debian.System(debian.own_release()))
    base.install("systemd-sysv", "dbus", "iproute2", "openssh-server", "python3", *glob.glob(f"{packages}/tessera-[cs]*.deb"))
    base.run(*debian.APT, "purge", "tessera-server", "tessera-client")  # what they need stays
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{folder}/key"], check=True)
    subprocess.run(["install", "-m", "600", f"{folder}/key.pub", base.path("/etc/ssh/authorized_keys")], check=True)
    with open(base.path("/etc/ssh/sshd_config.d/test.conf"), "w", encoding="utf-8") as f:
        f.write("AuthorizedKeysFile /etc/ssh/authorized_keys\n")
    return base


def make_packages(folder):
    """The folder with the packages of the programs built here."""
    packages = os.environ.get("TESSERA_PACKAGES")
    if not packages:
        packages = os.path.join(folder, "packages")
        subprocess.run([os.path.join(lib.ROOT, "tools", "package"), "--programs", lib.BIN, packages], stdout=subprocess.DEVNULL, check=True)
    return packages


def run(name, body, *programs, fresh_hosts=False):
    """Runs body(results, hosts, packages), which needs @programs."""
    results = lib.Results(name)
    missing = debian.unavailable("ansible-playbook", *programs, *(["debootstrap"] if fresh_hosts else []))
    if missing:
        results.skip(missing)
        return results.close()
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        try:
            packages = make_packages(folder)
            base = fresh(stack, folder, packages) if fresh_hosts else stack.enter_context(debian.System(None))
            netlab.unshare_network()
            for words in ("link set lo up", "link add hosts type bridge", "address add 10.77.0.1/24 dev hosts", "link set hosts address 02:00:00:00:00:01 up"):
                netlab.run("ip", *words.split())
            body(results, Hosts(stack, base, folder), packages)
        except (lib.ClusterFailure, OSError, subprocess.SubprocessError) as error:
            results.check("no exception", False, repr(error))
    return results.close()


def plays(results, hosts, what, *options, refusal=None):
    """Checks that a run succeeds, or fails with @refusal. Returns the number of changes."""
    code, changed, said = hosts.play(*options)
    good = code != 0 and refusal in said if refusal else code == 0
    if not results.check(what, good, "" if good else said[-5000:]):
        raise lib.ClusterFailure("the next steps depend on this one")
    return sum(changed.values())
