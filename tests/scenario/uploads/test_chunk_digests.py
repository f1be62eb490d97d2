"""Hosts without SHA instructions: they hash in batches, and give pieces digests by chunks if the client asks for them."""
import hashlib
import json
import os
import pathlib
import platform
import subprocess

import lib
from lib import machines

CHUNK, PIECE = 4 * lib.MIB, 32 * lib.MIB
WITHOUT_SHA = {"OPENSSL_ia32cap": ":~0x20000000"}


def by_chunks(piece):
    chunks = [piece[at:at + CHUNK] for at in range(0, len(piece), CHUNK)]
    return hashlib.sha256(b"".join(hashlib.sha256(chunk).digest() if chunk.strip(b"\0") else bytes(32) for chunk in chunks))


def digest_of(data, of_piece):
    return hashlib.sha256(b"".join(of_piece(data[at:at + PIECE]).digest() for at in range(0, len(data), PIECE))).hexdigest()


def new_file(site, seed):
    """Two pieces, with chunks of data, chunks of zeros, and a short one at the end."""
    data = bytes(lib.Body(seed, 5 * CHUNK)) + bytes(4 * CHUNK) + bytes(lib.Body(seed + 1, 1000))
    path = pathlib.Path(site.dir, f"disk{seed}.raw")
    path.write_bytes(data)
    return path, data


def form(site):
    first, *others = hosts = [site.machine().start(**WITHOUT_SHA) for _ in range(2)]
    first.must("cluster", "init")
    for host in others:
        host.join(first)
    machines.await_voters(*hosts)
    return hosts


def run(host, *words):
    return subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", host.socket, *words], env={**os.environ, **WITHOUT_SHA},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)


def offer(host):
    return host.call("GET", "/v1/uploads").json().get("digest_chunk_bytes")


def begin(host, name, size, query=""):
    return host.call("POST", f"/v1/uploads{query}", {"image": host.create(name), "size": size}).json()


def put(host, upload, number, data, digest):
    return host.call("PUT", f"/v1/uploads/{upload['id']}/pieces", data[number * PIECE:(number + 1) * PIECE],
                     {"X-Tessera-Piece": str(number), "X-Tessera-SHA256": digest.hexdigest()}).status


def uploads(results, what, host, path, data):
    """Runs the command, and returns the id of its image."""
    done = run(host, "image", "upload", str(path), "--name", path.stem, "--disk-format", "raw")
    results.check(f"{what}: the command succeeds", done.returncode == 0, done.stderr if done.returncode else "")
    image = done.stdout.strip()
    results.equal(f"{what}: the image has the file", host.call("GET", f"/v2/images/{image}").json().get("os_hash_value"),
                  hashlib.sha512(data).hexdigest())
    return image


def both_digests(site, results):
    one, two = form(site)
    results.check("the hosts offer digests by chunks", lib.wait_until(lambda: offer(one) == offer(two) == CHUNK, 60))
    method = json.loads(run(one, "doctor", "--json", "--config", str(one.config)).stdout)["hashing"]
    results.check("the doctor says how the host hashes", method in one.log(), method)
    if platform.machine() == "x86_64" and " avx2" in pathlib.Path("/proc/cpuinfo").read_text(encoding="utf-8"):
        results.check("that is with the library", method.startswith("libipsec-mb hashes"), method)

    path, data = new_file(site, 1)
    upload = begin(one, path.stem, len(data), f"?chunk_digests=true&fingerprint={digest_of(data, by_chunks)}")
    results.equal("an upload that asks gets them", upload.get("digest_chunk_bytes"), CHUNK)
    machines.await_voters(one, two)
    results.equal("a piece with another digest is refused", put(two, upload, 1, data, by_chunks(b"other")), 400)
    results.equal("another host computes them, too", put(two, upload, 1, data, by_chunks(data[PIECE:])), 200)
    results.equal("the command continues that upload", uploads(results, "by chunks", one, path, data), upload["image"])
    results.equal("its digest is made of them", one.call("GET", f"/v1/uploads/{upload['id']}").json()["digest"], digest_of(data, by_chunks))

    path, data = new_file(site, 3)
    upload = begin(one, path.stem, len(data), f"?fingerprint={digest_of(data, hashlib.sha256)}")
    results.equal("a client that does not ask gets the SHA-256", put(one, upload, 1, data, hashlib.sha256(data[PIECE:])), 200)
    results.equal("the command continues that upload, too", uploads(results, "by bytes", one, path, data), upload["image"])

    path, data = new_file(site, 5)
    image = uploads(results, "a new upload", two, path, data)
    results.check("the other host serves it", one.serves((image, data)))
    backups = os.path.join(site.dir, "backups")
    for words in (("create", backups, "--data", "--init"), ("verify", backups)):
        done = run(one, "backup", *words)
        results.check(f"backup {words[0]} accepts the chunks", done.returncode == 0, done.stderr if done.returncode else "")


if __name__ == "__main__":
    raise SystemExit(machines.run("chunk_digests", both_digests))
