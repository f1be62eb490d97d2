"""`tessera migrate glance` from Debian's Glance (file store) behind a real Keystone, which both use: 2,000 small images, a run that is killed
and goes on, a large image against the rates of both sides, Glance unreachable in the middle, and the way back with the stock client."""
import os
import random
import subprocess
import sys
import time
import urllib.request

import lib
from lib.real_glance import RealGlance
from lib.real_keystone import ADMIN_PASSWORD, REGION, RealKeystone

LONG_ONLY = True
SMALL = int(os.environ.get("SMALL", "2000"))
LARGE_MIB = 512
SEED = lib.seed_from_environment()
SOURCE = random.Random(SEED)
FIELDS = ("name", "status", "visibility", "protected", "os_hidden", "owner", "min_disk", "min_ram", "tags", "disk_format",
          "container_format", "size", "checksum", "os_hash_value", "created_at", "updated_at", "number")


class Migration:
    """The command, as an administrator of the cloud runs it on a host."""

    def __init__(self, cluster, environment):
        self.cluster, self.environment, self.memory = cluster, environment, 0

    def start(self, *words):
        socket = self.cluster.host(self.cluster.names()[0])["admin_socket"]
        return subprocess.Popen([os.path.join(lib.BIN, "tessera"), "--socket", socket, "migrate", "glance", "--from", "envvars", *words],
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=self.environment)

    def run(self, *words):
        """(exit code, output, seconds); its memory is noted while it runs."""
        began = time.monotonic()
        with self.start(*words) as process:
            while process.poll() is None:
                try:
                    with open(f"/proc/{process.pid}/status", encoding="utf-8") as f:
                        peak = next((int(line.split()[1]) for line in f if line.startswith("VmHWM")), 0)
                    self.memory = max(self.memory, peak // 1024)
                except OSError:
                    pass
                time.sleep(0.1)
            return process.returncode, process.stdout.read(), time.monotonic() - began


def images_of(url, token):
    """All that an administrator sees, by id."""
    found, opener = {}, urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for hidden in ("", "&os_hidden=true"):
        path = "/v2/images?visibility=all&limit=1000" + hidden
        while path:
            with opener.open(urllib.request.Request(url + path, headers={"X-Auth-Token": token}), timeout=120) as reply:
                page = lib.json.load(reply)
            found.update({image["id"]: image for image in page["images"]})
            path = page.get("next")
    return found


def compare(results, what, glance, cluster, token):
    """Each image of Glance is in the cluster, alike."""
    there = images_of(glance.url, token)
    with lib.Client(cluster, cluster.names()[0]) as client:
        here = {i["id"]: i for hidden in ("", "&os_hidden=true") for i in client.list("visibility=all&limit=1000" + hidden)}
    differ = [(i, f) for i, image in there.items() for f in FIELDS
              if (sorted(image[f]) if f == "tags" else image.get(f)) != here.get(i, {}).get(f)]
    results.check(f"{what}: {len(there)} images are alike", not differ, str(differ[:3]) if differ else "")


def many(migration, glance, results, token):
    """A run that is killed, and the one that goes on with it."""
    glance.fill(SMALL, SOURCE)
    began = time.monotonic()
    with migration.start("--jobs", "8") as process:
        arrived = lib.wait_until(lambda: migration.cluster.tessera(migration.cluster.names()[0], "status") and
                                 len(migration.cluster.tessera(migration.cluster.names()[0], "image", "list") or []) > SMALL // 20, 300, 1)
        process.kill()
    results.check("it was killed on the way", arrived)
    code, out, _ = migration.run("--jobs", "8")
    seconds = time.monotonic() - began
    results.check("the next run goes on", code == 0, out[-600:])
    results.timely(f"{SMALL} images take less than ten minutes", seconds < 600, f"{seconds:.0f} s")
    compare(results, "after both", glance, migration.cluster, token)
    code, out, seconds = migration.run()
    results.check("another run copies nothing", code == 0 and "0 images copied" in out, f"{seconds:.0f} s, {out[-200:]}")


def one_large(migration, glance, results, token):
    """Its rate beside those of the two sides alone."""
    image = glance.fill(1, SOURCE, LARGE_MIB * lib.MIB)[0]
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    began = time.monotonic()
    with opener.open(urllib.request.Request(f"{glance.url}/v2/images/{image}/file", headers={"X-Auth-Token": token}), timeout=600) as reply:
        while reply.read(1 << 20):
            pass
    download = LARGE_MIB / (time.monotonic() - began)
    began = time.monotonic()
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", migration.cluster.host(migration.cluster.names()[0])["admin_socket"],
                           "image", "upload", "--disk-format", "raw", glance.data_of(image)], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False)
    upload = LARGE_MIB / (time.monotonic() - began)
    results.check("the file is uploaded", done.returncode == 0, done.stdout if done.returncode else "")
    code, out, seconds = migration.run("--quiet")
    _, _, looking = migration.run("--quiet")  # at all the other images
    rate = LARGE_MIB / max(0.1, seconds - looking)
    results.check("a large image is copied", code == 0, out)
    results.note(f"MiB/s: Glance sends {download:.0f}, Tessera takes {upload:.0f}, the migration {rate:.0f}")
    results.timely("at 0.8 times the slower of the two or more", rate > 0.8 * min(download, upload), f"{rate / min(download, upload):.2f}")
    results.check("in little memory", migration.memory < 100, f"{migration.memory} MiB")


def states(migration, glance, results, token):
    """Images that are not just active, each with its line, except those that Glance does not list (killed); then Glance goes away in
    the middle, and comes back."""
    wanted = {"killed": None, "saving": "its data is being uploaded to Glance", "queued": None, "deactivated": None}
    made = dict(zip(wanted, glance.fill(len(wanted), SOURCE)))
    for status, image in made.items():
        glance.set_status(image, status)
    code, out, _ = migration.run("--quiet")
    lines = {status: next((line for line in out.splitlines() if image in line), None) for status, image in made.items()}
    results.check("images in other states: copied, or one line each", code == 1 and all((why or "") in (lines[status] or "") and (why is None) == (
        lines[status] is None) for status, why in wanted.items()), f"{code} {lines}")
    with lib.Client(migration.cluster, migration.cluster.names()[0]) as client:
        results.equal("with their states", [client.show(made[status]).json().get("status") for status in ("queued", "deactivated")], ["queued", "deactivated"])
    for status in ("killed", "saving"):
        glance.set_status(made[status], "deleted")

    images = glance.fill(100, SOURCE)
    with migration.start("--quiet") as process, lib.Client(migration.cluster, migration.cluster.names()[0]) as client:
        arrived = lib.wait_until(lambda: sum(client.show(image).status == 200 for image in images) >= 5, 120, 0.2)
        glance.stop()
        out = process.communicate()[0]
    results.check("Glance goes away in the middle: one line", arrived and process.returncode == 4 and sum(
        line.startswith("tessera:") for line in out.splitlines()) == 1 and "Glance does not answer" in out, f"{process.returncode} {out[-500:]}")
    glance.start()
    code, out, _ = migration.run("--quiet")
    results.check("the next run goes on", code == 0, out[-500:])
    compare(results, "after both", glance, migration.cluster, token)


def back(migration, keystone, glance, results, token):
    """An image that was made in Tessera, into Glance with the stock client."""
    cluster, config, path = migration.cluster, os.path.join(migration.cluster.dir, "clouds.yaml"), os.path.join(migration.cluster.dir, "back")
    with lib.Client(cluster, cluster.names()[0]) as client:
        image = client.create("made here").json()["id"]
        client.upload(image, b"some data" * 1000)
        checksum = client.show(image).json()["checksum"]
    auth = {"auth_url": keystone.url, "username": "admin", "password": ADMIN_PASSWORD, "project_name": "admin",
            "user_domain_name": "Default", "project_domain_name": "Default"}
    urls = {"tessera": cluster.host(cluster.names()[0])["api_url"], "glance": glance.url}
    with open(config, "w", encoding="utf-8") as f:
        lib.json.dump({"clouds": {name: {"auth": auth, "region_name": REGION, "image_endpoint_override": url,
                                         "cacert": os.path.join(cluster.dir, "ca.pem")} for name, url in urls.items()}}, f)
    environment = {**{k: v for k, v in migration.environment.items() if not k.startswith("OS_")}, "OS_CLIENT_CONFIG_FILE": config}
    for cloud, words in (("tessera", ["save", "--file", path, image]),
                         ("glance", ["create", "--id", image, "--disk-format", "raw", "--container-format", "bare", "--file", path, "made here"])):
        done = subprocess.run(["openstack", "--os-cloud", cloud, "image", *words], env=environment, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
        results.check(f"openstack image {words[0]}", done.returncode == 0, done.stdout if done.returncode else "")
    results.equal("it is the same image", images_of(glance.url, token).get(image, {}).get("checksum"), checksum)


def test(keystone, glance, cluster, results):
    environment = keystone.environment("admin", ADMIN_PASSWORD, "admin")
    migration = Migration(cluster, environment)
    cluster.token = lambda *_: keystone.admin_token()
    many(migration, glance, results, keystone.admin_token())
    one_large(migration, glance, results, keystone.admin_token())
    states(migration, glance, results, keystone.admin_token())
    back(migration, keystone, glance, results, keystone.admin_token())
    glance.fill(1, SOURCE)
    glance.stop()
    code, out, _ = migration.run()
    results.check("without Glance: one line", code == 4 and out.count("\n") == 1 and "Glance does not answer" in out, f"{code} {out}")


def main():
    results = lib.Results("migrate_glance")
    results.note(f"SEED={SEED}")
    try:
        with RealKeystone() as keystone, RealGlance(keystone) as glance, lib.Cluster(hosts=3, settings=keystone.settings()) as cluster:
            test(keystone, glance, cluster, results)
            if results.failed:
                cluster.keep_logs()
    except Exception as failure:  # pylint: disable=broad-except
        results.check("no exception", False, repr(failure))
    return results.close()


if __name__ == "__main__":
    sys.exit(main())
