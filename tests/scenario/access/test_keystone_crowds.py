"""Calls that hang in Keystone hold up no other kind of call. An overload costs only the requests that are too many.
The host usually has one thread for the checks of tokens, so that any work which takes it would show."""
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import threading
import time

import lib
from lib import blame, machines
from lib.fake_keystone import FakeKeystone, token_body

CROWD = 16


def start_host(site, keystone, **settings):
    """The host, and a function that returns the status of a request to it."""
    secret, api = pathlib.Path(site.dir, "secret"), f"127.0.0.1:{lib.free_port_base(1)}"
    secret.touch(0o600)
    secret.write_text("secret\n", encoding="utf-8")
    keystone.tokens["new"] = token_body()
    host, = site.cluster(1, identity="keystone", keystone_url=keystone.url, keystone_username="tessera", keystone_password_file=secret,
                         api_listen_plain=api, **{"keystone_threads": 1, "keystone_timeout_ms": "1min", **settings})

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


def overload(site, results, workers, threads):
    """Keystone has so many workers, which need half a second for a token. Twenty new tokens arrive in a second, and eight can be checked."""
    with FakeKeystone() as keystone, concurrent.futures.ThreadPoolExecutor(150) as pool, concurrent.futures.ThreadPoolExecutor(workers) as checking:
        def ask(token):
            keystone.tokens[token], began = token_body(), time.monotonic()
            return call("GET", "/v2/images", token=token), time.monotonic() - began

        host, call = start_host(site, keystone, keystone_threads=threads, keystone_timeout_ms="5s")
        keystone.validate = lambda _: checking.submit(time.sleep, 0.5).result()
        calls, began = [], time.monotonic()
        for n in range(700):
            time.sleep(max(0, began + n / 20 - time.monotonic()))
            calls.append(pool.submit(ask, f"job{n}"))
        blame.only(site, results, "too many new tokens", [host.name], "KEYSTONE_OVERLOADED", besides={"FEW_IMAGE_HOSTS": "there is one host"})
        results.equal("the host stays healthy", call("GET", "/health/ready"), 200)
        last = [each.result() for each in calls[-200:]]
        served, refusals = sum(status == 200 for status, _ in last), sorted(seconds for status, seconds in last if status == 503)
        results.check("most of the 80 that can be checked in the last ten seconds are served", served >= 50, str(served))
        results.equal("the others get 503", served + len(refusals), 200)
        results.timely("at their deadline", refusals[-1] < 7, f"{refusals[0]:.2f} to {refusals[-1]:.2f} s", right=refusals[0] > 4.9)


def crowd_after_slow_answer(site, results):
    """If all answers were as slow as the first one, only two of the crowd could be served in time."""
    with FakeKeystone() as keystone, concurrent.futures.ThreadPoolExecutor(CROWD) as pool:
        host, call = start_host(site, keystone, keystone_timeout_ms="15s")
        keystone.validate = lambda _: time.sleep(6)
        results.equal("the slow answer is awaited", call("GET", "/v2/images", token="new"), 200)
        keystone.validate = lambda _: time.sleep(0.2)
        keystone.tokens.update({f"job{n}": token_body() for n in range(CROWD)})
        results.equal("the whole crowd is served", set(pool.map(lambda n: call("GET", "/v2/images", token=f"job{n}"), range(CROWD))), {200})
        results.check("no overload is reported", "KEYSTONE_OVERLOADED" not in host.warnings())


def too_few_threads(site, results):
    overload(site, results, workers=64, threads=4)


def too_few_workers_in_keystone(site, results):
    overload(site, results, workers=4, threads=64)


if __name__ == "__main__":
    raise SystemExit(machines.run("keystone_crowds", logins_hang_in_a_directory, lists_hang, crowd_after_slow_answer, too_few_threads,
                                  too_few_workers_in_keystone))
