"""The command replaces a kept connection that does not acknowledge a request, and keeps waiting on one that has done so.

Each case has a proxy of its own in the test's network namespace, and iptables drops what is sent to that."""
import concurrent.futures
import os
import pathlib
import threading
import time

import lib
from lib import mirrors, netlab
from lib.token_door import LOGIN, CountingDoor

RECORD = r"GET /v2/images/[^/]*"
BEYOND_A_CONNECT_S = 12


class Fault(CountingDoor):
    """Calls `fault(door)` before it answers the first request that is `at`. The reply still gets through a drop(), but no later request."""

    def __init__(self, cluster, at, fault):
        self.before, self.fault = at, fault
        super().__init__(cluster)

    def answer(self, method, path, body, headers):
        reply = super().answer(method, path, body, headers)
        if f"{method} {path}" == self.before and self.count(self.before) == 1:
            self.fault(self)
        return reply

    def rule(self, action, *match):
        netlab.run("iptables", "-w", action, "INPUT", "-i", "lo", "-p", "tcp", "--dport", str(self.server_port), *match, "-j", "DROP")

    def drop(self):
        self.rule("-A")

    def drop_this_connection(self):
        self.rule("-A", "--sport", str(self.current.port))

    def drop_for(self, seconds):
        self.drop()
        end = threading.Timer(seconds, self.rule, ["-D"])
        end.start()
        return end


def download(door, image):
    """(exit code, the file's data or None, errors)"""
    path = pathlib.Path(door.cluster.dir, f"got{door.server_port}")
    code, _, err = door.run("image", "download", image, "--file", str(path))
    return code, path.read_bytes() if path.exists() else None, err


def vanished_host(cluster, image, _):
    with Fault(cluster, LOGIN, Fault.drop) as door:
        code, _, err = door.run("image", "inspect", image)
    return [("a host that vanishes between two calls is unavailable", code == 4, err),
            ("which a connect has shown, and not the timeout of a whole call", "Operation timed out after" not in err, err)]


def next_host(cluster, image, data):
    with Fault(cluster, f"GET /v2/images/{image}", Fault.drop) as door:
        code, _, err = door.run("image", "verify", image)
    with Fault(cluster, "GET /v1/endpoints", Fault.drop) as other:
        result = download(other, image)
    return [("a verification does not wait for that timeout either", code != 0 and "Operation timed out after" not in err, err),
            ("a download that knows another address continues there", result[:2] == (0, data), result[2])]


def forgotten_connection(cluster, image, _):
    """As behind a NAT that has lost its table. The question of a copy has a body, which must be sent again."""
    checks = []
    for words in (("verify", image), ("copy", image, "--name", "copy")):
        with Fault(cluster, f"GET /v2/images/{image}", Fault.drop_this_connection) as door:
            code, _, err = door.run("image", *words)
        checks.append((f"image {words[0]} replaces a connection that has fallen silent", code == 0, err))
    return [*checks, ("whose question arrives on the new one", door.connections[1][0] == "POST /v1/uploads/check", str(door.connections)),
            ("and the copy is made once", door.count("POST /v2/images") == 1, "")]


def short_outage(cluster, image, data):
    with Fault(cluster, LOGIN, lambda door: door.drop_for(4)) as door:
        result = download(door, image)
    return [("a download outlasts a short outage between two calls", result[:2] == (0, data), result[2])]


def slow_reply(cluster, image, data):
    def outage(door):
        time.sleep(1)  # the kernel delays its acknowledgement of the request
        door.drop_for(BEYOND_A_CONNECT_S).join()

    with Fault(cluster, f"GET /v2/images/{image}", outage) as door:
        result = download(door, image)
    return [("a request that has arrived waits for a slow reply, also through a long outage", result[:2] == (0, data), result[2]),
            ("and is not sent again", door.count(RECORD) == 1, str(door.connections))]


def body(cluster, results):
    data = os.urandom(50_000)
    with lib.Client(cluster, "host1") as client:
        image = mirrors.upload(client, "image", data)
    cases = (vanished_host, next_host, forgotten_connection, short_outage, slow_reply)
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:  # they mostly wait
        for checks in pool.map(lambda case: case(cluster, image, data), cases):
            for check in checks:
                results.check(*check)


if __name__ == "__main__":
    WHY = netlab.unavailable()
    raise SystemExit(lib.skip_all("silent_connections", WHY) if WHY else lib.run_test("silent_connections", body, netlab.NetCluster, hosts=1))
