"""Two clusters in network namespaces, with a slow link between them that breaks. The kernel counts the bytes on the link. Then the
source is restored from an older backup, and wiped."""
import contextlib
import json
import os
import shutil
import tempfile
import time

import lib
from lib import netlab
from lib.mirrors import CHUNK, Mirror, codes, empty, upload

LONG_ONLY = True
JOBS, CHUNKS = 2, 24
HEADERS = 1.08  # of Ethernet, IP, TCP and TLS, and some packets that are sent again


class SecondSite(netlab.NetCluster):
    """Another cluster on the bridges of the first."""

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="tessera-network-", dir=os.environ.get("TESSERA_SCENARIO_DIR"))
        try:
            self.members = [netlab.NetHost(self, 10 + n) for n in range(1, self.count + 1)]
            self.form()
        except BaseException:
            self.close()
            raise
        return self


def carried(source):
    """The bytes that the source's interface has sent."""
    return json.loads(source.members[0].inside("ip", "-s", "-j", "link", "show", "clients"))[0]["stats64"]["tx"]["bytes"]


def served(target, bodies):
    """Whether each host gives every image, byte for byte."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(lib.Client(target, name)) for name in target.names()]
        return all(client.show(image).json()["status"] == "active" and client.download(image)[1] == body.sha256
                   for client in clients for image, body in bodies.items())


def broken_link(source, target, mirror, bodies, results):
    large = lib.Noise(9, CHUNKS * CHUNK)
    with lib.Client(source, "host1") as client:
        image = upload(client, "large", large)
    source.members[0].inside("tc", "qdisc", "add", "dev", "clients", "root", "tbf", "rate", "80mbit", "burst", "64kb", "latency", "400ms")
    began, words = carried(source), ("-o", "json", "--jobs", str(JOBS), "--every", "1h")

    process = mirror.start(*words)
    lib.wait_for(lambda: carried(source) - began > 11.5 * CHUNK, 120)
    source.client_port("host1", False)
    results.check("the second site serves while the link is down", served(target, bodies))
    code, _, err = Mirror.finish(process)
    results.check("the run ends with 4, and says why", code == 4 and "the source does not answer" in err, f"{code} {err}")
    results.check("the status warns", "RUN_FAILED" in [w["code"] for w in target.status(target.names()[1])["warnings"]])
    results.equal("so does a run that begins without the link", mirror.run()[0], 4)

    source.client_port("host1", True)
    process = mirror.start(*words)
    lib.wait_for(lambda: carried(source) - began > 20 * CHUNK, 120)
    process.kill()
    process.communicate()
    code, _, err = Mirror.finish(mirror.start(*words))
    bodies[image] = large
    results.check("after the broken link and a killed run it catches up", code == 0 and served(target, bodies), err)
    sent = (carried(source) - began) / CHUNK
    results.check("only the chunks in flight were sent twice", CHUNKS <= sent < (CHUNKS + 2 * JOBS) * HEADERS, f"{sent:.1f} chunks for {CHUNKS}")
    results.check("the warning has gone", "RUN_FAILED" not in [w["code"] for w in target.status(target.names()[1])["warnings"]])


def rate_limit(source, mirror, bodies, results):
    body = lib.Noise(8, 4 * CHUNK)
    with lib.Client(source, "host1") as client:
        bodies[upload(client, "limited", body)] = body
    before, began = carried(source), time.monotonic()
    code = mirror.run("--rate", "2MiB")[0]
    rate = (carried(source) - before) / (time.monotonic() - began) / lib.MIB
    results.check("the link carries no more than the rate", code == 0 and rate < 2 * HEADERS, f"{rate:.2f} MiB/s")


def start_empty(source, keep=()):
    host = source.members[0]
    host.process.kill()
    host.process.wait()
    empty(os.path.join(host.folder, "data"), keep)
    source.tokens.clear()
    if keep:
        host.start()


def restored(source, target, mirror, bodies, backup, results):
    """The backup has the first three images. The third is deleted before the restore, the second right after it."""
    first, second, third, *later = bodies
    with lib.Client(source, "host1") as client:
        client.delete(third)
        client.delete(later[0])
    result = mirror.run()[1]
    results.equal("two deletions wait for their delay", codes(result, "notes"), {third: "deleted", later[0]: "deleted"})
    start_empty(source, keep=["blobs"])
    source.tessera("host1", "restore", backup, timeout=120)
    lib.wait_for(lambda: source.await_ready(60), 60)
    with lib.Client(source, "host1") as client:
        client.delete(second)
    code, result, err = mirror.run("--delete-after", "0s")
    results.equal("a restored source is reported", (code, result.get("new_generation"), codes(result, "problems")),
                  (1, True, dict.fromkeys([second, *later], "source_restored")))
    results.equal("standard error has a line for each of these images, and nothing else",
                  sorted(line.split()[1] for line in err.splitlines()), sorted([second, *later]))
    withdrawn = bodies.pop(later[0])
    with lib.Client(target, target.names()[0]) as client:
        results.check("and deletes nothing", served(target, bodies) and client.download(later[0])[1] == withdrawn.sha256)
    with lib.Client(source, "host1") as client:
        client.delete(first)
    results.equal("an image that was seen in the new generation is deleted with it", mirror.run("--delete-after", "0s")[1]["deleted"], 1)
    del bodies[first]


def wiped(source, target, mirror, bodies, results):
    start_empty(source)
    source.form()
    results.equal("a wiped source is not trusted", mirror.run("--delete-after", "0s")[0], 3)
    mirror.renew()
    with lib.Client(source, "host1") as client:
        for image in bodies:  # so that it even has records of their deletion
            client.delete(upload(client, "same id", None, image))
    code, result, _ = mirror.run("--delete-after", "0s")
    results.equal("with a new credential it is reported", (code, {codes(result, "problems").get(i) for i in bodies}), (1, {"source_replaced"}))
    results.check("and deletes nothing", served(target, bodies))


def promoted_without_a_host(target, bodies, results):
    """A new leader has never heard from the host that is down."""
    leader = target.member(target.leader())
    leader.process.kill()
    target.expected_down.add(leader.name)
    other = next(name for name in target.names() if name != leader.name)
    lib.wait_for(lambda: target.leader([other]) not in (None, leader.name), 60)
    promoted = target.tessera(other, "mirror", "promote", "--all", timeout=120)
    results.check("images are promoted while a host is down", promoted and set(bodies) <= set(promoted["promoted"]), str(promoted))


def body(source, results):
    with SecondSite(hosts=3) as target:
        mirror = Mirror(source, target, source.host("host1")["api_url"], ["nsenter", "-t", str(target.members[0].holder.pid), "-n"])
        with lib.Client(source, "host1") as client:
            bodies = {upload(client, f"small{n}", lib.Noise(n, lib.MIB)): lib.Noise(n, lib.MIB) for n in range(3)}
        backup = os.path.join(source.dir, "backup")
        source.must("host1", "backup", "create", "--with-secrets", backup)
        code, _, err = mirror.run()
        results.check("the first run copies the images", code == 0 and served(target, bodies), err)
        broken_link(source, target, mirror, bodies, results)
        rate_limit(source, mirror, bodies, results)
        restored(source, target, mirror, bodies, backup, results)
        wiped(source, target, mirror, bodies, results)
        promoted_without_a_host(target, bodies, results)


if __name__ == "__main__":
    WHY = netlab.unavailable() or (None if shutil.which("tc") else "tc is not installed")
    raise SystemExit(lib.skip_all("mirror_network", WHY) if WHY else lib.run_test("mirror_network", body, netlab.NetCluster, hosts=1))
