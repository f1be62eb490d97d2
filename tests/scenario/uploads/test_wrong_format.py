"""Images that are not what their format says, as stock clients declare all of them raw: accepted, told, and mended in place. What
Nova refuses at boot is refused before."""
import gzip
import io
import os
import subprocess
import tarfile
import tempfile

import lib
from lib import remedy
from lib.samples import partitioned


def command(cluster, *words):
    host = cluster.host(cluster.names()[0])
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", host["admin_socket"], *words], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    return done.returncode, done.stdout


def qcow2(folder, *options):
    path = os.path.join(folder, "disk.qcow2")
    subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", *options, path, "64M"], check=True)
    with open(path, "rb") as f:
        return f.read()


def ova():
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        member = tarfile.TarInfo("disk.ovf")
        member.size = 5
        tar.addfile(member, io.BytesIO(b"<ovf>"))
    return out.getvalue()


def store(client, data, disk="raw", **fields):
    image = client.create("wrong", disk_format=disk, **fields).json()["id"]
    return image, client.upload(image, data).status


def check_told(cluster, results, client, disk):
    wrong = {"qcow2": disk, "packed with gzip": gzip.compress(bytes(5000)), "an OVA": ova(),
             "an HTML page": b"<!DOCTYPE html>\n<html><body>Please log in</body></html>" + b" " * 600}
    ids = {}
    for name, data in wrong.items():
        ids[name], status = store(client, data, os_hidden=name == "an HTML page")
        results.equal(f"{name} sent as raw is accepted, and told", (status, client.show(ids[name]).json().get("tessera_data_is")),
                      (204, name))
    with lib.Client(cluster, client.name, "demo") as demo:
        ids["of another project"], _ = store(demo, disk, visibility="community")
    plain, _ = store(client, partitioned())
    copied, _ = store(client, partitioned(), tessera_data_is="qcow2")
    results.equal("of a raw disk nothing is told, nor of one with a copied record",
                  ["tessera_data_is" in client.show(i).json() for i in (plain, copied)], [False, False])
    code, out = command(cluster, "image", "list", "--wrong-format")
    results.check("a list tells what mends each", code == 0 and plain not in out and all(i in out for i in ids.values())
                  and f"set-format {ids['qcow2']} qcow2" in out and "unpack" in out and "download the file again" in out, out)
    code, out = command(cluster, "image", "show", ids["an OVA"])
    results.check("image show tells it, too", code == 0 and "no guest can boot it" in out and "upload the disk that is in" in out, out)
    with open(cluster.host(client.name)["log_file"], encoding="utf-8") as f:
        results.check("and the log", f"image={ids['qcow2']} is declared raw, but its data is qcow2" in f.read())
    return ids


def check_refused_format(cluster, results, ids):
    """set-format would fail, so nothing advises it."""
    lib.wait_for(lambda: command(cluster, "config", "set", "disk_formats", "raw")[0] == 0, 20)
    for words in (("list", "--wrong-format"), ("show", ids["qcow2"]), ("inspect", ids["qcow2"])):
        def advises_conversion(words=words):
            out = command(cluster, "image", *words)[1]
            return "disk_formats does not allow qcow2" in out and "set-format" not in out
        results.check(f"image {words[0]} advises no format that is refused", lib.wait_until(advises_conversion, 20))
    command(cluster, "config", "unset", "disk_formats")
    lib.wait_for(lambda: "set-format" in command(cluster, "image", "list", "--wrong-format")[1], 20)


def check_mended(cluster, results, client, ids):
    row = next(line for line in command(cluster, "image", "list", "--wrong-format")[1].splitlines() if ids["qcow2"] in line)
    done = remedy.follow(cluster, results, "tessera image set-format", row, client.name)
    code, out = done.returncode, done.stdout
    shown = client.show(ids["qcow2"]).json()
    results.equal("set-format sets it in place", (code, shown["disk_format"], shown["virtual_size"], shown["status"],
                                                  "tessera_data_is" in shown), (0, "qcow2", 64 << 20, "active", False))
    results.check("which the command says", "has the format qcow2 now, with a virtual size of 64.0 MiB" in out, out)
    code, out = command(cluster, "image", "set-format", ids["an OVA"], "qcow2")
    results.check("only to what the data is", code != 0 and "it is an OVA" in out, out)
    results.equal("the other one stays as it was", client.show(ids["an OVA"]).json()["disk_format"], "raw")
    with lib.Client(cluster, client.name, "demo") as demo:
        reply = demo.call("PUT", f"/v1/images/{ids['an OVA']}/format", {"disk_format": "qcow2"})
        results.check("strangers cannot", reply.status in (403, 404), repr(reply))


def check_names(cluster, results, client):
    """Commands take an image's name for its id, whatever is in it; and a table stays a table."""
    name = 'eq:a/b?c&d=e "ü" <b>'
    image = client.create(name).json()["id"]
    code, out = command(cluster, "image", "show", name)
    results.check("an image is found by its name", code == 0 and image in out, out)
    client.upload(image, b"x")
    code, out = command(cluster, "image", "verify", name)
    results.check("also to verify it", code == 0 and "1 image" in out, out)
    other = lib.new_id()
    called = client.create(other).json()["id"]
    code, out = command(cluster, "image", "show", other)
    results.check("an image may be called like an id", code == 0 and called in out, out)
    code, out = command(cluster, "image", "show", lib.new_id())
    results.check("an unknown id is none", code == 3 and "No image found" in out, out)
    client.create(name)
    code, out = command(cluster, "image", "show", name)
    results.check("two of one name are refused", code == 3 and "several images" in out, out)
    code, out = command(cluster, "image", "show", "a/b")
    results.check("one line tells that there is none", code == 3 and out.count("\n") == 1 and "No image found" in out, out)
    client.create("red \x1b[31m\nline")
    code, out = command(cluster, "image", "list")
    results.check("no name reaches the terminal as a command", code == 0 and "red ?[31m line" in out and "\x1b" not in out, out)


def check_nova(cluster, results, client, folder):
    extended = qcow2(folder, "-o", "extended_l2=on,cluster_size=128k")
    cases = {"an empty partition table": (partitioned(kind=0), "raw"), "a broken boot flag": (partitioned(boot=0x12), "raw"),
             "extended L2 entries": (extended, "qcow2"), "no data": (b"", "qcow2")}
    for name, (data, disk) in cases.items():
        results.equal(f"refused as by Nova: {name}", store(client, data, disk)[1], 415)
    results.equal("no data in a raw image is fine", store(client, b"")[1], 204)
    results.equal("nor does the snapshot of a volume-backed server need any",
                  store(client, b"", "qcow2", block_device_mapping="[]")[1], 204)
    for name in cluster.names():
        cluster.configure(name, nova_strict="no", raw_strict="yes")
    for name, (data, disk) in cases.items():
        results.equal(f"accepted with nova_strict = no: {name}", store(client, data, disk)[1], 204)
    for name, data in (("packed with gzip", gzip.compress(bytes(5000))), ("an OVA", ova())):
        image = client.create("strict").json()["id"]
        reply = client.upload(image, data)
        results.check(f"raw_strict names what it refuses: {name}", reply.status == 415 and f"it is {name}" in reply.data.decode(),
                      repr(reply))


def body(cluster, results):
    with lib.Client(cluster, cluster.names()[0]) as client, tempfile.TemporaryDirectory() as folder:
        ids = check_told(cluster, results, client, qcow2(folder))
        check_refused_format(cluster, results, ids)
        check_mended(cluster, results, client, ids)
        check_names(cluster, results, client)
        check_nova(cluster, results, client, folder)


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_wrong_format", body, hosts=2))
