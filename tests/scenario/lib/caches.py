"""Real caches (tesserad with role = cache) beside a lib.Cluster. Use each as a context."""
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys

import lib

# Starts a program as a systemd socket unit does.
ACTIVATE = ("import os, sys; os.dup2(int(sys.argv[1]), 3); "
            "os.execve(sys.argv[2], sys.argv[2:], {**os.environ, 'LISTEN_PID': str(os.getpid()), 'LISTEN_FDS': '1'})")
free_ports = []


def free_port():
    if not free_ports:
        base = lib.free_port_base(100)
        free_ports.extend(range(base, base + lib.PORT_BLOCK))
    return free_ports.pop()


def join_token(cluster, uses=1):
    """A join token for caches. A new cluster refuses it until all hosts have told their version."""
    name = next(n for n in cluster.names() if n not in cluster.expected_down)
    made = lib.wait_until(lambda: local(cluster.host(name)["admin_socket"], "POST", "/v1/join-tokens",
                                        {"role": "cache", "uses": uses}).json()["token"], 30, 0.2)
    if not made:
        raise lib.ClusterFailure(f"{name} makes no token for caches")
    return made


def local(path, method, route, body=None):
    """One request to a local socket."""
    with contextlib.closing(lib.LocalConnection(path, 30)) as connection:
        connection.request(method, route, body and json.dumps(body), {"Content-Type": "application/json"} if body else {})
        reply = connection.getresponse()
        return lib.Reply(reply.status, reply.headers, reply.read())


class Cache:
    """@prefix: a command that executes tesserad, such as `ip netns exec`. @address: where other caches reach it.
    @activated: the test holds the API's socket, also while the cache does not run. @programs: the folder of another release."""

    def __init__(self, cluster, name, prefix=(), address="127.0.0.1", activated=False, programs=None, **settings):
        self.cluster, self.name, self.prefix, self.programs = cluster, name, list(prefix), programs
        self.dir = os.path.join(cluster.dir, name)
        self.config_file, self.log_file, self.socket = (os.path.join(self.dir, f) for f in ("tesserad.conf", "tesserad.log", "admin.sock"))
        self.settings = {"role": "cache", "host_name": name, "data_dir": os.path.join(self.dir, "data"), "admin_socket": self.socket,
                         "api_listen": f"127.0.0.1:{free_port()}", "peer_listen": f"{address}:{free_port()}",
                         "cache_free_min": "0", "cache_report_ms": "1s", **settings}
        self.data_dir = self.settings["data_dir"]
        self.url = f"https://{self.settings['api_listen']}"
        self.ca_file = os.path.join(self.data_dir, "certs", "ca.pem")
        self.listener = socket.create_server(("127.0.0.1", int(self.url.rpartition(":")[2]))) if activated else None
        self.process = self.pid = None
        os.makedirs(self.dir, exist_ok=True)

    def __enter__(self):
        try:
            self.start()
            self.join()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        crashed = self.process and self.process.poll() is not None
        self.kill()
        if self.listener:
            self.listener.close()
        if crashed:
            raise self.failure("has ended")

    def log(self):
        return pathlib.Path(self.log_file).read_text(encoding="utf-8", errors="replace")

    def failure(self, what):
        return lib.ClusterFailure(f"{self.name} {what}:\n{self.log()[-1500:]}")

    def identity(self):
        """Its certificate, its key, and what it knows of the cluster."""
        return json.loads(pathlib.Path(self.data_dir, "certs", "cache.json").read_bytes())

    def configure(self, **settings):
        """Changes its file, and reloads it if it runs. None removes a setting."""
        self.settings.update(settings)
        pathlib.Path(self.config_file).write_text("".join(f"{k} = {v}\n" for k, v in self.settings.items() if v is not None), encoding="utf-8")
        if self.process:
            before = self.log().count("settings reloaded")
            self.process.send_signal(signal.SIGHUP)
            if not lib.wait_until(lambda: self.log().count("settings reloaded") > before, 30):
                raise self.failure(f"does not take {settings}")

    def start(self):
        self.configure()
        passed = [self.listener.fileno()] if self.listener else []
        activate = [sys.executable, "-S", "-c", ACTIVATE, str(passed[0])] if passed else []
        with open(self.log_file, "ab") as log:
            self.process = subprocess.Popen([*self.prefix, *activate, os.path.join(self.programs or lib.BIN, "tesserad"), "--config", self.config_file],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=passed)
        self.pid = self.process.pid
        if not lib.wait_until(lambda: self.process.poll() is not None or self.metrics(), 60) or self.process.poll() is not None:
            raise self.failure("does not start")

    def tessera(self, *words):
        """The operator's command on this machine, as a finished process."""
        return subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", self.socket, *words], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=120, check=False)

    def join(self, token=None):
        done = self.tessera("cluster", "join", token or join_token(self.cluster))
        if done.returncode != 0:
            raise self.failure(f"does not join: {done.stderr}")

    def stop(self):
        self.process.terminate()
        code = self.process.wait(330)
        self.process = None
        if code != 0 or not self.log().endswith(" stopped\n"):
            raise self.failure(f"did not stop in order (exit {code})")

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def client(self, account="admin"):
        """A lib.Client that talks to this cache."""
        names = self.cluster.names()
        client = lib.Client(self.cluster, next((n for n in names if n not in self.cluster.expected_down), names[0]), account)
        client.address = client.address._replace(netloc=self.settings["api_listen"])
        client.context = lib.trusting(self.ca_file)
        return client

    def status(self):
        reply = local(self.socket, "GET", "/v1/status")
        return reply.json() if reply.status == 200 else None

    def codes(self):
        return [warning["code"] for warning in self.status()["warnings"]]

    def metrics(self):
        """By the whole name, such as 'tessera_cache_read_bytes_total{from="host"}'."""
        lines = local(self.socket, "GET", "/metrics").data.decode().splitlines()
        return {name: float(value) for name, value in (line.split() for line in lines if not line.startswith("#"))}
