"""Purging the packages deletes images only after a yes. TESSERA_PACKAGES=FOLDER takes the packages from there."""
import contextlib
import glob
import os
import pathlib
import pty
import re
import subprocess
import tempfile

import lib
from lib import ansible_role, debian

LONG_ONLY = True
PURGE = ["apt-get", "-q", "-y", "purge", "tessera-client"]
ASKING = ["env", "DEBIAN_FRONTEND=teletype", *PURGE]
QUESTION = "Delete the images"


def at_a_terminal(system, answer):
    pid, keyboard = pty.fork()
    if pid == 0:
        words = system.command(*ASKING)
        os.execvp(words[0], words)
    said = ""
    with contextlib.suppress(OSError):  # the terminal ends with the command
        while text := os.read(keyboard, 4096).decode(errors="replace"):
            said += text
            if answer is not None and "[yes/no]" in said:
                os.write(keyboard, f"{answer}\n".encode())
                answer = None
    os.waitpid(pid, 0)
    return said


def preseeded(system, answer):
    system.run("sh", "-c", f"echo 'tessera-server tessera-server/purge-images boolean {answer}' | debconf-set-selections")
    return system.run(*PURGE).stdout


# name -> (how it purges, whether it is asked, whether the images stay)
WAYS = {
    "the answer no": (lambda system: at_a_terminal(system, "no"), True, True),
    "the answer yes": (lambda system: at_a_terminal(system, "yes"), True, False),
    "noninteractive": (lambda system: system.run(*PURGE).stdout, False, True),
    "no terminal": (lambda system: system.run(*ASKING).stdout, False, True),
    "a no that was given beforehand": (lambda system: preseeded(system, "false"), False, True),
    "a yes that was given beforehand": (lambda system: preseeded(system, "true"), False, False),
}


def check_contents(results, packages):
    def contents(name):
        return subprocess.run(["dpkg-deb", "--contents", *glob.glob(f"{packages}/tessera-{name}_*.deb")], capture_output=True, text=True, check=True).stdout

    results.equal("the symbols of both programs have a package", len(re.findall(r"\.build-id/.*\.debug", contents("dbg"))), 2)
    for name in ("tessera.rules.yml", "grafana/tessera.json"):
        results.check(f"the server's package has {name}", f"/usr/share/tessera/{name}" in contents("server"))


def main():
    if missing := debian.unavailable():
        return lib.skip_all("purge", missing)
    results = lib.Results("purge")
    with tempfile.TemporaryDirectory() as folder:
        packages = ansible_role.make_packages(folder)
        check_contents(results, packages)
        with debian.System(None) as system:
            system.boot()
            for name, (purge, asked, stay) in WAYS.items():
                system.run("dpkg", "-i", *system.copy(*glob.glob(f"{packages}/tessera-[cs]*.deb")))
                image = pathlib.Path(system.path("/var/lib/tessera/image"))
                image.write_bytes(b"data")
                said = purge(system)
                results.equal(f"{name}: the question appears", QUESTION in said, asked)
                results.equal(f"{name}: the images stay", image.exists(), stay)
                told = ("metadata stay in" if stay else "deleting this host's images") in said
                results.check(f"{name}: the output says so", told, "" if told else said)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
