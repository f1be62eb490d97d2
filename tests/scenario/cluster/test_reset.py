"""`tessera host reset` in each state of a host. The remedies that name it are typed as written, and the host keeps the only copy of
an image through them."""
import glob
import json
import os
import pathlib
import re
import shutil
import subprocess

import lib
from lib import machines, privileges, remedy


def upload(cluster, name, seed):
    body = lib.Body(seed, lib.MIB)
    with lib.Client(cluster, name) as client:
        image_id = client.create(f"image{seed}").json()["id"]
        assert client.upload(image_id, body).status == 204
    return image_id, body


def serves(cluster, name, image):
    def whole():
        with lib.Client(cluster, name) as client:
            return client.download(image[0])[:2] == (200, image[1].sha256)
    return lib.wait_until(whole, 30, 0.2)


def data(cluster, name):
    return pathlib.Path(cluster.host(name)["data_dir"])


def chunks(cluster, name):
    return sorted(glob.glob(f"{data(cluster, name)}/blobs/chunks/*/*"))


def reset_stopped(cluster, name, *more):
    return remedy.tessera("host", "reset", "--config", cluster.host(name)["config_file"], *more)


def start_in_vain(cluster, name):
    return subprocess.run([os.path.join(lib.BIN, "tesserad"), "--config", cluster.host(name)["config_file"]], capture_output=True, text=True,
                          timeout=60, check=False)


def removed(cluster, results):
    """Two hosts: the one that is removed has the only good copy."""
    image = upload(cluster, "host1", 1)
    done = remedy.on(cluster, "host2", "host", "reset")
    results.check("a working voter says so, and needs --yes", done.returncode == 3 and "working voter" in done.stderr and "--yes" in done.stderr, done.stderr)
    results.equal("host2 is removed", remedy.on(cluster, "host1", "host", "remove", "host2", "--force", "--yes").returncode, 0)
    for path in chunks(cluster, "host1"):
        os.unlink(path)
    remedy.mend(cluster, results, "HOST_REMOVED", "host2", "host1")
    results.check("the image that only it had is there", serves(cluster, "host2", image))
    kept = glob.glob(f"{data(cluster, 'host2')}/before-reset-*/*")
    results.check("its old state was moved", {"host.json", "raft", "meta", "certs"} <= set(map(os.path.basename, kept)), str(kept))


def damaged_identity(cluster, results):
    """The remedy for an image directory of unknown origin keeps that directory."""
    image, home = upload(cluster, "host1", 3), data(cluster, "host1")
    cluster.stop("host1")
    (home / "blobs" / "identity").write_bytes(b"")
    started = start_in_vain(cluster, "host1")
    named = re.search(r"rename (\w+)/ and (\w+)/ in data_dir", started.stderr)
    results.check("a damaged blobs/identity is named, with a remedy that deletes nothing", started.returncode == 65 and named, started.stderr)
    for name in named.groups():
        (home / name).rename(home / f"{name}.old")
    cluster.start("host1")
    results.check("the host then fetches its images", serves(cluster, "host1", image) and lib.wait_until(lambda: chunks(cluster, "host1"), 30))


def identity_of_the_only_host(cluster, results, image):
    """No other host has the image, so the manual's line must keep it."""
    home = data(cluster, "host1")
    page = pathlib.Path(lib.ROOT, "docs", "disks.md").read_text(encoding="utf-8")
    line = re.search(r"^mv index index.old .*$", page, re.MULTILINE).group(0)
    cluster.stop("host1")
    (home / "blobs" / "identity").write_bytes(b"")
    results.check("a damaged identity names the page", "docs/disks.md" in start_in_vain(cluster, "host1").stderr)
    subprocess.run(["sh", "-c", line], cwd=home, check=True)
    cluster.start("host1")
    results.check("the only host keeps its image by that page", serves(cluster, "host1", image))


def without_majority(cluster, results):
    """The host has a damaged log and waits for a majority in vain. Its log and store are on disks of their own."""
    cluster.stop("host1", "host2")
    home = data(cluster, "host2")
    for name in ("raft", "meta"):
        shutil.move(home / name, home.parent / f"{name}-disk")
        (home / name).symlink_to(home.parent / f"{name}-disk")
    for vote in ("vote1", "vote2"):
        (home / "raft" / vote).write_bytes(b"")
    before = chunks(cluster, "host2")
    cluster.start("host2")
    done = remedy.on(cluster, "host2", "host", "reset")
    results.check("a damaged host is reset, and warns of the majority", done.returncode == 0 and "majority" in done.stderr, done.stderr)
    results.check("it waits for a join", "tessera cluster join" in remedy.on(cluster, "host2", "status").stderr)
    results.equal("it has its images", chunks(cluster, "host2"), before)
    done = remedy.on(cluster, "host2", "cluster", "init")
    results.check("no new cluster is made over them", done.returncode == 3 and "has images of cluster" in done.stderr, done.stderr)
    done = remedy.on(cluster, "host2", "host", "reset", "-o", "json")
    results.equal("a second reset changes nothing", (done.returncode, json.loads(done.stdout)["folder"]), (0, None))
    cluster.start("host1")
    results.equal("host1 is reset without a majority", remedy.on(cluster, "host1", "host", "reset", "--yes").returncode, 0)
    results.equal("host2 takes a restore", remedy.on(cluster, "host2", "restore", f"{cluster.dir}/backup").returncode, 0)
    results.check("its links stay, with the old files", all((home / name).is_symlink() and glob.glob(f"{home}/{name}/before-reset-*/*")
                                                            for name in ("raft", "meta")))


def one_of_two(site, results):
    one, two = site.cluster(2)
    for leaving, staying in (two, one), (one, two):
        staying.settle()
        said = leaving.must("host", "reset", "--yes")
        results.check(f"{leaving.name} hands its vote over, so the other one accepts changes", staying.serves(staying.upload(1)))
        results.check("and the reset has not said otherwise", "one voter less" in said and "no changes" not in said, said)
        lib.wait_for(lambda name=leaving.name, other=staying: other.hosts()[name]["state"] == "down", 30)
        leaving.join(staying)
        machines.await_voters(one, two)


def two_hosts(cluster, results):
    removed(cluster, results)
    lib.wait_for(lambda: [h["raft_role"] for h in cluster.status("host1")["hosts"]] == ["voter"] * 2, 30)
    damaged_identity(cluster, results)
    results.equal("a backup is made", remedy.on(cluster, "host1", "backup", "create", f"{cluster.dir}/backup").returncode, 0)
    without_majority(cluster, results)


def as_service_user(cluster, results):
    home = data(cluster, "host1")
    os.chmod(cluster.dir, 0o755)
    os.chmod(home.parent, 0o755)
    (home / "lock").unlink()
    for path in [home, *home.rglob("*")]:
        os.chown(path, 65534, 65534, follow_symlinks=False)
    os.chown(home / "raft", 0, 0)
    done = reset_stopped(cluster, "host1")
    results.check("a directory of another owner is named before anything moves",
                  done.returncode == 1 and "raft" in done.stderr and (home / "host.json").exists(), done.stderr)
    os.chown(home / "raft", 65534, 65534)


def cannot_start(cluster, results, image, backup):
    cluster.stop("host1")
    home = data(cluster, "host1")
    (home / "host.json").write_text("{", encoding="utf-8")
    results.equal("the host cannot start", start_in_vain(cluster, "host1").returncode, 65)
    done = reset_stopped(cluster, "host1", "--socket", f"{cluster.dir}/another.sock")
    results.check("the settings of one host and the socket of another are refused", done.returncode == 3 and (home / "meta").exists(), done.stderr)
    if lib.LONG:  # it waits ten seconds for a host that may be starting
        done = remedy.on(cluster, "host1", "host", "reset")
        results.check("a socket alone does not name a stopped host", done.returncode == 4 and "--config" in done.stderr, done.stderr)
    if privileges.allow(results, "a reset by the user of the service", "users"):
        as_service_user(cluster, results)
    done = reset_stopped(cluster, "host1")
    results.check("it is reset", done.returncode == 0 and "start tesserad" in done.stdout, done.stdout + done.stderr)
    results.equal("all files have one owner", {path.lstat().st_uid for path in home.rglob("*")}, {home.stat().st_uid})
    cluster.start("host1")
    results.equal("it takes a restore", remedy.on(cluster, "host1", "restore", backup).returncode, 0)
    results.check("with its image", serves(cluster, "host1", image))


def only_voter(cluster, results):
    refusal = remedy.on(cluster, "host1", "cluster", "init").stderr
    done = remedy.on_terminal(cluster, "host1", "host", "reset", answer=b"n\n")
    results.check("a terminal is asked, and told that the cluster ends",
                  done.returncode == 3 and "only voter" in done.stderr and cluster.status("host1"), done.stderr)
    remedy.follow(cluster, results, "To form or join another cluster", refusal, "host1")
    password = pathlib.Path(cluster.dir, "password")
    password.write_text(cluster.rc("admin")["OS_PASSWORD"], encoding="utf-8")
    done = remedy.on(cluster, "host1", "cluster", "init", "--admin-password-file", str(password))
    results.check("a host without images is free for another cluster", done.returncode == 0, done.stderr)
    shutil.copy(data(cluster, "host1") / "certs" / "ca.pem", cluster.dir)
    image, backup = upload(cluster, "host1", 2), f"{cluster.dir}/backup"
    remedy.on(cluster, "host1", "backup", "create", backup, "--with-secrets")

    refusal = remedy.on(cluster, "host1", "restore", backup).stderr
    remedy.follow(cluster, results, "Only to replace the whole cluster", refusal, "host1", FILE=backup)
    results.check("the remedy of a refused restore keeps the image", serves(cluster, "host1", image))

    cluster.kill("host1")
    home = data(cluster, "host1")
    (home / "resetting").write_text("before-reset-1", encoding="utf-8")
    (home / "before-reset-1").mkdir()
    (home / "host.json").rename(home / "before-reset-1" / "host.json")
    cluster.start("host1")
    results.check("the next start finishes a reset that was killed",
                  (home / "before-reset-1" / "meta").exists() and remedy.on(cluster, "host1", "restore", backup).returncode == 0)
    cannot_start(cluster, results, image, backup)
    identity_of_the_only_host(cluster, results, image)


if __name__ == "__main__":
    raise SystemExit(max(lib.run_test("reset of two hosts", two_hosts, hosts=2, settings={"replicas": 2}),
                         lib.run_test("reset of the only voter", only_voter, hosts=1),
                         machines.run("reset of one of two", one_of_two)))
