"""The virtual IP of the admin endpoint, on real interfaces: hosts in network namespaces, clients on the bridge.

Each fault three times (LONG=1: ten times; TRIALS=n): a planned move, kill -9 and SIGSTOP of its host, the loss of that host's client network or of
its way to the other hosts, kill -9 of the leader, and of leader and holder in one. Measured is the time until changes are accepted, until clients
are answered at the address, and until an upload succeeds there. Meanwhile the kernels of all hosts are watched: at no time do two of them have
the address. An upload by a client that knows no other address goes through a planned move and a kill -9."""
import contextlib
import http.client
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time

import lib
from lib import blame, busy, netlab
from lib.vip_watch import IP4, IP6, URL, Watch

SLOW = True
TRIALS = int(os.environ.get("TRIALS", "10" if lib.LONG else "3"))
TRIALS_SLOW = int(os.environ.get("TRIALS", "10" if lib.LONG else "1"))
MARK = 0x54535241  # the metric by which tesserad knows its own addresses
HOOK = """#!/bin/sh
[ ! -e "$0.refuses" ] || { echo "the cloud refuses"; exit 3; }
env | grep ^TESSERA_ | sort | tr '\\n' ' ' >>"$0.log"
echo >>"$0.log"
"""


class Lab(netlab.NetCluster):
    """Another machine has the address when the cluster is formed: the one of the clients."""

    def form(self):
        self.hook = os.path.join(self.dir, "hook")
        with open(self.hook, "w", encoding="utf-8") as f:
            f.write(HOOK)
        os.chmod(self.hook, 0o755)
        self.settings = {"virtual_ip": f"{IP4}/24, {IP6}/64", "endpoint_hook": self.hook}
        netlab.run("ip", "addr", "add", f"{IP4}/32", "dev", "clients")
        netlab.run("ip", "addr", "add", "fd77::fe/64", "dev", "clients", "nodad")
        for member in self.members:
            member.inside("ip", "addr", "add", f"fd77::{member.number}/64", "dev", "clients", "nodad")
        super().form()

    def hook_calls(self):
        with contextlib.suppress(FileNotFoundError), open(self.hook + ".log", encoding="utf-8") as f:
            return [dict(word.split("=", 1) for word in line.split()) for line in f]
        return []


def answered(lab):
    """Whether the holder answers at the address, with a certificate that names it."""
    connection = http.client.HTTPSConnection(IP4, 9292, timeout=0.4, context=lab.tls())
    try:
        connection.request("GET", "/health/admin")
        return connection.getresponse().status == 200
    finally:
        connection.close()


class Recovery:
    """Measures from a fault on, each in a thread of its own: when another host accepts a change, and when a client that knows nothing but the
    virtual IP has uploaded an image."""

    def __init__(self, lab, hit, began, token):
        self.lab, self.began, self.others, self.times = lab, began, [n for n in lab.names() if n != hit], {}
        self.headers = {"X-Auth-Token": token, "Content-Type": "application/json"}
        self.threads = [threading.Thread(target=self.measure, args=pair) for pair in (("changes", self.change), ("upload", self.upload))]
        for thread in self.threads:
            thread.start()

    def measure(self, what, attempt):
        if lib.wait_until(attempt, 30, 0.01):
            self.times[what] = time.monotonic() - self.began

    def request(self, address, method, path, body, **headers):
        connection = http.client.HTTPSConnection(address, 9292, timeout=1, context=self.lab.tls())
        try:
            connection.connect()  # a host that hangs gets no further; one that only waits for a processor may need longer to answer
            connection.sock.settimeout(3 if os.environ.get("TESSERA_BESIDE") else 1)
            connection.request(method, path, body, {**self.headers, **headers})
            reply = connection.getresponse()
            return reply.status, reply.read()
        finally:
            connection.close()

    def create(self, address):
        status, data = self.request(address, "POST", "/v2/images", json.dumps(
            {"name": "after a fault", "disk_format": "raw", "container_format": "bare"}))
        return json.loads(data)["id"] if status == 201 else None

    def change(self):
        self.others.append(self.others.pop(0))
        return self.create(self.lab.member(self.others[0]).client_ip)

    def upload(self):
        image = self.create(IP4)
        return image and self.request(IP4, "PUT", f"/v2/images/{image}/file", os.urandom(100_000),
                                      **{"Content-Type": "application/octet-stream"})[0] == 204

    def finish(self):
        for thread in self.threads:
            thread.join()
        return {what: self.times.get(what, 99) for what in ("changes", "upload")}


# ---- faults ------------------------------------------------------------------------------------------

def killed(lab, name):
    member = lab.member(name)
    member.process.kill()
    member.process.wait()


class Trials:
    def __init__(self, lab, results, watch):
        self.lab, self.results, self.watch, self.token = lab, results, watch, None

    def ready(self):
        if self.lab.await_ready(60) is None:
            raise lib.ClusterFailure("the hosts are not ready again")
        self.token = self.lab.token(self.lab.names()[0])
        return self.watch.holder()

    def move(self, name):
        self.lab.must(self.lab.names()[0], "admin-endpoint", "move", name)
        lib.wait_at_most(lambda: self.watch.now == (name,), 5, 0.01)

    def apart(self):
        """The holder, which does not lead."""
        holder, leader = self.ready(), lib.wait_until(self.lab.leader, 10)
        if holder == leader:
            holder = next(name for name in self.lab.names() if name != leader)
            self.move(holder)
        return holder

    def elsewhere(self, holder, began):
        """Seconds until another host answers at the address, and what Recovery measures."""
        recovery = Recovery(self.lab, holder, began, self.token)
        lib.wait_for(lambda: self.watch.now and self.watch.now != (holder,) and answered(self.lab), 20, 0.01)
        seconds = time.monotonic() - began
        return {"address": seconds, **recovery.finish()}

    def planned(self):
        holder = self.ready()
        began = time.monotonic()
        self.move(next(name for name in self.lab.names() if name != holder))
        time.sleep(0.2)
        return {"address": self.watch.gap(began)}

    def kill(self):
        holder = self.apart()
        began = time.monotonic()
        killed(self.lab, holder)
        seconds = self.elsewhere(holder, began)
        self.lab.member(holder).start()
        return seconds

    def pause(self):
        holder = self.apart()
        began = time.monotonic()
        pid = self.lab.member(holder).process.pid
        lib.pause(pid)
        try:
            seconds = self.elsewhere(holder, began)
        finally:
            os.kill(pid, signal.SIGCONT)
        return seconds

    def cut(self):
        holder, began = self.ready(), time.monotonic()
        self.lab.client_port(holder, False)
        try:
            seconds = self.elsewhere(holder, began)
        finally:
            self.lab.client_port(holder, True)
        return seconds

    def partition(self):
        """The other hosts do not hear the holder any more, and it does not hear them. Clients reach them all."""
        holder, began = self.apart(), time.monotonic()
        self.lab.isolate(holder)
        try:
            return self.elsewhere(holder, began)
        finally:
            self.lab.heal()

    def leader(self):
        """The address stays where it is."""
        self.apart()
        leader, began = lib.wait_until(self.lab.leader, 10), time.monotonic()
        killed(self.lab, leader)
        seconds = Recovery(self.lab, leader, began, self.token).finish()
        self.lab.member(leader).start()
        return seconds

    def both(self):
        self.ready()
        leader = lib.wait_until(self.lab.leader, 10)
        if self.watch.now != (leader,):
            self.move(leader)
        began = time.monotonic()
        killed(self.lab, leader)
        seconds = self.elsewhere(leader, began)
        self.lab.member(leader).start()
        return seconds

    def run(self, what, trial, limit, count=TRIALS):
        """The limit is the service's. Where others keep the machine busy, each step waits for them, too. An upload takes some steps more."""
        others = busy.Busy()
        trials = [trial() for _ in range(count)]
        texts = {"changes": "a change is accepted", "address": "clients are answered again", "upload": "an upload succeeds"}
        for kind in [k for k in texts if k in trials[0]]:
            times, most = [t[kind] for t in trials], limit + (2 if kind == "upload" else 0)
            allowed, why = others.allowed(most)
            self.results.timely(f"{what}: {texts[kind]} within {most} s", max(times) <= allowed,
                                f"{count} trials: median {statistics.median(times):.2f} s, worst {max(times):.2f} s{why}")


# ---- what operators and clients see --------------------------------------------------------------------

def taken(lab, results):
    """Another machine has the address; then it is removed there."""
    blame.only(lab, results, "another machine has the virtual IP", ["host1"], "VIRTUAL_IP_FAILS")
    text = next(w["text"] for w in lab.status("host1")["warnings"] if w["code"] == "VIRTUAL_IP_FAILS")
    mac = re.search(r"link/ether (\S+)", netlab.run("ip", "link", "show", "dev", "clients")).group(1)
    results.check("the warning names that machine", mac in text and IP4 in text, text)
    with open(lab.hook + ".refuses", "w", encoding="utf-8"):
        pass
    netlab.run("ip", "addr", "del", f"{IP4}/32", "dev", "clients")
    results.check("the address is taken when it is free", lib.wait_until(lambda: answered(lab), 15))


def hook(lab, results, holder):
    """Its first call, which it refused for a while."""
    calls = lib.wait_until(lab.hook_calls, 15)
    results.equal("endpoint_hook is told who took it", calls and {**calls[0], "TESSERA_CLUSTER_ID": "", "TESSERA_EPOCH": ""}, {
        "TESSERA_EVENT": "take", "TESSERA_HOST": holder, "TESSERA_HOST_URL": lab.host(holder)["api_url"], "TESSERA_URL": URL,
        "TESSERA_VIRTUAL_IP": f"{IP4},{IP6}", "TESSERA_CLUSTER_ID": "", "TESSERA_EPOCH": ""})


def agree(lab, results, holder):
    """Catalog, /v1/admin-endpoint and the command name the address."""
    with lib.Client(lab, "host2") as client:
        shown = client.call("GET", "/v1/admin-endpoint").json()
    _, token = lab.authenticate("host3")
    urls = {e["interface"]: e["url"] for s in token["catalog"] if s["type"] == "image" for e in s["endpoints"]}
    results.equal("the catalog, /v1/admin-endpoint and the command name it",
                  (urls["public"], urls["admin"], shown["url"], shown["host"], lab.tessera("host3", "admin-endpoint", "show")["url"]),
                  (URL, URL, URL, holder, URL))
    results.equal("the internal interface stays the answering host", urls["internal"], lab.host("host3")["api_url"])


def sent_by_clients():
    return json.loads(netlab.run("ip", "-json", "-stats", "link", "show", "dev", "clients"))[0]["stats64"]["tx"]["bytes"]


def let_send(process, size):
    """Runs a client in short turns until it has sent so much, and leaves it paused. So it cannot finish while the test prepares a fault."""
    goal = sent_by_clients() + size

    def turn():
        process.send_signal(signal.SIGCONT)
        time.sleep(0.03)
        process.send_signal(signal.SIGSTOP)
        return sent_by_clients() >= goal

    lib.wait_for(turn, 120, 0)


def upload(lab, results, watch):
    """By a client that knows the address alone: in the middle it moves, then its host is killed."""
    data = lib.Noise(5, 130 * lib.MIB)
    path = os.path.join(lab.dir, "data.raw")
    with open(path, "wb") as f:
        f.writelines(data.pieces())
    clean = {k: v for k, v in os.environ.items() if not k.startswith("OS_") and "proxy" not in k.lower()}
    environment = {**clean, **lab.rc("admin"), "OS_AUTH_URL": URL + "/identity/v3", "OS_CACERT": os.path.join(lab.dir, "ca.pem")}

    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "image", "upload", path], env=environment, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            let_send(process, 40 * lib.MIB)
            first = watch.holder()
            lab.must("host1", "admin-endpoint", "move", next(n for n in lab.names() if n != first))
            second = watch.holder()
            let_send(process, 20 * lib.MIB)
            running = process.poll() is None
            killed(lab, second)
        finally:
            process.send_signal(signal.SIGCONT)
        out, err = process.communicate(timeout=120)
    results.check("an upload by way of the address alone goes through a move and a kill -9", running and process.returncode == 0,
                  f"{first}, {second}: {err[-300:]}")
    with lib.Client(lab, next(n for n in lab.names() if n != second)) as client:
        status, digest, _, _ = client.download(out.strip())
    results.check("and its bytes are right", status == 200 and digest == data.sha256)
    lab.member(second).start()


def moved_from(lab, holder):
    """The text of the last move, if it led to another host. Events are stored only once a second."""
    with lib.Client(lab, next(name for name in lab.names() if name != holder)) as client:
        events = client.call("GET", "/v1/events?about=cluster").json().get("events", [])
    moves = sorted((event["id"], event["text"]) for event in events if event["kind"] == "endpoint.moved")
    return moves and holder not in moves[-1][1] and moves[-1][1]


def left_over(lab, results, watch, trials):
    """A host that is started again does not keep an address that it has lost; one that stops gives it up."""
    holder = trials.ready()
    member = lab.member(holder)
    member.inside("ip", "addr", "add", "10.77.2.100/32", "dev", "peers", "metric", str(MARK), "valid_lft", "30", "preferred_lft", "30")
    killed(lab, holder)
    member.start()
    results.check("what an earlier process left on an interface is removed", lib.wait_until(
        lambda: IP4 not in member.inside("ip", "addr", "show", "dev", "peers"), 5))
    holder = trials.ready()
    member = lab.member(holder)
    began = time.monotonic()
    member.process.terminate()
    lib.wait_for(lambda: watch.now and watch.now != (holder,), 10, 0.01)
    time.sleep(0.2)
    gap, (allowed, why) = watch.gap(began), busy.allowed(1)
    move = lib.wait_until(lambda: moved_from(lab, holder), 15, 0.2) or "no event"
    results.timely("a host that stops hands the address over", gap < allowed, f"{move} {gap * 1000:.0f} ms{why}",
                   right=move.endswith("moved because the holder stops."))
    member.process.wait(60)
    member.start()


def settings(results):
    """What --check-config says, on a machine with one interface of its own. The doctor says the same."""
    def check(*lines):
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
            f.write("\n".join(lines) + "\n")
            f.flush()
            done = subprocess.run([os.path.join(lib.BIN, "tesserad"), "--check-config", f.name], stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, timeout=30, check=False)
            doctor = subprocess.run([os.path.join(lib.BIN, "tessera"), "doctor", "--config", f.name], stdout=subprocess.PIPE,
                                    stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
            return done.returncode, done.stdout, "SETTINGS_WRONG" in doctor.stdout
    for what, lines, code, text in (
            ("a good one", ["virtual_ip = 10.77.2.101/24"], 0, "the settings are good"),
            ("no such interface", ["virtual_ip = 10.77.2.100/24", "virtual_ip_interface = eth9"], 78, "no network interface named eth9"),
            ("no such network", ["virtual_ip = 192.0.2.10/24"], 78, "192.0.2.10/24"),
            ("a witness without that network", ["virtual_ip = 192.0.2.10/24", "virtual_ip_interface = none"], 0, "good"),
            ("the host's own address", ["virtual_ip = 10.77.2.254/24"], 78, "own address, on interface clients"),
            ("no prefix", ["virtual_ip = 10.77.2.100"], 78, "10.0.0.10/24"),
            ("a network", ["virtual_ip = 10.77.2.0/24"], 78, "it is a network"),
            ("api_listen on it", ["virtual_ip = 10.77.2.100/24", "api_listen = 10.77.2.100:9292"], 78, "api_listen"),
            ("no such program", ["endpoint_hook = /no/such"], 78, "endpoint_hook")):
        got, said, wrong = check(*lines)
        results.check(f"settings: {what}", got == code and text in said, f"{got}: {said.strip()}")
        results.equal(f"settings: {what}: the doctor agrees", wrong, code != 0)


def unit(results):
    """The unit gets the right to set addresses where there is a virtual IP, and only there."""
    with open(os.path.join(lib.BIN, "..", "tessera-generator"), encoding="utf-8") as f:
        text = f.read()
    for what, conf, wanted in (("set", "virtual_ip = 10.0.0.10/24\n", True), ("set on the next line", "virtual_ip =\n  10.0.0.10/24\n", True),
                               ("set with a colon", "virtual_ip: 10.0.0.10/24\n", True), ("only a comment", "virtual_ip = # none\n", False),
                               ("empty", "virtual_ip =\n", False), ("commented out", "#virtual_ip = 10.0.0.10/24\n", False)):
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "tesserad.conf")
            with open(path, "w", encoding="utf-8") as f:
                f.write("zone = a\n" + conf + "region = x\n")
            script = re.sub(r"^settings=.*$", f"settings={path}", text, flags=re.MULTILINE)
            script = re.sub(r"^program=.*$", f"program={lib.BIN}/tesserad", script, flags=re.MULTILINE)
            done = subprocess.run(["sh", "-s", folder], input=script, text=True, check=False)
            with open(os.path.join(folder, "tesserad.service.d", "00-settings.conf"), encoding="utf-8") as f:
                made = "CAP_NET_ADMIN" in f.read()
            results.equal(f"the unit's rights, virtual_ip {what}", (done.returncode, made), (0, wanted))


def first(lab, results):
    taken(lab, results)
    watch = Watch(lab)
    blame.only(lab, results, "endpoint_hook fails", ["host1"], "ENDPOINT_HOOK_FAILS")
    os.unlink(lab.hook + ".refuses")  # within ten seconds it runs again
    settings(results)
    holder = watch.holder()
    agree(lab, results, holder)
    hook(lab, results, holder)
    trials = Trials(lab, results, watch)
    trials.run("planned move", trials.planned, 0.2)
    trials.run("kill -9 of the holder", trials.kill, 6)
    trials.run("kill -9 of the leader", trials.leader, 3, TRIALS_SLOW)
    trials.ready()
    upload(lab, results, watch)
    return watch


def link_returns(lab, results, watch, trials):
    holder = trials.ready()
    other = next(name for name in lab.names() if name != holder)
    lab.client_port(other, False)
    lib.wait_for(lambda: any(w["code"] == "VIRTUAL_IP_FAILS" and other in w["text"] for w in lab.status(holder)["warnings"]), 30)
    lab.client_port(other, True)
    done = lab.run_tessera(holder, "admin-endpoint", "move", other)
    results.check("the address can be moved to a host as soon as its link is back",
                  done.returncode == 0 and lib.wait_until(lambda: watch.now == (other,), 15), done.stderr.strip())


def second(lab, results):
    netlab.run("ip", "addr", "del", f"{IP4}/32", "dev", "clients")
    watch = Watch(lab)
    trials = Trials(lab, results, watch)
    trials.run("SIGSTOP of the holder", trials.pause, 6)
    trials.run("kill -9 of leader and holder in one", trials.both, 8)
    trials.run("client network of the holder lost", trials.cut, 4)
    trials.run("partition of the holder", trials.partition, 6, TRIALS_SLOW)
    link_returns(lab, results, watch, trials)
    left_over(lab, results, watch, trials)
    return watch


def run(name, body):
    results = lib.Results(name)
    if body is first:
        unit(results)
    try:
        with Lab() as lab:
            try:
                watch = body(lab, results)
                watch.stop()
                results.check("never did two hosts have the address", not watch.both and watch.looks > 100,
                              f"{watch.looks} looks {watch.both[:3]}")
                results.check("/health/admin is good only where the address is", not watch.wrong and watch.asked > 100,
                              f"{watch.asked} times {watch.wrong[:3]}")
            except Exception as error:  # pylint: disable=broad-except
                import traceback
                traceback.print_exc()
                results.check("no exception", False, repr(error))
            for host in lab.hosts():
                ended = lab.unexpected_end(host)
                if ended:
                    results.check(f"{host['name']} still runs", False, ended)
            if results.failed:
                lab.keep_logs()
    except lib.ClusterFailure as failure:
        results.check("cluster", False, str(failure))
    return results.close()


def main():
    """Leases take their time, in which nobody computes: so two clusters go through it at once, each in a program of its own."""
    name = os.path.basename(__file__)
    why = netlab.unavailable()
    if why:
        return lib.skip_all(name, why)
    if sys.argv[1:] == ["second"]:
        return run(f"{name} second", second)
    with subprocess.Popen([sys.executable, "-u", __file__, "second"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, preexec_fn=netlab.end_with_parent) as other:
        code = run(name, first)
        print(other.communicate()[0], end="", flush=True)
    return code or other.returncode


if __name__ == "__main__":
    raise SystemExit(main())
