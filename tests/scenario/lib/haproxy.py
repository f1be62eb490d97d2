"""A real HAProxy with deploy/haproxy/haproxy.cfg. HAPROXY names the program of another version."""
import os
import re
import subprocess
import urllib.parse

import lib
from lib import pki, privileges

EXAMPLE = os.path.join(lib.ROOT, "deploy", "haproxy", "haproxy.cfg")
PROGRAM = os.environ.get("HAPROXY", "haproxy")


class Proxy:
    """HAProxy with the example's settings, at a port of its own and with certificates of its own."""

    def __init__(self, cluster, folder, silence="6m", patient=False, hosts=None, upload_silence="30m", example=EXAMPLE):
        """@patient: it does not take a host for dead whose handshakes need seconds, as in a crowd on a busy machine.
        @silence, @upload_silence: in place of the example's timeouts. @hosts: it knows only so many. @example: the file of an earlier release."""
        self.port, self.folder = lib.free_port_base(1), folder
        authority = pki.Certificate(folder, "authority")
        host = pki.Certificate(folder, "proxy", authority, names=["IP:127.0.0.1"])
        with open(host.file, "a", encoding="utf-8") as f, open(host.key, encoding="utf-8") as key:
            f.write(key.read())
        self.context = lib.trusting(authority.file)
        with open(example, encoding="utf-8") as f:
            text = f.read()
        for number, at in enumerate(cluster.hosts()[:hosts], 1):
            text = text.replace(f"192.0.2.{10 + number}:9292", urllib.parse.urlparse(at["api_url"]).netloc)
        text = re.sub(r" *server \w+ 192\.0\.2\..*\n", "", text)  # the cluster may have fewer hosts
        for old, new in ((":9292 ssl", f"127.0.0.1:{self.port} ssl"), ("/etc/haproxy/api.pem", host.file), (" 6m", f" {silence}"),
                         (" 30m ", f" {upload_silence} "),
                         ("    log /dev/log local0\n", "    log stdout format raw local0\n"),
                         ("/etc/haproxy/tessera-ca.pem", os.path.join(cluster.dir, "ca.pem"))):
            assert old in text or example != EXAMPLE, f"{EXAMPLE} has no {old}"
            text = text.replace(old, new)
        if privileges.missing("users"):
            text = re.sub(r" +(user|group) haproxy\n", "", text)
        if patient:
            text = text.replace("timeout connect 8s", "timeout connect 60s").replace(" inter 1s", " inter 60s").replace(" inter 3s", " inter 60s")
        self.config = os.path.join(folder, "haproxy.cfg")
        with open(self.config, "w", encoding="utf-8") as f:
            f.write(text)
        self.process = None

    def __enter__(self):
        with open(os.path.join(self.folder, "log"), "wb") as log:
            self.process = subprocess.Popen([PROGRAM, "-db", "-f", self.config], stdin=subprocess.DEVNULL,  # pylint: disable=consider-using-with
                                            stdout=log, stderr=log)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def client(self, cluster, name):
        """A client that speaks to the proxy, with tokens from the host @name."""
        client = lib.Client(cluster, name)
        client.address, client.context = urllib.parse.urlparse(f"https://127.0.0.1:{self.port}"), self.context
        return client

    def answers(self, cluster, name, path, status):
        def check():
            with self.client(cluster, name) as client:
                return client.call("GET", path, token=False, timeout=5).status == status
        return lib.wait_until(check, 20, 0.2)
