"""Hosts that are stopped, killed and started again keep their metadata store: none is called damaged, none is set aside, and
none rejoins. With long properties, which LMDB keeps in pages of their own; after power cuts at all hosts at once; after starts
that had too little memory; and when a sign of damage turns out to be wrong."""
import contextlib
import json
import os
import random
import resource
import struct
import subprocess

import lib

PAGE = 4096
OFTEN = {"snapshot_entries": 16}


def data_of(cluster, name):
    return cluster.host(name)["data_dir"]


def images(cluster, name, count):
    """Creates images with long properties and deletes every third; (those that stay, those that went)."""
    there, gone = [], []
    with lib.Client(cluster, name) as client:
        for number in range(count):
            image = client.create(f"image {number}", **{f"note_{n}": "d" * 250 for n in range(random.randint(10, 90))}).json()["id"]
            if number % 3 == 2:
                client.delete(image)
            (gone if number % 3 == 2 else there).append(image)
    return there, gone


def settled(cluster):
    """Waits until all hosts have applied the same."""
    def applied():
        return {(cluster.status(n) or {}).get("applied") for n in cluster.names()}

    return lib.wait_until(lambda: len(applied()) == 1 and None not in applied(), 20)


def kept(cluster, results, what, name, there, gone=()):
    """Every host is the one it was, and knows what it should."""
    results.equal(f"{what}: no store or log was set aside",
                  [n for n in cluster.names() if os.path.exists(os.path.join(data_of(cluster, n), "damaged"))], [])
    results.equal(f"{what}: no host rejoined", [h["incarnation"] for h in cluster.status(name)["hosts"]], [1] * len(cluster.names()))
    with lib.Client(cluster, name) as client:
        results.equal(f"{what}: every image is there", {client.show(i).status for i in there}, {200})
        results.equal(f"{what}: and none that was deleted", {client.show(i).status for i in gone} - {404}, set())


def first_answers(cluster, name, image):
    """What a host that was just started answers first: it knows of no majority yet, and must ask before it refuses."""
    with lib.Client(cluster, name) as client:
        change = [{"op": "replace", "path": "/name", "value": "renamed"}]
        return [client.show(image).status, client.patch(image, change).status]


def in_order(cluster, results):
    there, gone, answers = [], [], []
    for _ in range(2):
        cluster.stop("host3")
        more, less = images(cluster, "host1", 18)
        there, gone = there + more, gone + less
        cluster.start("host3")  # what it missed comes in few batches
        settled(cluster)
        cluster.stop("host3")
        cluster.start("host3")
        answers.append(first_answers(cluster, "host3", there[0]))
        settled(cluster)
    results.equal("just started, a host answers as always", answers, [[200, 200]] * 2)
    kept(cluster, results, "stopped and started in order", "host3", there, gone)


def synced_length(folder):
    """Bytes of data.mdb that the newest note in `synced` covers (src/sys/store/lmdb_synced.h)."""
    with open(os.path.join(folder, "synced"), "rb") as f:
        slots = [f.read(PAGE), f.read(PAGE)]
    newest = max((s for s in slots if s[:4] == b"TSYN"), key=lambda s: struct.unpack_from("<Q", s, 16)[0])
    return (struct.unpack_from("<Q", newest, 24 + 120)[0] + 1) * PAGE


def cut_power(cluster):
    """Kills all hosts; what they wrote to the end of their stores since the last sync is lost."""
    cluster.kill(*cluster.names())
    for name in cluster.names():
        folder = os.path.join(data_of(cluster, name), "meta")
        store = os.path.join(folder, "data.mdb")
        os.truncate(store, min(os.path.getsize(store), synced_length(folder)))


def power_cuts(cluster, results):
    there, gone = [], []
    for number in (1, 2, 3):
        more, less = images(cluster, cluster.names()[0], 9)
        there, gone = there + more, gone + less
        cut_power(cluster)
        cluster.start(*cluster.names())
        if not results.check(f"after power cut {number} the cluster is whole", cluster.await_ready(30) is not None):
            return
    kept(cluster, results, "power cuts in a row", cluster.names()[-1], there, gone)


def start_with(cluster, name, limit, amount, seconds=10):
    """The exit code of a start with so much of a resource; None: it runs, and is killed."""
    with subprocess.Popen([os.path.join(lib.BIN, "tesserad"), "--config", cluster.host(name)["config_file"]],
                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          preexec_fn=lambda: resource.setrlimit(limit, (amount, amount))) as process:
        try:
            return process.wait(seconds)
        except subprocess.TimeoutExpired:
            process.kill()
            return None


def marker(cluster, name):
    """The index of the host's snapshot marker (docs/formats.md)."""
    with contextlib.suppress(OSError), open(os.path.join(data_of(cluster, name), "raft", "marker"), "rb") as f:
        return struct.unpack_from("<Q", f.read(20), 12)[0]
    return 0


def without_memory(cluster, results):
    """The newest change is covered by a snapshot marker: a store that gives it up has lost it."""
    name = cluster.names()[-1]
    there, gone = images(cluster, name, 3)
    with lib.Client(cluster, name) as client:
        for _ in range(60):
            there.append(client.create("one more").json()["id"])
            if lib.wait_until(lambda: marker(cluster, name) == cluster.status(name)["applied"], 0.2):
                break
    cluster.stop(name)
    codes = [start_with(cluster, name, resource.RLIMIT_AS, megabytes << 20) for megabytes in (300, 600, 900, 300)]
    results.check("starts with too little memory fail, and call nothing damaged", 71 in codes and 65 not in codes, str(codes))
    cluster.start(name)
    results.check("with enough it starts", cluster.await_ready(30) is not None)
    kept(cluster, results, "starts without memory", name, there, gone)


def false_alarm(cluster, results):
    """A note of damage, as an earlier process leaves it; nothing is wrong."""
    name = "host2"
    there, gone = images(cluster, name, 3)
    for code, index in (("STATE_DAMAGED", True), ("LOG_DAMAGED", False)):
        cluster.stop(name)
        note = {"code": code, "reason": "a page looked wrong", "nonce": "", "index": index}
        with open(os.path.join(data_of(cluster, name), "damage.json"), "w", encoding="utf-8") as f:
            json.dump(note, f)
        looked = os.path.join(data_of(cluster, name), "second-look.json")
        if os.path.exists(looked):
            os.unlink(looked)
        cluster.start(name)
        results.check(f"a false {code}: the host goes on", cluster.await_ready(30) is not None)
        kept(cluster, results, f"a false {code}", name, there, gone)
        with open(cluster.host(name)["log_file"], encoding="utf-8") as f:
            results.check("and the log tells of it", f"{code} was noted (a page looked wrong), but a second check" in f.read())


def far_behind(cluster, results):
    """A host was away until the others had cut what it missed from their logs. It takes no snapshots itself, so its marker tells that
    it got the whole state."""
    away = next(n for n in cluster.names() if n != cluster.leader())
    others = [n for n in cluster.names() if n != away]
    there, gone = images(cluster, away, 6)
    settled(cluster)
    cluster.stop(away)
    with open(cluster.host(away)["config_file"], encoding="utf-8") as f:
        lines = [line for line in f if not line.startswith("snapshot_entries")]
    with open(cluster.host(away)["config_file"], "w", encoding="utf-8") as f:
        f.writelines([*lines, "snapshot_entries = 1000000\n"])
    data = lib.Body(1, 5 * lib.MIB)
    with lib.Client(cluster, others[0]) as client:
        client.delete(there[0])
        there, gone = there[1:], [*gone, there[0]]
        stored = client.create("with data").json()["id"]
        results.equal("an upload while a host is away", client.upload(stored, data).status, 204)
        last = cluster.status(others[0])["applied"]  # the host that is away has fewer entries
        while min(marker(cluster, n) for n in others) <= last:
            there.append(client.create("one more").json()["id"])
    cluster.start(away)
    results.check("a host comes back after the others have cut their logs", cluster.await_ready(60) is not None)
    results.check("it gets the whole state", lib.wait_until(lambda: marker(cluster, away) > last, 30), f"{marker(cluster, away)} {last}")
    kept(cluster, results, "away for long", away, there, gone)
    with lib.Client(cluster, away) as client:
        results.equal("and serves data that it missed", client.download(stored)[1], data.sha256)


def three(cluster, results):
    random.seed(1)
    for story in (in_order, power_cuts, without_memory, false_alarm):
        story(cluster, results)


def alone(cluster, results):
    random.seed(2)
    for story in (power_cuts, without_memory):
        story(cluster, results)


if __name__ == "__main__":
    NAME = os.path.basename(__file__)
    FAILED = [lib.run_test(f"{NAME} three", three, settings=OFTEN), lib.run_test(f"{NAME} alone", alone, hosts=1, settings=OFTEN),
              lib.run_test(f"{NAME} far behind", far_behind, settings={**OFTEN, "snapshot_trailing": 0})]
    raise SystemExit(any(FAILED))
