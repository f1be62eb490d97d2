"""public_endpoint with a path, as behind a proxy that serves several services under one name and passes paths on as they are."""
import os
import subprocess
import sys

import lib

PREFIX = "/glance"


def openstack(cluster, name, *words):
    environment = cluster.environment(name, OS_AUTH_URL=cluster.host(name)["api_url"] + PREFIX + "/identity/v3")
    return subprocess.run(["openstack", *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env=environment, timeout=120, check=False)


def test(cluster, results):
    name = cluster.names()[0]
    url = cluster.host(name)["api_url"]
    client = lib.Client(cluster, name)
    results.equal("without the setting, nothing is below the prefix", client.call("GET", PREFIX + "/v2/images").status, 300)
    cluster.configure(name, public_endpoint=url + PREFIX + "/")
    for path, status in ((PREFIX + "/v2/images", 200), (PREFIX + "/v2.7/images?limit=1", 200), (PREFIX, 300), (PREFIX + "/", 300),
                         ("/v2/images", 200), (PREFIX + "x/v2/images", 300), (PREFIX + PREFIX + "/v2/images", 300), (PREFIX + "/health/live", 200)):
        results.equal(f"{path}: {status}", client.call("GET", path).status, status)
    users = client.call("GET", PREFIX + "/identity/v3/users").json()
    results.equal("links have the prefix once", users["links"]["self"], url + PREFIX + "/identity/v3/users")
    links = {link["href"] for version in client.call("GET", PREFIX + "/").json()["versions"] for link in version["links"]}
    results.equal("so has that of the versions", links, {url + PREFIX + "/v2/"})
    created = client.call("POST", PREFIX + "/v2/images", {"name": "new"})
    results.equal("and Location", created.headers["Location"], f"{url}{PREFIX}/v2/images/{created.json()['id']}")
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "status"], env=cluster.environment(name, OS_AUTH_URL=f"{url}{PREFIX}/identity/v3"),
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=30, check=False)
    results.check("tessera finds the cluster's API there", done.returncode == 0, done.stdout if done.returncode else "")

    path = os.path.join(cluster.dir, "image")
    with open(path, "wb") as f:
        f.write(bytes(lib.Body(3, 3 * lib.MIB)))
    made = openstack(cluster, name, "image", "create", "--file", path, "below")
    results.check("openstack uploads through the catalog's URL", made.returncode == 0, made.stdout if made.returncode else "")
    openstack(cluster, name, "image", "save", "--file", path + ".back", "below")
    same = subprocess.run(["cmp", path, path + ".back"], check=False).returncode == 0
    results.check("and downloads", same)
    cluster.configure(name, public_endpoint=url + "/v2")
    results.equal("paths of our own are no prefix", client.call("GET", "/v2/images").status, 200)
    client.close()


if __name__ == "__main__":
    sys.exit(lib.run_test("prefix", test, hosts=1))
