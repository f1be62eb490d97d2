"""A cluster grows from one host to three zones. At each step the status, ok-to-stop and drain say what it can lose."""
import contextlib
import os
import sys
import threading

import lib
from lib import blame, remedy
from lib.data_files import file_of, store
from lib.membership import Beside, Extra, hosts_of, token
from lib.replicas import holders, tessera


def join(cluster, stack, number, zone, role="image"):
    extra = Extra(cluster, number)
    extra.more = {"zone": zone}
    stack.callback(extra.kill)
    code, out = extra.start().tessera("cluster", "join", token(cluster, role))
    assert code == 0, out
    return extra


@contextlib.contextmanager
def watched(cluster):
    """Yields a set that collects the texts of all warnings meanwhile. On a busy machine a host may really be away for a moment, and
    then warnings about images are right. So a status counts only if it shows all hosts as up."""
    texts, over = set(), threading.Event()

    def watch():
        while not over.wait(0.03):
            status = cluster.status("host1")
            if status and all(host["state"] == "up" for host in status["hosts"]):
                texts.update(["(a status)"] + [w["text"] for w in status["warnings"]])

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield texts
    finally:
        over.set()
        thread.join()


def images_blamed(texts):
    return [text for text in texts if "too few" in text or "downloaded" in text] if texts else ["no status showed all hosts as up"]


def alone(cluster, results, stack):
    remedy.mend(cluster, results, "FEW_IMAGE_HOSTS", "host1", N="1")
    results.equal("the host is then healthy", tessera(cluster, "host1", "status", "--check")[0], 0)
    second = join(cluster, stack, 2, "a")
    blame.only(cluster, results, "a second host", ["host1"], "ONE_REPLICA", follows={"EVEN_VOTERS": "two hosts vote"})
    remedy.mend(cluster, results, "ONE_REPLICA", "host1")
    code, _, err = tessera(cluster, "host1", "host", "maintenance", "host1", "on")
    tessera(cluster, "host1", "host", "maintenance", "host1", "off")
    results.equal("maintenance succeeds, and says what a stop would cost", (code, "warning" in err),
                  (0, not cluster.status("host1")["tolerance"]["hosts"][0]["stop"]["ok"]))
    return second


def zones(cluster, results, stack, extras):
    image = store(Beside(cluster, extras), 1, 100000)[0]
    with watched(cluster) as texts:
        extras.append(join(cluster, stack, 3, "b"))
        results.check("a replica moves into the new zone by itself", lib.wait_until(
            lambda: len(hosts := holders(cluster, "host1", image)) == 2 and "host3" in hosts, 60, 0.3))
    results.equal("the join blames no image", images_blamed(texts), [])
    blame.only(cluster, results, "two zones", ["host1"], "ZONE_HAS_MAJORITY")
    extras.append(join(cluster, stack, 4, "c", "witness"))
    results.check("the witness in a third zone gets a vote", lib.wait_until(
        lambda: sorted(h["zone"] for h in hosts_of(cluster).values() if h["raft_role"] == "voter") == ["a", "b", "c"], 30))
    blame.only(cluster, results, "three zones", ["host1"])
    results.check("the status says so", "any one host, or any one zone" in tessera(cluster, "host1", "status")[1])
    asked = (["--zone", "a"], ["host3", "host4"], ["host4", "--zone", "a"], ["--zone", "d"], ["host3", "host9"])
    results.equal("ok-to-stop takes zones and several hosts",
                  [tessera(cluster, "host1", "ok-to-stop", *words)[0] for words in asked], [0, 1, 1, 3, 3])
    with watched(cluster) as texts:
        for seed in range(10, 15):
            store(Beside(cluster, extras), seed, 1000)
    results.equal("uploads blame no image", images_blamed(texts), [])


def maintenance(cluster, results):
    tessera(cluster, "host1", "host", "maintenance", "host3", "on")
    code, out, _ = tessera(cluster, "host1", "ok-to-stop", "host4")
    results.check("a second voter must not stop during maintenance", code == 1 and "host3" in out, out)
    image, _, (chunk,) = store(cluster, 2, 100000)
    blame.only(cluster, results, "an upload while zone b is in maintenance", ["host1"], "FEW_ZONES")
    results.check("the list of missing replicas has the image", image in tessera(cluster, "host1", "replica", "list", "--missing")[1])
    return image, chunk


def unavailable(cluster, results, extras, image, chunk):
    """Host 2 has the only whole replica when it dies."""
    besides = {"REPLICAS_LOW": "host1 tries to repair its replica"}
    if next(h for h in hosts_of(cluster).values() if h["name"] == "host2")["raft_role"] == "voter":
        besides["QUORUM_AT_RISK"] = "host2 has the vote of zone a"
    extras[0].kill()
    os.remove(file_of(cluster, "host1", chunk))
    with lib.Client(cluster, "host1") as client, contextlib.suppress(*lib.NETWORK_ERRORS):
        client.download(image)
    blame.only(cluster, results, "the only whole replica is down", ["host1"], "IMAGES_UNAVAILABLE", "HOST_DOWN",
               besides=besides)
    results.check("the damaged replica is not shown as whole", "host1" not in holders(cluster, "host1", image))
    with lib.Client(cluster, "host1") as client:
        results.check("the metrics agree", b"\ntessera_survives_host_loss 0\n" in client.call("GET", "/metrics").data)
    extras[0].start()
    tessera(cluster, "host1", "host", "maintenance", "host3", "off")
    blame.only(cluster, results, "all hosts are back", ["host1"], besides={"CHUNK_BAD": "a chunk was removed"}, seconds=90)


def shrinking(cluster, results):
    """The operator of two hosts does what the drain says."""
    store(cluster, 3, 1000)
    code, out, _ = tessera(cluster, "host1", "drain", "host2", "--yes")
    results.equal("the drain of one of two hosts ends", code, 0)
    if "may be switched off" in out:
        cluster.stop("host2")
    words = out.rpartition("tessera ")[2].split()
    results.check("its advice leads to a cluster of one host", lib.wait_until(
        lambda: tessera(cluster, "host1", *words, "--yes")[0] == 0, 20, 0.5) and list(hosts_of(cluster)) == ["host1"], out)


def body(cluster, results):
    with contextlib.ExitStack() as stack:
        extras = [alone(cluster, results, stack)]
        zones(cluster, results, stack, extras)
        unavailable(cluster, results, extras, *maintenance(cluster, results))


if __name__ == "__main__":
    sys.exit(lib.run_test("tolerance", body, hosts=1, settings={"zone": "a", "replicas": 3}) |
             lib.run_test("tolerance, two hosts", shrinking, hosts=2, settings={"replicas": 2, "write_replicas": 1}))
