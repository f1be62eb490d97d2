"""The mirror's units under a real systemd, set up as docs/mirror.md says. The programs and the units are those of the build."""
import json
import os
import pathlib
import re
import shutil
import sys

import lib
from lib import debian
from lib.ansible_features import SOURCE
from lib.systemd_unit import Service

LONG_ONLY = True


def story(system, results):
    service = Service(system, results)
    for unit in ("tessera-mirror.service", "tessera-mirror.timer"):
        shutil.copy(os.path.join(lib.BIN, "..", unit), system.path("/etc/systemd/system"))
    text = pathlib.Path(system.path("/etc/systemd/system/tessera-mirror.service")).read_text(encoding="utf-8")
    shutil.copy(os.path.join(lib.BIN, "tessera"), system.path(re.search(r"^ExecStart=(\S+)", text, re.M).group(1)))
    config, folder = re.search(r"OS_CLIENT_CONFIG_FILE=((\S+)/mirror.yaml)", text).groups()
    daemon = re.search(r"^ExecStart=(\S+)", pathlib.Path(system.path("/etc/systemd/system/tesserad.service")).read_text(encoding="utf-8"), re.M).group(1)
    service.config.write_text("advertise_address = 127.0.0.1\n", encoding="utf-8")
    system.boot()
    pathlib.Path(system.path("/source.conf")).write_text(SOURCE, encoding="utf-8")
    service.shell(f"systemctl start tesserad; systemd-run --unit=source -p Type=notify {daemon} --config /source.conf")
    service.shell("tessera cluster init")
    service.shell(f"""export TESSERA_SOCKET=/srv/source.sock; echo a-long-password >/password; head -c 100000 /dev/urandom >/image
                      tessera cluster init --admin-password-file /password; cp /srv/source/certs/ca.pem {folder}/source-ca.pem
                      tessera image upload /image --name left --disk-format raw
                      tessera image upload /image --name kept --disk-format raw --tag golden
                      echo 'OPTIONS=--tag golden --rate 10MiB' >{folder}/mirror.conf""")

    def start():
        """Whether it succeeded, and its log."""
        good = system.run("systemctl", "start", "tessera-mirror", check=False).returncode == 0
        return good, service.shell("journalctl --sync; journalctl --no-pager -n 20 -u tessera-mirror")

    def runs():
        return json.loads(service.shell("tessera status -o json || :"))["runs"]

    results.equal("without its file the unit does nothing", (start()[0], runs()), (True, []))
    pathlib.Path(system.path(config)).write_text(json.dumps({"clouds": {"source": {"cacert": f"{folder}/source-ca.pem", "auth": {
        "auth_url": "https://127.0.0.1:8292/identity/v3", "username": "admin", "password": "a-long-password", "project_name": "admin",
        "user_domain_name": "Default", "project_domain_name": "Default"}}}}), encoding="utf-8")
    service.shell(f"chmod 640 {config}")
    good, log = start()
    results.check("it refuses a credential that others can read", not good and "mode 0600" in log, "" if not good else log)
    service.shell(f"chmod 600 {config}; systemctl enable --now tessera-mirror.timer")
    ended = lib.wait_until(lambda: [run for run in runs() if run["ended_at"]], 60, 1)
    good = ended and [(run["kind"], run["every_seconds"], run["error"]) for run in ended] == [("mirror", 300, None)]
    results.check("the timer starts a run, which the status shows", good, "" if good else f"{ended} {start()[1]}")
    results.equal("it follows the options", [i["name"] for i in json.loads(service.shell("tessera mirror list -o json"))["images"]], ["kept"])
    results.equal("and brings the data", service.shell("tessera image download kept | cmp - /image"), "")


def main():
    why = debian.unavailable()
    if why:
        return lib.skip_all("mirror_service", why)
    results = lib.Results("mirror_service")
    with debian.System(None) as system:
        story(system, results)
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
