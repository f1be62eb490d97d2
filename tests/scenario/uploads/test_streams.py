"""A pipe, and a disk that is unpacked on its way, travel as a stream of acknowledged pieces."""
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import lzma
import pathlib
import queue
import random
import re
import signal
import subprocess
import sys
import zlib

import lib
from lib import MIB, machines, privileges, releases, small_disks
from lib.compressible import first_host, login_of, metric, new_cache, request, token_of
from lib.upload_command import TESSERA

PIECE = 16 * MIB
SETTINGS = {"chunk_bytes": "4MiB"}
NOISE = random.Random(1).randbytes(MIB)
THIN = b"\1" * 4096 + NOISE + bytes(40 * MIB) + NOISE + b"an odd end"  # three pieces
FIRST = PIECE + 2 * MIB  # the first piece leaves, and the second does not
POOL = concurrent.futures.ThreadPoolExecutor(4)


class Piped:
    """The command, whose standard input the test writes."""

    def __init__(self, environment, *words):
        self.process = subprocess.Popen([TESSERA, "image", "upload", "-", *words], env=environment,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def write(self, data):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(data)
            self.process.stdin.flush()
        return self

    def end(self, data=b""):
        """(exit code, id, messages)"""
        out, said = self.process.communicate(data, timeout=200)
        return self.process.returncode, out.decode().strip(), said.decode()


def owner_of(host):
    return host.call("GET", "/identity/v3/projects?name=admin").json()["projects"][0]["id"]


def uploads(host):
    return host.call("GET", f"/v1/uploads?owner={owner_of(host)}").json()["uploads"]


def images(host):
    return {image["id"]: image["status"] for image in host.call("GET", "/v2/images").json()["images"]}


def paused(host, *words):
    """A command whose first piece is stored, and whose producer pauses."""
    def stored():
        shown = [host.call("GET", f"/v1/uploads/{u['id']}").json() for u in uploads(host) if u["id"] not in before]
        return any(upload["size"] == PIECE and not upload["missing"] for upload in shown)

    before = {upload["id"] for upload in uploads(host)}
    command = Piped(login_of(host), *words).write(THIN[:FIRST])
    lib.wait_for(stored, 60)
    return command


def check_stored(results, what, host, outcome, data=THIN):
    code, image, said = outcome
    shown = host.call("GET", f"/v2/images/{image}").json() if code == 0 else {}
    results.check(what, shown.get("os_hash_value") == hashlib.sha512(data).hexdigest(), f"exit {code}: {said}")


def check_failed(results, what, host, outcome, code, words):
    results.check(what, outcome[0] == code and words in outcome[2], outcome)
    results.equal("and leaves nothing", (images(host), uploads(host)), ({}, []))


def run(host, *words):
    done = subprocess.run([TESSERA, "image", "upload", *words], env=login_of(host), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=200, check=False)
    return done.returncode, done.stdout.strip(), done.stderr


def bytes_on_the_link(site, results):
    def cost(what, send, data=THIN):
        before = metric(host, "client_bytes_in_total")
        check_stored(results, f"{what} arrives", host, send(), data)
        return metric(host, "client_bytes_in_total") - before

    host = first_host(site, **SETTINGS)
    plain, packed = pathlib.Path(site.dir, "disk.raw"), pathlib.Path(site.dir, "disk.raw.xz")
    plain.write_bytes(THIN)
    packed.write_bytes(lzma.compress(THIN, preset=0))
    vendor = hashlib.sha256(packed.read_bytes()).hexdigest()
    as_file = cost("a file", lambda: run(host, plain))
    for what, send in (("a pipe", lambda: Piped(login_of(host), "--name", "disk").end(THIN)),
                       ("an archive", lambda: run(host, packed, "--unpack", "--sha256", vendor))):
        sent = cost(what, send)
        results.check("and costs the link what the file does", sent <= 1.15 * as_file, f"{sent} against {as_file}")
    late = NOISE * 4 + bytes(30 * MIB) + b"the same line\n" * MIB
    sent = cost("a disk with text at its end", lambda: Piped(login_of(host), "--name", "late").end(late), late)
    results.check("which is compressed on a fast link too", sent < 5 * MIB, sent)
    for size, streams in ((PIECE - 1, False), (PIECE, True), (2 * PIECE, True)):
        data = THIN[:size]
        sent = cost(f"a pipe of {size} bytes", lambda data=data: Piped(login_of(host), "--name", "d").end(data), data)
        results.equal("as a stream, if it fills a piece", sent < size / 2, streams)
    local = Piped({}, "--socket", host.socket, "--name", "local")
    check_stored(results, "a stream passes the local socket", host, local.end(THIN))


def failures(site, results):
    host = first_host(site, **SETTINGS)
    command = paused(host, "--name", "disk")
    command.process.send_signal(signal.SIGINT)
    command.process.wait(60)  # while its producer still pauses
    check_failed(results, "Ctrl-C cancels the stream", host, command.end(), 1, "interrupted")

    wrong = Piped(login_of(host), "--name", "disk", "--sha256", "0" * 64).end(THIN)
    check_failed(results, "a wrong checksum fails", host, wrong, 1, "does not match")
    packed = lzma.compress(THIN, preset=0)
    for what, data in (("cut", packed[:-100]), ("damaged", packed[:-5000] + b"damage" + packed[-4994:])):
        outcome = Piped(login_of(host), "--name", "disk", "--unpack").end(data)
        check_failed(results, f"an archive that is {what} at its end fails", host, outcome, 3, "standard input")
    outcome = Piped(login_of(host), "--name", "disk", "--disk-format", "qcow2").end(THIN)
    check_failed(results, "a wrong format is refused", host, outcome, 3, "HTTP 415")

    command = paused(host, "--name", "disk")
    host.call("DELETE", f"/v2/images/{next(iter(images(host)))}")
    outcome = command.end(THIN[FIRST:])
    results.check("the command notices that its image is deleted", outcome[0] == 3 and "deleted" in outcome[2], outcome)


def pauses(site, results):
    """A stream lives for no longer than stage_life_ms without a renewal."""
    host = first_host(site, stage_life_ms="15s", **SETTINGS)
    living, killed = paused(host, "--name", "living"), paused(host, "--name", "killed")
    killed.process.kill()
    killed.end()
    results.check("the hosts delete the image of a killed command", lib.wait_until(lambda: len(images(host)) == 1, 90))
    check_stored(results, "a command that has paused for longer goes on", host, living.end(THIN[FIRST:]))


def slow_start(site, results):
    """The producer pauses within the first piece."""
    def begun(size):
        command = Piped(login_of(host), "--name", "disk", "--disk-format", "raw").write(THIN[:size])
        results.check(f"the image is saving after {size} bytes",
                      lib.wait_until(lambda: "saving" in images(host).values(), 60), images(host))
        return command

    host = first_host(site, **SETTINGS)
    command = begun(MIB)
    command.process.send_signal(signal.SIGINT)
    command.process.wait(60)
    check_failed(results, "Ctrl-C ends it", host, command.end(), 1, "interrupted")
    for first, size in ((MIB, len(THIN)), (MIB, PIECE), (MIB, PIECE - 1), (0, 0)):
        command, before = begun(first), metric(host, "client_bytes_in_total")
        host.must("image", "delete", "--status", "queued", "--yes")
        check_stored(results, f"a cleanup spares it, and {size} bytes arrive", host, command.end(THIN[first:size]),
                     THIN[:size])
        results.equal("as a stream, if they fill a piece", metric(host, "client_bytes_in_total") - before < size / 2,
                      size >= PIECE)
    results.equal("no upload is left", uploads(host), [])


def host_dies(site, results):
    one = first_host(site, election_ms="1s", suspect_ms="2s", down_ms="4s", **SETTINGS)
    two, three = (site.machine(**{key: one.settings[key] for key in ("chunk_bytes", "election_ms")}).start()
                  for _ in range(2))
    two.join(one)
    three.join(one)
    machines.await_voters(one, two, three)
    command = paused(one, "--name", "disk", "--replace")
    one.kill()
    check_stored(results, "a stream survives the death of its host", two, command.end(THIN[FIRST:]))
    results.equal("and its image is published", list(images(two).values()), ["active"])


def quota(site, results):
    def limit(**limits):
        results.equal(f"the quota is {limits}", host.call("PUT", "/v1/quotas/default", {"limits": limits}).status, 200)

    host = first_host(site, **SETTINGS)
    limit(image_size_total=len(THIN) // MIB + 2)
    first = paused(host, "--name", "disk")
    outcome = Piped(login_of(host), "--name", "disk").end(THIN)
    results.check("a second run does not take the quota of one that lives", outcome[0] == 3 and "413" in outcome[2],
                  outcome)
    check_stored(results, "which goes on", host, first.end(THIN[FIRST:]))

    def as_pipe():
        return Piped(login_of(host), "--name", "disk").end(THIN)

    def as_file():
        path = pathlib.Path(site.dir, "disk.raw")
        path.write_bytes(THIN)
        return run(host, path, "--name", "disk", "--wait", "0")

    size = {"image_size_total": len(THIN) // MIB + 2}
    for limits, again in ((size, as_pipe), (size, as_file), ({"image_count_total": 1}, as_pipe)):
        for image in images(host):
            host.call("DELETE", f"/v2/images/{image}")
        limit(**limits)
        first = paused(host, "--name", "disk")
        first.process.kill()
        first.end()
        outcome = again()
        check_stored(results, f"a run after a kill fits the same quota ({again.__name__})", host, outcome)
        results.equal("and the killed run's image is gone", images(host), {outcome[1]: "active"})


class Put:
    """A PUT without a length, as Nova sends it, with the methods of Piped."""

    def __init__(self, host, at):
        fields = {"disk_format": "raw", "container_format": "bare", "owner": owner_of(host)}
        self.image, self.blocks = host.call("POST", "/v2/images", fields).json()["id"], queue.Queue()
        self.reply = POOL.submit(request, host, at, "PUT", f"/v2/images/{self.image}/file", iter(self.blocks.get, None),
                                 {"Content-Type": "application/octet-stream"})

    def write(self, data):
        self.blocks.put(data)

    def end(self, data):
        self.blocks.put(data)
        self.blocks.put(None)
        status = self.reply.result(200).status
        return 0 if status == 204 else 3, self.image, f"HTTP {status}"


class Packed(Piped):
    """The command unpacks what the test writes."""

    def __init__(self, environment, *words):
        super().__init__(environment, *words, "--unpack")
        self.packer = zlib.compressobj(1, wbits=31)

    def write(self, data):
        return super().write(self.packer.compress(data) + self.packer.flush(zlib.Z_SYNC_FLUSH))

    def end(self, data=b""):
        return super().end(self.packer.compress(data) + self.packer.flush())


def rivals(site, results):
    """Two uploads of unknown size reach the quota, the earlier one first. It waits until the later one gives way."""
    def begun(route, name):
        before = used()
        upload = routes[route](name)
        upload.write(THIN[:FIRST])
        lib.wait_for(lambda: used() >= before + PIECE // MIB, 60)
        return upload

    def used():
        return json.load(request(host, host, "GET", "/v2/info/usage", None, {}))["usage"]["image_size_total"]["usage"]

    host = first_host(site, **SETTINGS)
    cache = new_cache(site, host, lib.BIN) if lib.LONG else None
    routes = {"pipe": lambda name: Piped(login_of(host), "--name", name), "put": lambda _: Put(host, host),
              "archive": lambda name: Packed(login_of(host), "--name", name), "cache": lambda _: Put(host, cache)}
    host.call("PUT", "/v1/quotas/default", {"limits": {"image_size_total": len(THIN) // MIB + 2}})
    others = [("archive", "archive"), ("cache", "cache"), ("pipe", "put"), ("put", "pipe")]
    for first, second in [("pipe", "pipe")] + others * lib.LONG:
        earlier, later = begun(first, "web"), begun(second, "db")
        ending = POOL.submit(earlier.end, THIN[FIRST:])
        concurrent.futures.wait([ending], 2)  # meanwhile it reaches the quota
        later.write(THIN[FIRST:FIRST + PIECE])  # and then its producer pauses
        check_stored(results, f"an earlier {first} gets the quota", host, ending.result(200))
        outcome = later.end(THIN[FIRST + PIECE:])
        results.check(f"because a later {second} has given way", outcome[0] == 3 and "413" in outcome[2], outcome)
        for image in images(host):
            host.call("DELETE", f"/v2/images/{image}")


def unknown_end(site, results):
    """The command cannot know what a host that it no longer reaches has made of the data."""
    host = first_host(site, **SETTINGS)
    command = paused(host, "--name", "disk", "--wait", "0")
    image = next(iter(images(host)))
    host.kill()
    code, _, said = command.end(THIN[FIRST:])
    results.check("without a host it ends as --wait says", code == 4 and "no host accepts" in said, said)
    results.check("and says only what it knows", f"{image} may still exist, with or without its data" in said, said)


def ruled_login(site, results):
    """Its rules are about the path of the PUT."""
    host = first_host(site, **SETTINGS)
    headers = {"X-Auth-Token": token_of(host), "Content-Type": "application/json"}
    user = host.call("GET", "/identity/v3/users?name=admin").json()["users"][0]["id"]
    rules = [{"service": "image", "method": method, "path": "/**"} for method in ("GET", "POST", "PUT")]
    body = json.dumps({"application_credential": {"name": "ruled", "access_rules": rules}})
    with contextlib.closing(http.client.HTTPSConnection(
            "127.0.0.1", host.ports[0], context=lib.trusting(host.data / "certs/ca.pem"))) as connection:
        connection.request("POST", f"/identity/v3/users/{user}/application_credentials", body, headers)
        made = json.load(connection.getresponse())["application_credential"]
    login = {key: login_of(host)[key] for key in ("OS_AUTH_URL", "OS_CACERT", "HOME")}
    login.update(OS_AUTH_TYPE="v3applicationcredential", OS_APPLICATION_CREDENTIAL_ID=made["id"],
                 OS_APPLICATION_CREDENTIAL_SECRET=made["secret"])
    check_stored(results, "a login that may not open a stream uploads", host, Piped(login, "--name", "disk").end(THIN))
    results.check("in one request", metric(host, "client_bytes_in_total") > len(THIN))


def previous_release(site, results):
    host = first_host(site, releases.release(), **SETTINGS)
    outcome = Piped(login_of(host), "--name", "disk").end(THIN)
    check_stored(results, "a host of the previous release takes a stream", host, outcome)
    results.check("without its zeros", metric(host, "client_bytes_in_total") < len(THIN) / 2)


def full_disk(cluster, results):
    with small_disks.SmallDisks(cluster) as disks:
        if not disks.move("host1"):
            lib.skip_rest(privileges.missing("loop"))
        cluster.await_ready()
        with lib.Client(cluster, "host1") as client:
            command = Piped(cluster.environment("host1"), "--name", "disk").write(THIN[:FIRST])
            lib.wait_for(lambda: client.call("GET", "/v1/uploads").json()["uploads"], 60)
            small_disks.leave(cluster, "host1", disks.mounted["host1"], 60)
            code, _, said = command.end(bytes(lib.Noise(1, 80 * MIB)))
            results.check("a full disk ends the stream", code == 3 and re.search("room.*HTTP 413", said), (code, said))
            left = [client.call("GET", path).json()[path[4:]] for path in ("/v2/images", "/v1/uploads")]
            results.equal("and nothing is left", left, [[], []])


if __name__ == "__main__":
    SHORT = (failures, host_dies, rivals, unknown_end)
    STORIES = (*SHORT, bytes_on_the_link, pauses, slow_start, quota, ruled_login, previous_release)
    if sys.argv[1:]:
        raise SystemExit(machines.run("streams", *(story for story in STORIES if story.__name__ in sys.argv[1:])))
    if not lib.LONG:
        raise SystemExit(machines.run("streams", *SHORT))
    raise SystemExit(machines.run("streams", *STORIES)
                     | lib.run_test("streams on a full disk", full_disk, hosts=1))
