"""Commands read on one connection, a change has a connection of its own, and `image verify` reads several small images at once."""
import collections
import json
import os
import pathlib
import re
import signal
import socket
import threading

import lib
from lib import mirrors
from lib.data_files import CHUNK, files, flip
from lib.token_door import LOGIN, CountingDoor

AT_ONCE, SMALL = 8, 20


class Watcher(CountingDoor):
    """Notes which images are read together. `before_read(image)` runs before a host is asked to read one."""

    def __init__(self, cluster, before_read=lambda image: None):
        self.before_read = before_read
        self.reading, self.companies, self.reads = set(), [], collections.Counter()
        super().__init__(cluster)

    def answer(self, method, path, body, headers):
        read = re.fullmatch(r"/v1/images/(.*)/verify", path)
        if not read:
            return super().answer(method, path, body, headers)
        with self.lock:
            self.reading.add(read[1])
            self.companies.append(set(self.reading))
        self.before_read(read[1])
        reply = super().answer(method, path, body, headers)
        with self.lock:
            self.reading.remove(read[1])
            self.reads[read[1]] += 1
        return reply


class Limiter(Watcher):
    """A proxy that refuses with `status` to have two images read at once. Each image's first replica gets through."""

    def __init__(self, cluster, status):
        self.status, self.refused = status, threading.Event()
        super().__init__(cluster, lambda image: self.reads[image] == 0 or self.refused.wait(30))
        self.second = threading.Lock()

    def answer(self, method, path, body, headers):
        read = re.fullmatch(r"/v1/images/(.*)/verify", path)
        if not read or self.reads[read[1]] == 0:
            return super().answer(method, path, body, headers)
        if not self.second.acquire(blocking=False):  # pylint: disable=consider-using-with
            self.refused.set()
            return self.status, {}, b"<html>Too many requests</html>"
        try:
            return super().answer(method, path, body, headers)
        finally:
            self.second.release()


class Loser(CountingDoor):
    """Passes on the first request that matches `pattern`, and hangs up in place of its reply."""

    def __init__(self, cluster, pattern):
        self.pattern = pattern
        super().__init__(cluster)

    def answer(self, method, path, body, headers):
        reply = super().answer(method, path, body, headers)
        if re.fullmatch(self.pattern, f"{method} {path}") and self.count(self.pattern) == 1:
            raise ConnectionAbortedError
        return reply


class Closer(CountingDoor):
    """Closes each connection after its first reply without announcing that, as a host does with an idle one."""

    def finish_request(self, request, client_address):
        self.current.socket = request
        super().finish_request(request, client_address)

    def answer(self, method, path, body, headers):
        self.current.socket.shutdown(socket.SHUT_RD)
        return super().answer(method, path, body, headers)


class Balancer(CountingDoor):
    """Gives the first connection to a host that fails with `failure` after the login, and later ones to a healthy host."""

    def __init__(self, cluster, failure):
        self.failure = failure
        super().__init__(cluster)

    def answer(self, method, path, body, headers):
        reply = super().answer(method, path, body, headers)
        return self.failure if method == "GET" and self.current.requests is self.connections[0] else reply


def reading_commands(image):
    return (("image", "show", "image0"), ("image", "delete", "image1", "image2", image, "--dry-run"), ("host", "show", "host1"), ("quota", "show", "demo"))


def is_read(request):
    return request.startswith("GET ")


def all_commands_share(cluster, results, image):
    for words in reading_commands(image):
        with CountingDoor(cluster) as door:
            code, out, err = door.run(*words)
        results.check(f"{words[0]} {words[1]} succeeds", code == 0 and door.count("GET .*") > 0, out + err)
        results.equal("all its reads use the connection of its login", list(filter(is_read, sum(door.connections[1:], []))), [])
        with Closer(cluster) as closer:
            code, _, err = closer.run(*words)
        results.check("and also if the host closes each connection", code == 0, err)
        results.equal("with the same requests", sorted(sum(closer.connections, [])), sorted(sum(door.connections, [])))


def failing_host_is_left(cluster, results):
    for what, failure in (("fails", (503, {}, b'{"error": {"message": "played outage"}}')), ("has no quorum", (200, {"X-Tessera-Stale": "1"}, b"{}"))):
        with Balancer(cluster, failure) as balancer:
            code, out, err = balancer.run("status", "--wait", "--timeout", "60s")
        results.check(f"a command that waits gets away from a host that {what}", code == 0, out + err)
        results.equal("after its first answer", len(balancer.connections[0]), 2)


def one_connection(cluster, results, image, data):
    for words in (("download", image, "--file", "got"), ("export", image, "exported"), ("inspect", "--all")):
        with Watcher(cluster) as watcher:
            code, _, err = watcher.run("image", *words)
        results.check(f"image {words[0]} succeeds", code == 0, err)
        results.equal("on one connection, with its login", len(watcher.connections), 1)
        results.check("and it reads the record only once", words[0] == "inspect" or watcher.count(f"GET /v2/images/{image}") == 1, str(watcher.connections))
    for name in ("got", "exported/data"):
        results.check(f"{name} has the data", pathlib.Path(cluster.dir, name).read_bytes() == data)


def making_commands(image):
    """Each with the number of its changes. They use the files of one_connection."""
    return ((("copy", image, "--name", "copy"), 2), (("import", "exported", "--new-id"), 2), (("upload", "got", "--name", "upload"), 2))


def is_change(request):
    return not request.startswith("GET ") and request not in (LOGIN, "POST /v1/uploads/check")


def changes_apart(cluster, results, image):
    for words, changes in making_commands(image):
        with CountingDoor(cluster) as door:
            code, _, err = door.run("image", *words)
        results.check(f"image {words[0]} succeeds", code == 0, err)
        results.equal("the connection of its login has no change", list(filter(is_change, door.connections[0])), [])
        results.check("each other one has a single change", [list(map(is_change, requests)) for requests in door.connections[1:]] == [[True]] * changes,
                      str(door.connections))


def lost_replies(cluster, results, image):
    creation = r"POST /v2/images(\?.*)?"
    for words, _ in making_commands(image):
        with Loser(cluster, creation) as loser:
            code, _, err = loser.run("image", *words)
        results.equal(f"image {words[0]} does not make its image again when the reply is lost", loser.count(creation), 1)
        results.check("and says that the outcome is unknown", code == 4 and "it is unknown whether" in err, err)
    with Loser(cluster, "GET /v2/images/.*") as loser:
        code, _, err = loser.run("image", "upload", "got", "--name", "upload")
    results.check("a read whose reply is lost is repeated", code == 0 and loser.connections[0][-1] == loser.connections[-1][0], err + str(loser.connections))


def several_at_once(cluster, results, listed, large):
    together = threading.Event()

    def wait_for_company(_):
        if len(watcher.reading) == AT_ONCE or not together.wait(30):
            together.set()

    with Watcher(cluster, wait_for_company) as watcher:
        code, out, err = watcher.run("image", "verify", "--all")
    results.check("all images are verified", code == 0 and out.startswith(f"{len(listed)} images with {2 * len(listed)} replicas"), out + err)
    results.equal("each of them on both hosts", [image for image in listed if watcher.reads[image] < 2], [])
    results.equal("eight small ones at once", max(map(len, watcher.companies)), AT_ONCE)
    results.equal("the large one alone", {len(company) for company in watcher.companies if large in company}, {1})
    results.equal("on eight connections", len(watcher.connections), AT_ONCE)


def limited(cluster, results, listed):
    for status in (429, 503):
        with Limiter(cluster, status) as limiter:
            code, out, err = limiter.run("image", "verify", *listed)
        results.check(f"what a proxy refuses with {status} is read alone", code == 0 and limiter.refused.is_set(), out + err)
        results.equal("and no replica is read twice", limiter.reads, dict.fromkeys(listed, 2))


def interrupted(cluster, results, listed):
    """The third image is still being read when later ones are done."""
    arrived = threading.Event()
    with Watcher(cluster, lambda image: image != listed[2] or arrived.wait(60)) as watcher:
        process = watcher.start("image", "verify", "--all")
        lib.wait_for(lambda: listed[2] in watcher.reading and all(watcher.reads[image] == 2 for image in listed[:2] + listed[3:6]), 60)
        process.send_signal(signal.SIGINT)
        lib.wait_for(lambda: not re.search(r"ShdPnd:\s*0*[1-9a-f]", pathlib.Path(f"/proc/{process.pid}/status").read_text(encoding="ascii")), 60)
        arrived.set()
        out, err = process.communicate(timeout=60)
    results.equal("an interrupted verification fails", process.returncode, 1)
    results.check("it is continued before the first image that was not read whole", f"--after {listed[1]}\n" in err, err)
    results.check("and counts only the images up to there", out.startswith("2 images with 4 replicas"), out)


def damaged(cluster, results, small):
    for path in files(cluster, "host2", "chunks"):
        if os.path.getsize(path) < CHUNK // 2:
            flip(path, 4711)
    with Watcher(cluster) as watcher:
        code, out, err = watcher.run("image", "verify", "--all", "--json")
    results.check("damage in all small images is healed", code == 0, out + err)
    results.equal("and each is named, in the order of the list", json.loads(out)["damaged"],
                  [{"image": image, "host": "host2", "damaged": 1, "healed": True} for image in small])


def body(cluster, results):
    contents = [os.urandom(2 * CHUNK if n == 3 else 50_000) for n in range(SMALL + 1)]
    with lib.Client(cluster, "host1") as client:
        images = [mirrors.upload(client, f"image{n}", data) for n, data in enumerate(contents)]
        listed = [image["id"] for image in client.list()]
    cluster.settle()
    one_connection(cluster, results, images[0], contents[0])
    all_commands_share(cluster, results, images[0])
    failing_host_is_left(cluster, results)
    several_at_once(cluster, results, listed, images[3])
    limited(cluster, results, [image for image in listed if image != images[3]])
    interrupted(cluster, results, sorted(listed, reverse=True))
    damaged(cluster, results, [image for image in listed if image != images[3]])
    changes_apart(cluster, results, images[0])
    lost_replies(cluster, results, images[0])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("round_trips", body, hosts=2, settings={"replicas": "2"}))
