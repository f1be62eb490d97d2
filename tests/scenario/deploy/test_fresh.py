"""The commands of the README's first screen on fresh systems of each Debian release: tools/quickstart and the fast tests from a clone.

RELEASES="trixie" takes only those, and PARTS=unit only that of the tests. TESSERA_CCACHE=FOLDER lets the compilers of all systems share a cache."""
import os
import re
import subprocess
import sys

import lib
from lib import debian
from lib.packaged import RELEASES

LONG_ONLY = True
SLOW = True


def clone(system):
    """What is committed."""
    tree = subprocess.run(["git", "-C", lib.ROOT, "rev-parse", "HEAD"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    subprocess.run(["git", "clone", "-q", "--no-checkout", lib.ROOT, system.path("/source")], check=True)
    subprocess.run(["git", "-C", system.path("/source"), "checkout", "-q", tree], check=True)


def story(results, release):
    with debian.System(release) as system:
        cache = os.environ.get("TESSERA_CCACHE")
        variables = ["env", f"TESSERA_API_PORT={lib.free_port_base(3)}"]
        for kind, folder in (("tmpfs", "/dev/shm"), ("devpts", "/dev/pts")):
            subprocess.run(["mount", "-t", kind, kind, system.path(folder)], check=True)
        if cache:
            os.makedirs(system.path("/ccache"))
            subprocess.run(["mount", "--bind", cache, system.path("/ccache")], check=True)
            variables += ["CCACHE_DIR=/ccache", "CCACHE_BASEDIR=/source", "CCACHE_NOHASHDIR=1"]
        clone(system)
        done = system.run(*variables, "/source/tools/quickstart", network=True, check=False)
        results.check(f"{release}: quickstart", done.returncode == 0 and "host1 serves the image that it missed" in done.stdout, done.stdout[-3000:]
                      if done.returncode else "")
        done = system.run(*variables, "/source/tools/test", *os.environ.get("PARTS", "--fast").split(), network=True, check=False)
        total = re.search(r"^\d+ passed, \d+ failed$", done.stdout, re.MULTILINE)
        results.check(f"{release}: fast tests", done.returncode == 0, done.stdout[-6000:] if done.returncode else total and total.group(0))


def main():
    results = lib.Results("fresh")
    missing = debian.unavailable("debootstrap")
    if missing:
        results.check("fresh systems can be made", False, missing)
        return results.close()
    for release in os.environ.get("RELEASES", " ".join(RELEASES)).split():
        try:
            story(results, release)
        except (lib.ClusterFailure, subprocess.SubprocessError, OSError) as error:
            results.check(f"{release}: no exception", False, repr(error))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
