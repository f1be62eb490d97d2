"""docs/ceph.md with a real Ceph: `tessera ceph sync` fills the pool, reads snapshots back, adopts and removes, and touches nothing that is
another's. test_ceph_faults.py has the crashes and outages."""
import contextlib
import json
import pathlib
import re
import shutil
import uuid

import lib
from lib import ceph_sync, machines, manual, remedy
from lib.ceph_story import QCOW2, run
from lib.ceph_sync import data_of, sha512
from lib.link_calls import V3

SLOW = True
MIB = 1 << 20
NO_PARTITIONS = (bytes(510) + b"\x55\xaa").ljust(8 * MIB, b"\0")


def checks(story, results, command, _pool):
    def doctor(user):
        findings = json.loads(command.run("doctor", "-o", "json", TESSERA_CEPH_OPTIONS=f"--ceph-user {user}").stdout)["findings"]
        return {f["code"]: f for f in findings}

    results.check("the doctor finds a key that opens other pools", "vms" in doctor("nova")["CEPH_KEY_TOO_WIDE"]["text"])
    found = doctor("cinder")
    results.check("and one that only reads", "cannot be written" in found["CEPH_UNUSABLE"]["text"])
    good = remedy.follow(story.cluster, results, "repeats this test", found["CEPH_UNUSABLE"]["remedy"], "host1")
    results.equal("the right key gets no warning", good.stderr, "")
    remedy.follow(story.cluster, results, "has not run for the pool", found["CEPH_NOT_SYNCED"]["text"], "host1")
    results.equal("after which the status is quiet", command.warnings(), set())


def wrong_fsid(story, results, _command, _pool):
    with contextlib.closing(machines.Site()) as site:
        host, = site.cluster(1, ceph_pool=f"{uuid.uuid4()}/images")
        with ceph_sync.Command(story.ceph, host.socket) as command:
            lib.wait_for(command.holds, 60)
            image, done = command.upload(data_of(1)), command.sync()
            results.equal("a wrong FSID writes nothing", (done.returncode, story.ceph.fsid in done.stderr, command.calls(), command.entry(image)), (1, True, [], {}))
            results.check("and the status says so", "RUN_FAILED" in command.warnings())
            results.equal("it counts the image without a copy", command.unprotected(), {"waiting": 1})
            host.stop()
            host.configure(ceph_pool=story.ceph.pool)
            host.start()
            command.trap("import*", "exit 5", once=False)
            command.sync()
            results.equal("and also when all copies fail", command.unprotected(), {"failed": 1})
            results.equal("which is a warning", command.warnings(), {"CEPH_COPY_FAILED"})
            command.disarm()
            results.equal("until the setting is right and rbd works", (command.sync().facts, command.warnings()), ({"ready": 1}, set()))
            results.equal("then no image lacks a copy", command.unprotected(), {})
            story.pool.remove(image)
    shutil.rmtree(site.dir)


def clones(story, results, command, pool):
    sparse = data_of(2, MIB) + bytes(62 * MIB) + b"an odd end"
    first, second, qcow2 = command.upload(sparse), story.cloud.image(story.cloud.owner), command.upload(QCOW2, disk_format="qcow2")
    done = command.sync()
    results.equal("raw images enter the pool", (done.returncode, done.facts, pool.names()), (0, {"ready": 2, "unsuitable": 1}, {first, second}))
    results.check("they have their data, and Nova sees their locations", pool.has(first, sparse) and story.offered(second))
    used = sum(extent["length"] for extent in json.loads(pool.must("diff", f"images/{first}@snap", "--format", "json")))
    results.check("a sparse image stays sparse", used <= 8 * MIB, used)
    results.equal("the list shows them", story.listed(), {first: "ready", second: "ready", qcow2: "unsuitable"})
    command.calls()
    results.equal("an idle pass only lists the pool", (command.sync().returncode, command.calls()), (0, []))

    children = [pool.clone(first, 1), pool.clone(second, 2)]
    story.must("config", "set", "delete_delay", "1h")
    command.delete(first)
    story.must("config", "set", "delete_delay", "0")
    command.sync()
    results.equal("delete_delay postpones the removal", (command.calls(), story.listed()[first]), ([], "kept"))
    assert command.call("DELETE", f"/v1/deleted-images/{first}").status == 204
    command.delete(second, qcow2)
    done = command.sync()
    results.equal("images wait for their clones of both formats", (done.returncode, done.facts, pool.names()), (0, {"removing": 2}, {first, second}))
    results.check("which keep their data", pool.must("export", children[0], "-") == sparse and pool.must("export", children[1], "-"))
    for child in children:
        pool.must("rm", child)
    results.equal("and leave with the last one", (command.sync().facts, pool.names(), story.listed()), ({}, set(), {}))


def versions(story, results, command, pool):
    cloud, file = story.cloud, pathlib.Path(story.cluster.dir, "app.raw")
    owner, guests = (cloud.ok(cloud.admin, "GET", f"{V3}/projects?name={name}")["projects"][0]["id"] for name in ("demo", "g"))

    def named(token):
        return [image["id"] for image in cloud.ok(token, "GET", "/v2/images?name=app")["images"]]

    def publish(seed):
        file.write_bytes(data_of(seed))
        story.must("image", "upload", file, "--name", "app", "--owner", owner, "--replace")
        return named(cloud.owner)[0]

    def cloned(token):
        """The data at the location that Nova gets for a user who boots from the name."""
        image, = named(token)
        return story.ceph.rbd("export", cloud.seen(image, token).split("/", 3)[3].replace("/snap", "@snap"), "-", user="nova").stdout

    oldest = publish(20)
    story.must("image", "share", oldest, guests)
    story.must("image", "accept", oldest, "--project", guests)
    command.sync()
    server, earlier, good, bad = pool.clone(oldest), publish(21), publish(22), publish(23)
    results.equal("a new version does not get the location of the old one", cloud.seen(bad, cloud.guest), f"rbd://{story.ceph.pool}/none/snap")
    command.sync()
    results.check("after the sync, a member's server is a clone of it", cloned(cloud.guest) == data_of(23))
    results.check("hidden versions keep their locations", all(story.offered(image) for image in (oldest, earlier, good)))
    story.must("image", "rollback", bad)
    results.check("a rollback needs no sync", cloned(cloud.guest) == data_of(22))
    story.must("image", "delete", "--hidden", "--owner", owner, "--name", "app", "--keep", "1", "--yes")
    command.sync()
    results.equal("--keep leaves the copies of the others", story.listed(), {oldest: "removing", earlier: "ready", good: "ready", bad: "ready"})
    results.check("and a server of the deleted version keeps its data", pool.must("export", server, "-") == data_of(20))
    story.must("image", "unshare", "app", guests)
    results.equal("a former member gets the location of no version",
                  {cloud.call(cloud.guest, "GET", f"/v2/images/{image}{route}", headers=cloud.nova).status
                   for image in (earlier, good, bad) for route in ("", "/locations")}, {404})
    results.check("but the owner does", cloned(cloud.owner) == data_of(22))
    pool.must("rm", server)
    command.delete(earlier, good, bad)


def recall(story, results, command, pool):
    """The row about Ceph in docs/recall.md. The removal of a copy takes its snapshot from clones of format 2."""
    image = command.upload(data_of(24))
    command.sync()
    server, volume = pool.clone(image), pool.clone(image)
    pool.must("trash", "move", volume)
    story.must("image", "deactivate", image)
    results.equal("users get no location of a deactivated image", story.cloud.ok(story.cloud.service, "GET", f"/v2/images/{image}/locations"), [])
    command.delete(image)
    command.sync()
    typed, = re.findall(r"`rbd ([^`]+)`", "\n".join(manual.sections("recall.md")["Where the bytes can remain"]))
    shown = story.ceph.rbd(*typed.replace("POOL/ID", f"images/{image}").split(), user="admin")
    results.equal("the page's command names all clones of an erased image", set(re.findall(r"vms/\S+", shown.stdout)), {server, volume})
    pool.must("rm", server)
    pool.must("trash", "purge", "vms")
    results.equal("without which it leaves the pool", (command.sync().facts, pool.names()), ({}, set()))


def foreign(story, results, command, pool):
    secret, glances, cluster = data_of(3), data_of(4), story.cluster
    migrated = pool.make(glances, protect=False)
    made = pool.info(migrated)["id"]
    story.tenants(glances, migrated)
    command.calls()
    done = command.sync()
    results.equal("a name that is taken is not even read", (done.returncode, done.facts, command.calls()), (1, {"failed": 1, "strays": 1}, []))
    advice = remedy.of(cluster, "host1", "CEPH_STRAYS")
    remedy.follow(cluster, results, "shows the cause. The copy", remedy.of(cluster, "host1", "CEPH_COPY_FAILED"), "host1")
    remedy.follow(cluster, results, "shows what has failed", done.stderr, "host1")
    remedy.follow(cluster, results, "takes it over if", done.stderr, "host1", only="tessera ceph sync")
    remedy.follow(cluster, results, "takes over those that have", advice, "host1")
    info = pool.info(migrated)
    results.equal("it is adopted without a copy, and protected", (story.offered(migrated), info["id"], info["protected"], command.warnings()), (True, made, "true", set()))

    victim = pool.make(secret, protect=False)
    story.tenants(data_of(5), victim)
    done = command.sync("--adopt")
    results.equal("one with other data is not", (done.returncode, story.offered(victim), pool.info(victim)["protected"]), (1, False, "false"))
    results.check("and is named", f"does not manage images/{victim}" in done.stderr)
    command.delete(victim)
    results.equal("a tenant's deletion leaves the other alone", (command.sync().facts, pool.has(victim, secret)), ({"ready": 1, "strays": 1}, True))
    pool.remove(migrated)
    pool.must("rename", f"images/{victim}", f"images/{migrated}")
    command.delete(migrated)
    results.equal("and also one that has replaced our copy", (command.sync().facts, pool.has(migrated, secret)), ({"strays": 1}, True))
    pool.remove(migrated)


def snapshots(story, results, command, pool):
    data = data_of(6, 5 * MIB)
    good, unsafe, missing = story.post(data), story.post(NO_PARTITIONS), story.post(None)
    done = command.sync()
    results.equal("a snapshot is read back", (command.state(good), command.hash(good), story.offered(good)), ("ready", sha512(data), True))
    results.equal("one that the inspection refuses stays", (command.entry(unsafe).get("refused"), story.offered(unsafe), pool.has(unsafe, NO_PARTITIONS)), (True,) * 3)
    results.check("a missing one is reported", done.returncode == 1 and "not in the pool" in command.entry(missing)["error"]
                  and command.warnings() == {"CEPH_ONLY_COPY", "CEPH_SNAPSHOT_MISSING"}, done.stderr)
    results.equal("neither counts as being read back", done.facts, {"ready": 1, "failed": 2})
    results.equal("the status counts both", command.unprotected(), {"posted": 1, "missing": 1})
    remedy.follow(story.cluster, results, "says what became of it", remedy.of(story.cluster, "host1", "CEPH_SNAPSHOT_MISSING"), "host1")
    shown = remedy.follow(story.cluster, results, "shows the cause. Correct it", remedy.of(story.cluster, "host1", "CEPH_ONLY_COPY"), "host1")
    results.check("the list tells both causes", "partition table" in shown.stdout and "not in the pool" in shown.stdout)
    command.delete(missing)
    pool.must("trash", "move", f"images/{unsafe}")
    command.sync()
    results.equal("an only copy that leaves the pool is missing", (command.state(unsafe), story.offered(unsafe), command.warnings()),
                  ("missing", False, {"CEPH_SNAPSHOT_MISSING"}))
    pool.must("trash", "restore", f"images/{command.entry(unsafe)['rbd_id']}")
    command.sync()
    results.equal("until it is put back", (command.state(unsafe), story.offered(unsafe), command.warnings()), ("posted", True, {"CEPH_ONLY_COPY"}))
    story.must("config", "set", "delete_delay", "1h")
    command.delete(unsafe)
    story.must("config", "set", "delete_delay", "0")
    pool.must("snap", "unprotect", f"images/{unsafe}@snap")
    command.sync()
    results.equal("delete_delay keeps an only copy, which is still looked after", (pool.has(unsafe, NO_PARTITIONS), pool.info(unsafe)["protected"]), (True, "true"))
    pool.must("rename", f"images/{unsafe}", "images/aside")
    pool.make(data, unsafe)
    command.sync()
    story.must("image", "undelete", unsafe)
    results.equal("so other data under its name is not offered after the undeletion", story.offered(unsafe), False)
    pool.remove(unsafe)
    pool.must("rename", "images/aside", f"images/{unsafe}")
    command.sync()
    results.equal("but its own is", story.offered(unsafe), True)
    command.delete(unsafe)
    pool.remove(good)
    command.trap("import*", ceph_sync.HOLD)
    service = command.start("--watch")
    command.await_file("held")
    results.equal("a copy that is gone is no longer offered", story.offered(good), False)
    newer = command.upload(data_of(7))
    results.check("a slow image does not hold up a new one", command.becomes(newer, "ready") and command.state(good) == "writing")
    command.release()
    results.check("the pool is filled again", command.becomes(good, "ready") and pool.has(good, data))
    results.check("and nothing else is left", lib.wait_until(lambda: pool.names() == {good, newer}, 60, 0.5))
    service.terminate()
    results.equal("the service ends in order", service.wait(60), 0)
    command.delete(good, newer)


def meddling(story, results, command, pool):
    """Others can write to the pool."""
    data, other = data_of(9), data_of(10)
    images = unprotected, bare, rewritten, replaced = [command.upload(data) for _ in range(4)]
    command.sync()
    for image in (unprotected, bare, rewritten):
        pool.must("snap", "unprotect", f"images/{image}@snap")
    for image in (bare, rewritten):
        pool.must("snap", "rm", f"images/{image}@snap")
    pool.must("bench", "--io-type", "write", "--io-total", "4K", f"images/{rewritten}")
    pool.remove(replaced)
    pool.make(other, replaced)
    pool.must("create", "images/zz-remains", "--size", "1")
    story.ceph.must("rados", "-p", "images", "rm", "rbd_header." + json.loads(pool.must("info", "images/zz-remains", "--format", "json"))["id"])
    results.equal("only copies with the image's data stay offered", (command.sync().returncode, [story.offered(image) for image in images]),
                  (1, [True, True, False, False]))
    results.check("their snapshots are protected again", all(pool.has(image, data) and pool.info(image)["protected"] == "true" for image in images[:2]))
    results.check("the others are left alone, with a warning", pool.has(replaced, other) and "CEPH_COPY_FAILED" in command.warnings())
    for name in (rewritten, replaced):
        pool.remove(name)
    pool.must("rm", "images/zz-remains")
    results.equal("and are copied again once they are removed", (command.sync().facts, pool.has(rewritten, data)), ({"ready": 4}, True))
    command.delete(*images)


def cut_short(_story, results, command, pool):
    data = data_of(8)
    image = command.upload(data)
    command.trap("rename*", ceph_sync.KILL_AFTER)
    results.equal("a killed command offers nothing", (command.sync().returncode, command.state(image)), (-9, "writing"))
    command.calls()
    results.equal("the next one knows its copy", (command.sync().facts, [c for c in command.calls() if c.startswith("import")]), ({"ready": 1}, []))
    cut = command.upload(data)
    command.trap("import*", 'head -c 1000 | $real "$@"; cat >/dev/null; exit 0')
    done = command.sync()
    results.equal("an import that succeeds with a part of the data is repeated", (done.returncode, pool.has(cut, data), pool.names()), (0, True, {image, cut}))


if __name__ == "__main__":
    raise SystemExit(run("ceph", checks, wrong_fsid, clones, versions, recall, foreign, snapshots, meddling, cut_short))
