"""A restore and a fill send only the chunks that the cluster lacks, and --salvage saves what is left if no copy has them.
Arguments choose stories by their names."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import lib
from lib import data_files, lost_chunks, machines, nights, remedy
from lib.lost_chunks import CHUNK, Disk, all_served, chunks_of


def received(host):
    return nights.counter(host.call, "client_bytes_in_total")


def sharing_hosts(site, count, **settings):
    hosts = site.cluster(count, chunk_bytes=CHUNK, **settings)
    nights.turn_on(hosts[0].command)
    return hosts


def in_backup(folder, chunk):
    return data_files.chunk_path(folder, chunk)


def restore_a_series(site, results):
    host, other = sharing_hosts(site, 2)
    disk = Disk()
    images = [disk.snapshot(host.call) for _ in range(6)]
    host.must("config", "set", nights.SETTING, "no")
    folder, files = host.backup("backups", "--data", "--init"), host.files()
    other.kill()
    shutil.rmtree(host.kill().data)
    host.data.mkdir()
    host.start().must("restore", folder)
    packed = sum(path.stat().st_size for path in data_files.chunk_files(folder))
    results.check("each chunk is sent once, and packed", 0.9 * packed < received(host) < 1.1 * packed, f"{received(host)} for {packed} bytes")
    results.check("all nights are back, although the setting is off", all_served(host.call, images))
    other.reset().start().join(host)
    host.settle()
    results.equal("the host has the same files as before", host.files(), files)


def fill_a_later_night(site, results):
    hosts = sharing_hosts(site, 3, replicas=2)
    one, disk, folders = hosts[0], Disk(), [host.data for host in hosts]
    base, _ = disk.snapshot(one.call)
    first, second, third, *_ = chunks_of(one.call, base)
    folder = one.backup("backups", "--data", "--init")
    images = [disk.snapshot(one.call) for _ in range(2)]
    one.call("DELETE", f"/v2/images/{base}")
    one.settle()
    stranger = next(host for host in hosts if first not in host.files())
    lost_chunks.remove(folders, first, second)
    in_backup(folder, third).unlink()  # the cluster still has it
    other_copy = shutil.copytree(folder, f"{site.dir}/other")
    data_files.flip(in_backup(folder, first), 100)
    in_backup(other_copy, second).unlink()

    before = received(stranger)
    code, said = stranger.command("backup", "fill", folder)
    results.check("a backup in which one of the lost chunks is rotten names it", code == 1 and first in said, said)
    result = json.loads(stranger.must("backup", "fill", other_copy, "-o", "json"))
    results.equal("another copy needs only that one", result["bytes"], CHUNK)
    results.equal("so two chunks were sent", (received(stranger) - before) // CHUNK, 2)
    results.check("nights that are in no backup are whole again", all_served(one.call, images))
    results.equal("on all their hosts", one.command("image", "verify", "--all")[0], 0)


def interrupted_fill(site, results):
    """No host has even the manifest, so no replica keeps the chunks that have arrived. They come back from the trash."""
    hosts = site.cluster(2, chunk_bytes=CHUNK)
    one, two = hosts
    image, data = Disk(32).snapshot(one.call)
    folder, manifest = one.backup("backups", "--data", "--init"), one.call("GET", f"/v1/backup/images/{image}/manifest").data
    for host in hosts:
        shutil.rmtree(host.kill().data)
        host.data.mkdir()
    one.start().must("restore", folder, "--no-data")
    two.start().join(one)
    machines.await_voters(*hosts)

    @contextlib.contextmanager
    def sending(first, end):
        body = manifest + data[first * CHUNK:end * CHUNK]
        with contextlib.closing(lib.LocalConnection(one.socket, 60)) as connection:
            connection.request("POST", f"/v1/images/{image}/chunks", body, {"Content-Length": str(len(body) + CHUNK)})
            lib.wait_for(lambda: len(one.files() | two.files()) == end - first, 120, 0.2)
            yield
        lib.wait_for(lambda: not one.files() | two.files(), 120, 0.2)

    with sending(0, 12):
        results.note("the sender leaves")
    with sending(12, 24):
        results.note("the hosts crash")
        for host in hosts:
            host.kill().start()
    machines.await_voters(*hosts)
    two.must("backup", "fill", folder)
    results.equal("a fill sends only the other chunks", received(two) // CHUNK, 8)
    results.check("and the image is whole", one.serves((image, data)))


def advice_of_verify(site, results):
    hosts = sharing_hosts(site, 2)
    one, disk, file = hosts[0], Disk(), pathlib.Path(site.dir, "saved")
    images = [disk.snapshot(one.call) for _ in range(3)]
    one.upload(1)
    folder, shared = one.backup("backups", "--data", "--init"), chunks_of(one.call, images[0][0])[1]
    results.check("an image that awaits its data gets no advice", "backup fill" not in one.command("image", "verify", one.create("queued"))[1])
    one.settle()
    for host in hosts:
        data_files.flip(data_files.chunk_path(host.data / "blobs", shared), 100)
    for when in ("finds the loss", "follows"):
        said = remedy.tessera("image", "verify", "--all", socket=one.socket).stderr
        results.check(f"the run that {when} counts all nights", "3 images have no intact replica" in said, said)
    values = {"IMAGE": images[0][0], "FILE": file}
    one.command(*(values.get(word, word) for word in remedy.commands(said)[-1].split()[1:]))
    results.check("its salvage saves the rest", file.read_bytes() == zeroed(images[0][1], [(CHUNK, 2 * CHUNK - 1)]))
    remedy.follow(site, results, "To bring the lost chunks back", said, one.name, only="tessera backup fill", DIRECTORY=folder)
    results.check("its fill heals all", all_served(one.call, images))


def zeroed(data, ranges):
    result = bytearray(data)
    for first, last in ranges:
        result[first:last + 1] = bytes(last + 1 - first)
    return result


def listed(text):
    return [(int(first), int(last)) for first, last in re.findall(r"^lost: bytes (\d+)-(\d+)$", text, re.M)]


def salvage(site, results):
    host, other = sharing_hosts(site, 2)
    disk = Disk()
    disk.data += b"an odd end"
    plain, mapped = disk.snapshot(host.call), disk.snapshot(host.call)
    host.settle()
    old, stored = chunks_of(host.call, plain[0]), chunks_of(host.call, mapped[0])
    folder, file, export = host.backup("backups", "--data", "--init"), pathlib.Path(site.dir, "saved"), pathlib.Path(site.dir, "export")

    def check_both(what, image, lost_bytes):
        file.unlink(missing_ok=True)
        shutil.rmtree(export, ignore_errors=True)
        for output, words in ((file, ("image", "download", image[0], "--file", file)), (export / "data", ("backup", "extract", folder, image[0], export))):
            done = remedy.tessera(*words, "--salvage", "-o", "json", socket=host.socket)
            result, ranges = json.loads(done.stdout), listed(done.stderr)
            results.equal(f"{words[1]}, {what}: the exit code", done.returncode, int(lost_bytes > 0))
            results.equal("what is lost", result["lost_bytes"], lost_bytes)
            results.check("JSON lists the same ranges", ranges == sorted((r["offset"], r["offset"] + r["length"] - 1) for r in result["lost"]))
            results.check("they are zeros, and all other bytes are right", output.read_bytes() == zeroed(image[1], ranges))

    def lose(chunk):
        lost_chunks.remove([host.data, other.data], chunk)
        data_files.flip(in_backup(folder, chunk), 12)

    earlier = pathlib.Path(f"{file}.part")
    earlier.write_bytes(b"begun")
    check_both("nothing lost", mapped, 0)
    results.equal("what an earlier download has left stays", earlier.read_bytes(), b"begun")
    lose(next(chunk for chunk in stored if chunk not in old))
    check_both("a night's scattered changes", mapped, disk.changed_bytes)
    piped = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", host.socket, "image", "download", mapped[0], "--salvage"],
                           capture_output=True, timeout=120, check=False)
    results.check("a pipe gets the same bytes", piped.returncode == 1 and piped.stdout == file.read_bytes(), piped.stderr.decode()[-200:])
    results.check("the last line blames only those bytes", piped.stderr.endswith(b"no host has an intact copy of those bytes\n"), piped.stderr.decode()[-200:])
    results.check("no import takes them for the image", host.command("image", "import", export, "--new-id")[0] != 0)
    results.equal("and no host serves them", host.call("GET", f"/v2/images/{mapped[0]}/file").status, 404)
    code, said = host.command("backup", "extract", folder, mapped[0], f"{export}2")
    results.check("without the flag, extract leaves nothing and names it", code == 1 and "--salvage" in said and not os.path.exists(f"{export}2"), said)

    for chunk in (old[0], old[1], old[-1]):
        lose(chunk)
    check_both("both ends of a plain image", plain, 2 * CHUNK + len(b"an odd end"))
    lose(stored[-2])  # the head of a map is in the last whole chunk
    before = file.read_bytes()
    code, said = host.command("image", "download", mapped[0], "--file", file, "--salvage")
    results.check("mere zeros replace no file", code == 1 and file.read_bytes() == before, said)
    check_both("the map", mapped, len(mapped[1]))


def salvage_beside_a_dead_host(site, results):
    hosts = site.cluster(3, chunk_bytes=CHUNK, replicas=3)
    image, data = Disk().snapshot(hosts[0].call)
    hosts[0].settle()
    chunks, file = chunks_of(hosts[0].call, image), pathlib.Path(site.dir, "saved")
    hosts[2].kill()
    lost_chunks.remove([hosts[0].data], chunks[1], chunks[3])
    lost_chunks.remove([hosts[1].data], chunks[1], chunks[5])
    _, said = hosts[0].command("image", "download", image, "--file", file, "--salvage")
    results.check("only the chunk is lost that no running host has", file.read_bytes() == zeroed(data, [(CHUNK, 2 * CHUNK - 1)]), said)
    results.check("and the command says that it may come back", "keep the image" in said, said)


if __name__ == "__main__":
    STORIES = (restore_a_series, fill_a_later_night, salvage, *([interrupted_fill, advice_of_verify, salvage_beside_a_dead_host] if lib.LONG else []))
    raise SystemExit(machines.run("lost_chunks", *(story for story in STORIES if story.__name__ in sys.argv[1:] or not sys.argv[1:])))
