"""A drill on a spare that was not reset must not pass on the backup of the last drill. A real restore continues with its backup."""
import pathlib

from lib import machines, remedy


def back_up(host, folder):
    host.must("backup", "create", folder, "--data", "--init")
    return max(folder.glob("*.backup"))


def second_drill(site, results):
    host, = site.cluster(1)
    folder, spare = pathlib.Path(site.dir, "backups"), site.machine().start()
    host.upload(1)
    old = back_up(host, folder)
    spare.must("restore", folder, "--drill")
    results.equal("a drill can be repeated with the same backup", spare.command("restore", folder, "--drill")[0], 0)
    image = host.upload(2)
    new = back_up(host, folder)

    def check_refused(what, target):
        code, said = spare.command("restore", target, "--drill", "--yes")
        results.check(f"{what} is refused, with the remedy", code == 3 and "tessera host reset" in said, said)
        return said

    check_refused("a drill of the directory with a newer backup", folder)
    check_refused("a drill of that backup", new)
    results.equal("the old drill continues if its backup is named", spare.command("restore", old, "--drill")[0], 0)
    whole = new.read_bytes()
    new.write_bytes(whole[:-1])
    check_refused("a drill beside a newer backup that is damaged", folder)
    new.write_bytes(whole)
    old.unlink()
    refusal = check_refused("a drill whose old backup was pruned", folder)
    remedy.follow(site, results, "still part of a drill with another backup", refusal, spare.name)
    said = spare.must("restore", folder, "--drill")
    results.check("after a reset, the drill takes the new backup", new.name in said and spare.serves(image), said)
    newest = back_up(host, folder)
    remedy.follow(site, results, "still part of an earlier drill", check_refused("the next night's drill", folder), spare.name)
    results.check("it then takes that night's backup", newest.name in spare.must("restore", folder, "--drill"))
    next(folder.glob("chunks/*/*")).unlink()
    code, said = spare.reset().start().command("restore", folder, "--drill")
    results.check("it fails if only the spare's disk has an image's data", code == 1 and "lacks data of image" in said, said)


def emptied_spare(site, results):
    host, = site.cluster(1)
    folder, spare = pathlib.Path(site.dir, "backups"), site.machine().start()
    image = host.upload(1)
    back_up(host, folder)
    spare.must("restore", folder, "--drill")
    (spare.reset().data / "blobs").rename(spare.dir / "old-blobs")
    host.kill()
    spare.start().must("restore", folder)
    results.check("a spare that was emptied as the manual says takes a real restore", spare.serves(image))


def real_restore(site, results):
    host, = site.cluster(1)
    folder, other = pathlib.Path(site.dir, "backups"), site.machine().start()
    image = host.upload(1)
    old = back_up(host, folder)
    host.upload(2)
    back_up(host, folder)
    host.kill()
    other.must("restore", old, "--no-data")
    said = other.must("restore", folder)
    results.check("a real restore continues with the backup that it began with", old.name in said and other.serves(image), said)


if __name__ == "__main__":
    raise SystemExit(machines.run("drill_again", second_drill, emptied_spare, real_restore))
