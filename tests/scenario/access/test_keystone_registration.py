"""The cluster remembers its registration in a real Keystone, and notices when a deployment tool writes Glance's URLs again."""
import os
import subprocess

import lib
from lib import blame, machines, remedy
from lib.real_keystone import ADMIN_PASSWORD, REGION, RealKeystone

GLANCE, BALANCER = "http://glance.invalid:9292", "https://images.invalid"
EVEN = {"EVEN_VOTERS": "it has two hosts", "FEW_IMAGE_HOSTS": "it has two hosts"}


class Cloud:
    """As Kolla leaves it: with a public and an internal endpoint. The service user is no administrator."""

    def __init__(self, keystone):
        self.keystone = keystone
        keystone.service_user(roles=("service",))
        service = keystone.ensure("services", "service", "glance", type="image")["id"]
        self.paths = ["/v3/endpoints/" + keystone.call("POST", "/v3/endpoints", {"endpoint": {
            "service_id": service, "interface": interface, "region_id": REGION, "url": GLANCE}})[2]["endpoint"]["id"] for interface in ("public", "internal")]

    def point(self, url):
        """As Ansible does it, which keeps the descriptions."""
        for path in self.paths:
            self.keystone.call("PATCH", path, {"endpoint": {"url": url}})

    def urls(self):
        return [self.keystone.call("GET", path)[2]["endpoint"]["url"] for path in self.paths]

    def type_remedy(self, command):
        program, *words = command.replace("URL", GLANCE).split()
        return remedy.run(program, *words, env=self.keystone.environment("admin", ADMIN_PASSWORD, "admin"))

    def register(self, host, *options):
        """(exit code, all output) of the command, as an administrator."""
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--url", f"https://127.0.0.1:{host.ports[0]}", "keystone", "register", *options],
                              env=self.keystone.environment("admin", ADMIN_PASSWORD, "admin", OS_CACERT=str(host.data / "certs" / "ca.pem")),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        return done.returncode, done.stdout


def stored(host):
    return host.call("GET", "/v1/keystone/registrations").json()


def catalog_returns_to_glance(site, results, cloud, one, two):
    results.equal("at first nothing is stored", stored(one), {"registered_at": None, "registrations": []})
    results.equal("the service is registered", cloud.register(one, "--public-url", BALANCER)[0], 0)
    entry, = stored(two)["registrations"]
    results.equal("the other host knows the URLs and the time", (entry["region"], entry["urls"]["public"], entry["registered_at"]),
                  (REGION, BALANCER, stored(one)["registered_at"] or "a time"))
    cloud.point(GLANCE)
    blame.only(site, results, "a tool has written Glance's URLs", [one.name, two.name], "CATALOG_DIFFERS", besides=EVEN, seconds=90)
    texts = [w["text"] for w in one.status()["warnings"] if w["code"] == "CATALOG_DIFFERS"]
    results.check("one warning names both URLs", len(texts) == 1 and f"is {GLANCE} instead of {BALANCER}" in texts[0], str(texts))
    results.equal("the catalog is left alone", cloud.urls(), [GLANCE] * 2)
    cloud.register(two, "--public-url", BALANCER)
    blame.only(site, results, "it is registered again", [one.name, two.name], besides=EVEN)
    for run in ("the way back", "a second run of it"):
        results.equal(f"{run} succeeds, and leaves nothing stored", (cloud.register(one, "--undo")[0], cloud.urls(), stored(two)["registrations"]),
                      (0, [GLANCE] * 2, []))


def tool_comes_first(results, cloud, one):
    """The cluster knows this name only from its registration."""
    cloud.point(BALANCER)
    cloud.register(one, "--public-url", BALANCER, "--internal-url", BALANCER)
    for count in (2, 1):
        code, said = cloud.register(one, "--undo")
        results.equal(f"the way back fails while {count} of the endpoints lead here without a note", code, 3)
        remedy.follow(cloud, results, "still names this cluster", said, one.name)
    results.equal("then it succeeds", (cloud.register(one, "--undo")[0], cloud.urls(), stored(one)["registrations"]), (0, [GLANCE] * 2, []))


def backup_has_it(site, results, cloud, one, two):
    cloud.register(one)
    before, backup = stored(one), one.backup("backup")
    one.kill()
    two.kill()
    restored = site.machine(**cloud.keystone.settings()).start()
    restored.must("restore", backup)
    results.equal("a backup without secrets has the registration", restored.ready() and stored(restored), before)


def main():
    with RealKeystone() as keystone:
        def with_a_real_keystone(site, results):
            cloud = Cloud(keystone)
            one, two = site.cluster(2, **keystone.settings(keystone_timeout_ms="1min", keystone_keep_admin_url="no"))
            catalog_returns_to_glance(site, results, cloud, one, two)
            tool_comes_first(results, cloud, one)
            backup_has_it(site, results, cloud, one, two)

        return machines.run("keystone_registration", with_a_real_keystone)


if __name__ == "__main__":
    raise SystemExit(main())
