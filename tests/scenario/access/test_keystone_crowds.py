"""Calls that hang in Keystone hold up no other kind of call. The host has one thread for the checks of tokens, so that any work which
takes it would show."""
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import threading

import lib
from lib import machines
from lib.fake_keystone import FakeKeystone, token_body

CROWD = 16


def start_host(site, keystone, **settings):
    """The host, and a function that returns the status of a request to it."""
    secret, api = pathlib.Path(site.dir, "secret"), f"127.0.0.1:{lib.free_port_base(1)}"
    secret.touch(0o600)
    secret.write_text("secret\n", encoding="utf-8")
    keystone.tokens["new"] = token_body()
    host, = site.cluster(1, identity="keystone", keystone_url=keystone.url, keystone_username="tessera", keystone_password_file=secret,
                         keystone_threads=1, keystone_timeout_ms="1min", api_listen_plain=api, **settings)

    def call(method, path, body=None, token=""):
        with contextlib.closing(http.client.HTTPConnection(api, timeout=30)) as connection:
            connection.request(method, path, body and json.dumps(body), {"X-Auth-Token": token, "Content-Type": "application/json"})
            return connection.getresponse().status
    return host, call


def logins_hang_in_a_directory(site, results):
    with FakeKeystone() as keystone, concurrent.futures.ThreadPoolExecutor(CROWD) as pool:
        over, hanging, answer = threading.Event(), [], keystone.answer_login

        def answer_login(request, body):
            if b"hangs" not in body:
                return answer(request, body)
            hanging.append(body)
            over.wait(120)
            return 504, {}, b""

        def log_in(domain, user):
            return call("POST", "/identity/v3/auth/tokens", {"auth": {"identity": {"methods": ["password"], "password": {
                "user": {"name": user, "password": "x", "domain": {"name": domain}}}}}})

        keystone.answer_login = answer_login
        host, call = start_host(site, keystone)
        crowd = [pool.submit(log_in, "hangs", f"user{n}") for n in range(CROWD)]
        try:
            lib.wait_for(lambda: len(hanging) == CROWD, 30)
            results.equal("a new token is checked", call("GET", "/v2/images", token="new"), 200)
            results.equal("a user of another domain logs in", log_in("Default", "ann"), 201)
            results.equal("one more of that domain is refused at once", log_in("hangs", "late"), 503)
            results.equal("the operator registers the service", host.command("keystone", "register")[0], 0)
        finally:
            over.set()
        results.equal("the crowd gets its answers", {login.result() for login in crowd}, {502})
        results.check("their failure is no outage", "KEYSTONE_UNREACHABLE" not in host.warnings())


def lists_hang(site, results):
    """The leader's duties for the limits and for the admin endpoint both begin with the list of services."""
    with FakeKeystone() as keystone:
        over, hanging, answer = threading.Event(), [], keystone.catalog.answer

        def answer_late(method, path, body):
            hanging.append(path)
            over.wait(120)
            return answer(method, path, body)

        keystone.catalog.answer = answer_late
        try:
            _, call = start_host(site, keystone, keystone_limits="yes")
            lib.wait_for(lambda: len(hanging) >= 2, 30)
            results.equal("a new token is checked", call("GET", "/v2/images", token="new"), 200)
        finally:
            over.set()


if __name__ == "__main__":
    raise SystemExit(machines.run("keystone_crowds", logins_hang_in_a_directory, lists_hang))
