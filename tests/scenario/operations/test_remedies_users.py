"""The advice that the commands for users and logins give works as it is written."""
import contextlib
import http.server
import re
import socketserver
import threading

import lib
from lib import remedy

LONG_ONLY = True


class Relay(http.server.BaseHTTPRequestHandler):
    """Passes GET and POST on to a host's socket. It refuses PUT and DELETE, so a user is created but neither granted nor removed."""

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.closing(lib.LocalConnection(self.server.target, 30)) as host:
            host.request(self.command, self.path, body or None, dict(self.headers))
            reply = host.getresponse()
            self.send_response(reply.status)
            self.end_headers()
            self.wfile.write(reply.read())

    do_POST = do_GET

    def log_message(self, *_):
        pass


def half_created(cluster, results):
    create = ("user", "create", "bob", "--project", "demo")
    with socketserver.UnixStreamServer(f"{cluster.dir}/relay.sock", Relay) as relay:
        relay.target = cluster.host("host1")["admin_socket"]
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        said = remedy.tessera(*create, socket=relay.server_address).stderr
        relay.shutdown()
    remedy.follow(cluster, results, "may exist without the role", said, "host1")
    results.equal("the second try works", remedy.on(cluster, "host1", *create).returncode, 0)


def body(cluster, results):
    said = remedy.on(cluster, "host1", "user", "create", "ann").stdout
    remedy.follow(cluster, results, "has no project yet", said, "host1", USER="ann", PROJECT="demo")
    half_created(cluster, results)
    env = cluster.environment("host1")
    said = remedy.tessera("image", "list", env={**env, "OS_AUTH_TYPE": "v3oidcpassword"}).stderr
    token = re.search(r"\| id +\| (\S+)", remedy.follow(cluster, results, "v3token with a token", said, "host1").stdout)[1]
    done = remedy.tessera("image", "list", env={**env, "OS_AUTH_TYPE": "v3token", "OS_TOKEN": token, "OS_PASSWORD": ""})
    results.check("that token logs in", done.returncode == 0, done.stderr)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("remedies for users", body, hosts=1))
