"""Makes and uses download links, and the accounts that own them."""
import lib

DATA = bytes(lib.Body(1, 70_000))
V3 = "/identity/v3"


class Links:
    """Makes and uses links, and remembers their signatures."""

    def __init__(self, cluster, results):
        self.cluster, self.results, self.signatures = cluster, results, []
        self.nothing = self.get("/v1/links/none/none")

    def call(self, token, method, path, body=None, host="host1", headers=None):
        with lib.Client(self.cluster, host) as client:
            return client.call(method, path, body, headers, token)

    def ok(self, *request, **more):
        reply = self.call(*request, **more)
        assert reply.status < 300, (request[1:3], reply)
        return reply.json() if reply.data else None

    def get(self, path, host=None, method="GET", **headers):
        return self.call(False, method, path, host=host or self.cluster.names()[-1], headers=headers)

    def image(self, token, name="disk"):
        image = self.ok(token, "POST", "/v2/images", {"name": name, "disk_format": "raw", "container_format": "bare"})["id"]
        self.ok(token, "PUT", f"/v2/images/{image}/file", DATA, headers={"Content-Type": "application/octet-stream"})
        return image

    def make(self, token, image, headers=None, **body):
        link = self.ok(token, "POST", f"/v1/images/{image}/links", body, headers=headers)
        self.signatures.append(link["path"].split("/")[3].removeprefix(link["id"]))
        assert "seconds" in body or self.get(link["path"]).data == DATA
        return link

    def is_dead(self, path):
        reply = self.get(path, Range="bytes=1-")
        return (reply.status, reply.data, sorted(reply.headers)) == (404, self.nothing.data, sorted(self.nothing.headers))

    def dead(self, why, link, seconds=0):
        gone = self.is_dead(link["path"]) or seconds and lib.wait_until(lambda: self.is_dead(link["path"]), seconds, 0.2)
        self.results.check(f"a link gives nothing away: {why}", gone and self.get(link["path"], method="HEAD").status == 404)

    def works(self, when, link):
        self.results.check(f"a link works {when}", all(self.get(link["path"], host).data == DATA for host in self.cluster.names()))


def account(api, admin, name, project, role):
    user = api.ok(admin, "POST", V3 + "/users", {"user": {"name": name, "password": "a-secret"}})["user"]["id"]
    api.ok(admin, "PUT", f"{V3}/projects/{project}/users/{user}/roles/" + api.ok(admin, "GET", f"{V3}/roles?name={role}")["roles"][0]["id"])
    auth = {"identity": {"methods": ["password"], "password": {"user": {"id": user, "password": "a-secret"}}}, "scope": {"project": {"id": project}}}
    return {k.lower(): v for k, v in api.call(False, "POST", V3 + "/auth/tokens", {"auth": auth}).headers.items()}["x-subject-token"]
