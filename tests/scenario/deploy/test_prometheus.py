"""deploy/prometheus and deploy/grafana with a real Prometheus on loopback. It gets the metrics of three hosts as docs/monitoring.md
says, through node exporters. A host is killed: its alert fires, and no other. Every query of the dashboard has an answer."""
import contextlib
import json
import math
import os
import re
import shutil
import subprocess
import tempfile
import threading
import urllib.parse
import urllib.request

import lib

LONG_ONLY = True
DEPLOY = os.path.join(lib.ROOT, "deploy")
CONFIG = """global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [{rules}]
scrape_configs: [{{job_name: node, static_configs: [{{targets: {targets}}}]}}]
"""


@contextlib.contextmanager
def running(folder, *command):
    with open(os.path.join(folder, "log"), "ab") as log, subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
        try:
            yield
        finally:
            process.kill()


def documented(socket, folder):
    """The commands on the page that write the file for the node exporter, with the paths of this test."""
    with open(os.path.join(lib.ROOT, "docs", "monitoring.md"), encoding="utf-8") as f:
        text = "".join(re.findall(r"^    (.*tessera\.new.*\n)", f.read(), re.MULTILINE))
    for old, new in (("/var/lib/tessera/admin.sock", socket), ("/var/lib/prometheus/node-exporter", folder)):
        assert old in text, f"docs/monitoring.md does not name {old}"
        text = text.replace(old, new)
    return text


def collect(scripts, ended):
    """What a timer does on each host."""
    while not ended.wait(1):
        for script in scripts:
            subprocess.run(["sh", "-c", script], stdin=subprocess.DEVNULL, timeout=30, check=False)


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


def watch(cluster, results, prometheus):
    names = cluster.names()
    results.check("Prometheus has the metrics of all hosts", lib.wait_until(lambda: prometheus.numbers("count(tessera_applied_index)") == [3], 60, 0.5))
    with lib.Client(cluster, names[0]) as client:
        image = client.create("watched").json()["id"]
        client.upload(image, bytes(100000))
        client.download(image)
        client.list()
    results.equal("no alert fires", prometheus.firing(), set())
    leader = cluster.leader()
    cluster.kill(next(n for n in names if n != leader))
    results.check("a host is killed: its alert fires, and no other", lib.wait_until(lambda: prometheus.firing() == {"TesseraHostDown"}, 60, 0.5),
                  str(prometheus.get("alerts")))
    results.check("the dead host gives no more metrics", lib.wait_until(lambda: prometheus.numbers("count(tessera_applied_index)") == [2], 30, 0.5))
    queries = dashboard()
    results.check("the dashboard has queries", len(queries) >= 8)
    for title, query in queries:
        results.check(f"dashboard: {title}", lib.wait_until(lambda q=query: prometheus.numbers(q), 10, 0.5), query)


def test(cluster, results):
    port, ended = lib.free_port_base(4), threading.Event()
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        scripts, targets = [], []
        for number, host in enumerate(cluster.hosts(), 1):
            texts = os.path.join(folder, host["name"])
            os.mkdir(texts)
            scripts.append(documented(host["admin_socket"], texts))
            targets.append(f"127.0.0.1:{port + number}")
            stack.enter_context(running(folder, "prometheus-node-exporter", "--collector.disable-defaults", "--collector.textfile",
                                        f"--collector.textfile.directory={texts}", f"--web.listen-address={targets[-1]}"))
        with open(os.path.join(DEPLOY, "prometheus", "tessera.rules.yml"), encoding="utf-8") as f:
            rules = f.read()
        assert "for: 5m" in rules
        with open(os.path.join(folder, "rules.yml"), "w", encoding="utf-8") as f:
            f.write(rules.replace("for: 5m", "for: 2s"))
        with open(os.path.join(folder, "prometheus.yml"), "w", encoding="utf-8") as f:
            f.write(CONFIG.format(rules="rules.yml", targets=json.dumps(targets)))
        stack.enter_context(running(folder, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                    f"--web.listen-address=127.0.0.1:{port}"))
        collector = threading.Thread(target=collect, args=(scripts, ended))
        collector.start()
        try:
            watch(cluster, results, Prometheus(port))
        finally:
            ended.set()
            collector.join()
        if results.failed:
            with open(os.path.join(folder, "log"), encoding="utf-8", errors="replace") as f:
                print(f.read()[-3000:])


def main():
    missing = [p for p in ("prometheus", "prometheus-node-exporter", "curl") if not shutil.which(p)]
    if missing:
        print(f"test_prometheus: not installed: {', '.join(missing)} (tools/install-deps --long)")
        print("test_prometheus: 0 passed, 1 failed")
        return 1
    return lib.run_test("test_prometheus", test, settings={"down_ms": "3s"})


if __name__ == "__main__":
    raise SystemExit(main())
