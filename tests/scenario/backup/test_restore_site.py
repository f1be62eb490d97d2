"""The loss of a site, with real programs. The backup directory goes through restic and rclone to Ceph's S3 server and back, by the
commands of docs/offsite.md. Empty hosts get every image back, and a guest boots from a restored snapshot with its state."""
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

import lib
from lib import cloud, manual, real_s3

LONG_ONLY = True


def type_sections(lab, s3, results, *headings):
    """Types the code of these sections of the page into one shell."""
    lines = [line.strip() for heading in headings for line in manual.sections("offsite.md")[heading] if line.startswith("    ")]
    script = "\n".join(lines)
    for word, value in (("/srv/backups", f"{lab.dir}/backups"), ("https://s3.example.org", s3.url), ("=ACCESS", f"={s3.access_key}"),
                        ("=SECRET", f"={s3.secret_key}"), ("=PASSWORD", "=a-long-password")):
        script = script.replace(word, value)
    environment = {"PATH": f"{lib.BIN}:{os.environ['PATH']}", "HOME": lab.dir, "TESSERA_SOCKET": f"{lab.dir}/none.sock"}
    return lambda first=0, last=None: run_lines(results, script.splitlines(), first, last, environment)


def run_lines(results, lines, first, last, environment):
    exports = [line for line in lines if line.startswith("export ")]
    for line in [line for line in lines if line not in exports][first:last]:
        done = subprocess.run(["sh", "-ec", "\n".join([*exports, line])], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=300, check=False)
        if not results.check(f"`{line[:50]}` works as written", done.returncode == 0, done.stderr[-1000:] if done.returncode else ""):
            raise lib.ClusterFailure("the next steps depend on this one")


def contents(folder):
    return {path.relative_to(folder): hashlib.sha256(path.read_bytes()).hexdigest() for path in folder.rglob("*") if path.is_file()}


def library(stack):
    """All that the project's member sees."""
    images = stack.ask("GET", "/v2/images").json()["images"]
    return {image["id"]: (image, hashlib.sha512(stack.ask("GET", f"/v2/images/{image['id']}/file").data).hexdigest()) for image in images}


def restore(lab, folder):
    first, *others = lab.members
    lab.start(*lab.names())
    lab.must(first.name, "restore", folder)
    shutil.copyfile(os.path.join(first.folder, "data", "certs", "ca.pem"), os.path.join(lab.dir, "ca.pem"))
    for member in others:
        lab.must(member.name, "cluster", "join", lab.must(first.name, "cluster", "token", "create")["token"])
    lab.await_ready()


def test(lab, results):
    folder = pathlib.Path(lab.dir, "backups")
    with real_s3.RealS3() as s3, cloud.Cloud(lab, lab.keystone) as stack:
        server = stack.nova.create(stack.image(8))
        results.equal("a guest boots", stack.nova.boots(server), 1)
        snapshot = stack.stored(stack.nova.snapshot(server))
        stack.nova.settle(server)
        stack.nova.delete(server)
        before = library(stack)
        lab.must("host2", "backup", "create", folder, "--data", "--init")
        written = contents(folder)
        restic = type_sections(lab, s3, results, "With restic", "Back from restic")
        rclone = type_sections(lab, s3, results, "With rclone", "Back from rclone")
        restic(last=3)
        rclone(last=3)

        lab.kill(*lab.names())
        for member in lab.members:
            shutil.rmtree(os.path.join(member.folder, "data"))
            os.mkdir(os.path.join(member.folder, "data"), 0o700)
        shutil.rmtree(os.path.join(lab.dir, ".cache"))
        for name, fetch in (("rclone", rclone), ("restic", restic)):
            shutil.rmtree(folder)
            fetch(first=3)
            results.check(f"{name} brings the directory back from S3", contents(folder) == written and len(written) > 6)
        restore(lab, folder)
        after = library(stack)
        results.check("the member gets the same records and bytes", after == before and len(after) == 2 and
                      all(image["os_hash_value"] == digest for image, digest in after.values()))
        results.equal("the restored snapshot boots with the guest's state", stack.nova.boots(stack.nova.create(snapshot)), 2)


if __name__ == "__main__":
    why = cloud.unavailable() or real_s3.unavailable() or next((f"{p} is not installed" for p in ("restic", "rclone") if not shutil.which(p)), None)
    sys.exit(lib.skip_all("restore_site", why) if why else lib.run_test("restore_site", test, cloud.Lab))
