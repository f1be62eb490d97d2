"""The command understands the words of other programs, and answers --json with JSON."""
import json
import pathlib
import re

import lib
from lib import remedy, tenant_shell

# In an order in which each one succeeds on two hosts. `image import` prints the bare id, which scripts of earlier releases read.
WITH_JSON = """whoami; openrc; version; help; status; event list; job list; config list; config set replicas 2; config get replicas;
    config set delete_delay 1d; cert list; cert renew host2; admin-endpoint show; host list; host show host1; cluster token create;
    project create p; project list; project show p; project pairs; user create u --project p; user list; user disable u; user enable u;
    user grant u --project p --role reader; user revoke u --project p --role reader; password u --password-file secret; quota set p image_count_total=5;
    user passwd u;
    quota show p; image upload disk --name i --shared; image list; image show i; image set i --tag t; image unset i --tag t; image share i p;
    image accept i --project p; image reject i --project p; image unshare i p; image link i; image links i; image unlink i --all; image deactivate i;
    image reactivate i; image inspect disk; image download i --file copy; image export i exported; image locate i; image set-replicas i 2; image verify i;
    replica list; backup create b --data --init; backup show b; backup images b; backup verify b; backup extract b i extracted; backup prune b;
    backup fill b; image delete i; image undelete i; image delete i; image purge i --yes; rebalance --dry-run;
    rebalance --yes; scrub start; scrub status; orphans; disk list; cache list; cache orders; mirror list; user delete u --yes; project delete p --yes;
    host rename host2 second; host rename second host2; host role host2 image; host maintenance host2 off; leader transfer"""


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
    for words in map(str.strip, WITH_JSON.split(";")):
        done = shell.run(f"tessera {words} --json")
        try:
            good = json.loads(done.stdout) is not None and done.returncode == 0
        except ValueError:
            good = False
        results.check(f"`{words} --json` prints JSON", good, "" if good else str(done)[:400])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_usual_words", test, hosts=2))
