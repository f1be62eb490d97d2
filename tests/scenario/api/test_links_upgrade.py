"""Links across a rolling upgrade, a rollback, restarts, and the loss of the majority."""
import os

import lib
from lib.link_calls import Links
from lib.releases import release

LONG_ONLY = True


def replace(cluster, name, programs):
    cluster.stop(name)
    os.environ["TESSERA_BIN"] = programs
    cluster.start(name)
    assert cluster.await_ready() is not None


def body(cluster, results):
    old = os.environ["TESSERA_BIN"]
    links, owner = Links(cluster, results), cluster.token("host1", "demo")
    image = links.image(owner)
    route = f"/v1/images/{image}/links"
    early = links.make(owner, image)
    for name in cluster.names():
        replace(cluster, name, lib.BIN)
    links = Links(cluster, results)
    links.works("that the previous release has made", early)
    link, revoked = links.make(owner, image), links.make(owner, image)
    replace(cluster, "host3", old)
    links.ok(owner, "DELETE", f"{route}/{revoked['id']}")
    replace(cluster, "host3", lib.BIN)
    links.works("after a rollback and a second upgrade", link)
    links.dead("it was revoked while the host was old", revoked)
    cluster.kill(*cluster.names())
    cluster.start(*cluster.names())
    assert cluster.await_ready() is not None
    links.works("after all hosts were killed", link)
    cluster.configure("host3", stale_rights_max="1s")
    cluster.kill("host1", "host2")
    results.check("a host that may have missed a revocation refuses", lib.wait_until(lambda: links.get(link["path"]).status == 503, 40, 0.5))


if __name__ == "__main__":
    os.environ["TESSERA_BIN"] = release()
    raise SystemExit(lib.run_test("links_upgrade", body))
