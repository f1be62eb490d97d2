"""The table of rights with the tokens of a real Keystone, which has more roles. See test_rights.py."""
import itertools

import lib
from lib import real_keystone, rights, rights_image, rights_metadefs, rights_stale, rights_tables, rights_tessera, rights_world

LONG_ONLY = True
SERVICES = (rights_image, rights_metadefs, rights_tessera)
DRAWN, DRAWN_ALONE = 4000, 600  # cells that are asked without LONG=1


def directory(keystone):
    """Keystone's API, and in it what an operator sets up for an image service."""
    for role in ("service", "manager", "monitoring"):
        keystone.role(role)
    rule = f"/v3/roles/{keystone.role('manager')}/implies"
    if not keystone.call("GET", rule)[2]["role_inference"]["implies"]:  # newer ones begin with it
        keystone.call("PUT", f"{rule}/{keystone.role('member')}")

    def call(method, path, body, token, headers):
        return keystone.call(method, "/v3" + path, body, token or False, headers=headers)

    return rights_world.Directory(call, keystone.admin_token())


def test(cluster, results, keystone):
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}")
    world = rights_world.World(cluster, directory(keystone), seed, rights_world.KEYSTONE_CALLERS)
    kinds = list(itertools.product(rights_world.VISIBILITIES, rights_world.STATES, (False, True), (True, False)))
    world.make_images(kinds if lib.LONG else world.random.sample(kinds, 24))
    results.note(f"{len(world.everybody())} callers, {len(world.images)} images")
    for service in SERVICES[1:]:
        service.add_words(world)
    cells = rights_tables.table_cells(world, cluster.names(), world.images, DRAWN, tables=[service.TABLE for service in SERVICES])
    cells = [cell for cell in cells if not cell.row.path.startswith("/v1/openrc")]  # Keystone's users have theirs from Keystone
    rights.check(results, "the tables, with Keystone's tokens", cells, world.ports)
    rights_tables.check_lists(results, world, cluster.names()[:1])

    cluster.kill(cluster.names()[1])
    alone = cluster.names()[0]
    cluster.configure(alone, stale_rights_max="0")
    lib.wait_for(lambda: cluster.status(alone)["stale_seconds"] > 10, 60)
    cells = rights_stale.SHARES_ENDED.cells([alone], world.everybody(), world.images, world.words)
    rights.check(results, "without a majority, when shares have ended", rights_tables.drawn(world, cells, DRAWN_ALONE), world.ports,
                 threads=150, together=1)


def main():
    with real_keystone.RealKeystone() as keystone:
        keystone.service_user()
        return lib.run_test("rights with Keystone", lambda cluster, results: test(cluster, results, keystone), plain=True,
                            hosts=2, settings=keystone.settings(keystone_timeout_ms="1min"))


if __name__ == "__main__":
    raise SystemExit(main())
