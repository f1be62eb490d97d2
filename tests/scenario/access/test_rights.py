"""Who may do what: each route, asked by each kind of caller about each kind of image, through each host, must be answered as the
tables say (SERVICES below; rights.py tells how they are read). Then the same right after rights were changed through another host,
and on a host without a majority. With tokens of a real Keystone: test_rights_keystone.py.

LONG=1 asks all cells; else a part is drawn, by the seed that is printed. SEED=n repeats it."""
import glob
import itertools
import json
import os
import re
import socket

import lib
from lib import rights, rights_image, rights_seldom, rights_stale, rights_world
from lib.rights_tables import PREFIXES, ROUTE, SERVICES, TABLES, check_lists, drawn, embedded, table_cells

DRAWN, DRAWN_CHANGE, DRAWN_ALONE = 8000, 250, 1200  # cells that are asked of each table without LONG=1


# All images, jobs and uploads are project alpha's.
BELONGINGS = {"/v1/jobs?all=true": "project == 'alpha' or admin", "/v1/events?limit=1000": "project == 'alpha' or admin",
              "/v1/uploads": "project == 'alpha' and (writer or admin)"}


def check_belongings(results, world):
    """Lists that every project may ask for show it nothing of the others."""
    wrong = []
    for path, rule in BELONGINGS.items():
        kind = path.split("/")[2].split("?")[0]
        for caller in (c for c in world.callers.values() if c.valid):
            with rights.Wire(world.random.choice(list(world.ports.values()))) as wire:
                status, _, got = wire.call("GET", path, token=caller.token)
            shown = status == 200 and got[kind]
            if bool(shown) != rights.holds(rule, caller.facts):
                wrong.append(f"{path} shows {caller.name} {json.dumps(shown)[:300]}")
    results.check(f"{', '.join(BELONGINGS)}: only of the own project", not wrong, "\n".join(wrong))


ELSEWHERE = {"GET /health/admin"}  # differs from host to host: test_failover.py


def check_complete(results):
    """A route without a row could let anybody in, and no test would tell."""
    rows = [(row.method, row.path.split("?")[0]) for table in (*TABLES, rights_stale.KEPT) for row in table.rows]
    missing, count = [], 0
    for source in glob.glob(os.path.join(lib.ROOT, "src", "api", "**", "*.c"), recursive=True):
        with open(source, encoding="utf-8") as f:
            for method, prefix, path in ROUTE.findall(f.read()):
                path, count = PREFIXES.get(prefix, "") + path, count + 1
                like = re.compile(re.sub(r"\\\{(\\\*)?\\\}", "[^/]+", re.escape(path)))
                if f"{method} {path}" not in ELSEWHERE and not any(m == method and like.fullmatch(p) for m, p in rows):
                    missing.append(f"{method} {path}")
    results.check(f"each of {count} routes has a row", count > 200 and not missing, ", ".join(missing))


# ---- right after a change ----------------------------------------------------------------------------

def changes(world, image, host):
    """Changes of rights through one host, each made when the next one is asked for; their names."""
    path, members = f"/v2/images/{image.id}", image.members

    def patched(**fields):
        world.patch(image.id, host, **{k: world.words.get(v, v) if k == "owner" else v for k, v in fields.items()})
        for key, value in fields.items():
            setattr(image, key, value)

    world.ask("member", "DELETE", f"{path}/members/{world.words['accepted']}", host=host)
    del members["accepted"]
    yield "a share is withdrawn"
    world.ask("member", "POST", f"{path}/members", {"member": world.words["accepted"]}, host=host)
    world.ask("accepted", "PUT", f"{path}/members/{world.words['accepted']}", {"status": "accepted"}, host=host)
    members["accepted"] = "accepted"
    yield "a share is given"
    patched(visibility="public")
    yield "it is public"
    world.ask("member", "POST", path + "/actions/deactivate", host=host)
    image.status = "deactivated"
    yield "it is deactivated"
    patched(visibility="private")
    yield "it is private"
    patched(owner="beta", visibility="shared")
    yield "it is another project's"
    patched(owner=None)
    yield "it is nobody's"
    image.owner = "beta"
    patched(owner="beta", visibility="community")
    for end, name in ((world.directory.revoke, "late-revoked"), (world.directory.disable, "late-disabled")):
        caller = world.callers[name] = world.directory.make(name, "member", "beta")
        world.ask(name, "GET", path)
        end(caller)
        yield f"{name} is"


def check_changes(results, world):
    names, count = world.cluster.names(), 0
    image = world.make_image("shared", "active")
    for what in changes(world, image, names[0]):
        cells = table_cells(world, names[1:], [image], DRAWN_CHANGE)
        count += rights.check(results, f"at once on the other hosts: {what}", cells, world.ports)
    return count


# ---- without a majority ------------------------------------------------------------------------------

def cut_off(world, image):
    """The last host misses that rights were taken away, and is alone then. Returns its name and who lost something."""
    *others, alone = world.cluster.names()
    lost = [world.directory.make(name, "member", "alpha") for name in ("unheard-revoked", "unheard-disabled")]
    world.ask("admin", "GET", "/v2/images", host=alone)  # it knows of them
    world.cluster.stop(alone)  # in order: killed, it may forget the last moments until a majority confirms them
    world.directory.revoke(lost[0])
    world.directory.disable(lost[1])
    world.ask("member", "DELETE", f"/v2/images/{image.id}/members/{world.words['accepted']}", host=others[0])
    world.cluster.kill(*others)
    world.cluster.start(alone)
    for caller in lost:
        caller.valid = caller.facts["valid"] = True  # as far as that host can tell
    return alone, lost


def over_the_socket(cluster, name, path):
    """Status of a GET over the local socket."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(30)
        s.connect(cluster.host(name)["admin_socket"])
        s.sendall(f"GET {path} HTTP/1.1\r\nHost: here\r\nConnection: close\r\n\r\n".encode())
        return int(s.recv(64).split()[1])


def check_alone(results, world):
    shared = next(i for i in world.images if (i.visibility, i.status, i.owner) == ("shared", "active", "alpha"))
    private = next(i for i in world.images if (i.visibility, i.status) == ("private", "active"))
    alone, lost = cut_off(world, shared)
    lib.wait_for(lambda: world.cluster.status(alone)["stale_seconds"] > 10, 60)  # logins go on for as long as an election may take
    words = {**world.words, "login": json.dumps(world.directory.login_body(lost[1].name, "alpha"))}
    callers, count = world.everybody() + lost, 0
    # Each of these waits for a majority that does not come, so many are asked at once.
    for table, what in ((rights_stale.KEPT, "without a majority, by the rights that the host knows"),
                        (rights_stale.ENDED, "without a majority, when these have ended")):
        cells = drawn(world, table.cells([alone], callers, world.images, words), DRAWN_ALONE)
        count += rights.check(results, what, cells, world.ports, threads=150, together=1)
        for path in (f"/v2/images/{private.id}/file", "/v1/status", "/metrics", "/v2/images"):
            results.equal(f"the local socket serves {path.replace(private.id, 'ID')}", over_the_socket(world.cluster, alone, path), 200)
        if table is rights_stale.KEPT:
            world.cluster.configure(alone, stale_rights_max="0")
    return count


def write_policy(cluster, name):
    """Gives one host a policy file that says what is built in."""
    file = os.path.join(os.path.dirname(cluster.host(name)["config_file"]), "policy")
    with open(file, "w", encoding="utf-8") as f:
        f.write(rights_image.POLICY_FILE)
    cluster.configure(name, policy_file=file)


def test_rights(cluster, results):
    check_complete(results)
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}")
    world, names = rights_world.World(cluster, embedded(cluster), seed), cluster.names()
    world.make_images(itertools.product(rights_world.VISIBILITIES, rights_world.STATES, (False, True), (True, False)))
    for service in SERVICES[1:]:
        service.add_words(world)
    rights_seldom.add(world)
    results.note(f"{len(world.everybody())} callers, {len(world.images)} images")
    write_policy(cluster, names[0])
    count = rights.check(results, "the tables", table_cells(world, names, world.images, DRAWN), world.ports)
    count += check_lists(results, world, names if lib.LONG else names[:2])
    check_belongings(results, world)
    count += check_changes(results, world)
    count += check_alone(results, world)
    results.check("15,000 cells and more", count >= 15000, str(count))


def test_ended_token(cluster, results):
    """Nobody can renew a token on a host without a majority, so one that ended there still opens public images."""
    alone, other = cluster.names()
    with lib.Client(cluster, alone) as admin, lib.Client(cluster, alone, "demo") as demo:
        results.equal("survivor_serves is switched off", admin.call("PUT", "/v1/settings/survivor_serves", {"value": "no"}).status, 204)
        images = {}
        for visibility in ("public", "private"):
            images[visibility] = admin.create(visibility, visibility=visibility).json()["id"]
            results.equal(f"a {visibility} image", admin.upload(images[visibility], b"0123456789").status, 204)
        before = cluster.authenticate(alone, "demo")[0]  # ends while there is a majority
        results.check("a token ends after a minute", lib.wait_until(
            lambda: demo.call("GET", "/v2/images", token=before).status == 401, 120, 1))
        token = cluster.authenticate(alone, "demo")[0]
        cluster.kill(other)
        path = f"/v2/images/{images['public']}/file"
        results.check("and another one without a majority", lib.wait_until(
            lambda: demo.call("GET", "/v2/images", token=token).status == 401, 120, 1))
        results.equal("that opens public images", demo.call("GET", path, token=token).status, 200)
        results.equal("no others", demo.call("GET", path.replace(images["public"], images["private"]), token=token).status, 503)
        results.equal("the one from before opens none", demo.call("GET", path, token=before).status, 401)


def main():
    failed = lib.run_test("rights", test_rights, plain=True)
    if lib.LONG:
        failed |= lib.run_test("tokens that end", test_ended_token, hosts=2, settings={"token_life_ms": "1min"})
    return failed


if __name__ == "__main__":
    raise SystemExit(main())
