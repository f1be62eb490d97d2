"""docs/ceph.md, the daemon's part: who sees and posts locations in Ceph, and how entries may change. It needs no Ceph, because the daemon
never talks to one. The test writes the entries as `tessera ceph sync` does."""
import pathlib
import subprocess
import uuid

import lib
from lib import blame, caches, machines, remedy
from lib.ceph_story import COPY, OCTETS, PATCH, Cloud, Entries
from lib.link_calls import DATA

POOL = f"{uuid.uuid4()}/images"
ALONE = {"FEW_IMAGE_HOSTS": "the cluster has one host"}


def url(name):
    return f"rbd://{POOL}/{name}/snap"


def asked_by_cinder(cloud, image):
    """What Cinder gets when it asks with its own account."""
    return [place["url"] for place in cloud.ok(cloud.service, "GET", f"/v2/images/{image}/locations", headers=cloud.nova)]


def clones(cloud, results):
    image, entries = cloud.image(cloud.owner), cloud.entries
    results.equal("an image without a copy names only the pool", (cloud.seen(image), cloud.show(image)["stores"]), (url("none"), "tessera"))
    private = cloud.image(cloud.owner)
    results.equal("a service's own account gets the location of a tenant's image", (entries.put(private, "writing", temp="t"), entries.ready(private),
                                                                                  asked_by_cinder(cloud, private)), (200, 200, [url(private)]))
    results.equal("but not the image", cloud.call(cloud.service, "GET", f"/v2/images/{private}/file").status in (403, 404), True)
    cloud.ok(cloud.admin, "POST", f"/v2/images/{private}/actions/deactivate")
    results.equal("and no location of a deactivated one", asked_by_cinder(cloud, private), [])
    cloud.ok(cloud.owner, "DELETE", f"/v2/images/{private}")
    results.check("its entry can be removed", entries.delete(private) < 300)
    results.equal("a queued one has no location", cloud.seen(cloud.queued()), None)
    results.equal("copy-image of a private image", [cloud.copy(image, who) for who in (cloud.owner, cloud.guest)], [202, 404])
    cloud.ok(cloud.admin, "PATCH", f"/v2/images/{image}", [{"op": "replace", "path": "/visibility", "value": "public"}], headers=PATCH)
    results.equal("of a public one, and never 403", [cloud.copy(image, who) for who in (cloud.guest, cloud.reader)], [202, 409])
    results.equal("of one without data", cloud.copy(cloud.queued(disk_format="raw", container_format="bare")), 409)
    results.equal("a half copy is not offered", (entries.put(image, "writing", temp="t"), cloud.seen(image)), (200, url("none")))
    results.equal("a failed one ends Nova's wait", (entries.put(image, "failed", error="rbd: secret"), cloud.seen(image),
                                                    cloud.show(image, headers=cloud.nova)["os_glance_failed_import"]), (200, url("none"), "ceph"))
    declared = cloud.ok(cloud.owner, "GET", "/v2/schemas/image")["properties"]
    results.check("Nova reads only what the schema declares", all(declared[name].get("is_base", True) for name in ("stores", "os_glance_failed_import")))
    blame.only(cloud.cluster, results, "a copy that failed", ["host1"], "CEPH_COPY_FAILED", besides=ALONE)
    results.equal("the status names it", cloud.warnings().get("CEPH_COPY_FAILED"), [image])
    results.equal("only administrators read what Ceph said", ["secret" in cloud.why(image, who)["reason"] for who in (cloud.owner, cloud.admin)], [False, True])
    results.equal("other data does not become ready", entries.ready(image, "0" * 128), 409)
    results.equal("a ready copy is offered", (entries.ready(image), cloud.seen(image), cloud.why(image)),
                  (200, url(image), {"state": "ready", "clones": True, "reason": None}))
    results.equal("to those who may download", [cloud.seen(image, who) for who in (cloud.guest, cloud.reader)], [url(image), None])
    results.equal("and to nobody without a service's token", cloud.leaks(image), [])
    listed = cloud.ok(cloud.owner, "GET", f"/v2/images?id={image}")["images"]
    results.equal("`stores` names it, also in lists", (listed, listed[0]["stores"]), ([cloud.show(image)], "tessera,ceph"))
    echo = [{"op": "replace", "path": "/stores", "value": "tessera,ceph"}]
    results.equal("a client may send that back", cloud.ok(cloud.owner, "PATCH", f"/v2/images/{image}", echo, headers=PATCH)["stores"], "tessera,ceph")
    cloud.ok(cloud.admin, "POST", f"/v2/images/{image}/actions/deactivate")
    results.equal("a deactivated image is not cloned", (cloud.seen(image), cloud.copy(image)), (None, 409))
    cloud.ok(cloud.admin, "POST", f"/v2/images/{image}/actions/reactivate")
    cloud.cluster.configure("host1", show_image_direct_url="yes", show_multiple_locations="yes")
    results.equal("the settings that show locations do not show this one", cloud.leaks(image), [])
    results.equal("a service then gets both", [place["url"].split(":")[0] for place in cloud.show(image, headers=cloud.nova)["locations"]], ["rbd", "tessera"])
    cloud.cluster.configure("host1", show_image_direct_url="no", show_multiple_locations="no")
    return image


def snapshots(cloud, results, other, send, accepted):
    image, entries = cloud.queued(disk_format="qcow2"), cloud.entries
    wrong = [url(other), url("none"), url(image) + "x", url(image).replace("images", "vms"), url(image).upper(), url(f"{other}/../{image}")]
    results.equal("only the image's own location is accepted", {send(image, location, cloud.nova) for location in wrong}, {400})
    results.equal("only with a service's token", [send(image, url(image), headers, who) for who, headers in (
        (cloud.owner, {}), (cloud.admin, {}), (cloud.owner, {"X-Service-Token": cloud.admin}), (cloud.guest, cloud.nova))], [403, 403, 403, 404])
    results.equal("and only for a queued image", (send(other, url(other), cloud.nova), entries.get(image)), (409, {}))
    results.equal("the command cannot post", (entries.put(image, "posted"), entries.put(image, "writing")), (409, 409))
    cloud.cluster.run_tessera("host1", "config", "set", "disk_formats", "qcow2")
    results.equal("nor can a service while disk_formats lacks raw", (send(image, url(image), cloud.nova), entries.get(image)), (400, {}))
    cloud.cluster.run_tessera("host1", "config", "unset", "disk_formats")
    results.equal("a service can, also twice", [send(image, url(image), cloud.nova) for _ in range(2)], [accepted] * 2)
    results.equal("the image is raw, and can be cloned at once", (cloud.show(image)["disk_format"], cloud.seen(image), cloud.leaks(image)), ("raw", url(image), []))
    mark = {"X-Tessera-Ceph": "read-back"}
    results.equal("it takes no other data", [
        cloud.call(cloud.admin, "PUT", f"/v2/images/{image}/file", b"x", headers={**OCTETS, **mark}).status,
        cloud.call(cloud.owner, "PUT", f"/v2/images/{image}/stage", b"x", headers=OCTETS).status,
        cloud.call(cloud.owner, "POST", "/v1/uploads", {"image": image, "size": 1}).status,
        cloud.call(cloud.owner, "POST", f"/v2/images/{image}/import", {"method": {"name": "web-download", "uri": "ftp://none.invalid/"}}).status,
        entries.upload(image, b"x")], [409] * 5)
    results.equal("its entry cannot be given up", (entries.put(image, "failed", error="x"), entries.ready(image), entries.delete(image)), (409,) * 3)
    results.equal("a missing snapshot has no location", (entries.put(image, "posted", error="gone", missing=True), cloud.seen(image), cloud.why(image)["state"]),
                  (200, None, "missing"))
    blame.only(cloud.cluster, results, "a missing snapshot", ["host1"], "CEPH_SNAPSHOT_MISSING", besides=ALONE)
    results.equal("a refused snapshot stays", (entries.put(image, "posted", error="over the quota", refused=True), cloud.seen(image)), (200, url(image)))
    blame.only(cloud.cluster, results, "a refused snapshot", ["host1"], "CEPH_ONLY_COPY", besides=ALONE)
    results.check("its owner and the status say so", "over the quota" in cloud.why(image)["reason"] and cloud.warnings()["CEPH_ONLY_COPY"] == [image])
    said = remedy.on(cloud.cluster, "host1", "backup", "create", f"{cloud.cluster.dir}/backups", "--data", "--init").stderr
    results.check("a backup names it, because it cannot have its data", f"no data of image {image}" in said, said)
    results.check("and so the status warns", "IMAGES_UNPROTECTED" in {warning["code"] for warning in cloud.cluster.status("host1")["warnings"]})
    remedy.on(cloud.cluster, "host1", "run", "forget", "backup")
    results.equal("with data, it is offered only after the hashes were compared", (entries.upload(image, DATA, **mark), cloud.seen(image)), (204, url("none")))
    results.equal("and then it is", (entries.ready(image), cloud.seen(image), "CEPH_ONLY_COPY" in cloud.warnings()), (200, url(image), False))


def chosen_ids(cloud, results):
    """Nova passes on a snapshot's properties `id` and `location` with its own token."""
    own = cloud.queued()
    for kind, name in (("random", str(uuid.uuid4())), ("like a generated one", own[:14] + str(uuid.uuid4())[14:])):
        cloud.queued(id=name, id_chosen="false")
        for send in (cloud.patch, cloud.post):
            results.equal(f"a chosen id that is {kind} gets no location by {send.__name__}", send(name, url(name), cloud.nova), 403)
        results.equal("and no entry", cloud.entries.get(name), {})
    refusal = cloud.call(cloud.owner, "POST", f"/v2/images/{own}/locations", {"url": "rbd://a/b/c/snap"}, headers=cloud.nova)
    results.equal("a guessed pool is refused", refusal.status, 400)
    results.check("without naming the right one", POOL[:36].encode() not in refusal.data, refusal.data)


def forgotten_tokens(cloud, results, image):
    def warned():
        return [w["text"] for w in cloud.cluster.status("host1")["warnings"] if w["code"] == "CEPH_NO_SERVICE_TOKEN"]

    queued = cloud.queued()
    for what, service, send in (("copy-image", "Nova", lambda: cloud.copy(image)),
                                ("a snapshot", "Nova", lambda: cloud.patch(queued, url(queued), {})),
                                ("a snapshot with a bad token", "Nova", lambda: cloud.post(queued, url(queued), {"X-Service-Token": "none"})),
                                ("a question for locations", "Cinder", lambda: cloud.call(cloud.owner, "GET", f"/v2/images/{image}/locations"))):
        cloud.seen(image)
        cloud.show(image)
        results.equal("requests with the token end the warning, and a user's raise none", warned(), [])
        send()
        results.equal(f"{what} without a service's token is a warning", [f"127.0.0.1, probably {service}" in text for text in warned()], [True])
    blame.only(cloud.cluster, results, "a forgotten service token", ["host1"], "CEPH_NO_SERVICE_TOKEN", besides=ALONE)
    cloud.seen(image)


def licensed(cloud, results, image):
    """Users may boot the image, but not take it away."""
    rules = pathlib.Path(cloud.cluster.dir, "licensed.yaml")
    rules.write_text('"download_image": "role:admin or project_id:%(owner)s or service_roles:service"\n', encoding="utf-8")
    cloud.cluster.configure("host1", policy_file=str(rules))
    sent = ({}, {"X-Service-Token": cloud.guest}, {"X-Service-Token": cloud.admin}, cloud.nova)
    results.equal("only a service downloads a licensed image for a user",
                  [cloud.call(cloud.guest, "GET", f"/v2/images/{image}/file", headers=headers).status for headers in sent], [403, 403, 403, 200])
    results.equal("it clones", cloud.seen(image, cloud.guest), url(image))
    results.equal("and Nova waits for its copy", cloud.call(cloud.guest, "POST", f"/v2/images/{image}/import", COPY, headers=cloud.nova).status, 202)
    with caches.Cache(cloud.cluster, "hv2") as cache, cache.client("demo") as client:
        rules.write_text('"download_image": "service_roles:service"\n', encoding="utf-8")
        cloud.cluster.configure("host1", policy_file=str(rules))
        results.equal("a cache gives it to the service, and not to the user afterwards",
                      [client.call("GET", f"/v2/images/{image}/file", headers=headers).status for headers in (cloud.nova, {})], [200, 403])
    cloud.cluster.configure("host1", policy_file="")


def changes(cloud, results):
    image, entries = cloud.image(cloud.owner), cloud.entries
    path = f"/v1/ceph/entries/{image}"
    bad = [{"state": "writing"}, {"version": 0}, {"version": 0, "state": "ready"}, {"version": 0, "state": "failed"}, ["writing"],
           *({"version": 0, "state": "failed", "error": error} for error in ("two\nlines", "x" * 256, "", 5))]
    results.equal("bad entries", {entries.call("PUT", path, body).status for body in bad}, {400})
    results.equal("of no image", [entries.put(name, "writing") for name in (uuid.uuid4(), "x" * 500)], [404, 404])
    results.equal("for a pool that is no longer the setting", entries.put(image, "writing", setting=POOL + "2"), 409)
    results.equal("of two commands, one wins", [entries.call("PUT", path, {"version": 0, "state": "writing"}).status for _ in range(2)], [200, 409])
    subprocess.run([f"{lib.BIN}/tessera", "--socket", entries.path, "config", "set", "delete_delay", "1h"], capture_output=True, timeout=60, check=True)
    cloud.ok(cloud.owner, "DELETE", f"/v2/images/{image}")
    results.equal("delete_delay keeps the entry", (entries.get(image)["image"], entries.delete(image)), ("kept", 409))
    cloud.ok(cloud.owner, "DELETE", f"/v1/deleted-images/{image}")
    results.equal("it outlives the image", (entries.get(image)["image"], entries.delete(image, 7), entries.delete(image)), ("deleted", 409, 204))


def through_a_cache(cloud, results, image):
    with caches.Cache(cloud.cluster, "hv1", cache_wait_ms="300ms") as cache, cache.client("demo") as client:
        def location(headers):
            reply = client.call("GET", f"/v2/images/{image}", headers=headers)
            return reply.status, reply.json().get("direct_url")

        client.download(image)
        results.equal("a cache passes the service's token on", [location({}), location(cloud.nova)], [(200, None), (200, url(image))])
        cloud.cluster.kill("host1")
        results.equal("and keeps the location from others while it answers alone", [location({}), location(cloud.nova)], [(200, None), (200, url(image))])


def clients(cluster, results):
    cloud = Cloud(cluster, results)
    run = {"kind": "ceph", "subject": POOL, "outcome": "good", "every_ms": 120000}
    blame.only(cluster, results, "nothing fills the pool", ["host1"], "CEPH_NOT_SYNCED", besides=ALONE)
    cloud.ok(cloud.admin, "POST", "/v1/runs", {**run, "facts": {"strays": 2}})
    blame.only(cluster, results, "names without an entry", ["host1"], "CEPH_STRAYS", besides=ALONE)
    results.equal("the status has what the command has seen", cluster.status("host1")["ceph"], {"pool": POOL, "strays": 2})
    cloud.ok(cloud.admin, "POST", "/v1/runs", run)
    image = clones(cloud, results)
    snapshots(cloud, results, image, cloud.patch, 200)
    snapshots(cloud, results, image, cloud.post, 202)
    chosen_ids(cloud, results)
    forgotten_tokens(cloud, results, image)
    changes(cloud, results)
    licensed(cloud, results, image)
    through_a_cache(cloud, results, image)


def settings(site, results):
    def says(*lines):
        with open(f"{site.dir}/wrong.conf", "w", encoding="utf-8") as f:
            f.write("\n".join([f"data_dir = {site.dir}/none", *lines, ""]))
        done = subprocess.run([f"{lib.BIN}/tesserad", "--check-config", f.name], capture_output=True, text=True, timeout=30, check=False)
        return done.returncode != 0 and "ceph_pool" in done.stdout + done.stderr

    wrong = ["images", POOL[:37], POOL + "/x", POOL[1:], "A" + POOL[1:], POOL + " x", "rbd://" + POOL, POOL[:37] + "-p"]
    results.equal("a pool that Nova would not find is refused", [pool for pool in [POOL, *wrong] if not says(f"ceph_pool = {pool}")], [POOL])
    results.check("and so is a second store of the same name", says(f"ceph_pool = {POOL}", "store_id = ceph"))


def restores(site, results):
    one, two = site.cluster(2, ceph_pool=POOL)
    hosts = [Entries(machine.socket) for machine in (one, two)]
    holder = lib.wait_until(lambda: next((host for host in hosts if host.holds()), None), 30)
    kept, gone = one.upload(1)[0], one.upload(1)[0]
    results.equal("only the holder of the admin endpoint changes entries", [host.put(kept, "writing") for host in hosts if host is not holder], [409])
    assert holder.put(kept, "writing") == holder.put(gone, "writing") == 200
    one.must("image", "delete", gone)
    prefix, backup = holder.call("GET", "/v1/ceph").json()["temp_prefix"], one.backup("with-entries")
    for flags, answer in ((["--drill"], 409), ([], 200)):
        machine = site.machine(ceph_pool=POOL).start()
        machine.must("restore", backup, *flags)
        entries = Entries(machine.socket)
        lib.wait_for(entries.holds, 30)
        about = entries.call("GET", "/v1/ceph").json()
        results.equal(f"after a restore {flags}, no entry is a reason to remove anything",
                      ([entries.get(image)["inherited"] for image in (kept, gone)], about["temp_prefix"] != prefix), ([True, True], True))
        results.equal("until it is written again, which a drill cannot", (entries.put(kept, "writing"), entries.get(kept)["inherited"]), (answer, answer != 200))
        machine.kill()


if __name__ == "__main__":
    raise SystemExit(lib.run_test("ceph api", clients, hosts=1, settings={"ceph_pool": POOL}) | machines.run("ceph entries", settings, restores))
