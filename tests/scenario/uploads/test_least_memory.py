"""Hosts with the least memory for data that their settings allow: many transfers at once take turns, and all end."""
import concurrent.futures

import lib

LONG_ONLY = True
BUFFERS = ("buffers_upload_bytes", "buffers_peer_bytes", "buffers_relay_bytes", "buffers_repair_bytes")
CLIENTS, SIZE = 12, 21 * lib.MIB + 17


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
    cluster.wipe(names[-1])
    cluster.start(names[-1])
    results.check("and so are repairs", lib.wait_until(lambda: not cluster.status(names[0])["warnings"], 90, 0.5), str(cluster.status(names[0])["warnings"]))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("least memory", body, settings={name: "1MiB" for name in BUFFERS}))
