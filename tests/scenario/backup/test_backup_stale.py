"""The crontab line of the manual runs on hosts that are cut off or removed. No current backup is lost for it.
Reads are local here, so a backup must ask for a majority by itself."""
import http.server
import json
import os
import pathlib
import signal
import socketserver
import threading

import lib
from lib import remedy


def shown(path):
    done = remedy.tessera("backup", "show", str(path), "-o", "json")
    return {"code": done.returncode, **json.loads(done.stdout or "{}")}


def names(folder):
    return set(os.listdir(folder))


def without_majority(cluster, results, folder):
    """The other hosts are silent, and still recorded as up."""
    current, named = names(folder), pathlib.Path(cluster.dir, "named")
    remedy.on(cluster, "host1", "backup", "create", str(named), "--with-secrets")
    facts = shown(named)
    results.equal("a backup shows what is in it", [facts.get(key) for key in ("code", "whole", "stale", "secrets", "hosts", "images", "image_bytes")],
                  [0, True, False, True, 3, 1, 1000])
    results.check("but no key", "cluster_key" not in facts)
    before, pids = named.read_bytes(), [cluster.host(name)["pid"] for name in ("host2", "host3")]
    for pid in pids:
        lib.pause(pid)
    done = remedy.on(cluster, "host1", "backup", "create", str(folder), "--keep", "1", "--quiet")
    replaced = remedy.on(cluster, "host1", "backup", "create", str(named))
    for pid in pids:
        os.kill(pid, signal.SIGCONT)
    new = names(folder) - current
    results.check("without a majority the command warns", done.returncode == 0 and "may be stale" in done.stderr, done.stderr)
    results.equal("name and head say so", [("stale" in name, shown(folder / name).get("stale")) for name in new], [(True, True)])
    results.check("nothing is pushed out", current <= names(folder))
    results.check("a named file keeps its current backup", replaced.returncode == 4 and named.read_bytes() == before and
                  shown(f"{named}.stale")["stale"], replaced.stderr)
    named.write_bytes(before[:-1])
    results.equal("a backup that was cut is not whole", [shown(named).get(key) for key in ("code", "whole")], [1, False])


def removed(cluster, results, folder):
    cluster.await_ready()
    cluster.stop("host3")
    results.check("host3 is removed", lib.wait_until(lambda: cluster.tessera("host1", "host", "list") and
                  remedy.on(cluster, "host1", "host", "remove", "host3", "--yes", "--force").returncode == 0, 30, 0.5))
    made = cluster.tessera("host1", "backup", "create", str(folder), "--keep", "1")
    results.equal("a current backup replaces the older ones, stale or not", names(folder), {os.path.basename(made["file"])})
    cluster.start("host3")
    for when in ("at once", "later"):
        done = remedy.on(cluster, "host3", "backup", "create", str(folder), "--keep", "1", "--quiet")
        results.check(f"the removed host writes none {when}", done.returncode == 4 and "removed" in done.stderr and
                      names(folder) == {os.path.basename(made["file"])}, f"{done.stderr} {names(folder)}")
        remedy.of(cluster, "host3", "HOST_REMOVED")


def damaged_reply(cluster, results, folder):
    """A reply may be complete and still damaged."""
    current = names(folder)
    backup = bytearray((folder / min(current)).read_bytes())
    backup[-99] ^= 1

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):  # pylint: disable=invalid-name
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(backup), backup))

    path = os.path.join(cluster.dir, "damaging.sock")
    with socketserver.UnixStreamServer(path, Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        results.equal("a reply with one wrong byte fails", remedy.tessera("backup", "create", str(folder), "--keep", "1", socket=path).returncode, 1)
        results.equal("and changes no file", names(folder), current)
        server.shutdown()


def run(cluster, results):
    folder = pathlib.Path(cluster.dir, "backups")
    folder.mkdir()
    with lib.Client(cluster, "host1") as client:
        client.upload(client.create("image").json()["id"], b"x" * 1000)
    results.check("a current backup is made", cluster.tessera("host2", "backup", "create", str(folder)))
    without_majority(cluster, results, folder)
    removed(cluster, results, folder)
    damaged_reply(cluster, results, folder)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("stale backups", run, settings={"read_consistency": "local"}))
