"""Disks laid out as the programs that usually make them do. qemu-img writes only some of these layouts."""
import os
import struct
import zlib

from lib.samples import converted

SECTOR, GRAIN, IN_TABLE = 512, 1 << 16, 512
AT_END = 2 ** 64 - 1
TABLE, DIRECTORY, FOOTER = 1, 2, 3  # the types of markers


def padded(data, unit=SECTOR):
    return data + bytes(-len(data) % unit)


def descriptor(raw, extent, more=""):
    return ('# Disk DescriptorFile\nversion=1\nCID=5d4c3b2a\nparentCID=ffffffff\ncreateType="streamOptimized"\n\n# Extent description\n'
            f'RDONLY {len(raw) // SECTOR} SPARSE "{extent}"\n\n# The Disk Data Base\n#DDB\n\nddb.adapterType = "lsilogic"\n{more}').encode()


def stream_vmdk(raw, text, overhead=128, counts=True, spare=False, level=1):
    """A stream-optimized VMDK whose tables follow the data, so that only a footer says where they are.
    @overhead: the sectors before the first grain. @counts: markers say how many sectors follow them. @spare: all tables are there twice.
    @level: of the compression."""
    def header(directory, spare_directory=0):
        return padded(struct.pack("<4sIIQQQQIQQQB4sH", b"KDMV", 3, 0x30001 + 2 * spare, len(raw) // SECTOR, GRAIN // SECTOR, 1, len(padded(text)) // SECTOR,
                                  IN_TABLE, spare_directory, directory, overhead, 0, b"\n \r\n", 1))

    def append(kind, data):
        """Returns the sector at which the data begins."""
        out.extend(padded(struct.pack("<QII", len(padded(data)) // SECTOR * counts, 0, kind)) + padded(data))
        return (len(out) - len(padded(data))) // SECTOR

    out, table = bytearray((header(AT_END) + padded(text)).ljust(overhead * SECTOR, b"\0")), [0] * IN_TABLE * -(-len(raw) // (IN_TABLE * GRAIN))
    for at in range(0, len(raw), GRAIN):
        if raw[at:at + GRAIN].strip(b"\0"):
            table[at // GRAIN], packed = len(out) // SECTOR, zlib.compress(raw[at:at + GRAIN], level)
            out.extend(padded(struct.pack("<QI", at // SECTOR, len(packed)) + packed))
    tables = [struct.pack(f"<{IN_TABLE}I", *table[at:at + IN_TABLE]) for at in range(0, len(table), IN_TABLE)]
    directories = [append(DIRECTORY, b"".join(struct.pack("<I", append(TABLE, one)) for one in tables)) for _ in range(1 + spare)]
    append(FOOTER, header(*reversed(directories)))
    return bytes(out) + bytes(SECTOR)


def vsphere(raw):
    """Cloud Director and ovftool write the same."""
    return stream_vmdk(raw, descriptor(raw, "generated-stream.vmdk"))


def virtualbox(raw, machine="web"):
    """The descriptor has the name of the file, and that begins with the name of the machine."""
    ids = "".join(f'ddb.uuid.{name}="00000000-0000-0000-0000-000000000000"\n' for name in ("image", "parent", "modification", "parentmodification"))
    return stream_vmdk(raw, descriptor(raw, f"{machine}-disk001.vmdk", ids + 'ddb.comment=""\n'))


def xen_orchestra(raw):
    """The lines are indented, and the data follows them at once. Here they fill their sector to its last byte."""
    text = descriptor(raw, "disk.vmdk").replace(b"\n", b"\n        ").ljust(SECTOR)
    return stream_vmdk(raw, text, overhead=0, counts=False, spare=True)


def with_complete_header(vmdk):
    """The header gets the footer's offset of the directory."""
    return vmdk[:56] + vmdk[-2 * SECTOR:][56:64] + vmdk[64:]


def replaced(data, at, part):
    return data[:at] + part + data[at + len(part):]


def with_crc32c(block):
    value = 0xffffffff
    for byte in replaced(block, 4, bytes(4)):
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ (0x82f63b78 if value & 1 else 0)
    return replaced(block, 4, struct.pack("<I", value ^ 0xffffffff))


def vhd_of(folder, creator, kind):
    """A VHD as its specification has it, with the exact size and a geometry that is rounded down. @creator: four bytes that name the program."""
    data = converted(folder, "vpc", "-o", f"subformat={kind},force_size=on")
    cylinders = int.from_bytes(data[-512:][48:56], "big") // (512 * 4 * 17)
    footer = replaced(replaced(replaced(data[-512:], 28, creator), 56, struct.pack(">HBB", cylinders, 4, 17)), 64, bytes(4))
    footer = replaced(footer, 64, struct.pack(">I", ~sum(footer) & 0xffffffff))
    return (footer if kind == "dynamic" else data[:512]) + data[512:-512] + footer


def open_vhdx(folder, logged):
    """The copy of a disk that Hyper-V had open. @logged: a change was in its log."""
    data, log_id = converted(folder, "vhdx", "-o", "block_size=1M"), os.urandom(16)
    for at in (64 << 10, 128 << 10):
        data = replaced(data, at, with_crc32c(replaced(data[at:at + 4096], 48, log_id)))
    size, at = struct.unpack_from("<IQ", data, (64 << 10) + 68)
    entry = struct.pack("<4s4xIIQI4x16sQQ", b"loge", 4096, 0, 1, 1, log_id, len(data), len(data)) + struct.pack("<4s4xQQQ", b"zero", 4096, len(data) - 4096, 1)
    return replaced(data, at, (with_crc32c(padded(entry, 4096)) if logged else b"").ljust(size, b"\0"))


def vhdx_with_large_sectors(folder):
    """As by New-VHD -LogicalSectorSizeBytes 4096."""
    data = converted(folder, "vhdx", "-o", "block_size=1M")
    table, item = data.index(b"metadata"), data.index(bytes.fromhex("1dbf41816fa90947ba47f233a8faab5f"))
    return replaced(data, table + struct.unpack_from("<I", data, item + 16)[0], struct.pack("<I", 4096))


def udf_disc():
    """As by mkudffs, which writes no ISO 9660."""
    return (bytes(32768) + b"".join(padded(b"\0" + name + b"\1", 2048) for name in (b"BEA01", b"NSR03", b"TEA01"))).ljust(1 << 20, b"\0")
