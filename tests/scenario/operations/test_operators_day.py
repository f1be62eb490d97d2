"""An operator's day by the manual, from nothing: a cluster of three hosts and a witness is formed and gets 12 images (LONG=1: 50). One host is in
maintenance, one is drained, and in the middle of that a third one dies for good. Both are replaced, the hosts are evened out, a drain is
called off, and all are upgraded one by one, while clients upload all the time. Then all metadata is lost and comes back from a backup. In the end every image is whole.

The commands are those of the manual (manual.py). test_manual.py checks their output on a quiet cluster, and this day adds load and a second
fault. TESSERA_FIRST_BIN names a folder with older programs, which must know these commands: the day then begins with them, and
the upgrade is a real one. Without it and without LONG=1, the hosts are not upgraded."""
import contextlib
import os
import pathlib
import sys
import threading
import time
import traceback

import lib
from lib import manual, stop_script
from lib.data_files import keep_blobs
from lib.operator_site import BEGIN_BIN, Site

LONG_ONLY = True
IMAGES, SIZE, PAUSE = (50, 2 * lib.MIB, 0.1) if lib.LONG else (12, lib.MIB, 1)


class Clients:
    """Upload small images through one host after another, and never stop. A host that dies may cost them a request, and no more."""

    def __init__(self, site, *names):
        self.site, self.names, self.done, self.errors, self.end = site, list(names), {}, [], threading.Event()
        self.excused = 0
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        count = 0
        while not self.end.is_set():
            count += 1
            name, data, began = self.names[count % len(self.names)], lib.Body(1000 + count, 300_000 + count), time.monotonic()
            try:
                with lib.Client(self.site, name) as client:
                    image = client.create(f"meanwhile {count}").json()["id"]
                    reply = client.upload(image, data)
                error = None if reply.status == 204 else repr(reply)
            except (*lib.NETWORK_ERRORS, KeyError, ValueError) as problem:
                error = repr(problem)
            if not error:
                self.done[image] = data
            elif began < self.excused:
                time.sleep(0.2)
            else:
                self.errors.append((name, error))
            self.end.wait(PAUSE)

    def close(self):
        self.end.set()
        self.thread.join()


# ---- the day -----------------------------------------------------------------------------------------

def form(site):
    """Three image hosts and a witness."""
    for number in range(1, 5):
        site.install(number)
    token, join = manual.command("install.md", "tessera cluster token create"), manual.command("install.md", "tessera cluster join")
    site.trust("host1", site.type("host1", manual.Step("tessera cluster init", "")))  # loopback has no virtual IP
    for name in ("host2", "host3"):
        site.type(name, join, {"TOKEN": site.type("host1", token)})
    witness = manual.command("hosts.md", "tessera cluster token create --role witness")
    site.type("host4", join, {"TOKEN": site.type("host1", witness)})
    site.healthy("host1")


def fill(site):
    """Images from files, with the command that the manual names."""
    upload, images, failed = manual.command("uploads.md", "tessera image upload"), {}, []
    path = os.path.join(site.dir, "disk.raw")
    for n in range(IMAGES):
        data = lib.Body(2 * n + 1, SIZE + n)  # all take the same room
        with open(path, "wb") as f:
            f.writelines(data.pieces())
        done = site.machines[f"host{1 + n % 3}"].run(*upload.words({"FILE": path}))
        if done.returncode == 0:
            images[done.stdout.strip().splitlines()[-1]] = data
        else:
            failed.append(done.stdout)
    site.results.equal(f"{IMAGES} images are uploaded", (failed, len(images)), ([], IMAGES))
    return images


def stop_and_start(site, name, programs=None):
    machine = site.machines[name]
    machine.stop()
    machine.programs = programs or machine.programs
    machine.start()


def add(site, through, number, leave=()):
    """A new host in the place of an old one."""
    name = site.install(number)
    steps = [*manual.examples("hosts.md", "Adding a host"), manual.command("hosts.md", "tessera rebalance")]
    site.follow(steps, through, elsewhere={"host4": name}, leave=leave)


def retire(site, through, name, leave=()):
    stop = {"systemctl disable --now --quiet tesserad": site.machines[name].stop}
    site.follow(manual.examples("hosts.md", "Retiring a host"), through, {"host4": name}, stop, leave=("status", *leave))  # another host is down
    del site.machines[name]


def images_left(site, asked, name):
    with lib.Client(site, asked) as client:
        return client.call("GET", f"/v1/hosts/{name}/drain").json()["images_left"]


def lose(site, clients):
    """In the middle of the drain of host2, host1 dies for good. A new host takes its place; then the drain ends, and host2 goes, too."""
    setting = manual.command("settings.md", "tessera config set NAME VALUE")
    site.type("host3", setting, {"NAME": "replicas", "VALUE": "2"})  # else every host has every image, and nothing moves
    lib.wait_for(lambda: all(len(row["replicas"]) == 2 for row in site.tessera("host3", "replica", "list")), 120, 1)
    site.type("host3", setting, {"NAME": "repair_mib_per_second", "VALUE": "2"})
    before = images_left(site, "host3", "host2")
    drain = threading.Thread(target=retire, args=(site, "host3", "host2"))
    drain.start()
    middle = lib.wait_until(lambda: 0 < images_left(site, "host3", "host2") < before - 3, 30)
    clients.names, clients.excused = ["host3"], time.monotonic() + 10
    site.machines["host1"].kill()
    site.results.check("host1 dies in the middle of the drain", middle and drain.is_alive(), f"{before} images before")
    lib.wait_for(lambda: any(h["name"] == "host1" and h["state"] == "down" for h in site.status("host3")["hosts"]), 20)
    retire(site, "host3", "host1", leave=("drain", "ok-to-stop"))  # it is dead
    add(site, "host3", 5, leave=("rebalance",))
    site.type("host3", setting, {"NAME": "repair_mib_per_second", "VALUE": "0"})
    drain.join()
    add(site, "host3", 6)
    clients.names = ["host3", "host5", "host6"]


def regret(site):
    """An operator drains the wrong host, looks at the job, pauses it and cancels it."""
    drain, slow = site.machines["host3"], manual.command("operations.md", "tessera config set repair_mib_per_second")
    site.type("host3", slow, {"N": "1"})
    command = manual.command("hosts.md", "tessera drain").words({"host4": "host6"})
    thread = threading.Thread(target=drain.run, args=command)
    thread.start()
    job = lib.wait_until(lambda: [j["id"] for j in site.tessera("host5", "job", "list") if j["kind"] == "drain"], 20)
    site.follow(manual.section("operations.md", "Jobs"), "host5", {"ID": job[0], "N": "1"})
    thread.join()
    site.type("host3", slow, {"N": "0"})


def upgrade(site, clients):
    for name in ("host3", "host4", "host5", "host6"):
        clients.names = [n for n in ("host3", "host5", "host6") if n != name]
        time.sleep(0.5)
        stop_and_start(site, name, lib.BIN)
        site.healthy(name)


def restore(site):
    """All hosts lose what they know, and keep their image data."""
    backups = os.path.join(site.dir, "backups")
    site.type("host3", manual.command("backup.md", "tessera backup create /srv/backups"), {"/srv/backups": backups})
    (backup,) = pathlib.Path(backups).glob("*.backup")
    for machine in site.machines.values():
        machine.stop()
        keep_blobs(site, machine.name)
        machine.start()
    restoring = {step.command: step for step in manual.section("restore.md", "Onto hosts that still have their images")}
    site.trust("host5", site.type("host5", restoring["tessera restore FILE"], {"FILE": str(backup)}))
    for name in ("host3", "host4", "host6"):
        site.type(name, restoring["tessera cluster join TOKEN"], {"TOKEN": site.type("host5", restoring["tessera cluster token create"])})
    site.type("host5", manual.command("restore.md", "tessera image verify --all"))
    site.healthy("host5")


def whole(site, images):
    bad = []
    for number, (image, data) in enumerate(images.items()):
        with lib.Client(site, ("host3", "host5", "host6")[number % 3]) as client:
            bad += [] if client.download(image)[:2] == (200, data.sha256) else [image]
    site.results.equal(f"all {len(images)} images have their data", bad, [])


def day(site, results):
    form(site)
    images = fill(site)
    site.type("host1", manual.command("operations.md", "tessera status"))
    site.type("host1", manual.command("install.md", "tessera doctor"))
    clients = Clients(site, "host1", "host2")
    try:
        outcome = stop_script.run("host3", site.machines["host3"].socket)
        results.check("the steps of a stop get to the reboot", outcome.rebooted, outcome.said)
        stop_and_start(site, "host3")
        site.follow(manual.examples("hosts.md", "Stopping a host"), "host1", {"host2": "host3"}, leave=("status --wait",))  # the clients never let the cluster rest
        site.healthy("host1")
        site.type("host3", manual.Step("tessera admin-endpoint move host2", ""))
        lose(site, clients)
        regret(site)
        site.healthy("host3")
        if lib.LONG or BEGIN_BIN != lib.BIN:
            upgrade(site, clients)
    finally:
        clients.close()
    results.check("meanwhile clients upload, and no request fails", not clients.errors and len(clients.done) > 10,
                  f"{len(clients.done)} uploads; {clients.errors[:5]}")
    restore(site)
    whole(site, {**images, **clients.done})


def main():
    results = lib.Results(os.path.basename(__file__))
    with contextlib.ExitStack() as stack:
        site = stack.enter_context(Site(results))
        try:
            day(site, results)
        except Exception as error:  # pylint: disable=broad-except
            traceback.print_exc(file=sys.stdout)
            results.check("no exception", False, repr(error))
        if results.failed:
            site.keep_logs()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
