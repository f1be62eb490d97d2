"""docs/two-hosts.md on loopback: planned stops, `cluster takeover`, and fence_hook. With LONG=1 also hooks that fail and hang, takeovers
on both sides, and the last release as the other host. test_two_hosts_network.py has the virtual IP and broken links."""
import os
import pathlib
import re
import signal
import subprocess
import threading
import time

import lib
from lib import blame, machines, remedy
from lib.pairs import OPTIONS, in_step, mark, voters, with_agents

PAIR = {"EVEN_VOTERS": "there are two hosts", "FEW_IMAGE_HOSTS": "there are two hosts"}


class Uploader(threading.Thread):
    """Uploads through one host until it is ended, and notes each refusal."""

    def __init__(self, host):
        super().__init__(daemon=True)
        self.host, self.ending, self.images, self.refused = host, threading.Event(), [], []
        self.start()

    def run(self):
        while not self.ending.wait(0.05):
            try:
                self.images.append(self.host.upload(len(self.images)))
            except (lib.ClusterFailure, *lib.NETWORK_ERRORS) as error:
                self.refused.append(str(error))

    def end(self):
        self.ending.set()
        self.join()
        return self


def planned_stops(site, results):
    one, two = site.cluster(2)
    in_step(one, two)
    for away, stays in ((one, two), (two, one)):
        uploader = Uploader(stays)
        away.stop()
        count = len(uploader.images)
        results.check(f"uploads go on without {away.name}", lib.wait_until(lambda: len(uploader.images) > count + 1, 20))
        results.check("the status says that new data has one copy", "one copy" in stays.warns("ONE_VOTER"), str(stays.warnings()))
        blame.only(site, results, "a stopped host", [stays.name], "ONE_VOTER", follows={"HOST_DOWN": "it is stopped"}, besides=PAIR)
        away.start().ready()
        results.equal("no request was refused", uploader.end().refused, [])
    results.check("the hosts get their votes back", in_step(one, two) and "ONE_VOTER" not in one.warnings())

    leader, other = (one, two) if one.status()["leader"] == one.name else (two, one)
    other.must("host", "maintenance", leader.name, "on")
    results.check("maintenance hands the vote over", lib.wait_until(lambda: voters(other) == [other.name], 20), str(voters(other)))
    cost = next(h["crash"]["text"] for h in other.status()["tolerance"]["hosts"] if h["host"] == other.name)
    results.check("the status says what the loss of the only voter would cost", "changes would be refused" in cost, cost)
    other.stop().start()
    results.check("the only voter can stop too, because the vote goes back first", other.ready())
    lib.wait_for(lambda: voters(other) == [other.name] == voters(leader), 20)
    leader.kill()
    image = lib.wait_until(lambda: other.hosts()[leader.name]["state"] == "down", 30, 0.2) and other.upload(100)
    other.kill()
    leader.start()
    results.check("a host that is recorded as down knows that it runs", lib.wait_until(
        lambda: [h["state"] for h in (leader.hosts()[leader.name], leader.hosts()[other.name])] == ["up", "suspect"], 20, 0.2))
    code, said = leader.command("cluster", "takeover", "--yes")
    results.check("a host that gave its vote away does not take over", code == 3 and "--accept-loss" in said and "last contact" in said, said)
    results.equal("nor through the API", leader.call("POST", "/v1/takeover", {}).status, 409)
    other.start().ready()
    other.must("host", "maintenance", leader.name, "off")
    results.check("the vote returns when maintenance ends", in_step(one, two) and leader.serves(image))


def stop_before_hearing(site, results):
    """The test stops host2, the only voter, just after host1 has started. It pauses host2 during that start, so that host2 gets the
    signal before it has read any message from host1."""
    one, two = site.cluster(2)
    in_step(one, two)
    one.stop()
    lib.wait_for(lambda: voters(two) == [two.name], 20)
    time.sleep(1)  # the last answers of host1 no longer count
    lib.pause(two.process.pid)
    one.start()
    two.process.terminate()
    os.kill(two.process.pid, signal.SIGCONT)
    results.equal("the only voter stops in order", two.process.wait(60), 0)
    results.equal("and leaves its vote to a host that it had not heard yet", voters(one), [one.name])
    results.check("which accepts uploads", one.serves(one.upload(1)))


def all_in_maintenance(site, results):
    one, two = site.cluster(2, replicas=2)
    in_step(one, two)
    for host in (two, one):
        one.must("host", "maintenance", host.name, "on")
    blame.only(site, results, "both hosts are in maintenance", [one.name], "NO_HOST_IN_SERVICE",
               besides={**PAIR, "ONE_VOTER": "one of them may have handed its vote over"})
    remedy.mend(site, results, "NO_HOST_IN_SERVICE", one.name, HOST=one.name)


def only_voter_crashes(site, results):
    one, two = site.cluster(2)
    one.upload(1)
    in_step(one, two)
    two.must("host", "maintenance", one.name, "on")
    lib.wait_for(lambda: voters(one) == [two.name], 20)
    two.kill()
    results.check("a host without a vote notices that its leader is dead", two.name in one.warns("HOST_DOWN") and not one.status()["leader"],
                  str(one.warnings()))
    two.start().ready()
    one.stop()
    lib.wait_for(lambda: two.hosts()[one.name]["state"] == "down", 30, 0.2)
    two.stop()
    one.start()
    time.sleep(11)  # a host believes for ten seconds that the leader has yet to record its start
    results.equal("a host that starts first calls neither itself down nor its images unavailable",
                  (one.hosts()[one.name]["state"], {"IMAGES_UNAVAILABLE", "PORT_BLOCKED"} & set(one.warnings())), ("up", set()))


def removal(site, results):
    one, two = site.cluster(2)
    image = one.upload(1)
    in_step(one, two)
    for words in (("--zone", "a", "--zone", "b"), ("--zone=a", "--zone=b"), (two.name, "--zone")):
        results.equal(f"ok-to-stop {' '.join(words)} is wrong usage", one.command("ok-to-stop", *words)[0], 2)
    code, said = one.command("host", "remove", two.name, "--yes")
    results.check("the refusal advises stopping the host first", code != 0 and "stop it first" in said, said)
    two.stop()
    lib.wait_for(lambda: one.hosts()[two.name]["state"] == "down", 30, 0.2)
    code, said = one.command("host", "remove", two.name, "--yes")
    results.check("that advice works", code == 0 and one.serves(image) and one.serves(one.upload(2)), said)


def off_after_removal(site, results):
    one, two = site.cluster(2)
    one.must("host", "remove", two.name, "--force", "--yes")
    two.kill()
    results.check("a removed host may be switched off at once", one.serves(one.upload(1)))


def takeover(site, results):
    one, two = site.cluster(2, replicas=1, write_replicas=1)
    in_step(one, two)
    gone = one.upload(4)
    chunks = list((one.data / "blobs" / "chunks").glob("*/*"))
    here, there = one.upload(1), two.upload(2)
    large = one.create("large"), bytes(lib.Body(5, 24 * lib.MIB))
    one.call("PUT", f"/v2/images/{large[0]}/file", large[1], {"Content-Type": "application/octet-stream"})
    code, said = one.command("cluster", "takeover", "--yes")
    results.check("a takeover is refused while the other host answers", code == 3 and "still answers" in said, said)
    results.equal("a misspelt request is refused", one.call("POST", "/v1/takeover", {"chek": True}).status, 400)
    two.kill()
    for chunk in chunks:
        chunk.unlink()
    results.check("the status names the command", "tessera cluster takeover" in one.warns("NO_QUORUM"), str(one.warnings()))
    code, said = one.command("cluster", "takeover")
    results.check("it names an image whose files are gone from the disk", gone[0] in said, said)
    results.check("without --yes it names the image that this host lacks, and changes nothing",
                  code == 3 and there[0] in said and here[0] not in said and not one.generation().get("id"), said)
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "image", "download", large[0]],
                          stdout=subprocess.PIPE) as download:
        begun = download.stdout.read(1000)
        code, said = one.command("cluster", "takeover", "--yes")
        results.check("the survivor takes over in the same process", code == 0 and one.process.poll() is None, said)
        results.check("a running `image download` continues", begun + download.stdout.read() == large[1] and download.wait() == 0)
    results.check("the advice is for a takeover", remedy.of(site, one.name, "NEW_GENERATION").startswith("After a takeover"))
    later = one.upload(3)
    results.equal("a second takeover is refused", one.command("cluster", "takeover", "--yes")[0], 3)
    two.start()
    results.check("the other host rejoins by itself and keeps its images",
                  in_step(one, two) and one.serves(there) and two.serves(later) and two.serves(here))
    if lib.LONG:
        files = len(one.files())
        one.call("DELETE", f"/v2/images/{later[0]}")
        results.check("a deleted image still frees its space", lib.wait_until(lambda: len(one.files()) < files, 90, 0.2))


def calls(agent):
    with open(agent + ".log", "a+", encoding="utf-8") as f:
        f.seek(0)
        return [line.strip() for line in f if line.strip().endswith("action=off")]


def hooks_show(hosts, problem):
    """All hosts show the problem, and do not count on the hooks. With None, they count on them."""
    def agrees(host):
        text = host.warnings().get("EVEN_VOTERS", "")
        return host.status()["tolerance"]["any_host"] == (not problem) and (problem in text if problem else not text)
    return lib.wait_until(lambda: all(agrees(host) for host in hosts), 20, 0.1)


def changed_hooks(site, results, agent, *hosts):
    """The hosts notice each change without `tessera doctor`."""
    one, two = hosts
    options = pathlib.Path(site.dir, "options")
    os.rename(agent, agent + ".away")
    results.check("a hook that disappears is noticed", hooks_show(hosts, "is not installed"), str(one.warnings()))
    if lib.LONG:
        in_step(one.stop().start(), two)
        results.check("and still after a restart", lib.wait_until(
            lambda: "is not installed" in two.hosts()[one.name]["report"].get("fence_error", ""), 20, 0.1))
    mark(agent, "repeats")
    options.write_text(f"token={'SESAME ' * 30}opens\nip=192.0.2.7\npassword=HUNTER2\r\nbmc_pin = G\u00e4TE77 \nlanplus=1\n", encoding="utf-8")
    os.rename(agent + ".away", agent)
    results.check("a hook's error keeps what is no secret", hooks_show(hosts, "*** ip=192.0.2.7 password=***  bmc_pin = ***  lanplus=1"),
                  str(one.warnings()))
    said = one.command("doctor")[1]
    texts = [said, str(one.status()), str(two.status()), one.log(), two.log()]
    results.equal("no secret is in doctor's output, a status or a log", [text for text in texts if re.search("HUNTER|SESAME|TE77", text)], [])
    options.chmod(0o644)
    results.equal("doctor warns of options that others can read",
                  ["FENCE_OPTIONS_EXPOSED" in text for text in (said, one.command("doctor")[1])], [False, True])
    mark(agent, "works")
    options.write_text(OPTIONS, encoding="utf-8")
    results.check("new options are tried", hooks_show(hosts, None), str(one.warnings()))


def doctor_on_the_follower(results, agent, hosts):
    """A follower's status has the outcome of a trial only after its report has been to the leader and back."""
    follower = next(host for host in hosts if host.status()["leader"] != host.name)
    outdated = []
    for _ in range(10):
        mark(agent, "fails")
        follower.command("doctor")
        mark(agent, "works")
        said = follower.command("doctor")[1]
        outdated += re.findall(f"host {follower.name} cannot take over.*", said)
    results.equal("doctor never repeats the failure of a hook that has just worked", outdated, [])


def fencing(site, results):
    agent, one, two = with_agents(site)
    results.check("the hosts try their hooks when they meet", hooks_show((one, two), None) and os.path.exists(agent + ".log"))
    for way, finding in (("fails", "no route to the BMC"), ("off", "another machine"), ("works", None)):
        mark(agent, way)
        said = one.command("doctor")[1]
        results.check(f"doctor tries a hook that {way}", finding in said if finding else "fence_hook" not in said, said)
        results.check("the status of both hosts agrees", lib.wait_until(lambda: all(
            (host.status()["tolerance"]["any_host"], "fence_hook" in host.warnings().get("EVEN_VOTERS", "")) == (not finding, bool(finding))
            for host in (one, two)), 10), str(two.warnings()))
    doctor_on_the_follower(results, agent, (one, two))
    changed_hooks(site, results, agent, one, two)
    two.kill()
    results.check("the survivor takes over by itself", lib.wait_until(lambda: one.generation().get("id") and one.ready(), 40, 0.1))
    results.equal("the hook got its options, and then the host and the action", calls(agent),
                  ["ip=192.0.2.7 action=reboot nodename=host2 action=off"])
    results.check("uploads work at once", one.serves(one.upload(1)))


def bad_hooks(site, results):
    agent, one, two = with_agents(site, fence_timeout_ms="4s")
    for way, text in (("fails", "no route to the BMC"), ("hangs", "longer than 4 s")):
        mark(agent, way)
        two.kill()
        lib.wait_at_most(lambda: "FENCE_FAILED" in one.warnings(), 60, 0.3)
        results.check(f"a hook that {way} means no takeover", text in one.warns("FENCE_FAILED") and not one.generation().get("id"),
                      str(one.warnings()))
        blame.only(site, results, "no takeover", [one.name], "FENCE_FAILED", follows={"NO_QUORUM": "host2 is dead"},
                   besides={**PAIR, "HOST_DOWN": "host2 is dead"}, seconds=10)
        two.start()
        results.check("the warning ends when the host is back", in_step(one, two) and "FENCE_FAILED" not in one.warnings())
        results.check("but the status no longer counts on the hook", text in one.warns("EVEN_VOTERS"), str(one.warnings()))
    mark(agent, "works")
    code, said = one.command("doctor")
    results.check("a status call does not make up for the failed off", code != 0 and "touch" in said and "EVEN_VOTERS" in one.warnings(), said)
    os.utime(agent)
    results.check("a hook that works again is noticed", lib.wait_until(lambda: "EVEN_VOTERS" not in one.warnings(), 60, 0.5))
    before = calls(agent)
    lib.pause(one.process.pid)
    two.kill()
    time.sleep(2.5)
    os.kill(one.process.pid, signal.SIGCONT)
    time.sleep(14)
    results.equal("a host that was paused does not fence", calls(agent), before)
    one.kill().start()
    time.sleep(14)
    results.equal("nor does one that was restarted", calls(agent), before)


def both_sides(site, results):
    one, two = site.cluster(2)
    in_step(one, two)
    two.kill()
    one.must("cluster", "takeover", "--yes")
    mine = one.upload(1)
    one.kill()
    two.start().must("cluster", "takeover", "--yes", "--accept-loss")
    theirs = two.upload(2)
    one.start()
    results.check("hosts that both took over say so when they meet", all(host.warns("GENERATION_SPLIT") for host in (one, two)))
    results.check("the advice says that clients may reach both, and is against a removal",
                  "reach both sides" in remedy.of(site, one.name, "GENERATION_SPLIT") and "Do not remove" in remedy.of(site, one.name, "HOST_DOWN"))
    results.equal("a field names the separate host",
                  [w.get("separate_host") for w in site.status(one.name)["warnings"] if w["code"] == "HOST_DOWN"], [two.name])
    for words, refused in ((("ok-to-stop", two.name), 1), (("host", "remove", two.name, "--yes"), 3)):
        code, said = one.command(*words)
        results.check(f"{' '.join(words)} is refused", code == refused and "separate cluster" in said, said)
    results.check("neither deletes anything", one.serves(mine) and two.serves(theirs))


if __name__ == "__main__":
    raise SystemExit(machines.run("two_hosts", planned_stops, stop_before_hearing, removal, off_after_removal, takeover, fencing,
                                  *([all_in_maintenance, only_voter_crashes, bad_hooks, both_sides] if lib.LONG else [])))
