"""The commands of docs/dev-cloud.md print what it shows, and `tools/dev-cloud down` leaves no process."""
import contextlib
import glob
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import lib
from lib import cloud, netlab

LONG_ONLY = True
SLOW = True


def steps():
    """[(command, the lines that it prints)]"""
    block = re.search(r"```console\n(.*?)```", pathlib.Path(lib.ROOT, "docs", "dev-cloud.md").read_text(encoding="utf-8"), re.DOTALL).group(1)
    return [(lines[0], lines[1:]) for lines in map(str.splitlines, re.split(r"^# ", block, flags=re.MULTILINE)[1:])]


def processes():
    """Those in this test's network. libvirt and the guests end with the shell that has started Nova."""
    own, found = os.readlink("/proc/self/ns/net"), set()
    for path in glob.glob("/proc/[0-9]*/ns/net"):
        with contextlib.suppress(OSError):
            if os.readlink(path) == own:
                found.add(int(path.split("/")[2]))
    return found - {os.getpid()}


def story(results, folder):
    def run(command):
        command = re.sub(r"tools/dev-cloud \w+", rf"{lib.ROOT}/\g<0> --dir build/dev-cloud", command)
        done = subprocess.run(["sh", "-c", login + command], cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout.strip().splitlines() + (done.stderr.splitlines() if done.returncode else [])

    login = ""
    try:
        for command, printed in steps():
            if command.startswith(". "):
                login = command + "; "
                results.equal("status finds all services", run("tools/dev-cloud status")[0], 0)
            elif " console log " in command:  # the guest needs a moment
                results.check(command, lib.wait_until(lambda c=command, p=printed: run(c) == (0, p), 120, 1))
            elif "install-deps" not in command:
                results.equal(command, run(command), (0, printed))
        login = ""
        results.equal("then no process is left, and status fails", (lib.wait_until(lambda: not processes(), 30), run("tools/dev-cloud status")[0]), (True, 1))
    finally:
        login = ""
        run("tools/dev-cloud down")


def main():
    why = cloud.unavailable()
    if why:
        return lib.skip_all("dev_cloud", why)
    results = lib.Results("dev_cloud")
    netlab.unshare_network()  # for the default ports
    netlab.run("ip", "link", "set", "lo", "up")
    with tempfile.TemporaryDirectory(dir=os.environ.get("TESSERA_SCENARIO_DIR")) as folder:
        story(results, folder)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
