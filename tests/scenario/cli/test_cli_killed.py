"""The tessera command is ended in the middle of its work: by Ctrl+C, by an order to stop, by a terminal that is closed, or at once. It
leaves nothing half-made that somebody could take for whole, and the same command works when it runs again.

The command reaches the host through a local socket of this test, which holds back what comes after a given number of bytes. So each
signal arrives in the middle of a transfer."""
import os
import shutil
import signal

import lib
from lib.gated_command import Command

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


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
                      "interrupted, so the new image is being deleted" in err and images(cluster) == before, f"{code} {err} {images(cluster)}")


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
            f.write(bytes(lib.Noise(1, 8 * lib.MIB)))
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
