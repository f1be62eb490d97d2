"""What clients get from the survivor of two hosts: logins, private images, links and grants, but nothing that was revoked. With LONG=1
also a kill of the follower under load, a survivor that was paused, and the rules without survivor_serves."""
import concurrent.futures
import contextlib
import os
import signal
import threading
import time

import lib
from lib import caches, remedy

V3 = "/identity/v3"
DATA = b"an image " * 500


def call(cluster, host, *request, **options):
    with lib.Client(cluster, host) as client:
        return client.call(*request, **options)


def upload(cluster, account="admin", **fields):
    with lib.Client(cluster, "host1", account) as client:
        image = client.create("image", **fields).json()["id"]
        assert client.upload(image, DATA).status == 204
    return image


def in_step(cluster):
    """(leader, follower), as soon as both are in step."""
    assert cluster.await_ready() is not None
    lib.wait_for(lambda: all(h["report"].get("in_step") for h in cluster.status("host1")["hosts"]), 40, 0.2)
    leader = lib.wait_until(cluster.leader, 20)
    return leader, next(name for name in cluster.names() if name != leader)


def await_outage(cluster, host):
    """Any host accepts logins for ten seconds, so only later ones prove something."""
    lib.wait_for(lambda: cluster.status(host)["stale_seconds"] > 10, 40, 0.5)


class User:
    """A member of the project demo, with a token."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        demo = cluster.authenticate("host1", "demo")[1]
        self.project = demo["project"]["id"]
        self.id = call(cluster, "host1", "POST", f"{V3}/users", {"user": {"name": name, "password": "pw"}}).json()["user"]["id"]
        self.path = f"{V3}/users/{self.id}"
        member = next(role["id"] for role in demo["roles"] if role["name"] == "member")
        self.role = f"{V3}/projects/{self.project}/users/{self.id}/roles/{member}"
        call(cluster, "host1", "PUT", self.role)
        self.token = self.login("host1").headers["X-Subject-Token"]

    def login(self, host):
        identity = {"methods": ["password"], "password": {"user": {"id": self.id, "password": "pw"}}}
        return call(self.cluster, host, "POST", f"{V3}/auth/tokens", {"auth": {"identity": identity, "scope": {"project": {"id": self.project}}}},
                    token=False)

    def credential(self, name):
        return call(self.cluster, "host1", "POST", f"{self.path}/application_credentials",
                    {"application_credential": {"name": name, "secret": "s"}}, token=self.token).json()["application_credential"]["id"]


def login_with(cluster, host, credential):
    identity = {"methods": ["application_credential"], "application_credential": {"id": credential, "secret": "s"}}
    return call(cluster, host, "POST", f"{V3}/auth/tokens", {"auth": {"identity": identity}}, token=False).status


def leave_pending(cluster, *request):
    """The leader takes the request into its log, and the follower dies without having answered. Returns (leader, follower).

    The leader writes one entry at a time, so its own commands, such as those that store events, must be over. If one slips in after all,
    the request never reaches the log and is refused, so the scene is set again."""
    def quiet():
        before = cluster.status(leader)["applied"]
        time.sleep(1.5)
        return cluster.status(leader)["applied"] == before

    for _ in range(3):
        leader, follower = in_step(cluster)
        lib.wait_for(quiet, 30)
        with lib.Client(cluster, leader) as client:
            client.call("GET", "/v2/images")
            lib.pause(cluster.host(follower)["pid"])
            reply = client.call(*request)
        if "not known yet" in reply.data.decode():
            cluster.kill(follower)
            return leader, follower
        os.kill(cluster.host(follower)["pid"], signal.SIGCONT)
        assert reply.status == 503 and "no majority" in reply.data.decode(), reply
    raise lib.ClusterFailure("the request never reached the leader's log")


def serving(cluster, results):
    leader, follower = in_step(cluster)
    image = upload(cluster, "demo", visibility="private")
    file, foreign = f"/v2/images/{image}/file", f"/v2/images/{upload(cluster, visibility='private')}/file"
    link = call(cluster, leader, "POST", f"/v1/images/{image}/links", {}).json()["path"]
    revoked = call(cluster, leader, "POST", f"/v1/images/{image}/links", {}).json()
    call(cluster, leader, "DELETE", f"/v1/images/{image}/links/{revoked['id']}")
    deleted = upload(cluster)
    of_deleted = call(cluster, leader, "POST", f"/v1/images/{deleted}/links", {}).json()["path"]
    call(cluster, leader, "DELETE", f"/v2/images/{deleted}")
    missing = {"a revoked link": revoked["path"], "a link to a deleted image": of_deleted, "its links": f"/v1/images/{deleted}/links",
               "its members": f"/v2/images/{deleted}/members"}
    user, disabled = User(cluster, "user"), User(cluster, "disabled")
    credential = user.credential("kept")
    with caches.Cache(cluster, "hv1") as cache:
        leader, follower = leave_pending(cluster, "PATCH", disabled.path, {"user": {"enabled": False}})
        await_outage(cluster, leader)
        token = user.login(leader).headers["X-Subject-Token"]
        results.check("a user logs in", token)
        results.equal("so does an application credential", login_with(cluster, leader, credential), 201)
        results.equal("the token is valid", call(cluster, leader, "GET", f"{V3}/auth/tokens", None, {"X-Subject-Token": token}).status, 200)
        results.equal("it gets the catalog", call(cluster, leader, "GET", f"{V3}/auth/catalog", token=token).status, 200)
        results.check("and a private image", call(cluster, leader, "GET", file, token=token).data == DATA)
        results.equal("but not another project's", call(cluster, leader, "GET", foreign, token=token).status, 404)
        results.check("a link works", call(cluster, leader, "GET", link, token=False).data == DATA)
        for what, path in missing.items():
            results.equal(f"{what}: not found, as with a quorum", call(cluster, leader, "GET", path).status, 404)
        results.equal("a user whose disabling is pending cannot log in", disabled.login(leader).status, 401)
        results.equal("nor download", call(cluster, leader, "GET", file, token=disabled.token).status, 401)
        results.check("the change was not applied", call(cluster, leader, "GET", disabled.path).json()["user"]["enabled"])
        with cache.client() as client:
            results.check("a cache gets a grant", client.call("GET", file, token=token).data == DATA)
            results.equal("but none for that user", client.call("GET", file, token=disabled.token).status, 401)
    cluster.configure(leader, stale_rights_max="5s")
    results.equal("the operator's limit ends logins", user.login(leader).status, 503)
    results.equal("and private downloads", call(cluster, leader, "GET", file, token=token).status, 503)
    results.equal("then it cannot judge a link", call(cluster, leader, "GET", revoked["path"]).status, 503)
    cluster.configure(leader, stale_rights_max="1d")
    cluster.start(follower)
    in_step(cluster)
    results.check("the other host accepts the survivor's token", call(cluster, follower, "GET", file, token=token).data == DATA)


def kill_under_load(cluster, results, role):
    """The host that acknowledges the revocations is killed right after one of them."""
    leader, follower = in_step(cluster)
    dead, survivor = (leader, follower) if role == "leader" else (follower, leader)
    busy, pid = upload(cluster, "demo", visibility="private"), cluster.host(dead)["pid"]
    revoked, last = [], threading.Lock()

    def write(number):
        with contextlib.suppress(*lib.NETWORK_ERRORS), lib.Client(cluster, dead) as client:
            for turn in range(100):
                image = client.create("revoked", visibility="public").json()["id"]
                client.patch(busy, [{"op": "add", "path": f"/writer{number}", "value": str(turn)}])
                hide = [{"op": "replace", "path": "/visibility", "value": "private"}]
                if (client.delete(image) if turn % 2 else client.patch(image, hide)).status < 300:
                    revoked.append(image)
                if len(revoked) >= 40 and last.acquire(blocking=False):
                    os.kill(pid, signal.SIGKILL)

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(write, range(6)))
    assert last.locked(), "the writers ended before the kill"
    cluster.expected_down.add(dead)
    cluster.verb("kill", dead)
    await_outage(cluster, survivor)
    token = cluster.authenticate(survivor, "demo")[0]
    with lib.Client(cluster, survivor) as client:
        results.check(f"without the {role}, an image that was being changed is served",
                      client.call("GET", f"/v2/images/{busy}/file", token=token).data == DATA)
        began = time.monotonic()
        shown = [image for image in revoked if client.call("GET", f"/v2/images/{image}", token=token).status == 200]
        results.equal("every acknowledged revocation counts", shown, [])
        results.check("requests do not wait for a quorum", time.monotonic() - began < len(revoked) / 2)
    return dead, survivor


def pause_for(cluster, host, seconds):
    lib.pause(cluster.host(host)["pid"])
    time.sleep(seconds)
    os.kill(cluster.host(host)["pid"], signal.SIGCONT)


def without_evidence(cluster, results):
    in_step(cluster)
    user = User(cluster, "late")
    dead, survivor = kill_under_load(cluster, results, "follower")
    pause_for(cluster, survivor, 2.5)
    results.equal("a survivor that was paused for a moment accepts logins", user.login(survivor).status, 201)
    pause_for(cluster, survivor, 16)
    results.equal("after more than 15 seconds it accepts none", user.login(survivor).status, 503)
    cluster.start(dead)
    in_step(cluster)
    results.equal("the setting is cleared, as in an upgraded cluster", remedy.on(cluster, survivor, "config", "unset", "survivor_serves").returncode, 0)
    line = lib.wait_until(lambda: next((line for line in remedy.on(cluster, survivor, "doctor", "--json", "--config", cluster.host(survivor)["config_file"])
                                        .stdout.splitlines() if "survivor_serves" in line), None), 30, 0.5)
    remedy.follow(cluster, results, "the other one soon refuses logins", line or "", survivor)
    results.equal("the setting is switched off", call(cluster, survivor, "PUT", "/v1/settings/survivor_serves", {"value": "no"}).status, 204)
    cluster.kill(dead)
    await_outage(cluster, survivor)
    results.equal("then a host in step accepts none either", user.login(survivor).status, 503)


def advice(cluster, results):
    def advised():
        return "SURVIVOR_OFF" in {note["code"] for note in cluster.status(leader)["notes"]}

    leader, follower = in_step(cluster)
    call(cluster, leader, "PUT", "/v1/settings/survivor_serves", {"value": None})
    results.check("the status advises a missing survivor_serves", lib.wait_until(advised, 20))
    cluster.kill(follower)
    lib.wait_for(lambda: not cluster.status(leader)["leader"], 30, 0.2)
    results.check("but not without the quorum that setting it needs", not advised())
    cluster.start(follower)
    in_step(cluster)
    results.equal("the advice works when it is given", call(cluster, leader, "PUT", "/v1/settings/survivor_serves", {"value": "yes"}).status, 204)


def body(cluster, results):
    serving(cluster, results)
    advice(cluster, results)
    dead, _ = kill_under_load(cluster, results, "leader")
    if lib.LONG:
        cluster.start(dead)
        without_evidence(cluster, results)


if __name__ == "__main__":
    # A leader whose follower is paused must stay long enough to take the request of leave_pending.
    raise SystemExit(lib.run_test("survivor", body, hosts=2, settings={"election_ms": "2s"}))
