"""`tessera cache ...` with two real caches in two zones."""
import json

import lib
from lib import caches, remedy
from lib.hypervisors import HOST, upload

SETTINGS = {"cache_report_ms": "200ms", "cache_free_min": 0}


class Operator:
    def __init__(self, cluster, results):
        self.cluster, self.results = cluster, results

    def types(self, line, code=0, says=""):
        done = remedy.on(self.cluster, HOST, *line.split())
        good = done.returncode == code and says in done.stdout + done.stderr
        self.results.check(f"`{line}` exits with {code}" + (f" and says {says!r}" if says else ""), good, "" if good else done)
        return done

    def listed(self, *options):
        return [cache["name"] for cache in self.cluster.tessera(HOST, "cache", "list", *options)["caches"]]


def mistakes(op):
    op.types("cache warm --all", 2, "either one image or a tag")
    op.types("cache warm public --tag golden --all", 2, "either one image or a tag")
    op.types("cache warm public", 2, "exactly one of")
    op.types("cache warm public --all --zone a", 2, "exactly one of")
    op.types("cache warm absent --all", 3, "absent")
    op.types("cache warm public --on hv1,hv9", 3, "hv9")
    op.types("cache warm public --on ,", 3)
    op.types("cache remove hv9", 3, "hv9")
    op.types("cache cancel 123", 3)
    op.types("cluster token create --uses 2", 2, "--role cache")
    op.types("cluster token create --role cache --uses 0", 2, "positive")
    op.results.equal("none of them made an order", op.cluster.tessera(HOST, "cache", "orders")["orders"], [])


def warming(op, second):
    equal = op.results.equal
    equal("a public image causes no warning", op.types("cache warm public --zone a --wait", 0, "1 done, 0 running, 0 failed").stderr, "")
    equal("only that zone holds it", op.listed("--image", "public"), ["hv1"])
    image, digest = upload(op.cluster, "private")
    order = json.loads(op.types("cache warm private --on hv1,hv2 --wait -o json", 0, "is not public").stdout)["id"]
    op.types("cache warm private --on hv1,hv2", 0, f"Order {order}: 2 done")
    with second.client("admin") as client:
        equal("a warmed image is served", client.download(image)[:2], (200, digest))
    op.types("cache orders", 0, "hv1,hv2")
    op.types(f"cache orders {order}", 0, "hv2")
    op.types(f"cache cancel {order}")
    op.types(f"cache orders {order}", 3)

    op.types("cache warm --tag golden --all --wait", 1, "no active image yet")
    equal("no cache holds an image with the tag", op.listed("--tag", "golden"), [])
    upload(op.cluster, "later", visibility="public", tags=["golden"])
    op.results.check("an image that gets it later is warmed", lib.wait_until(lambda: op.listed("--tag", "golden") == ["hv1", "hv2"], 60, 0.2))
    second.configure(cache_bytes_max="1KiB")
    op.types("cache warm public --all --wait", 1, "1 done, 0 running, 1 failed")


def test(cluster, results):
    op = Operator(cluster, results)
    op.types("cache list", 0, "CACHE")
    made = op.types("cluster token create --role cache --uses 2 -o json")
    results.equal("the token has two uses", json.loads(made.stdout)["uses"], 2)
    with caches.Cache(cluster, "hv1", zone="a", **SETTINGS), caches.Cache(cluster, "hv2", zone="b", **SETTINGS) as second:
        results.equal("the list has all caches, or a zone's", (op.listed(), op.listed("--zone", "b")), (["hv1", "hv2"], ["hv2"]))
        upload(cluster, "public", visibility="public")
        mistakes(op)
        warming(op, second)
        op.types("cache remove hv2", 0, "is removed")
        op.types("cache list", 0, "cache_removed")


if __name__ == "__main__":
    raise SystemExit(lib.run_test("hypervisor_commands", test, hosts=2))
