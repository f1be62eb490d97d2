"""The pairs of projects, conflicts of owners, the dry run, and what the status says of images without a current copy."""
import hashlib
import json
import os

import lib
from lib import blame, lost_chunks, remedy
from lib.migration import clouds, migrate
from lib.mirrors import Mirror, Site, codes, restore, upload


def tessera(site, *words):
    return remedy.on(site.cluster, "host1", *words)


def warned(site):
    run = next(run for run in site.cluster.status("host1")["runs"] if run["kind"] == "mirror")
    return {count["reason"]: count["images"] for count in run["unprotected"] if not count["expected"]}


def owners(a, b, _mirror, results):
    config, late = clouds(b.cluster.dir, old=a.cluster.rc("admin")), a.project("late")
    image, secret = upload(a, "migrated", b"m", owner=late), upload(a, "secret", b"s", visibility="private")
    squatter = b.project("squatter")
    upload(b, "its id is taken", None, secret, owner=squatter)
    code, out, _ = migrate(b.cluster, config)
    results.check("another owner's image with the same id is named", code == 1 and f"{secret} (secret): the two sides have different owners" in out)
    results.equal("it gets no data", b.image(secret)["status"], "queued")
    a.delete(secret)
    partner = b.project("late")
    b.set(image, name="touched")
    migrate(b.cluster, config)
    results.equal("a project that is created later gets its images", b.image(image)["owner"], partner)
    a.set(image, owner=a.project("heir"), visibility="private")
    b.set(image, owner=squatter)
    results.equal("a conflict of owners fails each run", [migrate(b.cluster, config)[0] for _ in range(2)], [1, 1])
    results.equal("the owner stays", b.image(image)["owner"], squatter)
    results.equal("access still ends", b.image(image)["visibility"], "private")
    a.delete(image)


def wrong_partner(a, b, _mirror, results):
    config, theirs, wrong = clouds(b.cluster.dir, old=a.cluster.rc("admin")), a.project("namesake"), b.project("namesake")
    deleted, hidden = upload(a, "deleted", b"d", owner=theirs), upload(a, "hidden", b"h")
    shared = upload(a, "shared", b"s")
    a.share(hidden, theirs)
    a.share(shared, theirs)
    migrate(b.cluster, config)
    lib.wait_for(lambda: tessera(b, "config", "set", "delete_delay", "1h").returncode == 0, 30)
    b.delete(deleted)
    b.delete(shared)
    b.set(hidden, visibility="private")
    done = tessera(b, "project", "unpair", "namesake")
    results.check("the end of a pair names a deleted image that the partner owns", f"the owner of the deleted image {deleted}" in done.stderr, done.stderr)
    results.check("and one that it may read after an undelete", f"a member of the deleted image {shared}" in done.stderr, done.stderr)
    results.equal("and reports no success", done.returncode, 1)
    b.set(hidden, visibility="shared")
    results.check("the former partner does not return as a member", wrong not in b.image(hidden)["members"])
    tessera(b, "config", "set", "delete_delay", "0s")
    a.delete(shared)
    b.project("gone")
    kept = upload(a, "kept", b"k", owner=a.project("gone"))
    migrate(b.cluster, config)
    tessera(b, "project", "delete", "gone", "--keep-images", "--yes")
    results.check("a deleted partner is a warning without another run", "such as gone" in json.dumps(b.cluster.status("host1")["warnings"]))
    tessera(b, "project", "unpair", "gone")
    a.delete(kept)
    a.delete(deleted)
    a.delete(hidden)


def dry_run(a, b, mirror, results):
    def plan(*words):
        return {step["id"]: step["action"] for step in mirror.run("--dry-run", *words)[1]["plan"]}

    gone, off, shared, _ = images = [upload(a, "dry", b"dry") for _ in range(4)]
    pairs = b.must("GET", "/v1/project-pairs")
    results.check("a tag that selects nothing is a warning", "no image of the source has" in mirror.run("--dry-run", "--tag", "mistyped")[2])
    results.equal("a dry run names new images", plan(), dict.fromkeys(images, "copy"))
    results.check("it stores no pairs", b.must("GET", "/v1/project-pairs") == pairs)
    results.equal("it is no run for the status", b.cluster.status("host1")["runs"], [])
    mirror.run()
    before = [b.image(image) for image in images]
    a.delete(gone)
    a.must("POST", f"/v2/images/{off}/actions/deactivate")
    a.share(shared, "guest")
    results.equal("it names changes", plan(), {gone: "deactivate", off: "update", shared: "update"})
    results.equal("it foresees a deletion", plan("--delete-after", "0s")[gone], "delete")
    results.check("it changes no image", [b.image(image) for image in images] == before)
    mirror.run()
    results.equal("one deletion is no warning", warned(b), {})
    for image in images[1:]:
        a.delete(image)
    mirror.run()
    results.equal("the deletion of everything is", warned(b), {"deleted_at_source": 4})
    mirror.run("--delete-after", "0s")


def lost_data(a, b, mirror, results):
    data = bytes(lib.Body(1, 9999))
    image, digest = upload(a, "lost", data), hashlib.sha256(data).hexdigest()
    mirror.run()
    b.cluster.settle()
    lost_chunks.remove([host["data_dir"] for host in b.cluster.hosts()], digest)
    tessera(b, "image", "verify", image)
    remedy.of(b.cluster, "host1", "DATA_LOST")
    results.equal("a copy that has lost its data is named", codes(mirror.run()[1], "notes"), {image: "fetched_again"})
    results.equal("it is served again", b.download(image)[1], digest)


def quota(a, b, mirror, results):
    theirs, ours = a.project("small"), b.project("small")
    tessera(b, "quota", "set", "small", "image_count_total=1")
    old = upload(a, "old", b"old", owner=theirs)
    mirror.run()
    a.delete(old)
    new = upload(a, "new", b"new", owner=theirs)
    mirror.run()
    results.equal("a deleted image leaves its quota to its successor", b.image(new)["status"], "active")
    tessera(b, "quota", "set", "small", "image_count_total=")
    tessera(b, "mirror", "promote", old, new)
    results.equal("its promotion restores its owner", b.image(old)["owner"], ours)
    mirror.run()
    results.equal("a promoted image of the source is a warning", warned(b), {"promoted": 1})
    a.set(new, visibility="public")
    results.check("even a quiet run names an image that gains readers", new in Mirror.finish(mirror.start("--adopt", "--dry-run", "--quiet"))[2])
    results.equal("an adoption that opens an image names it", codes(mirror.run("--adopt", "--yes")[1], "notes")[new], "widened")


def pairs(a, b, mirror, results):
    theirs, stranger, ours = a.project("newcomer"), b.project("test"), b.project("partner")
    owned, shared = upload(a, "owned", b"o", owner=theirs, visibility="private"), upload(a, "shared", b"s")
    a.share(shared, theirs)
    a.share(shared, stranger)
    mirror.run()
    a.rename(theirs, "test")
    listed = remedy.follow(b.cluster, results, "has no partner here, so", Mirror.finish(mirror.start())[2], "host1").stdout
    results.check("the list says why a project has no partner", "renamed before it was paired" in listed)
    results.equal("a rename chooses no partner", b.image(owned)["owner"], theirs)
    results.check("an id of this site gets no rights from the source", stranger not in b.image(shared)["members"])
    blame.only(b.cluster, results, "an owner without a partner", ["host1"], "OWNERS_UNPAIRED",
               besides=dict.fromkeys(("EVEN_VOTERS", "FEW_IMAGE_HOSTS"), "it has two hosts"))
    a.cluster.kill(*a.cluster.names())
    results.check("a promotion names the project", "test" in tessera(b, "mirror", "promote", owned).stderr)
    remedy.follow(b.cluster, results, "no run has seen a project", tessera(b, "project", "unpair", "nobody").stderr, "host1")
    remedy.follow(b.cluster, results, "To end that pair", tessera(b, "project", "pair", "test", "demo").stderr, "host1")
    taken = next(pair for pair in b.must("GET", "/v1/project-pairs")["pairs"] if "project" in pair)
    results.equal("the cluster allows a project one partner", b.call("POST", "/v1/project-pairs", {"pairs": [{**taken, "source_project": "x", "version": 0}]}).status, 409)
    advice = remedy.of(b.cluster, "host1", "OWNERS_UNPAIRED")
    remedy.mend(b.cluster, results, "OWNERS_UNPAIRED", "host1", only=("tessera project pair",), THEIRS="test", OURS="partner")
    results.equal("the partner owns the promoted image", b.image(owned)["owner"], ours)
    results.check("it is a member of the copy", ours in b.image(shared)["members"])
    remedy.follow(b.cluster, results, "If it needs none", advice, "host1", only=("tessera project unpair",), THEIRS="test")
    results.equal("the end of the pair takes the image away", b.image(owned)["owner"], theirs)
    results.check("it ends the share", ours not in b.image(shared)["members"])

    paths, backup = ["/v1/project-pairs", f"/v1/merge-bases/{owned}"], os.path.join(b.cluster.dir, "backup")
    before = [b.must("GET", path) for path in paths]
    tessera(b, "backup", "create", backup)
    restore(b.cluster, backup)
    local = lib.LocalConnection(b.cluster.host("host1")["admin_socket"], 30)
    for path, record in zip(paths, before):
        local.request("GET", path)
        results.check(f"a backup without secrets has {path}", json.load(local.getresponse()) == record)
    local.close()


def body(first, results):
    with lib.Cluster(hosts=2) as second, Site(first) as a, Site(second) as b:
        mirror = Mirror(first, second, first.host("host1")["api_url"])
        for part in (owners, wrong_partner, dry_run, lost_data, quota, pairs):
            results.note(part.__name__)
            part(a, b, mirror, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("mirror_pairs", body, hosts=2))
