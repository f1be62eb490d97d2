"""The packaged unit with the programs that were built here, under a real systemd."""
import os
import pathlib
import re
import shutil

import lib


class Service:
    def __init__(self, system, results):
        self.system, self.results = system, results
        unit = pathlib.Path(shutil.copy(os.path.join(lib.BIN, "..", "tesserad.service"), system.path("/etc/systemd/system")))
        program, config = re.search(r"^ExecStart=(\S+) --config (\S+)", unit.read_text(encoding="utf-8"), re.M).groups()
        self.config = pathlib.Path(system.path(config))
        self.config.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(os.path.join(lib.BIN, "tesserad"), system.path(program))
        shutil.copy(os.path.join(lib.BIN, "tessera"), system.path("/usr/bin"))
        system.run("systemd-sysusers", *system.copy(os.path.join(lib.ROOT, "deploy", "systemd", "tesserad.sysusers")))

    def shell(self, script):
        return self.system.run("sh", "-ec", script).stdout

    def tessera(self, *words):
        return self.system.run("tessera", "--socket", "/run/tessera/admin.sock", *words, check=False)

    def log(self):
        return self.shell("journalctl --no-pager -n 40 -u tesserad")

    def soon(self, what, condition):
        good = lib.wait_until(condition, 60, 0.3)
        self.results.check(what, good, "" if good else self.log())

    def serves(self):
        return self.tessera("image", "list").returncode == 0

    def form_and_unmount(self, source, mount, data_dir):
        self.config.write_text(f"advertise_address = 127.0.0.1\ndata_dir = {data_dir}\nadmin_socket = /run/tessera/admin.sock\n", encoding="utf-8")
        self.shell(f"""mkdir -p {source} {mount}; mount --bind {source} {mount}
                       install -d -o tessera -g tessera {data_dir}; systemctl restart tesserad""")
        self.tessera("cluster", "init")
        self.soon(f"a cluster is formed in {data_dir}, on a disk at {mount}", self.serves)
        self.shell(f"systemctl stop tesserad; umount {mount}")

    def refuses_init(self, what, mark):
        self.shell("systemctl restart tesserad")
        said = self.tessera("cluster", "init")
        self.results.check(what, said.returncode != 0 and "is not mounted" in said.stdout and mark in said.stdout, said.stdout.strip())
