"""`tessera migrate glance`, the webhook and the events while the disk of the new cluster fills up: each says that this disk is full, and
when there is room again all goes on, with nothing lost or made twice. Needs loop mounts (root), else it says that it was skipped."""
import collections
import http.server
import math
import os
import tempfile
import threading
import time

import lib
from lib import blame
from lib.migration import clouds, migrate
from lib.small_disks import SmallDisks, empty, fill, leave
from lib.webhook_receiver import SECRET, Receiver

RESERVE_MIB = 64  # stay free of image data
IMAGES, IMAGE_MIB = 4, 25


def one_reason(results, what, ran, *words):
    code, out, err = ran
    lines = [line for line in (out + err).splitlines() if any(word in line for word in words)]
    results.check(f"{what}: the migration fails, and says that the disk of the new cluster is at fault", code != 0 and lines,
                  f"{code} {out} {err}")


def messages():
    return collections.Counter((m["event_type"], m["payload"].get("id")) for m in {m["message_id"]: m for m in Receiver.got}.values())


def uploaded(cluster, name, images):
    """How many events tell that each image got its data."""
    kinds = collections.Counter((event["kind"], event["object"]["id"]) for event in cluster.tessera(name, "event", "list", "--limit", "1000"))
    return [kinds["image.uploaded", image] for image in images]


def test(old, new, results):
    config, name = clouds(new.dir, old=old.rc("admin")), new.names()[0]
    bodies = {}
    with lib.Client(old, old.names()[0]) as there:
        for n in range(IMAGES):
            image, data = there.create(f"image {n}").json()["id"], lib.Noise(n, IMAGE_MIB * lib.MIB)
            assert there.upload(image, data).status == 204
            bodies[image] = data.sha256
    with SmallDisks(new) as disks:
        if not disks.move(name):
            results.skip("no loop mounts here")
            return
        folder = disks.mounted[name]
        new.await_ready(30)
        leave(new, name, folder, RESERVE_MIB + 2 * IMAGE_MIB + 10)
        one_reason(results, "with room for half of the images", migrate(new, config, "--force"), "room")
        empty(folder)
        fill(folder)
        blame.only(new, results, "no room at all", [name], "DISK_FULL", "NO_ROOM", besides={"FEW_IMAGE_HOSTS": "one host"})
        before, began = len(Receiver.got), time.monotonic()
        one_reason(results, "with no room at all", migrate(new, config), "full", "room")
        repeated = collections.Counter(m["message_id"] for m in Receiver.got[before:])
        most = 2 + math.log2(1 + time.monotonic() - began)  # the pauses between them double
        results.check("the webhook gets no flood of repeated messages meanwhile", max(repeated.values(), default=0) <= most, f"{repeated} {most}")
        empty(folder)
        with lib.Client(new, name) as here:
            results.check("when there is room again, the same command copies all", lib.wait_until(
                lambda: migrate(new, config)[0] == 0, 60, 1), str(migrate(new, config)))
            results.equal("the data is whole", {image: here.download(image)[1] for image in bodies}, bodies)
            results.check("the webhook got each image once", lib.wait_until(lambda: all(
                messages()["image.activate", image] == 1 for image in bodies), 60), str(messages()))
        lib.wait_for(lambda: uploaded(new, name, bodies) == [1] * IMAGES, 20)
        results.equal("and the events have it once", uploaded(new, name, bodies), [1] * IMAGES)
        new.expected_down.update(new.names())


def main():
    results = lib.Results("full target")
    Receiver.works.set()
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server, tempfile.TemporaryDirectory() as folder:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        secret = os.path.join(folder, "secret")
        with open(secret, "wb") as f:
            f.write(SECRET + b"\n")
        try:
            with lib.Cluster(hosts=1) as old, lib.Cluster(hosts=1, settings={
                    "webhook_url": f"http://127.0.0.1:{server.server_port}/images", "webhook_secret_file": secret}) as new:
                test(old, new, results)
                if results.failed:
                    new.keep_logs()
        except (lib.ClusterFailure, KeyError) as failure:
            results.check("no exception", False, repr(failure))
        finally:
            server.shutdown()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
