"""Two hosts check tokens with a real Keystone, and have default settings. The holder of the virtual IP loses its power right after it has
removed a member of an image. What clients get at that address is compared with the status, also after the default of stale_rights_max."""
import os
import pathlib
import subprocess
import sys

import lib
from lib import caches, cloud, netlab
from lib.vip_watch import IP4, URL, Watch

LONG_ONLY = True
SLOW = True
STALE_RIGHTS_SECONDS = 300  # the default; one that is set would bind the survivor
DATA = b"an image " * 500
SERVING = {"login": "yes", "download": "yes", "upload": "no", "address": "yes"}


class Lab(cloud.Lab):
    def host(self, name):
        if name == "virtual":
            return {"api_url": URL}
        return {**super().host(name), "config_file": os.path.join(self.member(name).folder, "tesserad.conf")}


class Outage:
    """Each user is a member of a project with the same name."""

    def __init__(self, lab, results, cache):
        self.lab, self.results, self.cache, self.keystone = lab, results, cache, lab.keystone
        self.keystone.endpoint("glance", "image", URL)
        for name in ("guest", "former"):
            self.keystone.grant(self.keystone.user(name, cloud.PASSWORD), self.keystone.project(name), "member")
        lib.wait_for(lambda: any(Watch.has(member)[0] for member in lab.members), 60)
        self.private, self.shared = self.upload("private"), self.upload("shared")
        self.survivor = None

    def token(self, user=cloud.USER):
        """No host has seen it before."""
        return self.keystone.login(user, cloud.PASSWORD, user)[0]

    def call(self, *request, token=None):
        with lib.Client(self.lab, "virtual") as client:
            return client.call(*request, token=token or self.token())

    def upload(self, visibility):
        with lib.Client(self.lab, "virtual") as client:
            image = client.create(visibility, visibility=visibility).json()["id"]
            assert client.upload(image, DATA).status == 204
        return image

    def download(self, image, token):
        """The status, which is 200 only with the right data."""
        reply = self.call("GET", f"/v2/images/{image}/file", token=token)
        assert reply.status != 200 or reply.data == DATA
        return reply.status

    def check_status(self, expected):
        def said():
            return {action: one["answer"] for action, one in self.lab.status(self.survivor)["service"].items()}

        lib.wait_at_most(lambda: said() == expected, 60, 0.5)
        self.results.check(f"the status says {expected}", said() == expected, str(self.lab.status(self.survivor)["service"]))

    def revoke_and_crash(self):
        members, former = f"/v2/images/{self.shared}/members", self.keystone.project("former")
        for project in (self.keystone.project("guest"), former):
            assert self.call("POST", members, {"member": project}).status == 200
        self.results.equal("a member gets the shared image", self.download(self.shared, self.token("former")), 200)
        lib.wait_for(lambda: all(host["report"].get("in_step") for host in self.lab.status("host1")["hosts"]), 60)
        survivor, holder = sorted(self.lab.members, key=Watch.has)
        self.results.equal("it is removed", self.call("DELETE", f"{members}/{former}").status, 204)
        self.lab.links(holder.name, "down")
        self.lab.kill(holder.name)
        self.survivor = survivor.name
        lib.wait_for(lambda: Watch.has(survivor)[0], 60)

    def serves_after(self, seconds):
        results = self.results
        lib.wait_for(lambda: self.lab.status(self.survivor)["stale_seconds"] > seconds, seconds + 60, 2)
        results.equal(f"after {seconds} s a fresh token gets a private image", self.download(self.private, self.token()), 200)
        results.equal("another project's does not", self.download(self.private, self.token("guest")), 404)
        results.equal("a member gets the shared image", self.download(self.shared, self.token("guest")), 200)
        denial = self.download(self.shared, self.token("former"))
        results.check("the removed member does not", denial in (403, 404), str(denial))  # 403 while the removal is pending
        revoked = self.token()
        self.keystone.revoke(revoked)
        results.equal("a token that Keystone has revoked is refused", self.download(self.private, revoked), 401)
        with self.cache.client() as client:
            file = f"/v2/images/{self.shared}/file"
            results.check("a cache serves the member", client.call("GET", file, token=self.token("guest")).data == DATA)
            denial = client.call("GET", file, token=self.token("former")).status
            results.check("but not the removed one", denial in (403, 404), str(denial))
        results.equal("an upload is refused", self.call("POST", "/v2/images", {"name": "new"}).status, 503)
        self.check_status(SERVING)

    def stock_client(self):
        copy = pathlib.Path(self.lab.dir, "copy")
        environment = self.keystone.environment(cloud.USER, cloud.PASSWORD, cloud.PROJECT, OS_CACERT=os.path.join(self.lab.dir, "ca.pem"))
        done = subprocess.run(["openstack", "image", "save", "--file", copy, "private"], env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=300, check=False)
        self.results.check("`openstack image save` works", done.returncode == 0 and copy.read_bytes() == DATA, done.stderr)

    def with_a_limit(self):
        self.lab.configure(self.survivor, stale_rights_max="5s")
        self.results.equal("an operator's limit leaves the owner's rights", self.download(self.private, self.token()), 200)
        self.results.equal("but ends the member's", self.download(self.shared, self.token("guest")), 503)
        self.check_status({**SERVING, "download": "partly"})
        self.lab.configure(self.survivor, stale_rights_max="1d")

    def without_keystone(self):
        known, fresh = self.token(), self.token()
        self.download(self.private, known)
        self.keystone.kill()
        self.results.equal("without Keystone a known token works", self.download(self.private, known), 200)
        self.results.equal("a fresh one does not", self.download(self.private, fresh), 503)
        self.check_status({**SERVING, "login": "no", "download": "partly"})
        self.keystone.start()
        self.results.check("it does when Keystone is back", lib.wait_until(lambda: self.download(self.private, fresh) == 200, 60, 0.5))
        self.check_status(SERVING)


def body(lab, results):
    with caches.Cache(lab, "hv1", address=cloud.PEER_ADDRESS) as cache:
        outage = Outage(lab, results, cache)
        outage.revoke_and_crash()
        outage.serves_after(10)
        outage.without_keystone()
        outage.serves_after(STALE_RIGHTS_SECONDS)
        outage.stock_client()
        outage.with_a_limit()


if __name__ == "__main__":
    why = netlab.unavailable()
    sys.exit(lib.skip_all("survivor_keystone", why) if why else
             lib.run_test("survivor_keystone", body, Lab, hosts=2, settings={"virtual_ip": f"{IP4}/24"}))
