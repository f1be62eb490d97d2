"""A cluster of the previous release with a virtual IP is upgraded host by host under load, with three hosts, and with two that fence. A download and an upload
run at the virtual IP through each restart, and must finish. While two hosts run different releases, they must keep the same turns to fence."""
import contextlib
import os
import pathlib
import sys
import time

import lib
from lib import netlab, releases, vip_transfers
from lib.vip_watch import Watch
from lib.workload import Load

LONG_ONLY = True
ALONE = True
FIRST_TURN_SECONDS = 12
TURN_SECONDS = 7  # fence_timeout_ms and the margin


class Lab(vip_transfers.Lab):
    def form(self):
        for member in self.members:
            member.programs = releases.release()
        super().form()


def upgrade(lab, results, member):
    holder = lab.holder()
    with contextlib.closing(Load(lab, (lab.image, lib.Body("stop", vip_transfers.SIZE)))) as load:
        transfers = [vip_transfers.Download(lab), vip_transfers.Upload(lab)]
        load.stopping.add(member.name)
        member.process.terminate()
        if member is holder:
            lib.wait_for(lambda: vip_transfers.WAITS in vip_transfers.log_of(member), 30)
            for transfer in transfers:
                transfer.hurry.set()
        member.process.wait(120)
        member.programs = lib.BIN
        member.start()
        lab.holder()
        results.equal(f"both transfers outlast the upgrade of {member.name}", [transfer.finish() for transfer in transfers], [True, True])
    results.equal("no request through the other hosts fails", load.errors[:5], [])
    with lib.Client(lab, member.name) as client:
        results.equal("their uploads are whole", [image for image, body in load.done[-10:] if client.download(image)[:2] != (200, body.sha256)], [])


def check_turns(lab, results):
    """The link breaks. The hook switches nobody off, so both hosts get their turn."""
    def calls(member):
        return vip_transfers.log_of(member).count("fence_hook switches it off")

    def seconds_until_call(member):
        lib.wait_for(lambda: calls(member) > before[member], 60)
        return time.monotonic() - began

    results.check("nobody was fenced", not os.path.exists(lab.agent + ".called"))
    lib.wait_for(lambda: all(host["report"].get("in_step") for name in lab.names() for host in lab.status(name)["hosts"]), 60, 0.3)
    before, began = {member: calls(member) for member in lab.members}, time.monotonic()
    lab.cut(*lab.names())
    for turn, member in enumerate(lab.members):
        due, took = FIRST_TURN_SECONDS + turn * TURN_SECONDS, seconds_until_call(member)
        results.timely(f"{member.name} fences after {due} s", due <= took < due + 3, f"{took:.1f} s", right=took >= due)
    lab.heal()
    lab.holder()
    pathlib.Path(lab.agent + ".called").unlink()


def story(lab, results):
    watch = Watch(lab)
    for member in lab.members:
        upgrade(lab, results, member)
        if lab.count == 2:
            check_turns(lab, results)
    watch.stop()
    results.equal("two hosts never had the address", watch.both[:3], [])


if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("upgrade_virtual_ip", why) if why else
             max(lib.run_test(f"upgrade_virtual_ip, {hosts} hosts", story, Lab, hosts=hosts) for hosts in (2, 3)))
