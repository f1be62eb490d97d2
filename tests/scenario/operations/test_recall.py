"""An operator follows both recipes of docs/recall.md as they are typed there.

The site has a cache that is off, a recent drain, a delete_delay, backups with data, and a mirror. The recalled image
has a random string, which must afterwards be only where the page says. The former tenant gets nothing at either site.
"""
import contextlib
import ctypes
import os
import pathlib
import re

import lib
from lib import caches, data_files, manual, remedy
from lib.mirrors import Mirror, Site, upload
from lib.tenants import token_in_new_project

PAGE = "recall.md"
SECRET = os.urandom(24).hex().encode()


def disk(seed, secret=b""):
    """Two chunks that compress well, so that a search finds the secret only in what it has unpacked."""
    text = b"a line of a configuration file, number %d\n" % seed
    return bytes(512) + text * 110_000 + secret + secret + text * 1000


def unpacked(data):
    """The plain bytes of a packed chunk, whether a host, a cache or a backup has written it."""
    out = ctypes.create_string_buffer(data_files.CHUNK)
    size = ctypes.CDLL("libzstd.so.1").ZSTD_decompress(out, ctypes.c_size_t(len(out)), data, ctypes.c_size_t(len(data)))
    if size < 0:
        raise lib.ClusterFailure("a chunk does not unpack, so the search would miss the secret in it")
    return out[:size]


def places(cluster):
    """The names of the cluster's directories (hosts, caches, backups) below which some file has the secret."""
    found = set()
    for folder, _, names in os.walk(cluster.dir):
        for path in (pathlib.Path(folder, name) for name in names):
            with contextlib.suppress(FileNotFoundError):  # a host has just replaced one of its small files
                data = path.read_bytes() if path.is_file() else b""
                if SECRET in (unpacked(data) if ".zst" in path.name else data):
                    found.add(path.relative_to(cluster.dir).parts[0])
    return found


class Operator:
    """Types the steps of one section at a terminal, in the order of the page, and answers each question with yes."""

    def __init__(self, heading, mirror):
        self.left, self.mirror = manual.section(PAGE, heading), mirror

    def take(self, *beginnings):
        steps, self.left = self.left[:len(beginnings)], self.left[len(beginnings):]
        if [step.command[:len(begins)] for step, begins in zip(steps, beginnings)] != list(beginnings):
            raise lib.ClusterFailure(f"the page has {steps}, and not {beginnings}")
        return steps

    def type(self, site, steps, **values):
        """Returns what each command has printed."""
        values |= {f"{key}={name}": f"{key}={values.get(name)}"
                   for key, name in (("checksum", "SUM"), ("base_image_ref", "BAD"))}
        values["/srv/backups"] = f"{site.cluster.dir}/backups"
        environment = {"PATH": os.environ["PATH"], "HOME": site.cluster.dir,
                       "OS_CLIENT_CONFIG_FILE": self.mirror.config}
        said = []
        for step in steps:
            words = step.words(values)[1:]
            done = remedy.on_terminal(site.cluster, "host1", *words, env=environment)
            if done.returncode != 0:
                raise lib.ClusterFailure(f"{' '.join(words)}: {done.stdout}{done.stderr}")
            said.append(done.stdout + done.stderr)
        return said


def must(site, *words):
    done = remedy.on(site.cluster, "host1", *words)
    if done.returncode != 0:
        raise lib.ClusterFailure(f"{' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


def ids_in(text):
    return set(re.findall(r"^[0-9a-f]{8}-[0-9a-f-]{27}", text, re.M))


def status_for(site, token, image):
    return site.call("GET", f"/v2/images/{image}/file", token=token).status


def project_id(site, name):
    return site.must("GET", f"/identity/v3/projects?name={name}")["projects"][0]["id"]


def publish(site, data):
    image = upload(site, "build", data, visibility="public")
    must(site, "image", "set", image, "--name", "base", "--replace")
    return image


def copy(site, image, owner):
    must(site, "image", "copy", image, "--name", "copied")
    made = site.must("GET", "/v2/images?name=copied")["images"][0]["id"]
    site.set(made, owner=owner, name="their copy")
    return made


def drain_a_holder(site, image):
    """Returns the host whose trash has the image now."""
    site.cluster.settle()
    drained = next(name for name in sorted(data_files.holders(site.cluster, "host1", image)) if name != "host1")
    must(site, "drain", drained, "--yes")
    site.cluster.settle()
    return drained


def prepare(east, west, mirror, cache):
    """Returns the good build, the bad one, and the other images with its bytes at each site."""
    good, bad = publish(east, disk(1)), publish(east, disk(2, SECRET))
    tenant = project_id(east, "leaver")
    at_east = {copy(east, bad, tenant), upload(east, "again", disk(2, SECRET), os_hidden=True, protected=True),
               upload(east, "snapshot", disk(3, SECRET), base_image_ref=bad, owner=tenant)}
    must(east, "cache", "warm", bad, "--all", "--wait")
    lib.wait_for(lambda: cache.name in must(east, "cache", "list", "--image", bad), 60, 0.5)
    cache.kill()
    must(east, "backup", "create", f"{east.cluster.dir}/backups", "--data", "--init")
    if mirror.run()[0] != 0:
        raise lib.ClusterFailure("the first run of the mirror fails")
    deleted = {upload(east, "deleted copy", disk(2, SECRET)),
               upload(east, "deleted snapshot", disk(7, SECRET), base_image_ref=bad)}
    for image in deleted | {upload(east, "deleted, but harmless", disk(8))}:
        east.delete(image)
    return good, bad, at_east, deleted, {copy(west, bad, project_id(west, "leaver"))}


def close_and_find(operator, site, steps, image, closed):
    """Steps 1 and 2 for @image, and then for each image that they find. Adds all of them to @closed."""
    deactivate, show, *lists = steps
    closed.add(image)
    if site.call("GET", f"/v2/images/{image}").status == 404:
        return closed
    if site.image(image)["status"] == "active":
        operator.type(site, [deactivate], BAD=image)
    checksum = re.search(r"^MD5 +(\w+)", operator.type(site, [show], BAD=image)[0], re.M)[1]
    for found in ids_in("".join(operator.type(site, lists, BAD=image, SUM=checksum))):
        if found not in closed:
            close_and_find(operator, site, steps, found, closed)
    return closed


def recall(east, west, mirror, cache, tokens, results):
    good, bad, others, deleted, only_west = prepare(east, west, mirror, cache)
    drained = drain_a_holder(east, bad)
    results.check("the drained host has the secret in its trash", drained in places(east.cluster))
    operator = Operator("Recall an image", mirror)
    deactivate, rollback = operator.take("tessera image deactivate", "tessera image rollback")
    operator.type(east, [deactivate, rollback], BAD=bad)
    results.equal("step 1 stops the downloads", status_for(east, tokens[east], bad), 403)
    results.equal("and moves the name", [i["id"] for i in east.must("GET", "/v2/images?name=base")["images"]], [good])

    search = [deactivate, *operator.take("tessera image show", *["tessera image list"] * 4)]
    at_east = close_and_find(operator, east, search, bad, set())
    results.equal("step 2 finds copies, uploads and snapshots, also deleted ones", at_east, {bad} | others | deleted)
    operator.take("tessera image servers")  # it needs a Nova (test_in_use.py), and an image that is not erased yet

    operator.type(west, operator.take("tessera mirror --from"))
    at_west = close_and_find(operator, west, search, bad, set())
    results.equal("step 3 also finds the second site's copy", at_west, at_east - deleted | only_west)
    results.equal("and closes all there", {status_for(west, tokens[west], image) for image in at_west} - {404}, {403})

    erase = operator.take("tessera image set", "tessera image delete", "tessera image purge", "tessera status --wait")
    for image in at_east:
        operator.type(east, erase[2:] if image in deleted else erase, ID=image)
    results.equal("after step 4, only the cache and the backups have the secret at the first site",
                  places(east.cluster), {cache.name, "backups"})
    results.equal("and the mirror still has it", places(west.cluster), {"host1"})

    promote = operator.take("tessera mirror promote")
    for image in at_west:
        operator.type(west, ([] if image in only_west else promote) + erase, ID=image)
    results.equal("after step 5, the second site has it nowhere", places(west.cluster), set())
    results.equal("the mirror goes on", mirror.run()[0], 0)
    results.equal("all steps were typed", operator.left, [])
    results.equal("the good build is served at both sites",
                  [site.call("GET", f"/v2/images/{good}/file", token=tokens[site]).data == disk(1)
                   for site in (east, west)], [True, True])
    the_table(east, west, mirror, cache, bad, results)


def the_table(east, west, mirror, cache, bad, results):
    operator = Operator("Where the bytes can remain", mirror)
    _, held = operator.type(east, operator.take("tessera status", "tessera cache list"), ID=bad)
    results.check("the list of caches names the one that is off", cache.name in held, held)
    listed = operator.type(west, operator.take("tessera mirror list"))[0]
    results.check("the mirror's list lacks the image", bad not in listed, listed)

    show, prune = operator.take("tessera backup show", "tessera backup prune")
    backups = pathlib.Path(east.cluster.dir, "backups")
    older = {path.name for path in backups.glob("*.backup")}
    must(east, "backup", "create", str(backups), "--data")
    named = set(re.findall(r"\S+\.backup", operator.type(east, [show], ID=bad)[0]))
    results.equal("the older backup is named, and the new one is not", named, older)
    for name in named:
        (backups / name).unlink()
    operator.type(east, [prune])
    results.equal("then only the cache has the secret", places(east.cluster), {cache.name})
    cache.start()
    results.check("which drops it when it runs again", lib.wait_until(lambda: not places(east.cluster), 60, 1))
    results.check("and says so", lib.wait_until(
        lambda: cache.name not in must(east, "cache", "list", "--image", bad), 60, 0.5))


def tenant_leaves(east, west, mirror, tokens, results):
    tenant = project_id(east, "leaver")
    own = upload(east, "the tenant's", disk(4), owner=tenant, visibility="private")
    shared, public = upload(east, "the company's", disk(5)), upload(east, "everybody's", disk(6), visibility="public")
    east.share(shared, tenant)
    mirror.run()
    links = {site: site.call("POST", f"/v1/images/{public}/links", {}, token=tokens[site]).json()["path"]
             for site in (east, west)}

    def gets(site):
        return {status_for(site, tokens[site], image) for image in (own, shared, public)} | {
            site.call("GET", links[site]).status}

    results.equal("the tenant reads at both sites", [gets(east), gets(west)], [{200}, {200}])
    operator, names = Operator("A tenant leaves", mirror), {"PROJECT": "leaver", "USER": "leaver"}
    operator.type(east, operator.take("tessera project show", "tessera image delete", "tessera image purge"), **names)
    said = operator.type(east, operator.take("tessera project delete", "tessera user delete"), **names)[0]
    results.check("the deletion names the share", shared in said, said)
    results.equal("the tenant gets nothing at the first site", gets(east), {401, 404})

    run, *deletions, pairs = operator.take("tessera mirror --from", "tessera project delete", "tessera user delete",
                                           "tessera project pairs")
    for said in operator.type(west, [run, pairs]):
        results.check("the second site tells of the deleted project", "deleted at the source, but" in said, said)
    results.equal("its share has ended there", status_for(west, tokens[west], shared), 404)
    operator.type(west, deletions, **names)
    results.equal("the tenant gets nothing at the second site", gets(west), {401, 404})
    for said in operator.type(west, [run, pairs]):
        results.check("which has nothing more to tell", "deleted at the source, but" not in said, said)
    results.equal("all steps were typed", operator.left, [])
    results.equal("no site has a member left", [site.image(shared)["members"] for site in (east, west)], [set(), set()])


def body(first, results):
    with lib.Cluster(hosts=1) as second, Site(first) as east, Site(second) as west:
        lib.wait_for(lambda: remedy.on(first, "host1", "config", "set", "replicas", "2", "--yes").returncode == 0, 30)
        for site in east, west:
            must(site, "config", "set", "delete_delay", "7d")
        tokens = {site: token_in_new_project(site.call, "leaver") for site in (east, west)}
        mirror = Mirror(first, second, first.host("host1")["api_url"])
        with caches.Cache(first, "cache1") as cache:
            recall(east, west, mirror, cache, tokens, results)
        tenant_leaves(east, west, mirror, tokens, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("recall", body, hosts=3))
