"""Real disks for tests: ext4 or XFS on a loop device. Below a FaultyDisk lies a FUSE file that fails, hangs or is slow on request; this module is
also the program that serves that file. Call debian.own_mounts() first, so that no mount outlives the test."""
import contextlib
import errno
import fcntl
import os
import pathlib
import stat
import struct
import subprocess
import sys
import threading
import time

import lib
from lib import privileges

PYTHON = "/usr/bin/python3"  # the one that sees Debian's packages
HANG_SECONDS_MAX = 150  # nothing can kill a process that waits for a disk, so every hang ends by itself


def run(*words):
    subprocess.run(words, stdin=subprocess.DEVNULL, check=True)


class LoopDisk:
    """A new file system at @path. Use it as a context. The kernel frees the loop device when it is unmounted."""

    MKFS = ("mkfs.ext4", "-q", "-m", "0", "-b", "4096", "-E", "lazy_journal_init=1")
    MOUNT = ("-t", "ext4", "-o", "loop,noinit_itable,errors=remount-ro")

    @staticmethod
    def unavailable():
        return privileges.missing("loop")

    def __init__(self, path, mib):
        if why := self.unavailable():
            lib.skip_rest(why)
        self.path, self.image = path, path + ".img"
        self.source = self.image
        os.mkdir(path)
        with open(self.image, "wb") as f:
            f.truncate(mib * lib.MIB)
        run(*self.MKFS, self.image)

    def __enter__(self):
        self.mount()
        return self

    def __exit__(self, *_):
        self.unmount()

    def mount(self):
        run("mount", *self.MOUNT, self.source, self.path)

    def unmount(self):
        subprocess.run(["umount", "-q", "-l", "-c", self.path], check=False)

    def device(self):
        """Its name, such as loop3."""
        number = os.stat(self.path).st_dev
        return os.path.basename(os.readlink(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}"))

    def chunks(self):
        return [file for file in pathlib.Path(self.path).glob("chunks/*/*") if len(file.stem) == 64]

    def drop_cache(self):
        """The next read of each chunk goes to the device."""
        for file in self.chunks():
            with open(file, "rb") as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def make_read_only(self):
        """As after an error that the kernel has found. Unlike a remount, this works while files are being written."""
        pathlib.Path(f"/sys/fs/ext4/{self.device()}/trigger_fs_error").write_text("a test of Tessera", encoding="utf-8")


class XfsDisk(LoopDisk):
    MKFS = ("mkfs.xfs", "-q")
    MOUNT = ("-t", "xfs", "-o", "loop")

    @staticmethod
    def unavailable():
        return privileges.missing("loop", "xfs")

    def shut_down(self):
        """As after an error of the device. From then on every call fails, even for files that are in memory."""
        going_down, without_log_flush = 0x8004587D, 2
        directory = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(directory, going_down, struct.pack("I", without_log_flush))
        finally:
            os.close(directory)


class FaultyDisk(LoopDisk):
    @staticmethod
    def unavailable():
        return privileges.missing("loop", "fuse")

    def __init__(self, path, mib):
        super().__init__(path, mib)
        self.source, self.server = path + ".fuse", None
        self.fails, self.hangs = pathlib.Path(self.image + ".fails"), pathlib.Path(self.image + ".hangs")

    def __enter__(self):
        pathlib.Path(self.source).touch()
        self.server = subprocess.Popen(  # pylint: disable=consider-using-with
            [PYTHON, "-m", __name__, self.image, self.source], cwd=lib.SCENARIOS, stdin=subprocess.PIPE, start_new_session=True)
        if not lib.wait_until(lambda: os.path.getsize(self.source), 60):
            raise lib.ClusterFailure("the FUSE file does not appear")
        return super().__enter__()

    def __exit__(self, *_):
        self.heal()
        self.unmount()
        self.server.communicate()
        run("umount", "-l", "-c", self.source)

    def fail(self):
        self.fails.touch()

    def fail_reads(self):
        pathlib.Path(self.image + ".unreadable").touch()

    def hang(self):
        self.hangs.touch()

    def limit_reads(self, bytes_a_second):
        pathlib.Path(self.image + ".rate").symlink_to(str(bytes_a_second))  # a link appears together with its content

    def heal(self):
        pathlib.Path(self.image + ".rate").unlink(missing_ok=True)
        self.fails.unlink(missing_ok=True)
        self.hangs.unlink(missing_ok=True)
        pathlib.Path(self.image + ".unreadable").unlink(missing_ok=True)


def serve(image, mount):
    """Shows @image at @mount until standard input closes, which it also does when the test is killed. All waiting calls then fail."""
    import fusepy  # pylint: disable=import-outside-toplevel
    fd, one_at_a_time = os.open(image, os.O_RDWR), threading.Lock()

    def obey():
        with contextlib.suppress(FileNotFoundError):
            while time.time() < os.path.getmtime(image + ".hangs") + HANG_SECONDS_MAX:
                time.sleep(0.1)
        if os.path.exists(image + ".fails"):
            raise fusepy.FuseOSError(errno.EIO)

    class File(fusepy.Operations):
        use_ns = True

        def getattr(self, path, fh=None):
            return {"st_mode": stat.S_IFREG | 0o600, "st_nlink": 1, "st_size": os.fstat(fd).st_size}

        def read(self, path, size, offset, fh):
            obey()
            if os.path.exists(image + ".unreadable"):
                raise fusepy.FuseOSError(errno.EIO)
            with contextlib.suppress(FileNotFoundError), one_at_a_time:
                time.sleep(size / int(os.readlink(image + ".rate")))
            return os.pread(fd, size, offset)

        def write(self, path, data, offset, fh):
            obey()
            return os.pwrite(fd, data, offset)

    def end_with_test():
        sys.stdin.read()
        os._exit(0)

    threading.Thread(target=end_with_test, daemon=True).start()
    fusepy.FUSE(File(), mount, foreground=True, direct_io=True, big_writes=True)


if __name__ == "__main__":
    serve(*sys.argv[1:])
