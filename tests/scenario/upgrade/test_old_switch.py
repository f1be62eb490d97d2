"""A host of the previous release switches without the rules for a name's audience. The command refuses it where that
would open the name, or where it would ignore what was asked."""
from lib import machines, releases


def add(host, name, **fields):
    image = host.call("POST", "/v2/images", {
        "name": name, "disk_format": "raw", "container_format": "bare", "owner": "web", **fields}).json()["id"]
    data, kind = bytes(512) + image.encode(), {"Content-Type": "application/octet-stream"}
    assert host.call("PUT", f"/v2/images/{image}/file", data, kind).status == 204
    return image


def listed(host):
    return [image["id"] for image in host.call("GET", "/v2/images?visibility=all&name=app").json()["images"]]


def old_host(site, results):
    (host,) = site.cluster(1, programs=releases.release())
    current, plain, shared = (add(host, name) for name in ("app", "plain", "shared"))
    public = add(host, "public", visibility="public")
    assert host.call("POST", f"/v2/images/{shared}/members", {"member": "partner"}).status == 200
    for what, words in (("a wider build", [public]), ("a build with a further member", [shared]),
                        ("a change of visibility", [public, "--private"])):
        code, said = host.command("image", "set", *words, "--name", "app", "--replace")
        results.equal(f"{what} is refused", (code, "Tessera 2.1" in said, listed(host)), (3, True, [current]))
    host.must("image", "set", plain, "--name", "app", "--replace")
    results.equal("a switch that opens nothing works", listed(host), [plain])
    results.equal("it leaves no history for a rollback", (host.command("image", "rollback", "app")[0], listed(host)),
                  (3, [plain]))
    host.must("image", "set", public, "--name", "app", "--replace", "--public")
    results.equal("a wider build is published if that is asked for", listed(host), [public])
    host.must("image", "set", "app", "--private")
    results.equal("closing the name closes all its versions",
                  {host.call("GET", f"/v2/images/{image}").json()["visibility"] for image in (current, plain, public)},
                  {"private"})


if __name__ == "__main__":
    raise SystemExit(machines.run("old_switch", old_host))
