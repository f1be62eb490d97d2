"""A host that goes back to 0.4.0 stops at an image with the mark id_chosen, which it would store without that mark."""
import lib
from lib import machines
from lib.releases import release

LONG_ONLY = True


def chosen_id(site, results):
    old = release("0.4.0")
    one, two, three = site.cluster(3, ceph_pool=f"{lib.new_id()}/images")
    generated = one.upload(1)[0]
    machines.await_voters(one, two, three)
    lib.wait_for(lambda: one.command("config", "set", "survivor_serves", "yes")[0] == 0, 30)  # all versions are known
    three.kill()
    chosen = generated[:24] + "0" * 12
    lib.wait_for(lambda: one.call("POST", "/v2/images", {"id": chosen}).status == 201, 30)
    results.equal("the older release exits with 76", three.start(old).process.wait(60), 76)
    machines.await_voters(one, two, three.start())
    results.equal("this release has the image", three.call("GET", f"/v2/images/{chosen}").status, 200)


if __name__ == "__main__":
    raise SystemExit(machines.run("ceph_downgrade", chosen_id))
