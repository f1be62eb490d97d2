"""Metadata that changes on disk: a host whose log, vote or store are damaged does not vote, says so on every host, and rejoins by itself
under a new incarnation when a majority of the others is there; its image data stays. What no other host can give it back (its own identity, an
image directory that is gone, a disk that is not mounted) makes it exit with one reason and the next step. test_repair.py has damaged image data."""
import glob
import os
import shutil
import struct
import subprocess

import lib
from lib import blame, pki
from lib.data_files import attempt, crc32c, files, flip, recover
from lib.replicas import downloads

SLOW = True
DAMAGED, NOT_MOUNTED = 65, 74


def codes(cluster, name):
    return {warning["code"] for warning in cluster.status(name)["warnings"]}


def zero(path, at, size):
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(bytes(size))


def diverge(store):
    """Another digest in the store's record of what was applied, with a right checksum: a state that differs."""
    with open(store, "rb") as f:
        data = bytearray(f.read())
    at, found = data.find(b"point"), 0
    while at >= 0:
        value = at + 5
        text = bytes(data[value + 4:value + 53])
        if crc32c(b"point" + text) == struct.unpack("<I", data[value:value + 4])[0]:
            text = text[:-1] + bytes([text[-1] ^ 1])
            data[value:value + 53] = struct.pack("<I", crc32c(b"point" + text)) + text
            found += 1
        at = data.find(b"point", at + 1)
    with open(store, "wb") as f:
        f.write(data)
    return found


def record(cluster, through, name):
    return next(h for h in cluster.status(through)["hosts"] if h["name"] == name)


def rejoined(cluster, results, what, name, before, code, besides=None, seconds=30):
    """The host comes back by itself under its next incarnation, has its vote again, and every host tells why, and nothing else.
    A host tells of its damage for a minute: `besides` has what others still tell."""
    others = [n for n in cluster.names() if n != name]
    good = lib.wait_until(lambda: record(cluster, others[0], name)["incarnation"] == before + 1
                          and record(cluster, others[0], name)["raft_role"] == "voter", seconds)
    results.check(f"{what}: it rejoins by itself", good, "" if good else str(record(cluster, others[0], name)))
    blame.only(cluster, results, what, cluster.names(), code, besides=besides)
    return good


def state(cluster, results):
    victim, names = "host1", {}
    with lib.Client(cluster, "host2") as client:
        for n in range(25):
            names[client.create(f"image-number-{n}").json()["id"]] = f"image-number-{n}"
        image_id, body = client.create("bytes").json()["id"], lib.Body(5, 9 * lib.MIB)
        results.equal("an upload", client.upload(image_id, body).status, 204)
    data = cluster.host(victim)["data_dir"]
    raft, meta = os.path.join(data, "raft"), os.path.join(data, "meta", "data.mdb")
    cluster.settle()
    chunk_times = {path: os.stat(path).st_mtime_ns for path in files(cluster, victim, "chunks")}

    def log():
        return sorted(glob.glob(os.path.join(raft, "log-*")))[0]

    def used():
        with open(log(), "rb") as f:
            return len(f.read().rstrip(b"\0"))

    def votes():
        return [os.path.join(raft, "vote1"), os.path.join(raft, "vote2")]

    def records():
        with open(meta, "rb") as f:
            content = bytearray(f.read())
        at = content.find(b"image-number-")
        while at >= 0:
            content[at + 2] ^= 1
            at = content.find(b"image-number-", at + 1)
        with open(meta, "wb") as f:
            f.write(content)

    cluster.stop(victim)
    saved = data + ".saved"
    shutil.copytree(data, saved)
    def put(name, text=b""):
        with open(os.path.join(data, name), "wb") as f:
            f.write(text)

    def company():
        authority = pki.Certificate(os.path.join(cluster.dir, "company"), "Company")
        own = pki.Certificate(os.path.join(cluster.dir, "company"), "host1.example.org", authority, names=["DNS:host1.example.org"])
        for source, name in ((authority.file, "ca.pem"), (own.file, "host.pem"), (own.key, "host.key")):
            shutil.copy(source, os.path.join(data, "certs", name))

    def company_key():
        shutil.copy(pki.Certificate(os.path.join(cluster.dir, "company"), "host1.example.org").key, os.path.join(data, "certs", "host.key"))

    def link(name):
        shutil.rmtree(os.path.join(data, name))
        os.symlink(os.path.join(cluster.dir, "not-mounted"), os.path.join(data, name))

    for what, (code, words, damage) in {
            "a damaged host.json": (DAMAGED, "put this host's own file back", lambda: zero(os.path.join(data, "host.json"), 0, 8)),
            "a missing host.json": (DAMAGED, "put this host's own file back", lambda: os.unlink(os.path.join(data, "host.json"))),
            "an empty cluster.key": (DAMAGED, "put this host's own file back", lambda: put("certs/cluster.key")),
            "an empty blobs/identity": (DAMAGED, "put that file back", lambda: put("blobs/identity")),
            "the certificates of another host": (DAMAGED, "put this host's own file back", lambda: shutil.copytree(
                os.path.join(cluster.host("host2")["data_dir"], "certs"), os.path.join(data, "certs"), dirs_exist_ok=True)),
            "certificates of the company's own authority": (DAMAGED, "move ca.pem, host.pem and host.key elsewhere", company),
            "a key of the company's own": (DAMAGED, "move ca.pem, host.pem and host.key elsewhere", company_key),
            "the images of another host": (DAMAGED, "mount this host's own disk", lambda: shutil.copy(
                os.path.join(cluster.host("host2")["data_dir"], "blobs", "identity"), os.path.join(data, "blobs"))),
            "an image directory that is gone": (DAMAGED, "mount its disk", lambda: shutil.rmtree(os.path.join(data, "blobs"))),
            **{f"{name}/ on a disk that is not mounted": (NOT_MOUNTED, f"{name} is a symbolic link to", lambda name=name: link(name))
               for name in ("certs", "raft", "meta", "index", "blobs")}}.items():
        damage()
        ended, lines = attempt(cluster, victim)
        results.check(f"{what}: does not start, and one line says what to do", ended == code and len(lines) == 1 and words in lines[0],
                      f"{ended} {lines}")
        shutil.rmtree(data)
        shutil.copytree(saved, data)
    for what, damage in {"one vote missing": lambda: os.unlink(votes()[0]), "a bit of one vote": lambda: flip(votes()[1], 10),
                         "a missing key": lambda: os.unlink(os.path.join(data, "certs", "host.key")),
                         **{f"an empty {name}": lambda name=name: put(name) for name in ("certs/ca.pem", "certs/host.pem", "certs/host.key")},
                         "a missing spare": lambda: os.unlink(os.path.join(raft, "log.spare")),
                         "a missing chunk index": lambda: shutil.rmtree(os.path.join(data, "index")),
                         "a chunk index cut short":
                             lambda: os.truncate(os.path.join(data, "index", "data.mdb"), 9000)}.items():
        damage()
        code, lines = attempt(cluster, victim)
        results.check(f"{what}: starts, nothing is lost", code is None and not lines, f"{code} {lines}")
    shutil.rmtree(saved)

    records()
    cluster.start(victim)
    wrong = 0
    with lib.Client(cluster, victim) as client:
        for number, name in names.items():
            try:
                reply = client.show(number)
                wrong += reply.status == 200 and reply.json()["name"] != name
            except lib.NETWORK_ERRORS:
                break  # it rebuilds its store already
    results.equal("damaged records of the store are never served", wrong, 0)
    rejoined(cluster, results, "damaged records of the store", victim, 1, "STATE_DAMAGED")

    cluster.stop("host3")
    results.check("another digest is put into a store",
                  diverge(os.path.join(cluster.host("host3")["data_dir"], "meta", "data.mdb")) > 0)
    cluster.start("host3")
    with lib.Client(cluster, "host2") as client:
        names[client.create("one more").json()["id"]] = "one more"
    rejoined(cluster, results, "a state that differs", "host3", 1, "STATE_DIVERGED", {"STATE_DAMAGED": "told by host1"})

    damages = {
        "a bit of the log's first quarter": ("LOG_DAMAGED", lambda: flip(log(), used() // 4)),
        "the end of the log zeroed": ("LOG_DAMAGED", lambda: zero(log(), used() // 2, used() - used() // 2)),
        "a missing log": ("LOG_DAMAGED", lambda: os.unlink(log())),
        "a missing high-water mark": ("LOG_DAMAGED", lambda: os.unlink(os.path.join(raft, "log.mark"))),
        "both votes missing": ("LOG_DAMAGED", lambda: [os.unlink(v) for v in votes()]),
        "a bit of both votes": ("LOG_DAMAGED", lambda: [flip(v, 10) for v in votes()]),
        "log, vote and store gone": ("LOG_DAMAGED", lambda: [shutil.rmtree(p) for p in (raft, os.path.dirname(meta))]),
        "a store cut short": ("STATE_DAMAGED", lambda: os.truncate(meta, 3 * 4096)),
        "a store whose first page is zero": ("STATE_DAMAGED", lambda: zero(meta, 0, 4096)),
    }
    for number, (what, (code, damage)) in enumerate(damages.items()):
        cluster.stop(victim)
        damage()
        cluster.start(victim)
        if not rejoined(cluster, results, what, victim, number + 2, code, {"STATE_DIVERGED": "told by host3"}):
            return
    results.check("the cluster is whole", cluster.await_ready(30) is not None)
    with lib.Client(cluster, victim) as client:
        good = sum(client.show(number).json()["name"] == name for number, name in names.items())
        status, digest, _, _ = client.download(image_id)
    results.equal("the host knows every image again", good, len(names))
    results.check("and serves bytes", status == 200 and digest == body.sha256, str(status))
    results.check("that it had kept all the time",
                  chunk_times == {path: os.stat(path).st_mtime_ns for path in files(cluster, victim, "chunks")})
    results.equal("the three newest damaged logs and stores were kept", len(os.listdir(os.path.join(data, "damaged"))), 3)

    def remembered():
        with open(os.path.join(cluster.host("host3")["data_dir"], "host.json"), encoding="utf-8") as f:
            return "rebuilt" in f.read()

    results.check("a host that was healed a while ago would not tell of it after its next start", lib.wait_until(lambda: not remembered(), 90, 0.5))
    cluster.stop(victim, "host3")
    flip(log(), used() // 2)
    before = sorted(os.listdir(raft))
    cluster.start(victim)
    results.check("without a majority of the others it waits, and says why", lib.wait_until(
        lambda: "LOG_DAMAGED" in said(cluster, victim), 10), said(cluster, victim))
    results.equal("and keeps every file", sorted(os.listdir(raft)), before)
    cluster.start("host3")
    rejoined(cluster, results, "with the third host back", victim, len(damages) + 2, "LOG_DAMAGED",
             {"STATE_DIVERGED": "told by host3", "LEADER_FLAPPING": "two of three hosts were stopped"})
    results.check("all is well", cluster.await_ready(30) is not None)


def said(cluster, name):
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"], "status"],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return done.stdout


def alone(cluster, results):
    """Nobody can confirm: nothing is discarded, and the host says what is damaged."""
    cluster.stop("host1")
    raft = os.path.join(cluster.host("host1")["data_dir"], "raft")
    log = glob.glob(os.path.join(raft, "log-*"))[0]
    flip(log, 300)
    for n in (1, 2):
        code, lines = attempt(cluster, "host1")
        results.check(f"a host alone with a damaged log does not start, {n}", code == DAMAGED and len(lines) == 1, f"{code} {lines}")
    flip(log, 300)
    cluster.start("host1")
    results.check("with the right log put back it starts", cluster.await_ready(20) is not None)


def majority(cluster, results):
    """Two of three voters cannot vouch for their logs: the operator makes the third the only voter, as docs/recovery.md
    says; one of the two heals by itself then, the other one is gone for good and replaced."""
    with lib.Client(cluster, "host2") as client:
        ids = [client.create(f"image {n}").json()["id"] for n in range(12)]
        image_id, body = client.create("bytes").json()["id"], lib.Body(6, 9 * lib.MIB)
        results.equal("an upload", client.upload(image_id, body).status, 204)
    cluster.settle()
    results.equal("of a host that runs nothing is recovered", recover(cluster, "host1")[0], 69)
    cluster.kill(*cluster.names())
    for name in ("host2", "host3"):
        flip(sorted(glob.glob(os.path.join(cluster.host(name)["data_dir"], "raft", "log-*")))[0], 5000)
    code, text = recover(cluster, "host2")
    results.check("a host with a damaged log is not recovered", code == DAMAGED and "damaged" in text, f"{code} {text}")
    cluster.start("host1", "host2")
    results.check("nobody leads: one waits, one is alone", lib.wait_until(
        lambda: "LOG_DAMAGED" in said(cluster, "host2") and "NO_QUORUM" in codes(cluster, "host1"), 10))
    cluster.stop("host1")
    code, text = recover(cluster, "host1")
    results.check("the host that is left says how far it is", code == 0 and "--recover" in text, f"{code} {text}")
    index = text.split("--recover ")[1].split()[0]
    results.equal("another index is refused", recover(cluster, "host1", str(int(index) + 1))[0], 78)
    results.equal("it is made the only voter", recover(cluster, "host1", index)[0], 0)
    cluster.start("host1")
    with lib.Client(cluster, "host1") as client:
        results.check("it takes changes again", lib.wait_until(lambda: client.create("after").status == 201, 15))
        results.equal("nothing is lost", [client.show(i).status for i in ids], [200] * len(ids))
    downloads(cluster, results, "recovered", [(image_id, body)], ["host1"])
    results.check("the host with the damaged log rejoins by itself", lib.wait_until(
        lambda: record(cluster, "host1", "host2")["raft_role"] == "voter" and
        record(cluster, "host1", "host2")["incarnation"] == 2, 30), str(record(cluster, "host1", "host2")["state"]))
    cluster.wipe("host3")
    cluster.start("host3")  # joins under its name, with a token
    results.check("the lost one, emptied, joins again", cluster.await_ready(40) is not None and lib.wait_until(
        lambda: all(h["raft_role"] == "voter" for h in cluster.status("host1")["hosts"]), 20))
    cluster.kill("host1")
    cluster.expected_down.add("host1")
    with lib.Client(cluster, "host2") as client:
        results.check("and the three can lose one", lib.wait_until(lambda: client.create("x").status == 201, 15))
        results.equal("nothing is lost on the other hosts", [client.show(i).status for i in ids], [200] * len(ids))
    downloads(cluster, results, "after the recovery", [(image_id, body)], ["host2", "host3"])


if __name__ == "__main__":
    NAME = os.path.basename(__file__)
    FAILED = [lib.run_test(f"{NAME} state", state), lib.run_test(f"{NAME} alone", alone, hosts=1),
              lib.run_test(f"{NAME} majority", majority)]
    raise SystemExit(any(FAILED))
