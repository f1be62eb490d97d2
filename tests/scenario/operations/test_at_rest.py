"""`tessera status --wait` returns only when the hosts have done all that follows from the changes so far. Each check looks at the disks
or at the status right afterwards, without any wait of its own."""
import contextlib
import json
import subprocess

import lib
from lib import machines


def stored(host):
    """The files of image data, also those in the trash."""
    return {path.name for path in (host.data / "blobs").rglob("*") if path.is_file() and len(path.name) >= 64}


def wait(host):
    return json.loads(host.must("status", "--wait", "--timeout", "3min", "-o", "json"))


def after_changes(site, results):
    one, two, three = hosts = site.cluster(3)
    kept, deleted = one.upload(1), one.upload(2)
    status = wait(two)
    results.equal("every host has reported the latest change", {h["report"]["applied"] for h in status["hosts"]}, {status["applied"]})
    results.equal("and its two replicas", [h["report"]["manifests"] for h in status["hosts"]], [2, 2, 2])

    three.kill()
    code, said = one.command("status", "--wait", "--timeout", "2s")
    results.equal("a host that is down is not at rest", code, 1)
    results.check("the command names it", "not at rest after" in said and "\n  host3 does not answer" in said, said)
    one.upload(3)
    assert one.call("DELETE", f"/v2/images/{deleted[0]}").status == 204

    with subprocess.Popen([f"{lib.BIN}/tessera", "--socket", two.socket, "status", "--wait"], stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, text=True) as waiting:
        results.equal("a long wait says why", waiting.stderr.readline(), "Waiting, because:\n")
        two.kill().start()
        three.start()
        results.equal("it goes on while the host that it asks restarts", waiting.wait(), 0)
    results.equal("the host that was down has fetched what it missed", three.files(), one.files())
    results.equal("each host has a chunk and a manifest of two images, and the deleted one has left the trash",
                  [len(stored(host)) for host in hosts], [4, 4, 4])

    with contextlib.closing(lib.LocalConnection(one.socket, 30)) as cut:
        cut.request("PUT", f"/v2/images/{one.create('cut')}/file", bytes(lib.Body(4, 9 * lib.MIB)),
                    {"Content-Length": str(20 * lib.MIB), "Content-Type": "application/octet-stream"})
        lib.wait_for(lambda: len(one.files()) > 4, 60)
        backlog = one.call("GET", "/v1/backlog").json()["backlog"]
        results.check("an upload under way is pending", any((e["host"], e["work"]) == ("host1", "upload") for e in backlog), str(backlog))
    wait(one)
    results.equal("the chunks of a broken upload are collected", [len(host.files()) for host in hosts], [4, 4, 4])
    results.check("the first image is still there", two.serves(kept))


def mistakes(site, results):
    host, = site.cluster(1)
    results.equal("a single host comes to rest", wait(host)["ready"], True)
    for words in (("--timeout", "5s"), ("--wait", "--check"), ("--wait", "--timeout", "soon"), ("--wait", "--timeout", "60")):
        results.equal(f"`status {' '.join(words)}` is a mistake of usage", host.command("status", *words)[0], 2)
    host.kill()
    results.equal("a host that never answers soon ends the wait with 4", host.command("status", "--wait")[0], 4)


if __name__ == "__main__":
    raise SystemExit(machines.run("at_rest", after_changes, mistakes))
