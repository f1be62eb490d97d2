"""The assembly of pieces reads each chunk from the disk once, for the image's checksums. It counts bytes, not time."""
import hashlib
import os
import pathlib
import re

import lib
from lib import machines

SIZE = 42 * lib.MIB  # two pieces, and the last chunk is a short one


def bytes_read(host):
    """From files and sockets, whether the kernel had them in memory or not."""
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{host.process.pid}/io").read_text(encoding="ascii"))[1])


def assembly_reads_each_chunk_once(site, results):
    host, = site.cluster(1)
    image = host.call("POST", "/v2/images", {"name": "put", "disk_format": "raw", "container_format": "bare"}).json()
    before = bytes_read(host)
    host.call("PUT", f"/v2/images/{image['id']}/file", os.urandom(SIZE), {"Content-Type": "application/octet-stream"})
    for_put = bytes_read(host) - before

    data, path = os.urandom(SIZE), pathlib.Path(site.dir, "disk")
    path.write_bytes(data)
    before = bytes_read(host)
    image = host.must("image", "upload", str(path), "--disk-format", "raw", "--quiet").split()[-1]
    more = (bytes_read(host) - before - for_put) / SIZE
    shown = host.call("GET", f"/v2/images/{image}").json()
    results.equal("the image has the data", shown["os_hash_value"], hashlib.sha512(data).hexdigest())
    results.check("the host reads it once more than for a PUT", 0.9 < more < 1.1, f"{more:.2f} times")


if __name__ == "__main__":
    raise SystemExit(machines.run("one_read", assembly_reads_each_chunk_once))
