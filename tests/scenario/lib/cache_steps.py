"""Steps that the tests of caches share."""
import os
import subprocess

import lib
from lib import caches


def upload(client, body, **fields):
    image = client.create("disk", **fields).json()["id"]
    reply = client.upload(image, body, chunked=True)
    if reply.status != 204:
        raise lib.ClusterFailure(f"upload: {reply}")
    return image


def started_with(cluster, text):
    """The exit code and the message of a tesserad that refuses these settings."""
    path = os.path.join(cluster.dir, "other.conf")
    with open(path, "w", encoding="utf-8") as f:
        f.write(text + "".join(f"\n{kind}_listen = 127.0.0.1:{caches.free_port()}" for kind in ("api", "peer", "raft")))
    done = subprocess.run([os.path.join(lib.BIN, "tesserad"), "--config", path], capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stderr
