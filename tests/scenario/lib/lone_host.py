"""A single daemon that a test starts with settings of its own."""
import json
import os
import subprocess

import lib


class Host:
    """One host with the default addresses."""

    def __init__(self, folder):
        self.folder, self.socket, self.log = folder, os.path.join(folder, "admin.sock"), os.path.join(folder, "log")
        self.process, self.ends = None, []

    def start(self, prepare=None, **settings):
        values = {"data_dir": os.path.join(self.folder, "data"), "admin_socket": self.socket, "log_file": self.log,
                  "host_name": "one", **settings}
        path = os.path.join(self.folder, "conf")
        with open(path, "w", encoding="utf-8") as f:
            f.writelines(f"{key} = {value}\n" for key, value in values.items())
        self.process = subprocess.Popen(  # pylint: disable=consider-using-with,subprocess-popen-preexec-fn
            [os.path.join(lib.BIN, "tesserad"), "--config", path], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL, preexec_fn=prepare, cwd=self.folder)
        return self

    def tessera(self, *words):
        done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", self.socket, *words, "-o", "json"],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
                              timeout=90, check=False)
        return json.loads(done.stdout) if done.returncode == 0 and done.stdout else None

    def ready(self):
        return lib.wait_until(lambda: (self.tessera("status") or {}).get("ready"), 30)

    def address(self):
        """As the cluster has it, once the host is part of it."""
        return self.tessera("status")["hosts"][0]["api_url"] if self.ready() else None

    def stop(self):
        self.process.terminate()
        self.ends.append(self.process.wait(30))

    def said(self):
        with open(self.log, encoding="utf-8") as f:
            return f.read()
