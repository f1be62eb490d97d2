"""The line between a browser and the hosts, which a test can hold up: a proxy that passes on encrypted connections.

Browser(*line.options()) uses it. What the browser sends while the line is held stays in the buffers of the two connections."""
import contextlib
import socket
import threading

BUFFER = 64 * 1024  # of the proxy; the sender's own grows to megabytes


class Line:
    """Use it as a context."""

    def __init__(self):
        self.open = threading.Event()
        self.open.set()
        self.listener = socket.socket()

    def __enter__(self):
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER)
        self.listener.bind(("127.0.0.1", 0))
        self.listener.listen(64)
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.open.set()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def options(self):
        return f"--proxy-server=http://127.0.0.1:{self.listener.getsockname()[1]}", "--proxy-bypass-list=<-loopback>"

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.connect, args=(self.listener.accept()[0],), daemon=True).start()

    def connect(self, browser):
        """CONNECT 127.0.0.1:PORT; nothing else is on this computer."""
        head = b""
        with browser, contextlib.suppress(OSError, ValueError):
            while b"\r\n\r\n" not in head:
                head += browser.recv(4096) or b"\r\n\r\n"
            host, port = head.split()[1].decode().rsplit(":", 1)
            if host != "127.0.0.1":
                return
            with socket.create_connection((host, int(port))) as service:
                browser.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                threading.Thread(target=self.pass_on, args=(service, browser, 0), daemon=True).start()
                self.pass_on(browser, service, BUFFER)

    def pass_on(self, source, target, free):
        """Only connections that have sent more than @free bytes are held: short requests pass."""
        sent = 0
        with contextlib.suppress(OSError):
            while data := source.recv(BUFFER):
                sent += len(data)
                if free and sent > free:
                    self.open.wait()
                target.sendall(data)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
