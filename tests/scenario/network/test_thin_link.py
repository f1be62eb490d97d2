"""Over a link of 20 Mbit/s, a new host gets each chunk once, although the chunks wait far longer than any timeout."""
import re

import lib
from lib import machines, netlab

LONG_ONLY = True
IMAGES, IMAGE_BYTES = 4, 32 * lib.MIB
WASTE_MAX = 0.1


def received_bytes(host):
    return int(re.search(rb"^tessera_peer_bytes_in_total (\d+)", host.call("GET", "/metrics").data, re.M).group(1))


def upload(host, seed):
    image, data = host.create(f"image{seed}"), bytes(lib.Noise(seed, IMAGE_BYTES))
    return host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"}).status


def refill(site, results):
    old, = site.cluster(1)
    results.equal("uploads", {upload(old, seed) for seed in range(IMAGES)}, {204})
    netlab.run("tc", "qdisc", "add", "dev", "lo", "root", "tbf", "rate", "20mbit", "burst", "32kb", "latency", "50ms")
    new = site.machine().start()
    new.join(old)
    results.check("the new host gets all files", lib.wait_until(lambda: new.files() == old.files(), 400, 1))
    stored = sum(path.stat().st_size for path in (new.data / "blobs" / "chunks").glob("*/*"))
    received = received_bytes(new)
    results.check("it receives little more than it stores", stored <= received <= (1 + WASTE_MAX) * stored,
                  f"{received / stored:.3f} times {stored / lib.MIB:.0f} MiB")
    results.check("no repair fails on the way", "could not create a replica" not in new.log())


def main():
    if why := netlab.unavailable():
        return lib.skip_all("thin_link", why)
    netlab.unshare_network()  # the hosts talk over this namespace's loopback, and the test over their local sockets
    netlab.run("ip", "link", "set", "lo", "mtu", "1500", "up")
    return machines.run("thin_link", refill)


if __name__ == "__main__":
    raise SystemExit(main())
