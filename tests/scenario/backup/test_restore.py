"""docs/restore.md: a restore deletes nothing, wherever it is interrupted; the restored cluster and the old one never follow each
other, and say so; hosts keep what the operator chose; and a drill touches nothing outside. LONG=1 kills the restore at every sync."""
import contextlib
import http.server
import os
import pathlib
import random
import select
import signal
import socket
import subprocess
import threading
import time

import lib
from lib import blame, machines, remedy
from lib.fake_keystone import FakeKeystone

SLOW = True


def deletes_in_time(host):
    """Waits until the host's replicator has looked at everything on its disk: a pass begins with the start, and takes a moment."""
    host.ready()
    time.sleep(1.5)


def killed_restore(host, library, nth, backup):
    """Restores on a host that is killed at its @nth sync; then does what is left. Returns the number of syncs."""
    mark = host.dir / "syncs"
    mark.unlink(missing_ok=True)
    host.reset().start(LD_PRELOAD=library, FAIL_CALL="kill", FAIL_NTH=str(nth), FAIL_MARK=str(mark))
    with contextlib.suppress(*lib.NETWORK_ERRORS):
        host.call("POST", "/v1/restore", pathlib.Path(backup).read_bytes())
        lib.wait_for(lambda: host.process.poll() is not None or host.status().get("ready"), 40)
    host.kill().start()
    if not (host.data / "host.json").exists():
        host.must("restore", backup)
    deletes_in_time(host)
    return mark.stat().st_size


def newer_data_stays(site, results):
    host, = site.cluster(1)
    library = os.path.join(site.dir, "nth_call.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", library,
                    os.path.join(lib.PROGRAMS, "nth_call.c"), "-ldl"], check=True)
    old = host.backup("old")
    images = [host.upload(seed) for seed in range(4)]
    new, files = host.backup("new"), host.files()
    syncs = killed_restore(host, library, -1, old)
    seed = lib.seed_from_environment()
    results.note(f"SEED={seed}; a restore syncs {syncs} times")
    for nth in range(syncs) if lib.LONG else [random.Random(seed).randrange(k * syncs // 2, (k + 1) * syncs // 2) for k in range(2)]:
        killed_restore(host, library, nth, old)
        results.check(f"killed at sync {nth}: the restore completes, and all data stays",
                      host.generation().get("cause") == "restore" and host.files() == files)
    host.reset().start().must("restore", new)
    results.check("the right backup brings the newer images back", all(host.serves(image) for image in images))


def stale_placement(site, results):
    """The backup places an image on host1 only, and knows nothing of another one."""
    one, two = site.cluster(2, replicas=1, write_replicas=1)
    image = one.upload(1)
    backup = one.backup("backup")
    one.must("image", "set-replicas", image[0], "2")
    one.settle()
    known = two.files()
    results.equal("later host2 gets a replica", len(known), 2)
    two.upload(2)
    newer = two.files() - known
    two.reset().start()
    one.reset().start().must("restore", backup)
    one.must("orphans", "--remove", "--yes", "--force")  # of what host1 has: nobody has seen the disk of host2 yet
    two.join(one)
    two.stop().start()
    deletes_in_time(two)
    results.check("a host that joins keeps what is newer than the backup", len(newer) == 2 and newer <= two.files())
    one.must("orphans", "--remove", "--yes")
    one.settle()
    results.equal("until the operator lets it go", two.files(), set())
    results.check("the image is whole", two.serves(image))


@contextlib.contextmanager
def listening(ports):
    """Yields a function that tells whether anybody has connected to one of these ports."""
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", port))) for port in ports]
        yield lambda seconds: bool(select.select(sockets, [], [], seconds)[0])


def old_hosts_return(site, results, options=()):
    one, two, three = site.cluster(3)
    image, backup = one.upload(1), one.backup("backup", *options)
    for host in (one, two, three):
        host.kill()
    with listening(two.ports + three.ports) as called:
        one.reset().start().must("restore", backup)
        results.check("the restored host calls no old host", not called(1.5))
    results.check("it says for whom it waits", "host2, host3" in one.warns("NEW_GENERATION"), str(one.warnings()))
    down = {"HOST_DOWN": "the hosts of the other generation do not report"}
    blame.only(site, results, "a restored host", ["host1"], "NEW_GENERATION", follows=down)
    two.start(), three.start()
    results.check("the old hosts go on by themselves", two.ready() and three.ready())
    old, new = two.upload(2), one.upload(3)
    results.check("they say that host1 was restored", "host1 was restored from a backup" in two.warns("GENERATION_SPLIT"), str(two.warnings()))
    results.check("and it says that they run", "before the restore" in one.warns("GENERATION_SPLIT"), str(one.warnings()))
    blame.only(site, results, "the old hosts", ["host2", "host3"], "GENERATION_SPLIT", follows={**down, "QUORUM_AT_RISK": "host1 was a voter"})
    blame.only(site, results, "the restored host", ["host1"], "GENERATION_SPLIT", "NEW_GENERATION", follows=down)
    results.equal("neither side gets the other's image", [one.call("GET", f"/v2/images/{old[0]}").status,
                                                          two.call("GET", f"/v2/images/{new[0]}").status], [404, 404])
    files = two.files()
    remedy.follow(site, results, "Decide which cluster to keep", remedy.of(site, "host2", "GENERATION_SPLIT"), "host2", "host1")
    remedy.mend(site, results, "GENERATION_SPLIT", "host3", "host1")
    results.check("the remedy makes one healthy cluster", lib.wait_until(lambda: not one.warnings() and not three.warnings(), 40, 0.2),
                  str(one.warnings()))
    results.check("with all data", two.serves(image) and two.serves(new) and files <= two.files())


def old_hosts_return_with_secrets(site, results):
    old_hosts_return(site, results, ["--with-secrets"])


def spares(site, results):
    """The backup is restored twice beside the running cluster, and one of these clusters is restored again."""
    running = site.cluster(3)
    backup = running[0].backup("backup", "--with-secrets")
    terms = [host.status()["term"] for host in running]
    spare, twin = site.machine().start(), site.machine(host_name="host1").start()
    spare.must("restore", backup), twin.must("restore", backup)
    first = spare.generation()
    results.check("two restores of one backup are two generations", first and first["id"] != twin.generation()["id"], str(first))
    again = spare.backup("again")
    spare.reset().start().must("restore", again)
    results.equal("a restored cluster is the parent of its own restore", spare.generation().get("parent"), first.get("id", "none"))
    time.sleep(2)  # several elections' time
    results.check("the running cluster takes uploads", running[2].serves(running[1].upload(1)))
    results.equal("and has noticed nothing", [(host.status().get("term"), host.warnings()) for host in running], [(t, {}) for t in terms])
    spare.upload(2)
    files = spare.files()
    spare.reset().start().join(running[0])
    spare.stop().start()
    deletes_in_time(spare)
    results.check("a restored host that joins the old cluster keeps its data, too", files <= spare.files())


def choices_stay(site, results):
    one, two = site.cluster(2, zone="a")
    witness = site.machine(zone="c").start()
    witness.join(one, "--role", "witness")
    image = one.upload(1)
    for words in (("host", "rename", "host1", "alpha"), ("host", "rename", "host2", "beta"), ("config", "set", "replicas", "2"),
                  ("image", "set-replicas", image[0], "1"), ("host", "maintenance", "beta", "on")):
        lib.wait_for(lambda words=words: one.command(*words)[0] == 0, 20, 0.2)

    def chosen(host):
        return ({name: (h["id"], h["roles"], h["zone"]) for name, h in host.hosts().items()}, host.must("config", "get", "replicas"),
                host.call("GET", f"/v1/images/{image[0]}/replicas").json().get("wanted"))

    before, backup = chosen(one), one.backup("backup")
    for first, second, third in [(witness, two, one), (one, two, witness)][:2 if lib.LONG else 1]:
        for host in (one, two, witness):
            host.reset().start()
        said = first.must("restore", backup)
        results.check(f"the restore on {first.name} says what ends", "maintenance of host beta has ended" in said)
        second.join(first), third.join(first)
        results.equal("names, roles, zones, settings and replica counts are as before", chosen(first), before)
    machines.await_voters(one, two, witness)
    witness.reset().configure(zone="d")
    lib.wait_for(lambda: one.hosts()["host3"]["state"] == "down", 30, 0.2)
    said = witness.start().join(one, "--role", "image")
    results.check("a token and a settings file can change them, and the join says so",
                  "now has the role image" in said and 'now in zone "d"' in said and one.hosts()["host3"]["roles"] == ["image"], said)


@contextlib.contextmanager
def web_server():
    """Yields (port, the requests so far). It takes webhooks, and never answers a download."""
    requests, over = [], threading.Event()

    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_):
            pass

        def do_GET(self):
            requests.append(self.path)
            over.wait()

        def do_POST(self):
            requests.append(self.path)
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(204)
            self.end_headers()

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port, requests
        finally:
            over.set()
            server.shutdown()


def drill(site, results):
    hook, hooked, secret = (pathlib.Path(site.dir, name) for name in ("hook", "hooked", "secret"))
    hook.write_text(f"#!/bin/sh\necho >>{hooked}\n", encoding="utf-8")
    hook.chmod(0o755)
    secret.write_text("a secret that is long enough for all\n", encoding="utf-8")
    secret.chmod(0o600)
    with FakeKeystone() as keystone, web_server() as (port, requests):
        settings = {"identity": "keystone", "keystone_url": keystone.url + "/v3", "keystone_username": "tessera",
                    "keystone_password_file": secret, "endpoint_hook": hook, "webhook_url": f"http://127.0.0.1:{port}/hook",
                    "webhook_secret_file": secret, "import_ports": port, "import_addresses_allowed": "127.0.0.1/32"}
        real, = site.cluster(1, **settings)
        real.must("keystone", "register")
        image = real.call("POST", "/v2/images", {"disk_format": "raw", "container_format": "bare", "owner": "p" * 32}).json()["id"]
        real.call("POST", f"/v2/images/{image}/import", {"method": {"name": "web-download", "uri": f"http://127.0.0.1:{port}/image"}})
        results.check("the real cluster acts on the outside",
                      lib.wait_until(lambda: {"/hook", "/image"} <= set(requests) and hooked.exists(), 30), str(requests))
        backup = real.backup("backup", "--with-secrets")
        real.kill()

        def outside():
            return len(requests), hooked.stat().st_size, repr(keystone.catalog.kinds)

        first = site.machine(**settings, host_name="host1", virtual_ip="192.0.2.200/24", virtual_ip_interface="none").start()
        second = site.machine(**settings).start()
        before = outside()
        results.check("the command says that it is a drill", "This is a drill" in first.must("restore", backup, "--drill"))
        second.join(first)
        first.stop().start().ready()
        lib.wait_for(lambda: second.command("admin-endpoint", "move", second.name)[0] == 0
                     or second.must("admin-endpoint", "show").startswith(f"{second.name},"), 30, 0.2)
        second.process.send_signal(signal.SIGHUP)
        results.check("a reload does not end it", lib.wait_until(lambda: "settings reloaded" in second.log(), 20))
        second.call("POST", "/v2/images", {"name": "for the webhook", "owner": "p" * 32})
        code, said = second.command("keystone", "register")
        results.check("it registers nothing in Keystone", code != 0 and "drill" in said, said)
        results.equal("the import has ended", first.call("GET", f"/v2/images/{image}").json()["status"], "queued")
        blame.only(site, results, "a drill, also after a restart", [first.name, second.name], "DRILL",
                   besides={"EVEN_VOTERS": "it has two hosts", "FEW_IMAGE_HOSTS": "it has two hosts"})
        listener = f"C80200C0:{first.ports[0]:04X}"  # a host that knows of the address listens on it, even if it never takes it
        results.check("the virtual IP is ignored", listener not in pathlib.Path("/proc/net/tcp").read_text(encoding="utf-8"))
        time.sleep(3)  # the catalog is compared once a second
        results.equal("no webhook, hook, download or change of the catalog", outside(), before)


if __name__ == "__main__":
    raise SystemExit(machines.run("restore", newer_data_stays, stale_placement, old_hosts_return, spares, choices_stay, drill,
                                  *([old_hosts_return_with_secrets] if lib.LONG else [])))
