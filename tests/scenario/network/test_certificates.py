"""Certificates that clients would refuse, and clocks that are years off: the status names the one cause and the remedy, before
clients notice where that is possible, and certificates are renewed without a restart.

The hosts' wall clock is bent by a preloaded library (bent.c)."""
import os
import ssl
import subprocess
import tempfile
import time

import lib
from lib import pki
from lib.bent import DAY_S, bend, preloaded
from lib.lone_host import Host
from lib.membership import Extra, does, token
from lib.served_certificates import content, reload, served

NAMES = ["DNS:localhost", "IP:127.0.0.1"]
APPLE_DAYS = 825
FINE = {"SETTINGS_DIFFER"}  # public_endpoint and the like are set on one host only


def warnings(cluster, name):
    return [(w["code"], w["text"]) for w in cluster.status(name)["warnings"] if w["code"] not in FINE]


def blames(cluster, results, what, at, code, *words):
    """All that the status says is one warning, with these words."""
    def said():
        found = warnings(cluster, at)
        return len(found) == 1 and found[0][0] == code and all(word in found[0][1] for word in words)
    results.check(f"{what}: {code}, and nothing else is blamed", lib.wait_until(said, 15), str(warnings(cluster, at)))


def well(cluster, results, what):
    results.check(f"{what}: no warning is left", lib.wait_until(
        lambda: not any(warnings(cluster, name) for name in cluster.names()), 20),
        str([warnings(cluster, name) for name in cluster.names()]))


def operators_own(cluster, results):
    """api_cert_file, as it can be wrong."""
    name, folder = cluster.names()[1], os.path.join(cluster.dir, "pki")
    root = pki.Certificate(folder, "root")
    middle = pki.Certificate(folder, "middle", root)

    def files(what, *after, key=None, **options):
        leaf = pki.Certificate(folder, what.replace(" ", "-"), middle, **{"names": NAMES, **options})
        after = after or (leaf, middle)
        path = pki.chain(leaf.file + ".chain", *(leaf if c is None else c for c in after))
        return {"api_cert_file": path, "api_key_file": key or leaf.key}

    reload(cluster, name, **files("good"))
    results.check("a certificate of the operator's own is served", lib.wait_until(lambda: served(cluster, name, root.file), 10))
    well(cluster, results, "with it")

    refused = (("ended", files("ended", end=-5), ("expired at", "put a new one there")),
               ("begins tomorrow", files("early", start=1), ("is not valid before",)),
               ("another's key", files("other", key=root.key), ("its key", "belongs to another certificate")),
               ("issuer first", files("turned", middle, None), ("wrong order", "has to come first")),
               ("weak key", files("weak", kind=("rsa:1024",)), ("too weak", "2048")))
    for what, settings, words in refused:
        reload(cluster, name, **settings)
        blames(cluster, results, f"a certificate that is not good ({what})", name, "RELOAD_REFUSED", name, "api_cert_file", *words)
        results.check(f"{what}: the good one is served on", served(cluster, name, root.file))

    accepted = (("ends in five days", files("soon", end=5.5), "CERT_EXPIRES", ("expires in 5 days", "put a new one there")),
                ("its chain has a gap", files("gap", None, root), "CERT_INVALID", ("has a gap", "middle")),
                ("lacks what Python 3.13 wants", files("unlinked", without="authorityKeyIdentifier"), "CERT_INVALID",
                 ("Python 3.13 or later", "Missing Authority Key Identifier", "unlinked", "docs/debugging.md")),
                ("names nobody", files("nameless", names=[]), "CERT_INVALID", ("names no host",)),
                ("names another host", {**files("elsewhere", names=["DNS:other.example.org"]),
                                        "public_endpoint": "https://images.example.org:9292"},
                 "CERT_INVALID", ("none of this host's endpoints", "images.example.org")))
    for what, settings, code, words in accepted:
        reload(cluster, name, **settings)
        blames(cluster, results, f"a certificate that {what}, told by another host", cluster.names()[0], code, name, "api_cert_file",
               *words)
    reload(cluster, name, api_cert_file=None, api_key_file=None, public_endpoint=None)
    well(cluster, results, "with the cluster's own certificate again")

    late = Extra(cluster, 4)
    late.start()
    try:
        results.equal("a fourth host joins", late.tessera("cluster", "join", token(cluster))[0], 0)
        late.kill()
        late.more = {**files("late", end=-1), "import_ca_file": pki.Certificate(folder, "old-root", end=-1).file}
        late.start()
        text = lib.wait_until(lambda: "import_ca_file" in late.tessera("status")[1] and late.tessera("status")[1], 15) or ""
        results.check("a host that starts with certificates that have ended runs, and names both",
                      all(f"the certificate in {setting} (" in text for setting in late.more if "key" not in setting) and
                      text.count("expired at") == 2, text)
    finally:
        late.kill()
    results.check("it is removed", lib.wait_until(lambda: does(cluster, cluster.names()[0], "host", "remove", late.name), 30, 0.5))


def certificate(cluster, name):
    with open(os.path.join(cluster.host(name)["data_dir"], "certs", "host.pem"), encoding="utf-8") as f:
        return f.read()


def span_days(pem):
    dates = subprocess.run(["openssl", "x509", "-noout", "-dates"], input=pem, stdout=subprocess.PIPE, text=True, check=True).stdout
    first, last = (ssl.cert_time_to_seconds(line.partition("=")[2]) for line in dates.splitlines())
    return (last - first) / DAY_S


def years_off(cluster, results):
    """All machines start in the year 2000, and are set right later."""
    names = cluster.names()
    before = [certificate(cluster, name) for name in names]
    cluster.stop(*names)
    for name in names:
        bend(cluster, name, "clock", int(946684800 - time.time()))
    cluster.start(*names)
    for at in names:
        results.check(f"in the year 2000 {at} says CLOCK_WRONG of each host, and nothing else", lib.wait_until(
            lambda at=at: [c for c, _ in warnings(cluster, at)] == ["CLOCK_WRONG"] * 3 and
            all("2000-01-01" in text and "Set the clock" in text for _, text in warnings(cluster, at)), 30),
            str(warnings(cluster, at)))
    results.check("no good certificate is replaced", [certificate(cluster, name) for name in names] == before)
    for name in names:
        bend(cluster, name, "clock", 0)
    well(cluster, results, "with the clocks right again")
    results.check("the certificates are those from before", [certificate(cluster, name) for name in names] == before)
    for name in names:
        results.check(f"{name} serves clients", served(cluster, name, os.path.join(cluster.dir, "ca.pem")))

    for name in names:  # ten years pass
        bend(cluster, name, "clock", 3640 * DAY_S)
    results.check("certificates that end are renewed without a restart, on each host", lib.wait_until(
        lambda: all(certificate(cluster, name) != old for name, old in zip(names, before)), 40))
    results.check("the leap is in doubt, so clients of our time still accept them", all(
        served(cluster, name, os.path.join(cluster.dir, "ca.pem")) for name in names))
    for name in names:
        bend(cluster, name, "clock", 0)
    well(cluster, results, "back in our time")
    results.check("without the doubt, they span no more than Apple's systems accept", lib.wait_until(
        lambda: all(span_days(certificate(cluster, name)) < APPLE_DAYS for name in names), 40))
    results.check("and clients accept them", lib.wait_until(
        lambda: all(served(cluster, name, os.path.join(cluster.dir, "ca.pem")) for name in names), 40))


def fast_clock(results, folder):
    """A cluster is formed while the clock is five hours ahead; then the clock is set right."""
    host, base = Host(folder), lib.free_port_base(1)
    with open(os.path.join(folder, "bent-clock"), "w", encoding="utf-8") as f:
        f.write(f"{5 * 3600}\n")
    host.start(api_listen=f"127.0.0.1:{base}", peer_listen=f"127.0.0.1:{base + 100}", raft_listen=f"127.0.0.1:{base + 200}")
    try:
        lib.wait_for(lambda: os.path.exists(host.socket), 20)
        results.check("a cluster is formed with a clock that is five hours ahead", host.tessera("cluster", "init") and host.ready())
        os.unlink(os.path.join(folder, "bent-clock"))
        results.check("its clients trust it when the clock is right again", content(
            base, os.path.join(folder, "data", "certs", "ca.pem")))
        codes = {w["code"] for w in host.tessera("status")["warnings"]}
        results.equal("and nothing is wrong with its certificates", {c for c in codes if "CERT" in c or "CLOCK" in c}, set())
    finally:
        host.stop()


def body(cluster, results):
    operators_own(cluster, results)
    years_off(cluster, results)


def main():
    with tempfile.TemporaryDirectory(prefix="tessera-bent-") as folder:
        os.environ["LD_PRELOAD"] = preloaded(folder)
        try:
            results = lib.Results("fast clock")
            fast_clock(results, folder)
            failed = results.close()
            return lib.run_test(os.path.basename(__file__), body) or failed
        finally:
            del os.environ["LD_PRELOAD"]


if __name__ == "__main__":
    raise SystemExit(main())
