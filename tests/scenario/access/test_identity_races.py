"""Two changes of the directory that meet on different hosts have the result of one after the other."""
import concurrent.futures
import time

import lib
from lib.link_calls import V3, Links, account

PASSWORD = "a-secret"
DELAYS = (0, 0.002, 0.005, 0.01, 0.02, 0.035, 0.05, 0.08)  # the hash of a secret takes about 50 ms


class Directory:
    def __init__(self, cluster, results):
        self.api, self.admin, self.results = Links(cluster, results), cluster.token("host1"), results
        self.project = self.make("project")

    def make(self, kind, **fields):
        return self.api.ok(self.admin, "POST", f"{V3}/{kind}s", {kind: {"name": lib.new_id(), **fields}})[kind]["id"]

    def member(self):
        """(id, token) of a new user."""
        token = account(self.api, self.admin, name := lib.new_id(), self.project, "member")
        return self.api.ok(self.admin, "GET", f"{V3}/users?name={name}")["users"][0]["id"], token

    def logs_in(self, method, **secret):
        return self.api.call(False, "POST", V3 + "/auth/tokens", {"auth": {"identity": {"methods": [method], method: secret}}}).status == 201

    def race(self, delay, token, request, admins_request):
        """The reply to the first request. The administrator's goes to another host, and must succeed."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            first = pool.submit(self.api.call, token, *request)
            time.sleep(delay)
            self.api.ok(self.admin, *admins_request, host="host2")
        return first.result()


def new_credential(user):
    return "POST", f"{V3}/users/{user}/application_credentials", {"application_credential": {"name": lib.new_id()}}


def credential_survives_disabling(d, delay):
    user, token = d.member()
    reply = d.race(delay, token, new_credential(user), ("PATCH", f"{V3}/users/{user}", {"user": {"enabled": False}}))
    d.api.ok(d.admin, "PATCH", f"{V3}/users/{user}", {"user": {"enabled": True}})
    assert reply.status in (201, 401), reply
    return d.api.ok(d.admin, "GET", f"{V3}/users/{user}/application_credentials")["application_credentials"]


def credential_outlives_its_user(d, delay):
    user, token = d.member()
    d.race(delay, token, new_credential(user), ("DELETE", f"{V3}/users/{user}"))
    return d.api.ok(d.admin, "GET", f"{V3}/users/{user}/application_credentials")["application_credentials"]


def change_of_password_undoes_a_reset(d, delay):
    user, token = d.member()
    change = "POST", f"{V3}/users/{user}/password", {"user": {"original_password": PASSWORD, "password": "from-the-user"}}
    d.race(delay, token, change, ("PATCH", f"{V3}/users/{user}", {"user": {"password": "from-the-reset"}}))
    return not d.logs_in("password", user={"id": user, "password": "from-the-reset"})


def entry_outlives_its_domain(d, delay):
    left = []
    for kind in ("user", "project"):
        domain = d.make("domain", enabled=False)
        d.race(delay / 10, d.admin, ("POST", f"{V3}/{kind}s", {kind: {"name": "late", "domain_id": domain}}), ("DELETE", f"{V3}/domains/{domain}"))
        left += d.api.ok(d.admin, "GET", f"{V3}/{kind}s?domain_id={domain}")[kind + "s"]
    return left


def role_outlives_its_user(d, delay):
    user, role = d.make("user"), d.api.ok(d.admin, "GET", V3 + "/roles?name=member")["roles"][0]["id"]
    d.race(delay / 10, d.admin, ("PUT", f"{V3}/projects/{d.project}/users/{user}/roles/{role}"), ("DELETE", f"{V3}/users/{user}"))
    return d.api.ok(d.admin, "GET", f"{V3}/role_assignments?user.id={user}")["role_assignments"]


def parallel_creations(d):
    def events():
        return d.api.ok(d.admin, "GET", "/v1/events?limit=500")["events"]

    user, token = d.member()
    requests = [(token, *new_credential(user)) for _ in range(4)] + [(d.admin, "POST", V3 + "/users", {"user": {"name": lib.new_id()}}) for _ in range(20)]
    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        replies = [pool.submit(d.api.call, *request, host=f"host{1 + n % 2}") for n, request in enumerate(requests)]
    d.results.equal("creations under one parent do not conflict", {reply.result().status for reply in replies}, {201})
    last = d.make("project")  # its event is stored after the others
    lib.wait_for(lambda: last in str(events()), 30)
    kinds = {event["kind"] for event in events()}
    d.results.equal("and no event calls a parent changed", kinds & {"user.changed", "project.changed", "domain.changed"}, set())


def body(cluster, results):
    d = Directory(cluster, results)
    parallel_creations(d)
    for fault in (credential_survives_disabling, credential_outlives_its_user, change_of_password_undoes_a_reset, entry_outlives_its_domain, role_outlives_its_user):
        results.equal("no " + fault.__name__.replace("_", " "), [delay for delay in DELAYS if fault(d, delay)], [])


if __name__ == "__main__":
    raise SystemExit(lib.run_test("identity_races", body, hosts=2))
