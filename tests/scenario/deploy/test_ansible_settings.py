"""The settings file that the Ansible role writes says what the inventory says, whatever is in the values."""
import json
import os
import subprocess
import sys
import tempfile

import lib

TEMPLATE = os.path.join(lib.ROOT, "deploy", "ansible", "roles", "tessera", "templates", "tesserad.conf.j2")
SETTINGS = {  # name: (value in the inventory, what the file says)
    "region": ("Region #2", '"Region #2"'),
    "zone": ('the "big" ; rack', "'the \"big\" ; rack'"),
    "host_name": ("#1", '"#1"'),
    "public_endpoint": ("https://images.example.org:9292", "https://images.example.org:9292"),
    "raw_strict": (True, "yes"),
    "replicas": (2, "2"),
    "import_methods": (["glance-direct", "web-download"], "glance-direct, web-download"),
    "log_file": (None, ""),
}


def main():
    results = lib.Results("ansible_settings")
    with tempfile.TemporaryDirectory() as folder:
        path, play = os.path.join(folder, "tesserad.conf"), os.path.join(folder, "play.json")
        with open(play, "w", encoding="utf-8") as f:  # JSON is YAML, too
            json.dump([{"hosts": "localhost", "connection": "local", "gather_facts": False,
                        "vars": {"tessera_wanted": {name: value for name, (value, _) in SETTINGS.items()}},
                        "tasks": [{"template": {"src": TEMPLATE, "dest": path}}]}], f)
        done = subprocess.run(["ansible-playbook", "-i", "localhost,", play], cwd=folder, env={**os.environ, "HOME": folder},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        results.check("the role's template can be filled in", done.returncode == 0, done.stdout)
        with open(path, encoding="utf-8") as f:
            lines = [line.rstrip("\n").partition(" = ") for line in f if " = " in line]
        results.equal("each setting has its value", {name: value for name, _, value in lines}, {name: text for name, (_, text) in SETTINGS.items()})
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
