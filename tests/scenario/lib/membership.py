"""Further hosts that join a cluster, and clients that work meanwhile."""
import json
import os
import subprocess

import lib


class Extra:
    """A host beside those of tools/dev-cluster, which it does not know."""

    def __init__(self, cluster, number):
        self.cluster, self.name = cluster, f"host{number}"
        self.folder = os.path.join(cluster.dir, self.name)
        self.socket = os.path.join(self.folder, "admin.sock")
        self.data = os.path.join(self.folder, "data")
        self.base = cluster.base + number - 1
        self.process = None
        self.more = {}  # settings
        self.wrapper = []  # a command that runs the host, by exec

    def record(self):
        return {"name": self.name, "api_url": f"https://127.0.0.1:{self.base}", "admin_socket": self.socket,
                "data_dir": self.data}

    def configure(self):
        os.makedirs(self.data, exist_ok=True)
        values = {**self.cluster.settings, "data_dir": self.data, "host_name": self.name, "api_listen": f"127.0.0.1:{self.base}",
                  "peer_listen": f"127.0.0.1:{self.base + 100}", "raft_listen": f"127.0.0.1:{self.base + 200}",
                  "log_file": os.path.join(self.folder, "tesserad.log"), "admin_socket": self.socket, **self.more}
        config = os.path.join(self.folder, "tesserad.conf")
        with open(config, "w", encoding="utf-8") as f:
            f.writelines(f"{key} = {value}\n" for key, value in values.items())
        return config

    def start(self):
        config = self.configure()
        if os.path.exists(self.socket):  # that of a killed process would end the wait below too early
            os.unlink(self.socket)
        self.process = subprocess.Popen(  # pylint: disable=consider-using-with
            [*self.wrapper, os.path.join(lib.BIN, "tesserad"), "--config", config], stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        lib.wait_for(lambda: self.tessera("status")[0] in (0, 1, 3, 4) and os.path.exists(self.socket), 10)
        return self

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def tessera(self, *words):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", self.socket, *words],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=90, check=False)
        return done.returncode, done.stdout

    def status(self, _=None):
        """As a cluster tells it of a host by name."""
        return json.loads(self.tessera("status", "-o", "json")[1])


def hosts_of(cluster):
    return {h["name"]: h for h in cluster.status("host1")["hosts"]}


def token(cluster, role="image"):
    return cluster.tessera("host1", "cluster", "token", "create", "--role", role)["token"]


class Beside:
    """A cluster of tools/dev-cluster and the hosts beside it, for lib.Client."""

    def __init__(self, cluster, extras):
        self.cluster, self.extras = cluster, extras

    def __getattr__(self, name):
        return getattr(self.cluster, name)

    def host(self, name):
        return next((e.record() for e in self.extras if e.name == name), None) or self.cluster.host(name)


def codes(cluster, name):
    return {warning["code"] for warning in (cluster.status(name) or {"warnings": []})["warnings"]}


def does(cluster, name, *words):
    """Whether the operator's command succeeds; some of them have no output."""
    return subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"], *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=60,
                          check=False).returncode == 0
