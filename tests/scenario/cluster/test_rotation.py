"""Certificates are listed, renewed, and signed by a new authority, and a host gets another name, while clients go on. The leader
is killed in the middle of the change. With LONG=1, a host is also off during a whole change."""
import os
import shutil
import subprocess
import threading
import time

import lib
from lib import blame, remedy

LONG_ONLY = True
PEM_BEGIN = "-----BEGIN CERTIFICATE-----"


class Clients:
    """`curl` asks the hosts in `names` in turn, each time over a new connection. It trusts only the file `ca`."""

    def __init__(self, cluster, names):
        self.cluster, self.names, self.asked, self.failed = cluster, list(names), 0, []
        self.ca = os.path.join(cluster.dir, "ca.pem")  # lib.Client uses it, too
        self.token = cluster.token(names[0])
        self.stopping = False
        self.thread = threading.Thread(target=self.run)

    def trust(self, path):
        shutil.copyfile(path, self.ca + ".new")
        os.rename(self.ca + ".new", self.ca)

    def run(self):
        while not self.stopping:
            for name in list(self.names):
                done = subprocess.run(["curl", "-sSf", "-o", os.devnull, "--noproxy", "*", "--max-time", "20", "--cacert", self.ca, "-H",
                                       f"X-Auth-Token: {self.token}", self.cluster.host(name)["api_url"] + "/v2/images?limit=1"],
                                      stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
                self.asked += 1
                if done.returncode != 0 and name in self.names:
                    self.failed.append(f"{name}: {done.stdout.strip()}")

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping = True
        self.thread.join()


def certs(cluster, name):
    return cluster.tessera(name, "cert", "list") or {"certificates": [], "authorities": [], "change": None}


def prints(cluster, at):
    """Fingerprints by host."""
    return {c["host"]: c.get("fingerprint") for c in certs(cluster, at)["certificates"]}


def said(cluster, name, *words):
    """What the command prints for people, and its exit code."""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"], *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=150, check=False)
    return done.returncode, done.stdout


def folder(cluster, name):
    return os.path.join(cluster.host(name)["data_dir"], "certs")


def shown(cluster, name, authority):
    """By port: the fingerprint that `openssl s_client` gets, with the host's own certificate as a client; None if a chain does not
    end in `authority`."""
    api = int(cluster.host(name)["api_url"].rsplit(":", 1)[1])
    own, out = folder(cluster, name), {}
    for port, alpn in ((api, "http/1.1"), (api + 100, "tessera-peer/1"), (api + 200, "tessera-raft/1")):
        done = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{port}", "-alpn", alpn, "-CAfile", authority, "-no-CApath",
                               "-verify_return_error", "-x509_strict", "-cert", os.path.join(own, "host.pem"),
                               "-key", os.path.join(own, "host.key")],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, timeout=30, check=False)
        good = "Verify return code: 0" in done.stdout
        text = subprocess.run(["openssl", "x509", "-noout", "-fingerprint", "-sha256"], input=done.stdout, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True, check=False).stdout
        out[port] = text.strip().rpartition("=")[2].replace(":", "").lower() if good else None
    return out


def lists(cluster, results, names):
    def complete():
        return all(len([p for p in prints(cluster, name).values() if p]) == len(names) for name in names)
    results.check("each host lists the certificates of all", lib.wait_until(complete, 20), str(prints(cluster, names[0])))
    code, text = said(cluster, names[0], "cert", "list")
    results.check("the list fits 80 columns", code == 0 and max(len(line) for line in text.splitlines()) <= 80, text)


def renews(cluster, results, names, ca):
    before = prints(cluster, names[0])
    results.equal("all certificates are renewed", said(cluster, names[1], "cert", "renew", "--all")[0], 0)
    results.check("the list has the new ones", lib.wait_until(lambda: all(
        prints(cluster, names[0])[n] not in (None, before[n]) for n in names), 15))
    now = prints(cluster, names[0])
    for name in names:
        results.equal(f"{name} shows its new one at all ports", set(shown(cluster, name, ca).values()), {now[name]})
    code, text = said(cluster, names[0], "cert", "renew", "nobody")
    results.check("an unknown host gets one line", code != 0 and text.count("\n") == 1 and "no host named nobody" in text, text)


def renames(cluster, results, names):
    old, at = names[2], names[0]
    code, text = said(cluster, at, "host", "rename", old, "zulu")
    results.check("a host is renamed", code == 0 and "host_name" in text, text)

    def everywhere():
        status, listed = cluster.status(old), certs(cluster, old)["certificates"]
        return "zulu" in [h["name"] for h in status["hosts"]] and "host zulu" not in str(status["warnings"]) and any(
            c["host"] == "zulu" and "DNS:zulu" in c["names"] for c in listed)
    results.check("status and certificate have the new name", lib.wait_until(everywhere, 20), str(certs(cluster, old)["certificates"]))
    if lib.LONG:
        cluster.stop(old)
        cluster.start(old)
        lib.wait_for(lambda: cluster.status(old)["ready"], 20)
        time.sleep(6)  # it compares its settings every five seconds
        results.check("it keeps it after a restart, though its settings have the old one",
                      "zulu" in [h["name"] for h in cluster.status(old)["hosts"]])
    code, text = said(cluster, at, "host", "rename", "zulu", names[1])
    results.check("a name that is taken is refused", code != 0 and text.count("\n") == 1 and "another host" in text, text)
    results.equal("it gets its old name back", said(cluster, at, "host", "rename", "zulu", old)[0], 0)
    cluster.await_ready()


def changed(cluster, results, names, first):
    """All is as before the change, with another authority."""
    def current():
        listed = certs(cluster, names[0])
        return listed["change"] is None and {c["authority"] for c in listed["certificates"]} == {"current"}
    results.check("all hosts have certificates of the new authority", lib.wait_until(current, 40), str(certs(cluster, names[0])["change"]))
    ca = os.path.join(folder(cluster, names[0]), "ca.pem")
    results.check("ca.pem has only the new one", lib.wait_until(lambda: authorities(ca) == 1, 10))
    for name in names:
        results.check(f"{name} shows certificates of the new authority at all ports", None not in shown(cluster, name, ca).values())
        # A host that was away shows the others, for some seconds, that the old authority has signed the new one.
        results.check(f"and none of the old one ({name})", lib.wait_until(lambda: set(shown(cluster, name, first).values()) == {None}, 20))


def authorities(path):
    with open(path, encoding="utf-8") as f:
        return f.read().count(PEM_BEGIN)


def begins(cluster, results, at, clients):
    """The first step. Returns a copy of the old authority."""
    ca = os.path.join(folder(cluster, at), "ca.pem")
    first = os.path.join(cluster.dir, "first-ca.pem")
    shutil.copyfile(ca, first)
    code, text = said(cluster, at, "cert", "rotate-ca", "--yes")
    results.check("hosts trust a second authority", code == 0 and "--finish" in text, text)
    results.equal("ca.pem has both", authorities(ca), 2)
    results.equal("the status says so", (cluster.status(at)["authority_change"] or {}).get("step"), "trust")
    clients.trust(ca)
    return first


def rotates(cluster, results, names, clients):
    """The leader dies right after the second step has begun."""
    first = begins(cluster, results, names[0], clients)
    leader = cluster.leader()
    other = next(n for n in names if n != leader)
    clients.names.remove(leader)
    with lib.Client(cluster, other) as client:
        results.equal("the second step begins", client.call("POST", "/v1/certs/authority", {"step": "finish"}).status, 204)
    cluster.kill(leader)
    results.check("it ends without the leader that died", lib.wait_until(
        lambda: (certs(cluster, other)["change"] or {}).get("step") in (None, "away"), 40), str(certs(cluster, other)["change"]))
    cluster.start(leader)
    changed(cluster, results, names, first)
    clients.trust(os.path.join(folder(cluster, other), "ca.pem"))
    clients.names.append(leader)


def misses_all(cluster, results, names, clients):
    """The third host is off from before the beginning until after the end."""
    at, off = names[0], names[2]
    clients.names.remove(off)
    cluster.kill(off)
    results.check(f"{off} is down", lib.wait_until(lambda: any(
        h["name"] == off and h["state"] == "down" for h in cluster.status(at)["hosts"]), 20))
    first = begins(cluster, results, at, clients)
    code, text = said(cluster, names[1], "cert", "rotate-ca", "--finish", "--yes")
    results.check("the others have certificates of the new one", code == 0 and off in text, text)
    code, text = said(cluster, at, "cert", "rotate-ca", "--yes")
    results.check("no further change begins before it is back", code != 0 and f"host {off} has not been back" in text, text)
    cluster.start(off)
    changed(cluster, results, names, first)
    clients.trust(os.path.join(folder(cluster, at), "ca.pem"))
    clients.names.append(off)


def body(cluster, results):
    names = cluster.names()
    lists(cluster, results, names)
    clients = Clients(cluster, names)
    clients.trust(os.path.join(folder(cluster, names[0]), "ca.pem"))
    with clients:
        renews(cluster, results, names, clients.ca)
        clients.names.remove(names[2])
        renames(cluster, results, names)
        clients.names.append(names[2])
        rotates(cluster, results, names, clients)
        if lib.LONG:
            misses_all(cluster, results, names, clients)
    results.check(f"none of {clients.asked} requests failed", clients.asked > 20 and not clients.failed, "; ".join(clients.failed[:5]))
    wanted = {"host.renamed", "host.certificate_renewed", "authority.change_started", "authority.changed", "authority.change_ended"}
    results.check("the events name what was done", lib.wait_until(lambda: wanted <= {
        e["kind"] for e in cluster.tessera(names[0], "event", "list", "--limit", "1000")}, 10))


def old_disk(cluster, results):
    """A host comes back with the disk that it had before the authority was replaced. Nobody can accept it, and it says why."""
    name, at = cluster.names()[2], cluster.names()[0]
    data = cluster.host(name)["data_dir"]
    cluster.stop(name)
    shutil.copytree(data, data + ".old", symlinks=True)
    cluster.start(name)
    cluster.await_ready()
    results.equal("the authority is replaced", [said(cluster, at, "cert", "rotate-ca", *more, "--yes")[0] for more in ((), ("--finish",))], [0, 0])
    results.check("on all hosts", lib.wait_until(lambda: certs(cluster, at)["change"] is None, 40), str(certs(cluster, at)["change"]))
    shutil.copyfile(os.path.join(folder(cluster, at), "ca.pem"), os.path.join(cluster.dir, "ca.pem"))  # for lib.Client
    cluster.stop(name)
    os.rename(data, data + ".new")
    os.rename(data + ".old", data)
    cluster.start(name)

    def codes():
        return {w["code"]: w for w in (cluster.status(name) or {"warnings": []})["warnings"]}
    blame.only(cluster, results, "a disk from before the last authority", [name], "CERT_REFUSED",
               follows={"NO_QUORUM": "it accepts no other host"}, seconds=60)
    results.check("and what helps", "tessera cluster join" in codes().get("CERT_REFUSED", {}).get("remedy", ""), str(codes()))
    results.check("doctor says so, too", "rotate-ca" in said(cluster, name, "doctor")[1], said(cluster, name, "doctor")[1])

    def logged():
        with open(cluster.host(name)["log_file"], encoding="utf-8") as f:
            return "CERT_REFUSED: " in f.read()
    results.check("and the log, within seconds", lib.wait_until(logged, 20))
    results.equal("the others do not say it of themselves", [w["code"] for n in cluster.names()[:2] for w in cluster.status(n)["warnings"]
                                                             if w["code"] == "CERT_REFUSED"], [])
    remedy.mend(cluster, results, "CERT_REFUSED", name, at)
    results.check("it has joined again", cluster.await_ready() is not None)
    results.equal("and all is well", "CERT_REFUSED" in codes(), False)


if __name__ == "__main__":
    raise SystemExit(lib.run_test(os.path.basename(__file__), body) | lib.run_test("test_rotation old disk", old_disk))
