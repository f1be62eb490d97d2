"""tessera image upload of what users take for an image: packed files, archives, texts, nothing at all, files that they may not read,
half a VMDK, half of a download, a wrong name or format. Each gets a sentence that says what it is, and what helps."""
import filecmp
import gzip
import hashlib
import os
import pathlib
import subprocess
import zipfile

import lib
from lib import privileges
from lib.samples import partitioned, without_leftovers
from lib.upload_command import PIECE, TESSERA, command, ended

LONG_ONLY = True
NOBODY = ("setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups")


ODD_NAME = os.fsdecode(b"B\xfcro.qcow2")  # as Windows and old systems write it
RAW = ("--disk-format", "raw")
CUT = ("qcow2", "vmdk", "vpc", "vhdx", "vdi")


def make_cut(folder):
    """The same disk in each format, and files that lack a third of it."""
    with open(os.path.join(folder, "full.raw"), "wb") as f:
        f.write(bytes(lib.Noise(32, 40 * lib.MIB)))
    for kind in CUT:
        whole = os.path.join(folder, f"whole.{kind}")
        subprocess.run(["qemu-img", "convert", "-O", kind, os.path.join(folder, "full.raw"), whole], check=True)
        if kind == "vmdk":
            pathlib.Path(whole).write_bytes(without_leftovers(pathlib.Path(whole).read_bytes()))
        with open(whole, "rb") as f, open(os.path.join(folder, f"cut.{kind}"), "wb") as g:
            g.write(f.read(os.path.getsize(whole) * 2 // 3))
    with open(os.path.join(folder, "whole.vpc"), "rb") as f:
        data = f.read() + bytes(lib.MIB)  # the copy of a volume that is larger than its VHD
    with open(os.path.join(folder, "padded.vpc"), "wb") as f:
        f.write(data)
    with open(os.path.join(folder, "early.vhdx"), "wb") as f, open(os.path.join(folder, "whole.vhdx"), "rb") as g:
        f.write(g.read(lib.MIB + 9))


def make_files(folder):
    def path(name):
        return os.path.join(folder, name)

    def write(name, data):
        with open(path(name), "wb") as f:
            f.write(data)

    for words in (("qcow2", "disk.qcow2"), ("parallels", "disk.hds"), ("vmdk", "-o", "subformat=monolithicFlat", "half.vmdk")):
        subprocess.run(["qemu-img", "create", "-q", "-f", *words, "8M"], cwd=folder, check=True)
    with open(path("disk.qcow2"), "rb") as f:
        write("disk.qcow2.gz", gzip.compress(f.read()))
    with zipfile.ZipFile(path("disk.zip"), "w") as z:
        z.write(path("disk.qcow2"), "disk.qcow2")
    os.link(path("disk.qcow2"), path(ODD_NAME))
    write("notes.txt", b"to do: upload the image\n")
    write("empty.raw", b"")
    write("boot.raw", partitioned())
    write("cut.raw", partitioned()[:4096])
    iso = bytearray(64 << 10)
    iso[32769:32774] = b"CD001"
    write("cd.qcow2", iso)
    iso[32768] = 1
    iso[32848:32852], iso[32896:32898] = (300).to_bytes(4, "little"), (2048).to_bytes(2, "little")
    write("cut.iso", iso)
    make_cut(folder)


# file, options, exit code, words of what is said (none: nothing is), disk_format of the image
KINDS = (
    ("disk.qcow2", (), 0, (), "qcow2"),
    ("boot.raw", (), 0, (), "raw"),
    ("disk.hds", (), 0, ("may not boot", "--convert"), "ploop"),
    ("cd.qcow2", (), 0, (), "iso"),
    ("disk.qcow2.gz", (), 3, ("is no disk, but packed with gzip", "--unpack", "--disk-format"), None),
    ("disk.qcow2.gz", RAW, 0, ("packed with gzip", "no guest can boot it", "unpack the file"), "raw"),
    ("disk.zip", RAW, 0, ("a zip archive", "upload the disk that is in the archive"), "raw"),
    ("notes.txt", RAW, 0, ("notes.txt", "it is a text"), "raw"),
    ("full.raw", (), 0, ("full.raw", "nothing in it shows that it is a disk"), "raw"),
    ("empty.raw", RAW, 0, ("empty.raw is empty",), "raw"),
    ("/dev/null", RAW, 0, ("/dev/null was empty",), "raw"),
    ("disk.qcow2", ("--disk-format", "raw"), 0, ("it is qcow2", "set-format", " qcow2"), "raw"),
    *((f"whole.{kind}", (), 0, (), kind) for kind in CUT if kind != "vpc"),
    ("whole.vpc", (), 0, ("may not boot", "--convert"), "vhd"),
    *((f"cut.{kind}", (), 3, ("the end of cut.", "is cut off", "get the file again"), None) for kind in (*CUT, "iso")),
    ("cut.raw", (), 0, ("the end of cut.", "get the file again"), "raw"),
    ("padded.vpc", (), 0, ("may not boot",), "vhd"),
    ("early.vhdx", (), 3, ("metadata is missing", "get the file again"), None),
    ("half.vmdk", (), 3, ("whose data is in other files", "qemu-img convert"), None),
    ("notes.txt", ("--disk-format", "qcow2"), 3, ("does not match", "leave --disk-format out"), None),
    (".", (), 1, ("Is a directory",), None),
    (ODD_NAME, (), 3, ("is not UTF-8 text: name the image with --name",), None),
    (ODD_NAME, ("--name", "ok"), 0, (), "qcow2"),
    ("disk.qcow2", ("--name", ODD_NAME), 3, ("is not UTF-8 text",), None),
    ("nothing.raw", (), 1, ("nothing.raw: No such file",), None),
    ("disk.qcow2", ("--wait", "long"), 2, ("--wait takes minutes",), None),
)

# file, what `tessera image inspect` says of it beside its format
INSPECTED = (
    ("whole.qcow2", None),
    ("boot.raw", None),
    ("cut.qcow2", "its end is missing"),
    ("whole.vpc", "the disk is a VHD"),
    ("padded.vpc", "the disk is a VHD"),
    ("cut.vpc", "its end is missing"),
    ("disk.qcow2.gz", "packed with gzip: no guest can boot it. To fix it: unpack the file"),
    ("disk.zip", "a zip archive: no guest can boot it. To fix it: upload the disk that is in the archive"),
    ("notes.txt", "nothing in it shows that it is a disk"),
    ("empty.raw", "it is empty: no guest can boot it"),
)


def inspected(results, folder):
    for name, wanted in INSPECTED:
        done = subprocess.run([TESSERA, "image", "inspect", name], cwd=folder, check=False, capture_output=True, text=True, timeout=60)
        first, *more = done.stdout.splitlines()
        word = "incomplete" if name.startswith("cut.") else "ok"
        results.check(f"image inspect {name}: {wanted or 'nothing is odd'}", f": {word}, format " in first and len(more) == (wanted is not None) and
                      all(wanted in line for line in more), str(done))


def saved_sparse(results, folder, environment):
    """A disk that is mostly empty takes little room on the user's disk, too."""
    path, copy = os.path.join(folder, "holes.raw"), os.path.join(folder, "copy.raw")
    data = bytes(lib.Noise(33, lib.MIB))
    with open(path, "wb") as f:
        for at in (5, 20 * lib.MIB + 1):
            f.seek(at)
            f.write(data)
        f.truncate(50 * lib.MIB + 3)
    code, image, said = ended(command(environment, path))
    done = subprocess.run([TESSERA, "image", "download", image, "--file", copy], env=environment, check=False, capture_output=True, text=True,
                          timeout=60)
    results.check("a sparse image is saved whole", (code, done.returncode) == (0, 0) and filecmp.cmp(path, copy, shallow=False), f"{said} {done}")
    results.check("and as a sparse file", os.stat(copy).st_blocks * 512 < 5 * lib.MIB, str(os.stat(copy)))


def a_whole_disk(results, client, folder, environment):
    """A block device, such as a volume of LVM, is like a file: in pieces, and with its format found."""
    path = os.path.join(folder, "device.qcow2")
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", os.path.join(folder, "full.raw"), path], check=True)
    os.truncate(path, 48 * lib.MIB)
    if not privileges.allow(results, "a block device", "loop"):
        return
    device = subprocess.run(["losetup", "--find", "--show", path], check=True, capture_output=True, text=True).stdout.strip()
    try:
        code, image, said = ended(command(environment, device))
        shown = client.show(image).json() if code == 0 else {}
        results.check("a block device is uploaded as the disk that it is", (code, shown.get("disk_format"), shown.get("size"), said) ==
                      (0, "qcow2", 48 * lib.MIB, ""), f"{code} {shown} {said}")
    finally:
        subprocess.run(["losetup", "--detach", device], check=True)


def twice_at_once(results, client, folder, environment):
    """The second may join the first or make its own image: both end well, with right data."""
    data = lib.Noise(31, 2 * PIECE + 7)
    path = os.path.join(folder, "twice.raw")
    with open(path, "wb") as f:
        f.writelines(data.pieces())
    both = [command(environment, path) for _ in range(2)]
    for process in both:
        code, image, said = ended(process)
        results.check("of two uploads of one file at once, each ends well", code == 0 and client.download(image)[1] == data.sha256,
                      f"{code} {said}")


def piped(results, client, folder, environment):
    """The format is found in the first bytes of a pipe, however small its pieces are, and no byte gets lost."""
    for name, disk_format in (("disk.qcow2", "qcow2"), ("cd.qcow2", "iso"), ("boot.raw", "raw")):
        with open(os.path.join(folder, name), "rb") as f:
            data = f.read()
        with subprocess.Popen([TESSERA, "image", "upload", "-", "--name", "piped"], env=environment, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=False) as process:
            for at in range(0, len(data), 9999):
                process.stdin.write(data[at:at + 9999])
                process.stdin.flush()
            image = client.show(process.communicate(timeout=60)[0].decode().strip()).json()
        results.equal(f"{name} from a pipe", (image["disk_format"], image["checksum"]), (disk_format, hashlib.md5(data).hexdigest()))


def body(cluster, results):
    folder = os.path.join(cluster.dir, "kinds")
    os.mkdir(folder)
    make_files(folder)
    environment = cluster.environment("host1")

    def upload(*words, before=(), **more):
        done = subprocess.run([*before, TESSERA, "image", "upload", *words], cwd=folder, env={**environment, **more}, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, errors="replace", timeout=60)
        return done.returncode, done.stdout.strip(), done.stderr

    with lib.Client(cluster, "host1") as client:
        images, packed = 0, None
        for name, options, code, words, disk_format in KINDS:
            got, image, said = upload(name, *options)
            images += code == 0
            packed = image if name == "disk.qcow2.gz" else packed
            found = client.show(image).json()["disk_format"] if got == 0 else None
            results.check(f"{ascii(' '.join((name, *options)))}: {words[0] if words else 'nothing is odd'}", (got, found) == (code, disk_format) and
                          (all(w in said for w in words) if words else said == ""), f"{got} {found} {said}")
        inspected(results, folder)
        done = subprocess.run([TESSERA, "image", "inspect", packed], env=environment, check=False, capture_output=True, text=True, timeout=60)
        results.check("so it does of a stored image", "is packed with gzip; to fix it: unpack the file" in done.stdout, str(done))
        results.equal("what failed left no image", len(client.list()), images)
        done = subprocess.run([TESSERA, "--socket", cluster.host("host1")["admin_socket"], "config", "set", "replicas", ODD_NAME],
                              check=False, capture_output=True, text=True, errors="replace", timeout=60)
        results.check("a value that is no text", done.returncode == 3 and "is not UTF-8 text" in done.stderr, ascii(done))
        done = subprocess.run([TESSERA, "--socket", cluster.host("host1")["admin_socket"], "image", "upload", os.path.join(folder, "disk.qcow2")],
                              stdin=subprocess.DEVNULL, check=False, capture_output=True, text=True, timeout=60)
        results.check("an image of no project: the operator reads who sees it, and what helps", done.returncode == 0 and
                      "only administrators see it" in done.stderr and f"tessera image set --public {done.stdout.strip()}" in done.stderr, str(done))
        piped(results, client, folder, environment)
        twice_at_once(results, client, folder, environment)
        saved_sparse(results, folder, environment)
        a_whole_disk(results, client, folder, environment)
    if privileges.allow(results, "a file that the user may not read", "users"):
        os.chmod(os.path.join(folder, "boot.raw"), 0o600)
        got, _, said = upload("boot.raw", before=NOBODY)
        results.check("a file that the user may not read", got == 1 and "boot.raw: Permission denied" in said, f"{got} {said}")


if __name__ == "__main__":
    raise SystemExit(lib.run_test("test_cli_kinds", body, hosts=1))
