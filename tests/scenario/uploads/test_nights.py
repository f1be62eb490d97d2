"""Nightly snapshots share their blocks, by every way in, and come back from a backup. test_nights_crossed.py has the longer stories."""
import hashlib
import os
import pathlib
import re

import lib
from lib import data_files, machines, nights, remedy
from lib.nights import MIB


def without_the_setting(host, server, results):
    images = [server.upload(host.call, server.night()) for _ in range(3)]
    results.check("no snapshot is mapped while the setting is off", not any(nights.is_mapped(host.call, image) for image in images))
    results.check("the status counts none that shares blocks", "sharing_images" not in host.status()["image_data"])
    results.check("doctor mentions the setting", lib.wait_until(lambda: nights.SETTING in host.command("doctor")[1], 20, 0.5))
    for image in images[:-1]:
        host.call("DELETE", f"/v2/images/{image}")
    nights.turn_on(host.command)
    return images[-1]


def in_pieces(host, server, _night):
    host.must("image", "upload", server.file, "--name", "pieces", "--disk-format", "qcow2", "--property", f"instance_uuid={server.id}")
    return host.call("GET", "/v2/images?name=pieces").json()["images"][0]["id"]


def put(host, server, night):
    return server.upload(host.call, night)


def imported(host, server, night):
    image = server.upload(host.call, night, "stage")
    host.call("POST", f"/v2/images/{image}/import", {"method": {"name": "glance-direct"}})
    lib.wait_for(lambda: host.call("GET", f"/v2/images/{image}").json()["status"] == "active", 60, 0.1)
    return image


def every_way_in(host, server, results):
    series = []
    for way, upload in (("a PUT", put), ("pieces", in_pieces), ("an import", imported)):
        night = server.night()
        image = upload(host, server, night)
        record = host.call("GET", f"/v2/images/{image}").json()
        results.check(f"a snapshot by {way} is mapped, and has its bytes", nights.is_mapped(host.call, image) and nights.serves(host.call, image, night))
        results.equal("and its own size and checksums", (record["size"], record["checksum"], record["os_hash_value"]),
                      (len(night.data), hashlib.md5(night.data).hexdigest(), hashlib.sha512(night.data).hexdigest()))
        series.append((image, night))
    return series


def heal(host, image, path):
    typed, = re.findall(r"^ +(curl .*)$", pathlib.Path(lib.ROOT, "docs", "snapshots.md").read_text(encoding="utf-8"), re.MULTILINE)
    ours = {"/var/lib/tessera/admin.sock": host.socket, "FILE": path}
    done = remedy.run(*(ours.get(word, word.replace("/ID/", f"/{image}/")) for word in typed.split()))
    return done.returncode, done.stdout


def series_of_nights(site, results):
    host, _ = hosts = site.cluster(2, chunk_bytes="256KiB")
    server = nights.Server(site.dir, 8)
    first = without_the_setting(host, server, results)
    host.settle()
    one = nights.room(host.data)
    series = every_way_in(host, server, results)
    (image, night), folder = series[-1], os.path.join(site.dir, "backups")
    host.settle()
    lib.wait_for(lambda: host.call("GET", "/v1/space").json()["current"], 60, 0.2)
    taken, data = nights.room(host.data), host.status()["image_data"]
    results.check("four nights take little more than one", taken < 1.3 * one, f"{taken} and {one}")
    results.check("the status says about that much", abs(data["taken_bytes"] - taken) < taken / 4 < data["stored_bytes"] - taken, str(data))
    results.check("in a line of its own", "Space taken" in host.command("status")[1])
    results.check("a deletion promises no space that stays in use", "no other snapshot" in host.must("image", "delete", image, "--dry-run"))
    results.check("the image can be inspected", host.command("image", "inspect", image)[0] == 0)
    host.must("image", "download", image, "--file", f"{site.dir}/down")
    results.check("the command downloads it", pathlib.Path(site.dir, "down").read_bytes() == night.data)

    host.call("DELETE", f"/v2/images/{first}")
    host.settle()
    host.must("backup", "create", folder, "--data", "--init")
    host.must("backup", "extract", folder, image, f"{site.dir}/out")
    results.check("a backup gives the snapshot without the first night", pathlib.Path(site.dir, "out", "data").read_bytes() == night.data)

    shared = set.intersection(*({m[at:at + 32].hex() for at in range(32, len(m), 32)} for m in (
        host.call("GET", f"/v1/backup/images/{one_image}/manifest").data for one_image, _ in series))) - {"0" * 64}
    for holder in hosts:
        data_files.flip(data_files.chunk_path(holder.data / "blobs", min(shared)), 100)
    host.must("scrub", "start")

    def named():
        text = " ".join(w["text"] for w in host.status()["warnings"] if w["code"] == "DATA_LOST")
        return all(one_image in text for one_image, _ in series)
    results.check("a damaged chunk names all nights that use it", lib.wait_until(named, 60, 0.2))
    results.equal("the original file heals a night, as the manual says", heal(host, image, server.file), (0, ""))
    results.check("which is plain then", not nights.is_mapped(host.call, image) and nights.serves(host.call, image, night))
    host.must("backup", "fill", folder)
    results.check("a backup heals the others, which stay mapped", all(nights.is_mapped(host.call, i) and nights.serves(host.call, i, n) for i, n in series[:-1]))

    other = site.machine().start()
    other.must("restore", folder)
    other.must("config", "set", nights.SETTING, "no")
    results.check("a restored cluster serves every night, also with the setting off", all(nights.serves(other.call, i, n) for i, n in series))
    results.check("in about the room of one", nights.room(other.data) < 1.3 * one + MIB)


if __name__ == "__main__":
    raise SystemExit(machines.run("nights", series_of_nights))
