"""Transfers at the virtual IP that last through a planned stop."""
import contextlib
import http.client
import os
import socket
import subprocess
import threading

import lib
from lib import netlab

IP4 = "10.77.2.100"
URL = f"https://{IP4}:9292"
SIZE = 12 * lib.MIB
DATA = bytes(lib.Body("stop", SIZE))
WAITS = "keeps the virtual IP until"
AGENT = """#!/bin/sh
[ "$TESSERA_EVENT" != off ] || touch "$0.called"
"""


class LargeImage:
    """What a cluster needs for a Download or an Upload."""

    def store_large(self):
        self.key = self.token("host1")
        with lib.Client(self, "host1") as client:
            self.image = client.create("large").json()["id"]
            assert client.upload(self.image, DATA).status == 204
        self.path = f"/v2/images/{self.image}/file"

    def ask(self, path, headers=None, method="GET", address=IP4, timeout=30):
        with contextlib.closing(http.client.HTTPSConnection(address, 9292, timeout=timeout, context=self.tls())) as connection:
            connection.request(method, path, headers={"X-Auth-Token": self.key, **(headers or {})})
            reply = connection.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())

    def first_bytes(self, headers=None, **more):
        return self.ask(self.path, {"Range": "bytes=0-9", **(headers or {})}, **more)


class Lab(LargeImage, netlab.NetCluster):
    def form(self):
        self.agent = os.path.join(self.dir, "agent")
        with open(self.agent, "w", encoding="utf-8") as f:
            f.write(AGENT)
        os.chmod(self.agent, 0o755)
        self.settings = {"virtual_ip": f"{IP4}/24", "fence_hook": self.agent, "fence_timeout_ms": "2s"} if self.count == 2 else {"virtual_ip": f"{IP4}/24"}
        super().form()
        self.store_large()

    def holders(self):
        return [member for member in self.members if IP4 in member.inside("ip", "-o", "addr", "show", "dev", "clients")]

    def holder(self):
        """Waits until all hosts are full members, and one answers at the address."""
        def whole():
            hosts = self.status("host1")["hosts"]
            return all(h["state"] == "up" and h["raft_role"] == "voter" for h in hosts) and self.ask("/health/admin", timeout=2).status == 200
        if self.await_ready(60) is None or not lib.wait_until(lambda: self.status("host1") and whole(), 60):
            raise lib.ClusterFailure("no host answers at the virtual IP")
        return self.holders()[0]

    def command(self, *words, member=None):
        """Through the local socket of a host, or else at the virtual IP."""
        where = ["--socket", member.socket] if member else []
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), *where, *words], env=None if member else self.variables(), text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def variables(self):
        return {**self.rc("admin"), "OS_AUTH_URL": f"{URL}/identity/v3", "OS_CACERT": os.path.join(self.dir, "ca.pem"), "HOME": self.dir,
                "OS_USER_DOMAIN_NAME": "Default", "OS_PROJECT_DOMAIN_NAME": "Default", "PATH": os.environ["PATH"]}


def log_of(member):
    with open(member.log_file, encoding="utf-8") as f:
        return f.read()


class Transfer:
    """It creeps along until finish(), which returns whether it succeeded."""

    def __init__(self, lab, head):
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)
            s.settimeout(60)
            s.connect((IP4, 9292))
            self.socket = lab.tls().wrap_socket(s, server_hostname=IP4)
        self.socket.sendall(f"{head}\r\nHost: {IP4}:9292\r\nX-Auth-Token: {lab.key}\r\nConnection: close\r\n\r\n".encode())
        self.client = "%s:%d" % self.socket.getsockname()
        self.hurry, self.good = threading.Event(), False
        self.thread = threading.Thread(target=self.watch, daemon=True)

    def watch(self):
        with contextlib.suppress(OSError), self.socket:
            self.good = self.run()

    def finish(self):
        self.hurry.set()
        self.thread.join(90)
        return self.good


class Download(Transfer):
    def __init__(self, lab, size=SIZE, step=1024):
        lib.wait_for(lambda: lab.first_bytes().status == 206, 30)  # the redirects of an earlier wait last for some seconds
        super().__init__(lab, f"GET {lab.path} HTTP/1.1\r\nRange: bytes=0-{size - 1}")
        self.size, self.step, self.got = size, step, bytearray(self.socket.recv(20))
        assert b" 307 " not in self.got
        self.thread.start()

    def run(self):
        while piece := self.socket.recv(1 << 20 if self.hurry.is_set() else self.step):
            self.got += piece
            self.hurry.wait(0.25)
        return self.got.endswith(DATA[:self.size])


class Upload(Transfer):
    def __init__(self, lab):
        with lib.Client(lab, "host1") as client:
            self.image = client.create("snapshot").json()["id"]
            super().__init__(lab, f"PUT /v2/images/{self.image}/file HTTP/1.1\r\nContent-Type: application/octet-stream\r\nContent-Length: {lib.MIB}")
            self.thread.start()
            assert lib.wait_until(lambda: client.show(self.image).json()["status"] == "saving", 30)

    def run(self):
        sent = 0
        while not self.hurry.wait(0.25):
            self.socket.sendall(DATA[sent:sent + 100])
            sent += 100
        self.socket.sendall(DATA[sent:lib.MIB])
        return b" 204 " in self.socket.recv(20)
