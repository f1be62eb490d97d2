"""Man pages and shell completion as tools/manual writes them: each command and setting has its place, and the Tab key
completes in a bash and a zsh that run on a terminal."""
import filecmp
import json
import os
import pty
import re
import select
import subprocess
import sys
import tempfile
import time

import lib

TESSERA, TESSERAD = (os.path.join(lib.BIN, name) for name in ("tessera", "tesserad"))
SHELLS = {
    "bash": (["bash", "--noprofile", "--norc", "-i"], "bind 'set enable-bracketed-paste off'; . {}/tessera.bash"),
    "zsh": (["zsh", "-f", "-i"], "unsetopt zle_bracketed_paste; fpath=({} $fpath); autoload -U compinit; compinit -u -D"),
}
# What is typed, and what appears when Tab is then pressed twice.
TYPED = [
    ("tessera lea", ["der", "transfer"]),  # there is no other: the second Tab completes the next word
    ("tessera host r", ["remove", "role"]),
    ("tessera -o json host role myhost w", ["itness"]),
    ("tessera cluster token create --role=im", ["age"]),
    ("tessera cluster token create --r", ["ole"]),
    ("tessera --ca-file settin", ["gs.md"]),
    ("tessera image upload settin", ["gs.md"]),
    ("tessera host remove fir", ["st-host"]),
]


class Terminal:
    """A shell that a person types into."""

    def __init__(self, name, folder):
        command, setup = SHELLS[name]
        environment = {"PATH": f"{folder}:{os.environ['PATH']}", "TERM": "dumb", "PS1": "> ", "HOME": folder, "LC_ALL": "C.UTF-8"}
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir(folder)
            os.execvpe(command[0], command, environment)
        self.type(setup.format(folder) + "; echo re''ady\n", "ready")

    def type(self, text, *awaited, seconds=20):
        """Returns what came until all of @awaited was there."""
        os.write(self.fd, text.encode())
        came, end = "", time.monotonic() + seconds
        while time.monotonic() < end and not (awaited and all(word in came for word in awaited)):
            if select.select([self.fd], [], [], 0.1)[0]:
                came += re.sub(r"\x1b\[[0-9;?]*[A-Za-z]|[\r\x07]", "", os.read(self.fd, 65536).decode(errors="replace"))
        return came

    def close(self):
        os.close(self.fd)  # which ends the shell
        os.waitpid(self.pid, 0)


def completion(results, folder):
    with open(os.path.join(folder, "tessera"), "w", encoding="utf-8") as f:  # answers as a cluster's host does
        f.write("#!/bin/sh\n[ \"$*\" != 'host list' ] || printf 'NAME  STATE\\nfirst-host  up\\nsecond  up\\n'\n")
    os.chmod(os.path.join(folder, "tessera"), 0o755)
    for shell in SHELLS:
        terminal = Terminal(shell, folder)
        for typed, expected in TYPED:
            terminal.type(typed, typed)
            came = terminal.type("\t\t", *expected, seconds=10)
            good = all(word in came for word in expected)
            results.check(f"{shell}: {typed}<Tab>", good, "" if good else repr(came))
            terminal.type("\x15", seconds=0.1)  # Ctrl-U: an empty line
        terminal.close()


def manual(results, folder):
    about = json.loads(subprocess.run([TESSERA, "--help", "-o", "json"], stdout=subprocess.PIPE, check=True).stdout)
    sample = subprocess.run([TESSERAD, "--sample-config"], stdout=subprocess.PIPE, text=True, check=True).stdout
    expected = {"tessera.1": [c["name"] for c in about["commands"]] + [o["name"] for o in about["options"]],
                "tesserad.8": ["--check-config", "--recover", "78"], "tesserad.conf.5": re.findall(r"^#(\w+) =", sample, re.MULTILINE)}
    for page, words in expected.items():
        shown = subprocess.run(["man", "--warnings", "-l", os.path.join(folder, page)], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                               text=True, env={**os.environ, "MANWIDTH": "500", "LC_ALL": "C.UTF-8"}, check=False)
        missing = [word for word in words if not re.search(rf"^ +(tesserad .*)?{re.escape(word)}\b", shown.stdout, re.MULTILINE)]
        results.check(f"{page} has all {len(words)}, and no slip", not missing and words and not shown.stderr and shown.returncode == 0,
                      f"{', '.join(missing)} {shown.stderr}".strip())


def main():
    results = lib.Results("manual and completion")
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([os.path.join(lib.ROOT, "tools", "manual"), TESSERA, TESSERAD, folder], check=True)
        manual(results, folder)
        for page in ("commands.md", "settings.md"):
            results.check(f"docs/reference/{page} is what `tools/manual --reference` writes",
                          filecmp.cmp(os.path.join(folder, page), os.path.join(lib.ROOT, "docs", "reference", page), shallow=False))
        completion(results, folder)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
