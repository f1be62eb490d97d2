"""ADR 0022: a host whose clock is decades off erases nothing and is named, and what wrong clocks have dated does not last."""
import calendar
import contextlib
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import time

import lib
from lib import machines, remedy
from lib.bent import DAY_S, preloaded
from lib.served_certificates import content

IN_1970, IN_2040 = DAY_S - int(time.time()), calendar.timegm((2040, 1, 1, 0, 0, 0)) - int(time.time())
TOKENS, PASSWORD = "/identity/v3/auth/tokens", "a password for a test"
RESTARTS = 2


def set_clock(host, seconds):
    (host.dir / "bent-clock.new").write_text(f"{seconds}\n", encoding="utf-8")
    (host.dir / "bent-clock.new").replace(host.dir / "bent-clock")


def start(*hosts):
    for host in hosts:
        with contextlib.chdir(host.dir):
            host.start(LD_PRELOAD=str(pathlib.Path(host.site.dir, "bent.so")))


def cluster(site, count):
    preloaded(site.dir)
    first, *others = hosts = [site.machine(api_listen_plain=f"127.0.0.1:{site.base + 10 + n}") for n in range(count)]
    start(*hosts)
    (first.dir / "password").write_text(PASSWORD, encoding="utf-8")
    first.must("cluster", "init", "--admin-password-file", first.dir / "password")
    for host in others:
        host.join(first)
    machines.await_voters(*hosts)
    first.must("config", "set", "delete_delay", "7d")
    return hosts


def ask(host, method, path, body=None, **headers):
    """As a client on the network, because the local socket needs no token."""
    with contextlib.closing(http.client.HTTPConnection(host.settings["api_listen_plain"], timeout=60)) as connection:
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json", **headers})
        reply = connection.getresponse()
        return lib.Reply(reply.status, reply.headers, reply.read())


def login(host):
    default = {"name": "admin", "domain": {"name": "Default"}}
    body = {"auth": {"identity": {"methods": ["password"], "password": {"user": {**default, "password": PASSWORD}}}, "scope": {"project": default}}}
    token = lib.wait_until(lambda: ask(host, "POST", TOKENS, body).headers.get("X-Subject-Token"), 40, 0.2)
    if not token:
        raise lib.ClusterFailure(f"{host.name} lets nobody log in")
    return token


def status_with(host, token):
    return ask(host, "GET", "/v2/images", X_Auth_Token=token).status


def lasting_link(host):
    reply = ask(host, "POST", f"/v1/images/{host.upload(1)[0]}/links", {"seconds": 300 * DAY_S}, X_Auth_Token=login(host))
    if reply.status != 201:
        raise lib.ClusterFailure(f"{host.name} makes no link: {reply!r}")
    return reply.json()["path"]


def seconds_of(stamp):
    return calendar.timegm(time.strptime(stamp[:19], "%Y-%m-%dT%H:%M:%S"))


def days_ahead(stamp):
    return round((seconds_of(stamp) - time.time()) / DAY_S)


def new_date(host):
    return host.call("GET", f"/v2/images/{host.create('dated')}").json()["created_at"]


def days_off(host):
    """How far the date of a new image is from the true time."""
    return days_ahead(new_date(host))


def days_until_purge(host):
    return [days_ahead(entry["purge_at"]) for entry in host.call("GET", "/v1/deleted-images").json()["deleted_images"]]


def is_trusted(host):
    """By a client whose clock is right."""
    return content(host.ports[0], str(host.data / "certs" / "ca.pem"))


def certificate_days_left(host):
    end = subprocess.check_output(["openssl", "x509", "-noout", "-enddate", "-in", host.data / "certs" / "host.pem"], text=True)
    return (ssl.cert_time_to_seconds(end.strip().split("=")[1]) - time.time()) / DAY_S


def blamed(host):
    return {(w["code"], w.get("host")) for w in host.status().get("warnings", []) if w["code"].startswith("CLOCK")}


def dead_battery(site, results):
    one, two = cluster(site, 2)
    link = lasting_link(one)
    one.must("image", "delete", one.upload(2)[0])
    token, revoked = login(one), login(one)
    results.equal("a token is revoked", ask(one, "DELETE", TOKENS, X_Auth_Token=token, X_Subject_Token=revoked).status, 204)
    for year, seconds in ((1970, IN_1970), (2040, IN_2040)):
        one.kill()
        two.kill()
        set_clock(one, seconds)
        start(one, two)
        lib.wait_for(lambda: one.status().get("leader") == one.name or one.command("leader", "transfer", one.name)[0] == 0, 60, 0.3)
        results.check(f"{year}: the status blames the leader", lib.wait_until(
            lambda: blamed(two) == {("CLOCK_SKEW", one.name), ("CLOCK_WRONG", one.name)}, 30), str(blamed(two)))
        machines.await_voters(one, two)
        results.equal(f"{year}: it gives true dates", days_off(one), 0)
        results.equal(f"{year}: it accepts a token from before", status_with(one, token), 200)
    set_clock(one, 0)
    results.check("nobody is blamed when the clock is set", lib.wait_until(lambda: not blamed(two), 30), str(blamed(two)))
    results.equal("the link works", ask(two, "GET", link).status, 200)
    results.equal("the revoked token does not", status_with(two, revoked), 401)
    results.equal("the deleted image has its week", days_until_purge(two), [7])


def single_host_in_2040(site, results):
    one, = cluster(site, 1)
    link = lasting_link(one)
    one.must("image", "delete", one.upload(2)[0])
    one.stop()
    set_clock(one, IN_2040)
    start(one)
    future, join_token = login(one), one.must("cluster", "token", "create")
    lib.wait_for(lambda: "new token key" in one.log(), 30)  # so the housekeeping has run
    one.must("image", "delete", one.upload(3)[0])
    results.check("the certificate is renewed for 2040", certificate_days_left(one) > IN_2040 / DAY_S)
    results.check("and clients of today accept it", is_trusted(one))
    set_clock(one, 0)
    results.check("a short one replaces it when the doubt ends", lib.wait_until(lambda: certificate_days_left(one) < 400, 30))
    results.check("both deleted images have their week", lib.wait_until(lambda: days_until_purge(one) == [7, 7], 30), str(days_until_purge(one)))
    results.equal("the token from 2040 is refused", status_with(one, future), 401)
    said = site.machine().start().command("cluster", "join", join_token)[1]
    results.check("and so is the join token", "while a clock was wrong" in said, said)
    remedy.follow(site, results, "while a clock was wrong", said, "host1")
    results.equal("the link has lasted", ask(one, "GET", link).status, 200)
    results.check("the key from 2040 is replaced", lib.wait_until(lambda: one.log().count("new token key") == 2, 30))
    results.equal("a new login works", status_with(one, login(one)), 200)
    set_clock(one, 30 * DAY_S)
    results.check("a step forward starts the delays again", lib.wait_until(lambda: days_until_purge(one) == [37, 37], 30), str(days_until_purge(one)))


def stored_time(host):
    return json.loads((host.data / "hosts.json").read_text(encoding="utf-8"))["agreed_s"]


def single_host_in_1970(site, results):
    one, = cluster(site, 1)
    one.stop()
    set_clock(one, IN_1970)
    start(one)
    login(one)
    time.sleep(3)  # so the host is ahead of the time that it has stored
    before = new_date(one)
    one.kill()
    start(one)
    login(one)
    after = new_date(one)
    results.check("a restart does not go back in time", after >= before, f"{before}, then {after}")
    began, before = time.monotonic(), seconds_of(new_date(one))
    for _ in range(RESTARTS):
        lib.wait_for(lambda: stored_time(one) >= seconds_of(after), 30)
        one.kill()
        start(one)
        one.ready()
        after = new_date(one)
    gained = seconds_of(after) - before - (time.monotonic() - began)
    results.check("quick restarts gain only seconds", gained <= 2 * RESTARTS + 1, f"{gained:.0f} s")
    for words in ([], ["--data", "--init"]):
        folder = pathlib.Path(site.dir, f"backups{len(words)}")
        folder.mkdir()
        subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "backup", "create", folder, "--quiet", *words], cwd=one.dir,
                       env={"LD_PRELOAD": os.path.join(site.dir, "bent.so")}, check=True, timeout=120)
        path, = folder.glob("tessera-*")
        made_at = json.loads(one.must("backup", "show", path, "-o", "json"))["made_at"]
        results.equal("a backup is named by its date, and not by the clock of 1970", path.name,
                      f"tessera-{made_at.replace('-', '').replace(':', '')}.backup")


if __name__ == "__main__":
    raise SystemExit(machines.run("clocks", dead_battery, single_host_in_2040, single_host_in_1970))
