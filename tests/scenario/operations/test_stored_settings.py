"""docs/settings.md: the cluster stores its settings, all hosts follow them, and a restore brings them back."""
import json
import pathlib
import signal
import time

import lib
from lib import blame, machines, manual, remedy

OUTSIDE = {"virtual_ip": "192.0.2.200/24", "public_endpoint": "https://localhost:PORT", "internal_endpoint": "https://127.0.0.1:PORT",
           "webhook_url": "http://127.0.0.1:PORT/hook", "ceph_pool": "0f0f0f0f-0f0f-4f0f-8f0f-0f0f0f0f0f0f/images"}
VALUES = {"disk_formats": "raw, qcow2",
          **OUTSIDE, "trusted_proxies": "192.0.2.1", "cors_origins": "https://cloud.example.org", "import_methods": "glance-direct",
          "glance_regions": "West=https://west.example.org", "import_schemes": "https", "import_ports": "443, 8443",
          "import_hosts_allowed": "a.example.org", "import_hosts_denied": "b.example.org", "import_addresses_allowed": "192.0.2.0/24",
          "image_tag_quota": "1", "write_replicas": "1", "suspect_ms": "3s", "down_ms": "6s", "delete_delay": "60s"}
SECRET = "s3cret-0123456789abcdef"


def listed(host):
    return {row["name"]: row for row in json.loads(host.must("config", "list", "-o", "json"))}


def stored(host):
    return {name: str(row["value"]) for name, row in listed(host).items() if row["source"] == "cluster"}


def lagging(host):
    """The settings that some host does not use."""
    answer = host.call("GET", "/v1/settings").json()
    return answer["unanswered"] + [row["name"] for row in answer["settings"] if row["differing"] or row["restart"]]


def another_value(row):
    if row["name"] in VALUES:
        return VALUES[row["name"]]
    if row["type"] in ("bool", "choice"):
        return next(word for word in row.get("choices", ["yes", "no"]) if word != row["value"])
    if row["type"] == "int":
        return str(int(row["value"]) + 1)
    return {"size": "3MiB", "duration": "7min", "string": "007"}[row["type"]]


def limits_tags(host):
    """Whether the host acts on image_tag_quota = 1."""
    return {201: False, 413: True}.get(host.call("POST", "/v2/images", {"tags": ["a", "b"]}).status)


def refused(host, words, *command):
    code, said = host.command(*command)
    return code == 3 and words in said, said


def every_setting(site, results):
    one, two = site.cluster(2, virtual_ip_interface="none")
    rows = {name: row for name, row in listed(one).items() if row["settable"]}
    wanted = {name: another_value(row).replace("PORT", str(one.ports[0] + 5)) for name, row in rows.items()}
    for name, value in wanted.items():
        two.must("config", "set", name, value)
    results.equal("every setting is stored", stored(one), wanted)
    results.equal("the other host acts on it at once", limits_tags(two), True)
    results.equal("only some need a restart", lagging(one), ["store_id", "upload_idle_ms", "verify_reads"])
    results.check("the status says so", "needs a restart" in one.warns("SETTING_NOT_USED"))
    one.process.send_signal(signal.SIGHUP)
    results.check("a reload works meanwhile", lib.wait_until(lambda: "settings reloaded" in one.log(), 20))
    results.equal("and keeps the stored values", limits_tags(one), True)
    backup = one.backup("backup")
    one.reset(), two.reset()
    said = one.start().must("restore", backup)
    results.check("the restore names what it holds back", all(name in said for name in OUTSIDE), said)
    results.equal("the others survive it", stored(one), {**wanted, **dict.fromkeys(OUTSIDE, "")})
    results.check("the status names them", "webhook_url" in one.warns("SETTINGS_HELD"))
    results.equal("the checklist leads to them", one.status()["setup"][0]["command"], "tessera config confirm")
    remedy.follow(site, results, "and are held back", said[said.index("These settings"):].splitlines()[0], "host1")
    results.equal("after the confirmation all are back", stored(one), wanted)
    results.equal("and in use without a restart", [name for name, row in listed(one).items() if row["restart"]], [])
    machines.await_voters(one.stop().start())
    two.start().join(one)
    machines.await_voters(one, two)
    results.equal("a joining host uses all without a restart", lagging(one), [])
    for name in wanted:
        one.must("config", "unset", name)
    results.equal("every setting can be unset", stored(two), {})
    results.equal("and the file counts again", limits_tags(two), False)


def wrong_values(site, results):
    one, two, three = site.cluster(3, raw_strict="yes")
    results.check("the file's parser judges", *refused(one, "a port from", "config", "set", "import_ports", "0"))
    for name, url in (("webhook_url", "http://"), ("webhook_url", "http://127.0.0.1:69000/"), ("webhook_url", "http://127.0.0.1:PORT/a b"),
                      ("public_endpoint", "https://localhost:50000000"), ("internal_endpoint", "https://localhost:PORT/v2/"),
                      ("import_proxy", "http://127.0.0.1:69000"), ("glance_regions", "West=http://127.0.0.1:69000")):
        results.check(f"{name} cannot be {url}", *refused(one, name, "config", "set", name, url.replace("PORT", str(one.ports[0] + 5))))
    results.check("a broadcast address is called so", *refused(one, "broadcast", "config", "set", "virtual_ip", "192.0.2.255/24"))
    results.check("Raft's timing stays in the files", *refused(one, "files", "config", "set", "election_ms", "1s"))
    three.stop().configure(api_limit_max=30)
    machines.await_voters(one, two, three.start())
    results.check("every host checks a value", *refused(one, "host3", "config", "set", "limit_param_default", "40"))
    results.equal("what the files agree on moves", json.loads(one.must("config", "adopt", "-o", "json")),
                  {"stored": ["raw_strict"], "differing": ["api_limit_max"]})
    three.stop()
    lib.wait_for(lambda: one.command("config", "set", "limit_param_default", "40")[0] == 0, 30)
    one.must("config", "set", "image_tag_quota", "1")
    results.check("a returning host warns", "api_limit_max" in three.start().warns("SETTING_NOT_USED"))
    results.check("and uses the other values", lib.wait_until(lambda: limits_tags(three), 20))
    three.stop().configure(ignore_stored="image_tag_quota")
    machines.await_voters(one, two, three.start())
    results.equal("it can override a value", limits_tags(three), False)
    one.must("config", "set", "api_limit_max", "100")
    blame.only(site, results, "a host overrides a value", ["host1", "host3"], "SETTING_NOT_USED")
    results.equal("the list names it", [other["host"] for other in listed(one)["image_tag_quota"]["differing"]], ["host3"])


def secrets_and_files(site, results):
    host, = site.cluster(1, public_scope="domain")
    host.must("config", "set", "webhook_url", f"http://me:{SECRET}@127.0.0.1:{host.ports[0] + 5}/{SECRET}?key={SECRET}")
    results.check("an event tells the change", lib.wait_until(lambda: "Setting webhook_url" in host.must("event", "list"), 20))
    plain, whole = host.backup("plain"), host.backup("whole", "--with-secrets")
    texts = {"list": str(listed(host)), "events": host.must("event", "list"), "log": host.log(),
             "plain": pathlib.Path(plain).read_text("latin-1"), "whole": pathlib.Path(whole).read_text("latin-1")}
    results.equal("only a backup with secrets has them", [name for name, text in texts.items() if SECRET[:6] in text], ["whole"])
    host.reset().configure(public_scope="cluster", webhook_url=f"http://127.0.0.1:{host.ports[0] + 5}/overridden",
                           public_endpoint=f"https://127.0.0.1:{host.ports[0]}")
    said = host.start().must("restore", plain)
    results.check("a restore asks for the secret", "lacks its secret" in said, said)
    results.equal("the URL that it overrode does not act instead", listed(host)["webhook_url"]["value"], "")
    results.check("it tells what the file had", 'public_scope was "domain"' in said, said)
    results.check("and what acts from this file", "at once: public_endpoint." in said, said)
    results.equal("a host's own URL is no address for clients", host.status()["setup"][0]["done"], False)
    results.check("an event tells the restore", lib.wait_until(lambda: "restored from a backup." in host.must("event", "list", "-o", "json"), 20))
    results.check("the status misses the secret", "webhook_url" in host.warns("SETTING_NOT_USED"))
    results.check("and so does the list", "lacked the secret" in host.must("config", "list"))
    host.must("config", "unset", "webhook_url")
    results.check("until the operator decides", "lost" not in listed(host)["webhook_url"])
    host.must("config", "set", "region", "QUICK")
    machines.await_voters(host.stop().start())
    results.check("a clean stop keeps the last event", "QUICK" in host.must("event", "list"))
    host.reset().start().must("restore", whole)
    blame.only(site, results, "a restore with a webhook", ["host1"], "SETTINGS_HELD", besides={"FEW_IMAGE_HOSTS": "it has one host"})
    remedy.mend(site, results, "SETTINGS_HELD", "host1")
    host.reset().start().must("restore", "--drill", whole)
    results.check("a drill confirms nothing", *refused(host, "drill", "config", "confirm"))
    results.equal("and is advised no address", host.status()["setup"][0]["command"], "")


def slips_and_outage(site, results):
    one, two = site.cluster(2)
    for typed, meant in (("delete-delay", "delete_delay"), ("token_life", "token_life_ms"), ("delete_delay=7d", "delete_delay")):
        for verb in ("set", "get"):
            results.check(f"{verb} {typed} gets the nearest name", *refused(one, f"mean {meant}?", "config", verb, typed))
    results.check("a wrong value gets none", "mean" not in one.command("config", "set", "scrub_days", "0")[1])
    one.must("config", "set", "delete_delay", "7s")
    results.equal("a delay of seconds closes no line of the checklist", one.status()["setup"][3]["done"], False)
    one.must("config", "set", "image_tag_quota", "5")
    code, said = one.command("config", "set", "image_tag_quota")
    results.equal("a forgotten value clears nothing", (code, stored(one).get("image_tag_quota")), (3, "5"))
    remedy.follow(site, results, "the value is missing. To clear", said, "host1")
    results.equal("but the advised command does", stored(one).get("image_tag_quota"), None)
    one.must("config", "set", "image_tag_quota", "5")
    one.must("config", "unset", "delete_delay")
    results.equal("also for a setting that no file can have", listed(one)["delete_delay"]["set"], False)
    machines.await_voters(one, two)
    two.kill()
    lib.wait_for(lambda: not one.status()["leader"], 30)
    results.check("the survivor tells its settings", lib.wait_until(lambda: one.command("config", "get", "image_tag_quota") == (0, "5"), 30))
    results.check("and who is silent", "did not tell their settings: host2" in one.must("config", "list"))
    results.check("but stores none", one.command("config", "set", "image_tag_quota", "6")[0] != 0)


def dead_leader(site, results):
    hosts = site.cluster(3)
    image, _ = hosts[0].upload(1)
    name = hosts[0].status()["leader"]
    next(host for host in hosts if host.name == name).kill()
    other = next(host for host in hosts if host.name != name)
    lib.wait_for(lambda: other.status()["leader"] not in (None, "", name), 30)
    for words in (("config", "set", "delete_delay", "7d"), ("config", "set", "raw_strict", "yes"), ("image", "set-replicas", image, "2")):
        code, said = other.command(*words)
        results.check(f"{' '.join(words[:3])} needs no report from the dead leader", code == 0, said)


def fewer_write_replicas(site, results):
    """The writer waits 2 s for a hanging host, but 10 s or more if write_replicas needs it."""
    one, _, three = site.cluster(3, write_replicas=3, suspect_ms="30s", down_ms="60s")
    one.must("config", "set", "write_replicas", "2")
    one.upload(1)
    lib.pause(three.process.pid)
    began = time.monotonic()
    one.upload(2)
    took = time.monotonic() - began
    results.timely("an upload no longer waits for the third host", took < 7, f"{took:.1f} s")


def restore_on_witness(site, results):
    one, = site.cluster(1)
    image = one.upload(1)
    witness = site.machine().start()
    witness.join(one, "--role", "witness")
    folder = one.backup("backups", "--data", "--init")
    one.reset()
    code, said = witness.reset().start().command("restore", folder, "--yes")
    results.check("a restore on a witness says how the data gets back", code == 1 and "Let an image host join" in said, said)
    one.start().join(witness)
    remedy.follow(site, results, "Let an image host join", said, witness.name, only="tessera backup fill")
    results.check("and that works", one.serves(image))


def reference(site, results):
    one, = site.cluster(1)
    results.equal("every setting has a heading in the reference", sorted(listed(one).keys() - manual.sections("reference/settings.md")), [])


if __name__ == "__main__":
    raise SystemExit(machines.run("stored_settings", every_setting, wrong_values, secrets_and_files, slips_and_outage, fewer_write_replicas,
                                  dead_leader, restore_on_witness, reference))
