"""`tessera doctor` names what is wrong with a host, and what mends it, whether or not the host runs; and an image is
carried from one cluster to another with all that is known of it."""
import json
import os
import shutil
import socket
import subprocess
import tempfile

import lib
from lib import privileges

NAME = "doctor"
ADVICE = ("backup", "On this machine")


def doctor(config):
    """(exit code, {code: text}) of the host that the settings file is for."""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "doctor", "--config", config, "-o", "json"], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
    found = json.loads(done.stdout)["findings"]
    assert all(f["remedy"] for f in found)
    return done.returncode, {f["code"]: f["text"] for f in found}


def printed(config):
    return subprocess.run([os.path.join(lib.BIN, "tessera"), "doctor", "--config", config], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True, timeout=60, check=False).stdout


def change(config, **settings):
    """Lines of a settings file; None takes one out."""
    with open(config, encoding="utf-8") as f:
        lines = [line for line in f if line.split(" =")[0] not in settings]
    with open(config, "w", encoding="utf-8") as f:
        f.writelines(lines + [f"{key} = {value}\n" for key, value in settings.items() if value is not None])


def without_root(cluster, results):
    """The host is well, and somebody has forgotten sudo."""
    if not privileges.allow(results, "the doctor of another user", "users"):
        return
    host = cluster.host("host1")
    with tempfile.TemporaryDirectory() as public:
        os.chmod(public, 0o755)
        program, config = (shutil.copy(file, public) for file in (os.path.join(lib.BIN, "tessera"), host["config_file"]))
        for what, mode in (("the socket", 0o644), ("the settings", 0o600)):
            os.chmod(config, mode)
            done = subprocess.run(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", program, "doctor", "--config", config, "--json"],
                                  stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
            results.equal(f"a user who may not use {what} reads only that", [f["code"] for f in json.loads(done.stdout)["findings"]], ["NO_ACCESS"])


def workstation(results):
    if not privileges.allow(results, "a machine without a host", "mounts"):
        return
    hide = 'mount -t tmpfs none /var/lib; mount -t tmpfs none /etc; exec "$@"'
    for words, code, advice in ((("image", "list"), 4, "source an RC file"), (("doctor",), 1, "NOT_A_HOST")):
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", hide, "sh", os.path.join(lib.BIN, "tessera"), *words], env={"PATH": os.environ["PATH"]},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
        results.check(f"`{' '.join(words)}` on a workstation advises a login", done.returncode == code and advice in done.stdout and
                      "not running" not in done.stdout.lower().replace("_", " "), done.stdout)


def examined(cluster, results):
    config = {name: cluster.host(name)["config_file"] for name in cluster.names()}
    results.check("nothing is wrong with a new cluster", lib.wait_until(lambda: doctor(config["host1"]) == (0, {}), 20),
                  str(doctor(config["host1"])))
    without_root(cluster, results)
    workstation(results)
    results.check("a healthy cluster gets the advice on backups and hashing", all(words in printed(config["host1"]) for words in ADVICE))
    cluster.stop("host3")
    results.check("a host that is down is named by the others", lib.wait_until(
        lambda: "HOST_DOWN" in doctor(config["host1"])[1], 20))
    results.equal("and then that advice is left out", [words for words in ADVICE if words in printed(config["host1"])], [])
    results.equal("the cause comes first", list(doctor(config["host1"])[1])[:2], ["HOST_DOWN", "QUORUM_AT_RISK"])
    code, found = doctor(config["host3"])
    results.check("and by itself", code == 1 and set(found) == {"NOT_RUNNING"}, str(found))
    with open(config["host3"], encoding="utf-8") as f:
        peer = next(line.split("= ")[1].strip() for line in f if line.startswith("peer_listen"))
    with socket.create_server((peer.split(":")[0], int(peer.split(":")[1]))):  # also while connections of the host are in TIME_WAIT
        found = doctor(config["host3"])[1]
        results.check("a port that another program has is named", peer in found.get("PORT_IN_USE", ""), str(found))
    change(config["host3"], replicas="many")
    found = doctor(config["host3"])[1]
    results.check("a wrong setting is named, with its line", "replicas" in found.get("SETTINGS_WRONG", ""), str(found))
    change(config["host3"], replicas=None)
    cluster.start("host3")


def edited(results, tessera, folder):
    """What an editor made of the record of an exported image."""
    path = os.path.join(folder, "image.json")
    with open(path, encoding="utf-8") as f:
        record = f.read()
    for what, text, encoding, reason in (("in UTF-16", record, "utf-16", "save the file as UTF-8"), ("in an old code page", record, "cp1252", "is not UTF-8"),
                                         ("with a comma too many", record.rstrip()[:-1] + ",}", "utf-8", "not JSON: line"),
                                         ("with a byte-order mark", record, "utf-8-sig", "already exists")):
        with open(path, "w", encoding=encoding) as f:
            f.write(text)
        code, said = tessera("image", "import", folder)
        results.check(f"import of a record {what} names the reason", code in (1, 3) and reason in said and "\n" not in said, f"{code} {said}")
    with open(path, "w", encoding="utf-8") as f:
        f.write(record)


def members(client, image):
    return sorted((m["member_id"], m["status"]) for m in client.call("GET", f"/v2/images/{image}/members").json()["members"])


def carried(cluster, results):
    folder = os.path.join(cluster.dir, "carried")
    body = lib.Body(7, 9 * lib.MIB)
    with lib.Client(cluster, "host1") as client:
        image = client.create("carried", my_property="ü", tags=["a", "b"], min_disk=3, protected=True, **{" blank ": "1"}).json()["id"]
        assert client.upload(image, body).status == 204
        assert client.patch(image, [{"op": "add", "path": "/", "value": "a property without a name"}]).status == 200
        for member, status in (("1" * 32, "accepted"), ("2" * 32, "pending"), ("3" * 32, "rejected")):
            assert client.call("POST", f"/v2/images/{image}/members", {"member": member}).status == 200
            assert client.call("PUT", f"/v2/images/{image}/members/{member}", {"status": status}).status == 200
        shared_with = members(client, image)
        assert client.call("POST", f"/v2/images/{image}/actions/deactivate").status == 204
        before = client.call("GET", f"/v2/images/{image}").json()
    results.check("image export", cluster.tessera("host1", "image", "export", image, folder) == {} and
                  sorted(os.listdir(folder)) == ["data", "image.json"])
    with lib.Cluster(hosts=1) as other:
        def tessera(*words):
            done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", other.host("host1")["admin_socket"], *words],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            return done.returncode, done.stdout.strip()

        results.equal("image import", tessera("image", "import", folder), (0, image))
        code, text = tessera("image", "import", folder)
        results.check("a second import is refused in one line", code == 3 and "already exists" in text and "\n" not in text, text)
        after = json.loads(tessera("image", "show", image, "-o", "json")[1])
        changed = {key for key in before if before[key] != after.get(key)}
        results.check("all that was known of the image is there", changed <= {"created_at", "updated_at"}, str(changed))
        edited(results, tessera, folder)
        with lib.Client(other, "host1") as client:
            results.equal("with the projects that it is shared with, and what they answered", members(client, image), shared_with)
            assert client.patch(image, [{"op": "replace", "path": "/protected", "value": False}]).status == 200
            staged = client.create("staged").json()["id"]
            assert client.call("PUT", f"/v2/images/{staged}/stage", b"data", {"Content-Type": "application/octet-stream"}).status == 204
            results.equal("an image whose data is only staged has none", tessera("image", "download", staged),
                          (3, "tessera: the image has no data yet (HTTP 204)"))
            assert client.delete(staged).status == 204
        with open(os.path.join(folder, "data"), "r+b") as f:
            f.write(b"other")
        code, text = tessera("image", "import", "--new-id", folder)
        results.check("other data is refused, and nothing stays", code != 0 and "checksum" in text and
                      len(json.loads(tessera("image", "list", "-o", "json")[1])) == 1, text)


if __name__ == "__main__":
    FAILED = [lib.run_test(NAME, examined), lib.run_test(f"{NAME} carried", carried, hosts=1)]
    raise SystemExit(max(FAILED))
