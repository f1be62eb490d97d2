"""The role's condition for a restart, evaluated by Ansible on the answers of real hosts, and what its tasks do after a lasting no."""
import json
import os
import pathlib
import subprocess

import lib
from lib import ansible_role, remedy


def may_stop(cluster):
    """(the exit code of ok-to-stop, whether the role restarts host1)"""
    socket = cluster.host("host1")["admin_socket"]
    asked, status = (remedy.tessera(*words, "-o", "json", socket=socket) for words in (["ok-to-stop", "host1"], ["status"]))
    answers = {"tessera_ok": {"rc": asked.returncode, "stdout": asked.stdout}, "tessera_answer": {"rc": 0, "stdout": status.stdout}}
    done = subprocess.run(["ansible", "localhost", "-m", "debug", "-a", "msg=may_stop:{{tessera_may_stop|bool}}", "-e", json.dumps(answers),
                           "-e", "@" + os.path.join(ansible_role.FOLDER, "roles", "tessera", "vars", "main.yml")],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=True,
                          env={**os.environ, "HOME": cluster.dir, "LC_ALL": "C.UTF-8"})
    assert "may_stop:" in done.stdout, done
    return asked.returncode, "may_stop:True" in done.stdout


def try_restart(cluster):
    """Runs the role's tasks for a restart of host1. Returns Ansible's exit code and output."""
    folder = pathlib.Path(cluster.dir, "play")
    folder.mkdir()
    command = folder / "tessera"
    command.write_text(f'#!/bin/sh\nexec {lib.BIN}/tessera --socket {cluster.host("host1")["admin_socket"]} "$@"\n')
    command.chmod(0o755)
    tasks = [{"ansible.builtin.include_role": {"name": "tessera", "tasks_from": name}} for name in ("ask", "restart")]
    (folder / "play.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
    done = subprocess.run(["ansible-playbook", folder / "play.yml", "-e", f"tessera_cache={folder} tessera_patience=2"],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False,
                          env={**os.environ, "HOME": cluster.dir, "LC_ALL": "C.UTF-8", "PATH": f"{folder}:{os.environ['PATH']}",
                               "ANSIBLE_ROLES_PATH": os.path.join(ansible_role.FOLDER, "roles")})
    return done.returncode, done.stdout


def body(cluster, results):
    results.equal("one of two voters may stop", lib.wait_until(lambda: may_stop(cluster) == (0, True), 60), True)
    remedy.on(cluster, "host1", "host", "maintenance", "host2", "on")
    results.equal("but not while the other one is in maintenance", lib.wait_until(lambda: may_stop(cluster) == (1, False), 60), True)
    code, said = try_restart(cluster)
    last_task = [line for line in said.splitlines() if line.startswith("TASK")][-1]
    results.check("the role then gives up at its wait, and changes nothing",
                  code != 0 and "Wait until the cluster can do without" in last_task and " changed=0 " in said, said[-300:])
    with lib.Cluster(1) as single:
        results.equal("a single host may", may_stop(single), (1, True))


if __name__ == "__main__":
    raise SystemExit(lib.run_test("ansible_may_stop", body, hosts=2))
