"""A real S3 server on loopback: Ceph's radosgw.

It uses a fixed port, so start it in a network namespace of the test's own (netlab.py)."""
import secrets
import socket

import lib
from lib import real_ceph

S3_PORT = 7480


def unavailable():
    return real_ceph.unavailable("radosgw")


class RealS3(real_ceph.Ceph):
    """Use it as a context. It has one user, with `access_key` and `secret_key`, and no bucket."""

    url, access_key = f"http://127.0.0.1:{S3_PORT}", "tessera"

    def __init__(self):
        super().__init__(pools=())
        self.secret_key = secrets.token_hex(16)

    def start(self):
        super().start()
        self.add_user("s3", "allow rwx", "allow *")
        self.launch("s3", "radosgw", "-n", "client.s3", f"--rgw-data={self.dir}/s3", f"--rgw-frontends=beast endpoint=127.0.0.1:{S3_PORT}",
                    "--rgw-thread-pool-size=8")

        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", S3_PORT)) == 0
        if not lib.wait_until(listens, 300, 0.2):
            raise lib.ClusterFailure("radosgw does not start")
        self.must("radosgw-admin", "user", "create", "--uid", "test", "--display-name", "test", "--access-key", self.access_key,
                  "--secret-key", self.secret_key)
