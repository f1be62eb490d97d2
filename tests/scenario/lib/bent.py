"""Changes the clock of a host and slows its disk, through programs/bent.c."""
import os
import subprocess

import lib

DAY_S = 86400


def preloaded(folder, program="bent"):
    path = os.path.join(folder, f"{program}.so")
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", path, os.path.join(lib.PROGRAMS, f"{program}.c"), "-ldl"],
                   check=True, timeout=60)
    return path


def bend(cluster, name, what, number):
    path = os.path.join(os.path.dirname(cluster.host(name)["log_file"]), f"bent-{what}")
    with open(path + ".new", "w", encoding="utf-8") as f:
        f.write(f"{number}\n")
    os.replace(path + ".new", path)
