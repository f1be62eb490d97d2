"""The soak excuses a stock client's failure only when a host was killed in the middle of the reply to it. This tests how it knows:
a reply that a living host cuts, and a whole reply that is wrong, must not pass for that."""
import contextlib
import http.server
import tempfile
import threading

import lib
from lib import clients

VERSIONS = b'{"versions": [{"id": "v2.0", "status": "CURRENT", "links": [{"rel": "self", "href": "%s/v2/"}]}]}'
IMAGES = b'{"images": [], "first": "/v2/images", "schema": "/v2/schemas/images"}'


class Host(http.server.BaseHTTPRequestHandler):
    """Answers a list with `server.sent`, and announces `server.announced` bytes."""

    def do_GET(self):
        versions = VERSIONS % f"http://{self.headers['Host']}".encode()
        sent, announced = (self.server.sent, self.server.announced) if "images" in self.path else (versions, len(versions))
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(announced))
        self.end_headers()
        self.wfile.write(sent)

    def log_message(self, *_):
        pass


def main():
    results, half = lib.Results("short_replies"), IMAGES[:20]
    with http.server.HTTPServer(("127.0.0.1", 0), Host) as host, clients.Relay() as relay, \
            tempfile.TemporaryDirectory() as folder, clients.Commands(folder) as commands:
        threading.Thread(target=host.serve_forever, daemon=True).start()
        relay.targets, commands.own = [("host1", host.server_address[1])], False
        environment = {"HOME": folder, "OS_AUTH_TYPE": "none", "OS_ENDPOINT": f"http://127.0.0.1:{relay.port}"}
        for what, host.sent, host.announced, killed, works, excused in (
                ("a whole reply", IMAGES, len(IMAGES), "host1", True, False),
                ("half a reply of a host that is killed", half, len(IMAGES), "host1", False, True),
                ("a wrong reply of a host that is killed", half, len(half), "host1", False, False),
                ("half a reply of a host that was started again", half, len(IMAGES), None, False, False),
                ("half a reply while another host is killed", half, len(IMAGES), "host2", False, False)):
            with relay.killing(killed) if killed else contextlib.nullcontext():
                reply = commands.run(["openstack", "image", "list"], environment)
            results.check(f"{what} is {'' if excused else 'not '}put down to a kill",
                          (reply["code"] == 0, relay.host_was_killed(reply["short"])) == (works, excused), reply["err"].strip()[-120:])
        host.shutdown()
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
