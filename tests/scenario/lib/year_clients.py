"""The steady clients of cluster/test_year.py. They know only the virtual IP, and note what they get and when."""
import contextlib
import hashlib
import http.client
import json
import random
import socket
import threading
import time
import urllib.parse

import lib

ACTIONS = ("login", "download", "upload")
SIZES = (20_000, 90_000, 300_000, 300_000, lib.MIB, lib.MIB, 5 * lib.MIB)
IMAGES_KEPT, BOOT_BYTES, CONNECT_SECONDS = 25, 3 * lib.MIB, 2


class Refused(Exception):
    """A host has answered with an error."""


class Clients:
    """Use it as a context."""

    def __init__(self, lab):
        self.lab, self.source, self.ending, self.threads = lab, random.Random(lab.seed), threading.Event(), []
        self.token = lab.token("virtual")
        self.tries = {action: [] for action in ACTIONS}  # (when, None or what went wrong)
        self.holders, self.said, self.cuts, self.wrong = [(0, [])], [], [], []
        self.live, self.unsure, self.deleted = {}, {}, []  # {id: digest} of acknowledged images, and of those without an answer
        self.steady = self.boot_image = None

    def __enter__(self):
        self.steady, self.boot_image = self.store(lib.Body(1, 1000)), self.store(lib.Noise(2, BOOT_BYTES))
        self.live.clear()  # nobody deletes these two
        loops = ((self.attempt, 0.8, "login"), (self.attempt, 0.4, "download"), (self.attempt, 0.8, "upload"), (self.boot, 2),
                 (self.look, 0.2), (self.read_status, 1))
        self.threads = [threading.Thread(target=self.loop, args=loop, daemon=True) for loop in loops]
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        for thread in self.threads:
            thread.join()

    def loop(self, step, pause, *arguments):
        try:
            while not self.ending.wait(pause):
                step(*arguments)
        except Exception as error:  # pylint: disable=broad-except
            self.wrong.append(f"a client has ended with {error!r}")

    # ---- requests ----

    @contextlib.contextmanager
    def request(self, method, path, body=None, timeout=4, address=None):
        """Yields the reply. It follows a redirect as Nova does, and gives up early on a silent address, because TCP would wait longer and longer."""
        headers = {"X-Auth-Token": self.token, "Content-Type": "application/json" if isinstance(body, dict) else "application/octet-stream"}
        connection = http.client.HTTPSConnection(address or self.lab.virtual_ip, 9292, timeout=CONNECT_SECONDS, context=self.lab.tls())
        with contextlib.closing(connection):
            connection.connect()
            connection.sock.settimeout(timeout)
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
            connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers)
            reply = connection.getresponse()
            if reply.status != 307:
                yield reply
                return
        target = urllib.parse.urlsplit(reply.headers["Location"])
        with self.request(method, urllib.parse.urlunsplit(("", "", target.path, target.query, "")), body, timeout, target.hostname) as reply:
            yield reply

    def call(self, method, path, body=None, timeout=4):
        with self.request(method, path, body, timeout) as reply:
            return lib.Reply(reply.status, reply.headers, reply.read())

    def expect(self, status, *request, **options):
        reply = self.call(*request, **options)
        if reply.status != status:
            raise Refused(f"{request[0]} gets {reply!r}")
        return reply

    def attempt(self, action):
        error = None
        try:
            getattr(self, action)()
        except (Refused, *lib.NETWORK_ERRORS) as raised:
            error = raised
        self.tries[action].append((time.monotonic(), error))

    def login(self):
        domain = {"name": "Default"}
        self.expect(201, "POST", "/identity/v3/auth/tokens", {"auth": {
            "identity": {"methods": ["password"], "password": {"user": {"name": "admin", "password": self.lab.password, "domain": domain}}},
            "scope": {"project": {"name": "admin", "domain": domain}}}})

    def fetch(self, image, digest):
        """Notes a reply that no acknowledged image may get, unless the image is being deleted."""
        reply = self.call("GET", f"/v2/images/{image}/file")
        right = reply.status == 200 and hashlib.sha256(reply.data).hexdigest() == digest
        if not right and (image in self.live or image == self.steady[0]):
            if reply.status in (200, 204, 404):
                self.wrong.append(f"the acknowledged image {image} gets {reply.status} with {len(reply.data)} bytes")
            raise Refused(f"a download gets {reply!r}")
        return right

    def download(self):
        if not self.fetch(*self.source.choice([self.steady, *self.live.copy().items()])):
            self.fetch(*self.steady)
        if self.deleted:
            with contextlib.suppress(*lib.NETWORK_ERRORS):
                reply = self.call("GET", f"/v2/images/{self.source.choice(self.deleted[-8:])}", timeout=2)
                if reply.status == 200 and not reply.headers["X-Tessera-Stale"]:
                    self.wrong.append(f"the deleted image {reply.json()['id']} is back")

    def store(self, body):
        image = self.expect(201, "POST", "/v2/images", {"name": "steady", "disk_format": "raw", "container_format": "bare"}).json()["id"]
        self.unsure[image] = body.sha256
        self.expect(204, "PUT", f"/v2/images/{image}/file", bytes(body), timeout=9)
        self.live[image] = body.sha256
        self.unsure.pop(image, None)
        return image, body.sha256

    def upload(self):
        self.store(lib.Body(self.source.getrandbits(32), self.source.choice(SIZES)))
        if len(self.live) > IMAGES_KEPT:
            image = self.source.choice(list(self.live))
            self.unsure[image] = self.live.pop(image)
            with contextlib.suppress(*lib.NETWORK_ERRORS):
                if self.call("DELETE", f"/v2/images/{image}").status == 204:
                    self.unsure.pop(image, None)
                    self.deleted.append(image)

    def boot(self):
        """A download that takes some seconds, and that Nova would not resume."""
        began, size = time.monotonic(), None
        with contextlib.suppress(*lib.NETWORK_ERRORS), self.request("GET", f"/v2/images/{self.boot_image[0]}/file", timeout=30) as reply:
            size = 0 if reply.status == 200 else None
            while size is not None and (data := reply.read(32 << 10)):
                size += len(data)
                self.ending.wait(0.04)
        if size not in (None, BOOT_BYTES):
            self.cuts.append(began)

    def look(self):
        self.holders.append((time.monotonic(), self.lab.holders()))

    def read_status(self):
        """Only a host with a quorum or with the address speaks for the clients."""
        for member in list(self.lab.members):
            with contextlib.suppress(KeyError, ValueError, *lib.NETWORK_ERRORS), contextlib.closing(lib.LocalConnection(member.socket, 0.7)) as connection:
                connection.request("GET", "/v1/status")
                status = json.loads(connection.getresponse().read())
                if status["ready"] or member.name in self.holders[-1][1]:
                    self.said.append((time.monotonic(), member.name, {action: status["service"][action]["answer"] for action in ACTIONS}))

    # ---- what they have seen since some time ----

    def work(self, seconds=30):
        began = time.monotonic()
        return lib.wait_until(lambda: all(any(when > began and not error for when, error in self.tries[action][-3:]) for action in ACTIONS), seconds, 0.2)

    def longest_wait(self, action, since):
        times = [since, *(when for when, error in self.tries[action] if when > since and not error), time.monotonic()]
        return max(later - earlier for earlier, later in zip(times, times[1:]))

    def refusals(self, since):
        return [f"{action}: {error}" for action in ACTIONS for when, error in self.tries[action] if when > since and isinstance(error, Refused)]

    def longest_overlap(self, since):
        """For how long two machines have had the address without a break."""
        longest, first = 0, None
        for when, names in self.holders:
            first = (first or when) if len(names) > 1 and when > since else None
            longest = max(longest, when - first) if first else longest
        return longest

    def longest_untruth(self, since):
        """(seconds, text) of the longest time in which one host's status has contradicted the clients."""
        worst = (0, "")
        for action in ACTIONS:
            tries, runs = [(when, not error) for when, error in self.tries[action] if when > since - 10], {}
            for when, name, answers in [said for said in self.said if said[0] > since]:
                near = [good for tried, good in tries if abs(tried - when) < 1.5] or [False]
                first, last = runs.pop(name, (when, when))
                if (answers[action] == "yes" and not any(near)) or (answers[action] == "no" and all(near)):
                    runs[name] = (first if when - last < 4 else when, when)
                    worst = max(worst, (when - runs[name][0], f"{name} says {answers[action]} for {action}"))
        return worst

    def check_images(self):
        """Each acknowledged image is right. One whose upload or deletion broke off is gone, can be uploaded again, or is right too."""
        def is_right(image, digest):
            with contextlib.suppress(Refused):
                return self.fetch(image, digest) or image not in self.live
            return False

        def is_decided(image, digest):
            reply = self.call("GET", f"/v2/images/{image}")
            state = "deleted" if reply.status == 404 else reply.json()["status"]
            return state in ("deleted", "queued") or (state == "active" and is_right(image, digest) and self.fetch(image, digest))

        for image, digest in self.live.copy().items():
            if not lib.wait_until(lambda: is_right(image, digest), 30, 0.3):  # pylint: disable=cell-var-from-loop
                self.wrong.append(f"the acknowledged image {image} is not served")
        for image, digest in self.unsure.copy().items():
            if not lib.wait_until(lambda: is_decided(image, digest), 30, 0.3):  # pylint: disable=cell-var-from-loop
                self.wrong.append(f"the image {image}, whose upload broke off, is neither queued nor right")
            self.unsure.pop(image, None)
