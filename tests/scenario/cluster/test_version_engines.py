"""Orders to warm caches, backups and undeletions know which version of a name is listed."""
import concurrent.futures
import json
import os
import pathlib
import time

from lib import machines


def publish(host, name="app", *options):
    build = pathlib.Path(host.dir, "build.raw")
    build.write_bytes(os.urandom(8192))
    return host.must("image", "upload", build, "--name", name, "--replace", *options).split()[-1]


def covered(host):
    orders = host.call("GET", "/v1/cache-orders").json()["orders"]
    return sorted((order.get("image_name", ""), [image["id"] for image in order["images"]]) for order in orders)


def warming(site, results):
    host = site.cluster(1)[0]
    first = publish(host)
    for word in ("app", first):
        host.must("cache", "warm", word, "--all")
    second = publish(host)
    results.equal("an order follows a name, and not an id", covered(host), [("", [first]), ("app", [second])])
    results.check("the list tells the two apart", f"{first} (app)" in host.must("cache", "orders"))
    host.must("cache", "warm", "app", "--all")
    results.equal("the same command joins the same order", len(covered(host)), 2)

    host.create("app")
    for _ in range(60):
        image = host.call("POST", "/v2/images", {"name": "app", "owner": "tenant", "disk_format": "raw",
                                                 "container_format": "bare"}).json()["id"]
        host.call("PUT", f"/v2/images/{image}/file", b"theirs", {"Content-Type": "application/octet-stream"})
    results.equal("neither an unfinished upload nor another owner takes it over", covered(host)[1], ("app", [second]))
    bodies = ({"image": first, "follow": True}, {"tag": "x", "follow": True}, {"image": second, "follow": "yes"})
    results.equal("only a listed image can be followed",
                  [host.call("POST", "/v1/cache-orders", {**body, "all": True}).status for body in bodies],
                  [409, 400, 400])
    other = host.call("POST", "/v1/cache-orders", {"image": image, "follow": True, "all": True})
    results.equal("another owner's name gets an order of its own", (other.status, len(covered(host))), (200, 3))


def warming_what_moves(site, results):
    host = site.cluster(1)[0]
    project = json.loads(host.must("project", "create", "heir", "--json"))["id"]
    build = publish(host, "app-1")
    host.must("cache", "warm", "app-1", "--all")
    host.must("image", "set", "app-1", "--name", "app", "--replace")
    results.equal("a build that was warmed stays so when it is published", covered(host), [("app-1", [build])])
    host.must("cache", "warm", "app", "--all")
    publish(host)
    results.check("until it is replaced, which the list says", "covers nothing" in host.command("cache", "orders")[1])

    host.must("image", "delete", build)
    host.must("image", "set", "app", "--owner", project)
    later = host.upload(seed=1)[0]
    host.must("image", "set", later, "--owner", project)
    host.must("image", "set", later, "--name", "app", "--replace")
    results.equal("an order goes along to the name's new owner", covered(host), [("app", [later]), ("app-1", [])])


def backups(site, results):
    host, folder = site.cluster(1)[0], os.path.join(site.dir, "backups")

    def extract(word, out):
        code, said = host.command("backup", "extract", folder, word, os.path.join(site.dir, out))
        return json.loads(pathlib.Path(site.dir, out, "image.json").read_bytes()) if code == 0 else said

    good, bad = publish(host), publish(host)
    host.backup("backups", "--data", "--init")
    host.must("image", "rollback", bad)
    host.backup("backups", "--data")
    images = json.loads(host.must("backup", "images", folder, "--json"))["images"]
    results.equal("the JSON says which version is hidden", {image["id"]: image["os_hidden"] for image in images},
                  {good: False, bad: True})
    rows = host.must("backup", "images", folder).splitlines()
    results.equal("and so does the table", [row.split()[0] for row in rows if "hidden" in row], [bad])
    results.equal("a name means its listed version", extract("app", "by-name")["id"], good)
    results.equal("an id means a hidden one, with its history", extract(bad, "by-id")["os_glance_version_state"],
                  "withdrawn")

    host.must("image", "set", good, "--hidden")
    host.backup("backups", "--data")
    said = extract("app", "none")
    results.check("a name means no hidden version, even if an older backup lists it",
                  "hidden" in said and good in said and bad in said, said)


def undeletion_beside_a_publication(site, results):
    """Both find no listed version. The name must end as if one of them had come first."""
    hosts = site.cluster(3)
    hosts[0].must("config", "set", "delete_delay", "1d")
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for number in range(10):
            name = f"back-{number}"
            old, new = publish(hosts[0], name), hosts[0].upload(seed=number)[0]
            hosts[0].must("image", "delete", old)
            switch = pool.submit(hosts[number % 3].call, "POST", f"/v1/images/{new}/replace?name={name}")
            time.sleep(number / 1000)  # each round tries another moment
            request = ("POST", f"/v1/deleted-images/{old}/undelete", None, {"Idempotency-Key": name})
            undeletion = hosts[(number + 1) % 3].call(*request)
            results.equal("a repeated undeletion gets the same image", hosts[(number + 2) % 3].call(*request).data,
                          undeletion.data)
            statuses = [switch.result().status, undeletion.status]
            listed = [image["id"] for image in hosts[0].call("GET", f"/v2/images?name={name}").json()["images"]]
            results.equal("both succeed, and the new version is listed alone", (statuses, listed), ([200, 200], [new]))


def undeletion_of_a_wider_version(site, results):
    """The switch may not hide a public version. If it finds one only afterwards, it has to give way."""
    hosts = site.cluster(3)
    hosts[0].must("config", "set", "delete_delay", "1d")
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for number in range(20):
            name = f"wide-{number}"
            old, new = publish(hosts[0], name, "--public"), hosts[0].upload(seed=number)[0]
            hosts[0].must("image", "delete", old)
            before = hosts[0].call("GET", f"/v2/images/{new}").json()
            undeletion = pool.submit(hosts[(number + 1) % 3].call, "POST", f"/v1/deleted-images/{old}/undelete")
            time.sleep(number / 4000)  # each round tries another moment
            switch = ("POST", f"/v1/images/{new}/replace?name={name}", None, {"Idempotency-Key": name})
            status = hosts[number % 3].call(*switch).status
            results.equal("the undeletion succeeds", undeletion.result().status, 200)
            again = hosts[(number + 2) % 3].call(*switch)
            results.equal("a repeated switch gets the same status", again.status, status)
            listed = [image["id"] for image in hosts[0].call("GET", f"/v2/images?name={name}").json()["images"]]
            results.check("the name has one match, which the switch's reply tells",
                          (status, listed) in ((200, [new]), (409, [old])), f"{status} {listed}")
            after = hosts[0].call("GET", f"/v2/images/{new}").json()
            results.check("a refused switch leaves its image as it was",
                          status == 200 or after | {"updated_at": ""} == before | {"updated_at": ""}, str(after))


def repeated_undeletion(site, results):
    host = site.cluster(1)[0]
    host.must("config", "set", "delete_delay", "1d")
    old, _ = publish(host), publish(host)
    host.must("image", "delete", old)
    first, again = (host.call("POST", f"/v1/deleted-images/{old}/undelete", None, {"Idempotency-Key": "once"})
                    for _ in range(2))
    results.equal("a repeated undeletion gets the first answer", (again.status, again.data), (200, first.data))


def repeated_switch_without_quorum(site, results):
    hosts = site.cluster(3)
    switch = ("POST", f"/v1/images/{hosts[0].upload(seed=1)[0]}/replace?name=app", None, {"Idempotency-Key": "once"})
    results.equal("the switch succeeds", hosts[0].call(*switch).status, 200)
    for host in hosts[1:]:
        host.kill()
    again = hosts[0].call(*switch)
    results.check("a host that cannot know the end of a switch does not deny its change",
                  again.status == 503 and b"how the first one ended" in again.data, str(again.data))


if __name__ == "__main__":
    raise SystemExit(machines.run("version_engines", warming, warming_what_moves, backups,
                                  undeletion_beside_a_publication, undeletion_of_a_wider_version, repeated_undeletion,
                                  repeated_switch_without_quorum))
