"""The Ansible role writes the text of an inline vault value into the hosts' files. Its own tasks run here, with another folder for /etc."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import lib

SECRET = "s3cret: {{ not a template }} ö"
ROLE = os.path.join(lib.ROOT, "deploy", "ansible", "roles", "tessera")
# the file of tasks: (the destination of the task that runs, where it then writes)
WRITERS = {"volumes.yml": ("/etc/tessera/clouds.yaml", "clouds.yaml"), "mirror.yml": ("/etc/tessera/mirror.yaml", "mirror.yaml"),
           "stage.yml": ("{{ tessera_cache }}/tesserad.conf", "tesserad.conf"), "ceph.yml": ("{{ tessera_ceph_keyring_file }}", "keyring")}
VARIABLES = """
secret: &secret !vault |
{encrypted}
tessera_volume_cloud: {{auth: {{username: images, password: *secret}}}}
tessera_mirror_source: {{auth: {{application_credential_secret: *secret}}}}
tessera_settings: {{keystone_password: *secret, replicas: 2, raw_strict: true, import_methods: [glance-direct, web-download]}}
tessera_ceph_keyring: *secret
"""


def run(folder, *words):
    done = subprocess.run([*words, "--vault-password-file", "password"], cwd=folder, env={**os.environ, "HOME": str(folder), "LC_ALL": "C.UTF-8"},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
    if done.returncode != 0:
        raise lib.ClusterFailure(done.stdout)


def keep_only_writers(role, folder):
    for name, (destination, file) in WRITERS.items():
        tasks = role / "tasks" / name
        task = next(task for task in re.split(r"(?m)^(?=- name:)", tasks.read_text(encoding="utf-8")) if re.search(f"dest: \"?{re.escape(destination)}", task))
        tasks.write_text(re.sub(r"(?m)^ +(owner|group): .*\n", "", task).replace(destination, str(folder / file)), encoding="utf-8")


def main():
    results = lib.Results("ansible_vault")
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        keep_only_writers(shutil.copytree(ROLE, folder / "roles" / "tessera"), folder)
        (folder / "password").write_text("of the vault\n", encoding="utf-8")
        (folder / "secret").write_text(SECRET, encoding="utf-8")
        run(folder, "ansible-vault", "encrypt", "secret")
        encrypted = "\n".join(f"  {line}" for line in (folder / "secret").read_text(encoding="utf-8").splitlines())
        (folder / "variables.yml").write_text(VARIABLES.format(encrypted=encrypted), encoding="utf-8")
        (folder / "play.json").write_text(json.dumps([{"hosts": "localhost", "connection": "local", "gather_facts": False, "vars_files": ["variables.yml"],
                                                       "tasks": [{"include_role": {"name": "tessera", "tasks_from": tasks}} for tasks in WRITERS]}]), encoding="utf-8")
        run(folder, "ansible-playbook", "-i", "localhost,", "play.json")
        written = {file: (folder / file).read_text(encoding="utf-8") for _, file in WRITERS.values()}
    for file, text in written.items():
        results.check(f"{file} has the secret's text", SECRET in text, "" if SECRET in text else text)
    results.equal("the other settings keep their forms", re.findall(r"(?m)^(?:import_methods|raw_strict|replicas) = (.*)", written["tesserad.conf"]),
                  ["glance-direct, web-download", "yes", "2"])
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
