"""Images for the tests of the commands that manage caches."""
import lib

HOST = "host1"


def upload(cluster, name, size=100_000, **fields):
    body = lib.Noise(name, size)
    with lib.Client(cluster, HOST) as client:
        image = client.create(name, **fields).json()["id"]
        if (reply := client.upload(image, body)).status != 204:
            raise lib.ClusterFailure(f"upload: {reply!r}")
    return image, body.sha256
