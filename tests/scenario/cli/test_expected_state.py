"""A change hits an image only while it is as its sender has shown it."""
import concurrent.futures
import json
import os
import pathlib
import subprocess
import threading

import lib
from lib import file_server, machines, webhook_receiver
from lib.request_gate import RequestGate

PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
REFUSED = 3  # the exit code


def expecting(**facts):
    return {"X-Tessera-Expect": json.dumps(facts)}


def patch(host, image, headers=None, **values):
    body = json.dumps([{"op": "add", "path": f"/{key}", "value": value} for key, value in values.items()])
    return host.call("PATCH", f"/v2/images/{image}", body, PATCH | (headers or {})).status


def record(host, image):
    reply = host.call("GET", f"/v2/images/{image}")
    return reply.json() if reply.status == 200 else None


def interfered(host, request, action, *words):
    """Runs the command, and calls @action before it gets the answer to @request. False drops that answer."""
    gate = RequestGate(host.dir / lib.new_id()[-8:], host.socket)
    gate.at(request, lambda: action() is not False)
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", gate.path, "image", *words], text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=120, check=False)
    if not gate.struck.is_set():
        raise lib.ClusterFailure(f"the command never sent {request}: {done}")
    return done


def publish(host, name):
    build = pathlib.Path(host.dir, "build.raw")
    build.write_bytes(os.urandom(8192))
    host.must("image", "upload", build, "--name", name, "--replace")
    return host.call("GET", f"/v2/images?name={name}").json()["images"][0]["id"], build.read_bytes()


def race_delete(host, results):
    """The first image gets a look and the second none, so both ways meet a rollback."""
    for name, skipped in (("looked", 0), ("unlooked", 1)):
        versions = [publish(host, name) for _ in range(3)]
        target = versions[1 - skipped]
        request = "DELETE /v2/images/" if skipped else f"GET /v2/images/{target[0]} "
        done = interfered(host, request, lambda: host.must("image", "set", target[0], "--replace"),
                          "delete", "--name", name, "--hidden", "--yes")
        results.check(f"delete spares the {name} version that has become the listed one", host.serves(target))
        results.check("and says so", done.returncode == REFUSED and "has changed since" in done.stderr, str(done))


def race_purge(host, results):
    image = host.upload(seed=1)
    host.must("image", "delete", image[0])

    def rename():
        host.must("image", "undelete", image[0])
        patch(host, image[0], name="precious")
        host.must("image", "delete", image[0])

    done = interfered(host, "GET /v1/deleted-images", rename, "purge", "--name", "image1", "--yes")
    results.equal("purge refuses an image that was renamed meanwhile", done.returncode, REFUSED)
    host.must("image", "undelete", image[0])
    results.check("which still has its data", host.serves(image))


RACES = {"image delete": race_delete, "image purge": race_purge}


def verbs_with_filters(site, results):
    host, = site.cluster(1)
    host.must("config", "set", "delete_delay", "7d")
    commands = json.loads(host.must("help", "--json"))["commands"]
    filtering = {it["name"] for it in commands if it["name"].startswith("image ") and "--search" in it["args"]}
    results.equal("each changing verb with filters has a race", filtering - {"image list"}, set(RACES))
    for race in RACES.values():
        race(host, results)

    unread = host.upload(seed=2)
    gate = RequestGate(host.dir / "deaf", host.socket)

    def drop_looks():
        gate.at(f"GET /v2/images/{unread[0]} ", drop_looks)
        return False

    drop_looks()
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", gate.path, "image", "delete", "--name",
                           "image2", "--yes"], capture_output=True, text=True, timeout=120, check=False)
    results.check("a look that fails deletes nothing", done.returncode != 0 and host.serves(unread), str(done))

    former, _ = publish(host, "app")
    done = interfered(host, "GET /v2/images?", lambda: publish(host, "app"), "set", "app", "--public")
    results.equal("a name that has moved on opens no former version",
                  (done.returncode, record(host, former)["visibility"]), (REFUSED, "shared"))
    done = interfered(host, "GET /v2/images?", lambda: host.must("image", "set", "app", "--tag", "other"),
                      "set", "app", "--property", "a=b", "--tag", "own")
    results.equal("but another job's change refuses nothing", done.returncode, 0)


def routes(site, results):
    receiver = f"http://127.0.0.1:{file_server.serve(webhook_receiver.Receiver)}/"
    pathlib.Path(site.dir, "secret").write_bytes(webhook_receiver.SECRET)
    webhook_receiver.Receiver.works.set()
    host, = site.cluster(1, webhook_url=receiver, webhook_secret_file=f"{site.dir}/secret")
    image, _ = host.upload(seed=1)
    path, typed = f"/v2/images/{image}", {"Content-Type": "application/json"}
    requests = [("PATCH", path, '[{"op": "add", "path": "/a", "value": "b"}]', PATCH),
                ("PUT", f"{path}/tags/x", None, {}), ("DELETE", f"{path}/tags/x", None, {}),
                ("POST", f"{path}/members", '{"member": "p"}', typed),
                ("PUT", f"{path}/members/p", '{"status": "accepted"}', typed),
                ("DELETE", f"{path}/members/p", None, {}),
                ("POST", f"{path}/actions/deactivate", None, {}), ("POST", f"{path}/actions/reactivate", None, {}),
                ("PUT", f"/v1/images/{image}/format", '{"disk_format": "raw"}', typed),
                ("PUT", f"/v1/images/{image}/replicas", '{"replicas": 1}', typed),
                ("POST", f"/v1/images/{image}/replace", None, {}), ("DELETE", path, None, {})]
    for method, target, body, headers in requests:
        what, before = f"{method} {target.replace(image, 'ID')}", record(host, image)
        refused = host.call(method, target, body, headers | expecting(name="image1", os_hidden=True))
        results.equal(f"{what} is refused, and changes nothing", (refused.status, record(host, image)), (412, before))
        keyed = headers | expecting(name="image1", status=before["status"], absent=None) | {"Idempotency-Key": what}
        statuses = [host.call(method, target, body, keyed).status for _ in range(2)]
        results.check("with a true condition it succeeds, also when repeated", max(statuses) < 300, str(statuses))

    def told():
        return [message["event_type"] for message in webhook_receiver.Receiver.got]

    lib.wait_for(lambda: "image.delete" in told(), 60)
    results.equal("the webhook has one message for each change of a member",
                  [kind for kind in told() if ".member." in kind],
                  ["image.member.create", "image.member.update", "image.member.delete"])

    image = host.create("größe")
    patch(host, image, tags=["a", "b"])
    results.equal("tags count in any order", patch(host, image, expecting(name="größe", tags=["b", "a"]), c="d"), 200)
    results.equal("a further tag counts", patch(host, image, expecting(tags=["a"]), c="e"), 412)
    refused = host.call("DELETE", f"/v2/images/{image}", None, expecting(tags=[]))
    results.equal("the refusal has the title of its status", refused.json()["error"]["title"], "Precondition Failed")
    for text in ("[]", "{", "null"):
        results.equal(f"the condition {text} is malformed", patch(host, image, {"X-Tessera-Expect": text}, c="e"), 400)


def rivals(site, results):
    one, two, three = site.cluster(3)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        outcomes = set()
        for _ in range(40):
            image = one.create("contested")
            deleted = pool.submit(two.call, "DELETE", f"/v2/images/{image}", None, expecting(name="contested"))
            outcomes.add((patch(three, image, name="kept"), deleted.result().status))
        results.equal("of a rename and a deletion, only one succeeds", outcomes - {(200, 412), (404, 204)}, set())

        image, ended = one.create("busy"), threading.Event()

        def move_version():
            for number in range(2000):
                if not ended.is_set():
                    patch(one, image, counter=str(number))

        mover = pool.submit(move_version)
        statuses = {two.call("PUT", f"/v2/images/{image}/tags/t{n}", None, expecting(name="busy")).status
                    for n in range(30)}
        ended.set()
        mover.result()
        results.equal("a change of other facts refuses nothing", statuses, {204})


def check_is_confirmed(site, results):
    host, = site.cluster(1)
    path = f"/v2/images/{host.create('image')}/tags/x"
    for what, headers, confirmed in (("with", expecting(name="image"), True), ("without", {}, False)):
        reply = host.call("PUT", path, None, headers)
        results.equal(f"a change {what} a condition succeeds", reply.status, 204)
        results.equal("and says whether one was checked", "X-Tessera-Expect-Checked" in reply.headers, confirmed)


if __name__ == "__main__":
    raise SystemExit(machines.run("expected_state", verbs_with_filters, routes, rivals, check_is_confirmed))
