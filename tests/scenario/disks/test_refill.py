"""PUT /v1/images/ID/data gives an image its own bytes back, and nothing else: no other data, no change of the record, no leftover."""
import contextlib
import shutil

import lib
from lib import machines


def put(host, image, data):
    return host.call("PUT", f"/v1/images/{image}/data", data, {"Content-Type": "application/octet-stream"}).status


def refill(site, results):
    host, = site.cluster(1)
    image, other = host.upload(1), bytes(lib.Body(2, 100_000))
    queued, files = host.create("queued"), host.files()
    record, backup = host.call("GET", f"/v2/images/{image[0]}").json(), host.backup("backup", "--with-secrets")
    shutil.rmtree(host.kill().data)
    host.data.mkdir()
    results.check("a restore with secrets says that it brings back the CA", "brings back the CA" in host.start().must("restore", backup))
    results.check("the image is lost", host.warns("DATA_LOST"))

    results.equal("other bytes, another length, an image without data and no image are refused",
                  [put(host, image[0], other), put(host, image[0], image[1][1:]), put(host, queued, b""), put(host, lib.new_id(), b"")],
                  [400, 400, 409, 404])
    with contextlib.closing(lib.LocalConnection(host.socket, 30)) as cut:
        cut.request("PUT", f"/v1/images/{image[0]}/data", other[:50_000], {"Content-Length": "100000"})
    results.check("they heal nothing", host.call("GET", f"/v2/images/{image[0]}/file").status != 200)

    results.equal("its own bytes are taken", put(host, image[0], image[1]), 204)
    results.equal("and served at once", host.call("GET", f"/v2/images/{image[0]}/file").data == image[1], True)
    results.equal("the record is as it was", host.call("GET", f"/v2/images/{image[0]}").json(), record)
    results.check("the warning ends", lib.wait_until(lambda: "DATA_LOST" not in host.warnings(), 30), str(host.warnings()))
    host.settle()
    results.equal("the wrong bytes go away", host.files(), files)
    host.kill().start().ready()
    results.check("the data outlasts a crash", host.serves(image))
    host.call("DELETE", f"/v2/images/{image[0]}")
    host.settle()
    results.equal("and goes with its image", host.files(), set())


if __name__ == "__main__":
    raise SystemExit(machines.run("refill", refill))
