"""A leader that was paused for longer than down_ms blames nobody, and an upload through it gets two replicas."""
import os
import signal
import sys
import time

import lib

ROUNDS = 12 if lib.LONG else 3
DOWN_S = 3


def verdicts(cluster, name):
    with open(cluster.host(name)["log_file"], encoding="utf-8") as f:
        return f.read().count(" is down\n")


def body(cluster, results):
    for n in range(ROUNDS):
        cluster.await_ready()
        leader = lib.wait_until(cluster.leader, 30)
        pid, before = cluster.host(leader)["pid"], verdicts(cluster, leader)
        with lib.Client(cluster, leader) as client:
            image = client.create(f"image {n}").json()["id"]
            lib.pause(pid)
            time.sleep(DOWN_S + 0.5)
            os.kill(pid, signal.SIGCONT)
            time.sleep(0.1 * (n % 3))
            data = lib.Noise(n, 100000)
            stored = lib.wait_until(lambda: client.upload(image, data).status == 204, 60)  # pylint: disable=cell-var-from-loop
        copies = sum(cluster.chunk_bytes(name) >= (n + 1) * data.size for name in cluster.names())
        results.check(f"round {n}: the upload ends with at least two copies", stored and copies >= 2, copies)
        results.equal(f"round {n}: the paused leader declares nobody down", verdicts(cluster, leader) - before, 0)
        cluster.settle()
        results.check(f"round {n}: then every host has it", all(cluster.chunk_bytes(name) >= (n + 1) * data.size for name in cluster.names()))


if __name__ == "__main__":
    sys.exit(lib.run_test("paused_leader", body, settings={"down_ms": f"{DOWN_S}s", "suspect_ms": "1500ms"}))
