"""Orders to warm caches, backups and undeletions know which version of a name is listed."""
import concurrent.futures
import json
import os
import pathlib
import time

from lib import machines


def publish(host, name="app"):
    build = pathlib.Path(host.dir, "build.raw")
    build.write_bytes(os.urandom(8192))
    return host.must("image", "upload", build, "--name", name, "--replace").split()[-1]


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


def backups(site, results):
    host, folder = site.cluster(1)[0], os.path.join(site.dir, "backups")

    def extract(word, out):
        code, said = host.command("backup", "extract", folder, word, os.path.join(site.dir, out))
        return json.loads(pathlib.Path(site.dir, out, "image.json").read_bytes()) if code == 0 else said

    good, bad = publish(host), publish(host)
    host.backup("backups", "--data", "--init")
    host.must("image", "set", good, "--replace")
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
            undeletion = hosts[(number + 1) % 3].call("POST", f"/v1/deleted-images/{old}/undelete")
            statuses = [switch.result().status, undeletion.status]
            listed = [image["id"] for image in hosts[0].call("GET", f"/v2/images?name={name}").json()["images"]]
            results.equal("both succeed, and the new version is listed alone", (statuses, listed), ([200, 200], [new]))


if __name__ == "__main__":
    raise SystemExit(machines.run("version_engines", warming, backups, undeletion_beside_a_publication))
