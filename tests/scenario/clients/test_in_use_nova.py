"""A real Nova tells which images are in use: by servers that run, are shelved or are soft-deleted, on several pages, and while another
server boots. It admits servers on volumes. With a dead cell or a member's login, nothing counts as unused."""
import contextlib
import json
import sqlite3
import sys

import lib
from lib import cloud, real_keystone
from lib.tenant_shell import Shell

LONG_ONLY = True
SETTINGS = "[api]\nmax_limit = 2\n[DEFAULT]\nreclaim_instance_interval = 86400\n"


def sql(nova, database, script):
    with contextlib.closing(sqlite3.connect(nova.dir / database, timeout=60)) as connection:
        connection.executescript(script)


@contextlib.contextmanager
def booting(nova, **source):
    """Holds the moment in which Nova has a new server both as a request and in its cell, by putting the request back."""
    sql(nova, "api", "CREATE TABLE noted AS SELECT * FROM build_requests; CREATE TRIGGER noting AFTER INSERT ON build_requests BEGIN "
                     "INSERT INTO noted SELECT * FROM build_requests WHERE id = NEW.id; END")
    server = nova.create(**source)
    nova.settle(server)
    sql(nova, "api", "DROP TRIGGER noting; INSERT INTO build_requests SELECT * FROM noted")
    yield server
    sql(nova, "api", "DROP TABLE noted; DELETE FROM build_requests")


def server_on_volume(stack, results, admin):
    nova = stack.nova
    with booting(nova, volume=stack.available(stack.volume(stack.image(name="template")))) as server:
        page = nova.call("GET", "/servers")
        results.equal("while a server boots, Nova's first page is short and has no link", (len(page["servers"]), list(page)), (1, ["servers"]))
        results.equal("the images of older servers are still in use", admin.names("--unused"), ["template"])
    stack.stored(nova.snapshot(server))
    done = admin.run("tessera image delete --unused --kind image --yes --json")
    results.equal("its snapshot is not deleted as a template", [image["name"] for image in json.loads(done.stdout)], ["template"])
    for words in ("1 server on a volume was not counted", "is left out, because it is the snapshot of a server on a volume"):
        results.check(f"the command says: {words}", words in done.stderr, done.stderr)


@contextlib.contextmanager
def dead_cell(nova):
    """Each query for the cell's servers or services fails."""
    def rename(old, new):
        sql(nova, "cell", "".join(f"ALTER TABLE {table}{old} RENAME TO {table}{new};" for table in ("instances", "services")))
    rename("", "_away")
    yield
    rename("_away", "")


def test(lab, results):
    with cloud.Cloud(lab, lab.keystone, volumes=True, nova_settings=SETTINGS) as stack:
        nova, member = stack.nova, Shell(lab, results, stack.environment())
        admin = Shell(lab, results, lab.keystone.environment("admin", real_keystone.ADMIN_PASSWORD, "admin", OS_CACERT=stack.ca_file))
        servers = {}
        for status in ("ACTIVE", "SHELVED_OFFLOADED", "SOFT_DELETED"):
            servers[status] = nova.create(stack.image(name=status))
            nova.settle(servers[status])
        shelved = servers["SHELVED_OFFLOADED"]
        stack.stored(nova.snapshot(servers["ACTIVE"]))
        nova.act(shelved, "shelve")
        nova.settle(shelved, "SHELVED_OFFLOADED")
        nova.delete(servers["SOFT_DELETED"])
        member("tessera image set guest-shelved --name renamed")
        for status, server in servers.items():
            found = json.loads(admin(f"tessera image servers {status} --json"))
            results.equal(f"a server that is {status} uses its image", [(s["id"], s["status"]) for s in found], [(server, status)])
        results.equal("only the plain snapshot is unused", admin.names("--unused"), ["snapshot"])
        member.refused("tessera image delete --unused --yes", 3, "administrator")
        with dead_cell(nova):
            admin.refused("tessera image delete --unused --yes", 4, "a cell of Nova")
        for shell, options, deleted in ((admin, "--unused", ["snapshot"]), (admin, "--kind snapshot", []), (member, "--kind snapshot", [])):
            results.equal(f"a deletion with {options}", [i["name"] for i in json.loads(shell(f"tessera image delete {options} --yes --json"))], deleted)
        server_on_volume(stack, results, admin)
        nova.act(shelved, "unshelve")
        results.check("the shelved server boots from its renamed disk", nova.boots(shelved) >= 1)


if __name__ == "__main__":
    why = cloud.unavailable()
    sys.exit(lib.skip_all("in_use_nova", why) if why else lib.run_test("in_use_nova", test, cloud.Lab, hosts=1))
