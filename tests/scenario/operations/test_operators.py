"""What operators ask of a cluster that works: calls that come twice under an Idempotency-Key, through different hosts, and
calls to a host that leads, or runs, since a moment ago."""
import base64
import contextlib
import hashlib
import json
import os
import ssl
import subprocess
import sys
import threading
import uuid

import lib
from lib import blame, busy

SETTINGS = {"suspect_ms": "2s"}
MEASURED = {"FSYNC_SLOW", "HOST_SLOW", "API_UNREACHABLE"}  # what is true of a host that starts on a busy machine


class Keyed:
    """The same request under one key, through each host."""

    def __init__(self, cluster):
        self.cluster = cluster

    def ask(self, method, path, body=None, key=None):
        """[(status, JSON)] of all hosts."""
        headers = {"Idempotency-Key": key or uuid.uuid4().hex}
        replies = []
        for name in [n for n in self.cluster.names() if n not in self.cluster.expected_down]:
            with lib.Client(self.cluster, name) as client:
                reply = client.call(method, path, body, headers)
                replies.append((reply.status, reply.json() if reply.data else None))
        return replies


def endpoint(cluster, name):
    with lib.Client(cluster, name) as client:
        return client.call("GET", "/v1/admin-endpoint").json()


def move(cluster, results, keyed):
    first = cluster.names()[0]
    before, key = endpoint(cluster, first), uuid.uuid4().hex
    replies = keyed.ask("POST", "/v1/admin-endpoint", key=key)
    results.equal("the admin endpoint moves, and is not asked to again", [s for s, _ in replies], [200, 200, 200])
    results.equal("it moved once", endpoint(cluster, first)["epoch"], before["epoch"] + 1)
    results.equal("another host under the same key is refused",
                  [s for s, _ in keyed.ask("POST", "/v1/admin-endpoint", {"host": before["host"]}, key)], [422, 422, 422])


def join_tokens(_, results, keyed):
    key = uuid.uuid4().hex
    replies = keyed.ask("POST", "/v1/join-tokens", key=key)
    results.equal("a join token is made", replies[0][0], 201)
    results.check("asked for again under its key, it is the same", replies[0] == replies[1] == replies[2])
    results.check("another key gives another token", keyed.ask("POST", "/v1/join-tokens")[0][1]["token"] != replies[0][1]["token"])
    results.equal("another role under the same key is refused",
                  [s for s, _ in keyed.ask("POST", "/v1/join-tokens", {"role": "witness"}, key)], [422, 422, 422])


def transfer(cluster, results, keyed):
    """Leadership goes once, and the new leader takes no working host out that it has not heard of yet."""
    before = cluster.leader()
    follower = next(n for n in cluster.names() if n != before)
    with lib.Client(cluster, follower) as client:
        key = {"Idempotency-Key": uuid.uuid4().hex}
        moved = client.call("POST", "/v1/leader/transfer", {"host": follower}, key)
        removed = client.call("DELETE", f"/v1/hosts/{before}")
    results.equal("leadership goes to a host that is named", moved.status, 204)
    results.check("a host that works is not removed without force, right after", removed.status in (409, 503), repr(removed))
    results.equal("asked again, it is done already", [s for s, _ in keyed.ask(
        "POST", "/v1/leader/transfer", {"host": follower}, key["Idempotency-Key"])], [204, 204, 204])
    results.equal("it leads still", cluster.leader(), follower)


def said_at_start(cluster, name):
    """What a host says of itself from the moment when it answers: (codes of each answer, answers that do not fit its health)."""
    said, lies, ended = [], [], threading.Event()

    def listen():
        while not ended.is_set():
            with lib.Client(cluster, name) as client, contextlib.suppress(*lib.NETWORK_ERRORS):
                ready = client.call("GET", "/health/ready", token=False, timeout=3).status
                status = client.call("GET", "/v1/status", timeout=3).json()
                codes = {w["code"] for w in status["warnings"]}
                said.append(codes)
                if (ready == 200 and "STARTING" in codes) or (not status["ready"] and "STARTING" not in codes):
                    lies.append((ready, status["ready"], codes))

    listener = threading.Thread(target=listen)
    listener.start()
    cluster.start(name)
    cluster.await_ready()
    ended.set()
    listener.join()
    return said, lies


def start(cluster, results, _):
    """A host says that it starts, and then that all is well; never that there is no majority, for there is one."""
    name, said, lies = next(n for n in cluster.names() if n != cluster.leader()), [], []
    load = busy.Busy()
    for _ in range(5):  # a fast machine may answer for the first time when the host has started
        cluster.stop(name)
        more, wrong = said_at_start(cluster, name)
        said, lies = said + more, lies + wrong
        if {"STARTING"} in said:
            break
    results.equal("until it is ready it says that it starts", lies, [])
    true = MEASURED if os.environ.get("TESSERA_BESIDE") or load.share() > busy.MUCH else set()
    blamed = [codes - true for codes in said]
    others = [codes for codes in blamed if codes and not codes == {"STARTING"}]
    results.check("and blames nothing else, above all no lack of a majority", {"STARTING"} in said and not others, f"{len(said)} answers, {others}")


def settings_differ(cluster, results, _):
    """A setting that all hosts should have alike, and one has not."""
    name = next(n for n in cluster.names() if n != cluster.leader())

    def told():
        return [w["text"] for w in cluster.status(name)["warnings"] if w["code"] == "SETTINGS_DIFFER"]

    results.equal("no host's settings differ", told(), [])
    cluster.configure(name, raw_strict="yes")
    texts = lib.wait_until(told, 15)
    results.check("SETTINGS_DIFFER names host and setting", texts and name in texts[0] and "raw_strict" in texts[0], str(texts))
    blame.only(cluster, results, "a host has another setting", cluster.names(), "SETTINGS_DIFFER")
    cluster.configure(name, raw_strict="no")
    results.check("and goes with the difference", lib.wait_until(lambda: not told(), 15))


def alone(cluster, results, _):
    """The last test: with nobody else there, "starting" ends."""
    names = [n for n in cluster.names() if n not in cluster.expected_down]
    cluster.kill(*names)
    cluster.start(names[0])
    blame.only(cluster, results, "a host without the others", names[:1], "NO_QUORUM", follows={
        "HOST_DOWN": "the other host was killed", "EVEN_VOTERS": "a host was removed before, and two are left",
        "FEW_IMAGE_HOSTS": "two are left for three replicas"})
    up = lib.wait_until(lambda: [h["name"] for h in cluster.status(names[0])["hosts"] if h["state"] == "up"] == names[:1], 15)
    results.check("and calls none of them up", up, str([(h["name"], h["state"]) for h in cluster.status(names[0])["hosts"]]))


def removal(cluster, results, keyed):
    last = next(n for n in cluster.names() if n != cluster.leader())
    cluster.stop(last)
    with lib.Client(cluster, next(n for n in cluster.names() if n != last)) as client:
        key = uuid.uuid4().hex
        first = lib.wait_until(lambda: client.call("DELETE", f"/v1/hosts/{last}", None, {"Idempotency-Key": key}).status == 204, 20)
    results.check("a host that was stopped is removed", first)
    results.equal("asked again, it is removed already", [s for s, _ in keyed.ask("DELETE", f"/v1/hosts/{last}", key=key)], [204, 204])
    results.equal("under a new key it is not there", [s for s, _ in keyed.ask("DELETE", f"/v1/hosts/{last}")], [404, 404])


def certificate(cluster, results):
    """The operator's own certificate is replaced by one of another authority: new hosts are told of that one."""
    name, folder = cluster.names()[0], os.path.dirname(cluster.host(cluster.names()[0])["log_file"])
    for n in range(2):
        root, leaf = (os.path.join(folder, f"{what}{n}") for what in ("root", "leaf"))
        for command in (f"req -x509 -newkey rsa:2048 -nodes -subj /CN=root{n} -keyout {root}.key -out {root}.pem",
                        f"req -newkey rsa:2048 -nodes -subj /CN=localhost -keyout {leaf}.key -out {leaf}.csr",
                        f"x509 -req -in {leaf}.csr -CA {root}.pem -CAkey {root}.key -CAcreateserial -out {leaf}.pem"):
            subprocess.run(["openssl", *command.split()], check=True, capture_output=True, timeout=60)
        with open(f"{root}.pem", encoding="utf-8") as f:
            text = f.read()
        with open(f"{leaf}.pem", "a", encoding="utf-8") as f:
            f.write(text)
        cluster.configure(name, api_cert_file=f"{leaf}.pem", api_key_file=f"{leaf}.key")
        token = cluster.tessera(name, "cluster", "token", "create")["token"]
        told = json.loads(base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)))["ca"]
        results.equal(f"a join token names the authority that is shown (certificate {n + 1})", told,
                      hashlib.sha256(ssl.PEM_cert_to_DER_cert(text)).hexdigest())


def test_operators(cluster, results):
    for part in (move, join_tokens, transfer, start, settings_differ, removal, alone):
        part(cluster, results, Keyed(cluster))


if __name__ == "__main__":
    FAILED = [lib.run_test("operators", test_operators, settings=SETTINGS),
              lib.run_test("operators certificate", certificate, hosts=1)]
    sys.exit(any(FAILED))
