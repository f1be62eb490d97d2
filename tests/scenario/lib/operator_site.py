"""Machines on which a test types the manual's commands as an operator."""
import os
import pty
import re
import shutil
import subprocess
import tempfile
import time

import lib
from lib import manual
from lib.membership import Extra

BEGIN_BIN = os.environ.get("TESSERA_FIRST_BIN", lib.BIN)


class Machine(Extra):
    """A host that the operator installs. Its programs may be older than those of the test."""

    def __init__(self, site, number):
        super().__init__(site, number)
        self.programs = BEGIN_BIN
        os.makedirs(self.folder)

    def start(self):
        with open(os.path.join(self.folder, "stderr.log"), "ab") as err:
            self.process = subprocess.Popen(  # pylint: disable=consider-using-with
                [os.path.join(self.programs, "tesserad"), "--config", self.configure()], stdin=subprocess.DEVNULL, stdout=err, stderr=err)
        if not lib.wait_until(self.answers, 20):
            raise lib.ClusterFailure(f"{self.name} does not start")

    def answers(self):
        done = self.run("tessera", "status")
        return done.returncode != 4 or "not part of a cluster yet" in done.stdout

    def record(self):
        return {**super().record(), "log_file": os.path.join(self.folder, "tesserad.log")}

    def stop(self):
        if self.process:  # else it is dead
            self.process.terminate()
            self.process.wait(60)

    def run(self, *words, timeout=120):
        """A command of the manual, typed at a terminal on this host. Whatever it asks is answered with yes."""
        clean = {k: v for k, v in os.environ.items() if not k.startswith("OS_")}
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"y\n")
        more = ["--config", os.path.join(self.folder, "tesserad.conf")] if words[1] == "doctor" else []  # it is not in /etc here
        try:
            return subprocess.run([os.path.join(self.programs, words[0]), *words[1:], *more], stdin=terminal, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, timeout=timeout, check=False,
                                  env={**clean, "TESSERA_SOCKET": self.socket})
        finally:
            os.close(keyboard)
            os.close(terminal)


class Site(lib.Cluster):
    """The operator's machines, and what was done with them."""

    def __init__(self, results):
        super().__init__()
        self.results, self.machines, self.password = results, {}, ""

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="tessera-day-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        self.base = lib.free_port_base(8)
        return self

    def close(self):
        for machine in self.machines.values():
            machine.kill()
        if not self.keep:
            shutil.rmtree(self.dir, ignore_errors=True)

    def hosts(self):
        return [m.record() for m in self.machines.values()]

    def rc(self, account):
        return {"OS_USERNAME": "admin", "OS_PASSWORD": self.password, "OS_PROJECT_NAME": "admin"}

    def install(self, number):
        machine = self.machines[f"host{number}"] = Machine(self, number)
        machine.start()
        return machine.name

    def trust(self, name, output):
        """What the first host of a cluster gives to clients: its authority, and the password that it printed."""
        self.password = re.search(r"password of user admin: (\S+)", output).group(1)
        shutil.copy(os.path.join(self.machines[name].data, "certs", "ca.pem"), self.dir)
        self.tokens.clear()

    # ---- by the manual ----

    def type(self, name, step, values=None):
        """Runs a command on a host; it has to succeed. Returns what it prints."""
        words = step.words(values)
        done = self.machines[name].run(*words)
        self.results.check(f"{name}: {' '.join(w[:40] for w in words)}", done.returncode == 0, done.stdout.strip()[-700:] if done.returncode else "")
        return done.stdout.strip()

    def follow(self, steps, name, values=None, hands=None, elsewhere=None, leave=()):
        """Types these steps of the manual on host @name. @hands: by command, what the test does in its place. @elsewhere: by the machine of
        an example's prompt, the host where it is typed. @leave: words of commands that are not wanted now."""
        values = dict(values or {})
        for step in steps:
            if step.command in (hands or {}):
                hands[step.command]()
            elif not any(word in step.command for word in leave):
                values["TOKEN"] = self.type((elsewhere or {}).get(step.remark, name), step, values)  # the next command may take it

    def healthy(self, name, seconds=60):
        """Waits as the manual says: until `tessera status --check` prints OK."""
        check = manual.command("upgrades.md", "tessera status --check").words()
        said = [""]

        def good():
            done = self.machines[name].run(*check)
            said[0] = done.stdout.strip()
            return done.returncode == 0 and "OK" in said[0]

        began = time.monotonic()
        self.results.check(f"{name}: the cluster is healthy", lib.wait_until(good, seconds, 0.3),
                           f"{time.monotonic() - began:.1f} s, {said[0]}")
