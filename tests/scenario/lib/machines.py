"""Hosts that a test starts, resets and joins one by one, as an operator does, so that they may belong to several clusters."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import traceback

import lib
from lib.data_files import digest_in

MACHINES_MAX = 6

CRASHES = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV)


class Machine:
    """One host. The test talks to it over its local socket."""

    def __init__(self, site, number, settings):
        self.site, self.name, self.process = site, f"host{number}", None
        self.started = []  # all processes so far
        self.dir = pathlib.Path(site.dir, self.name)
        self.data, self.config, self.socket = self.dir / "data", self.dir / "tesserad.conf", str(self.dir / "admin.sock")
        self.ports = [site.base + offset + number - 1 for offset in (0, 100, 200)]
        self.data.mkdir(parents=True)
        self.settings = {"data_dir": self.data, "host_name": self.name, "advertise_address": "127.0.0.1", "workers": 1,
                         "log_file": self.dir / "tesserad.log", "admin_socket": self.socket,
                         **{f"{kind}_listen": f"127.0.0.1:{port}" for kind, port in zip(("api", "peer", "raft"), self.ports)}}
        self.configure(**settings)

    def configure(self, **settings):
        self.settings.update(settings)
        self.config.write_text("".join(f"{key} = {value}\n" for key, value in self.settings.items()), encoding="utf-8")

    def start(self, programs=lib.BIN, **environment):
        self.process = subprocess.Popen([os.path.join(programs, "tesserad"), "--config", self.config], env={**os.environ, **environment},
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.started.append(self.process)
        if not lib.wait_until(lambda: self.process.poll() is not None or self.call("GET", "/v1/status"), 60):
            raise lib.ClusterFailure(f"{self.name} does not start")
        return self

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        return self

    def crashes(self):
        return [crash.name for process in self.started for crash in CRASHES if process.poll() == -crash]

    def stop(self):
        self.process.terminate()
        if self.process.wait(60) != 0:
            raise lib.ClusterFailure(f"{self.name} did not stop in order")
        return self

    def reset(self):
        """Afterwards the host is stopped and in no cluster, and has its images."""
        self.kill()
        subprocess.run([os.path.join(lib.BIN, "tessera"), "host", "reset", "--config", self.config, "--yes"], stdin=subprocess.DEVNULL,
                       stdout=subprocess.DEVNULL, timeout=60, check=True)
        return self

    def call(self, method, path, body=None, headers=None):
        with contextlib.closing(lib.LocalConnection(self.socket, 60)) as connection:
            if isinstance(body, dict):
                body, headers = json.dumps(body), {"Content-Type": "application/json"}
            connection.request(method, path, body, headers or {})
            reply = connection.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())

    def command(self, *words):
        """(exit code, all output) of `tessera`."""
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", self.socket, *words], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        return done.returncode, done.stdout.strip()

    def must(self, *words):
        code, said = self.command(*words)
        if code != 0:
            raise lib.ClusterFailure(f"{self.name}: {' '.join(map(str, words))[:60]}: {said}")
        return said

    def join(self, other, *options):
        return self.must("cluster", "join", other.must("cluster", "token", "create", *options))

    def backup(self, name, *options):
        path = os.path.join(self.site.dir, name)
        self.must("backup", "create", path, *options)
        return path

    def recover(self):
        """docs/recovery.md, on a host that is stopped."""
        words = [os.path.join(lib.BIN, "tesserad"), "--config", self.config, "--recover"]
        index = subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout.split("--recover ")[1].split()[0]
        subprocess.run([*words, index], stdout=subprocess.DEVNULL, check=True)
        return self

    def status(self):
        """Empty while the host restarts, or is in no cluster."""
        with contextlib.suppress(*lib.NETWORK_ERRORS):
            reply = self.call("GET", "/v1/status")
            return reply.json() if reply.status == 200 else {}
        return {}

    def warnings(self):
        return {w["code"]: w["text"] for w in self.status().get("warnings", [])}

    def warns(self, code):
        """The text of that warning, as soon as it is there; or ""."""
        return lib.wait_until(lambda: self.warnings().get(code), 20, 0.1) or ""

    def hosts(self):
        return {h["name"]: h for h in self.status().get("hosts", [])}

    def generation(self):
        return self.status().get("generation") or {}

    def ready(self):
        return lib.wait_until(lambda: self.status().get("ready"), 40, 0.1)

    def settle(self, *without):
        """Until this host's cluster is at rest, apart from the machines that the test has stopped (lib.settle)."""
        lib.settle(self.socket, [machine.name for machine in without])

    def log(self):
        return (self.dir / "tesserad.log").read_text(encoding="utf-8")

    def create(self, name):
        reply = self.call("POST", "/v2/images", {"name": name, "disk_format": "raw", "container_format": "bare"})
        if reply.status != 201:
            raise lib.ClusterFailure(f"{self.name} makes no image: {reply!r}")
        return reply.json()["id"]

    def upload(self, seed):
        """(id, data) of a new image."""
        image, data = self.create(f"image{seed}"), bytes(lib.Body(seed, 100_000))
        reply = self.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
        if reply.status != 204:
            raise lib.ClusterFailure(f"{self.name} takes no upload: {reply!r}")
        return image, data

    def serves(self, image):
        return lib.wait_until(lambda: self.call("GET", f"/v2/images/{image[0]}/file").data == image[1], 30, 0.2)

    def files(self):
        """The names of its chunks and manifests."""
        return {digest_in(path) for kind in ("chunks", "manifests") for path in (self.data / "blobs" / kind).glob("*/*")}


class Site:
    """Machines on ports of their own. None of them outlives the test."""

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="tessera-scenario-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        self.base, self.machines = lib.free_port_base(MACHINES_MAX), []

    def machine(self, **settings):
        self.machines.append(Machine(self, len(self.machines) + 1, settings))
        return self.machines[-1]

    def cluster(self, count, programs=lib.BIN, **settings):
        first, *others = hosts = [self.machine(**settings).start(programs) for _ in range(count)]
        first.must("cluster", "init")
        for host in others:
            host.join(first)
        await_voters(*hosts)
        return hosts

    def named(self, name):
        return next(machine for machine in self.machines if machine.name == name)

    def status(self, name):
        """As lib.Cluster.status, for blame.py."""
        return self.named(name).status()

    def host(self, name):
        """As lib.Cluster.host, for remedy.py."""
        return {"admin_socket": self.named(name).socket, "config_file": str(self.named(name).config)}

    def close(self):
        for machine in self.machines:
            machine.kill()
        lib.port_locks.pop(self.base).close()


def await_voters(*hosts):
    """Waits until these hosts vote and have applied the same changes."""
    def settled():
        states = [host.status() for host in hosts]
        return (len({s["applied"] for s in states}) == 1 and all(s["ready"] for s in states) and
                sum(h["raft_role"] == "voter" and h["state"] == "up" for h in states[0]["hosts"]) == len(hosts))
    return lib.wait_until(settled, 40, 0.1)


def run(name, *stories):
    """Runs each story(site, results) on machines of its own. The files of one that fails are kept."""
    results = lib.Results(name)
    for story in stories:
        site, failed = Site(), results.failed
        results.note(story.__name__)
        try:
            story(site, results)
        except lib.Skipped:
            results.skipped += 1
        except Exception as error:  # pylint: disable=broad-except
            traceback.print_exc()
            results.check(f"{story.__name__}: no exception", False, repr(error))
        finally:
            site.close()
        for machine in site.machines:
            for crash in machine.crashes():
                results.check(f"{story.__name__}: {machine.name} does not crash", False, crash)
        if results.failed > failed:
            results.note(f"kept: {site.dir}")
        else:
            shutil.rmtree(site.dir)
    return results.close()
