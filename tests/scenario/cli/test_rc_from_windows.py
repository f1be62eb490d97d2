"""An RC file that was saved with the line ends of Windows: Tessera's own works all the same, and for another one the command names the cause."""
import os
import pathlib
import re

import lib
from lib import machines, remedy


def windows_line_ends(site, results):
    host, file = site.machine().start(), pathlib.Path(site.dir, "openrc")
    password = re.search(r"admin: (\S+)", host.must("cluster", "init"))[1]
    text = host.must("openrc", "--ca-file", host.data / "certs" / "ca.pem") + "\n"

    def loaded(shell, content, line, **stale):
        file.write_bytes(content.encode())
        return remedy.run(shell, "-c", f". {file}; {line}", stdin=None, input=password + "\n", env={"PATH": f"{lib.BIN}:{os.environ['PATH']}", **stale})

    for shell in ("sh", "bash", "zsh"):
        usual, saved = (loaded(shell, text.replace("\n", end), "env | grep ^OS_ | sort | od -c", OS_TRUST_ID="stale") for end in ("\n", "\r\n"))
        results.check(f"{shell}: all clients get the same variables", usual.stdout and saved.stdout == usual.stdout)
        results.equal(f"{shell}: it only asks for the password", saved.stderr.strip(), "Password of admin:")
    results.equal("the login works", loaded("bash", text.replace("\n", "\r\n"), "tessera image list").returncode, 0)

    exports = "".join(line + "\n" for line in text.splitlines() if line.startswith("export"))
    other = exports + 'if [ -z "$OS_PASSWORD" ]; then\n    read -r OS_PASSWORD\nfi\nexport OS_PASSWORD\n'
    results.equal("another RC file works as it was made", loaded("bash", other, "tessera image list").returncode, 0)
    failed = loaded("bash", other.replace("\n", "\r\n"), "tessera image list </dev/null")
    results.check("saved on Windows, it fails with the cause", failed.returncode != 0 and "CRLF" in failed.stderr, failed.stderr[-300:])
    remedy.run("sh", "-ec", re.search("`(sed .*) FILE`", failed.stderr)[1] + f" {file}")
    results.equal("and the advice mends it", file.read_bytes(), other.encode())


if __name__ == "__main__":
    raise SystemExit(machines.run("rc_from_windows", windows_line_ends))
