"""Timeouts at the ends of their ranges: a long election_ms costs no quorum, and too short a suspect_ms or down_ms is named as the cause."""
import time

import lib
from lib import blame, machines, remedy

CODE = "TIMEOUT_TOO_SHORT"


def statuses(hosts, seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        yield from (host.status() for host in hosts)
        time.sleep(0.13)


def long_elections(site, results):
    one, = site.cluster(1, election_ms="4s")
    codes = {w["code"] for status in statuses([one], 9) for w in status["warnings"]}
    results.check("an idle host keeps its quorum", "NO_QUORUM" not in codes, str(codes))


def short_silence(site, results):
    hosts = one, two, three = site.cluster(3)
    time.sleep(4)  # a new host knows only from its first probes that the others run, and no status shows those
    for name, value in (("suspect_ms", "100ms"), ("down_ms", "200ms")):
        code, said = one.command("config", "set", name, value)
        results.equal(f"{name} = {value} is accepted", code, 0)
        results.check("with a warning", f"warning: {name} is {value[:-2]} ms, but hosts report only every 500 ms" in said, said)
    results.check("each host's status names the cause", all("hosts report only" in host.warns(CODE) for host in hosts))
    warnings = [w for status in statuses(hosts, 5) for w in status["warnings"]]
    results.check("healthy hosts seem to be down", any(w["code"] == "HOST_DOWN" for w in warnings))
    results.equal("and no advice blames the network", {w["remedy"] for w in warnings if "network" in w["remedy"]}, set())

    three.kill()
    results.check("a host that is really down is still to be started", lib.wait_until(
        lambda: any(w.get("host") == three.name and "Start the host" in w["remedy"] for w in one.status()["warnings"]), 30))
    for name in ("down_ms", "suspect_ms"):
        lib.wait_for(lambda name=name: one.command("config", "unset", name)[0] == 0, 30)
    results.check("the warning ends with its cause", lib.wait_until(lambda: CODE not in two.warnings(), 20))


def short_silence_in_a_file(site, results):
    one, two = site.cluster(2)
    one.configure(suspect_ms="300ms")
    done = remedy.run("tesserad", "--check-config", str(one.config))
    results.equal("--check-config accepts the value", done.returncode, 0)
    results.check("with a warning", "warning: suspect_ms is 300 ms" in done.stderr, done.stderr)
    one.stop().start()
    results.check("which the other host shows too", "suspect_ms is 300 ms" in two.warns(CODE))


def only_the_cause_is_blamed(site, results):
    one, = site.cluster(1, suspect_ms="300ms", replicas=1, write_replicas=1)
    blame.only(site, results, "a short suspect_ms", [one.name], "TIMEOUT_TOO_SHORT")


if __name__ == "__main__":
    raise SystemExit(machines.run("timeouts", long_elections, short_silence, short_silence_in_a_file, only_the_cause_is_blamed))
