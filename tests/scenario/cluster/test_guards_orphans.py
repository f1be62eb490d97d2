"""After a restore, ok-to-stop, drain and host remove say that a host has the only copy of data that the records do not know."""
import json

import lib
from lib import machines, orphaned, remedy
from lib.data_files import digest_in

ONE_COPY = {"replicas": 1, "write_replicas": 1}


def restored(site, count=2):
    """Returns the hosts, an image of the backup, and a newer one that only host2 has. Another newer one is on all hosts."""
    one, two, *_ = hosts = site.cluster(count, **ONE_COPY)
    known, backup = one.upload(1), one.backup("backup", "--with-secrets")
    everywhere = one.upload(2)
    one.must("image", "set-replicas", everywhere[0], str(count))
    one.settle()
    sole = two.upload(3)
    for host in hosts:
        host.reset().start()
    one.must("restore", backup)
    for host in hosts[1:]:
        host.join(one)
    machines.await_voters(*hosts)
    return hosts, known, sole


def stop_check(host, *names):
    answer = json.loads(host.command("ok-to-stop", *names, "-o", "json")[1])
    return answer["orphans"], answer["orphan_bytes"], answer["orphans_unknown"]


def serves_data(host, image):
    return any(host.call("GET", f"/v2/images/{i['id']}/file").data == image[1] for i in host.call("GET", "/v2/images").json()["images"])


def kept_by_the_drain(site, results):
    (one, two), known, sole = restored(site)
    results.equal("ok-to-stop counts what no other host has", [stop_check(two, "host1"), stop_check(one, "host2"), stop_check(one, "host1", "host2")],
                  [(0, 0, False), (1, len(sole[1]), False), (2, 2 * len(sole[1]), False)])
    results.check("and says so", "orphans --recover" in one.command("ok-to-stop", "host2")[1])
    code, said = one.command("host", "remove", "host2", "--force", "--yes")
    results.check("host remove is refused", code == 3 and "data of 1 image" in said, said)
    said = one.must("drain", "host2", "--yes")
    results.check("the drain does not advise a removal", "host remove" not in said and "switched off." not in said, said)
    results.equal("and neither does the API", one.call("GET", "/v1/hosts/host2/drain").json()["may_remove"], False)
    remedy.follow(site, results, "No other host has the data of", said, "host1", only="tessera orphans --recover")
    said = one.must("drain", "host2", "--yes")
    two.stop()
    remedy.follow(site, results, "If it stays away", said, "host1")
    results.check("the host is gone, and its data is not", list(one.hosts()) == ["host1"] and one.serves(known) and serves_data(one, sole))


def on_a_witness(site, results):
    """The backup is from before the witness became an image host."""
    one, two = site.cluster(2, **ONE_COPY)
    three = site.machine(**ONE_COPY).start()
    three.join(one, "--role", "witness")
    backup = one.backup("backup", "--with-secrets")
    one.must("host", "role", "host3", "image")
    machines.await_voters(one, two, three)
    sole = orphaned.put_on(three, bytes(lib.Body(3, 100_000)))
    for host in (one, two, three):
        host.reset().start()
    one.must("restore", backup)
    two.join(one), three.join(one)
    lib.wait_for(lambda: orphaned.noted(site.named(one.status()["leader"])), 60, 0.2)
    code, said = one.command("host", "remove", "host3", "--force", "--yes")
    results.check("a witness with orphans is not removed", one.hosts()["host3"]["roles"][0] != "image" and code == 3 and "data of 1 image" in said, said)
    results.check("and they can be recovered", orphaned.recovers(one, sole[1]))


def kept_by_the_refusal(site, results):
    (one, two), known, sole = restored(site)
    removal = ("host", "remove", "host2", "--force", "--yes")
    remedy.follow(site, results, "only this host has the data of", one.command(*removal)[1], "host1", only="tessera orphans --recover")
    one.must("drain", "host2", "--yes"), one.must(*removal), two.kill()
    results.check("the data outlasts the host", one.serves(known) and serves_data(one, sole))


def given_up(site, results):
    (one, _), known, _ = restored(site)
    removal = ("host", "remove", "host2", "--force", "--yes")
    remedy.follow(site, results, "only this host has the data of", one.command(*removal)[1], "host1", only="tessera orphans --remove")
    results.check("the host can be removed then", one.command(*removal)[0] == 0 and one.serves(known))


def given_up_before_a_stop(site, results):
    (one, _), known, _ = restored(site)
    remedy.follow(site, results, "No other host has the data of", one.command("ok-to-stop", "host2")[1], "host1", only="tessera orphans --remove")
    results.check("ok-to-stop names no orphans then", stop_check(one, "host2") == (0, 0, False) and one.serves(known))


def doubtful_copies(site, results):
    """A damaged copy does not count, and a host that cannot be asked is named."""
    (one, two, three), _, _ = restored(site, 3)
    for host in (one, three):
        for path in (host.data / "blobs" / "chunks").glob("*/*"):
            if digest_in(path) in two.files():
                path.write_bytes(bytes(path.stat().st_size))
    results.check("a removal hashes the other copies", "data of 2 images" in one.command("host", "remove", "host2", "--force", "--yes")[1])
    two.kill()
    lib.wait_for(lambda: one.ready() and one.hosts()["host2"]["state"] == "down", 30, 0.2)
    code, said = one.command("host", "remove", "host2", "--yes")
    results.check("a host that is down is removed with a warning", code == 0 and "nobody knows whether its disk" in said, said)


def moved_since_the_backup(site, results):
    """The backup has an image on host1, and only host2 has it now."""
    one, two = site.cluster(2, **ONE_COPY)
    image, backup = one.upload(1), one.backup("backup", "--with-secrets")
    one.must("drain", "host1", "--yes")
    one.settle()
    results.equal("the drained host has no files", one.files(), set())
    two.reset().start()
    one.reset().start().must("restore", backup)
    two.join(one)
    removal = ("host", "remove", "host2", "--force", "--yes")
    if one.command(*removal)[0] != 0:  # the image may have been copied to host1, or placed on host2
        one.must("drain", "host2", "--yes"), one.must(*removal)
    two.kill()
    results.check("the image is not given away with the host", one.serves(image))


if __name__ == "__main__":
    raise SystemExit(machines.run("guards of orphans", kept_by_the_drain, on_a_witness,
                                  *([kept_by_the_refusal, given_up, given_up_before_a_stop, doubtful_copies, moved_since_the_backup] if lib.LONG else [])))
