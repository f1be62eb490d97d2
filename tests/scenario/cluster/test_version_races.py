"""A name has exactly one match on every host, while jobs publish and roll back at once and hosts die."""
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import random
import threading

import lib
from lib import machines, releases


def matches(host, name, hidden=False):
    """None: the host gives no answer."""
    with contextlib.suppress(*lib.NETWORK_ERRORS):
        reply = host.call("GET", f"/v2/images?name={name}&os_hidden={hidden}")
        return [image["id"] for image in reply.json()["images"]] if reply.status == 200 else None
    return None


def publish(host, name):
    build = pathlib.Path(host.dir, "build.raw")
    build.write_bytes(os.urandom(8192))
    return host.command("image", "upload", build, "--name", name, "--public", "--replace", "--wait", "0")


class Traffic:
    """A reader and a job on each host."""

    def __init__(self, versions):
        self.versions, self.ended = versions, threading.Event()
        self.lists, self.switches = collections.defaultdict(collections.Counter), []

    def read(self, host):
        while not self.ended.wait(0.01):
            if (found := matches(host, "golden")) is not None:
                self.lists[host.name][len(found)] += 1

    def work(self, host):
        while not self.ended.wait(0.05):
            code, _ = publish(host, "golden") if random.random() < 0.3 else host.command("image", "set", random.choice(self.versions), "--replace")
            if code == 0:
                self.switches.append(host.name)

    def await_switches(self, *hosts):
        before = len(self.switches)
        lib.wait_for(lambda: all(self.switches[before:].count(host.name) >= 5 for host in hosts), 120)


def dying_hosts(site, results):
    hosts = site.cluster(3)
    traffic = Traffic([publish(hosts[0], "golden")[1].split()[-1] for _ in range(3)])
    with concurrent.futures.ThreadPoolExecutor(2 * len(hosts)) as pool:
        threads = [pool.submit(task, host) for host in hosts for task in (traffic.read, traffic.work)]
        try:
            traffic.await_switches(*hosts)
            for victim in hosts * (5 if lib.LONG else 1):
                victim.kill()
                traffic.await_switches(*(host for host in hosts if host is not victim))
                victim.start()
                traffic.await_switches(*hosts)
        finally:
            traffic.ended.set()
        for thread in threads:
            thread.result()
    results.note(f"{len(traffic.switches)} switches, and {sum(seen.total() for seen in traffic.lists.values())} lists")
    for host in hosts:
        results.equal(f"every list of {host.name} had one match", set(traffic.lists[host.name]), {1})


def first_versions(site, results):
    """Such rivals share no record, so only the end is promised."""
    hosts = site.cluster(3)
    with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
        for number in range(5):
            name, images = f"new-{number}", [host.upload(seed=number)[0] for host in hosts]
            codes = pool.map(lambda host, image, name=name: host.command("image", "set", image, "--name", name, "--replace")[0], hosts, images)
            results.equal("all rivals for a new name succeed", list(codes), [0, 0, 0])
            results.equal("and one of them stays listed", [len(matches(hosts[0], name, hidden)) for hidden in (False, True)], [1, 2])


def previous_release(site, results):
    old = site.cluster(1, releases.release())[0]
    code, said = publish(old, "image1")
    results.equal("a host of the previous release publishes a version", (code, matches(old, "image1")), (0, said.split()[-1:]))
    new = site.machine().start()
    new.join(old)
    lib.wait_for(new.ready, 60)
    code, said = publish(new, "image1")
    results.equal("it applies the switch of an upgraded host", (code, matches(old, "image1")), (0, said.split()[-1:]))


if __name__ == "__main__":
    raise SystemExit(machines.run("version_races", dying_hosts, first_versions, previous_release))
