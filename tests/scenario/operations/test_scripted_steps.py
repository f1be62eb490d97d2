"""The steps of docs/hosts.md and of the Ansible role are safe as a script: on all hosts at once, and when a command fails."""
import concurrent.futures
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import lib
from lib import machines, manual, stop_script


def in_maintenance(host):
    host.settle()
    return sorted(name for name, record in host.hosts().items() if record.get("maintenance"))


def stop(host, **options):
    return stop_script.run(host.name, host.socket, **options)


def in_step(hosts, folder):
    """A hook that lets no host begin its maintenance before all have had their first yes."""
    arrived = " && ".join(f"[ -e {folder}/{host.name} ]" for host in hosts)
    return f'case "$*" in "host maintenance "*" on"*) : >{folder}/$3; for n in {"x " * 600}; do {arrived} && break; sleep 0.1; done ;; esac'


def at_once(results, hosts, steps):
    """@steps(host, hook) says whether that host has got to its stop."""
    with tempfile.TemporaryDirectory() as folder, concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
        went = list(pool.map(lambda host: steps(host, in_step(hosts, folder)), hosts))
        results.equal("all hosts get their first yes", sorted(os.listdir(folder)), [host.name for host in hosts])
    stopped = [host.name for host, goes in zip(hosts, went) if goes]
    results.check(f"at most one of {len(hosts)} hosts stops", len(stopped) <= 1, str(stopped))
    return stopped


def each_host_and_then_all(results, hosts):
    hosts[0].upload(1)
    for host in hosts:  # one of them leads, and one has the admin endpoint
        host.settle()
        outcome = stop(host)
        results.check(f"{host.name} alone reboots", outcome[:2] == (0, True), outcome.said)
        results.equal("in maintenance", in_maintenance(host), [host.name])
        host.must("host", "maintenance", host.name, "off")
    hosts[0].settle()
    stopped = at_once(results, hosts, lambda host, hook: stop(host, hook=hook).rebooted)
    results.equal("the others have ended their maintenance", in_maintenance(hosts[0]), stopped)


def three_hosts(site, results):
    each_host_and_then_all(results, site.cluster(3))


def two_hosts(site, results):
    each_host_and_then_all(results, site.cluster(2))


def refusals(site, results):
    one, two, three = site.cluster(3)
    one.settle()
    real = f"{lib.BIN}/tessera --socket {two.socket}"
    another_begins = f'case "$*" in *" on "*) {real} host maintenance host3 on ;; esac'
    for what, options in (
            ("the first question fails", {"hook": '[ "$1" != ok-to-stop ] || exit 4'}),
            ("the host's record cannot be read", {"hook": '[ "$2" != show ] || exit 4'}),
            ("the reply to the maintenance is lost", {"hook": f'[ "$4" != on ] || {{ {real} "$@"; exit 4; }}'}),
            ("the reboot is refused", {"reboot": "exit 1"}),
            ("the first try to end the maintenance fails", {"reboot": "exit 1", "hook": '[ "$4" != off ] || [ -e tried ] || { : >tried; exit 4; }'})):
        outcome = stop(two, **options)
        results.check(f"{what}: the script fails, and the host stays", outcome.code != 0 and not outcome.rebooted, outcome.said)
        results.equal("in service", in_maintenance(one), [])

    for shell in (("sh", "-eu"), ("bash", "--norc", "-i")):
        outcome = stop(two, hook=another_begins, shell=shell, then="echo the shell $((1 + 1))\n")
        results.check(f"{shell[0]}: the second question sees another host's maintenance", "must not be stopped" in outcome.said and not outcome.rebooted, outcome.said)
        results.equal("a terminal stays open, and a script ends", "the shell 2" in outcome.said, "-i" in shell)
        results.equal("only the other host's maintenance is left", in_maintenance(one), [three.name])
        one.must("host", "maintenance", three.name, "off")

    one.must("host", "maintenance", two.name, "on")
    results.equal("a host that was in maintenance may reboot", stop(two)[:2], (0, True))
    results.equal("after a no, it does not", stop(two, hook=another_begins)[:2], (1, False))
    results.equal("and its earlier maintenance stays", in_maintenance(one), [two.name, three.name])


def retiring(site, results):
    one, two, three = site.cluster(3)
    three.kill()
    lib.wait_for(lambda: one.hosts()[three.name]["state"] == "down", 60)
    typed = []
    for step in manual.examples("hosts.md", "Retiring a host"):
        typed.append(step.command)
        words = step.words({"host4": two.name})
        if words[0] != "tessera" or one.command(*words[1:], *(["--yes"] if words[1] == "drain" else []))[0] != 0:
            break
    results.equal("the steps end before the stop of a host that the quorum needs", typed, ["tessera drain host4", "tessera ok-to-stop host4"])


def restart_by_role(host, hook):
    """Whether the role's restart.yml gets to apply.yml, which only leaves a mark here."""
    with tempfile.TemporaryDirectory() as folder:
        role = shutil.copytree(os.path.join(lib.ROOT, "deploy/ansible/roles/tessera"), f"{folder}/roles/tessera")
        mark = pathlib.Path(folder, "restarted")
        # The host stays in maintenance, as during a real restart, because the play ends here.
        pathlib.Path(role, "tasks/apply.yml").write_text(json.dumps([{"command": f"touch {mark}"}, {"meta": "end_play"}]), encoding="utf-8")
        tasks = [{"include_role": {"name": "tessera", "tasks_from": name}} for name in ("ask", "restart")]
        pathlib.Path(folder, "play.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]), encoding="utf-8")
        stop_script.add_tessera(folder, host.socket, hook)
        subprocess.run(["ansible-playbook", "play.yml", "-e", f"tessera_cache={folder}", "-e", "tessera_patience=20"], cwd=folder, stdin=subprocess.DEVNULL,
                       env={"PATH": f"{folder}:{os.environ['PATH']}", "HOME": folder, "LC_ALL": "C.UTF-8"}, capture_output=True, timeout=400, check=False)
        return mark.exists()


def ansible_role(site, results):
    if not shutil.which("ansible-playbook"):
        lib.skip_rest("the role needs ansible-playbook")
    one, two, three = site.cluster(3)
    one.settle()
    another_begins = f'[ "$4" != on ] || {lib.BIN}/tessera --socket {two.socket} host maintenance host3 on'
    results.check("the role restarts no host while another one has just gone into maintenance", not restart_by_role(two, another_begins))
    results.equal("it ends its own maintenance then", in_maintenance(one), [three.name])
    one.must("host", "maintenance", three.name, "off")
    results.check("it restarts a host that the cluster can spare", restart_by_role(two, ""))
    results.check("but not after a no in its earlier maintenance", not restart_by_role(two, another_begins))
    results.equal("which stays", in_maintenance(one), [two.name, three.name])


if __name__ == "__main__":
    raise SystemExit(machines.run("scripted_steps", three_hosts, two_hosts, refusals, retiring, ansible_role))
