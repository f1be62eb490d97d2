"""Uploads of all routes begin at once on all hosts, and only one fits into the project's limit."""
import concurrent.futures
import functools

import lib

MIB = 1 << 20
COUNT = 18


def test_quota_race(cluster, results):
    names = cluster.names()
    admin = lib.Client(cluster, names[0], "admin")
    clients = [lib.Client(cluster, names[n % len(names)], "demo") for n in range(COUNT)]

    def begin(images, puts, n):
        if n < puts:
            return clients[n].upload(images[n], bytes(2 * MIB)).status
        return clients[n].call("POST", "/v1/uploads", {"image": images[n], "size": 2 * MIB}).status

    reply = admin.call("PUT", "/v1/quotas/default", {"limits": {"image_size_total": 3}})
    results.equal("the limit is set", reply.status, 200)
    for what, puts in (("uploads in pieces", 0), ("uploads in pieces and in one request", COUNT // 2)):
        images = [client.create(f"image{n}").json()["id"] for n, client in enumerate(clients)]
        with concurrent.futures.ThreadPoolExecutor(COUNT) as pool:
            statuses = list(pool.map(functools.partial(begin, images, puts), range(COUNT)))
        results.equal(f"of {what}, all but one get 413", statuses.count(413), COUNT - 1)
        results.equal("and that one is accepted", statuses.count(201) + statuses.count(204), 1)
        for upload in clients[0].call("GET", "/v1/uploads").json()["uploads"]:
            clients[0].call("DELETE", f"/v1/uploads/{upload['id']}")

    def without_length(n):
        return clients[n].upload(clients[n].create("chunked").json()["id"], bytes(2 * MIB), chunked=True).status

    for _ in range(5):
        for image in clients[0].call("GET", "/v2/images?status=active").json()["images"]:
            clients[0].call("DELETE", image["self"])
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            results.equal("of uploads without a length, one is stored", sorted(pool.map(without_length, range(3))), [204, 413, 413])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("quota race", test_quota_race, hosts=3))
