"""Two hosts are restarted one after the other under load, as in an upgrade. The next one stops as soon as `ok-to-stop` allows it. No
request to the host that stays may be refused: no login, change, upload or download."""
import os

import lib
from lib.replicas import tessera
from lib.workload import Load

LONG_ONLY = True
ROUNDS = 3


class LoadWithLogins(Load):
    def step(self, client, n):
        if n % 9 != 0:
            return super().step(client, n)
        try:
            return bool(self.cluster.authenticate(client.name, timeout=10))
        except lib.ClusterFailure as failure:
            raise ValueError(f"login: {failure}") from failure


def body(cluster, results):
    with lib.Client(cluster, "host1") as client:
        image = client.create("first").json()["id"], lib.Body(1, lib.MIB)
        client.upload(*image)
    load = LoadWithLogins(cluster, image)
    try:
        for name, other in [("host1", "host2"), ("host2", "host1")] * ROUNDS:
            results.check(f"{name} may stop", lib.wait_until(lambda: tessera(cluster, other, "ok-to-stop", name)[0] == 0, 60, 0.1))
            load.stopping.add(name)
            cluster.stop(name)
            count = len(load.done)
            results.check("uploads go on without it", lib.wait_until(lambda: len(load.done) > count + 1, 20))
            cluster.start(name)
            cluster.await_ready(60)
            load.stopping.discard(name)
    finally:
        load.close()
    results.check("no request to a running host was refused", not load.errors, f"{len(load.errors)} {load.errors[:5]}")
    with lib.Client(cluster, "host1") as client:
        results.equal("every upload is whole", sum(client.download(image)[1] != data.sha256 for image, data in load.done), 0)


if __name__ == "__main__":
    raise SystemExit(lib.run_test(os.path.basename(__file__), body, hosts=2))
