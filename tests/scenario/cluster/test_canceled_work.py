"""A seeded mix of transfers that finish, break off or lose their image, and of odd requests, while an operator reloads, stops and kills hosts.
Five projects send them, among them snapshots that share blocks, and some downloads are read slowly.
No host may crash, no download may have wrong bytes, and when all images are deleted, nothing may be left of them.

HOSTS_BIN names a folder whose tesserad was built with a sanitizer, and each of its reports fails the test. SEED repeats the choices of a run,
though not its timing, and MIX_SECONDS sets its length."""
import collections
import concurrent.futures
import contextlib
import gzip
import http.client
import http.server
import json
import os
import pathlib
import random
import re
import signal
import socket
import threading
import time

import lib
from lib import file_server, machines, nights, odd_requests, tenants

LONG_ONLY = True  # tools/test --ci runs it by name, with the address sanitizer

HOSTS_BIN = os.environ.get("HOSTS_BIN", lib.BIN)
SECONDS = int(os.environ.get("MIX_SECONDS", 240 if lib.LONG else 60))
SEED = lib.seed_from_environment()
CHUNK = 64 * 1024  # small, so that the time goes into the beginnings and ends of transfers
BYTES = {"Content-Type": "application/octet-stream"}
IMAGES_KEPT = 16
PROJECTS = 5


class Refused(Exception):
    """A host that is starting or stopping has not done the first step of an action."""


def text(source, size):
    return source.randbytes(size).translate(b"acgt" * 64)


def content(source):
    """Compressible, random, shared and empty chunks, and often a short last one."""
    kinds = [lambda: text(source, CHUNK), lambda: source.randbytes(CHUNK), lambda: random.Random(source.randrange(4)).randbytes(CHUNK), lambda: bytes(CHUNK)]
    chunks = [source.choices(kinds, (4, 3, 2, 1))[0]() for _ in range(source.choice([1, 2, 8, 9, 20]))]
    return b"".join(chunks) + source.randbytes(source.choice([0, 1, 512]))


class Files(http.server.BaseHTTPRequestHandler):
    """/SEED/raw, /SEED/packed, and /SEED/cut, which ends half-way."""

    def do_GET(self):
        _, seed, form = self.path.split("/")
        data = content(random.Random(int(seed)))
        data = gzip.compress(data, 1) if form == "packed" else data
        self.send_response(200)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data[:len(data) // 2] if form == "cut" else data)

    def log_message(self, *_):
        pass


def start(host):
    reports = f"log_path={host.site.dir}/sanitizer-{host.name}"
    batches = {"OPENSSL_ia32cap": ":~0x20000000"} if host.name == "host2" else {}  # without SHA instructions, it hashes in batches
    return host.start(HOSTS_BIN, ASAN_OPTIONS=f"strict_string_checks=1:{reports}", UBSAN_OPTIONS=f"print_stacktrace=1:{reports}",
                      TSAN_OPTIONS=f"second_deadlock_stack=1:{reports}", **batches)


def spill_files(host):
    """The files in which the data of slow readers waits."""
    count = 0
    with contextlib.suppress(OSError):  # the host may be down
        for path in list(pathlib.Path(f"/proc/{host.process.pid}/fd").iterdir()):
            with contextlib.suppress(OSError):
                count += "/spill-" in os.readlink(path)
    return count


class Mix:
    """Each action takes its thread's random source, and returns how it has ended."""

    def __init__(self, hosts, files_port):
        self.hosts, self.files_port = hosts, files_port
        self.tls = lib.trusting(hosts[0].data / "certs" / "ca.pem")
        self.operations = odd_requests.operations()
        self.images, self.wrong = {}, []  # the data of acknowledged images; what must not happen
        self.awaited = {"snapshot shared", "slow_download beside files"}  # outcomes without which the mix would prove less
        self.tokens = [tenants.token_in_new_project(hosts[0].call, f"project{n}", "admin") for n in range(PROJECTS)]
        self.own = threading.local()  # the project of a thread, and the disk of its server
        self.own.token = self.tokens[0]

    @contextlib.contextmanager
    def request(self, source, method, path, body=None, headers=None, thin=False):
        port = (self.hosts[0] if thin else source.choice(self.hosts)).ports[0]  # only a crowd of slow readers needs files
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=120, context=self.tls)) as connection:
            if thin:  # otherwise the kernel's buffers would take a whole image
                connection.sock = self.tls.wrap_socket(socket.socket(), server_hostname="127.0.0.1")
                connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
                connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
                connection.sock.settimeout(120)
                connection.sock.connect(("127.0.0.1", port))
            connection.request(method, path, body, {"X-Auth-Token": self.own.token, **(headers or {})})
            yield connection

    def call(self, source, method, path, body=None, headers=None):
        if isinstance(body, dict):
            body, headers = json.dumps(body), {"Content-Type": "application/json"}
        with self.request(source, method, path, body, headers) as connection:
            reply = connection.getresponse()
            data = reply.read()
        if reply.status == 500:
            self.wrong.append(f"{method} {path[:150]} with {body!r:.150} got 500")
        return lib.Reply(reply.status, reply.headers, data)

    def post(self, source, path, body):
        reply = self.call(source, "POST", path, body)
        if reply.status != 201:
            raise Refused
        return reply.json()

    def create(self, source, **fields):
        return self.post(source, "/v2/images", {"name": "mix", "disk_format": "raw", "container_format": "bare", **fields})["id"]

    def delete(self, source, image):
        self.images.pop(image, None)
        self.call(source, "DELETE", f"/v2/images/{image}")

    def put(self, source, path, data, end, doomed, headers=None):
        """Sends a part of @data, or all. Then it leaves ("cut"), deletes @doomed ("deleted"), or just goes on. Returns the status."""
        at = source.choice([source.randrange(len(data)), len(data)])
        with self.request(source, "PUT", path, data[:at], {**BYTES, "Content-Length": str(len(data)), **(headers or {})}) as connection:
            time.sleep(source.uniform(0, 0.1))
            if end == "cut":
                return None
            if end == "deleted":
                self.call(source, "DELETE", doomed)
            connection.send(data[at:])
            return connection.getresponse().status

    def upload(self, source):
        image, data, end = self.create(source), content(source), source.choice(["whole", "cut", "deleted"])
        if self.put(source, f"/v2/images/{image}/file", data, end, f"/v2/images/{image}") == 204 and end == "whole":
            self.images[image] = data
        return end

    def snapshot(self, source):
        for _ in range(3):
            at = source.randrange(0, len(self.own.disk), 4096)
            self.own.disk[at:at + 4096] = text(source, 4096)
        image, data = self.create(source, instance_uuid=self.own.server), bytes(self.own.disk)
        end = source.choice(["whole", "whole", "whole", "cut", "deleted"])
        if self.put(source, f"/v2/images/{image}/file", data, end, f"/v2/images/{image}") != 204 or end != "whole":
            return end
        mapped = nights.is_mapped(lambda *words: self.call(source, *words), image)
        self.images[image] = data
        return "shared" if mapped else end

    def pieces(self, source):
        image, data, end = self.create(source), content(source), source.choice(["whole", "cut", "deleted"])
        upload = self.post(source, "/v1/uploads" + source.choice(["", "?chunk_digests=true"]), {"image": image, "size": len(data)})
        path, size = f"/v1/uploads/{upload['id']}", upload["piece_bytes"]
        doomed = source.choice([path, f"/v2/images/{image}"])
        order = source.sample(range(upload["piece_count"]), upload["piece_count"])
        for number, its_end in [(number, "whole") for number in order[1:]] + [(order[0], end), (order[0], "whole")]:
            self.put(source, path + "/pieces", data[number * size:][:size], its_end, doomed, {"X-Tessera-Piece": str(number)})
        self.call(source, "POST", path + "/seal", {})
        if source.random() < 0.5:
            self.call(source, "DELETE", doomed)
        return end

    def imports(self, source):
        image, seed, form = self.create(source), source.randrange(4), source.choice(["raw", "packed", "cut", "staged"])
        method = {"name": "web-download", "uri": f"http://127.0.0.1:{self.files_port}/{seed}/{form}", "unpack": form == "packed"}
        if form == "staged":
            self.call(source, "PUT", f"/v2/images/{image}/stage", content(random.Random(seed)), BYTES)
            method = {"name": "glance-direct"}
        if self.call(source, "POST", f"/v2/images/{image}/import", {"method": method}).status != 202:
            raise Refused
        time.sleep(source.uniform(0, 0.3))
        if form == "cut" or source.random() < 0.6:
            self.delete(source, image)
        return form

    def download(self, source):
        known, end = list(self.images.items()), source.choice(["whole", "cut", "deleted"])
        if not known:
            raise Refused
        image, data = source.choice(known)
        with self.request(source, "GET", f"/v2/images/{image}/file") as connection, connection.getresponse() as reply:
            got = reply.read(source.randrange(len(data)))
            if end == "deleted":
                self.delete(source, image)
            if end != "cut":
                got += reply.read()
        if reply.status == 200 and not data.startswith(got):
            self.wrong.append(f"a download of {image} has wrong bytes")
        return end

    def slow_download(self, source):
        large = [image for image in list(self.images.items()) if len(image[1]) >= 20 * CHUNK]
        if not large:
            raise Refused
        (image, data), got, spilled = source.choice(large), b"", False
        at = source.randrange(14 * CHUNK)
        with self.request(source, "GET", f"/v2/images/{image}/file", None, {"Range": f"bytes={at}-"}, thin=True) as connection, connection.getresponse() as reply:
            for _ in range(source.randrange(2, 6)):
                got += reply.read(source.randrange(2 * CHUNK))
                time.sleep(source.uniform(0.2, 1))
                spilled = spilled or spill_files(self.hosts[0])
            if source.random() < 0.6:
                got += reply.read()
        if reply.status == 206 and not data.startswith(got, at):
            self.wrong.append(f"a slow download of {image} has wrong bytes")
        return "beside files" if spilled else "from memory"

    def odd(self, source):
        image = self.create(source)
        if source.random() < 0.5:
            self.call(source, "PUT", f"/v2/images/{image}/file", source.randbytes(512), BYTES)
        for operation in source.sample(self.operations, 10):
            self.call(source, *odd_requests.make(source, operation, image))
            with self.request(source, *odd_requests.make(source, operation, image)):
                pass  # this client leaves before its reply
        return "whole"

    def operate(self, source):
        host, what = source.choice(self.hosts), source.choice(["stop", "stop", "kill", "kill", "reload", "renew", "leader", "scrub", "drain"])
        time.sleep(source.uniform(0.5, 2))
        if what in ("stop", "kill"):
            start(host.stop() if what == "stop" else host.kill()).ready()
        elif what == "reload":
            host.process.send_signal(signal.SIGHUP)
        elif what == "drain":
            self.call(source, "PATCH", f"/v1/hosts/{host.name}", {"drain": True})
            time.sleep(1)
            lib.wait_for(lambda: host.call("PATCH", f"/v1/hosts/{host.name}", {"drain": False}).status < 300, 60, 0.5)
        else:
            host.command(*{"renew": ["cert", "renew", host.name], "leader": ["leader", "transfer"], "scrub": ["scrub", "start"]}[what])
        for image in list(self.images)[:-IMAGES_KEPT]:
            self.delete(source, image)
        return what

    def repeat(self, number, actions):
        """Until the time is over, and each action has got through once. Returns how often each one has ended in which way."""
        source, counts, began = random.Random(f"{SEED}/{number}"), collections.Counter(), time.monotonic()
        self.own.token, self.own.server, self.own.disk = self.tokens[number % PROJECTS], lib.new_id(), bytearray(text(source, 24 * CHUNK))
        untried = set(actions)
        while time.monotonic() - began < SECONDS + (120 if untried or self.awaited else 0):
            action = source.choice(actions)
            try:
                counts[f"{action.__name__} {action(source)}"] += 1
                untried.discard(action)
                self.awaited.difference_update(counts)
            except TimeoutError:
                self.wrong.append(f"{action.__name__} got no answer")
            except (Refused, *lib.NETWORK_ERRORS):
                time.sleep(0.1)
        self.wrong += [f"{action.__name__} never got through" for action in untried]
        return counts


def chunks(host):
    return sorted(path.name for path in (host.data / "blobs" / "chunks").glob("*/*"))


def running_transfers(host):
    return re.findall(r"^\w+(?:uploads|downloads)_active (?!0)\S+", host.call("GET", "/metrics").data.decode(), re.MULTILINE)


def run_mix(mix, results):
    source = random.Random(SEED)
    for operation in mix.operations:
        mix.call(source, *odd_requests.make(source, operation))
    work = [[mix.upload, mix.upload, mix.snapshot, mix.snapshot, mix.pieces, mix.imports, mix.download]] * PROJECTS
    work += [[mix.slow_download]] * 24 + [[mix.odd], [mix.operate]]
    with concurrent.futures.ThreadPoolExecutor(len(work)) as pool:
        counts = sum(pool.map(mix.repeat, range(len(work)), work), collections.Counter())
    results.note(", ".join(f"{name}: {count}" for name, count in sorted(counts.items())))
    results.equal("each request got a proper answer", sorted(set(mix.wrong))[:10], [])
    results.equal("snapshots have shared blocks, and slow readers have used files", mix.awaited, set())
    results.equal("the acknowledged images are whole", [image[0] for image in mix.images.items() if not mix.hosts[0].serves(image)], [])


def delete_all(hosts, results):
    def none_left():
        # An odd request may make its image the newest version, which hides the project's others.
        images = [image for hidden in ("false", "true") for image in hosts[0].call("GET", f"/v2/images?limit=1000&os_hidden={hidden}").json()["images"]]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda image: hosts[0].call("DELETE", f"/v2/images/{image['id']}"), images))
        return not images

    lib.wait_for(none_left, 120)
    hosts[0].settle()
    lib.wait_at_most(lambda: not any(chunks(host) or running_transfers(host) for host in hosts), 90, 0.5)
    for host in hosts:
        left = chunks(host)
        results.check(f"{host.name} keeps no data", not left, f"{len(left)} chunks, such as {left[:3]}: {host.command('orphans')[1]}" if left else "")
        results.equal("and counts no transfer", running_transfers(host), [])


def canceled_work(site, results):
    results.note(f"SEED={SEED}")
    port = file_server.serve(Files)
    settings = {"chunk_bytes": CHUNK, "workers": 2, "replicas": 2, "drain_timeout_ms": "1s", "heartbeat_ms": "200ms", "election_ms": "1s",
                "buffers_relay_bytes": "1MiB", "import_ports": port, "import_addresses_allowed": "127.0.0.1/32"}
    try:
        first, *others = hosts = [start(site.machine(**settings)) for _ in range(3)]
        first.must("cluster", "init")
        for host in others:
            host.join(first)
        machines.await_voters(*hosts)
        nights.turn_on(first.command)
        run_mix(Mix(hosts, port), results)
        delete_all(hosts, results)
        for host in hosts:
            host.stop()
    finally:
        reports = [path.read_text(errors="replace") for path in pathlib.Path(site.dir).glob("sanitizer-*")]
        if reports:
            results.check("no sanitizer reports anything", False, f"{re.findall('SUMMARY: .*', ''.join(reports))[:10]}\n{reports[0][:5000]}")


if __name__ == "__main__":
    raise SystemExit(machines.run("canceled_work", canceled_work))
