"""`tessera volume` on one host of a test."""
import contextlib
import json
import os
import pathlib
import subprocess

import lib
from lib.real_cinder import tool


class Volumes:
    """Use it as a context, which unmounts everything. @site is a lib.Cluster or a machines.Site."""

    def __init__(self, site, name, cloud, **settings):
        self.socket, self.dir = site.host(name)["admin_socket"], pathlib.Path(site.host(name)["config_file"]).parent
        self.config, self.mount_dir = self.dir / "volumes.conf", self.dir / "volumes"
        self.settings = {"cloud": "test", "type": "loop", "size": "1GiB", "mount_dir": self.mount_dir, **settings}
        self.process, self.heard = None, ""
        self.use(cloud)
        self.configure()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.unmount()

    def use(self, cloud):
        (self.dir / "clouds.yaml").write_text(json.dumps({"clouds": {"test": cloud}}))

    def configure(self, **changes):
        """The changes last until the next call."""
        self.config.write_text("".join(f"{key} = {value}\n" for key, value in {**self.settings, **changes}.items()))
        self.config.chmod(0o600)

    def start(self, *words, **environment):
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", self.socket, "volume", *words, "--config", self.config],
                                env={"PATH": os.environ["PATH"], **environment}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True)

    def run(self, *words, **environment):
        """(exit code, all output)"""
        with self.start(*words, **environment) as self.process:
            said = self.process.communicate()[0].strip()
        self.heard += said
        return self.process.returncode, said

    def must(self, *words):
        code, said = self.run(*words)
        if code != 0:
            raise lib.ClusterFailure(f"volume {' '.join(words)}: exit code {code}: {said}")
        return said

    def list(self, *options):
        return json.loads(self.must("list", "-o", "json", *options))["volumes"]

    def mounts(self):
        """The ids of the mounted volumes, according to the kernel."""
        return [os.path.basename(path) for path in tool("findmnt", "-rno", "TARGET").split() if path.startswith(f"{self.mount_dir}/")]

    def unmount(self):
        for volume in self.mounts():
            tool("umount", "-l", self.mount_dir / volume)

    def disk(self, volume):
        """As the daemon shows it, or {}."""
        with contextlib.closing(lib.LocalConnection(self.socket, 60)) as connection:
            connection.request("GET", "/v1/host/disks")
            return next((disk for disk in json.load(connection.getresponse())["disks"] if disk["path"].endswith(volume)), {})

    def serves(self, volume):
        return lib.wait_until(lambda: self.disk(volume)["state"] == "ok", 60, 0.2)

    def chunks(self):
        """Each chunk file on the volumes, with what shows that it was not written again."""
        return {path.name: (path.stat().st_ino, path.stat().st_mtime_ns) for path in self.mount_dir.glob("*/chunks/**/*") if path.is_file()}

    def gib(self, volume):
        space = os.statvfs(self.mount_dir / volume)
        return round(space.f_blocks * space.f_frsize / (1 << 30))

    def fill(self, volume, percent):
        """Takes space up to that level, without writing it."""
        space = os.statvfs(self.mount_dir / volume)
        with open(self.mount_dir / volume / f"ballast-{lib.new_id()}", "wb") as f:
            os.posix_fallocate(f.fileno(), 0, (space.f_bavail - space.f_blocks * (100 - percent) // 100) * space.f_frsize)


def refused(results, what, outcome, cause):
    """Checks that a command failed with one line that has the cause."""
    code, said = outcome
    results.check(what, code in (1, 3, 4) and cause in said and "\n" not in said, said)
