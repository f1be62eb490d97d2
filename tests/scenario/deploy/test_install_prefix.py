"""`cmake --install --prefix DIR` writes only below DIR, its units name the files there, and the programs read the same settings as the units."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import lib


def run(*words, **environment):
    return subprocess.run([*map(str, words)], cwd=lib.ROOT, env={**os.environ, **environment}, capture_output=True, text=True, timeout=300, check=True).stdout


def build_tree(folder):
    """Has the programs under test in place of a build, as with `tools/package --programs`."""
    run("cmake", "-B", folder, "-DBUILD_TESTING=OFF")
    (folder / "bin").mkdir(exist_ok=True)
    run("tools/manual", *(shutil.copy(os.path.join(lib.BIN, name), folder / "bin") for name in ("tessera", "tesserad")), folder / "manual")
    return folder


def installed(tree, root, *options):
    """{path: its mode} of all files."""
    run("cmake", "--install", tree, *options, DESTDIR=str(root))
    return {f"/{path.relative_to(root)}": path.stat().st_mode for path in root.rglob("*") if path.is_file()}


def test(folder, results):
    tree, prefix = build_tree(folder / "build"), "/opt/tessera"
    usual, moved = installed(tree, folder / "usual"), installed(tree, folder / "moved", "--prefix", prefix)
    results.equal("the same files are below the prefix", moved, {path.replace("/usr/local", prefix): mode for path, mode in usual.items()})
    units = {path: pathlib.Path(f"{folder}/moved{path}").read_text(encoding="utf-8") for path in moved if "/lib/systemd/" in path}
    results.equal("the units differ only in it", [path for path, text in units.items() if text != pathlib.Path(
        f"{folder}/usual{path.replace(prefix, '/usr/local')}").read_text(encoding="utf-8").replace("/usr/local", prefix)], [])
    started = {program for text in units.values() for program in re.findall(r"(?m)^(?:Exec\w+|program)=(\S*/tesserad?)\b", text)}
    results.equal("they start the installed programs", (started, started - set(moved)), ({f"{prefix}/bin/tessera", f"{prefix}/sbin/tesserad"}, set()))
    results.check("with /usr, the settings are in /etc",
                  "/etc/tessera/cache.conf" in installed(tree, folder / "system", "--prefix", "/usr", "--component", "hypervisor"))

    if os.path.exists("/etc/tessera/tesserad.conf"):
        results.skip("whether the programs find their settings: this machine has /etc/tessera/tesserad.conf, which comes first")
        return
    here = folder / "moved" / prefix[1:]
    settings = here / "etc" / "tessera" / "tesserad.conf"
    settings.write_text("replicas = none\n", encoding="utf-8")
    run("cmake", "--install", tree, "--prefix", prefix, "--component", "server", DESTDIR=str(folder / "moved"))
    done = subprocess.run([here / "sbin" / "tesserad", "--check-config"], capture_output=True, text=True, timeout=60, check=False)
    results.check("the programs find their settings, which a second installation has kept", done.returncode != 0 and "replicas" in done.stderr, done.stderr)


def main():
    results = lib.Results("install_prefix")
    with tempfile.TemporaryDirectory(prefix="tessera-prefix-") as folder:
        test(pathlib.Path(folder), results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
