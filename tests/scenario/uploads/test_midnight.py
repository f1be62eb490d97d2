"""Forty servers of four projects begin their backups together. Each takes five minutes, through a real HAProxy that allows 60 seconds of silence.

The proxy knows only the first of two hosts, so that the whole crowd meets there. That host has the usual 64 buffers, but small chunks, so that little
data gives each upload many steps."""
import random
import shutil

import lib
from lib import haproxy, nights

LONG_ONLY = True
SERVERS, PROJECTS, SECONDS, SIZE = 40, 4, 300, 2 * lib.MIB


def create(client, server):
    return client.create("backup", instance_uuid=f"server{server}", owner=f"project{server % PROJECTS}").json()["id"]


def a_day_later(data, dice):
    """2 % of the blocks have changed, but not the first one, which must not look like a partition table."""
    disk, blocks = bytearray(data), len(data) // nights.BLOCK
    for n in dice.sample(range(1, blocks), blocks // 50):
        disk[n * nights.BLOCK:(n + 1) * nights.BLOCK] = dice.randbytes(nights.BLOCK)
    return bytes(disk)


def body(cluster, results):
    data_dir, dice = cluster.host("host1")["data_dir"], random.Random(1)
    disks = [bytes(lib.Noise(server, SIZE)) for server in range(SERVERS)]
    nights.turn_on(nights.operator(cluster))
    with lib.Client(cluster, "host1") as client, haproxy.Proxy(cluster, cluster.dir, silence="60s", patient=True, hosts=1) as proxy:
        results.check("the proxy answers", proxy.answers(cluster, "host1", "/healthcheck", 200))
        results.equal("the first night is stored", {client.upload(create(client, server), data).status for server, data in enumerate(disks)}, {204})
        cluster.settle()
        first = nights.room(data_dir)
        snapshots = [(create(client, server), a_day_later(data, dice)) for server, data in enumerate(disks)]
        results.equal("all uploads of the second succeed", set(nights.midnight(lambda: proxy.client(cluster, "host1"), snapshots, SECONDS)), {204})
        cluster.settle()
        causes, added = nights.uncompared(client.call), nights.room(data_dir) / first - 1
        results.check("none went on uncompared", not any(causes.values()), str(causes))
        results.note(f"the night adds {added:.1%}")
        results.check("that is a tenth at most", added <= 0.1)
        results.check("each comes back", all(client.call("GET", f"/v2/images/{image}/file").data == data for image, data in snapshots))


if __name__ == "__main__":
    if not shutil.which("haproxy"):
        raise SystemExit(lib.skip_all("midnight", "haproxy is not installed"))
    raise SystemExit(lib.run_test("midnight", body, hosts=2, settings={"chunk_bytes": "256KiB", "buffers_upload_bytes": "16MiB"}))
