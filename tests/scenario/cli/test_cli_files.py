"""What users name as files for the tessera command: regular files, links, pipes, devices, directories, full disks; to write, and to read."""
import hashlib
import os
import shutil
import stat
import subprocess
import tempfile
import threading

import lib
from lib import privileges

SIZE = 3 * lib.MIB + 17
NULL, FULL = (1, 3), (1, 7)  # numbers of the devices
NOBODY = (65534, 65534)


class Command:
    """The tessera command with the cluster's administrator, in a folder of its own."""

    def __init__(self, cluster, folder="files"):
        self.folder = os.path.join(cluster.dir, folder)
        os.makedirs(self.folder)
        kept = {k: v for k, v in os.environ.items() if not k.startswith("OS_")}
        self.environment = {**kept, **cluster.rc("admin")}

    def __call__(self, *words, shell=None):
        """(exit code, output, errors); @shell: what follows the command in a shell."""
        line = [os.path.join(lib.BIN, "tessera"), *words]
        if shell:
            line = ["sh", "-c", f'"$0" "$@" {shell}', *line]
        done = subprocess.run(line, env=self.environment, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, errors="replace", timeout=60, check=False)
        return done.returncode, done.stdout, done.stderr

    def path(self, name):
        return os.path.join(self.folder, name)

    def device(self, name, numbers):
        os.mknod(self.path(name), 0o666 | stat.S_IFCHR, os.makedev(*numbers))

    def hash(self, name):
        with open(self.path(name), "rb") as f:
            return hashlib.sha256(f.read()).hexdigest()


def writes(results, tessera, what, words, right):
    """A command that writes to a file named last. @right(path): whether the file holds what it should."""
    def refused(name, reason, kind):
        code, _, err = tessera(*words, name)
        results.check(f"{what} to {kind} is refused", code == 1 and reason in err and len(err.splitlines()) == 1, f"{code} {err}")

    with open(tessera.path("old"), "w", encoding="utf-8") as f:
        f.write("old")
    os.symlink("old", tessera.path("link"))
    code, _, err = tessera(*words, "link")
    results.check(f"{what} to a link writes the file that it names", code == 0 and os.path.islink(tessera.path("link"))
                  and right("old"), f"{code} {err}")
    os.mkdir(tessera.path("links"))
    for name, target in (("first", "second"), ("second", "../new"), ("lost", "../nowhere/file")):
        os.symlink(target, tessera.path(f"links/{name}"))
    code, _, err = tessera(*words, "links/first")
    results.check(f"{what} to a link makes the file that it names", code == 0 and right("new"), f"{code} {err}")
    refused("links/lost", "nowhere/file.part: No such file or directory", "a link into a folder that is not there")
    results.check(f"{what} replaces no link", sorted(os.listdir(tessera.path("links"))) == ["first", "lost", "second"] and
                  all(os.path.islink(tessera.path(f"links/{name}")) for name in ("first", "lost", "second")))
    shutil.rmtree(tessera.path("links"))
    os.unlink(tessera.path("new"))
    if privileges.allow(results, f"{what} to a device", "devices"):
        tessera.device("null", NULL)
        code, _, err = tessera(*words, "null")
        results.check(f"{what} to a device leaves it one", code == 0 and stat.S_ISCHR(os.stat(tessera.path("null")).st_mode), f"{code} {err}")
        tessera.device("full", FULL)
        refused("full", "full: No space left on device", "a device without room")
        for name in ("null", "full"):
            os.unlink(tessera.path(name))
    os.mkfifo(tessera.path("pipe"))
    reader = threading.Thread(target=lambda: subprocess.run(["cp", tessera.path("pipe"), tessera.path("read")], check=False, timeout=60))
    reader.start()
    code, _, err = tessera(*words, "pipe")
    reader.join()
    results.check(f"{what} to a pipe", code == 0 and right("read"), f"{code} {err}")
    refused("nowhere/file", "No such file or directory", "a folder that is not there")
    left = sorted(os.listdir(tessera.folder))
    results.equal(f"{what} leaves nothing behind", left, ["link", "old", "pipe", "read"])
    for name in left:
        os.unlink(tessera.path(name))


def downloads(results, tessera, image_id, digest):
    words = ("image", "download", image_id)
    writes(results, tessera, "download", (*words, "--file"), lambda name: tessera.hash(name) == digest)
    os.mkdir(tessera.path("folder"))
    code, _, err = tessera(*words, "--file", "folder")
    results.check("a download to a folder names the reason", code == 1 and "folder: Is a directory" in err, f"{code} {err}")
    code, _, err = tessera(*words, shell="> out")
    results.check("a download to standard output", code == 0 and tessera.hash("out") == digest, f"{code} {err}")
    code, _, err = tessera(*words, shell="> /dev/full")
    results.check("standard output without room is reported", code == 1 and "standard output: No space left on device" in err, f"{code} {err}")


def read_only(cluster, results, image_id, digest):
    """A file that may not be written is replaced by a new one, because its folder may be written. Root may do everything, so another
    user runs the command."""
    if not privileges.allow(results, "a read-only file", "users"):
        return
    with tempfile.TemporaryDirectory() as folder:
        path, authority = os.path.join(folder, "old"), os.path.join(folder, "ca.pem")
        shutil.copy(os.path.join(cluster.dir, "ca.pem"), authority)
        with open(path, "w", encoding="utf-8") as f:
            f.write("old")
        for name, mode in ((path, 0o444), (authority, 0o444), (folder, 0o755)):
            os.chmod(name, mode)
            os.chown(name, *NOBODY)
        as_nobody = ("setpriv", "--reuid", str(NOBODY[0]), "--regid", str(NOBODY[1]), "--clear-groups")
        results.check("the file is read-only", subprocess.run([*as_nobody, "test", "-w", path], check=False, timeout=60).returncode == 1)
        environment = cluster.environment("host1", OS_CACERT=authority)
        done = subprocess.run([*as_nobody, os.path.join(lib.BIN, "tessera"), "image", "download", image_id, "--file", path], env=environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
        with open(path, "rb") as f:
            got = hashlib.sha256(f.read()).hexdigest()
        results.check("a download replaces it", done.returncode == 0 and got == digest, f"{done.returncode} {done.stdout}")
        results.equal("and leaves nothing else", sorted(os.listdir(folder)), ["ca.pem", "old"])


def reads(results, tessera):
    for what, words in (("upload", ("image", "upload")), ("inspect", ("image", "inspect")), ("restore", ("restore",)),
                        ("import", ("image", "import"))):
        for name, reason in (("folder", "folder"), ("nothing", "nothing")):
            code, _, err = tessera(*words, name)
            reasons = ("Is a directory", "No such file", "not found", "neither an image nor a file")
            if (what, name) == ("restore", "folder"):  # it takes a directory too, but not this one
                reasons = ("no directory of backups",)
            results.check(f"{what} of {name} names it and the reason", code == 1 and reason in err and any(r in err for r in reasons),
                          f"{code} {err}")


def standard_streams(cluster, results, image_id, data):
    """The name - is standard input or output for every command that takes a file, and no command makes or reads a file of that name."""
    tessera = Command(cluster, "streams")
    with open(tessera.path("-"), "w", encoding="utf-8") as f:
        f.write("mine")
    with open(tessera.path("data"), "wb") as f:
        f.write(bytes(data))
    with open(tessera.path("space"), "w", encoding="utf-8") as f:
        f.write('{"namespace": "From::Standard::Input"}')
    with open(tessera.path("secret"), "w", encoding="utf-8") as f:
        f.write("a new password\n")
    code, out, err = tessera("image", "download", image_id, "--file", "-", shell="| cat > got")
    results.check("download to -", code == 0 and tessera.hash("got") == data.sha256, f"{code} {out} {err}")
    code, out, err = tessera("backup", "create", "-", shell="> backup")
    with open(tessera.path("backup"), "rb") as f:
        written = f.read()
    for name, content in (("before", b"\n" + written), ("behind", written + b"\n")):
        with open(tessera.path(name), "wb") as f:
            f.write(content)
    valid = [tessera("backup", "show", name)[0] == 0 for name in ("backup", "before", "behind")]
    results.check("a backup to - is the backup and nothing else: one more byte would be noticed", code == 0 and valid == [True, False, False]
                  and b"standard output" not in written, f"{code} {err} {valid}")
    for words, shell, wanted in ((("image", "inspect", "-"), "< data", "-: ok"),
                                 (("metadef", "load", "-"), "< space", "1 namespace loaded"),
                                 (("image", "upload", "-"), "< data", "-"),
                                 (("password", "demo", "--password-file", "-"), "< secret", ""),
                                 (("restore", "-"), "< backup", "host itself")):
        code, out, err = tessera(*words, shell=shell)
        results.check(f"{' '.join(words)} reads standard input", code == (2 if words[0] == "restore" else 0) and wanted in out + err,
                      f"{code} {out} {err}")
    code, out, err = tessera("metadef", "load", "/dev/stdin", "--replace", "--yes", shell="< space")
    results.check("a namespace from a device", code == 0 and "1 namespace loaded" in out, f"{code} {out} {err}")
    code, out, err = tessera("image", "download", image_id, "--file", "./-")
    results.check("./- is a file", code == 0 and tessera.hash("-") == data.sha256, f"{code} {err}")
    results.equal("no other file was made", sorted(os.listdir(tessera.folder)), ["-", "backup", "before", "behind", "data", "got", "secret", "space"])


def named_as_options(results, tessera):
    """Words behind -- are no options, whatever they look like; -- can still be the value of one."""
    with open(tessera.path("--name"), "wb") as f:
        f.write(b"\xebX\x90" + bytes(509))
    for words, name in ((("--", "--name"), "--name"), (("--name", "--", "--", "--name"), "--")):
        code, out, err = tessera("image", "upload", *words)
        results.check(f"upload {' '.join(words)}", code == 0, f"{code} {err}")
        code, shown, err = tessera("-o", "json", "image", "show", "--", name)
        results.check(f"show -- {name}", code == 0 and out.strip() in shown, f"{code} {shown} {err}")
    os.unlink(tessera.path("--name"))


def together(results, tessera):
    """Hosts with the same crontab make their backups in one directory and in the same second."""
    os.mkdir(tessera.path("backups"))
    line = [os.path.join(lib.BIN, "tessera"), "backup", "create", "backups", "-o", "json"]
    for _ in range(2):
        begun = [subprocess.Popen(line, env=tessera.environment, cwd=tessera.folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
                 for _ in range(3)]
        said = [command.communicate(timeout=60)[0] for command in begun]
        results.check("backups of the same second are made", all(command.returncode == 0 for command in begun), str(said))
    names = os.listdir(tessera.path("backups"))
    results.check("and each has a file of its own", len(names) == 6 and all(name.endswith("Z.backup") for name in names), str(sorted(names)))
    later = {f"tessera-29990101T00000{n}Z.backup" for n in range(3)}  # of a clock that was wrong
    for old, name in zip(sorted(names, reverse=True), later):
        os.rename(tessera.path(f"backups/{old}"), tessera.path(f"backups/{name}"))
    code, out, err = tessera("backup", "create", "backups", "--keep", "2", "-o", "json")
    left = set(os.listdir(tessera.path("backups")))
    results.check("--keep keeps the new one, whatever the time in the names", code == 0 and len(left) == 2 and
                  any(name in out for name in left - later), f"{code} {out} {err} {left}")
    shutil.rmtree(tessera.path("backups"))


def main():
    def body(cluster, results):
        tessera = Command(cluster)
        data = lib.Noise(1, SIZE)
        with lib.Client(cluster, "host1") as client:
            image_id = client.create("files").json()["id"]
            client.upload(image_id, data)
        downloads(results, tessera, image_id, data.sha256)
        read_only(cluster, results, image_id, data.sha256)
        reads(results, tessera)
        named_as_options(results, tessera)
        standard_streams(cluster, results, image_id, data)
        together(results, tessera)
        for name in ("folder", "out"):
            (os.rmdir if name == "folder" else os.unlink)(tessera.path(name))
        writes(results, tessera, "backup", ("backup", "create"), lambda name: os.path.getsize(tessera.path(name)) > 1000)

    return lib.run_test("cli_files", body, hosts=1)


if __name__ == "__main__":
    raise SystemExit(main())
