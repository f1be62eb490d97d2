"""Watches which host has the virtual IP."""
import contextlib
import re
import socket
import threading
import time

import lib

IP4, IP6 = "10.77.2.100", "fd77::100"
URL = f"https://{IP4}:9292"


class Watch:
    """Which hosts' kernels have the address, every few milliseconds; and when it could be connected to."""

    def __init__(self, lab):
        self.lab, self.stopping = lab, threading.Event()
        self.both, self.looks, self.connected = [], 0, []
        self.now, self.asked, self.wrong = (), 0, []
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self.look, self.connect, self.ask)]
        for thread in self.threads:
            thread.start()

    @staticmethod
    def has(member):
        with open(f"/proc/{member.holder.pid}/net/fib_trie", encoding="ascii") as f:
            four = re.search(rf"-- {re.escape(IP4)}\n\s+/32 host LOCAL", f.read()) is not None
        with open(f"/proc/{member.holder.pid}/net/if_inet6", encoding="ascii") as f:
            six = socket.inet_pton(socket.AF_INET6, IP6).hex() in f.read()
        return four, six

    def look(self):
        """Two have it when the first still does after the second was seen to."""
        while not self.stopping.is_set():
            seen = [(member, self.has(member)) for member in self.lab.members]
            for k in (0, 1):
                holders = [member for member, had in seen if had[k]]
                if len(holders) > 1 and self.has(holders[0])[k]:
                    self.both.append((time.monotonic(), [member.name for member in holders]))
            self.now = tuple(member.name for member, had in seen if all(had))
            self.looks += 1
            time.sleep(0.004)

    def connect(self):
        while not self.stopping.is_set():
            began = time.monotonic()
            with contextlib.suppress(OSError), socket.create_connection((IP4, 9292), timeout=0.03):
                self.connected.append(began)
            time.sleep(0.015)

    def ask(self):
        """/health/admin of each host at its own address: good only while the host has the virtual IP."""
        clients = [lib.Client(self.lab, name) for name in self.lab.names()]
        while not self.stopping.is_set():
            for client, member in zip(clients, self.lab.members):
                before, good = any(self.has(member)), False
                with contextlib.suppress(*lib.NETWORK_ERRORS):
                    good = client.call("GET", "/health/admin", token=False, timeout=0.3).status == 200
                self.asked += good
                if good and not before and not any(self.has(member)):
                    self.wrong.append((time.monotonic(), member.name))
            self.stopping.wait(0.04)

    def holder(self):
        return lib.wait_until(lambda: self.now[0] if len(self.now) == 1 else None, 15, 0.01)

    def gap(self, since):
        """The longest time without a connection since then."""
        times = [t for t in self.connected if t > since - 0.1]
        return max((b - a for a, b in zip(times, times[1:])), default=99)

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(10)
