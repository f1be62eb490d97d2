#!/usr/bin/env python3
"""The tessera command is ended in the middle of its work: by Ctrl+C, by an order to stop, by a terminal that is closed, or at once. It
leaves nothing half-made that somebody could take for whole, and the same command works when it runs again.

The command reaches the host through a local socket of this test, which holds back what comes after a given number of bytes. So each
signal arrives in the middle of a transfer."""
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import threading

import lib

TESSERA = os.path.join(lib.BIN, "tessera")
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class Gate:
    """A local socket in front of a host's. @after: so many bytes pass in each direction of a connection; None: all do. @status: the
    answer to requests for an image's data, in place of the host's; None: the host answers."""

    def __init__(self, path, target):
        self.path, self.target, self.after, self.status = path, target, None, None
        self.held, self.open = threading.Event(), threading.Event()
        self.sent = []  # how much each command sent; a test puts a new list here, and connections fill the one that they found
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(path)
        self.listener.listen(16)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.connect, args=(self.listener.accept()[0],), daemon=True).start()

    def connect(self, command):
        sent = self.sent
        with command, socket.socket(socket.AF_UNIX) as host, contextlib.suppress(OSError):
            if self.status and b"/file HTTP/" in command.recv(4096, socket.MSG_PEEK):
                command.recv(64 * 1024)
                command.sendall(f"HTTP/1.1 {self.status} Played\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".encode())
                return
            host.connect(self.target)
            back = threading.Thread(target=self.pass_on, args=(host, command), daemon=True)
            back.start()
            sent.append(self.pass_on(command, host))
            back.join()

    def pass_on(self, source, target):
        passed = 0
        with contextlib.suppress(OSError):
            while data := source.recv(64 * 1024):
                passed += len(data)
                if self.after is not None and passed > self.after:
                    self.held.set()
                    self.open.wait(60)
                target.sendall(data)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        return passed

    def close(self, after):
        self.after = after
        self.held.clear()
        self.open.clear()

    def let_pass(self):
        self.after = None
        self.open.set()


class Command:
    """The tessera command in a folder of its own."""

    def __init__(self, cluster):
        self.folder = os.path.join(cluster.dir, "work")
        os.makedirs(self.folder)
        self.gate = Gate(os.path.join(cluster.dir, "gate"), cluster.host("host1")["admin_socket"])

    def start(self, *words):
        return subprocess.Popen([TESSERA, "--socket", self.gate.path, *words], cwd=self.folder, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __call__(self, *words):
        process = self.start(*words)
        out, err = process.communicate(timeout=60)
        return process.returncode, out, err

    def ended(self, number, after, *words, written=None):
        """Runs it until so many bytes have passed, and sends the signal. (exit code, errors). It must end while the host takes nothing.
        @written: a file that must have data first, because a download writes in batches."""
        self.gate.close(after)
        process = self.start(*words)
        lib.wait_for(lambda: self.gate.held.is_set() or process.poll() is not None, 60)
        if written:
            lib.wait_for(lambda: os.path.getsize(os.path.join(self.folder, written)) > 0, 20)
        process.send_signal(number)
        ends = lib.wait_until(lambda: process.poll() is not None, 20)
        self.gate.let_pass()
        err = process.communicate(timeout=60)[1]
        return process.returncode if ends else f"{process.returncode}, but late", err

    def files(self):
        return sorted(os.path.relpath(os.path.join(where, name), self.folder) for where, _, names in os.walk(self.folder) for name in names)


def images(cluster):
    return [(image["name"], image["status"]) for image in cluster.tessera("host1", "image", "list")]


def ends(code, number):
    """After Ctrl+C the command ends with 1; of the others it dies, as if it had nothing to clean up."""
    return code == (1 if number == signal.SIGINT else -number)


def makes_images(cluster, results, tessera):
    upload = ("image", "upload", "small")
    for number, words in (*((number, upload) for number in SIGNALS), (signal.SIGTERM, ("image", "import", "exported", "--new-id"))):
        before = images(cluster)
        code, err = tessera.ended(number, lib.MIB, *words)
        results.check(f"{words[1]} that {number.name} ends leaves no image, and says so", ends(code, number) and
                      "interrupted, and the new image is deleted" in err and images(cluster) == before, f"{code} {err} {images(cluster)}")


def keeps_its_id(cluster, results, tessera):
    """The id of a deleted image is never used again. So an import that is to keep the id leaves its image for the next attempt."""
    code, err = tessera.ended(signal.SIGTERM, lib.MIB, "image", "import", "exported")
    results.check("an import that is told to stop says how to continue", code == -signal.SIGTERM and
                  "Run the same command again to continue" in err, f"{code} {err}")
    tessera.ended(signal.SIGKILL, lib.MIB, "image", "import", "exported")
    tessera.gate.sent = []
    code, out, err = tessera("image", "import", "exported")
    results.check("the zeros of the image are not sent", lib.MIB < sum(tessera.gate.sent) < 12 * lib.MIB, f"{tessera.gate.sent}")
    results.check("and the next one goes on", code == 0 and sorted(images(cluster)) == [("carried", "active"), ("kept", "active")], f"{code} {out} {err} {images(cluster)}")


def makes_another(cluster, results, tessera):
    tessera.gate.sent = []
    code, out, err = tessera("image", "import", "exported", "--new-id")
    results.check("nor are they for a new image", code == 0 and lib.MIB < sum(tessera.gate.sent) < 12 * lib.MIB, f"{code} {err} {tessera.gate.sent}")
    with lib.Client(cluster, "host1") as client:
        client.delete(out.strip())


def of_a_deleted_one(cluster, results, tessera):
    with lib.Client(cluster, "host1") as client:
        client.delete(next(image["id"] for image in cluster.tessera("host1", "image", "list") if image["name"] == "carried"))
    code, _, err = tessera("image", "import", "exported")
    results.check("an import under the id of a deleted image says what helps", code == 3 and "--new-id" in err, f"{code} {err}")


def writes_files(results, tessera):
    before = tessera.files()
    for number in SIGNALS:
        code, err = tessera.ended(number, 4096, "backup", "create", "backups")
        results.check(f"a backup that {number.name} ends leaves no file, and says so", ends(code, number) and
                      "interrupted, and nothing was kept" in err and tessera.files() == before, f"{code} {err} {tessera.files()}")
    code, err = tessera.ended(signal.SIGTERM, lib.MIB, "image", "download", "kept", "--file", "got", written="got.part")
    results.check("a download that is told to stop says how to continue", code == -signal.SIGTERM and "run the same command again" in err and
                  "got" not in tessera.files(), f"{code} {err} {tessera.files()}")
    size = os.path.getsize(os.path.join(tessera.folder, "got.part"))
    for tessera.gate.status in (503, 500, 429, 401):
        code, _, err = tessera("image", "download", "kept", "--file", "got")
        results.check(f"a host that answers {tessera.gate.status} does not cost what was downloaded", code != 0 and "run the same command again" in err
                      and "got.part" in tessera.files() and os.path.getsize(os.path.join(tessera.folder, "got.part")) == size, f"{code} {err} {tessera.files()}")
    tessera.gate.status = None
    code, _, err = tessera("image", "download", "kept", "--file", "got")
    results.check("the next one ends it", code == 0 and tessera.files() == sorted([*before, "got"]), f"{code} {err} {tessera.files()}")


def killed(results, tessera):
    """What was killed could not clean up."""
    code, _ = tessera.ended(signal.SIGKILL, 4096, "backup", "create", "backups")
    parts = [name for name in tessera.files() if name.endswith(".part")]
    results.equal("a backup that is killed leaves a part", (code, len(parts)), (-signal.SIGKILL, 1))
    code, _, err = tessera("backup", "create", "backups")
    left = [name for name in tessera.files() if name.startswith("backups/")]
    results.check("the next backup removes it", code == 0 and len(left) == 1 and left[0].endswith(".backup"), f"{code} {err} {left}")


def at_once(results, tessera):
    """Two backups into one file."""
    tessera.gate.close(4096)
    first = tessera.start("backup", "create", "same")
    tessera.gate.held.wait(60)
    tessera.gate.after = None
    code, _, err = tessera("backup", "create", "same")
    results.check("a second backup into the same file is refused", code == 1 and "another command writes to it" in err, f"{code} {err}")
    tessera.gate.let_pass()
    err = first.communicate(timeout=60)[1]
    results.check("and the first is whole", first.returncode == 0 and "same" in tessera.files() and "same.part" not in tessera.files(), err)


def main():
    def body(cluster, results):
        for number in SIGNALS:
            signal.signal(number, signal.SIG_DFL)  # whatever has started this test: commands inherit it
        tessera = Command(cluster)
        os.mkdir(os.path.join(tessera.folder, "backups"))
        with open(os.path.join(tessera.folder, "small"), "wb") as f:
            f.write(bytes(lib.Body(1, 8 * lib.MIB)))
        shutil.copy(os.path.join(tessera.folder, "small"), os.path.join(tessera.folder, "sparse"))
        os.truncate(os.path.join(tessera.folder, "sparse"), 40 * lib.MIB)
        results.equal("an image is made", tessera("image", "upload", "sparse", "--name", "kept")[0], 0)
        results.equal("and exported", tessera("image", "export", "kept", "exported")[0], 0)
        record = os.path.join(tessera.folder, "exported", "image.json")
        with open(record, encoding="utf-8") as f:
            text = f.read()
        with open(record, "w", encoding="utf-8") as f:
            f.write(text.replace(cluster.tessera("host1", "image", "list")[0]["id"], lib.new_id()).replace('"kept"', '"carried"'))
        makes_images(cluster, results, tessera)
        keeps_its_id(cluster, results, tessera)
        makes_another(cluster, results, tessera)
        of_a_deleted_one(cluster, results, tessera)
        writes_files(results, tessera)
        killed(results, tessera)
        at_once(results, tessera)

    return lib.run_test("cli_killed", body, hosts=1)


if __name__ == "__main__":
    raise SystemExit(main())
