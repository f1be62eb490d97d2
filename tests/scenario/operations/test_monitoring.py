"""/metrics of a real cluster as monitoring uses it: promtool has nothing to say to it, it counts how long each kind of request
takes, and it shows the warnings of the status. The alerts in deploy/prometheus pass their own tests."""
import os
import re
import subprocess

import lib
from lib import blame


def metrics(cluster, name):
    with lib.Client(cluster, name) as client:
        return client.call("GET", "/metrics").data.decode()


def warned(text):
    """The codes that have a warning."""
    return set(re.findall(r'^tessera_warnings\{code="(\w+)",severity="\w+"\} [1-9]', text, re.MULTILINE))


def promtool(results, what, *words, text=None):
    done = subprocess.run(["promtool", *words], input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    results.check(what, done.returncode == 0, done.stdout.strip())


def timed(cluster, results, name):
    """One request of each kind is counted as that kind."""
    def counts():
        return {kind: int(n) for kind, n in re.findall(r'_duration_seconds_count\{kind="(\w+)"\} (\d+)', metrics(cluster, name))}

    with lib.Client(cluster, name) as client:
        cluster.token(name)
        before = counts()
        image = client.create("timed").json()["id"]
        client.upload(image, bytes(5000))
        client.show(image)
        client.download(image)
        client.list()
        client.call("GET", "/identity/v3/projects")
        client.call("GET", "/v1/hosts")
        client.call("GET", "/health/ready", token=False)
        client.call("GET", "/no/such/page")
        now = counts()
    results.equal("each kind of request is counted once", {kind: now[kind] - before[kind] for kind in now}, dict.fromkeys(
        ("show", "list", "change", "upload", "download", "identity", "cluster"), 1))


def lost_output(cluster, results, name):
    """A file that takes nothing more, as on a full disk: no command calls that a success."""
    tessera = [os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"]]
    words = ["status", "status --check", "host list", "image list", "event list", "config list", "replica list", "scrub status",
             "quota show", "-o json status", "--help", "--version"]
    commands = [[*tessera, *line.split()] for line in words] + [[os.path.join(lib.BIN, "tesserad"), "--sample-config"]]
    silent = []
    for command in commands:
        with open("/dev/full", "w", encoding="utf-8") as full:
            done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=full, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
        if done.returncode == 0 or "could not be written: No space left on device" not in done.stderr:
            silent.append((command[-2:], done.returncode, done.stderr))
    results.equal("commands whose output is lost say so, and fail", silent, [])


def test(cluster, results):
    rules = os.path.join(lib.ROOT, "deploy", "prometheus", "tessera")
    promtool(results, "promtool accepts the alerts", "check", "rules", f"{rules}.rules.yml")
    promtool(results, "the alerts fire when they should", "test", "rules", f"{rules}.test.yml")
    first, *others = cluster.names()
    timed(cluster, results, first)
    lost_output(cluster, results, first)
    text = metrics(cluster, first)
    promtool(results, "promtool accepts the metrics", "check", "metrics", text=text)
    results.equal("a healthy cluster warns of nothing", warned(text), set())
    cluster.kill(others[0])

    def told():
        codes = warned(metrics(cluster, first))
        return "HOST_DOWN" in codes and codes == blame.codes_of(cluster.status(first))

    results.check("a dead host is a warning in the metrics, and the codes are those of the status", lib.wait_until(told, 30),
                  str(warned(metrics(cluster, first))))
    cluster.kill(others[1])
    results.check("a host without a majority still gives its metrics, and they say so",
                  lib.wait_until(lambda: "NO_QUORUM" in warned(metrics(cluster, first)), 30))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_monitoring", test, settings={"down_ms": "3s"}))
