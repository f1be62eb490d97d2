"""Hosts delete data only for a reason: blind spots leave orphans, and ordinary life leaves none."""
import hashlib
import json
import pathlib
import shutil
import socket

import lib
from lib import machines, remedy
from lib.data_files import chunk_path
from lib.orphaned import OCTETS, noted, put, put_on, recovers

SLOW = True
CHUNK = 64 * 1024
ONE = {"replicas": 1, "write_replicas": 1, "chunk_bytes": CHUNK, "trash_keep_ms": "1s"}


def digests(data):
    return {hashlib.sha256(data[at:at + CHUNK]).hexdigest() for at in range(0, len(data), CHUNK)}


def on_disk(folder, data, pattern="*"):
    """The chunks of @data that are anywhere below @folder."""
    names = " ".join(path.name for path in pathlib.Path(folder).rglob(pattern))
    return {digest for digest in digests(data) if digest in names}


def flip(path):
    data = bytearray(path.read_bytes())
    data[-1] ^= 1
    path.write_bytes(data)


def orphans(host):
    said = host.must("orphans", "-o", "json")
    return json.loads(said[said.index("["):])


def collects(host, folder):
    """Returns when a new image has gone to the trash. Whatever else the hosts meant to discard has gone there by then."""
    image, data = host.create("collected"), bytes(lib.Body(99, 100_000))
    # The room on a disk that has just returned counts from the host's next report.
    lib.wait_for(lambda: host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"}).status == 204, 30, 0.5)
    host.call("DELETE", f"/v2/images/{image}")
    assert lib.wait_until(lambda: not on_disk(folder, data, "chunks/*/*"), 60, 0.2)


def add_disk(site, host, name, drain=True):
    disk = pathlib.Path(site.dir, name)
    disk.mkdir()
    host.must("disk", "add", str(disk))
    if drain:
        host.must("disk", "drain", str(host.data / "blobs"))
    return disk


def rolled_back_data_dir(site, results):
    host, = site.cluster(1, **ONE)
    disk = add_disk(site, host, "disk")
    again = host.upload(1)
    host.call("DELETE", f"/v2/images/{again[0]}")
    assert lib.wait_until(lambda: not on_disk(disk, again[1]), 60, 0.2)
    known = host.upload(3)
    shutil.copytree(host.stop().data, f"{site.dir}/snapshot")
    host.start().ready()
    newer = [host.upload(2), put(host, again[1]), put(host, known[1])]
    roll_back(host, f"{site.dir}/snapshot")
    host.start().ready()
    host.call("DELETE", f"/v2/images/{known[0]}")
    collects(host, disk)
    results.check("a rolled-back host keeps newer images, also with the bytes of one that was or is deleted",
                  all(on_disk(disk, data, "chunks/*/*") == digests(data) for _, data in newer))
    results.check("the status says so", lib.wait_until(lambda: noted(host), 30, 0.2))
    removed = [word for word in host.must("orphans", "--remove", "--yes").split() if len(word) == 64]
    results.equal("the removal names them", len(removed), 3)
    results.check("and they go", lib.wait_until(lambda: not noted(host) and not any(on_disk(disk, data) for _, data in newer), 60, 0.2))


def removal_is_undone(site, results):
    host, = site.cluster(1, **{**ONE, "trash_keep_ms": "1h"})
    backup, newer = host.backup("backup"), host.upload(1)
    said = host.must("orphans", "--remove", "--yes")
    results.check("no removal is reported for a host without orphans", "no orphans" in said and "removed" not in said, said)
    host.reset().start().must("restore", backup)
    said = host.must("orphans", "--remove", "--yes")
    digest = next(word for word in said.split() if len(word) == 64)
    host.settle()
    results.check("each host's outcome has a line", f"The orphans of host {host.name} were removed." in said, said)
    results.equal("the removed orphan has left the store", host.files(), set())
    image = remedy.follow(site, results, "While such data is in the trash", said, "host1", DIGEST=digest).stdout.split()[0]
    results.check("a removed orphan comes back from the trash", host.serves((image, newer[1])))
    host.call("DELETE", f"/v2/images/{image}")
    host.settle()
    results.check("and goes with its new image", not on_disk(host.data, newer[1]) and not noted(host))


def disk_comes_later(site, results):
    host, = site.cluster(1, **ONE)
    disk = add_disk(site, host, "disk")
    backup, (_, data) = host.backup("backup"), host.upload(1)
    host.reset()
    disk.rename(f"{site.dir}/away")
    disk.mkdir()
    host.start().must("restore", backup)
    code, said = host.command("orphans", "--remove", "--yes")
    results.check("a removal is refused while a disk is away", code == 4 and str(disk) in said, said)
    host.must("orphans", "--remove", "--yes", "--force")
    disk.rmdir()
    pathlib.Path(site.dir, "away").rename(disk)
    results.check("the disk's data is an orphan when it returns", lib.wait_until(lambda: orphans(host)[0]["count"] == 1, 60, 0.2))
    collects(host, disk)
    results.equal("and is kept", on_disk(disk, data, "chunks/*/*"), digests(data))


def roll_back(host, snapshot):
    shutil.rmtree(host.stop().data)
    shutil.copytree(snapshot, host.data)


def deletion_while_a_disk_is_away(site, results):
    host, = site.cluster(1, **ONE)
    disk = add_disk(site, host, "disk", drain=False)
    older = put(host, bytes(lib.Body(1, 20 * CHUNK)))
    shutil.copytree(host.stop().data, f"{site.dir}/snapshot")
    host.start().ready()
    _, newer = put(host, older[1] + bytes(lib.Body(2, 20 * CHUNK)))
    shutil.copytree(host.data / "blobs/chunks", f"{site.dir}/snapshot/blobs/chunks", dirs_exist_ok=True)  # only the newer manifest is forgotten
    roll_back(host, f"{site.dir}/snapshot")
    disk.rename(f"{site.dir}/away")
    host.start().ready()
    host.call("DELETE", f"/v2/images/{older[0]}")
    lib.wait_for(lambda: not on_disk(host.data, older[1], "chunks/*/*"), 60, 0.2)
    results.check("nothing leaves the trash while a disk is away", not lib.wait_until(lambda: not on_disk(host.data, older[1]), 5, 0.2))
    pathlib.Path(site.dir, "away").rename(disk)
    lib.wait_for(lambda: orphans(host)[0]["count"] == 1, 60, 0.2)
    results.check("so the forgotten image on that disk still has the chunks that it shares", recovers(host, newer))


def data_without_claims(site, results):
    """As an earlier release has left it."""
    host, = site.cluster(1, **ONE)
    known, backup = host.upload(1), host.backup("backup")
    twin, _ = put(host, known[1])
    for folder in (host.stop().data / "index", host.data / "blobs/claims"):
        shutil.rmtree(folder)
    host.start().ready()
    results.check("old data gets its claims on the disk", lib.wait_until(
        lambda: any(twin in path.read_text(encoding="utf-8") for path in host.data.glob("blobs/claims/" + "?" * 64)), 60, 0.2))
    host.reset().start().must("restore", backup)
    host.call("DELETE", f"/v2/images/{known[0]}")
    results.check("so a twin that a restore has forgotten is an orphan", lib.wait_until(lambda: noted(host), 30, 0.2) and recovers(host, known[1]))


def removal_returns_with_a_rollback(site, results):
    host, = site.cluster(1, **ONE)
    disk = add_disk(site, host, "disk")
    backup, (_, data) = host.backup("backup"), host.upload(1)
    host.reset().start().must("restore", backup)
    host.must("orphans", "--remove", "--yes")
    shutil.copytree(host.stop().data, f"{site.dir}/snapshot")
    host.start().ready()
    lib.wait_for(lambda: not on_disk(disk, data), 60, 0.2)
    image, _ = put(host, data)
    lib.wait_for(lambda: any(image in path.read_text(encoding="utf-8") for path in disk.glob("claims/" + "?" * 64)), 60, 0.2)
    roll_back(host, f"{site.dir}/snapshot")
    host.start().ready()
    results.check("a removal does not cover a later image with the same data", lib.wait_until(lambda: noted(host), 30, 0.2) and recovers(host, data))


def damaged_manifest_on_an_adopted_disk(site, results):
    one, two, three = site.cluster(3, **ONE)
    first, second = add_disk(site, three, "first"), add_disk(site, three, "second", drain=False)
    image = put_on(three, bytes(lib.Body(1, 40 * CHUNK)))
    three.kill()
    had = on_disk(first, image[1])
    for path in first.glob("manifests/*/*"):
        flip(path)
    assert had and lib.wait_until(lambda: one.command("disk", "adopt", str(first), "--host-is-off")[0] == 0, 60, 0.5)
    results.check("the chunks of a damaged manifest are shown", lib.wait_until(lambda: noted(two), 30, 0.2))
    collects(one, site.dir)
    results.equal("and kept", on_disk(first, image[1], "chunks/*/*"), had)
    one.must("disk", "adopt", str(second), "--host-is-off")
    results.check("the other disk makes the image whole", one.serves(image))
    results.check("and then nothing is an orphan", lib.wait_until(lambda: not noted(two), 30, 0.2))


def shared_chunk(site, results):
    one, two, _ = site.cluster(3, **ONE)
    block = bytes(lib.Body(1, CHUNK))
    kept, doomed = put_on(one, block + b"kept"), put_on(two, block + b"doomed")
    flip(chunk_path(one.data / "blobs", min(digests(block))))
    one.call("DELETE", f"/v2/images/{doomed[0]}")
    results.check("a deleted image goes for good", lib.wait_until(lambda: not on_disk(two.data, doomed[1]), 90, 0.2))
    results.check("but only after it has mended another image's rotten chunk", one.serves(kept))


def ordinary_life(site, results):
    one, two, three = hosts = site.cluster(3, chunk_bytes=CHUNK, trash_keep_ms="1s")
    kept, *deleted = [one.upload(seed) for seed in range(3)]
    three.kill()
    for image, _ in deleted:
        one.call("DELETE", f"/v2/images/{image}")
    results.check("a host that is down delays no deletion",
                  lib.wait_until(lambda: not any(on_disk(host.data, data) for host in (one, two) for _, data in deleted), 60, 0.2))
    piece = bytes(lib.Body(7, 3 * CHUNK))
    upload = "/v1/uploads/" + one.call("POST", "/v1/uploads", {"image": one.create("pieces"), "size": len(piece)}).json()["id"]
    assert one.call("PUT", upload + "/pieces", piece, {**OCTETS, "X-Tessera-Piece": "0"}).status == 200
    assert one.call("DELETE", upload).status == 204
    cut = bytes(lib.Body(8, 20 * CHUNK))
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(one.socket)
        client.sendall(f"PUT /v2/images/{one.create('cut')}/file HTTP/1.1\r\nHost: x\r\nContent-Type: application/octet-stream\r\n"
                       f"Content-Length: {2 * len(cut)}\r\n\r\n".encode() + cut)
        assert lib.wait_until(lambda: on_disk(two.data, cut), 30)
        one.kill()
    one.start(), three.start()
    machines.await_voters(*hosts)
    gone = [data for _, data in deleted] + [piece, cut]
    results.check("after deletions, aborted uploads and crashes all space comes back",
                  lib.wait_until(lambda: not any(on_disk(site.dir, data) for data in gone), 120, 0.5))
    one.settle()
    results.equal("and there are no orphans", {row[key] for row in orphans(two) for key in ("count", "pieces", "chunks")}, {0})
    results.check("the other image is whole", three.serves(kept) and not noted(one))


if __name__ == "__main__":
    raise SystemExit(machines.run("reasons", rolled_back_data_dir, removal_is_undone, disk_comes_later, deletion_while_a_disk_is_away,
                                  data_without_claims, removal_returns_with_a_rollback, damaged_manifest_on_an_adopted_disk, shared_chunk, ordinary_life))
