"""What `tessera status`, `image show` and the web page say about the Ceph pool. The test writes the entries itself, so it needs no Ceph."""
import json

import lib
from lib import browser
from lib.link_calls import Links
from lib.tenant_shell import Shell
from lib.ui_person import Person

POOL = "5c1f0a52-7e0b-4c58-9d4e-3f6a1b2c8d90/images"
QCOW2 = "Not in the pool. Only raw images can be cloned, and this one is qcow2."
COUNTS = "1 image ready, 1 failed, 1 not suitable, 2 deleted but still cloned"


class Library:
    def __init__(self, cluster, results):
        self.cluster, self.results, self.api = cluster, results, Links(cluster, results)
        self.operator, self.ann = Shell(cluster, results, cluster.rc("admin")), Shell(cluster, results, cluster.rc("demo"))
        self.owner = cluster.token("host1", "demo")
        self.good, self.bad = self.api.image(self.owner, "good"), self.api.image(self.owner, "bad")
        self.ann("qemu-img create -q -f qcow2 disk.qcow2 1M")
        self.qcow2 = json.loads(self.ann("tessera image upload disk.qcow2 -o json"))["id"]

    def local(self, method, path, **body):
        connection = lib.LocalConnection(self.cluster.host("host1")["admin_socket"], 30)
        connection.request(method, path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
        reply = connection.getresponse()
        data = reply.read()
        connection.close()
        assert reply.status < 300, (path, data)
        return json.loads(data or "null")

    def make_ready(self, image):
        digest = self.local("GET", f"/v2/images/{image}")["os_hash_value"]
        self.local("PUT", f"/v1/ceph/entries/{image}", version=0, state="ready", sha512=digest, rbd_id="10a4c2")


def line(text):
    """What follows the label Ceph, or None."""
    return next((row.removeprefix("Ceph").strip() for row in text.splitlines() if row.startswith("Ceph ")), None)


def opens(me, image, name):
    me.page.js(f"location.hash = '#/images/{image}'")
    me.check(f"the panel of {name} opens", me.page.wait(f"document.querySelector('.panel h1')?.innerText.startsWith({json.dumps(name)})"))


def without_a_pool(library, b):
    results, operator = library.results, library.operator
    results.equal("without a pool, the commands have no line", [line(operator(f"tessera {words}")) for words in ("status", "image show good")], [None, None])
    results.equal("and no field", ["ceph" in json.loads(operator(f"tessera {words} --json")) for words in ("status", "image show good")], [False, False])
    me = Person(b, library.cluster, results)
    me.log_in_as("admin")
    opens(me, library.good, "good")
    requested = "performance.getEntriesByType('resource').some((e) => e.name.includes('{}'))".format
    me.check("the panel has looked for the store", me.page.wait(requested("/v2/info/stores")))
    me.check("and says nothing of Ceph", "Ceph" not in me.page.text())
    me.page.js("location.hash = '#/health'")
    me.sees("Lose one more host")
    me.check("nor does the overview, and nothing was asked about it", "Ceph" not in me.page.text() and not me.page.js(requested("/v1/ceph")))
    me.close()


def set_the_pool(library):
    cluster = library.cluster
    cluster.stop("host1")
    cluster.verb("up", "--set", f"ceph_pool={POOL}")
    cluster.expected_down.clear()
    lib.wait_for(lambda: cluster.await_ready() is not None and library.local("GET", "/v1/ceph")["holder"], 60)


def commands(library):
    results, operator, ann = library.results, library.operator, library.ann
    results.equal("before a run, the status has no numbers", line(operator("tessera status")), f"{POOL}: its images have not been counted")
    results.equal("a raw image waits", line(ann("tessera image show good")), "Not in the pool. The image waits for its copy in the pool.")
    results.equal("a qcow2 never clones", line(ann(f"tessera image show {library.qcow2}")), QCOW2)
    with lib.Client(library.cluster, "host1", "demo") as client:
        packed = client.create("packed", container_format="compressed").json()["id"]
        client.upload(packed, lib.Body(1, 1000))
    library.make_ready(packed)
    results.equal("nor does a compressed image, even with a copy", ann.fields(packed, "ceph")[0]["clones"], False)
    library.make_ready(library.good)
    library.local("PUT", f"/v1/ceph/entries/{library.bad}", version=0, state="failed", error="the pool is <b>full</b>")
    library.local("POST", "/v1/runs", kind="ceph", subject=POOL, outcome="good", every_ms=3600_000,
                  facts={"ready": 1, "waiting": 0, "failed": 1, "posted": 0, "unsuitable": 1, "removing": 2, "strays": 3})
    results.equal("a ready image is in the pool", line(ann("tessera image show good")), "In the pool.")
    results.equal("also for programs", ann.fields("good", "ceph"), [{"state": "ready", "clones": True, "reason": None}])
    results.equal("only administrators see what Ceph has said", ["full" in line(who("tessera image show bad")) for who in (operator, ann)], [True, False])
    results.check("the status counts", lib.wait_until(lambda: line(operator("tessera status")) == f"{POOL}: {COUNTS}", 30, 0.5))


def page(library, b):
    me = Person(b, library.cluster, library.results)
    me.log_in_as("admin")
    for image, name, text in ((library.good, "good", "In the pool."), (library.qcow2, "disk", QCOW2), (library.bad, "bad", "the pool is <b>full</b>")):
        opens(me, image, name)
        me.sees(text)
    me.picture("image-ceph", narrow=True)
    late = library.api.image(library.owner, "late")
    opens(me, late, "late")
    me.sees("waits for its copy")
    library.make_ready(late)
    me.sees("In the pool.", 60)
    me.page.js("location.hash = '#/health'")
    for text in (f"Ceph pool images: {COUNTS}.", "CEPH_COPY_FAILED", "CEPH_STRAYS", "tessera ceph list"):
        me.sees(text)
    me.picture("health-ceph", narrow=True)
    me.close()


def story(cluster, results):
    library = Library(cluster, results)
    with browser.Browser() as b:
        without_a_pool(library, b)
        set_the_pool(library)
        commands(library)
        page(library, b)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("ceph_shown", story, hosts=1))
