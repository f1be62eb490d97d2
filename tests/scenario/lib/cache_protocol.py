"""Speaks the protocol between a cache and the hosts, with the certificate of a cache."""
import json
import pathlib
import re
import socket
import struct
import subprocess

import lib

PING, HELLO, GRANT, SOURCES, REPORT, RENEW, CACHE_CHUNK = 1, 12, 17, 18, 19, 20, 21
INVALID, UNAUTHORIZED, FORBIDDEN, NOT_FOUND, GONE, BUSY, NO_QUORUM, PROTOCOL = 1, 2, 3, 4, 9, 17, 19, 24


def address(config_file, setting):
    host, port = re.search(rf"^{setting} *= *(\S+):(\d+)", pathlib.Path(config_file).read_text(encoding="utf-8"), re.M).groups()
    return host, int(port)


def openssl(*words, text=None):
    return subprocess.run(["openssl", *words], input=text, capture_output=True, text=True, check=True).stdout


class Holder:
    """Has the certificate and the key of a cache."""

    def __init__(self, cache):
        self.cache, self.identity = cache, cache.identity()
        self.host = address(cache.cluster.host("host1")["config_file"], "peer_listen")
        self.pem = pathlib.Path(cache.dir, "held.pem")
        self.pem.write_text("\n".join((self.identity["key"], self.identity["cert"], pathlib.Path(cache.ca_file).read_text(encoding="ascii"))),
                            encoding="ascii")

    def connect(self, where, protocol="tessera-peer/1"):
        context = lib.trusting(self.cache.ca_file)
        context.check_hostname = False
        context.load_cert_chain(self.pem)
        context.set_alpn_protocols([protocol])
        return context.wrap_socket(socket.create_connection(where, 30))

    def call(self, kind, head=b"", where=None):
        """(code, head, body)"""
        head = json.dumps(head).encode() if isinstance(head, dict) else head
        with self.connect(where or self.host) as connection, connection.makefile("rb") as reply:
            connection.sendall(struct.pack("<BBHIII", 1, kind, 0, 1, 4 + len(head), len(head)) + head)
            _, _, flags, _, length, head_size = struct.unpack("<BBHIII", reply.read(16))
            return flags & 0xfff, reply.read(head_size), reply.read(length - 4 - head_size)

    def ask(self, kind, **head):
        """The answer, or the code of the refusal. A busy machine may lose its quorum for a moment."""
        code, answer, _ = lib.wait_until(lambda: (got := self.call(kind, head))[0] != NO_QUORUM and b'"stale":true' not in got[1] and got, 30)
        return code or json.loads(answer)

    def grant(self, **head):
        answer = self.ask(GRANT, **head)
        return bytes.fromhex(answer["grant"]) if isinstance(answer, dict) else answer

    def chunk(self, grant, number=0, where=None):
        code, _, body = self.call(CACHE_CHUNK, grant + struct.pack("<I", number), where)
        return code or body

    def csr(self):
        return openssl("req", "-new", "-key", self.pem, "-subj", "/CN=host-1", "-addext", "subjectAltName=DNS:images.example")
