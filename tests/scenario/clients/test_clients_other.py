"""Further stock clients in the versions of Debian: Apache Libcloud and Fog; with LONG=1 gophercloud and Horizon, too.

Their programs are in other_clients/. They reach three hosts behind one address."""
import json
import os
import subprocess

import lib
from lib import clients

FLOWS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "other_clients")
SIZE = 3 * lib.MIB + 17
GO_PACKAGES = "/usr/share/gocode"


def run(results, title, cloud, command, **more):
    """Checks what a program prints, and that it ends well."""
    done = subprocess.run(command, env=cloud.environment("alice", **more), cwd=cloud.folder, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=300, check=False)
    for line in done.stdout.splitlines():
        found = json.loads(line)
        results.check(f"{title}: {found['what']}", found["good"], "" if found["good"] else found["detail"])
    results.check(f"{title}: the program ends well", done.returncode == 0 and done.stdout,
                  done.stderr[-1500:] if done.returncode else "")


def libcloud(cluster, results, cloud, file):
    with lib.Client(cluster, cluster.names()[0]) as client:
        token = clients.token_of(cluster, cloud, "alice")
        image = client.call("POST", "/v2/images", {"name": "other", "disk_format": "raw", "container_format": "bare", "min_disk": 1},
                            token=token).json()
        with open(file, "rb") as data:
            client.upload(image["id"], data, headers={"X-Auth-Token": token})
        run(results, "libcloud", cloud, [clients.PYTHON, os.path.join(FLOWS, "libcloud_flow.py"), image["id"], cloud.projects["beta"]])
        client.call("DELETE", f"/v2/images/{image['id']}", token=token)  # Libcloud deletes images through Nova


def gophercloud(results, cloud, file):
    program = os.path.join(cloud.folder, "gophercloud_flow")
    subprocess.run(["go", "build", "-o", program, os.path.join(FLOWS, "gophercloud_flow.go")], check=True, timeout=600,
                   env={**os.environ, "GO111MODULE": "off", "GOPATH": GO_PACKAGES, "GOCACHE": os.path.join(cloud.folder, "go")})
    run(results, "gophercloud", cloud, [program, file, cloud.projects["beta"]], OS_DOMAIN_NAME="Default")


def main():
    with clients.Relay() as relay:
        def body(cluster, results):
            relay.spread_over(cluster)
            cloud = clients.embedded_cloud(cluster, relay.url, os.path.join(cluster.dir, "cloud"))
            file = cloud.file("disk.raw", bytes(lib.Body(1, SIZE)))
            libcloud(cluster, results, cloud, file)
            run(results, "fog", cloud, ["ruby", os.path.join(FLOWS, "fog_flow.rb"), file, cloud.projects["beta"]])
            if lib.LONG:
                run(results, "horizon", cloud, [clients.PYTHON, "-W", "ignore", os.path.join(FLOWS, "horizon_flow.py"), file, cloud.folder])
                gophercloud(results, cloud, file)

        return lib.run_test("clients_other", body, settings={"public_endpoint": relay.url})


if __name__ == "__main__":
    raise SystemExit(main())
