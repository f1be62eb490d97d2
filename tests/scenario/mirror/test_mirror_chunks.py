"""A mirror moves only the chunks that the second site lacks, and asks before it takes a promotion back. LONG=1 adds a copy that is
continued on three hosts after a minute. Arguments choose stories by their names."""
import contextlib
import os
import pathlib
import shutil
import sys
import time
import unittest.mock

import lib
from lib import data_files, lost_chunks, machines, mirrors, nights, remedy
from lib.lost_chunks import CHUNK, Disk, all_served, chunks_of


@contextlib.contextmanager
def sharing_site(hosts=2, **settings):
    with lib.Cluster(hosts, {"chunk_bytes": CHUNK, **settings}) as cluster, lib.Client(cluster, "host1") as client:
        nights.turn_on(nights.operator(cluster))
        yield cluster, client


def follow(source, target):
    return mirrors.Mirror(source, target, source.host("host1")["api_url"])


def moved(mirror, *words, **where):
    code, result, said = mirror.run(*words, **where)
    if code != 0:
        raise lib.ClusterFailure(f"the mirror fails: {result} {said}")
    return result["link_bytes"]


def data_dirs(cluster):
    return [host["data_dir"] for host in cluster.hosts()]


def stored(cluster, kind="chunks"):
    return {data_files.digest_in(path) for name in cluster.names() for path in data_files.files(cluster, name, kind)}


def lose(cluster, chunk):
    lost_chunks.remove(data_dirs(cluster), chunk)
    nights.operator(cluster)("image", "verify", "--all", "--quick")
    lib.wait_for(lambda: "DATA_LOST" in [warning["code"] for warning in cluster.status("host1")["warnings"]], 120, 0.2)


def three_nights(client):
    """All are mapped, and have the chunk that is returned with them."""
    disk = Disk()
    (base, _), *images = [disk.snapshot(client.call) for _ in range(4)]
    shared = chunks_of(client.call, base)[0]
    client.delete(base)
    return images, shared


def heals(_site, results):
    with sharing_site() as (east, here), sharing_site() as (west, there):
        (images, shared), mirror = three_nights(here), follow(east, west)
        results.check("the first run moves each chunk once", moved(mirror) < 1.1 * nights.room(data_dirs(east)[0]))
        for setting in ("yes", "no"):
            for cluster in (east, west):
                cluster.tessera("host1", "config", "set", nights.SETTING, setting)
            west.settle()
            lose(west, shared)
            results.equal(f"with the setting {setting} at both sites, only the lost chunk crosses the link", moved(mirror), CHUNK)
            results.check("all nights are whole", all_served(there.call, images))
            results.equal("and the site has not grown", stored(west), stored(east))
        results.equal("nothing stays in the spool", mirror.spooled(), [])

        here.patch(images[0][0], [{"op": "replace", "path": "/visibility", "value": "public"}])
        file = pathlib.Path(east.dir, "saved")
        done = remedy.tessera("image", "download", images[0][0], "--salvage", "--file", file, env=east.environment("host1", "demo"))
        results.check("a tenant cannot salvage", done.returncode == 3 and "administrators" in done.stderr and not file.exists(), done.stderr)


def takes_a_promotion_back(_site, results):
    with sharing_site() as (east, here), sharing_site() as (west, there):
        image, mirror = mirrors.upload(here, "golden", b"data"), follow(east, west)
        moved(mirror)

        def promote():
            west.tessera("host1", "mirror", "promote", "--all", "--yes")

        def is_own():
            return there.patch(image, [{"op": "replace", "path": "/name", "value": "golden"}]).status == 200

        def typed(answer, *words):
            with unittest.mock.patch.dict(os.environ, OS_CLIENT_CONFIG_FILE=mirror.config):
                return remedy.on_terminal(west, "host1", "mirror", "--from", "source", "--spool", mirror.spool, "--adopt", *words, answer=answer)

        promote()
        done = typed(b"n\n", "--dry-run")
        results.check("a dry run says so, and does not ask", done.returncode == 0 and "would take the promotion back" in done.stderr, done.stderr)
        done = typed(b"n\n")
        results.check("at a terminal it names the image, and no stops it", done.returncode == 3 and image in done.stderr and is_own(), done.stderr)
        results.check("that is no failed run", "RUN_FAILED" not in str(west.status("host1")["warnings"]))
        for what, answer, words in (("yes", b"y\n", []), ("--yes", b"n\n", ["--yes"])):
            results.check(f"{what} lets it go on", typed(answer, *words).returncode == 0 and not is_own())
            promote()
        code, _, said = mirror.run("--adopt")
        results.check("a script needs --yes", code == 2 and "add --yes" in said and is_own(), said)
        code, _, said = mirror.run("--adopt", "--yes")
        results.check("with which it is warned, and goes on", code == 0 and "takes the promotion back" in said and not is_own(), said)
        promote()
        for code, _, said in (follow(west, east).run("--adopt", "--promote"), mirror.run("--adopt")):
            results.check("the way back in its right order gets no warning", code == 0 and "promotion back" not in said, said)


def resumes(_site, results):
    """Every piece of the night has new chunks between those of its base."""
    with sharing_site(chunk_bytes=lib.MIB) as (east, here), sharing_site(3, chunk_bytes=lib.MIB, replicas=2) as (west, there):
        disk, mirror = Disk(126, lib.MIB, 64 * 1024), follow(east, west)
        base, _ = disk.snapshot(here.call)
        moved(mirror)
        old = set(chunks_of(here.call, base))
        disk.rewrite(disk.starts[::2], disk.filled)
        night = disk.snapshot(here.call)
        needed = set(chunks_of(here.call, night[0]))
        missing = sum(data_files.chunk_path(f"{data_dirs(east)[0]}/blobs", chunk).stat().st_blocks * 512 for chunk in needed - old)

        before = nights.counter(here.call, "client_bytes_out_total")
        with mirror.start("--rate", "256KiB") as run:
            lib.wait_for(lambda: nights.counter(here.call, "client_bytes_out_total") - before > 0.7 * missing, 240, 0.5)
            run.kill()
        first = nights.counter(here.call, "client_bytes_out_total") - before
        results.equal("the copy is interrupted", there.show(night[0]).json()["status"], "queued")
        shutil.rmtree(mirror.spool)
        west.tessera("host1", "mirror", "promote", base, "--yes")
        results.equal("both sites delete the base", [client.delete(base).status for client in (here, there)], [204, 204])
        time.sleep(60)
        west.kill(*west.names())
        west.start(*west.names())
        west.await_ready()
        lib.wait_for(lambda: not stored(west) & (old - needed), 120, 0.5)
        results.equal("of the base, exactly the chunks stay that the night needs", stored(west) & old, needed & old)

        second = moved(mirror, host="host3")
        results.check("the next run continues on another host", second < 0.7 * missing, f"{second} of {missing} bytes")
        results.check("both runs move at most 1.5 times what was missing", first + second < 1.5 * missing, f"{(first + second) / missing:.2f}")
        with lib.Client(west, "host2") as client:
            results.check("the night is mapped, and has its bytes", nights.is_mapped(client.call, night[0]) and all_served(client.call, [night]))
        results.check("the pieces go", lib.wait_until(lambda: len(stored(west, "manifests")) == 1 and stored(west) == needed, 120, 0.5))


def other_forms(_site, results):
    with sharing_site() as (east, here):
        images, _ = three_nights(here)
        for what, chunk_bytes, setting, most in (("the setting off", CHUNK, "no", CHUNK), ("other chunks", 2 * CHUNK, "yes", 8 * CHUNK)):
            with sharing_site(chunk_bytes=chunk_bytes) as (west, there):
                west.tessera("host1", "config", "set", nights.SETTING, setting)
                mirror = follow(east, west)
                moved(mirror)
                results.check(f"a site with {what} gets plain copies", not nights.is_mapped(there.call, images[0][0]))
                west.settle()
                lose(west, chunks_of(there.call, images[0][0])[0])
                results.equal("their repair moves what it must", moved(mirror), most)
                results.check("and heals them", all_served(there.call, images))


if __name__ == "__main__":
    STORIES = (heals, takes_a_promotion_back, *([resumes, other_forms] if lib.LONG else []))
    raise SystemExit(machines.run("mirror_chunks", *(story for story in STORIES if story.__name__ in sys.argv[1:] or not sys.argv[1:])))
