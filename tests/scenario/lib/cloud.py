"""A real cloud around a Tessera cluster: Keystone, Nova with libvirt and QEMU, and Cinder if a test wants it. Needs root.

    with cloud.Lab(hosts=3) as lab, caches.Cache(lab, "hv1", address=cloud.PEER_ADDRESS) as cache, cloud.Cloud(lab, lab.keystone, cache) as stack:
        server = stack.nova.create(stack.image(mebibytes=8))
        assert stack.nova.boots(server) == 1

A Lab has networks of its own, from which nothing else can be reached. tools/dev-cloud uses a Cloud with a cluster on loopback."""
import collections
import contextlib
import os
import pathlib
import shutil
import time

import lib
from lib import guest, netlab, real_nova
from lib.real_cinder import RealCinder
from lib.real_keystone import RealKeystone

PEER_ADDRESS, CLIENT_ADDRESS = "10.77.1.254", "10.77.2.254"  # of the test's own namespace
VIRTUAL_IP = "10.77.2.100"
USER, PASSWORD, PROJECT = "demo", "demo-secret", "demo"
TOKEN_SECONDS = 7 * 86400


def unavailable():
    return real_nova.unavailable() or netlab.unavailable()


class Lab(netlab.NetCluster):
    """Hosts in network namespaces that check tokens with a real Keystone. Its clients are a plain member of a project."""

    keystone = member_token = None
    limits = None, None

    def form(self):
        self.keystone = RealKeystone(TOKEN_SECONDS, CLIENT_ADDRESS).__enter__()
        self.keystone.service_user()
        self.member_token = add_member(self.keystone)
        self.settings = self.keystone.settings(**self.settings)
        super().form()
        self.count_traffic()

    def close(self):
        super().close()
        if self.keystone:
            self.keystone.close()

    def token(self, name, account="admin"):
        return self.member_token

    # ---- the traffic between the cloud and the hosts ----

    def count_traffic(self):
        for address in (VIRTUAL_IP, *(ip for member in self.members for ip in (member.client_ip, member.peer_ip))):
            netlab.run("iptables", "-w", "-A", "INPUT", "-s", address, "-j", "ACCEPT")
            netlab.run("iptables", "-w", "-A", "OUTPUT", "-d", address, "-j", "ACCEPT")

    def traffic(self):
        """The bytes so far, as ({source: downloaded}, {target: uploaded}), by the name of a host or by VIRTUAL_IP."""
        names = {ip: member.name for member in self.members for ip in (member.client_ip, member.peer_ip)}
        down, up = collections.Counter(), collections.Counter()
        for words in map(str.split, netlab.run("iptables", "-w", "-nvxL").splitlines()):
            if words[2:3] == ["ACCEPT"] and words[1].isdigit():
                source, target = words[-2:]
                counter, address = (up, target) if source.endswith("/0") else (down, source)
                counter[names.get(address, address)] += int(words[1])
        return down, up

    def moving(self, seconds=0.4):
        """The bytes a second during a short look, in the form of traffic()."""
        began, before = time.monotonic(), self.traffic()
        time.sleep(seconds)
        after, passed = self.traffic(), time.monotonic() - began
        return [collections.Counter({name: size / passed for name, size in (now - then).items()}) for now, then in zip(after, before)]

    def limit(self, down=None, up=None):
        """The bytes a second that each host may send to the cloud, and the cloud to all hosts. Traffic between the hosts keeps its speed."""
        def shape(run, device, before, rate, only="0.0.0.0/0"):
            if before and not rate:
                run("tc", "qdisc", "del", "dev", device, "root")
            if rate and not before:
                run("tc", "qdisc", "add", "dev", device, "root", "handle", "1:", "htb")
                run("tc", "filter", "add", "dev", device, "parent", "1:", "protocol", "ip", "u32", "match", "ip", "dst", only, "flowid", "1:1")
            if rate and rate != before:  # in one step, or a transfer could end in between
                run("tc", "class", "replace", "dev", device, "parent", "1:", "classid", "1:1", "htb", "rate", f"{rate}bps", "quantum", "65536")
        shape(netlab.run, "clients", self.limits[1], up)
        for member in self.members:
            shape(member.inside, "clients", self.limits[0], down)
            shape(member.inside, "peers", self.limits[0], down, PEER_ADDRESS)
        self.limits = down, up


def add_member(keystone):
    """Returns a token."""
    keystone.grant(keystone.user(USER, PASSWORD), keystone.project(PROJECT), "member")
    return keystone.login(USER, PASSWORD, PROJECT)[0]


class Cloud(contextlib.ExitStack):
    """Use it as a context. @url: the image service in the catalog; by default the first host. @cache: what Nova uses instead, with a `url`
    and a `ca_file`. @nova_settings: more lines for nova.conf, with their sections. @cinder_settings: the same for cinder.conf. @ceph: a
    real_ceph.Ceph that the guests may reach."""

    def __init__(self, cluster, keystone, cache=None, url=None, volumes=False, nova_settings="", cinder_settings="", ceph=None):
        super().__init__()
        self.cinder_settings, self.ceph = cinder_settings, ceph
        self.cluster, self.keystone, self.cache, self.volumes, self.nova_settings = cluster, keystone, cache, volumes, nova_settings
        self.url = url or cluster.hosts()[0]["api_url"]
        self.ca_file = os.path.join(cluster.dir, "ca.pem")
        self.token = self.nova = self.cinder = None

    def __enter__(self):
        with contextlib.ExitStack() as started:
            self.keystone.endpoint("glance", "image", self.url)
            if self.volumes:
                settings = f"glance_ca_certificates_file = {self.ca_file}\n{self.cinder_settings}"
                self.cinder = started.enter_context(RealCinder(self.keystone, settings, PROJECT))
            images = f"endpoint_override = {self.cache.url}\ncafile = {self.cache.ca_file}" if self.cache else f"cafile = {self.ca_file}"
            self.token = add_member(self.keystone)  # Nova finds the other services in its catalog
            self.nova = started.enter_context(real_nova.RealNova(self.keystone, self.token, f"[glance]\n{images}\n{self.nova_settings}", self.ceph))
            self.push(started.pop_all())
        self.callback(self.keep_logs)
        return self

    def keep_logs(self):
        """Puts the services' logs where the cluster keeps those of a failed test."""
        for name, service in (("nova", self.nova), ("cinder", self.cinder)):
            if service:
                os.makedirs(os.path.join(self.cluster.dir, name), exist_ok=True)
                shutil.copy(service.dir / f"{name}.log", os.path.join(self.cluster.dir, name, "stderr.log"))

    def environment(self):
        """For the stock clients."""
        return self.keystone.environment(USER, PASSWORD, PROJECT, OS_CACERT=self.ca_file, OS_COMPUTE_API_VERSION=real_nova.MICROVERSION)

    # ---- images ----

    def ask(self, method, path, body=None, headers=None):
        """The test's own call of the Image API, at any host that answers it."""
        def answer():
            for name in set(self.cluster.names()) - self.cluster.expected_down:
                with contextlib.suppress(*lib.NETWORK_ERRORS), lib.Client(self.cluster, name) as client:
                    reply = client.call(method, path, body, headers, self.token)
                    if reply.status < 500:
                        return reply
            return None
        return self.nova.wait(f"{method} {path}", answer)

    def image(self, mebibytes=1, disk_format="qcow2", name="guest"):
        """Uploads a new guest.py, and returns the image's id."""
        image = self.ask("POST", "/v2/images", {"name": name, "disk_format": disk_format, "container_format": "bare"}).json()["id"]
        path = pathlib.Path(self.cluster.dir, image)
        guest.write_disk(path, mebibytes, disk_format)
        reply = self.ask("PUT", f"/v2/images/{image}/file", path.read_bytes(), {"Content-Type": "application/octet-stream"})
        path.unlink()
        if reply.status != 204:
            raise lib.ClusterFailure(f"the upload of a guest: {reply!r}")
        return image

    def status(self, image):
        """Nova deletes the image of a snapshot that has failed."""
        reply = self.ask("GET", f"/v2/images/{image}")
        return reply.json()["status"] if reply.status == 200 else "deleted"

    def stored(self, image):
        """Waits for the end of an upload, and returns the image's id."""
        if self.nova.wait(f"the upload of {image}", lambda: {self.status(image)} - {"queued", "saving"}) != {"active"}:
            raise lib.ClusterFailure(f"the upload of {image} has failed")
        return image

    # ---- volumes ----

    def available(self, volume):
        def status():
            return {self.cinder.call("GET", f"volumes/{volume}")["volume"]["status"]} & {"available", "error"}
        if self.nova.wait(f"volume {volume} is available", status) != {"available"}:
            raise lib.ClusterFailure(f"volume {volume} has failed")
        return volume

    def volume(self, image, volume_type="loop"):
        """Begins to make a volume from an image, and returns its id. available() waits for it."""
        return self.cinder.call("POST", "volumes", {"volume": {"size": 1, "imageRef": image, "volume_type": volume_type}})["volume"]["id"]

    def image_of(self, volume):
        """Begins to make an image from a volume, and returns its id. stored() waits for it."""
        return self.cinder.call("POST", f"volumes/{volume}/action", {"os-volume_upload_image": {
            "image_name": "from a volume", "disk_format": "qcow2"}})["os-volume_upload_image"]["image_id"]
