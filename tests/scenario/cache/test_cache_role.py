"""A cache joins, passes requests on, serves a download from its disk, keeps its clients over a restart, and outlasts the image hosts."""
import concurrent.futures
import os
import subprocess

import lib
from lib import caches
from lib.cache_steps import started_with, upload

BODY = lib.Body(1, 5 * lib.MIB + 17)


def joining(cluster, results, cache):
    results.check("a new cache says that it has not joined", "not part of a cluster yet" in cache.tessera("status").stderr)
    results.check("it forms no cluster", "This is a cache" in cache.tessera("cluster", "init").stderr)
    results.check("it refuses what is no token", "not a join token" in cache.tessera("cluster", "join", "nothing").stderr)
    cache.join()
    results.check("it joins, and shows its image hosts", cluster.host("host1")["api_url"] in cache.tessera("status").stdout)
    results.equal("monitoring finds it healthy", cache.tessera("status", "--check").returncode, 0)
    results.equal("and so does the doctor", cache.tessera("doctor", "--config", cache.config_file).returncode, 0)
    results.equal("other users can read the authority, but not the key",
                  [os.stat(f"{cache.data_dir}/certs/{name}").st_mode & 0o77 for name in ("", "ca.pem", "cache.json")], [0o55, 0o44, 0])
    for role, owner, data_dir in (("host", "cache", cache.data_dir), ("cache", "host", cluster.host("host1")["data_dir"])):
        code, said = started_with(cluster, f"role = {role}\ndata_dir = {data_dir}")
        results.equal(f"a {role} refuses the data_dir of a {owner}", (code, f"belongs to a {owner}" in said), (78, True))


def passing(cluster, results, cache, image):
    def seen(client, method, path, token):
        reply = client.call(method, path, headers={"X-OpenStack-Request-ID": "req-1"}, token=token)
        return reply.status, sorted(item for item in reply.headers.items() if item[0] != "Date"), reply.data

    with cache.client() as client, lib.Client(cluster, "host1") as direct:
        for request in (("GET", f"/v2/images/{image}", None), ("HEAD", f"/v2/images/{image}/file", None), ("GET", "/v2/images?limit=x", None),
                        ("GET", f"/v2/images/{lib.new_id()}/file", None), ("GET", "/v2/schemas/image", None), ("DELETE", "/v2/images", None)):
            results.equal(f"{request[0]} {request[1]} gets the image host's reply", seen(client, *request), seen(direct, *request))
        results.check("links lead back to the cache", cache.url in client.call("GET", "/").data.decode())
        results.equal("a refusal arrives although the upload goes on", client.upload(image, BODY).status, 409)
        results.equal("a download is right, twice", [client.download(image)[:2] for _ in range(2)], [(200, BODY.sha256)] * 2)
    results.equal("the image host has sent it once", cache.metrics()['tessera_cache_read_bytes_total{from="host"}'], BODY.size)


def restarting(results, cache, image):
    cache.stop()
    results.equal("the doctor finds only that it is stopped", cache.tessera("doctor", "--config", cache.config_file).stdout.splitlines()[::2],
                  ["NOT_RUNNING: the cache does not answer on this machine"])
    with concurrent.futures.ThreadPoolExecutor() as pool, cache.client() as client:
        waiting = pool.submit(client.download, image)
        cache.start()
        results.equal("a client waits in the socket during a restart", waiting.result()[:2], (200, BODY.sha256))


def mistakes(cluster, results, image):
    def admin(*words):
        return subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host("host1")["admin_socket"], *words],
                              capture_output=True, timeout=120, check=False).returncode

    with caches.Cache(cluster, "hv2", cache_bytes_max="1MiB", cache_report_ms="300ms") as cache:
        results.equal("an order that does not fit fails", admin("cache", "warm", image, "--on", "hv2", "--wait"), 1)
        results.check("and is not begun again with each report", not lib.wait_until(lambda: cache.log().count("cannot be warmed") > 1, 1))
        cache.stop()
        cache.configure(host_name="clone", cache_report_ms="5min")
        cache.start()
        results.equal("a data_dir under another name is noticed", cache.codes(), ["cache_name_changed"])
        cache.join()
        results.equal("until it joins again", cache.codes(), [])
        results.check("a further join is explained", "joined already" in cache.tessera("cluster", "join", caches.join_token(cluster)).stderr)
        lib.wait_at_most(cache.codes, 1)  # the reports that follow a start pass
        admin("cache", "remove", "clone")
        with cache.client() as client:
            client.download(image)
        results.check("a download tells a cache that it was removed", lib.wait_until(lambda: cache.codes() == ["cache_removed"], 15))


def offline(cluster, results, cache, public):
    with cache.client() as admin, cache.client("demo") as demo:
        private = upload(admin, b"private" * 1000)
        records = [admin.show(image).json() for image in (public, private)]
        admin.download(private)
        demo.call("GET", "/v2/schemas/image")
        cache.configure(cache_wait_ms="300ms")
        cluster.kill(*cluster.names())
        results.equal("without image hosts the same token gets its records", [admin.show(image).json() for image in (public, private)], records)
        reply = demo.show(public)
        results.equal("another one gets a public record, stale and without properties",
                      (reply.json().get("checksum"), "X-Tessera-Stale" in reply.headers, "licence" in reply.json()), (BODY.md5, True, False))
        results.equal("and the schema and the data", (demo.call("GET", "/v2/schemas/image").status, demo.download(public)[1]), (200, BODY.sha256))
        results.equal("all else gets 503", [demo.show(private).status, demo.download(private)[0], admin.create("new").status], [503] * 3)
        refusal = demo.call("GET", f"/v2/images/{private}", None, {"Accept": "application/json"}).json()
        results.equal("glanceclient 4.14 finds the reason", refusal.get("message"), refusal["error"]["message"])
        results.equal("and other clients get only `error`", list(demo.show(private).json()), ["error"])
        results.check("the status says why", lib.wait_until(lambda: cache.codes() == ["cache_hosts_unknown"], 30))
        cache.configure(cache_wait_ms="1min")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(admin.call, "GET", "/v2/images", timeout=90)
            cluster.start(*cluster.names())
            results.equal("a request waits until an image host is back", waiting.result().status, 200)


def test(cluster, results):
    cache = caches.Cache(cluster, "hv1", activated=True)
    try:
        cache.start()
        joining(cluster, results, cache)
        with cache.client() as client:
            image = upload(client, BODY, visibility="public", licence="1234")
        passing(cluster, results, cache, image)
        restarting(results, cache, image)
        mistakes(cluster, results, image)
        offline(cluster, results, cache, image)
        cache.stop()
    finally:
        cache.close()


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_cache_role", test, hosts=2))
