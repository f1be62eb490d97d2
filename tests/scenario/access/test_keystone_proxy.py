"""A host checks tokens through keystone_proxy, and shows nobody the proxy's password. A proxy that caches lets no token act as another."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import socket
import subprocess
import tempfile

import lib
from lib import machines
from lib.fake_keystone import FakeKeystone, token_body

TOKEN = "gAAAAA" + "x" * 177
SQUID = """http_port 127.0.0.1:{port}
pid_filename none
cache_log {folder}/squid.log
access_log none
netdb_filename none
pinger_enable off
dns_nameservers 127.0.0.1
visible_hostname proxy
http_access allow localhost
refresh_pattern . 10 20% 4320
"""


def start_host(site, keystone, proxy):
    """The host, and the address of its plain port."""
    secret, api = pathlib.Path(site.dir, "secret"), f"127.0.0.1:{lib.free_port_base(1)}"
    secret.touch(0o600)
    secret.write_text("secret\n", encoding="utf-8")
    host, = site.cluster(1, identity="keystone", keystone_url=keystone, keystone_username="tessera", keystone_password_file=secret,
                         keystone_proxy=proxy, api_listen_plain=api)
    return host, api


def call(api, method, path, token, body=None, **headers):
    with contextlib.closing(http.client.HTTPConnection(api, timeout=60)) as connection:
        connection.request(method, path, body, {"X-Auth-Token": token, "Content-Type": "application/json", **headers})
        reply = connection.getresponse()
        return lib.Reply(reply.status, reply.headers, reply.read())


def acts_as(api, token):
    """The owner of an image that the token creates, or the status."""
    reply = call(api, "POST", "/v2/images", token, "{}")
    return reply.json()["owner"] if reply.status == 201 else reply.status


@contextlib.contextmanager
def squid():
    """The URL of a real Squid that keeps each reply for ten minutes."""
    port = lib.free_port_base(1)

    def listens():
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0

    with tempfile.TemporaryDirectory(prefix="tessera-squid-", dir="/tmp") as folder:
        os.chmod(folder, 0o777)  # it gives up root's rights
        config = pathlib.Path(folder, "squid.conf")
        config.write_text(SQUID.format(port=port, folder=folder), encoding="utf-8")
        with subprocess.Popen(["/usr/sbin/squid", "-N", "-n", f"tessera{port}", "-f", config], stdin=subprocess.DEVNULL) as process:
            try:
                lib.wait_for(listens, 60)
                yield f"http://127.0.0.1:{port}"
            finally:
                process.kill()
                for segment in pathlib.Path("/dev/shm").glob(f"tessera{port}-*"):
                    segment.unlink()


def through_squid(site, results):
    with FakeKeystone() as keystone, squid() as proxy:
        keystone.tokens.update(alpha=token_body("alpha"), beta=token_body("beta"))
        _, api = start_host(site, keystone.url, proxy)
        results.equal("each token acts as itself", [acts_as(api, token) for token in ("alpha", "beta", "invalid")], ["alpha", "beta", 401])


def through_a_cache_that_does_not_obey(site, results):
    with FakeKeystone() as keystone:
        keystone.tokens.update(alpha=token_body("alpha"), beta=token_body("beta"))
        host, api = start_host(site, keystone.url, keystone.url)
        stored = json.dumps({"token": token_body("alpha")}).encode()
        keystone.validate = lambda request: (200, {"X-Subject-Token": "alpha"}, stored)
        results.equal("a reply about another token is 503", [acts_as(api, token) for token in ("alpha", "beta", "invalid")], ["alpha", 503, 503])
        results.check("the status says why", "must not cache" in host.warns("KEYSTONE_UNREACHABLE"))
        results.equal("the web UI is not given it either",
                      call(api, "GET", "/identity/v3/auth/tokens", "beta", **{"X-Subject-Token": "beta"}).status, 502)
        keystone.validate = None
        results.equal("it was not remembered", [acts_as(api, token) for token in ("beta", "invalid")], ["beta", 401])


def every_request_forbids_caching(site, results):
    """Those of a host, those that it passes on for the web UI, and those of the command."""
    with FakeKeystone() as keystone:
        keystone.tokens["alpha"] = token_body("alpha")
        host, api = start_host(site, keystone.url, keystone.url)
        host.must("keystone", "register")
        acts_as(api, "alpha")
        call(api, "GET", "/identity/v3/auth/projects", "alpha")
        subprocess.run([os.path.join(lib.BIN, "tessera"), "--url", f"http://{api}", "image", "list", "--owner", "somebody"], check=False, timeout=60,
                       env={"OS_AUTH_URL": keystone.url, "OS_USERNAME": "ann", "OS_PASSWORD": "secret", "OS_PROJECT_ID": "alpha",
                            "OS_USER_DOMAIN_ID": "default"}, stdin=subprocess.DEVNULL, capture_output=True)
        asked = {(method, path) for method, path, _ in keystone.cache_controls}
        results.equal("all kinds of request were made", {("POST", "/v3/auth/tokens"), ("GET", "/v3/auth/tokens"), ("GET", "/v3/services"),
                                                         ("GET", "/v3/auth/projects"), ("GET", "/v3/projects")} - asked, set())
        results.equal("each forbids caching", {row for row in keystone.cache_controls if row[2] != "no-cache, no-store"}, set())


def through_a_proxy(site, results):
    """The stand-in plays the proxy, and nothing listens at Keystone's own address."""
    seen = set()
    with FakeKeystone() as proxy, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        keystone = f"http://127.0.0.1:{closed.getsockname()[1]}"
        proxy.tokens[TOKEN] = token_body()
        proxy.validate = lambda request: seen.add((request.path.partition("/v3")[0], request.headers["Proxy-Authorization"]))
        host, api = start_host(site, keystone, proxy.url.replace("//", "//site:sesame@"))
        results.equal("the token is accepted", call(api, "GET", "/v2/images", TOKEN).status, 200)
        results.equal("the proxy was asked for Keystone's URL", seen, {(keystone, "Basic " + base64.b64encode(b"site:sesame").decode())})
        shown = host.must("config", "list") + host.log() + str(host.status())
        results.check("the proxy's password is not shown", "sesame" not in shown)


if __name__ == "__main__":
    raise SystemExit(machines.run("keystone_proxy", through_a_proxy, through_squid, through_a_cache_that_does_not_obey, every_request_forbids_caching))
