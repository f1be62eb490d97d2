"""Notices, inside the process of a stock client, that a connection ended before the Content-Length of its reply.

Debian 12's clients do not notice that, and fail over half a reply with the same words as over a wrong one. This only watches: the
client reads what it would read without it."""
import http.client
import threading

last = threading.local()


def watch():
    begin, read = http.client.HTTPResponse.__init__, http.client.HTTPResponse.read

    def watched_begin(self, sock, *args, **options):
        begin(self, sock, *args, **options)
        self.own_port, last.port = sock.getsockname()[1], None

    def watched_read(self, amt=None):
        expected = amt and self.length and not self.isclosed()
        data = read(self, amt)
        if expected and not data:
            last.port = self.own_port
        return data

    http.client.HTTPResponse.__init__, http.client.HTTPResponse.read = watched_begin, watched_read


def take():
    """The client's port of the connection, if the last reply to this thread was short; else None. Each reply is told once."""
    port, last.port = getattr(last, "port", None), None
    return port
