"""One of two hosts learns late in its stop that the other one went back in time. It ends in order, and leaves that to its next start."""
import pathlib

import lib
from lib import machines
from lib.pairs import in_step
from lib.snapshots import roll_back, snapshot

ALONE = True  # the other host must start within the five seconds for which a stop waits for endpoint_hook


def rollback_of_partner(site, results):
    """Consensus outlives the cluster service for as long as the stop waits for endpoint_hook."""
    hook, slow = pathlib.Path(site.dir, "hook"), pathlib.Path(site.dir, "slow")
    hook.write_text(f'#!/bin/sh\necho $TESSERA_EVENT >{site.dir}/$TESSERA_HOST/event\n'
                    f'while [ $TESSERA_EVENT = drop ] && [ -e {slow} ]; do sleep 0.1; done\n')
    hook.chmod(0o755)
    good, back = site.cluster(2, endpoint_hook=hook)
    in_step(good, back)
    good.stop(), back.stop()
    snapshot(back)  # as the only voter
    back.start(), good.start(MALLOC_PERTURB_="165"), in_step(good, back)
    new = good.upload(seed=1)
    roll_back(back.stop())
    event = good.dir / "event"
    lib.wait_for(lambda: event.exists() and event.read_text() == "take\n", 30)
    slow.touch()
    good.process.terminate()
    lib.wait_for(lambda: event.read_text() == "drop\n" and not good.status(), 30)
    back.start()
    lib.wait_at_most(lambda: good.process.poll() is not None or "gone back in time" in good.log(), 30)
    slow.unlink()
    results.check("a host learns late in its stop that the other one went back in time", "gone back in time" in good.log())
    results.equal("and ends in order", (good.process.wait(60), good.log().split()[-1]), (0, "stopped"))
    results.check("after its next start, the hosts become one cluster", machines.await_voters(good.start(), back), str(good.warnings()))
    results.check("and both serve the image that the other one had forgotten", good.serves(new) and back.serves(new))


if __name__ == "__main__":
    raise SystemExit(machines.run("rollback_in_stop", rollback_of_partner))
