"""With a real Keystone, a cache gets a grant only for a live token that may download the image."""
import lib
from lib import caches
from lib.cache_protocol import NOT_FOUND, UNAUTHORIZED, Holder
from lib.link_calls import DATA, Links
from lib.real_keystone import RealKeystone

LONG_ONLY = True
UNAVAILABLE = 32


def login(keystone, user, project):
    keystone.grant(keystone.user(user, "secret"), keystone.project(project), "member")
    return keystone.login(user, "secret", project)[0]


def body(keystone, cluster, results):
    alice, bob = login(keystone, "alice", "alpha"), login(keystone, "bob", "beta")
    image = Links(cluster, results).image(alice)
    with caches.Cache(cluster, "hv1") as cache:
        holder = Holder(cache)
        results.check("the owner's token opens the image", holder.chunk(holder.grant(image=image, token=alice)) == DATA)
        results.equal("other tokens do not", [holder.grant(image=image, token=t) for t in (bob, "x", alice + "\r\nX: y")],
                      [NOT_FOUND, UNAUTHORIZED, UNAUTHORIZED])
        keystone.revoke(alice)
        results.check("nor a revoked one", lib.wait_until(lambda: holder.grant(image=image, token=alice) == UNAUTHORIZED, 30, 0.3))
        unseen = login(keystone, "alice", "alpha")
        keystone.kill()
        results.equal("without Keystone the cache may try again", holder.grant(image=image, token=unseen), UNAVAILABLE)


def main():
    with RealKeystone() as keystone:
        keystone.service_user(roles=("service",))
        return lib.run_test("cache_keystone", lambda *given: body(keystone, *given), hosts=2,
                            settings=keystone.settings(keystone_cache_ms="1s", keystone_timeout_ms="30s"))


if __name__ == "__main__":
    raise SystemExit(main())
