"""Joins that go wrong, and what leads out: the host that made the token is down, the new host has a wrong address, was
formed by mistake, or gets another name."""
import base64
import json
import os
import select
import socket
import subprocess
import threading
import time
import urllib.parse

import lib
from lib import blame, pki, privileges
from lib.membership import Extra, codes, does, hosts_of
from lib.served_certificates import reload, served


def token_of(cluster, name):
    return cluster.tessera(name, "cluster", "token", "create")["token"]


def without_others(token):
    """It names only the host that has made it."""
    parts = json.loads(base64.urlsafe_b64decode(token + "=" * (-len(token) % 4)))
    del parts["others"]
    return base64.urlsafe_b64encode(json.dumps(parts).encode()).decode().rstrip("=")


def maker_down(cluster, results):
    maker = next(n for n in cluster.names() if n not in ("host1", cluster.leader()))
    tokens, host = [token_of(cluster, maker) for _ in range(3)], Extra(cluster, 4).start()
    try:
        results.equal("a token that names one host works", host.tessera("cluster", "join", without_others(tokens[0]))[0], 0)
        host.kill()
        cluster.stop(maker)
        host = Extra(cluster, 5).start()
        code, text = host.tessera("cluster", "join", without_others(tokens[1]))
        results.check("where its only host is down, that host is named, and what to do", code in (3, 4) and all(
            word in text for word in (cluster.host(maker)["api_url"], "cannot be reached", "make a new token")), f"{code} {text}")
        code, text = host.tessera("cluster", "join", tokens[1])
        results.equal("a token works while the host that made it is down", code, 0)
        results.check("and once", host.tessera("cluster", "join", tokens[1])[0] == 3)
    finally:
        host.kill()
        cluster.start(maker)
    for name in ("host4", "host5"):
        results.check(f"{name} is removed", lib.wait_until(lambda name=name: does(cluster, "host1", "host", "remove", name), 30, 0.5))


def without_majority(cluster, results):
    """One host of the token answers that nobody can join now, and the others are down."""
    token, host = token_of(cluster, "host1"), Extra(cluster, 11).start()
    others = [n for n in cluster.names() if n != "host1"]
    try:
        cluster.stop(*others)
        # As long as host1 leads, it would take the host, and commit that later. A new leader shows NO_QUORUM, too.
        results.check("the host that is left knows no leader", lib.wait_until(lambda: not cluster.status("host1")["leader"], 30))
        code, text = host.tessera("cluster", "join", token)
        results.check("without a majority, the command says so, and not that it reaches no host", code == 4 and
                      "no majority of voters" in text and "none of the hosts" not in text, f"{code} {text}")
    finally:
        host.kill()
        cluster.start(*others)
        cluster.await_ready(30)


def cut_off(cluster, results):
    """The host that the token names ends when it has the request. Nobody can know whether the token is used up."""
    listener, host = socket.create_server(("127.0.0.1", 0)), Extra(cluster, 7).start()

    def relay():
        address = urllib.parse.urlparse(cluster.host("host1")["api_url"])
        with listener, listener.accept()[0] as new, socket.create_connection((address.hostname, address.port)) as old:
            old.sendall(new.recv(65536))  # after its first message, the new host speaks again when the connection is secure
            while new not in select.select([new, old], [], [])[0]:
                new.sendall(old.recv(65536))

    parts = json.loads(base64.urlsafe_b64decode(token_of(cluster, "host1") + "==="))
    parts = {**parts, "address": f"https://127.0.0.1:{listener.getsockname()[1]}", "others": []}
    thread = threading.Thread(target=relay, daemon=True)
    thread.start()
    try:
        code, text = host.tessera("cluster", "join", base64.urlsafe_b64encode(json.dumps(parts).encode()).decode().rstrip("="))
        results.check("a host that ends while it admits another one is named, and what to do", code == 4 and all(
            word in text for word in (parts["address"], "before it had answered", "make a new one")), f"{code} {text}")
    finally:
        host.kill()
        thread.join(10)


def wrong_address(cluster, results):
    """Nobody can reach the new host where it says that it is, until that is corrected."""
    host = Extra(cluster, 6)
    host.more["advertise_address"] = "127.0.0.99"
    host.start()
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", host.socket, "cluster", "join", token_of(cluster, "host1")],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as join:
        text = lib.wait_until(lambda: "JOIN_UNHEARD" in host.tessera("status")[1] and host.tessera("status")[1], 40, 0.5) or ""
        join.kill()
    try:
        results.check("a host that joined with a wrong address says where nobody reaches it", all(
            word in text for word in ("JOIN_UNHEARD", f"127.0.0.99:{host.base + 200}", "Correct advertise_address")), text)
        blame.only(host, results, "a host that nobody reaches where it says that it is", [host.name], "JOIN_UNHEARD")
        code, text = host.tessera("cluster", "join", token_of(cluster, "host1"))
        results.check("joining again is refused, and the way out told", code == 3 and "advertise_address" in text and
                      "correct it and restart" in text and "`tessera host reset`" in text, f"{code} {text}")
        host.kill()
        del host.more["advertise_address"]
        host.start()
        results.check("with the right address, and started again, it is part of the cluster", lib.wait_until(
            lambda: hosts_of(cluster)["host6"]["api_url"] == host.record()["api_url"] and
            hosts_of(cluster)["host6"]["state"] == "up" and "JOIN_UNHEARD" not in host.tessera("status")[1], 30),
            str(hosts_of(cluster)["host6"]))
        results.check("and nothing is wrong with the cluster", lib.wait_until(
            lambda: codes(cluster, "host1") <= {"EVEN_VOTERS"}, 20), str(codes(cluster, "host1")))
    finally:
        host.kill()
    results.check("host6 is removed", lib.wait_until(lambda: does(cluster, "host1", "host", "remove", "host6"), 30, 0.5))


def without_root(cluster, results):
    """api_cert_file as public authorities deliver it: the root is not in it."""
    folder, name = os.path.join(cluster.dir, "pki"), "host2"
    root = pki.Certificate(folder, "root")
    middle = pki.Certificate(folder, "middle", root)
    leaf = pki.Certificate(folder, "leaf", middle, names=["DNS:localhost", "IP:127.0.0.1"])
    old = without_others(token_of(cluster, name))
    reload(cluster, name, api_cert_file=pki.chain(leaf.file + ".chain", leaf, middle), api_key_file=leaf.key)
    lib.wait_for(lambda: served(cluster, name, root.file), 10)
    host = Extra(cluster, 9).start()
    try:
        code, text = host.tessera("cluster", "join", old)
        results.check("a token from before another certificate was set is refused with that reason", code == 3 and
                      "not from the authority that the token names" in text and "make a new token" in text, f"{code} {text}")
        began = time.monotonic()
        code, text = host.tessera("cluster", "join", without_others(token_of(cluster, name)))
        results.check("a new one works, also without the root in api_cert_file", code == 0, f"{code} {text}")
        results.timely("and need not wait for the hosts before it, which died as they joined", time.monotonic() - began < 20,
                       f"{time.monotonic() - began:.1f} s")
    finally:
        host.kill()
    reload(cluster, name, api_cert_file=None, api_key_file=None)
    results.check("host9 is removed", lib.wait_until(lambda: does(cluster, "host1", "host", "remove", "host9"), 30, 0.5))


def without_authorities(cluster, results):
    """A minimal system has no ca-certificates; the token names the authority."""
    root = ["--map-root-user"] if privileges.missing("mounts") else []
    if root and not privileges.allow(results, "a host without the system's authorities", "user_mounts"):
        return
    host = Extra(cluster, 10)
    host.wrapper = ["unshare", *root, "--mount", "sh", "-c", "mount -t tmpfs none /etc/ssl/certs && exec \"$@\"", "sh"]
    host.start()
    try:
        code, text = host.tessera("cluster", "join", token_of(cluster, "host1"))
        results.check("a host without the system's authorities joins", code == 0, f"{code} {text}")
    finally:
        host.kill()
    results.check("host10 is removed", lib.wait_until(lambda: does(cluster, "host1", "host", "remove", "host10"), 30, 0.5))


def renamed(cluster, results):
    """host_name is changed after the host has joined."""
    host = Extra(cluster, 8).start()
    try:
        results.equal("a host joins", host.tessera("cluster", "join", token_of(cluster, "host1"))[0], 0)
        host.kill()
        host.more["host_name"] = "host1"
        host.start()
        refused = lib.wait_until(lambda: [w["text"] for w in json.loads(host.tessera("status", "-o", "json")[1])["warnings"]
                                          if w["code"] == "HOST_NAME_REFUSED"], 30)
        results.check("a name that another host has is refused, and that is told", refused and "host host8" in refused[0] and
                      "host_name = host1" in refused[0] and "Another host has this name" in refused[0], str(refused))
        blame.only(cluster, results, "a host_name that another host has", cluster.names(), "HOST_NAME_REFUSED")
        host.kill()
        host.more["host_name"] = "images-8"
        host.start()
        results.check("a new host_name is taken over with a restart", lib.wait_until(
            lambda: hosts_of(cluster)["images-8"]["id"] and "host8" not in hosts_of(cluster), 30), str(list(hosts_of(cluster))))
        host.kill()
        results.check("the host is removed by that name", lib.wait_until(
            lambda: does(cluster, "host1", "host", "remove", "images-8"), 30, 0.5))
    finally:
        host.kill()


def mistaken_init(cluster, results):
    host = Extra(cluster, 7).start()
    try:
        results.equal("a host is formed that was to join", host.tessera("cluster", "init")[0], 0)
        code, text = host.tessera("cluster", "join", token_of(cluster, "host1"))
        results.check("joining is refused, and the way out told", code == 3 and "with 1 host." in text and
                      "`tessera host reset`" in text, f"{code} {text}")
    finally:
        host.kill()


def exchanged(cluster, results):
    """Two hosts have each other's disk, and with it each other's identity; each finds only itself at the other's old address."""
    first, second = "host2", "host3"
    data = [cluster.host(name)["data_dir"] for name in (first, second)]

    def exchange():
        cluster.stop(first, second)
        os.rename(data[0], data[0] + ".other")
        os.rename(data[1], data[0])
        os.rename(data[0] + ".other", data[1])

    moved = {"LEADER_FLAPPING": "the leadership was moved, and hosts stopped"}
    exchange()
    cluster.start(first)
    results.check("one of them leads before the other one starts", lib.wait_until(
        lambda: cluster.leader(["host1"]) == second or not does(cluster, "host1", "leader", "transfer", second), 30, 0.5))
    cluster.start(second)
    results.check("two hosts with each other's disks find the others", lib.wait_until(
        lambda: all(host["state"] == "up" for host in hosts_of(cluster).values()), 30), str(hosts_of(cluster)))
    blame.only(cluster, results, "exchanged disks", cluster.names(), "HOST_NAME_REFUSED", besides=moved)
    texts = [warning["text"] for warning in cluster.status("host1")["warnings"]]
    results.check("the status asks whether disks were exchanged", texts and "disks of two hosts were exchanged" in texts[0], str(texts))
    exchange()
    cluster.start(first, second)
    results.check("exchanged again, all is well", cluster.await_ready(30) is not None)
    blame.only(cluster, results, "the right disks", cluster.names(), besides=moved)


def body(cluster, results):
    maker_down(cluster, results)
    without_majority(cluster, results)
    cut_off(cluster, results)
    without_root(cluster, results)
    without_authorities(cluster, results)
    wrong_address(cluster, results)
    renamed(cluster, results)
    mistaken_init(cluster, results)
    exchanged(cluster, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("joining", body))
