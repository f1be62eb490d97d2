"""tessera image upload when no host answers: within 10 s the user reads what happened and what helps, and the upload goes on by
itself when hosts are back. At the start, a wrong address, a certificate of strangers and a host that hangs are told as quickly."""
import os
import signal
import socket
import time

import lib
from lib import pki
from lib.upload_command import PIECE, SOON, Upload, right, some_arrived, unfinished

LONG_ONLY = True


def told_at_once(cluster, results, what, path, *words, code=4, **environment):
    began = time.monotonic()
    got, _, said = Upload(cluster, path, **environment).ended()
    seconds = time.monotonic() - began
    results.timely(f"{what}: told within {SOON} s, with what helps", seconds < SOON, f"{seconds:.1f} s, {got}: {said}",
                   right=got == code and all(w in said for w in words))


def at_the_start(cluster, results, path):
    strange = pki.Certificate(os.path.join(cluster.dir, "pki"), "strangers").file
    told_at_once(cluster, results, "a certificate that is not accepted", path, "certificate", "--ca-file or OS_CACERT", OS_CACERT=strange)
    told_at_once(cluster, results, "a file without certificates", path, "readable file with certificates", OS_CACERT=__file__)
    told_at_once(cluster, results, "a wrong password", path, "HTTP 401", "check the user, the password", code=3, OS_PASSWORD="wrong")
    url = cluster.host("host1")["api_url"]
    told_at_once(cluster, results, "a URL without identity service", path, "OS_AUTH_URL must name", code=3, OS_AUTH_URL=url + "/other")
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        address = f"https://127.0.0.1:{nobody.getsockname()[1]}/identity/v3"
        told_at_once(cluster, results, "a wrong address", path, "the address in OS_AUTH_URL", OS_AUTH_URL=address)
        nobody.listen(1)
        told_at_once(cluster, results, "a host that hangs", path, "the address in OS_AUTH_URL", OS_AUTH_URL=address)


def in_the_middle(cluster, results, path, data):
    upload = Upload(cluster, path)
    results.check("pieces arrive", some_arrived(cluster, 2))
    image = unfinished(cluster)["image"]
    cluster.kill(*cluster.names())
    results.check(f"all hosts are killed: told within {SOON} s, with what helps", upload.says(
        "no host accepts data at the moment", "Failed to connect", "Check the network", "waits for up to 5 min, and resumes automatically",
        "run the same command again"), upload.said())
    results.equal("it goes on trying", upload.process.poll(), None)
    told_at_once(cluster, results, "another upload while all hosts are down", path, "Failed to connect", "name another one there")
    cluster.start(*cluster.names())
    code, out, said = upload.ended()
    results.check("the hosts are back: it ends well, and by itself", (code, out) == (0, image) and "the upload continues" in said,
                  f"{code} {out} {said}")
    results.equal("each thing is said once", said.count("no host accepts"), 1)
    right(cluster, results, "after all hosts were killed", "host2", image, data)


def given_up(cluster, results, path):
    """--wait 0, and Ctrl+C while it waits: the same command continues."""
    upload = Upload(cluster, path, "--name", "given up", "--wait", "0")
    results.check("pieces of the next one arrive", some_arrived(cluster, 2))
    before = unfinished(cluster)
    cluster.kill(*cluster.names())
    code, _, said = upload.ended(60)
    results.check("--wait 0 does not wait", code == 4 and "Run the same command again" in said, f"{code} {said}")
    cluster.start(*cluster.names())
    cluster.await_ready(60)
    upload = Upload(cluster, path, "--name", "given up")
    upload.says("resuming")
    cluster.kill(*cluster.names())
    upload.says("no host accepts data")
    upload.process.send_signal(signal.SIGINT)
    code, _, said = upload.ended(10)
    results.check("Ctrl+C ends the waiting, and says how it continues", code == -signal.SIGINT and "again within a day" in said.splitlines()[-1],
                  f"{code} {said}")
    cluster.start(*cluster.names())
    cluster.await_ready(60)
    code, out, said = Upload(cluster, path, "--name", "given up").ended()
    results.check("the same command continues with the same image", (code, out) == (0, before["image"]), f"{code} {out} {said}")


def body(cluster, results):
    data = lib.Noise(21, 12 * PIECE + 5)
    path = os.path.join(cluster.dir, "data.raw")
    with open(path, "wb") as f:
        f.writelines(data.pieces())
    at_the_start(cluster, results, path)
    in_the_middle(cluster, results, path, data)
    given_up(cluster, results, path)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_cli_waits", body))
