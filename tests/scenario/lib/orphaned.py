"""Makes orphans, and recovers them."""
import json

import lib

OCTETS = {"Content-Type": "application/octet-stream"}


def put(host, data):
    image = host.create("image")
    assert host.call("PUT", f"/v2/images/{image}/file", data, OCTETS).status == 204
    return image, data


def noted(host):
    return any(note["code"] == "ORPHANS_KEPT" for note in host.status().get("notes", []))


def recovers(host, data):
    image = host.must("orphans", "--recover").split()[0]
    return host.call("GET", f"/v2/images/{image}/file").data == data


def put_on(host, data):
    """An image whose only replica is on @host."""
    for _ in range(30):
        image = put(host, data)
        if host.name in json.dumps(host.call("GET", f"/v1/images/{image[0]}/replicas").json()):
            return image
        host.call("DELETE", f"/v2/images/{image[0]}")
    raise lib.ClusterFailure(f"no image stays on {host.name}")
