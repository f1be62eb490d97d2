"""What hosts and caches believe of each other stays true when hosts restart, caches die, rights end, and a backup is restored."""
import os
import subprocess
import types

import lib
from lib import caches, remedy
from lib.cache_steps import upload

BODY = lib.Noise(3, 40 * lib.MIB)
SMALL = lib.Noise(4, 5000)
QUICK = {"cache_wait_ms": "500ms", "cache_report_ms": "300ms"}


def tessera(cluster, *words):
    return subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host("host1")["admin_socket"], *words],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)


def listed(cluster, *words):
    return {cache["name"] for cache in (cluster.tessera("host1", "cache", "list", *words) or {"caches": []})["caches"] if cache["state"] == "up"}


def restart(cluster):
    cluster.start(*cluster.names())
    cluster.await_ready()


def sources(cluster, results, warm, cold, image):
    """The hosts send a chunk until as many caches have it as there are hosts, so two must be @warm."""
    for cache in warm:
        results.equal("a cache is warmed", tessera(cluster, "cache", "warm", image, "--on", cache.name, "--wait").returncode, 0)
    cluster.stop(*cluster.names())
    restart(cluster)
    lib.wait_at_most(lambda: listed(cluster, "--image", image) == {cache.name for cache in warm}, 60)
    with cold.client() as client:
        results.equal("another one downloads the image after the hosts' restart", client.download(image)[1], BODY.sha256)
    moved = cold.metrics()['tessera_cache_read_bytes_total{from="cache"}']
    results.check("mostly from the warm caches", moved > BODY.size / 2, f"{moved} bytes")


def dead_cache(cluster, results, warm, image):
    words = ("cache", "warm", image, "--on", warm.name, "--wait")
    results.equal("a repeated wait succeeds while the cache lives", tessera(cluster, *words).returncode, 0)
    warm.kill()
    done = tessera(cluster, *words)
    results.check("and fails once it is dead", done.returncode == 1 and "does not report" in done.stdout, done.stdout)


def ended_rights(cluster, results, cache):
    with lib.Client(cluster, "host1") as direct, cache.client() as client:
        changes = {"deactivated": lambda i: direct.call("POST", f"/v2/images/{i}/actions/deactivate"),
                   "unshared": lambda i: direct.call("DELETE", f"/v2/images/{i}/members/other"),
                   "made private": lambda i: direct.patch(i, [{"op": "replace", "path": "/visibility", "value": "private"}]),
                   "renamed": lambda i: direct.patch(i, [{"op": "replace", "path": "/name", "value": "new"}]),
                   "deleted": direct.delete}
        images = {what: upload(direct, SMALL, visibility="shared") for what in changes}
        for image in images.values():
            direct.call("POST", f"/v2/images/{image}/members", {"member": "other"})
            client.show(image)
            client.download(image)
        marker = upload(direct, lib.Noise(5, lib.MIB))
        client.download(marker)
        lib.wait_for(lambda: listed(cluster, "--image", marker), 30)
        for what, change in changes.items():
            results.check(f"an image is {what}", change(images[what]).status < 300)
        before = cache.status()["bytes"]
        direct.delete(marker)
        results.check("the cache gets a report's reply after that", lib.wait_until(lambda: cache.status()["bytes"] <= before - lib.MIB, 30))
        cluster.kill(*cluster.names())
        for what, image in images.items():
            results.equal(f"without hosts, the data and the record of the image that was {what}",
                          [client.call("GET", f"/v2/images/{image}{end}").status for end in ("/file", "")], [200 if what == "renamed" else 503] * 2)
    restart(cluster)


def refused_callers(cluster, results, cache):
    rc = cluster.rc("demo")
    user = {"name": rc["OS_USERNAME"], "password": rc["OS_PASSWORD"], "domain": {"id": "default"}}
    with lib.Client(cluster, "host1") as direct, cache.client() as client:
        unscoped = direct.call("POST", "/identity/v3/auth/tokens", {"auth": {
            "identity": {"methods": ["password"], "password": {"user": user}}, "scope": "unscoped"}}, token=False).headers["X-Subject-Token"]
        images = {visibility: upload(direct, SMALL, visibility=visibility) for visibility in ("public", "community", "private")}
        for visibility, image in images.items():
            client.download(image)
            asked = [c.call("GET", f"/v2/images/{image}/file", token=unscoped).status for c in (direct, client)]
            results.check(f"the cache refuses an unscoped token a {visibility} image as a host does", asked[0] == asked[1] >= 400, str(asked))
        cluster.kill(*cluster.names())
        for visibility, image in images.items():
            results.equal(f"without hosts, others still get the {visibility} image", client.download(image)[1], SMALL.sha256)
    restart(cluster)


def restored(cluster, results, cache):
    backup = os.path.join(cluster.dir, "backup")
    tessera(cluster, "backup", "create", backup)
    cluster.kill("host2")
    tessera(cluster, "host", "reset", "--yes")
    done = lib.wait_until(lambda: (d := tessera(cluster, "restore", backup)).returncode == 0 and d, 60, 0.5)
    said = " ".join((done.stdout + done.stderr).split())
    results.check("a restore without secrets says that it cuts off the caches", "caches on hypervisors are cut off" in said, said)
    results.check("as it does", lib.wait_until(lambda: cache.codes() == ["cache_hosts_unknown"], 60), str(cache.codes()))
    both = types.SimpleNamespace(host=lambda name: {"admin_socket": cache.socket} if name == cache.name else cluster.host(name))
    about_caches = said[said.index("The backup has no secrets, so all caches"):].split("Next:")[0]
    remedy.follow(both, results, "The backup has no secrets, so all caches", about_caches, cache.name, "host1")
    results.check("and joining again helps", lib.wait_until(lambda: listed(cluster) == {cache.name} and not cache.codes(), 60))


def test(cluster, results):
    with lib.Client(cluster, "host1") as client:
        image = upload(client, BODY)
    with caches.Cache(cluster, "cold", **QUICK) as cold:
        with caches.Cache(cluster, "warm", **QUICK) as warm:
            with caches.Cache(cluster, "warm2", **QUICK) as second:
                sources(cluster, results, (warm, second), cold, image)
            dead_cache(cluster, results, warm, image)
        ended_rights(cluster, results, cold)
        refused_callers(cluster, results, cold)
        restored(cluster, results, cold)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_cache_truth", test, hosts=2))
