"""A source leaves the hash of a chunk to the host or cache that receives it. Damage still reaches no client, and the source still
repairs its copy, with LONG=1 also beside the previous release. A restart makes data old, because a host then forgets what it has verified."""
import os
import pathlib
from unittest import mock

import lib
from lib import caches, data_files, releases, replicas


def damage(cluster):
    """Spoils or shortens each plain file of host1, which only a hash can notice. Returns them."""
    paths = [path for path in data_files.files(cluster, "host1", "chunks") if not path.endswith(".zst")]
    for path in paths[::2]:
        data_files.flip(path, 1000)
    for path in paths[1::2]:
        os.truncate(path, 1000)
    return paths


def found(cluster):
    return pathlib.Path(cluster.host("host1")["log_file"]).read_text(encoding="utf-8").count("bad copy quarantined")


def restart(cluster, name, programs):
    cluster.stop(name)
    with mock.patch.dict(os.environ, TESSERA_BIN=programs):
        cluster.start(name)
    cluster.settle()


def through_host(cluster, image, programs):
    restart(cluster, "host3", programs)
    with lib.Client(cluster, "host3") as client:
        return client.download(image)[1]


def through_cache(cluster, image, programs):
    with mock.patch.object(lib, "BIN", programs), caches.Cache(cluster, f"hv-{lib.new_id()[:8]}") as cache, cache.client() as client:
        return client.download(image)[1]


def main():
    results, builds = lib.Results("old_data"), {"this version": lib.BIN}
    pairs = [("this version", "this version")]
    if os.environ.get("LONG"):  # the gate builds no earlier release
        builds[releases.PREVIOUS] = releases.release()
        pairs += [("this version", releases.PREVIOUS), (releases.PREVIOUS, "this version")]
    with lib.Cluster(hosts=2, settings={"replicas": 2, "chunk_bytes": "256KiB"}) as cluster:
        image, body = replicas.upload(cluster, "host1", 1, 8 * lib.MIB)
        cluster.verb("grow", "--hosts", "3")
        for source, receiver in pairs:
            restart(cluster, "host1", builds[source])
            for kind, download in (("host", through_host), ("cache", through_cache)):
                what, before = f"a {kind} of {receiver}, from a host of {source}", found(cluster)
                damaged = damage(cluster)
                results.equal(f"{what}: the client gets the right bytes", download(cluster, image, builds[receiver]), body.sha256)
                results.check(f"{what}: the source finds damage", found(cluster) > before)
                results.check(f"{what}: and repairs it", lib.wait_until(lambda paths=damaged: all(map(data_files.is_whole, paths)), 60))
                cluster.settle()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
