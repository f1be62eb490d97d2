"""A guest that needs no operating system and no network: a boot sector that counts its boots on its disk.

Each MiB of the disk has a copy of the counter. The guest increments all of them, and prints "boot 01", "boot 02" and so on up to 99 to its
serial console, or "boot 00" if the copies differ. So a snapshot that prints the next number has the guest's state in each of its chunks."""
import random
import re
import struct
import subprocess

import lib

SECTOR = 512
CODE = bytes.fromhex(
    "31c0 8ed8 8ed0 bc007c"    # 00  ds = ss = 0, sp = 7c00h
    "be007d"                   # 09  mov si, 7d00h         the disk address packet
    "b442 cd13 7247"           # 0c  read its sector to 8000h; jc 59
    "a10080"                   # 12  mov ax, [8000h]
    "66837c0801 7502 89c7"     # 15  if this is sector 1: mov di, ax
    "39c7 7537"                # 1e  cmp di, ax; jne 59
    "ff060080"                 # 22  inc word [8000h]
    "b80043 cd13 722c"         # 26  write the sector; jc 59
    "6681440800080000"         # 2d  add dword [si+8], 2048
    "ff4c10 75d2"              # 35  dec word [si+16]; jnz 0c
    "be127d baf803 b90500 f36e"  # 3a  print "boot "
    "8d4501 d40a 053030"       # 45  ax = the two digits of di + 1
    "86c4 ee 88e0 ee b00a ee"  # 4d  print them and a newline
    "f4 ebfd"                  # 56  halt
    "83cfff ebdc")             # 59  di = -1; jmp 3a


def boot_sector(mebibytes):
    packet = struct.pack("<HHHHQH", 16, 1, 0x8000, 0, 1, mebibytes) + b"boot "
    partition = struct.pack("<8BII", 0x80, 0, 3, 0, 0x83, 0, 4, 0, 2, 2)  # newer releases of Nova refuse a table without any
    return ((CODE.ljust(256, b"\0") + packet).ljust(446, b"\0") + partition).ljust(510, b"\0") + b"\x55\xaa"


def write_disk(path, mebibytes=1, disk_format="raw"):
    """The rest of the disk is random, so that it shares no chunk with another one. Its first chunk is compressible."""
    disk = bytearray(random.randbytes(mebibytes * lib.MIB))
    disk[:4 * lib.MIB] = disk[:4 * lib.MIB].translate(lib.SIX_BITS)
    disk[:SECTOR] = boot_sector(mebibytes)
    for at in range(SECTOR, len(disk), lib.MIB):
        disk[at:at + 2] = bytes(2)
    raw = path.with_suffix(".plain")
    raw.write_bytes(disk)
    subprocess.run(["qemu-img", "convert", "-f", "raw", "-O", disk_format, raw, path], check=True)
    raw.unlink()


UEFI_CODE = bytes.fromhex(
    "488d3510000000"           # 00  lea rsi, [rip + 16]   the text
    "66baf803 b908000000 f36e"  # 07  print its 8 bytes
    "faf4 ebfc 90") + b"boot 01\n"  # 12  halt


def uefi_program():
    """A PE32+ application with one section, which is the same in the file and in memory."""
    optional = struct.pack("<HHIIIIIQII12xIIIIHH32xII", 0x20b, 0, SECTOR, 0, 0, SECTOR, SECTOR, 0, SECTOR, SECTOR, 0, 2 * SECTOR, SECTOR, 0, 10, 0, 0, 16)
    optional += bytes(16 * 8)
    section = struct.pack("<8sIIII12xI", b".text", SECTOR, SECTOR, SECTOR, SECTOR, 0x60000020)
    header = b"MZ".ljust(60, b"\0") + struct.pack("<I4sHH12xHH", 64, b"PE", 0x8664, 1, len(optional), 0x22) + optional + section
    return header.ljust(SECTOR, b"\0") + UEFI_CODE.ljust(SECTOR, b"\0")


def write_uefi_disk(path):
    """A raw disk that prints "boot 01" only under UEFI: its FAT12 has EFI/BOOT/BOOTX64.EFI, and its boot sector only halts."""
    start, sectors, cluster, program = 64, 1984, 2 * SECTOR, uefi_program()

    def entry(name, attributes, first, size=0):
        return struct.pack("<11sB14xHI", name.ljust(11), attributes, first, size)

    def folder(own, parent, child):
        return (entry(b".", 0x10, own) + entry(b"..", 0x10, parent) + child).ljust(cluster, b"\0")

    parameters = struct.pack("<3s8sHBHBHHBHHHI", b"\xeb\xfe\x90", b"TESSERA ", SECTOR, 2, 1, 1, 16, sectors, 0xf8, 3, 32, 2, start)
    table = bytes.fromhex("f8ffff ffffff ff0f").ljust(3 * SECTOR, b"\0")  # the clusters 2, 3 and 4 each end a file
    volume = (parameters.ljust(510, b"\0") + b"\x55\xaa" + table + entry(b"EFI", 0x10, 2).ljust(SECTOR, b"\0") +
              folder(2, 0, entry(b"BOOT", 0x10, 3)) + folder(3, 2, entry(b"BOOTX64 EFI", 0x20, 4, len(program))) + program)
    partition = struct.pack("<8BII", 0, 0, 2, 0, 0xef, 0, 3, 0, start, sectors)
    first = (b"\xf4\xeb\xfd".ljust(446, b"\0") + partition).ljust(510, b"\0") + b"\x55\xaa"
    path.write_bytes(first.ljust(start * SECTOR, b"\0") + volume.ljust(sectors * SECTOR, b"\0"))


def boots(console):
    """The numbers that the guest has printed."""
    return [int(number) for number in re.findall(r"boot (\d\d)\s", console)]
