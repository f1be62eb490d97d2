"""The only replica of an image moves while clients download it. The drain ends, and no download is cut."""
import concurrent.futures
import contextlib
import shutil

import lib
from lib import machines

SETTINGS = {"replicas": 1, "write_replicas": 1, "chunk_bytes": "128KiB"}


def one_replica(site):
    """Two hosts, and an image on the first that is much larger than what a download reads ahead."""
    (one,), data = site.cluster(1, **SETTINGS), bytes(lib.Body(1, 8 * lib.MIB))
    path = f"/v2/images/{one.create('popular')}/file"
    assert one.call("PUT", path, data, {"Content-Type": "application/octet-stream"}).status == 204
    two = site.machine(**SETTINGS).start()
    two.join(one)
    one.settle()
    return one, two, path, data


def begin(stack, host, path):
    connection = stack.enter_context(contextlib.closing(lib.LocalConnection(host.socket, 60)))
    connection.request("GET", path)
    return connection.getresponse()


def downloads_overlap(site, results):
    one, two, path, data = one_replica(site)
    with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        early = begin(stack, one, path)
        drain = pool.submit(two.command, "drain", one.name, "--yes")
        lib.wait_for(lambda: any(not replica["placed"] for replica in one.call("GET", "/v1/replicas").json()["images"][0]["replicas"]), 60)
        late = begin(stack, one, path)
        results.check("a download from before the move ends whole", early.read() == data)
        results.check("a later one does not keep the old replica", lib.wait_until(lambda: not one.files(), 60))
        results.equal("so the drain ends", drain.result()[0], 0)
        shutil.rmtree(one.data / "blobs" / "trash")
        results.check("that download ends whole too", late.read() == data)
        results.equal("and brings no chunk back", one.files(), set())


def source_is_drained(site, results):
    one, two, path, data = one_replica(site)
    three = site.machine(**SETTINGS).start()
    three.join(one)
    one.settle()
    with contextlib.ExitStack() as stack:
        downloads = {host.name: begin(stack, host, path) for host in (two, three)}
        two.must("drain", one.name, "--yes")
        one.kill()  # or it would serve the chunks from its trash
        for name, reply in downloads.items():
            results.check(f"a download through {name} follows the replica", reply.read() == data)


if __name__ == "__main__":
    raise SystemExit(machines.run("drain_downloads", downloads_overlap, source_is_drained))
