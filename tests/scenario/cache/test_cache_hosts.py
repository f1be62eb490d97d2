"""A cache follows its image hosts: they freeze, die within a reply, and change their certificates and their authority."""
import os
import signal

import lib
from lib import caches, pki
from lib.cache_steps import upload
from lib.data_files import recover

LONG_ONLY = True
BODY = lib.Noise(2, 48 * lib.MIB)  # more than the sockets on its way hold


def serving(client):
    """The image host to which the cache passes requests now."""
    return client.call("GET", "/v1/status").json()["answered_by"]


def frozen(cluster, results, cache, image):
    with cache.client() as client:
        pid = cluster.host(serving(client))["pid"]
        lib.pause(pid)
        try:
            results.equal("a request leaves a frozen host", client.show(image, timeout=90).status, 200)
        finally:
            os.kill(pid, signal.SIGCONT)
    cluster.await_ready()


def abandoned(cluster, results, cache):
    with cache.client() as client, lib.Client(cluster, "host1") as direct:
        image = client.create("abandoned").json()["id"]
        client.connect(30).request("PUT", f"/v2/images/{image}/file", headers={
            **client.headers(None), "Content-Type": "application/octet-stream", "Transfer-Encoding": "chunked"})
        client.connection.send(b"4\r\ndata\r\n")
        began = lib.wait_until(lambda: direct.call("GET", "/v1/uploads").json()["uploads"], 30)
        client.close()
        results.check("an upload whose client leaves is not completed",
                      began and lib.wait_until(lambda: not direct.call("GET", "/v1/uploads").json()["uploads"], 30)
                      and direct.show(image).json()["status"] == "queued")


def removed(cluster, results, cache, image):
    results.check("a working cache cannot join twice", cache.tessera("cluster", "join", caches.join_token(cluster)).returncode != 0)
    caches.local(cluster.host("host1")["admin_socket"], "DELETE", f"/v1/caches/{cache.name}")
    results.check("a removed cache says so", lib.wait_until(lambda: cache.codes() == ["cache_removed"], 30))
    with cache.client() as client:
        name = serving(client)
        got = client.download(image, sink=lambda _: cluster.expected_down or cluster.kill(name))
        results.equal("a download that it passes on outlives its host", (got[1], serving(client) != name), (BODY.sha256, True))
    cluster.start(name)
    cluster.await_ready()
    cache.join()
    results.equal("it joins again", cache.codes(), [])


def rotation(cluster, results, cache, image):
    old = cache.identity()
    cluster.tessera("host1", "cert", "rotate-ca", "--yes")
    lib.wait_for(lambda: cache.identity()["authority"]["trusted"].count("BEGIN") == 2, 60)
    cluster.tessera("host1", "cert", "rotate-ca", "--finish", "--yes", timeout=120)
    results.check("the cache forgets the old authority", lib.wait_until(
        lambda: old["authority"]["trusted"].strip() not in cache.identity()["authority"]["trusted"], 90))
    results.check("and has a new key", lib.wait_until(lambda: cache.identity()["key"] != old["key"], 30))
    cache.stop()
    cache.start()
    with cache.client() as client:
        results.equal("clients trust it by its file, and the hosts trust it",
                      (client.show(image).status, lib.wait_until(lambda: cache.status()["ready"], 30)), (200, True))


def own_certificates(cluster, results, cache, image):
    folder = os.path.join(cluster.dir, "pki")
    authority = pki.Certificate(folder, "authority")
    own = pki.Certificate(folder, "images", authority, names=["IP:127.0.0.1"])
    pki.chain(f"{folder}/chain.pem", own, authority)
    for name in cluster.names():
        cluster.configure(name, api_cert_file=f"{folder}/chain.pem", api_key_file=own.key)
    cache.configure()  # this closes its idle connections
    with cache.client() as client:
        results.equal("it learns the operator's certificates of the hosts", client.call("GET", "/v2/images", timeout=90).status, 200)
    cache.configure(api_cert_file=f"{folder}/chain.pem", api_key_file=own.key)
    with cache.client() as client:
        client.context = lib.trusting(authority.file)
        results.equal("and shows one itself", client.show(image).status, 200)
    with open(f"{folder}/cut.pem", "w", encoding="utf-8") as f:
        f.write(own.text() + authority.text()[:-60])
    for file, warned in ("cut.pem", True), ("chain.pem", False):
        cache.configure(api_cert_file=f"{folder}/{file}")
        results.equal(f"whether it warns of {file}", "cache_certificate_file" in cache.codes(), warned)


def recovered(cluster, results, cache, _):
    cluster.kill(*cluster.names())
    recover(cluster, "host1", recover(cluster, "host1")[1].split("--recover ")[1].split()[0])
    cluster.start("host1")
    results.check("it follows a recovered cluster into its new generation",
                  lib.wait_until(lambda: cache.identity()["generation"] and cache.status()["ready"], 60))


def test(cluster, results):
    with caches.Cache(cluster, "hv1") as cache:
        with cache.client() as client:
            image = upload(client, BODY)
        abandoned(cluster, results, cache)
        for part in (frozen, removed, rotation, own_certificates, recovered):
            part(cluster, results, cache, image)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_cache_hosts", test))
