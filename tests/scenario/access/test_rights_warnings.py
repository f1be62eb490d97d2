"""Warnings, their events and the guards count an image that `get_image` hides from an administrator, but do not name it."""
import json
import pathlib

import lib
from lib import remedy

NAMES = {"yes": ("hush) one (x", "hush (two) y"), "no": ("plain (one)",)}
POLICY = '''"secret": "'yes':%(classified)s"\n"get_image": "not rule:secret"\n'''


def store(cluster, name):
    """{id: name} of the hidden images and of the others. Only this host has them."""
    images = {"yes": {}, "no": {}}
    with lib.Client(cluster, name) as client:
        for classified, names in NAMES.items():
            for image_name in names:
                image = client.create(image_name, classified=classified).json()["id"]
                assert client.upload(image, lib.Body(image_name, 1000)).status == 204
                images[classified][image] = image_name
    return images["yes"], images["no"]


def run(cluster, results):
    asked, holder = cluster.leader(), next(name for name in cluster.names() if name != cluster.leader())
    hidden, shown = store(cluster, holder)
    policy = pathlib.Path(cluster.dir, "policy")
    policy.write_text(POLICY, encoding="utf-8")
    cluster.configure(asked, policy_file=policy)
    client = lib.Client(cluster, asked)

    def check(what, method, path, words, names_shown=True):
        text = lib.wait_until(lambda: words in (said := client.call(method, path).data.decode()) and said, 40, 0.2) or ""
        leaks = [word for word in (*hidden, "hush", "one (x", "one [x", ") y") if word in text]
        good = text and not leaks and (not names_shown or all(image in text for image in shown))
        results.check(f"{what} names only what the caller sees", good, "" if good else f"{leaks} {text[:1500]}")

    check("ok-to-stop", "GET", f"/v1/hosts/{holder}/ok-to-stop", '"images_unavailable":3')
    cluster.kill(holder)
    check("IMAGES_UNAVAILABLE", "GET", "/v1/status", "3 images cannot be downloaded")
    check("its event", "GET", "/v1/events", "Warning IMAGES_UNAVAILABLE")
    results.check("the local socket sees all", all(image in json.dumps(cluster.status(asked)) for image in hidden))
    for image in shown:
        client.delete(image)
    check("the refusal to remove the host", "DELETE", f"/v1/hosts/{holder}?force=true", "only replica of 2 images", False)
    for path in pathlib.Path(cluster.host(holder)["data_dir"], "blobs", "chunks").glob("*/*"):
        path.write_bytes(b"damaged")
    cluster.start(holder)
    cluster.await_ready()
    remedy.on(cluster, holder, "scrub", "start")
    check("DATA_LOST", "GET", "/v1/status", "image [hidden] is damaged", False)
    client.close()


if __name__ == "__main__":
    raise SystemExit(lib.run_test("rights in warnings", run, settings={"replicas": 1, "write_replicas": 1}))
