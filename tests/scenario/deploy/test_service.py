"""tesserad as a service of systemd: what it tells the manager, over a real socket, and whether the unit is sound.

test_packages.py has the same with a real systemd."""
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time

import lib

WATCHDOG_SECONDS = 2
EXPOSURE_MAX = 2.0


class Manager:
    """The socket of a service manager."""

    def __init__(self, folder):
        self.path = os.path.join(folder, "notify")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(self.path)
        self.socket.settimeout(0.1)

    def hear(self, seconds, until=None):
        """The messages of so many seconds, or up to the one that has the line @until."""
        messages, end = [], time.monotonic() + seconds
        while time.monotonic() < end and not (until and messages and until in messages[-1]):
            with contextlib.suppress(socket.timeout):
                messages.append(self.socket.recv(4096).decode().splitlines())
        return messages


def start(folder, manager):
    port = lib.free_port_base(1)
    config = os.path.join(folder, "tesserad.conf")
    with open(config, "w", encoding="utf-8") as f:
        f.write(f"data_dir = {folder}/data\nhost_name = one\nadvertise_address = 127.0.0.1\napi_listen = 127.0.0.1:{port}\n"
                f"peer_listen = 127.0.0.1:{port + 100}\nraft_listen = 127.0.0.1:{port + 200}\ndrain_timeout_ms = 1h\n")
    with open(os.path.join(folder, "log"), "wb") as log:
        return subprocess.Popen([os.path.join(lib.BIN, "tesserad"), "--config", config], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                env={**os.environ, "NOTIFY_SOCKET": manager.path, "WATCHDOG_USEC": str(WATCHDOG_SECONDS * 1000000)})


def told(results, what, good, heard):
    results.check(what, good, "" if good else f"heard {heard}")


def messages(results):
    with tempfile.TemporaryDirectory() as folder:
        manager = Manager(folder)
        host = start(folder, manager)
        try:
            heard = manager.hear(20, "READY=1")
            told(results, "a host without a cluster is ready, and is not watched", heard and "WATCHDOG_USEC=0" in heard[-1], heard)
            told(results, "and says what it waits for", any("not part of a cluster" in line for line in heard[-1]), heard)
            subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", f"{folder}/data/admin.sock", "cluster", "init"],
                           stdout=subprocess.DEVNULL, check=True)
            heard = manager.hear(20, "WATCHDOG=1")
            told(results, "a restart within the process is not watched", ["WATCHDOG_USEC=0", "STATUS=Restarting"] in heard, heard)
            told(results, "a host of a cluster is ready, and is watched", heard and {
                "READY=1", f"WATCHDOG_USEC={WATCHDOG_SECONDS * 1000000}"} <= set(heard[-1]), heard)
            heard = manager.hear(2 * WATCHDOG_SECONDS)
            told(results, "it says in time that it lives", len(heard) >= 4 and all("WATCHDOG=1" in m for m in heard), heard)
            host.send_signal(signal.SIGTERM)
            heard = manager.hear(20, "STOPPING=1")
            told(results, "it says that it stops", heard and "STOPPING=1" in heard[-1], heard)
            told(results, "and asks for the time that drain_timeout_ms allows", heard and "EXTEND_TIMEOUT_USEC=3660000000" in heard[-1], heard)
            results.equal("and ends", host.wait(30), 0)
            results.equal("without a word more", manager.hear(0.2), [])
        finally:
            host.kill()
            host.wait()


def unit(results):
    """The unit as it is installed, with the programs of this build."""
    with open(os.path.join(lib.BIN, "..", "tesserad.service"), encoding="utf-8") as f:
        text = re.sub(r"=\S+/sbin/tesserad", "=" + os.path.join(lib.BIN, "tesserad"), f.read())
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "tesserad.service")
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        said = subprocess.run(["systemd-analyze", "verify", "--man=no", path], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        ours = [line for line in said.stdout.splitlines() if "tesserad" in line]
        results.check("systemd finds no mistake in the unit", said.returncode == 0 and not ours, "\n".join(ours))
        said = subprocess.run(["systemd-analyze", "security", "--offline=true", "--no-pager", path], stdout=subprocess.PIPE, text=True,
                              check=False)
        exposure = re.search(r"Overall exposure level for \S+: ([\d.]+)", said.stdout)
        results.check("it is exposed to little", exposure and float(exposure.group(1)) <= EXPOSURE_MAX, exposure and exposure.group(0))
    results.check("it ends before network disks are unmounted", re.search(r"^After=.*\bremote-fs\.target", text, re.MULTILINE))
    operator = {line.split()[1] for line in documented_codes() if "operator needed" in line or "newer version" in line}
    results.equal("exit codes that are for the operator start nothing again",
                  set(re.search(r"^RestartPreventExitStatus=(.*)$", text, re.MULTILINE).group(1).split()), operator)


def documented_codes():
    with open(os.path.join(lib.ROOT, "docs", "monitoring.md"), encoding="utf-8") as f:
        return re.findall(r"^\| \d+ \| .*$", f.read(), re.MULTILINE)


def main():
    results = lib.Results("service")
    messages(results)
    unit(results)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
