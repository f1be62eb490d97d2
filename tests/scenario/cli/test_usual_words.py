"""The command understands the words and short options of other programs, and every command answers --json with JSON."""
import json
import os
import pathlib
import pty
import re

import lib
from lib import remedy, tenant_shell

# In an order in which each one succeeds on two hosts.
WITH_JSON = """whoami; usage; openrc; version; help; status; event list; job list; config list; config set replicas 2; config get replicas;
    config set delete_delay 1d; cert list; cert renew host2; admin-endpoint show; host list; host show host1; cluster token create;
    project create p; project list; project show p; project pairs; user create u --project p; user list; user disable u; user enable u;
    user grant u --project p --role reader; user revoke u --project p --role reader; password u --password-file secret; quota set p image_count_total=5;
    user passwd u;
    quota show p; image upload disk --name i --shared; image list; image show i; image versions i; image set i --tag t; image unset i --tag t; image share i p;
    image accept i --project p; image reject i --project p; image unshare i p; image link i; image links i; image unlink i --all; image deactivate i;
    image reactivate i; image copy i --name c; image delete c; image inspect disk; image download i --file copy; image export i exported; image locate i; image set-replicas i 2; image verify i;
    replica list; backup create b --data --init; backup show b; backup images b; backup verify b; backup extract b i extracted; backup prune b;
    backup fill b; backup offsite b -- echo copied; metadef load namespace.json;
    config unset region; admin-endpoint move host2 --wait; cert rotate-ca --yes; cert rotate-ca --cancel;
    --version; image delete i; image undelete i; image delete i; image purge i --yes; image import exported --new-id; image set-format i raw;
    rebalance --dry-run;
    rebalance --yes; scrub start; scrub status; orphans; disk list; cache list; cache orders; mirror list; user delete u --yes; project delete p --yes;
    host rename host2 second; host rename second host2; host role host2 image; host maintenance host2 off; leader transfer"""

# The other commands need the local socket, or more than this cluster has. They get as far as they can, and may fail, but must print nothing except JSON.
WITHOUT_SUCCESS = """keystone register; job show 1; job pause 1; job resume 1; job cancel 1; run forget none; cluster init; cluster join none;
    cluster takeover; cert install --remove; config adopt; config confirm; ok-to-stop host2; drain host2; host remove host1; host allow-virtual-ip; host reset --config none.conf;
    doctor --config none.conf; disk add none; disk drain none; disk remove none; disk refetch none; disk adopt none; volume sync --config none.conf;
    volume list --config none.conf; volume grow --config none.conf; volume retire none --config none.conf; volume adopt none --config none.conf;
    ceph sync; ceph list; ceph check; cache warm i --all; cache cancel none; cache remove none; backup schedule; restore b;
    migrate glance --from none; mirror --from none; mirror promote --all; project pair a b; project unpair a; image servers i; image rollback i"""


def is_json(text):
    try:
        return json.loads(text) is not None
    except ValueError:
        return False


def short_options(results, shell, commands):
    """Each command gets no host here, so that it does nothing. Its answer shows how it has read the words."""
    def answer(command, option):
        words = [*command["name"].split(), option, *(["--config", "none.conf"] if "--config" in command["args"] else [])]
        done = remedy.tessera(*words, socket="none.sock", cwd=shell.home, env={})
        return done.returncode, done.stdout, done.stderr

    for short, long in (("-q", "--quiet"), ("-y", "--yes")):
        answers = {c["name"]: answer(c, long) for c in commands}
        results.equal(f"{short} means {long} to every command", [c["name"] for c in commands if answer(c, short) != answers[c["name"]]], [])
    results.equal("an error names the socket, and no port that was never tried",
                  [name for name, (_, _, said) in answers.items() if "localhost" in said or "port 80" in said], [])
    made = json.loads(shell("tessera project create --description -y --json -- -q"))
    results.equal("but not as a value, or after --", (made["name"], made["description"]), ("-q", "-y"))
    results.equal("they can be joined", shell("tessera project delete -qy -- -q"), "")
    made = shell.run("tessera project create --description -v --json -f")
    results.equal("another letter stays a name, with a warning", (json.loads(made.stdout)["name"], made.stderr.count("is no option")), ("-f", 1))
    results.equal("there is none after --", shell.run("tessera project delete -qy -- -f").stderr, "")


def with_json(cluster, results, shell, commands):
    lines = [" ".join(line.split()) for line in f"{WITH_JSON};{WITHOUT_SUCCESS}".split(";")]
    results.equal("every command is tried with --json", [c["name"] for c in commands if not any(f"{line} ".startswith(c["name"] + " ") for line in lines)], [])
    for words in map(str.strip, WITH_JSON.split(";")):
        done = shell.run(f"tessera --json {words}")
        good = done.returncode == 0 and is_json(done.stdout)
        results.check(f"`{words} --json` prints JSON", good, "" if good else str(done)[:400])
    for words in map(str.strip, WITHOUT_SUCCESS.split(";")):
        keyboard, terminal = pty.openpty()  # a question must not get into the JSON either
        os.write(keyboard, b"n\n")
        done = remedy.on(cluster, "host1", "--json", *words.split(), cwd=shell.home, stdin=terminal)
        os.close(keyboard)
        os.close(terminal)
        good = is_json(done.stdout) or (done.returncode > 0 and not done.stdout)
        results.check(f"`{words} --json` prints nothing else", good, "" if good else str(done)[:400])


def synonyms(results):
    table = pathlib.Path(lib.ROOT, "src", "cli", "synonyms.c").read_text(encoding="utf-8")
    rows = re.findall(r'SYNONYM_(COMMAND|HINT),\s+"(.*?)",\s+"(.*?)"', table)
    results.check("the table has commands", len(rows) > 20)
    for kind, meaning, alternatives in rows:
        for typed in alternatives.split("|"):
            done = remedy.tessera("help", *typed.split())
            if kind == "HINT" and "usage: tessera COMMAND" in done.stdout:  # a subject alone lists its commands
                done = remedy.tessera("help", typed, "VALUE")
            good = f"usage: tessera {meaning}" in done.stdout if kind == "COMMAND" else f"did you mean `{meaning}`" in done.stderr
            results.check(f"`{typed}` leads to `{meaning}`", good and remedy.tessera("help", *meaning.split(" --")[0].split()).returncode == 0)


def as_with_openstack(results, shell):
    for name, words in (("one", "--disk-format raw --file disk one"), ("two", "two --file=disk --private")):
        shell(f"tessera image create {words}")
        results.equal(f"`image create {words}` can be saved", shell.run(f"tessera image save --file back {name} && cmp disk back").returncode, 0)
    results.equal("--json adds nothing to image data", shell.run("tessera image save one --json | cmp - disk").returncode, 0)
    shell.refused("tessera image remove tag one", 2, "did you mean")
    shell("tessera images rm two")
    results.equal("only `rm` has deleted", shell.names(), ["one"])
    results.check("`node ls` lists the hosts", "host2" in shell("tessera node ls"))
    for typed, words in (("user passwd", "`password USER`"), ("passwd --yes", "`password USER`"), ("config rm region", "`config unset`"),
                         ("image frobnicate i", "`help image`"), ("token list", "no command token list;")):
        shell.refused(f"tessera {typed}", 2, words)
    results.equal("`config show` takes a name", shell("tessera config show region"), shell("tessera config get region"))


def test(cluster, results):
    shell = tenant_shell.Shell(cluster, results, cluster.environment("host1"))
    (shell.home / "disk").write_bytes(bytes(lib.Body(1, 5000)))
    (shell.home / "secret").write_text("a long new password\n")
    synonyms(results)
    as_with_openstack(results, shell)
    lib.wait_for(lambda: shell.run("tessera config set delete_delay 1h").returncode == 0, 30)
    (shell.home / "namespace.json").write_text('{"namespace": "Test"}')
    commands = json.loads(shell("tessera help --json"))["commands"]
    short_options(results, shell, commands)
    with_json(cluster, results, shell, commands)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_usual_words", test, hosts=2))
