"""Hosts with the least memory for data that their settings allow: many transfers at once take turns, and all end."""
import concurrent.futures
import hashlib
import time

import lib
from lib import nights

LONG_ONLY = True
BUFFERS = ("buffers_upload_bytes", "buffers_peer_bytes", "buffers_relay_bytes", "buffers_repair_bytes")
CLIENTS, PROJECTS, SIZE = 12, 5, 21 * lib.MIB + 17


def snapshots_beside_slow_readers(cluster, results):
    """Five projects send compressible snapshots to one host, while each reads its last one slowly."""
    name, servers = cluster.names()[0], [nights.Server(cluster.dir, 10, seed) for seed in range(PROJECTS)]
    nights.turn_on(nights.operator(cluster))

    def upload(number):
        night = servers[number].night()
        with lib.Client(cluster, name) as client:
            return servers[number].upload(lambda *request: client.call(*request, timeout=300), night, owner=f"project{number}"), night

    def comes_back(image, night, pause=0.0):
        with lib.Client(cluster, name) as client:
            return client.download(image, 300, sink=lambda _: time.sleep(pause))[1] == hashlib.sha256(night.data).hexdigest()

    last = nights.together(upload, range(PROJECTS))
    for kind in ("plain", "mapped"):
        with concurrent.futures.ThreadPoolExecutor(PROJECTS) as pool:
            readers = [pool.submit(comes_back, image, night, 0.2) for image, night in last]
            last = nights.together(upload, range(PROJECTS))
        results.check(f"slow readers get {kind} snapshots whole", all(reader.result() for reader in readers))
    results.check("the last night is whole", all(comes_back(*snapshot) for snapshot in last))
    with lib.Client(cluster, name) as client:
        results.check("and shares its blocks", all(nights.is_mapped(client.call, image) for image, _ in last), str(nights.uncompared(client.call)))


def body(cluster, results):
    names = cluster.names()

    def transfer(number):
        """Uploads through one host, and downloads from all."""
        data = lib.Body(number, SIZE)
        with lib.Client(cluster, names[number % len(names)]) as client:
            image = client.create(f"image {number}").json()["id"]
            stored = client.upload(image, data, timeout=120).status
        got = []
        for name in names:
            with lib.Client(cluster, name) as client:
                got.append(client.download(image)[1] == data.sha256)
        return stored, got

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        done = list(pool.map(transfer, range(CLIENTS)))
    results.equal("all uploads and downloads are whole", done, [(204, [True] * len(names))] * CLIENTS)
    snapshots_beside_slow_readers(cluster, results)
    cluster.wipe(names[-1])
    cluster.start(names[-1])
    results.check("and so are repairs", lib.wait_until(lambda: not cluster.status(names[0])["warnings"], 90, 0.5), str(cluster.status(names[0])["warnings"]))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("least memory", body, settings={name: "1MiB" for name in BUFFERS}))
