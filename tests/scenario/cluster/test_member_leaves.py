"""A member leaves a name with 300 versions and a webhook, while a clean-up runs and a host dies.

The hosts remove it in several changes of the log. If the removal succeeds, the project reads none of the versions. If
it fails, the same request can be repeated."""
import concurrent.futures
import contextlib
import http.server
import json
import os

import lib
from lib import file_server, remedy, tenants
from lib.mirrors import Site, upload

VERSIONS, KEPT = 300, 200
NOTE = "x" * 2000  # a notice has the properties of its image, so that all of them do not fit into one change


class Receiver(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    removals = set()  # (image, project)

    def log_message(self, *_):
        pass

    def do_POST(self):
        notice = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if notice["event_type"] == "image.member.delete":
            Receiver.removals.add((notice["payload"]["image_id"], notice["payload"]["member_id"]))
        self.send_response(204)
        self.end_headers()


class Name:
    """Each of the @teams is a member of all its versions, of which the last one is listed."""

    def __init__(self, cluster, teams):
        self.cluster = cluster
        with Site(cluster) as site:
            self.tokens = {team: tenants.token_in_new_project(site.call, team) for team in teams}
            self.projects = {p["name"]: p["id"] for p in site.must("GET", "/identity/v3/projects")["projects"]}
            self.versions = []
            for number in range(VERSIONS):
                self.versions.append(upload(site, "app", bytes(512) + os.urandom(512), os_hidden=True, note=NOTE))
                site.must("POST", f"/v1/images/{self.versions[-1]}/replace")
                for team in teams if number == 0 else ():
                    site.share(self.versions[0], self.projects[team])

    def remove(self, host, team):
        """Asks as a stock client does. Returns the status, or None if the hosts could not finish it."""
        path = f"/v2/images/{self.versions[-1]}/members/{self.projects[team]}"
        with contextlib.suppress(*lib.NETWORK_ERRORS), lib.Client(self.cluster, host) as client:
            status = client.call("DELETE", path, timeout=120).status
            return status if status < 500 else None
        return None

    def clean_up(self, host, keep):
        return remedy.on(self.cluster, host, "image", "delete", "--hidden", "--owner", "admin", "--name", "app",
                         "--keep", keep, "--yes")

    def read_by(self, host, team):
        with lib.Client(self.cluster, host) as client:
            return {image for image in self.versions
                    if client.call("GET", f"/v2/images/{image}/file", token=self.tokens[team]).status != 404}

    def await_first_loss(self, host, team):
        """Returns as soon as the hosts have begun with the hidden versions."""
        path = f"/v2/images/{self.versions[-2]}/members/{self.projects[team]}"
        with lib.Client(self.cluster, host) as client:
            lib.wait_for(lambda: client.call("GET", path).status == 404, 120, 0.001)


def leaves_while_a_host_dies(name, results, team, asked, victim, keep):
    cluster = name.cluster
    other = next(host for host in cluster.names() if host not in (asked, victim))
    with concurrent.futures.ThreadPoolExecutor(2) as pool, lib.Client(cluster, other) as client:
        doomed = name.versions[-keep - 2]  # the clean-up begins with the newest
        clean_up = pool.submit(name.clean_up, other, keep)
        lib.wait_for(lambda: client.show(doomed).status == 404 or clean_up.done(), 120, 0.005)
        removal = pool.submit(name.remove, asked, team)
        name.await_first_loss(other, team)
        results.note(f"{victim} dies. Done so far: the removal {removal.done()}, the clean-up {clean_up.done()}")
        cluster.kill(victim)
        if removal.result():
            results.equal(f"the removal of {team} succeeds", removal.result(), 204)
        else:  # the first request may have come to its end without an answer
            status = lib.wait_until(lambda: name.remove(other, team), 120, 0.2)
            results.check(f"the removal of {team} can be repeated", status in (204, 404), str(status))
        results.equal(f"and {team} reads no version", name.read_by(other, team), set())
        results.equal("the clean-up succeeds", clean_up.result().returncode, 0)
    cluster.start(victim)
    cluster.settle()
    left = name.read_by(victim, "stays")
    results.equal("the other member reads all that are left", left, set(name.versions[-keep - 1:]))
    results.equal(f"{team} reads none at the host that has died either", name.read_by(victim, team), set())
    expected = {(image, name.projects[team]) for image in left}
    results.check("the webhook hears of each version", lib.wait_until(lambda: expected <= Receiver.removals, 120),
                  f"{len(expected - Receiver.removals)} are missing")


def body(cluster, results):
    name = Name(cluster, ("stays", "red", "blue"))
    cluster.settle()
    url = f"http://127.0.0.1:{file_server.serve(Receiver)}/"
    results.equal("a webhook is set", remedy.on(cluster, "host1", "config", "set", "webhook_url", url).returncode, 0)
    results.equal("a member reads all versions", name.read_by("host1", "red"), set(name.versions))
    leader = cluster.leader()
    follower = next(host for host in cluster.names() if host != leader)
    results.note("the leader dies")
    leaves_while_a_host_dies(name, results, "red", follower, leader, (VERSIONS + KEPT) // 2)
    results.note("the host that was asked dies")
    leaves_while_a_host_dies(name, results, "blue", leader, leader, KEPT)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("member_leaves", body, hosts=3))
