"""Name servers for a test that has a network of its own. They replace /etc/resolv.conf, in mounts that only this test sees."""
import contextlib
import pathlib
import socket
import socketserver
import struct
import threading

from lib import debian, netlab

HEADER_BYTES, TYPE_A, CLASS_IN, LIFE_SECONDS = 12, 1, 1, 300
FOUND, NO_SUCH_NAME = 0x8580, 0x8583  # the flags of an authoritative reply (RFC 1035, section 4.1.1)
NAME_OF_QUESTION = 0xC000 | HEADER_BYTES


def reply_to(query, addresses):
    labels, at = [], HEADER_BYTES
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode())
        at += 1 + query[at]
    address, records = addresses.get(".".join(labels)), []
    if address and struct.unpack_from("!H", query, at + 1)[0] == TYPE_A:
        records.append(struct.pack("!3HIH4s", NAME_OF_QUESTION, TYPE_A, CLASS_IN, LIFE_SECONDS, 4, socket.inet_aton(address)))
    header = struct.pack("!2s5H", query, FOUND if address else NO_SUCH_NAME, 1, len(records), 0, 0)
    return b"".join([header, query[HEADER_BYTES:at + 5], *records])


class NameServer(socketserver.UDPServer):
    """While it is `down`, it only counts the queries."""

    def __init__(self, at, addresses):
        super().__init__((at, 53), None)
        self.addresses, self.down, self.ignored = addresses, False, 0

    def finish_request(self, request, client_address):
        if self.down:
            self.ignored += 1
        else:
            self.socket.sendto(reply_to(request[0], self.addresses), client_address)


@contextlib.contextmanager
def in_use(folder, places, addresses):
    """Gives a server at each of @places, which this process and its children ask in that order. @addresses: {name: IPv4 address}."""
    debian.own_mounts()
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(NameServer(at, addresses)) for at in places]
        for server in servers:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
        config = pathlib.Path(folder, "resolv.conf")
        config.write_text("".join(f"nameserver {at}\n" for at in places), encoding="ascii")
        netlab.run("mount", "--bind", str(config), "/etc/resolv.conf")
        stack.callback(netlab.run, "umount", "/etc/resolv.conf")
        yield servers
