"""`tessera image copy`: what a copy has and costs, who may make one, and what becomes of it when its host or its original goes away."""
import gzip
import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import signal
import subprocess
import sys

import lib
from lib import file_server, importing, machines, nights, tenants, webhook_receiver

DATA = {"Content-Type": "application/octet-stream"}
SMALL = bytes(lib.Body(1, 100_000))
STARTS_AGAIN = "no other takes a copy over. Start it again."


class Tenant:
    """A member of a new project, who calls @host over the network."""

    def __init__(self, host, name, role="member"):
        self.host, self.name, self.token = host, name, tenants.token_in_new_project(host.call, name, role)
        self.project = host.call("GET", f"/identity/v3/projects?name={name}").json()["projects"][0]["id"]
        self.authority = str(host.data / "certs" / "ca.pem")

    def call(self, method, path, body=None, headers=None):
        connection = http.client.HTTPSConnection("127.0.0.1", self.host.ports[0], context=lib.trusting(self.authority), timeout=60)
        if isinstance(body, dict):
            body, headers = json.dumps(body), {"Content-Type": "application/json", **(headers or {})}
        try:
            connection.request(method, path, body, {"X-Auth-Token": self.token, **(headers or {})})
            reply = connection.getresponse()
            return lib.Reply(reply.status, reply.headers, reply.read())
        finally:
            connection.close()

    def copy(self, source, *options):
        environment = {"HOME": self.host.site.dir, "OS_AUTH_URL": f"https://127.0.0.1:{self.host.ports[0]}/identity/v3", "OS_CACERT": self.authority,
                       "OS_USERNAME": self.name, "OS_PASSWORD": tenants.PASSWORD, "OS_PROJECT_NAME": self.name}
        return subprocess.run([os.path.join(lib.BIN, "tessera"), "image", "copy", source, "--name", "copy", *options], env=environment,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)

    def records(self):
        """The project's images, and how many deleted ones it could undelete."""
        deleted = json.loads(self.host.must("image", "list", "--deleted", "--owner", self.project, "-o", "json"))
        return [image["id"] for image in self.host.call("GET", f"/v2/images?owner={self.project}&visibility=all").json()["images"]], len(deleted)


def create(caller, **fields):
    reply = caller.call("POST", "/v2/images", {"name": "original", "disk_format": "raw", "container_format": "bare", **fields})
    if reply.status != 201:
        raise lib.ClusterFailure(f"no image is made: {reply!r}")
    return reply.json()["id"]


def store(caller, data=SMALL, **fields):
    image = create(caller, **fields)
    reply = caller.call("PUT", f"/v2/images/{image}/file", data, DATA)
    if reply.status != 204:
        raise lib.ClusterFailure(f"an upload is refused: {reply!r}")
    return image


def show(caller, image):
    return caller.call("GET", f"/v2/images/{image}").json()


def copy(host, source):
    return host.must("image", "copy", source, "--name", "copy", "--public").split()[-1]


def start_copy(caller, source, headers=None):
    """Without the command. Returns the new image and the reply to its import."""
    image = create(caller, name="copy")
    return image, importing.start(caller, image, importing.web(f"tessera:///{source}"), headers)


def written(hosts):
    """The bytes that the hosts have had written to their disks."""
    hosts[0].settle()
    return sum(int(re.search(r"^write_bytes: (\d+)", pathlib.Path(f"/proc/{host.process.pid}/io").read_text(), re.M)[1]) for host in hosts)


# --- what a copy has ---

def fields_and_properties(site, results):
    kernel, protections = lib.new_id(), pathlib.Path(site.dir, "protections.conf")
    protections.write_text("".join(f"[{names}]\ncreate = {create_by}\nread = {read_by}\nupdate = @\ndelete = @\n"
                                   for names, create_by, read_by in (("^x_price", "admin", "@"), ("^x_secret", "admin", "admin"), (".*", "@", "@"))))
    receiver = f"http://127.0.0.1:{file_server.serve(webhook_receiver.Receiver)}/"
    pathlib.Path(site.dir, "secret").write_bytes(webhook_receiver.SECRET)
    webhook_receiver.Receiver.works.set()
    host, = site.cluster(1, property_protection_file=protections, import_convert="qcow2", import_decompress="yes",
                         webhook_url=receiver, webhook_secret_file=f"{site.dir}/secret", webhook_downloads="yes")
    shop = Tenant(host, "shop")
    kept = {"hw_disk_bus": "scsi", "description": "two\nlines", "kernel_id": kernel, "cinder_encryption_key_id": lib.new_id(), "img_signature": "c2ln",
            "img_signature_hash_method": "SHA-256", "min_disk": 3, "min_ram": 512}
    dropped = dict.fromkeys(("instance_uuid", "image_type", "backup_type", "base_image_ref", "owner_id", "user_id", "owner_user_name", "owner_project_name",
                             "boot_roles", "image_state", "image_location", "owner_specified.openstack.md5", "tessera_disks",
                             "x_price_hour", "x_price_month", "x_secret"), "value") | dict.fromkeys(
        ("cinder_encryption_key_deletion_policy", "os_encrypt_key_deletion_policy"), "on_image_deletion")
    source = store(host, visibility="community", protected=True, os_hidden=True, tags=["old"], **kept, **dropped)
    before, done = show(host, source), shop.copy(source)
    results.check("the command prints only the new id", done.returncode == 0 and re.fullmatch(r"[-0-9a-f]{36}\n", done.stdout), done.stdout.strip() or done.stderr)
    made = show(host, done.stdout.strip())
    same = (*kept, "status", "size", "virtual_size", "checksum", "os_hash_value", "disk_format", "container_format")
    results.equal("the copy has the original's data, formats and properties", {key: made.get(key) for key in same}, {key: before[key] for key in same})
    results.equal("but none that belongs to a server or a service, or is protected", set(dropped) & set(made), set())
    results.equal("it is the project's own", [made[key] for key in ("owner", "visibility", "protected", "os_hidden", "tags")], [shop.project, "private", False, False, []])
    results.equal("the warnings name what it lacks or depends on", [word for word in ("x_price_hour", "x_price_month", "x_secret", kernel, "cinder_encryption_key_id")
                                                                   if word not in done.stderr], ["x_secret"])
    results.equal("the original is as it was", show(host, source), before)
    sent = lib.wait_until(lambda: [n["payload"] for n in webhook_receiver.Receiver.got if n["event_type"] == "image.send"], 30) or []
    results.equal("its owner gets the notice of a download", [(n["image_id"], n["receiver_tenant_id"], n["bytes_sent"]) for n in sent], [(source, shop.project, len(SMALL))])

    made = json.loads(shop.copy(source, "--property", "hw_disk_bus=ide", "--min-disk", "5", "--tag", "new", "--shared", "-o", "json").stdout)
    results.equal("options override", [made[key] for key in ("hw_disk_bus", "min_disk", "min_ram", "tags", "visibility")], ["ide", 5, 512, ["new"], "shared"])
    results.check("a protected property that the user gives is refused", "is protected" in (done := shop.copy(source, "--property", "x_price_hour=0")).stderr and done.returncode)
    packed = gzip.compress(SMALL)
    results.check("a compressed file stays one", host.serves((made := copy(host, store(host, packed)), packed)))
    results.equal("and is marked as its original is", show(host, made).get("tessera_data_is"), "packed with gzip")


def cost_and_lifetime(site, results):
    """The host that makes the copy has no replica, and would take one of an upload."""
    hosts = [*site.cluster(3, trash_keep_ms="1s"), site.machine(trash_keep_ms="1s").start()]
    hosts[3].join(hosts[0])
    data = bytes(lib.Noise(2, 96 * lib.MIB))
    at_first = written(hosts)
    source = store(hosts[0], data)
    uploaded, files = written(hosts), [host.files() for host in hosts]
    made = copy(next(host for host in hosts if not host.files()), source)
    copied = written(hosts)
    if uploaded - at_first < len(data):
        results.skip("this file system does not count what is written")
    else:
        results.check("a copy writes under 5 % of what the upload wrote", copied - uploaded < (uploaded - at_first) / 20, f"{copied - uploaded} and {uploaded - at_first} bytes")
    results.equal("and adds no file on any host", [host.files() for host in hosts], files)
    hosts[0].must("image", "delete", source, "--yes")
    hosts[0].settle()
    results.check("it outlives its original", all(host.serves((made, data)) for host in hosts))


def snapshot_that_shares_blocks(site, results):
    """On two hosts. The first night has a secret, which the guest has overwritten by the second."""
    hosts = one, two = site.cluster(2, trash_keep_ms="1s")
    nights.turn_on(one.command)
    first = bytearray(bytes(lib.Noise(3, 12 * lib.MIB)))
    secret, second = bytes(first[5 * lib.MIB:][:nights.BLOCK]), first.copy()
    second[5 * lib.MIB:5 * lib.MIB + nights.BLOCK] = b"x" * nights.BLOCK
    server = lib.new_id()
    snapshots = [store(one, bytes(night), instance_uuid=server, image_type="backup") for night in (first, second)]

    def secret_is_stored():
        one.settle()
        return [any(secret in path.read_bytes() for path in (host.data / "blobs" / "chunks").glob("*/*")) for host in hosts]

    one.must("image", "delete", snapshots[0], "--yes")
    results.check("the second night is mapped, and keeps the first one's chunks", nights.is_mapped(one.call, snapshots[1]) and all(secret_is_stored()))
    made = copy(two, snapshots[1])
    results.check("its copy is a plain image", not nights.is_mapped(one.call, made))
    one.must("image", "delete", snapshots[1], "--yes")
    results.check("which keeps nothing of the other night", lib.wait_until(lambda: not any(secret_is_stored()), 90, 1))
    for gone, left in (hosts, hosts[::-1]):
        gone.stop()
        results.check(f"{left.name} alone serves it", left.serves((made, second)))
        results.check("and copies it", left.ready() and left.serves((copy(left, made), second)))
        gone.start()
        lib.wait_for(lambda: machines.await_voters(*hosts), 90)
        left.settle()


# --- who may copy ---

def check_refused(results, tenant, what, source, cause, status):
    before, done = tenant.records(), tenant.copy(source)
    results.check(f"{what} is refused with its cause", done.returncode != 0 and cause in done.stderr and not done.stdout, done.stderr.strip())
    results.equal("and leaves no record", tenant.records(), before)
    image, reply = start_copy(tenant, source)
    results.equal("the host refuses it without the command, too", (reply.status, show(tenant, image)["status"]), (status, "queued"))
    tenant.call("DELETE", f"/v2/images/{image}")


def rights(site, results):
    policy = pathlib.Path(site.dir, "policy.yaml")
    policy.write_text('''"download_image": "role:admin or role:member and not 'yes':%(licensed)s"\n''')
    host, = site.cluster(1, policy_file=policy)
    host.must("config", "set", "delete_delay", "1d")
    vendor, shop, admin = Tenant(host, "vendor"), Tenant(host, "shop"), Tenant(host, "operators", "admin")
    shared, private, deactivated = store(vendor, visibility="shared"), store(vendor, visibility="private"), store(vendor, visibility="community")
    vendor.call("POST", f"/v2/images/{shared}/members", {"member": shop.project})
    for what, source in (("a shared", shared), ("a community", deactivated), ("a public", store(host, visibility="public")), ("the project's own", store(shop))):
        done = shop.copy(source)
        results.check(f"{what} image is copied", done.returncode == 0 and shop.call("GET", f"/v2/images/{done.stdout.strip()}/file").data == SMALL, done.stderr)
    vendor.call("DELETE", f"/v2/images/{shared}/members/{shop.project}")
    vendor.call("POST", f"/v2/images/{deactivated}/actions/deactivate")
    results.equal("the vendor makes a link", vendor.call("POST", f"/v1/images/{private}/links", {}).status, 201)
    deleted, licensed = store(vendor, visibility="community"), store(vendor, visibility="community", licensed="yes")
    vendor.call("DELETE", f"/v2/images/{deleted}")
    volumes = store(shop, b"", disk_format="qcow2", block_device_mapping='[{"snapshot_id": "s"}]')
    for tenant, what, source, cause, status in (
            (shop, "a private image, although it has a link,", private, private, 404), (shop, "one that is shared no more", shared, shared, 404),
            (shop, "a deleted one", deleted, deleted, 404), (shop, "a deactivated one", deactivated, "deactivated", 403),
            (admin, "the same for an administrator", deactivated, "deactivated", 409), (shop, "what the policy forbids", licensed, "download_image", 403),
            (shop, "an image without data", create(shop), "is queued", 409), (shop, "a snapshot of volumes", volumes, "Cinder", 409)):
        check_refused(results, tenant, what, source, cause, status)
    free = store(vendor, visibility="community")
    check_access_rules(results, shop, free)
    host.must("quota", "set", "shop", f"user_storage_quota={len(SMALL) * 11 // 2}")
    check_refused(results, shop, "a copy beyond the quota", free, "quota", 413)
    host.must("config", "set", "import_methods", "glance-direct")
    lib.wait_for(lambda: "web-download" not in host.call("GET", "/v2/info/import").data.decode(), 30)
    check_refused(results, vendor, "a copy without web-download", free, "import_methods", 400)


def check_access_rules(results, tenant, source):
    user = tenant.host.call("GET", f"/identity/v3/users?name={tenant.name}").json()["users"][0]["id"]
    imports = [("POST", "/v2/images/*/import")]
    for name, rules, status in (("imports", imports, 403), ("imports and downloads", [*imports, ("GET", f"/v2/images/{source}/file")], 202)):
        asked = {"name": name, "access_rules": [{"service": "image", "method": method, "path": path} for method, path in rules]}
        made = tenant.call("POST", f"/identity/v3/users/{user}/application_credentials", {"application_credential": asked}).json()["application_credential"]
        identity = {"methods": ["application_credential"], "application_credential": {"id": made["id"], "secret": made["secret"]}}
        token = tenant.call("POST", "/identity/v3/auth/tokens", {"auth": {"identity": identity}}).headers["X-Subject-Token"]
        image, reply = start_copy(tenant, source, {"X-Auth-Token": token})
        results.equal(f"a credential whose access rules allow {name}", reply.status, status)
        tenant.call("DELETE", f"/v2/images/{image}")


def only_an_import_takes_the_url(site, results):
    host, = site.cluster(1, **importing.SETTINGS, import_ports=(port := importing.serve(importing.Source)))
    url, image = f"tessera:///{store(host)}", create(host)
    task = {"import_from": url, "import_from_format": "raw", "image_properties": {"name": "by a task"}}
    results.equal("a task does not", host.call("POST", "/v2/tasks", {"type": "import", "input": task}).status, 400)
    results.equal("nor does a location", host.call("POST", f"/v2/images/{image}/locations", {"url": url}).status, 400)
    for what, more in (("a request", {"import_req": {"method": importing.web(url)}}), ("another method", {"import_req": {"method": {"name": "x", "uri": url}}})):
        importing.Source.gate.clear()
        made = host.call("POST", "/v2/tasks", {"type": "import", "input": {**task, "import_from": f"http://127.0.0.1:{port}/slow/1000", **more}}).json()
        lib.wait_for(host.stop().start().ready, 60)
        ended = importing.await_task(host, made["image_id"])
        results.equal(f"a task with {what} in its input becomes no copy when it is taken over", (ended["status"], show(host, made["image_id"])["size"]), ("failure", None))


# --- what happens meanwhile ---

class HeldCopy:
    """A copy on @runner that cannot get on while the only host with the original is paused."""

    def __init__(self, holder, runner, source):
        self.holder = holder
        lib.pause(holder.process.pid)
        lib.wait_for(lambda: runner.ready() and runner.status()["leader"] != holder.name, 60)
        self.image, reply = start_copy(runner, source)
        if reply.status != 202:
            raise lib.ClusterFailure(f"no copy begins: {reply!r}")

    def __enter__(self):
        return self.image

    def __exit__(self, *_):
        self.holder.process.send_signal(signal.SIGCONT)


def lone_replica(hosts):
    """Returns an image, its only host, and the other hosts."""
    source = store(hosts[0])
    hosts[0].settle()
    holder, = (host for host in hosts if host.files())
    return source, holder, [host for host in hosts if host is not holder]


def check_ends(results, what, observer, image, cause):
    task = importing.await_task(observer, image, 90) or {}
    results.check(what, task.get("status") == "failure" and cause in task["message"] and show(observer, image)["status"] == "queued", str(task.get("message")))


def stops_and_crashes(site, results):
    hosts = site.cluster(3, replicas=1, write_replicas=1, **importing.SETTINGS)
    source, holder, (runner, other) = lone_replica(hosts)
    for end in ("kill", "stop"):
        with HeldCopy(holder, runner, source) as image:
            getattr(runner, end)()
        check_ends(results, f"after a {end} of its host, the leader fails a copy", other, image, STARTS_AGAIN)
        runner.start()
        lib.wait_for(lambda: machines.await_voters(*hosts), 90)
    with HeldCopy(holder, runner, source) as image:
        runner.kill().start()
    check_ends(results, "after a restart, the same host does not go on with it", other, image, STARTS_AGAIN)
    results.equal("no host has taken one over", [host.name for host in hosts if "taking over the import" in host.log()], [])
    lib.wait_for(lambda: machines.await_voters(*hosts), 90)
    with HeldCopy(holder, runner, source) as image:
        runner.call("DELETE", f"/v2/images/{source}")
        holder.kill()
    check_ends(results, "a copy that loses its original says so", other, image, "The original was deleted")


def command_sees_how_it_ends(site, results):
    hosts = site.cluster(5, replicas=1, write_replicas=1, **importing.SETTINGS)
    source, holder, (runner, other, *_) = lone_replica(hosts)
    tenant = Tenant(runner, "shop")
    other.must("image", "set", "--public", source)

    def running():
        return other.call("GET", f"/v2/images?owner={tenant.project}&status=importing").json().get("images")

    lib.pause(holder.process.pid)
    lib.wait_for(lambda: runner.ready() and runner.status()["leader"] != holder.name, 60)
    for what, end, words in (("deleted", lambda image: other.call("DELETE", f"/v2/images/{image}"), "the image was deleted"),
                             ("left by its host", lambda _: runner.kill(), STARTS_AGAIN)):
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            copying = pool.submit(tenant.copy, source)
            lib.wait_for(running, 60, 0.2)
            end(running()[0]["id"])
            done = copying.result()
        results.check(f"the command says why a copy that was {what} has ended",
                      done.returncode != 0 and words in done.stderr and "may continue" not in done.stderr, done.stderr)
        results.equal("and leaves no record", other.call("GET", f"/v2/images?owner={tenant.project}").json()["images"], [])


STORIES = (fields_and_properties, cost_and_lifetime, snapshot_that_shares_blocks, rights, only_an_import_takes_the_url, stops_and_crashes,
           command_sees_how_it_ends)

if __name__ == "__main__":
    raise SystemExit(machines.run("image_copy", *(story for story in STORIES if story.__name__ in sys.argv[1:] or len(sys.argv) == 1)))
