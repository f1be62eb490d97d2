"""The part `space` of `growth`: what it costs a host with millions of chunks to count their disk space."""
import os
import pathlib
import re
import statistics
import struct
import time

from growth_parts import CHUNK_BYTES, MANIFEST_CHUNKS, STEP_LIMIT_S, compare, cost_until_rest, expect, fill, one_host
from measure import MIB, lib, say
from lib import releases
from lib.data_files import crc32c

REQUESTS = 101
IDLE_S = 75  # longer than the pause after a count of two million chunks
NAME_BYTES = 32


def add_image(host):
    image = host.create("small")
    expect(host.call("PUT", f"/v2/images/{image}/file", os.urandom(CHUNK_BYTES), {"Content-Type": "application/octet-stream"}), 204)
    return image


def replace_manifests(host, manifests):
    """Gives these manifests to the images of a stopped host, because uploading so many chunks would take most of the time."""
    path = host.data / "meta" / "data.mdb"
    store = bytearray(path.read_bytes())
    # The names are also keys of an index, so the new ones must be in the order of the old ones.
    for claim, manifest in zip(sorted((host.data / "blobs" / "claims").iterdir()), sorted(manifests), strict=True):
        key = claim.read_bytes().split()[1]
        store = store.replace(f"{claim.name}\0".encode() + key, f"{manifest}\0".encode() + key)
        claim.rename(claim.with_name(manifest))
        # An LMDB node has the size of its value, flags, the size of its key, and the key. The value is a CRC and the text.
        for node in list(re.finditer(rb"\x00\x00\x24\x00" + key + rb"(....)", bytes(store), re.S)):
            end = node.start(1) + struct.unpack_from("<I", store, node.start() - 4)[0]
            text = bytes(store[node.end():end])
            if struct.pack("<I", crc32c(key + text)) == node[1]:
                text = re.sub(rb'(?<="manifest":")\w{64}', manifest.encode(), text)
                store[node.start(1):end] = struct.pack("<I", crc32c(key + text)) + text
    path.write_bytes(store)


def bytes_read(host):
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{host.process.pid}/io").read_text(encoding="ascii"))[1])


def await_count(host):
    lib.wait_for(lambda: host.call("GET", "/v1/space").json().get("current"), STEP_LIMIT_S, 1)
    return host.status()["image_data"]["taken_bytes"]


def status_ms(host):
    began = time.monotonic()
    expect(host.call("GET", "/v1/status"), 200)
    return (time.monotonic() - began) * 1000


def time_status(host):
    at_rest, after_uploads = [], []
    for _ in range(REQUESTS):
        image = add_image(host)
        after_uploads.append(status_ms(host))
        at_rest.append(status_ms(host))
        expect(host.call("DELETE", f"/v2/images/{image}"), 204)
    return {"ms for the status after an upload": statistics.median(after_uploads), "ms for the next one": statistics.median(at_rest),
            "ms for the quickest one after an upload": min(after_uploads)}


def counts_only_after_changes(host, chunks):
    """A count reads all manifests, so the bytes that the host reads show whether there was one."""
    time.sleep(IDLE_S)  # a minute after its start, a host reads them for another reason
    start = bytes_read(host)
    host.create("without data")
    for _ in range(IDLE_S):
        host.status()
        time.sleep(1)
    idle = bytes_read(host) - start
    add_image(host)
    await_count(host)
    changed = bytes_read(host) - start - idle
    say(f"The host read {idle / MIB:.1f} MiB in {IDLE_S} idle seconds, and {changed / MIB:.1f} MiB after an upload.")
    return idle < chunks * NAME_BYTES / 2 < changed


def judge(host, chunks):
    cost_until_rest(host.start())
    share = await_count(host) / (chunks * CHUNK_BYTES)
    say(f"The count of {chunks} chunks is {share:.2f} of the truth.")
    rests = counts_only_after_changes(host, chunks)
    now = time_status(host)
    cost_until_rest(host.stop().start(releases.release()))
    quick = compare((f"{chunks} chunks", releases.PREVIOUS, "now"), time_status(host), now, dict.fromkeys(now, 1.5))
    return abs(share - 1) <= 0.25 and rests and quick


def count_space(args):
    with one_host() as host:
        host.must("config", "set", "scrub_days", "365")
        host.settle()
        host.must("job", "pause", "scrub-1")  # it would find that the chunks do not fit their names
        for _ in range(args.host_chunks // MANIFEST_CHUNKS):
            add_image(host)
        host.settle()
        replace_manifests(host, fill(host.stop(), [host.data / "blobs"], args.host_chunks, os.urandom(CHUNK_BYTES)))
        return judge(host, args.host_chunks)
