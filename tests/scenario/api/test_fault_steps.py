"""GET /v1/image-faults reads the library in steps: its answer is complete, and other projects are served meanwhile."""
import concurrent.futures
import time

import lib
from lib.mirrors import upload

SETTINGS = {"replicas": "1", "write_replicas": "1", "workers": "1"}
IMAGES, TRIES = 300, 10
PROPERTIES = {f"p{number}": "v" * 200 for number in range(120)}  # large records stand in for a large library


def seconds(client, path):
    began = time.monotonic()
    assert client.call("GET", path).status == 200
    return time.monotonic() - began


def longest_wait(owner, other, pool):
    """Of the other project's requests, as a share of the time that the list of faults takes."""
    faults, waits = pool.submit(seconds, owner, "/v1/image-faults"), []
    while not waits or not faults.done():
        waits.append(seconds(other, "/v2/schemas/member"))
    return max(waits) / faults.result()


def body(cluster, results):
    def store(number):
        with lib.Client(cluster, "host3") as client:
            return upload(client, "away", b"%d" % number, visibility="private", os_hidden=number % 3 == 0, **PROPERTIES)

    for name in ("host1", "host2"):
        cluster.tessera("host1", "drain", name, "--yes")
    with lib.Client(cluster, "host1") as owner, lib.Client(cluster, "host1", "demo") as other, concurrent.futures.ThreadPoolExecutor(8) as pool:
        images = [store(0), *pool.map(store, range(1, IMAGES))]
        cluster.stop("host3")
        faults = lib.wait_until(lambda: (reply := owner.call("GET", "/v1/image-faults").json()).get("unavailable") and reply, 60)
        results.check("each image is named once, hidden or not", sorted(faults["unavailable"]) == sorted(images))
        results.equal("the answer says that it is complete", faults["more_unavailable"], False)
        results.equal("none is called lost", faults["images"], [])
        results.equal("another project learns of none", other.call("GET", "/v1/image-faults").json()["unavailable"], [])
        share = min(longest_wait(owner, other, pool) for _ in range(TRIES))
        results.timely("its requests wait only for a part of the list", share < 0.5, f"{share:.0%}")


if __name__ == "__main__":
    raise SystemExit(lib.run_test("fault_steps", body, hosts=3, settings=SETTINGS))
