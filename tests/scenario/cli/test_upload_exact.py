"""Exit code 0 of `tessera image upload` means that the image has exactly the file: after a second run with nearly the same file, beside
other jobs, while the file changes, and on hosts that know no digests. Lists of uploads hide what single uploads hide.

The command talks to a real host through a relay, so that something can happen just before a chosen request."""
import functools
import hashlib
import os
import subprocess
import sys
import tempfile

import lib
from lib.exact_uploads import PIECE, Site, md5_of, once, poke

POLICY = '"get_image": "not \'hidden\':%(name)s"\n"upload_image": "role:member"\n'


def second_runs(site, results):
    path = site.file(8 * PIECE + 100)
    first = site.begun("nine", path, range(9))
    poke(path, 7 * PIECE + 5)
    site.has("one byte changed in one of nine pieces that have arrived", site.upload("nine", path), path)
    results.check("the first upload stays for its owner", first in site.unfinished())

    path = site.file()
    first = site.begun("older", path, [0])
    run = site.upload("older", path)
    results.equal("an upload without a fingerprint is continued", (run.image, run.sent), (first, [1]))
    site.has("continued", run, path)

    site.upload("killed", path, killed_at=("POST", "/seal"))
    before, nearly = site.unfinished(), site.file()
    poke(nearly, PIECE - 1)
    site.has("killed before the seal, and run with nearly the same file", site.upload("killed", nearly), nearly)
    run = site.upload("killed", site.file())
    results.equal("a copy of the first file continues its upload, and sends nothing", (run.image in before, run.sent), (True, []))
    site.has("the copy", run, path)


def edited_meanwhile(site, results):
    path = site.file()
    before = set(site.unfinished())
    site.upload("edited", path, killed_at=("POST", "/seal"))
    [image] = set(site.unfinished()) - before
    results.equal("somebody tags an unfinished image", site.raw("PUT", f"/v2/images/{image}/tags/seen", None, {})[0], 204)
    run = site.upload("edited", path)
    results.equal("the same command still continues its upload", (run.image, run.sent), (image, []))
    site.has("the tagged image", run, path)


def two_jobs(site, results):
    """The second job runs from start to end while the first one waits, before its first piece or before its seal."""
    for method, end in (("PUT", "/pieces"), ("POST", "/seal")):
        name, a, b, runs = f"jobs-{method}", site.file(), site.file(), []
        poke(b, PIECE + 1)
        runs.append(site.upload(name, a, once(method, end, lambda *_, n=name, f=b, r=runs: r.append(site.upload(n, f)))))
        what = f"two jobs, the first waits before {method} {end}"
        site.has(f"{what}: the second", runs[0], b)
        site.has(f"{what}: the first", runs[1], a)
        results.equal(f"{what}: the first sends each piece once", runs[1].sent, [0, 1])


def replaced_piece(site, results):
    path, other = site.file(), site.file()
    poke(other, PIECE + 1)
    run = site.upload("replaced", path, once("POST", "/seal", lambda url, _: site.put(url.split("/")[3], other, 1)))
    site.has("a piece is replaced just before the seal", run, path)
    results.check("the user hears of the other client", "another client wrote to it" in run.said)
    active = site.call("GET", "/v2/images?name=replaced&status=active")[1]["images"]
    results.equal("the replaced piece got into no active image", [image["checksum"] for image in active], [md5_of(path)])

    def finish_otherwise(url, _):
        upload = url.split("/")[3]
        for number in (0, 1):
            site.put(upload, other, number)
        site.call("POST", f"/v1/uploads/{upload}/seal")
        lib.wait_for(lambda: site.call("GET", f"/v1/uploads/{upload}")[1]["state"] == "complete", 120)

    site.has("another client completes the upload with its own data", site.upload("taken", path, once("PUT", "/pieces", finish_otherwise)), path)


def changing_files(site, results):
    changed = "changed while it was sent"
    for what, at, request in (("a piece that is on its way", 9, ("PUT", "/pieces")), ("a hole that is not sent yet", 3 * PIECE + 9, ("PUT", "/pieces"))):
        path = site.file(4 * PIECE + 100)
        site.fails(f"one byte changes in {what}", site.upload(f"changing-{at}", path, once(*request, lambda *_, p=path, a=at: poke(p, a))), f"changing-{at}", changed)
    path = site.file()
    run = site.upload("late", path, once("POST", "/seal", lambda *_: poke(path, 9)))
    results.equal("one byte changes at the seal: exit code 1", (run.returncode, changed in run.said, "from before the change" in run.said), (1, True, True))
    site.has("the file only gets other rights", site.upload("rights", path, once("PUT", "/pieces", lambda *_: os.chmod(path, 0o400))), path)
    flipped = once("PUT", "/pieces", lambda _, body: b"?" + body[1:])
    site.has("a piece is damaged on the way", site.upload("flipped", path, flipped), path)


def one_request(site):
    path = site.file(100000)
    site.has("a small file", site.upload("small", path), path)
    site.fails("a small file changes", site.upload("small-1", path, once("PUT", "/file", lambda *_: poke(path, 9))), "small-1", "changed while")
    with open(path, "rb") as f:
        site.fails("standard input changes", site.upload("small-2", "-", once("PUT", "/file", lambda *_: poke(path, 10)), stdin=f), "small-2", "changed while")
    with open(path, "rb") as f:
        pipe = functools.partial(site.upload, stdin=subprocess.PIPE, piped=f.read())
    site.has("a pipe", pipe("pipe", "-"), path)
    site.fails("a pipe is damaged on the way", pipe("pipe-1", "-", once("PUT", "/file", lambda _, body: body[:-1] + b"?")), "pipe-1", "damaged on its way")


def hidden_uploads(cluster, results):
    with lib.Client(cluster, "host1", "demo") as client:
        for name, visible in (("plain", True), ("hidden", False)):
            upload = client.call("POST", "/v1/uploads", {"image": client.create(name).json()["id"], "size": 1}).json()
            path = f"/v1/uploads/{upload['id']}"
            seen = [client.show(upload["image"]).status == 200, client.call("GET", path).status == 200, client.call("GET", path + "/pieces").status == 200,
                    upload["id"] in [u["id"] for u in client.call("GET", "/v1/uploads").json()["uploads"]]]
            results.equal(f"the {name} image, its upload, its pieces and the list agree", seen, [visible] * 4)
            client.call("PUT", path + "/pieces", b"x", {"X-Tessera-Piece": "0"})
            refusals = [client.call("POST", path + "/seal", {"digest": digest}).status for digest in (5, "abc", "0" * 64)]
            results.equal("seals with a malformed or wrong digest", refusals, [400, 400, 409])
            sealed = client.call("POST", path + "/seal", {"digest": hashlib.sha256(hashlib.sha256(b"x").digest()).hexdigest()})
            results.equal("the right one is accepted, and shows as much as the image does", (sealed.status, "image" in sealed.json()), (202, visible))


def body(cluster, results):
    with tempfile.TemporaryDirectory() as folder:
        site = Site(cluster, results, folder)
        second_runs(site, results)
        edited_meanwhile(site, results)
        two_jobs(site, results)
        replaced_piece(site, results)
        changing_files(site, results)
        one_request(site)
    hidden_uploads(cluster, results)


def main():
    with tempfile.NamedTemporaryFile("w") as policy:
        policy.write(POLICY)
        policy.flush()
        return lib.run_test("exact uploads", body, hosts=1, settings={"policy_file": policy.name})


if __name__ == "__main__":
    sys.exit(main())
