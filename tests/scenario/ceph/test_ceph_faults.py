"""`tessera ceph sync` with a real Ceph under faults: it is killed at each step, runs twice, loses the admin endpoint, and meets a Ceph that is
down, full or hanging. No half image is ever offered, nothing is left behind, and a restored cluster deletes nothing."""
import contextlib
import json
import os
import signal
import time

import lib
from lib import ceph_story, ceph_sync, machines, real_ceph, snapshots
from lib.ceph_sync import HOLD, HOLD_AFTER, KILL_AFTER, KILL_BEFORE, OUTLIVE, data_of, sha512

LONG_ONLY = True
MIB = 1 << 20
KILLS = {"before": KILL_BEFORE, "after": KILL_AFTER, "with rbd alive at": OUTLIVE}


def settles(command, pool, names):
    """Ceph keeps the image of a killed rbd busy for a while."""
    return lib.wait_until(lambda: command.sync().returncode == 0 and pool.names() == names, 120, 1)


def late_call(command, action):
    if action == OUTLIVE:
        command.release()
        command.await_file("ended")


def kills(story, results, command, pool):
    for seed, (when, action) in enumerate(KILLS.items()):
        data = data_of(seed, 3 * MIB)

        def cut(step, image=None):
            """Kills one command, runs the next, and only then lets a surviving rbd go on. Returns whether @image was offered after the kill."""
            command.trap(f"{step}*", action)  # pylint: disable=cell-var-from-loop
            assert command.sync().returncode == -signal.SIGKILL, step
            offered = image and story.offered(image)
            command.sync()
            late_call(command, action)  # pylint: disable=cell-var-from-loop
            return offered

        for fill, remove in zip(("import", "snap create", "snap protect", "info", "rename"), ("info", "snap unprotect", "snap purge", "rm", None)):
            image = command.upload(data)
            early = cut(fill, image)
            results.check(f"killed {when} {fill}", not early and settles(command, pool, {image}) and story.offered(image) and pool.has(image, data))
            command.delete(image)
            if remove:
                cut(remove)
            results.check(f"removed, killed {when} {remove}" if remove else "removed", settles(command, pool, set()) and not command.entry(image))
        for step in ("info", "export"):
            image = story.post(data)
            results.check(f"killed {when} {step} of a snapshot", cut(step) is None and settles(command, pool, {image})
                          and command.hash(image) == sha512(data) and story.offered(image))
            command.delete(image)
        assert settles(command, pool, set())


def half_done(story, results, command, pool):
    data = data_of(10, 3 * MIB)
    image = command.upload(data)
    command.trap("rename*", KILL_BEFORE)
    command.sync()
    story.ceph.must("rados", "-p", "images", "cp", f"rbd_id.{command.entry(image)['temp']}", f"rbd_id.{image}")
    results.check("a rename that was cut off in the middle is finished", settles(command, pool, {image}) and pool.has(image, data))
    command.delete(image)

    image = command.upload(data)
    command.trap("rename*", KILL_BEFORE)
    command.sync()
    command.delete(image)
    results.check("a verified copy of an image that is deleted meanwhile leaves", settles(command, pool, set()))

    image = command.upload(data)
    command.trap("rename*", HOLD)
    process = command.start()
    command.await_file("held")
    pool.make(data_of(11), image)
    command.release()
    results.equal("a name that is taken during the copy stays the other's", (process.wait(120), story.offered(image), pool.names()), (1, False, {image}))
    command.delete(image)
    results.check("also after the deletion", settles(command, pool, {image}) and pool.has(image, data_of(11)))
    pool.remove(image)

    for what, action in (("fails at its end", '$real "$@"; exit 5'), ("ends early", '$real "$@" | head -c 99999; exit 0'), ("says too much", '$real "$@"; echo; exit 0')):
        image = story.post(data)
        command.trap("export*", action, once=False)
        results.equal(f"an export that {what} gives the image no data", (command.sync().returncode, command.hash(image), story.offered(image)), (1, None, True))
        command.disarm()
        results.equal("and the next one does", (command.sync().returncode, command.hash(image)), (0, sha512(data)))
        command.delete(image)

    image = story.post(data)
    command.trap("export*", HOLD)
    process = command.start()
    lib.wait_for(lambda: story.cloud.show(image)["status"] == "saving", 120)
    story.must("config", "set", "delete_delay", "1h")
    command.delete(image)
    story.must("config", "set", "delete_delay", "0")
    command.release()
    process.wait(120)
    story.must("image", "undelete", image)
    results.equal("a snapshot that is deleted while it is read back can be undeleted", (command.sync().returncode, command.hash(image)), (0, sha512(data)))
    command.delete(image)

    assert settles(command, pool, set())  # a removal beside the upload would spring the next trap too early
    image = story.post(data)
    command.trap("export*", '$real "$@"; rm $here/trap; echo "kill -9 \\$PPID; exit 1" >$here/trap; exit 0')
    command.sync()
    command.disarm()
    assert (command.hash(image), command.entry(image)["state"]) == (sha512(data), "posted")
    pool.remove(image)
    results.check("a snapshot that is lost right after its upload is filled again", settles(command, pool, {image}) and pool.has(image, data))
    command.delete(image)
    assert settles(command, pool, set())


def half_removed(story, results, command, pool):
    """Without an object map, rbd takes seconds to remove a large image, which is listed meanwhile but cannot be opened."""
    image = story.post(None)
    pool.must("create", f"images/{image}", "--size", "100G", "--image-feature", "layering")
    command.delete(image)
    command.trap("rm*", '$real "$@" & await_go')
    process = command.start("--json")
    lib.wait_for(lambda: story.ceph.rbd("info", f"images/{image}").returncode != 0, 120)
    process.terminate()
    process.wait(60)
    results.check("the command prints its JSON after SIGTERM", '"removing": 1' in command.said(), command.said())
    results.check("a removal that is cut off leaves its remains", pool.names() == {image} and command.entry(image))
    results.check("the next command finishes it", settles(command, pool, set()) and not command.entry(image)
                  and "rbd_header" not in story.ceph.must("rados", "-p", "images", "ls"))


def interrupted(_, results, command, pool):
    images = [command.upload(data_of(60 + n)) for n in range(3)]
    command.trap("import*", HOLD)
    before = len(command.said()) if (command.dir / "said").exists() else 0
    process = command.start("--json")
    command.await_file("held")
    lib.wait_for(lambda: [command.state(image) for image in images].count("ready") == 2, 120)
    process.terminate()
    process.wait(60)
    said = command.said()[before:]
    facts = json.loads(said[said.index("{"):said.rindex("}") + 1])
    results.equal("after SIGTERM, the JSON counts the copies that were finished", (facts["ready"], facts["waiting"]), (2, 1))
    results.check("and the one that was cut off is named", all(f"{image}: its outcome is unknown" in said for image in images if command.state(image) != "ready"), said)
    command.release()
    command.delete(*images)
    assert settles(command, pool, set())


def interrupted_beside_silent_host(story, results, command, pool):
    image, host = command.upload(data_of(63)), story.cluster.host("host1")["pid"]
    before = len(command.said()) if (command.dir / "said").exists() else 0
    process = command.start("--watch", "--json")
    lib.wait_for(lambda: command.state(image) == "ready", 120)
    lib.pause(host)
    try:
        process.terminate()
        ended = lib.wait_until(lambda: process.poll() is not None, 40)
    finally:
        os.kill(host, signal.SIGCONT)
    said = command.said()[before:]
    results.check("SIGTERM ends the command with its JSON although the host is silent", ended and '"ready"' in said, said)
    command.delete(image)
    assert settles(command, pool, set())


def two_commands(story, results, command, pool):
    datas = [data_of(20 + n) for n in range(12)]
    images = [command.upload(data) for data in datas[:9]] + [story.post(data) for data in datas[9:]]
    command.calls()
    codes = [process.wait(240) for process in (command.start(), command.start())]
    imports = [call for call in command.calls() if call.startswith("import")]
    results.equal("two commands on one host share the work", (codes, len(imports), pool.names()), ([0, 0], 9, set(images)))
    results.check("and all of it is right", all(story.offered(image) and pool.has(image, data) for image, data in zip(images, datas)))

    for image in images:
        pool.remove(image)
    command.trap("import*", HOLD, once=False)
    service = command.start("--watch")
    command.await_file("held")
    results.equal("an emptied pool is withdrawn before anything is copied", [image for image in images if story.offered(image)], [])
    snapshot = story.post(datas[0])
    results.check("a snapshot does not wait for the refill", command.becomes(snapshot, "ready"))
    command.trap("nothing", HOLD)
    done = command.sync("--timeout", "10s")
    results.equal("a command by hand does the rest, and says what it has left to the service",
                  (done.returncode, done.facts, "another command" in done.stderr), (1, {"ready": 9, "waiting": 4}, True))
    command.release()
    results.check("which then ends", all(command.becomes(image, "ready") for image in images) and pool.has(images[-1], datas[-1]))
    service.kill()
    command.delete(snapshot, *images)
    results.equal("two commands remove them", ([process.wait(240) for process in (command.start(), command.start())], pool.names()), ([0, 0], set()))


def backs_off(story, results, command, pool):
    data, parent = data_of(30, 3 * MIB), command.upload(data_of(31))
    command.sync()
    child = pool.clone(parent, 1)
    command.delete(parent)
    story.must("quota", "set", "demo", "image_size_total=1")
    snapshot = story.post(data)
    command.calls()
    began, service = time.monotonic(), command.start("--watch")
    lib.wait_for(lambda: command.entry(snapshot).get("refused"), 120)
    time.sleep(20)
    calls, most = command.calls(), int(time.monotonic() - began).bit_length()
    tries = [sum(call.startswith(word) for call in calls) for word in ("snap unprotect", "export")]
    results.check("a parent and a snapshot over the quota are tried after growing pauses", all(1 <= count <= most for count in tries), (tries, most))
    pool.must("snap", "create", f"{child}@own")
    pool.must("clone", f"{child}@own", "vms/grandchild", "--rbd-default-clone-format", 2)
    results.check("the clone of a deleted image can be snapshotted", pool.must("export", "vms/grandchild", "-") == data_of(31))
    pool.must("rm", "vms/grandchild")
    pool.must("snap", "purge", child)
    pool.must("rm", child)
    story.must("quota", "set", "demo", "image_size_total=100")
    results.check("both get on by themselves", command.becomes(snapshot, "ready", 240) and lib.wait_until(lambda: pool.names() == {snapshot}, 240, 1))
    service.kill()
    command.delete(snapshot)
    assert settles(command, pool, set())


@contextlib.contextmanager
def paused(pid):
    lib.pause(pid)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def outages(story, results, command, pool):
    data = data_of(40, 30 * MIB)
    image = command.upload(data)
    for name in ("mon", "osd"):
        with paused(story.ceph.pid(name)):
            done = command.sync("--timeout", "3s")
            results.check(f"a hanging {name} ends the pass", done.returncode == 1 and "has not answered" in done.stderr and "RUN_FAILED" in command.warnings(), done.stderr)
            results.equal("and uploads and downloads go on", command.call("GET", f"/v2/images/{command.upload(ceph_story.QCOW2, None, 'qcow2')}/file").data, ceph_story.QCOW2)

    snapshot = story.post(data)
    command.calls()
    command.trap("import*|export*", HOLD, once=False)
    service, begun = command.start("--watch", "--timeout", "10s"), set()
    lib.wait_for(lambda: begun.update(call.split()[0] for call in command.calls()) or begun >= {"import", "export"}, 120)
    with paused(story.ceph.pid("osd")):
        command.release()
        results.check("pipes without progress end", lib.wait_until(lambda: all(f"`rbd {word}` has made no" in command.said() for word in ("import", "export")), 120), command.said())
        results.equal("and offer nothing new", (story.offered(image), command.hash(snapshot)), (False, None))
    results.check("the service goes on when Ceph does", command.becomes(image, "ready") and command.becomes(snapshot, "ready") and pool.has(image, data))
    results.check("and the warnings end", lib.wait_until(lambda: not command.warnings(), 120), command.warnings())
    service.kill()
    command.disarm()
    command.delete(image, snapshot)
    assert settles(command, pool, set())

    image = command.upload(data)
    command.trap("import*", 'head -c 9000000 | $real "$@"; sleep 600', once=False)
    done = command.sync("--timeout", "10s")
    results.equal("a copy that stops each time ends Nova's wait", (done.returncode, command.state(image)), (1, "failed"))
    command.disarm()
    results.check("and is made later", settles(command, pool, {image}) and story.offered(image))
    command.delete(image)
    assert settles(command, pool, set())


@contextlib.contextmanager
def commands_on(ceph, *hosts):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(ceph_sync.Command(ceph, host.socket)) for host in hosts]


def moving_endpoint(site, results):
    with real_ceph.Ceph() as ceph:
        hosts, pool, images = site.cluster(3, ceph_pool=ceph.pool), ceph_sync.Pool(ceph), set()
        with commands_on(ceph, *hosts) as commands:
            for seed, (step, action) in enumerate([(step, action) for step in ("import", "snap protect", "rename") for action in (HOLD, HOLD_AFTER)]):
                old = lib.wait_until(lambda: next((command for command in commands if command.holds()), None), 60)
                number = (commands.index(old) + 1) % len(hosts)
                new, data = commands[number], data_of(seed, 3 * MIB)
                image = old.upload(data)
                images.add(image)
                new.calls()
                results.equal("another host does nothing", (new.sync().returncode, new.sync("--adopt").returncode, new.calls()), (0, 3, []))
                old.trap(f"{step}*", action)
                process = old.start("--watch")
                old.await_file("held")
                lib.pause(process.pid)
                hosts[0].must("admin-endpoint", "move", hosts[number].name, "--wait")
                taken = (new.sync().returncode, new.state(image))
                process.send_signal(signal.SIGCONT)
                old.release()
                lib.wait_for(lambda: "admin endpoint" in old.said(), 60)  # pylint: disable=cell-var-from-loop
                time.sleep(1)
                process.terminate()
                process.wait(60)
                (old.dir / "said").unlink()
                results.check(f"the endpoint moves at {step}, and the old command wakes late",
                              taken == (0, "ready") and settles(new, pool, images) and pool.has(image, data) and new.state(image) == "ready", taken)
                old.disarm()


def restores(site, results):
    with real_ceph.Ceph() as ceph:
        (host,), pool = site.cluster(1, ceph_pool=ceph.pool), ceph_sync.Pool(ceph)
        with commands_on(ceph, host) as (command,):
            lib.wait_for(command.holds, 60)
            kept, gone = command.upload(data_of(1)), command.upload(data_of(2))
            command.sync()
            half = command.upload(data_of(3))
            command.trap("import*", KILL_AFTER)
            command.sync()
            command.delete(gone, half)
            backup = host.backup("before")
            newer = pool.make(data_of(4))
        names = pool.names()
        assert len(names) == 4 and names > {kept, gone, newer}
        for flags, facts in ((["--drill"], {}), ([], {"ready": 1, "strays": 3})):
            host.reset().start().must("restore", backup, *flags)
            with commands_on(ceph, host) as (command,):
                lib.wait_for(command.holds, 60)
                found = [command.sync().facts for _ in range(2)]
                results.equal(f"a cluster restored with {flags} changes nothing in the pool", (found, command.calls(), pool.names()), ([facts] * 2, [], names))
                if not flags:
                    command.delete(kept)
                    results.check("what is deleted afterwards leaves", settles(command, pool, names - {kept}))


def split(site, results):
    with real_ceph.Ceph() as ceph:
        good, back, _ = snapshots.cold_rollback(site, ceph_pool=ceph.pool)
        snapshots.boot(back, 1)
        with commands_on(ceph, back) as (command,):
            lib.wait_for(command.holds, 60)
            command.sync()
            image, = ceph_sync.Pool(ceph).names()
            command.delete(image)
            good.start()
            lib.wait_for(lambda: back.warns("GENERATION_SPLIT") and command.holds(), 90)
            done = command.sync()
            results.equal("one side of a split removes nothing", (done.returncode, "GENERATION_SPLIT" in done.stderr, ceph_sync.Pool(ceph).names()), (1, True, {image}))


def full(site, results):
    with real_ceph.Ceph() as ceph:
        (host,), pool = site.cluster(1, ceph_pool=ceph.pool), ceph_sync.Pool(ceph)
        with commands_on(ceph, host) as (command,):
            lib.wait_for(command.holds, 60)
            first = command.upload(data_of(1))
            command.sync()
            for kind in ("nearfull", "backfillfull", "full"):
                ceph.must("ceph", "osd", f"set-{kind}-ratio", "0.0001")
            lib.wait_for(lambda: "full" in json.loads(ceph.must("ceph", "osd", "dump", "-f", "json"))["osds"][0]["state"], 120, 1)
            image = command.upload(data_of(2, 30 * MIB))
            done = command.sync("--timeout", "10s")
            results.equal("a full Ceph fails the copy, and keeps the others", (done.returncode, command.state(image), command.state(first)), (1, "failed", "ready"))
            results.check("the status says so", "CEPH_COPY_FAILED" in command.warnings(), command.entry(image))
            for kind in ("full", "backfillfull", "nearfull"):
                ceph.must("ceph", "osd", f"set-{kind}-ratio", "0.95")
            results.check("with room, it is made", settles(command, pool, {first, image}) and pool.has(image, data_of(2, 30 * MIB)))
            for name in ("osd", "mon"):
                os.kill(ceph.pid(name), signal.SIGKILL)
            command.delete(first)
            results.equal("a Ceph that is down withdraws and forgets nothing",
                          (command.sync("--timeout", "3s").returncode, command.state(image), command.entry(first)["state"]), (1, "ready", "ready"))


if __name__ == "__main__":
    raise SystemExit(ceph_story.run("ceph faults", kills, half_done, half_removed, interrupted, interrupted_beside_silent_host,
                                    two_commands, backs_off, outages)
                     | (0 if real_ceph.unavailable() else machines.run("ceph faults of clusters", moving_endpoint, restores, split, full)))
