"""The mirror through the Ansible role and under the packaged systemd units. The host is as in test_ansible.py, and also runs the source."""
import json
import pathlib
import sys

import lib
from lib import ansible_role
from lib.ansible_features import MIRROR_PASSWORD, SOURCE, mirror_variables

LONG_ONLY = True


def story(results, hosts, packages):
    system = hosts.add("image")

    def shell(text):
        return system.run("sh", "-ec", text).stdout.strip()

    def runs():
        return json.loads(shell("tessera status -o json || :"))["runs"]
    hosts.packages, hosts.replicas, hosts.variables = packages, 1, {"tessera_settings": {"data_dir": "/srv/images", "group": "adm"}}
    results.equal("without a source, the role succeeds", hosts.play()[0], 0)
    results.equal("and leaves the timer off", shell("systemctl show -P UnitFileState tessera-mirror.timer"), "disabled")
    pathlib.Path(system.path("/source.conf")).write_text(SOURCE, encoding="utf-8")
    shell(f"""systemd-run --unit=source -p Type=notify $(command -v tesserad) --config /source.conf
              export TESSERA_SOCKET=/srv/source.sock; echo {MIRROR_PASSWORD} >/password; head -c 100000 /dev/urandom >/image
              tessera cluster init --admin-password-file /password
              tessera image upload /image --name left --disk-format raw
              tessera image upload /image --name kept --disk-format raw --tag golden""")
    hosts.variables.update(mirror_variables(shell("cat /srv/source/certs/ca.pem")))
    code, _, said = hosts.play("-v", "--diff")
    if not results.check("the role sets up the mirror", code == 0, said[-3000:] if code else ""):
        return
    results.check("and does not print the credential", MIRROR_PASSWORD not in said)
    results.equal("a second run changes nothing", sum(hosts.play()[1].values()), 0)
    ended = lib.wait_until(lambda: [run for run in runs() if run["ended_at"]], 120, 1)
    good = ended and [(run["kind"], run["every_seconds"], run["error"]) for run in ended] == [("mirror", 3600, None)]
    results.check("the timer starts a run, and the status expects the next one", good,
                  "" if good else f"{ended} {shell('journalctl --sync; journalctl --no-pager -n 20 -u tessera-mirror')}")
    times = shell("systemctl show -P TimersMonotonic tessera-mirror.timer")
    results.check("the timer has only this interval", "OnUnitInactiveUSec=1h" in times and times.count("OnUnitInactiveUSec") == 1, times)
    results.equal("the run follows the options", [i["name"] for i in json.loads(shell("tessera mirror list -o json"))["images"]], ["kept"])
    results.equal("and brings the data", shell("tessera image download kept | cmp - /image"), "")


if __name__ == "__main__":
    sys.exit(ansible_role.run("mirror_role", story))
