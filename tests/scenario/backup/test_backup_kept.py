"""A backup that the operator has renamed, or moved into a subfolder, keeps its file and its image data."""
import json
import os
import pathlib
import shutil

from lib import machines

NEW_NAMES = ("{}.keep", "before-upgrade", "before-upgrade.backup", "tessera-before-upgrade.backup", "stale-tessera-old.backup",
             "tessera-20270101T000000Z-upgrade.backup", ".hidden", "keep/{}", "keep/chunks/2027/january")


def back_up(host, folder):
    """(the new backup, all that the command has said)"""
    said = host.must("backup", "create", folder, "--data", "--init", "--keep", "1")
    return max(folder.glob("tessera-2*Z.backup")), said


def keep(host, folder, name, seed):
    """Puts a backup aside under that name. It is the only one with an image, which the cluster has deleted."""
    image = host.upload(seed)
    made, _ = back_up(host, folder)
    kept = folder / name.format(made.name)
    kept.parent.mkdir(parents=True, exist_ok=True)
    made.rename(kept)
    host.must("image", "delete", image[0], "--yes")
    return kept, image


def chunks(folder):
    return set(folder.glob("chunks/*/*"))


def renamed(site, results):
    host, = site.cluster(1)
    folder = pathlib.Path(site.dir, "backups")
    kept = [keep(host, folder, name, seed) for seed, name in enumerate(NEW_NAMES, 1)]
    host.must("backup", "prune", folder)
    back_up(host, folder)
    newest, _ = back_up(host, folder)
    host.must("backup", "prune", folder, "--keep", "1")
    for number, (path, (image, data)) in enumerate(kept):
        out = pathlib.Path(site.dir, f"out{number}")
        host.must("backup", "extract", folder, image, out, "--backup", path)
        results.check(f"{path.relative_to(folder)} still has its image's data", (out / "data").read_bytes() == data)
    verified = json.loads(host.must("backup", "verify", folder, "-o", "json", "--quiet"))["backups"]
    results.equal("a verification covers them all", {folder / backup["file"] for backup in verified}, {newest, *(path for path, _ in kept)})

    said = site.machine().start().must("restore", folder, "--drill", "--yes")
    results.check("the restore of the directory takes the newest", f"Restoring {newest}" in said, said)
    path, image = kept[-1]
    results.check("`images` finds the data of one in a subfolder", '"present"' in host.must("backup", "images", path, "-o", "json"))
    spare = site.machine().start()
    spare.must("restore", path, "--drill")
    results.check("and so does its restore", spare.serves(image))

    for path, _ in kept:
        path.unlink()
    back_up(host, folder)
    results.equal("the data goes with the files", chunks(folder), set())


def other_files(site, results):
    """None of these is a backup of this directory, so none stops the pruning or fails a verification."""
    host, = site.cluster(1)
    folder = pathlib.Path(site.dir, "backups")
    gone = host.upload(1)
    made, _ = back_up(host, folder)
    shutil.copytree(shutil.copytree(folder, folder.with_name("copy")), folder / "nested")
    shutil.copy(made, folder / "unfinished.part")
    shutil.copy(made, folder / "tmp" / "unfinished")
    (folder / "README").write_text("Ask before you delete these.", encoding="utf-8")
    (folder / "empty").touch()
    os.mkfifo(folder / "pipe")
    (folder / "loop").symlink_to(".")
    (folder / "dangling").symlink_to("nowhere")
    host.must("image", "delete", gone[0], "--yes")
    brief = host.upload(2)
    (folder / "hourly").mkdir()
    host.must("backup", "create", folder / "hourly", "--keep", "1")
    host.must("backup", "create", folder / "hourly" / "single.backup")
    host.must("image", "delete", brief[0], "--yes")
    _, said = back_up(host, folder)
    results.equal("the old data is deleted without a warning", (chunks(folder), "warning" in said), (set(), False))
    results.equal("the verification passes", host.command("backup", "verify", folder)[0], 0)
    results.equal("the nested directory is whole", host.command("backup", "verify", folder / "nested")[0], 0)


def damaged(site, results):
    host, = site.cluster(1)
    folder = pathlib.Path(site.dir, "backups")
    kept, _ = keep(host, folder, "keep/old", 1)
    whole, before = kept.read_bytes(), chunks(folder)
    manifest, = folder.glob("manifests/*/*")

    def check_stops(what, name):
        code, said = host.command("backup", "verify", folder)
        results.check(f"{what} fails the verification", code == 1 and name in said, said)
        _, said = back_up(host, folder)
        results.check("the next backup names it", name in said, said)
        results.equal("and deletes no data", chunks(folder), before)

    kept.write_bytes(whole[:-1])
    check_stops("a kept backup that is cut off", "keep/old")
    kept.write_bytes(bytes(8) + whole[8:])
    kept = kept.rename(folder / "keep/old.backup")
    check_stops("one that has lost its header, but has the usual ending", "keep/old.backup")
    kept.write_bytes(whole)
    manifest.write_bytes(b"rotten")
    check_stops("one whose manifest is damaged", "keep/old.backup")


if __name__ == "__main__":
    raise SystemExit(machines.run("backup_kept", renamed, other_files, damaged))
