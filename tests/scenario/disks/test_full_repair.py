"""A host whose disk is full repairs a damaged chunk in the room of its file. Needs loop mounts (root), else it says that it was skipped."""
import hashlib
import pathlib

import lib
from lib import data_files
from lib.small_disks import SmallDisks, leave

BELOW_RESERVE_MIB = 50


def repair(cluster, results, folder):
    data = bytes(lib.Noise(1, lib.MIB))
    chunk = hashlib.sha256(data).hexdigest()
    with lib.Client(cluster, "host1") as client:
        image = client.create("damaged").json()["id"]
        results.equal("the image is stored", client.upload(image, data).status, 204)
    cluster.settle()
    leave(cluster, "host2", folder, BELOW_RESERVE_MIB)
    path = pathlib.Path(data_files.file_of(cluster, "host2", chunk))
    data_files.flip(path, 1000)
    cluster.run_tessera("host1", "image", "verify", image)
    results.check("the full host has the good bytes again", lib.wait_until(lambda: path.exists() and path.read_bytes() == data, 60, 0.2))
    results.equal("and its quarantine is empty", list(pathlib.Path(folder, "blobs", "quarantine").iterdir()), [])


def main():
    results = lib.Results("full repair")
    with lib.Cluster(hosts=2) as cluster, SmallDisks(cluster) as disks:
        if not disks.move("host2"):
            results.skip("no loop mounts here")
            return results.close()
        cluster.await_ready(30)
        repair(cluster, results, disks.mounted["host2"])
        if results.failed:
            cluster.keep_logs()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
