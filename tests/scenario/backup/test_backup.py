"""A backup is made while uploads run; all hosts lose everything but their image data; one of them begins again from the
backup, the others join under their old names: every image of the backup is there, byte for byte. What is no backup, or is
damaged or cut, gets one line, and a cluster that exists is left alone. With secrets in it, clients notice nothing: their
tokens, passwords and the authority that they trust stay valid."""
import contextlib
import hashlib
import os
import pathlib
import re
import subprocess
import threading

import lib
from lib.data_files import chunk_path, keep_blobs

NAME = "backup"


def command(cluster, name, *words, timeout=120):
    """(exit code, standard output, standard error) of the operator's command on a host."""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", cluster.host(name)["admin_socket"], *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          timeout=timeout, check=False)
    return done.returncode, done.stdout.strip(), done.stderr.strip()


@contextlib.contextmanager
def unformed(cluster):
    """The hosts' processes, started by the test itself, in no cluster at first."""
    processes = []
    for name in cluster.names():
        processes.append(subprocess.Popen([os.path.join(lib.BIN, "tesserad"), "--config", cluster.host(name)["config_file"]],
                                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    try:
        lib.wait_for(lambda: all("not part of a cluster" in "".join(command(cluster, n, "status")[1:]) for n in cluster.names()), 20)
        yield
    finally:
        for process in processes:
            process.kill()
            process.wait()


def upload(cluster, images, stop):
    """Uploads until it is told to stop."""
    with lib.Client(cluster, "host2") as client:
        while not stop.is_set():
            image_id, body = client.create("while").json()["id"], lib.Body(1000 + len(images), 5 * lib.MIB)
            if client.upload(image_id, body).status == 204:
                images.append((image_id, body))


def refusals(cluster, results, good):
    """Each is one line that says why; the host stays as it was."""
    with open(good, "rb") as f:
        data = f.read()
    cases = {"a cut backup": (data[:-100], "damaged"), "a damaged one": (data[:900] + b"!!" + data[902:], "damaged"),
             "another file": (b"PK\x03\x04" * 400, "not a backup"), "an empty file": (b"", "not a backup"),
             "a newer one": (data[:8] + b"\x02" + data[9:], "newer version")}
    bad = os.path.join(cluster.dir, "bad")
    for what, (content, said) in cases.items():
        with open(bad, "wb") as f:
            f.write(content)
        code, _, err = command(cluster, "host1", "restore", bad)
        results.check(f"{what} is refused in one line", code != 0 and said in err and "\n" not in err, err)


def compare(cluster, results, images, records, password):
    """Each image as a client saw it before the backup: all that is told of it, and its bytes."""
    with open(os.path.join(cluster.dir, "ca.pem"), "wb") as f:
        f.write(pathlib.Path(cluster.host("host1")["data_dir"], "certs", "ca.pem").read_bytes())
    for file in ("openrc",):
        path = pathlib.Path(cluster.dir, file)
        path.write_text(re.sub(r"(OS_PASSWORD=).*", rf"\g<1>'{password}'", path.read_text(encoding="utf-8")), encoding="utf-8")
    cluster.tokens.clear()
    for name, (image_id, body) in zip(["host1", "host2", "host3"] * 2, images):
        with lib.Client(cluster, name) as client:
            now = client.call("GET", f"/v2/images/{image_id}").json()
            results.equal(f"{records[image_id]['name']} is what it was", now, records[image_id])
            status, digest, _, _ = client.download(image_id)
            results.check(f"{name} serves its bytes", status == 200 and digest == body.sha256, str(status))


def forget_data(cluster, body):
    """The image's chunks are gone from all hosts: their disks are older than the backup."""
    data = bytes(body)
    for at in range(0, len(data), 4 * lib.MIB):
        name = hashlib.sha256(data[at:at + 4 * lib.MIB]).hexdigest()
        for host in cluster.names():
            chunk_path(os.path.join(cluster.host(host)["data_dir"], "blobs"), name).unlink()


def newer_and_older(cluster, results, lost):
    """What is missing is named; data of images that are newer than the backup stays until the operator lets it go."""
    def named():
        return any(w["code"] == "DATA_LOST" and lost in w["text"] for w in cluster.status("host1")["warnings"])

    results.check("the image whose data is missing is named", lib.wait_until(named, 60, 0.5))
    for name in cluster.names():
        with lib.Client(cluster, name) as client:
            reply = client.call("GET", f"/v2/images/{lost}/file")
            results.check(f"{name}: its download gives the reason", reply.status == 404 and b"No host has the data" in reply.data, repr(reply))

    def orphans():
        return [row["count"] for row in cluster.tessera("host2", "orphans")]

    before = orphans()
    results.check("data of newer images is kept", min(before) > 0, str(before))
    results.equal("orphans --remove", command(cluster, "host3", "orphans", "--remove")[0], 0)
    # The hosts keep trying to fetch the lost image, so they never come to rest.
    results.check("then it goes", lib.wait_until(lambda: orphans() == [0, 0, 0], 60, 0.5), str(orphans()))


def restored(cluster, results):
    images, during, stop = [], [], threading.Event()
    backup = os.path.join(cluster.dir, "backup")
    with lib.Client(cluster, "host1") as client:
        for seed in range(5):
            images.append((client.create(f"image{seed}", my_property="x" * seed).json()["id"], lib.Body(seed, 9 * lib.MIB)))
            assert client.upload(*images[-1]).status == 204
        assert client.call("POST", f"/v2/images/{images[0][0]}/members", {"member": lib.new_id()}).status == 200  # its event has a further field
        records = {image_id: client.call("GET", f"/v2/images/{image_id}").json() for image_id, _ in images}
    thread = threading.Thread(target=upload, args=(cluster, during, stop))
    thread.start()
    lib.wait_for(lambda: len(during) > 1, 60)
    code, out, err = command(cluster, "host3", "backup", "create", backup)
    results.check("a backup is made while uploads run", code == 0 and os.path.getsize(backup) > 5000, out + err)
    results.equal("only its owner can read it", os.stat(backup).st_mode & 0o777, 0o600)
    with open(backup, "rb") as f:
        results.check("there is no password in it", b"scrypt$" not in f.read())
    with open(cluster.host("host3")["log_file"], encoding="utf-8") as f:
        results.equal("the table of kinds knows all that it stored", [line for line in f if "leaves out records" in line], [])
    lib.wait_for(lambda: len(during) > 4, 60)
    stop.set()
    thread.join()
    code, _, err = command(cluster, "host1", "restore", backup)
    results.check("a cluster that exists is left alone", code != 0 and "part of a cluster" in err, err)

    cluster.stop(*cluster.names())
    for name in cluster.names():
        keep_blobs(cluster, name)
    lost = during[0][0]
    forget_data(cluster, during[0][1])
    # As if host3 had joined only after the backup was made: its images belong to a number that the backup does not know.
    owner = pathlib.Path(cluster.host("host3")["data_dir"], "blobs", "identity")
    owner.write_text(re.sub(r"(?m)^host \d+$", "host 9", owner.read_text(encoding="utf-8")), encoding="utf-8")
    with unformed(cluster):
        refusals(cluster, results, backup)
        code, _, err = command(cluster, "host3", "restore", backup)
        results.check("a host that the backup does not know is refused", code != 0 and "joined after the backup" in err, err)
        code, out, err = command(cluster, "host1", "restore", backup)
        results.check("host1 begins again from the backup", code == 0 and "password of user admin" in out, out + err)
        password = out.split("password of user admin: ")[-1].split()[0]
        for name in ("host2", "host3"):
            code, token, err = command(cluster, "host1", "cluster", "token", "create")
            code, out, err = command(cluster, name, "cluster", "join", token)
            results.check(f"{name} joins under its old name", code == 0, out + err)
        code, out, err = command(cluster, "host1", "image", "verify", *(i for i, _ in images), timeout=200)
        results.check("all images of the backup are whole", code == 0, out + err)
        compare(cluster, results, images, records, password)
        newer_and_older(cluster, results, lost)


def with_secrets(cluster, results):
    """The clients keep their tokens, passwords and ca.pem; a second host is let in by the same authority."""
    body, backup = lib.Body(1, 5 * lib.MIB), os.path.join(cluster.dir, "backup")
    with lib.Client(cluster, "host1") as client:
        image_id = client.create("image").json()["id"]
        assert client.upload(image_id, body).status == 204
        results.equal("over the network there are no secrets", client.call("GET", "/v1/backup?secrets=true").status, 403)
    for name in cluster.names():
        results.equal(f"{name} is in maintenance", command(cluster, "host1", "host", "maintenance", name, "on")[0], 0)
    code, out, err = command(cluster, "host1", "backup", "create", "--with-secrets", backup)
    results.check("a backup with secrets is made", code == 0 and os.stat(backup).st_mode & 0o777 == 0o600, out + err)
    cluster.stop(*cluster.names())
    for name in cluster.names():
        keep_blobs(cluster, name)
    with unformed(cluster):
        code, out, err = command(cluster, "host1", "restore", backup)
        results.check("it is restored, without a new password", code == 0 and "password" not in out, out + err)
        resting = [h["name"] for h in cluster.status("host1")["hosts"] if h.get("maintenance")]
        results.equal("no host is in maintenance any more", resting, [])
        with lib.Client(cluster, "host1") as client:
            results.equal("load balancers find host1", client.call("GET", "/health/ready", token=False).status, 200)
            status, digest, _, _ = client.download(image_id)
            results.check("an old token is good for the image's bytes", status == 200 and digest == body.sha256, str(status))
        results.check("so is the old password", bool(cluster.authenticate("host1")[0]))
        _, token, _ = command(cluster, "host1", "cluster", "token", "create")
        code, out, err = command(cluster, "host2", "cluster", "join", token)
        results.check("host2 joins", code == 0, out + err)
        with lib.Client(cluster, "host2") as client:
            results.equal("and takes the old token", client.call("GET", f"/v2/images/{image_id}").status, 200)


if __name__ == "__main__":
    FAILED = [lib.run_test(NAME, restored), lib.run_test(f"{NAME} with secrets", with_secrets, hosts=2)]
    raise SystemExit(max(FAILED))
