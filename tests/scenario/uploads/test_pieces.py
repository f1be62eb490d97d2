"""Uploads in pieces (docs/reference/api.md) on real hosts: hosts killed in the middle and during the check, all hosts started
again, wrong pieces, two clients on one image, giving up, expiry, and the page's own examples."""
import os
import re
import subprocess
import sys
import threading
import time

import lib
from lib.piecewise import PIECE, Upload


def refusals(cluster, results, data):
    upload = Upload(cluster, data)

    def refused(what, reply, status, words):
        message = reply.json()["error"]["message"]
        results.check(f"{what}: {status}", reply.status == status and words in message, f"{reply.status} {message}")

    refused("no number", upload.call("host2", "PUT", "/pieces", b"x"), 400, "X-Tessera-Piece")
    refused("a number beyond the end", upload.put("host2", 7, b"x"), 400, "pieces 0 to 2")
    refused("a short piece", upload.put("host2", 0, data[:PIECE - 1]), 400, "33554432 bytes")
    refused("a damaged piece", upload.put("host2", 0, **{"X-Tessera-SHA256": "0" * 64}), 400, "checksum")
    refused("a seal too early", upload.call("host3", "POST", "/seal"), 409, "missing: 0 to 2")
    refused("an expired token", upload.call("host2", "PUT", "/pieces", data[:PIECE], {"X-Tessera-Piece": "0"},
                                            token="tsr1.none"), 401, "")
    refused("no such upload", lib.Client(cluster, "host1").call("GET", f"/v1/uploads/{lib.new_id()}"), 404, "No upload")
    with lib.Client(cluster, "host2", "demo") as other:
        reply = other.call("GET", f"/v1/uploads/{upload.id}")
        refused("another project's upload", reply, 404, "No upload")
        results.equal("another project lists none", other.call("GET", "/v1/uploads").json()["uploads"], [])
    with lib.Client(cluster, "host3") as client:
        refused("a second client", client.call("POST", "/v1/uploads", {"image": upload.image, "size": 5}), 409, upload.id)
        refused("a whole upload beside it", client.upload(upload.image, b"other"), 409, upload.id)
        refused("nonsense", client.call("POST", "/v1/uploads", {"image": 5}), 400, "BYTES")
    results.equal("nothing of all that was kept", upload.show()["missing"], [[0, 2]])
    wrong = Upload(cluster, data, disk_format="qcow2")
    refused("another format", wrong.put("host1", 0), 415, "does not match")
    results.equal("the page is given up", upload.call("host2", "DELETE").status, 204)
    results.equal("and is gone", upload.call("host1", "GET").status, 404)
    wrong.call("host1", "DELETE")


def checks(cluster, image):
    """The host that began last to read the pieces, as its log says."""
    began = []
    for host in cluster.hosts():
        with open(host["log_file"], encoding="utf-8") as f:
            began += [(line.split()[0], host["name"]) for line in f if f"upload of image={image} " in line and " begins " in line]
    return max(began)[1] if began else None


def hosts_die(cluster, results, data):
    """One host dies while pieces come, another while they are checked."""
    upload = Upload(cluster, data)
    upload.send([2, 0])
    cluster.kill("host2")
    results.check("a host is killed: nothing that was answered is missing", set(upload.missing()) == {1}, upload.missing())
    upload.send()
    cluster.start("host2")
    results.check("it comes back", cluster.await_ready(60) is not None)
    reply = upload.call("host3", "POST", "/seal")
    results.check("sealed", reply.status == 202, repr(reply))
    checker = lib.wait_until(lambda: checks(cluster, upload.image), 20, 0.02)
    cluster.kill(checker)
    upload.whole(results, "the host that checks is killed")
    cluster.start(checker)
    results.check("it comes back, too", cluster.await_ready(60) is not None)


def all_restart(cluster, results, data):
    upload = Upload(cluster, data)
    upload.send([0, 1])
    names = cluster.names()
    cluster.kill(*names)
    cluster.start(*names)
    results.check("all hosts were killed, and are back", cluster.await_ready(60) is not None)
    results.equal("what was answered is there", upload.missing(), [2])
    sent = upload.send()
    results.equal("one piece is sent", sent, 1)
    results.equal("sealed twice at once", sorted(both(lambda name: upload.call(name, "POST", "/seal").status,
                                                      "host1", "host2")), [202, 202])
    upload.whole(results, "after all hosts were killed")


def both(call, *names):
    out = []
    threads = [threading.Thread(target=lambda n=name: out.append(call(n))) for name in names]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return out


def examples(cluster, results, data):
    """The commands of docs/reference/api.md, as they stand there; the second part twice, as after an interruption."""
    with open(os.path.join(lib.ROOT, "docs", "reference", "api.md"), encoding="utf-8") as f:
        parts = re.findall(r"```sh\n(.*?)```", f.read(), re.DOTALL)
    path = os.path.join(cluster.dir, "data")
    with open(path, "wb") as f:
        f.write(data)
    environment = {**os.environ, "OS_TOKEN": cluster.token("host1"), "HOST": cluster.host("host1")["api_url"], "FILE": path,
                   "CURL_CA_BUNDLE": os.path.join(cluster.dir, "ca.pem")}
    done = subprocess.run(["bash", "-euc", "\n".join(parts)], env=environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=120, check=False)
    results.check("the examples of docs/reference/api.md end with a complete image", '"state": "complete"' in done.stdout,
                  (done.stdout + done.stderr)[-600:])


def body(cluster, results):
    data = bytes(lib.Noise(lib.seed_from_environment(), 2 * PIECE + 1234567))
    refusals(cluster, results, data)
    hosts_die(cluster, results, data)
    all_restart(cluster, results, data)
    examples(cluster, results, data)


def expiry(cluster, results):
    """Uploads that were given up leave nothing, by whichever way."""
    data = bytes(lib.Noise(3, PIECE + 5))
    before = {name: cluster.chunk_bytes(name) for name in cluster.names()}
    uploads = []
    for _ in range(2):  # the life of each begins when it is made
        uploads.append(Upload(cluster, data))
        uploads[-1].send([0])
    results.check("pieces are on both hosts", all(cluster.chunk_bytes(n) >= before[n] + PIECE for n in before))
    results.equal("one is given up", uploads[0].call("host1", "DELETE").status, 204)
    gone = lib.wait_until(lambda: uploads[1].call("host2", "GET").status == 404, 60, 0.5)
    results.check("the other ends by itself", gone)
    cluster.settle()
    results.check("nothing is left on the disks", all(cluster.chunk_bytes(n) == before[n] for n in before),
                  str({n: cluster.chunk_bytes(n) - before[n] for n in before}))
    with lib.Client(cluster, "host1") as client:
        results.equal("the image takes other data", client.upload(uploads[1].image, b"x" * 1000).status, 204)


if __name__ == "__main__":
    began = time.monotonic()
    failed = lib.run_test("pieces", body)
    failed |= lib.run_test("pieces that expire", expiry, hosts=2, settings={"stage_life_ms": "25s"})
    print(f"     {time.monotonic() - began:.0f} s in all")
    sys.exit(failed)
