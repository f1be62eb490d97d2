"""What an administrator's page must do when hosts are added and removed. It is judged by what a user can read, so
the page of another release can be judged too."""
import lib
from lib.ui_tenants import User

PATIENCE = 90


def address_of(machine):
    return f"127.0.0.1:{machine.ports[0]}"


def at_health(b, team, results, url=None):
    me = User(b, team, results, url=url).enter()
    me.click("Health")
    me.need("document.body.innerText.includes('Sync latency') && !document.querySelector('.bone')")
    return me


def add_host(cluster, site, name):
    """A machine of @site that has joined the cluster."""
    machine = site.machine(host_name=name).start()
    machine.must("cluster", "join", cluster.tessera("host1", "cluster", "token", "create")["token"])
    return machine


def notices_added_host(me, machine):
    """The page was loaded before the machine joined, and its browser trusts every certificate."""
    told = me.page.wait("/Reload this page|trust all hosts/.exec(document.body.innerText)?.[0]", PATIENCE)
    me.results.equal("Health offers a reload for a new host, and blames no certificate", told, "Reload this page")
    me.picture("host-added")
    me.reload()
    reaches = f"fetch('https://{address_of(machine)}/health/service').then(() => true)"
    me.check("after the reload, the page reaches that host", me.page.wait(reaches, PATIENCE))
    me.check("and asks for no other reload", "Reload this page" not in me.page.text())


def knows_host(me, url):
    """Waits until the page has called that host."""
    me.need(f"performance.getEntriesByType('resource').some((e) => e.name.startsWith('{url}/'))", PATIENCE)


def notices_own_removal(me, other_url):
    """The host at whose address the page is open was removed just now."""
    link = f"!!document.querySelector('main a[href^=\"{other_url}/\"]')"
    leads_on = me.page.wait(f"/was removed/.test(document.body.innerText) && {link}", PATIENCE / 3)
    me.check("the page says that its host was removed, and leads to another one", leads_on)
    me.check("it advises no start of the hosts", "start the hosts" not in me.page.text().lower())
    me.picture("own-host-removed", narrow=True)
    me.own_menu("Log out")
    ended = lib.wait_until(lambda: not any(map(me.team.token_works, me.tokens)), PATIENCE / 3, 0.2)
    me.results.check("its logout revokes the tokens", ended and me.tokens)
