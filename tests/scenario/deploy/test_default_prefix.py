"""After `cmake --install` with the default prefix, programs and units use the same settings, and files in /etc/tessera are still found."""
import os
import pathlib
import subprocess

import lib
from lib import debian

LONG_ONLY = True
TREE = os.path.dirname(lib.BIN)
TESSERA, TESSERAD = "/usr/local/bin/tessera", "/usr/local/sbin/tesserad"


def install(system):
    subprocess.run(["cmake", "--build", TREE, "--target", "manual"], stdout=subprocess.DEVNULL, check=True)
    for part in ("server", "client"):
        subprocess.run(["cmake", "--install", TREE, "--component", part], env={**os.environ, "DESTDIR": system.folder}, stdout=subprocess.DEVNULL, check=True)


def test(system, results):
    new, old = (pathlib.Path(system.path(folder)) for folder in ("/usr/local/etc/tessera", "/etc/tessera"))
    (new / "tesserad.conf").write_text("advertise_address = 127.0.0.1\nadmin_socket = /var/lib/tessera/other.sock\n", encoding="utf-8")
    system.boot()
    system.run("sh", "-c", "systemd-sysusers && systemctl start tesserad")
    results.equal("the command finds the socket that the unit's settings name", system.run(TESSERA, "cluster", "init", check=False).returncode, 0)

    old.mkdir()
    (old / "backup.conf").write_text("KEEP=3\n", encoding="utf-8")
    system.run(TESSERA, "backup", "schedule", "/srv/backups")
    results.equal("the timer of the backups runs", system.run("systemctl", "is-active", "tessera-backup.timer", check=False).stdout.strip(), "active")
    results.check("its file keeps what an earlier release wrote into the other folder", "KEEP=3" in (new / "backup.conf").read_text(encoding="utf-8"))

    (old / "tesserad.conf").write_text("replicas = none\n", encoding="utf-8")
    said = system.run(TESSERAD, "--check-config", check=False)
    results.check("where both files exist, a program reads the one in /etc", said.returncode != 0 and "replicas" in said.stdout, said.stdout)
    results.equal("and the unit reads its own", system.run("systemctl", "restart", "tesserad", check=False).returncode, 0)


def main():
    if missing := debian.unavailable():
        return lib.skip_all("default_prefix", missing)
    results = lib.Results("default_prefix")
    with debian.System(None) as system:
        install(system)
        test(system, results)
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
