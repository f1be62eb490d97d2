"""Without a virtual IP, Keystone's catalog names one host. The status says when that host is gone, and its advice helps."""
import pathlib

import lib
from lib import blame, machines, remedy
from lib.fake_keystone import FakeKeystone
from lib.pairs import in_step

ALONE = {"FEW_IMAGE_HOSTS": "one host is left", "NEW_GENERATION": "it has taken over"}


def warned_hosts(host):
    return [warning["host"] for warning in host.status()["warnings"] if warning["code"] == "CATALOG_HOST_DOWN"]


def answers(host):
    return {action: one["answer"] for action, one in host.status()["service"].items()}


def public_url(keystone):
    return next(endpoint["url"] for endpoint in keystone.catalog.kinds["endpoint"] if endpoint["interface"] == "public")


def lose_the_registered_host(site, results, keystone):
    """Returns that host, and the other one."""
    password = pathlib.Path(site.dir, "password")
    password.touch(0o600)
    password.write_text("right\n", encoding="ascii")
    hosts = site.cluster(2, identity="keystone", keystone_url=keystone.url, keystone_username="tessera", keystone_password_file=password)
    in_step(*hosts)
    hosts[0].must("keystone", "register")
    dead, survivor = sorted(hosts, key=lambda host: not public_url(keystone).endswith(f":{host.ports[0]}"))
    results.equal("nothing is wrong while the registered host runs", warned_hosts(survivor), [])
    dead.kill()
    results.check("the status names it after its crash", lib.wait_until(lambda: warned_hosts(survivor) == [dead.name], 60, 0.3))
    return dead, survivor


def after_a_takeover(site, results):
    with FakeKeystone() as keystone:
        dead, survivor = lose_the_registered_host(site, results, keystone)
        lib.wait_for(lambda: survivor.command("cluster", "takeover", "--yes")[0] == 0, 90, 1)
        partly = {"login": "yes", "download": "partly", "upload": "partly", "address": "partly"}
        results.check("clients are served only partly", lib.wait_until(lambda: answers(survivor) == partly, 30, 0.3), str(answers(survivor)))
        results.check("the status gives the command", "tessera keystone register" in " ".join(survivor.command("status")[1].split()))
        survivor.must("host", "remove", dead.name, "--yes")
        blame.only(site, results, "the registered host was removed", [survivor.name], "CATALOG_HOST_DOWN", besides=ALONE)
        results.check("the public endpoint has not moved by itself", public_url(keystone).endswith(f":{dead.ports[0]}"))
        remedy.mend(site, results, "CATALOG_HOST_DOWN", survivor.name)
        results.check("the command moves it", public_url(keystone).endswith(f":{survivor.ports[0]}"))
        results.check("then all is well", lib.wait_until(lambda: set(answers(survivor).values()) == {"yes"} and not warned_hosts(survivor), 30, 0.3))


def without_a_quorum(site, results):
    """The dead host is still recorded as up, and as the admin endpoint."""
    with FakeKeystone() as keystone:
        dead, survivor = lose_the_registered_host(site, results, keystone)
        said = survivor.command("keystone", "register")[1]
        results.check("the command chooses the survivor", public_url(keystone).endswith(f":{survivor.ports[0]}"), said)
        lib.wait_for(lambda: survivor.command("cluster", "takeover", "--yes")[0] == 0, 90, 1)
        results.check("after the takeover, the status knows that the catalog has left the dead host",
                      lib.wait_until(lambda: survivor.status().get("ready") and not warned_hosts(survivor), 60, 0.3))
        results.check("and does not blame a deployment tool", "CATALOG_DIFFERS" not in survivor.warnings())
        remedy_of = {warning["code"]: warning["remedy"] for warning in survivor.status()["warnings"]}
        results.check(f"nor advises a reset of {dead.name}", "reset" not in remedy_of["NEW_GENERATION"])


if __name__ == "__main__":
    raise SystemExit(machines.run("keystone_dead_host", after_a_takeover, without_a_quorum))
