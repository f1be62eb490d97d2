"""A site of real hosts with default settings, a cache and an external Keystone, and the steps of clients that never repeat a request."""
import contextlib
import os
import pathlib
import shutil
import time

import lib
from lib import bent, caches, haproxy, netlab, pair_lab
from lib.fake_keystone import FakeKeystone, token_body
from lib.vip_watch import IP4

PATIENCE = 180  # seconds; Nova would wait even longer


class Site(pair_lab.Lab):
    """@layout: three, two, witness or fencing. @entry: haproxy or virtual. @disk_mib: the size of each image disk, which ends with its host."""

    def __init__(self, layout, entry, haproxy_file=haproxy.EXAMPLE, disk_mib=None):
        super().__init__(3 if layout in ("three", "witness") else 2)
        self.layout, self.entry, self.haproxy_file, self.started = layout, entry, haproxy_file, contextlib.ExitStack()
        self.disk_mib = disk_mib
        self.witnesses = ["host3"] if layout == "witness" else []
        self.keystone = self.cache = self.proxy = self.context = None

    def form(self):
        netlab.run("ip", "link", "set", "peers", "address", "02:00:00:00:00:01")  # a bridge would take another one when its ports change
        self.keystone = self.started.enter_context(FakeKeystone(self.CLIENTS + "254"))
        self.agent, secret, library = os.path.join(self.dir, "agent"), pathlib.Path(self.dir, "secret"), bent.preloaded(self.dir)
        secret.touch(0o600)
        secret.write_text("secret\n", encoding="ascii")
        self.settings = {"identity": "keystone", "keystone_url": self.keystone.url, "keystone_username": "tessera", "keystone_password_file": secret}
        if self.entry == "virtual":
            self.settings["virtual_ip"] = f"{IP4}/24"
        if self.layout == "fencing":
            self.write("", pair_lab.AGENT)
            os.chmod(self.agent, 0o755)
            self.settings["fence_hook"] = self.agent
        for member in self.members:
            member.through = ("env", "-C", member.folder, f"LD_PRELOAD={library}")
            if self.disk_mib:
                mount = f'mkdir -p "$0"; mount -t tmpfs -o size={self.disk_mib}m,mode=700 tmpfs "$0"; exec "$@"'
                member.through += ("unshare", "--mount", "sh", "-euc", mount, os.path.join(member.folder, "data", "blobs"))
        netlab.NetCluster.form(self)
        self.cache = self.started.enter_context(caches.Cache(self, "hv1", address=self.PEERS + "254", cache_report_ms=None))
        self.settle()
        if self.entry == "haproxy":
            self.proxy = self.started.enter_context(haproxy.Proxy(self, self.dir, hosts=self.count - len(self.witnesses), example=self.haproxy_file))
        lib.wait_for(lambda: self.proxy.answers(self, "host1", "/health/write", 200) if self.proxy else self.holder(), 60)

    def close(self):
        try:
            self.started.close()
        finally:
            super().close()

    @staticmethod
    def used_mib(member):
        """Of a host's disk of `disk_mib`, which only its own process has mounted."""
        return shutil.disk_usage(f"/proc/{member.process.pid}/root{member.folder}/data/blobs").used / lib.MIB

    def tls(self):
        self.context = self.context or super().tls()
        return self.context

    def authenticate(self, name, account="admin", timeout=30):
        token = lib.new_id()
        self.keystone.tokens[token] = token_body()
        return token, self.keystone.tokens[token]

    def client(self, through_cache=False):
        """Each client has a new token, as each of Nova's requests has."""
        client = self.cache.client() if through_cache else self.proxy.client(self, "host1") if self.proxy else lib.Client(self, "virtual")
        client.account = lib.new_id()
        return client


# ---- the clients ----

def expect(what, reply, status):
    assert reply.status == status, f"{what}: {reply!r}"
    return reply


def trickle(data, seconds, under_way):
    step = len(data) // 20 + 1
    for number, at in enumerate(range(0, len(data), step)):
        if under_way and number == 4:
            under_way.set()
        yield data[at:at + step]
        time.sleep(seconds / 20)


def upload(client, body, seconds=0, under_way=None):
    image = lib.new_id()
    expect("create", client.create(image, image, timeout=PATIENCE), 201)
    expect("upload", client.upload(image, trickle(bytes(body), seconds, under_way), timeout=PATIENCE), 204)
    return image


def boot(client, image, body):
    status = expect("show", client.show(image, PATIENCE), 200).json()["status"]
    assert status == "active", f"an uploaded image is shown as {status}"
    got = client.download(image, PATIENCE)
    assert got[:2] == (200, body.sha256), f"download: {got[0]}"
