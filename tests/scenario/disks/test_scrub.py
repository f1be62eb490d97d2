"""Chunks that nobody reads: flipped, cut and removed files are found by the hosts' own reading of all that they store,
which an operator can ask for, and healed from other hosts. What is bad on all hosts is named by its
image. `tessera image verify` does the same for one image, and tells what it found."""
import hashlib
import os
import subprocess

import lib
from lib.data_files import digest_in, files, flip, is_whole

NAME = "scrub"


def upload(cluster, count=3):
    images = []
    with lib.Client(cluster, "host1") as client:
        for seed in range(count):
            images.append((client.create(f"image{seed}").json()["id"], lib.Body(seed, 9 * lib.MIB)))
            assert client.upload(*images[-1]).status == 204
    cluster.settle()
    assert all(len(files(cluster, n, "chunks")) == 3 * count for n in cluster.names())
    return images


def damage(cluster, name):
    """One chunk flipped, one cut, one removed; the paths."""
    chunks = files(cluster, name, "chunks")[:3]
    flip(chunks[0], 4711)
    os.truncate(chunks[1], 1000)
    os.unlink(chunks[2])
    return chunks


def healed(paths, seconds):
    return lib.wait_until(lambda: all(os.path.exists(p) and is_whole(p) for p in paths), seconds, 0.2)


def scrubbed(cluster, name):
    """What `tessera scrub status` says of the host's last pass, or None."""
    for row in cluster.tessera(name, "scrub", "status") or []:
        if row["host"] == name:
            return (row["scrub"] or {}).get("last")
    return None


def command(cluster, name, *words, timeout=200):
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"], *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=timeout, check=False)
    return done.returncode, done.stdout


def when_asked(cluster, results):
    images = upload(cluster)
    before = {name: scrubbed(cluster, name) for name in cluster.names()}
    paths = damage(cluster, "host3")
    results.equal("scrub start", command(cluster, "host1", "scrub", "start")[0], 0)
    results.check("all hosts have read all that they store", lib.wait_until(
        lambda: all((scrubbed(cluster, n) or {}).get("objects", 0) >= 9 and scrubbed(cluster, n) != before[n]
                    for n in cluster.names()), 60))
    results.check("what was damaged on one of them is healed", healed(paths, 60))
    code, out = command(cluster, "host2", "scrub", "status")
    results.check("scrub status is a table of the hosts", code == 0 and all(n in out for n in cluster.names()), out)

    paths = damage(cluster, "host1")
    code, out = command(cluster, "host2", "image", "verify", "--all")
    results.check("image verify --all finds and heals it", code == 0 and "healed" in out and "NOT" not in out, out)
    results.check("it is healed", healed(paths, 1))
    code, out = command(cluster, "host2", "image", "verify", images[0][0])
    results.check("an image that is whole is said to be", code == 0 and "all are intact" in out, out)

    image_id, body = images[1]
    victim = hashlib.sha256(bytes(body)[:4 * lib.MIB]).hexdigest()
    for name in cluster.names():
        flip(next(p for p in files(cluster, name, "chunks") if digest_in(p) == victim), 9)
    command(cluster, "host1", "scrub", "start")

    def named():
        return any(w["code"] == "DATA_LOST" and image_id in w["text"] for w in cluster.status("host1")["warnings"])

    results.check("an image whose chunk is bad on all hosts is named", lib.wait_until(named, 120, 0.5))


if __name__ == "__main__":
    raise SystemExit(lib.run_test(NAME, when_asked))
