"""A busy site makes its clients wait, and never fails them (docs/guarantees.md, "When something is only slow").

Each site has real hosts with default settings, a cache and an external Keystone. Its clients use the virtual IP or HAProxy, and never repeat a
request. The seed draws the order, the victims and the degrees of slow syncs, delays, stalls and crowds, up to the bounds of that page.

SEED repeats a run. Arguments such as `two/haproxy` choose the sites, and TROUBLES="stall crowd" the troubles."""
import collections
import concurrent.futures
import contextlib
import functools
import multiprocessing
import os
import pathlib
import random
import signal
import sys
import threading
import time

import lib
from lib import bent, caches, haproxy, netlab, pair_lab
from lib.fake_keystone import FakeKeystone, token_body
from lib.vip_watch import IP4

ALONE = True  # other tests would add their own delays to those that it draws
LONG = bool(os.environ.get("LONG"))
SEED = lib.seed_from_environment()
LAYOUTS, ENTRIES = ("three", "two", "witness", "fencing"), ("haproxy", "virtual")
SITES = [f"{layout}/{entry}" for layout in LAYOUTS for entry in ENTRIES] if LONG else ["three/haproxy", "two/virtual"]
ROUNDS = 3 if LONG else 1
PATIENCE = 180  # seconds; Nova would wait even longer

# The bounds, in seconds.
SYNC, DELAY, STALL, PARTNER_STALL, HOLDER_STALL, KEYSTONE = 2, 0.3, 7, 6, 3, 6


class Site(pair_lab.Lab):
    def __init__(self, layout, entry):
        super().__init__(3 if layout in ("three", "witness") else 2)
        self.layout, self.entry, self.started = layout, entry, contextlib.ExitStack()
        self.witnesses = ["host3"] if layout == "witness" else []
        self.keystone = self.cache = self.proxy = self.context = None

    def form(self):
        netlab.run("ip", "link", "set", "peers", "address", "02:00:00:00:00:01")  # a bridge would take another one when its ports change
        self.keystone = self.started.enter_context(FakeKeystone(self.CLIENTS + "254"))
        self.agent, secret, library = os.path.join(self.dir, "agent"), pathlib.Path(self.dir, "secret"), bent.preloaded(self.dir)
        secret.touch(0o600)
        secret.write_text("secret\n", encoding="ascii")
        self.settings = {"identity": "keystone", "keystone_url": self.keystone.url, "keystone_username": "tessera", "keystone_password_file": secret}
        if self.entry == "virtual":
            self.settings["virtual_ip"] = f"{IP4}/24"
        if self.layout == "fencing":
            self.write("", pair_lab.AGENT)
            os.chmod(self.agent, 0o755)
            self.settings["fence_hook"] = self.agent
        for member in self.members:
            member.through = ("env", "-C", member.folder, f"LD_PRELOAD={library}")
        netlab.NetCluster.form(self)
        self.cache = self.started.enter_context(caches.Cache(self, "hv1", address=self.PEERS + "254", cache_report_ms=None))
        self.settle()
        if self.entry == "haproxy":
            self.proxy = self.started.enter_context(haproxy.Proxy(self, self.dir, hosts=self.count - len(self.witnesses)))
        lib.wait_for(lambda: self.proxy.answers(self, "host1", "/health/write", 200) if self.proxy else self.holder(), 60)

    def close(self):
        try:
            self.started.close()
        finally:
            super().close()

    def tls(self):
        self.context = self.context or super().tls()
        return self.context

    def authenticate(self, name, account="admin", timeout=30):
        token = lib.new_id()
        self.keystone.tokens[token] = token_body()
        return token, self.keystone.tokens[token]

    def client(self, through_cache=False):
        """Each client has a new token, as each of Nova's requests has."""
        client = self.cache.client() if through_cache else self.proxy.client(self, "host1") if self.proxy else lib.Client(self, "virtual")
        client.account = lib.new_id()
        return client


# ---- the clients ----

def expect(what, reply, status):
    assert reply.status == status, f"{what}: {reply!r}"
    return reply


def trickle(data, seconds, under_way):
    step = len(data) // 20 + 1
    for number, at in enumerate(range(0, len(data), step)):
        if under_way and number == 4:
            under_way.set()
        yield data[at:at + step]
        time.sleep(seconds / 20)


def upload(client, body, seconds=0, under_way=None):
    image = lib.new_id()
    expect("create", client.create(image, image, timeout=PATIENCE), 201)
    expect("upload", client.upload(image, trickle(bytes(body), seconds, under_way), timeout=PATIENCE), 204)
    return image


def boot(client, image, body):
    status = expect("show", client.show(image, PATIENCE), 200).json()["status"]
    assert status == "active", f"an uploaded image is shown as {status}"
    got = client.download(image, PATIENCE)
    assert got[:2] == (200, body.sha256), f"download: {got[0]}"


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
