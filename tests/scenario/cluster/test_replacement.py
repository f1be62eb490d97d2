"""A new machine takes the name of a dead host that had the only copy of some images, and the advice brings them back. The status does not
send the operator to a host whose replica is damaged."""
import lib
from lib import machines, remedy


def two_image_hosts(site):
    one, two, witness = (site.machine().start() for _ in range(3))
    one.must("cluster", "init")
    two.join(one)
    witness.join(one, "--role", "witness")
    machines.await_voters(one, two, witness)
    one.must("config", "set", "replicas", "2")
    return one, two, witness


def await_down(asked, host):
    lib.wait_for(lambda: asked.hosts().get(host.name, {}).get("state") == "down" and asked.status().get("ready"), 60)


def replace(host, other):
    """What the join prints, and the image disk of the old machine."""
    old = host.data.rename(host.dir / f"old{len(host.started)}")
    host.data.mkdir()
    return host.start().join(other), str(old / "blobs")


def host_with_only_copies_dies(site, results):
    """Two images are uploaded while host2 is off, and host1 dies before host2 has them."""
    one, two, _ = two_image_hosts(site)
    one.upload(1)
    one.settle()
    two.stop()
    await_down(one, two)
    images = [one.upload(2), one.upload(3)]
    one.kill()
    await_down(two.start(), one)
    results.check("the status says where the data is", "the data is on host1" in two.warns("IMAGES_UNAVAILABLE"), str(two.warnings()))
    return one, two, images


def lose_only_copies(site, results):
    one, two, images = host_with_only_copies_dies(site, results)
    said, disk = replace(one, two)
    results.check("the join warns, and goes on", "warning: the earlier disks of host host1 may have the only copy of 2 images" in said, said)
    lib.wait_for(lambda: "DATA_LOST" in two.warnings(), 60)
    return one, two, images, said, disk


def advice_of_the_join(site, results):
    one, two, images, said, disk = lose_only_copies(site, results)
    remedy.follow(site, results, "the earlier disks of host", said, one.name, DIR=disk)
    results.check("both images are back", all(two.serves(image) for image in images))
    one.settle()
    results.equal("and no warning is left", two.warnings(), {})

    await_down(one, two.kill())
    results.check("a join that gives up nothing has no warning", "warning" not in replace(two, one)[0])


def advice_of_the_status(site, results):
    one, two, images, _, disk = lose_only_copies(site, results)
    remedy.mend(site, results, "DATA_LOST", one.name, shown_by=two.name, only="tessera disk adopt", DIR=disk)
    results.check("both images are back", all(two.serves(image) for image in images))


def disk_of_a_removed_host(site, results):
    one, two, images = host_with_only_copies_dies(site, results)
    two.must("host", "remove", one.name, "--lose-images", "--yes")
    remedy.mend(site, results, "DATA_LOST", two.name, only="tessera disk adopt", DIR=str(one.data / "blobs"))
    results.check("both images are back", all(two.serves(image) for image in images))


def damaged_replica_is_down(site, results):
    hosts = site.cluster(3)
    image = hosts[0].upload(1)
    hosts[0].settle()
    for host in hosts:
        for chunk in (host.data / "blobs" / "chunks").glob("*/*"):
            chunk.unlink()
    hosts[0].command("image", "verify", image[0])
    for which, end in (("a follower that stops", machines.Machine.stop), ("a leader that dies", machines.Machine.kill)):
        lib.wait_for(lambda: all("DATA_LOST" in host.warnings() and all(record.get("report", {}).get("data_lost") for record in host.hosts().values())
                                 for host in hosts), 120)
        leader = hosts[0].status()["leader"]
        gone = next(host for host in hosts if (host.name == leader) == ("leader" in which))
        end(gone)
        for host in set(hosts) - {gone}:
            await_down(host, gone)
            said = host.must("status")
            results.check(f"{which}: {host.name} names the image, and no place of its data", image[0] in said and "is on" not in said and "are on" not in said, said)
            results.check("and does not deny the loss", "not known to be lost" not in said)
        gone.start().ready()
        gone.command("image", "verify", image[0])


if __name__ == "__main__":
    raise SystemExit(machines.run("replacement", advice_of_the_join, advice_of_the_status, disk_of_a_removed_host, damaged_replica_is_down))
