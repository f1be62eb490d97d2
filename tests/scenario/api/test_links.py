"""Links give an image to whoever has the URL, on every host, and give nothing away once they have ended."""
import email.utils
import json
import pathlib
import random
import subprocess

import lib
from lib.link_calls import DATA, V3, Links, account
from lib.tenant_shell import Shell


def dates(links, results, link):
    """What tools expect of an ordinary web server."""
    def get(**headers):
        reply = links.get(link["path"], **{name.replace("_", "-"): value for name, value in headers.items()})
        return reply.status, len(reply.data)

    date = {k.lower(): v for k, v in links.get(link["path"], method="HEAD").headers.items()}["last-modified"]
    earlier, later = (email.utils.formatdate(email.utils.parsedate_to_datetime(date).timestamp() + n, usegmt=True) for n in (-1, 1))
    whole, unchanged = (200, len(DATA)), (304, 0)
    results.equal("If-Modified-Since", [get(If_Modified_Since=d) for d in (earlier, date, later, "soon")], [whole, unchanged, unchanged, whole])
    results.equal("If-None-Match goes before it", get(If_Modified_Since=date, If_None_Match='"other"'), whole)
    results.equal("If-Range with a date", [get(If_Range=d, Range="bytes=5-9") for d in (earlier, date, later)], [whole, (206, 5), whole])
    results.equal("several ranges get the whole file", get(Range="bytes=0-1,5-9"), whole)
    wget = ["wget", "-N", "--no-proxy", "--ca-certificate", f"{links.cluster.dir}/ca.pem", "-P", links.cluster.dir, link["url"]]
    said = [subprocess.run(wget + more, capture_output=True, text=True, timeout=60, check=True, env={"LC_ALL": "C"}).stderr
            for more in ([], [], ["--no-if-modified-since"])]
    results.equal("wget -N downloads it once", [" saved " in text for text in said], [True, False, False])


def requests(links, results, owner, image):
    route, link = f"/v1/images/{image}/links", links.make(owner, image)
    path = link["path"]
    links.works("on every host", link)
    results.check("it ends in a plain file name", link["url"].endswith("/Ubuntu-24.04-x.raw"), link["file_name"])
    part, head = links.get(path, Range="bytes=5-9"), links.get(path, method="HEAD")
    results.equal("Range", (part.status, part.data), (206, DATA[5:10]))
    results.equal("HEAD", (head.status, {k.lower(): v for k, v in head.headers.items()}["content-length"]), (200, str(len(DATA))))
    dates(links, results, link)
    results.equal("it only reads", [links.get(path, method=m).status for m in ("PUT", "DELETE")], [405, 405])
    seed = lib.seed_from_environment()
    dice = random.Random(seed)
    altered = [path[:i] + dice.choice(["", path[i] * 2, *"0aF".replace(path[i], "")]) + path[i + 1:]
               for i in range(len("/v1/links/"), len(path)) if path[i] != "/"]
    results.equal(f"each character counts (seed {seed})", [p for p in altered if not links.is_dead(p)], [])
    wrong = [[1], {"second": 5}, *({"seconds": s} for s in (0, -1, "5", 1.5, 2 ** 62)),
             *({"file_name": n} for n in ("", "..", "a/b", 'a"\r\nb', "x" * 101, 7))]
    results.equal("wrong requests", {links.call(owner, "POST", route, body).status for body in wrong}, {400})
    results.equal("a repeated request gets the same link", *(links.make(owner, image, {"Idempotency-Key": "k"}) for _ in range(2)))
    links.ok(owner, "DELETE", f"{route}/{link['id']}")
    links.dead("revoked", link)
    links.dead("expired", links.make(owner, image, seconds=1), 30)
    results.equal("neither is listed", len(links.ok(owner, "GET", route)["links"]), 1)


def rights(links, results, admin, owner, image):
    project = links.ok(admin, "POST", V3 + "/projects", {"project": {"name": "guests"}})["project"]["id"]
    user = links.ok(admin, "POST", V3 + "/users", {"user": {"name": "gus", "password": "gus-secret"}})["user"]["id"]
    role = f"{V3}/projects/{project}/users/{user}/roles/" + links.ok(admin, "GET", V3 + "/roles?name=member")["roles"][0]["id"]
    route, members = f"/v1/images/{image}/links", f"/v2/images/{image}/members"

    def login():
        links.ok(admin, "PUT", role)
        auth = {"identity": {"methods": ["password"], "password": {"user": {"id": user, "password": "gus-secret"}}}, "scope": {"project": {"id": project}}}
        return {k.lower(): v for k, v in links.call(False, "POST", V3 + "/auth/tokens", {"auth": auth}).headers.items()}["x-subject-token"]

    guest = login()
    links.ok(owner, "POST", members, {"member": project})
    link, admins = links.make(guest, image), links.make(admin, image)
    results.equal("a member lists only its own links", [one["id"] for one in links.ok(guest, "GET", route)["links"]], [link["id"]])
    results.equal("and revokes no others", links.call(guest, "DELETE", f"{route}/{admins['id']}").status, 404)
    results.equal("the owner revokes a member's link", links.call(owner, "DELETE", f"{route}/{links.make(guest, image)['id']}").status, 204)
    links.ok(owner, "POST", f"/v2/images/{image}/actions/deactivate")
    links.dead("deactivated", link)
    links.dead("deactivated, and made by an administrator", admins)
    links.ok(owner, "POST", f"/v2/images/{image}/actions/reactivate")
    links.ok(guest, "DELETE", V3 + "/auth/tokens", headers={"X-Subject-Token": guest})
    links.works("after a logout", link)
    links.ok(owner, "DELETE", f"{members}/{project}")
    links.dead("unshared", link)
    links.ok(owner, "POST", members, {"member": project})
    for why, request in (("the role was removed", ("DELETE", role)),
                         ("the password was changed", ("PATCH", f"{V3}/users/{user}", {"user": {"password": "another-secret"}}))):
        link = links.make(login(), image)
        links.ok(admin, *request)
        links.dead(why, link)


def listing(cluster, links, results, admin, owner):
    """The list judges a link as a download does."""
    image, project = links.image(owner), links.ok(admin, "POST", V3 + "/projects", {"project": {"name": "partners"}})["project"]["id"]
    route, members = f"/v1/images/{image}/links", f"/v2/images/{image}/members"

    def listed(token, field="works"):
        return {one["id"]: one[field] for one in links.ok(token, "GET", route)["links"]}

    def in_table():
        return [line.split()[3] for line in shell(f"tessera image links {image}").splitlines()]

    shell = Shell(cluster, results, cluster.environment("host1", OS_USERNAME="ann", OS_PASSWORD="a-secret", OS_PROJECT_NAME="partners"))
    links.ok(owner, "POST", members, {"member": project})
    ann, bob = (account(links, admin, name, project, "member") for name in ("ann", "bob"))
    first, second = links.make(ann, image), links.make(ann, image)
    for who, token, name in (("a colleague", bob, "ann"), ("an administrator", admin, "ann"), ("the image's owner", owner, None)):
        results.equal(f"the maker's name for {who}", listed(token, "user_name")[first["id"]], name)
    results.equal("the owner does not get the maker's id either", set(listed(owner, "user").values()), {None})
    results.equal("links that work are listed so", set(listed(owner).values()), {True})
    results.equal("also by the command", in_table(), ["WORKS", "yes", "yes"])
    links.ok(owner, "DELETE", f"{members}/{project}")
    results.equal("those that may work again stay listed, but not as working", listed(owner), {first["id"]: False, second["id"]: False})
    results.equal("also for their project, which no longer sees the image", listed(ann), listed(owner))
    results.equal("and in the command's table", in_table(), ["WORKS", "no", "no"])
    shell(f"tessera image unlink {image} {first['id']}")
    links.ok(bob, "DELETE", f"{route}/{second['id']}")
    results.equal("without links, the image does not exist for that project", links.call(ann, "GET", route).status, 404)
    links.ok(owner, "POST", members, {"member": project})
    links.dead("it was revoked while the image was out of reach", first)
    ends = {"a new password": lambda user: [("PATCH", f"{V3}/users/{user}", {"user": {"password": "another-secret"}})],
            "the deletion of its maker": lambda user: [("DELETE", f"{V3}/users/{user}")],
            "its project was disabled": lambda _: [("PATCH", f"{V3}/projects/{project}", {"project": {"enabled": on}}) for on in (False, True)]}
    for why, requests_for in ends.items():
        link = links.make(account(links, admin, lib.new_id(), project, "member"), image)
        for request in requests_for(link["user"]):
            links.ok(admin, *request)
        links.dead(why, link)
        results.equal(f"it is not listed after {why}", listed(owner), {})


def secrecy(links, results, admin, image):
    queued = links.ok(admin, "POST", "/v2/images", {"disk_format": "raw", "container_format": "bare"})["id"]
    refusal = links.call(admin, "POST", f"/v2/images/{queued}/import", {"method": {"name": "web-download", "uri": links.make(admin, image)["url"]}})
    results.check("events tell of links", lib.wait_until(lambda: b"image.link_revoked" in links.call(admin, "GET", "/v1/events").data, 30))
    texts = [links.call(admin, "GET", path).data.decode() for path in ("/v1/events", "/metrics", f"/v1/images/{image}/links")]
    texts += [refusal.data.decode(), *(pathlib.Path(host["log_file"]).read_text(encoding="utf-8") for host in links.cluster.hosts())]
    results.equal("no log, event, metric, list or error has a secret", [s for s in links.signatures if s in json.dumps(texts)], [])


def without_quorum(cluster, links, results, owner):
    """A host that may have missed a link must not report that all links are revoked."""
    image = links.image(owner)
    shell = Shell(cluster, results, {"TESSERA_SOCKET": cluster.host("host3")["admin_socket"]})
    shell(f"tessera image links {image}")
    cluster.kill("host1", "host2")
    shell.refused(f"tessera image unlink {image} --all", 4, "nothing was revoked")


def body(cluster, results):
    links, admin, owner = Links(cluster, results), cluster.token("host1"), cluster.token("host1", "demo")
    image = links.image(owner, '../Ubuntu 24.04 "\u00fcx"')
    requests(links, results, owner, image)
    rights(links, results, admin, owner, image)
    listing(cluster, links, results, admin, owner)
    secrecy(links, results, admin, image)
    link = links.make(owner, image)
    links.ok(owner, "DELETE", f"/v2/images/{image}")
    links.dead("the image was deleted", link)
    without_quorum(cluster, links, results, owner)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("links", body, settings={"log_level": "debug"}))
