"""deploy/prometheus and deploy/grafana with a real Prometheus on loopback. It gets the metrics of three hosts as docs/monitoring.md
says. A host is killed: its alert fires, and no other. Every query of the dashboard has an answer.
Of two clusters, each is judged by itself."""
import contextlib
import http.client
import json
import math
import os
import pathlib
import re
import socket
import subprocess
import urllib.parse
import urllib.request

import lib
from lib import blame, machines, remedy

DEPLOY = os.path.join(lib.ROOT, "deploy")
HASTE = "global: {scrape_interval: 1s, evaluation_interval: 1s}\n"


@contextlib.contextmanager
def running(folder, *command):
    with open(os.path.join(folder, "log"), "ab") as log, subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
        try:
            yield
        finally:
            process.kill()


def documented(targets):
    """The manual's configuration, with the addresses of this test."""
    page = pathlib.Path(lib.ROOT, "docs", "monitoring.md").read_text(encoding="utf-8")
    text, count = re.subn(r"targets: \[.*\]", f"targets: {json.dumps(targets)}", re.search(r"```yaml\n(rule_files.*?)```", page, re.DOTALL)[1])
    assert count == 1
    return text


def ask(address, path="/metrics", method="GET"):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
        connection.request(method, path)
        reply = connection.getresponse()
        return reply.status, reply.read().decode()


class Prometheus:
    def __init__(self, port):
        self.url = f"http://127.0.0.1:{port}/api/v1/"
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def get(self, path, **fields):
        with self.opener.open(self.url + path + "?" + urllib.parse.urlencode(fields), timeout=10) as reply:
            return json.load(reply)["data"]

    def numbers(self, query):
        return [n for n in (float(row["value"][1]) for row in self.get("query", query=query)["result"]) if not math.isnan(n)]

    def firing(self):
        return {alert["labels"]["alertname"] for alert in self.get("alerts")["alerts"] if alert["state"] == "firing"}


def dashboard():
    with open(os.path.join(DEPLOY, "grafana", "tessera.json"), encoding="utf-8") as f:
        return [(panel["title"], target["expr"]) for panel in json.load(f)["panels"] for target in panel["targets"]]


def watch(hosts, results, prometheus):
    one, two, _ = hosts
    results.check("Prometheus has the metrics of all hosts", lib.wait_until(lambda: prometheus.numbers("count(tessera_applied_index)") == [3], 60, 0.5))
    one.serves(one.upload(seed=1))
    one.call("GET", "/v2/images")
    one.settle()
    results.check("no alert fires", lib.wait_until(lambda: not prometheus.firing(), 30, 0.5))
    two.kill()
    results.check("a host is killed: its alert fires, and no other", lib.wait_until(lambda: prometheus.firing() == {"TesseraHostDown"}, 60, 0.5),
                  str(prometheus.firing()))
    results.check("the dead host gives no more metrics", lib.wait_until(lambda: prometheus.numbers("count(tessera_applied_index)") == [2], 30, 0.5))
    queries = dashboard()
    results.check("the dashboard has queries", len(queries) >= 8)
    for title, query in queries:
        results.check(f"dashboard: {title}", lib.wait_until(lambda q=query: prometheus.numbers(q), 30, 0.5), query)


def scraped_cluster(site, results):
    port = lib.free_port_base(4)
    targets = [f"127.0.0.1:{port + number}" for number in (1, 2, 3)]
    one, two, witness = hosts = [site.machine(host_metrics_listen=target).start() for target in targets]
    one.must("cluster", "init")
    two.join(one)
    witness.join(one, "--role", "witness")
    machines.await_voters(*hosts)
    rules = pathlib.Path(DEPLOY, "prometheus", "tessera.rules.yml").read_text(encoding="utf-8")
    assert "for: 5m" in rules
    pathlib.Path(site.dir, "tessera.rules.yml").write_text(rules.replace("for: 5m", "for: 2s"), encoding="utf-8")
    pathlib.Path(site.dir, "prometheus.yml").write_text(HASTE + documented(targets), encoding="utf-8")
    with running(site.dir, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address=127.0.0.1:{port}"):
        watch(hosts, results, Prometheus(port))

    for method, path in (("GET", "/"), ("GET", "/v1/status"), ("GET", "/v2/images"), ("POST", "/metrics")):
        results.equal(f"the port refuses {method} {path}", ask(targets[0], path, method)[0], 404)
    results.check("the metrics do not name the image", "image1" not in ask(targets[0])[1])
    for _ in range(50):
        with socket.create_connection(("127.0.0.1", port + 1)) as impatient, contextlib.suppress(OSError):
            impatient.sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
    witness.kill()
    results.check("the port answers without a quorum", lib.wait_until(lambda: re.search(r'code="NO_QUORUM".* 1\n', ask(targets[0])[1]), 60, 0.5))


def two_clusters(site, results):
    port = lib.free_port_base(3)
    targets = {"main": f"127.0.0.1:{port + 1}", "mirror": f"127.0.0.1:{port + 2}"}
    main, _ = [site.cluster(1, host_metrics_listen=target)[0] for target in targets.values()]
    rules = pathlib.Path(DEPLOY, "prometheus", "tessera.rules.yml").read_text(encoding="utf-8")
    assert "[1w]" in rules
    pathlib.Path(site.dir, "rules").write_text(rules.replace("for: 2m", "for: 2s").replace("[1w]", "[20s]"), encoding="utf-8")
    job = {"job_name": "images", "static_configs": [{"targets": [target], "labels": {"cluster": name}} for name, target in targets.items()]}
    pathlib.Path(site.dir, "prometheus.yml").write_text(f"{HASTE}rule_files: [rules]\nscrape_configs: {json.dumps([job])}\n", encoding="utf-8")
    prometheus, panels = Prometheus(port), dict(dashboard())

    def shown(query):
        return {(row["metric"].get("cluster"), row["value"][1]) for row in prometheus.get("query", query=query)["result"]}

    def expect(what, query, *rows):
        results.check(what, lib.wait_until(lambda: shown(query) == set(rows), 60, 0.5), str(shown(query)))

    critical = 'ALERTS{severity="critical", alertstate="firing"}'
    with running(site.dir, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address=127.0.0.1:{port}"):
        expect("both clusters answer", "tessera:host_up", ("main", "1"), ("mirror", "1"))
        for title, query in dashboard():
            results.check(f"the dashboard keeps them apart: {title}", lib.wait_until(lambda q=query: set(dict(shown(q))) == set(targets), 30, 0.5))
        main.kill()
        expect("a dead site raises an alert beside its mirror", critical, ("main", "1"))
        expect("its last metrics become older than the rules look back", "group by (cluster) (last_over_time(tessera_applied_index[25s]))", ("mirror", "1"))
        expect("the alert lasts", critical, ("main", "1"))
        expect("the dashboard says no for it", panels["What clients can do"], ("main", "0"), ("mirror", "1"))
        expect("and counts no host", panels["Hosts that answer"], ("main", "0"), ("mirror", "1"))
        main.start()
        expect("the alert ends when the site is back", critical)


def busy_port(site, results):
    port = lib.free_port_base(1)
    address = f"127.0.0.1:{port}"
    host, = site.cluster(1, metrics_listen=address)
    results.check("the caches' setting points to the right one", lib.wait_until(lambda: "set host_metrics_listen" in host.log(), 30))
    checked = remedy.run("tesserad", "--check-config", host.config)
    results.check("and so does the check of the file", checked.returncode == 0 and "set host_metrics_listen" in checked.stderr, checked.stderr)
    with socket.create_server(("127.0.0.1", port)):  # which also shows that the caches' setting has opened no port
        host.stop().configure(host_metrics_listen=address)
        results.check("a host whose port is in use runs on", host.start().ready() and host.serves(host.upload(seed=1)))
        blame.only(site, results, "a busy port", ["host1"], "METRICS_PORT_FAILS", besides={"FEW_IMAGE_HOSTS": "one host"})
    results.check("it takes the port when that is free", lib.wait_until(lambda: ask(address)[0] == 200, 30, 0.5))
    results.check("the warning ends", "METRICS_PORT_FAILS" not in host.warnings())
    host.stop()


if __name__ == "__main__":
    raise SystemExit(machines.run("prometheus", scraped_cluster, two_clusters, busy_port))
