"""A command that waits for the leader goes on with the next one."""
import concurrent.futures
import time

import lib
from lib import machines


def removal(site, results):
    """The leader removes a host that has just died only when that host's last report has grown old, which takes seconds."""
    one, two, three = site.cluster(3)
    gone = site.machine().start()
    gone.join(one)
    one.settle()
    lib.wait_for(lambda: one.status().get("leader") == one.name or one.command("leader", "transfer", one.name)[0] == 0, 60, 0.3)
    gone.kill()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        command = pool.submit(three.command, "host", "remove", gone.name)
        time.sleep(0.5)  # nothing shows that the leader has the request
        one.must("leader", "transfer", two.name)
        code, said = command.result()
    results.check("the command succeeds although the leader has changed", code == 0, said)
    results.check("and the host is removed", lib.wait_until(lambda: gone.name not in three.hosts(), 10, 0.1))


if __name__ == "__main__":
    raise SystemExit(machines.run("new_leader", removal))
