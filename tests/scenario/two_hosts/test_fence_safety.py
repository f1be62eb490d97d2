"""Fencing that would do harm, with two hosts in network namespaces: a host without a link or a usable image disk, a hook that says "off" about a host that
runs, and agents that do not switch the power or need more time."""
import functools
import os
import pathlib
import tempfile

import lib
from lib import netlab, remedy
from lib.pair_lab import IP4, Lab

SLOW = True


def check_config(folder, program, text="", options=None, timeout="30s"):
    hook, config = pathlib.Path(folder, program), pathlib.Path(folder, "tesserad.conf")
    if not hook.is_symlink():
        hook.write_text(f"#!/bin/sh\ntouch {folder}/called\n{text}", encoding="utf-8")
        hook.chmod(0o755)
    pathlib.Path(folder, "options").write_text(options or "", encoding="utf-8")
    config.write_text(f"data_dir = {folder}/data\nfence_hook = {hook}\nfence_options_file = {folder}/options\nfence_timeout_ms = {timeout}\n",
                      encoding="utf-8")
    done = remedy.run("tesserad", "--check-config", config)
    return done.stderr if done.returncode == 0 else f"exit code {done.returncode}"


def agents(results):
    with tempfile.TemporaryDirectory() as folder:
        os.symlink("fence_scsi", f"{folder}/link")
        for what, expected, said in (
                ("a fabric agent", "while the host runs", check_config(folder, "fence_scsi")),
                ("a link to it", "fence_scsi only", check_config(folder, "link")),
                ("a renamed one", "fabric agent", check_config(folder, "mine", 'device_opt = ["fabric_fencing"]')),
                ("an agent of a cloud", "to 160s or more", check_config(folder, "fence_azure_arm")),
                ("options that take long", "to 55s or more", check_config(folder, "fence_ipmilan", options="power_timeout=1\ndelay=5\npower_timeout=40"))):
            results.check(f"--check-config warns of {what}", expected in said, said.strip())
        results.equal("it accepts agents that fit, and runs none", [
            check_config(folder, "fence_ipmilan"), check_config(folder, "fence_aws", timeout="70s"),
            check_config(folder, "fence_aws", options="power_timeout=20\n"), os.path.exists(f"{folder}/called")], ["", "", "", False])


def log(member):
    return pathlib.Path(member.log_file).read_text(encoding="utf-8")


def takeovers(lab):
    return [log(member).count("this host takes over") for member in lab.members]


def fenced(lab):
    return pathlib.Path(lab.agent + ".log").read_text(encoding="utf-8").split()


def arm(lab, *members):
    """The hook switches only these hosts off, but always says that it has."""
    lab.write(".log", "")
    for member in lab.members:
        lab.write(f".{member.name}", str(member.process.pid) if member in members else "")


def cables(member, state, *nets):
    for net in nets:
        netlab.run("ip", "link", "set", f"{net}{member.number}", state)


def warning(lab, name, code):
    return lib.wait_until(lambda: next((w["text"] for w in lab.status(name)["warnings"] if w["code"] == code), None), 60, 0.3) or ""


def false_off(lab, results):
    one, two = lab.members
    arm(lab)
    lab.cut(one.name, two.name)  # each still reaches the other one's API
    lib.wait_for(lambda: any(takeovers(lab)) or "FENCE_FAILED" in log(one), 60, 0.3)
    results.equal("no host takes over while the other one answers", takeovers(lab), [0, 0])
    results.check("the status says why", not any(takeovers(lab)) and "still answers" in warning(lab, one.name, "FENCE_FAILED"))


def cable_out(lab, results):
    one, two = lab.members
    arm(lab, one, two)
    cables(one, "down", "p", "c")
    lib.wait_for(lambda: any(takeovers(lab)), 60, 0.2)
    results.equal("the healthy host switches the one without a link off, although it is second", (fenced(lab), takeovers(lab)), ([one.name], [0, 1]))


def direct_cable(lab, results):
    one, two = lab.members
    arm(lab)
    two.process.kill()
    cables(two, "down", "c")
    cables(one, "down", "p")
    lib.wait_for(lambda: any(takeovers(lab)), 90, 0.2)
    results.equal("the survivor at a direct cable waits, and then takes over", ("lost a network link" in log(one), takeovers(lab)), (True, [1, 0]))


def fabric_agent(lab, results):
    with open(lab.agent, "a", encoding="utf-8") as f:
        f.write('# device_opt = ["fabric_fencing"]\n')
    results.check("the status does not count on a fabric agent", lib.wait_until(
        lambda: "while the host runs" in str(lab.status("host1")["warnings"]), 15, 0.3))
    said = remedy.on(lab, "host1", "doctor", "--config", os.path.join(lab.members[0].folder, "tesserad.conf")).stdout
    results.check("nor does the doctor", "FENCE_HOOK_FAILS" in said and "while the host runs" in said)


def broken_during_a_call(lab, results):
    """The hosts try a changed hook by themselves. That call has begun before the fault, so it cannot answer the operator's question."""
    lab.write("", '#!/bin/sh\n[ ! -e "$0.fails" ] || exit 1\ntouch "$0.asks.$TESSERA_FENCE_HOST"\nsleep 1.5\n')
    lib.wait_for(lambda: os.path.exists(lab.agent + ".asks.host2"), 60, 0.02)
    lab.write(".fails", "")
    said = remedy.on(lab, "host1", "doctor", "--config", os.path.join(lab.members[0].folder, "tesserad.conf")).stdout
    results.check("the doctor tries the hook as it is now", "FENCE_HOOK_FAILS" in said, said.partition("\n")[0])


def become_neighbour(lab, member):
    with lib.Client(lab, member.name) as client:
        client.call("GET", "/healthcheck", token=False)


def add_gone_neighbours(member, count):
    for gone in range(200, 200 + count):
        member.inside("ip", "neigh", "add", f"{IP4.rpartition('.')[0]}.{gone}", "lladdr", f"02:00:00:00:00:{gone:x}", "nud", "stale", "dev", "clients")


def both_vlans_lost(lab, results):
    one, two = lab.members
    arm(lab, one, two)
    add_gone_neighbours(one, 24)
    become_neighbour(lab, one)
    lab.lose_client_vlan(one.name)
    netlab.run("ip", "link", "set", f"p{one.number}", "no" + netlab.BRIDGE)
    lib.wait_for(lambda: any(takeovers(lab)), 90, 0.2)
    results.equal("the healthy host switches off the one that only has its carrier left", (fenced(lab), takeovers(lab)), ([one.name], [0, 1]))


def address_answer_becomes(lab, member, answer, seconds):
    return lib.wait_until(lambda: (lab.status(member.name) or {}).get("service", {}).get("address", {}).get("answer") == answer, seconds, 0.3)


def survivor_without_vlan(lab, results):
    """After a takeover, no other host can try the survivor's API. No client comes either."""
    one, two = lab.members
    says = functools.partial(address_answer_becomes, lab, one)
    arm(lab)
    two.process.kill()
    cables(two, "down", "c")
    lib.wait_for(lambda: any(takeovers(lab)) and (lab.status(one.name) or {}).get("ready") and says("yes", 1), 90, 0.2)
    one.inside("ip", "neigh", "flush", "dev", "clients")
    results.check("the silence of the dead host is no sign of a lost VLAN", not says("partly", 15))
    become_neighbour(lab, one)
    results.check("an idle survivor has no doubt about its address", says("yes", 30) and not says("partly", 10))
    lab.lose_client_vlan(one.name)
    results.check("it notices that it has lost the clients' VLAN", says("partly", 60))
    add_gone_neighbours(one, 8)
    netlab.run("ip", "link", "set", f"c{one.number}", netlab.BRIDGE, "clients")
    results.check("and that it is back, although most neighbours are gone", says("yes", 120))


def blobs(member):
    return os.path.join(member.folder, "data", "blobs")


def restart(lab, member, *through):
    member.process.terminate()
    member.process.wait()
    member.start(*through)
    lib.wait_for(lambda: len(lab.status(member.name)["hosts"]) == 2 and lab.whole(), 60, 0.3)


def await_no_storing(lab, member):
    def can_store(asked):
        return next(host for host in lab.status(asked.name)["hosts"] if host["name"] == member.name)["report"]["can"]["store"]
    lib.wait_for(lambda: not any(can_store(asked) for asked in lab.members), 60, 0.3)


def leave_no_room(lab, member):
    """The host starts again with an image disk that is smaller than its reserve."""
    script = 'cp -a "$0" "$0.copy" && mount -t tmpfs -o size=16m none "$0" && cp -a "$0.copy/." "$0" && exec "$@"'
    restart(lab, member, "unshare", "--mount", "sh", "-c", script, blobs(member))
    await_no_storing(lab, member)


def first_is_full(lab, results):
    one, two = lab.members
    leave_no_room(lab, one)
    arm(lab, one, two)
    lab.cut(one.name, two.name)
    lib.wait_for(lambda: any(takeovers(lab)), 90, 0.2)
    results.equal("the host with room switches the full one off, although it is second", (fenced(lab), takeovers(lab)), ([one.name], [0, 1]))


def only_hook_is_full(lab, results):
    one, two = lab.members
    two.settings = {"fence_hook": ""}
    restart(lab, two)
    leave_no_room(lab, one)
    arm(lab, one, two)
    for member in lab.members:
        member.inside("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", "9294", "-j", "DROP")
    lib.wait_for(lambda: fenced(lab) or log(one).count("cannot store images, so it waits") >= 2, 90, 0.2)
    results.equal("a full host with the only hook leaves the other one running, and says why", fenced(lab), [])
    two.process.kill()
    arm(lab)
    cables(two, "down", "c")
    results.check("it takes over when the other one dies", lib.wait_until(lambda: takeovers(lab) == [1, 0], 90, 0.2))


def only_hook_behind_firewall(lab, results):
    one, two = lab.members
    says = functools.partial(address_answer_becomes, lab, one)
    two.settings = {"fence_hook": ""}
    restart(lab, two)
    arm(lab, one, two)
    rules = [[chain, "!", side, "lo", "-p", "tcp", "--dport", "9292:9294", "-j", "DROP"] for chain, side in (("INPUT", "-i"), ("OUTPUT", "-o"))]
    for rule in rules:
        one.inside("iptables", "-w", "-A", *rule)
    lib.wait_for(lambda: (status := lab.status(one.name)) and status["ready"] and "NEW_GENERATION" in str(status["warnings"]), 120, 0.2)
    results.check("after a takeover behind its own firewall, a host doubts that clients reach it", says("partly", 30) and not says("yes", 10))
    results.check("and the remedy names that firewall", "own firewall" in str(lab.status(one.name)["warnings"]))
    one.inside("iptables", "-w", "-D", *rules[0])
    lab.authenticate("virtual", timeout=10)
    results.check("the first client ends the doubt, although the data port is still blocked", says("yes", 30))


def without_image_disk(lab, results):
    one, two = lab.members
    arm(lab)
    os.rename(blobs(one), blobs(one) + ".away")
    await_no_storing(lab, one)
    two.process.kill()
    cables(two, "down", "c")
    lib.wait_for(lambda: fenced(lab) or log(one).count("cannot read its image disks, so it waits") >= 2, 90, 0.2)
    results.equal("a host that could not start again does not fence, and says why", fenced(lab), [])
    os.rename(blobs(one) + ".away", blobs(one))
    results.check("it takes over when its disk is back", lib.wait_until(lambda: takeovers(lab) == [1, 0], 90, 0.2))


def run_case(case):
    results = lib.Results(f"fence_safety, {case.__name__}")
    with Lab(2) as lab:
        results.check("the pair forms", lab.whole())
        case(lab, results)
        if results.failed:
            lab.keep_logs()
    return results.close()


def main():
    results, why = lib.Results("fence_safety"), netlab.unavailable()
    agents(results)
    if why:
        results.skip(why)
        return results.close()
    children = []
    for case in (false_off, cable_out, direct_cable, fabric_agent, broken_during_a_call, both_vlans_lost, survivor_without_vlan,
                 first_is_full, only_hook_is_full, only_hook_behind_firewall, without_image_disk):  # they mostly wait
        if (pid := os.fork()) == 0:
            raise SystemExit(run_case(case))
        children.append(pid)
    results.equal("all cases pass", [os.waitpid(pid, 0)[1] for pid in children], [0] * len(children))
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
