"""tessera image upload when nothing more may be stored: with --wait it says so, and goes on when there is room; without, and when a
limit of the project is reached, it ends with the reason and what helps. The full disk needs loop mounts (root)."""
import os
import signal

import lib
from lib.small_disks import SmallDisks, empty, leave
from lib.upload_command import PIECE, Upload, right, some_arrived, unfinished

LONG_ONLY = True
SPARE_MIB = 50  # enough for the log, but no image may use the last 64
SOME_MIB = 64 + 2 * PIECE // lib.MIB + 16


def beyond_the_limit(cluster, results, path):
    with lib.Client(cluster, "host1") as client:
        project = client.call("GET", "/identity/v3/auth/tokens", headers={"X-Subject-Token": cluster.token("host1")}).json()
        project = project["token"]["project"]["id"]
        before = len(client.list())
        cluster.tessera("host1", "quota", "set", project, "image_size_total=10")
        for what, words in (("", ()), (", and waiting does not help", ("--wait", "5"))):
            code, _, said = Upload(cluster, path, *words).ended(20)
            results.check("a limit of the project is named" + what, code == 3 and "image_size_total is 10" in said and
                          "a higher limit" in said, f"{code} {said}")
        cluster.tessera("host1", "quota", "set", project, "image_size_total=")
        results.equal("no image is left behind", len(client.list()), before)


def full_disk(cluster, results, disk, path, data):
    leave(cluster, "host1", disk, SPARE_MIB)
    code, out, said = Upload(cluster, path).ended(20)
    results.check("no room at the start: the reason, and what helps", code == 3 and "room" in said and "again" in said, f"{code} {out} {said}")
    results.equal("nothing is left behind", unfinished(cluster), None)
    waiting = Upload(cluster, path, "--wait", "5")
    results.check("with --wait, it says that it waits for room", waiting.says("room", "waits for up to 5 min"), waiting.said())
    lib.pause(waiting.process.pid)
    empty(disk)
    leave(cluster, "host1", disk, SOME_MIB)
    os.kill(waiting.process.pid, signal.SIGCONT)
    results.check("there is room for some pieces: they arrive", some_arrived(cluster, 1))
    results.check("the disk is full in the middle: it says so again", lib.wait_until(lambda: waiting.said().count("waits for up to") == 2, 30),
                  waiting.said())
    empty(disk)
    code, image, said = waiting.ended()
    results.check("there is room again: it ends well, and by itself", code == 0 and said.count("the upload continues") == 2, f"{code} {said}")
    right(cluster, results, "after it waited for room", "host1", image, data)


def body(cluster, results):
    data = lib.Noise(22, 4 * PIECE + 5)
    path = os.path.join(cluster.dir, "data.raw")
    with open(path, "wb") as f:
        f.writelines(data.pieces())
    beyond_the_limit(cluster, results, path)
    with SmallDisks(cluster) as disks:
        if not disks.move("host1"):
            results.skip("no loop mounts here")
            return
        cluster.await_ready(30)
        full_disk(cluster, results, disks.mounted["host1"], path, data)
        cluster.expected_down.update(cluster.names())


def one_full_host(cluster, results):
    """The disk of the host that takes the upload fills up in the middle. The other two have room for all of it."""
    data = lib.Noise(23, 4 * PIECE - 5)
    path = os.path.join(cluster.dir, "data.raw")
    with open(path, "wb") as f:
        f.writelines(data.pieces())
    with SmallDisks(cluster) as disks:
        if not disks.move("host3"):
            results.skip("no loop mounts here")
            return
        cluster.await_ready(30)
        leave(cluster, "host3", disks.mounted["host3"], 64 + PIECE // lib.MIB + 24)
        code, image, said = Upload(cluster, path, "--socket", cluster.host("host3")["admin_socket"]).ended()
        results.check("one host fills up: the upload ends well", code == 0, f"{code} {said}")
        right(cluster, results, "through the full host", "host3", image, data)
        cluster.expected_down.update(cluster.names())


if __name__ == "__main__":
    FAILED = [lib.run_test("test_cli_room", body, hosts=1), lib.run_test("test_cli_room, one full host", one_full_host)]
    raise SystemExit(max(FAILED))
