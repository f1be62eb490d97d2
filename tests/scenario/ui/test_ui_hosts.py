"""What the page says about hosts is true now: during a maintenance, after a drain, and when hosts come and go."""
import contextlib
import sys

import lib
from lib import browser, machines, ui_hosts
from lib.ui_tenants import Team

LONG_ONLY = True
PATIENCE = 90
MAY_STOP = "/(?<!whether )host2 may be stopped/.test(document.body.innerText)"


def begin_maintenance(me):
    me.click("Actions for host2")
    me.click("Maintenance…")
    me.answer("Begin maintenance")
    me.check("the page says that host2 may be stopped", me.page.wait(MAY_STOP, PATIENCE))


def permission_ends_with_its_reason(me, cluster):
    begin_maintenance(me)
    me.picture("may-be-stopped")
    me.team.as_admin("PATCH", "/v1/hosts/host2", {"maintenance": False})
    me.check("no longer when somebody ends the maintenance", me.page.wait(f"!{MAY_STOP}", PATIENCE))
    begin_maintenance(me)
    cluster.kill("host3")
    me.sees("host2 must not be stopped", PATIENCE)
    me.check("and no longer when another host has crashed", not me.page.js(MAY_STOP))
    cluster.start("host3")
    cluster.await_ready()
    me.team.as_admin("PATCH", "/v1/hosts/host2", {"maintenance": False})


def drain_ends(me):
    me.team.as_admin("PATCH", "/v1/hosts/host3", {"drain": True})
    me.sees("Drained", PATIENCE)
    me.check("a finished drain is not called running", "Draining" not in me.page.text())
    me.team.as_admin("PATCH", "/v1/hosts/host3", {"drain": False})


def removal_would_lose_an_image(me, cluster, guest):
    for setting in ("write_replicas", "replicas"):
        cluster.run_tessera("host1", "config", "set", setting, "1").check_returncode()
    alone = lambda: any([r["host"] for r in image["replicas"]] == ["guest"]
                        for image in me.team.as_admin("GET", "/v1/replicas")["images"])
    seeds = iter(range(1000))
    lib.wait_for(lambda: guest.upload(next(seeds)) and alone(), PATIENCE, 0.5)
    guest.kill()
    me.sees("Remove guest…", PATIENCE)
    me.click("Remove guest…")
    me.click("Remove guest", "dialog footer")
    me.sees("use the command “tessera host remove” with --lose-images", PATIENCE)
    me.picture("removal-refused")
    me.page.key("Escape")
    guest.start()


def own_host_dies_and_is_removed(b, cluster, team, results):
    other = cluster.host("host1")["api_url"]
    me = ui_hosts.at_health(b, team, results, cluster.host("host3")["api_url"])
    ui_hosts.knows_host(me, other)
    me.has_all_scripts()
    cluster.kill("host3")
    me.sees("Remove host3…", PATIENCE)
    me.click("Remove host3…")
    me.sees("This page is open at the address of that host.")
    me.answer("Remove host3")
    ui_hosts.notices_own_removal(me, other)
    with lib.Client(cluster, "host1") as client:
        origin = {"Origin": cluster.host("host3")["api_url"]}
        allowed = [(method, path) for method in ("GET", "POST")
                   for path in ("/v2/images", "/v1/status", "/identity/v3/auth/tokens")
                   if client.call(method, path, headers=origin).headers.get("Access-Control-Allow-Origin")]
    results.equal("a page at that address can neither log in nor read", allowed, [])


def run(cluster, results):
    team = Team(cluster, "ops", "admin")
    with browser.Browser() as b, contextlib.closing(machines.Site()) as site:
        me = ui_hosts.at_health(b, team, results)
        permission_ends_with_its_reason(me, cluster)
        drain_ends(me)
        guest = ui_hosts.add_host(cluster, site, "guest")
        ui_hosts.notices_added_host(me, guest)
        me.page.close()
        own_host_dies_and_is_removed(b, cluster, team, results)
        removal_would_lose_an_image(ui_hosts.at_health(b, team, results), cluster, guest)


if __name__ == "__main__":
    if not browser.PROGRAM:
        sys.exit(lib.skip_all("test_ui_hosts", "Chromium is not installed"))
    sys.exit(lib.run_test("test_ui_hosts", run, hosts=3))
