"""Disks that hold more image bytes than their size: repairs and restores count the room that the compressed data takes."""
import contextlib
import json
import pathlib
import random
import subprocess

import lib
from lib import machines, privileges, remedy
from lib.compressible import store

SLOW = True
DISK_MIB = 100  # of which a host leaves 64 free


def text(seed, mib):
    """It shrinks to an eighth, and has no zeros."""
    dice = random.Random(seed)
    return b"".join(dice.randbytes(512) + b"a" * 3584 for _ in range(256 * mib))


@contextlib.contextmanager
def small_hosts(site):
    """Gives a function that starts a host on a small disk."""
    privileges.require("mounts")
    with contextlib.ExitStack() as stack:
        def start():
            host = site.machine()
            blobs = host.data / "blobs"
            blobs.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "none", blobs], check=True)
            stack.callback(subprocess.run, ["umount", blobs], check=True)
            stack.callback(host.kill)
            return host.start()
        yield start


def back_up(site, host):
    folder = pathlib.Path(site.dir, "backups")
    folder.mkdir()
    host.must("backup", "create", folder, "--data", "--init")
    return folder


def restore(host, folder):
    """The images that are not served afterwards."""
    done = remedy.tessera("restore", str(folder), "-o", "json", socket=host.socket)
    return [image["id"] for image in json.loads(done.stdout)["data"]["unserved"]]


def hosts_of_the_same_size(site, results):
    with small_hosts(site) as start:
        one, two = start(), start()
        one.must("cluster", "init")
        two.join(one)
        machines.await_voters(one, two)
        images = [store(one, text(seed, mib)) for seed, mib in enumerate((DISK_MIB + 4, 40))]
        one.settle()
        two.stop()
        one.must("host", "remove", two.name, "--force", "--yes")
        new = start()
        new.join(one)
        results.check("a new host gets all replicas of a lost one", lib.wait_until(lambda: new.files() == one.files(), 60, 0.5), str(one.warnings()))
        folder = back_up(site, one)
        one.kill()
        new.kill()
        restored = start()
        results.equal("all images are restored", restore(restored, folder), [])
        results.check("and served", all(restored.serves(image) for image in images))


def one_image_does_not_fit(site, results):
    """In whichever order the images are sent, one that is larger follows the one that takes too much room."""
    old, = site.cluster(1)
    first = store(old, text(1, 48))
    noise = store(old, bytes(lib.Noise(2, 40 * lib.MIB)))
    last = store(old, text(3, 48))
    folder = back_up(site, old)
    old.kill()
    with small_hosts(site) as start:
        host = start()
        results.equal("only the image that does not compress is left out", restore(host, folder), [noise[0]])
        results.check("the others are served", host.serves(first) and host.serves(last))


def images_from_before_compression(site, results):
    old, = site.cluster(1)
    old.must("config", "set", "compress_images", "no")
    old.settle()
    store(old, text(1, 48))
    results.equal("the image is stored plain", old.status()["image_data"]["stored_bytes"], 48 * lib.MIB)
    old.must("config", "set", "compress_images", "yes")
    folder = back_up(site, old)
    old.kill()
    with small_hosts(site) as start:
        one, two = start(), start()
        results.equal("it is restored onto a disk where it only fits compressed", restore(one, folder), [])
        shown = one.status()["image_data"]
        results.check("the status has its new room", shown["stored_bytes"] < 8 * lib.MIB, str(shown))
        two.join(one)
        results.check("a second such host gets a replica", lib.wait_until(lambda: two.files() == one.files(), 40, 0.5), str(one.warnings()))


def compression_is_off_for_a_while(site, results):
    """The plan goes by the room that the image took, and the new host finds out that it needs more."""
    one, = site.cluster(1)
    store(one, text(1, 48))
    one.must("config", "set", "compress_images", "no")
    with small_hosts(site) as start:
        two = start()
        two.join(one)
        results.check("the status says why the replica is missing",
                      lib.wait_until(lambda: "lacks the room" in str(one.status()["warnings"]), 40, 0.5), str(one.warnings()))
        one.must("config", "set", "compress_images", "yes")
        results.check("it is made when the hosts compress again", lib.wait_until(lambda: two.files() == one.files(), 90, 0.5), str(one.warnings()))


if __name__ == "__main__":
    raise SystemExit(machines.run("packed_room", hosts_of_the_same_size, one_image_does_not_fit, images_from_before_compression,
                                  compression_is_off_for_a_while))
