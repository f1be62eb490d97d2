"""An operator finds what takes the room, and deletes and purges it by filters, which take nothing by accident."""
import json
import os
import re
import pty
import subprocess

import lib
from lib.tenant_shell import Shell

SNAPSHOT = {"image_type": "snapshot"}


def add(client, name, kib, **fields):
    image = client.create(name, **fields).json()["id"]
    assert client.upload(image, os.urandom(kib * 1024)).status == 204
    return image


def asked(shell, line, answer, meanwhile=lambda: None):
    """Runs it at a terminal, and returns the question."""
    keyboard, terminal = pty.openpty()
    with subprocess.Popen(line.split(), env=shell.environment, stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as command:
        question = b""
        while b"[y/N]" not in question and (more := command.stdout.read1()):
            question += more
        meanwhile()
        os.write(keyboard, answer)
        command.communicate(timeout=60)
    os.close(keyboard)
    os.close(terminal)
    return question.decode()


def usage(shell):
    return [(row["name"], row["images"], *(row[f"{part}_bytes"] // 1024 for part in ("size", "snapshot", "backup", "deleted")))
            for row in json.loads(shell("tessera usage --json"))]


def kept(shell):
    return sorted(entry["image"]["name"] for entry in json.loads(shell("tessera image list --deleted --json")))


def mistakes(admin, verb):
    for empty in ("--search ''", "--name=", "--owner ''", "--tag ' '", "--disk-format ''", "--property a="):
        admin.refused(f"tessera image {verb} --kind snapshot {empty} --yes", 2, "empty value")
    for words, reason in (("--kind ''", "--kind takes"), ("--status ''", "--status takes"), ("--older-than ''", "90d"), ("--older-than 90", "90d"),
                          ("--older-than 6m", "90d"), ("--limit 9", "select nothing"), ("--all --sort size", "--all"), ("", "usage"),
                          ("base --kind snapshot", "either"), ("--kind image --kind backup", "only once")):
        admin.refused(f"tessera image {verb} {words} --yes", 2, reason)
    admin.refused(f"tessera image {verb} --kind snapshot", 2, "add --yes")


def deleting(results, admin, user, client):
    before = admin.names("--all")
    mistakes(admin, "delete")
    admin("tessera image delete --older-than 1h --yes")
    user("tessera image delete base --dry-run")
    for first, second in (("backup", "snapshot"), ("snapshot", "backup")):
        admin(f"tessera image delete --all --property image_type={first} --property image_type={second} --yes")
    results.equal("a property may be given twice with one value", admin.names("--all" + " --property image_type=backup" * 2), ["nightly"])
    done = user.run("tessera image delete --kind snapshot --older-than 0s --dry-run --yes --json")
    results.equal("a dry run shows the selection", sorted(image["name"] for image in json.loads(done.stdout)), ["monday", "tuesday"])
    for reason in ("shelved server", "is protected", "another project"):
        results.check(f"and what is left out: {reason}", reason in done.stderr)
    results.check("the question for a single disk of a shelved server warns", "unshelved" in asked(user, "tessera image delete erp-shelved", b"n\n"))
    results.equal("nothing was deleted so far", admin.names("--all"), before)
    question = asked(admin, "tessera image delete --owner demo --kind snapshot", b"y\n", lambda: add(client, "late", 1, **SNAPSHOT))
    results.check("the question has owners and the size", " demo " in question and "2 images with 6.0 KiB" in question, question)
    results.equal("only what was shown is deleted", kept(admin), ["monday", "tuesday"])
    user("tessera image delete erp-shelved; tessera image delete --older-than 0s --all --sort size:desc --limit 1 --yes")
    results.equal("a name needs no --yes, and a limit follows the order", kept(admin), ["erp-shelved", "monday", "nightly", "tuesday"])


def leaving_out(results, admin, user, client):
    for name, fields in (("Übung", {}), ("unseen", {"os_hidden": True}), ("given away", {"visibility": "community"})):
        add(client, name, 1, course="yes", **fields)
    results.equal("a search ignores the case of every letter", user.names("--search üBUNG"), ["Übung"])
    done = admin.run("tessera image delete --owner demo --property course=yes --dry-run --json")
    results.equal("--owner takes no hidden or community image", [image["name"] for image in json.loads(done.stdout)], ["Übung"])
    results.check("and names them", all(word in done.stderr for word in ("unseen", "given away", "--all")), done.stderr)
    results.check("a list counts them", "community images: 2 more images" in admin.run("tessera image list --owner demo --property course=yes").stderr)
    owner, = admin.fields("golden", "owner")
    results.equal("a tenant's preview has nothing that the tenant cannot delete", json.loads(user(f"tessera image delete --owner {owner} --dry-run --json")), [])


def id_keeps_its_places(results, admin, when):
    ids = ["ID", *(row["project_id"] for row in json.loads(admin("tessera usage --json")))]
    rows = [re.split("  +", line) for line in admin("tessera usage").splitlines()]
    results.equal(f"{when}, a script finds the id in the seventh column", [row[6] for row in rows], ids)
    results.equal("and in the last one", [row[-1] for row in rows], ids)
    results.check("a screen has the space taken", "TAKEN" in admin("COLUMNS=80 tessera usage"))


def unfinished(results, admin, user, client):
    titles = admin("tessera usage").splitlines()[0].split()
    results.check("a table without unfinished data has no columns for it", "STAGED" not in titles)
    id_keeps_its_places(results, admin, "at rest")
    staged, begun = (client.create(name).json()["id"] for name in ("staged", "begun"))
    assert client.call("PUT", f"/v2/images/{staged}/stage", os.urandom(5120), {"Content-Type": "application/octet-stream"}).status == 204
    assert client.call("POST", "/v1/uploads", {"image": begun, "size": 7168}).status == 201
    for shell in (admin, user):
        rows = [(row["staged_bytes"], row["unfinished_bytes"]) for row in json.loads(shell("tessera usage --json")) if row["name"] == "demo"]
        results.equal("the usage has staged data and unfinished uploads", rows, [(5120, 7168)])
    results.check("and so has its table", all(word in admin("tessera usage") for word in ("STAGED", "5.0 KiB", "UNFINISHED", "7.0 KiB")))
    results.equal("whose other columns keep their places", admin("tessera usage").split()[:len(titles)], titles)
    id_keeps_its_places(results, admin, "during an upload")


def purging(results, admin):
    mistakes(admin, "purge")
    admin("tessera image purge --older-than 1h --yes; tessera image purge --owner demo --dry-run")
    results.equal("the usage shows what is kept", usage(admin)[0], ("demo", 3, 18, 17, 0, 46))
    results.equal("in a pipe, their list writes nothing to standard error", admin.run("tessera image list --deleted").stderr, "")
    admin("tessera image purge --kind snapshot --older-than 0s --yes")
    results.equal("a purge leaves other kinds, and the disk of a shelved server", kept(admin), ["erp-shelved", "nightly"])


def night_from_a_backup(results, admin, image, made):
    row, = (line for line in admin("COLUMNS=80 tessera backup images saved").splitlines() if made in line)
    results.check("a backup's image has one line of 80 columns", len(row) <= 80 and {"web-nightly", "admin", "present"} <= set(row.split()), row)
    results.check("whose id extracts that night", image in admin(f"tessera backup extract saved {row.split()[0]} night"))
    done = admin.run("tessera backup images saved")
    results.check("a script gets the whole id, and the data last", re.search(f"^{image} .* present$", done.stdout, re.M))
    results.check("and no line for each image on standard error", image not in done.stderr, done.stderr)
    results.check("JSON has the time", made in admin("tessera backup images saved --json"))


def which_night(results, admin, client, local):
    times = [f"2024-03-05T{hour}:17:00Z" for hour in ("02", "14")]
    for made in times:
        image = add(client, "web-nightly", 1, image_type="backup")
        assert client.call("PUT", f"/v1/images/{image}/origin", {"from": "test", "created_at": made, "updated_at": made}).status == 204
    admin(f"tessera --socket {local} backup create saved --data --init")
    night_from_a_backup(results, admin, image, times[1])
    lines = admin("tessera image delete --name web-nightly --dry-run").splitlines()
    results.equal("a script's preview still ends in the owner and the name", lines[1].split()[3:], ["admin", "web-nightly"])
    for words in ("image list", "backup images saved", "backup images saved --json", "backup extract saved web-nightly out",
                  "image delete --name web-nightly --yes", "image list --deleted", "image undelete web-nightly", "image purge --name web-nightly --dry-run"):
        said = admin.run(f"COLUMNS=80 tessera {words} 2>&1").stdout
        results.equal(f"`{words}` tells the backups apart in 80 columns", [made for made in times if made in said], times)
    done = admin.run("tessera image list --deleted --name web-nightly")
    results.check("a script's list still ends in the owner", done.stdout.endswith(" admin\n"))
    results.check("and JSON has the times", times[0] in admin("tessera image list --deleted --name web-nightly --json"))
    for _ in range(2):
        add(client, "the-nightly-backup-of-a-server-with-a-long-name", 1)
    results.check("a long name that repeats does not displace the time", "CREATED" in admin("COLUMNS=80 tessera image list"))


def body(cluster, results):
    user, admin = (Shell(cluster, results, cluster.environment("host1", account)) for account in ("demo", "admin"))
    admin("tessera config set delete_delay 1d; tessera project create idle")
    with lib.Client(cluster, "host1", "admin") as client:
        add(client, "golden", 3, visibility="public", **SNAPSHOT)
    with lib.Client(cluster, "host1", "demo") as client:
        for name, kib, fields in (("base", 1, {}), ("monday", 2, SNAPSHOT), ("tuesday", 4, SNAPSHOT), ("erp-shelved", 8, SNAPSHOT),
                                  ("precious", 16, {"protected": True, **SNAPSHOT}), ("nightly", 32, {"image_type": "backup", "os_hidden": True})):
            add(client, name, kib, **fields)
        results.equal("projects are listed by their usage", usage(admin)[:3], [("demo", 6, 63, 30, 32, 0), ("admin", 1, 3, 3, 0, 0), ("idle", 0, 0, 0, 0, 0)])
        results.equal("a tenant sees only the own project", usage(user), [("demo", 6, 63, 30, 32, 0)])
        results.equal("backups are a kind of their own", [user.names(f"--all --kind {kind}") for kind in ("image", "backup")], [["base"], ["nightly"]])
        deleting(results, admin, user, client)
        purging(results, admin)
        leaving_out(results, admin, user, client)
        unfinished(results, admin, user, client)
    with lib.Client(cluster, "host1", "admin") as client:
        which_night(results, admin, client, cluster.host("host1")["admin_socket"])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("cleanup", body, hosts=1))
