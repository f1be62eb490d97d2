"""The programs of the previous release, and a stand-in for older ones."""
import contextlib
import fcntl
import os
import pathlib
import re
import subprocess
import tempfile

import lib

# The releases that may run beside this one. Of earlier ones, the tests have only the data (stored.py).
RELEASES = {"2.1.0": "14ad4db0"}
PREVIOUS = list(RELEASES)[-1]
OLDER = "2.0.0"  # too old to run beside this release
PROGRAMS = ("tesserad", "tessera")
GIT = ("git", f"--git-dir={lib.ROOT}/.git")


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


def release(version=PREVIOUS):
    """The folder with the programs of that release."""
    with locked_tree(RELEASES[version]) as tree:
        folder = os.path.join(tree, "build", "release", "bin")
        if not all(os.access(os.path.join(folder, name), os.X_OK) for name in PROGRAMS):
            unpack(RELEASES[version], tree)
            build(tree, *PROGRAMS)
    return folder


def older(folder):
    """The folder with a daemon of version OLDER. TESSERA_OLDER_BIN can name the real one.

    Otherwise the previous release stands in for it, in @folder. Hosts judge each other only by the version that they name."""
    return os.environ.get("TESSERA_OLDER_BIN") or with_version(OLDER, release(), tempfile.mkdtemp(dir=folder))


def with_version(version, programs, folder):
    """Fills @folder with a copy of the daemon in @programs that calls itself @version, which must not be longer than its own."""
    def version_of(path):
        return re.search(rb"\d+\.\d+\.\d+\S*", subprocess.run([path, "--version"], stdout=subprocess.PIPE, check=True).stdout)[0]

    program, copy = pathlib.Path(programs, "tesserad"), pathlib.Path(folder, "tesserad")
    own = version_of(program) + b"\0"
    copy.write_bytes(program.read_bytes().replace(own, version.encode().ljust(len(own), b"\0")))
    copy.chmod(0o755)
    assert version_of(copy) == version.encode()
    return str(folder)
