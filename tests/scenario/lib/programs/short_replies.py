"""Notices, inside the process of a stock client, that a connection ended before the Content-Length of its reply.

Debian 12's clients do not notice that, and print the same error for half a reply as for a wrong one. This module does not
change what the client reads."""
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
    """Returns the client's port if this thread's last reply was short, and otherwise None. The call then forgets that reply."""
    port, last.port = getattr(last, "port", None), None
    return port
