"""Keystone's unified limits are the quotas of projects, and stay them while Keystone is down. The password comes from a file as an
editor of Windows saves it, and Keystone cuts its lists after two entries."""
import json
import os
import tempfile

import lib
from lib.fake_keystone import Catalog, FakeKeystone, token_body

PROJECT = "p" * 32


def limit(name, number, **more):
    return {"id": name + more.get("project_id", ""), "service_id": "image0", "region_id": None, "resource_name": name, **more, **number}


def quotas(cluster):
    """{project: its own limits}"""
    reply = cluster.tessera(cluster.names()[0], "quota", "show")
    return {q["project_id"]: q["own"] for q in reply or []}


def body(cluster, fake, results):
    name = cluster.names()[0]
    results.check("the limits are taken over", lib.wait_until(lambda: quotas(cluster).get(PROJECT) == {"image_count_total": 1}, 20),
                  str(quotas(cluster)))
    results.equal("registered ones are for all", quotas(cluster)["default"], {"image_count_total": 5, "image_size_total": 100})
    passwords = {b["auth"]["identity"]["password"]["user"]["password"] for b in map(json.loads, fake.logins)}
    results.equal("the password has no byte-order mark", passwords, {"first-secret"})
    fake.catalog.kinds["limit"][:0] = [limit("image_count_total", {"resource_limit": 2}, project_id=c * 32) for c in "ab"]
    cluster.stop(name)  # a new leader asks at once
    cluster.start(name)
    results.check("the status tells of a list that stays cut", lib.wait_until(lambda: "list_limit" in str(cluster.status(name)), 30))
    results.equal("which adds limits, and lifts none", [quotas(cluster).get(p) for p in ("a" * 32, PROJECT)],
                  [{"image_count_total": 2}, {"image_count_total": 1}])
    fake.tokens["user"] = token_body()
    with lib.Client(cluster, name) as client:
        statuses = [client.call("POST", "/v2/images", {"name": "n"}, token="user").status for _ in range(2)]
        results.equal("and count", statuses, [201, 413])
        fake.login = fake.validate = lambda request: (500, {}, b"")
        results.equal("while Keystone is down, too", client.call("POST", "/v2/images", {"name": "n"}, token="user").status, 413)


def main():
    with FakeKeystone() as fake, tempfile.TemporaryDirectory(prefix="tessera-secret-") as folder:
        fake.catalog = Catalog(2, service=[{"id": "image0", "type": "image", "name": "glance", "enabled": True}])
        fake.catalog.kinds.update(registered_limit=[
            limit("image_count_total", {"default_limit": 5}), limit("image_size_total", {"default_limit": 100}),
            limit("image_size_total", {"default_limit": 7}, region_id="Elsewhere"), limit("volumes", {"default_limit": 9})],
                                  limit=[limit("image_count_total", {"resource_limit": 1}, project_id=PROJECT)])
        secret = os.path.join(folder, "secret")
        with open(secret, "wb") as f:
            os.chmod(secret, 0o600)
            f.write(b"\xef\xbb\xbffirst-secret\r\n")
        settings = {"identity": "keystone", "keystone_url": fake.url, "keystone_username": "tessera", "keystone_password_file": secret,
                    "keystone_limits": "yes", "workers": "2"}
        return lib.run_test("test_keystone_limits", lambda cluster, results: body(cluster, fake, results), hosts=1, settings=settings)


if __name__ == "__main__":
    raise SystemExit(main())
