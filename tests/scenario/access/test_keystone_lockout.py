"""A real Keystone that locks an account after three wrong passwords. An outdated password in a host's file does not lock the service user,
whatever clients and the leader's duties ask meanwhile, and the manual's recipe makes a user that cannot be locked."""
import contextlib
import http.client
import json
import os
import pathlib
import signal
import sqlite3
import subprocess

import lib
from lib import machines
from lib.real_keystone import ADMIN_PASSWORD, RealKeystone

ATTEMPTS = 3
CODE = "KEYSTONE_UNREACHABLE"


def failures(keystone, user):
    """As Keystone counts them."""
    with contextlib.closing(sqlite3.connect(os.path.join(keystone.dir, "keystone.db"))) as database:
        return database.execute("SELECT failed_auth_count FROM local_user WHERE name = ?", (user,)).fetchone()[0] or 0


def password_of(user, password):
    return {"auth": {"identity": {"methods": ["password"], "password": {"user": {"name": user, "password": password, "domain": {"id": "default"}}}}}}


def call(api, method, path, token="", body=None):
    with contextlib.closing(http.client.HTTPConnection(api, timeout=120)) as connection:
        connection.request(method, path, body and json.dumps(body), {"X-Auth-Token": token, "Content-Type": "application/json"})
        return connection.getresponse().status


def refusal(host):
    """The warning about the checks of tokens, and not those about the leader's duties."""
    return next((w["text"] for w in host.status().get("warnings", []) if w["code"] == CODE and "reason" not in w), "")


def outdated_password(site, results, keystone):
    user, api = keystone.service_user(), f"127.0.0.1:{lib.free_port_base(1)}"
    keystone.call("PUT", f"/v3/system/users/{user}/roles/{keystone.role('reader')}")
    settings = keystone.settings(keystone_limits="yes", keystone_timeout_ms="1min", api_listen_plain=api)
    host, = site.cluster(1, **settings)
    host.must("keystone", "register")
    host.stop()
    keystone.call("PATCH", f"/v3/users/{user}", {"user": {"password": "second-secret"}})
    host.start().ready()
    lib.wait_for(lambda: {"limits", "admin_endpoint"} <= {w.get("reason") for w in host.status().get("warnings", [])}, 60, 0.2)
    results.equal("fifty clients get 503", {call(api, "GET", "/v2/images", f"token-{n}") for n in range(50)}, {503})
    results.check("they, the probe and the leader's duties have not locked the account", 0 < failures(keystone, "glance") < ATTEMPTS)
    results.check("the warning says when the next try is, and how to force one",
                  "The next try is" in refusal(host) and "systemctl reload tesserad" in refusal(host), refusal(host))
    results.equal("a user logs in at the web UI", call(api, "POST", "/identity/v3/auth/tokens", body=password_of("admin", ADMIN_PASSWORD)), 201)
    results.check("which does not end the warning", refusal(host))

    pathlib.Path(settings["keystone_password_file"]).write_text("second-secret\n", encoding="utf-8")
    results.equal("with the right password in the file, the next client is served", call(api, "GET", "/v2/images", keystone.admin_token()), 200)
    results.equal("and the warning is gone", refusal(host), "")

    keystone.call("PATCH", f"/v3/users/{user}", {"user": {"enabled": False}})
    results.equal("a disabled service user is an outage", call(api, "GET", "/v2/images", "unknown"), 503)
    keystone.call("PATCH", f"/v3/users/{user}", {"user": {"enabled": True}})
    host.process.send_signal(signal.SIGHUP)
    results.check("a reload ends it without a client", lib.wait_until(lambda: not refusal(host), 60, 0.2), refusal(host))


def recipe(results, keystone):
    """The command that creates the user, with a password in place of the prompt."""
    words = next(line for line in pathlib.Path(lib.ROOT, "docs", "keystone.md").read_text(encoding="utf-8").splitlines()
                 if "openstack user create" in line).replace("--password-prompt", "--password right").split()
    subprocess.run(words, env=keystone.environment("admin", ADMIN_PASSWORD, "admin"), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                   timeout=300, check=True)
    keystone.user("ordinary", "right")
    for user, status, what in (("ordinary", 401, "an ordinary user is locked"), (words[-1], 201, "the manual's user is not")):
        for _ in range(ATTEMPTS):
            keystone.call("POST", "/v3/auth/tokens", password_of(user, "wrong"), token=False, status=401)
        results.equal(what, call(f"{keystone.address}:{keystone.port}", "POST", "/v3/auth/tokens", body=password_of(user, "right")), status)
    keystone.user("aging", "right")
    with contextlib.closing(sqlite3.connect(os.path.join(keystone.dir, "keystone.db"))) as database, database:
        database.execute("UPDATE password SET expires_at_int = expires_at_int - ?", (91 * 86400 * 10**6,))
    for user, status, what in (("aging", 401, "an ordinary user's password expires"), (words[-1], 201, "that of the manual's user does not")):
        results.equal(what, call(f"{keystone.address}:{keystone.port}", "POST", "/v3/auth/tokens", body=password_of(user, "right")), status)


def main():
    with RealKeystone(more=f"[security_compliance]\nlockout_failure_attempts = {ATTEMPTS}\npassword_expires_days = 90\n") as keystone:
        def with_a_real_keystone(site, results):
            outdated_password(site, results, keystone)
            recipe(results, keystone)

        return machines.run("keystone_lockout", with_a_real_keystone)


if __name__ == "__main__":
    raise SystemExit(main())
