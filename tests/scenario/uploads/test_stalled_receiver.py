"""A host stalls during uploads, until it is recorded as down. They finish when it runs again, unless their data was sent to another host meanwhile.
A download waits for such a host if no other one has the data."""
import concurrent.futures
import os
import signal
import threading
import time

import lib

FIRST, SECOND = b"a" * 4096, b"b" * 4096
DATA = {"Content-Type": "application/octet-stream", "Content-Length": "4096"}


def held_put(cluster, path, resumed):
    def halves():
        yield FIRST[:2048]
        resumed.wait(60)
        yield FIRST[2048:]
    with lib.Client(cluster, "host2") as client:
        return client.call("PUT", path, halves(), DATA, timeout=90).status


def body(cluster, results):
    routes = {"kept": "file", "kept staged": "stage", "repeated": "file", "repeated staged": "stage", "in pieces": "file"}
    resumed, pid = threading.Event(), cluster.host("host2")["pid"]
    with lib.Client(cluster, "host1") as client, concurrent.futures.ThreadPoolExecutor(len(routes)) as pool:
        ids = {name: client.create(name).json()["id"] for name in routes}
        paths = {name: f"/v2/images/{ids[name]}/{route}" for name, route in routes.items()}
        puts = {name: pool.submit(held_put, cluster, path, resumed) for name, path in paths.items()}
        lib.wait_for(lambda: all(client.show(image).json()["status"] != "queued" for image in ids.values()), 30)
        results.equal("the upload of a host that is up keeps its image", client.upload(ids["kept"], SECOND).status, 409)
        lib.pause(pid)
        try:
            lib.wait_for(lambda: any(host["name"] == "host2" and host["state"] == "down" for host in cluster.status("host1")["hosts"]), 30)
            time.sleep(1)  # a leader that aborted these uploads now would have done so
            for name in ("repeated", "repeated staged"):
                results.equal(f"{name}: another host takes the data at once", client.call("PUT", paths[name], SECOND, DATA).status, 204)
            results.equal("or begins an upload in pieces", client.call("POST", "/v1/uploads", {"image": ids["in pieces"], "size": 4096}).status, 201)
        finally:
            os.kill(pid, signal.SIGCONT)
            resumed.set()
        for name, put in puts.items():
            results.equal(f"{name}: the answer of the stalled host", put.result(), 204 if name.startswith("kept") else 503)
        for name, data in (("kept", FIRST), ("repeated", SECOND)):
            results.check(f"{name}: the image has the acknowledged data", client.call("GET", paths[name]).data == data)


def only_source(cluster, results):
    with lib.Client(cluster, "host2") as client:
        image = client.create("one copy").json()["id"]
        results.equal("host2 stores the only copy", client.upload(image, FIRST).status, 204)
    pid = cluster.host("host2")["pid"]
    with lib.Client(cluster, "host1") as client:
        client.show(image)
        lib.pause(pid)
        waking = threading.Timer(7, os.kill, (pid, signal.SIGCONT))
        waking.start()
        reply = client.call("GET", f"/v2/images/{image}/file", timeout=60)
        waking.join()
    results.check("a download at another host outlasts its stall", reply.data == FIRST, str(reply.status))


if __name__ == "__main__":
    NAME = os.path.basename(__file__)
    FAILED = [lib.run_test(NAME, body), lib.run_test(f"{NAME} only source", only_source, settings={"replicas": 1, "write_replicas": 1})]
    raise SystemExit(any(FAILED))
