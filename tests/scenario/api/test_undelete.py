"""docs/undelete.md: with delete_delay, a deleted image is gone for every client, and yet its data is kept like any other until the
delay ends."""
import contextlib
import json
import os
import pathlib
import time

import lib
from lib import browser, caches, machines, manual, remedy
from lib.bent import preloaded
from lib.link_calls import DATA, V3, Links, account
from lib.migration import clouds, migrate
from lib.tenant_shell import Shell
from lib.ui_person import Person

DELETED = "/v1/deleted-images"
TURN_ON, *BRING_BACK = (step.command for step in manual.section("undelete.md", "Undeleting images"))


def kept(api, token):
    return [entry["image"]["id"] for entry in api.ok(token, "GET", DELETED)["deleted_images"]]


def the_setting(results, api, owner, operator, ann):
    image = api.image(owner)
    api.ok(owner, "DELETE", f"/v2/images/{image}")
    results.equal("without the setting, nothing is kept", (kept(api, owner), api.call(owner, "POST", f"{DELETED}/{image}/undelete").status), ([], 404))
    results.check("and the command says why", "delete_delay is off" in ann.run("tessera image list --deleted").stderr)
    for wrong in ("soon", "400d", "1500ms"):
        operator.refused(f"tessera config set delete_delay {wrong}", 3, "such as 12h or 7d")
    operator(TURN_ON)
    results.equal("it counts in seconds", operator("tessera config get delete_delay").strip(), str(7 * 86400))


def gone_and_back(cluster, results, api, admin, owner, ann):
    guests = api.ok(admin, "POST", V3 + "/projects", {"project": {"name": "guests"}})["project"]["id"]
    guest, image = account(api, admin, "gus", guests, "member"), api.image(owner, "debian-12")
    path = f"/v2/images/{image}"
    reader = account(api, admin, "rita", api.ok(owner, "GET", path)["owner"], "reader")
    ann("tessera image set debian-12 --property os_distro=debian --tag stable")
    api.ok(owner, "POST", path + "/members", {"member": guests})
    api.ok(guest, "PUT", f"{path}/members/{guests}", {"status": "accepted"})
    link, before = api.make(owner, image), (api.ok(owner, "GET", path), api.ok(owner, "GET", path + "/members"))
    with caches.Cache(cluster, "hv1") as cache, cache.client("demo") as nova:
        results.equal("a cache has the image", nova.download(image)[0], 200)
        api.ok(owner, "DELETE", path)
        results.equal("and does not serve it after the deletion", nova.download(image)[0], 404)
        requests = [("GET", path), ("GET", path + "/file"), ("GET", path + "/members"), ("PUT", path + "/tags/t"), ("DELETE", path),
                    ("POST", path + "/actions/deactivate"), ("POST", f"/v1/images/{image}/links"), ("GET", f"/v1/images/{image}/about")]
        results.equal("every request gets 404", {api.call(who, *request).status for who in (owner, guest, admin) for request in requests}, {404})
        lists = ["", f"id={image}", "name=debian-12", "tag=stable", "status=active", "sort=size", "visibility=all&member_status=all", f"marker={image}"]
        results.equal("no list has it", [i for who in (owner, guest, admin) for query in lists for i in api.ok(who, "GET", f"/v2/images?{query}")["images"]], [])
        results.equal("its id stays taken", api.call(owner, "POST", "/v2/images", {"id": image}).status, 409)
        results.equal("its quota is free", api.ok(owner, "GET", "/v1/quota")["quota"]["usage"]["size_bytes"], 0)
        results.equal("the status counts it", cluster.status("host1")["deleted_images"], {"count": 1, "bytes": len(DATA), "delete_delay": 7 * 86400})
        results.check("and so do the metrics", f"tessera_deleted_images_bytes {len(DATA)}".encode() in api.call(admin, "GET", "/metrics").data)
        results.equal("its project and administrators see it", [kept(api, who) for who in (owner, reader, admin, guest)], [[image]] * 3 + [[]])
        results.equal("members and readers cannot change it", [api.call(who, *request).status for who in (guest, reader) for request in
                                                               (("POST", f"{DELETED}/{image}/undelete"), ("DELETE", f"{DELETED}/{image}"))], [404, 404, 403, 403])
        api.ok(admin, "PUT", "/v1/quotas/demo", {"limits": {"user_storage_quota": 10}})
        ann.refused("tessera image undelete debian-12", 3, "user_storage_quota")
        api.ok(admin, "DELETE", "/v1/quotas/demo")
        results.check("the page's commands bring it back", "was undeleted" in ann("\n".join(BRING_BACK)))
        results.equal("the cache serves it again", nova.download(image)[0], 200)
    after = api.ok(owner, "GET", path), api.ok(owner, "GET", path + "/members")
    results.equal("it is as it was", ({**after[0], "updated_at": 0}, after[1]), ({**before[0], "updated_at": 0}, before[1]))
    results.equal("its member has it", api.call(guest, "GET", path + "/file").data, DATA)
    api.dead("the image was deleted in between", link)
    api.works("that is made afterwards", api.make(owner, image))
    ann("tessera image delete debian-12")
    refusal = ann.refused("tessera image undelete debian-21", 3, "no deleted image")
    results.check("its advice finds the image", image in remedy.follow(cluster, results, "are still kept", refusal, "host1").stdout)
    ann.types("Purge", "undelete.md")
    cluster.settle()
    results.equal("a purge frees the space", cluster.chunk_bytes("host1"), 0)
    events = lib.wait_until(lambda: [e["kind"] for e in api.ok(owner, "GET", "/v1/events?about=images&limit=5")["events"]][:1] == ["image.purged"] and
                            api.ok(owner, "GET", "/v1/events?about=images&limit=5")["events"], 30)
    results.equal("the events tell it", [e["kind"] for e in events], ["image.purged", "image.deleted", "image.link_created", "image.undeleted", "image.deleted"])


def advice(cluster, results, api, admin):
    """A command that wants the id of a deleted image names the undeletion for as long as that works."""
    folder = os.path.join(cluster.dir, "export")
    with lib.Cluster(hosts=1) as old, lib.Client(old, "host1") as client:
        image, config = client.create("moved").json()["id"], clouds(old.dir, old=old.rc("admin"))
        client.upload(image, DATA)
        results.equal("an image is migrated", migrate(cluster, config)[0], 0)
        results.equal("and exported", remedy.on(cluster, "host1", "image", "export", image, folder).returncode, 0)

        def said():
            runs = [migrate(cluster, config, *words) for words in (["--plan"], ["--check"], [])]
            done = remedy.on(cluster, "host1", "image", "import", folder)
            results.equal("no command takes its id", [run[0] for run in runs] + [done.returncode], [0, 1, 1, 3])
            return [run[1] for run in runs] + [done.stderr]
        api.ok(admin, "DELETE", f"/v2/images/{image}")
        plan, check, run, imported = said()
        results.equal("each names the undeletion", [t for t in (plan, check, run, imported) if f"`tessera image undelete {image}`" not in t], [])
        results.check("the plan copies nothing", "image to copy" not in plan, plan)
        remedy.follow(cluster, results, "was deleted here, and is still kept", check, "host1")
        results.equal("then the migration succeeds", migrate(cluster, config)[0], 0)
        api.ok(admin, "DELETE", f"/v2/images/{image}")
        remedy.follow(cluster, results, "import a second one", imported, "host1")
        api.ok(admin, "DELETE", f"/v2/images/{image}")
        api.ok(admin, "DELETE", f"{DELETED}/{image}")
        results.equal("after a purge none does", [t for t in said() if "undelete" in t.replace(cluster.dir, "") or "was deleted" not in t], [])


def in_the_page(cluster, results, api, owner):
    first, second = api.image(owner, "first"), api.image(owner, "second")
    with browser.Browser() as b:
        me = Person(b, cluster, results)
        me.log_in_as("demo")
        me.sees("Deleted")
        for image in (first, second):
            api.ok(owner, "DELETE", f"/v2/images/{image}")
        me.page.press("Deleted images")
        me.sees("Kept until")
        me.picture("deleted-images", narrow=True)
        me.page.press("Actions for first")
        me.page.press("Undelete")
        me.sees("1 deleted image")
        me.page.press("Actions for second")
        me.page.press("Purge…")
        me.sees("can no longer be undeleted")
        me.page.press("Purge")
        me.sees("No deleted images")
        me.page.wait("!document.querySelector('dialog')")
        me.page.press("Main list", back=True)
        me.check("the image is in the list again", me.page.wait("[...document.querySelectorAll('.list tbody th a')].map((a) => a.innerText).join() === 'first'"))
        me.close()
    results.equal("the page has undeleted one and purged the other", [api.call(owner, "GET", f"/v2/images/{i}").status for i in (first, second)], [200, 404])


def clients(cluster, results):
    api, admin, owner = Links(cluster, results), cluster.token("host1"), cluster.token("host1", "demo")
    operator, ann = Shell(cluster, results, cluster.rc("admin")), Shell(cluster, results, cluster.rc("demo"))
    the_setting(results, api, owner, operator, ann)
    gone_and_back(cluster, results, api, admin, owner, ann)
    in_the_page(cluster, results, api, owner)
    advice(cluster, results, api, admin)


# ---- hosts -------------------------------------------------------------------------------------------

def deleted_on(host):
    return {entry["image"]["id"]: entry for entry in json.loads(host.must("image", "list", "--deleted", "--json"))}


def kept_like_others(site, results):
    one, two = site.cluster(2)
    one.must("config", "set", "delete_delay", "1d")
    image, files = one.upload(1), one.files()
    one.must("image", "delete", image[0], one.create("without data"))
    results.equal("only an image with data is kept", list(deleted_on(two)), [image[0]])
    three = site.machine().start()
    three.join(one)
    one.settle()
    results.equal("a new host gets a replica of it", three.files(), files)
    results.equal("it is no orphan", [row["count"] for row in json.loads(one.must("orphans", "--json"))], [0, 0, 0])
    one.must("config", "set", "delete_delay", "3s")
    brief = one.upload(2)
    one.must("image", "delete", brief[0])
    leader = site.named(one.status()["leader"]).kill()
    others = [host for host in (one, two, three) if host is not leader]
    results.check("the next leader purges an image after its delay", lib.wait_until(lambda: all(host.files() == files for host in others), 90))
    leader.start().settle()
    results.equal("and the host that was away frees its space", leader.files(), files)
    three.must("image", "undelete", image[0])
    results.check("the other one has kept its own delay", all(host.serves(image) for host in (one, two, three)))


def delaying_pair(site):
    hosts = site.cluster(2)
    lib.wait_for(lambda: hosts[0].command("config", "set", "delete_delay", "1h")[0] == 0, 60, 0.3)
    return hosts


def after_a_restore(site, results):
    one, two = delaying_pair(site)
    image = one.upload(1)
    one.must("image", "delete", image[0])
    before, backup = deleted_on(one)[image[0]], one.backup("with-deleted")
    lib.wait_for(lambda: time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()) > before["deleted_at"], 5)
    two.reset().start()
    one.reset().start().must("restore", backup)
    two.join(one)
    machines.await_voters(one, two)
    after = deleted_on(one)[image[0]]
    results.check("a restore starts the delay again", after["deleted_at"] == before["deleted_at"] and after["purge_at"] > before["purge_at"])
    one.must("image", "undelete", image[0])
    results.check("and the image comes back", one.serves(image))
    one.must("image", "delete", image[0])
    one.settle()
    for host in (one, two):
        min(host.data.glob("blobs/chunks/*/*")).write_bytes(b"rotten")
    code, said = one.command("image", "verify", "--all")
    results.check("a verification of all images finds damage in a deleted one", code == 1 and image[0] in said, said)


def after_the_loss_of_all_hosts(site, results):
    one, two = delaying_pair(site)
    image, folder = one.upload(1), os.path.join(site.dir, "backups")
    one.must("image", "delete", image[0])
    one.must("backup", "create", folder, "--data", "--init")
    one.kill()
    two.kill()
    empty = site.machine().start()
    empty.must("restore", folder)
    results.equal("a backup with data keeps a deleted image deleted", empty.call("GET", f"/v2/images/{image[0]}/file").status, 404)
    empty.must("image", "undelete", image[0])
    results.check("and has its data", empty.serves(image))


def clock_set_ahead(site, results):
    with contextlib.chdir(site.dir):
        one = site.machine().start(LD_PRELOAD=preloaded(site.dir))
    one.must("cluster", "init")
    one.must("config", "set", "delete_delay", "1d")
    image, brief = one.upload(1), one.upload(2)
    one.must("image", "delete", image[0])
    pathlib.Path(site.dir, "bent-clock").write_text(f"{2 * 86400}\n", encoding="utf-8")
    one.must("config", "set", "delete_delay", "1s")
    one.must("image", "delete", brief[0])
    lib.wait_for(lambda: brief[0] not in deleted_on(one), 60, 0.3)  # so the leader has looked at both since the jump
    results.equal("a clock that jumps ahead ends no delay at once", list(deleted_on(one)), [image[0]])


if __name__ == "__main__":
    stories = [kept_like_others, after_a_restore, after_the_loss_of_all_hosts, clock_set_ahead]
    raise SystemExit(lib.run_test("undelete", clients, hosts=2) | machines.run("undelete hosts", *stories))
