"""The Ansible role of deploy/ansible, from packages of the programs built here to a healthy cluster of two hosts and a witness with systemd.

With LONG=1 the hosts are fresh Debian systems with SSH, and it goes on: a second run that changes nothing, a further host, an upgrade
while a client works, settings that are wrong, a host that is replaced. Else they begin as this machine, and commands reach them
without SSH. They have network namespaces, on a bridge that is the test's own. TESSERA_PACKAGES=FOLDER takes the packages from there."""
import os
import re
import subprocess
import sys
import threading
import time

import lib
from lib import packaged
from lib.ansible_role import run

LONG_ONLY = True
FORMED_SECONDS = 300


class Reader:
    """Downloads an image all the time, through whichever host answers, as a client with the addresses of all."""

    def __init__(self, hosts, image):
        self.hosts, self.image, self.failed, self.done, self.ended = hosts, image, 0, 0, threading.Event()
        self.thread = threading.Thread(target=self.run)

    def fetch(self):
        return any(s.run("sh", "-c", f"tessera image download {self.image} | cmp - /image", check=False).returncode == 0 for s in self.hosts.systems)

    def run(self):
        while not self.ended.is_set():
            good = self.fetch()
            self.done, self.failed = self.done + good, self.failed + (not good)
            time.sleep(0.2)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()


def story(results, hosts, packages):
    def check(what, good, why=""):
        return results.check(what, good, "" if good else why)

    results.note("the packages are there")
    for role in ("image", "image", "witness"):
        hosts.add(role)
    results.note("three hosts are up")
    hosts.packages = packages
    began = time.monotonic()
    code, changed, said = hosts.play()
    healthy = code == 0 and lib.wait_until(lambda: hosts.systems[2].run("tessera", "status", "--check", check=False).returncode == 0, 60, 0.5)
    took = time.monotonic() - began
    if not check("two packages and one playbook make a healthy cluster of two hosts and a witness", healthy and hosts.status().count(" up ") == 3,
                 said[-3000:] + hosts.status()):
        return
    results.timely(f"in less than {FORMED_SECONDS} s", took < FORMED_SECONDS, f"{took:.0f} s")
    if lib.LONG:
        later(check, hosts, packages)


def later(check, hosts, packages):
    """What comes after the first day."""
    code, changed, said = hosts.play()
    check("run again, it changes nothing", code == 0 and set(changed.values()) == {0}, said[-3000:])
    hosts.add("image")
    code, changed, said = hosts.play()
    check("a further host joins, and the others stay as they are", code == 0 and hosts.status().count(" up ") == 4 and sum(
        n for a, n in changed.items() if a != hosts.systems[-1].address) == 0, said[-3000:])

    first = hosts.systems[0]
    first.run("sh", "-c", "head -c 5000000 /dev/urandom >/image")
    for system in hosts.systems[1:]:
        subprocess.run(["cp", first.path("/image"), system.path("/image")], check=True)
    image = re.search(r"[0-9a-f-]{36}", first.run("tessera", "image", "upload", "/image").stdout).group(0)
    hosts.packages = newer = os.path.join(hosts.folder, "newer")
    os.makedirs(newer)
    packaged.next_version(packages, newer)
    with Reader(hosts, image) as reader:
        code, changed, said = hosts.play()
    check("an upgrade goes host by host", code == 0 and all("+next" in s.run("dpkg-query", "-W", "tessera-server").stdout for s in hosts.systems), said[-3000:])
    check(f"while {reader.done} downloads went well", reader.done and not reader.failed, f"{reader.failed} failed")
    hosts.replicas = "many"
    code, changed, said = hosts.play()
    check("wrong settings are refused with the reason, and change nothing", code != 0 and "is not a whole number" in said and set(changed.values()) == {0}, said[-3000:])
    hosts.replicas = 2
    code, changed, said = hosts.play()
    check("corrected, there is nothing to do", code == 0 and set(changed.values()) == {0}, said[-3000:])

    hosts.replace(1)
    code, changed, said = hosts.play()
    check("a new machine takes the place of one that is gone", code == 0 and hosts.status().count(" up ") == 4 and sum(
        n for a, n in changed.items() if a != hosts.systems[1].address) == 0, said[-3000:] + hosts.status())
    good = lib.wait_until(lambda: first.run("tessera", "status", "--check", check=False).returncode == 0, 120, 1)
    check("and gets its images", good and hosts.systems[1].run("sh", "-c", f"tessera image download {image} | sha256sum").stdout ==
          first.run("sh", "-c", "sha256sum </image").stdout, hosts.status())


if __name__ == "__main__":
    sys.exit(run("ansible", story, fresh_hosts=lib.LONG))
