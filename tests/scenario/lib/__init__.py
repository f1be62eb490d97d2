"""What the scenario tests share: a cluster of real hosts on ports of its own, a small Image API client that
speaks to one chosen host over TLS, bodies made from a seed, and the counting of results.

Only the standard library is used, so that nothing of the stock clients hides what a host answers."""
import contextlib
import functools
import glob
import hashlib
import http.client
import json
import os
import random
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import urllib.parse
import uuid

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", ".."))
SCENARIOS = os.path.join(ROOT, "tests", "scenario")
PROGRAMS = os.path.join(SCENARIOS, "lib", "programs")  # what tests compile, or run in processes of their own
BIN = os.environ.get("TESSERA_BIN", os.path.join(ROOT, "build", "release", "bin"))
DEV_CLUSTER = os.path.join(ROOT, "tools", "dev-cluster")
LONG = os.environ.get("LONG", "") not in ("", "0")

MIB = 1 << 20
NETWORK_ERRORS = (OSError, http.client.HTTPException)


def seed_from_environment():
    """SEED=n repeats a run; else a new one, which the caller prints."""
    return int(os.environ.get("SEED", "0")) or random.SystemRandom().randrange(1, 1 << 31)


# ---- results -----------------------------------------------------------------------------------------

class Results:
    """Counts named checks. One line each; the last line of a test program is the total."""
    newest = None  # it gets the failures that the client finds by itself

    def __init__(self, name):
        Results.newest = self
        self.name = name
        self.passed = 0
        self.failed = 0
        self.skipped = 0
        self.began = time.monotonic()
        self.lock = threading.Lock()

    def check(self, what, good, detail=""):
        with self.lock:
            if good:
                self.passed += 1
            else:
                self.failed += 1
            print(f"{'ok  ' if good else 'FAIL'} {what}" + (f": {detail}" if detail else ""), flush=True)
        return bool(good)

    def timely(self, what, in_time, detail="", right=True):
        """Checks a duration, and that the outcome was @right.

        A result that is right but late fails with a mark. Other tests may have delayed it, so tests/scenario/run repeats a test alone if
        all of its failures have that mark."""
        return self.check(f"(late) {what}" if right and not in_time else what, right and in_time, detail)

    def skip(self, what):
        """Something was not tried. That is neither a pass nor a failure, and the summary names it."""
        with self.lock:
            self.skipped += 1
            print(f"SKIP {what}", flush=True)

    def equal(self, what, got, expected):
        return self.check(what, got == expected, "" if got == expected else f"got {got!r}, expected {expected!r}")

    def note(self, text):
        with self.lock:
            print(f"     [{time.monotonic() - self.began:7.2f} s] {text}", flush=True)

    def close(self):
        print(f"{self.name}: {self.passed} passed, {self.failed} failed, {self.skipped} skipped "
              f"({time.monotonic() - self.began:.0f} s)", flush=True)
        return 1 if self.failed or not (self.passed or self.skipped) else 0


def skip_all(name, why):
    """The exit code of a test program that cannot run here."""
    results = Results(name)
    results.skip(why)
    return results.close()


class Skipped(SystemExit):
    """run_test and machines.run count it and go on. Elsewhere it ends the program with an exit code that tests/scenario/run knows."""


def skip_rest(why):
    """For a helper that finds that this machine cannot run what has called it."""
    print(f"SKIP {why}", flush=True)
    raise Skipped(77)


def has_ended(pid):
    """A killed process keeps its sockets and locks until its last thread has returned from the disk, which takes seconds on a busy machine."""
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as f:
            return f.read().rpartition(")")[2].split()[0] in "ZX" and len(os.listdir(f"/proc/{pid}/task")) <= 1
    except OSError:
        return True


def run_test(name, body, kind=None, **cluster_options):
    """Runs body(cluster, results) on a new Cluster, or one of the subclass @kind; a Python exception is a failed check."""
    results = Results(name)
    try:
        with (kind or Cluster)(**cluster_options) as cluster:
            try:
                body(cluster, results)
            except Skipped:
                results.skipped += 1
            except Exception as error:  # pylint: disable=broad-except
                traceback.print_exc(file=sys.stdout)
                results.check("no exception", False, repr(error))
            for host in cluster.hosts():
                ended = cluster.unexpected_end(host)
                if ended:
                    results.check(f"{host['name']} still runs", False, ended)
            if results.failed:
                cluster.keep_logs()
    except ClusterFailure as failure:
        results.check("cluster", False, str(failure))
    return results.close()


def pause(pid):
    """SIGSTOP, and until it has stopped all threads: on a busy machine some go on for a while. SIGCONT ends it."""
    def stopped():
        states = []
        for path in glob.glob(f"/proc/{pid}/task/*/stat"):
            with open(path, encoding="utf-8") as f:
                states.append(f.read().rsplit(")", 1)[1].split()[0])
        return states and set(states) == {"T"}
    os.kill(pid, signal.SIGSTOP)
    if not wait_until(stopped, 20, 0.001):
        raise ClusterFailure(f"process {pid} does not stop")


def crashed_while_stopping(said):
    """Judges what a host logged after SIGTERM. A failed assertion leaves a line, and other crashes leave the last line out."""
    began = re.search(r"daemon host=\S+ stopping$", said, re.M)
    ended = re.search(r"daemon host=\S+ (stopped$|stopping took too long|this host stops)", said, re.M)
    return " ERROR assert " in said or bool(began and not ended)


def waiting_place():
    """The file and line that called one of the functions below."""
    frame = next(f for f in reversed(traceback.extract_stack()) if f.name != "settle" and
                 (f.filename != __file__ or not f.name.startswith("wait")))
    return f"{os.path.basename(frame.filename)}:{frame.lineno}"


def wait_until(check, seconds, pause=0.05):
    """Polls check(); returns its first true value, or None after `seconds`. Network errors count as false.

    The output names a wait that needed more than half of its time, and the error of a check that still raised one at the end."""
    began = time.monotonic()
    while True:
        value = error = None
        try:
            value = check()
        except (*NETWORK_ERRORS, KeyError, ValueError) as raised:
            error = repr(raised)
        took = time.monotonic() - began
        if value:
            if took > seconds / 2:
                print(f"     slow wait: {waiting_place()} needed {took:.1f} of {seconds:g} s", flush=True)
            return value
        if took > seconds:
            if error:
                print(f"     the wait at {waiting_place()} ended with {error}", flush=True)
            return None
        time.sleep(pause)


def wait_for(check, seconds, pause=0.05):
    """As wait_until, for something without which the test cannot go on."""
    if not wait_until(check, seconds, pause):
        raise ClusterFailure(f"{waiting_place()} has waited {seconds} s in vain")


def wait_at_most(check, seconds, pause=0.05):
    """As wait_until, for something that need not happen, or that a check judges afterwards."""
    _ = wait_until(check, seconds, pause)


def settle(admin_socket, without=(), seconds=120):
    """Waits until the hosts say that they are at rest, as `tessera status --wait` does, and ends the test if they never do.

    Afterwards a test can look at replicas, files, free space and the status at once. @without names the hosts that the test has stopped.
    Such a cluster is never at rest, so the others must then have had nothing to do, at one index, for as long as a report takes."""
    answer, quiet = None, None  # quiet: (index, since when)

    def at_rest():
        nonlocal answer, quiet
        with contextlib.closing(LocalConnection(admin_socket, 30)) as connection:
            connection.request("GET", "/v1/backlog")
            answer = json.loads(connection.getresponse().read())
        if any(entry["host"] not in without for entry in answer["backlog"]):
            quiet = None
        elif not quiet or quiet[0] != answer["applied"]:
            quiet = (answer["applied"], time.monotonic())
        return answer["at_rest"] or (quiet and time.monotonic() - quiet[1] > 1.5)

    if not wait_until(at_rest, seconds, 0.25):
        raise ClusterFailure(f"{waiting_place()}: the hosts are not at rest after {seconds} s: {answer}")


def trusting(authorities):
    """TLS for a client that trusts this file. Each Python verifies as strictly as 3.13 does by default."""
    context = ssl.create_default_context(cafile=authorities)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    return context


# ---- bodies ------------------------------------------------------------------------------------------

def random_pieces(seed, size):
    """One seed in 65,536 would begin with a broken partition table, which hosts refuse."""
    source, whole = random.Random(seed), size
    while size:
        piece = source.randbytes(min(size, Body.PIECE))
        if size == whole and piece[510:512] == b"\x55\xaa":
            piece = piece[:510] + bytes(2) + piece[512:]
        size -= len(piece)
        yield piece


SIX_BITS = bytes(range(128, 192)) * 4  # such bytes shrink to three quarters, and are neither text nor the magic number of a format


def mixed_pieces(seed, size):
    """Chunks of 4 MiB are compressible and random in turn, and the fourth of each eight is zeros. An odd seed begins with a compressible one."""
    first = seed if isinstance(seed, int) else random.Random(seed).getrandbits(1)
    for number, piece in enumerate(random_pieces(seed, size)):
        chunk = number * Body.PIECE // (4 * MIB)
        yield bytes(len(piece)) if chunk % 8 == 3 else piece.translate(SIX_BITS) if (first + chunk) % 2 else piece


@functools.lru_cache(maxsize=8, typed=True)
def short_data(make, seed, size):
    """Most bodies are sent right after their digest was computed, and making the data costs more than either."""
    return tuple(make(seed, size))


class Body:
    """Image data made from (seed, size), and known by its digests. Hosts store it in both kinds of files. Only the last few short ones are in memory."""

    PIECE = 1 * MIB
    SHORT = 10 * MIB
    make = staticmethod(mixed_pieces)

    def __init__(self, seed, size, shown=False):
        """@shown: computes md5 and sha512 at once, for a test that looks at them much later."""
        self.seed, self.size = seed, size
        self.sha256, *more = self.digests("sha256", *(["md5", "sha512"] if shown else []))
        if more:
            self.shown_hashes = more

    def digests(self, *kinds):
        found = [hashlib.new(kind) for kind in kinds]
        for piece in self.pieces():
            for digest in found:
                digest.update(piece)
        return [digest.hexdigest() for digest in found]

    @functools.cached_property
    def shown_hashes(self):
        """The API shows these two. Few tests look at them."""
        return self.digests("md5", "sha512")

    @property
    def md5(self):
        return self.shown_hashes[0]

    @property
    def sha512(self):
        return self.shown_hashes[1]

    def pieces(self):
        return iter(short_data(self.make, self.seed, self.size)) if self.size <= self.SHORT else self.make(self.seed, self.size)

    def __bytes__(self):
        return b"".join(self.pieces())


class Noise(Body):
    """Data that takes its full size on each disk and link, for a test that counts bytes or fills something."""

    make = staticmethod(random_pieces)


# ---- the cluster -------------------------------------------------------------------------------------

class ClusterFailure(Exception):
    pass


PORT_BLOCK = 400
port_locks = {}  # by port: sockets whose names keep a block of ports for this process, until it ends or closes them


def free_port_base(hosts):
    """A port P such that P.., P+100.., P+200.. and P+300.. are free for `hosts` hosts, below the ephemeral range. No other test that
    runs at the same time gets them: a host binds its ports only some time after this."""
    source = random.SystemRandom()
    for _ in range(400):
        base = source.randrange(12000, 30000, PORT_BLOCK)
        lock = socket.socket(socket.AF_UNIX)
        with contextlib.ExitStack() as stack:
            try:
                lock.bind(f"\0tessera-test-ports-{base}")
                for offset in (0, 100, 200, 300):
                    for k in range(hosts):
                        s = stack.enter_context(socket.socket())
                        s.bind(("127.0.0.1", base + offset + k))
                port_locks[base] = lock
                return base
            except OSError:
                lock.close()
    raise ClusterFailure("no free ports")


class Cluster:
    """A cluster in a folder of its own, through tools/dev-cluster. Use it as a context."""

    def __init__(self, hosts=3, settings=None, plain=False, keep=None):
        self.count = hosts
        self.settings = settings or {}
        self.plain = plain
        self.keep = keep if keep is not None else bool(os.environ.get("KEEP"))
        self.dir = None
        self.base = None
        self.expected_down = set()
        self.tokens = {}
        self.lock = threading.Lock()

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="tessera-scenario-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        try:
            self.base = free_port_base(self.count)
            options = ["--hosts", str(self.count), "--api-port", str(self.base)]
            if self.plain:
                options += ["--plain-port", str(self.base + 300)]
            for key, value in self.settings.items():
                options += ["--set", f"{key}={value}"]
            began = time.monotonic()
            self.verb("up", *options, timeout=180)
            print(f"     cluster of {self.count} formed in {time.monotonic() - began:.1f} s, {self.dir}", flush=True)
        except BaseException:
            self.keep_logs()
            self.close()
            raise
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        with contextlib.suppress(ClusterFailure):
            names = [h["name"] for h in self.hosts()]
            if names:
                self.verb("kill", *names)
        if self.base in port_locks:
            port_locks.pop(self.base).close()
        if self.keep:
            print(f"     kept: {self.dir}", flush=True)
        else:
            shutil.rmtree(self.dir, ignore_errors=True)

    def keep_logs(self):
        """Copies logs (not data) to build/scenario-logs, so that a failure can be studied."""
        target = os.path.join(ROOT, "build", "scenario-logs", os.path.basename(self.dir))
        for name in sorted(os.listdir(self.dir)):
            folder = os.path.join(self.dir, name)
            if not os.path.isdir(folder):
                continue
            os.makedirs(os.path.join(target, name), exist_ok=True)
            for file in ("tesserad.log", "stderr.log", "tesserad.conf"):
                with contextlib.suppress(OSError):
                    shutil.copy(os.path.join(folder, file), os.path.join(target, name))
        print(f"     logs: {target}", flush=True)

    def verb(self, *words, timeout=120):
        # -S: it needs the standard library only, and to look for more takes Python half of its start.
        done = subprocess.run([sys.executable, "-S", DEV_CLUSTER, *words, "--dir", self.dir], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=timeout, check=False)
        if done.returncode != 0:
            raise ClusterFailure(f"dev-cluster {' '.join(words[:3])}: {done.stdout.strip()}")
        return done.stdout

    def hosts(self):
        try:
            with open(os.path.join(self.dir, "hosts.json"), encoding="utf-8") as f:
                return json.load(f)
        except FileNotFoundError:
            return []

    def names(self):
        return [h["name"] for h in self.hosts()]

    def host(self, name):
        return next(h for h in self.hosts() if h["name"] == name)

    def kill(self, *names):
        """SIGKILL now (the signal goes out before this returns its time); hosts.json follows."""
        pids = [self.host(n)["pid"] for n in names]
        self.expected_down.update(names)
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        when = time.monotonic()
        wait_at_most(lambda: all(map(has_ended, pids)), 20, 0.01)
        self.verb("kill", *names)
        return when

    def stop(self, *names):
        """SIGTERM. A host that crashes on its way out fails the scenario, which would not notice it otherwise."""
        self.expected_down.update(names)
        logs = {name: self.host(name)["log_file"] for name in names}
        sizes = {name: os.path.getsize(path) for name, path in logs.items() if os.path.isfile(path)}
        out = self.verb("stop", *names)
        for name, size in sizes.items():
            with open(logs[name], "rb") as f:
                f.seek(size)
                said = f.read().decode(errors="replace")
            if crashed_while_stopping(said):
                raise ClusterFailure(f"{name} did not stop in order:\n{said[-1500:]}")
        return out

    def start(self, *names):
        out = self.verb("start", *names)
        self.expected_down.difference_update(names)
        return out

    def wipe(self, *names):
        self.expected_down.update(names)
        return self.verb("wipe", *names)

    def configure(self, name, **settings):
        """Live settings of one host, in its file and, when this returns, in the host."""
        host, done = self.host(name), "settings reloaded"
        with open(host["config_file"], encoding="utf-8") as f:
            lines = [line for line in f if line.split(" =")[0] not in settings]
        with open(host["config_file"], "w", encoding="utf-8") as f:
            f.writelines(lines + [f"{key} = {value}\n" for key, value in settings.items()])

        def count():
            with open(host["log_file"], encoding="utf-8") as f:
                return f.read().count(done)

        before = count()
        os.kill(host["pid"], signal.SIGHUP)
        if not wait_until(lambda: count() > before, 10):
            raise ClusterFailure(f"{name} does not take {settings}")

    def unexpected_end(self, host):
        """None while the host's process is as it should be, else what its log says last."""
        if host["name"] in self.expected_down:
            return None
        try:
            with open(f"/proc/{host['pid']}/stat", encoding="utf-8") as f:
                if f.read().rpartition(")")[2].split()[0] not in "ZX":
                    return None
        except OSError:
            pass
        tail = ""
        for file in (host["log_file"], os.path.join(os.path.dirname(host["log_file"]), "stderr.log")):
            with contextlib.suppress(OSError), open(file, encoding="utf-8", errors="replace") as f:
                tail += "\n".join(f.read().splitlines()[-12:]) + "\n"
        return "its process has ended:\n" + tail

    def run_tessera(self, name, *words, timeout=30):
        """The operator's command against one host, as a finished process."""
        return subprocess.run([os.path.join(BIN, "tessera"), "--socket", self.host(name)["admin_socket"], *words,
                               "-o", "json"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True, timeout=timeout, check=False)

    def tessera(self, name, *words, timeout=30):
        """The JSON output of that command, or None when it fails."""
        done = self.run_tessera(name, *words, timeout=timeout)
        if done.returncode != 0:
            return None
        with contextlib.suppress(ValueError):
            return json.loads(done.stdout)
        return None

    def status(self, name):
        """What `tessera status -o json` prints, over the same socket but without a process: tests poll it. None when there is no answer."""
        connection = LocalConnection(self.host(name)["admin_socket"], 30)
        try:
            connection.request("GET", "/v1/status")
            reply = connection.getresponse()
            return json.loads(reply.read()) if reply.status < 300 else None
        except (*NETWORK_ERRORS, ValueError):
            return None
        finally:
            connection.close()

    def leader(self, among=None):
        for name in among or [n for n in self.names() if n not in self.expected_down]:
            status = self.status(name)
            if status and status.get("leader"):
                return status["leader"]
        return None

    def settle(self, seconds=120):
        """Until the hosts that should be running are at rest: see settle above."""
        running = next(host for host in self.hosts() if host["name"] not in self.expected_down)
        settle(running["admin_socket"], self.expected_down, seconds)

    def await_ready(self, seconds=60):
        """Until every host takes changes and sees every host up; the seconds it took, or None."""
        began = time.monotonic()

        def ready():
            names = self.names()
            for name in names:
                with Client(self, name) as client:
                    if client.call("GET", "/health/write", token=False, timeout=3).status != 200:
                        return False
            status = self.status(names[0])
            return status and all(h["state"] == "up" for h in status["hosts"]) and len(status["hosts"]) == len(names)

        return time.monotonic() - began if wait_until(ready, seconds, 0.1) else None

    def rc(self, account):
        """The OS_* variables of openrc ("admin") or openrc-demo ("demo")."""
        values = {}
        with open(os.path.join(self.dir, "openrc" if account == "admin" else "openrc-demo"), encoding="utf-8") as f:
            for line in (line for line in f if line.startswith("export ")):
                key, _, value = line.removeprefix("export ").strip().partition("=")
                values[key] = value.strip("'")
        return values

    def environment(self, name, account="admin", **more):
        """The environment for a stock client that talks to one host."""
        clean = {k: v for k, v in os.environ.items() if not k.startswith("OS_") and "proxy" not in k.lower()}
        return {**clean, **self.rc(account), "OS_AUTH_URL": self.host(name)["api_url"] + "/identity/v3", **more}

    def tls(self):
        return trusting(os.path.join(self.dir, "ca.pem"))

    def token(self, name, account="admin"):
        """A token of the account, asked for at a host once and used at all of them."""
        with self.lock:
            token, when = self.tokens.get(account, (None, 0))
            if token and time.monotonic() - when < 1800:
                return token
        token = self.authenticate(name, account)[0]
        with self.lock:
            self.tokens[account] = (token, time.monotonic())
        return token

    def authenticate(self, name, account="admin", timeout=30):
        """(token, token body) from one host's identity service."""
        rc = self.rc(account)
        body = {"auth": {"identity": {"methods": ["password"], "password": {"user": {
            "name": rc["OS_USERNAME"], "password": rc["OS_PASSWORD"], "domain": {"name": "Default"}}}},
            "scope": {"project": {"name": rc["OS_PROJECT_NAME"], "domain": {"name": "Default"}}}}}
        with Client(self, name) as client:
            reply = client.call("POST", "/identity/v3/auth/tokens", body, token=False, timeout=timeout)
        if reply.status != 201:
            raise ClusterFailure(f"no token from {name}: {reply.status} {reply.data[:300]!r}")
        return reply.headers["X-Subject-Token"], reply.json()["token"]

    def disk_bytes(self, name):
        """Bytes that a host's data directory takes on disk (allocated, not apparent)."""
        total = 0
        for where, _, files in os.walk(self.host(name)["data_dir"]):
            for file in files:
                with contextlib.suppress(FileNotFoundError):
                    total += os.lstat(os.path.join(where, file)).st_blocks * 512
        return total

    def chunk_bytes(self, name, below="chunks"):
        """Bytes on disk below the host's folders of that name: image data alone."""
        total = 0
        for where, _, files in os.walk(self.host(name)["data_dir"]):
            if below not in where[len(self.dir):].split(os.sep):
                continue
            for file in files:
                with contextlib.suppress(FileNotFoundError):
                    total += os.lstat(os.path.join(where, file)).st_blocks * 512
        return total


# ---- the client --------------------------------------------------------------------------------------

class LocalConnection(http.client.HTTPConnection):
    """HTTP to a host's local socket."""

    def __init__(self, path, timeout):
        super().__init__("localhost", timeout=timeout)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


def judge_download(status, headers, md5):
    """A whole download with wrong bytes fails the test, even if its caller only waits for a good one."""
    if status == 200 and headers.get("Content-MD5", md5.hexdigest()) != md5.hexdigest():
        (Results.newest or Results("download")).check("no download has wrong bytes", False, f"MD5 {md5.hexdigest()} instead of {headers['Content-MD5']}")


class Reply:
    def __init__(self, status, headers, data):
        self.status, self.headers, self.data = status, headers, data
        if data and "Content-MD5" in headers:
            judge_download(status, headers, hashlib.md5(data))

    def json(self):
        return json.loads(self.data)

    def __repr__(self):
        return f"<{self.status} {self.data[:200]!r}>"


class Client:
    """One connection to one host; not for several threads. A broken connection raises NETWORK_ERRORS."""

    # A host closes a connection that was idle for 75 s, and on a busy machine a test's other steps may take that long.
    IDLE_SECONDS = 60

    def __init__(self, cluster, name, account="admin"):
        self.cluster, self.name, self.account = cluster, name, account
        self.address = urllib.parse.urlparse(cluster.host(name)["api_url"])
        self.connection, self.used = None, 0
        self.context = cluster.tls()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        if self.connection:
            self.connection.close()
            self.connection = None

    def connect(self, timeout):
        if time.monotonic() - self.used > self.IDLE_SECONDS:
            self.close()
        self.used = time.monotonic()
        if not self.connection:
            self.connection = http.client.HTTPSConnection(self.address.hostname, self.address.port, timeout=timeout,
                                                          context=self.context, blocksize=256 * 1024)
        self.connection.timeout = timeout
        if self.connection.sock:
            self.connection.sock.settimeout(timeout)
        return self.connection

    def headers(self, token):
        if token is False:
            return {}
        return {"X-Auth-Token": token or self.cluster.token(self.name, self.account)}

    def send(self, method, path, body=None, headers=None, token=None, timeout=30, chunked=False):
        """Sends a request, and returns the open http.client response."""
        fields = {**self.headers(token), **(headers or {})}
        if isinstance(body, (dict, list)):
            body = json.dumps(body).encode()
            fields.setdefault("Content-Type", "application/json")
        connection = self.connect(timeout)
        try:
            connection.request(method, path, body, fields, encode_chunked=chunked)
            return connection.getresponse()
        except NETWORK_ERRORS:
            self.close()
            raise

    def call(self, method, path, body=None, headers=None, token=None, timeout=30, chunked=False):
        response = self.send(method, path, body, headers, token, timeout, chunked)
        try:
            data = response.read()
        except NETWORK_ERRORS:
            self.close()
            raise
        if response.will_close:
            self.close()
        return Reply(response.status, response.headers, data)

    # ---- images ----

    def create(self, name, image_id=None, disk_format="raw", timeout=30, **fields):
        body = {"name": name, "disk_format": disk_format, "container_format": "bare", **fields}
        if image_id:
            body["id"] = image_id
        return self.call("POST", "/v2/images", body, timeout=timeout)

    def upload(self, image_id, body, chunked=False, timeout=60, headers=None):
        """PUT of a Body, bytes, an open file or an iterable of bytes; with Content-Length unless chunked."""
        fields = {"Content-Type": "application/octet-stream", **(headers or {})}
        if isinstance(body, Body):
            size, data = body.size, body.pieces()
        elif isinstance(body, bytes):
            size, data = len(body), body
        elif hasattr(body, "fileno"):
            size, data = os.fstat(body.fileno()).st_size, body
        else:
            size, data, chunked = None, body, True
        if chunked:
            fields["Transfer-Encoding"] = "chunked"
            data = iter([data]) if isinstance(data, bytes) else data
        else:
            fields["Content-Length"] = str(size)
        return self.call("PUT", f"/v2/images/{image_id}/file", data, fields, timeout=timeout, chunked=chunked)

    def download(self, image_id, timeout=60, headers=None, sink=None):
        """(status, sha256 of the body, its length, headers); raises when the body ends early."""
        response = self.send("GET", f"/v2/images/{image_id}/file", headers=headers, timeout=timeout)
        digest, md5, size = hashlib.sha256(), hashlib.md5(), 0
        try:
            while True:
                piece = response.read(256 * 1024)
                if not piece:
                    break
                digest.update(piece)
                md5.update(piece)
                size += len(piece)
                if sink:
                    sink(piece)
        except NETWORK_ERRORS:
            self.close()
            raise
        expected = response.headers.get("Content-Length")
        if expected is not None and response.status in (200, 206) and size != int(expected):
            self.close()
            raise http.client.IncompleteRead(b"", int(expected) - size)
        if response.will_close:
            self.close()
        judge_download(response.status, response.headers, md5)
        return response.status, digest.hexdigest(), size, response.headers

    def show(self, image_id, timeout=30):
        return self.call("GET", f"/v2/images/{image_id}", timeout=timeout)

    def delete(self, image_id, timeout=30):
        return self.call("DELETE", f"/v2/images/{image_id}", timeout=timeout)

    def patch(self, image_id, operations, timeout=30):
        return self.call("PATCH", f"/v2/images/{image_id}", operations,
                         {"Content-Type": "application/openstack-images-v2.1-json-patch"}, timeout=timeout)

    def list(self, query="limit=100", timeout=30):
        """Every image, page after page."""
        path, images = f"/v2/images?{query}", []
        while path:
            reply = self.call("GET", path, timeout=timeout)
            if reply.status != 200:
                raise ClusterFailure(f"list on {self.name}: {reply!r}")
            page = reply.json()
            images += page["images"]
            path = page.get("next")
        return images


def new_id():
    return str(uuid.uuid4())


def openstack(cluster, name, *words, account="admin", stdin=None, timeout=120, env=None):
    """The stock client as a user runs it: (exit code, standard output, standard error)."""
    done = subprocess.run(["openstack", *words], env={**cluster.environment(name, account), **(env or {})},
                          stdin=stdin or subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          timeout=timeout, check=False)
    return done.returncode, done.stdout, done.stderr
