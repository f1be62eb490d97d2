"""Two hosts with fence agents and a virtual IP, in network namespaces."""
import contextlib
import os
import time

import lib
from lib import netlab
from lib.vip_watch import IP4, URL, Watch

# The agent's "power switch" is the pid of the other host's daemon, which the test writes down.
AGENT = """#!/bin/sh
[ ! -e "$0.fails" ] || exit 1
[ "$TESSERA_EVENT" = off ] || exit 0
[ ! -s "$0.$TESSERA_FENCE_HOST" ] || kill -9 "$(cat "$0.$TESSERA_FENCE_HOST")"
echo "$TESSERA_FENCE_HOST" >>"$0.log"
"""


class Lab(netlab.NetCluster):
    def form(self):
        self.agent, self.images, self.large = os.path.join(self.dir, "agent"), [], None
        self.write("", AGENT)
        os.chmod(self.agent, 0o755)
        self.settings = {"virtual_ip": f"{IP4}/24", "fence_hook": self.agent, "fence_timeout_ms": "2s"}
        super().form()

    def write(self, suffix, text):
        with open(self.agent + suffix, "w", encoding="utf-8") as f:
            f.write(text)

    def host(self, name):
        return {"api_url": URL} if name == "virtual" else super().host(name)

    def whole(self):
        def in_step():
            status = self.status("host1") or {}
            hosts = status["hosts"]  # without a leader, their reports are old
            led = status["ready"] and (self.status("host2") or {})["ready"]  # old heartbeats can make one of them look ready
            return led and len(hosts) == 2 and all(h["state"] == "up" and h["report"].get("in_step") for h in hosts)
        return lib.wait_until(in_step, 60, 0.2)

    def holder(self):
        return next((member for member in self.members if Watch.has(member)[0]), None)

    def reads(self):
        with lib.Client(self, "virtual") as client:
            return all(client.download(image, timeout=2)[:2] == (200, digest) for image, digest in self.images)

    def works(self):
        """Logs in, uploads a new image, and downloads all of them."""
        body = lib.Body(len(self.images), 100_000)
        with contextlib.suppress(lib.ClusterFailure), lib.Client(self, "virtual") as client:
            self.authenticate("virtual", timeout=10)
            image = client.create("image", timeout=5).json()["id"]
            if client.upload(image, body, timeout=5).status == 204:
                self.images.append((image, body.sha256))
                return self.reads()
        return False

    def seconds_until_it_works(self):
        began = time.monotonic()
        return time.monotonic() - began if lib.wait_until(self.works, 60, 0.1) else None
