"""Versions of an image beside a host of the previous release, which keeps no history and refuses its properties."""
import os
import pathlib

import lib
from lib import machines, releases, remedy
from lib.mirrors import Mirror, Site, upload

STATE = "os_glance_version_state"


def mixed_cluster(site):
    """The old host leads."""
    old = site.cluster(1, releases.release())[0]
    new = site.machine().start()
    new.join(old)
    machines.await_voters(old, new)
    return old, new


def build(host):
    path = pathlib.Path(host.dir, "build.raw")
    path.write_bytes(os.urandom(8192))
    return path


def publish(host):
    return host.must("image", "upload", build(host), "--name", "app", "--replace").split()[-1]


def listed(host):
    return [image["id"] for image in host.call("GET", "/v2/images?visibility=all&name=app").json()["images"]]


def state(host, image):
    members = host.call("GET", f"/v2/images/{image}/members").json()["members"]
    return host.call("GET", f"/v2/images/{image}").json().get(STATE), [member["member_id"] for member in members]


def switches(site, results):
    old, new = mixed_cluster(site)
    new.must("config", "set", "delete_delay", "1d")
    good = publish(new)
    for project in ("stays", "goes"):
        new.call("POST", f"/v2/images/{good}/members", {"member": project})
    bad = publish(new)
    old.call("DELETE", f"/v2/images/{bad}/members/goes")
    results.equal("the old host is refused for a rollback", (old.command("image", "rollback", "app")[0], listed(old)),
                  (3, [bad]))
    new.must("image", "rollback", "app")
    results.equal("it applies that of the new host", (listed(old), state(old, good), state(old, bad)),
                  ([good], ("restored", ["stays"]), ("withdrawn", ["stays"])))
    results.equal("it changes a version that has a history", old.command("image", "set", "app", "--tag", "x")[0], 0)

    old.must("image", "delete", bad)
    old.call("DELETE", f"/v2/images/{good}/members/stays")
    new.must("image", "undelete", bad)
    results.equal("it applies an undeletion that removes a member", state(old, bad), ("withdrawn", []))

    unmarked, latest = publish(old), publish(new)
    new.must("image", "rollback", latest)
    results.equal("a version that it has published joins the history at the next switch", listed(old), [unmarked])

    wider = old.upload(seed=1)[0]
    old.must("image", "set", wider, "--public")
    done = remedy.run(os.path.join(releases.release(), "tessera"), "--socket", new.socket, "image", "set", wider,
                      "--name", "app", "--replace")
    results.equal("the old command cannot open the name at the new host", (done.returncode, listed(new)),
                  (3, [unmarked]))


def warming(site, results):
    old, new = mixed_cluster(site)
    image = publish(new)
    code, said = old.command("cache", "warm", "app", "--all")
    results.check("the old host takes an order by id, and the command says so", code == 0 and "too old" in said, said)
    new.must("cache", "warm", "app", "--all")
    orders = old.call("GET", "/v1/cache-orders").json()["orders"]
    results.equal("it reads an order by name as one for that version",
                  [[one["id"] for one in order["images"]] for order in orders], [[image], [image]])


def mirroring(site, results):
    old, new = mixed_cluster(site)
    with lib.Cluster(hosts=1) as source, Site(source) as east:
        mirror = Mirror(source, site, source.host("host1")["api_url"])

        def switch(image=None):
            image = image or upload(east, "app", os.urandom(100), os_hidden=True)
            east.must("POST", f"/v1/images/{image}/replace")
            return image

        def follows(host):
            code, result, _ = mirror.run(host=host.name)
            return code, result.get("problems"), listed(old)

        good, bad = switch(), switch()
        results.equal("a mirror goes without the history at the old host", (follows(old), state(old, good)),
                      ((0, [], [bad]), (None, [])))
        results.equal("and adds it at the new one", (follows(new), state(old, good)),
                      ((0, [], [bad]), ("earlier", [])))
        switch(good)
        results.equal("the old host follows a rollback of copies that have a history", follows(old), (0, [], [good]))


if __name__ == "__main__":
    raise SystemExit(machines.run("mixed_versions", switches, warming, mirroring))
