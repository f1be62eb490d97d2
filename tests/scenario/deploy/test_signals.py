"""Signals, and what else a host inherits from the process that starts it: it stops in order whenever it is told to, however
often, and an odd parent changes nothing."""
import contextlib
import http.client
import json
import os
import pathlib
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import time

import lib

ENDINGS = (signal.SIGTERM, signal.SIGINT)


class Alone:
    """A host that is in no cluster yet, or was made one by itself; started without tools/dev-cluster."""

    def __init__(self, folder):
        self.folder, self.socket, self.process = folder, os.path.join(folder, "admin.sock"), None
        base = lib.free_port_base(1)
        with open(os.path.join(folder, "tesserad.conf"), "w", encoding="utf-8") as f:
            f.write(f"data_dir = {folder}/data\nadmin_socket = {self.socket}\nlog_file = {folder}/log\nhost_name = alone\n"
                    f"advertise_address = 127.0.0.1\napi_listen = 127.0.0.1:{base}\npeer_listen = 127.0.0.1:{base + 100}\n"
                    f"raft_listen = 127.0.0.1:{base + 200}\ndrain_timeout_ms = 1s\n")

    def start(self, odd=None, waits=True):
        self.process = subprocess.Popen(  # pylint: disable=consider-using-with,subprocess-popen-preexec-fn
            [os.path.join(lib.BIN, "tesserad"), "--config", os.path.join(self.folder, "tesserad.conf")],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd=self.folder, preexec_fn=odd)
        return not waits or lib.wait_until(lambda: self.call("GET", "/health/live").status == 200, 30)

    def connect(self):
        s = socket.socket(socket.AF_UNIX)
        s.connect(self.socket)
        return s

    def call(self, method, path, body=None):
        connection = http.client.HTTPConnection("localhost", timeout=60)
        connection.sock = self.connect()
        with contextlib.closing(connection):
            connection.request(method, path, json.dumps(body) if body is not None else None, {"Content-Type": "application/json"})
            reply = connection.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())

    def catches(self, number):
        """Whether the process has a handler for the signal by now."""
        with open(f"/proc/{self.process.pid}/status", encoding="utf-8") as f:
            caught = next(line for line in f if line.startswith("SigCgt"))
        return int(caught.split()[1], 16) >> (number - 1) & 1

    def end(self, *numbers, pause=0.0):
        """Sends the signals; its exit code."""
        for number in numbers:
            with contextlib.suppress(ProcessLookupError):
                self.process.send_signal(number)
            time.sleep(pause)  # between two signals, not until something has happened
        try:
            return self.process.wait(60)
        except subprocess.TimeoutExpired:
            self.process.kill()
            return f"does not end, and is killed: {self.process.wait()}"

    def log(self):
        with open(os.path.join(self.folder, "log"), encoding="utf-8") as f:
            return f.read()


def often(host, results, what):
    """Several signals while connections are open, one of them in the middle of a request."""
    for first in ENDINGS:
        for pause in (0, 0.05):
            if not results.check(f"{what}: it starts", host.start()):
                return
            idle, busy = host.connect(), host.connect()
            busy.sendall(b"POST /v1/init HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{")
            host.call("GET", "/health/live")
            results.equal(f"{what}: it stops in order, told so five times, {pause} s apart",
                          host.end(first, *ENDINGS, *ENDINGS, pause=pause), 0)
            idle.close()
            busy.close()


def early(host, results, what):
    """A signal in the middle of the start: from the moment at which there is a handler."""
    for number in (*ENDINGS, signal.SIGHUP):
        for delay in (0, 0.02, 0.1):
            host.start(waits=False)
            lib.wait_for(lambda: host.catches(signal.SIGTERM), 30, 0)
            time.sleep(delay)  # the moment is what is tried
            if number == signal.SIGHUP:
                host.process.send_signal(number)
                lives = lib.wait_until(lambda: host.call("GET", "/health/live").status == 200, 30)
                results.check(f"{what}: SIGHUP {delay} s after the start does not end it", lives)
                number = signal.SIGTERM
            results.equal(f"{what}: {signal.Signals(number).name} {delay} s after the start ends it in order", host.end(number), 0)


def while_forming(results):
    """Told to stop right after it was made a host: in the middle of its start as one."""
    for delay in (0, 0.03, 0.06, 0.1, 0.2):
        with tempfile.TemporaryDirectory(prefix="tessera-signals-") as folder:
            host = Alone(folder)
            host.start()
            made = host.call("POST", "/v1/init", {"admin_password": "secret"}).status
            time.sleep(delay)  # the moment is what is tried
            results.equal(f"told to stop {delay} s after it was formed, it stops in order", (made, host.end(*ENDINGS)), (200, 0))
            results.check("and starts as a host of the cluster", host.start() and lib.wait_until(
                lambda host=host: host.call("GET", "/health/write").status == 200, 30))
            results.equal("and stops again", host.end(signal.SIGTERM), 0)


def odd():
    """What a careless parent leaves."""
    for number in range(1, signal.NSIG):
        with contextlib.suppress(OSError, ValueError):
            signal.signal(number, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_BLOCK, range(1, signal.NSIG))
    os.umask(0o777)
    resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 16, resource.getrlimit(resource.RLIMIT_FSIZE)[1]))
    resource.setrlimit(resource.RLIMIT_STACK, (1 << 18, resource.getrlimit(resource.RLIMIT_STACK)[1]))
    for fd in range(3):
        os.close(fd)


def parent(host, results):
    """Formed and used under an odd parent, with a conversion that must not be believed blindly."""
    results.check("an odd parent: it starts", host.start(odd))
    made = host.call("POST", "/v1/init", {"admin_password": "secret"})
    results.equal("an odd parent: it forms a cluster", made.status, 200)
    results.check("an odd parent: it takes writes",
                  lib.wait_until(lambda: host.call("GET", "/health/write").status == 200, 30))
    links = {os.readlink(f"/proc/{host.process.pid}/fd/{fd}") for fd in range(3)}
    results.equal("an odd parent: messages go into none of its files", links, {"/dev/null"})
    results.equal("an odd parent: it stops in order", host.end(signal.SIGTERM), 0)
    modes = {oct(os.lstat(os.path.join(where, name)).st_mode & 0o777)
             for where, _, names in os.walk(os.path.join(host.folder, "data")) for name in names}
    results.check("an odd parent: it can read its files, and nobody else", modes <= {"0o600", "0o755", "0o660"}, str(modes))
    results.check("an odd parent: it starts again", host.start(odd))
    results.equal("an odd parent: and stops", host.end(signal.SIGINT), 0)


def small_stacks(host, results):
    """A chunk that is not in memory is read through a large buffer on a thread's stack."""
    limit = (lib.MIB, resource.getrlimit(resource.RLIMIT_STACK)[1])
    results.check("stacks of 1 MiB: it starts", host.start(lambda: resource.setrlimit(resource.RLIMIT_STACK, limit)) and lib.wait_until(
        lambda: host.call("GET", "/health/write").status == 200, 30))
    command = [os.path.join(lib.BIN, "tessera"), "--socket", host.socket, "image"]
    disk = pathlib.Path(host.folder, "disk.raw")
    disk.write_bytes(os.urandom(4 * lib.MIB))
    subprocess.run([*command, "upload", disk, "--name", "disk", "--disk-format", "raw"], capture_output=True, timeout=120, check=True)
    for path in pathlib.Path(host.folder).glob("data/blobs/chunks/*/*"):
        with path.open("rb") as chunk:
            os.fsync(chunk.fileno())
            os.posix_fadvise(chunk.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    done = subprocess.run([*command, "verify", "--all"], capture_output=True, text=True, timeout=200, check=False)
    results.equal("stacks of 1 MiB: it finds no damage", done.stdout + done.stderr, "1 image with 1 replica verified: all are intact\n")
    results.equal("stacks of 1 MiB: it stops in order", host.end(signal.SIGTERM), 0)


def main():
    results = lib.Results("signals")
    while_forming(results)
    with tempfile.TemporaryDirectory(prefix="tessera-signals-") as folder:
        host = Alone(folder)
        try:
            often(host, results, "in no cluster")
            early(host, results, "in no cluster")
            parent(host, results)
            often(host, results, "formed")
            early(host, results, "formed")
            small_stacks(host, results)
        finally:
            if host.process.poll() is None:
                host.process.kill()
                host.process.wait()
        if results.failed:
            print(host.log()[-6000:])
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
