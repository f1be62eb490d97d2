"""A drain leaves the pieces of unfinished uploads. A host that has one is told so when it shall become a witness."""
import lib
from lib import machines


def piece_is_named(site, results):
    one, _, three = site.cluster(3, replicas=2)
    image = one.create("unfinished")
    upload = three.call("POST", "/v1/uploads", {"image": image, "size": 4096}).json()["id"]
    reply = three.call("PUT", f"/v1/uploads/{upload}/pieces", bytes(lib.Noise(1, 4096)), {"X-Tessera-Piece": "0"})
    results.equal("the host takes a piece", reply.status, 200)
    one.settle()
    one.must("drain", "host3", "--yes")
    code, said = one.command("host", "role", "host3", "witness")
    results.check("the refusal names the upload's image", code == 3 and f"upload to image {image}" in said, said)
    results.check("and advises no second drain", "drain it first" not in said, said)
    one.must("image", "delete", image, "--yes")
    results.check("the advice works", lib.wait_until(lambda: one.command("host", "role", "host3", "witness")[0] == 0,
                                                     90, 1))


if __name__ == "__main__":
    raise SystemExit(machines.run("drained_witness", piece_is_named))
