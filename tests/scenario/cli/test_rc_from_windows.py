"""When an RC file was saved with the line ends of Windows, the command names that cause and its remedy."""
import os
import pathlib
import re

import lib
from lib import machines, remedy


def windows_line_ends(site, results):
    host, file = site.machine().start(), pathlib.Path(site.dir, "openrc")
    password = re.search(r"admin: (\S+)", host.must("cluster", "init"))[1]
    text = host.must("openrc", "--ca-file", host.data / "certs" / "ca.pem") + "\n"

    def loaded(shell, content, line):
        file.write_bytes(content.encode())
        return remedy.run(shell, "-c", f". {file}; {line}", stdin=None, input=password + "\n", env={"PATH": f"{lib.BIN}:{os.environ['PATH']}"})

    for shell in ("sh", "bash", "zsh"):
        results.equal(f"{shell}: the file works as it was made", loaded(shell, text, "tessera image list").returncode, 0)
    # Only bash goes on with such a file. The others end at its first lines, with an error of their own.
    failed = loaded("bash", text.replace("\n", "\r\n"), "tessera image list </dev/null")
    results.check("saved on Windows, it fails with the cause", failed.returncode != 0 and "CRLF" in failed.stderr, failed.stderr[-300:])
    remedy.run("sh", "-ec", re.search("`(sed .*) FILE`", failed.stderr)[1] + f" {file}")
    results.equal("and the advice mends it", file.read_bytes(), text.encode())


if __name__ == "__main__":
    raise SystemExit(machines.run("rc_from_windows", windows_line_ends))
