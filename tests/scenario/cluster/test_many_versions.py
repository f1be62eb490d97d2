"""A member leaves hundreds of versions, with a webhook, while a clean-up runs and a host dies."""
import concurrent.futures
import contextlib

import lib
from lib import file_server, machines, webhook_receiver


def shared_versions(host, count):
    """The oldest comes first. Their records are long, because each goes into the log with its notice."""
    fields = {"name": "many", "os_hidden": True, "disk_format": "raw", "container_format": "bare", "note": "x" * 2000}
    versions, kind = [], {"Content-Type": "application/octet-stream"}
    for number in range(count):
        image = host.call("POST", "/v2/images", fields).json()["id"]
        data = bytes(512) + str(number).encode()
        assert host.call("PUT", f"/v2/images/{image}/file", data, kind).status == 204
        assert host.call("POST", f"/v1/images/{image}/replace").status == 200
        assert versions or host.call("POST", f"/v2/images/{image}/members", {"member": "partner"}).status == 200
        versions.append(image)
    return versions


def member_leaves_many_versions(site, results):
    """The host that removes it dies after its first slice, and a clean-up deletes versions all the while."""
    def has_member(image):
        return other.call("GET", f"/v2/images/{image}/members/partner").status == 200

    def remove(host):
        with contextlib.suppress(*lib.NETWORK_ERRORS):
            path = f"/v2/images/{versions[-1]}/members/partner"
            return host.call("DELETE", path, None, {"Idempotency-Key": "out"}).status
        return 503

    def clean_up():
        for image in versions[-3::-5]:
            lib.wait_for(lambda image=image: third.call("DELETE", f"/v2/images/{image}").status in (204, 404), 60)

    victim, other, third = site.cluster(3)
    versions = shared_versions(victim, 300)
    webhook_receiver.Receiver.works.set()
    victim.must("config", "set", "webhook_url", f"http://127.0.0.1:{file_server.serve(webhook_receiver.Receiver)}/")
    assert has_member(versions[-2])
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        cleaning, first = pool.submit(clean_up), pool.submit(remove, victim)
        lib.wait_for(lambda: not has_member(versions[-2]), 60, 0.001)
        victim.kill()
        results.note(f"the first request got {first.result()}, with {sum(map(has_member, versions))} versions left")
        status = lib.wait_until(lambda: (got := remove(other)) != 503 and got, 60)
        results.equal("the repeated request succeeds", status, 204)
        results.equal("and no version has the member", [image for image in versions if has_member(image)], [])
        cleaning.result()


if __name__ == "__main__":
    raise SystemExit(machines.run("many_versions", member_leaves_many_versions))
