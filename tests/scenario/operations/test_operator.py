"""What an operator does by hand and gets wrong: options that do not exist, a daemon that does not run, a lost password,
a service that tries an old password for ever."""
import http.client
import json
import os
import signal
import socket
import ssl
import subprocess
import unicodedata

import lib
from lib.membership import Extra, hosts_of, token


def tessera(socket, *words):
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", socket, *words], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
    return done.returncode, done.stdout.strip(), done.stderr.partition("\n")[0]


def login(cluster, name, password, client):
    """Status of a login of admin that comes from the address @client."""
    port = int(cluster.host(name)["api_url"].rsplit(":", 1)[1])
    connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=30, context=cluster.tls(), source_address=(client, 0))
    user = {"name": "admin", "password": password, "domain": {"name": "Default"}}
    connection.request("POST", "/identity/v3/auth/tokens", json.dumps(
        {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}}}), {"Content-Type": "application/json"})
    status = connection.getresponse().status
    connection.close()
    return status


def words(cluster, results, name):
    socket = cluster.host(name)["admin_socket"]
    for line in ("status --all", "status now", "host remove host2 --forced", "cluster init --admin-pasword-file=x"):
        code, _, error = tessera(socket, *line.split())
        results.check(f"`{line}` is refused and the word named", code == 2 and "not understood" in error, f"{code} {error}")
    code, _, error = tessera(socket + ".none", "status")
    results.check("where no daemon runs, that is said", code == 4 and "tesserad is not running here" in error, f"{code} {error}")


def width_of(text):
    """How many columns a terminal needs."""
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in text)


def tables(cluster, results, name):
    """Every table fits 80 columns, whatever users call their images. Programs get whole names."""
    long = "a-name-that-somebody-made-with-a-script-and-that-goes-on-and-on-for-more-than-a-line-2026-12-21"
    names = [long, "\u65e5\u672c\u8a9e\u306e\u30a4\u30e1\u30fc\u30b8" * 8, "u\u0308" * 60, "two\nlines\x1b[2J", "\U0001f427" * 50]
    with lib.Client(cluster, name) as client:
        for text in names:
            image = client.create(text).json()["id"]
            assert client.upload(image, b"x" * 1000).status == 204
    socket = cluster.host(name)["admin_socket"]
    for line in ("image list", "image list --wrong-format", "status", "host list", "replica list", f"image locate {image}", "job list --all",
                 "config list", "scrub status", "orphans", "quota show", "event list", "rebalance --dry-run", "admin-endpoint show"):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", socket, *line.split()], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False,
                              env={**os.environ, "COLUMNS": "80"})
        # What a warning of `status` says is a sentence, and not a table.
        rows = done.stdout.partition("\n\nFEW_")[0] if line == "status" else done.stdout
        worst = max(rows.splitlines() or [""], key=width_of)
        results.check(f"`{line}` fits 80 columns", done.returncode == 0 and width_of(worst) <= 80 and "\x1b" not in rows,
                      f"{done.returncode} {width_of(worst)}: {worst}")
    out = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", socket, "image", "list"], stdin=subprocess.DEVNULL,
                         stdout=subprocess.PIPE, text=True, timeout=60, check=False,
                         env={k: v for k, v in os.environ.items() if k != "COLUMNS"}).stdout
    results.check("a program gets whole names, and all columns", any(r.split()[1] == long for r in out.splitlines()) and "VISIBILITY" in out, out)


def scripts(cluster, results, name):
    """With -o json, a command prints JSON or nothing."""
    settings = os.path.relpath(cluster.host(name)["config_file"])
    bad, path = {}, os.path.join(cluster.dir, "backup")
    for line in ("status", "status --check", "host list", "host maintenance host2 off", "host rename host2 host2", "ok-to-stop host2", "job list --all",
                 "drain host2 --cancel", "rebalance --dry-run", "replica list", "cert list", "config list", "config get replicas", "config set scrub_days 14",
                 "image list", "image verify --all", "orphans", "orphans --remove --yes", "scrub start", "scrub status", "event list", "quota show",
                 "admin-endpoint show", f"backup create {path}", "openrc", "cluster token create", "leader transfer", "admin-endpoint move",
                 "host remove host2", f"doctor --config {settings}"):
        code, out, error = tessera(cluster.host(name)["admin_socket"], *line.split(), "-o", "json")
        try:
            said = json.loads(out or "null")
        except ValueError:
            said = "no JSON"
        if code != (3 if "remove host2" in line else 0) and not line.startswith(("status --check", "doctor")) or said == "no JSON":
            bad[line] = (code, out[:200], error)
    results.equal("with -o json, every command prints JSON or nothing", bad, {})
    results.check("`doctor` finds a file by its relative path", not [f for f in said["findings"] if "SETTINGS" in f["code"]], str(said))


def interrupted(cluster, results, name):
    """Ctrl+C in the middle leaves no image without data, and an import that was killed goes on."""
    def begin(*words):
        process = subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"], *words],  # pylint: disable=consider-using-with
                                   stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        process.stdin.write("x" * 100)
        process.stdin.flush()
        lib.wait_for(states, 20)
        return process

    def states():
        return [i["status"] for i in cluster.tessera(name, "image", "list") if i["name"] == "half"]

    folder, record = os.path.join(cluster.dir, "exported"), {"id": lib.new_id(), "name": "half", "disk_format": "raw", "container_format": "bare", "size": 1 << 40}
    os.mkdir(folder)
    with open(os.path.join(folder, "image.json"), "w", encoding="utf-8") as f:
        json.dump(record, f)
    with open(os.path.join(folder, "data"), "wb") as f:
        f.truncate(record["size"])  # its end is never sent
    for what, words in {"upload": ("upload", "-", "--name", "half", "--disk-format", "raw", "--container-format", "bare"),
                        "import": ("import", folder, "--new-id")}.items():
        process = begin("image", *words)
        process.send_signal(signal.SIGINT)
        _, error = process.communicate(timeout=60)
        results.check(f"Ctrl+C during an {what} leaves nothing behind", process.returncode == 1 and "interrupted" in error and lib.wait_until(
            lambda: not states(), 20), f"{process.returncode} {error.strip()} {states()}")
    process = begin("image", "import", folder)
    ask = ["curl", "-s", "--unix-socket", cluster.host(name)["admin_socket"], "http://localhost/v1/uploads"]
    begun = lib.wait_until(lambda: json.loads(subprocess.check_output(ask))["uploads"], 20)
    process.kill()
    lib.wait_for(lambda: states() == ["queued"], 30)
    os.truncate(os.path.join(folder, "data"), 1000)
    with open(os.path.join(folder, "image.json"), "w", encoding="utf-8") as f:
        json.dump({**record, "size": 1000}, f)
    done = tessera(cluster.host(name)["admin_socket"], "image", "import", folder)
    results.check("the import of an image that was killed works again, also with other data", begun and done[:2] == (0, record["id"]) and
                  "had different data" in done[2] and states() == ["active"], f"{done} {states()}")


def passwords(cluster, results, name):
    socket, old = cluster.host(name)["admin_socket"], cluster.rc("admin")["OS_PASSWORD"]
    tried = [login(cluster, name, "wrong", "127.0.0.66") for _ in range(10)] + [login(cluster, name, old, "127.0.0.66")]
    results.equal("a client that tries wrong passwords has to wait", tried, [401] * 10 + [429])
    results.equal("and locks nobody else out", login(cluster, name, old, "127.0.0.1"), 201)

    empty = os.path.join(cluster.dir, "empty")
    with open(empty, "w", encoding="utf-8") as f:
        f.write("\nsecret\n")
    code, _, error = tessera(socket, "password", "--password-file", empty)
    results.check("an empty first line is no password", code == 1 and "its first line is empty" in error, f"{code} {error}")
    results.equal("and changes none", login(cluster, name, old, "127.0.0.1"), 201)

    code, out, error = tessera(socket, "password")
    new = out.rpartition(" ")[2]
    results.check("a lost password is replaced over the local socket", code == 0 and len(new) == 24, f"{code} {error}")
    results.equal("the new one lets in, at every host", [login(cluster, n, new, "127.0.0.1") for n in cluster.names()],
                  [201] * len(cluster.names()))
    results.equal("the old one does not", login(cluster, name, old, "127.0.0.1"), 401)
    results.equal("a user that there is not is told", tessera(socket, "password", "nobody")[0], 3)


def rc_file(cluster, results, name):
    """Who sits at a shell is asked for the password each time, a script only where none is set."""
    path = os.path.join(cluster.dir, "asking-openrc")
    with open(path, "w", encoding="utf-8") as f:
        f.write(cluster.tessera(name, "openrc")["openrc"])

    def password(shell, how, preset, typed):
        done = subprocess.run([shell, how, f'. "{path}"; printf "<%s>" "$OS_PASSWORD"'], input=typed + "\n", text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True, check=False,
                              env={"PATH": os.environ["PATH"], "HOME": cluster.dir, **({"OS_PASSWORD": preset} if preset else {})})
        return done.stdout.rpartition("<")[2].rstrip(">")
    for shell in ("sh", "bash", "zsh"):
        results.equal(f"{shell}: the RC file asks, Enter keeps what is set", [password(shell, "-ic", *given) for given in (
            ("", "new one"), ("old", "new one"), ("old", ""))], ["new one", "new one", "old"])
        results.equal(f"{shell}: in a script it takes what is set", [password(shell, "-c", *given) for given in (
            ("", "new one"), ("old", "new one"))], ["new one", "old"])


def good_for(cluster, port, name):
    """Does the API there show a certificate of the cluster that is good for @name?"""
    with socket.create_connection(("127.0.0.1", port), 10) as plain:
        try:
            with cluster.tls().wrap_socket(plain, server_hostname=name):
                return True
        except ssl.SSLCertVerificationError:
            return False


def certificates(cluster, results, host):
    results.equal("a certificate does not name what nobody set", good_for(cluster, host.base, "images.example.org"), False)
    host.kill()
    host.more["public_endpoint"] = "https://images.example.org:9292"
    host.start()
    results.check("with public_endpoint set, the host has a certificate for it after its start", lib.wait_until(
        lambda: good_for(cluster, host.base, "images.example.org") and good_for(cluster, host.base, "127.0.0.1"), 20))
    host.more["internal_endpoint"] = "https://inner.example.org:9292"
    host.configure()
    host.process.send_signal(signal.SIGHUP)
    results.check("with internal_endpoint set and SIGHUP, at once", lib.wait_until(
        lambda: good_for(cluster, host.base, "inner.example.org"), 20))
    del host.more["public_endpoint"], host.more["internal_endpoint"]
    host.configure()
    host.process.send_signal(signal.SIGHUP)


def well(cluster, count):
    """All voters up, all that is known of them as it should be."""
    return lib.wait_until(lambda: [h["state"] for h in hosts_of(cluster).values()] == ["up"] * count and
                          not {w["code"] for w in cluster.status("host1")["warnings"]} - {"EVEN_VOTERS", "FEW_IMAGE_HOSTS"}, 40)


def moves(cluster, results):
    """Hosts get new addresses: here, ports."""
    hosts = {n: Extra(cluster, n) for n in (2, 3)}
    try:
        for host in hosts.values():
            results.equal(f"{host.name} joins", host.start().tessera("cluster", "join", token(cluster))[0], 0)
        certificates(cluster, results, hosts[2])
        results.check("with which it is part of the cluster", well(cluster, 3))
        cluster.tessera("host1", "leader", "transfer", "host3")
        for host in hosts.values():
            host.kill()
            host.base += 10
            host.start()
            results.check(f"{host.name} is found at its new address", lib.wait_until(
                lambda h=host: hosts_of(cluster)[h.name]["api_url"] == h.record()["api_url"], 30) and well(cluster, 3),
                str(cluster.status("host1")["warnings"]))
        with lib.Client(cluster, "host1") as client:
            image, data = client.create("moved").json()["id"], lib.Body(1, 5 * lib.MIB)
            results.equal("an upload reaches them there", client.upload(image, data).status, 204)
        results.check("and is whole on all three", lib.wait_until(lambda: len(
            [r for r in cluster.tessera("host1", "image", "show", image)["replicas"] if r["state"] == "present"]) == 3, 20))
    finally:
        for host in hosts.values():
            host.kill()


def ports(cluster, results):
    """A port that another program has, or that nobody can reach."""
    host = Extra(cluster, 4)
    with socket.create_server(("127.0.0.1", host.base)):
        code, text = host.start().tessera("cluster", "init")
    host.kill()
    results.check("where another program has the API's port, init refuses and names it",
                  code == 3 and f"another program listens at api_listen = 127.0.0.1:{host.base}" in text, f"{code} {text}")
    port = cluster.base + 202
    cluster.stop("host3")

    def told():
        text = ""
        for name in ("host1", "host2"):
            with open(cluster.host(name)["log_file"], encoding="utf-8") as f:
                text += f.read()
        return f"host 3 is unreachable at 127.0.0.1:{port}, for consensus" in text
    results.check("the leader's log tells of a consensus port that does not answer", lib.wait_until(told, 30, 0.5))
    code, out, _ = tessera(cluster.host("host1")["admin_socket"], "image", "verify", "--all")
    results.check("`image verify` says in one line that a host could not be asked, and exits with 1",
                  code == 1 and out.count("not checked on host3: ") == 1 and "these are intact" in out, f"{code} {out}")
    host = Extra(cluster, 5)
    free, host.base = host.base, cluster.base + 2
    try:
        code, text = host.start().tessera("cluster", "join", token(cluster))
        results.check("who joins at the address of another host is refused, and told whose it is",
                      code == 3 and f"127.0.0.1:{port} is the address of host host3" in text, f"{code} {text}")
        host.kill()
        host.base = free
        results.equal("at another one it joins", host.start().tessera("cluster", "join", token(cluster))[0], 0)
    finally:
        host.kill()


def election(cluster, results):
    """Commands wait while the hosts choose a leader."""
    leader = lib.wait_until(cluster.leader, 20)
    other = next(name for name in cluster.names() if name != leader)
    cluster.kill(leader)
    done = {line: tessera(cluster.host(other)["admin_socket"], *line.split())[::2] for line in ("config set scrub_days 13", "job list")}
    results.equal("right after the leader died, commands work", done, {line: (0, "") for line in done})
    cluster.start(leader)
    cluster.await_ready(60)


def last_replicas(cluster, results):
    """A host that has the only replica of an image is not forgotten by mistake."""
    with lib.Client(cluster, "host3") as client:
        held = [client.create(f"one {n}").json()["id"] for n in range(2)]
        results.equal("two uploads", [client.upload(i, i.encode()).status for i in held], [204, 204])
    results.equal("with replicas = 1 they are on the host that took them", {where(cluster, i) for i in held}, {"host3"})
    socket_path = cluster.host("host1")["admin_socket"]
    cluster.stop("host3")
    lib.wait_for(lambda: hosts_of(cluster)["host3"]["state"] == "down", 20)
    code, _, error = tessera(socket_path, "host", "remove", "host3")
    results.check("removing the host of an only replica is refused, and says which", code == 3 and
                  "only replica of 2 images" in error and any(i in error for i in held), error)
    cluster.start("host3")
    with lib.Client(cluster, "host2") as client:
        results.equal("back again, it has the data", {client.download(i)[0] for i in held}, {200})
    code, _, error = tessera(socket_path, "host", "remove", "host3", "--force")
    results.check("--force is about hosts that are up, not about data", code == 3 and "only replica" in error, error)
    code, said, error = tessera(socket_path, "host", "remove", "host3", "--force", "--lose-images")
    results.equal("--lose-images is", (code, said.splitlines()[-1], error), (0, "Host host3 was removed.", ""))
    results.check("and names its loss", all(image in said for image in held), said)


def where(cluster, image):
    """The host that holds the image."""
    return cluster.tessera("host1", "image", "show", image)["replicas"][0]["host"]


def body(cluster, results):
    words(cluster, results, "host1")
    rc_file(cluster, results, "host1")
    tables(cluster, results, "host1")
    scripts(cluster, results, "host1")
    interrupted(cluster, results, "host1")
    passwords(cluster, results, "host2")
    election(cluster, results)
    ports(cluster, results)


if __name__ == "__main__":
    raise SystemExit(any([lib.run_test("operator", body), lib.run_test("operator: moves", moves, hosts=1),
                          lib.run_test("operator: last replicas", last_replicas, settings={"replicas": "1", "write_replicas": "1"})]))
