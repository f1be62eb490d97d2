"""`tessera volume` with a real Cinder when it is killed, when devices are mixed up, and when the service misbehaves."""
import itertools
import json
import select
import signal
import sys

import lib
from lib import questions, real_cinder, remedy, volume_steps
from lib.real_cinder import tool
from lib.volume_steps import one_host, run_killed, script
from lib.volumes import Volumes, refused

LONG_ONLY = True


def connection_says(**fields):
    return lambda method, _, answer: answer["attachment"]["connection_info"].update(fields) if method == "PUT" else None


def service_down(*_):
    return 503, None


def kills(site, results, cinder, proxy):
    with one_host(site, cinder, proxy) as (host, volumes):
        for step, growing, retiring in itertools.zip_longest((1, 2, 3, 4, "blkid", "mkfs.xfs", "mount", 5), (1, "xfs_growfs"), ("umount", 1, 2)):
            volumes.configure()
            killed = run_killed(volumes, proxy, step, "sync")
            volumes.must("sync")
            (volume,) = volumes.mounts()
            results.equal(f"killed at step {step}: one volume, one attachment, one file system",
                          (killed, [v["id"] for v in cinder.all("volumes")], [a["status"] for a in cinder.all("attachments")],
                           tool("blkid", "-p", "-s", "UUID", "-o", "value", cinder.file(volume)), volumes.serves(volume)),
                          (True, [volume], ["attached"], volume, True))
            image = host.upload(step)
            if growing:
                killed = run_killed(volumes, proxy, growing, "grow", volume, "3GiB")
                volumes.must("sync")
                results.equal(f"growth killed at step {growing} is finished", (killed, volumes.gib(volume)), (True, 3))
            volumes.configure(count_max=0)
            if run_killed(volumes, proxy, retiring, "retire", volume) != bool(retiring):
                raise lib.ClusterFailure(f"retire has no step {retiring}")
            if retiring:
                volumes.must("sync")
                results.equal(f"retiring killed at step {retiring} is finished", (cinder.all("volumes"), host.serves(image)), ([], True))


def other_disks(site, results, cinder, proxy):
    with one_host(site, cinder, proxy) as (host, volumes):
        run_killed(volumes, proxy, 3, "sync")
        volume = cinder.all("volumes")[0]["id"]
        tool("mkswap", "-q", cinder.file(volume))
        refused(results, "a new volume with contents is not formatted", volumes.run("sync"), "not empty (swap)")
        refused(results, "nor deleted", volumes.run("retire", volume), "--accept-data-loss")
        results.equal("its contents stay", tool("blkid", "-p", "-s", "TYPE", "-o", "value", cinder.file(volume)), "swap")
        volumes.must("retire", volume, "--accept-data-loss")

        # The service names a link, as in /dev/disk/by-path, which then leads to another disk.
        link, other = volumes.dir / "by-path", cinder.dir / "other"
        tool("truncate", "-s", "1G", other)
        device = tool("losetup", "--find", "--show", other)

        def by_link(method, _, answer):
            if method == "PUT":
                tool("ln", "-sfn", answer["attachment"]["connection_info"]["device_path"], link)
                answer["attachment"]["connection_info"]["device_path"] = str(link)
        proxy.hook = lambda method, path, answer: volumes.process.kill() if path.endswith("action") else by_link(method, path, answer)
        volumes.run("sync")
        tool("ln", "-sfn", device, link)
        proxy.hook = by_link
        volumes.must("sync")
        results.equal("an empty disk at the path of a killed run is not formatted", other.stat().st_blocks, 0)
        image = host.upload(1)
        host.kill()
        volumes.unmount()
        tool("mkfs.xfs", "-q", device)
        tool("ln", "-sfn", device, link)
        written, proxy.hook = other.stat().st_mtime_ns, service_down
        host.start().ready()
        said = volumes.run("sync")[1]
        results.check("another file system at the path is not mounted", "left untouched" in said and not volumes.mounts(), said)
        proxy.hook = None
        volumes.must("sync")
        results.check("the service names the right path again, and the other disk is unchanged", host.serves(image) and other.stat().st_mtime_ns == written)


def unusable(site, results, cinder, proxy):
    with one_host(site, cinder, proxy) as (host, volumes):
        cinder.add_type("nowhere", "none")
        talks = script(volumes.dir / "talks", """[ "$1" != connect ] || { grep -o '"auth_password[^,]*' >&2; exit 1; }; echo '{"host": "h"}'""")
        for what, settings, proxy.hook, cause in (
                ("an old service", {}, lambda _, path, answer: answer["versions"][-1].update(version="3.50") if path == "/" else None, "3.54"),
                ("a type without a back end", {"type": "nowhere"}, None, "backend"),
                ("a qcow2 file", {}, connection_says(format="qcow2"), "qcow2"),
                ("a read-only attachment", {}, connection_says(access_mode="ro"), "read-only")):
            volumes.configure(**settings)
            refused(results, what, volumes.run("sync"), cause)
            results.equal("nothing is left", cinder.all("volumes") + cinder.all("attachments"), [])
        for what, settings, proxy.hook, cause in (
                ("a protocol without a connector", {}, connection_says(driver_volume_type="pigeon"), "pigeon"),
                ("a connector that fails and quotes its input", {"connector": talks}, None, "auth_password")):
            volumes.configure(**settings)
            refused(results, what, volumes.run("sync"), cause)
        (waiting,) = cinder.all("volumes")
        volumes.configure()
        volumes.must("sync")
        results.equal("their one volume is used when the connector works", volumes.mounts(), [waiting["id"]])
        results.check("no secret was shown", real_cinder.SECRET not in volumes.heard + host.warns("VOLUME_FAILED") + host.log())


def deleted(site, results, cinder, proxy):
    with one_host(site, cinder, proxy) as (host, volumes):
        first = itertools.count()
        proxy.hook = lambda _, path, __: (401, None) if "volumes" in path and next(first) == 0 else None
        volumes.must("sync")
        (volume,) = volumes.mounts()
        proxy.hook = lambda *_: (404, None)
        refused(results, "a proxy's 404 is no deletion", volumes.run("sync"), "cannot be used")
        results.equal("the volume stays mounted", volumes.mounts(), [volume])
        proxy.hook = None
        cinder.clear()
        said = volumes.run("sync")[1]
        results.check("a deleted volume is named", volume in host.warns("VOLUME_DELETED"), said)
        results.check("its disk is lost", lib.wait_until(lambda: volumes.disk(volume)["state"] != "ok", 60, 0.2))
        results.check("another one takes its place", len(volumes.mounts()) == 1 and volume not in volumes.mounts() and host.serves(host.upload(1)))
        remedy.follow(site, results, "it was deleted in the block", said, host.name)
        results.equal("retiring it ends the warning", volumes.run("sync"), (0, ""))


def reports(site, results, cinder, proxy):
    def retire(reply, meanwhile=lambda: None):
        return questions.answer(["--socket", volumes.socket, "volume", "retire", volume, "--accept-data-loss", "--config", volumes.config], reply, meanwhile)

    def fails():
        volumes.unmount()
        lib.wait_for(lambda: volumes.disk(volume)["state"] != "ok", 60, 0.2)

    with one_host(site, cinder, proxy) as (host, volumes):
        volumes.must("sync")
        (volume,) = volumes.mounts()
        run_killed(volumes, proxy, 1, "grow", volume)
        code, said = volumes.run("grow", volume)
        results.equal("a repeated growth finishes the first, and succeeds", (code, volumes.gib(volume)), (0, 2))
        proxy.hook = lambda method, *_: (504, {}) if method == "POST" else None
        code, said = volumes.run("grow", volume)
        proxy.hook = None
        results.check("a lost reply is an unknown outcome", code == 4 and "unknown whether" in said and "3GiB" in said, said)

        host.upload(1)
        talk = retire("y", fails)
        results.check("the question names the host, and says that the data moves", host.name in talk.question and "has moved" in talk.question, str(talk))
        results.equal("that yes deletes no volume that has failed meanwhile", (talk.code, len(cinder.all("volumes"))), (3, 1))
        if cinder.all("volumes"):
            talk = retire("n")
            results.check("the next question says that the data is lost", "none of its data is moved" in talk.question, str(talk))


def signals(site, results, cinder, proxy):
    def interrupted(step, *words):
        """Sends SIGTERM when the service has made change number @step, and not answered. Returns the states in the JSON, and the message."""
        changes = itertools.count(1)

        def strike(method, *_):
            if method != "GET" and next(changes) == step:
                volumes.process.terminate()
                lib.wait_for(lambda: volumes.process.poll() is not None, 60)

        proxy.hook = strike
        code, said = volumes.run(*words, "--json")
        proxy.hook = None
        results.equal(f"SIGTERM ends `volume {words[0]}`", code, -signal.SIGTERM)
        output, _, message = said.partition("tessera: interrupted")
        return {row["id"]: row["state"] for row in json.loads(output)["volumes"]}, message

    with one_host(site, cinder, proxy, count_max=2) as (_, volumes):
        results.check("a sync says that a step may be unfinished", "unfinished" in interrupted(2, "sync")[1])
        volumes.must("sync")
        (volume,) = volumes.mounts()
        states, message = interrupted(1, "grow", volume)
        results.check("a growth lists the volume, and its outcome is unknown", list(states) == [volume] and "unknown whether" in message, message)
        volumes.must("sync")
        volumes.configure(count_max=0)
        states, message = interrupted(1, "retire", volume)
        results.check("a retirement shows that it goes on", states == {volume: "retiring"} and "goes on" in message, f"{states} {message}")


def remedies(site, results, cinder, proxy):
    with one_host(site, cinder, proxy) as (host, volumes):
        volumes.must("sync")
        (volume,) = volumes.mounts()
        remedy.follow(site, results, "is not the id of a volume", volumes.run("adopt", "x")[1], host.name)
        remedy.follow(site, results, "list` shows the ids", volumes.run("grow", "x")[1], host.name)
        (volumes.mount_dir / ".state" / volume).unlink()
        remedy.follow(site, results, "an attachment that this machine does not know", volumes.run("sync")[1], host.name)
        results.equal("a volume whose record was lost is in use again", (volumes.run("sync")[0], volumes.mounts(), volumes.serves(volume)), (0, [volume], True))
        volumes.configure(count_max=0)
        cinder.call("POST", f"volumes/{volume}/metadata", {"metadata": {"tessera_host": "99", "tessera_host_name": "heir"}})
        cinder.call("DELETE", f"attachments/{cinder.all('attachments')[0]['id']}")
        said = volumes.run("sync")[1]
        lib.wait_for(lambda: volumes.disk(volume)["state"] != "ok", 60, 0.2)
        remedy.follow(site, results, "forgets it here", said, host.name)
        results.equal("another host's volume is unmounted, and not deleted", (volumes.mounts(), len(cinder.all("volumes"))), ([], 1))


def without_extension(site, results, cinder, proxy):
    with one_host(site, cinder, proxy, type="nfs", count_max=2) as (host, volumes):
        volumes.must("sync")
        (first,), image = volumes.mounts(), host.upload(1)
        volumes.fill(first, 82)
        said = volumes.must("sync")
        results.check("a full NFS volume gets a second one", len(volumes.mounts()) == 2 and volumes.must("sync") == "", said)
        results.equal("its file keeps its length", cinder.file(first).stat().st_size, 1 << 30)
        volumes.fill(volumes.mounts()[1], 82)
        results.check("count_max ends the growth", "raise count_max" in volumes.run("sync")[1] and len(cinder.all("volumes")) == 2)
        (second,) = set(volumes.mounts()) - {first}
        volumes.fill(second, 99)
        lib.wait_for(lambda: volumes.disk(second)["free_bytes"] < 20 * lib.MIB, 60, 0.2)
        with volumes.start("retire", first, "--quiet") as waiting:
            said = waiting.stdout.readline() if select.select([waiting.stdout], [], [], 90)[0] else ""
            waiting.kill()
        results.check("a retirement says why it waits", "the other disks have no room" in said, said)
        for ballast in (volumes.mount_dir / second).glob("ballast-*"):
            ballast.unlink()
        volumes.must("retire", first)
        results.check("the first one is retired onto the second", len(cinder.all("volumes")) == 1 and volumes.chunks() and host.serves(image))
        results.check("its loop device is gone", first not in tool("losetup", "-l"))


def os_brick(site, results, cinder, proxy):
    """os-brick asks local services and may write an NVMe name, so it gets no network and a read-only /etc."""
    with one_host(site, cinder, proxy) as (host, volumes):
        volumes.configure(connector=script(volumes.dir / "brick", f"""echo "$@" >>"$0.log"
            exec unshare -nm sh -ec 'mount --bind -o ro /etc /etc; exec "$@"' sh '{lib.ROOT}/deploy/os-brick-connector' "$@" """))
        volumes.must("sync")
        (volume,), image = volumes.mounts(), host.upload(1)
        volumes.must("grow", volume)
        volumes.must("retire", volume)
        results.equal("os-brick does each step, and gets nothing else on its command line",
                      (set((volumes.dir / "brick.log").read_text().split()), host.serves(image)),
                      ({"check", "properties", "connect", "extend", "disconnect"}, True))


def adoption(site, results, cinder, proxy):
    (one, _, dead), proxy.hook = site.cluster(3), None
    cloud, heir = cinder.cloud(proxy.server_port), site.machine().start()
    with Volumes(site, dead.name, cloud, type="nfs") as old, Volumes(site, heir.name, cloud) as new:
        old.must("sync")
        (volume,), images = old.mounts(), [dead.upload(seed) for seed in range(3)]
        chunks = old.chunks()
        heir.join(one)
        lib.wait_for(lambda: heir.hosts()[dead.name]["state"] == "up", 60, 0.2)
        refused(results, "a living host keeps its volume", new.run("adopt", volume, "--host-is-off"), "which is up")
        dead.kill()
        old.unmount()
        lib.wait_for(lambda: heir.hosts()[dead.name]["state"] != "up", 60, 0.1)
        early = new.run("adopt", volume)
        if heir.hosts()[dead.name]["state"] == "suspect":
            refused(results, "so does a host that is not down yet", early, f"belongs to host {dead.name}")
        lib.wait_for(lambda: heir.hosts()[dead.name]["state"] == "down", 60, 0.2)
        refused(results, "adopting needs the operator's word", new.run("adopt", new.list("--all")[0]["id"]), "--host-is-off")
        new.must("adopt", volume, "--host-is-off")
        results.equal("the new host needs no other volume", (new.must("sync"), len(cinder.all("volumes")), len(cinder.all("attachments"))), ("", 1, 1))
        one.must("host", "remove", dead.name, "--yes")
        results.check("it gets the replicas", lib.wait_until(lambda: all(
            image[0] in one.must("replica", "list", "--host", heir.name, "-o", "json") for image in images) and len(
            [*heir.data.glob("blobs/manifests/*/*")]) == 3, 90, 0.5) and all(map(heir.serves, images)))
        results.equal("no chunk is copied again", (len(chunks), new.chunks(), list(heir.data.glob("blobs/chunks/*/*"))), (3, chunks, []))
        proxy.hook = service_down
        said = old.run("sync")[1]
        results.check("the old machine does not mount it, even without the service", "adopted" in said and not old.mounts(), said)


if __name__ == "__main__":
    with real_cinder.RealCinder() as service:
        sys.exit(volume_steps.run("volumes_faults", [unusable, other_disks, deleted, reports, signals, remedies, without_extension, adoption, kills, os_brick],
                                  cinder=service, proxy=real_cinder.Proxy(service)))
