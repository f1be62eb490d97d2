"""With default settings, commands name what they give up, refuse likely mistakes, and report only what they saw."""
import json
import os
import pathlib
import shutil
import subprocess
import time
import zipfile
from datetime import datetime

import lib
from lib import machines, privileges, remedy
from lib.builds import Vendor


def answered(site, answer, *words):
    done = remedy.on_terminal(site, "host1", *words, answer=answer)
    return done.returncode, done.stdout + done.stderr


def settings(one, results):
    one.must("config", "set", "delete_delay", "1d")
    for words in (("7",), ("999",), ()):
        code, said = one.command("config", "set", "delete_delay", *words)
        results.equal(f"delete_delay {words} is refused",
                      (code, one.must("config", "get", "delete_delay")), (3, "86400"))
        results.check("with what to type instead", (f"{words[0]}d" if words else "config unset") in said, said)
    for value, seconds in (("7s", "7s"), ("1000", "1000"), ("604800", "604800"), ("0", "0")):
        one.must("config", "set", "delete_delay", value)
        results.equal(f"{value} is accepted", one.must("config", "get", "delete_delay"), seconds)
    said = one.command("config", "get", "fence_timeout_ms")[1]
    results.check("a host's own setting is said to be in the files", "hosts' files" in said, said)


def passwords(one, results):
    secret = one.dir / "secret"
    secret.write_text("chosen-by-the-user\n", encoding="utf-8")
    said = one.must("password", "admin", "--password-file", str(secret), "--json")
    results.equal("a given password is not printed", list(json.loads(said)), ["user_id"])
    results.check("a random one is", json.loads(one.must("password", "admin", "--json"))["password"])


def vanished_backups(one, results):
    for name, options in (("kept", ("--keep", "2")), ("plain", ())):
        folder = one.dir / name
        nightly = ("backup", "create", str(folder), "--every", "24h", *options)
        folder.mkdir()
        one.must(*nightly)
        shutil.rmtree(folder)
        for night in (1, 2):
            code, said = one.command(*nightly)
            results.check(f"{name}: run {night} without its directory fails",
                          code == 1 and "mkdir" in said and not folder.exists(), said)
        results.check("the status tells of it",
                      any("is missing" in text for text in one.warnings().values()), one.warnings())
        folder.mkdir()
        results.equal("it begins anew as the message says", one.command(*nightly)[0], 0)
    file = one.dir / "moved.backup"
    for night in (1, 2):
        results.equal(f"a file may be moved away after run {night}",
                      one.command("backup", "create", str(file), "--every", "24h")[0], 0)
        file.unlink()


def unmounted_backups(site, results):
    """The directory is the mount point itself, so it is still there without its disk."""
    privileges.require("mounts")
    [one] = site.cluster(1)
    folder = one.dir / "mounted"
    folder.mkdir()
    by_hand = ("backup", "create", str(folder))
    nightly = (*by_hand, "--every", "24h")
    subprocess.run(["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none "$0"; "$@"; rm "$0"/*; "$@"', folder,
                    os.path.join(lib.BIN, "tessera"), "--socket", one.socket, *nightly],
                   capture_output=True, check=True)
    for night in (1, 2):
        code, said = one.command(*nightly)
        results.check(f"run {night} without the disk fails, and writes nothing",
                      code == 1 and "without --every" in said and not list(folder.iterdir()), said)
    results.check("the status tells of it",
                  any("not mounted" in text for text in one.warnings().values()), one.warnings())
    one.must(*by_hand)
    results.equal("it begins anew as the message says", one.command(*nightly)[0], 0)
    for file in folder.iterdir():
        file.unlink()
    results.equal("a plain directory may be emptied after each run", one.command(*nightly)[0], 0)


def continued_verification(one, results):
    first, second, *_ = sorted((one.upload(seed)[0] for seed in range(4)), reverse=True)
    one.must("image", "set", second, "--hidden")
    one.must("image", "delete", first, "--yes")
    for after, count in ((first, 3), (second, 2), (second.upper(), 2)):
        results.equal(f"{count} images follow one that was deleted or hidden",
                      one.must("image", "verify", "--all", "--after", after),
                      f"{count} images with {count} replicas verified: these are intact")
    results.equal("a name is no place to continue", one.command("image", "verify", "--all", "--after", "image1")[0], 3)


def one_host(site, results):
    [one] = site.cluster(1)
    for step in (settings, passwords, vanished_backups, continued_verification):
        step(one, results)


def leap_seconds(site, results):
    results.check("the system has the zone", pathlib.Path("/usr/share/zoneinfo/right/UTC").exists())
    vendor = Vendor()
    one = site.machine(**vendor.settings).start(TZ="right/UTC")
    one.must("cluster", "init")
    with zipfile.ZipFile(one.dir / "disk.zip", "w") as archive:  # libarchive calls mktime, which reads TZ again
        archive.writestr("disk.img", bytes(lib.Body(1, 100_000)))
    one.must("image", "upload", vendor.publish("disk.zip", (one.dir / "disk.zip").read_bytes()), "--unpack")
    before = int(time.time())
    image = one.call("GET", f"/v2/images/{one.upload(1)[0]}").json()
    made = datetime.strptime(image["created_at"], "%Y-%m-%dT%H:%M:%S%z").timestamp()
    results.check("a host's times are those of the clock", before <= made <= time.time(), image["created_at"])
    subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", one.socket, "backup", "create",
                    f"{one.dir}/backups/"], env={"TZ": "right/UTC"}, capture_output=True, check=True)
    [backup] = (one.dir / "backups").glob("*.backup")
    made = datetime.strptime(backup.stem[-16:], "%Y%m%dT%H%M%S%z").timestamp()
    results.check("and so are the command's", before <= made <= time.time(), backup.name)


def fewer_replicas(site, results):
    one, *_ = site.cluster(3, write_replicas=1)
    image = one.upload(1)[0]
    one.settle()
    for words in (("config", "set", "replicas", "1"), ("image", "set-replicas", image, "1")):
        code, said = answered(site, b"no\n", *words)
        results.check(f"{words[1]} names its loss and takes a no", code == 3 and "delete 2 replicas" in said, said)
    results.equal("the setting stays", one.must("config", "get", "replicas"), "3")
    said = one.must("config", "set", "replicas", "1")
    results.check("a script goes on, and is told", "delete 2 replicas of 1 image" in said, said)
    results.equal("a higher number needs no yes", answered(site, b"no\n", "config", "set", "replicas", "2")[0], 0)


def lost_host(site, results):
    one, _, three = site.cluster(3, replicas=1, write_replicas=1)
    one.must("config", "set", "replicas", "3")
    code, said = answered(site, b"no\n", "config", "unset", "replicas")
    results.check("a lower number in the files needs a yes", code == 3 and "from 3 to 1" in said, said)
    one.must("config", "unset", "replicas")
    for seed in range(6):
        three.upload(seed)
    one.settle()
    images = one.call("GET", "/v1/replicas").json()["images"]
    victim = site.named(images[0]["replicas"][0]["host"])
    only_there = {image["id"] for image in images if image["replicas"][0]["host"] == victim.name}
    asked = three if victim is one else one
    one.must("config", "set", "delete_delay", "1d")
    one.must("image", "delete", max(only_there), "--yes")  # it can be undeleted, so it is a loss too
    victim.kill()
    asked.warns("HOST_DOWN")
    code, said = asked.command("image", "verify", "--all")
    results.check("an image that nobody has read is not called intact", code == 1 and "are intact" not in said, said)
    remove = ("host", "remove", victim.name, "--lose-images")
    done = remedy.on_terminal(site, asked.name, *remove, answer=b"no\n")
    results.equal("the question names the images that are lost, and no others",
                  (done.returncode, {image["id"] for image in images if image["id"] in done.stdout}), (3, only_there))
    done = remedy.on(site, asked.name, *remove, "--json")
    results.equal("and so does the result", set(json.loads(done.stdout)["lost_images"]), only_there)


if __name__ == "__main__":
    raise SystemExit(machines.run("safe_defaults", one_host, unmounted_backups, leap_seconds, fewer_replicas,
                                  lost_host))
