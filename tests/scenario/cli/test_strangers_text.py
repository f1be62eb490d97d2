"""A tenant's text does not steer the operator's terminal, and a tenant learns no other project's name."""
import json
import os
import pathlib
import pty
import re
import subprocess

import lib
from lib.tenant_shell import Shell

ODD = "a\x1b[31mb\x9b32mc\x07\x7fd"
CONTROL = re.compile("a\x1b|\x9b|\x07|\x7f")


def at_terminal(shell, words):
    """All that the command prints to somebody who answers each question with no."""
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    done = subprocess.run(words, env=shell.environment, stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    os.close(keyboard)
    os.close(terminal)
    return done.stdout


def controls(cluster, results, admin, client):
    ids = [client.create(ODD, tags=[ODD], **{ODD: ODD}).json()["id"] for _ in range(2)]
    assert client.upload(ids[0], os.urandom(1000)).status == 204
    for line in ("image list", "image list --json", f"image show {ids[0]}", f"image show {ids[0]} --json", f"image show {ODD}", f"image delete {ids[0]}",
                 "image delete --owner demo", "event list", "event list --json", "replica list", "image verify --all"):
        shown = at_terminal(admin, ["tessera", *line.split()])
        results.check(f"`{CONTROL.sub('', line)}` shows no control character", shown and not CONTROL.search(shown.replace(ODD, "", line.count(ODD))), repr(shown))
    results.equal("JSON still has the whole name", admin.fields(ids[0], "name"), [ODD])
    log = pathlib.Path(cluster.host("host1")["log_file"]).read_text(encoding="utf-8")
    results.check("nor does the log have one", not CONTROL.search(log))


def sharing(results, admin, user, client):
    def texts(shell):
        return [e["text"] for e in json.loads(shell("tessera event list --json")) if "shared" in e["kind"]]
    project = json.loads(admin("tessera project create merger --json"))["id"]
    members = "/v2/images/" + client.create("bait").json()["id"] + "/members"
    client.call("POST", members, {"member": project})
    client.call("DELETE", f"{members}/{project}")
    lib.wait_for(lambda: len(texts(user)) == 2, 30)
    results.equal("the owner's events have the other project's id", sorted(texts(user)),
                  [f'Image "bait" is no longer shared with project {project}.', f'Image "bait" is shared with project {project}.'])
    results.check("the operator's have its name", all("merger" in text for text in texts(admin)), texts(admin))


def body(cluster, results):
    user, admin = (Shell(cluster, results, cluster.environment("host1", account)) for account in ("demo", "admin"))
    with lib.Client(cluster, "host1", "demo") as client:
        controls(cluster, results, admin, client)
        sharing(results, admin, user, client)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("strangers_text", body, hosts=1))
