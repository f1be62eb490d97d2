"""Disks and names of images that several tests use."""
import os
import struct
import subprocess

import lib

WINDOWS = "Windows Server 2022 Datacenter (Desktop Experience) - virtio 0.1.266 - 2026-"


def raw_disk():
    table = bytes(446) + struct.pack("<B3sB3sII", 0x80, b"\0\2\0", 0x83, b"\xfe\xff\xff", 1, 2047) + bytes(48) + b"\x55\xaa"
    return (table + bytes(lib.Noise("disk", 300_000))).ljust(lib.MIB, b"\0")


def converted(folder, kind, *options):
    source, target = os.path.join(folder, "disk.raw"), os.path.join(folder, "converted")
    with open(source, "wb") as f:
        f.write(raw_disk())
    subprocess.run(["qemu-img", "convert", "-f", "raw", "-O", kind, *options, source, target], check=True)
    with open(target, "rb") as f:
        return without_leftovers(f.read()) if kind == "vmdk" else f.read()


def without_leftovers(vmdk):
    """qemu-img puts a random id into the descriptor. If that is unusually short, old bytes remain behind the text, which Nova refuses."""
    end, area_end = vmdk.index(b"\0", 512), 512 + 512 * struct.unpack_from("<Q", vmdk, 36)[0]
    return vmdk[:end].ljust(area_end, b"\0") + vmdk[area_end:]


def partitioned(kind=0x83, boot=0x80):
    disk = bytearray(1 << 20)
    disk[446], disk[450], disk[454], disk[458] = boot, kind, 1, 8
    disk[510:512] = b"\x55\xaa"
    return bytes(disk)
