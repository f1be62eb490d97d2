"""A host checks tokens through keystone_proxy, and shows nobody the proxy's password."""
import base64
import contextlib
import http.client
import pathlib
import socket

import lib
from lib import machines
from lib.fake_keystone import FakeKeystone, token_body

TOKEN = "gAAAAA" + "x" * 177


def through_a_proxy(site, results):
    """The stand-in plays the proxy, and nothing listens at Keystone's own address."""
    secret, api, seen = pathlib.Path(site.dir, "secret"), f"127.0.0.1:{lib.free_port_base(1)}", set()
    secret.touch(0o600)
    secret.write_text("secret\n", encoding="utf-8")
    with FakeKeystone() as proxy, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        keystone = f"http://127.0.0.1:{closed.getsockname()[1]}"
        proxy.tokens[TOKEN] = token_body()
        proxy.validate = lambda request: seen.add((request.path.partition("/v3")[0], request.headers["Proxy-Authorization"]))
        host, = site.cluster(1, identity="keystone", keystone_url=keystone, keystone_username="tessera", keystone_password_file=secret,
                             keystone_proxy=proxy.url.replace("//", "//site:sesame@"), api_listen_plain=api)
        with contextlib.closing(http.client.HTTPConnection(api, timeout=60)) as connection:
            connection.request("GET", "/v2/images", headers={"X-Auth-Token": TOKEN})
            results.equal("the token is accepted", connection.getresponse().status, 200)
        results.equal("the proxy was asked for Keystone's URL", seen, {(keystone, "Basic " + base64.b64encode(b"site:sesame").decode())})
        shown = host.must("config", "list") + host.log() + str(host.status())
        results.check("the proxy's password is not shown", "sesame" not in shown)


if __name__ == "__main__":
    raise SystemExit(machines.run("keystone_proxy", through_a_proxy))
