"""The quickstart uses the ports that it is given, also after Ctrl-C. A cluster that has formed keeps its ports, and says so."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import lib


def copy_tools(tree):
    """Nothing is installed or compiled in this tree."""
    (tree / "tools").mkdir(parents=True)
    (tree / "include").symlink_to(pathlib.Path(lib.ROOT, "include"))
    for name in ("quickstart", "dev-cluster"):
        shutil.copy(pathlib.Path(lib.ROOT, "tools", name), tree / "tools")
    for name in ("install-deps", "build"):
        (tree / "tools" / name).symlink_to(shutil.which("true"))


def interrupted(tree, port, when):
    """Presses Ctrl-C once when(output) holds, and returns the output."""
    log = tree / "output"
    with log.open("wb") as output, subprocess.Popen(["env", "--default-signal=INT", f"TESSERA_BIN={lib.BIN}", tree / "tools/quickstart", f"--api-port={port}"],
                                                    stdout=output, stderr=output, start_new_session=True) as tool:
        try:
            lib.wait_for(lambda: tool.poll() is not None or when(log.read_text(encoding="utf-8")), 180, 0.001)
        finally:
            if tool.poll() is None:
                os.killpg(tool.pid, signal.SIGINT)
    return log.read_text(encoding="utf-8")


def unrecorded_hosts(tree):
    """The pids of this tree's hosts that tools/dev-cluster does not know."""
    folder = tree / "build/dev-cluster"
    running = subprocess.run(["pgrep", "--full", f"tesserad --config {folder}/"], stdout=subprocess.PIPE, text=True, check=False).stdout
    return {int(pid) for pid in running.split()} - {host["pid"] for host in json.loads((folder / "hosts.json").read_text(encoding="utf-8"))}


def test(tree, results):
    port = lib.free_port_base(3)
    said = interrupted(tree, port, lambda _: (tree / "build/dev-cluster/host2/stderr.log").exists())
    results.equal("Ctrl-C between the starts of two hosts leaves none that cannot be stopped", unrecorded_hosts(tree), set())
    results.check("Ctrl-C ends the forming quietly", "ready:" not in said and "Traceback" not in said, said[-200:])
    said = interrupted(tree, port, lambda text: "== 3." in text)
    results.check("the next run uses the port", f"ready: host1 https://127.0.0.1:{port}" in said, said[-400:])
    said = interrupted(tree, port + 1, lambda text: "== 3." in text)
    results.check("another port is not ignored silently", "--api-port was ignored" in said, said[-400:])


def main():
    results = lib.Results("quickstart_ports")
    with tempfile.TemporaryDirectory() as folder:
        tree = pathlib.Path(folder, "My Downloads")
        copy_tools(tree)
        try:
            test(tree, results)
        finally:
            subprocess.run([tree / "tools/dev-cluster", "kill", "host1", "host2", "host3"], capture_output=True, check=False)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
