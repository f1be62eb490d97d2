"""An orderly stop of an import's host does not count as a crash."""
import http.server
import json
import sys
import threading

import lib
from lib import importing, machines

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


def comes_back(host, hosts):
    host.start()
    lib.wait_for(lambda: machines.await_voters(*hosts), 90)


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


STORIES = (stops_and_crashes, restarts(1), restarts(2))

if __name__ == "__main__":
    raise SystemExit(machines.run("import_stops", *(story for story in STORIES if story.__name__ in sys.argv[1:] or len(sys.argv) == 1)))
