"""A data_dir that looks new, but is not: its disk is not mounted at the start of a host, or the setting has a slip. The
disk is a file system of its own (a loop device; needs root, else the test says that it was skipped)."""
import contextlib
import os
import re
import shutil
import socket
import subprocess

import lib
from lib import blame
from lib.small_disks import SmallDisks, run


def command(cluster, *words, socket=None):
    """(exit code, output) of the `tessera` command over a local socket."""
    done = subprocess.run([os.path.join(lib.BIN, "tessera"), "--socket", socket or cluster.host("host1")["admin_socket"], *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=60, check=False)
    return done.returncode, done.stdout


class Started:
    """tesserad with one setting changed, from another directory."""

    def __init__(self, cluster, data_dir, folder="/"):
        self.config, self.socket = os.path.join(cluster.dir, "other.conf"), os.path.join(cluster.dir, "other.sock")
        with open(cluster.host("host1")["config_file"], encoding="utf-8") as f:
            lines = [line for line in f if not line.startswith(("data_dir", "admin_socket", "log_file"))]
        with open(self.config, "w", encoding="utf-8") as f:
            f.writelines(lines + [f"data_dir = {data_dir}\n", f"admin_socket = {self.socket}\n"])
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.socket)
        self.process = subprocess.Popen(  # pylint: disable=consider-using-with
            [os.path.join(lib.BIN, "tesserad"), "--config", self.config], cwd=folder, stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        lib.wait_for(lambda: os.path.exists(self.socket), 10)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def not_mounted(cluster, results, data, image_id, image):
    cluster.stop("host1")
    results.check("the disk is not mounted when the host starts", run("umount", data) and os.listdir(data) == [])
    cluster.start("host1")
    code, text = command(cluster, "status")
    results.check("the host names data_dir, the mount and what to do", code != 0 and f"{data}, the disk of this host's data_dir, is not mounted" in text
                  and "host1" in text and "mount it" in text, text)
    code, text = command(cluster, "status", "--check")
    results.check("an error for monitoring", code == 2 and "not mounted" in text, f"{code} {text}")
    code, text = command(cluster, "cluster", "init")
    results.check("it makes no new cluster in the empty directory", code != 0 and "not mounted" in text
                  and not os.path.exists(os.path.join(data, "host.json")), f"{code} {text}")
    cluster.stop("host1")  # it must stop in order while it waits
    cluster.start("host1")
    results.check("it waits again after a restart", "not mounted" in command(cluster, "status")[1])
    results.check("the disk is mounted", run("mount", "-o", "loop", data + ".img", data))
    results.check("the host goes on by itself", cluster.await_ready(30) is not None)
    with lib.Client(cluster, "host1") as client:
        results.equal("with its images", client.download(image_id)[1], image.sha256)


def emptied(cluster, results, data):
    """What operators do to begin anew works as ever, on the same mount."""
    cluster.stop("host1")
    size = os.path.getsize(data + ".img")
    os.unlink(data + ".img")  # another test's mount namespace may keep the old file system alive, and mount would find it again
    results.check("another disk is mounted in its place", run("umount", data) and run("truncate", "-s", str(size), data + ".img")
                  and run("mkfs.ext4", "-q", "-F", "-m", "0", data + ".img") and run("mount", "-o", "loop", data + ".img", data))
    cluster.start("host1")
    code, text = command(cluster, "status")
    results.check("the host says that it is new, and where its data would be", code != 0 and "not part of a cluster yet" in text
                  and data in text, text)
    code, text = command(cluster, "cluster", "init")
    results.check("and makes a new cluster", code == 0, f"{code} {text}")
    results.check("which works", lib.wait_until(lambda: cluster.status("host1")["ready"], 20))


def slips(cluster, results, data):
    cluster.stop("host1")
    with Started(cluster, data[:-1]) as other:
        code, text = command(cluster, "status", socket=other.socket)
        results.check("a misspelt data_dir: the host names the right one beside it", code != 0 and re.search(
            rf"{data[:-1]} holds no data, but {data} holds", text), text)
    os.makedirs(os.path.join(cluster.dir, "elsewhere"))
    with Started(cluster, "data", os.path.join(cluster.dir, "elsewhere")) as other:
        code, text = command(cluster, "status", socket=other.socket)
        results.check("a relative one: the host tells where that is", code != 0 and f"{cluster.dir}/elsewhere/data" in text, text)


def refused(cluster, results, what, exit_code, *words, prefix=()):
    """The host does not start, and one line says why and what to do."""
    program = shutil.copy(os.path.join(lib.BIN, "tesserad"), cluster.dir)  # other users may not enter the folder of the build
    done = subprocess.run([*prefix, program, "--config", cluster.host("host1")["config_file"]],
                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
    results.check(f"{what}: the host says so, and what to do", done.returncode == exit_code and done.stderr.count("\n") == 1 and
                  all(word in done.stderr for word in words), f"{done.returncode} {done.stderr}")


def unusable(cluster, results, data):
    """Disks and files with which no host can work."""
    cluster.stop("host1")
    run("mount", "-o", "remount,ro", data)
    refused(cluster, results, "a read-only disk", 74, f"{data} is on a read-only file system", "check the disk")
    run("mount", "-o", "remount,rw", data)
    for where in (cluster.dir, os.path.dirname(data)):
        os.chmod(where, 0o711)
    log = cluster.host("host1")["log_file"]
    run("chown", "-R", "nobody", data, log)
    vote = os.path.join(data, "raft", "vote1")
    os.chown(vote, 0, 0)
    refused(cluster, results, "a file that a command of root left", 78, f"{vote} belongs to user root", f"chown -R nobody: {data}",
            prefix=("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"))
    run("chown", "-R", "root", data, log)
    cluster.start("host1")
    results.check("and when it is mended, the host works", cluster.await_ready(30) is not None)
    cluster.stop("host1")
    with open(cluster.host("host1")["config_file"], encoding="utf-8") as f:
        port = int(re.search(r"^raft_listen = .*:(\d+)$", f.read(), re.MULTILINE).group(1))
    with socket.create_server(("127.0.0.1", port)):
        refused(cluster, results, "a port that another program has", 69, f"127.0.0.1:{port}: address in use", "ss -ltnp")
    cluster.start("host1")


def full_log(cluster, results):
    """The disk of log_file is full, and nothing else."""
    cluster.stop("host1")
    host = cluster.host("host1")
    folder = os.path.join(cluster.dir, "log")
    os.mkdir(folder)
    run("mount", "-t", "tmpfs", "-o", "size=64k", "none", folder)
    with open(host["config_file"], encoding="utf-8") as f:
        lines = [line for line in f if not line.startswith("log_file")]
    config = os.path.join(cluster.dir, "log.conf")
    with open(config, "w", encoding="utf-8") as f:
        f.writelines(lines + [f"log_file = {folder}/tesserad.log\n"])
    with open(os.path.join(folder, "filler"), "wb") as f, contextlib.suppress(OSError):
        f.write(bytes(1 << 20))
    try:
        with subprocess.Popen([os.path.join(lib.BIN, "tesserad"), "--config", config], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE, text=True) as process:
            try:
                lib.wait_for(lambda: (cluster.status("host1") or {}).get("ready"), 30)
                blame.only(cluster, results, "a full disk of the log file", ["host1"], "LOG_FILE_FAILS", besides={"FEW_IMAGE_HOSTS": "one host"})
            finally:
                process.terminate()
            told = process.communicate(timeout=60)[1]
        results.check("what the log would say goes to standard error", "stopped" in told, told[-500:])
    finally:
        run("umount", "-l", folder)
    cluster.start("host1")


def body(cluster, results):
    data = cluster.host("host1")["data_dir"]
    with SmallDisks(cluster) as disks:
        if not disks.move("host1"):
            results.skip("no loop mounts here")
            return
        results.check("a host has a disk of its own", cluster.await_ready(30) is not None)
        with lib.Client(cluster, "host1") as client:
            image_id, image = client.create("on the disk").json()["id"], lib.Body(1, 5 * lib.MIB)
            results.equal("and stores an image", client.upload(image_id, image).status, 204)
        unusable(cluster, results, data)
        full_log(cluster, results)
        not_mounted(cluster, results, data, image_id, image)
        emptied(cluster, results, data)
        slips(cluster, results, data)
        cluster.expected_down.add("host1")


if __name__ == "__main__":
    raise SystemExit(lib.run_test(os.path.basename(__file__), body, hosts=1))
