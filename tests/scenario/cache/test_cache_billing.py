"""Billing and monitoring see the caches: each download causes image.send once, with a host's fields, and Prometheus gets metrics."""
import concurrent.futures
import contextlib
import http.client
import http.server
import json
import threading

import lib
from lib import caches
from lib.cache_protocol import GRANT, REPORT, Holder
from lib.cache_steps import upload

BODY = lib.Noise(6, 32 * lib.MIB)  # more than the buffers of a connection hold
SMALL = lib.Noise(7, 5000)


class Receiver(http.server.BaseHTTPRequestHandler):
    got = []

    def log_message(self, *_):
        pass

    def do_POST(self):
        Receiver.got.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()


def sent(image, requests=0):
    """The messages about downloads of @image, each once, when they stand for at least so many."""
    def found():
        return list({m["message_id"]: m for m in Receiver.got if m["event_type"] == "image.send" and m["payload"]["image_id"] == image}.values())
    lib.wait_at_most(lambda: total(found(), "requests") >= requests, 60)
    return found()


def total(messages, field):
    return sum(m["payload"][field] for m in messages)


def settle(client):
    """Returns when all earlier downloads through this client have been delivered."""
    marker = upload(client, SMALL)
    client.download(marker)
    sent(marker, 1)


def like_a_host(results, cache, direct):
    image = upload(direct, BODY)
    path = f"/v2/images/{image}/file"
    direct.download(image)
    sent(image, 1)
    with cache.client() as client:
        client.call("HEAD", path)
        client.call("GET", path, token="wrong")
        client.download(image)
        first, second = sent(image, 2)
        results.equal("a cache's message is like a host's", (second["priority"], second["payload"]), (first["priority"], first["payload"]))
        with cache.client() as leaving, leaving.send("GET", path) as reply:
            reply.read(1000)
        broken = sent(image, 3)[2]
        results.check("a download that breaks off is an error", broken["priority"] == "ERROR" and broken["payload"]["bytes_sent"] < BODY.size, str(broken))
        for n in range(120):
            client.call("GET", path, headers={"Range": f"bytes={n}-{n + 9}"})
    cache.stop()
    burst = sent(image, 123)[3:]
    results.equal("a burst counts exactly, though the cache stops", (total(burst, "requests"), total(burst, "bytes_sent")), (120, 1200))
    cache.start()


def without_hosts(cluster, results, cache, direct):
    public, waiting = upload(direct, SMALL, visibility="public"), upload(direct, lib.Noise(8, 7000))
    with cache.client() as client, cache.client() as patient, concurrent.futures.ThreadPoolExecutor(1) as pool:
        client.download(public)
        user = sent(public, 1)[0]["payload"]
        settle(client)
        direct.close()
        cluster.stop(*cluster.names())
        statuses = [client.call("GET", f"/v2/images/{public}/file", token=token).status for token in (None, "unknown")]
        results.equal("a public image is served without hosts", statuses, [200, 200])
        cache.configure(cache_wait_ms="2min")
        waited = cache.metrics()["tessera_cache_wait_seconds_total"]
        late = pool.submit(patient.download, waiting, 120)
        lib.wait_for(lambda: cache.metrics()["tessera_cache_wait_seconds_total"] > waited + 3, 60)
        cluster.start(*cluster.names())
        late.result()
        cluster.await_ready()
        settle(client)
    results.equal("those downloads are reported later", [m["payload"] for m in sent(public, 3)[1:]],
                  [user, {**user, "receiver_tenant_id": None, "receiver_user_id": None}])
    results.equal("one that has waited for a host counts once", [m["payload"]["bytes_sent"] for m in sent(waiting, 1)], [7000])


def odd_reports(cluster, results, cache, direct):
    image, holder = upload(direct, SMALL), Holder(cache)
    granted = holder.ask(GRANT, image=image, token=cluster.token("host1"))

    def reading(**fields):
        return {"at": granted["now_us"], "payload": {**granted["subject"], "bytes_sent": 1, "requests": 1, **fields}}
    report = {"every_ms": 1000, "sent": {"name": "one", "readings": [
        reading(more="x"), reading(receiver_tenant_id="other", bytes_sent=2), reading(bytes_sent=-1), reading(image_id="no"), 5, {}]}}
    holder.call(REPORT, report)
    sent(image, 2)
    holder.call(REPORT, report)
    with cache.client() as client:
        settle(client)
    told = [m["payload"] for m in Receiver.got if m["event_type"] == "image.send" and m["payload"]["image_id"] == image]
    results.equal("a repeated report counts once, malformed parts do not, and a receiver needs its proof",
                  sorted((p["bytes_sent"], p["receiver_tenant_id"], len(p)) for p in told),
                  [(1, granted["subject"]["receiver_tenant_id"], 6), (2, None, 6)])


def metrics(results, cache):
    def get(path):
        with contextlib.closing(http.client.HTTPConnection(cache.settings["metrics_listen"], timeout=30)) as connection:
            connection.request("GET", path)
            reply = connection.getresponse()
            return reply.status, reply.read().decode()
    values = dict(line.split() for line in get("/metrics")[1].splitlines() if not line.startswith("#"))
    results.equal("the port of the metrics has the cache's", [values.get("tessera_cache_" + name) for name in ("ready", "troubles", "bytes")],
                  ["1", "0", str(cache.status()["bytes"])])
    results.check("and none by which alerts know a host", "tessera_applied_index" not in values)
    results.equal("it serves nothing else", [get(path)[0] for path in ("/v1/status", "/v2/images")], [404, 404])


def test(cluster, results):
    with caches.Cache(cluster, "hv1", cache_wait_ms="500ms", cache_report_ms="30s", metrics_listen=f"127.0.0.1:{caches.free_port()}") as cache, \
            lib.Client(cluster, "host1") as direct:
        like_a_host(results, cache, direct)
        without_hosts(cluster, results, cache, direct)
        odd_reports(cluster, results, cache, direct)
        metrics(results, cache)


def main():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            return lib.run_test("test_cache_billing", test, hosts=2, settings={"webhook_url": f"http://127.0.0.1:{server.server_port}/"})
        finally:
            server.shutdown()


if __name__ == "__main__":
    raise SystemExit(main())
