"""Clients that keep working while hosts restart or the network fails."""
import random
import threading
import time

import lib
from lib import NETWORK_ERRORS, history

SLOW_SECONDS = 8  # no request may take longer while a host stops or is away
REGISTERS = 6  # alive at once
PATCH = "application/openstack-images-v2.1-json-patch"


class Load:
    """Creates, shows, downloads and uploads through every host."""

    def __init__(self, cluster, image):
        self.cluster, self.image = cluster, image
        self.small = lib.Body(8, 3 * lib.MIB)
        self.errors, self.done, self.stopping = [], [], set()
        self.end = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(name,)) for name in cluster.names() for _ in range(2)]
        for thread in self.threads:
            thread.start()

    def step(self, client, n):
        if n % 4 == 0:
            return client.create("load").status == 201
        if n % 4 == 1:
            reply = client.show(self.image[0])
            return reply.status == 200 and "X-Tessera-Stale" not in reply.headers
        if n % 4 == 2:
            status, digest, _, _ = client.download(self.image[0])
            return status == 200 and digest == self.image[1].sha256
        image_id = client.create("load").json()["id"]
        good = client.upload(image_id, self.small).status == 204
        if good:
            self.done.append((image_id, self.small))
        return good

    def run(self, name):
        client, n = lib.Client(self.cluster, name), 0
        while not self.end.is_set():
            n, began, excused, error = n + 1, time.monotonic(), name in self.stopping, None
            try:
                error = None if self.step(client, n) else f"step {n % 4} refused"
            except (*lib.NETWORK_ERRORS, KeyError, ValueError) as problem:
                client.close()
                error = repr(problem)
            took = time.monotonic() - began
            excused = excused or name in self.stopping
            if not error and took > SLOW_SECONDS:
                error = f"step {n % 4} took {took:.1f} s"
            if error and not excused:
                self.errors.append((name, error))
            if error:
                time.sleep(0.1)

    def close(self):
        self.end.set()
        for thread in self.threads:
            thread.join()


class Traffic:
    """Clients with a history: one at each host, and two that go from host to host; downloads at each host."""

    def __init__(self, cluster, seed):
        self.cluster, self.seed = cluster, seed
        self.history = history.History()
        self.stopping = threading.Event()
        self.lock = threading.Lock()
        self.live = []  # (image id, deleted soon)
        self.stale_reads = self.fresh_reads = 0
        self.values = {}  # per image: every value that was ever sent
        self.wrong = []
        self.downloads = {name: [] for name in cluster.names()}  # times of those that were whole
        self.failed_downloads = {name: [] for name in cluster.names()}
        self.image_id = self.body = None
        names = cluster.names()
        self.threads = [threading.Thread(target=self.guard, args=(self.client, k, names[k % 5:][:1] or names),
                                         daemon=True) for k in range(5)]
        self.threads += [threading.Thread(target=self.guard, args=(self.download, name), daemon=True)
                         for name in names]

    def start(self):
        with lib.Client(self.cluster, "host1") as client:
            self.body = lib.Body(self.seed, lib.MIB)
            self.image_id = client.create("downloaded").json()["id"]
            if client.upload(self.image_id, self.body).status != 204:
                raise lib.ClusterFailure("the first upload failed")
        lib.wait_for(lambda: all(h["report"]["replicas_present"] == 1 for h in
                                 self.cluster.status("host1")["hosts"]), 20)
        for thread in self.threads:
            thread.start()
        return self

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(60)
        return not any(thread.is_alive() for thread in self.threads)

    def guard(self, function, *arguments):
        try:
            function(*arguments)
        except Exception as error:  # pylint: disable=broad-except
            self.wrong.append(f"{function.__name__}: {error!r}")

    def client(self, number, names):
        source, count, clients = random.Random(f"{self.seed}/{number}"), 0, {}
        while not self.stopping.is_set():
            name, count = source.choice(names), count + 1
            client = clients.setdefault(name, lib.Client(self.cluster, name))
            with self.lock:
                image_id = source.choice(self.live) if len(self.live) >= REGISTERS else None
            try:
                self.operation(client, source, image_id, f"{number}.{count}")
            except NETWORK_ERRORS:
                client.close()
            self.stopping.wait(0.02)

    def operation(self, client, source, image_id, value):
        if image_id is None:
            self.create(client, lib.new_id(), value)
            return
        dice = source.random()
        if dice < 0.6:
            self.read(client, image_id)
        elif dice < 0.98:
            self.write(client, image_id, value)
        else:
            with self.lock:
                if image_id in self.live:
                    self.live.remove(image_id)
            op = self.history.send(image_id, "delete", None, client.name)
            self.changed(op, client.delete(image_id, timeout=4))

    def create(self, client, image_id, value):
        with self.lock:
            self.live.append(image_id)
            self.values[image_id] = {value}
        op = self.history.send(image_id, "create", value, client.name)
        self.changed(op, client.create("register", image_id, reg=value, timeout=4))

    def write(self, client, image_id, value):
        self.values[image_id].add(value)
        op = self.history.send(image_id, "write", value, client.name)
        self.changed(op, client.call("PATCH", f"/v2/images/{image_id}",
                                     [{"op": "add", "path": "/reg", "value": value}], {"Content-Type": PATCH}, timeout=4))

    def changed(self, op, reply):
        """5xx: it may have happened or not. Anything else but success and 404 is a fault of the service."""
        if reply.status in (200, 201, 204):
            self.history.returned(op, history.OK)
        elif reply.status == 404:
            self.history.returned(op, history.MISSING)
        elif reply.status < 500 and not (op.kind == "create" and reply.status == 409):
            self.wrong.append(f"{op!r}: {reply!r}")

    def read(self, client, image_id):
        op = self.history.send(image_id, "read", None, client.name)
        reply = client.show(image_id, timeout=4)
        value = reply.json().get("reg") if reply.status == 200 else None
        if "X-Tessera-Stale" in reply.headers:
            self.stale_reads += 1  # only ever a value that was sent
            if reply.status == 200 and value not in self.values[image_id]:
                self.wrong.append(f"{op!r}: stale read of {value}")
        elif reply.status in (200, 404):
            self.fresh_reads += 1
            self.history.returned(op, history.OK if reply.status == 200 else history.MISSING, value)
        elif reply.status < 500:
            self.wrong.append(f"{op!r}: {reply!r}")

    def download(self, name):
        client = lib.Client(self.cluster, name)
        while not self.stopping.is_set():
            began = time.monotonic()
            try:
                status, digest, _, _ = client.download(self.image_id, timeout=8)
                if status != 200:
                    self.failed_downloads[name].append((began, str(status)))
                elif digest != self.body.sha256:
                    self.wrong.append(f"{name} served other bytes")
                else:
                    self.downloads[name].append(time.monotonic())
            except NETWORK_ERRORS as error:
                client.close()
                self.failed_downloads[name].append((began, repr(error)))
            self.stopping.wait(0.15)
