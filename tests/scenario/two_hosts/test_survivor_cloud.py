"""A real cloud uses two hosts without a fence_hook, with default settings. The holder of the virtual IP loses its power. Ten minutes later,
with no operator and no cache, a guest boots from a private snapshot."""
import sys
import time

import lib
from lib import cloud
from lib.vip_watch import IP4, URL, Watch

LONG_ONLY = True
SLOW = True
OUTAGE_SECONDS = 600


def boot_after_outage(lab, results):
    with cloud.Cloud(lab, lab.keystone, url=URL) as stack:
        nova = stack.nova
        server = nova.create(stack.image(8))
        results.equal("the first guest boots", nova.boots(server), 1)
        snapshot = stack.stored(nova.snapshot(server))
        nova.settle(server)
        nova.delete(server)
        results.equal("its snapshot is private", stack.ask("GET", f"/v2/images/{snapshot}").json()["visibility"], "private")
        lib.wait_for(lambda: all(host["report"].get("in_step") for host in lab.status("host1")["hosts"]), 60)
        survivor, holder = sorted(lab.members, key=Watch.has)
        results.check("the host that will die has the virtual IP", Watch.has(holder)[0])
        lab.links(holder.name, "down")
        lab.kill(holder.name)
        time.sleep(OUTAGE_SECONDS)
        before = lab.traffic()[0]
        results.equal("ten minutes later the snapshot boots with its guest's state", nova.boots(nova.create(snapshot)), 2)
        came = lab.traffic()[0] - before
        results.check("its data came from the virtual IP", came[IP4] > 7 * lib.MIB, str(dict(came)))
        results.check("the survivor still has no quorum", not lab.status(survivor.name)["ready"])


if __name__ == "__main__":
    why = cloud.unavailable()
    sys.exit(lib.skip_all("survivor_cloud", why) if why else
             lib.run_test("survivor_cloud", boot_after_outage, cloud.Lab, hosts=2, settings={"virtual_ip": f"{IP4}/24"}))
