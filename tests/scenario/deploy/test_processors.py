"""Both programs start, and hash correctly, on the virtual processors that hypervisors usually offer."""
import hashlib
import os
import pathlib
import platform
import shlex
import subprocess

import lib
from lib import data_files, machines

V2 = "qemu64,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3"
V3 = V2 + ",+aes,+avx,+avx2,+bmi1,+bmi2,+f16c,+fma,+abm,+movbe,+xsave"
# name -> (QEMU's model, whether it has all that libipsec-mb needs)
PROCESSORS = {
    "kvm64": ("kvm64", False),
    "x86-64-v2-AES": (V2 + ",+aes", False),
    "x86-64-v3": (V3, False),
    "Haswell without AES-NI": ("Haswell,-aes", False),
    "Haswell": ("Haswell", True),
}
CHUNK = 4096


def emulated(folder, model):
    """Fills the folder with programs that run on this processor."""
    library = os.path.join(folder, "launched.so")
    if not os.path.exists(library):
        subprocess.run(["gcc", "-shared", "-fPIC", "-D_GNU_SOURCE", os.path.join(lib.PROGRAMS, "launched.c"), "-o", library], check=True)
    for name in ("tesserad", "tessera"):
        script = pathlib.Path(folder, name)
        words = ["qemu-x86_64", "-cpu", model, "-E", f"LD_PRELOAD={library}", "-E", f"TESSERA_LAUNCHER={script}", os.path.join(lib.BIN, name)]
        script.write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n', encoding="utf-8")
        script.chmod(0o755)
    return folder


def usual_processors(site, results):
    if platform.machine() != "x86_64":
        lib.skip_rest("the programs are not built for x86-64")
    host, = site.cluster(1, chunk_bytes=CHUNK, metadata_map_bytes="256MiB")
    disk = pathlib.Path(site.dir, "disk.raw")
    for name, (model, has_all) in PROCESSORS.items():
        logged = len(host.stop().log())
        host.start(emulated(site.dir, model))
        if not results.check(f"{name}: the host starts", host.process.poll() is None and host.ready()):
            return
        results.equal(f"{name}: it hashes in batches only if it can", "libipsec-mb hashes" in host.log()[logged:], has_all)
        data = bytes(lib.Noise(name, 20 * CHUNK))
        disk.write_bytes(data)
        done = subprocess.run([os.path.join(site.dir, "tessera"), "--socket", host.socket, "image", "upload", disk],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)
        results.check(f"{name}: the command uploads", done.returncode == 0, done.stderr[-300:] if done.returncode else "")
        digests = {hashlib.sha256(data[at:at + CHUNK]).hexdigest() for at in range(0, len(data), CHUNK)}
        results.equal(f"{name}: the chunks have their true names", digests - set(map(data_files.digest_in, host.data.rglob("*"))), set())


if __name__ == "__main__":
    raise SystemExit(machines.run("processors", usual_processors))
