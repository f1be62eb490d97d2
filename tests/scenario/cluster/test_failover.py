"""Kill -9 under load: nothing acknowledged is lost, whoever lives answers, changes go on within 3 s.

Writers create, upload, change and delete images, readers download, all through hosts chosen at random, while each
round kills one host (drawn from the seed: the leader, or another) and starts it again. A model holds what was
acknowledged; after each round every host must agree with it, byte for byte. Then the holder of the admin endpoint
is killed, and at last all hosts at once.

SEED=n repeats the choices of a run; ROUNDS (3, with LONG=1 50) sets how many.
"""
import os
import random
import subprocess
import threading
import time

import lib
from lib import busy
from lib.acknowledged import Model, in_parallel, settle, verify

ALONE = True
ROUNDS = int(os.environ.get("ROUNDS", "50" if lib.LONG else "3"))
WRITERS = 3
PAUSE_S = 0.05  # between a client's requests: the hosts, not this program, shall have the cores
ACTIVE_IMAGES_MAX = 80
CHANGE_LIMIT_S = 3.0
ENDPOINT_LIMIT_S = 8.0


class Traffic:
    """Writers and readers until stop(). `down` names hosts that a client may rightly find dead."""

    def __init__(self, cluster, model, seed):
        self.cluster, self.model, self.seed = cluster, model, seed
        self.stopping = threading.Event()
        self.names = cluster.names()
        self.down = {}
        self.errors = []
        self.threads = [threading.Thread(target=self.guard, args=(self.write, k), daemon=True) for k in range(WRITERS)]
        self.threads += [threading.Thread(target=self.guard, args=(self.read, name), daemon=True)
                         for name in self.names]

    def start(self):
        for thread in self.threads:
            thread.start()
        return self

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(90)
        return not any(t.is_alive() for t in self.threads)

    def guard(self, function, argument):
        try:
            function(argument)
        except Exception as error:  # pylint: disable=broad-except
            self.errors.append(f"{function.__name__}({argument}): {error!r}")

    def is_up(self, name):
        return name not in self.down

    # A writer's step may fail with a network error (its host died) or a 503; both leave the outcome open. The image
    # then stays busy, so that nobody touches it, until verify() has looked how it came out.

    def write(self, number):
        source = random.Random(f"{self.seed}/writer/{number}")
        count = 0
        while not self.stopping.is_set():
            name = source.choice(self.names)
            # Past some number of images deletes win, so that a long run needs no more disk than a short one.
            crowded = self.model.counts()["acknowledged active"] > ACTIVE_IMAGES_MAX
            kind = source.choices(["new", "again", "note", "delete"], [3, 1, 2, 6] if crowded else [6, 2, 3, 1])[0]
            if not self.is_up(name):
                continue
            count += 1
            time.sleep(PAUSE_S)
            with lib.Client(self.cluster, name) as client:
                if kind == "new":
                    self.write_new(client, source, f"w{number}-{count}")
                elif kind == "again":
                    self.write_again(client, source, f"a{number}-{count}")
                elif kind == "note":
                    self.write_note(client, source, f"n{number}-{count}")
                else:
                    self.write_delete(client, source)

    def attempt(self, call):
        """The status of a call, or None when no reply came."""
        try:
            return call().status
        except lib.NETWORK_ERRORS:
            return None

    def unexpected(self, what, status, client):
        self.errors.append(f"{what} through {client.name}: status {status}")

    def write_new(self, client, source, name):
        image_id = lib.new_id()
        # Mostly some chunks and a short one; now and then one that lasts while hosts die.
        size = source.choice([1, 4096, lib.MIB, 4 * lib.MIB, 9 * lib.MIB + 17, 40 * lib.MIB])
        body = lib.Body(f"{self.seed}/{name}", size, shown=True)
        status = self.attempt(lambda: client.create(name, image_id, visibility="public"))
        if status != 201:
            if status is None or status >= 500:
                self.model.created(image_id, name, surely=False)
            else:
                self.unexpected("create", status, client)
            time.sleep(0.05)
            return
        self.model.created(image_id, name)
        self.upload(client, image_id, self.model.images[image_id], body)

    def write_again(self, client, source, name):
        """Uploads to an image whose upload failed in an earlier round."""
        image_id, entry = self.model.take(source, False)
        if image_id:
            self.upload(client, image_id, entry, lib.Body(f"{self.seed}/{name}", 5 * lib.MIB, shown=True))

    def upload(self, client, image_id, entry, body):
        entry["body"] = body
        status = self.attempt(lambda: client.upload(image_id, body))
        if status == 204:
            entry["data"] = {"active"}
            self.model.release(image_id)
        else:
            entry["data"] = {None, "active"}
            if status is not None and status < 500:
                self.unexpected("upload", status, client)

    def write_note(self, client, source, value):
        image_id, entry = self.model.take(source, True)
        if not image_id:
            return
        status = self.attempt(lambda: client.patch(image_id, [{"op": "add", "path": "/note", "value": value}]))
        if status == 200:
            entry["note"] = {value}
            self.model.release(image_id)
        else:
            entry["note"] = entry["note"] | {value}
            if status is not None and status < 500:
                self.unexpected("patch", status, client)

    def write_delete(self, client, source):
        image_id, entry = self.model.take(source, True)
        if not image_id:
            return
        status = self.attempt(lambda: client.delete(image_id))
        if status == 204:
            entry["exists"] = {False}
        else:
            entry["exists"] = {True, False}
            if status is not None and status < 500:
                self.unexpected("delete", status, client)

    def read(self, name):
        """Downloads through one host; while that host lives no download may fail, whoever else dies."""
        source = random.Random(f"{self.seed}/reader/{name}")
        while not self.stopping.is_set():
            if not self.is_up(name):
                time.sleep(0.05)
                continue
            time.sleep(PAUSE_S)
            image_id, body = self.model.readable(source)
            if not image_id:
                continue
            began = time.monotonic()
            try:
                with lib.Client(self.cluster, name) as client:
                    status, digest, size, _ = client.download(image_id)
                if status != 200 or digest != body.sha256:
                    self.model.interrupted.append(f"{name}: {image_id}: {status}, {size} of {body.size} bytes"
                                                  + (", WRONG BYTES" if status == 200 and size == body.size else ""))
                self.model.downloads += 1
            except lib.NETWORK_ERRORS as error:
                if self.is_up(name):
                    self.model.interrupted.append(
                        f"{name}: {image_id} after {time.monotonic() - began:.2f} s: {error!r}")
            finally:
                self.model.release(image_id)


def first_success(cluster, name, since, limit):
    """Seconds from `since` until a create through this host was acknowledged; its id is removed again."""
    while time.monotonic() - since < limit:
        try:
            with lib.Client(cluster, name) as client:
                reply = client.create("probe", timeout=limit)
                if reply.status == 201:
                    took = time.monotonic() - since
                    client.delete(reply.json()["id"])
                    return took
        except lib.NETWORK_ERRORS:
            pass
        time.sleep(0.02)
    return None


def kill_round(cluster, model, results, seed, number, times):
    source = random.Random(f"{seed}/round/{number}")
    allowed, why = busy.allowed(CHANGE_LIMIT_S)
    traffic = Traffic(cluster, model, f"{seed}/{number}").start()
    time.sleep(source.uniform(1.0, 2.5))
    leader = cluster.leader() or cluster.names()[0]
    others = [n for n in cluster.names() if n != leader]
    victim = leader if source.random() < 0.5 else source.choice(others)
    survivors = [n for n in cluster.names() if n != victim]
    what = f"round {number}: {victim} ({'leader' if victim == leader else 'follower'})"

    traffic.down[victim] = True
    killed = cluster.kill(victim)
    took = in_parallel(lambda name: first_success(cluster, name, killed, 15), survivors)
    times.extend(t for t in took.values() if t is not None)
    results.timely(f"{what}: changes accepted again within {CHANGE_LIMIT_S:g} s on each survivor",
                   all(t is not None and t <= allowed for t in took.values()),
                   ", ".join(f"{n} {t:.2f} s" if t is not None else f"{n} not in 15 s" for n, t in took.items()) + why,
                   right=None not in took.values())
    answers = []
    for name in survivors:
        with lib.Client(cluster, name) as client:
            answers += [client.call("GET", "/health/live", token=False).status, client.call("GET", "/v2/images").status]
    results.equal(f"{what}: every survivor answers", set(answers), {200})
    time.sleep(source.uniform(0.5, 2.0))

    began = time.monotonic()
    cluster.start(victim)
    ready = cluster.await_ready(60)
    del traffic.down[victim]
    results.check(f"{what}: the restarted host is up again by itself", ready is not None,
                  f"{time.monotonic() - began:.2f} s from its start")
    time.sleep(0.5)
    results.check(f"{what}: all requests end", traffic.stop())
    results.equal(f"{what}: no unexpected replies", traffic.errors[:5], [])
    results.equal(f"{what}: no download through a living host was interrupted", model.interrupted[:5], [])
    model.interrupted.clear()
    settle(cluster, results, what)
    verify(cluster, model, results, f"{what}: every host agrees with what was acknowledged", 6, f"{seed}/{number}")


def endpoint_of(cluster, name):
    """The admin endpoint's host as one host's catalog and /v1/admin-endpoint name it; None when they differ, or
    while nobody can log in there, as between two leaders."""
    try:
        token, body = cluster.authenticate(name, timeout=3)
    except lib.ClusterFailure:
        return None
    with lib.Client(cluster, name) as client:
        told = client.call("GET", "/v1/admin-endpoint", token=token, timeout=3)
    if told.status != 200:
        return None
    by_url = {h["api_url"].rstrip("/"): h["name"] for h in cluster.hosts()}
    image = next(s for s in body["catalog"] if s["type"] == "image")
    url = next(e["url"] for e in image["endpoints"] if e["interface"] == "admin").rstrip("/")
    record = told.json()
    return (by_url[url], record["epoch"]) if by_url.get(url) == record["host"] else None


def stock_create(env, name):
    """One run of the stock client, which asks the catalog for the admin interface: exit code and output."""
    done = subprocess.run(["openstack", "image", "create", "--disk-format", "raw", "--container-format", "bare",
                           "--file", "/etc/os-release", name], env=env, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
    return done.returncode, done.stdout


def light_create(cluster, name, dead):
    """The same requests without the weight of the stock client: token and catalog from one host, then create and
    upload where its admin interface points. The named host, or None."""
    named = endpoint_of(cluster, name)
    if not named or named[0] == dead:
        return None
    with lib.Client(cluster, named[0]) as client:
        reply = client.create("admin-light", timeout=3)
        if reply.status == 201 and client.upload(reply.json()["id"], b"through the admin interface").status == 204:
            return named
    return None


def kill_endpoint_holder(cluster, results):
    holder, epoch = lib.wait_until(lambda: endpoint_of(cluster, cluster.names()[0]), 10) or (None, None)
    if not results.check("the admin endpoint is assigned", holder is not None, f"{holder}, epoch {epoch}"):
        return
    other = next(n for n in cluster.names() if n != holder)
    env = cluster.environment(other, OS_INTERFACE="admin")
    began = time.monotonic()
    code, out = stock_create(env, "admin-before")
    own = time.monotonic() - began
    allowed, why = busy.allowed(ENDPOINT_LIMIT_S)
    results.check("OS_INTERFACE=admin openstack image create works", code == 0,
                  f"a run takes {own:.2f} s" if code == 0 else out.strip()[-300:])
    killed = cluster.kill(holder)

    # The limit is the service's: what a run of the stock client costs by itself on this machine is not in it.
    named = lib.wait_until(lambda: light_create(cluster, other, holder), 15)
    works = time.monotonic() - killed
    results.timely(f"create and upload at the admin interface work within {ENDPOINT_LIMIT_S:g} s of the holder's death",
                   works <= allowed, f"{named[0]}, epoch {named[1]}, {works:.2f} s after{why}" if named else "not in 15 s",
                   right=named)
    began = time.monotonic()
    code, out = stock_create(env, "admin-after")
    ended = time.monotonic()
    results.check("and OS_INTERFACE=admin openstack image create, begun then, succeeds at once", code == 0,
                  f"a run takes {ended - began:.2f} s, done {ended - killed:.2f} s after the death" if code == 0 else
                  out.strip()[-300:])
    views = {}
    for name in (n for n in cluster.names() if n != holder):
        views[name] = lib.wait_until(lambda n=name: endpoint_of(cluster, n), 5)
    results.check("exactly one host is named, by all, with a newer epoch",
                  len(set(views.values())) == 1 and None not in views.values()
                  and all(v[0] != holder and v[1] > epoch for v in views.values()), str(views))
    cluster.start(holder)
    results.check("the former holder is back", cluster.await_ready(60) is not None)
    after = {n: lib.wait_until(lambda n=n: endpoint_of(cluster, n), 5) for n in cluster.names()}
    results.check("and still one host is named by all", len(set(after.values())) == 1 and None not in after.values(),
                  str(after))


def kill_all(cluster, model, results, seed):
    traffic = Traffic(cluster, model, f"{seed}/all").start()
    time.sleep(2.5)
    names = cluster.names()
    traffic.down.update(dict.fromkeys(names, True))
    cluster.kill(*names)
    results.check("all killed at once: all requests end", traffic.stop())
    results.equal("all killed at once: no unexpected replies", traffic.errors[:5], [])
    model.interrupted.clear()
    began = time.monotonic()
    cluster.start(*names)
    ready = cluster.await_ready(60)
    results.check("all killed at once: the cluster is back by itself", ready is not None,
                  f"{time.monotonic() - began:.2f} s")
    settle(cluster, results, "all killed at once")
    verify(cluster, model, results, "all killed at once: everything acknowledged is there, byte for byte, on each host")


def main():
    seed = lib.seed_from_environment()

    def body(cluster, results):
        results.note(f"SEED={seed} ROUNDS={ROUNDS}")
        model, times = Model(), []
        for number in range(1, ROUNDS + 1):
            kill_round(cluster, model, results, seed, number, times)
        if times:
            times.sort()
            results.note(f"changes accepted again after: min {times[0]:.2f}, median {times[len(times) // 2]:.2f}, "
                         f"max {times[-1]:.2f} s ({len(times)} measures)")
        for _ in range(3 if lib.LONG else 1):
            kill_endpoint_holder(cluster, results)
        kill_all(cluster, model, results, seed)
        results.note(f"{model.counts()}, {model.downloads} downloads during the rounds")

    return lib.run_test("failover", body)


if __name__ == "__main__":
    raise SystemExit(main())
