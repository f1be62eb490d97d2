"""Asks which hosts hold an image, and whether they serve it whole."""
import os
import subprocess

import lib


def tessera(cluster, name, *words, timeout=120):
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"], *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=timeout,
                          check=False)
    return done.returncode, done.stdout.strip(), done.stderr.strip()


def holders(cluster, name, image):
    """Names of the hosts that have the image, as far as the record says."""
    for row in cluster.tessera(name, "replica", "list") or []:
        if row["id"] == image:
            return {r["host"] for r in row["replicas"] if r["state"] == "present"}
    return set()


def whole(cluster, name, images):
    with lib.Client(cluster, name) as client:
        return all(client.download(i)[1] == data.sha256 for i, data in images.items())


def downloads(cluster, results, what, images, names=None):
    for name in names or cluster.names():
        with lib.Client(cluster, name) as client:
            wrong = 0
            for image_id, body in images:
                status, digest, _, _ = client.download(image_id)
                wrong += status != 200 or digest != body.sha256
            results.equal(f"{what}: {name} serves every byte", wrong, 0)


def upload(cluster, name, seed, size=9 * lib.MIB):
    with lib.Client(cluster, name) as client:
        image_id, body = client.create(f"image {seed}").json()["id"], lib.Body(seed, size)
        reply = client.upload(image_id, body)
        if reply.status != 204:
            print(f"     upload through {name}: {reply}")
        return (image_id, body) if reply.status == 204 else None
