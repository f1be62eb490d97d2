"""Brings clusters into the states that messages and pages have remedies for, types each remedy as it is written, and sees the trouble
end with all images whole. Other scenarios type the remedies of the states that they reach anyway; test_remedies.py knows which."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time

import lib
from lib import machines, pairs, privileges, product_texts, remedy
from lib.bent import DAY_S, preloaded

SLOW = True


def well(results, what, hosts, *images):
    """These hosts are one cluster without errors, and each serves the images."""
    results.check(f"{what}: the cluster works, with all images", machines.await_voters(*hosts) and
                  lib.wait_until(lambda: all(host.status()["health"].lower() != "error" for host in hosts), 30, 0.2) and
                  all(host.serves(image) for host in hosts for image in images), str(hosts[-1].warnings() or ""))


def refusal(host, *words):
    code, said = host.command(*words)
    if code == 0:
        raise lib.ClusterFailure(f"{words} is not refused: {said}")
    return said


def logged(host, words):
    lib.wait_for(lambda: words in host.log(), 30, 0.1)
    return host.log()


def fails_to_start(host):
    before = len(host.log())
    done = remedy.run("tesserad", "--config", host.config)
    return host.log()[before:] or done.stderr


def damage_log(host):
    for vote in ("vote1", "vote2"):
        (host.data / "raft" / vote).write_bytes(b"")
    return host


def keeps_orphans(host):
    return any(note["code"] == "ORPHANS_KEPT" for note in host.status()["notes"])


def orphans_gone(results, host, *images):
    results.check("no orphans are kept any more, and the images are whole",
                  lib.wait_until(lambda: not keeps_orphans(host), 20) and all(host.serves(image) for image in images))


def recovered(host, image):
    """Whether the data of this image is served under another id."""
    found = [i["id"] for i in host.call("GET", "/v2/images").json()["images"] if i["name"].startswith("recovered-")]
    return any(host.call("GET", f"/v2/images/{i}/file").data == image[1] for i in found)


# ---- one host ----------------------------------------------------------------------------------------

def one_host(site, results):
    host = site.machine().start()
    remedy.follow(site, results, "Form a cluster with", host.command("doctor")[1], "host1", only="tessera cluster init")
    image = host.upload(1)
    remedy.mend(site, results, "FEW_IMAGE_HOSTS", "host1", N="1")
    looking = {command for text in product_texts.messages() for command in remedy.commands(text) if product_texts.LOOKING.fullmatch(command)}
    looking = {re.sub(r"(image (?:show|versions))(?: %s|$)", rf"\1 {image[0]}", command) for command in looking if "ok-to-stop" not in command}
    remedy.type_all(site, results, sorted(looking), "host1", "host1", {"COMMAND": "status", "FILE": str(host.data / "certs" / "ca.pem")})

    backup, warning = f"{site.dir}/backup", refusal(host, "host", "reset")
    remedy.follow(site, results, "Make one first with", warning, "host1", only="tessera backup create", FILE=backup)
    newer = host.upload(2)
    host.must("host", "reset", "--yes")
    remedy.follow(site, results, "nothing serves them until", warning, "host1", only="tessera restore", FILE=backup)
    well(results, "after the reset of the only voter", [host], image)
    lib.wait_for(lambda: keeps_orphans(host), 20)
    remedy.follow(site, results, "see `tessera orphans`, and then run", host.must("status"), "host1", only="tessera orphans")
    results.check("the newer image is back", recovered(host, newer))
    orphans_gone(results, host, image)


def ways_to_restore(site, results):
    host = site.machine().start()
    remedy.follow(site, results, "in no cluster yet: waiting for", host.log(), "host1")
    image, backup = host.upload(1), host.backup("backup")
    remedy.follow(site, results, "TOKEN` or `tessera restore FILE`.\n", host.must("host", "reset", "--yes") + "\n", "host1", only="tessera restore", FILE=backup)
    well(results, "after what the reset said", [host], image)
    remedy.follow(site, results, "and has images of cluster", refusal(host.reset().start(), "status"), "host1", only="tessera restore", FILE=backup)
    well(results, "after what the status said", [host], image)
    remedy.follow(site, results, "Form a cluster with", host.reset().start().command("doctor")[1], "host1", only="tessera restore", FILE=backup)
    well(results, "after what the doctor said", [host], image)

    done = remedy.follow_page(site, results, "tessera restore FILE --drill", host.reset().start().name, FILE=backup)
    remedy.follow(site, results, "alone. `tessera host reset` ends it", done.stdout.partition("Next:")[0], "host1")
    host.must("restore", backup, "--drill")
    remedy.mend(site, results, "DRILL", "host1")
    host.must("restore", backup, "--drill")
    remedy.follow_page(site, results, "Until then, it refuses a drill with a newer backup", "host1")
    host.must("restore", backup)
    results.check("the drill is over", "DRILL" not in host.warnings() and host.serves(image))

    (host.stop().data / "resetting").write_text("nonsense", encoding="utf-8")
    said = fails_to_start(host)
    (host.data / "resetting").unlink()
    remedy.follow(site, results, "is damaged: remove it, and run", said, "host1")
    host.start().must("restore", backup)
    said = refusal(host.stop(), "host", "reset")
    remedy.follow(site, results, "To reset a host that is not running", said, "host1", FILE=str(host.config))
    host.start().must("restore", backup)
    well(results, "after resets of a stopped host", [host], image)


def files_and_names(site, results):
    host = site.machine(host_name="")
    host.start().must("cluster", "init")
    image = host.upload(1)
    host.must("host", "rename", socket.gethostname(), "elder")
    done = host.stop().start().ready() and remedy.follow(site, results, "To rename it, use", host.log(), "host1", NEW="younger")
    results.check("the host has the new name", done and lib.wait_until(lambda: "younger" in host.hosts(), 20) and host.serves(image))

    secret = pathlib.Path(site.dir, "secret")
    secret.write_text("a password\n", encoding="utf-8")
    secret.chmod(0o644)
    other = site.machine(identity="keystone", keystone_url=f"http://127.0.0.1:{site.base + 300}/v3", keystone_username="tessera",
                         keystone_password_file=secret)
    other.start().call("POST", "/v1/init", {})
    remedy.follow(site, results, "is open to everybody", logged(other, "is open to everybody"), other.name)
    results.check("the host starts then", other.kill().start().ready())


def owners_and_modes(site, results):
    """The host runs as user nobody, as a service does."""
    privileges.require("users")
    host, = site.cluster(1)
    image, program = host.upload(1), shutil.copy(os.path.join(lib.BIN, "tesserad"), site.dir)
    os.chmod(site.dir, 0o711)
    host.stop()
    subprocess.run(["chown", "-R", "nobody:", host.dir], check=True)
    words = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", program, "--config", host.config]

    def works():
        host.process = subprocess.Popen(words, stderr=subprocess.DEVNULL)
        results.check("the host starts then, with its image", host.ready() and host.serves(image))
        host.stop()

    os.chown(host.data / "raft" / "vote1", 0, 0)
    remedy.follow(site, results, "and this process runs as", remedy.run(*words).stderr, "host1")
    works()
    (host.data / "raft" / "vote1").chmod(0)
    remedy.follow(site, results, "does not let its owner", remedy.run(*words).stderr, "host1")
    works()


def with_bent_clock(site):
    """A cluster of one host, and a function that puts its clock so many seconds ahead."""
    host = site.machine()
    with contextlib.chdir(site.dir):
        host.start(LD_PRELOAD=preloaded(site.dir)).must("cluster", "init")
    return host, lambda seconds: pathlib.Path(site.dir, "bent-clock").write_text(str(seconds), encoding="utf-8")


def authority_expires(site, results):
    host, bend = with_bent_clock(site)
    image = host.upload(1)

    def nearly_expire():
        end = remedy.run("openssl", "x509", "-noout", "-enddate", "-in", host.data / "certs" / "ca.pem").stdout.strip().partition("=")[2]
        bend(int(ssl.cert_time_to_seconds(end) - time.time()) - 10 * DAY_S)
        return host.warns("CERT_EXPIRES")

    done = remedy.follow(site, results, "replace the authority (", nearly_expire(), "host1")
    remedy.follow(site, results, "which has both. Then", done.stdout, "host1")
    results.check("the warning is gone", lib.wait_until(lambda: "CERT_EXPIRES" not in host.warnings(), 40, 0.2) and host.serves(image))
    lib.wait_for(lambda: host.status()["authority_change"] is None, 40, 0.2)
    nearly_expire()
    remedy.mend(site, results, "CERT_EXPIRES", "host1", HOST="host1")
    results.check("the image is whole", host.serves(image))


# ---- joining -----------------------------------------------------------------------------------------

def joins(site, results):
    one, two = site.cluster(2)
    image, three = one.upload(1), site.machine().start()
    remedy.follow(site, results, "Form a cluster with", three.command("doctor")[1], "host3", "host1", only="tessera cluster join")
    hosts = [one, two, three]
    well(results, "after what the doctor said", hosts, image)
    remedy.follow(site, results, "TOKEN` or `tessera restore FILE`.\n", three.must("host", "reset", "--yes") + "\n", "host3", "host1", only="tessera cluster join")
    well(results, "after what the reset said", hosts, image)
    one.must("host", "maintenance", "host3", "on")
    done = remedy.follow(site, results, "and has images of cluster", refusal(three.reset().start(), "status"), "host3", "host1",
                         only="tessera cluster join")
    remedy.follow(site, results, "is still in maintenance", done.stdout + done.stderr, "host3")
    well(results, "after what the status said", hosts, image)
    results.check("the maintenance has ended", not one.hosts()["host3"].get("maintenance"))

    said = refusal(one, "host", "role", "host3", "witness")
    one.must("host", "remove", "host3", "--force", "--yes")
    remedy.follow(site, results, "and join it again as a witness", said, "host3")
    three.join(one, "--role", "witness")
    results.equal("it is a witness", one.hosts()["host3"]["roles"], ["witness"])
    well(results, "with a witness", hosts, image)


def tokens(site, results):
    one, bend = with_bent_clock(site)
    two, three = site.machine().start(), site.machine().start()
    image, token = one.upload(1), one.must("cluster", "token", "create")
    bend(7200)
    said = refusal(two, "cluster", "join", token)
    bend(0)
    token = remedy.follow(site, results, "the join token expired", said, "host2", "host1").stdout.strip()
    one.stop()
    with socket.create_server(("127.0.0.1", one.ports[0])) as server:  # host1 dies while it answers
        thread = threading.Thread(target=lambda: server.accept()[0].close())
        thread.start()
        said = refusal(two, "cluster", "join", token)
        thread.join()
    one.start().ready()
    token = remedy.follow(site, results, "ended or was cut off", said, "host2", "host1").stdout.strip()
    two.must("cluster", "join", token)
    done = remedy.follow(site, results, "a token works once", refusal(three, "cluster", "join", token), "host3", "host1")
    three.must("cluster", "join", done.stdout.strip())
    well(results, "after three new tokens", [one, two, three], image)


def full_cluster(site, results):
    """One machine joins under ever new names and addresses."""
    hosts = site.cluster(3)
    image, spare = hosts[0].upload(1), site.machine()
    for number in range(4, 66):
        shutil.rmtree(spare.kill().data)
        spare.configure(host_name=f"spare{number}", advertise_address=f"127.0.0.{number}",
                        **{f"{kind}_listen": f"127.0.0.{number}:{port}" for kind, port in zip(("api", "peer", "raft"), spare.ports)})
        token = hosts[0].must("cluster", "token", "create")
        reply = spare.start().call("POST", "/v1/join-cluster", {"token": token})
    remedy.follow(site, results, "and accepts no more", reply.json()["error"]["message"], "host1", HOST="spare4")
    spare.must("cluster", "join", token)
    results.check("the last host has joined", spare.serves(image))


def removed_host(site, results):
    one, _, three = hosts = site.cluster(3)
    image = one.upload(1)

    def removed():
        one.must("host", "remove", "host3", "--force", "--yes")
        return three.warns("HOST_REMOVED")

    def back(what):
        remedy.join_again(site, results, "host3", "host1")
        well(results, what, hosts, image)

    warning, service = removed(), three.status()["service"]
    results.equal("a removed host promises nothing", [action for action in ("login", "download", "upload") if service[action]["answer"] == "yes"], [])
    remedy.follow(site, results, "or has the disk of an earlier", warning, "host3")
    back("after the warning's text")
    remedy.follow(site, results, "or came back with the disk of", removed() and three.log(), "host3")
    back("after the log")
    removed()
    said = lib.wait_until(lambda: "use this one" in (text := three.call("POST", "/v2/images", {}).json()["error"]["message"]) and text, 40, 0.5)
    _, findings = three.command("doctor")
    results.check("its doctor blames no hook", "HOST_REMOVED" in findings and "FENCE_HOOK_FAILS" not in findings, findings.partition("\n")[0])
    remedy.follow(site, results, "To use this one again", said or "", "host3")
    back("after a refused change")
    remedy.follow(site, results, "use another one, or run", removed() and three.command("image", "list")[1], "host3")
    back("after a stale list")
    three.stop()
    lib.wait_for(lambda: one.command("host", "remove", "host3", "--force", "--yes")[0] == 0, 30, 0.5)  # until its last report is too old
    remedy.follow(site, results, "removed from the cluster: run", logged(damage_log(three).start(), "removed from the cluster: run"), "host3")
    back("after a refused rejoin")
    three.kill()
    remedy.follow_page(site, results, "It is gone for good.", "host1", HOST="host3")
    well(results, "without the host", hosts[:2], image)


def damaged_files(site, results):
    one, _, three = hosts = site.cluster(3)
    image = one.upload(1)

    def back(what):
        remedy.join_again(site, results, three.start().name, "host1")
        well(results, what, hosts, image)

    (three.stop().data / "host.json").write_text("{", encoding="utf-8")
    remedy.follow(site, results, "own file back from a copy", fails_to_start(three), "host3")
    back("without host.json")
    (three.stop().data / "certs" / "cluster.key").write_bytes(b"")
    results.equal("a host without its key exits with 65", remedy.run("tesserad", "--config", three.config).returncode, 65)
    remedy.follow_page(site, results, "exits with 65", "host3")
    back("without cluster.key")
    key = three.stop().data / "certs" / "cluster.key"
    key.write_bytes(key.read_bytes().translate(bytes.maketrans(b"01234567", b"12345670")))
    (three.data / "certs" / "host.pem").unlink()
    remedy.follow(site, results, "its files cannot be regenerated", fails_to_start(three), "host3")
    back("with a wrong key and no certificate")
    (three.stop().data / "certs" / "host.pem").unlink()
    (damage_log(three).data / "damage.json").write_text(json.dumps({"code": "LOG_DAMAGED", "reason": "no vote", "nonce": "00" * 16}), encoding="utf-8")
    remedy.follow(site, results, "And certs/ in data_dir is damaged", fails_to_start(three), "host3")
    back("with a damaged log and no certificate")


def older_disks(site, results):
    one, _, three = hosts = site.cluster(3)
    image, snapshot = one.upload(1), pathlib.Path(site.dir, "snapshot")

    def go_back(meanwhile, code):
        shutil.copytree(three.stop().data, snapshot)
        machines.await_voters(*hosts[:2], three.start())
        meanwhile()
        three.stop().data.rename(three.dir / code)
        snapshot.rename(three.data)
        results.check(f"an older disk shows {code}", three.start().warns(code), str(three.warnings()))

    def rejoin():
        remedy.join_again(site, results, three.reset().start().name, "host1")
        machines.await_voters(*hosts)

    def rotate():
        one.must("cert", "rotate-ca", "--yes"), one.must("cert", "rotate-ca", "--finish", "--yes")
        lib.wait_for(lambda: all(host.status()["authority_change"] is None for host in hosts), 40, 0.2)

    go_back(rejoin, "HOST_REMOVED")
    remedy.mend(site, results, "HOST_REMOVED", "host3", "host1")
    well(results, "after a disk of an earlier incarnation", hosts, image)
    go_back(rotate, "CERT_REFUSED")
    remedy.mend(site, results, "CERT_REFUSED", "host3", "host1")
    well(results, "after a disk of an earlier authority", hosts, image)

    clone = site.machine(host_name="host3")
    shutil.copytree(three.stop().data, clone.data, dirs_exist_ok=True)
    machines.await_voters(*hosts[:2], three.start())
    results.equal("a clone exits with 77", remedy.run("tesserad", "--config", clone.config).returncode, 77)
    results.check("the status says how to use it", "another `host_name`" in remedy.of(site, "host1", "HOST_TWICE"))
    clone.reset()
    clone.configure(host_name=clone.name)
    remedy.join_again(site, results, clone.start().name, "host1")
    results.check("the clone is a fourth host", lib.wait_until(
        lambda: [host["state"] for host in one.hosts().values()] == ["up"] * 4, 30, 0.2) and clone.serves(image) and three.serves(image))


def damaged_and_left_behind(site, results):
    """Two hosts have damaged logs and wait for a majority, and the third one is restored."""
    one, two, three = hosts = site.cluster(3)
    image, backup = one.upload(1), one.backup("backup", "--with-secrets")
    for host in hosts:
        host.kill()
    remedy.follow(site, results, "this host waits to rejoin its cluster", refusal(damage_log(one).start(), "restore", backup), "host1")
    one.must("restore", backup)
    damage_log(two).start(), damage_log(three).start()
    said = lib.wait_until(lambda: "To join the other cluster" in (text := two.command("status")[1]) and text, 30, 0.5) or ""
    remedy.follow(site, results, "To join the other cluster", said, "host2", "host1")
    remedy.follow(site, results, "or an operator joins it", three.log(), "host3", "host1")
    well(results, "after the damaged hosts have joined", hosts, image)


# ---- restore and recovery ----------------------------------------------------------------------------

def restore_page(site, results):
    one, two, three = site.cluster(3)
    image, backup, newer = one.upload(1), one.backup("backup"), one.upload(2)
    three.kill()
    for host in (one, two):
        remedy.follow_page(site, results, "1. On each host, run", host.name)
    remedy.follow_page(site, results, "2. On one host, run", "host1", FILE=backup)
    remedy.follow_page(site, results, "3. For each further host", "host2", "host1")
    remedy.follow_page(site, results, "1. Remove each host that will not come back", "host1", HOST="host3")
    remedy.follow_page(site, results, "3. If the backup has no secrets", "host1", USER="admin")
    remedy.follow_page(site, results, "6. Run `tessera image verify", "host1")
    said = remedy.on_terminal(site, "host1", "orphans", "--remove", answer=b"n\n")
    remedy.follow(site, results, "would make images of it instead", said.stdout + said.stderr, "host1")
    results.check("the newer image is back", recovered(one, newer))
    remedy.follow_page(site, results, "shows how much data belongs to no image", "host1")
    orphans_gone(results, one, image)
    well(results, "after the page", [one, two], image)
    results.check("and no host is awaited", "NEW_GENERATION" not in one.warnings() and recovered(two, newer))


def after_a_restore(site, results):
    one, two = hosts = site.cluster(2)
    image, backup = one.upload(1), one.backup("backup", "--with-secrets")

    def restore():
        return one.reset().start().must("restore", backup)

    remedy.follow(site, results, "on each other host. Then", restore(), "host2", "host1")
    well(results, "after what the restore said", hosts, image)
    restore()
    remedy.mend(site, results, "NEW_GENERATION", "host2", "host1", shown_by="host1")
    well(results, "after NEW_GENERATION", hosts, image)
    restore()
    remedy.follow(site, results, "The hosts keep such data until", two.reset().start().join(one), "host2")
    orphans_gone(results, one, image)


def two_clusters(site, results):
    one, two, three = hosts = site.cluster(3)
    image, backup = one.upload(1), one.backup("backup")
    one.reset().start().must("restore", backup)
    results.check("there are two clusters", two.warns("GENERATION_SPLIT") and two.ready())
    theirs = two.upload(2)
    values = {"IMAGE": theirs[0], "DIRECTORY": f"{site.dir}/export"}
    remedy.follow_page(site, results, "2. Copy images that only", "host2", only="tessera image export", **values)
    remedy.follow_page(site, results, "2. Copy images that only", "host1", only="tessera image import", **values)
    for host in (two, three):
        remedy.follow_page(site, results, "3. On each host of the other one", host.name, "host1")
    well(results, "after the page", hosts, image, theirs)


def recovery_page(site, results):
    one, two, three = site.cluster(3)
    image = one.upload(1)
    machines.await_voters(one, two, three)
    for host in (one, two, three):
        host.kill()
    done = remedy.follow_page(site, results, "2. On each host that is left", "host1", FILE=str(one.config))
    index = done.stdout.split("--recover ")[1].split()[0]
    done = remedy.follow_page(site, results, "3. On that host only", "host1", only="tesserad", FILE=str(one.config), INDEX=index)
    one.start().ready(), two.start()
    machines.await_voters(one, two)
    remedy.follow_page(site, results, "5. Remove the hosts that do not come back", "host1", HOST="host3")
    remedy.follow_page(site, results, "6. Run `tessera orphans`", "host1")
    orphans_gone(results, one, image)
    well(results, "after the page", [one, two], image)
    one.kill(), two.kill()
    words = ("tesserad", "--config", one.config, "--recover")
    done = remedy.run(*words, remedy.run(*words).stdout.split("--recover ")[1].split()[0])
    one.start().ready(), two.start()
    machines.await_voters(one, two)
    remedy.follow(site, results, "keep the data of images that this log lacks", done.stdout, "host1")
    orphans_gone(results, one, image)


def takeovers(site, results):
    agent, one, two = pairs.with_agents(site)
    image = one.upload(1)
    pairs.mark(agent, "fails")
    two.kill()
    remedy.mend(site, results, "FENCE_FAILED", "host1", only="tessera cluster takeover")
    well(results, "after FENCE_FAILED", [one], image)
    pairs.in_step(one, two.start())
    one.kill()
    two.warns("NO_QUORUM")
    remedy.follow_page(site, results, "does the same in one step", "host2")
    well(results, "after the page", [two], image)
    pairs.in_step(two, one.start())
    two.kill()
    remedy.follow(site, results, "is off and cannot be started", one.warns("NO_QUORUM"), "host1")
    well(results, "after NO_QUORUM", [one], image)


def needed_voter(site, results):
    """A host in maintenance counts as stopped, so the quorum needs the drained one."""
    one, two, three = site.cluster(3, replicas=1, write_replicas=1)
    image = two.upload(1)
    two.must("host", "maintenance", three.name, "on")
    remedy.follow(site, results, "Remove it while it runs", two.must("drain", one.name, "--yes"), two.name)
    one.kill()
    two.must("host", "maintenance", three.name, "off")
    well(results, "after the removal", [two, three], image)


# ---- long work ---------------------------------------------------------------------------------------

def large_upload(host, seed):
    image, data = host.create(f"large{seed}"), bytes(lib.Noise(seed, 24 * lib.MIB))
    host.call("PUT", f"/v2/images/{image}/file", data, {"Content-Type": "application/octet-stream"})
    return image, data


def jobs(site, results):
    one, two = site.cluster(2, replicas=1, write_replicas=1)
    three = site.machine(replicas=1, write_replicas=1).start()
    three.join(one)
    image = large_upload(three, 1)
    one.must("config", "set", "repair_mib_per_second", "1")

    def job(kind):
        return lib.wait_until(lambda: next((j["id"] for j in one.call("GET", "/v1/jobs").json()["jobs"] if j["id"].startswith(kind)), None), 30)

    one.must("image", "set-replicas", image[0], "2")
    remedy.follow(site, results, "a repair cannot be paused", refusal(one, "job", "pause", job("repair")), "host1", N="2")
    results.equal("the repair has that limit", one.must("config", "get", "repair_mib_per_second"), "2")
    output = pathlib.Path(site.dir, "drain")
    with output.open("w", encoding="utf-8") as file, subprocess.Popen(
            [os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "drain", "host3", "--yes"], stdout=file, stderr=file) as drain:
        try:
            one.must("job", "pause", job("drain"))
            lib.wait_for(lambda: "It is paused" in output.read_text(encoding="utf-8"), 30)
            remedy.follow(site, results, "It is paused.", output.read_text(encoding="utf-8"), "host1", ID=job("drain"))
            one.must("config", "unset", "repair_mib_per_second")
            results.equal("the drain ends", drain.wait(120), 0)
        finally:
            drain.kill()
    three.stop()
    remedy.follow(site, results, "If it stays away", output.read_text(encoding="utf-8"), "host1")
    well(results, "after the drain", [one, two], image)


def interrupted_rebalance(site, results):
    one, = site.cluster(1, replicas=1, write_replicas=1)
    images = [large_upload(one, seed) for seed in range(2)]
    two = site.machine(replicas=1, write_replicas=1).start()
    two.join(one)
    machines.await_voters(one, two)
    one.must("config", "set", "repair_mib_per_second", "4")
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "rebalance", "--yes"], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as rebalance:
        lib.wait_for(two.files, 30)
        rebalance.send_signal(signal.SIGINT)
        said = rebalance.communicate(timeout=60)[0]
    remedy.follow(site, results, "The rebalance continues", said, "host1")
    well(results, "after the rebalance", [one, two], *images)


def interrupted_verify(site, results):
    one, _, three = hosts = site.cluster(3)
    images = [one.upload(seed) for seed in range(3)]
    machines.await_voters(*hosts)
    first = max(image for image, _ in images)
    lib.pause(three.process.pid)
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "image", "verify", "--all", "--after", first],
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as verify:
        lib.wait_at_most(lambda: any(j["id"].startswith("verify") for j in one.call("GET", "/v1/jobs").json()["jobs"]), 3)
        verify.send_signal(signal.SIGINT)
        three.process.send_signal(signal.SIGCONT)
        said = verify.communicate(timeout=60)[1]
    well(results, "after the pause", hosts, *images)
    remedy.follow(site, results, "to continue: ", said, "host1")


def image_without_owner(cluster, results):
    path = pathlib.Path(cluster.dir, "disk.raw")
    path.write_bytes(bytes(lib.Noise(1, 100_000)))
    done = remedy.on(cluster, "host1", "image", "upload", path, "-o", "json")
    remedy.follow(cluster, results, "the image belongs to no project", done.stderr, "host1")
    with lib.Client(cluster, "host1", "demo") as client:
        results.equal("another project gets the image", client.download(json.loads(done.stdout)["id"])[1], lib.Noise(1, 100_000).sha256)


COSTLY = [ways_to_restore, files_and_names, owners_and_modes, authority_expires, joins, tokens, full_cluster, removed_host,
          damaged_files, older_disks, damaged_and_left_behind, restore_page, after_a_restore, two_clusters, recovery_page, takeovers,
          needed_voter, jobs, interrupted_rebalance, interrupted_verify]

if __name__ == "__main__":
    raise SystemExit(machines.run("remedies typed", one_host, *(COSTLY if lib.LONG else [])) |
                     (lib.run_test("an image without an owner", image_without_owner, hosts=1) if lib.LONG else 0))
