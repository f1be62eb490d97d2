"""A busy site makes its clients wait, and never fails them (docs/guarantees.md, "When something is only slow").

Each site has real hosts with default settings, a cache and an external Keystone. Its clients use the virtual IP or HAProxy, and never repeat a
request. The seed draws the order, the victims and the degrees of slow syncs, delays, stalls and crowds, up to the bounds of that page.

SEED repeats a run. Arguments such as `two/haproxy` choose the sites, and TROUBLES="stall crowd" the troubles."""
import collections
import concurrent.futures
import functools
import multiprocessing
import os
import random
import signal
import sys
import threading
import time

import lib
from lib import bent, netlab
from lib.busy_site import PATIENCE, Site, boot, expect, upload

ALONE = True  # other tests would add their own delays to those that it draws
LONG = bool(os.environ.get("LONG"))
SEED = lib.seed_from_environment()
LAYOUTS, ENTRIES = ("three", "two", "witness", "fencing"), ("haproxy", "virtual")
SITES = [f"{layout}/{entry}" for layout in LAYOUTS for entry in ENTRIES] if LONG else ["three/haproxy", "two/virtual"]
ROUNDS = 3 if LONG else 1

# The bounds, in seconds.
SYNC, DELAY, STALL, PARTNER_STALL, HOLDER_STALL, KEYSTONE = 2, 0.3, 7, 6, 3, 6


# ---- the clients ----

def life_of_an_image(client, body, seconds, under_way=None):
    """Each step must see the one before it, at whichever host it arrives."""
    image = upload(client, body, seconds, under_way)
    boot(client, image, body)
    expect("rename", client.patch(image, [{"op": "replace", "path": "/name", "value": f"new-{image}"}], PATIENCE), 200)
    assert [found["id"] for found in client.list(f"name=new-{image}", PATIENCE)] == [image], "a list lacks a renamed image"
    expect("delete", client.delete(image, PATIENCE), 204)
    expect("show after the deletion", client.show(image, PATIENCE), 404)


class Clients:
    """They work while the block runs, and finish what they have begun."""

    def __init__(self, site, template):
        self.site, self.template, self.over, self.outcomes = site, template, threading.Event(), []
        self.pool = concurrent.futures.ThreadPoolExecutor(200)

    def __enter__(self):
        under_way = threading.Event(), threading.Event()
        for through_cache in (False, True):
            self.repeat("boots", through_cache, self.boot)
            self.repeat("snapshots", through_cache, functools.partial(self.snapshot, under_way[through_cache]))
        for _ in range(2):
            self.repeat("small images", False, self.small_image)
        for event in under_way:  # then the snapshots have run for two seconds, so the hosts have reported them
            event.wait(PATIENCE)
        return self

    def __exit__(self, *_):
        self.over.set()
        self.pool.shutdown()

    def boot(self, client):
        boot(client, *self.template)

    @staticmethod
    def snapshot(under_way, client):
        life_of_an_image(client, lib.Body(random.getrandbits(30), 5 * lib.MIB), 10, under_way)

    @staticmethod
    def small_image(client):
        life_of_an_image(client, lib.Body(random.getrandbits(30), 50_000), 0)

    def once(self, kind, through_cache, job):
        kind += " through the cache" if through_cache else ""
        try:
            with self.site.client(through_cache) as client:
                job(client)
            self.outcomes.append((kind, None))
        except Exception as error:  # pylint: disable=broad-except
            self.outcomes.append((kind, f"{time.strftime('%T')} {kind}: {error!r}"))

    def repeat(self, *job):
        def work():
            while not self.over.wait(0.5):
                self.once(*job)
        self.pool.submit(work)


# ---- the troubles: each takes a share of its bound, and returns what it has done ----

def slow_syncs(site, _, victim, share):
    bent.bend(site, victim.name, "sync", round(SYNC * share * 1000))
    time.sleep(20)
    bent.bend(site, victim.name, "sync", 0)
    return f"syncs of {SYNC * share:.1f} s"


def delay(_site, _clients, victim, share):
    """The victim's cable to the other hosts leads through a relay, which holds each frame for half of the added round trip."""
    port = f"p{victim.number}"
    for words in ("add name near up type veth peer name far", f"set far {netlab.BRIDGE} peers up", "set near arp off"):
        netlab.run("ip", "link", *words.split())
    netlab.run("ip", "link", "set", port, "no" + netlab.BRIDGE, "arp", "off")
    relay = netlab.Relay([port, "near"], SEED, (DELAY * share / 2,) * 2, 0, 0)
    time.sleep(20)
    assert relay.end()["carried"] > 0
    netlab.run("ip", "link", "set", port, netlab.BRIDGE, "peers")
    netlab.run("ip", "link", "del", "near")
    return f"a delay of {DELAY * share:.2f} s"


def stall(site, _, victim, share):
    seconds = share * (HOLDER_STALL if victim is site.holder() else PARTNER_STALL if site.count == 2 else STALL)
    victim.process.send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    victim.process.send_signal(signal.SIGCONT)
    time.sleep(2)
    return f"a stall of {seconds:.1f} s"


def slow_keystone(site, _clients, _victim, share):
    site.keystone.validate = lambda _: time.sleep(KEYSTONE * share)
    time.sleep(8)
    site.keystone.validate = None
    return f"a Keystone that needs {KEYSTONE * share:.1f} s"


def crowd(site, clients, _victim, share):
    site.keystone.validate = lambda _: time.sleep(1)
    count = round(100 * share)
    concurrent.futures.wait([clients.pool.submit(clients.once, "the crowd", n % 2, clients.boot if n % 5 else clients.small_image) for n in range(count)])
    site.keystone.validate = None
    return f"{count} clients at once, and a second for each token"


def body(site, results):
    draw, data = random.Random(f"{SEED} {site.layout} {site.entry}"), lib.Body(1, 300_000)
    with site.client() as client:
        template = upload(client, data), data
    troubles = [*((trouble, role) for trouble in (slow_syncs, delay, stall) for role in ("leader", "follower")), (slow_keystone, None), (crowd, None)]
    troubles = [each for each in troubles if each[0].__name__ in os.environ.get("TROUBLES", each[0].__name__)]
    for trouble, role in draw.sample(troubles * ROUNDS, len(troubles) * ROUNDS):
        leader = lib.wait_until(site.leader, 60)
        assert leader, "no host leads"
        victim = site.member(leader) if role == "leader" else draw.choice([member for member in site.members if member.name != leader])
        where = f" at the {role} {victim.name}{', which has the address' * (victim is site.holder())}" if role else ""
        with Clients(site, template) as clients:
            what = trouble(site, clients, victim, draw.choice([1, 1, draw.uniform(0.3, 1)]))
        failures, done = [text for _, text in clients.outcomes if text], collections.Counter(kind for kind, _ in clients.outcomes)
        results.check(f"{site.layout}/{site.entry}: no client notices more than a wait from {what}{where}", not failures and len(done) >= 5,
                      "\n    ".join([f"{len(failures)} of {done.total()} failed", *failures[:6]]))
    if site.layout == "fencing":
        results.check("nobody was fenced", not os.path.exists(site.agent + ".log"))


def run_site(name):
    layout, entry = name.split("/")
    return lib.run_test(f"busy_site {name}", body, Site, layout=layout, entry=entry)


if __name__ == "__main__":
    if why := netlab.unavailable():
        sys.exit(lib.skip_all("busy_site", why))
    print(f"SEED={SEED}", flush=True)
    with multiprocessing.get_context("fork").Pool(int(os.environ.get("TESSERA_JOBS", 2)), maxtasksperchild=1) as sites:  # each makes a network of its own
        sys.exit(max(sites.map(run_site, sys.argv[1:] or SITES, chunksize=1)))
