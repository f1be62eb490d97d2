"""The commands of docs/mirror.md, taken from the page and run as they stand there: the setup, a failover, and the way back.
Each site sees its own /etc/tessera. `systemctl` runs the command of the packaged unit once (test_mirror_service.py has a real one)."""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

import lib
from lib import machines, manual, remedy

PAGE = pathlib.Path(lib.ROOT, "docs", "mirror.md").read_text(encoding="utf-8")
UNIT = pathlib.Path(lib.ROOT, "deploy", "systemd", "tessera-mirror.service.in").read_text(encoding="utf-8")
PASSWORD = "a-long-password"
OWN_ETC = ["unshare", *(["-r"] if os.getuid() else []), "--mount", "sh", "-c", 'mount -t overlay overlay -o "lowerdir=$0:/etc" /etc && exec "$@"']


def block(language):
    return re.search(rf"```{language}\n(.*?)```", PAGE, re.S).group(1)


def commands(heading, number=None):
    """The command lines of a section, or of one of its numbered steps."""
    def typed(block):
        return "".join(f"\n    {line}" for line in re.findall(r"^ *(?:east|west)# (.*)", block[0], re.M))

    text = re.sub(r"```.*?```", typed, PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0], flags=re.S)
    if number is not None:
        text = re.search(rf"^{number}\. .*?(?=^\S|\Z)", text, re.S | re.M).group(0)
    return re.findall(r"^ {4,}(\S.*)", text, re.M)


class Operator:
    """Root on the only host of a site."""

    def __init__(self, host):
        self.host, self.etc, self.url = host, host.dir / "etc" / "tessera", f"https://127.0.0.1:{host.ports[0]}"
        self.etc.mkdir(parents=True)
        (host.dir / "password").write_text(PASSWORD, encoding="utf-8")
        host.start().must("cluster", "init", "--admin-password-file", host.dir / "password")
        self.ca = host.data / "certs" / "ca.pem"

    def run(self, words, **variables):
        path = f"{lib.BIN}:{os.environ['PATH']}"
        done = subprocess.run([*OWN_ETC, self.etc.parent, *words], cwd=self.host.dir, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240,
                              check=False, env={"PATH": path, "HOME": str(self.host.dir), "TESSERA_SOCKET": self.host.socket, **variables})
        if done.returncode != 0:
            raise lib.ClusterFailure(f"`{shlex.join(words)}` exits with {done.returncode}: {done.stdout} {done.stderr}")
        return done.stdout + done.stderr

    def run_unit(self):
        conf = self.etc / "mirror.conf"
        given = re.search(r"^Environment=(.*)", UNIT, re.M).group(1).replace("@CMAKE_INSTALL_FULL_SYSCONFDIR@", "/etc").split()
        variables = dict(line.split("=", 1) for line in given + (conf.read_text(encoding="utf-8").splitlines() if conf.exists() else []))
        line = re.search(r"^ExecStart=\S*/(.*)", UNIT, re.M).group(1).replace("/var/cache", str(self.host.dir))
        return self.run(["sh", "-c", line], **variables)

    def type(self, lines, **values):
        """Returns all that the commands have printed."""
        said = ""
        for line in lines:
            words = [values.get(word, word) for word in shlex.split(line)]
            if words[0] == "systemctl":
                said += self.run_unit() if words[1:] == ["enable", "--now", "tessera-mirror.timer"] else ""
            elif words[0] == "openstack":
                said += self.run(words, OS_AUTH_URL=f"{self.url}/identity/v3", OS_CACERT=str(self.ca), OS_USERNAME="admin", OS_PASSWORD=PASSWORD,
                                 OS_PROJECT_NAME="admin", OS_USER_DOMAIN_NAME="Default", OS_PROJECT_DOMAIN_NAME="Default")
            else:
                said += self.run(words)
        return said

    def type_remedy(self, command):
        """For remedy.follow."""
        return subprocess.CompletedProcess(command, 0, self.run(shlex.split(command)), "")

    def get_credential(self, source):
        """Steps 1 and 2 of the setup."""
        (source.host.dir / "rules.json").write_text(block("json"), encoding="utf-8")
        table = source.type(commands("Setting it up", 1))
        text = re.sub(r"https://[^/]+", source.url, block("yaml"))
        for field in ("id", "secret"):
            value = re.search(rf"^\| {field} +\| (\S+)", table, re.M | re.I).group(1)
            text = text.replace(f": {field.upper()}", f": '{value}'")
        (self.etc / "mirror.yaml").write_text(text, encoding="utf-8")
        shutil.copy(source.ca, self.etc / "source-ca.pem")

    def golden(self, seed):
        image = self.host.upload(seed)
        self.host.call("PUT", f"/v2/images/{image[0]}/tags/golden")
        return image

    def status_of(self, image):
        reply = self.host.call("GET", f"/v2/images/{image[0]}")
        return reply.json()["status"] if reply.status == 200 else None

    def copies(self):
        return {image["id"] for image in json.loads(self.host.must("mirror", "list", "-o", "json"))["images"]}


def story(site, results):
    first, second = Operator(site.machine()), Operator(site.machine())
    kept, deleted, saved, excluded, own = first.golden(1), first.golden(2), first.golden(3), first.host.upload(4), second.host.upload(5)
    second.get_credential(first)
    (second.etc / "mirror.conf").write_text(next(line for line in commands("Setting it up") if line.startswith("OPTIONS=")), encoding="utf-8")
    second.type(commands("Setting it up", 3))
    results.equal("the setup mirrors the selected images", second.copies(), {kept[0], deleted[0], saved[0]})

    first.host.must("image", "delete", deleted[0], saved[0], "--yes")
    second.run_unit()
    second.type(commands("Deletions"), ID=saved[0])
    results.equal("an image that was deleted by mistake is saved", second.status_of(saved), "active")
    second.host.must("image", "delete", saved[0], "--yes")
    second.run_unit()

    way = "Failing over and going back"
    first.host.kill()
    said = second.type(commands(way, 1))
    results.check("the promotion names the image that its owner had deleted", f"{deleted[0]} was deleted at the source" in said)
    remedy.follow(second, results, "now stays here for good", said, "host2")
    results.equal("the operator can delete it", second.status_of(deleted), None)
    results.equal("no copies are left", second.copies(), set())
    second.type([str(manual.command("mirror.md", "tessera run forget").command)], ID=second.host.status()["runs"][0]["id"])
    made = second.host.upload(6)

    first.host.start().ready()
    first.get_credential(second)
    said = first.type(commands(way, 4))
    results.check("the way back lists what it takes over, as the page shows", re.search(r"east# .*\n +(.*)", PAGE)[1] in said and made[0] in said)
    results.check("the first site serves the new image", first.host.serves(made))
    results.equal("it has no copies left", first.copies(), set())
    results.equal("and no mirror in its status", first.host.status()["runs"], [])
    remedy.follow(second, results, "Point clients at this site", said, "host2")
    second.type(commands(way, 5))
    results.equal("the second site follows again", second.copies(), {kept[0], made[0]})
    results.equal("its own image has stayed there", first.status_of(own), None)
    results.equal("and the excluded one at the first site", second.status_of(excluded), None)


if __name__ == "__main__":
    sys.exit(machines.run("mirror_manual", story))
