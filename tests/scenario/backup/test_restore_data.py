"""docs/restore.md, with the image data: empty hosts get every byte and right back, wherever the restore is interrupted, and it names
what it cannot bring back. LONG=1 kills the host at every sync, and another host during a fill."""
import contextlib
import hashlib
import http.client
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import time

import lib
from lib import machines, privileges, remedy

SLOW = True
CHUNK = 4 * lib.MIB
USERS = ("alice", "bob", "carol")  # each has a project of the same name


def add(host, name, data, **fields):
    image = host.call("POST", "/v2/images", {"name": name, "disk_format": "raw", "container_format": "bare", **fields}).json()["id"]
    reply = host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
    if reply.status != 204:
        raise lib.ClusterFailure(f"the upload of {name}: {reply!r}")
    return image, data


def back_up(host, site):
    """Returns the directory and the new backup's file."""
    folder = pathlib.Path(site.dir, "backups")
    folder.mkdir(exist_ok=True)
    return folder, pathlib.Path(json.loads(host.must("backup", "create", folder, "--data", "--init", "-o", "json"))["file"])


def destroy(*hosts):
    for host in hosts:
        shutil.rmtree(host.kill().data)
        host.data.mkdir()


def wrong(host, images):
    """The images that the host does not serve at the first request."""
    return [image for image, data in images if (reply := host.call("GET", f"/v2/images/{image}/file")).status > 204 or reply.data != data]


def restore(host, *words):
    """(exit code, JSON result, standard error)"""
    done = remedy.tessera("restore", *words, "-o", "json", socket=host.socket)
    return done.returncode, json.loads(done.stdout or "{}"), done.stderr


def given_up(host):
    """The images that `image verify` calls unavailable or missing."""
    found = json.loads(remedy.tessera("image", "verify", "--all", "-o", "json", socket=host.socket).stdout)
    return [*found["unavailable"], *found["missing"]]


def last_backups(host):
    return [(run["subject"], run["good_at"]) for run in host.status()["runs"]]


# ---- the loss of the site ----

def set_passwords(host, site):
    secret = pathlib.Path(site.dir, "password")
    secret.write_text("a long password\n", encoding="utf-8")
    for user in USERS:
        host.must("password", user, "--password-file", secret, "--yes")


def as_users(host, images):
    """What each user lists, and gets of each image."""
    seen = {}
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", host.ports[0], timeout=60, context=lib.trusting(host.data / "certs/ca.pem"))) as link:
        def call(method, path, body=None, **headers):
            link.request(method, path, body, {key.replace("_", "-"): value for key, value in headers.items()})
            reply = link.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())
        for user in USERS:
            named = {"name": user, "domain": {"name": "Default"}}
            token = call("POST", "/identity/v3/auth/tokens", json.dumps({"auth": {"scope": {"project": named}, "identity": {
                "methods": ["password"], "password": {"user": {**named, "password": "a long password"}}}}}),
                Content_Type="application/json").headers["X-Subject-Token"]
            seen[user] = sorted(image["name"] for image in call("GET", "/v2/images", X_Auth_Token=token).json()["images"])
            for image, _ in images:
                reply = call("GET", f"/v2/images/{image}/file", X_Auth_Token=token)
                seen[user, image] = reply.status, reply.status == 200 and hashlib.sha256(reply.data).hexdigest()
    return seen


def records(host, images):
    paths = ["/v2/images?visibility=all", "/v2/images?visibility=all&os_hidden=true", "/v1/quotas", *(f"/v2/images/{image}/members" for image, _ in images)]
    return [(reply.status, reply.status == 200 and reply.json()) for reply in (host.call("GET", path) for path in paths)]


def library(host):
    for user in USERS:
        host.must("project", "create", user)
        host.must("user", "create", user, "--project", user)
    ids = {project["name"]: project["id"] for project in host.call("GET", "/identity/v3/projects").json()["projects"]}
    small = [bytes(lib.Body(seed, 50_000)) for seed in range(12)]
    kinds = {"sparse": (small[0] + bytes(3 * CHUNK) + small[1], {"visibility": "public", "tags": ["a"], "os_distro": "debian"}),
             "shared": (small[2], {}), "deactivated": (small[3], {"visibility": "public"}), "empty": (b"", {"visibility": "private"}),
             "zeros": (bytes(70_000), {"visibility": "community"}), "twin": (small[2], {"visibility": "private", "owner": ids["carol"]}),
             "hidden": (small[4], {"os_hidden": True, "protected": True}), **{f"plain{n}": (small[n], {}) for n in range(5, 12)}}
    images = {name: add(host, name, data, **{"owner": ids["alice"], **fields}) for name, (data, fields) in kinds.items()}
    host.create("queued")
    shared = f"/v2/images/{images['shared'][0]}/members"
    done = [host.call("POST", shared, {"member": ids["bob"]}), host.call("PUT", f"{shared}/{ids['bob']}", {"status": "accepted"}),
            host.call("POST", f"/v2/images/{images['deactivated'][0]}/actions/deactivate"),
            host.call("PUT", f"/v1/quotas/{ids['alice']}", {"limits": {"image_count_total": 1, "image_size_total": 1}})]
    if any(reply.status > 204 for reply in done):
        raise lib.ClusterFailure(str(done))
    return list(images.values())


def site_is_lost(site, results):
    one, two, three = site.cluster(3, replicas=2)
    images = library(two)
    set_passwords(one, site)
    rights, listed = as_users(one, images), records(one, images)
    results.equal("the users' rights differ", {answer[0] for key, answer in rights.items() if key not in USERS} - {204}, {200, 403, 404})
    folder, _ = back_up(one, site)
    destroy(one, two, three)

    done = remedy.follow_page(site, results, "1. On one host, run `tessera restore DIRECTORY`", one.start().name, DIRECTORY=folder)
    results.check("it prints the new password, and what came back", "password of user admin" in done.stdout and "14 of 14 images" in done.stdout, done.stdout)
    results.equal("a verification finds every image at once", given_up(one), [])
    results.equal("one empty host serves every image at once", wrong(one, images), [])
    results.check("all records are as they were", records(one, images) == listed)
    set_passwords(one, site)
    results.check("each user gets the same bytes and the same refusals", as_users(one, images) == rights)

    everything = one.files()  # for a moment after their join, the records say that the others have their old replicas
    two.start().join(one)
    three.start().join(one)
    results.check("hosts that join later get their replicas, and the cluster is healthy",
                  lib.wait_until(lambda: two.files() | three.files() >= everything and not one.call("GET", "/v1/replicas?missing=true").json()["images"] and
                                 not set(one.warnings()) - {"FSYNC_SLOW", "HOST_SLOW"}, 90, 0.3), str(one.warnings()))
    results.check("nothing is an orphan", not one.status()["notes"], str(one.status()["notes"]))
    machines.await_voters(one, two, three)
    one.kill()
    results.check("they serve everything without the first one", lib.wait_until(lambda: not wrong(two, images), 60, 0.3))


def hosts_first(site, results):
    """One host may lack the room for everything. The old hosts have other names, and stay away."""
    old = site.cluster(2)
    images = [old[0].upload(seed) for seed in range(3)]
    lib.wait_for(lambda: old[0].command("config", "set", "delete_delay", "1d")[0] == 0, 30, 0.2)
    old[0].call("DELETE", f"/v2/images/{old[0].upload(3)[0]}")
    folder, backup = back_up(old[0], site)
    destroy(*old)
    one, two = site.machine().start(), site.machine().start()
    done = remedy.follow_page(site, results, "If one host has no space for all images", one.name, only="tessera restore", DIRECTORY=folder)
    results.equal("no data was sent, and a deleted image makes no backup partial", (one.files(), done.stderr), (set(), ""))
    facts = json.loads(one.must("backup", "show", backup, "-o", "json"))
    results.check("the restore counts the images as the backup does", facts["images"] == 3 and ": 3 images" in done.stdout, done.stdout)
    (subject, _), = last_backups(one)
    age, since = one.status()["runs"][0]["age_seconds"], time.time() - facts["made_at_us"] / 1e6
    results.check("the status has the restored backup as the last one", subject == str(folder) and age <= since + 1, f"{subject} {age} {since}")
    two.join(one)
    machines.await_voters(one, two)
    done = remedy.follow_page(site, results, "If one host has no space for all images", two.name, only="tessera backup", DIRECTORY=folder)
    results.check("the fill says why it counts one more", "4 of 4" in done.stdout and "1 deleted image," in done.stdout, done.stdout)
    results.equal("both hosts have all data, also that of the deleted image", [len(host.files()) for host in (one, two)] + wrong(one, images), [8, 8])


def reported_as_lost(site, results):
    """The host's report that it lacks the data is older than the fill."""
    host, = site.cluster(1)
    images = [host.upload(seed) for seed in range(3)]
    folder, _ = back_up(host, site)
    destroy(host)
    host.start().must("restore", folder, "--no-data")
    lib.wait_for(lambda: "DATA_LOST" in host.warnings(), 60, 0.1)
    results.equal("without their data, a verification gives the images up", sorted(given_up(host)), sorted(image for image, _ in images))
    host.must("restore", folder)
    results.equal("the status is current when the restore ends", set(host.warnings()) & {"DATA_LOST", "IMAGES_UNAVAILABLE"}, set())
    results.equal("a verification finds them intact", host.command("image", "verify", "--all"),
                  (0, "3 images with 3 replicas verified: all are intact"))


def lowered_limits(site, results):
    host, = site.cluster(1)
    image = add(host, "large", bytes(lib.Body(1, 2 * lib.MIB)), tags=["a", "b"], os_distro="debian", os_version="12")
    folder, _ = back_up(host, site)
    destroy(host)
    host.configure(image_size_cap="1MiB", image_tag_quota=1, image_property_quota=1)
    results.equal("today's limits do not refuse a backup", restore(host.start(), folder)[0], 0)
    results.equal("its image is served", wrong(host, [image]), [])


def holder_dies(site, results):
    """The only host that has got an image dies before the command ends."""
    hosts = site.cluster(3, replicas=1, write_replicas=1)
    images = [hosts[1].upload(seed) for seed in range(30)]
    folder, _ = back_up(hosts[0], site)
    destroy(*hosts)
    one, two, three = (host.start() for host in hosts)
    one.must("restore", folder, "--no-data")
    two.join(one)
    three.join(one)
    machines.await_voters(*hosts)
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "backup", "fill", folder, "--quiet"]) as command:
        lib.wait_for(lambda: len(two.files()) >= 4, 60, 0.001)
        lib.pause(command.pid)
        two.kill()
        command.send_signal(signal.SIGCONT)
        results.equal("the images go to the other hosts", (command.wait(180), wrong(one, images)), (0, []))


# ---- interruptions ----

def interrupted(site, results):
    host, = site.cluster(1)
    images = [host.upload(seed) for seed in range(3)]
    folder, backup = back_up(host, site)
    preload, mark = os.path.join(site.dir, "nth_call.so"), host.dir / "syncs"
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", preload, os.path.join(lib.PROGRAMS, "nth_call.c"), "-ldl"], check=True)

    def begin(nth):
        destroy(host)
        mark.unlink(missing_ok=True)
        host.start(LD_PRELOAD=preload, FAIL_CALL="kill", FAIL_NTH=str(nth), FAIL_MARK=str(mark))
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", host.socket, "restore", folder], stdin=subprocess.DEVNULL,
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def again(what):
        before = host.generation().get("id")
        code, _, said = restore(host, folder)
        if "tesserad is not running here" in said:  # the host has no socket for a moment while it restarts
            lib.wait_for(host.generation, 60)
            code, _, said = restore(host, folder)
        results.check(f"{what}: the same command completes it, in the same generation",
                      code == 0 and not wrong(host, images) and before in (None, host.generation()["id"]), said)

    results.equal("a restore that nothing interrupts", begin(-1).wait(120), 0)
    syncs, seed = mark.stat().st_size, lib.seed_from_environment()
    results.note(f"SEED={seed}; it syncs {syncs} times")
    results.equal("a second one sends nothing", restore(host, folder)[1]["data"]["bytes"], 0)
    results.equal("and is no drill", restore(host, folder, "--drill")[0], 3)
    for nth in range(syncs) if lib.LONG else [random.Random(seed).randrange(syncs - 20, syncs - 4)]:
        with begin(nth) as command:
            lib.wait_for(lambda: host.process.poll() is not None or command.poll() is not None, 120)
            command.kill()
        host.kill().start()
        again(f"the host is killed at sync {nth}")
    command = begin(-1)
    lib.wait_for(host.files, 60, 0.001)
    command.kill()
    command.wait()
    again("the command is killed")
    destroy(host)
    reply = host.start().call("POST", "/v1/restore", backup.read_bytes())
    said = b""
    with contextlib.suppress(OSError, http.client.HTTPException):  # it may be restarting already
        said = host.call("GET", "/v1/status").data
    results.check("a host that has just been restored does not claim to be in no cluster", reply.status == 200 and b"not part of" not in said, str(said))
    again("the command is killed before the host restarts")


# ---- damage ----

def chunk_of(folder, image):
    return next(folder.glob(f"**/{hashlib.sha256(image[1]).hexdigest()}*"))


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def damage(site, results):
    host, = site.cluster(1)
    first = host.upload(1)
    folder, oldest = back_up(host, site)
    second = host.upload(2)
    _, partial = back_up(host, site)
    _, broken = back_up(host, site)

    flip(chunk_of(host.data / "blobs", first))
    done = remedy.follow_page(site, results, "heals a running cluster", host.name, DIRECTORY=folder)
    results.check("a running cluster gets only its rotten image back", "97.7 KiB came" in done.stdout and not wrong(host, [first, second]), done.stdout)
    code, _, said = restore(host, folder)
    results.equal("a restore leaves it alone", code, 3)
    remedy.follow(site, results, "images their missing data, run", said, host.name)

    flip(broken)
    chunk = chunk_of(folder, second)
    good = chunk.read_bytes()
    chunk.unlink()
    destroy(host)
    code, result, said = restore(host.start(), folder)
    results.equal("with damaged backups, a script must choose", code, 2)
    results.check("all backups are named, with the image that lacks data", all(f"{word} " in said for word in (broken, partial, oldest, second[0])), said)
    results.equal("an operator can decline", remedy.on_terminal(site, host.name, "restore", folder, answer=b"n\n").returncode, 3)
    code, result, said = restore(host, folder, "--yes")
    results.equal("--yes takes the newest readable one", result.get("file"), str(partial))
    results.equal("and fails for the lost image", code, 1)
    results.equal("the other image is served", wrong(host, [first]), [])

    destroy(host)
    host.start()
    chunk.write_bytes(good)
    for what, harm in (("damaged", flip), ("missing", os.unlink)):
        harm(chunk)
        code, result, said = restore(host, partial)
        results.equal(f"a named backup with a {what} chunk: the one image is named, and the other served",
                      (code, [image["id"] for image in result["data"]["unserved"]], second[0] in said, wrong(host, [first])), (1, [second[0]], True, []))
        results.check("it says what the other backups offer", "no other backup in this directory" in said, said)
    results.check("such a backup is not reported as good", host.status()["runs"][0]["facts"]["images"] == 1, str(host.status()["runs"]))
    code, result, said = restore(host, folder)
    results.equal("a restore continues with its backup, although an older one is complete", (code, result.get("file")), (1, str(partial)))
    chunk.write_bytes(good)
    results.equal("when the chunk is back, so is the image", (restore(host, partial)[0], wrong(host, [second])), (0, []))
    broken.unlink()
    remedy.follow(site, results, "no other backup in this directory", said, host.name)


def wrong_cluster(site, results):
    host, = site.cluster(1)
    host.upload(1)
    folder, real = back_up(host, site)
    destroy(host)
    host.start().must("restore", folder, "--drill")
    code, said = host.command("restore", folder)
    results.equal("on a drill, restore advises --drill, and no reset of the hosts", (code, "--drill" in said, "reset" in said), (3, True, False))
    code, said = host.command("backup", "create", folder, "--data", "--keep", "1")
    results.equal("a drill adds no backup to the real ones", (code, "drill" in said, list(folder.glob("*.backup"))), (1, True, [real]))
    results.equal("but to a directory of its own", [host.command("backup", "create", f"{folder}.drill", "--data", "--init")[0] for _ in range(2)], [0, 0])
    later = last_backups(host)
    host.must("restore", folder, "--drill")
    results.equal("a second restore leaves a later backup in the status", last_backups(host), later)
    destroy(host)
    host.start().must("cluster", "init")
    results.check("a fill warns of another cluster's directory", "another cluster" in host.must("backup", "fill", folder))


def no_room(site, results):
    host, = site.cluster(1)
    images = [host.upload(1), add(host, "large", bytes(lib.Noise(2, 24 * lib.MIB))), host.upload(3)]
    folder, _ = back_up(host, site)
    destroy(host)
    blobs = host.data / "blobs"
    blobs.mkdir()
    if not privileges.allow(results, "too little room", "mounts"):
        return
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=80m", "none", blobs], check=True)
    try:
        code, result, said = restore(host.start(), folder)
        results.equal("the image that does not fit is named, and the others are served",
                      (code, [image["id"] for image in result["data"]["unserved"]], wrong(host, images)), (1, [images[1][0]], [images[1][0]]))
        results.check("it says what helps", "add a disk" in said, said)
        subprocess.run(["mount", "-o", "remount,size=200m", blobs], check=True)
        results.check("with more room it continues", lib.wait_until(lambda: restore(host, folder)[0] == 0, 30, 1) and not wrong(host, images))
    finally:
        host.kill()
        subprocess.run(["umount", blobs], check=True)


if __name__ == "__main__":
    raise SystemExit(machines.run("restore_data", site_is_lost, hosts_first, reported_as_lost, lowered_limits, interrupted, damage, wrong_cluster, no_room,
                                  *([holder_dies] if lib.LONG else [])))
