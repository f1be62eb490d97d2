"""The questions of `migrate glance --delete`, `mirror promote --all` and `mirror --adopt`: what they name, and what a no and a yes cover.
Also what these commands and `restore` print after a signal."""
import contextlib
import json
import os
import signal
import socket
import subprocess

import lib
from lib import mirrors, questions, remedy
from lib.request_gate import RequestGate


class VanishingHost(RequestGate):
    """Passes on the second request that begins with @words, and then answers no more. The engines send many requests on one connection."""

    def __init__(self, cluster, words):
        self.fatal, self.seen = words, 0
        super().__init__(os.path.join(cluster.dir, "requests"), cluster.host("host1")["admin_socket"])

    def pass_on(self, source, target):  # pylint: disable=arguments-differ
        with contextlib.suppress(OSError):
            while data := source.recv(64 * 1024):
                self.seen += data.startswith(self.fatal)
                if self.seen == 2:
                    os.unlink(self.path)
                    source.shutdown(socket.SHUT_RDWR)
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


class WatchedHost(RequestGate):
    """Calls action() once, before it passes on the first request that begins with @words."""

    def __init__(self, cluster, words, action):
        self.waits_for, self.before = words, action
        super().__init__(os.path.join(cluster.dir, "watched"), cluster.host("host1")["admin_socket"])

    def pass_on(self, source, target):  # pylint: disable=arguments-differ
        with contextlib.suppress(OSError):
            while data := source.recv(64 * 1024):
                if not self.struck.is_set() and data.startswith(self.waits_for):
                    self.struck.set()
                    self.before()
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def answer(cluster, words, reply, meanwhile=lambda: None, config=""):
    return questions.answer(["--socket", cluster.host("host1")["admin_socket"], *words.split()], reply, meanwhile,
                            env={"PATH": os.environ["PATH"], "HOME": cluster.dir, "OS_CLIENT_CONFIG_FILE": config})


def administrator_of(source):
    """A clouds.yaml whose cloud `source` may read everything."""
    rc, path = source.rc("admin"), os.path.join(source.dir, "clouds.yaml")
    auth = {"auth_url": rc["OS_AUTH_URL"], "username": rc["OS_USERNAME"], "password": rc["OS_PASSWORD"], "project_name": rc["OS_PROJECT_NAME"],
            "user_domain_name": "Default", "project_domain_name": "Default"}
    with open(path, "w", encoding="utf-8") as f:
        json.dump({"clouds": {"source": {"cacert": rc["OS_CACERT"], "auth": auth}}}, f)
    return path


def migration(results, glance, target, there, here):
    def exist(*images):
        return [here.show(image).status == 200 for image in images]

    def pairs():
        return here.call("GET", "/v1/project-pairs").json()

    words, config = "migrate glance --from source --delete", administrator_of(glance)
    first, second, public = (mirrors.upload(there, name, b"data", visibility="public") for name in ("first", "second", "public"))
    talk = answer(target, words, "n", config=config)
    results.equal("with nothing to delete, it copies without a question", (talk.code, talk.question, exist(first, second)), (0, "", [True, True]))

    there.delete(first)
    glance.tessera("host1", "image", "set", public, "--private")
    glance.tessera("host1", "project", "create", "newcomers")
    late, before = mirrors.upload(there, "late", b"data"), pairs()
    talk = answer(target, words, "n", config=config)
    results.check("the question names the image", first in talk.question, str(talk))
    results.equal("a no deletes, copies and pairs nothing", (talk.code, exist(first, late), pairs()), (3, [True, False], before))
    results.check("but access is closed, and it says so", here.show(public).json()["visibility"] == "private" and "closed" in talk.later, talk.later)

    talk = answer(target, words, "y", lambda: there.delete(second), config)
    results.equal("a yes deletes only what was shown", exist(first, second, late), [False, True, True])
    results.check("and says what went", f"({first}) was deleted" in talk.output, talk.output)

    gate = VanishingHost(target, b"PATCH /v2/images")
    owner = here.show(late).json()["owner"]
    theirs = next(pair["source_project"] for pair in pairs()["pairs"] if pair.get("project") == owner)
    done = remedy.tessera("project", "unpair", theirs, "--json", socket=gate.path)
    results.check("`project unpair` tells what has moved before a failure", done.returncode != 0 and len(json.loads(done.stdout or "{}").get("images", [])) == 1, str(done))


def interrupted(target, number, request, *words, config=""):
    """Runs a command that gets a signal while its first such request has no answer. Returns the exit code and both outputs."""
    def strike():
        run.send_signal(number)
        run.wait(60)

    gate = WatchedHost(target, request, strike)
    with subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", gate.path, *words],
                          env={"PATH": os.environ["PATH"], "HOME": target.dir, "OS_CLIENT_CONFIG_FILE": config},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as run:
        output, said = run.communicate(timeout=60)
    os.unlink(gate.path)
    return run.returncode, output, said


def signals(results, glance, target, there, here):
    config = administrator_of(glance)
    words = "migrate glance --from source --jobs 1 --delete --yes"
    gone = mirrors.upload(there, "gone", b"data")
    assert answer(target, words, "n", config=config).code == 0
    there.delete(gone)
    large, small = mirrors.upload(there, "large", os.urandom(4 << 20)), mirrors.upload(there, "small", b"data")

    code, output, said = interrupted(target, signal.SIGTERM, f"GET /v2/images/{gone}".encode(), *words.split(), "--json", config=config)
    why = {image["id"]: image["why"] for image in json.loads(output)["images"]}
    results.check("after a signal in the survey, the JSON calls nothing done", code == -signal.SIGTERM and large in why and all(why.values()), said)
    for number in (signal.SIGINT, signal.SIGTERM):
        code, output, said = interrupted(target, number, f"PUT /v2/images/{large}/file".encode(), *words.split(), "--json", config=config)
        why = {image["id"]: image["why"] or "" for image in json.loads(output)["images"]}
        results.equal(f"after {number.name} in a copy, the JSON names the unfinished and the untried image, and the signal ends the command",
                      (code, "unfinished" in why[large], "not tried" in why[small], "interrupted" in said), (-number, True, True, True))
    code, output, said = interrupted(target, signal.SIGINT, f"PUT /v2/images/{small}/file".encode(), *words.split(), config=config)
    results.check("the summary counts only what was copied", code == -signal.SIGINT and "1 image copied" in output and f"{small} (small): " in output, output + said)
    results.equal("an interrupted run deletes nothing afterwards", here.show(gone).status, 200)
    talk = answer(target, words, "n", config=config)
    results.equal("the next run finishes", (talk.code, [here.show(image).json()["status"] for image in (large, small)], here.show(gone).status), (0, ["active"] * 2, 404))


def drill(results, cluster):
    backup = os.path.join(cluster.dir, "backup")
    for words in (("backup", "create", backup, "--data", "--init"), ("host", "reset", "--yes")):
        assert remedy.on(cluster, "host1", *words).returncode == 0
    for number in (signal.SIGINT, signal.SIGTERM):
        code, output, said = interrupted(cluster, number, b"GET /v1/deleted-images", "restore", backup, "--drill", "--json")
        result = json.loads(output)
        results.equal(f"after {number.name} in its fill, a restore prints its JSON without data", (code, result["drill"], result["data"], "interrupted" in said), (-number, True, None, True))
    code, output, said = interrupted(cluster, signal.SIGTERM, b"GET /v1/deleted-images", "backup", "fill", backup, "--json")
    results.equal("an interrupted fill vouches for no image", (code, json.loads(output), "interrupted" in said),
                  (-signal.SIGTERM, {"images": None, "bytes": 0, "unserved": None}, True))
    image = cluster.tessera("host1", "image", "list")[0]["id"]
    code, output, said = interrupted(cluster, signal.SIGINT, f"POST /v1/images/{image}/verify".encode(), "backup", "fill", backup, "--json")
    causes = {entry["id"]: entry["cause"] for entry in json.loads(output)["unserved"]}
    results.check("a later signal leaves the unchecked images among the unserved", code == -signal.SIGINT and "interrupted" in causes.get(image, ""), output + said)
    results.equal("the same restore then finishes", remedy.on(cluster, "host1", "restore", backup, "--drill").returncode, 0)
    done = remedy.tessera("host", "reset", socket=cluster.host("host1")["admin_socket"])
    results.check("the reset of a drill needs a yes, and advises no backup", done.returncode == 3 and "ends the drill" in done.stderr and "backup" not in done.stderr.replace(cluster.dir, ""), str(done))


def promotion(results, east, west, there, here):
    def copies():
        return {mark["id"] for mark in west.tessera("host1", "mirror", "list")["images"]}

    def arrives():
        late.append(mirrors.upload(there, "later", b"data", tags=["mirrored"]))
        assert mirror.run("--tag", "mirrored")[0] == 0

    mirror, late = mirrors.Mirror(east, west, east.host("host1")["api_url"]), []
    shown = mirrors.upload(there, "shown", b"data", tags=["mirrored"])
    assert mirror.run("--tag", "mirrored")[0] == 0
    talk = answer(west, "mirror promote --all", "n")
    results.equal("the question names the source, and a no promotes nothing", (talk.code, mirror.url in talk.question, copies()), (3, True, {shown}))
    talk = answer(west, "mirror promote --all", "y", arrives)
    results.equal("a yes leaves a later copy, and names it", (copies(), late[0] in talk.later), (set(late), True))
    results.check("each promoted image gets a line", f"({shown}) was promoted" in talk.output, talk.output)

    remedy.on(west, "host1", "image", "set", shown, "--name", "changed")
    code, _, said = mirror.run("--adopt")
    results.check("a script does not take the promotion back", code == 2 and "add --yes" in said, said)
    talk = answer(west, "mirror --from source --adopt", "n", config=mirror.config)
    results.check("nor does a no", talk.code == 3 and shown in talk.question and "Nothing was changed" not in talk.later, str(talk))
    results.equal("so the change made here stays", (here.show(shown).json()["name"], shown in copies()), ("changed", False))

    def meanwhile():
        remedy.on(west, "host1", "image", "set", shown, "--name", "changed again")
        remedy.on(west, "host1", "mirror", "promote", late[0])
        remedy.on(west, "host1", "image", "set", late[0], "--name", "ours now")

    remedy.on(east, "host1", "image", "set", late[0], "--name", "renamed")  # so that the run has work with this copy
    talk = answer(west, "mirror --from source --adopt", "y", meanwhile, mirror.config)
    results.equal("a yes takes back no image that has changed since the question", here.show(shown).json()["name"], "changed again")
    results.equal("nor one that was promoted since", here.show(late[0]).json()["name"], "ours now")
    results.check("and the run fails, and names the image", talk.code == 1 and shown in talk.later, str(talk))
    talk = answer(west, "mirror --from source --adopt", "y", config=mirror.config)
    results.equal("a yes takes back what is unchanged", (talk.code, here.show(shown).json()["name"], shown in copies()), (0, "shown", True))

    gate = VanishingHost(west, b"DELETE /v1/mirror/images")
    done = remedy.tessera("mirror", "promote", shown, late[0], socket=gate.path)
    results.check("a lost reply is an unknown outcome, after the known ones", done.returncode != 0 and f"({shown}) was promoted" in done.stdout and
                  f'unknown whether image "renamed" ({late[0]})' in done.stderr, str(done))


def outcomes(results, east, west, there, here):
    mirror = mirrors.Mirror(east, west, east.host("host1")["api_url"])
    for number in (signal.SIGINT, signal.SIGTERM):
        small = mirrors.upload(there, "small", b"data", tags=[number.name])
        large = mirrors.upload(there, "large", os.urandom(4 << 20), tags=[number.name])
        run = mirror.start("--json", "--tag", number.name, "--rate", "16KiB")
        lib.wait_for(lambda small=small: here.show(small).json().get("status") == "active", 60)
        lib.wait_for(lambda large=large: here.show(large).status == 200, 60)
        run.send_signal(number)
        code, result, said = mirror.finish(run, 30)
        results.equal(f"after {number.name} in a slow copy, the JSON names the unfinished image, and the signal ends the command",
                      (code, large in mirrors.codes(result, "problems"), result.get("unfinished", 0) > 0, "interrupted" in said), (-number, True, True, True))
        results.check("standard error names it too", large in said, said)
        results.equal("the next run finishes it", (mirror.run("--tag", number.name)[0], here.show(large).json()["status"]), (0, "active"))

    first, second, third = (mirrors.upload(there, name, b"data", tags=["three"]) for name in ("one", "two", "three"))
    assert mirror.run("--tag", "three")[0] == 0
    done = remedy.tessera("mirror", "promote", "typo", first, "slip", socket=west.host("host1")["admin_socket"])
    results.check("each mistyped name is told", done.returncode == 3 and all(word in done.stderr for word in ("typo", "slip", "nothing was promoted")), str(done))

    def vanishes():
        remedy.on(west, "host1", "mirror", "promote", first)
        assert here.delete(first).status == 204

    gate = WatchedHost(west, b"DELETE /v1/mirror/images", vanishes)
    done = remedy.tessera("mirror", "promote", first, second, third, "--json", socket=gate.path)
    results.equal("a refusal does not hold up the other images", json.loads(done.stdout)["promoted"], [second, third])
    results.check("it is told, and the command fails", done.returncode != 0 and f"({first}) was not promoted" in done.stderr, str(done))


def body(source, results):
    with lib.Cluster(1) as target, lib.Client(source, "host1") as there, lib.Client(target, "host1") as here:
        migration(results, source, target, there, here)
    with lib.Cluster(1) as target, lib.Client(source, "host1") as there, lib.Client(target, "host1") as here:
        signals(results, source, target, there, here)
        drill(results, target)
    with lib.Cluster(1) as target, lib.Client(source, "host1") as there, lib.Client(target, "host1") as here:
        promotion(results, source, target, there, here)
        outcomes(results, source, target, there, here)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("engine_questions", body, hosts=1))
