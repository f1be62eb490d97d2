"""A host of three hangs or dies in the middle of an upload, and the two others store the data."""
import concurrent.futures
import os
import pathlib
import signal

import lib
from lib import debian, loop_disk, privileges, remedy

CHUNK = 4 * lib.MIB


def has_chunks(cluster, name):
    return any(pathlib.Path(cluster.dir, name, "data/blobs/chunks").glob("*/*"))


def piece_beside_idle_host(cluster, results):
    """The second host of a piece hangs after the first chunk."""
    data, stopped = bytes(lib.Noise(1, 3 * CHUNK)), []

    def body():
        yield data[:CHUNK]
        partner = lib.wait_until(lambda: next((name for name in ("host2", "host3") if has_chunks(cluster, name)), None), 60)
        stopped.append(cluster.host(partner)["pid"])
        lib.pause(stopped[0])
        yield data[CHUNK:]

    with lib.Client(cluster, "host1") as client:
        image = client.create("piece").json()["id"]
        upload = "/v1/uploads/" + client.call("POST", "/v1/uploads", {"image": image, "size": len(data)}).json()["id"]
        try:
            reply = client.call("PUT", upload + "/pieces", body(), {"X-Tessera-Piece": "0", "Content-Length": str(len(data))}, timeout=100)
            results.equal("a piece whose second host hangs is stored", reply.status, 200)
            holders = [name for name, ranges in client.call("GET", upload).json()["pieces"].items() if ranges]
            results.equal("on the two others", len(holders), 2)
        finally:
            for pid in stopped:
                os.kill(pid, signal.SIGCONT)
        client.call("DELETE", upload)
    cluster.await_ready()


def own_disk_left_behind(cluster, results, disk):
    """The receiving host is left behind for its disk, and then one of the two others dies."""
    assert remedy.on(cluster, "host1", "disk", "add", disk.path).returncode == 0
    assert remedy.on(cluster, "host1", "disk", "drain", os.path.realpath(f"{cluster.dir}/host1/data/blobs")).returncode == 0
    assert lib.wait_until(lambda: all(host["state"] == "up" for host in cluster.status("host1")["hosts"]), 60)
    log, data = pathlib.Path(cluster.host("host1")["log_file"]), lib.Noise(2, 12 * CHUNK)
    left = f"without a slow host host={next(h['id'] for h in cluster.status('host1')['hosts'] if h['name'] == 'host1')}"

    def body():
        for n, piece in enumerate(data.pieces()):
            if n * len(piece) == 10 * CHUNK:
                results.check("the receiving host is left behind", lib.wait_until(lambda: left in log.read_text(encoding="utf-8"), 60))
                cluster.kill("host3")
            yield piece

    with lib.Client(cluster, "host1") as client, concurrent.futures.ThreadPoolExecutor(1) as pool:
        image = client.create("slow").json()["id"]
        disk.hang()
        upload = pool.submit(client.upload, image, body(), timeout=120)
        lib.wait_for(lambda: left in log.read_text(encoding="utf-8"), 60)
        disk.heal()
        results.equal("the upload succeeds with the two hosts that are left", upload.result().status, 204)
        replicas = client.call("GET", f"/v1/images/{image}/replicas").json().get("replicas", [])
        results.equal("both have it", sorted(r["host"] for r in replicas if r["state"] == "present"), ["host1", "host2"])


def test_stand_ins(cluster, results):
    piece_beside_idle_host(cluster, results)
    if why := loop_disk.FaultyDisk.unavailable():
        results.skip(f"the slow disk: {why}")
        return
    with loop_disk.FaultyDisk(os.path.realpath(cluster.dir) + "/slow", 200) as disk:
        own_disk_left_behind(cluster, results, disk)


if __name__ == "__main__":
    if not privileges.missing("mounts"):
        debian.own_mounts()
    raise SystemExit(lib.run_test("hosts that stand in", test_stand_ins, hosts=3))
