"""The control thread changes no file, because a frozen file system would then silence the host (docs/internals/architecture.md).

strace records the system calls of that thread, which is the process's first one, while a host meets each occasion on which it
changes a file of its own."""
import json
import pathlib
import re
import signal
import subprocess

import lib
from lib import machines, pairs

WRITES = ("write", "writev", "pwrite64", "pwritev", "pwritev2", "ftruncate", "fallocate", "fchmod", "fchown", "flock", "dup3")
SYNCS = ("fsync", "fdatasync", "sync_file_range", "syncfs", "sync", "msync")
WAITS = ("epoll_wait", "epoll_pwait")
ONLY_READS = re.compile(r"(\w*stat\w*|f?access\w*|readlink\w*|getcwd)\(|open(?!.*O_(WRONLY|RDWR|CREAT))")


def watch(host):
    record = host.dir / "calls"
    calls = ",".join(f"?{call}" for call in WRITES + SYNCS + WAITS)
    strace = subprocess.Popen(["strace", "-qqy", "-s0", "-o", record, "-e", "signal=none", "-e", f"trace=%file,{calls}", "-p", str(host.process.pid)])
    lib.wait_for(lambda: re.search(r"^TracerPid:\s+[1-9]", pathlib.Path(f"/proc/{host.process.pid}/status").read_text(encoding="utf-8"), re.M), 30)
    return strace, record


def changes_a_file(line):
    name = line.partition("(")[0]
    return bool(re.match(r"\w+\(\d+</(?!dev/)", line)) if name in WRITES else not ONLY_READS.match(line)


def changes(record):
    """The calls that change files, in two lists: while the host forms or starts, and while it serves. Forming ends with a restart."""
    formed, serves, found = False, False, ([], [])
    for line in record.read_text(encoding="utf-8", errors="replace").splitlines():
        if line.startswith("execve("):
            formed, serves = True, False
        elif line.startswith(WAITS):
            serves = formed
        elif re.match(r"\w+\(", line) and not line.startswith("restart_syscall") and changes_a_file(line):
            found[serves].append(line)
    return found


def certificate(host):
    return (host.data / "certs" / "host.pem").read_text(encoding="utf-8")


def new_certificates(results, host):
    before = certificate(host)
    host.must("cert", "renew", host.name)
    results.check("a renewed certificate is on the disk when the command returns", certificate(host) != before)
    before = certificate(host)
    host.must("config", "set", "public_endpoint", "https://images.example.com")
    results.check("so is one for a new name, soon", lib.wait_until(lambda: certificate(host) != before, 30))
    results.check("and the stored setting", lib.wait_until(lambda: "example.com" in (host.data / "settings.json").read_text(encoding="utf-8"), 30))
    before = (host.data / "certs" / "host.key").read_text(encoding="utf-8")
    host.must("cert", "rotate-ca", "--yes")
    host.must("cert", "rotate-ca", "--finish", "--yes")
    results.check("a new authority brings a new key", before not in (host.data / "certs" / "host.key").read_text(encoding="utf-8"))


def rotate_log(results, host):
    (host.dir / "tesserad.log").rename(host.dir / "tesserad.log.1")
    host.process.send_signal(signal.SIGHUP)
    results.check("a reload continues the log in a new file", lib.wait_until(lambda: "settings reloaded" in host.log(), 30))


def identity(host):
    return json.loads((host.data / "host.json").read_text(encoding="utf-8"))


def a_whole_life(site, results):
    host, other = site.machine().start(), site.machine().start()
    strace, record = watch(host)
    host.must("cluster", "init")
    other.join(host)
    pairs.in_step(host, other)
    results.check("the first commands are removed", lib.wait_until(lambda: not (host.data / "init.json").exists(), 30))
    image = host.upload(1)
    host.must("image", "delete", host.upload(2)[0])
    host.backup("backup")
    new_certificates(results, host)
    rotate_log(results, host)
    pairs.in_step(host, other)
    other.kill()
    host.must("cluster", "takeover", "--yes")
    results.check("the host takes over", lib.wait_until(lambda: host.generation() and host.ready() and host.serves(image), 60))
    host.kill()
    strace.wait(30)
    starting, serving = changes(record)
    results.check("the record shows the syncs of a start", any(line.startswith(SYNCS) for line in starting))
    results.equal("while the host serves, its control thread changes no file", serving, [])


def after_a_rebuild(site, results):
    """host.json forgets the reason for a rebuild after more than a minute."""
    host, = site.cluster(1)
    before = identity(host.stop())
    (host.data / "host.json").write_text(json.dumps({**before, "rebuilt": {"code": "LOG_DAMAGED", "reason": "a test"}}), encoding="utf-8")
    host.start().ready()
    strace, record = watch(host)
    results.check("host.json loses the reason, and nothing else", lib.wait_until(lambda: identity(host) == before, 180, 1), str(identity(host)))
    host.kill()
    strace.wait(30)
    results.equal("the control thread changes no file", changes(record), ([], []))


if __name__ == "__main__":
    raise SystemExit(machines.run("control_thread", a_whole_life, *[after_a_rebuild] * bool(lib.LONG)))
