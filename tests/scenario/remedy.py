"""Types the commands that a message names, in its order and as they are written."""
import os
import pty
import re
import subprocess

import lib
import manual


def tessera(*words, socket=None, **options):
    """The finished process, with its output as text."""
    at = ["--socket", socket] if socket else []
    return subprocess.run([os.path.join(lib.BIN, "tessera"), *at, *words], capture_output=True, text=True, timeout=120,
                          check=False, **{"stdin": subprocess.DEVNULL, **options})


def on(cluster, name, *words, **options):
    return tessera(*words, socket=cluster.host(name)["admin_socket"], **options)


def on_terminal(cluster, name, *words, answer=b"y\n"):
    """As on(), with an operator who gives this answer to a question."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, answer)
        return on(cluster, name, *words, stdin=theirs)
    finally:
        os.close(ours)
        os.close(theirs)


def commands(text):
    return [" ".join(found.split()) for found in re.findall(r"`(tessera\s[^`]+)`", text)]


def of(cluster, name, code):
    """The remedy that a host's status gives for a code, once it shows the code."""
    return lib.wait_until(lambda: next((w["remedy"] for w in (cluster.status(name) or {}).get("warnings", []) if w["code"] == code), None),
                          60, 0.2) or ""


def follow(cluster, results, text, name, other, **values):
    """Types each command on host @name, but makes tokens on @other. A join is tried again while the refusal says so."""
    results.check("the remedy names commands", commands(text), text)
    for command in commands(text):
        token = command.startswith("tessera cluster token")
        words = manual.Step(command, "").words(values)[1:]
        tries = []

        def settled(words=words, at=other if token else name, tries=tries):
            tries.append(on_terminal(cluster, at, *words))
            return tries[-1].returncode == 0 or "try again" not in tries[-1].stderr
        lib.wait_until(settled, 30, 0.5)
        results.check(f"`{command}` works as written", tries[-1].returncode == 0, tries[-1].stderr.strip())
        if token:
            values["TOKEN"] = tries[-1].stdout.strip()
