"""Every command that can take long outlasts its token. All stories run side by side, on clusters whose tokens last for a minute.

Some commands really wait for that minute. The others work through a proxy that ends their token in the middle of their work
(lib.token_door). `restore`, `ceph sync` and the commands for disks and volumes use the local socket, which needs no token, and
volumes_faults has the token for Cinder."""
import concurrent.futures
import contextlib
import http.server
import os
import pathlib
import shutil
import subprocess
import time

import lib
from lib import caches, file_server, migration, mirrors
from lib.fake_nova import FakeNova
from lib.token_door import Door

SETTINGS = {"token_life_ms": "1min", "replicas": "1", "write_replicas": "1"}
SMALL, LARGE = bytes(lib.Noise(1, 300_000)), bytes(lib.Noise(2, lib.MIB)) * 33  # the large one is sent in pieces
ENDED = "does not accept it again"


class Stage:
    """`library` has images that never change. `busy` gets uploads, and `moving` moves replicas. The other two get the library's."""

    def __init__(self, stack, library, results):
        self.library, self.results, self.dir = library, results, pathlib.Path(library.dir, "work")
        self.busy, self.moving, self.mirrored, self.migrated = (stack.enter_context(lib.Cluster(hosts, SETTINGS)) for hosts in (1, 2, 1, 1))
        self.dir.mkdir()
        for name, data in (("small", SMALL), ("large", LARGE), ("password", b"first-Pass-1"), ("other", b"other-Pass-2")):
            (self.dir / name).write_bytes(data)
        self.images = [self.store(library, f"image{n}") for n in range(6)]
        for n in range(4):
            self.store(self.moving, f"image{n}")

    def must(self, cluster, *words):
        done = cluster.run_tessera("host1", *map(str, words), timeout=120)
        if done.returncode != 0:
            raise lib.ClusterFailure(f"{words}: {done.stderr}")

    def store(self, cluster, name):
        cluster.tokens.clear()
        with lib.Client(cluster, "host1") as client:
            return mirrors.upload(client, name, name.encode() + SMALL)

    def start(self, environment, *words):
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), *map(str, words)], env=environment, cwd=self.dir, stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def through(self, door, *words, stdin=None, **more):
        """(exit code, output, errors)"""
        environment = door.cluster.environment("host1", OS_AUTH_URL=f"{door.url}/identity/v3", **more)
        return ended(self.start(environment, "--url", door.url, *words), stdin)

    def finishes(self, cluster, at, *words, expires=False, stdin=None, **more):
        """Returns its output."""
        with Door(cluster, at, expires) as door:
            code, out, err = self.through(door, *words, stdin=stdin, **more)
        self.results.check(f"{' '.join(words[:3])}: its token {'expires' if expires else 'is revoked'} at {at}, and it finishes",
                           code == 0 and door.has_ended and "HTTP 401" not in err, f"{code} {door.has_ended} {err[-400:]}")
        return out

    def has(self, cluster, image, data):
        path = self.dir / lib.new_id()
        self.must(cluster, "image", "download", image, "--file", path)
        self.results.check("the image has the data", path.read_bytes() == data)

    def user(self, cluster, name):
        """The variables of a new administrator, and a function that changes the password."""
        self.must(cluster, "user", "create", name, "--project", "admin", "--role", "admin", "--password-file", self.dir / "password")
        return {"OS_USERNAME": name, "OS_PASSWORD": "first-Pass-1"}, lambda: self.must(cluster, "password", name, "--password-file", self.dir / "other")

    def source(self, door, **more):
        """The variables with which a migration or a mirror finds the cloud `old` behind @door."""
        folder = self.dir / lib.new_id()
        folder.mkdir()
        old = {**door.cluster.rc("admin"), "OS_AUTH_URL": f"{door.url}/identity/v3", "IMAGES": door.url, **more}
        return {"OS_CLIENT_CONFIG_FILE": migration.clouds(folder, old=old)}


def ended(process, stdin=None):
    try:
        out, err = process.communicate(stdin, timeout=240)
    finally:
        process.kill()
    return process.returncode, out.decode(errors="replace").strip(), err.decode().strip()


def await_expiry(cluster):
    """Until all tokens that exist now have expired."""
    token = cluster.authenticate("host1")[0]
    time.sleep(55)
    with lib.Client(cluster, "host1") as client:
        lib.wait_for(lambda: client.call("GET", "/v2/images?limit=1", token=token).status == 401, 60, 1)


def bare_token(cluster, kind):
    token, url = cluster.authenticate("host1")[0], cluster.host("host1")["api_url"]
    where = {"OS_ENDPOINT": url} if kind == "admin_token" else {"OS_PROJECT_NAME": "admin"}
    return {"PATH": os.environ["PATH"], "OS_AUTH_TYPE": kind, "OS_TOKEN": token, "OS_AUTH_URL": f"{url}/identity/v3",
            "OS_CACERT": cluster.rc("admin")["OS_CACERT"], **where}


def refused_logins(cluster, user):
    log = pathlib.Path(cluster.host("host1")["log_file"]).read_text(encoding="utf-8")
    return sum("login refused" in line and f'user="{user}"' in line for line in log.splitlines())


# --- a minute passes ---

def slow_pipe(s):
    process = s.start(s.busy.environment("host1"), "image", "upload", "-", "--name", "slow pipe", "--disk-format", "raw")
    process.stdin.write(LARGE[:2 * lib.MIB])
    process.stdin.flush()
    lib.wait_for(lambda: s.busy.tessera("host1", "image", "show", "slow pipe"), 60, 1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        expiry, sent = pool.submit(await_expiry, s.busy), 2 * lib.MIB
        while not concurrent.futures.wait([expiry], 1).done:
            sent += process.stdin.write(LARGE[sent:sent + 65536])
            process.stdin.flush()
        expiry.result()
    code, image, err = ended(process)
    s.results.check("an upload from a slow pipe outlasts its token", code == 0, err)
    s.has(s.busy, image, LARGE[:sent])


def slow_web_server(s):
    class Slow(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_):
            pass

        def do_GET(self):  # pylint: disable=invalid-name
            self.send_response(200)
            self.end_headers()
            for at in range(0, 65 * 65536, 65536):
                self.wfile.write(LARGE[at:at + 65536])
                time.sleep(1)

    port = file_server.serve(Slow)
    s.must(s.busy, "config", "set", "import_addresses_allowed", "127.0.0.0/8")
    s.must(s.busy, "config", "set", "import_ports", port)
    code, image, err = ended(s.start(s.busy.environment("host1"), "image", "upload", f"http://127.0.0.1:{port}/disk.raw", "--disk-format", "raw"))
    s.results.check("an import from a slow web server outlasts its token", code == 0, err)
    s.has(s.busy, image, LARGE[:65 * 65536])


def events(s):
    follow = ("event", "list", "--follow", "--about", "images")
    follower = s.start(s.busy.environment("host1"), *follow)
    bare = {kind: s.start(bare_token(s.busy, kind), *follow) for kind in ("v3token", "admin_token")}
    s.store(s.busy, "early")
    for process in (follower, *bare.values()):
        process.stdout.readline()
    await_expiry(s.busy)
    s.store(s.busy, "ends the running question")
    for kind, process in bare.items():
        code, _, err = ended(process)
        s.results.check(f"a bare token ({kind}) that expires gets one line", code == 3 and len(err.splitlines()) == 1 and
                        "the token has expired" in err and "password" in err, f"{code} {err}")
    s.store(s.busy, "after-the-expiry")
    s.results.check("event list --follow outlasts its token", any(b"after-the-expiry" in line for line in follower.stdout))
    follower.kill()
    follower.communicate()


# --- the token ends in the middle of the work ---

def uploads(s):
    for at in ("POST /v2/images$", r"POST /v1/uploads\?", "PUT /v1/uploads/.*/pieces", "POST /v1/uploads/.*/seal"):
        s.has(s.busy, s.finishes(s.busy, at, "image", "upload", "large", "--name", lib.new_id()), LARGE)
    # A body from a pipe cannot be sent twice, so it needs a new token beforehand.
    s.has(s.busy, s.finishes(s.busy, "POST /v2/images$", "image", "upload", "-", "--name", "piped", expires=True, stdin=SMALL), SMALL)
    s.has(s.busy, s.finishes(s.busy, "GET /v2/images/", "image", "upload", "small"), SMALL)


def downloads_and_exports(s):
    s.finishes(s.library, "GET .*/file", "image", "download", "image0", "--file", "got")
    s.results.check("the download has the data", (s.dir / "got").read_bytes() == b"image0" + SMALL)
    s.finishes(s.library, "GET .*/file", "image", "export", "image1", "exported")
    s.finishes(s.busy, "POST /v[12]/images", "image", "import", "exported", expires=True)
    s.has(s.busy, "image1", b"image1" + SMALL)


def checks_and_waits(s):
    s.finishes(s.library, "POST /v1/images/.*/verify", "image", "verify", "--all")
    s.finishes(s.library, "GET /v1/hosts/.*/orphans", "orphans")
    s.finishes(s.library, "GET /v1/backlog", "status", "--wait")
    with caches.Cache(s.library, "cache1"):
        s.finishes(s.library, "GET /v1/cache-orders/", "cache", "warm", "image2", "--all", "--wait")


def moves(s):
    s.finishes(s.moving, "GET /v1/hosts", "drain", "host2", "--yes")
    s.must(s.moving, "drain", "host2", "--cancel")
    s.finishes(s.moving, "GET /v1/rebalance", "rebalance", "--yes")
    s.finishes(s.moving, "DELETE /v2/images/", "image", "delete", "image0", "image1", "--yes")


def copies(s):
    for target, words in ((s.migrated, ("migrate", "glance")), (s.mirrored, ("mirror", "--spool", "spool"))):
        with Door(s.library, "GET .*/(file|manifest)") as source:
            s.finishes(target, "(PUT|POST) .*/(file|pieces|chunks)", *words, "--from", "old", **s.source(source))
        s.results.check("so was its token for the source", source.has_ended)
        for n, image in enumerate(s.images):
            s.has(target, image, f"image{n}".encode() + SMALL)
    s.finishes(s.migrated, "GET /v1/backup/images/", "backup", "create", "backups", "--data", "--init")
    s.migrated.stop("host1")
    shutil.rmtree(pathlib.Path(s.migrated.host("host1")["data_dir"], "blobs", "chunks"))
    s.migrated.start("host1")
    s.migrated.await_ready()
    s.finishes(s.migrated, "POST /v1/images/.*/chunks", "backup", "fill", "backups")
    s.has(s.migrated, s.images[0], b"image0" + SMALL)


def nova(s):
    with FakeNova(s.library.authenticate("host1")[0], regions=("east",)) as fake:
        for n in range(5):
            fake.add(f"server{n}", s.images[0])

        def end_token(_):
            fake.token, fake.fault = s.library.authenticate("host1")[0], lambda _: None
        first, fake.fault = fake.token, end_token
        environment = s.library.environment("host1", OS_AUTH_URL=f"{fake.url}/v3", OS_REGION_NAME="east",
                                            OS_IMAGE_ENDPOINT_OVERRIDE=s.library.host("host1")["api_url"])
        code, out, err = ended(s.start(environment, "image", "servers", s.images[0]))
        s.results.check("a token that ends between two of Nova's pages", code == 0 and "server4" in out and fake.token != first, f"{code} {out} {err}")


# --- there is no new token ---

def identity_is_away(s):
    with Door(s.library, "GET /v1/backlog") as door:
        door.outage = 3
        code, _, err = s.through(door, "status", "--wait")
    s.results.check("a wait outlasts an identity service that is away", code == 0 and door.outage == 0, f"{code} {err}")
    with Door(s.library, "GET /v2/images") as door:
        door.outage = 100
        code, _, err = s.through(door, "image", "list")
    s.results.check("a short command says that it is away", code == 4 and "cannot be renewed now: played outage" in err, f"{code} {err}")
    for words in (("image", "list"), ("image", "download", "image0", "--file", "never"), ("image", "export", "image0", "unexported")):
        with Door(s.library, "GET /v2/images") as door:
            door.outage, door.outage_status = 1000, 404
            code, _, err = s.through(door, *words)
        s.results.check(f"{words[0]} {words[1]} names no status that nobody has sent",
                        code == 4 and "cannot be renewed now" in err and "HTTP 503" not in err, f"{code} {err}")


def changed_passwords(s):
    for name, cluster, at, words in (("uploader", s.busy, "PUT /v1/uploads/.*/pieces", ("image", "upload", "large", "--name", "never")),
                                     ("downloader", s.library, "GET .*/file", ("image", "download", "image0", "--file", "unfinished")),
                                     ("saver", s.library, "GET /v1/backup/images/", ("backup", "create", "unsaved", "--data", "--init"))):
        login, change = s.user(cluster, name)
        with Door(cluster, at, then=change) as door:
            code, _, err = s.through(door, *words, **login)
        s.results.check(f"{name}: a password that has changed ends the work", code == 3 and ENDED in err, f"{code} {err}")
        s.results.equal(f"{name}: it is tried once", refused_logins(cluster, name), 1)
    login, change = s.user(s.busy, "finisher")
    with Door(s.busy, "GET /v2/images/", then=change) as door:
        code, _, err = s.through(door, "image", "upload", "small", "--name", "stored", **login)
    s.results.check("an image that was stored before the login ended is named",
                    code == 3 and s.busy.tessera("host1", "image", "show", "stored")["id"] + " has the data" in err, f"{code} {err}")
    login, change = s.user(s.library, "migrator")
    with Door(s.library, "GET .*/file", then=change) as door:
        code, _, err = migration.migrate(s.moving, s.source(door, **login)["OS_CLIENT_CONFIG_FILE"], "--jobs", "4")
    s.results.check("a migration with several jobs fails", code != 0 and door.has_ended, f"{code} {err}")
    s.results.equal("and tries its password once", refused_logins(s.library, "migrator"), 1)


def moves_then_passwords(s):
    moves(s)
    changed_passwords(s)


def test(library, results):
    stories = (slow_pipe, slow_web_server, events, uploads, downloads_and_exports, checks_and_waits, copies, nova, identity_is_away,
               moves_then_passwords)
    with contextlib.ExitStack() as stack:
        stage = Stage(stack, library, results)
        with concurrent.futures.ThreadPoolExecutor(len(stories)) as pool:
            for story, done in [(story, pool.submit(story, stage)) for story in stories]:
                results.check(f"{story.__name__}: no exception", done.exception() is None, repr(done.exception()))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("long_logins", test, hosts=1, settings=SETTINGS))
