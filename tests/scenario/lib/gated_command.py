"""Runs the tessera command through a gate that holds its transfer at a chosen point."""
import contextlib
import os
import socket
import subprocess
import threading

import lib

TESSERA = os.path.join(lib.BIN, "tessera")


class Gate:
    """A local socket in front of a host's. @after: so many bytes pass in each direction of a connection; None: all do. @status: the
    answer to requests for an image's data, in place of the host's; None: the host answers."""

    def __init__(self, path, target):
        self.path, self.target, self.after, self.status = path, target, None, None
        self.held, self.open = threading.Event(), threading.Event()
        self.sent = []  # how much each command sent; a test puts a new list here, and connections fill the one that they found
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(path)
        self.listener.listen(16)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.connect, args=(self.listener.accept()[0],), daemon=True).start()

    def connect(self, command):
        sent = self.sent
        with command, socket.socket(socket.AF_UNIX) as host, contextlib.suppress(OSError):
            if self.status and b"/file HTTP/" in command.recv(4096, socket.MSG_PEEK):
                command.recv(64 * 1024)
                command.sendall(f"HTTP/1.1 {self.status} Played\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".encode())
                return
            host.connect(self.target)
            back = threading.Thread(target=self.pass_on, args=(host, command), daemon=True)
            back.start()
            sent.append(self.pass_on(command, host))
            back.join()

    def pass_on(self, source, target):
        passed = 0
        with contextlib.suppress(OSError):
            while data := source.recv(64 * 1024):
                passed += len(data)
                if self.after is not None and passed > self.after:
                    self.held.set()
                    self.open.wait(60)
                target.sendall(data)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        return passed

    def close(self, after):
        self.after = after
        self.held.clear()
        self.open.clear()

    def let_pass(self):
        self.after = None
        self.open.set()


class Command:
    """The tessera command in a folder of its own."""

    def __init__(self, cluster):
        self.folder = os.path.join(cluster.dir, "work")
        os.makedirs(self.folder)
        self.gate = Gate(os.path.join(cluster.dir, "gate"), cluster.host("host1")["admin_socket"])

    def start(self, *words):
        return subprocess.Popen([TESSERA, "--socket", self.gate.path, *words], cwd=self.folder, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __call__(self, *words):
        process = self.start(*words)
        out, err = process.communicate(timeout=60)
        return process.returncode, out, err

    def ended(self, number, after, *words, written=None):
        """Runs it until so many bytes have passed, and sends the signal. (exit code, errors). It must end while the host takes nothing.
        @written: a file that must have data first, because a download writes in batches."""
        self.gate.close(after)
        process = self.start(*words)
        lib.wait_for(lambda: self.gate.held.is_set() or process.poll() is not None, 60)
        if written:
            lib.wait_for(lambda: os.path.getsize(os.path.join(self.folder, written)) > 0, 20)
        process.send_signal(number)
        ends = lib.wait_until(lambda: process.poll() is not None, 20)
        self.gate.let_pass()
        err = process.communicate(timeout=60)[1]
        return process.returncode if ends else f"{process.returncode}, but late", err

    def files(self):
        return sorted(os.path.relpath(os.path.join(where, name), self.folder) for where, _, names in os.walk(self.folder) for name in names)
