"""Tessera, Garage, MinIO, Glance and nginx behind one interface."""
import abc
import contextlib
import glob
import json
import os
import re
import secrets
import shutil
import subprocess
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple
from unittest import mock

import glance_service
import lib
import measure
from lib import netlab, privileges, releases
from measure import Failure, say

from .system import START_SECONDS, curl, disk_bytes, once_started, run, temporary_folder, wait

PACKAGES = {"garage": "garage", "minio": "minio-server", "nginx": "nginx"}  # by program
LOCAL_ADDRESS = "192.0.2.1"  # MinIO refuses loopback addresses for its hosts; this one exists only in our namespace


class Place(NamedTuple):
    """Where a host runs: its address, and the command that enters its network."""
    address: str = LOCAL_ADDRESS
    enter: Sequence[str] = ()


class Store(abc.ABC):
    """Three hosts, numbered from 0. Clients talk to the first one, and the last one is emptied."""
    name: str
    settings: str
    share = 1.0  # how much of an image each host stores
    dir: str

    @abc.abstractmethod
    def version(self) -> str: ...

    @abc.abstractmethod
    def pids(self) -> list[int]: ...

    @abc.abstractmethod
    def data_dir(self, host: int) -> str: ...

    @abc.abstractmethod
    def new_image(self, disk_format: str = "raw") -> list[str]:
        """The arguments with which curl reaches the data of a new image."""

    @abc.abstractmethod
    def empty_last_host(self) -> None:
        """Deletes the host's data, and does what an operator must do to have it refilled."""

    def space(self) -> int:
        """The bytes on the disks of all hosts."""
        return sum(disk_bytes(self.data_dir(host)) for host in range(3))

    def held(self, host: int) -> float:
        """For how many bytes of images the host has its share."""
        return disk_bytes(self.data_dir(host)) / self.share

    def settle(self) -> None:
        """Waits until all hosts have their share of what was uploaded."""
        def equal() -> bool:
            held = [self.held(host) for host in range(3)]
            return min(held) >= 0.995 * max(held)
        wait(f"all hosts of {self.name} to store the image", equal, 0.3)


class Tessera(Store):
    name, bin = "Tessera", lib.BIN
    settings = ("It has its default settings. It stores three replicas, and answers an upload when at least two are synced. It computes "
                "MD5 and SHA-512 of each image, and each host computes SHA-256 of each chunk. The hosts use TLS.")

    def __init__(self, stack: contextlib.ExitStack, cluster: lib.Cluster | None = None) -> None:
        self.cluster = stack.enter_context(cluster or lib.Cluster(hosts=3, plain=True))
        self.dir = self.cluster.dir
        self.ca = os.path.join(self.dir, "ca.pem")
        self.newest = "host3"

    def version(self) -> str:
        return measure.version()

    def pids(self) -> list[int]:
        return [host["pid"] for host in self.cluster.hosts()]

    def data_dir(self, host: int) -> str:
        return os.path.join(self.cluster.hosts()[host]["data_dir"], "blobs", "chunks")

    def new_image(self, disk_format: str = "raw", url: str = "") -> list[str]:
        host = self.cluster.host("host1")
        url = url or host.get("plain_url") or host["api_url"]
        with lib.Client(self.cluster, "host1") as client:
            image = client.create("bench", disk_format=disk_format).json()["id"]
        return ["-H", f"X-Auth-Token: {self.cluster.token('host1')}", "-H", "Content-Type: application/octet-stream",
                "--cacert", self.ca, f"{url}/v2/images/{image}/file"]

    def empty_last_host(self) -> None:
        self.cluster.wipe("host3")
        self.cluster.start("host3")

    def command(self, *words: str) -> None:
        run(os.path.join(lib.BIN, "tessera"), "--socket", self.cluster.host("host1")["admin_socket"], *words)

    def remote_command(self, *words: str, through: Sequence[str] = ()) -> str:
        return run(*through, os.path.join(self.bin, "tessera"), *words, env=self.cluster.environment("host1", OS_CACERT=self.ca))

    def upload_in_pieces(self, source: str, through: Sequence[str] = (), disk_format: str = "raw", options: Sequence[str] = ()) -> str:
        """Returns the image's id."""
        return self.remote_command("image", "upload", source, "--name", lib.new_id(), "--disk-format", disk_format, "--quiet", *options,
                                   through=through).strip()

    def scrub(self, total: int) -> int:
        """Returns when each host has logged a scrub of @total bytes or more, with the bytes of all of them."""
        def scrubbed(host: dict[str, Any]) -> int:
            with open(host["log_file"], encoding="utf-8") as f:
                return max(map(int, re.findall(r"scrub finished objects=\d+ bytes=(\d+)", f.read())), default=0)
        hosts = self.cluster.hosts()
        self.command("scrub", "start")
        wait("the scrub", lambda: all(scrubbed(host) >= total for host in hosts))
        return sum(map(scrubbed, hosts))

    def replicas(self) -> list[dict[str, str]]:
        """The state of each image's replicas, by host. Polling with the command would take CPU time from the hosts."""
        rows: list[dict[str, Any]] = []
        path = "/v1/replicas"
        with contextlib.closing(lib.LocalConnection(self.cluster.host("host1")["admin_socket"], 30)) as connection:
            while path:
                connection.request("GET", path)
                page = json.load(connection.getresponse())
                rows += page["images"]
                path = page["next"] and f"/v1/replicas?marker={page['next']}"
        return [{replica["host"]: replica["state"] for replica in row["replicas"]} for row in rows]

    def settle(self, without: str = "") -> None:
        """Waits until each image has all its replicas, no surplus one, and none on the host `without`."""
        count = min(3, len(self.cluster.hosts()))
        wait("every replica of every image", lambda: all(list(states.values()) == ["present"] * count and without not in states
                                                         for states in self.replicas()))

    def add_host(self) -> None:
        """Replicas always move to a new host, because an old one would take them out of its trash."""
        self.settle()
        count = len(self.cluster.hosts()) + 1
        self.cluster.verb("grow", "--hosts", str(count))
        if self.cluster.await_ready(START_SECONDS) is None:
            raise Failure("the new host does not become ready")
        self.newest = f"host{count}"

    def images_on_newest(self) -> int:
        return sum(states.get(self.newest) == "present" for states in self.replicas())

    def drain(self, host: str) -> None:
        self.command("drain", host, "--yes")
        self.settle(without=host)

    def rebalance(self) -> None:
        self.command("rebalance", "--yes")
        self.settle()


class OneHost(Tessera):
    """It keeps one copy, as Glance does."""
    name = "Tessera on one host"
    settings = "It has its default settings."

    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(stack, lib.Cluster(hosts=1))

    def space(self) -> int:
        return disk_bytes(self.data_dir(0))


class Previous(Tessera):
    name = f"Tessera {releases.PREVIOUS}"
    settings = "It has its default settings."

    def __init__(self, stack: contextlib.ExitStack, cluster: lib.Cluster | None = None) -> None:
        self.bin = releases.release()
        self.programs = {"TESSERA_BIN": self.bin}
        with mock.patch.dict(os.environ, self.programs):
            super().__init__(stack, cluster)

    def version(self) -> str:
        return f"at commit {releases.RELEASES[releases.PREVIOUS]}"

    def empty_last_host(self) -> None:
        with mock.patch.dict(os.environ, self.programs):
            super().empty_last_host()


class Glance(Store):
    """One host with the file store. It listens only on loopback."""
    name = "Glance"
    settings = "It stores one plain copy without syncing it, and has neither TLS nor token checks."

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.service = stack.enter_context(glance_service.Glance())
        self.dir = self.service.dir

    def version(self) -> str:
        return run("dpkg-query", "--show", "--showformat", "${source:Upstream-Version}", "glance-api")

    def pids(self) -> list[int]:
        return list(self.service.pids())

    def data_dir(self, host: int) -> str:
        return os.path.join(self.dir, "images")

    def space(self) -> int:
        return disk_bytes(self.data_dir(0))

    def new_image(self, disk_format: str = "raw") -> list[str]:
        status, text = self.service.call("POST", "/v2/images", {"name": "bench", "disk_format": disk_format, "container_format": "bare"})
        if status != 201:
            raise Failure(f"Glance makes no image: {status} {text[:200]}")
        return ["-H", "Content-Type: application/octet-stream", f"http://{self.service.address}/v2/images/{json.loads(text)['id']}/file"]

    def empty_last_host(self) -> None:
        raise Failure("Glance has no other host to refill from")


class Peer(Store):
    """Another server. All but nginx have the API of S3."""
    program: str
    scheme, version_option = "http", "--version"

    def __init__(self, stack: contextlib.ExitStack, places: Sequence[Place] = (Place(),) * 3) -> None:
        self.places = places
        self.dir = stack.enter_context(temporary_folder())
        self.port = lib.free_port_base(3)
        self.bucket = f"{self.scheme}://{self.address(0)}/images"
        self.key, self.secret = "GK" + secrets.token_hex(12), secrets.token_hex(32)  # in the form that Garage demands
        self.signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{self.key}:{self.secret}",
                       "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        self.certs = os.path.join(self.dir, "certs")
        self.trusting = self.make_certificate() if self.scheme == "https" else []
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        for host in range(3):
            stack.callback(self.stop, host)
        try:
            self.form()
        except Failure as failure:
            raise Failure(f"{self.name} does not start: {failure}\n{run('tail', '-n', '5', *glob.glob(self.dir + '/*.log'))}") from failure

    @abc.abstractmethod
    def form(self) -> None:
        """Starts the hosts, and makes the bucket."""

    def make_certificate(self) -> list[str]:
        """One for all hosts, with a key like Tessera's, under the names that MinIO expects. Returns curl's options for it."""
        certificate = f"{self.certs}/public.crt"
        os.makedirs(f"{self.certs}/CAs")
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=store",
            "-addext", "subjectAltName=" + ",".join(f"IP:{address}" for address in {place.address for place in self.places}),
            "-keyout", f"{self.certs}/private.key", "-out", certificate)
        shutil.copy(certificate, f"{self.certs}/CAs")
        return ["--cacert", certificate, "--http1.1"]  # as Nova speaks it

    def address(self, host: int, offset: int = 0) -> str:
        return f"{self.places[host].address}:{self.port + offset + host}"

    def start(self, host: int, *words: str, **environment: str) -> None:
        with open(f"{self.dir}/{host}.log", "ab") as log:
            self.processes[host] = subprocess.Popen(  # pylint: disable=consider-using-with,subprocess-popen-preexec-fn
                [*self.places[host].enter, self.program, *words], env={"PATH": os.environ["PATH"], "HOME": self.dir, **environment},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=netlab.end_with_parent)

    def stop(self, host: int) -> None:
        if process := self.processes.pop(host, None):
            process.kill()
            process.wait()

    def version(self) -> str:
        """The package's version if there is one, because conda-forge's Garage itself knows only its commit."""
        prefix = os.path.dirname(os.path.dirname(os.path.realpath(shutil.which(self.program) or "")))
        for path in glob.glob(f"{prefix}/conda-meta/{PACKAGES[self.program]}-[0-9]*.json"):
            with open(path, encoding="utf-8") as f:
                return str(json.load(f)["version"])
        said = subprocess.run([self.program, self.version_option], capture_output=True, text=True, check=True)
        return f"({(said.stdout or said.stderr).splitlines()[0]})"

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]

    def data_dir(self, host: int) -> str:
        return f"{self.dir}/data{host}"

    def new_image(self, disk_format: str = "raw") -> list[str]:
        return [*self.trusting, *self.signed, f"{self.bucket}/{lib.new_id()}"]


class Garage(Peer):
    name, program = "Garage", "garage"
    settings = "It has its default settings: blocks of 1 MiB, zstd at level 1, and no syncs."
    tuning: dict[str, object] = {}

    def command(self, host: int, *words: str) -> str:
        return once_started(run, self.program, "-c", f"{self.dir}/{host}.toml", *words)

    def form(self) -> None:
        for host in range(3):
            rpc = self.address(host, 100)
            config = {"metadata_dir": f"{self.dir}/meta{host}", "data_dir": self.data_dir(host), "replication_factor": 3,
                      "rpc_bind_addr": rpc, "rpc_public_addr": rpc, "rpc_secret": self.secret,
                      "s3_api.s3_region": "us-east-1", "s3_api.api_bind_addr": self.address(host), **self.tuning}
            with open(f"{self.dir}/{host}.toml", "w", encoding="utf-8") as f:
                f.writelines(f"{key} = {json.dumps(value)}\n" for key, value in config.items())
            self.start(host, "-c", f.name, "server")
        for host in range(3):
            node = self.command(host, "node", "id", "--quiet").strip()
            if host:
                self.command(0, "node", "connect", node)
            self.command(0, "layout", "assign", "--zone", f"zone{host}", "--capacity", "1T", node.partition("@")[0])
        self.command(0, "layout", "apply", "--version", "1")
        self.command(0, "bucket", "create", "images")
        self.command(0, "key", "import", "--yes", self.key, self.secret)
        self.command(0, "bucket", "allow", "--read", "--write", "--key", self.key, "images")

    def empty_last_host(self) -> None:
        for folder in glob.glob(self.data_dir(2) + "/[0-9a-f][0-9a-f]"):
            shutil.rmtree(folder)
        self.command(2, "worker", "set", "resync-tranquility", "0")
        self.command(2, "worker", "set", "resync-worker-count", "4")
        self.command(2, "repair", "--yes", "blocks")


class TunedGarage(Garage):
    """For random data, where it should do the same work as Tessera."""
    settings = ("It stores three replicas, and answers an upload when two are written. Unlike its defaults, it syncs data and metadata, "
                "has blocks of 4 MiB without compression, and refills with 4 workers that never pause. Its hosts encrypt their traffic. "
                "Its emptied host keeps the metadata.")
    tuning = {"metadata_fsync": True, "data_fsync": True, "block_size": "4MiB", "compression_level": "none"}


class MinIO(Peer):
    name, program = "MinIO", "minio"
    settings = ("It has its default settings for three drives: two data shards and one parity shard. So it stores half as many bytes, "
                "a refill writes half as many, and only one host may be lost. It computes MD5 and HighwayHash, but no SHA-512. "
                "Its hosts use no TLS.")
    share = 0.5
    tuning: dict[str, str] = {}

    def start_host(self, host: int) -> None:
        drives = [f"{self.scheme}://{self.address(n)}{self.data_dir(n)}" for n in range(3)]
        self.start(host, "server", "--certs-dir", self.certs, "--address", self.address(host), *drives, **self.tuning,
                   MINIO_ROOT_USER=self.key, MINIO_ROOT_PASSWORD=self.secret, MINIO_UPDATE="off", MINIO_CALLHOME_ENABLE="off",
                   MINIO_BROWSER="off", MINIO_CI_CD="1")  # the last one allows drives on the root file system

    def form(self) -> None:
        for host in range(3):
            self.start_host(host)
        for host in range(3):  # an upload would leave out a host that is still starting
            once_started(curl, *self.trusting, f"{self.scheme}://{self.address(host)}/minio/health/cluster")
        once_started(curl, *self.trusting, *self.signed, "-X", "PUT", self.bucket)
        once_started(self.write_to_all_drives)

    def write_to_all_drives(self) -> str:
        """A host can call the cluster healthy before it writes to the other hosts' drives."""
        said = curl(*self.trusting, *self.signed, "-T", __file__, f"{self.bucket}/probe")
        if not all(os.path.exists(f"{self.data_dir(host)}/images/probe") for host in range(3)):
            raise Failure("an object has not reached all drives")
        return said

    def empty_last_host(self) -> None:
        self.stop(2)
        shutil.rmtree(self.data_dir(2))
        self.start_host(2)


class SecureMinIO(MinIO):
    """With TLS for its clients and between its hosts, as Tessera has it."""
    scheme = "https"
    settings = MinIO.settings.replace("no TLS", "TLS")


class CompressingMinIO(SecureMinIO):
    name = "MinIO with compression"
    settings = SecureMinIO.settings + " It compresses all objects."
    tuning = {"MINIO_COMPRESSION_ENABLE": "on", "MINIO_COMPRESSION_MIME_TYPES": "*"}


class Nginx(Peer):
    """One server of plain files, which shows how fast a download with TLS can be."""
    name, program, scheme, version_option = "nginx", "nginx", "https", "-v"
    settings = "It serves a plain file."

    def form(self) -> None:
        os.makedirs(f"{self.data_dir(0)}/images")
        temporary = " ".join(f"{kind}_temp_path {self.dir}/temporary;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        with open(f"{self.dir}/nginx.conf", "w", encoding="utf-8") as f:
            f.write(f"daemon off; user root; worker_processes auto; pid {self.dir}/nginx.pid; events {{}}\n"
                    f"http {{ access_log off; {temporary} output_buffers 2 1m;\n"
                    f"server {{ listen {self.address(0)} ssl; ssl_protocols TLSv1.3; root {self.data_dir(0)};\n"
                    f"ssl_certificate {self.certs}/public.crt; ssl_certificate_key {self.certs}/private.key;\n"
                    "location = /ready { return 204; } } }\n")
        self.start(0, "-p", self.dir, "-e", "stderr", "-c", f.name)
        once_started(curl, *self.trusting, f"https://{self.address(0)}/ready")

    def stop(self, host: int) -> None:
        """A SIGKILL would leave its workers behind."""
        if process := self.processes.pop(host, None):
            process.terminate()
            process.wait()

    def pids(self) -> list[int]:
        return measure.tree_pids(self.processes[0].pid)

    def serve(self, path: str) -> list[str]:
        """The arguments with which curl gets a copy of this file."""
        shutil.copyfile(path, f"{self.data_dir(0)}/images/image")
        return [*self.trusting, f"{self.bucket}/image"]

    def empty_last_host(self) -> None:
        raise Failure("nginx has no other host to refill from")


def with_new_hosts(peer: type[Peer], places: Sequence[Place], work: Callable[[Store], object]) -> None:
    """MinIO now and then refuses its first upload, which must not cost the rounds that are done."""
    for is_last in (False, True):
        try:
            with contextlib.ExitStack() as stack:
                work(peer(stack, places))
            return
        except Failure as failure:
            if is_last:
                raise
            say(f"     {peer.name} has failed, and gets new hosts: {failure}")


def install_peers() -> None:
    prefix = os.path.join(lib.ROOT, "build", "peers")
    os.environ["PATH"] += os.pathsep + os.path.join(prefix, "bin")
    missing = ", ".join(program for program in PACKAGES if not shutil.which(program))
    if not missing:
        return
    advice = f"Put {missing} into PATH, or use --no-peers."
    if not shutil.which("micromamba"):
        raise Failure(f"cannot install {missing}, because micromamba is not in PATH. {advice}")
    say(f"     installing {', '.join(PACKAGES.values())} from conda-forge into {prefix}")
    try:
        run("micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", *PACKAGES.values())
    except Failure as failure:
        raise Failure(f"cannot install {missing}: {failure}\n{advice}") from failure


def enter_own_network() -> None:
    if why := privileges.missing("namespaces"):
        raise Failure(f"the peers and the links need network namespaces, but {why}. Run this as root, or use --no-peers and --only.")
    netlab.unshare_network()
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", f"{LOCAL_ADDRESS}/32", "dev", "lo")
