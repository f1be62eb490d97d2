"""The cluster of cluster/test_year.py. Its hosts have default settings, a disk in memory, and a boot id of their own. They come and go."""
import contextlib
import os
import pathlib
import re
import socket
import subprocess
import time

import lib
from lib import netlab, pair_lab, pki
from lib.releases import release

LAYOUTS = {"two": "two hosts on one network", "witness": "two hosts and a witness", "three": "three hosts, which are four at times",
           "fencing": "two hosts with fence hooks", "ipv6": "two hosts and a witness on IPv6", "older": "two hosts, of which one runs the previous release"}
NAME = "images.test"


class Lab(netlab.NetCluster):
    def __init__(self, layout, seed):
        super().__init__(3 if layout in ("witness", "three", "ipv6") else 2)
        self.layout, self.seed = layout, seed
        self.witnesses = ["host3"] if layout in ("witness", "ipv6") else []
        if layout == "ipv6":
            self.PEERS, self.CLIENTS = "fd77:1::", "fd77:2::"
        self.networks = "c" if layout == "two" else "pc"  # the first letters of the bridges' ports
        self.virtual_ip, self.bits = self.CLIENTS + "100", 64 if layout == "ipv6" else 24
        self.spare, self.unplugged = [], set()  # machines that are no members; the names of hosts that clients cannot reach
        self.agent = self.context = self.authority = self.certificate = None

    def form(self):
        if self.layout == "fencing":
            self.agent = self.settings["fence_hook"] = os.path.join(self.dir, "agent")
            pathlib.Path(self.agent).write_text(pair_lab.AGENT, encoding="ascii")
            os.chmod(self.agent, 0o755)
        for member in self.members:
            self.equip(member)
        if self.layout == "older":
            self.members[1].programs = release()
        super().form()
        for member in self.members:
            self.wire_switch(member.name, member.process.pid)
        self.order("config", "set", "virtual_ip", f"{self.virtual_ip}/{self.bits}")
        if self.count - len(self.witnesses) == 2:
            self.order("config", "set", "replicas", "2")

    def equip(self, member):
        netlab.run("mount", "-t", "tmpfs", "-o", "size=800m,mode=700", "tmpfs", os.path.join(member.folder, "data"))
        member.through = ("unshare", "--mount", "sh", "-euc", 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"', self.new_boot(member))
        if self.networks == "c":
            member.settings.update(peer_listen=f"{member.client_ip}:9293", raft_listen=f"{member.client_ip}:9294")

    @staticmethod
    def new_boot(member):
        path = pathlib.Path(member.folder, "boot_id")
        path.write_text(lib.new_id() + "\n", encoding="ascii")
        return str(path)

    def wire_switch(self, name, pid=""):
        """The fence agent kills this process, so it must never be one that has ended."""
        if self.agent:
            pathlib.Path(f"{self.agent}.{name}").write_text(str(pid), encoding="ascii")

    def close(self):
        for member in (*self.members, *self.spare):
            member.close()
            netlab.run("umount", "--lazy", os.path.join(member.folder, "data"), check=False)
        super().close()

    def host(self, name):
        return {"api_url": f"https://{netlab.with_port(self.virtual_ip, 9292)}"} if name == "virtual" else super().host(name)

    def tls(self):
        self.context = self.context or super().tls()
        return self.context

    # ---- what the operator does ----

    def running(self):
        return [member.name for member in list(self.members) if member.process and member.process.poll() is None]

    def order(self, *words, on=None, seconds=30):
        """Repeats a command that is refused for a moment."""
        end = time.monotonic() + seconds
        while (done := self.run_tessera(on or self.running()[0], *words, timeout=120)).returncode != 0:
            if time.monotonic() > end:
                raise lib.ClusterFailure(f"`tessera {' '.join(words)[:60]}` ends with {done.returncode}: {(done.stderr or done.stdout).strip()[-400:]}")
            time.sleep(1)

    def begin(self, seconds, *words):
        """The operator does not wait for the end of this command."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.run_tessera(self.running()[0], *words, timeout=seconds)

    def start(self, *names):
        super().start(*names)
        for name in names:
            self.wire_switch(name, self.member(name).process.pid)

    def kill(self, *names):
        for name in names:
            self.wire_switch(name)
        super().kill(*names)

    def stop(self, *names):
        self.expected_down.update(names)
        for name in names:
            self.member(name).process.terminate()
            code = self.member(name).process.wait(120)
            self.wire_switch(name)
            if code != 0:
                raise lib.ClusterFailure(f"{name} stops with {code}")

    def set_ports(self, name, works, words, networks=None):
        networks = networks or self.networks
        for network in networks:
            netlab.run("ip", "link", "set", f"{network}{self.member(name).number}", *words("peers" if network == "p" else "clients"))
        if "c" in networks:
            (self.unplugged.discard if works else self.unplugged.add)(name)

    def cable(self, name, up, networks=None):
        self.set_ports(name, up, lambda _: ["up" if up else "down"], networks)

    def forward(self, name, on, networks=None):
        """The switch passes the host's frames on, or drops them while the link stays up."""
        self.set_ports(name, on, lambda bridge: [netlab.BRIDGE, bridge] if on else ["no" + netlab.BRIDGE], networks)

    def power_off(self, name):
        self.cable(name, False)
        self.kill(name)

    def shut_down(self, name):
        self.stop(name)
        self.cable(name, False)

    def power_on(self, name):
        """A kernel that has really been off has no virtual IP left."""
        member = self.member(name)
        member.inside("ip", "addr", "del", f"{self.virtual_ip}/{self.bits}", "dev", "clients", check=False)
        self.new_boot(member)
        self.cable(name, True)
        self.start(name)

    def fenced(self):
        """The hosts that their partner has switched off. Any other end of a process is a fault."""
        log = pathlib.Path(f"{self.agent}.log")
        named = log.read_text(encoding="ascii").split() if self.agent and log.exists() else []
        return [m.name for m in self.members if m.name in named and m.name not in self.expected_down and m.process.poll() == -9]

    def join(self, name):
        """The machine gets an empty disk first."""
        token = self.must(self.running()[0], "cluster", "token", "create")["token"]
        netlab.run("find", self.host(name)["data_dir"], "-mindepth", "1", "-delete")
        self.power_on(name)
        self.order("cluster", "join", token, on=name)

    def add(self):
        """A machine that was removed earlier, or else a new one."""
        member = self.spare.pop() if self.spare else netlab.NetHost(self, len(self.members) + 1)
        if not member.through:
            self.equip(member)
        self.members.append(member)
        self.join(member.name)

    def remove(self, name):
        self.shut_down(name)
        self.spare.append(self.member(name))
        self.members.remove(self.spare[-1])
        self.order("host", "remove", name, "--yes")

    def install_certificate(self):
        folder = os.path.join(self.dir, "pki")
        self.authority = self.authority or pki.Certificate(folder, "company")
        certificate = pki.Certificate(folder, lib.new_id(), self.authority, names=[f"DNS:{NAME}"])
        self.order("cert", "install", certificate.file, certificate.key, "--yes")
        self.certificate = certificate

    # ---- what the operator sees ----

    def shows_certificate(self):
        with socket.create_connection((self.virtual_ip, 9292), 2) as plain, lib.trusting(self.authority.file).wrap_socket(plain, server_hostname=NAME) as tls:
            return (("commonName", self.certificate.name),) in tls.getpeercert()["subject"]

    @staticmethod
    def has(member, ip):
        if ":" in ip:
            return socket.inet_pton(socket.AF_INET6, ip).hex() in pathlib.Path(f"/proc/{member.holder.pid}/net/if_inet6").read_text(encoding="ascii")
        return re.search(rf"-- {re.escape(ip)}\n\s+/32 host LOCAL", pathlib.Path(f"/proc/{member.holder.pid}/net/fib_trie").read_text(encoding="ascii"))

    def holders(self):
        """The hosts that clients could reach at the virtual IP."""
        return [m.name for m in list(self.members) if m.name not in self.unplugged and self.has(m, self.virtual_ip)]

    def troubles(self):
        """What keeps the operator from going back to bed. A real year has more time between its events, so its leaders do not flap."""
        found, pair = [], len(self.members) == 2
        accepted = {"LEADER_FLAPPING", *(["EVEN_VOTERS"] if pair and not self.agent else [])}
        for name in self.names():
            status = self.status(name)
            if not status or not status["ready"] or len(status["hosts"]) != len(self.members):
                found.append(f"{name} is not ready")
            elif pair and not all(host.get("report", {}).get("in_step") for host in status["hosts"]):
                found.append(f"{name} is not in step")
            elif not pair and not status["tolerance"]["any_host"]:
                found.append(f"{name} says that the cluster cannot lose any one host")
            found += [f"{name}: {w['code']}: {w['text']}" for w in (status or {}).get("warnings", []) if w["code"] not in accepted]
            found += [f"{name}: {action} {said}" for action, said in (status or {}).get("service", {}).items() if said["answer"] != "yes"]
        return found

    def use(self, name):
        pid, disk = self.member(name).process.pid, os.statvfs(self.host(name)["data_dir"])
        fields = dict(re.findall(r"(\w+):\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8")))
        return {"MiB of memory": int(fields["RssAnon"]) >> 10, "descriptors": len(os.listdir(f"/proc/{pid}/fd")), "threads": int(fields["Threads"]),
                "MiB of disk": (disk.f_blocks - disk.f_bfree) * disk.f_frsize >> 20}
