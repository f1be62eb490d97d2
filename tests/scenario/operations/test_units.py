"""No time or size takes a small number without its unit, shown values can be set again, and events have the values."""
import json

import lib
from lib import machines, releases


def settings(host):
    return {row["name"]: row for row in host.call("GET", "/v1/settings").json()["settings"]}


def put(host, name, value):
    return host.call("PUT", f"/v1/settings/{name}", {"value": value})


def needs_unit(host, name, value):
    reply = put(host, name, value)
    return reply.status == 400 and f"{name} needs a unit".lower() in reply.json()["error"]["message"].lower()


def whole_table(site, results):
    host, = site.cluster(1)
    before = settings(host)
    names = [name for name, row in before.items() if row["type"] in ("duration", "size") and row["settable"]]
    results.check("the table has times and sizes", {"delete_delay", "stage_life_ms", "image_size_cap"} <= set(names))
    for name in names:
        least = 100 if name.endswith("_ms") else 1000
        small = (1, 7, "7", "0007", least - 1, str(least - 1))
        results.equal(f"{name} refuses small numbers", [n for n in small if not needs_unit(host, name, n)], [])
        code, said = host.command("config", "set", name, "90")
        results.check("also from the command", code == 3 and "needs a unit" in said, said)
        results.equal("and stays as it was", settings(host)[name]["value"], before[name]["value"])
        results.equal("other numbers need none", [n for n in (0, "0", least) if needs_unit(host, name, n)], [])
        host.must("config", "unset", name)
        results.equal("its default can be set", put(host, name, before[name]["value"]).status, 204)


def set_again(site, results):
    host, = site.cluster(1, stale_reads_max=7, image_size_cap=50)
    results.equal("a settings file needs no unit", [host.must("config", "get", name) for name in
                                                    ("stale_reads_max", "image_size_cap")], ["7ms", "50B"])
    host.must("config", "adopt")
    results.check("and its values can be adopted", settings(host)["image_size_cap"]["set"])
    for name, value, shown in (("delete_delay", "90s", "90s"), ("delete_delay", "2m", "120s"),
                               ("delete_delay", "3600", "3600"), ("delete_delay", "0", "0"),
                               ("image_size_cap", "60B", "60B"), ("image_size_cap", "1099511627776", "1TiB"),
                               ("stage_life_ms", "7ms", "7ms"), ("import_connect_ms", "500", "500ms")):
        host.must("config", "set", name, value)
        results.equal(f"{name} {value} is shown", host.must("config", "get", name), shown)
        host.must("config", "set", name, shown)
        results.equal("and means the same when it is set again", host.must("config", "get", name), shown)
        results.equal("also through the API", put(host, name, settings(host)[name]["value"]).status, 204)


def previous_release(site, results):
    host, = site.cluster(1, releases.release())
    for value in ("7", "90"):
        results.equal(f"an old host refuses {value}", host.command("config", "set", "delete_delay", value)[0], 3)
    for value in ("3600", "0"):
        host.must("config", "set", "delete_delay", value)
        results.equal(f"and takes {value}", host.must("config", "get", "delete_delay"), value)
    put(host, "delete_delay", 90)
    host.stop().start().ready()
    results.equal("a number that it has stored keeps its meaning", host.must("config", "get", "delete_delay"), "90s")


def texts(host):
    return [event["text"] for event in host.call("GET", "/v1/events?about=cluster&limit=50").json()["events"]]


def events(site, results):
    one, _, _ = site.cluster(3, replicas=2)
    for name in ("delete_delay", "webhook_keep_ms"):
        for value in ("11d", "13d"):
            one.must("config", "set", name, value)
    for secret in ("sesame", "mellon"):
        one.must("config", "set", "webhook_url", f"http://ann:{secret}@127.0.0.1:{one.ports[0] + 5}/")
    one.must("config", "unset", "webhook_url")
    for size in ("50G", "1T"):
        one.must("quota", "set", "admin", f"image_size_total={size}")
    one.must("drain", "host3", "--yes")
    one.must("host", "remove", "host3", "--force", "--yes")
    removed = "Host host3 was removed from the cluster."
    lib.wait_for(lambda: removed in texts(one), 30)
    told = texts(one)
    for text in ("Setting delete_delay is now 13d for all hosts, instead of 11d.",
                 "Setting webhook_keep_ms is now 13d for all hosts, instead of 11d.",
                 "The quotas of project admin were changed: image_size_total from 50GiB to 1TiB."):
        results.check(text, text in told, str(told))
    results.equal("no old value shows a secret", [s for s in ("sesame", "mellon") if s in json.dumps(told)], [])
    results.equal("a removal does not end a drain", [text for text in told if "no longer being drained" in text], [])


if __name__ == "__main__":
    raise SystemExit(machines.run("units", whole_table, set_again, previous_release, events))
