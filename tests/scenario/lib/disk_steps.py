"""Adds a disk to a host, and reads what the cluster says when its data is out of reach."""
import os

import lib
from lib import remedy


def warnings(cluster, name="host1"):
    return (cluster.status(name) or {}).get("warnings", [])


def told(cluster, code, *words, name="host1"):
    """The warning with this code and these words, as soon as the host shows it."""
    return lib.wait_until(lambda: next((w for w in warnings(cluster, name) if w["code"] == code and all(word in w["text"] for word in words)), None),
                          30, 0.2)


def must(cluster, name, *words):
    done = remedy.on(cluster, name, *words)
    if done.returncode != 0:
        raise lib.ClusterFailure(f"{words}: {done.stderr}")


def add_disk(cluster, name, path):
    os.makedirs(path, exist_ok=True)
    must(cluster, name, "disk", "add", path)
    return path


def status_of(client, image):
    with client:
        try:
            return client.download(image)[0]
        except lib.NETWORK_ERRORS:
            return "cut"


def downloads(cluster, image):
    return {status_of(lib.Client(cluster, name), image) for name in cluster.names() if name not in cluster.expected_down}
