"""`image verify` waits for replicas that can complete each other, and ends with its verdict if no host has a chunk."""
import os

import lib
from lib.data_files import files, flip
from lib.tenant_shell import Shell

LONG_ONLY = True


def body(cluster, results):
    admin = Shell(cluster, results, cluster.rc("admin"))
    with lib.Client(cluster, "host1") as client:
        assert client.upload(client.create("disk").json()["id"], lib.Body(1, 12 << 20)).status == 204
    assert lib.wait_until(lambda: admin("tessera image show disk").count(": present") == 3, 60, 0.5)
    chunks = [sorted(files(cluster, name, "chunks"), key=os.path.basename) for name in cluster.names()]
    for n, paths in enumerate(chunks):
        flip(paths[n], 4711)
    results.check("replicas with different damage heal", "all are intact" in admin("tessera image verify --all"))
    for paths in chunks:
        flip(paths[0], 4711)
    admin.refused("timeout 100 tessera image verify --all", 1, "no intact replica was found")


if __name__ == "__main__":
    raise SystemExit(lib.run_test("verify_lost", body, settings={"replicas": "3"}))
