"""Real virtual machines boot and are snapshotted all the time, while each host is rebooted or killed in turn. No operation may fail.

usage: tests/scenario/run cloud_faults -- [cache] [virtual_ip] [two_hosts] [warm]

Each fault strikes a host that is sending an image to Nova and receiving a snapshot. For that, the test slows the network down, and
refuses the connections of a cache to the other hosts until the moment has come."""
import contextlib
import os
import queue
import signal
import sys
import threading

import lib
from lib import caches, cloud, netlab, vip_transfers
from lib.vip_transfers import WAITS, Download, log_of

LONG_ONLY = True
SLOW = True
MEBIBYTES = 36  # more than two pieces
SLOW_DOWN, SLOW_UP = lib.MIB // 4, lib.MIB

# It reports "off" only when the other host's process is gone.
AGENT = """#!/bin/sh
[ "$TESSERA_EVENT" = off ] || exit 0
echo "$TESSERA_FENCE_HOST" >>"$0.log"
test -e "$0.$TESSERA_FENCE_HOST.off"
"""


class Load(contextlib.AbstractContextManager):
    """One thread snapshots a guest and reboots it, which changes each chunk of its disk. Another one boots each snapshot."""

    def __init__(self, stack, results):
        self.stack, self.nova, self.results = stack, stack.nova, results
        self.snapshots, self.ending, self.wanted = queue.Queue(), threading.Event(), threading.Event()
        self.failures, self.made, self.booted, self.uploading = [], 0, 0, None
        self.server = self.nova.create(stack.image(MEBIBYTES))
        results.equal("the first guest boots", self.nova.boots(self.server), 1)
        self.threads = [threading.Thread(target=self.guarded, args=(work,), daemon=True) for work in (self.make_snapshots, self.boot_snapshots)]
        for thread in self.threads:
            thread.start()

    def guarded(self, work):
        try:
            work()
        except Exception as error:  # pylint: disable=broad-except
            self.failures.append(f"{work.__name__}: {error!r}")
        finally:
            self.snapshots.put(None)

    def make_snapshots(self):
        nova, server, count = self.nova, self.server, 1
        while not self.ending.is_set():
            self.uploading = nova.snapshot(server)
            self.snapshots.put((self.stack.stored(self.uploading), count + 1))
            self.made += 1
            nova.settle(server)
            nova.act(server, "reboot", {"type": "HARD"})
            count = count + 1
            nova.wait(f"boot {count} of the guest", lambda: nova.boots(server) == count)
            nova.wait("the boots catch up", lambda: self.snapshots.qsize() < 2 or self.wanted.is_set() or self.failures)
        nova.delete(server)

    def boot_snapshots(self):
        for image, expected in iter(self.snapshots.get, None):
            server = self.nova.create(image)
            count = self.nova.boots(server)
            if count != expected:
                raise lib.ClusterFailure(f"snapshot {image} prints {count}, and not {expected}")
            self.booted += 1
            self.nova.delete(server)
            self.stack.ask("DELETE", f"/v2/images/{image}")

    def wait(self, what, check):
        found = self.nova.wait(what, lambda: self.failures or check())
        if self.failures:
            raise lib.ClusterFailure("; ".join(self.failures))
        return found

    def __exit__(self, kind, *_):
        self.ending.set()
        if not kind:
            self.wait("the last snapshot boots", lambda: not any(thread.is_alive() for thread in self.threads))
            self.results.check("no operation has failed, and each snapshot has booted with its guest's state", self.booted == self.made > 0,
                               f"{self.booted} of {self.made}")


class Lab(cloud.Lab):
    ask, first_bytes = vip_transfers.Lab.ask, vip_transfers.Lab.first_bytes  # for its Download

    def form(self):
        self.agent = os.path.join(self.dir, "agent")
        if self.count == 2:
            with open(self.agent, "w", encoding="utf-8") as f:
                f.write(AGENT)
            os.chmod(self.agent, 0o755)
            self.settings = {**self.settings, "fence_hook": self.agent, "fence_timeout_ms": "5s"}
        super().form()

    @contextlib.contextmanager
    def only(self, name):
        """The cloud reaches no other host at its own addresses."""
        rules = [["OUTPUT", "-d", f"{m.client_ip},{m.peer_ip}", "-p", "tcp", "--dport", "9292:9293", "-j", "REJECT", "--reject-with", "tcp-reset"]
                 for m in self.members if m.name != name]
        for rule in rules:
            netlab.run("iptables", "-w", "-I", *rule)
        yield
        for rule in rules:
            netlab.run("iptables", "-w", "-D", *rule)

    def holder(self):
        return next((m.name for m in self.members if cloud.VIRTUAL_IP in m.inside("ip", "-o", "addr", "show", "dev", "clients")), None)

    def may_lose(self, name):
        """What an operator waits for before the next host."""
        hosts = (self.status(name) or {"hosts": []})["hosts"]
        return (len(hosts) == self.count and all(h["state"] == "up" and h["raft_role"] == "voter" for h in hosts) and
                (self.count > 2 or all(h["report"].get("in_step") for h in hosts)) and self.tessera(name, "ok-to-stop", name))


# ---- faults: each has begun inside its context, and the host is gone after it -------------------------

@contextlib.contextmanager
def rebooted(lab, name):
    process = lab.member(name).process
    lab.expected_down.add(name)
    process.send_signal(signal.SIGTERM)
    yield
    if process.wait(400) != 0:
        raise lib.ClusterFailure(f"{name} ends with {process.returncode}")
    lab.links(name, "down")


@contextlib.contextmanager
def killed(lab, name):
    lab.kill(name)
    with open(f"{lab.agent}.{name}.off", "w", encoding="utf-8"):
        yield


@contextlib.contextmanager
def switched_off(lab, name):
    """Nobody gets a reset."""
    lab.links(name, "down")
    with killed(lab, name):
        yield


def strike(lab, load, fault, name, address=None):
    """@address: where the host's transfers go, if not to its own."""
    def busy():
        down, up = lab.moving(1)
        early = [path for path, size in load.nova.downloading().items() if size < (MEBIBYTES - 12) * lib.MIB]
        return down[address or name] > SLOW_DOWN / 4 and up[address or name] > SLOW_UP / 4 and early and (early[0], load.uploading)

    load.wait(f"{name} may be lost", lambda: lab.may_lose(name))
    load.results.note(f"waiting for transfers of {name}")
    with contextlib.nullcontext() if address else lab.only(name):  # a redirected download must reach its host
        lab.limit(down=SLOW_DOWN)
        load.wait("a boot downloads", load.nova.downloading)
        load.wanted.set()
        lab.limit(SLOW_DOWN, SLOW_UP)
        download, upload = load.wait(f"{name} serves a boot and a snapshot", busy)
        load.wanted.clear()
    with fault(lab, name):
        running = download.exists(), load.stack.status(upload) in ("queued", "saving")
        load.results.equal(f"{name} is {fault.__name__.replace('_', ' ')} during a download and an upload", running, (True, True))
        made, booted = load.made, load.booted
        lab.limit()
    load.wait(f"both end without {name}", lambda: load.made > made and load.booted > booted)
    load.results.note("both have ended well")
    with contextlib.suppress(FileNotFoundError):
        os.unlink(f"{lab.agent}.{name}.off")
    lab.links(name, "up")
    lab.start(name)


# ---- layouts -----------------------------------------------------------------------------------------

def through_cache(lab, results):
    with caches.Cache(lab, "hv1", address=cloud.PEER_ADDRESS) as cache, cloud.Cloud(lab, lab.keystone, cache) as stack, Load(stack, results) as load:
        for fault in (rebooted, killed):
            for name in lab.names():
                strike(lab, load, fault, name)
        strike(lab, load, switched_off, lab.leader())


def with_warm_caches(lab, results):
    """The hosts give out three copies of each chunk, so it takes three warm caches to spare them."""
    def holders(name):
        return {one["name"] for one in (lab.tessera(name, "cache", "list", "--image", image) or {"caches": []})["caches"] if one["state"] == "up"}

    with contextlib.ExitStack() as running:
        cold, *warm = (running.enter_context(caches.Cache(lab, f"hv{n}", address=cloud.PEER_ADDRESS)) for n in range(1, 5))
        stack, names = running.enter_context(cloud.Cloud(lab, lab.keystone, cold)), {cache.name for cache in warm}
        image = stack.image(MEBIBYTES)
        lab.must("host1", "cache", "warm", image, "--on", ",".join(names), "--wait")
        for name in lab.names():
            lib.wait_for(lambda n=name: lab.may_lose(n), 120, 0.5)
            with rebooted(lab, name):
                pass
            lab.links(name, "up")
            lab.start(name)
        lib.wait_for(lambda: all(holders(name) == names for name in lab.names()), 120, 0.5)
        results.equal("after a rolling restart, a warmed image boots on another hypervisor", stack.nova.boots(stack.nova.create(image)), 1)
        moved = {source: cold.metrics()[f'tessera_cache_read_bytes_total{{from="{source}"}}'] for source in ("cache", "host")}
        results.check("with data from the warm caches", moved["cache"] > 3 * moved["host"], str(moved))


def with_two_hosts(lab, results):
    with caches.Cache(lab, "hv1", address=cloud.PEER_ADDRESS) as cache, cloud.Cloud(lab, lab.keystone, cache) as stack, Load(stack, results) as load:
        for fault in (rebooted, killed):
            for name in lab.names():
                strike(lab, load, fault, name)
        with open(lab.agent + ".log", encoding="utf-8") as f:
            results.equal("each killed host was fenced, and no other", f.read().split(), lab.names())


def redirected(lab, stack, results):
    """A download that creeps along makes the holder wait."""
    nova, (for_nova, for_cinder, slow) = stack.nova, (stack.image(16, "raw") for _ in range(3))
    holder = nova.wait("a host has the virtual IP", lab.holder)
    nova.wait("all hosts have the images", lambda: lab.may_lose(holder))
    lab.key, lab.path = stack.token, f"/v2/images/{slow}/file"
    download = Download(lab, lib.MIB)
    with rebooted(lab, holder):
        lib.wait_for(lambda: lab.first_bytes().status == 307, 60)
        for who, work in (("Nova", lambda: nova.boots(nova.create(for_nova)) == 1),
                          ("Cinder", lambda: nova.boots(nova.create(volume=stack.available(stack.volume(for_cinder)))) == 1)):
            before = lab.traffic()[0]
            booted, came = work(), lab.traffic()[0] - before
            others = sum(came[name] for name in lab.names() if name != holder)
            results.check(f"{who} follows the redirect of a planned stop, and its guest boots",
                          booted and lab.holder() == holder and came[cloud.VIRTUAL_IP] < 4 * lib.MIB and others > 16 * lib.MIB, str(dict(came)))
        download.finish()
    lab.links(holder, "up")
    lab.start(holder)


def at_virtual_ip(lab, results):
    with cloud.Cloud(lab, lab.keystone, url=f"https://{cloud.VIRTUAL_IP}:9292", volumes=True) as stack:
        redirected(lab, stack, results)
        with Load(stack, results) as load:
            left = lab.names()
            while left:
                load.wait("the cluster is whole", lambda: lab.holder() and lab.may_lose(left[0]))
                if lab.holder() not in left:
                    lab.tessera(left[0], "admin-endpoint", "move", left[0], "--wait", timeout=400)
                name = load.wait("the next host has the virtual IP", lambda: lab.holder() in left and lab.holder())
                left.remove(name)
                waits = log_of(lab.member(name)).count(WAITS)
                strike(lab, load, rebooted, name, cloud.VIRTUAL_IP)
                said = log_of(lab.member(name))
                results.check("it has waited for them, and has cut nothing", said.count(WAITS) > waits and " is cut" not in said)


LAYOUTS = {"cache": (through_cache, {}), "virtual_ip": (at_virtual_ip, {"settings": {"virtual_ip": f"{cloud.VIRTUAL_IP}/24"}}),
           "two_hosts": (with_two_hosts, {"hosts": 2}), "warm": (with_warm_caches, {})}

if __name__ == "__main__":
    why = cloud.unavailable()
    sys.exit(lib.skip_all("cloud_faults", why) if why else
             max([lib.run_test(f"cloud_faults {name}", LAYOUTS[name][0], Lab, **LAYOUTS[name][1]) for name in sys.argv[1:] or LAYOUTS]))
