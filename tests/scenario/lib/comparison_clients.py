"""The clients of the comparison's real sites (comparison_sites.py), and the search for what they have lost."""
import concurrent.futures
import contextlib
import functools
import hashlib
import itertools
import os
import random
import threading
import time

import lib
from lib import busy_site
from lib.busy_site import PATIENCE
from lib.comparison import Harm

FAILURES = (AssertionError, lib.ClusterFailure, *lib.NETWORK_ERRORS)
BEGUN_MIB = 8  # two whole chunks
REFUSED_WITHIN_S = 16  # by then, every release has given up on a token


class Outdated(AssertionError):
    """An image that was acknowledged is unknown, or has other bytes."""


def download(client, image, body, sink=None):
    shown = client.show(image, PATIENCE)
    if shown.status == 404:
        raise Outdated(f"show: {shown!r}")
    busy_site.expect("show", shown, 200)
    status, digest, *_ = client.download(image, PATIENCE, sink=sink)
    expect_image(status, digest == body.sha256, "")


def read_download(client, body):
    reply = client.connection.getresponse()
    data = reply.read()
    expect_image(reply.status, data == bytes(body), data[:200])


def expect_image(status, is_right, text):
    if status in (200, 204, 404) and not is_right:
        raise Outdated(f"download: {status} without the image's bytes")
    assert status == 200, f"download: {status} {text}"


class Clients:
    """They never repeat a request, and note each harm. All of them have finished when the block ends."""

    def __init__(self, site, cell):
        self.site, self.harms, self.acknowledged, self.jobs, self.gathered = site, [], [], [], []
        self.uses_cache = cell.state != "superseded"  # chance decides whether it asks that host, and its harms would hide those of HAProxy
        self.pool = concurrent.futures.ThreadPoolExecutor(200)
        self.over, self.hurry = threading.Event(), threading.Event()  # the second lets the long transfers finish
        self.template = self.stored(lib.Body(1, 50_000))
        self.large = self.stored(lib.Body(2, 32 * lib.MIB)) if cell.long_transfers else None  # more than the sockets on its way can hold

    def stored(self, body):
        with self.site.client() as client:
            return busy_site.upload(client, body), body

    def __enter__(self):
        self.start(self.watch_address)
        return self

    def __exit__(self, *_):
        self.over.set()
        self.hurry.set()
        for job in self.jobs:  # a job that is still running may add others
            job.result()
        self.pool.shutdown()

    def start(self, *call):
        self.jobs.append(job := self.pool.submit(*call))
        return job

    def note(self, kind, began, detail):
        self.harms.append(Harm(kind, began, time.monotonic(), " ".join(detail.split())[:200]))

    def attempt(self, kind, job, client, began=None):
        began = began or time.monotonic()
        try:
            with client:
                job(client)
        except FAILURES as error:
            self.note("outdated answer" if isinstance(error, Outdated) else kind, began, str(error) if isinstance(error, AssertionError) else repr(error))

    def watch_address(self):
        holder = self.site.holder()
        while holder and not self.over.wait(0.2):
            if (now := self.site.holder()) not in (None, holder):
                self.note("move", time.monotonic(), f"from {holder.name} to {now.name}")
                holder = now

    def short_download(self, client):
        download(client, *self.template)

    def short_upload(self, client):
        body = lib.Body(random.getrandbits(30), 20_000)
        self.acknowledged.append((busy_site.upload(client, body), body.sha256))

    def arrive(self):
        """They come by the clock, so all releases get equally many."""
        def arrivals():
            direct = [("failed download", self.short_download, False), ("failed upload", self.short_upload, False)]
            cached = [(f"{kind} through the cache", job, True) for kind, job, _ in direct if self.uses_cache]
            began = time.monotonic()
            for number, (kind, job, through_cache) in enumerate(itertools.cycle(direct * 2 + cached)):
                if self.over.wait(max(0, began + number * 0.4 - time.monotonic())):
                    return
                self.start(self.attempt, kind, job, self.site.client(through_cache))
        self.start(arrivals)

    def long_download(self, client, under_way):
        def slowly(_):
            under_way.set()
            self.hurry.wait(2)
        download(client, *self.large, sink=slowly)

    def long_upload(self, client, under_way):
        image, sent = lib.new_id(), []

        def pieces():
            while not self.hurry.wait(0.25):
                sent.append(bytes(1024) + os.urandom(20_000))  # the zeros are the header of no format
                yield sent[-1]
                if len(sent) == 3:
                    under_way.set()
        busy_site.expect("create", client.create(image, image, timeout=PATIENCE), 201)
        busy_site.expect("upload", client.upload(image, pieces(), timeout=PATIENCE), 204)
        self.acknowledged.append((image, hashlib.sha256(b"".join(sent)).hexdigest()))

    def begin_long_transfers(self, count):
        """They begin one after the other, so that HAProxy gives each of @count hosts one of either kind."""
        for kind, job in (("cut download", self.long_download), ("cut upload", self.long_upload)):
            for _ in range(count):
                under_way = threading.Event()
                self.start(self.attempt, kind, functools.partial(job, under_way=under_way), self.site.client())
                lib.wait_for(under_way.is_set, 60)

    def gather(self, count):
        """A crowd connects beforehand, so that its requests arrive together even on a busy machine."""
        self.gathered = [self.site.client() for _ in range(count)]
        for client in self.gathered:
            client.call("GET", "/", token=False, timeout=PATIENCE)  # a connection without any request would soon be closed

    def rush(self, delay):
        """Each one asks for an image with a new token. From the last request on, Keystone needs delay() seconds for a token."""
        (image, body), sent, began = self.template, threading.Event(), time.monotonic()

        def validate(_):
            sent.wait()
            time.sleep(delay())
        self.site.keystone.validate = validate
        for client in self.gathered:
            with contextlib.suppress(*lib.NETWORK_ERRORS):  # reading the reply then fails too
                client.connect(PATIENCE).request("GET", f"/v2/images/{image}/file", headers=client.headers(None))
        sent.set()
        for client in self.gathered:
            self.attempt("failed download", functools.partial(read_download, body=body), client, began)
        self.site.keystone.validate = None

    def arrive_beside_hanging_tokens(self, per_second, seconds):
        """Keystone never answers about the tokens of one directory. After every tenth of them comes another user."""
        released, began = threading.Event(), time.monotonic()

        def validate(request):
            if request.headers["X-Subject-Token"].startswith("hangs"):
                released.wait()

        def send_hanging(client):
            with contextlib.suppress(*lib.NETWORK_ERRORS):
                client.connect(PATIENCE).request("GET", "/v2/images", headers=client.headers("hangs" + lib.new_id()))
        self.site.keystone.validate, waiting, others = validate, [], []
        with contextlib.ExitStack() as hanging:
            hanging.callback(released.set)
            for number in range(per_second * seconds):
                time.sleep(max(0, began + number / per_second - time.monotonic()))
                waiting.append(hanging.enter_context(self.site.client()))
                send_hanging(waiting[-1])
                if len(waiting) > per_second * REFUSED_WITHIN_S:
                    waiting.pop(0).close()
                if number % 10 == 9:
                    others.append(self.start(self.attempt, "failed download", self.short_download, self.site.client()))
            concurrent.futures.wait(others)
        self.site.keystone.validate = None

    def compete(self, mib, heads):
        """Two uploads of @mib MiB begin in turn while each would fit. They pause after their first @heads MiB, and then send the rest
        side by side. One of them must succeed."""
        began, both_begun, both_paused = time.monotonic(), threading.Event(), threading.Event()

        def pieces(body, head):
            for number, piece in enumerate(body.pieces()):
                if number >= BEGUN_MIB:
                    both_begun.wait()
                if number >= head:
                    both_paused.wait()
                    time.sleep(0.05)
                yield piece

        def upload(body, head):
            headers = {"Content-Type": "application/octet-stream", "Content-Length": str(body.size)}
            with contextlib.suppress(*lib.NETWORK_ERRORS), self.site.client() as client:
                busy_site.expect("create", client.create(image := lib.new_id(), image, timeout=PATIENCE), 201)
                reply = client.call("PUT", f"/v2/images/{image}/file", pieces(body, head), headers, timeout=PATIENCE)
                if reply.status == 204:
                    self.acknowledged.append((image, body.sha256))
                return reply.status
            return None

        def await_stored(stored_mib):
            lib.wait_for(lambda: min(map(self.site.used_mib, self.site.members)) >= stored_mib, 60)
        uploads = []
        try:
            for head in heads:
                uploads.append(self.start(upload, lib.Noise(head, mib * lib.MIB), head))
                await_stored(BEGUN_MIB * len(uploads))
            both_begun.set()
            await_stored(sum(heads))
        finally:
            both_begun.set()
            both_paused.set()
        if 204 not in (statuses := [job.result() for job in uploads]):
            self.note("failed upload", began, f"one of two uploads would fit, but they got {statuses}")


def is_served(site, image, digest):
    with contextlib.suppress(*FAILURES), site.client() as client:
        return client.download(image, 10)[:2] == (200, digest)
    return False


def works(site):
    """Several times in a row, so that each host behind HAProxy has its turn."""
    with contextlib.suppress(*FAILURES):
        for number in range(2 * site.count):
            with site.client() as client:
                body = lib.Body(number, 1000)
                download(client, busy_site.upload(client, body), body)
        return True
    return False


def look_for_losses(site, clients):
    began = time.monotonic()
    if not lib.wait_until(lambda: works(site), 90, 1):
        clients.note("no recovery", began, "requests fail although the trouble has ended")
    missing = clients.acknowledged
    for pause in (0, 2, 4, 8):
        time.sleep(pause if missing else 0)
        missing = [image for image in missing if not is_served(site, *image)]
    for image, _ in missing:
        clients.note("loss", began, f"the acknowledged image {image} cannot be downloaded")
