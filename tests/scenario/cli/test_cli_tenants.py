"""An administrator sets up a tenant with the command alone, and the tenant looks after password and quota."""
import json
import os
import pty
import select
import signal
import subprocess
import termios

import lib

TESSERA = os.path.join(lib.BIN, "tessera")
PROJECT = "wéb & co/1"


class Person:
    def __init__(self, results, **variables):
        self.results, self.variables = results, variables

    def run(self, *words, code=0, says="", stdin=""):
        done = subprocess.run([TESSERA, *words], env=self.variables, input=stdin, capture_output=True, text=True, timeout=60, check=False)
        good = done.returncode == code and says in done.stdout + done.stderr
        self.results.check(f"{' '.join(words)}: {code} {says}", good, "" if good else str(done))
        return done.stdout

    def json(self, *words):
        return json.loads(self.run(*words, "-o", "json"))

    def talk(self, words, *dialogue):
        """Answers each prompt on a terminal with a line or a signal. Returns the exit code, the screen, and whether the echo is on."""
        ours, theirs = pty.openpty()
        screen = b""
        with subprocess.Popen([TESSERA, *words], env=self.variables, stdin=theirs, stdout=theirs, stderr=theirs) as process:
            try:
                for prompt, answer in dialogue:
                    while prompt.encode() not in screen:
                        assert select.select([ours], [], [], 60)[0], screen
                        screen += os.read(ours, 4096)
                    if isinstance(answer, str):
                        os.write(ours, answer.encode() + b"\n")
                    else:
                        lib.wait_for(lambda number=answer: process.send_signal(number) or process.poll() is not None, 60)
                process.wait(60)
            finally:
                process.kill()
        echo = bool(termios.tcgetattr(theirs)[3] & termios.ECHO)
        os.close(ours)
        os.close(theirs)
        return process.returncode, screen.decode(), echo


def set_up(root, results):
    """Returns the password of alice."""
    root.run("project", "create", PROJECT, says="Created project")
    root.run("project", "create", PROJECT, code=3, says="HTTP 409")
    root.run("user", "create", "alice", "--project", "wbe", code=3, says="no project named wbe")
    root.run("user", "create", "alice", "--project", PROJECT, "--role", "boss", code=3, says="the roles are")
    root.run("user", "create", "alice", "--domain", "none", code=3, says="no domain named none")
    password = root.json("user", "create", "alice", "--project", PROJECT)["password"]
    root.run("user", "list", says=f"member on {PROJECT}")
    root.run("project", "list", "--domain", "Default", says=PROJECT)
    results.equal("sizes take units", root.json("quota", "set", PROJECT, "image_size_total=10G", "user_storage_quota=1T", "image_stage_total=7")["own"],
                  {"image_size_total": 10240, "user_storage_quota": 1 << 40, "image_stage_total": 7})
    for wrong in ("image_size_total=1K", "image_count_total=1K", "image_size_total=99999999999P"):
        root.run("quota", "set", PROJECT, wrong, code=2, says=wrong.split("=")[1])
    return password


def tenant(root, alice, results):
    alice.run("whoami", says=PROJECT)
    alice.run("image", "upload", "--name", "hers", "--disk-format", "raw", "-", stdin="x" * 512)
    results.equal("she sees her quota", alice.json("quota", "show"), [root.json("quota", "show", PROJECT)])
    alice.run("quota", "show", PROJECT, says="10240")
    for words in (["quota", "show", "demo"], ["user", "list"], ["project", "create", "x"], ["password", "demo"]):
        alice.run(*words, code=3, says="HTTP 403")
    for verb, projects in (("grant", {"demo", PROJECT}), ("revoke", {PROJECT})):
        root.run("user", verb, "alice", "--project", "demo", "--role", "reader")
        results.equal(f"her projects after {verb}", {p["name"] for p in alice.json("project", "list")}, projects)


def passwords(root, admin, alice, results):
    alice.run("password", code=3, says="--password-file")
    results.equal("a typing error changes nothing", alice.talk(["password"], ("New", "one"), ("Repeat", "two"))[0], 3)
    results.equal("an interruption restores the echo", alice.talk(["password"], ("New", signal.SIGTERM))[::2], (-signal.SIGTERM, True))
    old = alice.variables.pop("OS_PASSWORD")
    code, screen, _ = alice.talk(["password"], ("Password:", old), ("New", "sésame 1"), ("Repeat", "sésame 1"))
    results.check("she types both passwords unseen", code == 0 and old not in screen and "sésame" not in screen, screen)
    alice.variables["OS_PASSWORD"] = "sésame 1"
    alice.run("password", "--password-file", "-", stdin="third\n", says="was changed")
    alice.run("whoami", code=3, says="HTTP 401")
    results.equal("bare `password` asks", root.talk(["password"], ("[y/N]", "n"))[0], 3)
    admin.run("user", "delete", "admin", "--yes", code=3, says="your own login")
    results.equal("and acts after a yes", root.talk(["password"], ("[y/N]", "y"))[0], 0)
    admin.run("whoami", code=3, says="HTTP 401")


def remove(root, results):
    root.run("user", "delete", "", "--yes", code=2, says="empty")
    root.run("user", "delete", "alice", code=2, says="--yes")
    root.run("user", "delete", "alice", "--yes")
    root.run("project", "delete", PROJECT, "--yes", code=3, says="still owns 1 image")
    root.run("project", "delete", PROJECT, "--yes", "--keep-images")
    root.run("project", "delete", root.json("project", "create", "empty")["id"], "--yes")
    left = {entry["name"] for kind in ("user", "project") for entry in root.json(kind, "list")}
    results.equal("only they are gone", left & {"alice", PROJECT, "empty", "demo"}, {"demo"})
    root.run("image", "list", says="hers")


def body(cluster, results):
    rc = cluster.rc("admin")
    root = Person(results, TESSERA_SOCKET=cluster.host("host1")["admin_socket"])
    root.run("whoami", says="administrator")
    alice = Person(results, OS_AUTH_URL=rc["OS_AUTH_URL"], OS_CACERT=rc["OS_CACERT"], OS_USERNAME="alice", OS_PASSWORD=set_up(root, results))
    tenant(root, alice, results)
    passwords(root, Person(results, **rc), alice, results)
    remove(root, results)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("cli_tenants", body, hosts=1))
