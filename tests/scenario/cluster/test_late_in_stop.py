"""Work that reaches a host's links late in its stop: a seal that it has given up, and a new certificate. It must end in order, and lose nothing.

A disk that hangs in the last step of a stop must not keep the process beyond the stop's time limit."""
import os
import pathlib
import socket
import time
from unittest import mock

import lib
from lib import bent, machines

DATA = bytes(300_000)  # zeros have no chunks, so only the seal waits for the slow index
SLOW_INDEX = pathlib.Path("bent-index")
SLOW_MAIN_THREAD = pathlib.Path("bent-main")


def bent_cluster(site, count, **settings):
    os.chdir(site.dir)  # bent.c reads its files there
    with mock.patch.dict(os.environ, LD_PRELOAD=bent.preloaded(site.dir)):
        return site.cluster(count, **settings)


def renewal(site, results):
    stopping, other, _ = site.cluster(3, workers=2, drain_timeout_ms="30s")
    with socket.socket(socket.AF_UNIX) as slow_client:
        slow_client.connect(str(stopping.socket))
        slow_client.sendall(b"POST /v2/images HTTP/1.1\r\nHost: here\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{")
        stopping.status()  # its worker has read that request by now
        stopping.process.terminate()
        time.sleep(3)  # the log does not say when the idle worker has closed
        code, said = other.command("cert", "renew", stopping.name)
        results.check("a host that is stopping renews no certificate", code != 0 and "is stopping" in said, said)
    results.equal("and ends without a crash", stopping.process.wait(60), 0)


def upload_in_pieces(site, results):
    hosts = bent_cluster(site, 3)
    first = hosts[0]
    image = first.create("pieces")
    path = "/v1/uploads/" + first.call("POST", "/v1/uploads", {"image": image, "size": len(DATA)}).json()["id"]
    reply = first.call("PUT", path + "/pieces", DATA, {"Content-Type": "application/octet-stream", "X-Tessera-Piece": "0"})
    results.check("the piece is stored", reply.status < 300)
    SLOW_INDEX.write_text("3000")
    results.equal("the seal is accepted", first.call("POST", path + "/seal", {}).status, 202)
    begun = f"upload of image={image}"
    lib.wait_for(lambda: any(begun in host.log() for host in hosts), 60, 0.05)
    sealing = next(host for host in hosts if begun in host.log())
    time.sleep(1)  # the log does not say when the seal begins
    sealing.process.terminate()
    results.equal("the host that seals ends without a crash", sealing.process.wait(60), 0)
    results.check("and in order", " stopped\n" in sealing.log())
    SLOW_INDEX.unlink()
    results.check("the others complete the image", next(host for host in hosts if host is not sealing).serves((image, DATA)))


def hanging_disk(site, results):
    host, = bent_cluster(site, 1, drain_timeout_ms="1s")
    image = host.upload(seed=1)
    host.settle()
    SLOW_MAIN_THREAD.write_text("600000")  # that thread closes the index, after its loop has ended
    host.process.terminate()
    ended = lib.wait_until(lambda: host.process.poll() is not None, 60)
    SLOW_MAIN_THREAD.unlink()
    results.check("a host whose index cannot be closed ends at the time limit, and says so", ended and f"host={host.name} stopping took too long" in host.log())
    host.kill()
    host.start()
    results.check("after its next start, it serves the image", host.serves(image))


if __name__ == "__main__":
    raise SystemExit(machines.run("late_in_stop", renewal, upload_in_pieces, hanging_disk))
