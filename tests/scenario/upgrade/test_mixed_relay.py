"""Hosts of the previous release and of this one pass an upload on to each other, whichever of them receives it."""
import lib
from lib import machines, releases
from lib.compressible import CALM, disk, first_host, metric, store
from lib.data_files import chunk_files, is_whole

LONG_ONLY = True


def upload_through_each(hosts, results, seed):
    for number, receiver in enumerate(hosts):
        had, sent = chunk_files(receiver.data / "blobs"), metric(receiver, "peer_bytes_out_total")
        image = store(receiver, disk(seed + number))
        sent = metric(receiver, "peer_bytes_out_total") - sent
        receiver.settle()
        stored = sum(path.stat().st_size for path in chunk_files(receiver.data / "blobs") - had)
        results.check(f"{receiver.name} stores the image packed", stored < len(image[1]) / 2, stored)
        results.check("and sends it only once", sent < 1.5 * stored, f"{sent} for {stored} bytes")
        results.check("all hosts serve it", all(host.serves(image) for host in hosts))
    for host in hosts:
        results.equal(f"{host.name} has all files", host.files(), hosts[0].files())
        results.check("and each of them is whole", all(map(is_whole, chunk_files(host.data / "blobs"))))


def rolling_upgrade(site, results):
    old = releases.release()
    hosts = [first_host(site, old), *(site.machine(**CALM).start(old) for _ in range(2))]
    for host in hosts[1:]:
        host.join(hosts[0])
    results.check("the cluster forms", machines.await_voters(*hosts))
    for number, host in enumerate(hosts):
        host.stop().start(lib.BIN)
        results.check(f"{host.name} is upgraded", machines.await_voters(*hosts))
        host.settle()
        upload_through_each(hosts, results, 10 * number)


if __name__ == "__main__":
    raise SystemExit(machines.run("mixed_relay", rolling_upgrade))
