"""Runs the `sh` block of "Stopping a host" as docs/hosts.md has it.

The script finds only the programs that this module makes for it. So its `reboot` stops nothing, and only leaves a mark."""
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile
import textwrap
from typing import NamedTuple

import lib


class Outcome(NamedTuple):
    code: int
    rebooted: bool
    said: str


def text():
    section = re.split(r"\n##+ ", pathlib.Path(lib.ROOT, "docs", "hosts.md").read_text(encoding="utf-8").split("## Stopping a host\n")[1])[0]
    block, = re.findall(r"^ *```sh\n(.*?)^ *```", section, re.M | re.S)
    return textwrap.dedent(block)


def add_program(folder, name, lines):
    path = pathlib.Path(folder, name)
    path.write_text(f"#!/bin/sh\n{lines}\n", encoding="utf-8")
    path.chmod(0o755)


def add_tessera(folder, socket, hook=""):
    """@hook: lines of the shell that run before each command, with its words as their arguments."""
    add_program(folder, "tessera", f'{hook}\nexec {shlex.quote(os.path.join(lib.BIN, "tessera"))} --socket {shlex.quote(socket)} "$@"')


def run(name, socket, hook="", reboot="", shell=("sh",), then=""):
    """Types the script into @shell on the host @name. @reboot: what that command does first. @then: further lines to type."""
    with tempfile.TemporaryDirectory() as folder:
        add_tessera(folder, socket, hook)
        add_program(folder, "hostname", f"echo {name}")
        add_program(folder, "reboot", f"{reboot}\n: >{shlex.quote(folder)}/rebooted")
        os.symlink(shutil.which("sleep"), os.path.join(folder, "sleep"))
        done = subprocess.run([shutil.which(shell[0]), *shell[1:]], input=text() + then, env={"PATH": folder, "HOME": folder}, cwd=folder, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=240, check=False, start_new_session=True)
        return Outcome(done.returncode, os.path.exists(os.path.join(folder, "rebooted")), done.stdout)
