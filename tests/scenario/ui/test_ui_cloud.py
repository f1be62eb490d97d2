"""The web UI of two hosts in a cloud whose Keystone has two domains, and a certificate of the company's CA."""
import contextlib
import datetime
import functools
import json
import os
import pathlib
import re
import sqlite3
import subprocess
import sys
import tempfile
import time

import lib
from lib import browser, machines, pki
from lib.pairs import in_step
from lib.real_keystone import RealKeystone
from lib.ui_person import Person

LONG_ONLY = True
PATIENCE_S = 60
PASSWORD = "pw-for-a-test"
BLAMES_HOSTS = "(?i)no host (answers|has answered)|start the hosts|not connected|quorum"
DIALOG = "dialog[open]"


class Cloud:
    """Both domains have a project web. Olga administers, and Anna of Acme is a member of both."""

    def __init__(self, keystone, chromium):
        self.keystone, self.chromium = keystone, chromium
        keystone.service_user()
        acme = keystone.ensure("domains", "domain", "Acme")["id"]
        self.ops, self.web = keystone.project("ops"), keystone.project("web")
        self.acme_web = keystone.call("POST", "/v3/projects", {"project": {"name": "web", "domain_id": acme}})[2]["project"]["id"]
        anna = keystone.user("anna", PASSWORD, acme)
        keystone.grant(anna, self.web, "member")
        keystone.grant(anna, self.acme_web, "member")
        keystone.grant(keystone.user("olga", PASSWORD), self.ops, "Admin")

    def hosts(self, site, count=2, **settings):
        hosts = site.cluster(count, **self.keystone.settings(**settings))
        if count == 2:
            in_step(*hosts)
        hosts[0].must("keystone", "register")
        return hosts

    @contextlib.contextmanager
    def person(self, results, host, user, domain="Default"):
        """At the page of that host, with the login sent."""
        me = Person(self.chromium, None, results, url=f"https://127.0.0.1:{host.ports[0]}")
        try:
            me.page.wait("!!document.querySelector('input[name=domain]')", PATIENCE_S)
            me.page.js(f"document.querySelector('input[name=domain]').value = {json.dumps(domain)}")
            me.log_in(user, PASSWORD)
            yield me
        finally:
            me.page.close()


def sees(me, text):
    return me.sees(text, PATIENCE_S)


def go(me, place):
    me.page.js(f"location.hash = '#/{place}'")


def reload(me):
    me.page.js("window.old = true, setTimeout(() => location.reload())")
    me.page.wait("!window.old && !!document.querySelector('.who')", PATIENCE_S)


def has_reached(me, host):
    return me.page.wait(f"performance.getEntriesByType('resource').some((e) => e.name.includes(':{host.ports[0]}/'))", PATIENCE_S)


def image_of(host, project, name):
    image = host.upload(seed=1)[0]
    patch = [{"op": "add", "path": f"/{key}", "value": value} for key, value in (("owner", project), ("name", name))]
    host.call("PATCH", f"/v2/images/{image}", json.dumps(patch), {"Content-Type": "application/openstack-images-v2.1-json-patch"})
    return image


def owner_of(host, image):
    return host.call("GET", f"/v2/images/{image}").json()["owner"]


def shell(home, script, **variables):
    """What a user's shell prints. The password is typed when it is asked for."""
    environment = {"HOME": str(home), "PATH": f"{lib.BIN}:/usr/bin:/bin", **variables}
    return subprocess.run(["bash", "-c", script], cwd=home, env=environment, input=PASSWORD + "\n", text=True, timeout=180, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout


def pasted_lines(cloud, site, results):
    host, _ = cloud.hosts(site)
    image_of(host, cloud.acme_web, "golden")
    home, company = pathlib.Path(site.dir, "home"), cloud.keystone.authority
    home.mkdir()
    cloud.chromium.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(home / "Downloads"))
    with cloud.person(results, host, "anna", "Acme") as me:
        me.click("Acme / web")
        me.click("Import with CLI")
        me.click("Download tessera", DIALOG)
        ca = lib.wait_until(lambda: next(home.glob("Downloads/*.pem"), None), PATIENCE_S)
        (home / "login").write_text(me.page.js("document.getElementById('cli-login').innerText"))
    results.check("the download lacks Keystone's CA", company.text() not in ca.read_text())
    for variable, tool in (("SSL_CERT_FILE", "openstack"), ("OS_CACERT", "tessera"), ("REQUESTS_CA_BUNDLE", "tessera")):
        said = shell(home, f". ./login && {tool} image list", **{variable: company.file})
        results.check(f"{tool} works for a user who trusts Keystone through {variable}", "golden" in said, said[-300:])

    (home / "ca.pem").write_text(ca.read_text())
    said = shell(home, ". ./login && OS_CACERT=ca.pem tessera image list")
    results.check("with the cluster's CA alone, the command advises joining", "join ca.pem with" in " ".join(said.split()), said)
    manual = re.search(r"^cas=.*?(?=^```)", pathlib.Path(lib.ROOT, "docs/certificates.md").read_text(encoding="utf-8"), re.M | re.S)[0]
    said = shell(home, f". ./login; OS_CACERT={company.file}\n{manual}{manual}tessera image list")
    results.check("the manual's lines work, also when they are pasted twice", "golden" in said, said[-300:])


def change_owner(me, typed):
    me.page.js(f"document.querySelector('{DIALOG} input[name=owner]').select()")
    me.page.type(typed)
    me.click("Change owner", DIALOG)


def names_of_projects(cloud, site, results):
    host, _ = cloud.hosts(site)
    image = image_of(host, cloud.web, "golden")
    with cloud.person(results, host, "anna", "Acme") as me:
        sees(me, "Acme / web")
        me.click("Default / web")
        sees(me, "golden")
    with cloud.person(results, host, "olga") as me:
        me.check("the role Admin gets the page Settings", me.page.sees("Settings", PATIENCE_S))
        go(me, f"images/{image}")
        sees(me, "Default / web")
        me.click("Change the owner", ".panel")
        sees(me, "The new owner can change")
        change_owner(me, "web")
        sees(me, "Several projects are named")
        change_owner(me, "0" * 32)
        sees(me, "No project with this ID was found")
        results.equal("neither has changed the owner", owner_of(host, image), cloud.web)
        change_owner(me, "Acme / web")
        sees(me, "The owner is changed")
        results.equal("a name with its domain has", owner_of(host, image), cloud.acme_web)


def expired_password(cloud, site, results):
    host, = cloud.hosts(site, 1)
    user = cloud.keystone.user("late", PASSWORD)
    with contextlib.closing(sqlite3.connect(os.path.join(cloud.keystone.dir, "keystone.db"))) as database, database:
        database.execute("UPDATE password SET expires_at_int = 1 WHERE local_user_id = (SELECT id FROM local_user WHERE user_id = ?)", (user,))
    with cloud.person(results, host, "late") as me:
        sees(me, "The password is expired")
        sees(me, "Change it in your cloud’s dashboard")


def check_outage(me, how):
    """The cause is Keystone, on the list and on Health."""
    for place in ("images", "health"):
        go(me, place)
        reload(me)
        named = me.page.wait("/Keystone|identity service/i.test(document.body.innerText)", PATIENCE_S)
        me.check(f"Keystone {how}: {place} names it", named)
        me.check("and blames neither the hosts nor the quorum", not lib.wait_until(lambda: re.search(BLAMES_HOSTS, me.page.text()), 6, 0.2))


def keystone_fails_and_then_the_own_host(cloud, site, results):
    own, other = cloud.hosts(site, keystone_cache_ms="2s")
    image_of(own, cloud.ops, "golden")
    with cloud.person(results, own, "olga") as me:
        sees(me, "golden")
        cloud.keystone.pause()
        try:
            time.sleep(3)  # the hosts forget the token
            check_outage(me, "hangs")
        finally:
            cloud.keystone.resume()
        cloud.keystone.kill()
        try:
            check_outage(me, "is stopped")
        finally:
            cloud.keystone.start()
        sees(me, "Where the images are")
        me.check("the page learns the other host, although it was loaded in the outage", has_reached(me, other))
        me.has_all_scripts()
        own.kill()
        go(me, "settings")
        sees(me, "keystone_url")
        go(me, "images")
        sees(me, "golden")


def another_project_without_the_own_host(cloud, site, results):
    own, other = cloud.hosts(site)
    image_of(own, cloud.web, "first")
    image_of(own, cloud.acme_web, "second")
    with cloud.person(results, own, "anna", "Acme") as me:
        me.click("Default / web")
        sees(me, "first")
        me.check("the page learns the other host", has_reached(me, other))
        own.kill()
        me.click("Default / web", "header")
        me.click("Acme / web", ".who")
        sees(me, "second")


def history_of_a_crash(cloud, site, results):
    dead, survivor = cloud.hosts(site)
    with cloud.person(results, survivor, "olga") as me:
        me.click("Health")
        sees(me, dead.name)
        dead.kill()
        died = time.time()
        time.sleep(15)  # so that the minutes and seconds of the takeover are others
        me.click("Take over")
        me.click("I have made sure", DIALOG)
        me.click("Take over", DIALOG)
        sees(me, f"Host {survivor.name} took over")
        sees(me, f"Host {dead.name} does not answer")
        shown = me.page.wait(rf"document.body.innerText.match(/It last answered {survivor.name} at [^.]*?\d:(\d\d:\d\d)/)?.[1]", PATIENCE_S)
        near = [datetime.datetime.fromtimestamp(died - ago).strftime("%M:%S") for ago in range(10)]
        me.check("Health gives the time of the crash", shown in near, f"{shown}, not {near[0]}")
        dead.start()
        sees(me, f"Host {dead.name} joined the cluster again")
        in_step(survivor, dead)
        go(me, "activity")
        sees(me, f"Host {dead.name} joined the cluster again")
        results.equal("the return is no second failure", me.page.text().count("is marked down"), 1)


def maintenance_and_retirement(cloud, site, results):
    """A drain needs a third host, which takes the replicas."""
    stays, leaves, third = cloud.hosts(site, 3)
    image_of(stays, cloud.ops, "golden")
    with cloud.person(results, stays, "olga") as me:
        me.click("Health")
        me.click(f"Actions for {leaves.name}")
        me.click("Maintenance")
        me.click("Begin maintenance", DIALOG)
        sees(me, "End its maintenance when it is back")
        results.check("it is in maintenance", stays.hosts()[leaves.name].get("maintenance"))
        me.click(f"Actions for {leaves.name}")
        me.click("Check whether it may be stopped")
        sees(me, f"May {leaves.name} be stopped?")
        me.click("End maintenance", DIALOG)
        lib.wait_for(lambda: not stays.hosts()[leaves.name].get("maintenance"), PATIENCE_S, 0.2)

        me.click(f"Drain {leaves.name}")
        me.click(f"Drain {leaves.name}", DIALOG)
        sees(me, "systemctl disable --now tesserad")
        me.check("no removal is offered while it runs", f"Remove {leaves.name}" not in me.page.text())
        leaves.stop()
        sees(me, f"Remove {leaves.name}, which was drained")
        me.check("and no start once it has stopped", f"Start {leaves.name}" not in me.page.text())
        me.click(f"Remove {leaves.name}…", DIALOG)
        sees(me, f"Remove {leaves.name}?")
        me.click(f"Remove {leaves.name}", DIALOG)
        me.check("the removal works", lib.wait_until(lambda: set(stays.hosts()) == {stays.name, third.name}, PATIENCE_S, 0.2), str(list(stays.hosts())))


STORIES = (pasted_lines, names_of_projects, expired_password, history_of_a_crash, maintenance_and_retirement,
           another_project_without_the_own_host, keystone_fails_and_then_the_own_host)


def main():
    if not browser.PROGRAM:
        lib.skip_rest("Chromium is not installed (tools/install-deps --test)")
    with tempfile.TemporaryDirectory(dir=os.environ.get("TESSERA_SCENARIO_DIR")) as folder:
        with RealKeystone(authority=pki.Certificate(folder, "company")) as keystone, browser.Browser() as chromium:
            cloud = Cloud(keystone, chromium)
            chosen = [story for story in STORIES if story.__name__ in sys.argv[1:]] or STORIES
            return machines.run("ui_cloud", *(functools.update_wrapper(functools.partial(story, cloud), story) for story in chosen))


if __name__ == "__main__":
    sys.exit(main())
