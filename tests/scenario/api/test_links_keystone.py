"""With a real Keystone, a link outlives its maker's token, and ends with its maker's rights."""
import lib
from lib import fake_keystone
from lib.link_calls import DATA, Links
from lib.real_keystone import RealKeystone
from lib.tenant_shell import Shell

LONG_ONLY = True
WEEK = 7 * 86400


def trusts(keystone, links, token, image, trustor, project):
    """Heat and Magnum act for a user with a trust."""
    trustee = keystone.user("heat", "secret")

    def link_by_trust(impersonation=True, **fields):
        trust = {"trustor_user_id": trustor, "trustee_user_id": trustee, "project_id": project, "impersonation": impersonation,
                 "roles": [{"id": keystone.role("member")}], **fields}
        made = keystone.call("POST", "/v3/OS-TRUST/trusts", {"trust": trust}, token)[2]["trust"]["id"]
        link = links.make(keystone.login("heat", "secret", scope={"OS-TRUST:trust": {"id": made}})[0], image, seconds=WEEK)
        links.works("while its trust lasts", link)
        return f"/v3/OS-TRUST/trusts/{made}", link

    end = fake_keystone.at(86400)
    links.results.equal("a link expires with its trust", link_by_trust(expires_at=end)[1]["expires_at"][:19], end[:19])
    for impersonation in (True, False):
        trust, link = link_by_trust(impersonation)
        keystone.call("DELETE", trust, token=token)
        links.dead("its trust was deleted", link, 30)
    link = link_by_trust()[1]
    keystone.call("PATCH", f"/v3/users/{trustee}", {"user": {"enabled": False}})
    links.dead("the trustee is disabled", link, 30)


def body(keystone, service, cluster, results):
    links, project, user = Links(cluster, results), keystone.project("alpha"), keystone.user("alice", "secret")
    group = keystone.ensure("groups", "group", "builders", domain_id="default")["id"]
    membership = f"/v3/groups/{group}/users/{user}"
    keystone.call("PUT", f"/v3/projects/{project}/groups/{group}/roles/{keystone.role('member')}")
    keystone.call("PUT", membership)
    token = keystone.login("alice", "secret", "alpha")[0]
    image = links.image(token)

    bound_token = keystone.login("alice", "secret", "alpha")[0]
    bound = links.make(bound_token, image, seconds=WEEK)
    links.works("if the service user may only check tokens", bound)
    keystone.revoke(bound_token)
    links.dead("the token that it depends on was revoked", bound, 30)

    keystone.grant(service, keystone.project("service"), "admin")
    cluster.stop("host1")
    cluster.start("host1")
    link = links.make(token, image, seconds=WEEK)
    results.check("only the first link was cut short", bound["ends_with_login"] and not link["ends_with_login"] and
                  bound["expires_at"][:10] < link["expires_at"][:10], f"{bound['expires_at']} {link['expires_at']}")

    credentials = f"/v3/users/{user}/application_credentials"
    made = keystone.call("POST", credentials, {"application_credential": {"name": "ci"}}, token)[2]["application_credential"]
    robot = keystone.login(identity={"methods": ["application_credential"], "application_credential": {k: made[k] for k in ("id", "secret")}})[0]
    robots = links.make(robot, image)
    results.equal("a credential's link needs no token", robots["ends_with_login"], False)
    keystone.call("DELETE", f"{credentials}/{made['id']}")
    links.dead("its application credential was deleted", robots, 30)

    trusts(keystone, links, token, image, user, project)

    beta = keystone.project("beta")
    keystone.grant(user, beta, "reader")
    alice = Shell(cluster, results, keystone.environment("alice", "secret", "alpha", OS_CACERT=f"{cluster.dir}/ca.pem"))
    share = f"tessera --url {cluster.host('host1')['api_url']} image share {image}"
    results.check("the command resolves a name in Keystone", beta in alice(f"{share} beta"))
    alice.refused(f"{share} service", 3, "cannot look up")

    leaver = keystone.login("alice", "secret", "alpha")[0]
    links.ok(leaver, "GET", "/v2/images")
    links.ok(leaver, "DELETE", "/identity/v3/auth/tokens", headers={"X-Subject-Token": leaver})
    results.equal("the host that has passed on a logout refuses the token", links.call(leaver, "GET", "/v2/images").status, 401)

    keystone.revoke(token)
    assert lib.wait_until(lambda: links.call(token, "GET", "/v2/images").status == 401, 30, 0.3)
    links.works("after a logout", link)
    changes = [("the user left the group", ("DELETE", membership), ("PUT", membership))]
    changes += [(f"the {kind} is disabled", *(("PATCH", f"/v3/{kind}s/{which}", {kind: {"enabled": on}}) for on in (False, True)))
                for kind, which in (("user", user), ("project", project))]

    def listed_as(works):
        """The list may have asked Keystone with another link of that maker, whose answer is kept a little longer."""
        return lib.wait_until(lambda: [one["works"] for one in cluster.tessera("host1", "image", "links", image) if one["id"] == link["id"]] == [works], 30, 0.3)

    results.check("it is listed as working", listed_as(True))
    for why, do, undo in changes:
        keystone.call(*do)
        links.dead(why, link, 30)
        results.check("the list says so", listed_as(False))
        keystone.call(*undo)
        results.check("until that is undone", lib.wait_until(lambda: links.get(link["path"]).data == DATA, 30, 0.3))
    keystone.kill()
    results.check("without Keystone it gets 503", lib.wait_until(lambda: links.get(link["path"]).status == 503, 30, 0.3))
    results.check("and the list says that it is unknown", listed_as(None))


def main():
    with RealKeystone() as keystone:
        service = keystone.service_user(roles=("service",))
        return lib.run_test("links_keystone", lambda *given: body(keystone, service, *given), hosts=2,
                            settings=keystone.settings(keystone_cache_ms="1s", keystone_timeout_ms="30s"))


if __name__ == "__main__":
    raise SystemExit(main())
