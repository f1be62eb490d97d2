"""The programs of earlier releases."""
import contextlib
import fcntl
import os
import subprocess

import lib

RELEASES = {"0.1.0": "b0d2e58", "0.2.0": "2cc6dcd5", "0.3.0": "969bfc7d", "0.4.0": "a853281d", "0.5.0": "735f0e06", "0.6.0": "2267a092",
            "0.7.0": "c7663dc0", "0.8.0": "c65db05a", "0.9.0": "3f159896", "1.0.0": "842a7ce9"}
PROGRAMS = ("tesserad", "tessera")
GIT = ("git", f"--git-dir={lib.ROOT}/.git")


def chosen_releases():
    return [version for version, commit in RELEASES.items() if os.environ.get("VERSION", commit) == commit]


def require_history(commit="HEAD"):
    """An archive of the sources has no commits, and a shallow clone lacks the older ones."""
    if subprocess.run([*GIT, "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True, check=False).returncode != 0:
        lib.skip_rest(f"this needs a git history with commit {commit}")


def unpack(commit, tree):
    require_history(commit)
    with subprocess.Popen([*GIT, "archive", commit], stdout=subprocess.PIPE) as source:
        subprocess.run(["tar", "-x", "-C", tree], stdin=source.stdout, check=True)


def build(tree, *targets):
    raft = os.path.join(lib.ROOT, "build", "libraft")  # it is there if no package fits
    paths = {"CMAKE_PREFIX_PATH": raft, "C_INCLUDE_PATH": f"{raft}/include"} if os.path.isdir(raft) else {}
    done = subprocess.run([os.path.join(tree, "tools", "build"), "release", *targets], env=os.environ | paths, stdout=subprocess.PIPE,
                          text=True, errors="replace", check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{tree} cannot be built:\n{done.stdout[-3000:]}")


@contextlib.contextmanager
def locked_tree(name):
    """A folder in build/releases. Of several tests that need it at once, one builds it."""
    tree = os.path.join(lib.ROOT, "build", "releases", name)
    os.makedirs(tree, exist_ok=True)
    with open(tree + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield os.path.realpath(tree)


def release(version):
    """The folder with the programs of an earlier release."""
    with locked_tree(RELEASES[version]) as tree:
        folder = os.path.join(tree, "build", "release", "bin")
        if not all(os.access(os.path.join(folder, name), os.X_OK) for name in PROGRAMS):
            unpack(RELEASES[version], tree)
            build(tree, *PROGRAMS)
    return folder
