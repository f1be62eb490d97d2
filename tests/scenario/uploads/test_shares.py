"""One project does too much at once, and another project and the operator hardly notice: imports of staged data, checks of
sparse uploads, and credentials. Its quota counts an archive once, and a new one stops its import.

LONG=1 starts 600 imports instead of 100."""
import hashlib
import http.server
import os
import time

import lib
from lib import importing

IMPORTS = 600 if os.environ.get("LONG") else 100
MEMORY_MIB = 256 + 128 + 64  # the buffers for uploads and downloads, and all the rest
LARGE = 1024 * lib.MIB  # its check takes seconds


class Endless(http.server.BaseHTTPRequestHandler):
    """Sends 2 MiB a second without a length, for two minutes."""

    def log_message(self, *_):
        pass

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        importing.with_errors(self.drip)

    def drip(self):
        for _ in range(960):
            self.wfile.write(os.urandom(lib.MIB // 4))
            time.sleep(0.125)


def memory_mib(cluster):
    with open(f"/proc/{cluster.hosts()[0]['pid']}/status", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("RssAnon")) // 1024


def status_of(client, image):
    return client.show(image).json()["status"]


def delete_all(client, images):
    for image in images:
        client.delete(image)


def zeros_in_pieces(client, size, query=""):
    """Sends all pieces but the first, so that no check begins. Returns the ids of image and upload, and a function that sends that piece and seals."""
    def send(number):
        sent = client.call("PUT", f"/v1/uploads/{upload['id']}/pieces", b"", {"X-Tessera-Piece": str(number), "X-Tessera-Data": "none",
                                                                              "Content-Type": "application/octet-stream"})
        assert sent.status == 200, sent

    def seal():
        send(0)
        client.call("POST", f"/v1/uploads/{upload['id']}/seal", {})

    image = client.create("sparse").json()["id"]
    upload = client.call("POST", f"/v1/uploads?chunk_digests=true{query}", {"image": image, "size": size}).json()
    for number in range(1, upload["piece_count"]):
        send(number)
    return image, upload["id"], seal


def imports_of_staged_data(cluster, results, careless, neighbour):
    source, data = careless.create("staged").json()["id"], bytes(lib.Body(2, 9 * lib.MIB))
    importing.stage(careless, source, bytes(lib.Body(1, 8 * lib.MIB)) * 12)
    images = [careless.create("copy").json()["id"] for _ in range(IMPORTS)]
    begun = {importing.start(careless, image, {**importing.DIRECT, "staged_image": source}).status for image in images}
    results.equal("all imports are accepted", begun, {202})

    own = neighbour.create("own").json()["id"]
    importing.stage(neighbour, own, data)
    importing.start(neighbour, own, importing.DIRECT)
    lib.wait_for(lambda: status_of(neighbour, own) == "active", 120)
    results.equal("a neighbour stages, imports and downloads beside them", neighbour.download(own)[1], hashlib.sha256(data).hexdigest())
    results.check("while the last of them says that it waits", lib.wait_until(lambda: importing.tasks_of(careless, images[-1])[-1].get("waiting"), 30, 0.2))
    used = memory_mib(cluster)
    results.check("the host's memory stays within its settings", used < MEMORY_MIB, f"{used} MiB")

    delete_all(careless, images[:-1])
    results.check("the last one ends when the others are deleted", lib.wait_until(lambda: status_of(careless, images[-1]) == "active", 120, 0.2))
    delete_all(careless, (images[-1], source))


def checks_of_sparse_uploads(cluster, results, careless, neighbour):
    def being_checked():
        return sum(careless.call("GET", f"/v1/uploads/{upload}").json().get("bytes_checked", 0) > 0 for _, upload, _ in sparse)

    sparse = [zeros_in_pieces(careless, LARGE) for _ in range(8)]
    archive, _, seal_archive = zeros_in_pieces(careless, LARGE, "&stage=true")
    own, _, seal_own = zeros_in_pieces(neighbour, lib.MIB)
    for _, _, seal in sparse:
        seal()
    lib.wait_for(lambda: being_checked() == 8, 60)
    seal_archive()  # it has to wait, so its check begins after the seal
    seal_own()
    results.check("a neighbour's pieces are checked", lib.wait_until(lambda: status_of(neighbour, own) == "active", 60, 0.1))
    results.check("before any of the large uploads is done", all(status_of(careless, image) != "active" for image, _, _ in sparse))
    delete_all(careless, (image for image, _, _ in sparse))

    lib.wait_for(lambda: status_of(careless, archive) == "uploading" and len(careless.call("GET", "/v1/uploads").json()["uploads"]) <= 1, 60)
    assert cluster.tessera(careless.name, "quota", "set", "demo", "image_count_uploading=2") is not None
    results.equal("an archive that is being checked counts once", careless.call("GET", "/v1/quota").json()["quota"]["usage"]["uploading"], 1)
    results.equal("so a second upload fits", careless.upload(careless.create("second").json()["id"], b"x" * 512).status, 204)
    careless.delete(archive)


def a_new_quota_stops_an_import(cluster, results, careless, _):
    image = careless.create("endless").json()["id"]
    importing.start(careless, image, importing.web(f"http://127.0.0.1:{cluster.settings['import_ports']}/"))
    lib.wait_for(lambda: importing.tasks_of(careless, image)[-1].get("bytes_done", 0) > lib.MIB, 60)
    assert cluster.tessera(careless.name, "quota", "set", "demo", "image_size_total=1M") is not None
    task = importing.await_task(careless, image)
    results.check("a new quota stops a running import", task and task["status"] == "failure" and "image_size_total" in task["message"], task and task["message"])


def credentials_of_a_job(cluster, results, careless, admin):
    def kinds():
        return [event["kind"] for event in admin.call("GET", "/v1/events?about=cluster&limit=1000").json()["events"]]

    def flood(count):
        for _ in range(count):
            made = careless.call("POST", path, {"application_credential": {"name": os.urandom(8).hex()}}).json()["application_credential"]
            careless.call("DELETE", f"{path}/{made['id']}")

    path = f"/identity/v3/users/{cluster.authenticate(careless.name, 'demo')[1]['user']['id']}/application_credentials"
    flood(40)
    for days in range(20, 25):
        flood(3)
        cluster.tessera(admin.name, "config", "set", "scrub_days", str(days))
    results.check("beside a job that makes credentials, all of the operator's changes are listed",
                  lib.wait_until(lambda: kinds().count("setting.changed") == 5, 30, 0.2))


def body(cluster, results):
    name = cluster.names()[0]
    with lib.Client(cluster, name, "demo") as careless, lib.Client(cluster, name) as neighbour:
        for step in (credentials_of_a_job, imports_of_staged_data, checks_of_sparse_uploads, a_new_quota_stops_an_import):
            step(cluster, results, careless, neighbour)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("shares", body, hosts=2, settings={
        "import_ports": str(importing.serve(Endless)), "import_addresses_allowed": "127.0.0.1/32",
        "cpu_threads": "1"}))  # so that the crowds last on a large machine, too
