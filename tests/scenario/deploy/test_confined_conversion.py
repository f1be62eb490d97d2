"""qemu-img reaches only its input and output: on a host under the packaged unit and a real systemd, and in the command.

A script in front of it tries to open files of the test's own host, and fails the conversion with the names of those that it could."""
import json
import pathlib
import sys

import lib
from lib import debian, privileges
from lib.systemd_unit import Service

# All of these lie among the libraries, which qemu-img may read.
DATA, DISK, SECRET = "/usr/local/lib/tessera/data", "/usr/local/lib/images", "/usr/local/lib/tessera/webhook-secret"
LANDLOCK_CALLS = "landlock_create_ruleset landlock_add_rule landlock_restrict_self"
UNCONFINED = "qemu-img runs unconfined"
SCRIPT = """#!/bin/sh
for file in {files}; do
    [ "$1" = convert ] && head -c 1 "$file" >/dev/null 2>&1 && reached="$reached ${{file##*/}}"
done
[ -z "$reached" ] || {{ echo "reached:$reached" >&2; exit 1; }}
exec /opt/qemu/bin/qemu-img "$@"
"""


def let_it_try(service, *files):
    script = pathlib.Path(service.system.path("/usr/local/bin/qemu-img"))
    script.write_text(SCRIPT.format(files=" ".join(map(str, files))), encoding="utf-8")
    script.chmod(0o755)


def start(service):
    service.config.write_text(f"advertise_address = 127.0.0.1\ndata_dir = {DATA}\nadmin_socket = /run/tessera/admin.sock\nimport_convert = raw\n"
                              f"webhook_secret_file = {SECRET}\n", encoding="utf-8")
    service.shell(f"""install -d -o tessera -g tessera {DATA} {DISK}; echo secret >{SECRET}; chown tessera {SECRET}; chmod 600 {SECRET}
        install -D /usr/bin/qemu-img /opt/qemu/bin/qemu-img
        qemu-img create -q -f qcow2 /disk.qcow2 8M; qemu-io -c 'write -q -P 7 1M 1M' /disk.qcow2; qemu-img convert /disk.qcow2 /disk.raw
        mkdir /etc/systemd/system/tesserad.service.d
        printf '[Service]\\nReadWritePaths={DATA} {DISK}\\n' >/etc/systemd/system/tesserad.service.d/paths.conf
        systemctl daemon-reload; systemctl start tesserad""")
    service.tessera("cluster", "init")
    service.soon("a cluster is formed", service.serves)
    service.results.equal("it gets another disk", service.tessera("disk", "add", DISK).returncode, 0)


def call(service, method, path, *options):
    text = service.system.run("curl", "-sS", "--unix-socket", "/run/tessera/admin.sock", "-X", method, *options, f"http://localhost{path}").stdout
    return json.loads(text) if text else None


def imported(service):
    """Why the host could not convert the disk, or "" if the image has the right bytes."""
    as_json = ("-H", "Content-Type: application/json", "-d")
    image = call(service, "POST", "/v2/images", *as_json, json.dumps({"name": "disk", "disk_format": "qcow2", "container_format": "bare"}))["id"]
    call(service, "PUT", f"/v2/images/{image}/stage", "-H", "Content-Type: application/octet-stream", "-T", "/disk.qcow2")
    call(service, "POST", f"/v2/images/{image}/import", *as_json, json.dumps({"method": {"name": "glance-direct"}}))

    def task():
        return call(service, "GET", f"/v2/images/{image}/tasks")["tasks"][0]
    lib.wait_for(lambda: task()["status"] in ("success", "failure"), 120, 0.3)
    return task()["message"] if task()["status"] == "failure" else differences(service, image)


def differences(service, image):
    return service.shell(f"tessera --socket /run/tessera/admin.sock image download {image} | cmp - /disk.raw 2>&1 || true")


def times_said(service):
    return service.shell("journalctl --sync; journalctl --no-pager -u tesserad").count(UNCONFINED)


def confined(service, results, private):
    let_it_try(service, "/usr/bin/sh")
    results.check("the script reports a file that it can read", "reached: sh" in imported(service))
    let_it_try(service, *private)
    results.equal("the host converts, and the script reaches no private file", imported(service), "")
    results.equal("the host does not warn", times_said(service), 0)
    let_it_try(service, *private, "/disk.raw", "/etc/passwd")
    done = service.tessera("image", "upload", "/disk.qcow2", "--name", "by-command", "--convert", "raw")
    results.check("so does the command", done.returncode == 0, done.stdout)
    results.equal("and its image has the disk", differences(service, "by-command"), "")


def refused_by_the_filter(service, results, private):
    service.shell("""printf '[Service]\\nSystemCallFilter=~landlock_restrict_self\\n' >/etc/systemd/system/tesserad.service.d/refuse.conf
        systemctl daemon-reload; systemctl restart tesserad""")
    service.soon("the host starts under a filter that refuses Landlock", service.serves)
    let_it_try(service, *private)
    said = imported(service)
    results.equal("the script then reaches all those files", said.partition("reached:")[2].split(), [pathlib.Path(file).name for file in private])
    let_it_try(service)
    results.equal("conversions work", imported(service), "")
    results.equal("and the host says once that they are unconfined", times_said(service), 1)


def main():
    results = lib.Results("confined_conversion")
    if missing := debian.unavailable("qemu-img", "curl") or privileges.missing("landlock"):
        results.skip(missing)
        return results.close()
    with debian.System(None) as system:
        system.boot("--private-network", f"--system-call-filter={LANDLOCK_CALLS}")  # older containers refuse them by default
        service = Service(system, results)
        start(service)
        key, on_disk = (service.shell(f"find {where} | head -1").strip() for where in (f"{DATA} -name '*.key'", f"{DISK} -type f"))
        private = (key, on_disk, SECRET, str(service.config).removeprefix(system.folder))
        confined(service, results, private)
        refused_by_the_filter(service, results, private)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
