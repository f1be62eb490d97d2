"""docs/monitoring.md, timed commands: every host shows the last good run, and warns of a failed or overdue one."""
import os
import socket
import subprocess

import lib
from lib import blame, machines, remedy

SUBJECT = '/srv/"back\\ups'


def report(host, outcome, **more):
    return host.call("POST", "/v1/runs", {"kind": "backup", "subject": SUBJECT, "outcome": outcome, **more}).status


def samples(host, metric):
    return [line.rsplit(" ", 1)[1] for line in host.call("GET", "/metrics").data.decode().splitlines() if line.startswith(metric + "{")]


def reports(site, results):
    one, two = site.cluster(2, replicas=2)
    pair = {"EVEN_VOTERS": "the cluster has two hosts"}
    results.equal("a good run is taken", report(one, "good", every_ms=3600_000, took_ms=120_000, facts={"images": 7}), 204)
    run, = lib.wait_until(lambda: two.status().get("runs"), 30)
    results.check("the other host shows it, as old as its start", 120 <= run["age_seconds"] < 300 and not run["overdue"], str(run))
    results.check("and so does the command", f"Last backup     {run['good_at']}" in two.must("status"))
    results.equal("its facts are metrics", samples(two, "tessera_run_fact"), ["7"])
    checked = subprocess.run(["promtool", "check", "metrics"], input=two.call("GET", "/metrics").data, capture_output=True, check=False)
    results.check("which promtool accepts", checked.returncode == 0, str(checked.stderr))

    report(two, "failed", error="the disk is full")
    blame.only(site, results, "a run that failed", ["host1", "host2"], "RUN_FAILED", besides=pair)
    text = one.warns("RUN_FAILED")
    results.check("the warning has the cause and the last good run", "disk is full" in text and run["good_at"] in text, text)
    results.equal("the metric says so", samples(one, "tessera_run_failed"), ["1"])
    remedy.mend(site, results, "RUN_FAILED", "host1", ID=text.split()[0])

    report(one, "good", unprotected=[{"reason": "lost", "images": 3, "why": "their data is lost"}])
    blame.only(site, results, "a good run that left images out", ["host1", "host2"], "IMAGES_UNPROTECTED", besides=pair)
    results.check("the run's line says how many, and why", "  does not protect 3 images: their data is lost" in two.command("status")[1])
    results.equal("the metric counts them", samples(one, "tessera_run_unprotected_images"), ["3"])
    remedy.mend(site, results, "IMAGES_UNPROTECTED", "host1", ID=one.warns("IMAGES_UNPROTECTED").split()[0])

    report(one, "started", every_ms=1000)
    blame.only(site, results, "a first run that never ends", ["host1", "host2"], "RUN_OVERDUE", besides=pair)
    results.equal("the metric says so", samples(one, "tessera_run_overdue"), ["1"])
    remedy.mend(site, results, "RUN_OVERDUE", "host1", ID=one.warns("RUN_OVERDUE").split()[0])
    results.equal("an id that is gone is refused", one.command("run", "forget", run["id"])[0], 3)


def backups(site, results):
    host, = site.cluster(1)
    host.upload(1)
    folder = os.path.join(site.dir, "backups")

    def runs():
        return [(run["subject"], run["every_seconds"], run["good_at"] is not None, run["error"] is not None) for run in host.status()["runs"]]
    host.backup("plain")
    results.equal("a plain backup is no run, and a bad interval is refused", (host.command("backup", "create", folder, "--every", "soon")[0], runs()), (2, []))
    host.must("backup", "create", folder, "--data", "--init")
    host.must("backup", "create", folder + "/", "--data", "--every", "24h")
    results.equal("a backup with data is one", (runs(), host.status()["runs"][0]["facts"]["images"]), ([(folder, 86400, True, False)], 1))
    os.rename(folder, folder + ".away")
    results.equal("it fails without its disk", host.command("backup", "create", folder, "--data", "--every", "24h")[0], 1)
    host.backup("plain", "--every", "1h")
    results.check("the status says why, although another schedule works", "mounted" in host.warns("RUN_FAILED") and len(runs()) == 2, str(runs()))
    os.rename(folder + ".away", folder)
    host.must("backup", "create", folder, "--data")
    results.check("a good run by hand ends the warning", "RUN_FAILED" not in host.warnings() and (folder, 86400, True, False) in runs())


def same_path_on_two_hosts(site, results):
    one, two = site.cluster(2)
    folder = os.path.join(site.dir, "backups")
    timed = ("backup", "create", folder, "--data", "--every", "24h")
    results.equal("a host's backup fails without its disk", two.command(*timed)[0], 1)
    one.must(*timed, "--init")
    results.check("the other host's good backup leaves the warning, which names the first", "(on host2)" in one.warnings().get("RUN_FAILED", ""), str(one.warnings()))
    results.equal("the metric has one series", samples(one, "tessera_run_failed"), ["1"])
    two.must("backup", "create", folder, "--data")
    results.check("a good run by hand on that host ends it", "RUN_FAILED" not in two.warnings())


def over_the_network(site, results):
    host = site.machine().start()
    (host.dir / "password").write_text("a-password-for-a-test\n")
    host.must("cluster", "init", "--admin-password-file", str(host.dir / "password"))
    login = {"OS_AUTH_URL": f"https://127.0.0.1:{host.ports[0]}/identity/v3", "OS_CACERT": host.data / "certs" / "ca.pem", "OS_PASSWORD": "a-password-for-a-test",
             "OS_USERNAME": "admin", "OS_PROJECT_NAME": "admin", "OS_USER_DOMAIN_NAME": "Default", "OS_PROJECT_DOMAIN_NAME": "Default"}
    timed = ("backup", "create", os.path.join(site.dir, "backups"), "--data", "--every", "24h")
    failed = subprocess.run([os.path.join(lib.BIN, "tessera"), *timed], env=login, capture_output=True, text=True, timeout=60, check=False)
    host.must(*timed, "--init")
    results.check("a machine that is no host is remembered by its own name", f"(on {socket.gethostname()})" in host.warnings().get("RUN_FAILED", ""), failed.stderr)


if __name__ == "__main__":
    raise SystemExit(machines.run("runs", reports, backups, same_path_on_two_hosts, over_the_network))
