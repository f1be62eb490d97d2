"""deploy/os-brick-connector with the real os-brick. The kernel may have no such storage, so it runs without network before a made-up
/sys and /dev with one NVMe namespace, and the storage tools only log their arguments."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile

import lib
from lib import privileges

MACHINE = """
mkdir -p dev; cp -a /dev/null /dev/urandom dev; touch dev/nvme0n1; mkdir -p dev/shm; mount --bind dev /dev
mount -t tmpfs none /sys; mount -t tmpfs none /run; mkdir /run/up /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/up,workdir=/run/work none /etc
put() { mkdir -p "$(dirname "$1")"; echo "$2" >"$1"; }
c=/sys/class/nvme-fabrics/ctl/nvme0
put $c/subsysnqn nqn.example:a; put $c/transport tcp; put $c/address traddr=192.0.2.1,trsvcid=4420; put $c/state live
put $c/hostnqn nqn.example:h; put /etc/nvme/hostnqn nqn.example:h; put $c/nvme0n1/nsid 1; put /sys/class/block/nvme0n1/size 8
put /etc/nova/nova.conf "$NOVA"; rm -rf /etc/ceph
ln -sf "$(command -v grep)" bin
PATH=$PWD/bin exec "$@"
"""
TOOLS = {"dmidecode": "", "blockdev": "", "iscsiadm": "", "which": "", "rbd": "echo no connection >&2; exit 1",
         "nvme": """echo '{"nsze": 8, "lbafs": [{"ds": 9}]}'"""}
NVME = {"driver_volume_type": "nvmeof", "target_nqn": "nqn.example:a", "portals": [["192.0.2.1", 4420, "tcp"]], "ns_id": "1"}
RBD = {"driver_volume_type": "rbd", "name": "volumes/one", "auth_enabled": True, "auth_username": "tessera"}


def check_all(results, folder):
    (folder / "bin").mkdir()
    for name, text in TOOLS.items():
        (folder / "bin" / name).write_text(f'#!/bin/sh\necho {name} "$@" >>{folder}/log\n{text}\n')
        (folder / "bin" / name).chmod(0o755)

    def call(action, info, nova="", **more):
        """(the answer, the calls of tools)"""
        (folder / "log").write_text("")
        done = subprocess.run(["unshare", "-nm", "sh", "-ec", MACHINE, "sh", f"{lib.ROOT}/deploy/os-brick-connector", action], cwd=folder,
                              input=json.dumps({"connection_info": info, "multipath": False, **more}), env={**os.environ, "NOVA": nova},
                              stdout=subprocess.PIPE, text=True, check=True, timeout=300)
        return json.loads(done.stdout), (folder / "log").read_text()

    def locks(name):
        return {path.name: path.stat().st_uid for path in (folder / name).iterdir()}
    for name in ("nova", "chosen"):
        (folder / name).mkdir()
        os.chown(folder / name, 900, 900)
    nova = f"[DEFAULT]\nstate_path = {folder}\n[oslo_concurrency]\nlock_path = $state_path/nova"
    shared = {"os-brick-connect_volume": 900, "os-brick-extend_volume": 900}
    device = call("connect", NVME, nova, lock_path=str(folder / "chosen"))[0]
    results.equal("an NVMe namespace is connected", device.get("path", device), "/dev/nvme0n1")
    results.equal("the locks are in lock_path, and belong to its owner", (locks("chosen"), locks("nova")), (shared, {}))
    answer, tools = call("extend", NVME, nova, device=device)
    results.check("it is extended", answer == {} and "nvme id-ns -ojson /dev/nvme0n1" in tools, f"{answer} {tools}")
    results.equal("without lock_path, the locks are Nova's", locks("nova"), shared)
    for what, more in (("its device", {"device": device}), ("a lost answer", {}), ("the device of the last boot", {"device": {"path": "/dev/nvme5n1"}})):
        answer, tools = call("disconnect", NVME, **more)
        results.check(f"it is disconnected with {what}", answer == {} and "nvme disconnect -d /dev/nvme0" in tools, f"{answer} {tools}")
    for protocol in ("iscsi", "fibre_channel"):
        results.equal(f"{protocol} needs lsscsi", call("check", {"driver_volume_type": protocol})[0], {"error": "install lsscsi"})
    results.check("doctor hears of lsscsi before the first volume", "lsscsi" in call("check", None)[0].get("warning", ""))
    answer = call("connect", RBD)[0]
    results.check("a missing keyring is named", "/etc/ceph/ceph.client.tessera.keyring is missing: no connection" in answer["error"], answer["error"])


def main():
    privileges.require("users", "devices", "overlay", "namespaces")
    results = lib.Results("volumes_brick")
    with tempfile.TemporaryDirectory() as folder:
        check_all(results, pathlib.Path(folder))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
