"""Uploads at the same time that are too large together for the disk: as many as fit are stored, those that began first; the others get
413 with the reason, and what they sent goes. With and without a length, and in pieces. Needs loop mounts (root), else it says that it
was skipped."""
import calendar
import threading
import time

import lib
from lib.piecewise import Upload
from lib.small_disks import SmallDisks, empty, leave

LONG_ONLY = True
UPLOADS, FIT, MIB = 5, 2, 24
PIECES_MIB = 80  # three pieces
RESERVE = 64  # MiB that stay free of image data


def together(cluster, bodies, chunked):
    """Begins the uploads one after the other; (image, status, text) of each, in that order."""
    name, answers = cluster.names()[0], {}
    with lib.Client(cluster, name) as client:
        images = [client.create(f"together {n}").json()["id"] for n in range(UPLOADS)]

    def work(n):
        with lib.Client(cluster, name) as client:
            reply = client.upload(images[n], bodies[n], timeout=120, chunked=chunked)
            answers[n] = (images[n], reply.status, reply.data.decode())

    threads = [threading.Thread(target=work, args=(n,)) for n in range(UPLOADS)]
    with lib.Client(cluster, name) as client:
        for n, thread in enumerate(threads):
            thread.start()
            lib.wait_for(lambda n=n: n in answers or client.show(images[n]).json()["status"] != "queued", 60)
    for thread in threads:
        thread.join()
    return [answers[n] for n in range(UPLOADS)]


def one_time(cluster, results, folder, what, chunked):
    cluster.settle()
    results.equal(f"{what}: earlier images have given their room back", cluster.chunk_bytes(cluster.names()[0]), 0)
    leave(cluster, cluster.names()[0], folder, RESERVE + FIT * MIB + MIB // 2)
    bodies = [lib.Noise(n + (100 if chunked else 0), MIB * lib.MIB) for n in range(UPLOADS)]
    answers = together(cluster, bodies, chunked)
    results.equal(f"{what}: as many as fit are stored, and the others refused", sorted(status for _, status, _ in answers),
                  [204] * FIT + [413] * (UPLOADS - FIT))
    results.check("the first one is stored", answers[0][1] == 204, str(answers[0]))
    results.check("a refusal names the cause", all("room" in text for _, status, text in answers if status != 204), str(answers))
    with lib.Client(cluster, cluster.names()[0]) as client:
        for (image, status, _), sent in zip(answers, bodies):
            if status == 204:
                results.equal("what is stored is whole", client.download(image)[:2], (200, sent.sha256))
            else:
                results.equal("and an image that was refused waits for data", client.call("GET", f"/v2/images/{image}").json()["status"], "queued")
            client.call("DELETE", f"/v2/images/{image}")
        image = client.create("right after").json()["id"]
        results.equal("the room of deleted images can be used at once", client.upload(image, lib.Noise(200, MIB * lib.MIB)).status, 204)
        client.call("DELETE", f"/v2/images/{image}")
    empty(folder)


def in_pieces(cluster, results, folder):
    """Two uploads that fit alone. The second one has sent more when the first one finds no room."""
    name = cluster.names()[0]
    cluster.settle()
    results.equal("in pieces: earlier images have given their room back", cluster.chunk_bytes(name), 0)
    leave(cluster, name, folder, RESERVE + PIECES_MIB * 3 // 2)
    first, second = (Upload(cluster, bytes(lib.Noise(200 + n, PIECES_MIB * lib.MIB)), name) for n in range(2))
    results.equal("in pieces: the second one begins", [second.put(name, n).status for n in (0, 1)], [200] * 2)
    results.equal("in pieces: the first one gets its room", [first.put(name, n).status for n in (0, 1, 2)], [200] * 3)
    refused = second.put(name, 2)
    results.check("in pieces: the second one is refused, and told why", refused.status == 413 and "began earlier" in refused.data.decode(), repr(refused))
    results.equal("in pieces: what it had sent is gone", second.missing(), [0, 1, 2])
    left = calendar.timegm(time.strptime(second.show()["expires_at"], "%Y-%m-%dT%H:%M:%SZ")) - time.time()
    results.check("in pieces: it ends soon", left < 1000, str(left))
    results.equal("in pieces: the first one is sealed", first.call(name, "POST", "/seal").status, 202)
    first.whole(results, "in pieces")


def main():
    results = lib.Results("full together")
    with lib.Cluster(hosts=1) as cluster, SmallDisks(cluster) as disks:
        name = cluster.names()[0]
        if not disks.move(name):
            results.skip("no loop mounts here")
            return results.close()
        cluster.await_ready(30)
        one_time(cluster, results, disks.mounted[name], "with a length", False)
        one_time(cluster, results, disks.mounted[name], "without a length", True)
        in_pieces(cluster, results, disks.mounted[name])
        if results.failed:
            cluster.keep_logs()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
