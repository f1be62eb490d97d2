"""An orderly stop of an import's host does not count as a crash, also beside hosts of version 1.0.0 and after going back to it."""
import http.server
import json
import sys
import threading

import lib
from lib import importing, machines, releases

DATA = lib.Body("stops", 100_000)


class Source(http.server.BaseHTTPRequestHandler):
    """Each request shows that a runner has begun. The data comes when the gate opens."""
    requests, gate = [], threading.Event()

    def log_message(self, *_):
        pass

    def do_GET(self):
        Source.requests.append(self.path)
        self.send_response(200)
        self.send_header("Content-Length", str(DATA.size))
        self.end_headers()
        Source.gate.wait(300)
        importing.with_errors(lambda: self.wfile.write(bytes(DATA)))


PORT = importing.serve(Source)
SETTINGS = {**importing.SETTINGS, "import_ports": PORT}


class Import:
    def __init__(self, site, host):
        Source.gate.clear()
        self.site, self.image, self.begun = site, host.create("imported"), 0
        importing.start(host, self.image, importing.web(f"http://127.0.0.1:{PORT}/{self.image}"))
        self.begins()

    def observer(self):
        return next(host for host in self.site.machines if host.process.poll() is None)

    def task(self):
        return importing.tasks_of(self.observer(), self.image)[0]

    def begins(self):
        """Whether one more runner begins, and the import does not fail instead."""
        lib.wait_for(lambda: Source.requests.count(f"/{self.image}") > self.begun or self.task()["status"] == "failure", 90, 0.1)
        self.begun, before = Source.requests.count(f"/{self.image}"), self.begun
        return self.begun > before

    def runner(self):
        return self.site.named(next(job["host"] for job in self.observer().call("GET", "/v1/jobs").json()["jobs"] if job.get("image_id") == self.image))

    def finishes(self):
        Source.gate.set()
        importing.await_task(self.observer(), self.image)
        return self.task()["status"] == "success" and self.observer().serves((self.image, bytes(DATA)))

    def foreseen(self):
        """What `ok-to-stop` says that a stop of the runner would do to it."""
        answer = json.loads(self.observer().command("ok-to-stop", self.runner().name, "-o", "json")[1])
        return [key for key in ("imports_starting_again", "imports_failing") if self.image in answer[key]]


def comes_back(host, hosts, programs=lib.BIN):
    host.start(programs)
    lib.wait_for(lambda: machines.await_voters(*hosts), 90)


def check_hosts_agree(results, hosts):
    """The hosts compare the digests of what they have applied, and the leader logs a difference."""
    hosts[0].settle()
    status = hosts[0].status()
    lib.wait_for(lambda: all(host["report"].get("check_index", 0) >= status["applied"] for host in hosts[0].status()["hosts"]), 60, 0.5)
    results.equal("all hosts have applied the same", [host.name for host in hosts if "STATE_DIVERGED" in host.log()], [])


def stops_and_crashes(site, results):
    hosts = site.cluster(3, **SETTINGS)
    work = Import(site, hosts[0])
    hosts[0].settle()
    code, said = hosts[1].command("ok-to-stop", "host1")
    results.check("ok-to-stop agrees, and names the import", code == 0 and "1 import would start again" in said and work.image in said, said)
    results.equal("but not for another host", hosts[1].command("ok-to-stop", "host2"), (0, "Host host2 may be stopped."))
    for end, starts_again in (("stop", True), ("stop", True), ("kill", True), ("stop", True), ("kill", False)):
        results.equal("a stop would let it start again", work.foreseen(), ["imports_starting_again"])
        host = getattr(work.runner(), end)()
        results.equal(f"after a {end} of its host, it {'starts again elsewhere' if starts_again else 'fails'}", work.begins(), starts_again)
        comes_back(host, hosts)
    results.check("the task says why it has failed", "interrupted twice" in work.task()["message"], work.task()["message"])


def restarts(count):
    def story(site, results):
        hosts = site.cluster(count, **SETTINGS)
        work = Import(site, hosts[0])
        for _ in range(3):
            comes_back(work.runner().stop(), hosts)
            results.check("after a restart of its host, the import starts again", work.begins(), work.task()["message"])
        results.check("and it finishes", work.finishes())
    story.__name__ = f"restarts_of_{count}"
    return story


def going_back(site, results):
    """The host that is away misses the record of a stop, and version 1.0.0 then applies it."""
    older = releases.release("1.0.0")
    hosts = first, second, third = site.cluster(3, **SETTINGS)
    third.stop()
    lib.wait_for(first.ready, 60)
    work = Import(site, first)
    first.stop().start(older)
    comes_back(third, hosts, older)
    results.check("the import starts again", work.begins(), work.task()["message"])
    results.check("and finishes", work.finishes())
    check_hosts_agree(results, hosts)
    comes_back(second.stop(), hosts, older)
    code, said = second.command("backup", "create", f"{site.dir}/backup")
    results.check("version 1.0.0 makes a backup", code == 0, said)
    results.check("and has the record of the stop, which it leaves out", lib.wait_until(lambda: "task.stops" in second.log(), 20))
    results.check("and serves the image", second.serves((work.image, bytes(DATA))))


def beside_an_older_host(site, results):
    older = releases.release("1.0.0")
    hosts = [site.machine(**SETTINGS).start(programs) for programs in (lib.BIN, lib.BIN, older)]
    hosts[0].must("cluster", "init")
    for host in hosts[1:]:
        host.join(hosts[0])
    lib.wait_for(lambda: machines.await_voters(*hosts), 90)
    work = Import(site, hosts[1])
    comes_back(hosts[1].stop(), hosts)
    results.check("the import starts again once", work.begins())
    if hosts[0].status()["leader"] == "host3":
        hosts[0].call("POST", "/v1/leader/transfer", {"host": "host1"})
    results.check("ok-to-stop says that it would then fail", lib.wait_until(lambda: work.foreseen() == ["imports_failing"], 30, 0.5))
    host = work.runner()
    comes_back(host.stop(), hosts, older if host is hosts[2] else lib.BIN)
    results.check("and it does, as in version 1.0.0", not work.begins())
    check_hosts_agree(results, hosts)


STORIES = (stops_and_crashes, restarts(1), restarts(2), going_back, beside_an_older_host)

if __name__ == "__main__":
    raise SystemExit(machines.run("import_stops", *(story for story in STORIES if story.__name__ in sys.argv[1:] or len(sys.argv) == 1)))
