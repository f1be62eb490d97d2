"""Ctrl-C while `cluster init` waits for its host does not hide the password, which is shown only once."""
import os
import signal
import subprocess

import lib
from lib import machines
from lib.request_gate import RequestGate


def story(site, results):
    host = site.machine().start()
    gate, started = RequestGate(host.dir / "requests", site.host(host.name)["admin_socket"]), []

    def interrupt():
        lib.wait_until(lambda: started, 20)[0].send_signal(signal.SIGINT)
        return True

    gate.at("POST /v1/init", lambda: gate.at("GET /v1/status", interrupt) or True)
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", gate.path, "cluster", "init"], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as command:
        started.append(command)
        output, said = command.communicate(timeout=120)
    results.equal("the signal ends the command", command.returncode, -signal.SIGINT)
    results.check("the password was shown", "password of user admin" in output)
    results.check("it says that the cluster exists", "is part of the cluster" in said, said)


if __name__ == "__main__":
    raise SystemExit(machines.run("interrupted_init", story))
