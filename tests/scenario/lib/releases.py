"""The programs of earlier releases."""
import os
import subprocess

import lib

RELEASES = {"0.1.0": "b0d2e58", "0.2.0": "2cc6dcd5", "0.3.0": "969bfc7d"}


def chosen_releases():
    return [version for version, commit in RELEASES.items() if os.environ.get("VERSION", commit) == commit]


def release(version):
    """The folder with the programs of an earlier release."""
    tree = os.path.join(lib.ROOT, "build", "releases", RELEASES[version])
    os.makedirs(tree, exist_ok=True)
    with subprocess.Popen(["git", "-C", lib.ROOT, "archive", RELEASES[version]], stdout=subprocess.PIPE) as source:
        subprocess.run(["tar", "-x", "-C", tree], stdin=source.stdout, check=True)
    subprocess.run([os.path.join(tree, "tools", "build"), "release", "tesserad", "tessera"], stdout=subprocess.DEVNULL, check=True)
    return os.path.join(tree, "build", "release", "bin")
