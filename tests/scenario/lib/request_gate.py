"""A local socket in front of a host's, which does something at one chosen request."""
import contextlib
import socket
import threading


class RequestGate:
    def __init__(self, path, target):
        self.path, self.target = str(path), target
        self.words, self.skipped, self.action, self.struck = None, 0, None, threading.Event()
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(self.path)
        self.listener.listen(16)
        threading.Thread(target=self.accept, daemon=True).start()

    def at(self, words, action, after=0):
        """Calls action() when the host has answered a request that begins with these words, after so many others of them. The client gets
        that answer only if action() returns True."""
        self.struck.clear()
        self.skipped, self.action, self.words = after, action, words.encode()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def is_chosen(self, head):
        if self.words is None or not head.startswith(self.words):
            return False
        self.skipped -= 1
        if self.skipped >= 0:
            return False
        self.words = None
        return True

    def serve(self, client):
        with client, socket.socket(socket.AF_UNIX) as host, contextlib.suppress(OSError):
            chosen = self.is_chosen(client.recv(4096, socket.MSG_PEEK))
            host.connect(self.target)
            threading.Thread(target=self.pass_on, args=(client, host), daemon=True).start()
            if chosen:
                host.recv(1, socket.MSG_PEEK)
                passes = self.action()
                self.struck.set()
                if not passes:
                    client.shutdown(socket.SHUT_RDWR)
                    return
            self.pass_on(host, client)

    @staticmethod
    def pass_on(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(64 * 1024):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
