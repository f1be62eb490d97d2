"""`tessera migrate glance` between two small clusters: the one it comes from is asked as any Glance is. test_migrate_glance.py does the
same with a real one."""
import json
import os
import ssl
import subprocess
import sys

import lib
from lib import pki
from lib.migration import clouds, migrate
from lib.recorder import serve
from lib.relay import Relay
from lib.small_disks import SmallDisks

LONG_ONLY = True
FIELDS = ("name", "status", "visibility", "protected", "os_hidden", "min_disk", "min_ram", "tags", "disk_format", "container_format",
          "size", "checksum", "os_hash_value", "created_at", "updated_at", "os_distro", "a/b~c")


def make_images(client, demo):
    """One of each kind, by what it is."""
    made = {}

    def make(what, data=b"some data" * 100, owner=client, **fields):
        reply = owner.create(what, **fields)
        if reply.status != 201:
            raise lib.ClusterFailure(f"{what}: {reply!r}")
        made[what] = reply.json()["id"]
        if data is not None and owner.upload(made[what], data).status != 204:
            raise lib.ClusterFailure(f"{what}: no upload")

    make("public", lib.Noise(1, 5 * lib.MIB), visibility="public", tags=["b", "a"], os_distro="debian", min_disk=3, **{"a/b~c": "d"})
    make("protected", protected=True, visibility="community")
    make("hidden", os_hidden=True)
    make("shared", visibility="shared")
    make("private of demo", owner=demo, visibility="private")
    make("off", visibility="public")
    make("empty", b"")
    make("no data yet", None)
    make("ж" * 255, visibility="private", **{"ключ": "ü" * 255})
    client.call("POST", f"/v2/images/{made['off']}/actions/deactivate")
    assert client.patch(made["hidden"], [{"op": "add", "path": "/", "value": "a property without a name"}]).status == 200
    return made


def compare(results, what, before, after):
    differ = [f"{f}: {before.get(f)!r} became {after.get(f)!r}" for f in FIELDS if before.get(f) != after.get(f)]
    results.check(f"{what}: all is carried over", not differ, "; ".join(differ))


def refusals(old, new, config, results):
    """One line each with its exit code, and nothing is made."""
    for what, wanted, cloud, line in (
            ("a cloud that is not in clouds.yaml", 1, "other", "has no cloud named other"),
            ("a user who is no administrator", 3, "demo", "does not have the role admin"),
            ("a Keystone that does not answer", 4, "nobody", "does not answer"),
            ("a wrong password", 3, "wrong", "HTTP 401"),
            ("the RC file that was not read", 1, "envvars", "OS_AUTH_URL is not set")):
        code, out, err = migrate(new, config, cloud=cloud)
        results.check(f"{what}: one line", code == wanted and line in err and err.count("\n") == 1 and not out, f"{code} {out} {err}")
    with lib.Client(new, new.names()[0]) as client:
        results.equal("nothing was made", client.list("visibility=all"), [])
    wrong_endpoints(old, new, results)


def wrong_endpoints(old, new, results):
    folder = os.path.join(new.dir, "strange")
    certificate = pki.Certificate(folder, "glance", names=["IP:127.0.0.1"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.file, certificate.key)
    strange, api = serve(context).url, old.host(old.names()[0])["api_url"]
    for variable, url, line in (("IMAGES", strange, f"Glance: the certificate of {strange} is not trusted"),
                                ("IMAGES", f"{api}/v2/astray", f"(HTTP 404) at {api}/v2/astray/v2/"),
                                ("OS_AUTH_URL", f"{api}/astray", f"at {api}/astray/v3/auth/tokens")):
        code, _, err = migrate(new, clouds(folder, old={**old.rc("admin"), variable: url}))
        results.check("a wrong endpoint is named with the cause", code != 0 and line in err, err)


def quotas(new, config, made, results):
    """What a project may not store is known before anything moves."""
    tessera = [os.path.join(lib.BIN, "tessera"), "--socket", new.host(new.names()[0])["admin_socket"]]
    for limit, why in (("image_count_total", "project demo may have no more images"), ("image_size_total", "project demo may store 0 B more")):
        subprocess.run([*tessera, "quota", "set", "demo", f"{limit}=0"], stdout=subprocess.DEVNULL, check=True)
        code, out, err = migrate(new, config, "--plan", "-o", "json")
        plan = {image["id"]: image for image in json.loads(out)["images"]}
        results.check(f"--plan knows the quota {limit}", code == 0 and {i for i, image in plan.items() if image["why"]} == {made["private of demo"]} and
                      why in plan[made["private of demo"]]["why"], f"{out}{err}")
        subprocess.run([*tessera, "quota", "set", "demo", f"{limit}="], stdout=subprocess.DEVNULL, check=True)
    results.equal("and has all names whole", {image["name"] for image in plan.values()}, set(made))


def source_in_trouble(old, new, results):
    """An image is deleted when its turn comes; Glance goes away in the middle of another one."""
    admin = old.rc("admin")
    with lib.Client(old, old.names()[0]) as there, lib.Client(new, new.names()[0]) as here:
        image = there.create("short life").json()["id"]
        there.upload(image, b"some data")
        with Relay(old) as relay:
            relay.before_data = there.delete
            config = clouds(new.dir, old={**admin, "IMAGES": relay.url})
            code, out, err = migrate(new, config)
            results.check("an image that is deleted meanwhile: one line", code == 1 and f"{image} (short life): it was deleted in Glance meanwhile" in out and
                          not err, f"{code} {out}{err}")
            results.equal("and nothing is left of it", here.show(image).status, 404)
        image, data = there.create("long").json()["id"], lib.Noise(2, 20 * lib.MIB)
        there.upload(image, data)
        with Relay(old) as relay:
            relay.cut_after = 5 * lib.MIB
            config = clouds(new.dir, old={**admin, "IMAGES": relay.url})
            code, out, err = migrate(new, config)
        results.check("a Glance that goes away in the middle: one line", code == 4 and err.startswith("tessera: Glance does not answer") and
                      err.count("\n") == 1 and "again" in err, f"{code} {out}{err}")
        results.equal("its image is not taken for whole", here.show(image).json()["status"], "queued")
        code, out, err = migrate(new, clouds(new.dir, old=admin))
        results.check("the next run goes on", code == 0 and "1 image copied" in out and here.download(image)[1] == data.sha256, f"{code} {out}{err}")


def disk_full(old, new, results):
    """Tessera has room for some of the images only, until somebody makes some."""
    config, name = clouds(new.dir, old=old.rc("admin")), new.names()[0]

    def room():
        return new.status(name)["hosts"][0]["available_bytes"]

    with SmallDisks(new) as disks, lib.Client(old, old.names()[0]) as there, lib.Client(new, name) as here:
        if not disks.move(name):
            results.skip("no loop mounts here")
            return
        new.await_ready(40)
        filler = os.path.join(disks.mounted[name], "filler")
        with open(filler, "wb") as f:
            os.posix_fallocate(f.fileno(), 0, max(1, room() - 150 * lib.MIB))
        lib.wait_at_most(lambda: room() < 160 * lib.MIB, 20, 0.2)
        images = [there.create(f"large {seed}").json()["id"] for seed in range(3)]
        for seed, image in enumerate(images):
            there.upload(image, lib.Noise(10 + seed, 40 * lib.MIB))
        code, out, err = migrate(new, config)
        results.check("too little room: it says so, and does not begin", code == 3 and "nothing was copied" in err and err.count("\n") == 1, f"{code} {out}{err}")
        code, out, err = migrate(new, config, "--force", "--jobs", "1")
        copied = sum(here.show(image).status == 200 and here.show(image).json()["status"] == "active" for image in images)
        results.check("begun all the same: what fits is copied, and the rest named", code == 1 and 0 < copied < 3 and f"Not copied: {3 - copied}\n" in out and
                      not err, f"{code} {out}{err}")
        lib.wait_at_most(lambda: room() < (160 - 40 * copied) * lib.MIB, 20, 0.2)  # the host knows what was copied
        before = room()
        os.unlink(filler)
        lib.wait_at_most(lambda: room() > before + 40 * lib.MIB, 20, 0.2)
        code, out, err = migrate(new, config)
        results.check("with more room, the next run goes on", code == 0 and f"{3 - copied} image" in out, f"{code} {out}{err}")
    new.expected_down.add(name)


def again(old, new, made, config, results):
    """Runs after the first one: what changed, and nothing else."""
    with lib.Client(old, old.names()[0]) as there, lib.Client(new, new.names()[0]) as here:
        code, out, err = migrate(new, config)
        results.check("a second run copies nothing", code == 0 and "0 images copied" in out and " 0 changed" in out, f"{code} {out} {err}")
        here.patch(made["off"], [{"op": "replace", "path": "/name", "value": "named here"}])
        there.patch(made["public"], [{"op": "replace", "path": "/name", "value": "new name"}, {"op": "remove", "path": "/os_distro"}])
        there.delete(made["empty"])
        there.upload(made["no data yet"], b"now there is")
        code, out, _ = migrate(new, config, "--check")
        results.check("--check tells what differs", code == 1 and "name, os_distro" in out.replace("os_distro, name", "name, os_distro") and
                      "does not have its data" in out and "deleted in Glance" in out, out)
        code, out, err = migrate(new, config)
        results.check("a third run takes what changed", code == 0 and "1 image copied" in out and "1 changed" in out and
                      "1 image was changed in Tessera" in out, f"{code} {out} {err}")
        compare(results, "a changed image", there.show(made["public"]).json(), here.show(made["public"]).json())
        compare(results, "data that came later", there.show(made["no data yet"]).json(), here.show(made["no data yet"]).json())
        results.equal("what was changed here stays", here.show(made["off"]).json()["name"], "named here")
        results.equal("what was deleted there stays", here.show(made["empty"]).status, 200)
        migrate(new, config, "--delete")
        results.equal("unless --delete is said", here.show(made["empty"]).status, 404)


def test(old, new, results):
    admin, demo = old.rc("admin"), old.rc("demo")
    nobody = {**admin, "OS_AUTH_URL": f"http://127.0.0.1:{lib.free_port_base(1)}/v3"}
    config = clouds(new.dir, old=admin, demo=demo, nobody=nobody, wrong={**admin, "OS_PASSWORD": "no"})
    refusals(old, new, config, results)
    with lib.Client(old, old.names()[0]) as there, lib.Client(old, old.names()[0], "demo") as user, \
            lib.Client(new, new.names()[0]) as here:
        made = make_images(there, user)
        project = there.show(made["private of demo"]).json()["owner"]
        there.call("POST", f"/v2/images/{made['shared']}/members", {"member": project})
        user.call("PUT", f"/v2/images/{made['shared']}/members/{project}", {"status": "accepted"})
        there.call("POST", "/v2/metadefs/namespaces", {"namespace": "Ours::Disks", "protected": True, "tags": [{"name": "fast"}], "properties": {
            "kind": {"title": "Kind", "type": "string", "enum": ["b", "a"]}}})
        code, out, err = migrate(new, config, "--plan")
        results.check("--plan counts, and copies nothing", code == 0 and "9 images to copy" in out and "at least" in out and
                      not here.list("visibility=all"), f"{out}{err}")
        code, out, _ = migrate(new, config, "--check")
        results.check("--check misses metadata definitions", code == 1 and "Ours::Disks: Tessera does not have them" in out, out)
        quotas(new, config, made, results)
        code, out, err = migrate(new, config)
        results.check("it copies all", code == 0 and "9 images copied" in out, f"{code} {out}{err}")
        for what, image in made.items():
            compare(results, what, there.show(image).json(), here.show(image).json())
        _, digest, size, _ = here.download(made["public"])
        results.equal("the data is the same", (digest, size), (lib.Noise(1, 5 * lib.MIB).sha256, 5 * lib.MIB))
        names = {p["id"]: p["name"] for p in here.call("GET", "/identity/v3/projects").json()["projects"]}
        results.equal("its owner is the project of the same name", names.get(here.show(made["private of demo"]).json()["owner"]), "demo")
        members = here.call("GET", f"/v2/images/{made['shared']}/members").json()["members"]
        results.equal("members answered the same", [(names.get(m["member_id"]), m["status"]) for m in members], [("demo", "accepted")])
        space = here.call("GET", "/v2/metadefs/namespaces/Ours::Disks").json()
        results.equal("metadata definitions are there", (space["protected"], space["properties"]["kind"]["enum"]), (True, ["b", "a"]))
    again(old, new, made, config, results)
    source_in_trouble(old, new, results)
    with lib.Cluster(hosts=1) as single:  # a second host would take what the full one refuses
        results.equal("a further site gets the images so far", migrate(single, clouds(single.dir, old=old.rc("admin")))[0], 0)
        disk_full(old, single, results)


def main():
    results = lib.Results("migrate")
    try:
        with lib.Cluster(hosts=2) as old, lib.Cluster(hosts=2) as new:
            test(old, new, results)
            if results.failed:
                new.keep_logs()
    except (lib.ClusterFailure, subprocess.SubprocessError, KeyError) as failure:
        results.check("no exception", False, repr(failure))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
